//! Routes each input to the machine that handles it.

use synod_machine::{Input, Out, PeerId, Reject, Time};

use super::Replica;
use crate::contract::ChainEvent;
use crate::interface::{Command, Event, GossipItem, GossipVerdict, Timer};
use crate::message::Message;
use crate::pool::send_payments;
use crate::sync::{Syncing, answer_to};

impl Replica {
    pub(super) fn on_input(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(timer) => self.on_timer(now, timer, out),
        }
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Authenticated { peer, key } => {
                if self.downloader.neighbours.contains(peer) {
                    self.pool.on_authenticated(&self.store, peer, key);
                    self.on_authenticated(now, peer, key, out);
                }
            }
            Command::Greet(peer) => {
                if self.downloader.neighbours.contains(peer) {
                    self.announcer(now, out).on_peer_up(peer);
                    self.offer_pool(peer, out);
                }
            }
            Command::Gossip { id, from, item } => {
                let verdict = match item {
                    item if self.is_tree_gossip && self.holds(now, from, &item) => {
                        GossipVerdict::Accept
                    }
                    GossipItem::Block(block) => self.on_gossiped_block(now, from, block, out),
                    GossipItem::Payment(tx) => self.pool.on_gossiped(&self.store, from, tx, out),
                };
                out.emit(Event::Verdict { id, verdict });
            }
            Command::Loaded { key, record } => self.on_loaded(now, key, record, out),
            Command::Mined { job, seen } => self.tell(now, ChainEvent::Mined(job, seen), out),
            Command::Misbehave(behaviour) => {
                self.engine.misbehave(behaviour, self.chain().engine().adversaries());
            }
            Command::MoreFollows(is_so) => {
                self.more_follows = is_so && !self.chain().genesis().is_on_demand()
            }
            Command::OnDemand(command) => self.on_demand_command(now, command, out),
            Command::SetMiner(miner) => self.set_miner(now, miner, out),
            Command::Submit { ticket, tx } => {
                let result = self.submit(now, tx, out);
                out.emit(Event::Submitted { ticket, result });
                self.pool.send_batch(now, &self.store, &self.downloader.neighbours, out);
                self.pool.set_offer_timer(now, &self.store, out);
            }
            Command::SuspendMinting(is_suspended) => {
                self.tell(now, ChainEvent::SuspendMinting(is_suspended), out)
            }
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        if !self.downloader.neighbours.contains(from) {
            return; // The connection closed after the message was sent.
        }
        if message.is_too_long() {
            return out.reject(from, Reject::TooMany);
        }
        let store = &self.store;
        let neighbours = &mut self.downloader.neighbours;
        match message {
            Message::Other(signal) if signal.is_signal() => self.on_signal(now, from, &signal, out),
            Message::Agreement(_)
            | Message::Client(_)
            | Message::Evidence(_)
            | Message::Other(_)
            | Message::Reply(_)
            | Message::Request(_) => self.tell(now, ChainEvent::Message(from, message), out),
            Message::Batch(batch) => self.pool.on_batch(store, from, *batch, out),
            Message::Block(block) => self.on_block(now, from, block, out),
            Message::GetBlocks(ids) => self.server.on_get_blocks(store, from, ids, out),
            Message::GetHeaders(locator) => {
                self.announcements.note_loss();
                let answer = answer_to(store.tree(), &locator, &store.tip().id());
                out.send(from, Message::Headers(answer));
            }
            Message::GetPayments(ids) => {
                send_payments(from, &ids, |id| self.pool.mempool().get(id), out)
            }
            Message::Headers(headers) => {
                self.on_headers(now, from, headers, out);
                self.announcer(now, out).on_headers(from);
            }
            Message::Missing(ids) => self.catch_up(now, out).on_missing(from, &ids),
            Message::Payments(payments) => {
                self.pool.on_payments(store, neighbours, from, payments, out)
            }
            Message::Pool(ids) => self.pool.on_pool(now, store, neighbours, from, &ids, out),
            Message::Tip(claim) => self.on_tip(now, from, claim, out),
        }
    }

    fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.downloader.neighbours.contains(peer) {
            return; // This is a second connection to the same neighbour.
        }
        self.downloader.neighbours.insert(peer);
        self.announcer(now, out).on_peer_up(peer);
        self.tell(now, ChainEvent::PeerUp(peer), out);
        if let Some(committee) = &mut self.committee {
            committee.links.on_peer_up(now);
        }
        self.offer_pool(peer, out);
    }

    fn offer_pool(&self, peer: PeerId, out: &mut Out<Self>) {
        if self.chain().payment_route().reaches_all() && !self.pool.is_holding() {
            self.pool.on_peer_up(peer, out);
        }
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.downloader.remove_peer(peer) {
            self.tell(now, ChainEvent::PeerDown(peer), out);
            self.tell_committee_of_peer_down(now, peer, out);
            self.pool.on_peer_down(peer);
            self.server.remove_peer(peer);
            self.catch_up(now, out).request_blocks();
        }
    }

    fn on_timer(&mut self, now: Time, timer: Timer, out: &mut Out<Self>) {
        if let (Timer::Refresh, Some(committee)) = (timer, &mut self.committee) {
            committee.on_timer(now);
            return self.update_remotes(now, out);
        }
        match timer {
            Timer::Agreement(_) | Timer::Mint | Timer::Other | Timer::Refresh => {
                self.tell(now, ChainEvent::Timer(timer), out)
            }
            Timer::Announce => self.announcer(now, out).on_timer(),
            Timer::Offer => self.on_offer(now, out),
            Timer::Sync => self.catch_up(now, out).on_timer(),
        }
    }
}
