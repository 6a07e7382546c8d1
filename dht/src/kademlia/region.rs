//! Reads and writes in a key's whole *region*: the smallest subtree around the key that should hold
//! k honest nodes (Sridhar et al. 2024). Sybils can add nodes to it, but cannot push any out.
//!
//! A lookup finds only k nodes. If they all share b bits with its target, the rest of the region is
//! in the subtrees that branch off within these bits, and each of those gets a lookup of its own.
//! After each lookup, the new nodes are sent the record or asked for it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use synod_machine::{Out, Time};

use super::Kademlia;
use super::lookup::Lookup;
use super::operation::LookupPurpose;
use crate::overlay::{Cost, Id, Node};

/// The maximum number of further lookups of a read or write. Each doubling of the Sybils, or of the
/// work for their ids, takes a few more. The largest subtrees, where the honest nodes are, come
/// first.
pub const REGION_LOOKUPS_MAX: u8 = 32;

/// The ids that have at least `prefix` leading bits in common with `target`.
#[derive(Clone, Copy, Debug)]
struct Subtree {
    target: Id,
    prefix: u32,
}

impl Subtree {
    fn contains(self, id: Id) -> bool {
        id.shared_prefix(self.target) >= self.prefix
    }
}

/// The progress of a read or write through a region.
#[derive(Clone, Debug)]
pub(super) struct Region {
    whole: Subtree,
    /// The lookup of the key, which has ended. The costs of the others are added to it.
    first: Lookup,
    /// The subtree of the running lookup. `None` while nodes are asked for records.
    current: Option<Subtree>,
    unexplored: Vec<Subtree>,
    lookups: u8,
    /// The nodes that need not be sent the record or asked for it any more.
    reached: Vec<Id>,
}

impl Region {
    /// Whether the running lookup is for nodes only.
    pub(super) const fn is_exploring(&self) -> bool {
        self.current.is_some()
    }

    /// Returns the cost without the running lookup.
    pub(super) fn cost(&self) -> Cost {
        self.first.cost()
    }

    /// Notes what the lookup of a subtree has left unexplored. Returns the new nodes of the region.
    fn on_explored(&mut self, subtree: Subtree, mut closest: Vec<Node>, k: u8) -> Vec<Node> {
        if let Some(last) = closest.get(usize::from(k) - 1) {
            let deepest = last.id.shared_prefix(subtree.target).min(Id::BITS - 1);
            let branch =
                |bit| Subtree { target: subtree.target.with_flipped_bit(bit), prefix: bit + 1 };
            self.unexplored.extend((subtree.prefix..=deepest).map(branch));
        }
        closest.retain(|node| self.whole.contains(node.id) && !self.reached.contains(&node.id));
        self.reached.extend(closest.iter().map(|node| node.id));
        closest
    }

    /// Moves on to the largest unexplored subtree, if any is left.
    fn next_subtree(&mut self) -> Option<Subtree> {
        let largest = (0..self.unexplored.len()).min_by_key(|&it| self.unexplored[it].prefix);
        let index = largest.filter(|_| self.lookups < REGION_LOOKUPS_MAX)?;
        self.lookups += 1;
        self.current = Some(self.unexplored.swap_remove(index));
        self.current
    }
}

impl Kademlia {
    /// Whether this node must keep the records of a key, however many nodes are closer. It allows
    /// for a publisher whose estimate makes the region twice as large.
    pub(super) fn is_in_region(&self, key: Id) -> bool {
        self.defences().regions && self.node.id.shared_prefix(key) + 1 >= self.region_prefix()
    }

    /// Continues a read or write after the lookup of its key. `reached` are the nodes that this
    /// lookup takes care of.
    pub(super) fn enter_region(
        &mut self,
        now: Time,
        purpose: LookupPurpose,
        first: Lookup,
        reached: Vec<Id>,
        out: &mut Out<Self>,
    ) {
        let k = self.bucket_params.k;
        let whole = Subtree { target: first.target(), prefix: self.region_prefix() };
        let closest = self.closest_nodes(&first, k.into());
        let mut region =
            Region { whole, first, current: None, unexplored: Vec::new(), lookups: 0, reached };
        let new = region.on_explored(whole, closest, k);
        self.continue_region(now, purpose, region.into(), new, out);
    }

    /// A further lookup in a region has ended. If it has failed, the others may still find enough.
    pub(super) fn on_region_lookup_ended(
        &mut self,
        now: Time,
        purpose: LookupPurpose,
        mut region: Box<Region>,
        lookup: &Lookup,
        out: &mut Out<Self>,
    ) {
        let k = self.bucket_params.k;
        region.first.add_cost(lookup.cost());
        let new = match region.current.take() {
            Some(subtree) => region.on_explored(subtree, self.closest_nodes(lookup, k.into()), k),
            None => Vec::new(),
        };
        self.continue_region(now, purpose, region, new, out);
    }

    /// Sends the record to new nodes or asks them for it, and then explores the next subtree.
    fn continue_region(
        &mut self,
        now: Time,
        purpose: LookupPurpose,
        mut region: Box<Region>,
        mut new: Vec<Node>,
        out: &mut Out<Self>,
    ) {
        let key = region.whole.target;
        if let LookupPurpose::Put { entry, .. } = &purpose {
            new.iter().for_each(|&node| self.replicate(now, node, key, entry, out));
            region.first.add_messages(new.iter().filter(|it| **it != self.node).count() as u32);
        } else if !new.is_empty() {
            new.sort_by_key(|node| node.id.xor(key));
            return self.start_operation(now, purpose, Lookup::among(key, &new), Some(region), out);
        }
        let Some(Subtree { target, .. }) = region.next_subtree() else {
            return self.finish_operation(now, purpose, region.first, out);
        };
        let mut nodes = self.starting_nodes(target);
        nodes.extend(region.first.answered());
        nodes.sort_by_key(|node| node.id.xor(target));
        nodes.dedup_by_key(|node| node.id);
        let lookup = Lookup::new(target, &nodes, self.config.alpha, self.bucket_params.k);
        self.start_operation(now, purpose, lookup, Some(region), out);
    }

    /// Returns the length of the prefix that a key shares with its region.
    fn region_prefix(&self) -> u32 {
        (self.rough_network_size() / u64::from(self.bucket_params.k)).max(1).ilog2()
    }
}
