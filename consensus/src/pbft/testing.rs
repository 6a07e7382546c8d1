//! A simulated cluster of replicas for tests. It can delay, lose and duplicate messages, cut links,
//! crash a replica in the middle of a step, destroy its disk, and run two replicas with one key.
//! The replicas execute numbered requests.
//!
//! If the environment variable `SYNOD_PBFT_TRACE` is set, the cluster prints all broadcasts and
//! events.

mod chain;
mod observe;
mod service;
pub(crate) mod test_replica;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;
use std::vec;

use synod_ledger::{BlockId, Certificate, Height};
use synod_machine::{
    Counters, Effect, Host, Input, Key, Out, PeerId, Protocol, Reject, Rng, Time, wire,
};

pub(crate) use self::chain::{GENESIS, TestProposal, rules, secret, settings};
use self::service::TestService;
use super::{
    Agreement, Command, Equivocation, Event, Message, Params, Proposal, Record, Settings,
    ValidatorId, VotingRules,
};
use crate::adversary::{Behaviour, ValidatorHarness, ValidatorHarnessParams};

/// Delays, losses and duplicates of messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NetworkConditions {
    pub(crate) delay_ms_min: u64,
    pub(crate) delay_ms_max: u64,
    pub(crate) lost_per_1000: u64,
    pub(crate) duplicated_per_1000: u64,
}

/// No message is lost, and each takes 10 ms.
pub(crate) const RELIABLE: NetworkConditions = NetworkConditions {
    delay_ms_min: 10,
    delay_ms_max: 10,
    lost_per_1000: 0,
    duplicated_per_1000: 0,
};

enum Scheduled {
    Arrive { from: usize, to: usize, message: Message<TestProposal> },
    Restart(usize),
    TransferState { node: usize, height: Height },
    Wake(usize),
}

/// A replica with its disk and service.
pub(crate) struct ClusterNode {
    /// `None` while the replica is down.
    host: Option<Host<ValidatorHarness<TestProposal>>>,
    pub(crate) disk: BTreeMap<Key, Record<TestProposal>>,
    pub(crate) service: TestService,
    /// The validator whose key the replica has.
    pub(crate) validator: usize,
    pub(crate) behaviour: Behaviour,
    /// If set, the replica crashes during its next step that has effects, after carrying out this
    /// many of the effects.
    crash_after: Option<usize>,
    /// The time from that crash to the restart.
    down_for: Duration,
    /// Whether the replica has lost its disk since the last start.
    has_lost_disk: bool,
    starts: u64,
}

/// Counts the faults and repairs of a run, so that tests can check that some occurred.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultCounts {
    /// The highest view that started.
    pub(crate) highest_view: u64,
    pub(crate) state_transfers: u64,
    pub(crate) crashes: u64,
    pub(crate) restarts: u64,
    pub(crate) disk_losses: u64,
}

/// Two conflicting decisions of honest replicas at one height.
pub(crate) type Fork = (Height, (BlockId, Certificate), (BlockId, Certificate));

/// Returns whether to lose a message. The arguments are the sender, the receiver and the message.
pub(crate) type Filter = fn(usize, usize, &Message<TestProposal>) -> bool;

/// A simulated cluster.
pub(crate) struct Cluster {
    pub(crate) now: Time,
    queue: BTreeMap<(Time, u64), Scheduled>,
    sequence: u64,
    pub(crate) nodes: Vec<ClusterNode>,
    pub(crate) rules: VotingRules,
    pub(crate) settings: Settings,
    pub(crate) conditions: NetworkConditions,
    /// Links that lose all messages, as (sender, receiver).
    pub(crate) cut: BTreeSet<(usize, usize)>,
    /// Selects messages to lose.
    pub(crate) filter: Option<Filter>,
    pub(crate) rng: Rng,
    /// The messages of all replicas.
    counters: Counters,
    /// The first decision of an honest replica for each height.
    decided: BTreeMap<Height, (BlockId, Certificate)>,
    pub(crate) forks: Vec<Fork>,
    pub(crate) evidence: Vec<Equivocation>,
    pub(crate) rejects: BTreeMap<Reject, u64>,
    pub(crate) counts: FaultCounts,
    /// Whether messages are encoded and decoded, so that no receiver uses a cached signature check.
    pub(crate) is_encoding: bool,
}

impl Cluster {
    /// A cluster of `count` validators, with one honest replica for each.
    pub(crate) fn new(count: usize, seed: u64) -> Self {
        Self::with_behaviours(count, &[], seed)
    }

    /// Like [`new`](Self::new), but the first validators, who lead the first views, have these
    /// behaviours.
    pub(crate) fn with_behaviours(count: usize, behaviours: &[Behaviour], seed: u64) -> Self {
        let behaviour = |validator: usize| behaviours.get(validator).copied().unwrap_or_default();
        let nodes = (0..count).map(|validator| (validator, behaviour(validator))).collect();
        Self::with_nodes(count, nodes, settings(), seed)
    }

    /// A cluster of `count` validators, with a replica for each (validator, behaviour) pair.
    /// Several replicas may have the key of one validator.
    pub(crate) fn with_nodes(
        count: usize,
        nodes: Vec<(usize, Behaviour)>,
        settings: Settings,
        seed: u64,
    ) -> Self {
        synod_ledger::accept_keyed_hashes();
        let node = |(validator, behaviour)| ClusterNode {
            host: None,
            disk: BTreeMap::new(),
            service: TestService::default(),
            validator,
            behaviour,
            crash_after: None,
            down_for: Duration::from_millis(300),
            has_lost_disk: false,
            starts: 0,
        };
        let mut cluster = Self {
            now: Time::ZERO,
            queue: BTreeMap::new(),
            sequence: 0,
            nodes: nodes.into_iter().map(node).collect(),
            rules: rules(count),
            settings,
            conditions: RELIABLE,
            cut: BTreeSet::new(),
            filter: None,
            rng: Rng::new(seed, 0, "world"),
            counters: Counters::default(),
            decided: BTreeMap::new(),
            forks: vec![],
            evidence: vec![],
            rejects: BTreeMap::new(),
            counts: FaultCounts::default(),
            is_encoding: false,
        };
        for node in 0..cluster.nodes.len() {
            cluster.start(node);
        }
        cluster.run_for(100);
        cluster
    }

    pub(crate) fn agreement(&self, node: usize) -> &Agreement<TestProposal> {
        self.nodes[node].host.as_ref().expect("the replica is up").protocol().agreement()
    }

    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.nodes[node].host.is_some()
    }

    fn schedule(&mut self, at: Time, scheduled: Scheduled) {
        self.sequence += 1;
        self.queue.insert((at, self.sequence), scheduled);
    }

    /// Starts a replica from its disk, and connects it to all others that are up.
    pub(crate) fn start(&mut self, node: usize) {
        self.nodes[node].starts += 1;
        let starts = self.nodes[node].starts;
        let validator = self.nodes[node].validator;
        let agreement = Params {
            rules: self.rules.clone(),
            settings: Settings {
                is_rejoining: self.nodes[node].has_lost_disk,
                ..self.settings.clone()
            },
            secret: Some(secret(validator)),
            salt: node as u64 * 1_000 + starts, // Different for each start of each replica.
        };
        self.nodes[node].has_lost_disk = false;
        let params = ValidatorHarnessParams {
            agreement,
            behaviour: self.nodes[node].behaviour,
            seed: node as u64,
        };
        let harness = ValidatorHarness::restore(params, self.nodes[node].disk.clone().into_iter());
        let mut out = Out::new();
        self.nodes[node].host =
            Some(Host::start_with_counters(harness, self.now, &mut out, &mut self.counters));
        let mut commands = self.nodes[node].service.start();
        let height = Height(self.nodes[node].service.chain.len() as u64);
        if let Some((id, certificate)) = self.decided.get(&height).cloned() {
            commands.insert(0, Command::Synced(super::Decision { height, id, certificate }));
        }
        commands.extend(self.apply_effects(node, out.drain().collect()));
        self.command(node, commands);
        for other in (0..self.nodes.len()).filter(|other| *other != node) {
            if self.is_up(other) && self.is_up(node) {
                self.connect(other, node);
                self.connect(node, other);
            }
        }
    }

    /// Tells a replica that it is connected to another one, and which validator that is.
    fn connect(&mut self, node: usize, other: usize) {
        let peer = PeerId(other as u32);
        let validator = ValidatorId(self.nodes[other].validator as u8);
        self.step(node, Input::PeerUp(peer));
        self.step(node, Input::Command(Command::Authenticated { peer, validator }));
    }

    /// Stops a replica. Its disk stays.
    pub(crate) fn crash(&mut self, node: usize) {
        if self.nodes[node].host.take().is_none() {
            return;
        }
        self.nodes[node].crash_after = None;
        self.counts.crashes += 1;
        for other in 0..self.nodes.len() {
            self.step(other, Input::PeerDown(PeerId(node as u32)));
        }
    }

    /// Makes a replica crash during its next step that has effects, after carrying out
    /// `effect_count` of them. It restarts after `down_for`.
    pub(crate) fn crash_in_step(&mut self, node: usize, effect_count: usize, down_for: Duration) {
        self.nodes[node].crash_after = Some(effect_count);
        self.nodes[node].down_for = down_for;
    }

    /// Stops a replica and deletes its disk.
    pub(crate) fn lose_disk(&mut self, node: usize) {
        self.crash(node);
        self.nodes[node].disk.clear();
        self.nodes[node].service.lose_disk();
        self.nodes[node].has_lost_disk = true;
        self.counts.disk_losses += 1;
    }

    /// Starts a replica that is down.
    pub(crate) fn restart(&mut self, node: usize) {
        if !self.is_up(node) {
            self.counts.restarts += 1;
            self.start(node);
        }
    }

    /// Sends a request to one replica.
    pub(crate) fn request(&mut self, node: usize, request: u32) {
        if self.nodes[node].service.add_request(request) && self.is_up(node) {
            let commands = self.nodes[node].service.waiting_requests();
            self.command(node, commands);
        }
    }

    /// Sends a request to all replicas.
    pub(crate) fn request_all(&mut self, request: u32) {
        for node in 0..self.nodes.len() {
            self.request(node, request);
        }
    }

    fn command(&mut self, node: usize, commands: Vec<Command<TestProposal>>) {
        for command in commands {
            self.step(node, Input::Command(command));
        }
    }

    /// Delivers a message at once, for example one that a faulty replica repeats.
    pub(crate) fn deliver(&mut self, from: usize, to: usize, message: Message<TestProposal>) {
        self.step(to, Input::Message { from: PeerId(from as u32), message });
    }

    fn step(&mut self, node: usize, input: Input<ValidatorHarness<TestProposal>>) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let now = self.now;
            let Some(host) = &mut self.nodes[node].host else { return };
            let mut out = Out::new();
            host.step_with_counters(now, input, &mut out, &mut self.counters);
            let commands = self.apply_effects(node, out.drain().collect());
            inputs.extend(commands.into_iter().map(Input::Command));
        }
        if let Some(at) = self.deadline(node) {
            self.schedule(at, Scheduled::Wake(node));
        }
    }

    /// Carries out the effects of a step in order, up to a scheduled crash. Returns the service's
    /// answers.
    fn apply_effects(
        &mut self,
        node: usize,
        effects: Vec<Effect<ValidatorHarness<TestProposal>>>,
    ) -> Vec<Command<TestProposal>> {
        let mut commands = vec![];
        let crash_after = self.nodes[node].crash_after.filter(|_| !effects.is_empty());
        for effect in effects.into_iter().take(crash_after.unwrap_or(usize::MAX)) {
            match effect {
                Effect::Broadcast { to, message } => {
                    if std::env::var("SYNOD_PBFT_TRACE").is_ok() {
                        std::println!("{} {node} broadcasts {message:?}", self.now);
                    }
                    to.into_iter().for_each(|to| self.transmit(node, to, message.clone()));
                }
                Effect::Emit(event) => commands.extend(self.on_event(node, event)),
                Effect::Forget(key) => {
                    self.nodes[node].disk.remove(&key);
                }
                Effect::Persist { key, record } => {
                    self.nodes[node].disk.insert(key, record);
                }
                Effect::Reject { peer, reason } => {
                    assert!(
                        !self.is_honest(node) || !self.is_honest(peer.0 as usize),
                        "at {}, honest replica {node} rejected a message of honest replica {}: \
                         {reason}\n{}",
                        self.now,
                        peer.0,
                        self.describe()
                    );
                    *self.rejects.entry(reason).or_default() += 1;
                }
                Effect::Send { to, message } => self.transmit(node, to, message),
                Effect::Cancel(_) | Effect::Set { .. } => {
                    unreachable!("the host handles timers itself")
                }
            }
        }
        if crash_after.is_some() {
            let restart_at = self.now + self.nodes[node].down_for;
            self.crash(node);
            self.schedule(restart_at, Scheduled::Restart(node));
            return vec![];
        }
        commands
    }

    fn on_event(&mut self, node: usize, event: Event<TestProposal>) -> Vec<Command<TestProposal>> {
        if std::env::var("SYNOD_PBFT_TRACE").is_ok() {
            std::println!("{} {node}: {event:?}", self.now);
        }
        match event {
            Event::Behind(decision) => {
                assert!(decision.verify(&self.rules), "a decision has an invalid certificate");
                let transfer = Scheduled::TransferState { node, height: decision.height };
                self.schedule(self.now + Duration::from_millis(20), transfer);
                vec![]
            }
            Event::Committed { proposal, certificate } => {
                if self.is_honest(node) {
                    self.check_decision(proposal.height, proposal.id(), certificate);
                }
                self.nodes[node].service.commit(proposal)
            }
            Event::Evidence(evidence) => {
                let author = usize::from(evidence.by().0);
                let is_honest = (0..self.nodes.len())
                    .any(|node| self.nodes[node].validator == author && self.is_honest(node));
                assert!(!is_honest, "an honest replica made conflicting statements: {evidence:?}");
                self.evidence.push(evidence);
                vec![]
            }
            // The tests send each request to the replicas that should have it.
            Event::Overdue(_) => vec![],
            Event::Primary { view, .. } => {
                self.counts.highest_view = self.counts.highest_view.max(view.0);
                self.nodes[node].service.enter_view()
            }
            Event::Validate(proposal) => self.nodes[node].service.validate(&proposal),
            Event::WantProposal { height, parent, .. } => {
                let batch_max = self.settings.batch_max as usize;
                self.nodes[node].service.propose(height, parent, batch_max, node as u32 * 1_000)
            }
        }
    }

    /// Checks the certificate of an honest replica's decision. Records a fork if another honest
    /// replica has decided a different block at this height.
    fn check_decision(&mut self, height: Height, id: BlockId, certificate: Certificate) {
        match self.decided.get(&height) {
            Some((first, _)) if *first == id => {}
            first => {
                assert!(
                    self.rules.is_certified(height, id, &certificate),
                    "a decision has an invalid certificate"
                );
                match first.cloned() {
                    None => drop(self.decided.insert(height, (id, certificate))),
                    Some(first) => self.forks.push((height, first, (id, certificate))),
                }
            }
        }
    }

    fn transmit(&mut self, from: usize, to: PeerId, message: Message<TestProposal>) {
        let to = to.0 as usize;
        let is_blocked = self.cut.contains(&(from, to))
            || self.filter.is_some_and(|filter| filter(from, to, &message));
        if is_blocked || self.rng.below(1_000) < self.conditions.lost_per_1000 {
            return;
        }
        let message = if self.is_encoding {
            wire::decode(&wire::encode(&message)).expect("a message can be decoded")
        } else {
            message
        };
        let copies =
            if self.rng.below(1_000) < self.conditions.duplicated_per_1000 { 2 } else { 1 };
        for _ in 0..copies {
            let delay = self.conditions.delay_ms_min
                + self.rng.below(self.conditions.delay_ms_max - self.conditions.delay_ms_min + 1);
            let arrive = Scheduled::Arrive { from, to, message: message.clone() };
            self.schedule(self.now + Duration::from_millis(delay), arrive);
        }
    }

    fn run_scheduled(&mut self, scheduled: Scheduled) {
        match scheduled {
            Scheduled::Arrive { from, to, message } => {
                self.step(to, Input::Message { from: PeerId(from as u32), message });
            }
            Scheduled::Restart(node) => self.restart(node),
            Scheduled::TransferState { node, height } => self.transfer_state(node, height),
            Scheduled::Wake(node) => {
                let now = self.now;
                let Some(host) = &mut self.nodes[node].host else { return };
                if let Some(timer) = host.pop_due(now) {
                    self.step(node, Input::Timer(timer));
                }
            }
        }
    }

    /// Copies to `node` the blocks of the honest replica with the longest chain, if that chain
    /// reaches `height`.
    fn transfer_state(&mut self, node: usize, height: Height) {
        let sources = (0..self.nodes.len()).filter(|source| {
            self.is_up(*source) && !self.cut.contains(&(*source, node)) && self.is_honest(*source)
        });
        let source = sources.max_by_key(|source| self.nodes[*source].service.chain.len());
        let Some(source) = source.filter(|_| self.is_up(node)) else { return };
        let executed = self.agreement(source).executed();
        let chain = self.nodes[source].service.chain.clone();
        let Some((id, certificate)) = self.decided.get(&executed).cloned() else { return };
        if executed < height || executed.0 as usize <= self.nodes[node].service.chain.len() {
            return;
        }
        self.counts.state_transfers += 1;
        let requests = self.nodes[node].service.adopt_chain(&chain[..executed.0 as usize]);
        self.command(
            node,
            vec![Command::Synced(super::Decision { height: executed, id, certificate })],
        );
        self.command(node, requests);
    }

    /// Runs until `is_done` returns true, but at most until `end`. Returns whether `is_done`
    /// returned true.
    pub(crate) fn run_until(&mut self, end: Time, mut is_done: impl FnMut(&Self) -> bool) -> bool {
        while !is_done(self) {
            let Some((&(at, sequence), _)) = self.queue.first_key_value() else { return false };
            if at > end {
                self.now = end;
                return false;
            }
            let scheduled = self.queue.remove(&(at, sequence)).expect("the queue has this key");
            self.now = self.now.max(at);
            self.run_scheduled(scheduled);
        }
        true
    }

    /// Runs the simulation for this many milliseconds.
    pub(crate) fn run_for(&mut self, millis: u64) {
        let end = self.now + Duration::from_millis(millis);
        self.run_until(end, |_| false);
        self.now = end;
    }

    /// Cuts all links of a replica.
    pub(crate) fn isolate(&mut self, node: usize) {
        for other in 0..self.nodes.len() {
            self.cut.insert((node, other));
            self.cut.insert((other, node));
        }
    }
}
