//! When batches leave, when they may be proposed, and when a DAG's header may leave.
//!
//! `acknowledged` and the headers follow the code of Narwhal (Danezis et al. 2022, section 4).
//! Votes never wait for a batch, and no batch waits for a vote.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_consensus::engine::{Reject, ValidatorId};

use crate::adapter::Timer;
use crate::availability::{Item, Urgency};
use crate::batches::{BatchId, Origin};
use crate::message::Message;
use crate::settings::Dissemination;
use crate::step::Step;
use crate::{Ordering, Ref, Shape, Validator};

/// The most batches that one message calls available, and that are remembered for its sender until
/// they arrive.
const ANNOUNCED_MAX: usize = 256;
/// For this many ticks, a validator remembers what another has announced.
const MEMORY_TICKS: u32 = 6;
/// A validator that still waits for its turn says so again after this many ticks.
const READY_TICKS: u32 = 4;
/// With `in-proposal`, a validator that could not propose in this many of its turns sends its
/// transactions anyway.
const MISSED_TURNS_MAX: u64 = 4;

#[derive(Debug, Default)]
pub(crate) struct Spreading {
    /// Whether the last batch has left less than a delay ago.
    is_batch_delayed: bool,
    /// The same for the last header.
    is_header_delayed: bool,
    /// The own batches that have become proposable since the last proposal.
    fresh_batches: usize,
    /// The batches that were called available before they arrived.
    announced: BTreeMap<BatchId, Note<ValidatorId>>,
    /// The validators that wait for their turn, each with the round of its last proposal.
    ready: BTreeMap<ValidatorId, Note<u64>>,
    last_proposed_round: u64,
    /// How many ticks ago this validator has said that it waits for its turn.
    ready_ticks: Option<u32>,
    /// The last committed round at the first tick of that wait.
    waiting_since: Option<u64>,
}

/// What another validator has said, and how many ticks ago.
#[derive(Debug)]
struct Note<T> {
    value: T,
    ticks: u32,
}

impl Spreading {
    /// Whether another validator has transactions for its next proposal.
    pub(crate) fn is_turn_awaited(&self) -> bool {
        !self.ready.is_empty()
    }

    pub(crate) fn on_stored(&mut self, vertex: Ref) {
        if self.ready.get(&vertex.author).is_some_and(|last| last.value < vertex.round) {
            self.ready.remove(&vertex.author);
        }
    }

    pub(crate) const fn on_batch_timer(&mut self) {
        self.is_batch_delayed = false;
    }

    pub(crate) const fn on_header_timer(&mut self) {
        self.is_header_delayed = false;
    }
}

impl<T> Note<T> {
    const fn new(value: T) -> Self {
        Self { value, ticks: 0 }
    }

    /// Counts a tick, and returns whether the note still holds.
    const fn outlasts_tick(&mut self) -> bool {
        self.ticks += 1;
        self.ticks < MEMORY_TICKS
    }
}

impl<P: Ordering> Validator<'_, '_, P> {
    /// Whether the next header of a DAG may leave, because it has `header_batches` new batches,
    /// `header_delay_ms` is over, or the validator is overloaded. See [`Ordering::IS_PACED`].
    pub const fn may_propose(&self) -> bool {
        let spreading = &self.core.spreading;
        !spreading.is_header_delayed
            || spreading.fresh_batches >= self.core.policy.header_batches
            // No batch leaves before the order goes on, so the header must not wait for one.
            || self.core.maker.is_too_far_ahead()
    }
}

impl Step<'_, '_> {
    pub(crate) fn send_due_batches(&mut self) {
        if !self.core.maker.is_ready() {
            return;
        }
        if self.core.policy.dissemination == Dissemination::InProposal {
            return self.ask_for_turn();
        }
        // In an idle network, a delay would only add to the latency.
        let is_idle = self.core.batches.is_idle() && !self.core.dag.has_unordered_batches();
        let is_due = is_idle || !self.core.spreading.is_batch_delayed;
        while (is_due || self.core.maker.is_full()) && self.send_batch() {}
    }

    /// Sends the batches that leave with a proposal of this round, and starts the header's delay.
    pub(crate) fn before_proposal(&mut self, round: u64) {
        for _ in 0..self.core.policy.batches_on_proposal {
            if !self.send_batch() {
                break;
            }
        }
        let spreading = &mut self.core.spreading;
        spreading.fresh_batches = 0;
        spreading.last_proposed_round = round;
        spreading.ready_ticks = None;
        spreading.waiting_since = None;
        if !self.core.policy.header_delay.is_zero() {
            spreading.is_header_delayed = true;
            self.host.set_timer(Timer::Header, self.host.now + self.core.policy.header_delay);
        }
    }

    /// Acknowledges a batch that has arrived, and returns whether this validator may propose it.
    pub(crate) fn accept_batch(&mut self, from: ValidatorId, id: BatchId, is_wanted: bool) -> bool {
        let needs_quorum = self.core.policy.dissemination == Dissemination::Acknowledged;
        if needs_quorum {
            self.send(from, Message::BatchAcknowledgement(id));
        }
        let is_announced = self.core.spreading.announced.remove(&id).is_some();
        is_announced || self.core.policy.shape == Shape::Chain && (is_wanted || !needs_quorum)
    }

    pub(crate) fn on_acknowledgement(&mut self, from: ValidatorId, id: BatchId) {
        let holders = self.core.batches.acknowledge(id, from);
        if holders.is_some_and(|holders| self.core.stakes.is_quorum(holders.iter())) {
            self.release_batch(id);
        }
    }

    pub(crate) fn on_available(
        &mut self,
        from: ValidatorId,
        ids: &[BatchId],
    ) -> Result<(), Reject> {
        if ids.len() > ANNOUNCED_MAX {
            return Err(Reject::TooMany);
        }
        for &id in ids {
            if self.core.batches.get(&id).is_none() {
                self.await_batch(from, id);
            } else if self.core.batches.open_up(id) {
                self.core.pacemaker.on_fruit();
                self.core.has_news = true;
            }
        }
        Ok(())
    }

    pub(crate) fn on_ready(&mut self, from: ValidatorId, last_round: u64) -> Result<(), Reject> {
        if self.core.rounds_until_turn() == 0 {
            return Err(Reject::Unsolicited);
        }
        if self.core.spreading.ready.insert(from, Note::new(last_round)).is_none() {
            self.core.pacemaker.on_fruit();
            self.core.has_news = true;
        }
        Ok(())
    }

    /// Helps the transactions that have waited for long. `has_committed` tells whether others get
    /// on meanwhile, or a timeout stalls all alike.
    pub(crate) fn spread_overdue(&mut self, has_committed: bool) {
        let spreading = &mut self.core.spreading;
        spreading.announced.retain(|_, note| note.outlasts_tick());
        spreading.ready.retain(|_, note| note.outlasts_tick());
        let ticks = spreading.ready_ticks.map(|ticks| ticks + 1);
        spreading.ready_ticks = ticks.filter(|ticks| *ticks < READY_TICKS);
        // Acknowledgements may be lost. Voters hold each batch anyway.
        for id in self.core.batches.overdue_unacknowledged() {
            self.release_batch(id);
        }
        if self.core.policy.dissemination == Dissemination::InProposal {
            self.send_if_passed_over();
        }
        // The others may refuse this validator's vertices, for example for its clock.
        if self.core.policy.shape == Shape::Dag && has_committed {
            let overdue = Vec::from_iter(self.core.batches.own_overdue().take(ANNOUNCED_MAX));
            if !overdue.is_empty() {
                self.broadcast(Message::BatchAvailable(overdue));
            }
        }
    }

    /// Remembers that a batch may be proposed once it is here.
    fn await_batch(&mut self, from: ValidatorId, id: BatchId) {
        let announced = &mut self.core.spreading.announced;
        if announced.values().filter(|it| it.value == from).count() < ANNOUNCED_MAX {
            announced.insert(id, Note::new(from));
        }
        // In a DAG the batch is overdue, and perhaps no vertex will make this validator fetch it.
        if self.core.policy.shape == Shape::Dag {
            self.want(Item::Batch(id), from, Urgency::Patient);
        }
    }

    /// Returns whether there was a batch to send.
    fn send_batch(&mut self) -> bool {
        let Some(batch) = self.core.maker.next_batch(self.host) else { return false };
        let id = batch.id;
        let policy = self.core.policy;
        let needs_quorum = policy.dissemination == Dissemination::Acknowledged;
        self.core.batches.insert(batch.clone(), Origin::Own, !needs_quorum);
        self.broadcast(Message::Batch(batch));
        if policy.dissemination != Dissemination::InProposal && !policy.batch_delay.is_zero() {
            self.core.spreading.is_batch_delayed = true;
            self.host.set_timer(Timer::Batch, self.host.now + policy.batch_delay);
        }
        if needs_quorum {
            self.on_acknowledgement(self.me, id);
        } else {
            self.on_proposable();
        }
        true
    }

    /// Lets an own batch be proposed, which in a chain the next leader does.
    fn release_batch(&mut self, id: BatchId) {
        self.core.batches.open_up(id);
        self.on_proposable();
        if self.core.policy.shape == Shape::Chain {
            self.broadcast(Message::BatchAvailable(Vec::from([id])));
        }
    }

    const fn on_proposable(&mut self) {
        self.core.spreading.fresh_batches += 1;
        self.core.pacemaker.on_fruit();
        self.core.has_news = true;
    }

    /// In a chain, the others must go on until this validator leads.
    fn ask_for_turn(&mut self) {
        let spreading = &mut self.core.spreading;
        if self.core.policy.shape == Shape::Chain && spreading.ready_ticks.is_none() {
            spreading.ready_ticks = Some(0);
            self.broadcast(Message::TurnRequest(self.core.spreading.last_proposed_round));
            self.core.pacemaker.on_fruit();
        }
    }

    fn send_if_passed_over(&mut self) {
        let committed = self.core.dag.decided().leader.round;
        let patience = MISSED_TURNS_MAX * self.core.rounds_until_turn().max(1);
        let since = &mut self.core.spreading.waiting_since;
        if !self.core.maker.is_ready() {
            *since = None;
        } else if committed > *since.get_or_insert(committed) + patience {
            while self.send_batch() {}
        }
    }
}
