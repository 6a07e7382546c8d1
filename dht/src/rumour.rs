//! Rumour mongering: in each round, a peer with a hot rumour contacts a random peer (Demers et al.
//! 1987, "Epidemic algorithms for replicated database maintenance", section 1.4; Karp et al. 2000,
//! "Randomized rumor spreading").
//!
//! Contacts come from a partial view that is shuffled (`partial_view.rs`), so they need not be
//! connected peers. Therefore all peers must use the same handle for a peer, as they do in a
//! simulation. A contact may answer that it already knew a rumour: this feedback is trusted. The
//! push and the pull of a push-pull exchange are separate messages.
//!
//! A peer that only pushes sends nothing while it has no rumours, except for shuffles. A peer that
//! pulls sends a request in every round, because it cannot know whether its contact has new
//! rumours.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Input, Key, Out, PeerId, Protocol, Reject, Rng, Time};

use crate::gossip::{
    ACCEPTED, Command, DESCRIPTORS_MAX, Descriptor, Event, GossipItem, GossipVerdict, ItemId,
    Message, NEIGHBOURS_MAX, NeighbourList, Record, TickSchedule, Timer, ValidationQueue,
};
use crate::partial_view::PartialView;

/// The parameters of rumour mongering, checked by [`Rumour::restore`](Protocol::restore).
#[derive(Clone, Debug)]
pub struct Params {
    /// When a peer stops spreading a rumour.
    pub interest: Interest,
    /// Lazy push: whether to announce ids first, and to send only the items that are requested.
    pub lazy: bool,
    /// Who sends rumours in a round.
    pub mode: Mode,
    /// This peer's own handle. Its view never contains it.
    pub own: PeerId,
    /// The time between rounds.
    pub period: Duration,
    /// The times of the rounds.
    pub phase: Phase,
    /// The source of all random choices.
    pub rng: Rng,
    /// How the view is shuffled. Without shuffles, it contains only neighbours.
    pub shuffle: Option<Shuffle>,
    /// The maximum number of peers in the view.
    pub view_max: usize,
}

/// When a peer loses interest in a rumour, that is, stops spreading it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    /// After this many contacts that already knew the rumour: "feedback" and "counter" in Demers et
    /// al.
    Counter(u32),
    /// Never. A rumour is spread until it is dropped because there are too many.
    Forever,
    /// After this many rounds, whatever the contacts knew: "blind" and "counter" in Demers et al.
    Rounds(u32),
}

/// Who sends rumours in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The contact, on request.
    Pull,
    /// The peer whose round it is.
    Push,
    /// Both.
    PushPull,
}

/// The times of the rounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Multiples of the period, for all peers at once: the synchronous rounds that the papers
    /// analyse.
    Aligned,
    /// Each peer's rounds begin at a random time, and are a period apart.
    Random,
}

/// How a partial view is shuffled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shuffle {
    /// The number of entries to swap.
    pub length: usize,
    /// The time between two shuffles that a peer starts. The first is at a random time within the
    /// first period.
    pub period: Duration,
}

impl Params {
    /// Lazy push-pull with feedback, over a view of the size that Jelasity et al. 2007 evaluate.
    pub const fn new(own: PeerId, rng: Rng) -> Self {
        Self {
            // Demers et al. 1987, Table 1: with a counter of 4 and push alone, 0.4 % of the sites
            // miss the rumour.
            interest: Interest::Counter(4),
            lazy: true,
            mode: Mode::PushPull,
            own,
            // The same as gossipsub's heartbeat, for comparisons.
            period: Duration::from_secs(1),
            phase: Phase::Random,
            rng,
            // Voulgaris et al. 2005 evaluate lengths from 3 to 8. Views mix within tens of
            // shuffles.
            shuffle: Some(Shuffle { length: 8, period: Duration::from_secs(10) }),
            // Jelasity et al. 2007, section 5: c = 30 at 10⁴ peers.
            view_max: 30,
        }
    }

    fn check(&self) {
        assert!(self.view_max > 0, "the view must have room for a node");
        assert!(
            self.view_max <= NEIGHBOURS_MAX,
            "the view must not be larger than the list of neighbours"
        );
        if let Some(shuffle) = self.shuffle {
            assert!(shuffle.length > 0, "a shuffle must at least send the node's own descriptor");
            assert!(shuffle.length <= DESCRIPTORS_MAX, "a shuffle must fit into a message");
        }
    }
}

/// Gossip by rumour mongering.
#[derive(Debug)]
#[repr(C)]
pub struct Rumour<T: GossipItem> {
    validation: ValidationQueue<T>,
    view: PartialView<u32>,
    /// The connected peers. An empty view is refilled with them.
    neighbours: NeighbourList,
    /// The rumours, oldest first.
    rumours: Vec<StoredRumour<T>>,
    /// The total size of the rumours.
    bytes: usize,
    /// The ids of requested items, and the deadlines of the requests.
    requested: Vec<(ItemId, Time)>,
    is_round_pending: bool,
    rounds: TickSchedule,
    shuffles: Option<ShuffleSchedule>,
    /// Boxed, so that the fields that every step reads stay close together.
    params: Box<Params>,
}

#[derive(Clone, Copy, Debug)]
struct ShuffleSchedule {
    ticks: TickSchedule,
    /// The number of entries to swap.
    length: usize,
}

/// A rumour that this peer spreads or can still send on request.
#[derive(Debug)]
struct StoredRumour<T> {
    id: ItemId,
    item: T,
    bytes: usize,
    /// The number of contacts that already knew the rumour.
    redundant_contacts: u32,
    /// The number of rounds since the rumour arrived.
    age_rounds: u32,
    /// The age at which the rumour became cold. A cold rumour is not spread, but still sent on
    /// request.
    cold_since: Option<u32>,
}

/// The maximum number of rumours, hot or cold. The oldest are dropped first.
pub(crate) const RUMOURS_MAX: usize = 256;
/// The maximum total size of the rumours, in bytes: 16 blocks of the largest size that a chain may
/// allow (4 MiB). The oldest rumours are dropped first.
pub(crate) const RUMOURS_BYTES_MAX: usize = 64 << 20;

/// The number of rounds for which a cold rumour is kept, because peers that it was announced to may
/// still request it.
const COLD_ROUNDS: u32 = 3;

impl<T: GossipItem> Rumour<T> {
    /// Whether an item is a duplicate of one of the latest few. This is quick enough to decide what
    /// to prefetch.
    pub fn is_recent(&self, item: &T) -> bool {
        self.validation.is_recent(item)
    }

    /// The peers that may be contacted.
    pub fn view(&self) -> impl Iterator<Item = PeerId> {
        self.view.peers().map(PeerId)
    }

    fn on_command(&mut self, now: Time, command: Command<T>, out: &mut Out<Self>) {
        match command {
            Command::Publish(item) => {
                let id = item.fingerprint();
                if self.validation.publish(now, id, ACCEPTED) {
                    self.add_rumour(now, id, item, out);
                }
            }
            Command::Verdict { id, verdict } => self.on_verdict(now, id, verdict, out),
        }
    }

    fn on_verdict(&mut self, now: Time, id: ItemId, verdict: GossipVerdict, out: &mut Out<Self>) {
        if let Some((_, item)) = self.validation.resolve(now, id, verdict, ACCEPTED) {
            self.add_rumour(now, id, item, out);
        }
    }

    fn add_rumour(&mut self, now: Time, id: ItemId, item: T, out: &mut Out<Self>) {
        let bytes = item.encoded_len();
        self.bytes += bytes;
        self.rumours.push(StoredRumour {
            id,
            item,
            bytes,
            redundant_contacts: 0,
            age_rounds: 0,
            cold_since: None,
        });
        let mut excess_bytes = self.bytes.saturating_sub(RUMOURS_BYTES_MAX);
        let mut excess_count = self.rumours.len().saturating_sub(RUMOURS_MAX);
        self.retain(|rumour| {
            let is_dropped = excess_bytes > 0 || excess_count > 0;
            excess_bytes = excess_bytes.saturating_sub(rumour.bytes);
            excess_count = excess_count.saturating_sub(1);
            !is_dropped
        });
        self.schedule_round(now, out);
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message<T>, out: &mut Out<Self>) {
        match message {
            Message::IHave(ids) => self.on_ihave(now, from, ids, out),
            Message::IWant(ids) => self.on_iwant(from, &ids, out),
            Message::Known(ids) => self.on_known(from, &ids, out),
            Message::Pull => self.send_hot(from, out),
            Message::Push(item) => self.on_push(now, from, item, out),
            Message::Shuffle(descriptors) => self.on_shuffle(from, &descriptors, out),
            Message::Shuffled(descriptors) => self.on_shuffled(from, &descriptors, out),
            Message::Cast { .. } | Message::Graft | Message::Prune | Message::Withdraw => {
                out.reject(from, Reject::Unsolicited)
            }
        }
    }

    /// An eager push of a known item is answered with feedback. A lazy push was requested, and
    /// needs none.
    fn on_push(&mut self, now: Time, from: PeerId, item: T, out: &mut Out<Self>) {
        let id = item.fingerprint();
        match self.validation.receive(now, from, item) {
            Some(arrived) => {
                self.requested.retain(|(requested, _)| *requested != id);
                out.emit(arrived);
            }
            None if self.sends_feedback() && !self.params.lazy => {
                out.send(from, Message::Known(vec![id]))
            }
            None => {}
        }
    }

    fn on_ihave(&mut self, now: Time, from: PeerId, mut ids: Vec<ItemId>, out: &mut Out<Self>) {
        if ids.len() > RUMOURS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        let mut known = Vec::new();
        self.requested.retain(|&(_, deadline)| now < deadline);
        let deadline = now + self.params.period;
        ids.retain(|&id| {
            if self.validation.seen_tag(now, &id).is_some() {
                known.push(id);
                return false;
            }
            // Too many requests are outstanding, or the item has already been requested.
            if self.requested.len() >= RUMOURS_MAX
                || self.requested.iter().any(|(requested, _)| *requested == id)
            {
                return false;
            }
            self.requested.push((id, deadline));
            true
        });
        if !known.is_empty() && self.sends_feedback() {
            out.send(from, Message::Known(known));
        }
        if !ids.is_empty() {
            out.send(from, Message::IWant(ids));
        }
    }

    /// Sends each requested rumour once, even if the request names it several times.
    fn on_iwant(&mut self, from: PeerId, ids: &[ItemId], out: &mut Out<Self>) {
        if ids.len() > RUMOURS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        for rumour in self.rumours.iter().filter(|rumour| ids.contains(&rumour.id)) {
            out.send(from, Message::Push(rumour.item.clone()));
        }
    }

    fn on_known(&mut self, from: PeerId, ids: &[ItemId], out: &mut Out<Self>) {
        if ids.len() > RUMOURS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        let Interest::Counter(contacts_max) = self.params.interest else { return };
        for rumour in self
            .rumours
            .iter_mut()
            .filter(|rumour| rumour.cold_since.is_none() && ids.contains(&rumour.id))
        {
            rumour.redundant_contacts += 1;
            if rumour.redundant_contacts >= contacts_max {
                rumour.cold_since = Some(rumour.age_rounds);
            }
        }
    }

    /// Sends the hot rumours, or only their ids if pushes are lazy.
    fn send_hot(&mut self, to: PeerId, out: &mut Out<Self>) {
        let hot = self.rumours.iter().filter(|rumour| rumour.cold_since.is_none());
        if self.params.lazy {
            let ids: Vec<ItemId> = hot.map(|rumour| rumour.id).collect();
            if !ids.is_empty() {
                out.send(to, Message::IHave(ids));
            }
        } else {
            hot.for_each(|rumour| out.send(to, Message::Push(rumour.item.clone())));
        }
    }

    fn on_round(&mut self, now: Time, out: &mut Out<Self>) {
        self.is_round_pending = false;
        self.refill_view();
        if let Some(partner) = self.view.pick(&mut self.params.rng).map(PeerId) {
            match self.params.mode {
                Mode::Pull => out.send(partner, Message::Pull),
                Mode::Push => self.send_hot(partner, out),
                Mode::PushPull => {
                    self.send_hot(partner, out);
                    out.send(partner, Message::Pull);
                }
            }
            self.age_rumours();
        }
        self.schedule_round(now, out);
    }

    fn age_rumours(&mut self) {
        let interest = self.params.interest;
        self.retain(|rumour| {
            rumour.age_rounds = rumour.age_rounds.saturating_add(1);
            if let Interest::Rounds(rounds) = interest
                && rumour.age_rounds >= rounds
                && rumour.cold_since.is_none()
            {
                rumour.cold_since = Some(rumour.age_rounds);
            }
            rumour.cold_since.is_none_or(|since| rumour.age_rounds - since < COLD_ROUNDS)
        });
    }

    fn on_shuffle_timer(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(ShuffleSchedule { ticks, length }) = self.shuffles else { return };
        out.set(Timer::Shuffle, ticks.next_tick(now));
        self.refill_view();
        if let Some((peer, descriptors)) = self.view.begin_shuffle(length, &mut self.params.rng) {
            out.send(PeerId(peer), Message::Shuffle(descriptors));
        }
    }

    fn on_shuffle(&mut self, from: PeerId, descriptors: &[Descriptor], out: &mut Out<Self>) {
        if descriptors.len() > DESCRIPTORS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        let Some(ShuffleSchedule { length, .. }) = self.shuffles else {
            return out.reject(from, Reject::Unsolicited);
        };
        let answer = self.view.answer_shuffle(descriptors, length, &mut self.params.rng);
        out.send(from, Message::Shuffled(answer));
    }

    fn on_shuffled(&mut self, from: PeerId, descriptors: &[Descriptor], out: &mut Out<Self>) {
        if descriptors.len() > DESCRIPTORS_MAX {
            return out.reject(from, Reject::Oversized);
        }
        if !self.view.finish_shuffle(|peer| peer == from.0, descriptors) {
            out.reject(from, Reject::Unsolicited);
        }
    }

    fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        if self.neighbours.insert(peer) {
            self.view.add_neighbour(peer.0, &mut self.params.rng);
            self.schedule_round(now, out);
        }
    }

    fn on_peer_down(&mut self, peer: PeerId) {
        self.neighbours.remove(peer);
        self.view.retain(|other| other != peer.0);
    }

    /// Fills an empty view with the neighbours.
    fn refill_view(&mut self) {
        if self.view.is_empty() {
            self.neighbours
                .iter()
                .for_each(|&peer| self.view.add_neighbour(peer.0, &mut self.params.rng));
        }
    }

    /// Sets the timer for the next round if there is a peer to contact and something to send or
    /// request.
    fn schedule_round(&mut self, now: Time, out: &mut Out<Self>) {
        let pulls = match self.params.mode {
            Mode::Pull | Mode::PushPull => true,
            Mode::Push => false,
        };
        let has_contact = !self.view.is_empty() || !self.neighbours.is_empty();
        if !self.is_round_pending && has_contact && (pulls || !self.rumours.is_empty()) {
            self.is_round_pending = true;
            out.set(Timer::Round, self.rounds.next_tick(now));
        }
    }

    const fn sends_feedback(&self) -> bool {
        matches!(self.params.interest, Interest::Counter(_))
    }

    fn retain(&mut self, mut keep: impl FnMut(&mut StoredRumour<T>) -> bool) {
        self.rumours.retain_mut(|rumour| keep(rumour));
        self.bytes = self.rumours.iter().map(|rumour| rumour.bytes).sum();
        if self.rumours.is_empty() {
            self.rumours = Vec::new();
        }
    }
}

impl<T: GossipItem> Protocol for Rumour<T> {
    type Params = Params;
    type Message = Message<T>;
    type Timer = Timer;
    type Command = Command<T>;
    type Event = Event<T>;
    type Record = Record;

    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        params.check();
        let rounds = match params.phase {
            Phase::Aligned => TickSchedule::aligned(params.period),
            Phase::Random => TickSchedule::random(params.period, &mut params.rng),
        };
        let shuffles = params.shuffle.map(|shuffle| ShuffleSchedule {
            ticks: TickSchedule::random(shuffle.period, &mut params.rng),
            length: shuffle.length,
        });
        Self {
            validation: ValidationQueue::new(&mut params.rng),
            view: PartialView::new(params.own.0, params.view_max),
            neighbours: NeighbourList::new(),
            rumours: Vec::new(),
            bytes: 0,
            requested: Vec::new(),
            is_round_pending: false,
            rounds,
            shuffles,
            params: Box::new(params),
        }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if let Some(ShuffleSchedule { ticks, .. }) = self.shuffles {
            out.set(Timer::Shuffle, ticks.next_tick(now));
        }
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.validation.begin_step();
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(peer),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(Timer::Round) => self.on_round(now, out),
            Input::Timer(Timer::Shuffle) => self.on_shuffle_timer(now, out),
        }
    }

    /// 1. The pending items, the view, neighbours, rumours and requests are bounded.
    fn check(&self) {
        if self.validation.is_unchanged() {
            return;
        }
        self.validation.check();
        self.view.check();
        assert!(
            self.neighbours.len() <= NEIGHBOURS_MAX,
            "there must be at most {NEIGHBOURS_MAX} neighbours"
        );
        assert!(self.rumours.len() <= RUMOURS_MAX, "there must be at most {RUMOURS_MAX} rumours");
        assert!(
            self.bytes <= RUMOURS_BYTES_MAX,
            "the rumours must have at most {RUMOURS_BYTES_MAX} bytes"
        );
        assert!(
            self.requested.len() <= RUMOURS_MAX,
            "there must be at most {RUMOURS_MAX} requests"
        );
    }
}

#[cfg(test)]
mod tests;
