//! What a replica does for every engine with validators.
//!
//! - [`links`] knows which validators it reaches, and [`relay`] carries votes to those that are no
//!   neighbours.
//! - [`forwarding`] brings transactions to the leader, and sends them again if they wait too long.
//! - [`feed`] brings decided blocks to the peers that do not vote.

pub(crate) mod feed;
pub(crate) mod forwarding;
pub(crate) mod links;
pub(crate) mod relay;
#[cfg(test)]
mod tests;

use synod_machine::Time;

use self::feed::Feed;
use self::forwarding::Forwarding;
use self::links::Links;
use self::relay::Relay;
use crate::behaviour::Behaviour;
use crate::chain::Params;
use crate::description::EngineState;
use crate::interface::{Effects, Timer};

#[derive(Debug)]
pub(crate) struct Committee {
    pub(crate) links: Links,
    pub(crate) relay: Relay,
    /// `None` if the engine has no leader.
    pub(crate) forwarding: Option<Forwarding>,
    /// `None` if blocks are gossiped.
    pub(crate) feed: Option<Feed>,
    /// The engine's state at the end of the last step.
    pub(crate) state: EngineState,
    /// The deadline of [`Timer::Refresh`], which stands for those of all parts.
    timer: Option<Time>,
}

impl Committee {
    /// `None` if the chain has no validators.
    pub(crate) fn new(params: &Params) -> Option<Self> {
        let chain = &params.chain;
        let me = params.signer.as_ref().and_then(|signer| chain.validator(&signer.public()));
        let count = chain.genesis().engine.validators().len();
        // What an adversary sends is rewritten on its way out, which a signed envelope would undo.
        let uses_relays = params.behaviour == Behaviour::Honest;
        chain.has_validators().then(|| Self {
            links: Links::new(me, count, uses_relays),
            relay: Relay::default(),
            forwarding: chain
                .rule()
                .leader_timeout()
                .map(|timeout| Forwarding::new(timeout, chain)),
            feed: chain.rule().voters_decide().then(|| Feed::new(params.extra)),
            state: EngineState::default(),
            timer: None,
        })
    }

    pub(crate) fn on_timer(&mut self, now: Time) {
        self.timer = None;
        self.links.on_timer(now);
    }

    /// Sets the timer for the earliest deadline. One that fires too early costs less than one that
    /// is moved in every step.
    pub(crate) fn set_timer(&mut self, out: &mut Effects) {
        let deadlines = [
            self.links.deadline(),
            self.forwarding.as_ref().and_then(Forwarding::deadline),
            self.feed.as_ref().and_then(Feed::deadline),
        ];
        let earliest = deadlines.into_iter().flatten().min();
        if let Some(at) = earliest.filter(|at| self.timer.is_none_or(|set| *at < set)) {
            self.timer = Some(at);
            out.set(Timer::Refresh, at);
        }
    }
}
