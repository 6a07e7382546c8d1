//! [`Validator`]: what a protocol sees and can do.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::cell::OnceCell;

use synod_consensus::engine::{Context, Rng, Stakes, Time, ValidatorId, ValidatorSet};

use crate::message::MessageOf;
use crate::records::Record;
use crate::step::{Core, Step};
use crate::typed::Typed;
use crate::{Content, Ordering, Ref, Vertex};

/// A proposal and a vote.
const REPEATED_MAX: usize = 2;

/// What a protocol sees and can do. What it saves in a call is on disk before any message of that
/// call leaves.
pub struct Validator<'a, 'b, P: Ordering> {
    pub(crate) me: ValidatorId,
    pub(crate) core: &'a mut Core,
    pub(crate) typed: &'a mut Typed<P>,
    pub(crate) host: &'a mut Context<'b>,
    /// The latest time of a timely vertex, once it was needed in a call.
    pub(crate) time_max: OnceCell<Time>,
}

impl<'b, P: Ordering> Validator<'_, 'b, P> {
    /// This validator without the types of its protocol.
    pub(crate) fn step(&mut self) -> Step<'_, 'b> {
        Step { me: self.me, core: self.core, border: self.typed, host: self.host }
    }
}

/// The validators, messages, records and rounds.
impl<P: Ordering> Validator<'_, '_, P> {
    /// This validator.
    pub const fn me(&self) -> ValidatorId {
        self.me
    }

    /// The number of validators.
    pub fn count(&self) -> usize {
        self.core.validators
    }

    /// The number of validators that decide: 2f + 1 of 3f + 1, unless the protocol
    /// [states](Ordering::quorum) another.
    pub fn quorum(&self) -> usize {
        self.core.quorum
    }

    /// The least number of validators of which every quorum has one: f + 1 of 3f + 1.
    pub fn blocking(&self) -> usize {
        self.count() - self.quorum() + 1
    }

    /// The validators' stakes. They are equal unless the protocol
    /// [weighs them](Ordering::WEIGHS_STAKES), and then take the place of
    /// [`quorum`](Self::quorum) and [`blocking`](Self::blocking).
    pub const fn stakes(&self) -> &Stakes {
        &self.core.stakes
    }

    /// The fewest validators whose stakes make a quorum. Counting is quicker than weighing.
    pub const fn smallest_quorum(&self) -> usize {
        self.core.smallest_quorum
    }

    /// The validator whose turn has this number. The order follows the stakes, and the parameters
    /// `leader_rounds` and `leader_seed`.
    pub fn in_turn(&self, turn: u64) -> ValidatorId {
        self.core.leaders.in_turn(turn)
    }

    /// Each validator once, in the order of their next [turns](Self::in_turn) from this one on.
    pub fn leaders_from(&self, turn: u64) -> impl Iterator<Item = ValidatorId> {
        self.core.leaders.starting_at(turn)
    }

    /// For how many [turns](Self::in_turn) in a row a validator leads.
    pub const fn leader_rounds(&self) -> u64 {
        self.core.leaders.rounds
    }

    /// Whether a leader is worth waiting for: it is connected, or `wait_for_disconnected` is set.
    /// In a chain, a round whose leader is not times out at once.
    pub fn waits_for(&self, leader: ValidatorId) -> bool {
        self.core.policy.waits_for_disconnected || self.is_connected(leader)
    }

    /// The validators that messages go to, with this one.
    pub fn connected(&self) -> BTreeSet<ValidatorId> {
        let mut connected = self.host.connected();
        connected.insert(self.me);
        connected
    }

    /// Whether a validator is one of the [`connected`](Self::connected).
    pub fn is_connected(&self, validator: ValidatorId) -> bool {
        validator == self.me || self.host.is_connected(validator)
    }

    /// The protocol's parameters.
    pub const fn params(&self) -> &P::Params {
        &self.typed.config.params
    }

    /// This validator's random numbers.
    pub const fn rng(&mut self) -> &mut Rng {
        &mut self.core.rng
    }

    /// Sends a message to a validator, which may be this one. A message to another may be lost.
    pub fn send(&mut self, to: ValidatorId, message: P::Message) {
        if to == self.me {
            self.typed.own_messages.push_back(message);
        } else {
            self.transmit(Some(to), message);
        }
    }

    /// Sends a message to all validators, and to this one too.
    pub fn broadcast(&mut self, message: P::Message) {
        self.send(self.me, message.clone());
        self.transmit(None, message);
    }

    /// Saves a record under a number, in place of any earlier one. [`Ordering::restore`] gets the
    /// records in the order of their numbers.
    pub fn save(&mut self, number: u16, record: P::Record) {
        self.host.save(number.into(), &Record::<_, (), ()>::Protocol(&record));
        self.typed.saved = Some(record);
    }

    /// Counts an event for a node's metrics and the reports of simulations.
    pub fn count_event(&mut self, what: &'static str) {
        self.host.count(what);
    }

    /// Says which round this validator is in. A new round starts the timer again.
    pub fn set_round(&mut self, round: u64, leader: ValidatorId) {
        self.core.pacemaker.leader = Some(leader);
        if round != self.core.pacemaker.round() {
            self.core.pacemaker.enter(round, self.host);
            self.core.has_news = true;
        }
    }

    /// Says that this round of a chain cannot end without another validator than its leader, such
    /// as the one that collects the votes. See [`waits_for`](Self::waits_for).
    pub const fn depend_on(&mut self, validator: ValidatorId) {
        self.core.pacemaker.needed = Some(validator);
    }

    /// How often the round has timed out.
    pub const fn timeouts(&self) -> u32 {
        self.core.pacemaker.timeouts
    }

    /// Whether any validator waits for a commit. Propose only then, so that an idle network is
    /// silent. It stays the same during a call: a leader that commits the last transaction still
    /// tells others.
    pub const fn has_work(&self) -> bool {
        self.core.has_work
    }

    /// The papers assume that no message is lost. Where only a quorum is up, each loss would cost a
    /// round, so the last messages go again before the timeout.
    pub(crate) fn repeat(&mut self) {
        let sent = core::mem::take(&mut self.typed.sent);
        for (to, message) in sent.iter().cloned() {
            self.transmit(to, message);
        }
        let will_repeat = self.core.pacemaker.set_next_repeat(self.host);
        self.typed.sent = if will_repeat { sent } else { VecDeque::new() };
    }

    fn transmit(&mut self, to: Option<ValidatorId>, message: P::Message) {
        self.typed.sent.truncate(REPEATED_MAX - 1);
        self.typed.sent.push_front((to, message.clone()));
        Typed::<P>::transmit(to, MessageOf::<P>::Protocol(message), self.host);
    }
}

/// Vertices. Those that are ordered may be deleted at any time.
impl<P: Ordering> Validator<'_, '_, P> {
    /// A vertex, if it is available.
    pub fn vertex(&self, reference: Ref) -> Option<Vertex<P::Data>> {
        self.core.dag.find(&reference).map(|it| self.typed.vertex(it).clone())
    }

    /// The available vertices of a round, in the order of their authors.
    pub fn vertices_of(&self, round: u64) -> impl Iterator<Item = &Vertex<P::Data>> {
        self.core.dag.of_round(round).map(|it| self.typed.vertex(it))
    }

    /// The number of [these](Self::vertices_of).
    #[doc(hidden)]
    pub fn vertex_count(&self, round: u64) -> usize {
        self.core.dag.count_of(round)
    }

    /// The available vertices of a round and author. Only an equivocator has several.
    pub fn vertices_at(
        &self,
        round: u64,
        author: ValidatorId,
    ) -> impl Iterator<Item = &Vertex<P::Data>> {
        self.core.dag.at(round, author).map(|it| self.typed.vertex(it))
    }

    /// The highest round of an available vertex.
    pub fn highest_round(&self) -> u64 {
        self.core.dag.highest_round()
    }

    /// An available vertex and its ancestors, as far as they are not ordered, the oldest first.
    pub fn history(&self, last: Ref) -> Vec<&Vertex<P::Data>> {
        self.core.dag.history(&[last]).into_iter().map(|it| self.typed.vertex(it)).collect()
    }

    /// The parents for a vertex of a DAG: each author's latest eligible vertex before this round,
    /// unless that is ordered.
    pub fn latest_before(
        &self,
        round: u64,
        is_eligible: impl Fn(&Vertex<P::Data>) -> bool,
    ) -> Vec<Ref> {
        let mut authors = ValidatorSet::default();
        let earlier = self.core.dag.before(round).rev().map(|it| self.typed.vertex(it));
        let open = earlier.filter(|it| !self.is_ordered(it.reference()) && is_eligible(it));
        open.filter(|it| authors.insert(it.author)).map(Vertex::reference).collect()
    }

    /// Whether a vertex is not from the future. Vote for no other, because a committed vertex gives
    /// its blocks their time.
    pub fn is_timely(&self, vertex: &Vertex<P::Data>) -> bool {
        vertex.time <= *self.time_max.get_or_init(|| self.host.proposal_time_max())
    }

    /// The last committed vertex. It leaps ahead when this validator gets blocks that it has
    /// missed. After a restart it is that of the last certified block.
    pub const fn last_committed(&self) -> Ref {
        self.core.dag.decided().leader
    }

    /// Whether a vertex is ordered, or so old that it never will be.
    pub fn is_ordered(&self, vertex: Ref) -> bool {
        self.core.dag.decided().covers(&vertex)
    }

    /// Whether a vertex on these parents would have any transactions, or pass the turn on to a
    /// validator that has some.
    pub fn has_payments_after(&self, parents: &[Ref]) -> bool {
        self.core.has_payments_for_a_proposal() || !self.core.batches_after(parents).is_empty()
    }

    /// Makes, signs and stores a vertex with the batches that its history lacks. Send it in a
    /// message of the protocol.
    ///
    /// # Panics
    ///
    /// If a parent is not [available](Self::obtain), or not of an earlier round.
    pub fn propose(&mut self, round: u64, mut parents: Vec<Ref>, data: P::Data) -> Vertex<P::Data> {
        let batches = self.step().prepare_proposal(round, &mut parents);
        let time = self.host.proposal_time();
        let content = Content { round, author: self.me, parents, data, batches, time };
        let vertex = Vertex::sign(content, self.host);
        if self.core.dag.lacks(&vertex.reference()) {
            self.step().store(vertex.to_shared());
        }
        vertex
    }

    /// Commits a vertex with its history. Has no effect if it is ordered. If it is not available,
    /// it is only fetched, so call this again.
    ///
    /// In a chain, it is a safety violation to commit two vertices of which neither extends the
    /// other.
    pub fn commit(&mut self, leader: Ref) {
        if self.is_ordered(leader) {
            return self.step().check_old_commit(leader);
        }
        if self.obtain(leader) {
            self.step().commit(leader);
        }
    }
}
