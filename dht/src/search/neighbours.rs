//! The neighbours that a peer sends its searches to: the connected peers, or a partial view that is
//! shuffled.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{PeerId, Reject, Rng, Time, cache_lines};

use crate::gossip::{DESCRIPTORS_MAX, Descriptor, NEIGHBOURS_MAX, NeighbourList, TickSchedule};
use crate::overlay::Node;
use crate::partial_view::PartialView;

/// The parameters of peer sampling, with which neighbours come from a shuffled partial view and not
/// from connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sampling {
    /// The first entries of the view. Some later shuffles are with these nodes too, so that the two
    /// parts of a divided network find each other again.
    pub bootstrap: Vec<Node>,
    /// The number of entries to swap in a shuffle.
    pub length: usize,
    /// The time between two shuffles that this peer starts.
    pub period: Duration,
    /// The size of the view.
    pub view_max: usize,
}

/// On average, one in this many shuffles is with a bootstrap node.
const BOOTSTRAP_ONE_IN: u64 = 8;
/// The number of introduced nodes that a peer remembers beside its view.
const MET_MAX: usize = 8;

impl Sampling {
    /// A view of 8 peers, 4 of which are swapped. Voulgaris et al. 2005 evaluate these values among
    /// others, and most of Gnutella's peers had 3 to 10 neighbours (Saroiu et al. 2002, "A
    /// measurement study of peer-to-peer file sharing systems").
    pub const fn new(bootstrap: Vec<Node>) -> Self {
        Self { bootstrap, length: 4, period: Duration::from_secs(10), view_max: 8 }
    }
}

/// The neighbours of a searching peer.
#[derive(Debug)]
pub(super) struct SearchNeighbours {
    own: Node,
    connections: NeighbourList,
    /// The view that replaces the connections, if there is peer sampling.
    sampled: Option<Box<SampledView>>,
}

#[derive(Debug)]
struct SampledView {
    view: PartialView<Node>,
    shuffles: TickSchedule,
    sampling: Sampling,
    /// The nodes that the host has introduced last. They serve as further bootstrap nodes.
    met: Vec<Node>,
}

impl SampledView {
    /// The peers of the view, and the connected ones if the view has room for all of them.
    ///
    /// A shuffle takes its partner out of the view, and in a small network brings nobody new. The
    /// view alone would then miss peers that are one hop away.
    fn peers_with(&self, connections: &[PeerId]) -> Vec<PeerId> {
        let mut peers: Vec<PeerId> = self.view.peers().map(|node| node.peer).collect();
        let room = self.sampling.view_max - peers.len();
        let others = connections.iter().filter(|peer| !peers.contains(peer));
        let others: Vec<PeerId> = others.copied().take(room + 1).collect();
        if others.len() <= room {
            peers.extend(others);
        }
        peers
    }
}

impl SearchNeighbours {
    pub(super) fn new(own: Node, sampling: Option<Sampling>, rng: &mut Rng) -> Self {
        let sampled = sampling.map(|sampling| {
            assert!(sampling.view_max > 0, "the view must have room for a node");
            assert!(sampling.length > 0, "a shuffle must at least send the node's own descriptor");
            assert!(sampling.length <= DESCRIPTORS_MAX, "a shuffle must fit into a message");
            let mut view = PartialView::new(own, sampling.view_max);
            sampling.bootstrap.iter().for_each(|&node| view.add_neighbour(node, rng));
            Box::new(SampledView {
                view,
                shuffles: TickSchedule::random(sampling.period, rng),
                sampling,
                met: Vec::new(),
            })
        });
        Self { own, connections: NeighbourList::new(), sampled }
    }

    /// The cache lines of the list of connections, for prefetching.
    pub(super) fn cache_lines(&self) -> impl Iterator<Item = *const u8> {
        cache_lines(&self.connections)
    }

    /// The neighbours, without `except`.
    pub(super) fn peers(&self, except: Option<PeerId>) -> Vec<PeerId> {
        let mut peers = match self.sampled.as_ref().filter(|sampled| !sampled.view.is_empty()) {
            Some(sampled) => sampled.peers_with(&self.connections),
            None => self.connections.to_vec(),
        };
        peers.retain(|peer| Some(*peer) != except);
        peers
    }

    /// A random neighbour. It is `except` only if there is no other neighbour.
    pub(super) fn pick(&self, except: Option<PeerId>, rng: &mut Rng) -> Option<PeerId> {
        let others = self.peers(except);
        rng.pick(&others).copied().or(except.filter(|_| !self.is_empty()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.connections.is_empty() && self.sampled.as_ref().is_none_or(|it| it.view.is_empty())
    }

    pub(super) fn on_peer_up(&mut self, peer: PeerId) {
        self.connections.insert(peer);
    }

    pub(super) fn on_disconnected(&mut self, peer: PeerId) {
        self.connections.remove(peer);
    }

    pub(super) fn on_peer_down(&mut self, peer: PeerId) {
        self.on_disconnected(peer);
        if let Some(sampled) = &mut self.sampled {
            sampled.view.retain(|node| node.peer != peer);
        }
    }

    /// Adds a node to the view. Does nothing without peer sampling.
    pub(super) fn add_node(&mut self, node: Node, rng: &mut Rng) {
        if let Some(sampled) = &mut self.sampled {
            sampled.view.add_neighbour(node, rng);
            sampled.met.retain(|known| known.peer != node.peer);
            sampled.met.truncate(MET_MAX - 1);
            sampled.met.insert(0, node);
        }
    }

    /// The time of the next shuffle, if there is peer sampling.
    pub(super) fn next_shuffle(&self, now: Time) -> Option<Time> {
        self.sampled.as_ref().map(|sampled| sampled.shuffles.next_tick(now))
    }

    /// Starts a shuffle. Returns the partner and the descriptors to send it.
    pub(super) fn begin_shuffle(
        &mut self,
        rng: &mut Rng,
    ) -> Option<(PeerId, Vec<Descriptor<Node>>)> {
        let SampledView { view, sampling, met, .. } = &mut **self.sampled.as_mut()?;
        view.forget_neighbour_count();
        let is_isolated = view.is_empty();
        if (is_isolated || rng.below(BOOTSTRAP_ONE_IN) == 0)
            && let Some(&node) = rng.pick(&[&sampling.bootstrap[..], met].concat())
            && node != self.own
        {
            return Some((node.peer, view.begin_shuffle_with(node, sampling.length, rng)));
        }
        let (node, descriptors) = view.begin_shuffle(sampling.length, rng)?;
        Some((node.peer, descriptors))
    }

    /// Answers another peer's shuffle. The last descriptor must be the sender's own.
    pub(super) fn on_shuffle(
        &mut self,
        from: PeerId,
        received: &[Descriptor<Node>],
        rng: &mut Rng,
    ) -> Result<Vec<Descriptor<Node>>, Reject> {
        let sampled = self.sampled.as_mut().ok_or(Reject::Unsolicited)?;
        if received.len() > DESCRIPTORS_MAX {
            return Err(Reject::QueryList);
        }
        if received.last().is_none_or(|last| last.peer.peer != from) {
            return Err(Reject::NodeForeign);
        }
        Ok(sampled.view.answer_shuffle(received, sampled.sampling.length, rng))
    }

    /// Takes in the answer to this peer's shuffle.
    pub(super) fn on_shuffled(
        &mut self,
        from: PeerId,
        received: &[Descriptor<Node>],
    ) -> Result<(), Reject> {
        let sampled = self.sampled.as_mut().ok_or(Reject::Unsolicited)?;
        if received.len() > DESCRIPTORS_MAX {
            return Err(Reject::QueryList);
        }
        let is_answer = sampled.view.finish_shuffle(|node| node.peer == from, received);
        if is_answer { Ok(()) } else { Err(Reject::Unsolicited) }
    }

    pub(super) fn check(&self) {
        assert!(
            self.connections.len() <= NEIGHBOURS_MAX,
            "there must be at most {NEIGHBOURS_MAX} neighbours"
        );
        if let Some(sampled) = &self.sampled {
            sampled.view.check();
        }
    }
}
