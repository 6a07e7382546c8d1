//! Estimates the number of nodes from lookups of random ids. Among N nodes, the k-th closest to
//! such an id is k / (N + 1) of the id space away on average. Sybils around one key hardly change
//! that, because few random ids are near them.

use alloc::vec::Vec;

use synod_machine::{Out, Time};

use super::operation::LookupPurpose;
use super::{Kademlia, PENDING_REQUESTS_MAX};
use crate::overlay::{Id, Node};

/// The number of lookups in an estimate. With k = 20, its standard error is 8 %.
const SAMPLES: usize = 8;
/// If a sample differs from the earlier ones by more than this factor, the network has probably
/// grown or shrunk, and they are all replaced.
const CHANGE_MAX: f64 = 1.5;

/// The latest samples, and their estimate.
#[derive(Debug, Default)]
pub(super) struct SizeEstimate {
    /// For each lookup, the share of the id space between two nodes. The oldest is first.
    gaps: Vec<f64>,
    size: Option<u64>,
    /// Whether a lookup is running.
    is_sampling: bool,
}

impl SizeEstimate {
    /// Adds a sample. Returns whether there are enough.
    fn add(&mut self, gap: f64) -> bool {
        if self.gaps.len() == SAMPLES {
            let mean = self.mean_gap();
            let has_changed = gap > mean * CHANGE_MAX || mean > gap * CHANGE_MAX;
            self.gaps.drain(..if has_changed { SAMPLES } else { 1 });
        }
        self.gaps.push(gap);
        let is_complete = self.gaps.len() == SAMPLES;
        if is_complete {
            self.size = Some(size_for(self.mean_gap()));
        }
        is_complete
    }

    fn mean_gap(&self) -> f64 {
        self.gaps.iter().sum::<f64>() / self.gaps.len() as f64
    }
}

impl Kademlia {
    /// Returns the estimated number of nodes. Only a node with [defences](Self::defences) has an
    /// estimate, from some seconds after it has joined.
    pub fn network_size(&self) -> Option<u64> {
        self.config.defender.as_ref()?.estimate.size
    }

    /// Returns the estimate or, before there is one, what the node's own neighbours suggest.
    pub(super) fn rough_network_size(&self) -> u64 {
        self.network_size().unwrap_or_else(|| {
            size_for(self.gap_around(self.node.id, &self.starting_nodes(self.node.id)))
        })
    }

    /// Looks up a random id, if the node has defences and is not doing so already.
    pub(crate) fn sample_network_size(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(defender) = &mut self.config.defender else { return };
        if defender.estimate.is_sampling || self.requests.all().len() >= PENDING_REQUESTS_MAX {
            return;
        }
        defender.estimate.is_sampling = true;
        let target = self.config.rng.draw(Id::random);
        self.start_lookup(now, target, LookupPurpose::Sample, &self.starting_nodes(target), out);
    }

    /// The lookup of a random id has found these closest nodes, or has failed.
    pub(super) fn on_sampled(
        &mut self,
        now: Time,
        target: Id,
        closest: Option<Vec<Node>>,
        out: &mut Out<Self>,
    ) {
        let gap = closest.map(|closest| self.gap_around(target, &closest));
        let Some(defender) = &mut self.config.defender else { return };
        defender.estimate.is_sampling = false;
        if let Some(gap) = gap
            && !defender.estimate.add(gap)
        {
            self.sample_network_size(now, out);
        }
    }

    /// Returns the mean share of the id space between two of the nodes closest to a target. Fewer
    /// than k nodes are the whole network.
    fn gap_around(&self, target: Id, closest: &[Node]) -> f64 {
        let k = self.bucket_params.k;
        let Some(last) = closest.get(usize::from(k) - 1) else {
            return 1.0 / (closest.len() + 1) as f64;
        };
        let distance = last.id.leading_64_bits() ^ target.leading_64_bits();
        distance as f64 / u64::MAX as f64 / f64::from(k)
    }
}

/// Returns the number of nodes that leave gaps of this share of the id space, at least 1.
fn size_for(gap: f64) -> u64 {
    (libm::round(1.0 / gap - 1.0) as u64).max(1)
}
