//! Stands between a replica and a plugin engine.
//!
//! It decodes messages and records, keeps events back until the best chain is active, keeps the
//! engine's timers, saves before it sends, gossips the engine's blocks, and lets an [`Adversary`]
//! interfere.

mod mailbox;
mod timers;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::{Any, type_name};
use core::time::Duration;

use synod_ledger::{Block, BlockId, BlockNode, BlockTree, Header, SharedHeader};
use synod_machine::registry::{Tag, tag_of};
use synod_machine::{Key, Reject, Time, wire};

use self::mailbox::{Mailbox, twin_bit};
use self::timers::Timers;
use super::{Addable, Config, adversary};
use crate::about::HeaderProof;
use crate::behaviour::Behaviour;
use crate::chain::Params;
use crate::contract::plugin_state::{Output, PluginState};
use crate::contract::{Adversary, ChainEvent, Context, ErasedEngine, EventOf, Request};
use crate::description::{Description, EngineState, Role};
use crate::message::PluginMessage;
use crate::record::Record;
use crate::validators::{ValidatorId, ValidatorIdentity};

#[derive(Debug)]
pub(crate) struct Host<E: Addable> {
    tag: Tag,
    config: Config<E::Params>,
    /// One engine, or two [twins](adversary::TWINS).
    engines: Vec<E>,
    adversary: Option<Box<dyn Adversary<E>>>,
    /// `None` while the context has it.
    validator: Option<Box<PluginState>>,
    /// The tip that the engine knows. `None` until it has started.
    tip: Option<BlockId>,
    mailbox: Mailbox,
    timers: Timers<E::Timer>,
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

impl<E: Addable> Host<E> {
    pub(crate) fn restore(
        config: &Config<E::Params>,
        params: &Params,
        tree: &BlockTree,
        disk: &[(Key, Record)],
        adversaries: &[&str],
    ) -> Self {
        let has_twins = params.behaviour.name() == adversary::TWINS;
        let mut has_lost_records = disk.iter().any(|(key, _)| *key == Record::disk_loss_marker().0);
        let mut engines = Vec::with_capacity(1 + usize::from(has_twins));
        for twin in 0..=u8::from(has_twins) {
            let records = Self::records_of(twin, disk);
            has_lost_records |= records.is_none();
            engines.push(E::restore(
                config,
                &params_of(twin, params),
                tree,
                records.unwrap_or_default(),
            ));
        }
        let mut validator = validator_of(params);
        let is_retired = has_lost_records && validator.identity.is_some();
        if is_retired {
            validator.identity = None;
        }
        Self {
            tag: tag_of(params.chain.about().name),
            config: config.clone(),
            engines,
            adversary: adversary::of::<E>(params.behaviour, adversaries),
            validator: Some(validator),
            tip: None,
            mailbox: Mailbox::new(has_twins, is_retired),
            timers: Timers::new(),
            asked_at: None,
        }
    }

    /// The records of a twin. `None` if one of them cannot be decoded.
    fn records_of(twin: u8, disk: &[(Key, Record)]) -> Option<Vec<(Key, E::Record)>> {
        let mut records = Vec::new();
        for (key, record) in disk {
            if key.name.0[0] == twin
                && let Record::Other(bytes) = record
            {
                records.push((*key, wire::decode_value(bytes).ok()?));
            }
        }
        Some(records)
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
            if known_tip.is_none() {
                self.mailbox.forget_candidates();
            }
            self.tell_all(cx, || {
                if known_tip.is_none() { ChainEvent::Start } else { ChainEvent::Tip }
            });
        } else if E::CHOOSES_HEAD
            && let Some(change) = self.mailbox.next_candidate(cx)
        {
            self.tell_all(cx, || change.event());
        } else if let Some((from, message)) = self.mailbox.next_message() {
            match (message.decode(self.tag), cx.validator_at(from)) {
                (Ok(message), Some(sender)) => {
                    let twin = self.mailbox.twin_for(sender, cx);
                    self.tell(twin, ChainEvent::Message(from, message), cx);
                }
                (Ok(_), None) => {}
                (Err(reason), _) => cx.out.reject(from, reason),
            }
        } else if let Some(due) = self.timers.earliest().filter(|at| *at <= now) {
            // Twins whose timers are due together act on the same tip.
            for twin in 0..self.engines.len() as u8 {
                if let Some(timer) = self.timers.take(twin, due) {
                    self.tell(twin, ChainEvent::Timer(timer), cx);
                }
            }
        } else {
            return self.mailbox.release_next(cx);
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
            self.mailbox.hold_blocks(earlier_requests, delay, cx);
        }
        if E::CHOOSES_HEAD {
            mailbox::request_head(twin, cx);
        }
        self.carry_out(twin, delay, cx);
    }

    /// Turns the engine's outputs into effects, the records first.
    fn carry_out(&mut self, twin: u8, delay: Duration, cx: &mut Context<'_>) {
        if !cx.validator_mut().records.is_empty() {
            mailbox::persist_records(twin, cx);
        }
        let mut outputs = core::mem::take(&mut cx.validator_mut().outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Emit(event) => mailbox::emit(event, cx),
                Output::Send(to, message) => self.send(twin, to, unbox(message), delay, cx),
                Output::Timer(timer, deadline) => self.timers.set(twin, unbox(timer), deadline),
            }
        }
        // The list keeps its memory, unless an adversary has filled a new one meanwhile.
        let validator = cx.validator_mut();
        if validator.outputs.is_empty() {
            validator.outputs = outputs;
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
        let Some(adversary) = &mut self.adversary else {
            return self.mailbox.send(twin, to, PluginMessage::new(self.tag, message), cx);
        };
        for (peer, id) in self.mailbox.receivers(twin, to, cx) {
            for message in adversary.rewrite(id, message.clone(), cx) {
                let message = PluginMessage::new(self.tag, message);
                self.mailbox.hold_message(cx.now + delay, peer, message);
            }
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
        if E::CHOOSES_HEAD {
            // Any branch may win later, so only the engine can tell which blocks are too many.
            let tree = cx.tree();
            return tree.contains(&header.id())
                || tree.is_on_chain(&tree.last_final().id(), &header.parent)
                    && self.lend(cx, |host, cx| host.engines[0].is_worth_taking(header, cx));
        }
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
        self.lend(cx, |host, cx| match event {
            ChainEvent::StepDone if cx.is_settled() && !cx.is_halted() => {
                host.finish_step(cx);
                host.mailbox.set_deadline(host.timers.earliest(), cx);
            }
            other => host.mailbox.handle(other, cx),
        });
    }

    fn payee(&self, _: &SharedHeader) -> Option<ValidatorId> {
        self.validator.as_ref()?.leader
    }

    fn proposals(&self) -> Vec<&Block> {
        let validated = self.validator.iter().flat_map(|validator| &validator.validated);
        validated.map(|proposal| &proposal.block).chain(self.decided()).collect()
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        let mut state = self.engines[0].state(tip);
        if state.round.is_none() {
            state.leader = self.payee(tip);
        }
        if self.mailbox.is_retired { state.with_role(Role::Retired) } else { state }
    }

    fn status(&self) -> Option<String> {
        // A peer that only follows does not know why validators are stuck.
        let is_validator =
            self.validator.as_ref().is_some_and(|validator| validator.identity.is_some());
        self.engines[0].status().filter(|_| is_validator || !E::ABOUT.is_final())
    }
}

fn params_of(twin: u8, params: &Params) -> Params {
    Params { extra: params.extra ^ twin_bit(twin), ..params.clone() }
}

fn validator_of(params: &Params) -> Box<PluginState> {
    let identity = params.signer.as_ref().and_then(|secret| {
        let id = params.chain.validator(&secret.public())?;
        Some(ValidatorIdentity { id, secret: secret.clone() })
    });
    Box::new(PluginState { identity, ..PluginState::default() })
}

fn unbox<T: Any>(value: Box<dyn Any + Send + Sync>) -> T {
    *value
        .downcast()
        .unwrap_or_else(|_| panic!("the engine must use its own type here, `{}`", type_name::<T>()))
}
