//! [`PluginSearch`]: an added overlay as a search protocol like the built-in ones.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::fmt::Debug;

use synod_machine::registry::{Tag, tag_of};
use synod_machine::{Bytes, Input, Key, Out, PeerId, Protocol, Reject, Rng, Time, wire};

use super::{
    Context, Event, Message, Output, Overlay, OverlayType, Prefix, SEARCH_TIME_MAX, SearchId,
};
use crate::gossip;
use crate::overlay::{Cost, Failure, Id, Node, QueryId};
use crate::search::{self, Command, Hit, Item, Question, SEARCHES_MAX, SharedItems};

/// The parameters of an added overlay at one peer.
#[derive(Clone, Debug)]
pub struct Params {
    /// The overlay.
    pub overlay: &'static OverlayType,
    /// This peer.
    pub own: Node,
    /// Its random numbers.
    pub rng: Rng,
}

/// An added overlay at one peer.
#[derive(Debug)]
pub struct PluginSearch {
    overlay: Box<dyn ErasedOverlay>,
    peer: Peer,
}

/// What the peer keeps for its overlay.
#[derive(Debug)]
pub(super) struct Peer {
    params: Params,
    tag: Tag,
    items: SharedItems,
    /// The nodes that the overlay has heard of, and when each was last named or used.
    nodes: BTreeMap<Id, (Node, Time)>,
    searches: BTreeMap<SearchId, Search>,
    /// The deadline of the one timer, which stands for those of the overlay and of the searches.
    deadline: Option<Time>,
}

#[derive(Debug)]
struct Search {
    query: QueryId,
    question: Question,
    wanted: u16,
    hits: BTreeSet<(Id, Bytes<32>)>,
    cost: Cost,
    ends_at: Time,
}

/// With more nodes, the half that has been unused for longest is forgotten.
const KNOWN_MAX: usize = 1 << 14;

/// An event without the types of the overlay.
pub(super) enum ErasedEvent {
    Find(SearchId, Question),
    Left(Id),
    Lost(Id),
    Message(Node, Vec<u8>),
    Met(Id),
    Shared(Item),
    Start,
    Timers,
    Unshared(Bytes<32>),
}

pub(super) trait ErasedOverlay: Debug + Send + Sync {
    fn on_event(
        &mut self,
        now: Time,
        event: ErasedEvent,
        peer: &mut Peer,
        out: &mut Out<PluginSearch>,
    );
    fn deadline(&self) -> Option<Time>;
    fn neighbours(&self) -> Vec<Id>;
    fn zones(&self) -> Vec<Prefix>;
}

#[derive(Debug)]
struct Typed<O: Overlay> {
    overlay: O,
    timers: BTreeMap<O::Timer, Time>,
}

pub(super) fn create<O: Overlay>() -> Box<dyn ErasedOverlay> {
    Box::new(Typed { overlay: O::default(), timers: BTreeMap::new() })
}

impl<O: Overlay> ErasedOverlay for Typed<O> {
    fn on_event(
        &mut self,
        now: Time,
        event: ErasedEvent,
        peer: &mut Peer,
        out: &mut Out<PluginSearch>,
    ) {
        let event = match event {
            ErasedEvent::Find(search, question) => Event::Find(search, question),
            ErasedEvent::Left(id) => Event::Left(id),
            ErasedEvent::Lost(id) => Event::Lost(id),
            ErasedEvent::Message(from, encoding) => match wire::decode_value(&encoding) {
                Ok(message) => Event::Message(from.id, message),
                Err(_) => return out.reject(from.peer, Reject::Malformed),
            },
            ErasedEvent::Met(id) => Event::Met(id),
            ErasedEvent::Shared(item) => Event::Shared(item),
            ErasedEvent::Start => Event::Start,
            // If several are due, the peer's timer is due again at once.
            ErasedEvent::Timers => {
                let Some((&timer, _)) =
                    self.timers.iter().filter(|(_, at)| **at <= now).min_by_key(|(_, at)| **at)
                else {
                    return;
                };
                self.timers.remove(&timer);
                Event::Timer(timer)
            }
            ErasedEvent::Unshared(hash) => Event::Unshared(hash),
        };
        let Params { own, rng, .. } = &mut peer.params;
        let mut cx = Context::new(now, own.id, rng, peer.items.as_slice());
        self.overlay.on_event(event, &mut cx);
        for output in cx.into_outputs() {
            match output {
                Output::End(search) => peer.end(search, out),
                Output::Found(search, holder, item, hops) => {
                    peer.on_hit(search, holder, item, hops, out)
                }
                Output::Send(to, message) => peer.send(now, &to, &wire::encode(&message), out),
                Output::Timer(timer, Some(at)) => drop(self.timers.insert(timer, at)),
                Output::Timer(timer, None) => drop(self.timers.remove(&timer)),
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.timers.values().copied().min()
    }

    fn neighbours(&self) -> Vec<Id> {
        self.overlay.neighbours()
    }

    fn zones(&self) -> Vec<Prefix> {
        self.overlay.zones()
    }
}

impl Peer {
    fn note(&mut self, now: Time, node: Node) {
        if self.nodes.len() >= KNOWN_MAX {
            let mut by_use: Vec<(Time, Id)> =
                self.nodes.iter().map(|(id, (_, used_at))| (*used_at, *id)).collect();
            by_use.sort();
            by_use[..KNOWN_MAX / 2].iter().for_each(|(_, id)| _ = self.nodes.remove(id));
        }
        if node.id != self.params.own.id {
            self.nodes.insert(node.id, (node, now));
        }
    }

    fn send(&mut self, now: Time, to: &[Id], encoding: &[u8], out: &mut Out<PluginSearch>) {
        let own = self.params.own;
        let known =
            |id| if id == own.id { Some(own) } else { self.nodes.get(&id).map(|(node, _)| *node) };
        let message = Message::pack(self.tag, own, encoding, known);
        let handle = |id: &Id| {
            let (node, used_at) = self.nodes.get_mut(id)?;
            *used_at = now;
            Some(node.peer)
        };
        out.broadcast(to.iter().filter_map(handle).collect::<Vec<PeerId>>(), message);
    }

    fn on_hit(
        &mut self,
        id: SearchId,
        holder: Id,
        item: Item,
        hops: u16,
        out: &mut Out<PluginSearch>,
    ) {
        let (Some(search), Some(&(holder, _))) =
            (self.searches.get_mut(&id), self.nodes.get(&holder))
        else {
            return;
        };
        if !search.question.is_answered_by(&item) || !search.hits.insert((holder.id, item.hash)) {
            return;
        }
        if search.hits.len() == 1 {
            search.cost.hops = hops.into();
        }
        out.emit(search::Event::Hit { query: search.query, hit: Hit { item, holder }, hops });
        if search.hits.len() >= usize::from(search.wanted) {
            self.end(id, out);
        }
    }

    fn end(&mut self, id: SearchId, out: &mut Out<PluginSearch>) {
        let Some(Search { query, hits, cost, .. }) = self.searches.remove(&id) else { return };
        let result = if hits.is_empty() { Err(Failure::NotFound) } else { Ok(hits.len() as u16) };
        out.emit(search::Event::Ended { query, cost, result });
    }
}

impl PluginSearch {
    /// The overlay's name.
    pub const fn name(&self) -> &'static str {
        self.peer.params.overlay.about.name
    }

    /// The nodes in the overlay's routing table, if it tells them.
    pub fn neighbours(&self) -> Vec<Node> {
        let ids = self.overlay.neighbours().into_iter().collect::<BTreeSet<_>>();
        ids.iter().filter_map(|id| Some(self.peer.nodes.get(id)?.0)).collect()
    }

    /// See [`Overlay::zones`].
    pub fn zones(&self) -> Vec<Prefix> {
        self.overlay.zones()
    }

    pub(crate) const fn tag(&self) -> Tag {
        self.peer.tag
    }

    /// Ends a search, because the host has enough hits.
    pub(crate) fn stop(&mut self, query: QueryId, out: &mut Out<Self>) {
        let search = self.peer.searches.iter().find(|(_, search)| search.query == query);
        if let Some((&id, _)) = search {
            self.peer.end(id, out);
        }
    }

    /// Tells the overlay that a peer has ended for good, if it has heard of that peer.
    pub(crate) fn on_left(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        if self.peer.nodes.contains_key(&node.id) {
            self.tell(now, ErasedEvent::Left(node.id), out);
        }
    }

    /// Updates the peer by an input. Returns what the overlay has to know of it.
    fn event_of(
        &mut self,
        now: Time,
        input: Input<Self>,
        out: &mut Out<Self>,
    ) -> Option<ErasedEvent> {
        let peer = &mut self.peer;
        match input {
            Input::Command(Command::Find { query, .. }) if peer.searches.len() >= SEARCHES_MAX => {
                out.emit(search::Event::Ended {
                    query,
                    cost: Cost::default(),
                    result: Err(Failure::Busy),
                });
                None
            }
            Input::Command(Command::Find { query, question, wanted, options: () }) => {
                let id = SearchId(peer.params.rng.next_u64());
                let ends_at = now + SEARCH_TIME_MAX;
                peer.searches.insert(
                    id,
                    Search {
                        query,
                        question: question.clone(),
                        wanted,
                        hits: Default::default(),
                        cost: Default::default(),
                        ends_at,
                    },
                );
                Some(ErasedEvent::Find(id, question))
            }
            Input::Command(Command::Meet(node)) => {
                peer.note(now, node);
                Some(ErasedEvent::Met(node.id))
            }
            Input::Command(Command::Share(item)) => {
                peer.items.insert(item.clone()).then_some(ErasedEvent::Shared(item))
            }
            Input::Command(Command::Unshare(hash)) => {
                peer.items.remove(&hash).then_some(ErasedEvent::Unshared(hash))
            }
            Input::Message { from, message } => {
                let Some(encoding) = message.unpack().filter(|_| message.sender.peer == from)
                else {
                    out.reject(from, Reject::Malformed);
                    return None;
                };
                message.nodes().for_each(|node| peer.note(now, node));
                Some(ErasedEvent::Message(message.sender, encoding))
            }
            Input::PeerDown(handle) => peer
                .nodes
                .values()
                .find(|(node, _)| node.peer == handle)
                .map(|(node, _)| ErasedEvent::Lost(node.id)),
            // A handle says nothing about who the peer is. `Meet` follows.
            Input::PeerUp(_) => None,
            Input::Timer(_) => {
                peer.deadline = None;
                let over: Vec<SearchId> = peer
                    .searches
                    .iter()
                    .filter(|(_, it)| it.ends_at <= now)
                    .map(|(id, _)| *id)
                    .collect();
                over.into_iter().for_each(|id| peer.end(id, out));
                Some(ErasedEvent::Timers)
            }
        }
    }

    fn tell(&mut self, now: Time, event: ErasedEvent, out: &mut Out<Self>) {
        self.overlay.on_event(now, event, &mut self.peer, out);
        let earliest = self
            .peer
            .searches
            .values()
            .map(|search| search.ends_at)
            .chain(self.overlay.deadline())
            .min();
        if let Some(at) = earliest.filter(|at| self.peer.deadline.is_none_or(|set| *at < set)) {
            self.peer.deadline = Some(at);
            out.set(self.peer.tag, at);
        }
    }
}

impl Protocol for PluginSearch {
    type Params = Params;
    type Message = Message;
    type Timer = Tag;
    type Command = Command<()>;
    type Event = search::Event;
    type Record = gossip::Record;

    fn restore(params: Params, _: impl Iterator<Item = (Key, gossip::Record)>) -> Self {
        let overlay = (params.overlay.create)();
        let tag = tag_of(params.overlay.about.name);
        let peer = Peer {
            params,
            tag,
            items: Default::default(),
            nodes: Default::default(),
            searches: Default::default(),
            deadline: None,
        };
        Self { overlay, peer }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        self.tell(now, ErasedEvent::Start, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        if let Some(event) = self.event_of(now, input, out) {
            self.tell(now, event, out);
        }
    }
}
