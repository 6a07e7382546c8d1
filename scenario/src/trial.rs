//! The simulator's experiment: complete nodes, with the mining, transactions, searches, faults and
//! churn of a plan.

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

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use synod_consensus::{Chain, SafetyViolation, WaitingFor};
use synod_dht::OverlayKind;
use synod_dht::overlay::QueryId;
use synod_dht::search::Question;
use synod_ledger::{Block, BlockId, IdMap, Tx, TxId};
use synod_machine::{PeerId, Reject, Rng, Time};
use synod_peer::{Behaviour, Peer, Record};
use synod_sim::model::ChurnEvent;
use synod_sim::{NetOf, Setup, UnsyncedWrites, World};

use self::faults::{Schedule, Starts};
pub(crate) use self::mining::Race;
use self::mining::mining_pace;
use self::overlays::OverlayHost;
use self::recorder::{ConflictWatch, EngineLog, LoadSamples, SwitchLog};
pub use self::recorder::{Found, Observed, ObservedEra, REACHES};
pub(crate) use self::recorder::{LimitLog, Reach, Sample, SentByKind, Totals, sent_by_kind};
use crate::history::History;
use crate::log::searches::SearchResults;
use crate::log::traffic::is_sent_per_transaction;
use crate::payer::Payer;
use crate::plan::by_role::Roles;
use crate::plan::twins::Twins;
use crate::{ArrivalSchedule, ChurnSchedule, ScenarioPlan};

/// Nodes start at random times within this span, so that their timers are not synchronised.
pub const START_SPREAD: Duration = Duration::from_secs(1);

/// A scheduled action of the trial.
#[derive(Clone, Debug, PartialEq)]
pub enum Alarm {
    /// The action with this index in [`ScenarioPlan::actions`] is due.
    Action(usize),
    /// The node with this index in [`ScenarioPlan::churn`] goes offline or online.
    Churn(usize, ChurnEvent),
    /// The client with this number in the closed loop submits a transaction.
    Client(u32),
    /// The next transaction of the open loop is due.
    Pay,
    /// The mining timer with this number ticks. Each restart of the timer gives it a new number, so
    /// that old ticks can be ignored.
    Seal(u64),
    /// This transaction, the second of a double spend, is due.
    Rival(Tx),
    /// The schedule's timer with this number ticks, and ends moves that stall the validators.
    Schedule(u64),
    /// The next search is due.
    Search,
    /// The deadline for the answer to the client's transaction with this ticket has passed.
    Unheard(u64),
}

/// A transaction that a node accepted.
#[derive(Clone, Debug)]
pub struct Acknowledged {
    /// The transaction.
    pub tx: Tx,
    /// The node that acknowledged it.
    pub by: PeerId,
    /// The time of the acknowledgement.
    pub at: Time,
}

/// The state of a run, apart from the simulated network itself.
pub struct Trial {
    pub(crate) plan: Arc<ScenarioPlan>,
    /// The plan's chain for the nodes that replace by fee, which share it.
    replacing_chain: OnceLock<Arc<Chain>>,
    pub(crate) overlays: Option<OverlayHost>,
    /// `None` unless the run is measured.
    pub(crate) reach: Option<Reach>,
    /// Whether a partition has begun since the last one was healed.
    is_cut: bool,
    pub(crate) observed: Observed,
    race: Race,
    /// The number of the current mining timer; ticks of earlier timers are ignored.
    seal_timer: u64,
    /// When mining and transactions ended, if they have.
    pub(crate) over_at: Option<Time>,
    /// Whether the run ends when nodes agree at the planned height. The oracles switch this off
    /// when they watch a healed network settle.
    pub(crate) ends_at_height: bool,
    payer: Payer,
    arrivals: ArrivalSchedule,
    rng: Rng,
    /// Submitted transactions without an answer, by ticket, and when they were submitted.
    submitted: HashMap<u64, (Tx, Time)>,
    /// When each acknowledged transaction was submitted.
    pub(crate) submitted_at: IdMap<TxId, Time>,
    last_ticket: u64,
    /// The node whose turn it is to get a bundle.
    next_receiver: usize,
    /// The client that waits for each transaction, from its submission until it is committed.
    waiting: HashMap<TxId, u32>,
    pub(crate) acknowledged: BTreeMap<TxId, Acknowledged>,
    /// The same transactions, in the order of their acknowledgement.
    pub(crate) acknowledged_order: Vec<TxId>,
    /// The number of transactions that nodes refused, by reason.
    pub(crate) refused: BTreeMap<&'static str, u64>,
    /// The number of protocol violations by offending node and reason.
    pub(crate) rejects: BTreeMap<(PeerId, Reject), u64>,
    /// The number of transactions for which a client accepted f + 1 equal replies.
    replied: u64,
    /// Safety violations: two certified blocks at one height, and the node that detected them.
    violations: Vec<(PeerId, SafetyViolation)>,
    pub(crate) engine_log: EngineLog,
    pub(crate) limits: LimitLog,
    pub(crate) load_samples: LoadSamples,
    /// The bytes that each node has written. Weighing records takes time, so it is empty unless the
    /// scenario models the disks.
    pub(crate) written_bytes: Vec<u64>,
    pub(crate) switch_log: SwitchLog,
    refused_switch: Option<String>,
    conflict_watch: ConflictWatch,
    churn: Vec<(PeerId, ChurnSchedule)>,
    /// Nodes that a fault action stopped. Churn does not start them.
    kept_down: BTreeSet<PeerId>,
    starts: Starts,
    /// The current behaviour of nodes that were Byzantine at some time.
    dishonest: BTreeMap<PeerId, Behaviour>,
    /// The nodes whose mining and minting is suspended.
    resting: BTreeSet<PeerId>,
    roles: Roles,
    pub(crate) twins: Twins,
    schedule: Schedule,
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
        net.value_work_at(trial.plan.signatures.processor());
        trial.begin(net);
        world
    }

    fn new(plan: ScenarioPlan) -> Self {
        // This saves real time only: a node's simulated processor pays for ed25519.
        synod_ledger::accept_keyed_hashes();
        let (rate, target) = mining_pace(&plan);
        let peers = plan.graph.peer_count() as usize;
        Self {
            race: Race::new(plan.seed, &plan.power, rate, target),
            observed: Observed::new(&plan),
            seal_timer: 0,
            over_at: None,
            ends_at_height: true,
            payer: Payer::new(&plan),
            arrivals: ArrivalSchedule::of(&plan),
            rng: Rng::new(plan.seed, 0, "trial"),
            submitted: HashMap::new(),
            submitted_at: IdMap::default(),
            last_ticket: 0,
            next_receiver: 0,
            waiting: HashMap::new(),
            acknowledged: BTreeMap::new(),
            acknowledged_order: Vec::new(),
            refused: BTreeMap::new(),
            rejects: BTreeMap::new(),
            replied: 0,
            violations: Vec::new(),
            engine_log: EngineLog::new(&plan.chain),
            limits: LimitLog::default(),
            load_samples: LoadSamples::default(),
            written_bytes: vec![0; if plan.disk_sync.is_zero() { 0 } else { peers }],
            switch_log: SwitchLog::default(),
            refused_switch: None,
            conflict_watch: ConflictWatch::default(),
            churn: plan.churn.clone(),
            kept_down: BTreeSet::new(),
            starts: Starts::new(plan.graph.peer_count()),
            dishonest: (plan.overlays.iter().flat_map(|overlays| overlays.sybils()))
                .map(|sybil| (sybil, Behaviour::Sabotage))
                .collect::<BTreeMap<_, _>>(),
            resting: BTreeSet::new(),
            roles: Roles::default(),
            twins: Twins::new(&plan),
            schedule: Schedule::new(&plan),
            overlays: (plan.overlays.clone())
                .map(|overlays| OverlayHost::new(overlays, plan.graph.peer_count(), plan.seed)),
            reach: None,
            is_cut: false,
            plan: Arc::new(plan),
            replacing_chain: OnceLock::new(),
        }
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

    /// What the plan's searches have found and cost so far, for each overlay.
    pub fn search_results(&self, net: &NetOf<Self>) -> Vec<SearchResults> {
        self.overlays.as_ref().map_or_else(Vec::new, |overlays| overlays.results(net))
    }

    /// Lets a node search in an overlay. Returns `None` if it is down or lacks that overlay.
    pub fn search(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        overlay: OverlayKind,
        question: Question,
    ) -> Option<QueryId> {
        self.search_until(net, peer, overlay, question, 1)
    }

    /// The chain, in the current era.
    pub fn chain(&self) -> &Arc<Chain> {
        &self.plan.chain
    }

    /// The observations so far.
    pub const fn observed(&self) -> &Observed {
        &self.observed
    }

    /// From now on, keeps the time at which each node has each new block
    /// ([`Found::arrival`](crate::Found::arrival)).
    pub const fn keep_arrivals(&mut self) {
        self.observed.keeps_arrivals = true;
    }

    /// The rounds, moves and forks so far.
    pub fn history(&self) -> History<'_> {
        History {
            rounds: &self.schedule.rounds,
            moves: &self.schedule.changes,
            fork: self.observed.finality.fork.as_ref(),
            lemma: self.engine_log.violation.as_deref().or(self.engine_log.conflict.as_deref()),
            counts: &self.engine_log.counts,
        }
    }

    /// The first conflicting commits of honest nodes, with or without certificates.
    ///
    /// A probabilistic engine may overrule a commit, so its validators report only what ends the
    /// chain. A schedule is an attack on safety, however, and there each fork counts.
    pub fn conflicting_commits(&self) -> Option<String> {
        let finality = &self.observed.finality;
        let may_overrule =
            self.chain().about().profile().is_probabilistic && self.plan.schedule.is_empty();
        match finality.fork {
            Some(fork) if !may_overrule && !finality.is_fork_expected => Some(fork.to_string()),
            _ => {
                let violation = finality.violation.as_ref().or(finality.dropped.as_ref());
                violation.or(self.engine_log.conflict.as_ref()).cloned()
            }
        }
    }

    /// The number of submitted transactions that no node has acknowledged or refused.
    pub(crate) fn unanswered_count(&self) -> usize {
        self.submitted.len()
    }

    /// Transactions that a node acknowledged, by id.
    pub const fn acknowledged(&self) -> &BTreeMap<TxId, Acknowledged> {
        &self.acknowledged
    }

    /// The number of protocol violations by offending node and reason.
    pub const fn rejects(&self) -> &BTreeMap<(PeerId, Reject), u64> {
        &self.rejects
    }

    /// The number of transactions for which a client accepted f + 1 equal replies.
    pub const fn replied(&self) -> u64 {
        self.replied
    }

    /// The safety violations and the nodes that detected them.
    pub fn violations(&self) -> &[(PeerId, SafetyViolation)] {
        &self.violations
    }

    /// The nodes that were Byzantine at some time, including the plan's Byzantine validators.
    pub(crate) fn dishonest(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.dishonest.keys().chain(self.plan.adversaries.keys()).copied()
    }

    /// Why the validators make no blocks although transactions wait, or none that become final: the
    /// reason that most of them give. `None` if a quorum of them gives none.
    pub fn stall(&self, net: &NetOf<Self>) -> Option<String> {
        let validators = self.plan.validators();
        let mut reasons: BTreeMap<String, usize> = BTreeMap::new();
        let stakes = self.chain().stakes();
        let mut content = 0;
        for peer in net.peers() {
            let Some(id) = validators.id_of(peer) else { continue };
            let Some(replica) = net.full_peer(peer).map(Peer::replica) else { continue };
            match replica.waiting(net.clock(peer)).filter(|it| it.reason != WaitingFor::Payments) {
                Some(waiting) => {
                    let reason = waiting.message.split(';').next().unwrap_or_default();
                    *reasons.entry(reason.to_owned()).or_default() += 1;
                }
                None => content += stakes.of(id),
            }
        }
        let most = reasons.into_iter().max_by_key(|(_, count)| *count).map(|(reason, _)| reason);
        most.filter(|_| content < self.chain().quorum_stake())
    }

    fn begin(&mut self, net: &mut NetOf<Self>) {
        let absent: BTreeSet<PeerId> = self.plan.absent.iter().copied().collect();
        let offline = self
            .churn
            .iter()
            .filter(|(_, schedule)| !schedule.starts_online())
            .map(|(peer, _)| *peer);
        let late: BTreeSet<PeerId> = offline.chain(absent).collect();
        for peer in net.peers().filter(|peer| !late.contains(peer)) {
            let start_ns = self.rng.below(START_SPREAD.as_nanos() as u64);
            let start = match self.plan.overlays.as_ref().filter(|it| !it.doubling.is_zero()) {
                Some(overlays) => Time::ZERO + overlays.start_delay(peer),
                None => Time(start_ns),
            };
            self.starts.schedule_first(net, start, peer);
        }
        self.schedule_search(net);
        for (number, action) in self.plan.actions.iter().enumerate() {
            net.alarm(Time(action.at().nanos()), Alarm::Action(number));
        }
        for index in 0..self.churn.len() {
            self.schedule_churn(net, index);
        }
        if let Some(first) = self.arrivals.first(&mut self.rng) {
            net.alarm(first, Alarm::Pay);
        }
        self.begin_clients(net);
        self.begin_schedule(net);
        self.restart_seal_timer(net);
    }

    fn schedule_search(&self, net: &mut NetOf<Self>) {
        if let Some(at) = self.overlays.as_ref().and_then(|host| host.searches.next_time()) {
            net.alarm(at, Alarm::Search);
        }
    }

    fn schedule_churn(&mut self, net: &mut NetOf<Self>, index: usize) {
        if let Some((at, change)) = self.churn[index].1.next() {
            net.alarm(at, Alarm::Churn(index, change));
        }
    }

    fn on_churn(&mut self, net: &mut NetOf<Self>, index: usize, change: ChurnEvent) {
        // Healing the network ends churn but does not cancel its scheduled events.
        let Some(&(peer, _)) = self.churn.get(index) else { return };
        match change {
            ChurnEvent::Down => self.stop_peer(net, peer, UnsyncedWrites::Kept),
            ChurnEvent::Up if !self.kept_down.contains(&peer) => {
                self.starts.schedule(net, net.now(), peer);
            }
            ChurnEvent::Up => {}
        }
        self.schedule_churn(net, index);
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

/// The full nodes of a network, which alone have replicas.
pub(crate) trait FullPeers {
    /// A node, if it is up and full.
    fn full_peer(&self, peer: PeerId) -> Option<&Peer>;
}

impl FullPeers for NetOf<Trial> {
    fn full_peer(&self, peer: PeerId) -> Option<&Peer> {
        self.protocol(peer).filter(|peer| peer.full_replica().is_some())
    }
}
