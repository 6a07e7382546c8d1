//! Grinds ids: an id is the hash of a public key, so the attacker tries keys until one hashes close
//! enough to the item's key. Among N honest nodes, that takes about N tries.

use synod_dht::Id;
use synod_dht::content_routing::Dht;
use synod_dht::overlay::Distance;

/// The ids that are closer to a key than those of all honest nodes.
#[derive(Clone, Debug)]
pub struct Target {
    key: Id,
    /// For each DHT, the distance of the closest honest node, if there is one.
    bounds: Vec<(Dht, Option<Distance>)>,
}

/// The result of grinding one id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ground<T> {
    /// What has this id, such as a key pair.
    pub value: T,
    /// The id.
    pub id: Id,
    /// The number of ids that were tried.
    pub tries: u64,
    /// Whether the id is closer than all honest ones. Otherwise it is the closest that was tried.
    pub is_hit: bool,
}

impl Target {
    /// The ids that beat the `honest` ones in each of these DHTs.
    pub fn new(key: Id, tables: &[Dht], honest: impl IntoIterator<Item = Id>) -> Self {
        let honest = Vec::from_iter(honest);
        let bound = |&table| (table, honest.iter().map(|id| distance(table, key, *id)).min());
        Self { key, bounds: tables.iter().map(bound).collect() }
    }

    /// Whether an id is closer to the key than all honest ones.
    pub fn is_hit(&self, id: Id) -> bool {
        let is_closer = |&(table, bound): &(Dht, Option<Distance>)| {
            bound.is_none_or(|bound| distance(table, self.key, id) < bound)
        };
        self.bounds.iter().all(is_closer)
    }

    /// Tries the ids that `make` returns for the numbers from 1 on, until one is a hit or
    /// `tries_max` have failed. It tries at least one.
    pub fn grind<T>(&self, tries_max: u64, mut make: impl FnMut(u64) -> (T, Id)) -> Ground<T> {
        let farthest = |id| self.bounds.iter().map(|(it, _)| distance(*it, self.key, id)).max();
        let (value, id) = make(1);
        let mut best = Ground { value, id, tries: 1, is_hit: self.is_hit(id) };
        while !best.is_hit && best.tries < tries_max {
            best.tries += 1;
            let (value, id) = make(best.tries);
            let is_hit = self.is_hit(id);
            if is_hit || farthest(id) < farthest(best.id) {
                best = Ground { value, id, tries: best.tries, is_hit };
            }
        }
        best
    }
}

/// In Chord, a key belongs to the nodes that follow it.
fn distance(table: Dht, key: Id, id: Id) -> Distance {
    match table {
        Dht::Chord => key.clockwise(id),
        Dht::Kademlia => key.xor(id),
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    fn id(first_byte: u8) -> Id {
        let mut bytes = Bytes::ZERO;
        bytes.0[0] = first_byte;
        bytes.into()
    }

    #[test]
    fn a_hit_is_closer_than_every_honest_node_in_each_table() {
        let hits = |tables: &[Dht]| {
            let target = Target::new(id(0x12), tables, [id(0x16), id(0x80)]);
            Vec::from_iter((0..=u8::MAX).filter(|byte| target.is_hit(id(*byte))))
        };
        assert_eq!(hits(&[Dht::Chord]), [0x12, 0x13, 0x14, 0x15]);
        assert_eq!(hits(&[Dht::Kademlia]), [0x10, 0x11, 0x12, 0x13]);
        assert_eq!(hits(&[Dht::Chord, Dht::Kademlia]), [0x12, 0x13]);
    }

    #[test]
    fn grinding_ends_at_the_first_hit_or_with_the_closest_miss() {
        let target = Target::new(id(0), &[Dht::Kademlia], [id(4)]);
        let make = |number: u64| (number, id([9, 5, 7, 3, 1][number as usize - 1]));
        assert_eq!(target.grind(5, make), Ground { value: 4, id: id(3), tries: 4, is_hit: true });
        assert_eq!(target.grind(3, make), Ground { value: 2, id: id(5), tries: 3, is_hit: false });
        assert_eq!(target.grind(0, make).tries, 1);
    }
}
