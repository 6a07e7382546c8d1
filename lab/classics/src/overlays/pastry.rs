//! Pastry (Rowstron and Druschel, "Pastry: Scalable, Decentralized Object Location, and Routing for
//! Large-Scale Peer-to-Peer Systems", 2001, section 2.2), with b = 4. `prefixes.rs` has its tables.
//!
//! The root of a key is the node with the nearest id. Each hop goes to a node that shares one more
//! digit with the key, so it leaves a sixteenth of the candidates. As soon as the key lies among a
//! node's leaves, the last hop goes straight to the root.

use synod_dht::plugin::Id;

use super::hash_table::{Cx, HashTable, Routing, Upkeep, top};
use super::lookups::{Configured, HOPS, LOOKUPS, Node};
use super::prefixes::{Gossip, Gossiper, Table, digit, shared_digits};
use crate::prelude::{Bound, Classic, Cost, simulate};

pub(crate) const CLASSIC: Classic = Classic {
    name: "pastry",
    source: "Rowstron and Druschel 2001, section 2",
    file: file!(),
    claim: "every look-up finds its item, in about log n hops to the base 2^b = 16",
    costs: &[Cost {
        formula: "log₁₆ n",
        theory: |n| libm::log2(n) / 4.0,
        bound: Bound::About(0.1),
        ..HOPS
    }],
    run: simulate::<Node<PastryRouting>>,
    ..LOOKUPS
};

/// Pastry as a search protocol.
pub type Pastry = HashTable<PastryRouting>;

#[derive(Debug, Default)]
pub struct PastryRouting(Gossiper);

impl Configured for PastryRouting {}

impl Routing for PastryRouting {
    const NAME: &str = "pastry";
    const SUMMARY: &str = "Pastry: routes by prefixes of base 16, and by a leaf set";

    type Upkeep = Gossip;

    fn next_hop(&self, own: Id, key: Id) -> Option<Id> {
        route(&self.0.table, own, key)
    }

    fn neighbours(&self) -> Vec<Id> {
        self.0.table.nodes().collect()
    }

    fn on_event(&mut self, event: Upkeep<Gossip>, cx: &mut Cx<'_, Self>) {
        self.0.on_event(event, cx);
    }
}

/// Table 1 of the paper.
pub(super) fn route(table: &Table, own: Id, key: Id) -> Option<Id> {
    let distance =
        |node: &Id| top(*node).wrapping_sub(top(key)).min(top(key).wrapping_sub(top(*node)));
    let is_nearer = |node: &Id| distance(node) < distance(&own);
    // Lines 1 to 3.
    if table.leaves_cover(own, key) {
        return table.leaves.values().copied().filter(is_nearer).min_by_key(distance);
    }
    // Lines 5 to 9, and then the rare case of lines 11 to 14.
    let row = shared_digits(own, key);
    let any_nearer = || {
        table
            .nodes()
            .filter(|node| shared_digits(*node, key) >= row && is_nearer(node))
            .min_by_key(distance)
    };
    table.slots.get(&(row, digit(key, row))).copied().or_else(any_nearer)
}
