//! Tapestry (Zhao et al., "Tapestry: A Resilient Global-Scale Overlay for Service Deployment",
//! 2004, section III-B), with digits of base 16. `prefixes.rs` has its tables.
//!
//! Like Pastry, it fixes one digit with each hop, but it routes by no leaf set. If no node has the
//! wanted digit, it takes the next higher one that some node has: *surrogate routing*. All nodes
//! with one prefix have the same holes in that row, so all come to the same root. A record is left
//! at each node on the way to the root, and a search ends where it meets that trail.

use synod_dht::plugin::Id;

use super::hash_table::{Cx, HashTable, Routing, Upkeep};
use super::lookups::{Configured, HOPS, LOOKUPS, Node};
use super::prefixes::{DIGITS, Gossip, Gossiper, digit};
use crate::prelude::{Bound, Classic, Cost, simulate};

pub(crate) const CLASSIC: Classic = Classic {
    name: "tapestry",
    source: "Zhao et al. 2004, section III-B",
    file: file!(),
    claim: "every look-up finds its item, in about log n hops to the base 2^b = 16",
    costs: &[Cost {
        formula: "log₁₆ n",
        theory: |n| libm::log2(n) / 4.0,
        bound: Bound::About(0.15),
        ..HOPS
    }],
    run: simulate::<Node<TapestryRouting>>,
    ..LOOKUPS
};

/// Tapestry as a search protocol.
pub type Tapestry = HashTable<TapestryRouting>;

#[derive(Debug, Default)]
pub struct TapestryRouting(Gossiper);

impl Configured for TapestryRouting {}

impl Routing for TapestryRouting {
    const NAME: &str = "tapestry";
    const SUMMARY: &str = "Tapestry: routes by prefixes of base 16, and leaves pointers on the way";
    const LEAVES_POINTERS: bool = true;

    type Upkeep = Gossip;

    /// The paper's NEXTHOP, figure 3.
    fn next_hop(&self, own: Id, key: Id) -> Option<Id> {
        (0..DIGITS).find_map(|row| {
            let surrogates = (0..16).map(|step| (digit(key, row) + step) % 16);
            surrogates
                .take_while(|it| *it != digit(own, row))
                .find_map(|it| self.0.table.slots.get(&(row, it)).copied())
        })
    }

    fn neighbours(&self) -> Vec<Id> {
        self.0.table.nodes().collect()
    }

    fn on_event(&mut self, event: Upkeep<Gossip>, cx: &mut Cx<'_, Self>) {
        self.0.on_event(event, cx);
    }
}
