//! What a protocol in another process needs of a [`Validator`], because it cannot call one.

use synod_consensus::engine::{Context, ValidatorId};

use crate::{Ordering, Validator, Vertex};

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

    /// One cycle of leaders. Each leads for [`leader_rounds`](Self::leader_rounds).
    pub fn leader_cycle(&self) -> &[ValidatorId] {
        &self.core.leaders.cycle
    }
}
