//! [`Recorder`]: keeps what happens in a run, for its measurements and oracles.

mod checks;
mod conflict;
mod engine_log;
mod late_nodes;
mod limits;
mod observe;
mod reach;
mod replicas;
mod samples;
mod totals;

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_consensus::{Chain, SafetyViolation, SubmitError};
use synod_ledger::{BlockId, ChainId, Height};
use synod_machine::{PeerId, Reject};
use synod_peer::{Message, Record};
use synod_sim::NetOf;

use self::checks::check_disk_loss;
use self::conflict::ConflictWatch;
use self::engine_log::EngineLog;
use self::late_nodes::LateNodes;
pub(crate) use self::limits::LimitLog;
pub use self::observe::{Found, Observed, ObservedEra, REACHES};
use self::reach::Reach;
use self::samples::LoadSamples;
pub(crate) use self::samples::Sample;
pub(crate) use self::totals::{SentByKind, Totals, sent_by_kind};
use super::{Trial, work};
use crate::ScenarioPlan;
use crate::forge::CheapBranch;
use crate::log::{Bound, EraMeter};
use crate::payer::PaymentOrder;

/// All that is recorded about a run, apart from the clients' transactions and the searches.
pub(crate) struct Recorder {
    observed: Observed,
    engine_log: EngineLog,
    conflict_watch: ConflictWatch,
    late_nodes: LateNodes,
    limits: LimitLog,
    load_samples: LoadSamples,
    eras: EraMeter<Totals>,
    reach: Option<Reach>,
    /// The bytes that each node has written. Weighing records takes time, so it is empty unless the
    /// scenario models the disks.
    written_bytes: Vec<u64>,
    rejects: BTreeMap<(PeerId, Reject), u64>,
    replied: u64,
    violations: Vec<(PeerId, SafetyViolation)>,
    refused_switch: Option<String>,
}

/// What measurements and oracles ask for and read.
impl Recorder {
    /// From now on, keeps the time at which each node has each new block.
    pub(super) const fn keep_arrivals(&mut self) {
        self.observed.keeps_arrivals = true;
    }

    /// From now on, keeps which nodes gossip sends each block to.
    pub(crate) fn keep_reach(&mut self) {
        self.reach = Some(Reach::default());
    }

    pub(super) const fn observed(&self) -> &Observed {
        &self.observed
    }

    pub(crate) const fn engine_log(&self) -> &EngineLog {
        &self.engine_log
    }

    pub(crate) const fn late_nodes(&self) -> &LateNodes {
        &self.late_nodes
    }

    /// How busy the network has been until now, and what has limited it.
    pub(crate) fn sample(&self, net: &NetOf<Trial>) -> Sample {
        Sample::new(net, &self.limits)
    }

    pub(crate) const fn load_samples(&self) -> &LoadSamples {
        &self.load_samples
    }

    /// What the nodes have sent and computed until now.
    pub(crate) fn totals(&self, net: &NetOf<Trial>, chain: &Chain) -> Totals {
        Totals::of(net, chain, &self.written_bytes)
    }

    /// The totals at both ends of each era.
    pub(crate) const fn eras(&self) -> &EraMeter<Totals> {
        &self.eras
    }

    /// `None` unless it is [kept](Self::keep_reach).
    pub(crate) const fn reach(&self) -> Option<&Reach> {
        self.reach.as_ref()
    }

    pub(super) const fn rejects(&self) -> &BTreeMap<(PeerId, Reject), u64> {
        &self.rejects
    }

    pub(super) const fn replied(&self) -> u64 {
        self.replied
    }

    pub(super) fn violations(&self) -> &[(PeerId, SafetyViolation)] {
        &self.violations
    }

    pub(super) fn refused_switch(&self) -> Option<&str> {
        self.refused_switch.as_deref()
    }

    /// The blocks whose transactions were committed since the last call.
    pub(super) fn take_committed(&mut self, plan: &ScenarioPlan) -> Vec<BlockId> {
        self.observed.take_committed(plan.blocks_above())
    }
}

/// What the trial and its other parts report. `recorder/replicas.rs` has the replicas' events.
impl Recorder {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        let disks = if plan.disk_sync.is_zero() { 0 } else { plan.graph.peer_count() as usize };
        Self {
            observed: Observed::new(plan),
            engine_log: EngineLog::new(&plan.chain),
            conflict_watch: ConflictWatch::default(),
            late_nodes: LateNodes::default(),
            limits: LimitLog::default(),
            load_samples: LoadSamples::default(),
            eras: EraMeter::new(),
            reach: None,
            written_bytes: vec![0; disks],
            rejects: BTreeMap::new(),
            replied: 0,
            violations: Vec::new(),
            refused_switch: None,
        }
    }

    /// A node has started. `wiped_in` is the era in which it lost its disk, if it has since its
    /// last start.
    pub(super) fn on_start(
        &mut self,
        net: &NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        wiped_in: Option<ChainId>,
    ) {
        if wiped_in == Some(plan.chain.era_id())
            && let Err(reason) = check_disk_loss(net, plan, peer)
        {
            self.engine_log.violation.get_or_insert(reason);
        }
        if plan.is_full(peer) {
            self.observed.started(peer);
            if plan.absent.contains(&peer) {
                self.late_nodes.on_start(net.now(), peer, Height(self.observed.height()));
            }
        }
    }

    pub(super) fn on_stop(&mut self, peer: PeerId) {
        self.observed.stopped(peer);
    }

    pub(super) fn on_wipe(&mut self, peer: PeerId) {
        self.observed.finality.wiped(peer);
    }

    #[inline]
    pub(super) fn on_send(&mut self, from: PeerId, to: &[PeerId], message: &Message) {
        if let Some(reach) = &mut self.reach {
            reach.on_send(from, to, message);
        }
    }

    #[inline]
    pub(super) fn on_persist(
        &mut self,
        net: &NetOf<Trial>,
        plan: &ScenarioPlan,
        peer: PeerId,
        record: &Record,
    ) {
        if let Record::Replica(synod_consensus::Record::Body(block)) = record {
            self.observed.stored(net.now(), peer, &block.id());
        }
        if let Some(bytes) = self.written_bytes.get_mut(peer.0 as usize) {
            *bytes += work::stored_len(record, plan.chain.bundling()) as u64;
        }
    }

    pub(super) fn on_reject(&mut self, sender: PeerId, reason: Reject) {
        *self.rejects.entry((sender, reason)).or_default() += 1;
    }

    /// A timer of the load has fired.
    pub(super) fn on_load(&mut self, net: &NetOf<Trial>) {
        self.load_samples.on_load(net, &self.limits);
    }

    /// A transaction was due. It is `None` if the users lacked the UTXOs.
    pub(super) fn on_due(&mut self, order: Option<&PaymentOrder>) {
        self.limits.due += 1;
        if order.is_none() {
            *self.limits.stopped.entry(Bound::Coins).or_default() += 1;
        }
    }

    /// A node has refused a transaction.
    pub(super) fn on_refused(&mut self, error: &SubmitError) {
        self.limits.on_refused(error);
    }

    /// A node was sent a forged branch, whose headers no node may store.
    pub(super) fn on_cheap_branch(&mut self, branch: CheapBranch) {
        self.observed.cheap_branches.push(branch);
    }

    /// The plan has entered a new era, and the switch has dropped this many blocks.
    pub(super) fn on_switch(
        &mut self,
        net: &NetOf<Trial>,
        old_chain: &Arc<Chain>,
        plan: &ScenarioPlan,
        dropped: usize,
    ) {
        self.eras.pause(net.now(), old_chain, self.totals(net, old_chain));
        self.eras.resume(net.now(), &plan.chain, self.totals(net, &plan.chain));
        self.observed.on_switch(net, plan, dropped);
        self.engine_log.on_switch(&plan.chain);
        self.limits.has_derived_blocks = false;
    }

    /// Only the first reason is kept.
    pub(super) fn on_refused_switch(&mut self, reason: String) {
        self.refused_switch.get_or_insert(reason);
    }
}
