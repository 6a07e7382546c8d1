//! Plumtree (Leitão, Pereira and Rodrigues 2007, "Epidemic broadcast trees"): items travel on a
//! spanning tree, which announcements on the other links repair.
//!
//! At first all links are *eager*, so the first item is flooded. A link on which a duplicate
//! arrives becomes *lazy*, and carries only ids from then on. The remaining eager links are a tree,
//! on which an item takes N − 1 transmissions. A peer that hears of an item and does not get it in
//! time requests it, and that link becomes eager again. All senders share one tree. The paper's
//! optimisation by hop counts (section 3.8) is left out.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Input, Key, Out, PeerId, Protocol, Reject, Rng, Time};

use crate::gossip::{
    CacheAnswer, Command, Event, GossipItem, IDS_MAX, ItemId, Message, MessageCache,
    NEIGHBOURS_MAX, Record, Timer, ValidationQueue,
};

/// The parameters of Plumtree.
#[derive(Clone, Debug)]
pub struct Params {
    /// How long ids are collected before they are announced on the lazy links.
    pub announce_delay: Duration,
    /// How long a peer waits for an announced item before it requests it. Should be longer than an
    /// item takes through the tree.
    pub graft_delay: Duration,
    /// The source of the secret salt of the seen cache.
    pub rng: Rng,
}

impl Params {
    /// The defaults. The paper leaves both times open.
    pub const fn new(rng: Rng) -> Self {
        Self {
            announce_delay: Duration::from_millis(500), // Half of gossipsub's heartbeat.
            graft_delay: Duration::from_secs(1),        // Twenty hops of 50 ms.
            rng,
        }
    }
}

/// Gossip by Plumtree.
#[derive(Debug)]
pub struct Plumtree<T: GossipItem> {
    validation: ValidationQueue<T>,
    links: BTreeMap<PeerId, Link>,
    /// The items that can be requested.
    cache: MessageCache<T>,
    /// The ids for the next announcement, and its time.
    unannounced: Option<(Time, Vec<ItemId>)>,
    /// For each announced item that has not arrived, the announcers that were not asked yet.
    missing: BTreeMap<ItemId, VecDeque<PeerId>>,
    /// When the missing items are requested, the earliest first.
    grafts: VecDeque<(Time, ItemId)>,
    announce_delay: Duration,
    graft_delay: Duration,
}

#[derive(Debug)]
struct Link {
    is_eager: bool,
    /// How often the neighbour stands in `missing`.
    announced: usize,
}

/// The number of times `graft_delay` for which an item can be requested.
const CACHED_GRAFT_DELAYS: u64 = 16;
/// The maximum size of the items that can be requested, in bytes: sixteen of the largest blocks.
const CACHE_BYTES_MAX: usize = 64 << 20;
/// How often a neighbour can request the same item: gossipsub's `gossip_retransmission`.
const RETRANSMISSIONS_MAX: u8 = 3;

impl<T: GossipItem> Plumtree<T> {
    /// The neighbours in the tree.
    pub(crate) fn eager_peers(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.links.iter().filter(|(_, link)| link.is_eager).map(|(peer, _)| *peer)
    }

    fn on_command(&mut self, now: Time, command: Command<T>, out: &mut Out<Self>) {
        let seq = self.cache.next_seq();
        match command {
            Command::Publish(item) => {
                let id = item.fingerprint();
                if self.validation.publish(now, id, seq) {
                    self.forward(now, id, item, None, out);
                }
            }
            Command::Verdict { id, verdict } => {
                if let Some((from, item)) = self.validation.resolve(now, id, verdict, seq) {
                    self.forward(now, id, item, Some(from), out);
                }
            }
        }
    }

    /// Algorithm 1, `EagerPush` and `LazyPush`.
    fn forward(
        &mut self,
        now: Time,
        id: ItemId,
        item: T,
        from: Option<PeerId>,
        out: &mut Out<Self>,
    ) {
        let period = now.0 / (self.graft_delay.as_nanos() as u64).max(1);
        self.cache.expire_before(period.saturating_sub(CACHED_GRAFT_DELAYS));
        self.cache.insert(period, id, item.clone(), CACHE_BYTES_MAX);
        let to = self.eager_peers().filter(|peer| Some(*peer) != from).collect();
        out.broadcast(to, Message::Push(item));
        let (_, ids) = self.unannounced.get_or_insert((now + self.announce_delay, Vec::new()));
        ids.push(id);
        match ids.len() {
            1 => self.set_timer(out),
            IDS_MAX => self.announce(out),
            _ => {}
        }
    }

    fn announce(&mut self, out: &mut Out<Self>) {
        if let Some((_, ids)) = self.unannounced.take() {
            let lazy = self.links.iter().filter(|(_, link)| !link.is_eager);
            out.broadcast(lazy.map(|(peer, _)| *peer).collect(), Message::IHave(ids));
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message<T>, out: &mut Out<Self>) {
        if !self.links.contains_key(&from) {
            return; // The connection closed after the message was sent.
        }
        match message {
            Message::Graft => self.set_eager(from, true, out),
            Message::IHave(ids) | Message::IWant(ids) if ids.len() > IDS_MAX => {
                out.reject(from, Reject::Oversized);
            }
            Message::IHave(ids) => self.on_ihave(now, from, ids, out),
            Message::IWant(ids) => self.on_iwant(now, from, &ids, out),
            Message::Prune => self.set_eager(from, false, out),
            Message::Push(item) => self.on_push(now, from, item, out),
            Message::Cast { .. }
            | Message::Known(_)
            | Message::Pull
            | Message::Shuffle(_)
            | Message::Shuffled(_)
            | Message::Withdraw => out.reject(from, Reject::Unsolicited),
        }
    }

    /// Algorithm 1, `Receive(GOSSIP)`.
    fn on_push(&mut self, now: Time, from: PeerId, item: T, out: &mut Out<Self>) {
        let arrived = self.validation.receive(now, from, item);
        self.set_eager(from, arrived.is_some(), out);
        match arrived {
            Some(arrived) => out.emit(arrived),
            None => out.send(from, Message::Prune),
        }
    }

    fn set_eager(&mut self, peer: PeerId, is_eager: bool, out: &mut Out<Self>) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        let was_eager = core::mem::replace(&mut link.is_eager, is_eager);
        // The neighbour has not been sent the latest items, and would not hear of them.
        if let Some((_, ids)) = self.unannounced.as_ref().filter(|_| is_eager && !was_eager) {
            out.send(peer, Message::IHave(ids.clone()));
        }
    }

    /// Algorithm 2, `Receive(IHAVE)`.
    fn on_ihave(&mut self, now: Time, from: PeerId, ids: Vec<ItemId>, out: &mut Out<Self>) {
        let Some(link) = self.links.get_mut(&from) else { return };
        let was_waiting = !self.grafts.is_empty();
        for id in ids {
            if link.announced >= IDS_MAX || self.validation.seen_tag(now, &id).is_some() {
                continue;
            }
            let announcers = self.missing.entry(id).or_insert_with(|| {
                self.grafts.push_back((now + self.graft_delay, id));
                VecDeque::new()
            });
            if !announcers.contains(&from) {
                announcers.push_back(from);
                link.announced += 1;
            }
        }
        if !was_waiting && !self.grafts.is_empty() {
            self.set_timer(out);
        }
    }

    fn on_iwant(&mut self, now: Time, from: PeerId, ids: &[ItemId], out: &mut Out<Self>) {
        for id in ids {
            let seq = self.validation.seen_tag(now, id).flatten();
            match self.cache.request(seq, id, from, RETRANSMISSIONS_MAX) {
                CacheAnswer::Found(item) => out.send(from, Message::Push(item)),
                CacheAnswer::LimitReached => return out.reject(from, Reject::TooMany),
                CacheAnswer::NotFound => {}
            }
        }
    }

    /// Algorithm 2, `Timer`: requests each overdue item from its next announcer.
    fn graft(&mut self, now: Time, out: &mut Out<Self>) {
        let mut requests: BTreeMap<PeerId, Vec<ItemId>> = BTreeMap::new();
        while let Some(&(_, id)) = self.grafts.front().filter(|(at, _)| *at <= now) {
            self.grafts.pop_front();
            let Some(mut announcers) = self.missing.remove(&id) else { continue };
            let has_arrived = self.validation.seen_tag(now, &id).is_some();
            let count = if has_arrived { announcers.len() } else { announcers.len().min(1) };
            for peer in announcers.drain(..count) {
                self.links.entry(peer).and_modify(|link| link.announced -= 1);
                if !has_arrived {
                    requests.entry(peer).or_default().push(id);
                }
            }
            if !announcers.is_empty() {
                self.missing.insert(id, announcers);
                self.grafts.push_back((now + self.graft_delay, id));
            }
        }
        // One link repairs the tree. A second would close a cycle, and be pruned again.
        if let Some(&peer) = requests.keys().max_by_key(|peer| requests[peer].len()) {
            self.set_eager(peer, true, out);
            out.send(peer, Message::Graft);
        }
        requests.into_iter().for_each(|(peer, ids)| out.send(peer, Message::IWant(ids)));
    }

    fn on_timer(&mut self, now: Time, out: &mut Out<Self>) {
        if self.unannounced.as_ref().is_some_and(|(at, _)| *at <= now) {
            self.announce(out);
        }
        self.graft(now, out);
        self.set_timer(out);
    }

    fn set_timer(&self, out: &mut Out<Self>) {
        let announcement = self.unannounced.iter().map(|(at, _)| *at);
        if let Some(at) = announcement.chain(self.grafts.front().map(|(at, _)| *at)).min() {
            out.set(Timer::Round, at);
        }
    }

    /// Algorithm 3, `NeighborDown`.
    fn on_peer_down(&mut self, peer: PeerId) {
        if self.links.remove(&peer).is_some_and(|link| link.announced > 0) {
            self.missing.values_mut().for_each(|announcers| announcers.retain(|it| *it != peer));
        }
    }
}

impl<T: GossipItem> Protocol for Plumtree<T> {
    type Params = Params;
    type Message = Message<T>;
    type Timer = Timer;
    type Command = Command<T>;
    type Event = Event<T>;
    type Record = Record;

    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        assert!(!params.graft_delay.is_zero(), "`graft_delay` must be more than 0");
        Self {
            validation: ValidationQueue::new(&mut params.rng),
            links: BTreeMap::new(),
            cache: MessageCache::new(),
            unannounced: None,
            missing: BTreeMap::new(),
            grafts: VecDeque::new(),
            announce_delay: params.announce_delay,
            graft_delay: params.graft_delay,
        }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(peer),
            // Algorithm 3, `NeighborUp`.
            Input::PeerUp(peer) => {
                if self.links.len() < NEIGHBOURS_MAX {
                    self.links.entry(peer).or_insert(Link { is_eager: true, announced: 0 });
                }
            }
            Input::Timer(Timer::Round | Timer::Shuffle) => self.on_timer(now, out),
        }
    }

    /// 1. The pending items and the neighbours are bounded.
    /// 2. Each missing item has one time at which it is requested.
    fn check(&self) {
        self.validation.check();
        assert!(self.links.len() <= NEIGHBOURS_MAX, "there are too many neighbours");
        assert_eq!(self.grafts.len(), self.missing.len(), "a missing item must have one time");
    }
}

#[cfg(test)]
mod tests;
