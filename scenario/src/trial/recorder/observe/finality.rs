//! When blocks become final at each node, and whether two nodes disagree about that.

use std::collections::{BTreeSet, HashMap};

use synod_consensus::Replica;
use synod_ledger::{Block, BlockId, Height, SharedHeader};
use synod_machine::{PeerId, Time};

use super::Found;
use crate::ScenarioPlan;
use crate::history::{Decision, FORK, Fork};
use crate::terms::ValidatorNodes;

/// The final blocks of all nodes. Empty if the engine makes none.
#[derive(Debug)]
pub(crate) struct Finality {
    peers: Vec<PeerFinality>,
    /// The number of full nodes. Only they are observed.
    full: usize,
    pub(super) faulty: BTreeSet<PeerId>,
    validators: ValidatorNodes,
    /// By height from 1 on: the block that is final at honest nodes, and the first of them.
    chain: Vec<(SharedHeader, PeerId)>,
    /// When that chain grew last.
    pub(crate) grown_at: Time,
    /// When blocks became final. `None` if that is when they arrive.
    times: Option<HashMap<BlockId, Times>>,
    /// The blocks that half of the nodes have as final since the last [`Self::take_committed`].
    committed: Vec<BlockId>,
    /// The first case of two conflicting final blocks, or of a node that has left one.
    pub(crate) violation: Option<String>,
    /// Whether that violation consists of two final blocks of one height.
    pub(crate) has_conflicting_blocks: bool,
    /// Whether that violation is a fork which the engine allows, because its branches were apart
    /// for [long enough](synod_consensus::engine::Engine::partition_time_max).
    pub(crate) is_fork_expected: bool,
    /// The first case of a switch that has dropped a final block.
    pub(crate) dropped: Option<String>,
    /// The first decision of an honest node at each height, with or without a certificate.
    decisions: HashMap<Height, Decision>,
    pub(crate) fork: Option<Fork>,
}

#[derive(Clone, Copy, Debug, Default)]
struct PeerFinality {
    /// Its last final block, unless it has lost its disk since.
    last: Option<BlockId>,
    /// The highest height that was ever final there.
    height: Height,
}

#[derive(Debug, Default)]
struct Times {
    count: usize,
    at_first: Option<Time>,
    at_half: Option<Time>,
    /// Empty unless arrivals are kept.
    by_peer: HashMap<PeerId, Time>,
}

impl Finality {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        let count = if plan.chain.has_finality() { plan.graph.peer_count() } else { 0 };
        Self {
            peers: vec![PeerFinality::default(); count as usize],
            full: plan.full_count() as usize,
            faulty: plan.adversaries.keys().copied().collect(),
            validators: plan.validators(),
            chain: Vec::new(),
            grown_at: Time::ZERO,
            times: plan.blocks_above().is_none().then(HashMap::new),
            committed: Vec::new(),
            violation: None,
            has_conflicting_blocks: false,
            is_fork_expected: false,
            dropped: None,
            decisions: HashMap::new(),
            fork: None,
        }
    }

    /// The greatest height that is final at any honest node.
    pub(crate) fn height(&self) -> Height {
        Height(self.chain.len() as u64)
    }

    /// The greatest height that has been final at all honest nodes.
    pub(crate) fn common_height(&self) -> Height {
        let all = (0..).map(PeerId).zip(&self.peers);
        let honest = all.filter(|(peer, _)| !self.faulty.contains(peer));
        honest.map(|(_, state)| state.height).min().unwrap_or_default()
    }

    /// The time in the final block of a height above 0.
    pub(crate) fn made_at(&self, height: Height) -> Option<Time> {
        let (header, _) = self.chain.get(height.0.checked_sub(1)? as usize)?;
        Some(header.time)
    }

    /// When a block was final at the first node.
    pub(crate) fn at_first(&self, block: &Found) -> Option<Time> {
        self.times.as_ref()?.get(&block.id)?.at_first
    }

    /// When a block was final at half of the nodes.
    pub(crate) fn at_half(&self, block: &Found) -> Option<Time> {
        self.times.as_ref()?.get(&block.id)?.at_half
    }

    /// When a block was final at a node, if arrivals are kept.
    pub(crate) fn at_peer(&self, block: &Found, peer: PeerId) -> Option<Time> {
        self.times.as_ref()?.get(&block.id)?.by_peer.get(&peer).copied()
    }

    pub(super) fn take_committed(&mut self) -> Vec<BlockId> {
        std::mem::take(&mut self.committed)
    }

    pub(crate) fn wiped(&mut self, peer: PeerId) {
        if let Some(state) = self.peers.get_mut(peer.0 as usize) {
            state.last = None;
        }
    }

    /// Begins the plan's era. `kept` has the blocks that stay, from the genesis on.
    ///
    /// Decisions without a certificate end with their engine. A final block may be dropped only if
    /// each honest node that had it has lost its disk.
    pub(super) fn on_switch(&mut self, plan: &ScenarioPlan, kept: &[BlockId]) {
        let is_kept = |height: Height, id: BlockId| kept.get(height.0 as usize) == Some(&id);
        self.chain.retain(|(header, _)| is_kept(header.height, header.id()));
        self.decisions.retain(|height, decision| is_kept(*height, decision.block));
        self.peers.resize(plan.graph.peer_count() as usize, PeerFinality::default());
        for (peer, state) in (0..).zip(&mut self.peers) {
            state.height = state.height.min(Height(self.chain.len() as u64));
            let dropped = state.last.take_if(|last| !kept.iter().rev().any(|id| id == last));
            if let Some(block) = dropped.filter(|_| !self.faulty.contains(&PeerId(peer))) {
                let reason = format!("a switch drops block {block}, which is final at node {peer}");
                self.dropped.get_or_insert(reason);
            }
        }
        self.faulty = plan.adversaries.keys().copied().collect::<BTreeSet<_>>();
        self.validators = plan.validators();
        if plan.blocks_above().is_none() {
            self.times.get_or_insert_default();
        }
    }

    /// Notes the blocks that are final at a node with this new tip.
    pub(super) fn on_tip(
        &mut self,
        now: Time,
        peer: PeerId,
        replica: &Replica,
        tip: BlockId,
        keeps_arrivals: bool,
    ) {
        let tree = replica.tree();
        let Some(last) = replica.chain().last_final(tree, &tip) else { return };
        let is_honest = !self.faulty.contains(&peer);
        let before = self.peers[peer.0 as usize];
        let keeps_final = |tip: &BlockId| before.last.is_none_or(|it| tree.is_on_chain(&it, tip));
        // A tip is reported once it is on disk, but `tree` is the present one. So this tip may be
        // from before the node held those blocks final.
        if !keeps_final(&tip) && keeps_final(&replica.tip()) {
            return;
        }
        let height = before.height.max(last.height());
        // A node that has not reached a new era no longer knows what the old engine made final.
        let is_higher = |id: &BlockId| tree.get(id).is_some_and(|it| it.height() > last.height());
        let kept = before.last.filter(|id| !replica.has_reached_era() && is_higher(id));
        self.peers[peer.0 as usize] = PeerFinality { last: kept.or(Some(last.id())), height };
        if is_honest && !keeps_final(&tip) {
            self.violation.get_or_insert(format!("node {} has left a final block", peer.0));
        }
        let new = tree.ancestry(&last.id()).take_while(|header| header.height > before.height);
        for header in new.collect::<Vec<_>>().into_iter().rev() {
            if is_honest {
                self.check(now, peer, replica, header);
                self.note_decision(now, peer, replica, header, || replica.block(&header.id()));
            }
            let Some(times) = &mut self.times else { continue };
            let times = times.entry(header.id()).or_default();
            times.count += 1;
            times.at_first.get_or_insert(now);
            times.by_peer.extend(keeps_arrivals.then_some((peer, now)));
            if times.at_half.is_none() && 2 * times.count >= self.full {
                times.at_half = Some(now);
                self.committed.push(header.id());
            }
        }
    }

    /// A validator has decided a block, which may have no certificate yet.
    pub(crate) fn on_decided(&mut self, now: Time, peer: PeerId, replica: &Replica, id: BlockId) {
        if self.faulty.contains(&peer) {
            return;
        }
        // A block that has its certificate by now comes with the next tip.
        if let Some(block) = replica.decided().into_iter().find(|block| block.id() == id) {
            self.note_decision(now, peer, replica, block.shared_header(), || Some(block.clone()));
        }
    }

    fn note_decision(
        &mut self,
        now: Time,
        peer: PeerId,
        replica: &Replica,
        header: &SharedHeader,
        block: impl FnOnce() -> Option<Block>,
    ) {
        if self.fork.is_some() {
            return;
        }
        let height = header.height;
        let first = self.decisions.get(&height).copied();
        if first.is_some_and(|first| first.block == header.id()) {
            return;
        }
        let maker = block().and_then(|block| replica.chain().maker(&block));
        let maker = maker.map(|id| self.validators.node_of(id).0);
        let decision =
            Decision { block: header.id(), maker, made_at: header.time, node: peer.0, at: now };
        match first {
            Some(first) => self.fork = Some(Fork { height, first, second: decision }),
            None => _ = self.decisions.insert(height, decision),
        }
    }

    fn check(&mut self, now: Time, peer: PeerId, replica: &Replica, header: &SharedHeader) {
        let height = header.height;
        match self.chain.get(height.0 as usize - 1) {
            None => {
                self.chain.push((header.clone(), peer));
                self.grown_at = now;
            }
            Some((first, by)) if first.id() != header.id() && self.violation.is_none() => {
                let (first, second) = (describe(first, *by), describe(header, peer));
                self.has_conflicting_blocks = true;
                self.is_fork_expected = has_outlasted_partition(now, replica, header);
                let cause = if self.is_fork_expected { LONG_PARTITION } else { "" };
                self.violation =
                    Some(format!("{FORK} at height {height}: {first}; {second}{cause}"));
            }
            Some(_) => {}
        }
    }
}

const LONG_PARTITION: &str = "; the engine allows that after so long a partition";

/// A block, a node at which it is final, and who has signed it.
fn describe(header: &SharedHeader, peer: PeerId) -> String {
    let certificate = header.seal.certificate().cloned().unwrap_or_default();
    let signers: Vec<u8> = certificate.votes().iter().map(|(signer, _)| *signer).collect();
    let view = certificate.view();
    format!("{} at node {}, certificate of view {view} by {signers:?}", header.id(), peer.0)
}

/// Whether the branch that begins with `first` is old enough to become final beside another.
pub(crate) fn has_outlasted_partition(now: Time, replica: &Replica, first: &SharedHeader) -> bool {
    let common = replica.tree().get(&first.parent).expect("the parent is in the tree").header();
    let time_max = replica.chain().partition_time_max();
    time_max.is_some_and(|time_max| now.since(common.time) >= time_max)
}
