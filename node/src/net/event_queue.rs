//! Events from the network task to the driver. The task must not block, so its events wait here
//! while the channel is full, up to a bound. Sessions write to the channel directly, and block
//! while it is full.

use std::collections::VecDeque;

use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use super::NetEvent;
use super::metrics::Metrics;

/// The queue of events for the driver.
pub(super) struct EventQueue {
    events: mpsc::Sender<NetEvent>,
    waiting: VecDeque<NetEvent>,
    waiting_gossip: usize,
    metrics: Metrics,
}

impl EventQueue {
    pub(super) const fn new(events: mpsc::Sender<NetEvent>, metrics: Metrics) -> Self {
        Self { events, waiting: VecDeque::new(), waiting_gossip: 0, metrics }
    }

    /// The channel, for senders that may wait.
    pub(super) const fn sender(&self) -> &mpsc::Sender<NetEvent> {
        &self.events
    }

    /// Sends an event now or later. Returns false if the queue is full; the event is then dropped
    /// and counted.
    pub(super) fn push(&mut self, event: NetEvent) -> bool {
        let event = if self.waiting.is_empty() {
            match self.events.try_send(event) {
                Ok(()) | Err(TrySendError::Closed(_)) => return true,
                Err(TrySendError::Full(event)) => event,
            }
        } else {
            event
        };
        let is_gossip = matches!(event, NetEvent::Gossip { .. });
        if self.waiting.len() >= WAITING_MAX
            || (is_gossip && self.waiting_gossip >= WAITING_GOSSIP_MAX)
        {
            self.metrics.events_dropped.inc();
            return false;
        }
        self.waiting_gossip += usize::from(is_gossip);
        self.waiting.push_back(event);
        true
    }

    /// Sends the first waiting event as soon as the channel has room. Returns false if the driver
    /// is gone. If no event is waiting, the future never completes. Cancelling it loses no event.
    pub(super) async fn forward_next(&mut self) -> bool {
        if self.waiting.is_empty() {
            return std::future::pending().await;
        }
        let Ok(permit) = self.events.reserve().await else { return false };
        let event = self.waiting.pop_front().expect("an event is waiting");
        self.waiting_gossip -= usize::from(matches!(event, NetEvent::Gossip { .. }));
        permit.send(event);
        true
    }
}

/// The maximum number of waiting events: many times the results of a lookup and the failures of a
/// round of dials.
const WAITING_MAX: usize = 4_096;
/// The maximum number of waiting gossip messages, each as large as a block at most.
const WAITING_GOSSIP_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use libp2p::PeerId;
    use prometheus_client::registry::Registry;

    use super::*;
    use crate::net::{MessageId, Topic};

    fn gossip(number: u8) -> NetEvent {
        let id = MessageId::new(&[number]);
        let source = PeerId::random();
        NetEvent::Gossip { id, source, topic: Topic::Blocks, bytes: vec![number] }
    }

    #[tokio::test]
    async fn events_wait_in_order_for_a_slow_driver_and_are_dropped_above_the_bound() {
        let (sender, mut receiver) = mpsc::channel(1);
        let metrics = Metrics::new(&mut Registry::default());
        let mut event_queue = EventQueue::new(sender, metrics.clone());
        for number in 0..=WAITING_GOSSIP_MAX {
            assert!(
                event_queue.push(gossip(number as u8)),
                "event {number} must fit into the channel or the queue"
            );
        }
        assert!(!event_queue.push(gossip(0)), "a full queue must refuse events");
        assert_eq!(metrics.events_dropped.get(), 1);
        for number in 0..=WAITING_GOSSIP_MAX {
            let event = receiver.recv().await.expect("an event");
            assert!(
                matches!(event, NetEvent::Gossip { bytes, .. } if bytes == [number as u8]),
                "expected {number}"
            );
            if number < WAITING_GOSSIP_MAX {
                assert!(event_queue.forward_next().await);
            }
        }
        assert!(event_queue.push(gossip(0)), "the queue must have room again");
    }
}
