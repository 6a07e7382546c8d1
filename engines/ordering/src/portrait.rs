//! [`Portrait`]: what the live page shows of a validator.

use alloc::vec::Vec;
use core::fmt::Display;

use synod_consensus::engine::{Description, Mark, Stakes, ValidatorId};

use crate::step::Core;
use crate::typed::Typed;
use crate::{Ordering, Ref, Shape, Statement, Tally, Vertex};

/// Takes what a protocol [tells](Ordering::describe) about itself, and lets it read its vertices.
/// The vertices and the commits are in it without the protocol's help.
pub struct Portrait<'a, P: Ordering> {
    core: &'a Core,
    typed: &'a Typed<P>,
    description: &'a mut Description,
    explained: Vec<Ref>,
}

/// What a protocol can read.
impl<'a, P: Ordering> Portrait<'a, P> {
    /// The protocol's parameters.
    pub const fn params(&self) -> &'a P::Params {
        &self.typed.config.params
    }

    /// See [`Validator::count`](crate::Validator::count).
    pub fn count(&self) -> usize {
        self.core.validators
    }

    /// See [`Validator::quorum`](crate::Validator::quorum).
    pub fn quorum(&self) -> usize {
        self.core.quorum
    }

    /// See [`Validator::blocking`](crate::Validator::blocking).
    pub fn blocking(&self) -> usize {
        self.count() - self.quorum() + 1
    }

    /// See [`Validator::stakes`](crate::Validator::stakes).
    pub const fn stakes(&self) -> &'a Stakes {
        &self.core.stakes
    }

    /// See [`Validator::in_turn`](crate::Validator::in_turn).
    pub fn in_turn(&self, turn: u64) -> ValidatorId {
        self.core.leaders.in_turn(turn)
    }

    /// See [`Validator::leaders_from`](crate::Validator::leaders_from).
    pub fn leaders_from(&self, turn: u64) -> impl Iterator<Item = ValidatorId> {
        self.core.leaders.starting_at(turn)
    }

    /// The available vertices, the oldest first.
    pub fn vertices(&self) -> impl Iterator<Item = &'a Vertex<P::Data>> + use<'a, P> {
        let typed = self.typed;
        self.core.dag.before(u64::MAX).map(move |it| typed.vertex(it))
    }

    /// The available vertices of the next round that point to a vertex.
    pub fn children(&self, parent: Ref) -> impl Iterator<Item = &'a Vertex<P::Data>> + use<'a, P> {
        let typed = self.typed;
        let next = self.core.dag.of_round(parent.round + 1).map(move |it| typed.vertex(it));
        next.filter(move |child| child.parent_at(parent.round, parent.author) == Some(parent))
    }

    /// The last committed vertices that are still available, the oldest first.
    pub fn committed(&self) -> Vec<Ref> {
        let recent = self.core.recent_commits.iter().copied();
        recent.filter(|vertex| self.core.dag.get(vertex).is_some()).collect()
    }
}

/// What a protocol can tell.
impl<P: Ordering> Portrait<'_, P> {
    /// Adds a variable.
    pub fn value(&mut self, name: &str, value: impl Display) {
        self.description.value(name, value);
    }

    /// Adds the record that the protocol has [saved](crate::Validator::save) last, as a variable.
    pub fn saved(&mut self) {
        if let Some(record) = &self.typed.saved {
            self.description.value("saved", format_args!("{record:?}"));
        }
    }

    /// Shows these validators against a quorum. `name` is in the plural: `timeouts of round 3`.
    pub fn voters(&mut self, name: impl Display, voters: impl IntoIterator<Item = ValidatorId>) {
        let voters = Vec::from_iter(voters);
        let needed = self.stakes().votes_needed(&voters);
        self.description.tally(name, voters, needed);
    }

    /// Shows the votes for a statement against a quorum.
    pub fn tally<S: Statement>(&mut self, name: impl Display, tally: &Tally<S>, statement: S) {
        self.voters(name, tally.voters(statement));
    }

    /// Shows the votes for the latest vertex that has any, unless that is committed.
    pub fn latest_votes(&mut self, tally: &Tally) {
        if let Some(vertex) = tally.last().filter(|it| !self.core.dag.decided().covers(it)) {
            self.tally(format_args!("votes for round {}", vertex.round), tally, vertex);
        }
    }

    /// Labels a vertex, for example as `certified`.
    pub fn mark(&mut self, vertex: Ref, label: &str) {
        self.description.mark(vertex.id, label);
    }

    /// Shows that the validator is locked on the vertex of this round.
    pub fn lock(&mut self, round: u64) {
        self.value("lock", format_args!("round {round}"));
        if let Some(vertex) = self.vertices().find(|vertex| vertex.round == round) {
            self.mark(vertex.reference(), Mark::LOCKED);
        }
    }

    /// Says why one of the [`committed`](Self::committed) vertices is so, in a clause that can
    /// follow "because". The page points out the `witnesses`.
    pub fn explain(
        &mut self,
        vertex: Ref,
        reason: impl Display,
        witnesses: impl IntoIterator<Item = Ref>,
    ) {
        let witnesses = witnesses.into_iter().map(|witness| witness.id);
        self.description.mark(vertex.id, Mark::COMMITTED).because(reason, witnesses);
        self.explained.push(vertex);
    }
}

pub(crate) fn describe<P: Ordering>(
    protocol: &P,
    core: &Core,
    typed: &Typed<P>,
    description: &mut Description,
) {
    if core.pacemaker.leader.is_none() {
        return; // It only follows the chain.
    }
    describe_round_and_vertices(core, description);
    let mut portrait = Portrait { core, typed, description, explained: Vec::new() };
    protocol.describe(&mut portrait);
    mark_commits(core, &portrait.explained, portrait.description);
}

fn describe_round_and_vertices(core: &Core, description: &mut Description) {
    if core.pacemaker.timeouts > 0 {
        description.remark(format_args!("timed out in round {}", core.pacemaker.round()));
    }
    for vertex in core.dag.before(u64::MAX).map(|it| core.dag.vertex(it)) {
        let Ref { round, author, id } = vertex.reference();
        description.vertex(id, round, author, vertex.parents().iter().map(|parent| parent.id));
    }
}

/// Marks the last commits that the protocol has not `explained`.
fn mark_commits(core: &Core, explained: &[Ref], description: &mut Description) {
    let last = core.dag.decided().leader;
    for vertex in core.recent_commits.iter().filter(|it| !explained.contains(it)) {
        let mark = description.mark(vertex.id, Mark::COMMITTED);
        if core.policy.shape == Shape::Chain && vertex.round < last.round {
            mark.because("a later committed vertex builds on it", [last.id]);
        }
    }
}
