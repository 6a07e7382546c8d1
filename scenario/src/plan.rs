//! A [`ScenarioPlan`] is a validated scenario for one seed, with all random choices of the setup
//! already made. Both the simulator and real nodes run it.

pub(crate) mod arrival_schedule;
pub(crate) mod by_role;
mod draft;
mod eras;
pub mod overlays;
pub(crate) mod twins;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{Chain, Limits, adversary};
use synod_ledger::SecretKey;
use synod_machine::{PeerId, Rng, Time};
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::{Graph, LinkModel};

pub use self::draft::PlanDraft;
pub use self::overlays::OverlayPlan;
use crate::config::{Action, EraPlan, Impact, Move};
use crate::terms::ValidatorNodes;
use crate::{ChurnSchedule, Load};

/// The plan of one run.
#[derive(Clone, Debug)]
pub struct ScenarioPlan {
    /// The scenario's name.
    pub name: String,
    /// The seed of all random numbers.
    pub seed: u64,
    /// The simulated chain. In the plan of a [`Trial`](crate::Trial), it is in the current era.
    pub chain: Arc<Chain>,
    /// The gossip protocol for blocks and transactions. Each node replaces the random stream and
    /// the node id by its own.
    pub gossip: Gossip,
    /// The limits of each replica's memory.
    pub limits: Limits,
    /// Each node's hash power, in any unit; 0 for nodes that do not mine.
    pub power: Vec<u64>,
    /// The total hash power, as a multiple of the power that finds one block per block time at the
    /// genesis's target.
    pub hash_rate: f64,
    /// The topology of links.
    pub graph: Graph,
    /// Delay, loss and bandwidth of the links.
    pub links: LinkModel,
    /// The duration of a disk sync.
    pub disk_sync: Duration,
    /// Whether every message is encoded and decoded, instead of shared in memory.
    pub codec: bool,
    /// The transactions to make.
    pub load: Load,
    /// The actions in the order in which they are due, with their nodes listed. Ids above those of
    /// all nodes stand for the leader or its followers until the action is due.
    pub actions: Vec<Action>,
    /// The nodes that leave and return, with their schedules.
    pub churn: Vec<(PeerId, ChurnSchedule)>,
    /// When the run ends.
    pub stop: Stop,
    /// Nodes that do not start at the beginning of the run.
    pub absent: Vec<PeerId>,
    /// The number of confirmations after which a transaction counts as committed, if the engine
    /// makes no block final.
    pub confirmations: u64,
    /// The Byzantine validators and their behaviour, in the era of the chain.
    pub adversaries: BTreeMap<PeerId, adversary::Behaviour>,
    pub(crate) schedule: Vec<Move>,
    pub(crate) stall_max: Option<Duration>,
    pub(crate) roster: Roster,
    pub(crate) overlays: Option<OverlayPlan>,
    pub(crate) eras: EraPlan,
    pub(crate) signatures: crate::config::SignatureScheme,
    /// See [`Scenario::real_signatures`](crate::Scenario::real_signatures).
    pub(crate) has_real_signatures: bool,
    pub(crate) warnings: Vec<String>,
}

impl ScenarioPlan {
    /// How many blocks above its own confirm a transaction. `None` if blocks become final later
    /// than they are made: a transaction then counts when its block is final.
    pub fn blocks_above(&self) -> Option<usize> {
        blocks_above(&self.chain, self.confirmations)
    }

    /// The expected number of simulated transactions of the open loop up to `end`, whether rates or
    /// a file give them. A bundle counts once.
    pub fn payments_until(&self, end: Time) -> f64 {
        self.load.pace.count(&self.load, end) / f64::from(self.load.bundle)
    }

    /// The name of each node's region. It is empty if the links have no regions.
    pub fn region_names(&self) -> Vec<&str> {
        let Some(known) = self.links.regions() else { return Vec::new() };
        let regions = self.links.regions_of(self.graph.peer_count(), self.seed).into_iter();
        regions.map(|region| known.regions[usize::from(region)].name.as_str()).collect()
    }

    /// Whether the nodes have a chain.
    pub const fn has_chain(&self) -> bool {
        self.roster.has_chain
    }

    /// Whether a node stores and checks whole blocks.
    pub fn is_full(&self, peer: PeerId) -> bool {
        self.roster.is_full(peer)
    }

    /// Whether a node lets a transaction replace a pending one by a higher fee.
    pub fn replaces_by_fee(&self, peer: PeerId) -> bool {
        self.roster.replacing.contains(&peer)
    }

    /// Which nodes are the chain's validators.
    pub fn validators(&self) -> ValidatorNodes {
        match &self.eras.current {
            Some(era) => era.validators.clone(),
            None => ValidatorNodes::first(&self.chain),
        }
    }

    /// What the scenario's files have and is not used, such as a column of a table.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The overlays and searches, if the nodes have any.
    pub const fn overlays(&self) -> Option<&OverlayPlan> {
        self.overlays.as_ref()
    }

    /// The gossip of a node, with its own random stream.
    pub fn gossip_of(&self, peer: PeerId) -> Gossip {
        with_own_stream(self.gossip.clone(), self.seed, peer)
    }

    /// The time from which the metric `recovery_time` counts, if a run has faults.
    pub(crate) fn recovery_start(&self) -> Option<Time> {
        let ends_faults = |action: &&Action| action.impact() == Impact::Repairs;
        let is_fault = |action: &&Action| action.impact() == Impact::Interrupts;
        let actions = &self.actions;
        let start = actions.iter().rfind(ends_faults).or_else(|| actions.iter().find(is_fault))?;
        Some(Time(start.at().nanos()))
    }

    /// A key as it signs in the simulator.
    pub(crate) fn simulated(&self, key: SecretKey) -> SecretKey {
        if self.has_real_signatures { key } else { key.simulated() }
    }

    /// The number of full nodes.
    pub(crate) fn full_count(&self) -> u32 {
        if self.has_chain() { self.graph.peer_count() - self.roster.light.len() as u32 } else { 0 }
    }
}

/// What each node keeps of the chain.
#[derive(Clone, Debug)]
pub(crate) struct Roster {
    /// If not, the plan's chain stays at its genesis, and no node has it.
    pub(crate) has_chain: bool,
    /// The nodes that store headers only.
    pub(crate) light: BTreeSet<PeerId>,
    /// The nodes that replace by fee.
    pub(crate) replacing: BTreeSet<PeerId>,
}

impl Roster {
    pub(crate) fn is_full(&self, peer: PeerId) -> bool {
        self.has_chain && !self.light.contains(&peer)
    }
}

pub(crate) fn blocks_above(chain: &Chain, confirmations: u64) -> Option<usize> {
    match (chain.has_finality(), chain.about().is_final()) {
        (true, true) => Some(0),
        (true, false) => None,
        (false, _) => Some(confirmations.max(1) as usize - 1),
    }
}

fn with_own_stream(mut gossip: Gossip, seed: u64, peer: PeerId) -> Gossip {
    let rng = Rng::new(seed, u64::from(peer.0), "gossip");
    match &mut gossip {
        Gossip::Broadcast(params) => params.rng = rng,
        Gossip::Plain(GossipParams::Flood(params)) => params.rng = rng,
        Gossip::Plain(GossipParams::Mesh(params)) => params.rng = rng,
        Gossip::Plain(GossipParams::Rumour(params)) => {
            params.rng = rng;
            params.own = peer;
        }
        Gossip::Plumtree(params) => params.rng = rng,
        _ => {}
    }
    gossip
}

/// The end of a run: whichever condition is met first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The chain has this height and all nodes agree on the tip.
    pub blocks: u64,
    /// This virtual time is reached.
    pub time: Time,
}
