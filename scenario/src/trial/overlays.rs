//! [`OverlayHost`]: does for the overlays of all simulated peers what a real node does for its own.
//! It tells them whom they meet and lose, and shares their items.

mod attribution;
mod results;
mod searches;

use std::sync::Arc;

use synod_dht::content_routing::{Command, Event, Setup, provider_keys};
use synod_dht::{ContentRouting, Node};
use synod_machine::{PeerId, Rng};
use synod_peer::Peer;
use synod_sim::NetOf;

use self::attribution::{Attribution, Purpose};
use crate::Trial;
use crate::keys::{node_of, peer_of};
use crate::log::searches::{Ring, SearchLog};
use crate::plan::OverlayPlan;
use crate::plan::overlays::Sybils;

/// The number of random peers that one meets at its start, besides its neighbours. A real node
/// finds them by libp2p's Kademlia.
const STRANGERS: usize = 3;
/// The number of draws for each of them.
const DRAWS_MAX: usize = 20;

/// The state of the overlays in a run, apart from the peers.
pub(crate) struct OverlayHost {
    pub(crate) plan: Arc<OverlayPlan>,
    seed: u64,
    nodes: Vec<Node>,
    sybils: Sybils,
    /// The peers that have ever started.
    started: Vec<PeerId>,
    /// By peer: the number of its starts.
    lives: Vec<u32>,
    rng: Rng,
    /// Made for the first lookup that ends.
    ring: Option<Ring>,
    pub(crate) searches: SearchLog,
    pub(crate) attribution: Attribution,
}

impl OverlayHost {
    pub(crate) fn new(plan: OverlayPlan, peers: u32, seed: u64) -> Self {
        let plan = Arc::new(plan);
        let sybils = Sybils::grind(&plan, seed);
        let node = |peer| match sybils.ground.get(&peer) {
            Some(ground) => Node { id: ground.id, peer },
            None => node_of(seed, peer),
        };
        Self {
            seed,
            nodes: (0..peers).map(PeerId).map(node).collect(),
            sybils,
            started: Vec::new(),
            lives: vec![0; peers as usize],
            rng: Rng::new(seed, 0, "strangers"),
            ring: None,
            searches: SearchLog::new(Arc::clone(&plan), peers, seed),
            attribution: Attribution::new(&plan, peers),
            plan,
        }
    }

    pub(crate) fn node(&self, peer: PeerId) -> Node {
        self.nodes[peer.0 as usize]
    }

    /// The setup of a peer that is about to start.
    pub(crate) fn setup(&self, net: &NetOf<Trial>, peer: PeerId) -> Setup {
        let life = self.lives[peer.0 as usize];
        let own = (self.node(peer), self.sybils.nonce(peer));
        self.plan.setup(self.seed, own, life.into(), online_count(net) == 0)
    }

    pub(crate) fn on_start(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        self.meet_strangers(net, peer);
        let life = &mut self.lives[peer.0 as usize];
        self.started.extend((*life == 0).then_some(peer));
        *life += 1;
        let Some(searches) = &self.plan.searches else { return };
        let at = net.now().max(self.searches.sharing_time(peer));
        for item in self.searches.items_of(peer) {
            if at < searches.from && self.plan.modes.iter().any(|mode| mode.table().is_some()) {
                provider_keys(item)
                    .for_each(|key| self.attribution.open(peer, key, Purpose::Record));
            }
            net.command(at, peer, synod_peer::Command::Discovery(Command::Offer(item.clone())));
        }
    }

    pub(crate) fn on_connected(&self, net: &mut NetOf<Trial>, peer: PeerId, other: PeerId) {
        command(net, peer, Command::Met(self.node(other)));
    }

    /// A real node would dial again, and fail.
    pub(crate) fn on_disconnected(net: &mut NetOf<Trial>, peer: PeerId, other: PeerId) {
        command(net, peer, Command::Unreachable(other));
    }

    /// A partition has ended. The connections of real nodes would have timed out during it, and
    /// would open again now.
    pub(crate) fn on_healed(&mut self, net: &mut NetOf<Trial>) {
        for peer in net.peers() {
            if net.is_up(peer) {
                let neighbours: Vec<_> = net.neighbours(peer).filter(|it| net.is_up(*it)).collect();
                neighbours.into_iter().for_each(|other| self.on_connected(net, peer, other));
                self.meet_strangers(net, peer);
            }
        }
    }

    pub(crate) fn on_event(&mut self, net: &mut NetOf<Trial>, peer: PeerId, event: Event) {
        match event {
            Event::Found { query, result, cost } => self.on_found(net, query, result, cost),
            Event::LookedUp { query, result, cost } => self.on_looked_up(net, query, result, cost),
            Event::Providers { query, contacts } => {
                let node = |contact| self.nodes.get(peer_of(contact).0 as usize).copied();
                let nodes = contacts.iter().filter_map(node).collect();
                command(net, peer, Command::Providers { query, nodes });
            }
            // Nothing is stored or fetched.
            Event::Added { .. } | Event::Fetched { .. } | Event::Load { .. } => {}
        }
    }

    /// Introduces a peer to random ones that have joined the tables.
    fn meet_strangers(&mut self, net: &mut NetOf<Trial>, peer: PeerId) {
        let mut met = Vec::new();
        for _ in 0..STRANGERS * DRAWS_MAX {
            let Some(&other) = self.rng.pick(&self.started) else { break };
            if other != peer && !met.contains(&other) && routing(net, other).is_some_and(has_joined)
            {
                met.push(other);
                self.on_connected(net, peer, other);
            }
            if met.len() == STRANGERS {
                break;
            }
        }
    }
}

/// The overlays of a peer that is up.
pub(crate) fn routing(net: &NetOf<Trial>, peer: PeerId) -> Option<&ContentRouting> {
    net.protocol(peer).and_then(Peer::content_routing)
}

pub(crate) fn online_count(net: &NetOf<Trial>) -> u32 {
    (net.stats().starts - net.stats().crashes) as u32
}

fn command(net: &mut NetOf<Trial>, peer: PeerId, command: Command) {
    net.command(net.now(), peer, synod_peer::Command::Discovery(command));
}

fn has_joined(routing: &ContentRouting) -> bool {
    routing.chord().is_none_or(|chord| chord.is_member())
        && routing.kademlia().is_none_or(|kademlia| kademlia.is_joined())
}
