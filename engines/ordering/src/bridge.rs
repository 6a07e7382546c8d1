//! What a protocol in another process needs of a [`Validator`], because it cannot call one.

use alloc::vec::Vec;

use synod_consensus::engine::{Context, Lie, ValidatorId};

use crate::{Content, Ordering, Ref, Validator, Vertex};

/// These methods are for synod's own crates, and may change.
#[doc(hidden)]
impl<'b, P: Ordering> Validator<'_, 'b, P> {
    /// The replica's context, which signs and verifies.
    pub const fn context(&mut self) -> &mut Context<'b> {
        &mut *self.host
    }

    /// The available vertices, the oldest first.
    pub fn available(&self) -> impl Iterator<Item = &Vertex<P::Data>> {
        self.core.dag.before(u64::MAX).map(|it| self.typed.vertex(it))
    }

    /// The round up to which an author's vertices [are ordered](Self::is_ordered).
    pub fn ordered_round(&self, author: ValidatorId) -> u64 {
        self.core.dag.decided().round_of(author.0.into())
    }

    /// The round up to which an author's vertices are deleted, and no longer needed.
    pub fn deleted_round(&self, author: ValidatorId) -> u64 {
        self.core.dag.certified().round_of(author.0.into())
    }

    /// Whether this validator now acts as one of the protocol's own adversaries.
    pub const fn has_mischief(&self) -> bool {
        self.core.has_mischief
    }

    /// The lies of all validators in this simulation.
    pub fn lies(&self) -> &'b [Lie] {
        self.host.chain().lies()
    }

    /// Signs a second vertex with the transactions of `like`. It is neither checked nor stored.
    pub fn equivocate(
        &mut self,
        like: &Vertex<P::Data>,
        round: u64,
        parents: Vec<Ref>,
        data: P::Data,
    ) -> Vertex<P::Data> {
        let batches = like.batches.clone();
        let content = Content { round, author: self.me, parents, data, batches, time: like.time };
        Vertex::sign(content, self.host)
    }

    /// One cycle of leaders. Each leads for [`leader_rounds`](Self::leader_rounds).
    pub fn leader_cycle(&self) -> &[ValidatorId] {
        &self.core.leaders.cycle
    }
}
