//! The churn of one node within a time span. Before and after the span, the node is online.

use synod_machine::Time;
use synod_sim::model::{ChurnEvent, ChurnProcess};

/// The times at which a node goes offline and returns, in ascending order.
#[derive(Clone, Debug)]
pub struct ChurnSchedule {
    process: ChurnProcess,
    from: Time,
    until: Time,
    /// Whether the node is online after the last returned event.
    is_online: bool,
    /// Whether the node goes offline at `from`, and this event has not been returned yet.
    is_first_event_due: bool,
    is_over: bool,
}

impl ChurnSchedule {
    /// Takes the events before `until` from `process`, which begins at `from`. A node that is
    /// offline at `until` returns then.
    pub const fn new(process: ChurnProcess, from: Time, until: Time) -> Self {
        // At time 0, no event is needed, because `starts_online` already says that the node is
        // offline.
        let is_first_event_due = !process.starts_online() && from.0 > 0;
        let is_online = process.starts_online() || is_first_event_due;
        Self { process, from, until, is_online, is_first_event_due, is_over: false }
    }

    /// Whether the node is online at the beginning of the run.
    pub const fn starts_online(&self) -> bool {
        self.from.0 > 0 || self.process.starts_online()
    }
}

impl Iterator for ChurnSchedule {
    type Item = (Time, ChurnEvent);

    fn next(&mut self) -> Option<(Time, ChurnEvent)> {
        if self.is_over {
            return None;
        }
        if self.is_first_event_due {
            self.is_first_event_due = false;
            self.is_online = false;
            return Some((self.from, ChurnEvent::Down));
        }
        if let Some((at, event)) = self.process.next().filter(|(at, _)| *at < self.until) {
            self.is_online = event == ChurnEvent::Up;
            return Some((at, event));
        }
        self.is_over = true;
        (!self.is_online).then_some((self.until, ChurnEvent::Up))
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Rng;
    use synod_sim::model::{Churn, Distribution, Span};

    use super::*;

    fn new_schedule(peer: u64, from: Time, until: Time) -> ChurnSchedule {
        let periods = Distribution::Exponential { mean: Span::from_millis(30_000) };
        let model = Churn { sessions: periods.clone(), gaps: periods }
            .compile()
            .expect("the churn model is valid");
        ChurnSchedule::new(model.process(from, Rng::new(1, peer, "churn")), from, until)
    }

    #[test]
    fn events_alternate_within_the_span_and_the_peer_is_online_at_its_end() {
        let from = Time::from_secs(100);
        let until = Time::from_secs(400);
        let mut offline_at_start = 0;
        for peer in 0..50 {
            let schedule = new_schedule(peer, from, until);
            assert!(schedule.starts_online(), "the peer must be online before the span");
            let events: Vec<(Time, ChurnEvent)> = schedule.collect();
            offline_at_start += u32::from(events.first().is_some_and(|(at, _)| *at == from));
            for (index, (at, event)) in events.iter().enumerate() {
                assert!((from..=until).contains(at), "{at:?}");
                assert_eq!(*event, if index % 2 == 0 { ChurnEvent::Down } else { ChurnEvent::Up });
            }
            assert!(events.len().is_multiple_of(2), "the peer must return in the end: {events:?}");
        }
        assert!(
            (15..35).contains(&offline_at_start),
            "about half of 50 peers must go offline when the span begins: {offline_at_start}"
        );
    }

    #[test]
    fn churn_from_time_zero_begins_in_its_stationary_state() {
        let until = Time::from_secs(400);
        let online =
            (0..100).filter(|peer| new_schedule(*peer, Time::ZERO, until).starts_online()).count();
        assert!((35..65).contains(&online), "{online}");
        for peer in 0..20 {
            let schedule = new_schedule(peer, Time::ZERO, until);
            let first = if schedule.starts_online() { ChurnEvent::Down } else { ChurnEvent::Up };
            assert_eq!(schedule.clone().next().map(|(_, event)| event), Some(first));
            let last = schedule.last();
            assert!(
                last.is_none_or(|(at, event)| at <= until && event == ChurnEvent::Up),
                "{last:?}"
            );
        }
    }
}
