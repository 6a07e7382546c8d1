//! Carries the messages of validators across a network in which not all of them are linked.
//!
//! The author signs an envelope, because the connection no longer shows who has sent the message.
//! Each peer passes it on once, to all neighbours that [have no link](super::links) to the author.
//! So it arrives as long as any path of honest peers exists, which a routing table would not
//! ensure.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{SecretKey, VALIDATORS_MAX};
use synod_machine::{Effect, PeerId, Reject, Time};

use super::links::Links;
use crate::chain::Chain;
use crate::costs::Costs;
use crate::interface::Effects;
use crate::message::Message;
use crate::message::signal::{Content, Envelope, Signal, is_vote};
use crate::validators::ValidatorId;

/// How many envelopes of an author are remembered. An older one counts as seen, so none circles for
/// ever. A leader's messages to each validator fit twice.
fn seen_max(validators: usize) -> usize {
    2 * validators.max(VALIDATORS_MAX)
}

/// After this time without a new envelope, an author may go on with lower stamps: it has restarted,
/// and its clock was ahead before.
const SILENCE: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct Relay {
    last_stamp: u64,
    /// The stamps of each author's latest envelopes, and when the last one came.
    seen: BTreeMap<ValidatorId, (BTreeSet<u64>, Time)>,
}

/// What a step of the relay works with.
pub(crate) struct Step<'a> {
    pub(crate) chain: &'a Chain,
    pub(crate) links: &'a Links,
    pub(crate) costs: &'a mut Costs,
    pub(crate) out: &'a mut Effects,
}

impl Relay {
    /// Puts the step's messages to remote validators into envelopes.
    pub(crate) fn wrap(&mut self, now: Time, signer: &SecretKey, mut step: Step<'_>) {
        let effects: Vec<_> = step.out.drain().collect();
        for effect in effects {
            match effect {
                Effect::Broadcast { to, message } if to.iter().copied().any(Links::is_remote) => {
                    self.send(now, signer, &to, message, &mut step);
                }
                Effect::Send { to, message } if Links::is_remote(to) => {
                    self.send(now, signer, &[to], message, &mut step);
                }
                // The host knows no such peer.
                Effect::Reject { peer, .. } if Links::is_remote(peer) => {}
                other => step.out.add(other),
            }
        }
    }

    fn send(
        &mut self,
        now: Time,
        signer: &SecretKey,
        to: &[PeerId],
        message: Message,
        step: &mut Step<'_>,
    ) {
        let links = step.links;
        let neighbours = to.iter().copied().filter(|peer| !Links::is_remote(*peer));
        let Some(author) = links.me.filter(|_| is_vote(&message)) else {
            return step.out.broadcast(neighbours.collect(), message);
        };
        self.last_stamp = now.0.max(self.last_stamp + 1);
        let receivers = to.iter().filter_map(|peer| links.reached().get(peer).copied()).collect();
        let content = Content { author, receivers, stamp: self.last_stamp, message };
        let signature = signer.sign(content.digest(step.chain).as_slice());
        step.costs.made += 1;
        let first_hops: BTreeSet<PeerId> = neighbours.chain(links.relays()).collect();
        let envelope = Envelope { content: Arc::new(content), signature };
        step.out.broadcast(first_hops.into_iter().collect(), Signal::Relayed(envelope).into());
    }

    /// Passes a new envelope on. If it is for this validator, returns the message and the id under
    /// which the engine knows its author.
    pub(crate) fn on_envelope(
        &mut self,
        now: Time,
        from: PeerId,
        envelope: &Envelope,
        step: Step<'_>,
    ) -> Result<Option<(PeerId, Message)>, Reject> {
        let Step { chain, links, costs, out } = step;
        let Content { author, receivers, stamp, .. } = *envelope.content;
        let message = envelope.vote().ok_or(Reject::Malformed)?;
        let validators = chain.genesis().engine.validators();
        let key = validators.get(usize::from(author.0)).ok_or(Reject::VoteStranger)?.key;
        let (seen, last_at) = self.seen.entry(author).or_insert((BTreeSet::new(), now));
        let seen_max = seen_max(validators.len());
        let is_old = seen.len() == seen_max && seen.first() > Some(&stamp);
        let is_stale = is_old && now.since(*last_at) < SILENCE;
        if is_stale || seen.contains(&stamp) || links.me == Some(author) {
            return Ok(None);
        }
        costs.checked += 1;
        if !key.verify(envelope.content.digest(chain).as_slice(), &envelope.signature) {
            return Err(Reject::VoteSignature);
        }
        if is_old {
            seen.clear();
        }
        *last_at = now;
        seen.insert(stamp);
        if seen.len() > seen_max {
            seen.pop_first();
        }
        let others = receivers.without(links.me.into_iter().collect());
        let is_last_hop = others.without(links.linked()).is_empty();
        let is_receiver =
            |peer: &PeerId| links.reached().get(peer).is_some_and(|it| others.contains(*it));
        let mut next_hops: Vec<PeerId> = links.lacking(author).collect();
        next_hops.retain(|peer| *peer != from && (!is_last_hop || is_receiver(peer)));
        out.broadcast(next_hops, Signal::Relayed(envelope.clone()).into());
        let sender = links.reached().iter().find(|(_, validator)| **validator == author);
        Ok(sender.filter(|_| others != receivers).map(|(peer, _)| (*peer, message.clone())))
    }
}
