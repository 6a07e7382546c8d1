//! Observations of a whole network: who found each block, when it reached the nodes, forks and
//! reorganisations.

mod eras;
mod finality;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use hdrhistogram::Histogram;
use synod_consensus::Replica;
use synod_consensus::engine::Makers;
use synod_consensus::pbft::{ValidatorId, View};
use synod_ledger::{Address, BlockId, Height, Payload};
use synod_machine::{PeerId, Reject, Time, wire};

pub use self::eras::ObservedEra;
pub(crate) use self::finality::Finality;
use crate::ScenarioPlan;
use crate::forge::CheapBranch;
use crate::keys::signer;

/// A block and its spread through the network.
#[derive(Clone, Debug)]
pub struct Found {
    /// The block's id.
    pub id: BlockId,
    /// The index of its parent in [`Observed::found`]; `None` for the genesis.
    pub parent: Option<usize>,
    /// Its height.
    pub height: Height,
    /// When it was found.
    pub at: Time,
    /// The node that found it.
    pub by: PeerId,
    /// The same, unless the block names no maker and no miner has found it.
    pub(crate) maker: Option<PeerId>,
    /// Its encoded length in bytes, or its weighed length in a run with bundles.
    pub bytes: usize,
    /// The part of these that is its header, with its certificate.
    pub(crate) header_bytes: usize,
    /// The number of transactions in it.
    pub payments: usize,
    /// The number of nodes that have, or once had, the block on their chain.
    pub reached: u32,
    /// The sum of the delays from finding the block until a node had it on its chain. Once all
    /// nodes have had it, this sum divided by their number is the integral over time of the share
    /// of nodes without it.
    pub waited: Duration,
    /// When 50, 90, 99 and 100 per cent of the nodes had received the block, even if they followed
    /// another branch. `None` if that many never did.
    pub reached_at: [Option<Time>; 4],
    /// When half of the nodes had had it on their chain.
    pub(crate) adopted_by_half: Option<Time>,
    /// The nodes that have stored it, on any branch.
    receivers: Nodes,
    /// The nodes that have had it on their chain.
    adopters: Nodes,
    /// When each node first had it on its chain, or [`Time::MAX`]. Empty unless arrivals are kept.
    arrivals: Vec<Time>,
    /// The time in its header. With pBFT, this is when it was proposed.
    pub(crate) stamp: Time,
    /// Whether a stake has won it.
    pub(crate) is_minted: bool,
}

impl Found {
    /// When a node first had the block on its chain. `None` if it never had, or without
    /// [`Trial::keep_arrivals`](crate::Trial::keep_arrivals).
    pub fn arrival(&self, peer: PeerId) -> Option<Time> {
        self.arrivals.get(peer.0 as usize).copied().filter(|at| *at != Time::MAX)
    }
}

/// A set of nodes that only grows.
#[derive(Clone, Debug)]
struct Nodes {
    bits: Vec<u64>,
    len: u32,
}

impl Nodes {
    fn none_of(peers: u32) -> Self {
        Self { bits: vec![0; peers.div_ceil(64) as usize], len: 0 }
    }

    fn all_of(peers: u32) -> Self {
        Self { bits: vec![u64::MAX; peers.div_ceil(64) as usize], len: peers }
    }

    /// Returns whether the node is new.
    fn insert(&mut self, peer: PeerId) -> bool {
        let word = &mut self.bits[peer.0 as usize / 64];
        let bit = 1 << (peer.0 % 64);
        if *word & bit != 0 {
            return false;
        }
        *word |= bit;
        // Rust 1.95 and 1.96 miscompile `+= u32::from(is_new)` here (rust-lang/rust#158206).
        self.len += 1;
        true
    }
}

/// The shares of [`Found::reached_at`], in percent.
pub const REACHES: [u64; 4] = [50, 90, 99, 100];

/// Observations of a run.
#[derive(Debug)]
pub struct Observed {
    peers: u32,
    /// The number of full nodes. Only they are observed.
    full: u32,
    pub(crate) keeps_arrivals: bool,
    /// The staker or validator that has each address. The first node that has a block on its chain
    /// need not be its maker.
    makers: HashMap<Address, PeerId>,
    eras: Vec<ObservedEra>,
    pub(crate) finality: Finality,
    /// All blocks, parents before children, beginning with the genesis.
    found: Vec<Found>,
    /// The index of each block in `found`.
    index: HashMap<BlockId, usize>,
    /// Each node's tip as an index into `found`; `None` while the node is offline.
    tips: Vec<Option<u32>>,
    /// The indices of the blocks that reached half of the nodes since the last call of
    /// [`Self::take_committed`].
    reached_half: Vec<usize>,
    /// For each block in `found`, the number of nodes that have it as their tip.
    on_tip: Vec<u32>,
    /// The number of online nodes.
    online: u32,
    /// The index of the highest block in `found`.
    highest: usize,
    /// The delays from finding a block to receiving it, in microseconds, over all blocks and nodes.
    pub delays: Histogram<u64>,
    /// The number of reorganisations by depth in blocks.
    pub reorganisations: BTreeMap<u64, u64>,
    /// The number of double spends that nodes reported.
    pub conflicts: u64,
    /// The number of reports of slashable offences; every node reports each offence.
    pub offences: u64,
    /// The number of reports of equivocation by validator, in the current era.
    pub caught: BTreeMap<ValidatorId, u64>,
    /// The highest view that a validator started.
    pub view: View,
    /// Blocks on which the validators decided, but which a node could not apply: the node, the
    /// height and the reason.
    pub stuck: Vec<(PeerId, Height, Reject)>,
    /// Validators that entered a view as they must not: the node and the reason.
    pub wrong_views: Vec<(PeerId, String)>,
    /// Forged branches with too little work. No node may store their headers.
    pub cheap_branches: Vec<CheapBranch>,
}

impl Observed {
    pub(crate) fn new(plan: &ScenarioPlan) -> Self {
        let peers = plan.graph.peer_count();
        let genesis = Found {
            id: plan.chain.id(),
            parent: None,
            height: Height::GENESIS,
            at: Time::ZERO,
            by: PeerId(u32::MAX),
            maker: None,
            bytes: plan.chain.block().len(),
            header_bytes: wire::encoded_len(plan.chain.block().header()),
            payments: 0,
            reached: plan.full_count(),
            waited: Duration::ZERO,
            reached_at: [Some(Time::ZERO); 4],
            adopted_by_half: Some(Time::ZERO),
            receivers: Nodes::all_of(peers),
            adopters: Nodes::all_of(peers),
            arrivals: Vec::new(),
            stamp: Time::ZERO,
            is_minted: false,
        };
        Self {
            peers,
            full: plan.full_count(),
            keeps_arrivals: false,
            makers: makers(plan),
            eras: Vec::new(),
            finality: Finality::new(plan),
            index: HashMap::from([(genesis.id, 0)]),
            found: vec![genesis],
            tips: vec![None; peers as usize],
            reached_half: Vec::new(),
            on_tip: vec![0],
            online: 0,
            highest: 0,
            delays: Histogram::new(3).expect("three significant digits are valid"),
            reorganisations: BTreeMap::new(),
            conflicts: 0,
            offences: 0,
            caught: BTreeMap::new(),
            view: View::FIRST,
            stuck: Vec::new(),
            wrong_views: Vec::new(),
            cheap_branches: Vec::new(),
        }
    }

    /// All blocks, beginning with the genesis.
    pub fn found(&self) -> &[Found] {
        &self.found
    }

    /// The height of the highest block.
    pub fn height(&self) -> u64 {
        self.found[self.highest].height.0
    }

    /// Whether all online nodes have the same tip.
    pub fn is_agreed(&self) -> bool {
        self.online > 0 && self.on_tip.contains(&self.online)
    }

    /// Whether fewer than half of the full nodes are online.
    pub(crate) const fn has_lost_half(&self) -> bool {
        2 * self.online < self.full
    }

    /// The most common tip.
    pub fn common_tip(&self) -> &Found {
        let best = (0..self.found.len())
            .max_by_key(|index| (self.on_tip[*index], *index))
            .unwrap_or_default();
        &self.found[best]
    }

    /// The nodes whose latest report is this tip.
    pub(crate) fn peers_at(&self, tip: BlockId) -> impl Iterator<Item = PeerId> {
        let is_at = move |index: u32| self.found[index as usize].id == tip;
        (0..self.peers).map(PeerId).filter(move |it| self.tips[it.0 as usize].is_some_and(is_at))
    }

    /// The chain of the most common tip, beginning with the genesis.
    pub fn main_chain(&self) -> Vec<&Found> {
        let mut chain: Vec<&Found> = std::iter::successors(Some(self.common_tip()), |block| {
            block.parent.map(|index| &self.found[index])
        })
        .collect();
        chain.reverse();
        chain
    }

    /// Records that a node came online. Its tip is assumed to be the genesis until the node reports
    /// another one.
    pub(crate) fn started(&mut self, peer: PeerId) {
        let tip = &mut self.tips[peer.0 as usize];
        if tip.is_none() {
            *tip = Some(0);
            self.on_tip[0] += 1;
            self.online += 1;
        }
    }

    pub(crate) fn stopped(&mut self, peer: PeerId) {
        if let Some(tip) = self.tips[peer.0 as usize].take() {
            self.on_tip[tip as usize] -= 1;
            self.online -= 1;
        }
    }

    /// Records that a node has a new tip, after disconnecting `depth` blocks.
    pub(crate) fn tip(
        &mut self,
        now: Time,
        peer: PeerId,
        replica: &Replica,
        tip: BlockId,
        height: Height,
        depth: u64,
    ) {
        if depth > 0 {
            *self.reorganisations.entry(depth).or_default() += 1;
        }
        let position = match self.index.get(&tip) {
            Some(position) => *position,
            None => self.add(now, peer, replica, tip),
        };
        if height > self.found[self.highest].height {
            self.highest = position;
        }
        self.started(peer);
        if let Some(previous) = self.tips[peer.0 as usize].replace(position as u32) {
            self.on_tip[previous as usize] -= 1;
        }
        self.on_tip[position] += 1;
        self.adopted(now, peer, position);
        self.finality.on_tip(now, peer, replica, tip, self.keeps_arrivals);
    }

    /// Adds a block and its unknown ancestors. The finder is the staker that signed the block, or
    /// the validator that it rewards. Otherwise, it is the first node that has the block.
    fn add(&mut self, now: Time, peer: PeerId, replica: &Replica, tip: BlockId) -> usize {
        let header = replica.tree().get(&tip).expect("a tip is in the tree").header();
        let parent = header.parent;
        let height = header.height;
        let stamp = header.time;
        let block = replica.block(&tip);
        let rewarded = || Some(block.as_ref()?.coinbase().outputs.first()?.to);
        let maker = header.seal.staker().map(|key| key.address()).or_else(rewarded);
        let maker = maker.and_then(|address| self.makers.get(&address).copied());
        let maker = maker.or(header.seal.target().map(|_| peer));
        let parent = match self.index.get(&parent) {
            Some(position) => *position,
            None => self.add(now, peer, replica, parent),
        };
        let bundling = replica.chain().bundling();
        self.found.push(Found {
            id: tip,
            parent: Some(parent),
            height,
            at: now,
            by: maker.unwrap_or(peer),
            maker,
            bytes: block.as_ref().map_or(0, |block| {
                let payload = || Payload::of(block) + replica.chain().payload_in_seals(block);
                bundling.weigh(block.len(), payload)
            }),
            header_bytes: bundling.weigh(wire::encoded_len(header), || {
                Payload::of(header) + replica.chain().payload_in_seals(header)
            }),
            payments: block.map_or(0, |block| bundling.transactions(block.payments().len())),
            reached: 0,
            waited: Duration::ZERO,
            reached_at: [None; 4],
            adopted_by_half: None,
            receivers: Nodes::none_of(self.peers),
            adopters: Nodes::none_of(self.peers),
            arrivals: vec![Time::MAX; if self.keeps_arrivals { self.peers as usize } else { 0 }],
            stamp,
            is_minted: header.seal.staker().is_some(),
        });
        self.on_tip.push(0);
        self.index.insert(tip, self.found.len() - 1);
        self.found.len() - 1
    }

    /// Records that a node has stored a block, which may never become its tip.
    pub(crate) fn stored(&mut self, now: Time, peer: PeerId, block: &BlockId) {
        if let Some(index) = self.index.get(block) {
            self.received(now, peer, *index);
        }
    }

    fn received(&mut self, now: Time, peer: PeerId, index: usize) {
        let block = &mut self.found[index];
        if !block.receivers.insert(peer) {
            return;
        }
        let delay = now.since(block.at).as_micros() as u64;
        self.delays.record(delay).expect("the histogram resizes automatically");
        for (at, share) in block.reached_at.iter_mut().zip(REACHES) {
            if u64::from(block.receivers.len) * 100 >= u64::from(self.full) * share {
                at.get_or_insert(now);
            }
        }
    }

    /// Records that a node has a block and all its ancestors on its chain.
    fn adopted(&mut self, now: Time, peer: PeerId, mut index: usize) {
        while self.found[index].adopters.insert(peer) {
            self.received(now, peer, index);
            let block = &mut self.found[index];
            block.reached = block.adopters.len;
            block.waited += now.since(block.at);
            if let Some(arrival) = block.arrivals.get_mut(peer.0 as usize) {
                *arrival = now;
            }
            if block.adopted_by_half.is_none() && 2 * block.reached >= self.full {
                block.adopted_by_half = Some(now);
                self.reached_half.push(index);
            }
            let Some(parent) = block.parent else { return };
            index = parent;
        }
    }

    /// The blocks whose transactions were committed since the last call: those that are
    /// `generations` below a block that reached half of the nodes, or else those that half of them
    /// have as final. An era's first block commits all blocks below it.
    pub(crate) fn take_committed(&mut self, generations: Option<usize>) -> Vec<BlockId> {
        let reached_half = std::mem::take(&mut self.reached_half);
        let Some(generations) = generations else { return self.finality.take_committed() };
        let ancestor_id = |index: &usize| {
            let ancestor =
                (0..generations).try_fold(*index, |index, _| self.found[index].parent)?;
            self.found[ancestor].parent.map(|_| self.found[ancestor].id)
        };
        let begins_era =
            |index: &&usize| self.eras.iter().any(|it| it.block == self.found[**index].id);
        let era_block = reached_half.iter().find(begins_era).copied();
        let past = std::iter::successors(era_block, |index| self.found[*index].parent);
        let past = past.map(|index| self.found[index].id);
        reached_half.iter().filter_map(ancestor_id).chain(past).collect()
    }
}

/// The stakers or validators of the plan's era, by their addresses.
fn makers(plan: &ScenarioPlan) -> HashMap<Address, PeerId> {
    let signers: Vec<PeerId> = match plan.chain.about().makers() {
        Makers::Stakers => (0..plan.graph.peer_count()).map(PeerId).collect(),
        _ => plan.validators().nodes().collect(),
    };
    signers.into_iter().map(|peer| (signer(peer).address(), peer)).collect()
}
