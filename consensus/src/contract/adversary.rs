//! [`Adversary`]: an engine's own way to misbehave.

use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use super::{Context, Engine, EventOf};
use crate::validators::ValidatorId;

/// A validator that misbehaves. It wraps an honest engine, and signs with its own key only.
pub trait Adversary<E: Engine>: Debug + Send + Sync {
    /// Handles an event in the engine's place.
    fn on_event(&mut self, engine: &mut E, event: EventOf<'_, E>, cx: &mut Context<'_>) {
        engine.on_event(event, cx);
    }

    /// The messages that `to` gets instead of `message`.
    fn rewrite(
        &mut self,
        _to: ValidatorId,
        message: E::Message,
        _: &mut Context<'_>,
    ) -> Vec<E::Message> {
        Vec::from([message])
    }

    /// How long messages wait before they leave, and blocks before they are added unless they are
    /// final.
    fn delay(&mut self, _: &Context<'_>) -> Duration {
        Duration::ZERO
    }

    /// The share of the honest blocks that become stale in theory, if this many validators are this
    /// adversary and nothing else fails. `None` without a formula.
    fn honest_stale_rate(&self, _: &E::Rule, _faulty: usize) -> Option<f64> {
        None
    }
}
