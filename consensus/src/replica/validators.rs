//! Connects the replica to its [`Committee`](crate::committee::Committee), on a chain with
//! validators.

use alloc::collections::BTreeSet;

use synod_ledger::{Block, PublicKey, Tx, TxId};
use synod_machine::{Out, PeerId, Reject, Time};

use super::Replica;
use crate::chain::PaymentRoute;
use crate::committee::{feed, forwarding, relay};
use crate::contract::ChainEvent;
use crate::interface::{EngineEvent, Event};
use crate::message::PluginMessage;
use crate::message::signal::Signal;

impl Replica {
    pub(super) fn on_authenticated(
        &mut self,
        now: Time,
        peer: PeerId,
        key: PublicKey,
        out: &mut Out<Self>,
    ) {
        if let (Some(validator), Some(committee)) =
            (self.chain().validator(&key), &mut self.committee)
        {
            committee.links.on_authenticated(now, peer, validator);
            if let Some(forwarding) = &mut committee.forwarding {
                forwarding.on_sign_of_life(now);
            }
            if let Some(feed) = &mut committee.feed {
                feed.on_validator(peer, &committee.links, out);
            }
        }
        self.update_remotes(now, out);
        self.tell(now, ChainEvent::Authenticated(peer, key), out);
    }

    pub(super) fn tell_committee_of_peer_down(
        &mut self,
        now: Time,
        peer: PeerId,
        out: &mut Out<Self>,
    ) {
        let Some(committee) = &mut self.committee else { return };
        committee.links.on_peer_down(now, peer);
        if let Some(feed) = &mut committee.feed {
            feed.on_peer_down(peer);
        }
        self.update_remotes(now, out);
    }

    /// A block was connected.
    pub(super) fn tell_committee_of_block(
        &mut self,
        now: Time,
        block: &Block,
        out: &mut Out<Self>,
    ) {
        let Some(committee) = &mut self.committee else { return };
        if let Some(forwarding) = &mut committee.forwarding {
            forwarding.on_sign_of_life(now);
        }
        if let Some(feed) = &mut committee.feed {
            let neighbours = &self.downloader.neighbours;
            let step = feed::Step { store: &self.store, links: &committee.links, neighbours };
            feed.on_connected(now, block, &step, out);
        }
    }

    pub(super) fn on_signal(
        &mut self,
        now: Time,
        from: PeerId,
        signal: &PluginMessage,
        out: &mut Out<Self>,
    ) {
        let Some(committee) = &mut self.committee else {
            return out.reject(from, Reject::Unsolicited);
        };
        match signal.signal() {
            Ok(Signal::Follow { wants_blocks }) => {
                committee.feed.iter_mut().for_each(|feed| feed.on_follow(from, wants_blocks));
            }
            Ok(Signal::Links(advert)) => {
                committee.links.on_advert(now, from, advert);
                self.update_remotes(now, out);
            }
            Ok(Signal::Relayed(envelope)) => {
                let chain = &self.store.headers.chain;
                let step =
                    relay::Step { chain, links: &committee.links, costs: &mut self.costs, out };
                match committee.relay.on_envelope(now, from, &envelope, step) {
                    Ok(Some((author, vote))) => {
                        self.tell(now, ChainEvent::Message(author, vote), out);
                    }
                    Ok(None) => {}
                    Err(reason) => out.reject(from, reason),
                }
            }
            Err(reason) => out.reject(from, reason),
        }
    }

    /// Sends a transaction that is new in the mempool to the leader.
    pub(super) fn forward(&self, tx: &Tx, from: Option<PeerId>, out: &mut Out<Self>) {
        let forwarding =
            self.committee.as_ref().and_then(|committee| committee.forwarding.as_ref());
        if let Some((forwarding, step)) = forwarding.zip(self.forwarding_step()) {
            forwarding.forward(tx, from, &step, out);
        }
    }

    /// Does what is due once the engine has finished the step.
    pub(super) fn finish_committee_step(&mut self, now: Time, out: &mut Out<Self>) {
        let state = self.engine_state();
        self.resend_payments(now, out);
        let Some(committee) = &mut self.committee else { return };
        let last = core::mem::replace(&mut committee.state, state);
        if (last.round, last.leader) != (state.round, state.leader) {
            out.emit(Event::Other(EngineEvent::Round(state)));
        }
        let neighbours = &self.downloader.neighbours;
        committee.links.advertise(now, neighbours.iter().map(|neighbour| neighbour.peer), out);
        let links = &committee.links;
        if let Some(feed) = &mut committee.feed {
            let step = feed::Step { store: &self.store, links, neighbours };
            feed.update(now, state.role.is_passive(), &step, out);
        }
        if let Some(signer) = self.signer.as_deref().filter(|_| links.has_remotes()) {
            let chain = &self.store.headers.chain;
            let step = relay::Step { chain, links, costs: &mut self.costs, out };
            committee.relay.wrap(now, signer, step);
        }
        committee.set_timer(out);
    }

    fn resend_payments(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(mut forwarding) = self.committee.as_mut().and_then(|it| it.forwarding.take())
        else {
            return;
        };
        // Gossip may have missed the leader, which alone can put the transaction into a block.
        let is_responsible =
            self.chain().about().is_final() || self.chain().payment_route() == PaymentRoute::Leader;
        if !is_responsible || self.store.headers.is_halted() {
            forwarding.pause();
        } else if let Some(reason) =
            self.forwarding_step().and_then(|step| forwarding.update(now, &step))
        {
            self.tell(now, ChainEvent::Offer, out);
            let proposals = self.engine.proposals();
            let proposed: BTreeSet<TxId> =
                proposals.iter().flat_map(|block| block.payments()).map(Tx::id).collect();
            if let Some(step) = self.forwarding_step() {
                forwarding.resend(reason, &proposed, &step, out);
            }
        }
        if let Some(committee) = &mut self.committee {
            committee.forwarding = Some(forwarding);
        }
    }

    fn forwarding_step(&self) -> Option<forwarding::Step<'_>> {
        Some(forwarding::Step {
            chain: self.chain(),
            links: &self.committee.as_ref()?.links,
            neighbours: &self.downloader.neighbours,
            pool: &self.pool,
            leader: self.engine.payee(self.store.engine_tip()),
        })
    }

    /// Tells the engine of the validators that it reaches through relays now, or no longer.
    pub(super) fn update_remotes(&mut self, now: Time, out: &mut Out<Self>) {
        while let Some((peer, added)) =
            self.committee.as_mut().and_then(|committee| committee.links.update_a_remote())
        {
            let Some(validator) = added else {
                self.tell(now, ChainEvent::PeerDown(peer), out);
                continue;
            };
            let key = self.chain().genesis().engine.validators()[usize::from(validator.0)].key;
            self.tell(now, ChainEvent::PeerUp(peer), out);
            self.tell(now, ChainEvent::Authenticated(peer, key), out);
        }
    }
}
