//! A single replica for tests. The tests sign the messages of all other validators, and compare the
//! effects as short strings.
//!
//! Proposals have a letter, and the genesis is `G`. For example, `all: prepare v0 A1` is a
//! broadcast prepare in view 0 for proposal A at height 1, `2: fetch A1` is a message to validator
//! 2, and `disk: voted 1` is a record.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use std::format;

use synod_ledger::{BlockId, Certificate, Height};
use synod_machine::{Effect, Host, Input, Key, Out, PeerId, Protocol, Time};

use super::{GENESIS, TestProposal, rules, secret, settings};
use crate::pbft::{
    Agreement, Checkpoint, Command, Commit, Decision, Event, Message, NewView, Order, Params,
    PrePrepare, Prepare, PreparedCertificate, Proposal, Record, Signed, Statement, Timer,
    ValidatorId, ValidatorIdentity, View, ViewChange, VotingRules, choose_orders,
};

pub(crate) struct TestReplica {
    host: Host<Agreement<TestProposal>>,
    pub(crate) now: Time,
    pub(crate) rules: VotingRules,
    pub(crate) disk: BTreeMap<Key, Record<TestProposal>>,
    /// The replica's own validator.
    validator: usize,
    /// Only this many effects of a step are carried out, and the rest are lost. With
    /// [`restart`](Self::restart), this simulates a crash in the middle of a step.
    pub(crate) effects_max: usize,
    letters: BTreeMap<BlockId, char>,
}

/// An empty proposal. The letter makes its id unique.
pub(crate) fn test_proposal(letter: char, height: u64, parent: BlockId) -> TestProposal {
    TestProposal {
        height: Height(height),
        parent,
        requests: Vec::new(),
        salt: letter as u32,
        is_valid: true,
    }
}

/// A view change without prepared certificates.
pub(crate) fn change(view: u64, base: Decision) -> ViewChange {
    ViewChange { view: View(view), base, prepared: Vec::new() }
}

pub(crate) fn genesis() -> Decision {
    Decision::genesis(GENESIS)
}

impl TestReplica {
    /// One of four validators, connected to the others. Their peer ids are their validator numbers.
    pub(crate) fn new(validator: usize) -> Self {
        Self::from_disk(validator, BTreeMap::new())
    }

    /// Validator `validator` of four, and a chain of proposals from height 1 with these letters.
    pub(crate) fn with_chain<const N: usize>(
        validator: usize,
        letters: [char; N],
    ) -> (Self, [TestProposal; N]) {
        let mut replica = Self::new(validator);
        let mut height = 0;
        let mut parent = GENESIS;
        let proposals = letters.map(|letter| {
            height += 1;
            let proposal = replica.named_proposal(letter, height, parent);
            parent = proposal.id();
            proposal
        });
        (replica, proposals)
    }

    fn from_disk(validator: usize, disk: BTreeMap<Key, Record<TestProposal>>) -> Self {
        let rules = rules(4);
        let params = Params {
            rules: rules.clone(),
            settings: settings(),
            secret: Some(secret(validator)),
            salt: 1,
        };
        let mut out = Out::new();
        let host = Host::start_into(
            Agreement::restore(params, disk.clone().into_iter()),
            Time::ZERO,
            &mut out,
        );
        let letters = BTreeMap::from([(GENESIS, 'G')]);
        let mut replica = Self {
            host,
            now: Time::ZERO,
            rules,
            disk,
            validator,
            effects_max: usize::MAX,
            letters,
        };
        for peer in (0..4).filter(|peer| *peer != validator) {
            let validator = ValidatorId(peer as u8);
            let peer = PeerId(peer as u32);
            replica.step(Input::PeerUp(peer));
            replica.command(Command::Authenticated { peer, validator });
        }
        replica
    }

    pub(crate) fn agreement(&self) -> &Agreement<TestProposal> {
        self.host.protocol()
    }

    /// The earliest pending deadline, in milliseconds.
    pub(crate) fn deadline(&self) -> Option<u64> {
        self.host.next_deadline().map(Time::as_millis)
    }

    /// An empty proposal. The effects name it by its letter.
    pub(crate) fn named_proposal(
        &mut self,
        letter: char,
        height: u64,
        parent: BlockId,
    ) -> TestProposal {
        let proposal = test_proposal(letter, height, parent);
        self.letters.insert(proposal.id(), letter);
        proposal
    }

    /// Signs a statement as any validator.
    pub(crate) fn sign<T: Statement>(&self, validator: usize, body: T) -> Signed<T> {
        let identity =
            ValidatorIdentity { id: ValidatorId(validator as u8), secret: secret(validator) };
        Signed::new(&self.rules, &identity, body)
    }

    pub(crate) fn order(view: u64, proposal: &TestProposal) -> Order {
        Order {
            view: View(view),
            height: proposal.height,
            id: proposal.id(),
            parent: proposal.parent,
        }
    }

    pub(crate) fn primary(&self, view: u64) -> usize {
        usize::from(self.rules.validators.primary(View(view)).0)
    }

    /// Delivers a pre-prepare of the view's primary.
    pub(crate) fn pre_prepare(&mut self, view: u64, proposal: &TestProposal) -> Vec<String> {
        let by = self.primary(view);
        let order = self.sign(by, PrePrepare(Self::order(view, proposal)));
        self.receive(by, Message::PrePrepare { order, proposal: proposal.clone() })
    }

    /// Delivers a prepare of validator `by`.
    pub(crate) fn prepare(&mut self, by: usize, view: u64, proposal: &TestProposal) -> Vec<String> {
        let prepare = self.sign(by, Prepare(Self::order(view, proposal)));
        self.receive(by, Message::Prepare(prepare))
    }

    /// Delivers a commit of validator `by`.
    pub(crate) fn commit(&mut self, by: usize, view: u64, proposal: &TestProposal) -> Vec<String> {
        let Order { view, height, id, .. } = Self::order(view, proposal);
        let commit = self.sign(by, Commit { view, height, id });
        self.receive(by, Message::Commit(commit))
    }

    /// Delivers a checkpoint message of validator `by`.
    pub(crate) fn checkpoint(&mut self, by: usize, proposal: &TestProposal) -> Vec<String> {
        let checkpoint = self.sign(by, Checkpoint { height: proposal.height, id: proposal.id() });
        self.receive(by, Message::Checkpoint(checkpoint))
    }

    /// Delivers a view change of validator `by`.
    pub(crate) fn view_change(&mut self, by: usize, change: ViewChange) -> Vec<String> {
        let change = self.sign(by, change);
        self.receive(by, Message::ViewChange(change))
    }

    /// Delivers the message with which validator 1 starts view 1.
    pub(crate) fn new_view(&mut self, changes: Vec<Signed<ViewChange>>) -> Vec<String> {
        let orders = choose_orders(View(1), &changes)
            .into_iter()
            .map(|order| self.sign(1, PrePrepare(order)));
        let orders = orders.collect();
        let new_view = self.sign(1, NewView { view: View(1), changes, orders });
        self.receive(1, Message::NewView(new_view))
    }

    /// The certificate with a pre-prepare and the prepares of these validators.
    pub(crate) fn prepared_certificate(
        &self,
        view: u64,
        proposal: &TestProposal,
        by: &[usize],
    ) -> PreparedCertificate {
        let order = Self::order(view, proposal);
        let vote =
            |by: &usize| (ValidatorId(*by as u8), self.sign(*by, Prepare(order)).signature());
        let primary = self.primary(view);
        PreparedCertificate {
            order: self.sign(primary, PrePrepare(order)),
            votes: by.iter().map(vote).collect(),
        }
    }

    /// The decision for a proposal, with commits of validators 0, 1 and 2.
    pub(crate) fn decision(&self, proposal: &TestProposal) -> Decision {
        let height = proposal.height;
        let id = proposal.id();
        let vote =
            |by: usize| (by as u8, self.sign(by, Commit { view: View(0), height, id }).signature());
        Decision { height, id, certificate: Certificate::new(0, [0, 1, 2].map(vote).to_vec()) }
    }

    /// Delivers a message, and returns the effects.
    pub(crate) fn receive(&mut self, from: usize, message: Message<TestProposal>) -> Vec<String> {
        self.step(Input::Message { from: PeerId(from as u32), message })
    }

    /// Answers that a proposal is valid.
    pub(crate) fn validate(&mut self, proposal: &TestProposal) -> Vec<String> {
        self.command(Command::Validated { id: proposal.id(), is_valid: true })
    }

    pub(crate) fn command(&mut self, command: Command<TestProposal>) -> Vec<String> {
        self.step(Input::Command(command))
    }

    /// Advances the time to the next deadline unless it has passed, and fires its timer.
    pub(crate) fn fire_next_timer(&mut self) -> Vec<String> {
        self.now = self.now.max(self.host.next_deadline().expect("a timer is pending"));
        let timer: Timer = self.host.pop_due(self.now).expect("the timer is due");
        self.step(Input::Timer(timer))
    }

    /// Fires timers until one has effects.
    pub(crate) fn fire_until_effects(&mut self) -> Vec<String> {
        core::iter::repeat_with(|| self.fire_next_timer())
            .find(|effects| !effects.is_empty())
            .unwrap_or_default()
    }

    /// Handles an input, and describes the effects. Leaves out hello, recall and status messages
    /// and deleted records.
    pub(crate) fn step(&mut self, input: Input<Agreement<TestProposal>>) -> Vec<String> {
        let mut out = Out::new();
        self.host.step_into(self.now, input, &mut out);
        let effects: Vec<_> = out.drain().take(self.effects_max).collect();
        effects.into_iter().filter_map(|effect| self.describe_effect(effect)).collect()
    }

    fn describe_effect(&mut self, effect: Effect<Agreement<TestProposal>>) -> Option<String> {
        match effect {
            Effect::Broadcast { to, message } => {
                assert_eq!(
                    to.len(),
                    self.rules.validators.count() - 1,
                    "a broadcast must go to all other validators"
                );
                self.describe_message(&message).map(|message| format!("all: {message}"))
            }
            Effect::Send { to, message } => {
                self.describe_message(&message).map(|message| format!("{}: {message}", to.0))
            }
            Effect::Emit(event) => Some(self.describe_event(&event)),
            Effect::Forget(key) => {
                self.disk.remove(&key);
                None
            }
            Effect::Persist { key, record } => {
                let description = format!("disk: {}", describe_record(&record));
                self.disk.insert(key, record);
                Some(description)
            }
            Effect::Reject { peer, reason } => Some(format!("reject {}: {reason}", peer.0)),
            Effect::Cancel(_) | Effect::Set { .. } => {
                unreachable!("the host handles timers itself")
            }
        }
    }

    fn letter_of(&self, id: BlockId) -> char {
        self.letters.get(&id).copied().unwrap_or('?')
    }

    fn describe_order(&self, order: &Order) -> String {
        format!("v{} {}{}", order.view, self.letter_of(order.id), order.height.0)
    }

    fn describe_message(&self, message: &Message<TestProposal>) -> Option<String> {
        Some(match message {
            Message::Checkpoint(checkpoint) => format!("checkpoint {}", checkpoint.body().height.0),
            Message::Commit(commit) => {
                let Commit { view, height, id } = *commit.body();
                format!("commit v{view} {}{}", self.letter_of(id), height.0)
            }
            Message::Decided { base, proposal } => {
                let with_proposal = if proposal.is_some() { " with proposal" } else { "" };
                format!("decided {}{}{with_proposal}", self.letter_of(base.id), base.height.0)
            }
            Message::Fetch { height, id } => format!("fetch {}{}", self.letter_of(*id), height.0),
            Message::Recall { .. } | Message::Status(_) => return None,
            Message::Mark(reply) => format!("last decision {}", reply.body().base.height.0),
            Message::NewView(new_view) => {
                let orders =
                    new_view.body().orders.iter().map(|order| self.describe_order(&order.body().0));
                format!("new view {} with {:?}", new_view.body().view, orders.collect::<Vec<_>>())
            }
            Message::PrePrepare { order, .. } => {
                format!("pre-prepare {}", self.describe_order(&order.body().0))
            }
            Message::Prepare(prepare) => {
                format!("prepare {}", self.describe_order(&prepare.body().0))
            }
            Message::Proposal(proposal) => format!("proposal {}", self.letter_of(proposal.id())),
            Message::RecoveryPoint(point) => {
                format!("recovery point {} of {}", point.body().height.0, point.by().0)
            }
            Message::ViewChange(change) => {
                let prepared = change
                    .body()
                    .prepared
                    .iter()
                    .map(|prepared| self.describe_order(prepared.order()));
                format!(
                    "view change {} with {:?}",
                    change.body().view,
                    prepared.collect::<Vec<_>>()
                )
            }
        })
    }

    fn describe_event(&self, event: &Event<TestProposal>) -> String {
        match event {
            Event::Behind(decision) => format!("behind {}", decision.height.0),
            Event::Committed { proposal, certificate } => {
                let height = proposal.height;
                let id = proposal.id();
                assert!(
                    self.rules.is_certified(height, id, certificate),
                    "a decision has an invalid certificate"
                );
                format!("committed {}{} in v{}", self.letter_of(id), height.0, certificate.view())
            }
            Event::Evidence(evidence) => format!("evidence against {}", evidence.by().0),
            Event::Overdue(request) => format!("overdue {}", request.0[0]),
            Event::Primary { view, validator } => format!("v{view} led by {}", validator.0),
            Event::Validate(proposal) => {
                format!("validate {}{}", self.letter_of(proposal.id()), proposal.height.0)
            }
            Event::WantProposal { view, height, parent } => {
                format!("want v{view} height {} on {}", height.0, self.letter_of(*parent))
            }
        }
    }

    /// The replica after a restart from its disk.
    pub(crate) fn restart(&self) -> Self {
        let mut replica = Self::from_disk(self.validator, self.disk.clone());
        replica.letters = self.letters.clone();
        replica.now = self.now;
        replica
    }
}

fn describe_record(record: &Record<TestProposal>) -> String {
    match record {
        Record::Active(new_view) => format!("active in v{}", new_view.body().view),
        Record::Changing(change) => format!("changing to v{}", change.body().view),
        Record::Decided(decision) => format!("decided {}", decision.height.0),
        Record::Executed(decision) => format!("executed {}", decision.height.0),
        Record::Prepared(certificate) => format!("prepared {}", certificate.order().height.0),
        Record::Proposal(proposal) => format!("proposal {}", proposal.height.0),
        Record::RecoveryPoint(point) => {
            format!("recovery point {} of {}", point.body().height.0, point.by().0)
        }
        Record::Rejoining(until) => format!("no votes until {until:?}"),
        Record::Stable(height, _) => format!("stable {}", height.0),
        Record::Voted(pre_prepare) => format!("voted {}", pre_prepare.body().0.height.0),
    }
}
