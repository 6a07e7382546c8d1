//! [`Ordered`]: the engine around a protocol that only orders.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::time::Duration;

use synod_consensus::engine::{
    About, Adversary, Block, BlockTree, Certificate, ChainEvent, Config, Context, Description,
    Engine, EngineFields, EngineState, EventOf, Faults, HeaderError, Height, Key, Oracle, Params,
    Profile, Reject, Rng, SharedHeader, SharedParams, Time, ValidatorId, seal_of,
};

use crate::availability::{Incomplete, Item, Urgency, WANTED_MAX};
use crate::batches::{BatchId, Batches, Maker, Origin, Pace};
use crate::blocks::{Blocks, Position};
use crate::conflicts::Conflicts;
use crate::dag::Dag;
use crate::dissemination::Spreading;
use crate::endorsements::Endorsements;
use crate::leaders::Leaders;
use crate::message::{self, Message, MessageOf};
use crate::oracle::Lemmas;
use crate::pacemaker::Pacemaker;
use crate::records::{Numbers, Record, RecordOf};
use crate::settings::{Dissemination, Policy, Settings};
use crate::{Mischief, Ordering, Ref, Shape, Validator, portrait};

/// A validator that hears of another's wait works for this many ticks, or until its next commit.
const AWAKE_TICKS: u32 = 6;
/// A validator that goes on waiting says so once in this many ticks.
const REMINDER_TICKS: u32 = 3;
/// How many batches it then names.
const NAMED_MAX: usize = 4;
/// A validator that is behind downloads blocks only if it has made none for this many timeouts.
/// Until then it is only late, and the blocks would repeat the batches that are on their way.
const STUCK_TIMEOUTS: u32 = 2;

/// The vertices and batches of the rounds between two blocks, and of a stretch without commits.
const RECORDS_PER_VALIDATOR: usize = 256;

/// The engine of an [`Ordering`] protocol. A program adds it as any other engine.
#[derive(Debug)]
pub struct Ordered<P: Ordering> {
    protocol: P,
    core: Core<P>,
}

/// All of a validator but its protocol.
#[derive(Debug)]
pub(crate) struct Core<P: Ordering> {
    pub(crate) config: Config<P::Params>,
    pub(crate) policy: Policy,
    pub(crate) leaders: Leaders,
    pub(crate) smallest_quorum: usize,
    pub(crate) rng: Rng,
    pub(crate) maker: Maker,
    pub(crate) spreading: Spreading,
    pub(crate) batches: Batches,
    pub(crate) incomplete: Incomplete<P::Data>,
    pub(crate) dag: Dag<P::Data>,
    pub(crate) blocks: Blocks,
    pub(crate) endorsements: Endorsements,
    pub(crate) conflicts: Conflicts,
    pub(crate) pacemaker: Pacemaker,
    pub(crate) numbers: Numbers,
    /// The last committed vertices, for the live page.
    pub(crate) recent_commits: VecDeque<Ref>,
    pub(crate) own_messages: VecDeque<P::Message>,
    /// The protocol's last messages to one validator or to all, which are not repeated yet.
    pub(crate) sent: VecDeque<(Option<ValidatorId>, P::Message)>,
    /// Whether anything has changed since the protocol last advanced.
    pub(crate) has_news: bool,
    pub(crate) has_work: bool,
    /// See [`AWAKE_TICKS`].
    pub(crate) awake_ticks: u32,
    /// The state when [`Timer::Tick`] was set, if it is.
    at_tick: Option<Progress>,
    /// For how many ticks in a row this validator has waited.
    waited_ticks: u32,
    /// See [`STUCK_TIMEOUTS`]. Also, many validators say that they are ahead, but one request is
    /// enough.
    no_headers_until: Time,
}

#[derive(Clone, Copy, Debug)]
struct Progress {
    commits: u64,
    height: Height,
}

/// The timers of the adapter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Requests for vertices or batches are due.
    Fetch,
    /// The last messages may have been lost.
    Repeat,
    /// The protocol's round takes too long.
    Round,
    /// Once in a timeout, while anything waits.
    Tick,
    /// The delay of the next batch is over.
    Batch,
    /// A collector has not sent its certificate in time.
    Endorsement,
    /// The delay of the next header is over.
    Header,
    /// The rest after fruitless rounds is over.
    Rest,
}

impl<P: Ordering> Engine for Ordered<P> {
    const ABOUT: About = P::ABOUT;
    const PROFILE: Profile = P::PROFILE.probabilistic(P::IS_PROBABILISTIC);
    const VOTERS_DECIDE: bool = true;
    const SHARED_PARAMS: SharedParams = SharedParams::of::<Settings<P>>();
    /// Version 0 sent endorsements to all, and knew no collector.
    const MESSAGES_VERSION: u32 = 1;
    const SPREADS_PAYMENTS: bool = true;
    const WEIGHS_STAKES: bool = P::WEIGHS_STAKES;

    type Rule = Config<P::Params>;
    type Message = MessageOf<P>;
    type Timer = Timer;
    type Record = RecordOf<P>;

    fn check_header(
        config: &Self::Rule,
        _: &BlockTree,
        header: &SharedHeader,
        _: Time,
    ) -> Result<(), HeaderError> {
        let is_valid = config.signers(header).is_some_and(|it| config.stakes.is_quorum(it))
            && seal_of::<Position>(header).is_some();
        if is_valid { Ok(()) } else { Err(HeaderError::Seal) }
    }

    fn restore(
        config: &Self::Rule,
        params: &Params,
        _: &BlockTree,
        disk: Vec<(Key, Self::Record)>,
    ) -> Self {
        let mut core = Core::new(config, params.extra);
        let mut records = Vec::new();
        for (_, record) in disk {
            match record {
                Record::Batch(number, batch) => {
                    core.numbers.last = number;
                    core.batches.insert(batch, Origin::Disk(number), false);
                }
                Record::Protocol(record) => records.push(record),
                Record::Vertex(number, vertex) => {
                    core.numbers.last = number;
                    core.batches.refer(&vertex.batches);
                    core.dag.insert(vertex, number);
                }
            }
        }
        Self { protocol: P::restore(&config.params, records), core }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        self.handle(event, |_, _| {}, cx);
    }

    /// Each validator is the leader for the transactions of its own clients.
    fn request_interval(config: &Self::Rule) -> Option<Duration> {
        Some(P::timeout(&config.params) * 2)
    }

    fn quorum(validators: usize) -> Option<usize> {
        P::quorum(validators)
    }

    fn faulty_max(validators: usize) -> usize {
        P::faulty_max(validators)
    }

    fn has_enough_leaders(config: &Self::Rule, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        Leaders::of::<P>(config).has_run(P::leaders_in_a_row(&config.params), is_live)
    }

    fn shared_in_effect(config: &Self::Rule) -> EngineFields {
        Settings::<P>::in_effect(config)
    }

    fn records_max(validators: usize) -> usize {
        validators * RECORDS_PER_VALIDATOR
    }

    fn message_kind(encoding: &[u8]) -> Option<&'static str> {
        message::kind::<P::Message>(encoding)
    }

    fn decided(&self) -> Vec<&Block> {
        self.core.blocks.uncertified().collect()
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        let pacemaker = &self.core.pacemaker;
        if pacemaker.leader.is_some() {
            return EngineState::in_round("round", pacemaker.round(), pacemaker.leader);
        }
        // A follower knows only the last commit.
        let last = seal_of::<Position>(tip).unwrap_or_default().frontier.leader;
        EngineState::in_round("round", last.round, Some(last.author))
    }

    fn describe(&self, description: &mut Description) {
        portrait::describe(&self.protocol, &self.core, description);
    }

    fn describe_message(message: &Self::Message) -> Option<String> {
        if let Message::Protocol(message) = message { P::describe_message(message) } else { None }
    }

    fn status(&self) -> Option<String> {
        let pacemaker = &self.core.pacemaker;
        (self.core.has_work && pacemaker.timeouts > 0)
            .then(|| format!("round {} has timed out, and waits for votes", pacemaker.round()))
    }

    fn oracle() -> Option<Box<dyn Oracle>> {
        Some(Box::new(Lemmas::default()))
    }

    fn adversaries() -> Vec<(&'static str, Box<dyn Adversary<Self>>)> {
        P::adversaries().into_iter().map(|(name, it)| (name, Box::new(Faulty(it)) as _)).collect()
    }
}

impl<P: Ordering> Ordered<P> {
    fn handle(&mut self, event: EventOf<'_, Self>, mischief: Mischief<P>, host: &mut Context<'_>) {
        let Some(me) = host.me() else { return };
        let protocol = &mut self.protocol;
        let cx = &mut Validator { me, core: &mut self.core, host, time_max: OnceCell::new() };
        match event {
            ChainEvent::Message(peer, message) => {
                let Some(from) = cx.host.validator_at(peer) else { return };
                if let Err(reason) = cx.on_message(protocol, from, message) {
                    cx.host.out.reject(peer, reason);
                }
            }
            ChainEvent::Start | ChainEvent::Tip => cx.on_tip(),
            ChainEvent::StepDone => cx.finish_step(protocol, mischief),
            ChainEvent::Timer(timer) => cx.on_timer(protocol, timer),
            _ => {}
        }
    }
}

impl<P: Ordering> Core<P> {
    /// The quorum among as many validators with equal stakes.
    pub(crate) fn quorum(&self) -> usize {
        let count = self.config.validators.len();
        if self.config.stakes.are_equal() {
            self.smallest_quorum
        } else {
            P::quorum(count).unwrap_or(Faults::Byzantine.quorum(count))
        }
    }

    fn new(config: &Config<P::Params>, seed: u64) -> Self {
        let policy = Policy::new::<P>(config);
        let leaders = Leaders::of::<P>(config);
        let rounds_until_turn = rounds_until_turn::<P>(&policy, &leaders);
        let timeout = P::timeout(&config.params);
        Self {
            config: config.clone(),
            policy,
            leaders,
            smallest_quorum: config.stakes.votes_needed(&[]),
            rng: Rng::new(seed, 0, "ordering"),
            maker: Maker::new(policy.limits),
            spreading: Spreading::default(),
            batches: Batches::new(policy.limits),
            incomplete: Incomplete::new(),
            dag: Dag::new(),
            blocks: Blocks::default(),
            endorsements: Endorsements::default(),
            conflicts: Conflicts::default(),
            pacemaker: Pacemaker::new(timeout, policy.timeouts_grow, rounds_until_turn),
            numbers: Numbers::new(),
            recent_commits: VecDeque::new(),
            own_messages: VecDeque::new(),
            sent: VecDeque::new(),
            has_news: true,
            has_work: false,
            awake_ticks: 0,
            at_tick: None,
            waited_ticks: 0,
            no_headers_until: Time::ZERO,
        }
    }

    /// For how many rounds a transaction may have to wait until its validator proposes.
    pub(crate) fn rounds_until_turn(&self) -> u64 {
        rounds_until_turn::<P>(&self.policy, &self.leaders)
    }

    /// Whether transactions that are in no batch would leave with a proposal of their validator.
    pub(crate) fn has_payments_for_a_proposal(&self) -> bool {
        self.policy.batches_on_proposal > 0 && self.maker.is_ready()
            || self.spreading.is_turn_awaited()
    }

    fn is_commit_awaited(&self) -> bool {
        self.has_unordered_payments() || self.awake_ticks > 0
    }

    fn has_unordered_payments(&self) -> bool {
        !self.batches.open().is_empty()
            || self.dag.has_unordered_batches()
            || self.has_payments_for_a_proposal()
    }
}

fn rounds_until_turn<P: Ordering>(policy: &Policy, leaders: &Leaders) -> u64 {
    let must_lead = P::SHAPE == Shape::Chain && policy.dissemination == Dissemination::InProposal;
    if must_lead { leaders.period() } else { 0 }
}

impl<P: Ordering> Validator<'_, '_, P> {
    fn on_message(
        &mut self,
        protocol: &mut P,
        from: ValidatorId,
        message: MessageOf<P>,
    ) -> Result<(), Reject> {
        match message {
            Message::Ahead if self.host.now < self.core.no_headers_until => {}
            Message::Ahead => {
                self.core.no_headers_until = self.host.now + self.core.pacemaker.base / 4;
                self.host.request_headers();
            }
            Message::BatchAcknowledgement(id) => self.on_acknowledgement(from, id),
            Message::BatchAvailable(ids) => self.on_available(from, &ids)?,
            Message::Batch(batch) => self.on_batch(from, batch)?,
            Message::EndorsedBlock(certificate) => self.on_certified(certificate)?,
            Message::Endorsement(endorsements) => self.on_endorsements(from, &endorsements)?,
            Message::Fetch(_, items) if items.len() > WANTED_MAX => return Err(Reject::TooMany),
            Message::Fetch(height, items) => self.on_fetch(from, height, &items),
            Message::Fetched(vertex) => self.on_fetched(from, vertex)?,
            Message::Protocol(message) => {
                self.core.has_news = true;
                protocol.on_message(from, message, self)?;
            }
            Message::TurnRequest(round) => self.on_ready(from, round)?,
            Message::LateEndorsement(endorsements) => self.on_uncertified(from, &endorsements)?,
            Message::Waiting(_, ids) if ids.len() > NAMED_MAX => return Err(Reject::TooMany),
            Message::Waiting(height, ids) => self.on_waiting(from, height, ids),
        }
        Ok(())
    }

    fn on_timer(&mut self, protocol: &mut P, timer: Timer) {
        match timer {
            Timer::Batch => self.core.spreading.on_batch_timer(),
            Timer::Endorsement => self.on_endorsement_timer(),
            Timer::Fetch => self.on_fetch_timer(),
            Timer::Header => {
                self.core.spreading.on_header_timer();
                self.core.has_news = true;
            }
            Timer::Repeat => self.repeat(),
            Timer::Rest => self.core.pacemaker.on_rested(),
            Timer::Round => {
                self.host.count("timeouts");
                self.core.pacemaker.on_timer();
                self.core.has_news = true;
                protocol.on_timeout(self);
            }
            Timer::Tick => self.on_tick(),
        }
    }

    /// Another validator cannot go on alone. The next commit tells it of those that it has missed.
    fn on_waiting(&mut self, from: ValidatorId, height: Height, batches: Vec<BatchId>) {
        self.resend_endorsements(from, height);
        if height < self.host.tip().height() {
            return self.host.send(from, MessageOf::<P>::Ahead);
        }
        self.core.awake_ticks = AWAKE_TICKS;
        for id in batches {
            self.core.has_news |= self.core.batches.open_up(id);
            self.want(Item::Batch(id), from, Urgency::Now);
        }
    }

    fn on_tip(&mut self) {
        let position: Position = seal_of(self.host.tip().header()).unwrap_or_default();
        self.core.endorsements.on_tip(self.host.tip().height());
        let overruled = self.core.blocks.on_tip(&position, self.host);
        if let Some((height, own)) = overruled {
            self.on_overruled(height, own);
        }
        let frontier = position.frontier;
        let decided = self.core.dag.decided();
        if overruled.is_some() || frontier.commits >= decided.commits && frontier != *decided {
            self.core.dag.decide(frontier.clone());
            self.core.batches.propose_only_own();
        }
        for stored in self.core.dag.certify(frontier) {
            self.host.forget(stored.record);
            self.core.batches.release(&stored.vertex.batches, self.host);
        }
        self.store_complete_vertices();
        self.host.set_leader(Some(self.me));
        self.core.has_news = true;
    }

    fn on_tick(&mut self) {
        let now = self.progress();
        let before = self.core.at_tick.take().unwrap_or(now);
        let core = &mut *self.core;
        core.awake_ticks = core.awake_ticks.saturating_sub(1);
        core.batches.on_tick(self.host);
        for batch in core.batches.close_needless(self.host) {
            core.maker.on_done(&batch, self.host);
        }
        let is_ordering_stuck = core.has_unordered_payments() && now.commits == before.commits;
        let is_chain_stuck =
            core.blocks.uncertified().next().is_some() && now.height == before.height;
        let pace = Pace {
            is_stuck: is_ordering_stuck || is_chain_stuck,
            round: core.dag.decided().leader.round,
            // No rounds pass in an idle network, so waiting for a turn would never end.
            rounds_until_turn: if core.is_commit_awaited() { core.rounds_until_turn() } else { 0 },
        };
        core.maker.on_tick(pace, &core.batches, self.host);
        let is_waiting = pace.is_stuck || core.batches.overdue().next().is_some();
        core.waited_ticks = if is_waiting { core.waited_ticks.wrapping_add(1) } else { 0 };
        if core.waited_ticks % REMINDER_TICKS == 1 {
            self.remind();
        }
        self.spread_overdue(now.commits > before.commits);
        self.want_all_missing(Urgency::Now);
    }

    /// Wakes the others, and names batches that they may have missed.
    fn remind(&mut self) {
        // In a DAG, the others get them with the vertex that refers to them.
        let overdue = self.core.batches.overdue().filter(|_| P::SHAPE == Shape::Chain);
        let height = self.host.tip().height();
        self.host.broadcast(MessageOf::<P>::Waiting(height, overdue.take(NAMED_MAX).collect()));
    }

    fn progress(&self) -> Progress {
        Progress { commits: self.core.dag.decided().commits, height: self.host.tip().height() }
    }

    fn finish_step(&mut self, protocol: &mut P, mischief: Mischief<P>) {
        let validators = self.count();
        let height = self.host.tip().height();
        for batch in self.core.blocks.take_done(height) {
            self.core.maker.on_done(&batch, self.host);
        }
        let held_back = self.core.maker.held_back_count();
        self.core.maker.take_new_payments(self.me, validators, self.host);
        // By this name, reports tell that a bound of ours was the limit.
        (held_back..self.core.maker.held_back_count()).for_each(|_| self.host.count("held back"));
        self.advance(protocol, mischief);
        let executed =
            Vec::from_iter(core::iter::from_fn(|| self.core.blocks.execute_next(self.host)));
        self.endorse(&executed);
        if let Some(block) = self.next_certified() {
            debug_assert!(self.is_certified(&block), "a validator must verify each endorsement");
            self.host.add_block(block);
            self.core.no_headers_until = self.host.now + self.core.pacemaker.base * STUCK_TIMEOUTS;
        }
        self.core.pacemaker.set_running(self.core.has_work, self.host);
        let is_busy = self.core.is_commit_awaited()
            || self.core.blocks.uncertified().next().is_some()
            || !self.host.mempool().is_empty();
        match (self.core.at_tick, is_busy) {
            (None, true) => {
                self.host.set_timer(Timer::Tick, self.host.now + self.core.pacemaker.base)
            }
            (Some(_), false) => self.host.cancel_timer(Timer::Tick),
            (None, false) | (Some(_), true) => return,
        }
        self.core.at_tick = is_busy.then_some(self.progress());
        if !is_busy {
            self.core.waited_ticks = 0;
        }
    }

    /// Verifies a certificate of this validator, as a peer would that has decoded it.
    fn is_certified(&self, block: &Block) -> bool {
        let votes = block.header().seal.certificate().map(|it| it.votes().to_vec());
        let decoded = block.with_certificate(Certificate::new(0, votes.unwrap_or_default()));
        self.core.config.signers(decoded.shared_header()).is_some()
    }

    /// Whether a round of a chain depends on a validator that is not waited for.
    fn is_round_hopeless(&self) -> bool {
        let Pacemaker { leader, needed, timeouts, .. } = self.core.pacemaker;
        P::SHAPE == Shape::Chain
            && self.core.has_work
            && timeouts == 0
            && leader.into_iter().chain(needed).any(|validator| !self.waits_for(validator))
    }

    /// Lets the protocol apply its rules and read its own messages, until nothing changes.
    fn advance(&mut self, protocol: &mut P, mischief: Mischief<P>) {
        loop {
            self.send_due_batches();
            let has_work = self.core.is_commit_awaited() && !self.core.pacemaker.is_resting();
            let has_changed = core::mem::replace(&mut self.core.has_work, has_work) != has_work;
            if core::mem::take(&mut self.core.has_news) || has_changed {
                mischief(protocol, self);
                protocol.advance(self);
            } else if let Some(message) = self.core.own_messages.pop_front() {
                let result = self.on_message(protocol, self.me, Message::Protocol(message));
                assert_eq!(result, Ok(()), "a validator must accept its own messages");
            } else if self.is_round_hopeless() {
                self.host.count("skipped leaders");
                self.core.pacemaker.skip(self.host);
                self.core.has_news = true;
                protocol.on_timeout(self);
            } else {
                return;
            }
        }
    }
}

#[derive(Debug)]
struct Faulty<P: Ordering>(Mischief<P>);

impl<P: Ordering> Adversary<Ordered<P>> for Faulty<P> {
    fn on_event(
        &mut self,
        engine: &mut Ordered<P>,
        event: EventOf<'_, Ordered<P>>,
        cx: &mut Context<'_>,
    ) {
        engine.handle(event, self.0, cx);
    }
}
