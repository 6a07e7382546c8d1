//! [`Ordered`]: the engine around a protocol that only orders.
//!
//! It routes events to the protocol, or to the code that all protocols [share](crate::step).

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::OnceCell;
use core::time::Duration;

use synod_consensus::engine::{
    About, Adversary, Block, BlockTree, ChainEvent, Config, Context, Description, Engine,
    EngineFields, EngineState, EventOf, Faults, HeaderError, Key, Oracle, Params, Profile, Reject,
    SharedHeader, SharedParams, Time, Tx, ValidatorId, seal_of,
};

use crate::availability::WANTED_MAX;
use crate::batches::Origin;
use crate::blocks::Position;
use crate::leaders::Leaders;
use crate::message::{self, Message, MessageOf};
use crate::oracle::Lemmas;
use crate::pacemaker::{self, Pacemaker};
use crate::records::{Record, RecordOf};
use crate::settings::{Policy, SettingsOf};
use crate::step::{Core, NAMED_MAX};
use crate::typed::{Border, Typed};
use crate::{Mischief, Ordering, Shape, Validator, portrait};

/// The vertices and batches of the rounds between two blocks, and of a stretch without commits.
const RECORDS_PER_VALIDATOR: usize = 256;

/// The engine of an [`Ordering`] protocol. A program adds it as any other engine.
#[derive(Debug)]
pub struct Ordered<P: Ordering> {
    protocol: P,
    core: Core,
    typed: Typed<P>,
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
    const SHARED_PARAMS: SharedParams = SharedParams::of::<SettingsOf<P>>();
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
        let policy = Policy::of::<P>(config);
        let quorum_of = |count| P::quorum(count).unwrap_or(Faults::Byzantine.quorum(count));
        let validators = config.validators.len();
        let mut core = Core::new(policy, validators, &config.stakes, quorum_of, params.extra);
        let mut typed = Typed::<P>::new(config.clone());
        let mut records = Vec::new();
        for (_, record) in disk {
            match record {
                Record::Batch(number, batch) => {
                    core.numbers.on_restored_batch(number);
                    core.batches.insert(batch, Origin::Disk(number), false);
                }
                Record::Protocol(record) => records.push(record),
                Record::Vertex(number, vertex) => {
                    core.numbers.on_restored_vertex(number, vertex.reference());
                    core.batches.refer(&vertex.batches);
                    let handle = core.dag.insert(vertex.to_shared(), number);
                    typed.set_vertex(handle, Some(vertex.to_shared()));
                }
            }
        }
        typed.saved = records.last().cloned();
        Self { protocol: P::restore(&config.params, records), core, typed }
    }

    fn on_event(&mut self, event: EventOf<'_, Self>, cx: &mut Context<'_>) {
        self.handle(event, |_, _| {}, cx);
    }

    /// Each validator is the leader for the transactions of its own clients.
    fn request_interval(config: &Self::Rule) -> Option<Duration> {
        Some(P::timeout(&config.params) * 2)
    }

    fn failover_time(config: &Self::Rule, faulty: u32, disturbed: Duration) -> Option<Duration> {
        let rounds = faulty.saturating_mul(Policy::of::<P>(config).leader_rounds as u32);
        Some(pacemaker::time_of_failures(P::timeout(&config.params), rounds, disturbed))
    }

    fn quorum(validators: usize) -> Option<usize> {
        P::quorum(validators)
    }

    fn faulty_max(validators: usize) -> usize {
        P::faulty_max(validators)
    }

    fn has_enough_leaders(config: &Self::Rule, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        let policy = Policy::of::<P>(config);
        let leaders = Leaders::of(&policy, config.validators.len(), &config.stakes);
        leaders.has_run(P::leaders_in_a_row(&config.params), is_live)
    }

    fn shared_in_effect(config: &Self::Rule) -> EngineFields {
        Policy::of::<P>(config).in_effect()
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
        portrait::describe(&self.protocol, &self.core, &self.typed, description);
    }

    fn transactions_in(message: &Self::Message) -> &[Tx] {
        if let Message::Batch(batch) = message { &batch.payments } else { &[] }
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
        let Self { protocol, core, typed } = self;
        let cx = &mut Validator { me, core, typed, host, time_max: OnceCell::new() };
        match event {
            ChainEvent::Message(peer, message) => {
                let Some(from) = cx.host.validator_at(peer) else { return };
                cx.core.heard.insert(from);
                if let Err(reason) = cx.on_message(protocol, from, message) {
                    cx.host.out.reject(peer, reason);
                }
            }
            ChainEvent::Start | ChainEvent::Tip => cx.step().on_tip(),
            ChainEvent::StepDone => {
                cx.step().take_payments();
                cx.advance(protocol, mischief);
                cx.step().finish();
            }
            ChainEvent::Timer(timer) => cx.on_timer(protocol, timer),
            _ => {}
        }
    }
}

impl<P: Ordering> Validator<'_, '_, P> {
    fn on_message(
        &mut self,
        protocol: &mut P,
        from: ValidatorId,
        message: MessageOf<P>,
    ) -> Result<(), Reject> {
        match message {
            Message::Ahead => self.step().on_ahead(),
            Message::BatchAcknowledgement(id) => self.step().on_acknowledgement(from, id),
            Message::BatchAvailable(ids) => self.step().on_available(from, &ids)?,
            Message::Batch(batch) => self.step().on_batch(from, batch)?,
            Message::EndorsedBlock(certificate) => self.step().on_certified(certificate)?,
            Message::Endorsement(endorsements) => {
                self.step().on_endorsements(from, &endorsements)?
            }
            Message::Fetch(_, items) if items.len() > WANTED_MAX => return Err(Reject::TooMany),
            Message::Fetch(height, items) => self.step().on_fetch(from, height, &items),
            Message::Fetched(vertex) => self.on_fetched(from, vertex)?,
            Message::Protocol(message) => {
                self.core.has_news = true;
                protocol.on_message(from, message, self)?;
            }
            Message::TurnRequest(round) => self.step().on_ready(from, round)?,
            Message::LateEndorsement(endorsements) => {
                self.step().on_uncertified(from, &endorsements)?
            }
            Message::Waiting(_, ids) if ids.len() > NAMED_MAX => return Err(Reject::TooMany),
            Message::Waiting(height, ids) => self.step().on_waiting(from, height, ids),
        }
        Ok(())
    }

    fn on_timer(&mut self, protocol: &mut P, timer: Timer) {
        match timer {
            Timer::Batch => self.core.spreading.on_batch_timer(),
            Timer::Endorsement => self.step().on_endorsement_timer(),
            Timer::Fetch => self.step().on_fetch_timer(),
            Timer::Header => {
                self.core.spreading.on_header_timer();
                self.core.has_news = true;
            }
            Timer::Repeat => self.repeat(),
            Timer::Rest => self.core.pacemaker.on_rested(),
            // An earlier message of this step may have ended the round. The timer must not make the
            // protocol give up the next one.
            Timer::Round if self.core.has_news => self.core.pacemaker.is_due = true,
            Timer::Round => self.time_out(protocol),
            Timer::Tick => self.step().on_tick(),
        }
    }

    fn time_out(&mut self, protocol: &mut P) {
        self.host.count("timeouts");
        self.core.pacemaker.on_timer();
        self.core.has_news = true;
        protocol.on_timeout(self);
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
            self.step().send_due_batches();
            let has_work = self.core.is_commit_awaited() && !self.core.pacemaker.is_resting();
            let has_changed = core::mem::replace(&mut self.core.has_work, has_work) != has_work;
            if core::mem::take(&mut self.core.has_news) || has_changed {
                mischief(protocol, self);
                protocol.advance(self);
            } else if let Some(message) = self.typed.own_messages.pop_front() {
                let result = self.on_message(protocol, self.me, Message::Protocol(message));
                assert_eq!(result, Ok(()), "a validator must accept its own messages");
            } else if core::mem::take(&mut self.core.pacemaker.is_due) {
                self.time_out(protocol);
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
        engine.core.has_mischief = true;
        engine.handle(event, self.0, cx);
        engine.core.has_mischief = false;
    }
}
