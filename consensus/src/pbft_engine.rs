//! The engine of a replica whose chain has validators: it hosts [`Agreement`], by which they decide
//! on blocks.
//!
//! It builds and validates proposals, takes their transactions in the order of arrival, and
//! gives each decided block with its certificate to the replica, like any other block. Observers,
//! which do not vote, run the same code without a validator's key.

mod reply;
mod rule;

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{
    Amount, Block, BlockId, BlockTree, Certificate, ConnectedBlock, Genesis, IdSet, OutPoint, Seal,
    SecretKey, SharedHeader, Signatures, State, Tx, TxId,
};
use synod_machine::{Input, Key, Out, Protocol, Time};

pub use self::reply::AcceptedReply;
use self::reply::{Clients, Replies};
pub use self::rule::PbftRule;
use crate::about::{About, Family, Faults, HeaderProof, Makers, Profile};
use crate::behaviour::Behaviour;
use crate::chain::Params;
use crate::contract::{BuiltIn, ChainEvent, Context, Engine};
use crate::description::{Description, EngineState, Role};
use crate::interface::{Event, Timer, ValidatorTimer};
use crate::message::Message;
use crate::pbft::{
    self, Agreement, Command, Decision, Event as Voted, PbftParameters, RequestId, View,
};
use crate::record::{KEYSPACE_AGREEMENT, Record};
use crate::rule::HeaderError;
use crate::store::check_size_and_root;
use crate::validators::ValidatorIdentity;

#[derive(Debug)]
pub(crate) struct PbftEngine {
    pub(crate) agreement: Agreement<Block>,
    has_started: bool,
    /// The events of `agreement` that wait until the replica has done what the last one requires.
    events: VecDeque<Voted<Block>>,
    /// The valid proposals above the tip that the current view has ordered.
    open_proposals: BTreeMap<BlockId, OpenProposal>,
    /// The proposal that `agreement` has asked about. The answer waits for the end of a
    /// reorganisation, or until the proposal's time has come.
    unvalidated: Option<Block>,
    /// The key of this node, whether it is a validator or not. Proposed blocks pay its address.
    pub(crate) signer: Option<SecretKey>,
    /// The key that signs replies, if this node is a validator.
    identity: Option<ValidatorIdentity>,
    /// The clients of this validator.
    clients: Clients,
    /// The replies to this client.
    pub(crate) replies: Replies,
    /// What `agreement` knows of the requests. `None` if it must be told even if nothing has
    /// changed.
    reported_requests: Option<RequestReport>,
    /// The tip that was reported to `agreement` last.
    reported_tip: BlockId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RequestReport {
    /// The number of requests that are in no proposal.
    pending: u32,
    oldest: Option<RequestId>,
}

/// A valid proposal that is not yet decided, and the UTXOs after it.
#[derive(Debug)]
struct OpenProposal {
    block: Block,
    connected: Arc<ConnectedBlock>,
}

impl Engine for PbftEngine {
    const ABOUT: About = About {
        name: "pbft",
        summary: "Practical Byzantine fault tolerance (BFT): validators vote, and decided blocks \
                  are final",
        proof: HeaderProof::Finality,
        faults: Faults::Byzantine,
        votes: &["commit", "pre_prepare", "prepare"],
        votes_formula: "2n(n − 1) (Castro and Liskov 1999, section 4.2)",
        // The request, and three phases.
        message_delays: Some(4),
    };
    const PROFILE: Profile = Profile::new(Family::Classic, "2n(n − 1)");
    const VOTERS_DECIDE: bool = true;

    type Rule = PbftRule;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn check_header(
        rule: &PbftRule,
        tree: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        rule.check(tree, header)
    }

    /// n − 1 pre-prepares, (n − 1)² prepares and n(n − 1) commits.
    fn votes_per_block(rule: &PbftRule) -> Option<f64> {
        let validators = rule.validators().len() as f64;
        Some(2.0 * validators * (validators - 1.0))
    }

    /// Half the view timeout. If a transaction is not decided by then, all validators receive it,
    /// and they replace the primary if it ignores the transaction.
    fn request_interval(rule: &PbftRule) -> Option<Duration> {
        Some(Duration::from_millis(rule.params().view_timeout_ms) / 2)
    }

    fn failover_time(rule: &PbftRule, faulty: u32, disturbed: Duration) -> Option<Duration> {
        let view_timeout = Duration::from_millis(rule.params().view_timeout_ms);
        Some(pbft::failover_time(view_timeout, faulty, disturbed))
    }

    fn restore(rule: &PbftRule, params: &Params, _: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        let settings = rule.settings();
        let rules = params.chain.voting_rules().expect("the chain has validators");
        let signer = params.signer.clone();
        let identity = signer
            .as_ref()
            .and_then(|secret| ValidatorIdentity::from_secret(secret, &rules.validators));
        let secret = identity.as_ref().map(|identity| identity.secret.clone());
        let own_records = disk.into_iter().filter_map(|(key, record)| {
            let Record::Agreement(record) = record else { return None };
            Some((Key::new(key.shelf - KEYSPACE_AGREEMENT, key.name), record))
        });
        Self {
            agreement: Agreement::restore(
                pbft::Params { rules, settings, secret, salt: params.extra },
                own_records,
            ),
            has_started: false,
            events: VecDeque::new(),
            open_proposals: BTreeMap::new(),
            unvalidated: None,
            signer,
            identity,
            clients: Clients::default(),
            replies: Replies::default(),
            reported_requests: None,
            reported_tip: params.chain.era_block().id(),
        }
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        let view = self.view(tip);
        let primary = self.agreement.rules().validators.primary(view);
        let is_active = self.agreement.is_active() || view > self.agreement.view();
        let state = EngineState::in_round("view", view.0, is_active.then_some(primary));
        if self.agreement.must_not_vote() { state.with_role(Role::Recovering) } else { state }
    }

    fn describe(&self, description: &mut Description) {
        self.agreement.describe(description);
    }

    fn check(&self) {
        self.agreement.check();
    }

    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        match event {
            ChainEvent::Added(block, Ok(_)) => self.reply_to_clients(&block, cx),
            // More than f validators are faulty, because they decided on an invalid block.
            ChainEvent::Added(block, Err(reason)) => {
                cx.out.emit(Event::Stuck { height: block.height(), reason })
            }
            ChainEvent::Authenticated(peer, key) => {
                let Some(validator) = self.agreement.rules().validators.find(&key) else { return };
                self.step(Input::Command(Command::Authenticated { peer, validator }), cx);
            }
            ChainEvent::Message(from, Message::Agreement(message)) => {
                if let pbft::Message::PrePrepare { proposal, .. } = &message {
                    cx.mempool().mark_verified(proposal.payments());
                }
                self.step(Input::Message { from, message }, cx);
            }
            ChainEvent::Message(from, Message::Client(key)) => self.on_client(from, key, cx),
            ChainEvent::Message(from, Message::Reply(reply)) => self.on_reply(from, &reply, cx),
            ChainEvent::Message(from, Message::Request(tx)) => {
                let is_answered = self.resend_reply(from, tx.id(), cx);
                if !is_answered {
                    cx.add_payment(from, tx);
                }
            }
            ChainEvent::Message(from, message) => cx.refuse(from, &message),
            ChainEvent::PeerDown(peer) if !cx.is_halted() => {
                self.clients.remove(peer);
                self.replies.remove(peer);
                self.step(Input::PeerDown(peer), cx);
            }
            ChainEvent::PeerUp(peer) => self.step(Input::PeerUp(peer), cx),
            ChainEvent::Pooled(tx) => self.register_keys([tx], cx),
            ChainEvent::StepDone => self.update(cx),
            ChainEvent::Timer(Timer::Agreement(ValidatorTimer::Agreement(timer))) => {
                self.step(Input::Timer(timer), cx);
            }
            ChainEvent::Offer => self.register_keys(cx.open_payments(), cx),
            ChainEvent::Tip => self.replies.retain(|id| cx.tx_status(id)),
            _ => {}
        }
    }
}

impl BuiltIn for PbftEngine {
    const MAKERS: Makers = Makers::Validators;
    const ADVERSARIES: &[&str] = &Behaviour::NAMES;
    const MESSAGE_KINDS: &[&str] = &pbft::PROTOCOL_KINDS;

    type Params = PbftParameters;

    fn rule(genesis: &Genesis) -> Option<PbftRule> {
        let synod_ledger::Engine::Pbft(params) = &genesis.engine else { return None };
        Some(PbftRule::new(params.clone()))
    }

    fn block_time(rule: &PbftRule) -> Duration {
        Duration::from_millis(rule.params().batch_delay_ms)
    }

    fn early_max(_: &PbftRule) -> Option<Duration> {
        None
    }

    /// The open proposals of the current view. The transactions in proposals of earlier views are
    /// pending again.
    fn proposals(&self) -> Vec<&Block> {
        self.open_branch(self.agreement.last_ordered()).collect()
    }
}

impl PbftEngine {
    /// The current view: the one in which the tip was decided, or a later one that this validator
    /// has entered.
    pub(crate) fn view(&self, tip: &SharedHeader) -> View {
        let decided_in =
            tip.seal.certificate().map_or(View::FIRST, |certificate| View(certificate.view()));
        self.agreement.view().max(decided_in)
    }

    /// Gives `agreement` an input and handles its events.
    fn step(&mut self, input: Input<Agreement<Block>>, cx: &mut Context<'_>) {
        if !cx.is_halted() {
            self.step_agreement(cx.now, input, cx);
            self.handle_events(cx);
        }
    }

    fn step_agreement(&mut self, now: Time, input: Input<Agreement<Block>>, cx: &mut Context<'_>) {
        let mut effects = Out::new();
        self.agreement.handle(now, input, &mut effects);
        *cx.costs += core::mem::take(&mut self.agreement.costs);
        cx.out.adopt(&mut effects, |event, _| self.events.push_back(event));
    }

    /// Answers events until `agreement` emits no more, or until the replica has something to do.
    fn handle_events(&mut self, cx: &mut Context<'_>) {
        while let Some(event) = self.events.pop_front() {
            match event {
                Voted::Behind(_) => return cx.request_headers(),
                Voted::Committed { proposal, certificate } => {
                    return cx.add_block(proposal.with_certificate(certificate));
                }
                Voted::Evidence(evidence) => cx.out.emit(Event::Evidence(Box::new(evidence))),
                // The replica sends overdue transactions to all validators, under every engine.
                Voted::Overdue(_) => {}
                Voted::Primary { view: number, validator } => {
                    self.on_new_view();
                    cx.out.emit(Event::Primary { view: number, validator });
                }
                Voted::Validate(block) => self.unvalidated = Some(block),
                Voted::WantProposal { parent, .. } => {
                    let proposal = self.build_proposal(parent, cx);
                    // After a proposal, `agreement` waits until the pending requests are reported
                    // again. After `None` they must not be reported before they change, or it would
                    // ask for the same proposal again at once.
                    if proposal.is_some() {
                        self.reported_requests = None;
                    }
                    self.step_agreement(cx.now, Input::Command(Command::Propose(proposal)), cx);
                }
            }
        }
    }

    /// Starts a new view: drops all proposals, because `agreement` asks again about those that the
    /// view continues.
    fn on_new_view(&mut self) {
        // A request that could not be proposed in the old view may be valid in the new one.
        self.reported_requests = None;
        self.open_proposals.clear();
        self.unvalidated = None;
    }

    /// Handles the remaining events, and reports to `agreement` what has changed since the last
    /// report: the tip, validated proposals and pending requests.
    fn update(&mut self, cx: &mut Context<'_>) {
        if !core::mem::replace(&mut self.has_started, true) && !cx.is_halted() {
            let mut effects = Out::new();
            self.agreement.start(cx.now, &mut effects);
            cx.out.adopt(&mut effects, |event, _| self.events.push_back(event));
        }
        self.handle_events(cx);
        while cx.requests.is_empty()
            && let Some(command) = self.next_update(cx)
        {
            self.step(Input::Command(command), cx);
        }
    }

    fn next_update(&mut self, cx: &mut Context<'_>) -> Option<Command<Block>> {
        if !cx.is_settled() {
            return None;
        }
        let tip = cx.tip();
        if self.reported_tip != tip.id() {
            self.reported_tip = tip.id();
            self.reported_requests = None;
            self.open_proposals.retain(|_, open| open.block.height() > tip.height());
            let Seal::Agreed { certificate } = &tip.header().seal else { return None };
            let height = tip.height();
            let id = tip.id();
            let certificate = certificate.clone();
            return Some(Command::Synced(Decision { height, id, certificate }));
        }
        self.validate_proposal(cx).or_else(|| self.requests_report(cx))
    }

    /// The report about the pending requests, if it differs from the last one.
    fn requests_report(&mut self, cx: &Context<'_>) -> Option<Command<Block>> {
        let proposals = self.open_branch(self.agreement.last_ordered());
        let proposed: usize = proposals.map(|block| block.payments().len()).sum();
        let pending = cx.arrivals_count().saturating_sub(proposed);
        let pending = cx.chain().bundling().transactions(pending);
        let pending = u32::try_from(pending).unwrap_or(u32::MAX);
        let oldest = cx.oldest_payments().next().map(|tx| tx.id().0);
        let report = Some(RequestReport { pending, oldest });
        (core::mem::replace(&mut self.reported_requests, report) != report)
            .then_some(Command::Requests { pending, oldest })
    }

    /// Checks whether the proposal that `agreement` has asked about may follow its parent. Returns
    /// `None` if there is none, if its time has not come yet, or while its UTXOs are read from
    /// disk.
    ///
    /// "Not yet" is not "invalid", because it may be the local clock that is wrong. No timer waits
    /// for that time: while a proposal waits for votes, the timers of `agreement` fire.
    fn validate_proposal(&mut self, cx: &mut Context<'_>) -> Option<Command<Block>> {
        let block = self.unvalidated.as_ref()?;
        let parent = block.header().parent;
        // Blocks that were decided before this replica reached the era may still be on their way.
        let is_behind = self.agreement.decided().height > cx.tip().height();
        if is_behind && self.parent_header(&parent, cx).is_none() {
            return None;
        }
        let now = cx.chain().block_clock(cx.now);
        let is_early = |parent: &SharedHeader| {
            matches!(
                PbftRule::check_proposal(parent, block.header(), now),
                Err(HeaderError::Future { .. })
            )
        };
        // The voters that prepared a proposal have compared its time with their clocks. If one more
        // clock could refuse the proposal now, no view could decide its height.
        let is_reordered = self.agreement.is_reordered(&block.id());
        if !is_reordered && self.parent_header(&parent, cx).is_some_and(is_early) {
            return None;
        }
        if let Some(state) = self.parent_state(&parent, cx)
            && !cx.load_coins_of(&state, block)
        {
            return None;
        }
        let block = self.unvalidated.take()?;
        cx.costs.add_payments(&block, cx.pool.mempool());
        Some(Command::Validated { id: block.id(), is_valid: self.connect_proposal(block, cx) })
    }

    /// The header of a proposal's parent, which is the tip or an open proposal.
    fn parent_header<'a>(&'a self, parent: &BlockId, cx: &Context<'a>) -> Option<&'a SharedHeader> {
        if *parent == cx.tip().id() {
            return Some(cx.tip().shared_header());
        }
        self.open_proposals.get(parent).map(|open| open.block.shared_header())
    }

    /// The UTXOs after the parent of a proposal.
    fn parent_state<'a>(&'a self, parent: &BlockId, cx: &Context<'a>) -> Option<Cow<'a, State>> {
        if *parent == cx.tip().id() {
            return Some(Cow::Borrowed(cx.state()));
        }
        self.open_proposals.get(parent).map(|open| cx.with_loaded_coins(&open.connected.state))
    }

    /// Connects a proposal to its parent. Returns whether the proposal is valid, apart from its
    /// distance to the clock.
    fn connect_proposal(&mut self, block: Block, cx: &Context<'_>) -> bool {
        let rules = cx.chain().rules();
        let header = block.header();
        let parent = &block.header().parent;
        let is_well_formed = self.parent_header(parent, cx).is_some_and(|parent| {
            PbftRule::check_proposal(parent, header, header.time).is_ok()
                && check_size_and_root(&block, rules).is_ok()
        });
        if !is_well_formed {
            return false;
        }
        cx.mempool().mark_verified(block.payments());
        let connect = |state: Cow<'_, State>| block.connect(&state, rules, Signatures::Check).ok();
        let Some(connected) = self.parent_state(parent, cx).and_then(connect) else { return false };
        self.open_proposals.insert(block.id(), OpenProposal { block, connected }).is_none()
    }

    /// Builds a proposal from the oldest requests, on the tip or on an open proposal. Returns
    /// `None` if no request can be proposed.
    fn build_proposal(&mut self, parent: BlockId, cx: &Context<'_>) -> Option<Block> {
        if !cx.is_settled() {
            return None;
        }
        let branch = Vec::from_iter(self.open_branch(Some(parent)));
        let payments = select_requests(&*self.parent_state(&parent, cx)?, &branch, cx);
        let parent = self.parent_header(&parent, cx)?;
        if payments.is_empty() {
            return None;
        }
        let time = cx.time_after(parent).max(PbftRule::earliest_time(parent));
        let evidence = (Vec::new(), Amount::ZERO);
        let reward_address = self.signer.as_ref().map(SecretKey::address);
        let seal = Seal::Agreed { certificate: Certificate::none() };
        let block =
            cx.assemble(parent, time, payments, evidence, reward_address, seal).into_block();
        self.connect_proposal(block.clone(), cx).then_some(block)
    }

    /// The open proposal `last` and those that it builds on, the highest first.
    fn open_branch(&self, last: Option<BlockId>) -> impl Iterator<Item = &Block> {
        let block = move |id: BlockId| self.open_proposals.get(&id).map(|open| &open.block);
        core::iter::successors(last.and_then(block), move |child| block(child.header().parent))
    }
}

/// The oldest requests whose UTXOs exist in `state`, as many as fit into a block. This leaves out
/// the transactions of the open proposals in `branch` and those that conflict with them, because
/// their UTXOs are spent.
fn select_requests(state: &State, branch: &[&Block], cx: &Context<'_>) -> Vec<Tx> {
    let count_max = cx.chain().pbft().map_or(0, |rule| rule.params().batch_max as usize);
    let bundling = cx.chain().bundling();
    let mut bytes_left = cx.chain().rules().payload_bytes_max();
    let mut payments: Vec<Tx> = Vec::new();
    let mut chosen: IdSet<TxId> = IdSet::default();
    for tx in cx.pool.oldest_after(branch.iter().rev().flat_map(|block| block.payments())) {
        // A proposal that conflicts with the open ones may have created the UTXO.
        let is_unspent = |coin: &OutPoint| state.is_loaded(coin) && state.coin(coin).is_some();
        let exists = |coin: &OutPoint| chosen.contains(&coin.tx) || is_unspent(coin);
        if !tx.inputs.iter().all(|input| exists(&input.coin)) {
            continue;
        }
        let Some(left) = bytes_left.checked_sub(bundling.room_for(tx)) else { break };
        bytes_left = left;
        chosen.insert(tx.id());
        payments.push(tx.clone());
        if bundling.transactions(payments.len() + 1) > count_max {
            break;
        }
    }
    payments
}
