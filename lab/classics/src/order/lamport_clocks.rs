//! Lamport's logical clocks ("Time, Clocks, and the Ordering of Events in a Distributed System",
//! 1978).
//!
//! A process counts its events, and a message moves the receiver's count past the sender's. So a
//! cause always has a lower time than its effect. The converse does not hold: a lower time says
//! nothing, since concurrent events get times, too.

use std::fmt;

use super::clocks::{CLOCKS, Clock, Pair, Stamped, pairs, stamp};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "lamport-clocks",
    source: "Lamport 1978, the clock condition",
    file: file!(),
    claim: "if a happened before b, then a has the lower time; the converse does not hold",
    run: stamp::<Counter>,
    ..CLOCKS
};

#[derive(Clone, Copy, PartialEq, PartialOrd)]
struct Counter(u64);

impl Clock for Counter {
    fn new(_: usize) -> Self {
        Self(0)
    }

    /// Rule IR1.
    fn tick(&mut self, _: Id) {
        self.0 += 1;
    }

    /// Rule IR2.
    fn merge(&mut self, _: Id, _: Id, carried: &Self) {
        self.0 = self.0.max(carried.0);
    }

    fn judge(events: &[Stamped<Self>]) -> Finding {
        let mut ordered = 0;
        let mut misleading = 0;
        for Pair { earlier: a, later: b, is_before } in pairs(events) {
            ensure(!is_before || a.clock < b.clock, || {
                format!("{} happened before {}, but its time is not lower", a.name, b.name)
            })?;
            ordered += usize::from(is_before);
            misleading += usize::from(!is_before && a.clock != b.clock);
        }
        let events = count(events.len(), "event");
        Ok(Seen::new(format!(
            "{events}: the times rise in all {ordered} causal pairs, but also differ in \
             {misleading} concurrent ones"
        )))
    }
}

impl fmt::Display for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
