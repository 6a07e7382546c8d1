//! A whole blockchain peer as one [`Protocol`].
//!
//! A [`Peer`] is made of parts, each a protocol of its own:
//!
//! - the [`ChainNode`] stores the chain, either all of it or its headers only,
//! - [`Neighbours`] decides which peers to connect to,
//! - the [`GossipRouter`] spreads blocks and payments,
//! - the [`relay`], which is optional, announces blocks instead of pushing them,
//! - [`ContentRouting`], which is optional, takes part in overlays that find and serve content.
//!
//! The parts do not know each other. `Peer` passes inputs to them and wraps their effects in the
//! enums of this crate. A new part needs a variant in each enum, an implementation of [`Parent`]
//! and an arm in `Peer::route`.

#![no_std]

extern crate alloc;

mod attacks;
mod behaviour;
mod chain_node;
pub mod codec;
mod compat;
mod gossip_router;
mod interface;
pub mod observation;
mod parents;
pub mod relay;
mod selfish_pool;

use alloc::boxed::Box;
use alloc::vec::Vec;

use synod_consensus::Replica;
use synod_consensus::adversary::{FaultyValidator, GrindingMinter, NothingAtStakeMinter};
use synod_consensus::light::Light;
use synod_dht::{ContentExchange, ContentRouting, Neighbours, content_routing, neighbours};
use synod_machine::{
    Input, Key, Out, Parent, PeerId, PrefetchHint, Protocol, Reject, Time, cache_lines,
};

pub use self::behaviour::Behaviour;
use self::chain_node::to_light_input;
pub use self::chain_node::{ChainNode, ChainNodeParams};
#[expect(deprecated, reason = "old names stay reachable at their old paths")]
pub use self::compat::{Carrier, Keeper, KeeperParams};
use self::gossip_router::{GossipInput, to_replica_input};
pub use self::gossip_router::{GossipParams, GossipRouter, Item};
pub use self::interface::{Command, Event, Message, Record, Timer};
use self::relay::Relay;
use self::selfish_pool::SelfishPool;

/// The parameters of a peer.
#[derive(Clone, Debug)]
pub struct Params {
    /// Whether the peer is honest, or else how it misbehaves.
    pub behaviour: Behaviour,
    /// The parameters of content routing, or `None` for a peer without overlays.
    pub discovery: Option<Box<content_routing::Params>>,
    /// The parameters of the gossip router.
    pub gossip: GossipParams,
    /// The parameters of the chain node.
    pub keeper: ChainNodeParams,
    /// The parameters of the neighbour selection.
    pub neighbours: neighbours::Params,
}

/// Converts the key of a piece of content, as [`content_routing::Event::Load`] gives it, to its key
/// on the peer's disk.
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
    relay: Option<Box<Relay>>,
    /// The secret blocks of a selfish miner.
    selfish_pool: Option<Box<SelfishPool>>,
    gossip_router: GossipRouter,
    /// Makes the replica of a faulty validator misbehave.
    faulty_validator: Option<Box<FaultyValidator>>,
    chain_node: ChainNode,
    neighbours: Neighbours,
    minter: NothingAtStakeMinter,
    grinder: GrindingMinter,
    content_routing: Option<Box<ContentRouting>>,
}

/// The parts that took part in the last step. The others have not changed, so their invariants need
/// no check.
#[derive(Clone, Copy, Default)]
struct Stepped {
    content_routing: bool,
    chain_node: bool,
    neighbours: bool,
}

impl Peer {
    /// The part that stores the chain.
    pub const fn chain_node(&self) -> &ChainNode {
        &self.chain_node
    }

    /// The replica of a full peer.
    ///
    /// # Panics
    ///
    /// If the peer is light. Where that is possible, use [`chain_node`](Self::chain_node).
    pub const fn replica(&self) -> &Replica {
        match &self.chain_node {
            ChainNode::Full(replica) => replica,
            ChainNode::Light(_) => panic!("a light peer has no replica"),
        }
    }

    /// The part that selects neighbours.
    pub const fn neighbours(&self) -> &Neighbours {
        &self.neighbours
    }

    /// The part that spreads blocks and payments.
    pub const fn gossip_router(&self) -> &GossipRouter {
        &self.gossip_router
    }

    /// The part that takes part in overlays, if the peer has it.
    pub fn content_routing(&self) -> Option<&ContentRouting> {
        self.content_routing.as_deref()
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
        self.stepped.content_routing = true;
        let mut effects = Out::new();
        content_routing.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Discovery(event)));
    }

    /// A step of the gossip router. If a new item arrives, the chain node validates it in the same
    /// step.
    fn step_gossip(&mut self, now: Time, input: GossipInput, out: &mut Out<Self>) {
        if let Some(arrived) = self.gossip_router.step(now, input, out) {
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
        let (Some(relay), ChainNode::Full(replica)) = (&mut self.relay, &self.chain_node) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if let Some(block) = relay.on_message(replica, from, message, out) {
            let message = synod_dht::gossip::Message::Push(Item::Block(block));
            self.step_gossip(now, GossipInput::Message { from, message }, out);
        }
    }

    fn step_neighbours(&mut self, now: Time, input: Input<Neighbours>, out: &mut Out<Self>) {
        self.stepped.neighbours = true;
        let mut effects = Out::new();
        self.neighbours.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Neighbours(event)));
    }

    /// A step of the chain node. The items that it publishes go to the gossip router, in order with
    /// its other effects.
    fn step_chain(&mut self, now: Time, input: Input<Replica>, out: &mut Out<Self>) {
        self.stepped.chain_node = true;
        match &mut self.chain_node {
            ChainNode::Full(replica) => {
                let mut effects = Out::new();
                match &mut self.faulty_validator {
                    Some(validator) => validator.handle(replica, now, input, &mut effects),
                    None => replica.handle(now, input, &mut effects),
                }
                let router = &mut self.gossip_router;
                let pool = &mut self.selfish_pool;
                out.adopt(&mut effects, |event, out| {
                    selfish_pool::route(router, pool.as_deref_mut(), replica, now, event, out)
                });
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
        let ChainNode::Light(light) = &mut self.chain_node else { return };
        self.stepped.chain_node = true;
        let mut effects = Out::new();
        light.handle(now, input, &mut effects);
        out.adopt(&mut effects, |event, out| self.gossip_router.route(now, event.into(), out));
    }

    /// Starts all parts, as an honest peer does.
    fn start_parts(&mut self, now: Time, out: &mut Out<Self>) {
        self.gossip_router.start(now, out);
        let mut effects = Out::new();
        self.neighbours.start(now, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(Event::Neighbours(event)));
        match &mut self.chain_node {
            ChainNode::Full(replica) => {
                let mut effects = Out::new();
                match &mut self.faulty_validator {
                    Some(validator) => validator.start(replica, now, &mut effects),
                    None => replica.start(now, &mut effects),
                }
                out.adopt(&mut effects, |event, out| self.gossip_router.route(now, event, out));
            }
            ChainNode::Light(light) => {
                let mut effects = Out::new();
                light.start(now, &mut effects);
                out.adopt(&mut effects, |event, out| {
                    self.gossip_router.route(now, event.into(), out)
                });
            }
        }
        if let Some(content_routing) = &mut self.content_routing {
            let mut effects = Out::new();
            content_routing.start(now, &mut effects);
            out.adopt(&mut effects, |event, out| out.emit(Event::Discovery(event)));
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
        } else if self.behaviour == Behaviour::Honest {
            self.route(now, input, out);
        } else {
            let mut honest_effects = Out::new();
            self.route(now, input, &mut honest_effects);
            self.apply_behaviour(&mut honest_effects, out);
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

impl Protocol for Peer {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let mut contacts = Vec::new();
        let mut chain = Vec::new();
        let mut content = Vec::new();
        for (key, record) in disk {
            match record {
                Record::Neighbours(contact) => {
                    contacts.push((
                        Key::new(key.shelf - <Self as Parent<Neighbours>>::KEYSPACE, key.name),
                        contact,
                    ));
                }
                Record::Discovery(record) => {
                    content.push((
                        Key::new(key.shelf - <Self as Parent<ContentRouting>>::KEYSPACE, key.name),
                        record,
                    ));
                }
                Record::Replica(record) => chain.push((key, record)),
            }
        }
        let content_routing =
            |params| Box::new(ContentRouting::restore(params, content.into_iter()));
        let (faulty_validator, relay) = match &params.keeper {
            ChainNodeParams::Full(params) => {
                (FaultyValidator::new(params).map(Box::new), Relay::new(params.chain.relay()))
            }
            ChainNodeParams::Light(_) => (None, None),
        };
        Self {
            gossip_router: GossipRouter::new(params.gossip),
            neighbours: Neighbours::restore(params.neighbours, contacts.into_iter()),
            chain_node: ChainNode::restore(params.keeper, chain.into_iter()),
            stepped: Stepped { content_routing: true, chain_node: true, neighbours: true },
            behaviour: params.behaviour,
            minter: NothingAtStakeMinter::default(),
            grinder: GrindingMinter::default(),
            selfish_pool: None,
            content_routing: params.discovery.map(|params| content_routing(*params)),
            faulty_validator,
            relay,
        }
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

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.stepped = Stepped::default();
        if self.relay.is_none() {
            return self.behave(now, input, out);
        }
        let mut effects = Out::new();
        self.behave(now, Relay::unpad(input), &mut effects);
        self.relay.iter_mut().for_each(|relay| relay.replace_pushes(&mut effects, out));
    }

    /// Only messages that reach the replica need more than the beginning of the peer. Duplicates do
    /// not.
    fn prefetch(&self, message: &Message, hint: PrefetchHint, prefetch: impl FnMut(*const u8)) {
        match message {
            Message::Gossip(synod_dht::gossip::Message::Push(item))
                if !self.gossip_router.is_recent(item) => {}
            Message::Relay(_) | Message::Replica(_) => {}
            Message::Discovery(_) | Message::Gossip(_) => return,
        }
        match (hint, &self.chain_node) {
            (PrefetchHint::First, _) => cache_lines(core::slice::from_ref(self)).for_each(prefetch),
            (PrefetchHint::Second, ChainNode::Full(replica)) => {
                replica.hot_memory().for_each(prefetch)
            }
            (PrefetchHint::Second, ChainNode::Light(_)) => {}
        }
    }

    /// 1. The invariants of the gossip router and of the selfish pool hold.
    /// 2. The invariants of every other part that took part in the last step hold.
    fn check(&self) {
        self.gossip_router.check();
        if let Some(pool) = &self.selfish_pool {
            pool.check();
        }
        if self.stepped.content_routing {
            self.content_routing.iter().for_each(|content_routing| content_routing.check());
        }
        if self.stepped.chain_node {
            self.chain_node.check();
        }
        if self.stepped.neighbours {
            self.neighbours.check();
        }
    }
}

#[cfg(test)]
mod tests;
