//! A conflict-free register, the multi-value register (Shapiro, Preguiça, Baquero and Zawirski
//! 2011, section 3.2.2), as in Dynamo's shopping cart. `crdt.rs` has the replicas.
//!
//! A register in which the last writer wins drops one of two concurrent writes without a word. This
//! one keeps both, until a write that has seen them replaces them. It is the set of `crdt_set.rs`,
//! where a write removes all and adds one.

use std::collections::BTreeSet;

use synod_machine::Rng;

use super::crdt::{CRDT, Crdt, Replica};
use super::crdt_set::{Set, Update};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "crdt-register",
    source: "Shapiro, Preguiça, Baquero and Zawirski 2011, section 3.2",
    file: file!(),
    claim: "the register holds exactly the writes that no other write has seen",
    run: simulate::<Replica<Register>>,
    ..CRDT
};

#[derive(Clone, Debug, Default)]
struct Register(Set);

#[derive(Clone, Copy, Debug)]
struct Write(u8);

impl Crdt for Register {
    type Update = Write;
    type Value = BTreeSet<u8>;

    fn any_update(rng: &mut Rng) -> Write {
        Write(rng.below(100) as u8)
    }

    fn apply(&mut self, me: Id, Write(value): Write) {
        self.0.tags.clear();
        self.0.apply(me, Update::Add(value));
    }

    fn merge(&mut self, other: &Self) {
        self.0.merge(&other.0);
    }

    fn value(&self) -> BTreeSet<u8> {
        self.0.value()
    }

    fn defined(writes: &[(Write, Vec<Write>)]) -> BTreeSet<u8> {
        writes
            .iter()
            .filter(|(_, later)| later.is_empty())
            .map(|(Write(value), _)| *value)
            .collect()
    }
}
