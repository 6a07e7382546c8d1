//! Oracles: they check the properties that a network must have. They observe the nodes'
//! chains, UTXOs, mempools, disks and events from outside, and never ask the code under test
//! whether it is correct.
//!
//! [`Oracles`] checks a simulation at intervals and once at its end. It has a reference ledger
//! of its own, with which it validates every block that a node accepts, and compares the results.
//! The code calls a UTXO a coin.

mod chains;
mod coins;
mod eras;
mod headers;
mod model;
mod pause;
mod payments;
mod run;
mod scope;
mod signatures;
mod stakes;
mod validators;
mod votes;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_ledger::{BlockId, BlockStatus, IdMap, IdSet, PublicKey, State, TxId};
use synod_machine::{PeerId, Time};
use synod_peer::Peer;
use synod_sim::World;

use self::headers::Wide;
use self::model::Model;
pub use self::pause::{notable_pause, pause_max};
pub(crate) use self::run::{CUT_SHORT, run_to_fork, run_with_budget, stretch_min};
pub use self::run::{RunReport, run_with_oracles, run_world_with_oracles, world};
use self::scope::Scope;
use self::validators::check_identities;
pub(crate) use self::votes::faulty_max;
use crate::config::Action;
use crate::keys::signer;
use crate::trial::FullPeers;
use crate::{ScenarioPlan, Trial};

/// The oracles, by the property that each of them checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Oracle {
    /// At most one block per height is final, and every node can append it to its chain. They
    /// recognise each other, keep the proposals that they voted for, and start no view by what one
    /// of them said before it lost its disk. An added engine's own oracle has this name, too.
    Agreement,
    /// No honest node is accused of a fault that only Byzantine nodes commit.
    Blame,
    /// A node accepts exactly the blocks with valid content: UTXOs are spent once, by their owners,
    /// and only when they are mature.
    Block,
    /// A node's UTXOs are the result of the blocks of its chain.
    Coins,
    /// After a crash, a node has the tip that was on its disk, or a heavier one.
    Durability,
    /// A block issues exactly the scheduled subsidy, and pays its producer exactly the fees.
    Emission,
    /// A transaction with enough confirmations is not lost, even if a heavier branch replaces its
    /// block. A switch drops no final block.
    Finality,
    /// A node's tip is the end of the heaviest chain whose blocks it has, and the first of equally
    /// heavy ones, unless the engine chooses the head. A switch keeps the heaviest chain.
    ForkChoice,
    /// A block's header has the height, target, time and seal that its ancestors require.
    Header,
    /// Without faults, blocks have the configured interval.
    Pace,
    /// A node keeps a transaction that it acknowledged until the transaction is confirmed or
    /// conflicts with a confirmed one. A search ends once, and names only nodes that have the item.
    Promise,
    /// A stake is not slashed if its owner was always honest, even if it lost the record of what it
    /// signed.
    Stake,
}

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// A node's assertion failed, or other code panicked.
    Broken(String),
    /// Nodes did not agree after all faults had ended.
    Diverged(String),
    /// The chain did not grow after all faults had ended, or a node did not catch up.
    NoProgress(String),
    /// A queue, log or store exceeded its limit.
    OverBounds(String),
    /// No violation was found.
    Pass,
    /// This oracle found that its safety property is violated.
    Unsafe(Oracle, String),
}

/// A verdict without its reason. Two failures of the same kind are considered the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VerdictKind {
    /// [`Verdict::Broken`].
    Broken,
    /// [`Verdict::Diverged`].
    Diverged,
    /// [`Verdict::NoProgress`].
    NoProgress,
    /// [`Verdict::OverBounds`].
    OverBounds,
    /// [`Verdict::Pass`].
    Pass,
    /// [`Verdict::Unsafe`] with its oracle.
    Unsafe(Oracle),
}

impl Verdict {
    /// The verdict without its reason.
    pub const fn kind(&self) -> VerdictKind {
        match self {
            Self::Broken(_) => VerdictKind::Broken,
            Self::Diverged(_) => VerdictKind::Diverged,
            Self::NoProgress(_) => VerdictKind::NoProgress,
            Self::OverBounds(_) => VerdictKind::OverBounds,
            Self::Pass => VerdictKind::Pass,
            Self::Unsafe(oracle, _) => VerdictKind::Unsafe(*oracle),
        }
    }

    /// Whether no violation was found.
    pub fn is_pass(&self) -> bool {
        *self == Self::Pass
    }
}

impl fmt::Display for Oracle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Agreement => "agreement",
            Self::Blame => "blame",
            Self::Block => "block",
            Self::Coins => "coins",
            Self::Durability => "durability",
            Self::Emission => "emission",
            Self::Finality => "finality",
            Self::ForkChoice => "fork choice",
            Self::Header => "header",
            Self::Pace => "pace",
            Self::Promise => "promise",
            Self::Stake => "stake",
        })
    }
}

impl fmt::Display for VerdictKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken => f.write_str("broken"),
            Self::Diverged => f.write_str("diverged"),
            Self::NoProgress => f.write_str("no progress"),
            Self::OverBounds => f.write_str("over bounds"),
            Self::Pass => f.write_str("pass"),
            Self::Unsafe(oracle) => write!(f, "unsafe ({oracle})"),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken(reason)
            | Self::Diverged(reason)
            | Self::NoProgress(reason)
            | Self::OverBounds(reason)
            | Self::Unsafe(_, reason) => write!(f, "{}: {reason}", self.kind()),
            Self::Pass => self.kind().fmt(f),
        }
    }
}

/// The oracles of a run, with everything that they have observed.
pub struct Oracles {
    plan: Arc<ScenarioPlan>,
    model: Model,
    /// Observations by node.
    peers: Vec<PeerHistory>,
    /// The total work of chains, by their last block.
    total_work: IdMap<BlockId, Wide>,
    /// Blocks that were deep enough in some node's chain for their transactions to count as
    /// confirmed, as indices in `model`.
    confirmed: BTreeSet<usize>,
    /// The last state whose UTXOs were compared with those of `model`, with its block's index.
    checked_state: Option<(usize, State)>,
    /// What the current check looks at.
    scope: Scope,
    /// The number of acknowledged transactions at the last check.
    payment_count: usize,
    /// The time of the last check.
    last_check: Time,
    /// The key of each node. Nobody else has stake.
    signers: Vec<PublicKey>,
}

/// Observations of a node.
#[derive(Default)]
struct PeerHistory {
    /// The number of blocks in the node's tree at the last check.
    block_count: usize,
    /// Blocks whose content has been checked.
    checked_blocks: IdSet<BlockId>,
    /// Headers whose certificates have been checked.
    checked_certificates: IdSet<BlockId>,
    /// The tip at the last check of the UTXOs, as an index in the model.
    coins_checked_at: usize,
    /// The last tip that was on the node's disk, and the total work of its chain.
    tip: Option<(BlockId, Wide)>,
    /// The time at which the node's disk was last wiped.
    wiped: Option<Time>,
}

/// The result of a check. `Err(Verdict::Pass)` means that the run was interrupted, and ends it
/// without a failure.
type CheckResult = Result<(), Verdict>;

impl Oracles {
    /// The oracles for a run that has not begun.
    pub fn of(trial: &Trial) -> Self {
        Self::for_plan(trial.shared_plan())
    }

    pub(crate) fn for_plan(plan: Arc<ScenarioPlan>) -> Self {
        let model = Model::new(&plan.chain);
        let total_work = IdMap::from_iter([(plan.chain.id(), Wide::ZERO)]);
        let peers = (0..plan.graph.peer_count()).map(|_| PeerHistory::default()).collect();
        let signers =
            (0..plan.graph.peer_count()).map(|peer| signer(PeerId(peer)).public()).collect();
        Self {
            plan,
            model,
            peers,
            total_work,
            confirmed: BTreeSet::new(),
            checked_state: None,
            scope: Scope::All,
            payment_count: 0,
            last_check: Time::ZERO,
            signers,
        }
    }

    /// Checks the properties that must hold at any time. This takes time in proportion to the run
    /// so far.
    pub fn check(&mut self, world: &World<Trial>) -> CheckResult {
        self.check_within(world, Scope::All)
    }

    /// Like [`Self::check`], for the check with this number in a long row. Most of them
    /// look only at what has changed, so that the row takes linear time. End it with a
    /// full check.
    pub fn check_in_row(&mut self, world: &World<Trial>, number: u64) -> CheckResult {
        self.check_within(world, Scope::of_check(number))
    }

    fn check_within(&mut self, world: &World<Trial>, scope: Scope) -> CheckResult {
        self.scope = scope;
        // Actions that name the leader have their nodes once they were due.
        self.plan = world.experiment().shared_plan();
        let now = world.net().now();
        self.note_wipes(now);
        self.check_switches(world)?;
        check_rejects(world)?;
        let overlays = world.experiment().overlays.as_ref();
        if let Some(reason) = overlays.and_then(|it| it.searches.violation.clone()) {
            return Err(Verdict::Unsafe(Oracle::Promise, reason));
        }
        self.check_validators(world)?;
        self.check_refusal(world.experiment())?;
        for peer in world.net().peers() {
            let Some(host) = world.net().full_peer(peer) else { continue };
            self.check_blocks(world, peer, host)?;
            self.check_clock(world, peer, host)?;
            self.check_tip(world, peer, host)?;
            if host.replica().is_settled() {
                self.check_coins(peer, host)?;
            }
            if host.replica().is_settled() && !self.is_faulty(peer) {
                self.check_acknowledged(world, peer, host)?;
            }
            self.check_limits(world, peer, host)?;
            self.check_free_blocks(world, peer, host)?;
            check_identities(world, peer, host)?;
            self.peers[peer.0 as usize].block_count = host.replica().tree().len();
        }
        self.check_slashing(world)?;
        self.last_check = now;
        self.payment_count = world.experiment().acknowledged().len();
        Ok(())
    }

    /// Checks the properties that must hold at the end, after all faults have ended and nodes had
    /// time to recover.
    pub(crate) fn check_final(&mut self, world: &World<Trial>) -> CheckResult {
        if has_expected_fork(world.experiment()) {
            return self.check(world);
        }
        let net = world.net();
        let mut tips: BTreeMap<BlockId, Vec<u32>> = BTreeMap::new();
        for peer in net.peers().filter(|peer| !self.is_faulty(*peer)) {
            let Some(host) = net.protocol(peer) else {
                return Err(Verdict::NoProgress(format!("node {} is down", peer.0)));
            };
            if !host.chain_node().is_settled() {
                return Err(Verdict::NoProgress(format!(
                    "node {} has unfinished work at the end",
                    peer.0
                )));
            }
            tips.entry(tip_of(host)).or_default().push(peer.0);
        }
        if tips.len() > 1 {
            let groups: Vec<String> =
                tips.iter().map(|(tip, peers)| format!("{:?} at {peers:?}", tip.0)).collect();
            return Err(Verdict::Diverged(format!(
                "{} tips at the end: {}",
                tips.len(),
                groups.join(", ")
            )));
        }
        self.check(world)?;
        for peer in net.peers() {
            net.full_peer(peer).map_or(Ok(()), |host| self.check_bodies(peer, host))?;
        }
        self.check_finality(world)?;
        if !never_rests(&self.plan.chain) && !is_idle(world) {
            let reason =
                format!("{} events are scheduled although the network is idle", net.scheduled());
            return Err(Verdict::OverBounds(reason));
        }
        Ok(())
    }

    /// Whether a node is a validator that is faulty during the whole era. Such a node may lose
    /// transactions, and need not agree with the others.
    fn is_faulty(&self, peer: PeerId) -> bool {
        self.plan.adversaries.contains_key(&peer)
    }

    /// Resets the history of each node whose disk was wiped since the last check.
    fn note_wipes(&mut self, now: Time) {
        for action in &self.plan.actions {
            let at = Time(action.at().nanos());
            if let Action::Wipe { peers, .. } = action
                && (at > self.last_check || self.last_check == Time::ZERO)
                && at <= now
            {
                for peer in peers.listed() {
                    self.peers[peer.0 as usize] =
                        PeerHistory { wiped: Some(at), ..PeerHistory::default() };
                }
            }
        }
    }

    /// Whether the node's disk has been wiped at the time `start` or later.
    fn was_wiped_since(&self, peer: PeerId, start: Time) -> bool {
        self.peers[peer.0 as usize].wiped.is_some_and(|wiped| wiped >= start)
    }

    /// Checks that nodes can append the blocks that validators agreed on, and that there is no
    /// evidence against honest validators. A validator whose disk was wiped does not count as
    /// honest: it may contradict votes that it forgot.
    fn check_validators(&self, world: &World<Trial>) -> CheckResult {
        let observed = world.experiment().observed();
        let engines_own = &world.experiment().recorder().engine_log().violation;
        let finality = &observed.finality;
        let violation = finality.violation.as_ref().filter(|_| !finality.is_fork_expected);
        if let Some(reason) = violation.or(engines_own.as_ref()) {
            return Err(Verdict::Unsafe(Oracle::Agreement, reason.clone()));
        }
        if !finality.is_fork_expected
            && let Some(reason) = world.experiment().conflicting_commits()
        {
            return Err(Verdict::Unsafe(Oracle::Agreement, reason));
        }
        if let Some((peer, height, reason)) =
            observed.stuck.iter().find(|(peer, ..)| !self.is_faulty(*peer))
        {
            let reason = format!(
                "node {} cannot connect the block that was agreed on at height {height}: {reason}",
                peer.0
            );
            return Err(Verdict::Unsafe(Oracle::Agreement, reason));
        }
        if let Some((peer, reason)) =
            observed.wrong_views.iter().find(|(peer, _)| !self.is_faulty(*peer))
        {
            return Err(Verdict::Unsafe(Oracle::Agreement, format!("node {}: {reason}", peer.0)));
        }
        let is_honest =
            |peer: PeerId| self.peers[peer.0 as usize].wiped.is_none() && !self.is_faulty(peer);
        match observed
            .caught
            .keys()
            .map(|validator| self.plan.validators().node_of(*validator))
            .find(|peer| is_honest(*peer))
        {
            Some(peer) => {
                let reason = format!("evidence against node {}, which is honest", peer.0);
                Err(Verdict::Unsafe(Oracle::Blame, reason))
            }
            None => Ok(()),
        }
    }

    /// Checks that only Byzantine owners lose their stakes. An owner whose disk was wiped counts as
    /// honest, unless a clock was wrong by more than half of the time for which the owner is silent
    /// then. A correction of the clock shortens the silence, and the owner may have signed seconds
    /// and heights that the others reach only later. The same holds if half of all disks were
    /// wiped: while so many are silent, the chain hardly grows.
    fn check_slashing(&self, world: &World<Trial>) -> CheckResult {
        let byzantine: BTreeSet<PeerId> = world.experiment().byzantine().collect();
        let silence = self.plan.chain.block_time() * SILENT_BLOCK_TIMES;
        let has_long_error = self.plan.actions.iter().any(|action| {
            matches!(
                action,
                Action::Clock { ahead, behind, .. }
                    if 2 * u128::from(ahead.nanos().abs_diff(behind.nanos())) > silence.as_nanos()
            )
        });
        let wiped_count = self.peers.iter().filter(|peer| peer.wiped.is_some()).count();
        let is_chain_slow = 2 * wiped_count >= self.peers.len();
        let may_forget = |peer: &PeerId| {
            (has_long_error || is_chain_slow) && self.peers[peer.0 as usize].wiped.is_some()
        };
        let is_honest = |peer: &PeerId| !byzantine.contains(peer) && !may_forget(peer);
        for (owner, height) in self.model.slashings() {
            let is_owner = |peer: &PeerId| self.signers[peer.0 as usize].address().0 == owner;
            if let Some(peer) = world.net().peers().filter(is_honest).find(is_owner) {
                let reason =
                    format!("node {}, which is honest, loses its stake at height {height}", peer.0);
                return Err(Verdict::Unsafe(Oracle::Stake, reason));
            }
        }
        Ok(())
    }

    fn check_limits(&self, world: &World<Trial>, peer: PeerId, host: &Peer) -> CheckResult {
        let pool = host.replica().mempool();
        let limits = &self.plan.limits.mempool;
        // Pinned transactions may exceed the limits.
        let mut unpinned: Vec<TxId> = Vec::new();
        if pool.len() > limits.payments_max || pool.bytes() > limits.bytes_max {
            unpinned.extend(pool.ids().filter(|id| !pool.is_pinned(id)));
        }
        if unpinned.len() > limits.payments_max {
            return Err(Verdict::OverBounds(format!(
                "node {} has {} transactions in its mempool",
                peer.0,
                unpinned.len()
            )));
        }
        let bytes: usize =
            unpinned.iter().filter_map(|id| pool.get(id)).map(synod_ledger::Tx::len).sum();
        if bytes > limits.bytes_max {
            return Err(Verdict::OverBounds(format!(
                "node {} has {bytes} bytes of transactions in its mempool",
                peer.0
            )));
        }
        if let Some(agreement) = host.replica().agreement()
            && agreement.log_size().0 as u64
                > agreement.high_watermark().0 - agreement.low_watermark().0
        {
            let reason =
                format!("node {} has {} heights in its log", peer.0, agreement.log_size().0);
            return Err(Verdict::OverBounds(reason));
        }
        if self.scope == Scope::Recent {
            return Ok(()); // Counting the records takes as long as reading them all.
        }
        eras::check_old_records(world, peer)?;
        // Each transaction that was submitted to the node has one record, also if the node crashed
        // before it answered. The limit is not exact: it counts the transactions of all nodes.
        let trial = world.experiment();
        let payments = trial.acknowledged().len()
            + trial.clients().unanswered_count()
            + self.model.payment_count();
        let agreement_records = host.replica().agreement().map_or(0, |agreement| {
            RECORDS_PER_HEIGHT
                * (agreement.high_watermark().0 - agreement.low_watermark().0) as usize
                + RECORDS_OF_VIEW
        });
        let block_records = RECORDS_PER_BLOCK * host.replica().tree().len();
        let validators = self.plan.chain.genesis().engine.validators().len();
        let added_records = self.plan.chain.engine().records_max(validators);
        let era_records = usize::from(self.model.switch_count() > 0);
        let records_max = block_records
            + era_records
            + payments
            + agreement_records
            + RECORDS_OF_STAKE
            + added_records;
        let records = world.net().disk(peer).len();
        // Vertices are deleted only after a commit.
        if records > records_max
            && eras::is_disk_current(world, peer)
            && run::tolerance::has_enough_leaders_after_healing(&self.plan)
        {
            let reason = format!(
                "node {} stores {records} records, at most {records_max} are allowed",
                peer.0
            );
            return Err(Verdict::OverBounds(reason));
        }
        Ok(())
    }
}

/// How long a staker that lost its disk makes no blocks, in block times.
const SILENT_BLOCK_TIMES: u32 = 32;
/// The records of a block: its header, its body and its undo data.
const RECORDS_PER_BLOCK: usize = 3;
/// The records of a height on which validators vote: the vote, the prepared certificate, the
/// decision, and the proposal of each of them.
const RECORDS_PER_HEIGHT: usize = 6;
/// Further records of a validator: the view, the last checkpoint, the last executed height, and
/// whether the disk was lost.
const RECORDS_OF_VIEW: usize = 4;
/// The record of a staker: the last header that it signed.
const RECORDS_OF_STAKE: usize = 1;
/// The maximum number of scheduled events per node: one or two timers for each of its parts, and
/// one event for each of its links.
const SCHEDULED_PER_PEER: usize = 64;
/// The maximum number of events that the simulation itself has scheduled.
const SCHEDULED_MORE: usize = 256;

/// Checks that honest nodes are not accused of faults. Messages may be rejected for other reasons,
/// such as bad timing.
fn check_rejects(world: &World<Trial>) -> CheckResult {
    let trial = world.experiment();
    let peer_count = world.net().len() as u32;
    let byzantine: BTreeSet<PeerId> = trial.byzantine().collect();
    let is_honest = |peer: PeerId| peer.0 < peer_count && !byzantine.contains(&peer);
    let faults = trial
        .rejects()
        .iter()
        .filter(|((sender, reason), _)| is_honest(*sender) && reason.is_fault());
    match faults
        .map(|((sender, reason), count)| {
            format!(
                "honest nodes rejected {count} messages of node {}, which is honest: {reason}",
                sender.0
            )
        })
        .next()
    {
        Some(reason) => Err(Verdict::Unsafe(Oracle::Blame, reason)),
        None => Ok(()),
    }
}

/// Whether both sides of a long partition have final blocks, as the engine allows. The nodes halt
/// when they meet, so they neither agree nor make progress.
fn has_expected_fork(trial: &Trial) -> bool {
    trial.observed().finality.is_fork_expected
}

/// The last connected block of a full node, or the best header of a light client.
fn tip_of(peer: &Peer) -> BlockId {
    let best_header = || peer.chain_node().tree().best_header().id();
    peer.full_replica().map_or_else(best_header, |replica| replica.tip())
}

/// Whether a node has the body of a block with this status.
const fn has_body(status: BlockStatus) -> bool {
    match status {
        BlockStatus::Body | BlockStatus::Valid => true,
        BlockStatus::Header | BlockStatus::Invalid => false,
    }
}

/// Whether nodes make blocks by their own timers, so that their network is never idle.
fn never_rests(chain: &Chain) -> bool {
    chain.makers() != Makers::Miners && !chain.about().is_final()
}

/// Whether no more events are scheduled than a network needs that has nothing to do.
fn is_idle(world: &World<Trial>) -> bool {
    world.net().scheduled() <= SCHEDULED_PER_PEER * world.net().len() + SCHEDULED_MORE
}

#[cfg(test)]
mod tests;
