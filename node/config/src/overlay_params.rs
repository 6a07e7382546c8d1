//! The section `[overlays.params]`: the parameters that a scenario has in `[overlays]`.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_dht::content_routing::{Spread, Wiring};

/// The section `[overlays.params]`. All nodes of a network should have the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OverlayParams {
    /// The number of parallel requests of a lookup in `kademlia-lab`.
    pub alpha: u8,
    /// The number of fingers that Chord checks in a round.
    pub fingers_per_round: u16,
    /// The number of random peers to which it forwards a flood; 0 for all its connections.
    pub flood_degree: usize,
    /// How a flood spreads.
    pub flood_strategy: Spread,
    /// The shortest time that a flooding search waits for each hop.
    pub hop_ms: u64,
    /// The size of the buckets of `kademlia-lab`.
    pub k: u8,
    /// The maximum number of leaves of a superpeer.
    pub leaves: u16,
    /// The number of superpeers of a leaf.
    pub redundancy: usize,
    /// Whether Chord's lookups use the whole successor list.
    pub shortcut: bool,
    /// The length of Chord's successor list. By default 8, or as many as the replicas need.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successors: Option<usize>,
    /// The number of other superpeers to which a superpeer forwards a query.
    pub superpeer_degree: usize,
    /// The shortest time after which an unanswered request has failed.
    pub timeout_ms: u64,
    /// The number of hops after which a query ends.
    pub ttl: u8,
}

impl Default for OverlayParams {
    fn default() -> Self {
        Self::of(&Wiring::default())
    }
}

impl OverlayParams {
    /// The parameters of a wiring.
    pub fn of(wiring: &Wiring) -> Self {
        let usual_successors = Wiring::usual_successors(wiring.replicas);
        Self {
            alpha: wiring.alpha,
            fingers_per_round: wiring.fingers_per_round,
            flood_degree: wiring.flood_degree.unwrap_or(0),
            flood_strategy: wiring.spread,
            hop_ms: wiring.hop.as_millis() as u64,
            k: wiring.k,
            leaves: wiring.leaves,
            redundancy: wiring.redundancy,
            shortcut: wiring.shortcut,
            successors: (wiring.successors != usual_successors).then_some(wiring.successors),
            superpeer_degree: wiring.superpeer_degree,
            timeout_ms: wiring.timeout.as_millis() as u64,
            ttl: wiring.ttl,
        }
    }

    /// Gives the parameters to a wiring that has its number of replicas.
    pub(super) fn apply_to(&self, wiring: &mut Wiring) {
        wiring.alpha = self.alpha;
        wiring.fingers_per_round = self.fingers_per_round;
        wiring.flood_degree = (self.flood_degree > 0).then_some(self.flood_degree);
        wiring.spread = self.flood_strategy;
        wiring.hop = Duration::from_millis(self.hop_ms);
        wiring.k = self.k;
        wiring.leaves = self.leaves;
        wiring.redundancy = self.redundancy;
        wiring.shortcut = self.shortcut;
        wiring.successors = self.successors.unwrap_or(Wiring::usual_successors(wiring.replicas));
        wiring.superpeer_degree = self.superpeer_degree;
        wiring.timeout = Duration::from_millis(self.timeout_ms);
        wiring.ttl = self.ttl;
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// What is wrong with the parameters, which `wiring` has been given.
    pub(super) fn find_error(&self, wiring: &Wiring) -> Option<String> {
        for (name, got) in [("hop_ms", self.hop_ms), ("timeout_ms", self.timeout_ms)] {
            if !(1..=WAIT_MS_MAX).contains(&got) {
                return Some(format!("{name}: expected 1 to {WAIT_MS_MAX}, got {got}"));
            }
        }
        let error = wiring.check().err()?;
        let name = error.name.replace('-', "_");
        Some(format!("{name}: expected {}, got {}", error.expected, error.got))
    }
}

/// A day, as in scenarios. Its multiples do not overflow.
const WAIT_MS_MAX: u64 = 86_400_000;
