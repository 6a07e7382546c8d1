//! What the overlays of a run are, and how each peer is set up for them.

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_dht::content_routing::{Member, Setup, Wiring};
use synod_dht::search::flood::Strategy;
use synod_dht::{Contact, Identity, Node};
use synod_machine::{Bytes, PeerId, Rng, Time};

use super::Catalogue;

/// The overlays and searches of a run.
#[derive(Clone, Debug)]
pub struct OverlayPlan {
    pub(crate) modes: Vec<OverlayKind>,
    pub(crate) wiring: Wiring,
    pub(crate) strategy: Strategy,
    /// The servers of the index. They send no searches in any mode, so that all get the same ones.
    pub(crate) servers: Vec<PeerId>,
    /// The time in which the number of peers doubles while they start.
    pub(crate) doubling: Duration,
    pub(crate) searches: Option<SearchPlan>,
}

/// The searches of a run.
#[derive(Clone, Debug)]
pub(crate) struct SearchPlan {
    pub(crate) count: u32,
    pub(crate) from: Time,
    pub(crate) until: Time,
    /// When peers begin to share their items, or 0 if each does so at its start.
    pub(crate) shared: Time,
    /// `None` if peers look up random keys.
    pub(crate) catalogue: Option<Catalogue>,
}

impl OverlayPlan {
    /// The overlays that each peer runs.
    pub fn modes(&self) -> &[OverlayKind] {
        &self.modes
    }

    /// The servers of the index. They send no searches, also if no index runs.
    pub fn servers(&self) -> &[PeerId] {
        &self.servers
    }

    pub(crate) fn catalogue(&self) -> Option<&Catalogue> {
        self.searches.as_ref()?.catalogue.as_ref()
    }

    /// How much later than the first peer this one starts.
    pub(crate) fn start_delay(&self, peer: PeerId) -> Duration {
        self.doubling.mul_f64(libm::log2(f64::from(peer.0 + 1)))
    }

    /// The setup of a peer. `start` differs between its starts, and `nonce` is its identity's.
    pub(super) fn setup(
        &self,
        seed: u64,
        (own, nonce): (Node, u64),
        start: u64,
        is_first: bool,
    ) -> Setup {
        let contact = Contact { identity: identity(seed, own.peer, nonce), addresses: Vec::new() };
        let mut member = Member::new(own, contact, (seed, u64::from(own.peer.0) | start << 32));
        member.capacity = capacity(seed, own.peer);
        member.is_first = is_first;
        let mut setup = self.wiring.setup(&member);
        setup.strategy = self.strategy.clone();
        setup
    }
}

impl SearchPlan {
    /// The time of the search with this number.
    pub(super) fn time_of(&self, number: u32) -> Time {
        let span = u128::from(self.until.0 - self.from.0);
        Time(self.from.0 + (span * u128::from(number) / u128::from(self.count.max(1))) as u64)
    }

    /// When a peer first shares its items.
    pub(super) fn sharing_time(&self, peer: PeerId, peers: usize) -> Time {
        let share = 2.0 / 3.0 * f64::from(peer.0) / peers as f64;
        match self.shared {
            Time::ZERO => Time::ZERO,
            shared => shared + self.from.since(shared).mul_f64(share),
        }
    }
}

/// The node of an honest peer. Its id is the hash of its identity, as on real nodes.
pub(crate) fn node_of(seed: u64, peer: PeerId) -> Node {
    Node { id: identity(seed, peer, 0).id(), peer }
}

/// The peer that a provider record names.
pub(super) fn peer_of(contact: &Contact) -> PeerId {
    let number = contact.identity.0.0.first_chunk().expect("an identity has 32 bytes");
    PeerId(u32::from_le_bytes(*number))
}

/// It begins with the peer's number, which stands for its addresses. Only Sybils have a `nonce`
/// other than 0.
pub(super) fn identity(seed: u64, peer: PeerId, nonce: u64) -> Identity {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&peer.0.to_le_bytes());
    bytes[4..12].copy_from_slice(&seed.to_le_bytes());
    bytes[12..20].copy_from_slice(&nonce.to_le_bytes());
    Identity(Bytes(bytes))
}

/// A peer's capacity in kilobytes per second, from a modem to a campus network. The shares are
/// roughly those that Saroiu et al. 2002 measured: 8, 17, 45 and 30 per cent.
fn capacity(seed: u64, peer: PeerId) -> u32 {
    match Rng::new(seed, u64::from(peer.0), "capacity").below(100) {
        0..8 => 7,
        8..25 => 16,
        25..70 => 128,
        _ => 1_250,
    }
}
