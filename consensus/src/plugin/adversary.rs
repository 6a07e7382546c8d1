//! Validators of plugin engines that misbehave, and those that need no knowledge of the engine.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use super::Addable;
use crate::behaviour::Behaviour;
use crate::contract::{Adversary, Context, Engine, EventOf};
use crate::validators::ValidatorId;

/// Runs the engine twice with one key. Each twin hears and reaches half of the validators, so that
/// the pair equivocates. The [host](super::host) does that for real nodes, whose transport cannot
/// tell two peers with one key apart. A scenario runs two whole peers instead.
pub(crate) const TWINS: &str = "twins";
/// The adversaries that are not Byzantine.
pub(crate) const BENIGN: [&str; 3] = ["replayer", "silent", "slow"];

/// The names of the adversaries that every engine has, followed by an engine's `own`.
pub(crate) fn names(own: Vec<&'static str>) -> Vec<&'static str> {
    BENIGN.into_iter().chain([TWINS]).chain(own).collect()
}

/// The adversary of a validator, if it has one. `names` are the engine's [`names`].
///
/// An unknown name gives `Harmless`. Tests use that as their baseline, because merely wrapping a
/// validator changes the order of its messages.
pub(crate) fn of<E: Addable>(
    behaviour: Behaviour,
    names: &[&str],
) -> Option<Box<dyn Adversary<E>>> {
    let stock: [Box<dyn Adversary<E>>; 4] = [
        Box::new(Replayer { sent: Vec::new() }),
        Box::new(Silent),
        Box::new(Slow),
        Box::new(Harmless),
    ];
    let all = stock.into_iter().chain(E::adversaries().into_iter().map(|(_, it)| it));
    match names.iter().zip(all).find(|(name, _)| **name == behaviour.name()) {
        Some((_, adversary)) => Some(adversary),
        None if matches!(behaviour, Behaviour::Other(_)) => Some(Box::new(Harmless)),
        None => None,
    }
}

/// Follows each message with an old one to the same receiver. To send it to another would be a
/// Byzantine fault.
#[derive(Debug)]
struct Replayer<M> {
    /// The last messages to each validator, by its index.
    sent: Vec<VecDeque<M>>,
}

/// How many messages ago the old one was sent: some rounds.
const REPLAY_DISTANCE: usize = 11;

impl<E: Addable> Adversary<E> for Replayer<E::Message> {
    fn rewrite(
        &mut self,
        to: ValidatorId,
        message: E::Message,
        _: &mut Context<'_>,
    ) -> Vec<E::Message> {
        let index = usize::from(to.0);
        while self.sent.len() <= index {
            self.sent.push(VecDeque::new());
        }
        let sent = &mut self.sent[index];
        sent.push_back(message.clone());
        let old =
            if sent.len() > REPLAY_DISTANCE { sent.pop_front() } else { sent.front().cloned() };
        Vec::from([message, old.expect("a message has just been added")])
    }
}

/// Follows the chain, but neither votes nor makes blocks.
#[derive(Debug)]
struct Silent;

impl<E: Engine> Adversary<E> for Silent {
    fn on_event(&mut self, engine: &mut E, event: EventOf<'_, E>, cx: &mut Context<'_>) {
        // Only such an engine can move the tip, so it runs as on a node that has no key.
        if E::CHOOSES_HEAD {
            let identity = cx.validator_mut().identity.take();
            engine.on_event(event, cx);
            cx.validator_mut().identity = identity;
        }
    }
}

/// Is late by two fifths of the block time.
#[derive(Debug)]
struct Slow;

impl<E: Engine> Adversary<E> for Slow {
    fn delay(&mut self, cx: &Context<'_>) -> Duration {
        cx.chain().block_time() * 2 / 5
    }
}

/// Changes nothing. Each twin is such an adversary.
#[derive(Debug)]
struct Harmless;

impl<E: Engine> Adversary<E> for Harmless {}
