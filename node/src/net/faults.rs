//! What is injected into a node: faults, which come and go, and the routes of an emulated network,
//! which stay.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use libp2p::PeerId;
use synod_machine::Rng;
use synod_peer::Behaviour;

use crate::api::types::ClockError;

/// Injected faults of one link. They apply to what this node *sends*, so that a round trip has the
/// delays of both ends. They work on TCP only, so a link with faults never uses QUIC.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Shape {
    /// The delay of every byte.
    pub delay_ms: u64,
    /// The maximum random deviation from the delay, up or down. Bytes never overtake each other.
    pub jitter_ms: u64,
    /// The share of lost packets, from 0 to 1. Losses show as stalls, because the stream waits for
    /// retransmissions.
    pub loss: f64,
    /// The bandwidth limit in bytes per second; 0 is unlimited.
    pub bandwidth_bytes_per_s: u64,
}

/// All injected faults of a node. [`api::types::Faults`](crate::api::types::Faults) explains them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Faults {
    /// Peers that are cut off in both directions.
    pub cut: BTreeSet<PeerId>,
    /// Whether all peers but [`Routes::members`] are cut off, too.
    pub cut_external: bool,
    /// The time after which the connections to those are closed.
    pub notice: Option<Duration>,
    /// Faults of all links that are not in `links`. Its bandwidth is that of all links together.
    pub default: Shape,
    /// Faults of the links to single peers.
    pub links: BTreeMap<PeerId, Shape>,
    /// Peers to which all frames are lost.
    pub lost_to: BTreeSet<PeerId>,
    /// Peers from which all frames and gossipsub messages are lost.
    pub lost_from: BTreeSet<PeerId>,
    /// The share of sent frames and gossipsub messages that are lost.
    pub omit_sent: f64,
    /// The share of received frames and gossipsub messages that are lost.
    pub omit_received: f64,
    /// The error of the driver's clock.
    pub clock: Option<ClockError>,
    /// The behaviour, in place of the configured one.
    pub behaviour: Option<Behaviour>,
}

/// The links of a node in an emulated network. The default is loopback as it is.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Routes {
    /// The present and removed nodes of the devnet. All other peers are external.
    pub members: BTreeSet<PeerId>,
    /// The route to each peer of the network.
    pub to: BTreeMap<PeerId, Route>,
    /// Equally likely delays, one of which is added to each transmission.
    pub jitter: Vec<Duration>,
    /// The limit of all links together, in bytes per second.
    pub upload: Option<u64>,
    /// The share of frames and gossipsub messages that are lost.
    pub loss: f64,
    /// The share of frames that arrive twice.
    pub duplicate: f64,
    /// The share of frames that later ones may overtake.
    pub reorder: f64,
}

/// The way to one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// The time that a byte takes.
    pub delay: Duration,
    /// The limit in bytes per second.
    pub bandwidth: Option<u64>,
}

/// What happens to the bytes for one peer: its route and its faults together.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Path {
    pub(super) delay: Duration,
    /// The maximum deviation from the delay.
    pub(super) jitter: Duration,
    /// Whether a delay of [`Routes::jitter`] is added.
    pub(super) is_routed: bool,
    pub(super) loss: f64,
    /// The limit of this link, in bytes per second.
    pub(super) bandwidth: Option<u64>,
    /// The limit of all links together.
    pub(super) upload: Option<u64>,
}

/// What happens to a frame that is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fate {
    /// How often it arrives.
    pub(super) copies: usize,
    /// How long it is held back, while later frames pass.
    pub(super) held_for: Duration,
}

impl Fate {
    pub(super) const UNHARMED: Self = Self { copies: 1, held_for: Duration::ZERO };
}

impl Faults {
    /// Whether the peer is cut off.
    pub(super) fn is_cut(&self, routes: &Routes, peer: &PeerId) -> bool {
        self.cut.contains(peer) || self.cut_external && !routes.members.contains(peer)
    }

    /// Whether the node's behaviour is to pass on no blocks and transactions by gossip. The peer
    /// sees to that itself, unless the gossip is gossipsub.
    pub(crate) fn withholds_gossip(&self) -> bool {
        matches!(self.behaviour, Some(Behaviour::Hoard | Behaviour::Mute))
    }

    /// Whether the node's behaviour is to hand out no provider records of libp2p's Kademlia.
    pub(super) fn withholds_providers(&self) -> bool {
        matches!(self.behaviour, Some(Behaviour::Mute | Behaviour::Sabotage))
    }

    pub(super) fn path(&self, routes: &Routes, peer: &PeerId) -> Path {
        let own = self.links.get(peer);
        let shape = own.unwrap_or(&self.default);
        let route = routes.to.get(peer);
        let narrower = |fault: u64, route: Option<u64>| {
            route.into_iter().chain((fault > 0).then_some(fault)).min()
        };
        let own_bandwidth = own.map_or(0, |shape| shape.bandwidth_bytes_per_s);
        Path {
            delay: Duration::from_millis(shape.delay_ms)
                + route.map_or(Duration::ZERO, |it| it.delay),
            jitter: Duration::from_millis(shape.jitter_ms),
            is_routed: route.is_some() && !routes.jitter.is_empty(),
            loss: shape.loss,
            bandwidth: narrower(own_bandwidth, route.and_then(|route| route.bandwidth)),
            upload: narrower(self.default.bandwidth_bytes_per_s, routes.upload),
        }
    }

    /// Whether any frame or gossipsub message may be lost, repeated or held back.
    pub(super) fn harm_messages(&self, routes: &Routes) -> bool {
        let shares =
            [self.omit_sent, self.omit_received, routes.loss, routes.duplicate, routes.reorder];
        shares.iter().any(|share| *share > 0.0)
            || !self.lost_to.is_empty()
            || !self.lost_from.is_empty()
            || self.withholds_gossip()
    }

    pub(super) fn draw_fate(&self, routes: &Routes, to: &PeerId, rng: &mut Rng) -> Fate {
        if self.lost_to.contains(to) || happens(self.omit_sent, rng) || happens(routes.loss, rng) {
            return Fate { copies: 0, ..Fate::UNHARMED };
        }
        let held_for = happens(routes.reorder, rng).then(|| rng.pick(&routes.jitter).copied());
        Fate {
            copies: 1 + usize::from(happens(routes.duplicate, rng)),
            held_for: held_for.flatten().unwrap_or_default(),
        }
    }

    pub(super) fn draw_loss(&self, from: &PeerId, rng: &mut Rng) -> bool {
        self.lost_from.contains(from) || happens(self.omit_received, rng)
    }

    /// Draws whether a message is lost that gossipsub would publish or forward. Gossipsub chooses
    /// the receivers, so one draw holds for all of them.
    pub(super) fn draw_sent_gossip_loss(&self, rng: &mut Rng) -> bool {
        self.withholds_gossip() || happens(self.omit_sent, rng)
    }

    /// Draws whether one copy of a gossipsub message is lost. The receiver also draws for the
    /// route, because the sender cannot drop single copies.
    pub(super) fn draw_received_gossip_loss(
        &self,
        routes: &Routes,
        from: &PeerId,
        rng: &mut Rng,
    ) -> bool {
        self.draw_loss(from, rng) || happens(routes.loss, rng)
    }
}

fn happens(share: f64, rng: &mut Rng) -> bool {
    ((rng.next_u64() >> 11) as f64) < share * (1_u64 << 53) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_add_to_a_route_and_a_links_own_replace_the_default() {
        let [near, far, stranger] = [(); 3].map(|()| PeerId::random());
        let route = Route { delay: Duration::from_micros(2_500), bandwidth: Some(900) };
        let to = [(near, route), (far, route)].into();
        let routes = Routes { to, upload: Some(700), ..Routes::default() };
        let default = Shape { delay_ms: 10, bandwidth_bytes_per_s: 500, ..Shape::default() };
        let links = [(far, Shape { delay_ms: 40, ..Shape::default() })].into();
        let faults = Faults { default, links, ..Faults::default() };
        let paths = [near, far, stranger].map(|peer| faults.path(&routes, &peer));
        assert_eq!(paths.map(|path| path.delay.as_micros()), [12_500, 42_500, 10_000]);
        assert_eq!(paths.map(|path| path.bandwidth), [Some(900), Some(900), None]);
        assert_eq!(paths.map(|path| path.upload), [Some(500); 3]);
        assert_eq!(Faults::default().path(&Routes::default(), &near), Path::default());
    }

    #[test]
    fn frames_are_lost_and_repeated_as_often_as_configured() {
        let [peer, lost] = [(); 2].map(|()| PeerId::random());
        let routes = Routes { loss: 0.5, duplicate: 0.2, ..Routes::default() };
        let faults = Faults { omit_sent: 0.5, lost_to: [lost].into(), ..Faults::default() };
        let mut rng = Rng::new(1, 0, "frames");
        let mut arrivals = |to| -> usize {
            (0..10_000).map(|_| faults.draw_fate(&routes, &to, &mut rng).copies).sum()
        };
        assert!((2_800..3_200).contains(&arrivals(peer)), "a quarter arrives, a fifth of it twice");
        assert_eq!(arrivals(lost), 0);
        assert!(!faults.draw_loss(&lost, &mut rng), "the other direction works");
    }

    #[test]
    fn gossipsub_messages_are_lost_as_often_as_configured() {
        let peer = PeerId::random();
        let routes = Routes { loss: 0.5, ..Routes::default() };
        let faults = Faults { omit_sent: 0.3, omit_received: 0.5, ..Faults::default() };
        let mut rng = Rng::new(1, 0, "gossip");
        let sent = (0..10_000).filter(|_| faults.draw_sent_gossip_loss(&mut rng)).count();
        assert!((2_800..3_200).contains(&sent), "{sent}");
        let is_lost = |_: &u32| faults.draw_received_gossip_loss(&routes, &peer, &mut rng);
        let received = (0..10_000).filter(is_lost).count();
        assert!((7_300..7_700).contains(&received), "half by the route, half of the rest omitted");
    }
}
