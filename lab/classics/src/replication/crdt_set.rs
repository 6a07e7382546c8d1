//! A conflict-free set, the observed-remove set without tombstones (Bieniusa et al., "An Optimized
//! Conflict-free Replicated Set", 2012). `crdt.rs` has the replicas.
//!
//! Each addition has a unique tag, and a removal takes away only the tags that it has seen. So if
//! one replica adds an element while another removes it, the addition wins. A version vector tells,
//! in a merge, whether the other replica lacks a tag because it has removed it, or because it has
//! not seen it yet.

use std::collections::BTreeSet;

use synod_machine::Rng;

use super::crdt::{CRDT, Crdt, Dot, Replica, VersionVector};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "crdt-set",
    source: "Bieniusa et al. 2012",
    file: file!(),
    claim: "an element is in the set exactly if it has an addition that no removal has seen",
    run: simulate::<Replica<Set>>,
    ..CRDT
};

#[derive(Clone, Debug, Default)]
pub(super) struct Set {
    pub(super) tags: BTreeSet<(u8, Dot)>,
    pub(super) seen: VersionVector,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Update {
    Add(u8),
    Remove(u8),
}

impl Crdt for Set {
    type Update = Update;
    type Value = BTreeSet<u8>;

    fn any_update(rng: &mut Rng) -> Update {
        let element = 1 + rng.below(3) as u8;
        if rng.below(5) < 2 { Update::Remove(element) } else { Update::Add(element) }
    }

    fn apply(&mut self, me: Id, update: Update) {
        match update {
            Update::Add(element) => _ = self.tags.insert((element, self.seen.next(me))),
            Update::Remove(element) => self.tags.retain(|(tagged, _)| *tagged != element),
        }
    }

    fn merge(&mut self, other: &Self) {
        self.tags.retain(|tag| other.tags.contains(tag) || !other.seen.has(tag.1));
        self.tags.extend(other.tags.iter().filter(|(_, dot)| !self.seen.has(*dot)));
        self.seen.merge(&other.seen);
    }

    fn value(&self) -> BTreeSet<u8> {
        self.tags.iter().map(|(element, _)| *element).collect()
    }

    fn defined(updates: &[(Update, Vec<Update>)]) -> BTreeSet<u8> {
        let survivor = |(update, later): &(Update, Vec<Update>)| match *update {
            Update::Add(element) if !later.contains(&Update::Remove(element)) => Some(element),
            Update::Add(_) | Update::Remove(_) => None,
        };
        updates.iter().filter_map(survivor).collect()
    }
}
