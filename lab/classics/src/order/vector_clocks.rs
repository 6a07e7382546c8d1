//! Vector clocks (Fidge 1988; Mattern, "Virtual Time and Global States of Distributed Systems",
//! 1989).
//!
//! A process keeps one count for each process: how many events of that one it has heard of. One
//! vector is below another if no count of it is higher. Unlike Lamport's times, vectors tell
//! exactly which events are concurrent: neither is below the other.

use std::fmt;

use super::clocks::{CLOCKS, Clock, Pair, Stamped, pairs, stamp};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "vector-clocks",
    source: "Fidge 1988; Mattern 1989",
    file: file!(),
    claim: "a happened before b if and only if a has the lower vector",
    run: stamp::<Vector>,
    ..CLOCKS
};

#[derive(Clone, PartialEq)]
pub(super) struct Vector(pub(super) Vec<usize>);

impl Vector {
    fn is_below(&self, other: &Self) -> bool {
        self != other && self.0.iter().zip(&other.0).all(|(own, other)| own <= other)
    }
}

impl Clock for Vector {
    fn new(nodes: usize) -> Self {
        Self(vec![0; nodes])
    }

    fn tick(&mut self, me: Id) {
        self.0[me] += 1;
    }

    fn merge(&mut self, _: Id, _: Id, carried: &Self) {
        self.0.iter_mut().zip(&carried.0).for_each(|(own, carried)| *own = *carried.max(own));
    }

    fn judge(events: &[Stamped<Self>]) -> Finding {
        let mut ordered = 0;
        let mut concurrent = 0;
        for Pair { earlier: a, later: b, is_before } in pairs(events) {
            ensure(a.clock.is_below(&b.clock) == is_before && !b.clock.is_below(&a.clock), || {
                let relation = if is_before { "happened before" } else { "is concurrent with" };
                format!("{} {relation} {}, but the vectors say otherwise", a.name, b.name)
            })?;
            if is_before { ordered += 1 } else { concurrent += 1 }
        }
        let events = count(events.len(), "event");
        Ok(Seen::new(format!(
            "{events}: the vectors are right about all {ordered} causal and {concurrent} \
             concurrent pairs"
        )))
    }
}

impl fmt::Display for Vector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({})", self.0.iter().map(usize::to_string).collect::<Vec<_>>().join(","))
    }
}
