//! Twins (Bano et al., "Twins: BFT Systems Made Robust", OPODIS 2021): a faulty validator is two
//! whole, honest nodes with one key. On different sides of a partition they propose and vote for
//! different blocks, under any engine.
//!
//! Unless the scenario has a schedule, the twins draw one: a row of splits. These change with the
//! rounds, because a fork needs each side to stay together for whole rounds.

use std::collections::BTreeMap;

use synod_consensus::adversary::Behaviour;
use synod_machine::{PeerId, Rng};
use synod_sim::model::{Graph, ModelError};

use crate::ScenarioPlan;
use crate::config::{Move, MoveKind};
use crate::terms::{TWINS, twins_in};

/// For how many rounds a partition may last. A lock is broken within a few, and checkpoints take
/// dozens to become final.
const ROUNDS: [u64; 8] = [1, 1, 2, 3, 5, 8, 24, 48];
/// One pair in this many is on one side.
const TOGETHER_ONE_IN: u64 = 8;

/// Adds a node for each twin among the `adversaries`, after all others. It has the links of the
/// original, and none to it.
pub(crate) fn add_copies(
    graph: Graph,
    adversaries: &mut BTreeMap<PeerId, Behaviour>,
) -> Result<Graph, ModelError> {
    let count = graph.peer_count();
    let copies: BTreeMap<u32, u32> = twins_in(adversaries).map(|it| it.0).zip(count..).collect();
    if copies.is_empty() {
        return Ok(graph);
    }
    adversaries.extend(copies.values().map(|copy| (PeerId(*copy), Behaviour::Other(TWINS))));
    let with_copy = |peer: u32| [peer].into_iter().chain(copies.get(&peer).copied());
    let links = (0..count).flat_map(|one| graph.neighbours(one).iter().map(move |it| (one, *it)));
    let links = links.filter(|(one, other)| one < other).flat_map(|(one, other)| {
        with_copy(one).flat_map(move |one| with_copy(other).map(move |other| (one, other)))
    });
    Graph::empty(count + copies.len() as u32).with_links(links)
}

/// Lets what happens to a twin happen to its copy, too. The copies follow `count` other nodes.
pub(crate) fn include_copies(
    peers: &mut Vec<PeerId>,
    count: u32,
    adversaries: &BTreeMap<PeerId, Behaviour>,
) {
    let pairs = twins_in(adversaries).filter(|peer| peer.0 < count).zip((count..).map(PeerId));
    let copies = pairs.filter(|(original, _)| peers.contains(original)).map(|(_, copy)| copy);
    let copies: Vec<PeerId> = copies.collect();
    peers.extend(copies);
}

/// The twins of a run.
#[derive(Debug)]
pub(crate) struct Twins {
    /// The original of each copy.
    originals: BTreeMap<PeerId, PeerId>,
    rng: Rng,
    is_stopped: bool,
}

impl Twins {
    pub(crate) fn new(plan: &ScenarioPlan) -> Self {
        let (originals, copies): (Vec<PeerId>, Vec<PeerId>) =
            twins_in(&plan.adversaries).partition(|peer| plan.validators().contains(*peer));
        Self {
            originals: copies.into_iter().zip(originals).collect(),
            rng: Rng::new(plan.seed, 0, "twins"),
            is_stopped: false,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.originals.is_empty()
    }

    /// Whether a node is one of a pair.
    pub(crate) fn contains(&self, peer: PeerId) -> bool {
        self.originals.iter().any(|(copy, original)| [*copy, *original].contains(&peer))
    }

    /// The node whose key a node has: its own, unless it is a copy.
    pub(crate) fn original(&self, peer: PeerId) -> PeerId {
        self.originals.get(&peer).copied().unwrap_or(peer)
    }

    /// Draws no more splits, because the network has healed.
    pub(crate) const fn stop(&mut self) {
        self.is_stopped = true;
    }

    /// Draws a split of `count` nodes that begins in this round, unless there are no twins.
    pub(crate) fn draw_split(&mut self, count: u32, round: u64) -> Option<Move> {
        if self.is_empty() || self.is_stopped {
            return None;
        }
        let mut side = Vec::new();
        for peer in 0..count {
            let is_inside = match self.originals.get(&PeerId(peer)) {
                Some(original) => {
                    side.contains(&original.0) == (self.rng.below(TOGETHER_ONE_IN) == 0)
                }
                None => self.rng.below(2) == 0,
            };
            side.extend(is_inside.then_some(peer));
        }
        let rounds = *self.rng.pick(&ROUNDS).expect("the list is not empty");
        Some(Move { round, rounds, ..Move::new(MoveKind::Split, side) })
    }
}
