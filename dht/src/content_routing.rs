//! Content routing: finds the items that other peers share, and makes this peer's items known.
//!
//! It combines components that do not know each other: the overlays and searches that the peer
//! takes part in, and the exchange of content. There are two ways to find items:
//!
//! - A distributed hash table stores *provider records*, as in IPFS (libp2p/specs,
//!   `kad-dht/README.md`, "Content provider advertisement and discovery"). A record contains the
//!   public key and addresses of a peer that shares an item, and is stored under the item's hash,
//!   its name and each of its keywords. A search reads the records under one of these keys, and
//!   then asks the providers for matching items. Records are signed and expire; see
//!   [`PROVIDER_LIFETIME`](crate::overlay::PROVIDER_LIFETIME).
//! - The other searches name the holders of matching items.
//!
//! Every search ends with holders that have just said so themselves. A record, a server or a
//! superpeer may name a peer that has left, so such holders are asked.
//!
//! Nodes also share the blocks and transactions of the ledger. They divide these among themselves
//! by highest random weight.

mod api;
pub mod attribution;
mod find;
mod join;
mod leave;
mod message;
mod parents;
mod plugins;
mod publish;
mod wiring;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use synod_machine::registry::Tag;
use synod_machine::{Input, Key, Out, Parent, PeerId, PrefetchHint, Protocol, Time};

pub use self::api::{Command, Event};
use self::find::{Searches, Witness};
use self::join::Joining;
pub use self::message::{Message, Record};
use self::publish::Publisher;
pub use self::publish::{OPEN_PUTS_MAX, provider_keys, search_key};
pub use self::wiring::{Member, OutOfRange, Setup, Spread, Wiring};
pub use crate::content::Source;
use crate::overlay::provider::ProviderRules;
use crate::overlay::{Node, Quorum};
use crate::plugin::PluginSearch;
use crate::search::{FloodSearch, Index, Item, Superpeer, flood, index, superpeer};
use crate::{Chord, Contact, ContentExchange, Kademlia, chord, content, kademlia};

/// The configuration. A component without parameters is disabled.
#[derive(Clone, Debug)]
pub struct Params {
    /// The time after which a peer without connections starts new overlays. A peer with connections
    /// tries for twice as long to join the overlays of others, unless its identifier is the
    /// smallest.
    pub begin_after: Duration,
    /// Chord's parameters.
    pub chord: Option<chord::Params>,
    /// This peer's public key and addresses, for its provider records.
    pub contact: Contact,
    /// The parameters of flooding.
    pub flood: Option<flood::Params>,
    /// The parameters of the index.
    pub index: Option<index::Params>,
    /// Kademlia's parameters.
    pub kademlia: Option<kademlia::Params>,
    /// This peer.
    pub own: Node,
    /// The number of replicas of a provider record, and how many of them must confirm a write.
    pub records: Quorum,
    /// The parameters of superpeers.
    pub superpeer: Option<superpeer::Params>,
}

/// The default quorum for reading and writing provider records: two out of three replicas, so that
/// a read sees the last write (DeCandia et al. 2007, "Dynamo", section 4.5).
pub const QUORUM: Quorum = match Quorum::new(2, 3) {
    Ok(quorum) => quorum,
    Err(_) => panic!("two out of three replicas must be a valid quorum"),
};

/// A distributed hash table (DHT).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Dht {
    /// Chord.
    Chord,
    /// Kademlia.
    Kademlia,
}

/// How to search for items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum SearchMode {
    /// By flooding the question to neighbours, for `ttl` hops, or as far as is the default if it
    /// is 0.
    Flood { ttl: u8 },
    /// By asking a central index.
    Index,
    /// By the added overlay with this name.
    Other(&'static str),
    /// By asking a superpeer, which floods the question to other superpeers, with `ttl` as for
    /// `Flood`.
    Superpeer { ttl: u8 },
    /// By reading provider records from a distributed hash table, with this quorum.
    Table(Dht, Quorum),
}

/// The timers of content routing and its components.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A timer of Chord.
    Chord(chord::Timer),
    /// A timer of the exchange of content.
    Content(content::Timer),
    /// A timer of flooding.
    Flood(flood::Timer),
    /// A timer of the index.
    Index(index::Timer),
    /// This peer must try to join the overlays.
    Join,
    /// A timer of Kademlia.
    Kademlia(kademlia::Timer),
    /// The timer of an added overlay.
    Other(Tag),
    /// A provider record is due to be published.
    Publish,
    /// A timer of superpeers.
    Superpeer(superpeer::Timer),
    /// This peer must check whether a known peer is in another part of the overlays.
    Tell,
}

/// The state machine of content routing. Its components are boxed, because most peers have few of
/// them.
#[derive(Debug)]
#[repr(C)] // The components that messages go to share a cache line.
pub struct ContentRouting {
    chord: Option<Box<Chord>>,
    flood: Option<Box<FloodSearch>>,
    kademlia: Option<Box<Kademlia>>,
    superpeer: Option<Box<Superpeer>>,
    index: Option<Box<Index>>,
    added: Vec<PluginSearch>,
    own: Node,
    content: ContentExchange,
    searches: Searches,
    joining: Joining,
    publisher: Publisher,
    /// Records of DHTs that earlier releases stored. They are soft state, which all publishers
    /// write again.
    obsolete: Vec<Key>,
}

impl ContentRouting {
    /// Like [`restore`](Protocol::restore), with all that a [`Setup`] has.
    pub fn new(setup: Setup, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let mut items = Vec::new();
        let mut obsolete = Vec::new();
        for (key, record) in disk {
            match record {
                Record::Content(record) => items.push((
                    Key::new(key.shelf - <Self as Parent<ContentExchange>>::KEYSPACE, key.name),
                    record,
                )),
                Record::Chord(_) | Record::Kademlia(..) => obsolete.push(key),
            }
        }
        let Setup { parts, added, defences, key, round, strategy, timeout } = setup;
        let mut routing = Self {
            chord: parts.chord.map(without_disk),
            flood: parts.flood.map(without_disk),
            kademlia: parts.kademlia.map(without_disk),
            superpeer: parts.superpeer.map(without_disk),
            index: parts.index.map(without_disk),
            added: added.into_iter().map(|params| *without_disk(params)).collect(),
            own: parts.own,
            content: ContentExchange::restore(parts.own, items.into_iter()),
            searches: Searches::new(strategy),
            joining: Joining::new(parts.begin_after, round),
            publisher: Publisher::new(parts.contact, parts.records),
            obsolete,
        };
        routing.content.ask_timeout = timeout;
        routing.kademlia.iter_mut().for_each(|kademlia| kademlia.set_defences(defences));
        routing.set_provider_rules(ProviderRules(key.map(Box::new)));
        routing
    }

    /// Returns this peer.
    pub const fn node(&self) -> Node {
        self.own
    }

    /// Returns the Chord node, if it is enabled.
    pub const fn chord(&self) -> Option<&Chord> {
        unboxed(self.chord.as_ref())
    }

    /// Returns the exchange of content, with the shared items.
    pub const fn content(&self) -> &ContentExchange {
        &self.content
    }

    /// Returns the flooding search, if it is enabled.
    pub const fn flood(&self) -> Option<&FloodSearch> {
        unboxed(self.flood.as_ref())
    }

    /// Returns the index, if it is enabled.
    pub const fn index(&self) -> Option<&Index> {
        unboxed(self.index.as_ref())
    }

    /// Returns the Kademlia node, if it is enabled.
    pub const fn kademlia(&self) -> Option<&Kademlia> {
        unboxed(self.kademlia.as_ref())
    }

    /// Returns the superpeer search, if it is enabled.
    pub const fn superpeer(&self) -> Option<&Superpeer> {
        unboxed(self.superpeer.as_ref())
    }

    /// Returns the number of provider records that must still be published.
    pub fn unpublished(&self) -> usize {
        self.publisher.unpublished()
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Add { ticket, item, bytes } => {
                self.step_content(
                    now,
                    Input::Command(content::Command::Add { ticket, item, bytes }),
                    out,
                );
            }
            Command::Ask { query, question, whom } => {
                self.on_ask(now, query, question, whom, u16::MAX, out)
            }
            Command::AskUntil { query, question, whom, wanted } => {
                self.on_ask(now, query, question, whom, wanted, out)
            }
            Command::Enable { name, seed } => self.enable(now, name, seed, out),
            Command::Fetch { query, item, holders } => {
                self.step_content(
                    now,
                    Input::Command(content::Command::Fetch { query, item, holders }),
                    out,
                );
            }
            Command::Find { query, mode, question, wanted } => {
                self.on_find(now, query, mode, question, wanted, out)
            }
            Command::Leave => self.leave(now, out),
            Command::Left(node) => self.on_left(now, node, out),
            Command::Loaded { ticket, bytes } => {
                self.step_content(
                    now,
                    Input::Command(content::Command::Loaded { ticket, bytes }),
                    out,
                );
            }
            Command::Lookup { query, table, key } => self.on_lookup(now, query, table, key, out),
            Command::Met(node) => self.on_met(now, node, out),
            Command::Offer(item) => {
                self.step_content(now, Input::Command(content::Command::Offer(item.clone())), out);
                self.share(now, item, out);
            }
            Command::Providers { query, nodes } => self.on_providers(now, query, nodes, out),
            Command::Remove(hash) => self.on_remove(now, hash, out),
            Command::Republish(hash) => self.republish(now, hash, out),
            Command::SetIndexServers(servers) => {
                let index = self.index.as_deref_mut();
                let events = step(index, out, |index, out| index.set_servers(now, servers, out));
                self.on_search_events(now, events, Witness::ThirdParty, out);
            }
            Command::SetTimeouts { hop, request } => self.set_timeouts(hop, request),
            Command::SignWith(key) => self.set_provider_rules(ProviderRules(Some(key))),
            Command::Unreachable(peer) => self.on_unreachable(now, peer, out),
        }
    }

    /// The addresses of the first overlay, for a host that prefetches. They never change.
    pub fn hot_memory(&self) -> Range<usize> {
        fn of<P>(component: Option<&P>) -> Option<Range<usize>> {
            let start = core::ptr::from_ref(component?).addr();
            Some(start..start + size_of::<P>())
        }
        of(self.chord())
            .or(of(self.flood()))
            .or(of(self.kademlia()))
            .or(of(self.superpeer()))
            .unwrap_or_default()
    }

    fn set_timeouts(&mut self, hop: Duration, request: Duration) {
        assert!(!hop.is_zero() && !request.is_zero(), "timeouts must be longer than 0");
        self.chord.iter_mut().for_each(|chord| chord.request_timeout = request);
        self.content.ask_timeout = request;
        self.flood.iter_mut().for_each(|flood| flood.params.hop_wait = hop);
        self.index.iter_mut().for_each(|index| index.params.answer_wait = request);
        self.kademlia.iter_mut().for_each(|kademlia| kademlia.request_timeout = request);
        self.superpeer.iter_mut().for_each(|superpeer| superpeer.params.hop_wait = hop);
    }

    fn set_provider_rules(&mut self, rules: ProviderRules) {
        self.chord.iter_mut().for_each(|chord| chord.store.providers = Some(rules.clone()));
        self.kademlia
            .iter_mut()
            .for_each(|kademlia| kademlia.store.providers = Some(rules.clone()));
        self.publisher.rules = rules;
    }

    /// Passes a message to its component. A message for a disabled component is ignored: its sender
    /// cannot know which components are enabled.
    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Chord(message) => self.step_chord(now, Input::Message { from, message }, out),
            Message::Content(message) => {
                self.step_content(now, Input::Message { from, message }, out)
            }
            Message::Flood(message) => self.step_flood(now, Input::Message { from, message }, out),
            Message::Index(message) => self.step_index(now, Input::Message { from, message }, out),
            Message::Kademlia(message) => {
                self.step_kademlia(now, Input::Message { from, message }, out)
            }
            Message::Other(message) => {
                self.step_added(now, message.tag, Input::Message { from, message }, out)
            }
            Message::Superpeer(message) => {
                self.step_superpeer(now, Input::Message { from, message }, out)
            }
        }
    }

    fn on_peer_down(&mut self, peer: PeerId) {
        self.flood.iter_mut().for_each(|flood| flood.on_disconnected(peer));
        self.superpeer.iter_mut().for_each(|superpeer| superpeer.on_disconnected(peer));
    }

    fn on_unreachable(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.step_chord(now, Input::PeerDown(peer), out);
        self.step_content(now, Input::PeerDown(peer), out);
        self.step_flood(now, Input::PeerDown(peer), out);
        self.step_index(now, Input::PeerDown(peer), out);
        self.with_kademlia(now, out, |kademlia, out| kademlia.on_unreachable(now, peer, out));
        self.step_superpeer(now, Input::PeerDown(peer), out);
        self.step_all_added(now, || Input::PeerDown(peer), out);
    }

    fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.step_flood(now, Input::PeerUp(peer), out);
        self.step_superpeer(now, Input::PeerUp(peer), out);
    }

    fn on_timer(&mut self, now: Time, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Chord(timer) => self.step_chord(now, Input::Timer(timer), out),
            Timer::Content(timer) => self.step_content(now, Input::Timer(timer), out),
            Timer::Flood(timer) => self.step_flood(now, Input::Timer(timer), out),
            Timer::Index(timer) => self.step_index(now, Input::Timer(timer), out),
            Timer::Join => self.join(now, out),
            Timer::Kademlia(timer) => self.step_kademlia(now, Input::Timer(timer), out),
            Timer::Other(tag) => self.step_added(now, tag, Input::Timer(tag), out),
            Timer::Publish => self.publish(now, out),
            Timer::Superpeer(timer) => self.step_superpeer(now, Input::Timer(timer), out),
            Timer::Tell => self.check_known_peer(now, out),
        }
    }

    fn step_chord(&mut self, now: Time, input: Input<Chord>, out: &mut Out<Self>) {
        self.with_chord(now, out, |chord, out| chord.handle(now, input, out));
    }

    fn with_chord(
        &mut self,
        now: Time,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut Chord, &mut Out<Chord>),
    ) {
        let was_crowded = self.is_crowded(Dht::Chord);
        for event in step(self.chord.as_deref_mut(), out, act) {
            match event {
                chord::Event::Got { query, result, cost } => {
                    self.on_got(now, query, result, cost, out)
                }
                chord::Event::Joined { result, .. } => self.on_joined(now, Dht::Chord, result, out),
                chord::Event::Left => {}
                chord::Event::LookedUp { query, result, cost } => {
                    out.emit(Event::LookedUp {
                        query,
                        result: result.map(|node| [node].into()),
                        cost,
                    });
                }
                chord::Event::Put { query, result, .. } => {
                    self.on_put(now, query, result.is_ok(), out)
                }
            }
        }
        if was_crowded {
            self.publish(now, out);
        }
    }

    fn step_content(&mut self, now: Time, input: Input<ContentExchange>, out: &mut Out<Self>) {
        self.with_content(now, out, |content, out| content.handle(now, input, out));
    }

    fn with_content(
        &mut self,
        now: Time,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut ContentExchange, &mut Out<ContentExchange>),
    ) {
        for event in step(Some(&mut self.content), out, act) {
            match event {
                content::Event::Added { ticket, item, result } => {
                    if result.is_ok() {
                        self.share(now, item, out);
                    }
                    out.emit(Event::Added { ticket, result });
                }
                content::Event::Answered { query, result, cost } => {
                    self.on_answered(now, query, result, cost, out)
                }
                content::Event::Fetched { query, result, cost } => {
                    out.emit(Event::Fetched { query, result, cost })
                }
                content::Event::Load { ticket, source } => out.emit(Event::Load { ticket, source }),
            }
        }
    }

    fn step_flood(&mut self, now: Time, input: Input<FloodSearch>, out: &mut Out<Self>) {
        let events = step(self.flood.as_deref_mut(), out, |it, out| it.handle(now, input, out));
        self.on_search_events(now, events, Witness::Holder, out);
    }

    fn step_index(&mut self, now: Time, input: Input<Index>, out: &mut Out<Self>) {
        let events = step(self.index.as_deref_mut(), out, |it, out| it.handle(now, input, out));
        self.on_search_events(now, events, Witness::ThirdParty, out);
    }

    fn step_kademlia(&mut self, now: Time, input: Input<Kademlia>, out: &mut Out<Self>) {
        self.with_kademlia(now, out, |kademlia, out| kademlia.handle(now, input, out));
    }

    fn with_kademlia(
        &mut self,
        now: Time,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut Kademlia, &mut Out<Kademlia>),
    ) {
        for event in step(self.kademlia.as_deref_mut(), out, act) {
            match event {
                kademlia::Event::Found { query, result, cost } => {
                    out.emit(Event::LookedUp { query, result, cost })
                }
                kademlia::Event::Got { query, result, cost } => {
                    self.on_got(now, query, result, cost, out)
                }
                kademlia::Event::Joined { result, .. } => {
                    self.on_joined(now, Dht::Kademlia, result, out)
                }
                kademlia::Event::Stored { query, result, .. } => {
                    self.on_put(now, query, result.is_ok(), out)
                }
            }
        }
    }

    fn step_superpeer(&mut self, now: Time, input: Input<Superpeer>, out: &mut Out<Self>) {
        let events = step(self.superpeer.as_deref_mut(), out, |it, out| it.handle(now, input, out));
        self.on_search_events(now, events, Witness::ThirdParty, out);
    }
}

/// Creates a component that has soft state only.
fn without_disk<P: Protocol>(params: P::Params) -> Box<P> {
    Box::new(P::restore(params, core::iter::empty()))
}

/// `Option::as_deref` for constant functions.
#[expect(clippy::borrowed_box, reason = "this function removes the box")]
const fn unboxed<P>(component: Option<&Box<P>>) -> Option<&P> {
    if let Some(component) = component { Some(component) } else { None }
}

/// Lets a component act, if it is enabled, and checks its invariants. Returns its events.
fn step<P: Protocol>(
    component: Option<&mut P>,
    out: &mut Out<ContentRouting>,
    act: impl FnOnce(&mut P, &mut Out<P>),
) -> Vec<P::Event>
where
    ContentRouting: Parent<P>,
{
    let mut events = Vec::new();
    if let Some(component) = component {
        let mut effects = Out::new();
        act(component, &mut effects);
        component.check();
        out.adopt(&mut effects, |event, _| events.push(event));
    }
    events
}

/// Starts a component, if it is enabled.
fn start<P: Protocol>(component: Option<&mut P>, now: Time, out: &mut Out<ContentRouting>)
where
    ContentRouting: Parent<P>,
{
    let events = step(component, out, |component, out| component.start(now, out));
    assert!(events.is_empty(), "a component must not emit events before its first input");
}

impl Protocol for ContentRouting {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        Self::new(params.into(), disk)
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        core::mem::take(&mut self.obsolete).into_iter().for_each(|key| out.forget(key));
        start(self.chord.as_deref_mut(), now, out);
        start(Some(&mut self.content), now, out);
        start(self.flood.as_deref_mut(), now, out);
        start(self.index.as_deref_mut(), now, out);
        start(self.kademlia.as_deref_mut(), now, out);
        start(self.superpeer.as_deref_mut(), now, out);
        self.added.iter_mut().for_each(|added| start(Some(added), now, out));
        let stored: Vec<Item> = self.content.stored().cloned().collect();
        for item in stored {
            self.share(now, item, out);
        }
        self.start_joining(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(peer),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(timer) => self.on_timer(now, timer, out),
        }
    }

    /// The component itself is in [`hot_memory`](Self::hot_memory).
    fn prefetch(&self, message: &Message, hint: PrefetchHint, fetch: impl FnMut(*const u8)) {
        match (message, self.chord(), self.flood(), self.kademlia()) {
            (Message::Chord(message), Some(chord), ..) => chord.prefetch(message, hint, fetch),
            (Message::Flood(message), _, Some(flood), _) => flood.prefetch(message, hint, fetch),
            (Message::Kademlia(message), .., Some(table)) => table.prefetch(message, hint, fetch),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests;
