//! The world around the simulated nodes. A [`Trial`] runs a plan with four parts:
//!
//! | Part | Job |
//! |---|---|
//! | `Clients` | makes transactions, submits them, and keeps the nodes' answers |
//! | `Mining` | lets miners find blocks, and ends the run at the planned height |
//! | `Faults` | starts, stops and cuts off nodes, and plays the schedule of an attacker |
//! | `Recorder` | keeps what measurements and oracles read |
//!
//! Their fields are private. The first three do not know each other, and report to the recorder.
//! Only the trial calls several parts: `hooks.rs` and `replica_events.rs` route the simulator's
//! calls, and `actions.rs` and `switch.rs` execute the plan's actions. If the nodes have overlays,
//! `overlays.rs` hosts them.

mod actions;
mod assembly;
mod clients;
mod faults;
mod hooks;
mod liveness;
mod mining;
pub(crate) mod overlays;
mod recorder;
mod replica_events;
mod switch;
mod work;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use synod_consensus::{Chain, Replica, SafetyViolation};
use synod_ledger::{Block, BlockId, Tx, TxId};
use synod_machine::{PeerId, Reject, Rng};
use synod_peer::{Peer, Record};
use synod_sim::model::ChurnEvent;
use synod_sim::{NetOf, Setup, World};

pub use self::clients::Acknowledged;
use self::clients::Clients;
use self::faults::Faults;
use self::mining::Mining;
pub use self::mining::Race;
use self::overlays::OverlayHost;
use self::recorder::Recorder;
pub use self::recorder::{Found, Observed, ObservedEra, REACHES};
pub(crate) use self::recorder::{LimitLog, Sample, SentByKind, Totals, sent_by_kind};
use crate::history::History;
use crate::log::traffic::is_sent_per_transaction;
use crate::{Broken, ScenarioPlan};

/// Nodes start at random times within this span, so that their timers are not synchronised.
pub const START_SPREAD: Duration = Duration::from_secs(1);

/// A timer of the trial.
#[derive(Clone, Debug, PartialEq)]
pub enum Alarm {
    /// The action with this index in [`ScenarioPlan::actions`] is due.
    Action(usize),
    /// The next transaction of the open loop is due.
    Arrival,
    /// The node with this index in [`ScenarioPlan::churn`] goes offline or online.
    Churn(usize, ChurnEvent),
    /// The client with this number in the closed loop submits a transaction.
    Client(u32),
    /// The deadline for the answer to the client's transaction with this ticket has passed.
    ClientTimeout(u64),
    /// This transaction, the second of a double spend, is due.
    Conflicting(Tx),
    /// The schedule's timer with this number ticks, and ends moves that stall the validators.
    Schedule(u64),
    /// The mining timer with this number ticks. Each restart of the timer gives it a new number, so
    /// that old ticks can be ignored.
    Seal(u64),
    /// The next search is due.
    Search,
}

/// The state of a run, apart from the simulated network itself.
pub struct Trial {
    plan: Arc<ScenarioPlan>,
    /// The plan's chain for the nodes that replace by fee, which share it.
    replacing_chain: OnceLock<Arc<Chain>>,
    /// The clients and the faults draw from this one stream, so the order of their calls matters.
    rng: Rng,
    clients: Clients,
    mining: Mining,
    faults: Faults,
    recorder: Recorder,
    pub(crate) overlays: Option<OverlayHost>,
}

/// What a trial lends to one of its parts for a call.
struct Context<'a> {
    net: &'a mut NetOf<Trial>,
    plan: &'a ScenarioPlan,
    rng: &'a mut Rng,
    recorder: &'a mut Recorder,
}

impl Trial {
    /// Creates a world at time 0 with the start of the plan scheduled.
    pub fn world(plan: ScenarioPlan) -> World<Self> {
        let setup = Setup {
            seed: plan.seed,
            graph: plan.graph.clone(),
            links: plan.links.clone(),
            disk_sync: plan.disk_sync,
            codec: plan.codec,
        };
        let mut world = World::new(setup, Self::new(plan));
        let (trial, net) = world.parts_mut();
        net.count_as_bundles(trial.chain().bundling().size(), is_sent_per_transaction);
        net.value_work_at(trial.scenario_plan().signatures.processor());
        trial.begin(net);
        world
    }

    fn new(plan: ScenarioPlan) -> Self {
        // This saves real time only: a node's simulated processor pays for ed25519.
        synod_ledger::accept_keyed_hashes();
        Self {
            rng: Rng::new(plan.seed, 0, "trial"),
            clients: Clients::new(&plan),
            mining: Mining::new(&plan),
            faults: Faults::new(&plan),
            recorder: Recorder::new(&plan),
            overlays: (plan.overlays.clone())
                .map(|overlays| OverlayHost::new(overlays, plan.graph.peer_count(), plan.seed)),
            plan: Arc::new(plan),
            replacing_chain: OnceLock::new(),
        }
    }

    /// Schedules the first events. Those with equal times happen in this order.
    fn begin(&mut self, net: &mut NetOf<Self>) {
        let Self { plan, rng, clients, mining, faults, recorder, overlays, .. } = self;
        let context = &mut Context { net, plan, rng, recorder };
        faults.schedule_starts(context);
        if let Some(overlays) = overlays {
            overlays.schedule_search(context.net);
        }
        faults.schedule_actions(context);
        clients.begin(context);
        faults.begin_schedule(context);
        mining.restart_timer(context.net);
    }

    /// Drops a simulation. `drop` is compiled in its caller's crate, which may not be optimised,
    /// and takes time for each node, block and transaction.
    #[inline(never)]
    pub fn discard(world: World<Self>) {
        drop(world);
    }

    /// The plan.
    pub fn scenario_plan(&self) -> &ScenarioPlan {
        &self.plan
    }

    /// The plan, for a reader that outlives this borrow.
    pub(crate) fn shared_plan(&self) -> Arc<ScenarioPlan> {
        Arc::clone(&self.plan)
    }

    /// The chain, in the current era.
    pub fn chain(&self) -> &Arc<Chain> {
        &self.plan.chain
    }

    pub(crate) const fn clients(&self) -> &Clients {
        &self.clients
    }

    pub(crate) const fn mining(&self) -> &Mining {
        &self.mining
    }

    pub(crate) const fn mining_mut(&mut self) -> &mut Mining {
        &mut self.mining
    }

    pub(crate) const fn faults(&self) -> &Faults {
        &self.faults
    }

    pub(crate) const fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    pub(crate) const fn recorder_mut(&mut self) -> &mut Recorder {
        &mut self.recorder
    }

    /// The observations so far.
    pub const fn observed(&self) -> &Observed {
        self.recorder.observed()
    }

    /// From now on, keeps the time at which each node has each new block ([`Found::arrival`]).
    pub const fn keep_arrivals(&mut self) {
        self.recorder.keep_arrivals();
    }

    /// The rounds, moves and forks so far.
    pub fn history(&self) -> History<'_> {
        let engine_log = self.recorder.engine_log();
        History {
            rounds: self.faults.rounds(),
            moves: self.faults.move_changes(),
            fork: self.observed().finality.fork.as_ref(),
            lemma: engine_log.violation.as_deref().or(engine_log.conflict.as_deref()),
            counts: &engine_log.counts,
        }
    }

    /// The first conflicting commits of honest nodes, with or without certificates.
    pub fn conflicting_commits(&self) -> Option<String> {
        self.recorder.conflicting_commits(&self.plan)
    }

    /// The [conflicting commits](Self::conflicting_commits), with the step that has shown them.
    pub const fn conflict(&self) -> Option<&Broken> {
        self.recorder.conflict()
    }

    /// Lets the run stop at the conflict that an earlier run of its plan has had.
    pub fn stop_at_conflict(&mut self, conflict: &Broken) {
        self.recorder.stop_at_conflict(conflict);
    }

    /// Transactions that a node acknowledged, by id.
    pub const fn acknowledged(&self) -> &BTreeMap<TxId, Acknowledged> {
        self.clients.acknowledged()
    }

    /// The number of protocol violations by offending node and reason.
    pub const fn rejects(&self) -> &BTreeMap<(PeerId, Reject), u64> {
        self.recorder.rejects()
    }

    /// The number of transactions for which a client accepted f + 1 equal replies.
    pub const fn replied(&self) -> u64 {
        self.recorder.replied()
    }

    /// The safety violations and the nodes that detected them.
    pub fn violations(&self) -> &[(PeerId, SafetyViolation)] {
        self.recorder.violations()
    }

    /// The nodes that were Byzantine at some time, including the plan's Byzantine validators.
    pub(crate) fn byzantine(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.faults.behaviours().keys().chain(self.plan.adversaries.keys()).copied()
    }

    /// Whether a node that is up sends nothing, because it is paused, mute or a silent adversary.
    pub fn is_silent(&self, peer: PeerId) -> bool {
        self.faults.is_silent(&self.plan, peer)
    }

    /// Whether a node's mining and minting is suspended.
    pub fn is_resting(&self, peer: PeerId) -> bool {
        self.mining.is_resting(peer)
    }
}

/// Reads a block from a node's memory or disk.
pub(crate) fn body(net: &NetOf<Trial>, peer: PeerId, id: BlockId) -> Option<Block> {
    let known = net.full_peer(peer).and_then(|host| host.replica().block(&id));
    known.or_else(|| match net.disk(peer).get(&synod_consensus::Record::body_key(id))? {
        Record::Replica(synod_consensus::Record::Body(block)) => Some(block.clone()),
        Record::Discovery(_) | Record::Replica(_) | Record::Neighbours(_) => None,
    })
}

/// The replica of a full node that is up and not synchronising.
fn settled_replica(net: &NetOf<Trial>, peer: PeerId) -> Option<&Replica> {
    net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())
}

/// The full nodes of a network, which alone have replicas.
pub trait FullPeers {
    /// A node, if it is up and full.
    fn full_peer(&self, peer: PeerId) -> Option<&Peer>;
}

impl FullPeers for NetOf<Trial> {
    fn full_peer(&self, peer: PeerId) -> Option<&Peer> {
        self.protocol(peer).filter(|peer| peer.full_replica().is_some())
    }
}
