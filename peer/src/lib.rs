//! A whole blockchain peer as one [`Protocol`].
//!
//! A [`Peer`] is made of parts, each a protocol of its own:
//!
//! - the [`ChainNode`] stores the chain, either all of it or its headers only,
//! - [`Neighbours`] decides which peers to connect to,
//! - a router spreads blocks and transactions by some kind of [`Gossip`],
//! - the [`relay`], which is optional, announces blocks instead of pushing them,
//! - [`ContentRouting`], which is optional, takes part in overlays that find and serve content.
//!
//! A peer without a chain has content routing only. The parts do not know each other. `Peer` passes
//! inputs to them and wraps their effects in the enums of this crate. A new part needs a variant in
//! each enum, an implementation of [`Parent`] and an arm in `Peer::route`.

#![no_std]

extern crate alloc;

mod attacks;
mod behaviour;
mod chain_node;
pub mod codec;
pub mod detail;
mod gossip_router;
mod interface;
pub mod observation;
mod params;
mod parents;
pub mod relay;
mod router;
mod selfish_pool;
mod tree_router;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use synod_consensus::Replica;
use synod_consensus::adversary::{FaultyValidator, GrindingMinter, NothingAtStakeMinter};
use synod_consensus::light::Light;
use synod_dht::{ContentExchange, ContentRouting, Neighbours};
use synod_ledger::Bundling;
use synod_machine::{
    Effect, Input, Key, Out, Parent, PeerId, PrefetchHint, Protocol, Reject, Time, Wire,
    cache_lines,
};

pub use self::behaviour::Behaviour;
use self::chain_node::to_light_input;
pub use self::chain_node::{ChainNode, ChainNodeParams};
use self::gossip_router::{GossipInput, to_replica_input};
pub use self::gossip_router::{GossipParams, GossipRouter, Item};
pub use self::interface::{Command, Event, Message, Record, Timer};
pub use self::params::{ChainParts, Gossip, Params, Parts};
use self::relay::Relay;
use self::router::Router;
use self::selfish_pool::SelfishPool;
use self::tree_router::NOBODY;

/// Converts the key of a piece of content, as a `Load` event of [`ContentRouting`] gives it, to its
/// key on the peer's disk.
pub fn content_key(key: Key) -> Key {
    let offset = <Peer as Parent<ContentRouting>>::KEYSPACE
        + <ContentRouting as Parent<ContentExchange>>::KEYSPACE;
    Key::new(key.shelf + offset, key.name)
}

/// A blockchain peer.
///
/// The effects of its parts go through buffers that exist only during a step, so that an idle peer
/// needs no memory for them. The fields that the most frequent messages need come first, because a
/// simulator prefetches the beginning of a peer.
#[repr(C)]
pub struct Peer {
    stepped: Stepped,
    behaviour: Behaviour,
    /// Whether the chain has a [`Bundling`]. Each message that is sent asks.
    is_weighed: bool,
    relay: Option<Box<Relay>>,
    /// The secret blocks of a selfish miner.
    selfish_pool: Option<Box<SelfishPool>>,
    chain: Option<Box<ChainSide>>,
    content_routing: Option<Box<ContentRouting>>,
    /// [`ContentRouting::hot_memory`], which is thus known without a further read.
    overlay_memory: Range<usize>,
    router: Router,
}

const CACHE_LINE_BYTES: usize = 64;

/// The parts that only a peer with a chain has.
#[repr(C)]
struct ChainSide {
    /// Makes the replica of a faulty validator misbehave.
    faulty_validator: Option<Box<FaultyValidator>>,
    node: ChainNode,
    neighbours: Neighbours,
    minter: NothingAtStakeMinter,
    grinder: GrindingMinter,
}

/// The parts that took part in the last step. The others have not changed, so their invariants need
/// no check.
#[derive(Clone, Copy, Default)]
struct Stepped {
    chain_node: bool,
    neighbours: bool,
}

impl Peer {
    /// Like [`restore`](Protocol::restore), with all that [`Parts`] can say.
    pub fn assemble(parts: Parts, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let mut contacts = Vec::new();
        let mut chain = Vec::new();
        let mut content = Vec::new();
        for (key, record) in disk {
            match record {
                Record::Neighbours(contact) => contacts.push((own_key::<Neighbours>(key), contact)),
                Record::Discovery(record) => content.push((own_key::<ContentRouting>(key), record)),
                Record::Replica(record) => chain.push((key, record)),
            }
        }
        let content_routing =
            parts.overlays.map(|setup| Box::new(ContentRouting::new(setup, content.into_iter())));
        let mut peer = Self {
            stepped: Stepped { chain_node: true, neighbours: true },
            behaviour: parts.behaviour,
            is_weighed: false,
            relay: None,
            selfish_pool: None,
            chain: None,
            overlay_memory: content_routing.as_ref().map_or(0..0, |it| it.hot_memory()),
            content_routing,
            router: Router::Plain(GossipRouter::Host),
        };
        let Some(ChainParts { gossip, keeper, neighbours }) = parts.chain else { return peer };
        let mut faulty_validator = None;
        if let ChainNodeParams::Full(params) = &keeper {
            faulty_validator = FaultyValidator::new(params).map(Box::new);
            peer.relay = Relay::new(params.chain.relay(), params.chain.bundling());
        }
        let mut node = ChainNode::restore(keeper, chain.into_iter());
        peer.is_weighed = node.chain().bundling() != Bundling::NONE;
        peer.router = Router::new(gossip, &mut node);
        peer.chain = Some(Box::new(ChainSide {
            faulty_validator,
            node,
            neighbours: Neighbours::restore(neighbours, contacts.into_iter()),
            minter: NothingAtStakeMinter::default(),
            grinder: GrindingMinter::default(),
        }));
        peer
    }

    /// The part that stores the chain.
    ///
    /// # Panics
    ///
    /// If the peer has no chain.
    pub const fn chain_node(&self) -> &ChainNode {
        &self.chain_side().node
    }

    /// The replica of a full node.
    ///
    /// # Panics
    ///
    /// If the peer is light or has no chain. Where that is possible, use
    /// [`full_replica`](Self::full_replica).
    pub const fn replica(&self) -> &Replica {
        self.full_replica().expect("only a full node has a replica")
    }

    /// The replica, if this is a full node.
    pub const fn full_replica(&self) -> Option<&Replica> {
        let Some(chain) = &self.chain else { return None };
        match &chain.node {
            ChainNode::Full(replica) => Some(replica),
            ChainNode::Light(_) => None,
        }
    }

    /// The part that selects neighbours.
    ///
    /// # Panics
    ///
    /// If the peer has no chain.
    pub const fn neighbours(&self) -> &Neighbours {
        &self.chain_side().neighbours
    }

    /// The protocol of [`Gossip::Plain`]. With other gossip this is [`GossipRouter::Host`].
    pub const fn gossip_router(&self) -> &GossipRouter {
        match &self.router {
            Router::Plain(router) => router,
            Router::Tree(_) => &GossipRouter::Host,
        }
    }

    /// The part that takes part in overlays, if the peer has it.
    pub fn content_routing(&self) -> Option<&ContentRouting> {
        self.content_routing.as_deref()
    }

    const fn chain_side(&self) -> &ChainSide {
        match &self.chain {
            Some(chain) => chain,
            None => panic!("the peer has no chain"),
        }
    }

    /// A peer without overlays ignores the input: other peers cannot know that it has none, and may
    /// send it messages.
    fn step_content_routing(
        &mut self,
        now: Time,
        input: Input<ContentRouting>,
        out: &mut Out<Self>,
    ) {
        let Some(content_routing) = &mut self.content_routing else { return };
        let mut effects = Out::new();
        content_routing.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Discovery(event)));
    }

    /// The message and the overlays are behind pointers, so they are asked one turn later.
    fn prefetch_overlay(
        &self,
        message: &synod_dht::content_routing::Message,
        hint: PrefetchHint,
        mut prefetch: impl FnMut(*const u8),
    ) {
        let Some(content_routing) = self.content_routing.as_deref() else { return };
        if hint == PrefetchHint::Second {
            return content_routing.prefetch(message, PrefetchHint::First, prefetch);
        }
        cache_lines(core::slice::from_ref(message)).for_each(&mut prefetch);
        cache_lines(core::slice::from_ref(content_routing)).take(2).for_each(&mut prefetch);
        let Range { start, end } = self.overlay_memory;
        let lines = (start - start % CACHE_LINE_BYTES..end).step_by(CACHE_LINE_BYTES);
        lines.map(core::ptr::without_provenance).for_each(prefetch);
    }

    /// A step of the gossip router. If a new item arrives, the chain node validates it in the same
    /// step.
    fn step_gossip(&mut self, now: Time, input: GossipInput, out: &mut Out<Self>) {
        if let Some(arrived) = self.router.step(now, input, out) {
            self.step_chain(now, to_replica_input(arrived), out);
        }
    }

    /// A step of the relay. A block that becomes complete goes to the gossip router in the same
    /// step.
    fn step_relay(
        &mut self,
        now: Time,
        from: PeerId,
        message: relay::Message,
        out: &mut Out<Self>,
    ) {
        let node = self.chain.as_ref().map(|chain| &chain.node);
        let (Some(relay), Some(ChainNode::Full(replica))) = (&mut self.relay, node) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if let Some(block) = relay.on_message(replica, from, message, out) {
            let message = synod_dht::gossip::Message::Push(Item::Block(block));
            self.step_gossip(now, GossipInput::Message { from, message }, out);
        }
    }

    fn step_neighbours(&mut self, now: Time, input: Input<Neighbours>, out: &mut Out<Self>) {
        let Some(chain) = &mut self.chain else { return };
        self.stepped.neighbours = true;
        let mut effects = Out::new();
        chain.neighbours.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Neighbours(event)));
    }

    /// A step of the chain node. The items that it publishes go to the gossip router, in order with
    /// its other effects.
    fn step_chain(&mut self, now: Time, input: Input<Replica>, out: &mut Out<Self>) {
        let Some(chain) = &mut self.chain else { return };
        self.stepped.chain_node = true;
        match &mut chain.node {
            ChainNode::Full(replica) => {
                let mut effects = out.lend();
                match &mut chain.faulty_validator {
                    Some(validator) => validator.handle(replica, now, input, &mut effects),
                    None => replica.handle(now, input, &mut effects),
                }
                let router = &mut self.router;
                let pool = &mut self.selfish_pool;
                out.adopt(&mut effects, |event, out| {
                    selfish_pool::route(router, pool.as_deref_mut(), replica, now, event, out)
                });
                out.give_back(effects);
                if let Some(pool) = pool {
                    selfish_pool::publish(router, now, pool.on_public_blocks(replica.tree()), out);
                }
            }
            ChainNode::Light(_) => {
                to_light_input(input)
                    .into_iter()
                    .for_each(|input| self.step_light(now, input, out));
            }
        }
    }

    fn step_light(&mut self, now: Time, input: Input<Light>, out: &mut Out<Self>) {
        let node = self.chain.as_mut().map(|chain| &mut chain.node);
        let Some(ChainNode::Light(light)) = node else { return };
        self.stepped.chain_node = true;
        let mut effects = Out::new();
        light.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| self.router.route(now, event.into(), out));
    }

    /// Starts all parts, as an honest peer does.
    fn start_parts(&mut self, now: Time, out: &mut Out<Self>) {
        self.start_chain(now, out);
        if let Some(content_routing) = &mut self.content_routing {
            let mut effects = Out::new();
            content_routing.start(now, &mut effects);
            out.adopt(&mut effects, |event, out| out.emit(Event::Discovery(event)));
        }
    }

    fn start_chain(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(chain) = &mut self.chain else { return };
        self.router.start(now, out);
        let mut effects = Out::new();
        chain.neighbours.start(now, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Neighbours(event)));
        match &mut chain.node {
            ChainNode::Full(replica) => {
                let mut effects = Out::new();
                match &mut chain.faulty_validator {
                    Some(validator) => validator.start(replica, now, &mut effects),
                    None => replica.start(now, &mut effects),
                }
                out.adopt(&mut effects, |event, out| self.router.route(now, event, out));
            }
            ChainNode::Light(light) => {
                let mut effects = Out::new();
                light.start(now, &mut effects);
                out.adopt(&mut effects, |event, out| self.router.route(now, event.into(), out));
            }
        }
    }

    fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.step_gossip(now, GossipInput::PeerDown(peer), out);
        self.step_neighbours(now, Input::PeerDown(peer), out);
        self.step_chain(now, Input::PeerDown(peer), out);
        self.step_content_routing(now, Input::PeerDown(peer), out);
    }

    fn on_peer_up(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        self.step_gossip(now, GossipInput::PeerUp(peer), out);
        self.step_neighbours(now, Input::PeerUp(peer), out);
        self.step_chain(now, Input::PeerUp(peer), out);
        self.step_content_routing(now, Input::PeerUp(peer), out);
    }

    /// Handles an input as the peer's behaviour demands.
    #[inline]
    fn behave(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        if let Input::Command(Command::Behave(behaviour)) = input {
            if core::mem::replace(&mut self.behaviour, behaviour).has_own_minter() {
                // The replica's timer may have fired in the meantime, without effect.
                out.set(Timer::Replica(synod_consensus::Timer::Mint), now);
            }
            self.begin_behaviour(now, out);
            self.finish_tree_step(now, out);
        } else if self.behaviour == Behaviour::Honest {
            self.step(now, input, out);
        } else {
            let mut honest_effects = Out::new();
            self.step(now, input, &mut honest_effects);
            self.apply_behaviour(&mut honest_effects, out);
        }
    }

    /// Handles an input as an honest peer does.
    #[inline]
    fn step(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        if let Router::Plain(_) = self.router {
            return self.route(now, input, out);
        }
        let mut effects = Out::new();
        self.route(now, input, &mut effects);
        self.finish_tree_step(now, &mut effects);
        let is_blameless =
            |effect: &Effect<Self>| matches!(effect, Effect::Reject { peer: NOBODY, .. });
        effects.drain().filter(|effect| !is_blameless(effect)).for_each(|effect| out.add(effect));
    }

    /// Offers the replica the items that it may take by now, and passes on those that it took.
    fn finish_tree_step(&mut self, now: Time, out: &mut Out<Self>) {
        while let Router::Tree(tree) = &mut self.router {
            let Some(arrived) = tree.next_retry() else {
                return tree.pass_on(self.content_routing.as_deref(), out);
            };
            self.step_chain(now, to_replica_input(arrived), out);
        }
    }

    /// Passes an input to the part that it is for.
    fn route(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(Command::Behave(behaviour)) => self.behaviour = behaviour,
            Input::Command(Command::Discovery(command)) => {
                self.step_content_routing(now, Input::Command(command), out);
            }
            Input::Command(Command::Neighbours(command)) => {
                self.step_neighbours(now, Input::Command(command), out)
            }
            Input::Command(Command::Replica(command)) => {
                self.step_chain(now, Input::Command(command), out)
            }
            Input::Message { from, message: Message::Replica(message) } => {
                self.step_chain(now, Input::Message { from, message }, out);
            }
            Input::Message { from, message: Message::Gossip(message) } => {
                self.step_gossip(now, GossipInput::Message { from, message }, out);
            }
            Input::Message { from, message: Message::Discovery(message) } => {
                self.step_content_routing(now, Input::Message { from, message: *message }, out);
            }
            Input::Message { from, message: Message::Relay(message) } => {
                self.step_relay(now, from, message, out)
            }
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            Input::PeerUp(peer) => self.on_peer_up(now, peer, out),
            Input::Timer(Timer::Deceit) => self.on_attack_timer(now, out),
            Input::Timer(Timer::Discovery(timer)) => {
                self.step_content_routing(now, Input::Timer(timer), out)
            }
            // Such a peer mints in `on_attack_timer`.
            Input::Timer(Timer::Replica(synod_consensus::Timer::Mint))
                if self.behaviour.has_own_minter() => {}
            Input::Timer(Timer::Gossip(timer)) => {
                self.step_gossip(now, GossipInput::Timer(timer), out)
            }
            Input::Timer(Timer::Light(timer)) => self.step_light(now, Input::Timer(timer), out),
            Input::Timer(Timer::Neighbours(timer)) => {
                self.step_neighbours(now, Input::Timer(timer), out)
            }
            Input::Timer(Timer::Replica(timer)) => self.step_chain(now, Input::Timer(timer), out),
        }
    }
}

/// Converts a key on the peer's disk to the one that a part knows.
fn own_key<P: Protocol>(key: Key) -> Key
where
    Peer: Parent<P>,
{
    Key::new(key.shelf - <Peer as Parent<P>>::KEYSPACE, key.name)
}

impl Protocol for Peer {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        Self::assemble(params.into(), disk)
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        if self.behaviour == Behaviour::Honest {
            return self.start_parts(now, out);
        }
        let mut honest_effects = Out::new();
        self.start_parts(now, &mut honest_effects);
        self.apply_behaviour(&mut honest_effects, out);
        self.begin_behaviour(now, out);
    }

    #[inline]
    fn weighed_len(&self, message: &Message) -> usize {
        if self.is_weighed {
            message.weighed_len(self.chain_node().chain())
        } else {
            message.encoded_len()
        }
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.stepped = Stepped::default();
        if self.relay.is_none() {
            return self.behave(now, input, out);
        }
        let mut effects = out.lend::<Self>();
        self.behave(now, Relay::unpad(input), &mut effects);
        self.relay.iter_mut().for_each(|relay| relay.replace_pushes(&mut effects, out));
        out.give_back(effects);
    }

    /// A duplicate needs no more than the beginning of the peer.
    fn prefetch(&self, message: &Message, hint: PrefetchHint, mut prefetch: impl FnMut(*const u8)) {
        match message {
            Message::Discovery(message) => return self.prefetch_overlay(message, hint, prefetch),
            Message::Gossip(synod_dht::gossip::Message::Push(item))
                if !self.gossip_router().is_recent(item) => {}
            Message::Relay(_) | Message::Replica(_) => {}
            Message::Gossip(_) => return,
        }
        let Some(chain) = self.chain.as_deref() else { return };
        match hint {
            PrefetchHint::First => cache_lines(core::slice::from_ref(chain)).for_each(prefetch),
            PrefetchHint::Second => {
                let ChainNode::Full(replica) = &chain.node else { return };
                if let Message::Gossip(message) = message {
                    self.gossip_router().prefetch(message, &mut prefetch);
                }
                match message {
                    Message::Gossip(synod_dht::gossip::Message::Push(Item::Payment(tx))) => {
                        replica.mempool().hot_memory(tx).for_each(prefetch);
                    }
                    _ => replica.hot_memory().for_each(prefetch),
                }
            }
        }
    }

    fn prefetch_for_timer(&self, hint: PrefetchHint, prefetch: impl FnMut(*const u8)) {
        let Some(chain) = self.chain.as_deref() else { return };
        if hint == PrefetchHint::First {
            cache_lines(core::slice::from_ref(chain)).for_each(prefetch);
        } else if let ChainNode::Full(replica) = &chain.node {
            replica.hot_memory().for_each(prefetch);
        }
    }

    /// 1. The invariants of the gossip router and of the selfish pool hold.
    /// 2. The invariants of every other part that took part in the last step hold. The overlays
    ///    check their own.
    fn check(&self) {
        self.router.check();
        if let Some(pool) = &self.selfish_pool {
            pool.check();
        }
        let Some(chain) = &self.chain else { return };
        if self.stepped.chain_node {
            chain.node.check();
        }
        if self.stepped.neighbours {
            chain.neighbours.check();
        }
    }
}

#[cfg(test)]
mod tests;
