//! Stands between a replica and a plugin engine.
//!
//! It decodes messages and records, keeps events back until the best chain is active, keeps the
//! engine's timers, saves before it sends, gossips the engine's blocks, and lets an [`Adversary`]
//! interfere.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::any::{Any, type_name};
use core::time::Duration;

use synod_ledger::{Block, BlockId, BlockNode, BlockTree, Header, SharedHeader};
use synod_machine::registry::{Tag, tag_of};
use synod_machine::{Key, PeerId, Reject, Time, wire};

use super::validator::Output;
use super::{
    Addable, Adversary, Config, EngineEvent, ErasedEngine, OtherMessage, Validator, adversary,
};
use crate::adversary::Behaviour;
use crate::engine::{
    ChainEvent, Context, Description, EngineState, EventOf, HeaderProof, Request, Role,
};
use crate::pbft::{ValidatorId, ValidatorIdentity};
use crate::{Event, GossipItem, Message, Params, Record, Timer};

#[derive(Debug)]
pub(super) struct Host<E: Addable> {
    tag: Tag,
    config: Config<E::Params>,
    /// One engine, or two [twins](adversary::TWINS).
    engines: Vec<E>,
    adversary: Option<Box<dyn Adversary<E>>>,
    /// `None` while the context has it.
    validator: Option<Box<Validator>>,
    is_retired: bool,
    /// The tip that the engine knows. `None` until it has started.
    tip: Option<BlockId>,
    /// Messages that wait for the engine.
    inbox: VecDeque<(PeerId, OtherMessage)>,
    /// Their total length.
    inbox_bytes: usize,
    /// The deadlines of each twin.
    timers: BTreeMap<(u8, E::Timer), Time>,
    /// What an adversary holds back, and until when.
    late: VecDeque<(Time, Late)>,
    /// The deadline of the replica's timer, which stands for all of these.
    deadline: Option<Time>,
    /// The time and the size of the mempool when the engine last asked for something at the end of
    /// a step. The replica then repeats that event, and an engine whose block is refused would add
    /// it again without end.
    asked_at: Option<Moment>,
}

/// What tells a new end of a step from a repeated one.
#[derive(Debug, PartialEq, Eq)]
struct Moment {
    now: Time,
    mempool_len: usize,
}

impl Moment {
    fn of(cx: &Context<'_>) -> Self {
        Self { now: cx.now, mempool_len: cx.mempool().len() }
    }
}

#[derive(Debug)]
enum Late {
    Block(Block),
    Message(PeerId, OtherMessage),
}

/// Further messages displace the oldest ones. Some rounds of 128 validators fit, with a few full
/// blocks.
const INBOX_BYTES_MAX: usize = 32 << 20;
/// What a waiting message takes besides its encoding.
const MESSAGE_OVERHEAD_BYTES: usize = 128;

impl<E: Addable> Host<E> {
    pub(super) fn restore(
        config: &Config<E::Params>,
        params: &Params,
        tree: &BlockTree,
        disk: &[(Key, Record)],
    ) -> Self {
        let name = params.behaviour.name();
        let mut is_retired = disk.iter().any(|(key, _)| *key == Record::disk_loss_marker().0);
        let mut restore = |twin: u8| {
            let own =
                disk.iter().filter(|(key, _)| key.name.0[0] == twin).filter_map(|(key, record)| {
                    let Record::Other(bytes) = record else { return None };
                    Some(wire::decode_value(bytes).map(|record| (*key, record)))
                });
            let records: Result<Vec<_>, _> = own.collect();
            is_retired |= records.is_err();
            let params = Params { extra: params.extra ^ twin_bit(twin), ..params.clone() };
            E::restore(config, &params, tree, records.unwrap_or_default())
        };
        let engines = (0..=u8::from(name == adversary::TWINS)).map(&mut restore).collect();
        let identity = params.signer.as_ref().and_then(|secret| {
            let id = params.chain.validator(&secret.public())?;
            Some(ValidatorIdentity { id, secret: secret.clone() })
        });
        Self {
            tag: tag_of(params.chain.about().name),
            config: config.clone(),
            engines,
            adversary: adversary::of::<E>(params.behaviour, params.chain.about().adversaries()),
            is_retired: is_retired && identity.is_some(),
            validator: Some(Box::new(Validator {
                identity: identity.filter(|_| !is_retired),
                ..Validator::default()
            })),
            tip: None,
            inbox: VecDeque::new(),
            inbox_bytes: 0,
            timers: BTreeMap::new(),
            late: VecDeque::new(),
            deadline: None,
            asked_at: None,
        }
    }

    /// Runs `act` with a context for a plugin engine.
    fn lend<T>(
        &mut self,
        cx: &mut Context<'_>,
        act: impl FnOnce(&mut Self, &mut Context<'_>) -> T,
    ) -> T {
        cx.validator = self.validator.take();
        let result = act(self, cx);
        self.validator = cx.validator.take();
        result
    }

    fn handle(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        match event {
            ChainEvent::Added(block, Ok(true))
                if !cx.chain().rule().voters_decide()
                    && block.coinbase().extra | twin_bit(1) == cx.extra | twin_bit(1) =>
            {
                cx.out.emit(Event::Publish(GossipItem::Block(block)));
            }
            // The clock was set back behind the chain's time.
            ChainEvent::Added(_, Err(Reject::BlockTimeFuture)) => {}
            ChainEvent::Added(block, Err(reason)) => {
                cx.out.emit(Event::Stuck { height: block.height(), reason })
            }
            ChainEvent::Message(from, Message::Other(message)) => self.keep(from, message, cx),
            ChainEvent::Message(from, Message::Request(tx)) => cx.add_payment(from, tx),
            ChainEvent::Message(from, message) => cx.refuse(from, &message),
            ChainEvent::Start if self.is_retired => cx.out.emit(Event::Other(EngineEvent::Retired)),
            ChainEvent::StepDone if cx.is_settled() && !cx.is_halted() => {
                self.finish_step(cx);
                self.set_deadline(cx);
            }
            ChainEvent::Timer(Timer::Other) => self.deadline = None,
            _ => {}
        }
    }

    /// Keeps a message for the engine. Only validators talk to it.
    fn keep(&mut self, from: PeerId, message: OtherMessage, cx: &Context<'_>) {
        if cx.validator_at(from).is_some() && !cx.is_halted() {
            self.inbox_bytes += message.len() + MESSAGE_OVERHEAD_BYTES;
            self.inbox.push_back((from, message));
        }
        while self.inbox_bytes > INBOX_BYTES_MAX {
            self.next_message();
        }
    }

    fn next_message(&mut self) -> Option<(PeerId, OtherMessage)> {
        let (from, message) = self.inbox.pop_front()?;
        self.inbox_bytes -= message.len() + MESSAGE_OVERHEAD_BYTES;
        Some((from, message))
    }

    /// Gives the engine what has waited for it, until it asks the replica for something.
    fn finish_step(&mut self, cx: &mut Context<'_>) {
        let mut has_news = self.asked_at.take() != Some(Moment::of(cx));
        while cx.requests.is_empty() && self.deliver_next(cx) {
            has_news = true;
        }
        if cx.requests.is_empty() && has_news {
            self.tell_all(cx, || ChainEvent::StepDone);
            let waits_for_coins =
                cx.requests.iter().any(|request| matches!(request, Request::LoadCoins(_)));
            self.asked_at = (!cx.requests.is_empty() && !waits_for_coins).then(|| Moment::of(cx));
        }
    }

    /// Returns whether anything has waited.
    fn deliver_next(&mut self, cx: &mut Context<'_>) -> bool {
        let tip = cx.tip().id();
        let now = cx.now;
        let known_tip = self.tip.replace(tip);
        if known_tip != Some(tip) {
            cx.validator_mut().validated.clear();
            self.tell_all(cx, || {
                if known_tip.is_none() { ChainEvent::Start } else { ChainEvent::Tip }
            });
        } else if let Some((from, message)) = self.next_message() {
            match (message.decode(self.tag), cx.validator_at(from)) {
                (Ok(message), Some(sender)) => {
                    self.tell(self.twin_for(sender, cx), ChainEvent::Message(from, message), cx)
                }
                (Ok(_), None) => {}
                (Err(reason), _) => cx.out.reject(from, reason),
            }
        } else if let Some(due) = self.timers.values().copied().min().filter(|at| *at <= now) {
            // Twins whose timers are due together act on the same tip.
            for twin in 0..self.engines.len() as u8 {
                let found = self
                    .timers
                    .iter()
                    .find(|((of, _), at)| *of == twin && **at == due)
                    .map(|(key, _)| *key);
                if let Some(key) = found {
                    self.timers.remove(&key);
                    self.tell(twin, ChainEvent::Timer(key.1), cx);
                }
            }
        } else if self.late.front().is_some_and(|(at, _)| *at <= now) {
            match self.late.pop_front().expect("it is the first").1 {
                Late::Block(block) => cx.add_block(block),
                Late::Message(to, message) => cx.out.send(to, Message::Other(message)),
            }
        } else {
            return false;
        }
        true
    }

    fn tell_all<'a>(&mut self, cx: &mut Context<'_>, event: impl Fn() -> EventOf<'a, E>) {
        (0..self.engines.len() as u8).for_each(|twin| self.tell(twin, event(), cx));
    }

    fn tell(&mut self, twin: u8, event: EventOf<'_, E>, cx: &mut Context<'_>) {
        let engine = &mut self.engines[usize::from(twin)];
        let earlier_requests = cx.requests.len();
        cx.extra ^= twin_bit(twin);
        match &mut self.adversary {
            Some(adversary) => adversary.on_event(engine, event, cx),
            None => engine.on_event(event, cx),
        }
        cx.extra ^= twin_bit(twin);
        let delay = self.adversary.as_mut().map_or(Duration::ZERO, |adversary| adversary.delay(cx));
        if !delay.is_zero() && !E::ABOUT.is_final() {
            for request in cx.requests.split_off(earlier_requests) {
                match request {
                    Request::AddBlock(block) => {
                        self.late.push_back((cx.now + delay, Late::Block(block)))
                    }
                    other => cx.requests.push(other),
                }
            }
        }
        self.carry_out(twin, delay, cx);
    }

    /// Turns the engine's outputs into effects, the records first.
    fn carry_out(&mut self, twin: u8, delay: Duration, cx: &mut Context<'_>) {
        let mut records = core::mem::take(&mut cx.validator_mut().records);
        for (number, bytes) in records.drain(..) {
            let key = Record::other_key(twin, number);
            match bytes {
                Some(bytes) => cx.out.persist(key, Record::Other(bytes)),
                None => cx.out.forget(key),
            }
        }
        let mut outputs = core::mem::take(&mut cx.validator_mut().outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Emit(event) => cx.out.emit(Event::Other(event)),
                Output::Send(to, message) => self.send(twin, to, unbox(message), delay, cx),
                Output::Timer(timer, Some(at)) => {
                    self.timers.insert((twin, unbox(timer)), at);
                }
                Output::Timer(timer, None) => drop(self.timers.remove(&(twin, unbox(timer)))),
            }
        }
        // The lists keep their memory, unless an adversary has filled new ones meanwhile.
        let validator = cx.validator_mut();
        if validator.records.is_empty() && validator.outputs.is_empty() {
            (validator.records, validator.outputs) = (records, outputs);
        }
    }

    fn send(
        &mut self,
        twin: u8,
        to: Option<ValidatorId>,
        message: E::Message,
        delay: Duration,
        cx: &mut Context<'_>,
    ) {
        let is_receiver = |id| to.is_none_or(|to| to == id) && self.twin_for(id, cx) == twin;
        let all = cx.validators.iter().map(|(peer, id)| (*peer, *id));
        let receivers: Vec<_> = all.filter(|(_, id)| is_receiver(*id)).collect();
        let Some(adversary) = &mut self.adversary else {
            let peers = receivers.into_iter().map(|(peer, _)| peer).collect();
            return cx.out.broadcast(peers, Message::Other(OtherMessage::new(self.tag, message)));
        };
        for (peer, id) in receivers {
            for message in adversary.rewrite(id, message.clone(), cx) {
                self.late.push_back((
                    cx.now + delay,
                    Late::Message(peer, OtherMessage::new(self.tag, message)),
                ));
            }
        }
    }

    /// The twin that hears and reaches a validator. The halves swap with each height.
    fn twin_for(&self, validator: ValidatorId, cx: &Context<'_>) -> u8 {
        let has_twins = self.engines.len() > 1;
        u8::from(has_twins && (u64::from(validator.0) + cx.tip().height().0) % 2 == 1)
    }

    fn set_deadline(&mut self, cx: &mut Context<'_>) {
        let late = self.late.front().map(|(at, _)| *at);
        let earliest = self.timers.values().copied().chain(late).min();
        // A timer that fires too early costs less than one that is moved in every step.
        if let Some(at) = earliest.filter(|at| self.deadline.is_none_or(|set| *at < set)) {
            self.deadline = Some(at);
            cx.out.set(Timer::Other, at);
        }
    }
}

impl<E: Addable> ErasedEngine for Host<E> {
    fn check(&self) {
        self.engines.iter().for_each(E::check);
    }

    fn check_new_header(&mut self, header: &Header, cx: &mut Context<'_>) -> Result<(), Reject> {
        self.lend(cx, |host, cx| host.engines[0].check_new_header(header, cx))
    }

    fn conflict(&self) -> Option<&str> {
        self.validator.as_ref()?.conflict.as_deref()
    }

    fn decided(&self) -> Vec<&Block> {
        self.engines[0].decided()
    }

    fn describe(&self, description: &mut Description) {
        self.engines[0].describe(description);
    }

    fn is_worth_taking(&mut self, header: &SharedHeader, cx: &mut Context<'_>) -> bool {
        // Where blocks cost nothing, a validator could fill every disk with blocks that lose.
        let weight =
            |parent: &BlockNode| parent.weight().saturating_add(E::weight(&self.config, header));
        let wins =
            cx.tree().get(&header.parent).is_some_and(|parent| weight(parent) > cx.tip().weight());
        // A known header means that the replica has asked for the block, as a part of a better
        // branch.
        (wins || cx.tree().contains(&header.id()) || E::ABOUT.proof != HeaderProof::Nothing)
            && self.lend(cx, |host, cx| host.engines[0].is_worth_taking(header, cx))
    }

    fn misbehave(&mut self, behaviour: Behaviour, names: &[&str]) {
        self.adversary = adversary::of::<E>(behaviour, names);
    }

    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        self.lend(cx, |host, cx| host.handle(event, cx));
    }

    fn payee(&self) -> Option<ValidatorId> {
        self.validator.as_ref()?.leader
    }

    fn proposals(&self) -> Vec<&Block> {
        let validated = self.validator.iter().flat_map(|validator| &validator.validated);
        validated.map(|proposal| &proposal.block).chain(self.decided()).collect()
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        let mut state = self.engines[0].state(tip);
        if state.round.is_none() {
            state.leader = self.payee();
        }
        if self.is_retired { state.with_role(Role::Retired) } else { state }
    }

    fn status(&self) -> Option<String> {
        // A peer that only follows does not know why validators are stuck.
        let is_validator =
            self.validator.as_ref().is_some_and(|validator| validator.identity.is_some());
        self.engines[0].status().filter(|_| is_validator || !E::ABOUT.is_final())
    }
}

/// The bit by which the second twin's [`Context::extra`] differs, and with it each of its blocks.
const fn twin_bit(twin: u8) -> u64 {
    (twin as u64) << 63
}

fn unbox<T: Any>(value: Box<dyn Any + Send + Sync>) -> T {
    *value
        .downcast()
        .unwrap_or_else(|_| panic!("the engine must use its own type here, `{}`", type_name::<T>()))
}
