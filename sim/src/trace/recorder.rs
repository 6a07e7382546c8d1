//! [`TraceRecorder`]: records the events of a run and which event caused which.
//!
//! Events have Lamport clocks (Lamport 1978, section "Logical clocks") and vector clocks (Fidge
//! 1988, "Timestamps in message-passing systems that preserve the partial ordering"; Mattern 1989,
//! "Virtual time and global states of distributed systems").
//!
//! A vector clock has a component for each traced node, which counts the recorded events of that
//! node. Every node and every message has a vector clock, so that causes are also followed through
//! nodes that are not traced.

use std::collections::HashMap;
use std::sync::Arc;

use synod_machine::{Input, PeerId, Protocol, Time, Wire};

use super::text::{truncated, variant_name};
use super::{TEXT_MAX, TraceEvent, TraceEventKind, TraceFilter};

/// The trace of a run.
#[derive(Debug)]
pub struct TraceRecorder {
    filter: TraceFilter,
    traced: Vec<PeerId>,
    events: Vec<TraceEvent>,
    dropped: u64,
    /// The clocks of each node.
    clocks: Vec<PeerClocks>,
    /// The origin of each message in transit, by the index of its envelope.
    in_transit: HashMap<u32, Origin>,
    /// The origin of the message that is being delivered.
    delivered: Option<Origin>,
    /// The step whose effects are being released, if it is not the node's last step.
    releasing_step: Option<u64>,
    /// The number of events so far, recorded or not.
    steps: u64,
}

/// The event of sending a message.
#[derive(Clone, Debug)]
pub(crate) struct Origin {
    step: u64,
    at: Time,
    lamport: u64,
    vector: Arc<[u32]>,
}

/// The cause of an event, other than the preceding event of the same node.
enum Cause {
    /// The message that was received.
    Message(Origin),
    None,
    /// The step that sent the message.
    Step(u64),
}

#[derive(Clone, Debug)]
struct PeerClocks {
    lamport: u64,
    vector: Arc<[u32]>,
    /// The index of the node's own component in vector clocks, if the node is traced.
    component: Option<usize>,
    /// The number of the last event in which the node started or handled an input.
    last_step: u64,
}

impl TraceRecorder {
    /// An empty trace of a network with `peers` nodes. The filter must be valid for it.
    pub(crate) fn new(filter: TraceFilter, peers: usize) -> Self {
        let traced = filter.traced(peers);
        let vector: Arc<[u32]> = vec![0; traced.len()].into();
        let mut clocks =
            vec![PeerClocks { lamport: 0, vector, component: None, last_step: 0 }; peers];
        for (component, peer) in traced.iter().enumerate() {
            clocks[peer.0 as usize].component = Some(component);
        }
        Self {
            filter,
            traced,
            events: Vec::new(),
            dropped: 0,
            clocks,
            in_transit: HashMap::new(),
            delivered: None,
            releasing_step: None,
            steps: 0,
        }
    }

    /// The recorded events, in order.
    pub fn events(&self) -> &[TraceEvent] {
        &self.events
    }

    /// The event with this number ([`TraceEvent::step`]), if it was recorded.
    pub fn event(&self, step: u64) -> Option<&TraceEvent> {
        self.index_of(step).map(|index| &self.events[index])
    }

    /// The number of events that were dropped because the trace was full.
    pub const fn dropped(&self) -> u64 {
        self.dropped
    }

    /// The traced nodes, in the order of the components of vector clocks.
    pub fn traced(&self) -> &[PeerId] {
        &self.traced
    }

    /// The number of the event in which a node has made the effect that is being carried out.
    pub fn cause_of_effect(&self, peer: PeerId) -> u64 {
        self.releasing_step.unwrap_or(self.last_step(peer.0))
    }

    /// The index in [`Self::events`] of the event with this number.
    pub(super) fn index_of(&self, step: u64) -> Option<usize> {
        self.events.binary_search_by_key(&step, |event| event.step).ok()
    }

    pub(crate) fn crashed(&mut self, at: Time, peer: u32) {
        self.record(
            at,
            peer,
            TraceEventKind::Crash,
            Cause::None,
            &|| "crash".to_owned(),
            &String::new,
        );
    }

    pub(crate) fn started(&mut self, at: Time, peer: u32) {
        self.record(
            at,
            peer,
            TraceEventKind::Start,
            Cause::None,
            &|| "start".to_owned(),
            &String::new,
        );
        self.clocks[peer as usize].last_step = self.steps;
    }

    /// Records that a node handles the message that was passed to [`Self::delivering`].
    pub(crate) fn received<M: Wire>(
        &mut self,
        at: Time,
        peer: u32,
        from: PeerId,
        message: &M,
        bytes: u32,
    ) {
        let origin = self.delivered.take();
        let what =
            TraceEventKind::Message { from, bytes, sent: origin.as_ref().map(|origin| origin.at) };
        let cause = origin.map_or(Cause::None, Cause::Message);
        self.record(at, peer, what, cause, &|| message.kind().to_owned(), &|| {
            truncated(message, TEXT_MAX)
        });
        self.clocks[peer as usize].last_step = self.steps;
    }

    /// Records that a node handles an input. `bytes` is the encoded length of a message.
    pub(crate) fn step<P: Protocol>(&mut self, at: Time, peer: u32, input: &Input<P>, bytes: u32) {
        match input {
            Input::Command(command) => {
                let name = || variant_name(command, "command");
                let text = || truncated(command, TEXT_MAX);
                self.record(at, peer, TraceEventKind::Command, Cause::None, &name, &text);
            }
            Input::Message { from, message } => {
                return self.received(at, peer, *from, message, bytes);
            }
            Input::PeerDown(other) => {
                self.record(
                    at,
                    peer,
                    TraceEventKind::Down(*other),
                    Cause::None,
                    &|| "down".to_owned(),
                    &String::new,
                );
            }
            Input::PeerUp(other) => {
                self.record(
                    at,
                    peer,
                    TraceEventKind::Up(*other),
                    Cause::None,
                    &|| "up".to_owned(),
                    &String::new,
                );
            }
            Input::Timer(timer) => {
                let name = || variant_name(timer, "timer");
                let text = || truncated(timer, TEXT_MAX);
                self.record(at, peer, TraceEventKind::Timer, Cause::None, &name, &text);
            }
        }
        self.clocks[peer as usize].last_step = self.steps;
    }

    /// The number of the last event in which a node started or handled an input.
    pub(crate) fn last_step(&self, peer: u32) -> u64 {
        self.clocks[peer as usize].last_step
    }

    /// Sets the step that causes the messages sent from now on. `None` stands for the sender's last
    /// step.
    pub(crate) const fn set_releasing_step(&mut self, step: Option<u64>) {
        self.releasing_step = step;
    }

    /// Records that a node sends a message of `bytes` bytes.
    pub(crate) fn sent<M: Wire>(
        &mut self,
        at: Time,
        from: u32,
        envelope: u32,
        message: &M,
        bytes: u32,
        receivers: usize,
    ) {
        let what = TraceEventKind::Sent { receivers: receivers as u32, bytes };
        let step = self.cause_of_effect(PeerId(from));
        let cause = if step > 0 { Cause::Step(step) } else { Cause::None };
        self.record(at, from, what, cause, &|| message.kind().to_owned(), &|| {
            truncated(message, TEXT_MAX)
        });
        let clocks = &self.clocks[from as usize];
        let origin = Origin {
            step: self.steps,
            at,
            lamport: clocks.lamport,
            vector: Arc::clone(&clocks.vector),
        };
        self.in_transit.insert(envelope, origin);
    }

    /// Records a line that a node has printed.
    pub(crate) fn noted(&mut self, at: Time, peer: PeerId, line: &str) {
        let text = || line.chars().take(TEXT_MAX).collect();
        self.record(at, peer.0, TraceEventKind::Command, Cause::None, &|| "print".into(), &text);
    }

    /// Records that a message was lost at `peer`, which is its sender or its receiver.
    pub(crate) fn lost<M: Wire>(&mut self, at: Time, peer: u32, lost: TraceEventKind, message: &M) {
        self.record(at, peer, lost, Cause::None, &|| message.kind().to_owned(), &|| {
            truncated(message, TEXT_MAX)
        });
    }

    /// Notes that a message is being delivered. [`Self::received`] or [`Self::take_delivered`] must
    /// follow.
    pub(crate) fn delivering(&mut self, envelope: u32) {
        self.delivered = self.in_transit.get(&envelope).cloned();
    }

    /// Forgets a message after its last delivery, because the index of its envelope will be reused.
    pub(crate) fn forget(&mut self, envelope: u32) {
        self.in_transit.remove(&envelope);
    }

    /// Returns the origin of the message being delivered, whose receiver is paused.
    pub(crate) const fn take_delivered(&mut self) -> Option<Origin> {
        self.delivered.take()
    }

    /// Restores the result of [`Self::take_delivered`] when the receiver has resumed.
    pub(crate) fn restore_delivered(&mut self, origin: Option<Origin>) {
        self.delivered = origin;
    }

    /// Advances the node's clocks, and records the event if it passes the filter.
    fn record(
        &mut self,
        at: Time,
        peer: u32,
        what: TraceEventKind,
        cause: Cause,
        name: &dyn Fn() -> String,
        text: &dyn Fn() -> String,
    ) {
        self.steps += 1;
        let clocks = &mut self.clocks[peer as usize];
        let cause = match cause {
            Cause::Message(origin) => {
                clocks.lamport = clocks.lamport.max(origin.lamport);
                merge(&mut clocks.vector, &origin.vector);
                Some(origin.step)
            }
            Cause::None => None,
            Cause::Step(step) => Some(step),
        };
        clocks.lamport += 1;
        let Some(component) = clocks.component.filter(|_| self.filter.passes_time(at)) else {
            return;
        };
        let name = name();
        if !self.filter.passes_kind(&name) {
            return;
        }
        if self.events.len() >= self.filter.happenings_max {
            self.dropped += 1;
            return;
        }
        Arc::make_mut(&mut clocks.vector)[component] += 1;
        self.events.push(TraceEvent {
            step: self.steps,
            at,
            peer: PeerId(peer),
            lamport: clocks.lamport,
            cause,
            vector: Arc::clone(&clocks.vector),
            what,
            name,
            text: text(),
        });
    }

    /// The number of messages in transit whose origin is stored.
    #[cfg(test)]
    pub(crate) fn in_transit(&self) -> usize {
        self.in_transit.len()
    }
}

/// Sets each component of `own` to the greater one of `own` and `other`. If no component of `other`
/// is smaller, shares `other` and copies nothing.
fn merge(own: &mut Arc<[u32]>, other: &Arc<[u32]>) {
    if own.iter().zip(other.iter()).all(|(own, other)| own >= other) {
        return;
    }
    if own.iter().zip(other.iter()).all(|(own, other)| own <= other) {
        *own = Arc::clone(other);
        return;
    }
    for (own, other) in Arc::make_mut(own).iter_mut().zip(other.iter()) {
        *own = (*own).max(*other);
    }
}
