//! The defences against Sybils next to a key (Sridhar et al. 2024, "Content Censorship in the
//! InterPlanetary File System"). Both compare what a lookup finds with what a network of this size
//! should have (`network_size.rs`). This file has the options and the detection; regions are in
//! `region.rs`.

use alloc::vec::Vec;

use synod_machine::Time;

use super::Kademlia;
use super::network_size::SizeEstimate;
use crate::overlay::{Id, Node};

/// The defences of a node against Sybils that surround a key. By default it has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Defences {
    /// Whether each read and write tests if the k closest nodes are closer to its key than chance
    /// explains. A read then does not end before it has reached them.
    pub detection: bool,
    /// Whether a record is stored on all nodes in the key's *region*, which is the smallest subtree
    /// that should hold k honest nodes. A read that finds nothing on the closest nodes asks them.
    pub regions: bool,
}

/// The result of testing the nodes that are closest to a key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Inspection {
    /// The key.
    pub key: Id,
    /// When the lookup ended.
    pub at: Time,
    /// The Kullback–Leibler divergence, in nats, of the lengths of the prefixes that these nodes
    /// share with the key from those that random ids would share.
    pub divergence: f64,
    /// Whether the divergence is so great that the key is probably under attack.
    pub is_alarm: bool,
}

/// The divergence of twenty nodes above which a node raises an alarm, as in the paper. Fewer nodes
/// diverge more by chance, in inverse proportion to their number, and so does their threshold.
pub const DIVERGENCE_MAX: f64 = 0.94;
/// The number of nodes that [`DIVERGENCE_MAX`] is for.
const TESTED_NODES: f64 = 20.0;
/// The maximum number of keys whose inspections a node remembers.
pub const INSPECTIONS_MAX: usize = 64;
/// Smaller probabilities are lost in rounding.
const PROBABILITY_MIN: f64 = 1e-12;

/// The state of a node that has defences.
#[derive(Debug)]
pub(super) struct Defender {
    defences: Defences,
    pub(super) estimate: SizeEstimate,
    inspections: Vec<Inspection>,
}

impl Kademlia {
    /// Returns the node's defences against Sybils.
    pub fn defences(&self) -> Defences {
        self.config.defender.as_ref().map(|defender| defender.defences).unwrap_or_default()
    }

    /// Returns the latest inspections, one for each key and the oldest first. Beyond
    /// [`INSPECTIONS_MAX`], those without an alarm are dropped first.
    pub fn inspections(&self) -> &[Inspection] {
        self.config.defender.as_ref().map_or(&[], |defender| &defender.inspections)
    }

    /// Returns the latest inspection of a key, if the node remembers one.
    pub fn inspection(&self, key: Id) -> Option<&Inspection> {
        self.inspections().iter().find(|inspection| inspection.key == key)
    }

    /// Sets the defences of a node that has not joined yet.
    pub(crate) fn set_defences(&mut self, defences: Defences) {
        let defender =
            || Defender { defences, estimate: SizeEstimate::default(), inspections: Vec::new() };
        self.config.defender = (defences != Defences::default()).then(|| defender().into());
    }

    /// Tests the nodes that a lookup has found closest to a key, once the node knows the network's
    /// size.
    pub(super) fn inspect(&mut self, now: Time, key: Id, closest: &[Node]) {
        let Some(size) = self.network_size() else { return };
        let Some(Defender { inspections, .. }) = self.config.defender.as_deref_mut() else {
            return;
        };
        let divergence = divergence(key, closest, size);
        let is_alarm = divergence * closest.len() as f64 > DIVERGENCE_MAX * TESTED_NODES;
        inspections.retain(|inspection| inspection.key != key);
        if inspections.len() == INSPECTIONS_MAX {
            inspections.remove(inspections.iter().position(|it| !it.is_alarm).unwrap_or(0));
        }
        inspections.push(Inspection { key, at: now, divergence, is_alarm });
    }
}

/// See [`Inspection::divergence`]. `closest` is sorted by distance, and is not empty.
pub(super) fn divergence(key: Id, closest: &[Node], size: u64) -> f64 {
    let count = closest.len() as u32;
    let size = size.max(count.into()) as f64;
    let prefix = |node: &Node| node.id.shared_prefix(key);
    let term = |nodes: &[Node]| {
        let bits = prefix(&nodes[0]);
        let expected = share_within(bits, count, size) - share_within(bits + 1, count, size);
        let found = nodes.len() as f64 / f64::from(count);
        found * libm::log(found / expected.max(PROBABILITY_MIN))
    };
    closest.chunk_by(|one, other| prefix(one) == prefix(other)).map(term).sum()
}

/// Returns the expected share of the `count` closest of `size` random ids that have at least `bits`
/// leading bits in common with a key. The number of all ids that do is binomial.
fn share_within(bits: u32, count: u32, size: f64) -> f64 {
    if bits == 0 {
        return 1.0;
    }
    let chance = libm::exp2(-f64::from(bits));
    // The probability that exactly `within` ids have the prefix.
    let mut exactly = libm::exp(size * libm::log1p(-chance));
    let mut outside = 0.0;
    for within in (0..count).map(f64::from) {
        outside += (f64::from(count) - within) * exactly;
        exactly *= (size - within) / (within + 1.0) * chance / (1.0 - chance);
    }
    1.0 - outside / f64::from(count)
}
