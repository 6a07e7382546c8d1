//! Replaces the neighbours that peers lose to churn, as a host cache does for Gnutella's peers.
//! Each online peer keeps about as many links as it began with. Like the connections of all
//! overlays, new ones cost no messages.

use std::collections::BTreeSet;

use synod_machine::{PeerId, Protocol, Rng};
use synod_sim::Net;

/// The links between online peers.
pub(super) struct Rewiring {
    neighbours: Vec<BTreeSet<PeerId>>,
    /// The number of links that each peer began with.
    degrees: Vec<usize>,
    /// The online peers that have fewer.
    wanting: BTreeSet<PeerId>,
    rng: Rng,
}

impl Rewiring {
    pub(super) fn new<P: Protocol, A>(net: &Net<P, A>, seed: u64) -> Self {
        let neighbours: Vec<BTreeSet<PeerId>> =
            net.peers().map(|peer| net.neighbours(peer).collect()).collect();
        let degrees = neighbours.iter().map(BTreeSet::len).collect();
        Self { neighbours, degrees, wanting: BTreeSet::new(), rng: Rng::new(seed, 0, "rewiring") }
    }

    /// Links the neighbours of a peer that has left to others.
    pub(super) fn on_offline<P: Protocol, A>(&mut self, net: &mut Net<P, A>, peer: PeerId) {
        let orphans = self.neighbours[peer.0 as usize].clone();
        orphans.iter().for_each(|&orphan| self.set_link(net, peer, orphan, false));
        self.wanting.remove(&peer);
        orphans.into_iter().for_each(|orphan| self.fill(net, orphan));
    }

    /// Gives a peer the links that it lacks: to peers that lack some as well, or else in place of a
    /// link between two.
    pub(super) fn fill<P: Protocol, A>(&mut self, net: &mut Net<P, A>, peer: PeerId) {
        for _ in 0..TRIES_MAX {
            let own = &self.neighbours[peer.0 as usize];
            let missing = self.degrees[peer.0 as usize].saturating_sub(own.len());
            let is_stranger = |other: &PeerId| *other != peer && !own.contains(other);
            let partners: Vec<PeerId> = self.wanting.iter().copied().filter(is_stranger).collect();
            if let Some(&partner) = self.rng.pick(&partners).filter(|_| missing > 0) {
                self.set_link(net, peer, partner, true);
            } else if missing < 2 {
                return;
            } else {
                let one = PeerId(self.rng.below(self.neighbours.len() as u64) as u32);
                let others: Vec<PeerId> =
                    self.neighbours[one.0 as usize].iter().copied().filter(is_stranger).collect();
                let Some(&other) = self.rng.pick(&others).filter(|_| is_stranger(&one)) else {
                    continue;
                };
                self.set_link(net, one, other, false);
                self.set_link(net, peer, one, true);
                self.set_link(net, peer, other, true);
            }
        }
    }

    fn set_link<P: Protocol, A>(
        &mut self,
        net: &mut Net<P, A>,
        one: PeerId,
        other: PeerId,
        is_linked: bool,
    ) {
        if is_linked {
            net.connect(one, other);
        } else {
            net.disconnect(one, other);
        }
        for (peer, neighbour) in [(one, other), (other, one)] {
            let own = &mut self.neighbours[peer.0 as usize];
            let _ = if is_linked { own.insert(neighbour) } else { own.remove(&neighbour) };
            let is_wanting = own.len() < self.degrees[peer.0 as usize];
            let _ = if is_wanting { self.wanting.insert(peer) } else { self.wanting.remove(&peer) };
        }
    }
}

/// The number of attempts to find links for a peer. Most succeed, unless nearly all peers are
/// offline.
const TRIES_MAX: usize = 64;
