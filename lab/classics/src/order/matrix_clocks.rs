//! Matrix clocks (Wuu and Bernstein, "Efficient Solutions to the Replicated Log and Dictionary
//! Problems", 1984, where they are a two-dimensional time table).
//!
//! A process keeps a vector clock for each process: the latest one of that process that it has
//! heard of. Its own row is its own vector clock. The least count in column k says how many events
//! of k everybody is known to know of, so that they need not be kept or sent any longer.

use std::fmt;

use super::clocks::{CLOCKS, Clock, Stamped, stamp};
use super::vector_clocks::Vector;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "matrix-clocks",
    source: "Wuu and Bernstein 1984",
    file: file!(),
    claim: "row j of a process's matrix is exactly what it knows that process j knows",
    run: stamp::<Matrix>,
    ..CLOCKS
};

#[derive(Clone)]
struct Matrix(Vec<Vector>);

impl Clock for Matrix {
    fn new(nodes: usize) -> Self {
        Self(vec![Vector::new(nodes); nodes])
    }

    fn tick(&mut self, me: Id) {
        self.0[me].tick(me);
    }

    fn merge(&mut self, me: Id, from: Id, carried: &Self) {
        self.0[me].merge(me, from, &carried.0[from]);
        self.0.iter_mut().zip(&carried.0).for_each(|(row, carried)| row.merge(me, from, carried));
    }

    fn judge(events: &[Stamped<Self>]) -> Finding {
        let nodes = events[0].clock.0.len();
        // What each event knows, by counting its past.
        let knows = |event: &Stamped<Self>| {
            let mut counts = Vector::new(nodes);
            past_of(event, events).for_each(|(_, known)| counts.tick(known.node));
            counts
        };
        let known: Vec<Vector> = events.iter().map(knows).collect();
        for event in events {
            let mut rows = vec![Vector::new(nodes); nodes];
            past_of(event, events)
                .for_each(|(index, earlier)| rows[earlier.node] = known[index].clone());
            ensure(rows == event.clock.0, || {
                format!("{} should have {}", event.name, Self(rows.clone()))
            })?;
        }
        let Self(last) = &events[events.len() - 1].clock;
        let stable: usize =
            (0..nodes).filter_map(|column| last.iter().map(|row| row.0[column]).min()).sum();
        Ok(Seen::new(format!(
            "all {} matrices are right; the last shows {} that everybody knows of",
            events.len(),
            count(stable, "event")
        )))
    }
}

/// The events that happened before this one, and itself, with their indices.
fn past_of<'a>(
    event: &'a Stamped<Matrix>,
    events: &'a [Stamped<Matrix>],
) -> impl Iterator<Item = (usize, &'a Stamped<Matrix>)> {
    events
        .iter()
        .enumerate()
        .zip(event.past.iter().chain([&true]))
        .filter(|(_, is_past)| **is_past)
        .map(|(it, _)| it)
}

impl fmt::Display for Matrix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(Vector::to_string).collect::<Vec<_>>().join(" "))
    }
}
