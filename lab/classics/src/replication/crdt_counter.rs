//! A conflict-free counter, the PN-Counter (Shapiro, Preguiça, Baquero and Zawirski 2011, section
//! 3.1.3). `crdt.rs` has the replicas.
//!
//! One number could not be merged: neither the sum nor the maximum of two copies is right. So each
//! replica counts its own increments and its own decrements. These counts only grow, and of two
//! copies of a count, the higher is the newer.

use synod_machine::Rng;

use super::crdt::{CRDT, Crdt, Replica, VersionVector};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "crdt-counter",
    source: "Shapiro, Preguiça, Baquero and Zawirski 2011, section 3.1",
    file: file!(),
    claim: "replicas that have seen the same updates have the same count, and each update counts \
            once",
    run: simulate::<Replica<Counter>>,
    ..CRDT
};

#[derive(Clone, Debug, Default)]
struct Counter {
    p: VersionVector,
    n: VersionVector,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Update {
    Decrement,
    Increment,
}

impl Crdt for Counter {
    type Update = Update;
    type Value = i64;

    fn any_update(rng: &mut Rng) -> Update {
        if rng.below(4) == 0 { Update::Decrement } else { Update::Increment }
    }

    fn apply(&mut self, me: Id, update: Update) {
        if update == Update::Increment { &mut self.p } else { &mut self.n }.next(me);
    }

    fn merge(&mut self, other: &Self) {
        self.p.merge(&other.p);
        self.n.merge(&other.n);
    }

    fn value(&self) -> i64 {
        self.p.total() as i64 - self.n.total() as i64
    }

    fn defined(updates: &[(Update, Vec<Update>)]) -> i64 {
        updates.iter().map(|(update, _)| if *update == Update::Increment { 1 } else { -1 }).sum()
    }
}
