//! The part of a [host](super) that needs none of its engine's types, and so is compiled once: what
//! waits for the engine, and the effects that its outputs become.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::Block;
use synod_machine::{PeerId, Reject, Time};

use crate::contract::{ChainEvent, Context, Request};
use crate::interface::{EngineEvent, Event, GossipItem, Timer};
use crate::message::{Message, PluginMessage};
use crate::record::Record;
use crate::store::CandidateChange;
use crate::validators::ValidatorId;

#[derive(Debug, Default)]
pub(super) struct Mailbox {
    has_twins: bool,
    pub(super) is_retired: bool,
    /// Messages that wait for the engine.
    inbox: VecDeque<(PeerId, PluginMessage)>,
    /// Their total length.
    inbox_bytes: usize,
    /// What an engine that chooses the head has yet to hear: at most two changes for each block.
    candidates: VecDeque<CandidateChange>,
    /// What an adversary holds back, and until when.
    late: VecDeque<(Time, Late)>,
    /// The deadline of the replica's timer, which stands for these and for the engine's timers.
    deadline: Option<Time>,
}

#[derive(Debug)]
enum Late {
    Block(Block),
    Message(PeerId, PluginMessage),
}

/// Further messages displace the oldest ones. Some rounds of 255 validators fit, with a few full
/// blocks.
const INBOX_BYTES_MAX: usize = 32 << 20;
/// What a waiting message takes besides its encoding.
const MESSAGE_OVERHEAD_BYTES: usize = 128;

impl Mailbox {
    pub(super) fn new(has_twins: bool, is_retired: bool) -> Self {
        Self { has_twins, is_retired, ..Self::default() }
    }

    /// Handles an event that does not reach the engine, or not yet.
    pub(super) fn handle(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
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
            ChainEvent::Invalid(id) => self.candidates.push_back(CandidateChange::Invalid(id)),
            ChainEvent::Message(from, Message::Other(message)) => self.keep(from, message, cx),
            ChainEvent::Message(from, Message::Request(tx)) => cx.add_payment(from, tx),
            ChainEvent::Message(from, message) => cx.refuse(from, &message),
            ChainEvent::Start if self.is_retired => cx.out.emit(Event::Other(EngineEvent::Retired)),
            ChainEvent::Stored(id) => self.candidates.push_back(CandidateChange::Stored(id)),
            ChainEvent::Timer(Timer::Other) => self.deadline = None,
            _ => {}
        }
    }

    #[inline]
    pub(super) fn next_message(&mut self) -> Option<(PeerId, PluginMessage)> {
        let (from, message) = self.inbox.pop_front()?;
        self.inbox_bytes -= message.len() + MESSAGE_OVERHEAD_BYTES;
        Some((from, message))
    }

    /// The next change, without the blocks that are no candidates by now.
    pub(super) fn next_candidate(&mut self, cx: &Context<'_>) -> Option<CandidateChange> {
        core::iter::from_fn(|| self.candidates.pop_front()).find(|change| match change {
            CandidateChange::Invalid(_) => true,
            CandidateChange::Stored(id) => cx.tree().is_candidate(id),
        })
    }

    /// An engine that starts reads the candidates from the tree.
    pub(super) fn forget_candidates(&mut self) {
        self.candidates.clear();
    }

    /// The twin that hears and reaches a validator. The halves swap with each height.
    #[inline]
    pub(super) fn twin_for(&self, validator: ValidatorId, cx: &Context<'_>) -> u8 {
        u8::from(self.has_twins && (u64::from(validator.0) + cx.tip().height().0) % 2 == 1)
    }

    /// The validators that get a twin's message to one of them, or to all.
    pub(super) fn receivers(
        &self,
        twin: u8,
        to: Option<ValidatorId>,
        cx: &Context<'_>,
    ) -> Vec<(PeerId, ValidatorId)> {
        let is_receiver = |id| to.is_none_or(|to| to == id) && self.twin_for(id, cx) == twin;
        let all = cx.validators.iter().map(|(peer, id)| (*peer, *id));
        all.filter(|(_, id)| is_receiver(*id)).collect()
    }

    pub(super) fn send(
        &self,
        twin: u8,
        to: Option<ValidatorId>,
        message: PluginMessage,
        cx: &mut Context<'_>,
    ) {
        let peers = self.receivers(twin, to, cx).into_iter().map(|(peer, _)| peer).collect();
        cx.out.broadcast(peers, Message::Other(message));
    }

    pub(super) fn hold_message(&mut self, until: Time, to: PeerId, message: PluginMessage) {
        self.late.push_back((until, Late::Message(to, message)));
    }

    /// Holds back the blocks among the requests from the index `first` on.
    pub(super) fn hold_blocks(&mut self, first: usize, delay: Duration, cx: &mut Context<'_>) {
        for request in cx.requests.split_off(first) {
            match request {
                Request::AddBlock(block) => {
                    self.late.push_back((cx.now + delay, Late::Block(block)))
                }
                other => cx.requests.push(other),
            }
        }
    }

    /// Releases the first block or message that is held back, and returns whether one was due.
    pub(super) fn release_next(&mut self, cx: &mut Context<'_>) -> bool {
        if self.late.front().is_none_or(|(at, _)| *at > cx.now) {
            return false;
        }
        match self.late.pop_front().expect("it is the first").1 {
            Late::Block(block) => cx.add_block(block),
            Late::Message(to, message) => cx.out.send(to, Message::Other(message)),
        }
        true
    }

    /// Sets the replica's timer. `timer` is the earliest deadline of the engine.
    pub(super) fn set_deadline(&mut self, timer: Option<Time>, cx: &mut Context<'_>) {
        let late = self.late.front().map(|(at, _)| *at);
        let earliest = timer.into_iter().chain(late).min();
        // A timer that fires too early costs less than one that is moved in every step.
        if let Some(at) = earliest.filter(|at| self.deadline.is_none_or(|set| *at < set)) {
            self.deadline = Some(at);
            cx.out.set(Timer::Other, at);
        }
    }

    /// Keeps a message for the engine. Only validators talk to it.
    fn keep(&mut self, from: PeerId, message: PluginMessage, cx: &Context<'_>) {
        if cx.validator_at(from).is_some() && !cx.is_halted() {
            self.inbox_bytes += message.len() + MESSAGE_OVERHEAD_BYTES;
            self.inbox.push_back((from, message));
        }
        while self.inbox_bytes > INBOX_BYTES_MAX {
            self.next_message();
        }
    }
}

/// Stores and deletes the records that a twin has saved and forgotten.
pub(super) fn persist_records(twin: u8, cx: &mut Context<'_>) {
    let mut records = core::mem::take(&mut cx.validator_mut().records);
    for (number, bytes) in records.drain(..) {
        let key = Record::other_key(twin, number);
        match bytes {
            Some(bytes) => cx.out.persist(key, Record::Other(bytes)),
            None => cx.out.forget(key),
        }
    }
    // The list keeps its memory.
    cx.validator_mut().records = records;
}

/// Asks the replica for the head that a twin has preferred. Twins share one tip, and would move it
/// back and forth without end, so the first one decides.
pub(super) fn request_head(twin: u8, cx: &mut Context<'_>) {
    if let Some(head) = cx.validator_mut().head.take()
        && twin == 0
        && head != cx.tip().id()
        && cx.tree().is_candidate(&head)
    {
        cx.requests.push(Request::Prefer(head));
    }
}

pub(super) fn emit(event: EngineEvent, cx: &mut Context<'_>) {
    cx.out.emit(Event::Other(event));
}

/// The bit by which the second twin's [`Context::extra`] differs, and with it each of its blocks.
pub(super) const fn twin_bit(twin: u8) -> u64 {
    (twin as u64) << 63
}
