//! What the overlays of a run are, and how each peer is set up for them.

pub(crate) mod content;
mod grinding;
mod sybils;

use std::time::Duration;

use synod_dht::content_routing::{Member, Setup, Wiring};
use synod_dht::search::flood::Strategy;
use synod_dht::{Contact, Node, OverlayKind};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::Span;

use self::content::Catalogue;
pub use self::grinding::{Ground, Target};
pub(crate) use self::sybils::Sybils;
use crate::config::{DrawnOverlays, SearchTarget, SearchesConfig, StopConfig};
use crate::keys::identity;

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
    pub(super) fn new(drawn: DrawnOverlays, searches: Option<SearchPlan>) -> Self {
        let DrawnOverlays { modes, wiring, servers, doubling } = drawn;
        Self { modes, strategy: wiring.strategy(), wiring, servers, doubling, searches }
    }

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
    pub(crate) fn setup(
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
    pub(crate) fn time_of(&self, number: u32) -> Time {
        let span = u128::from(self.until.0 - self.from.0);
        Time(self.from.0 + (span * u128::from(number) / u128::from(self.count.max(1))) as u64)
    }

    /// When a peer first shares its items.
    pub(crate) fn sharing_time(&self, peer: PeerId, peers: usize) -> Time {
        let share = 2.0 / 3.0 * f64::from(peer.0) / peers as f64;
        match self.shared {
            Time::ZERO => Time::ZERO,
            shared => shared + self.from.since(shared).mul_f64(share),
        }
    }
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

impl SearchesConfig {
    /// Distributes the items. The section must have passed its check.
    pub(crate) fn plan(&self, peers: u32, stop: &StopConfig, seed: u64) -> SearchPlan {
        let from = self.from.nanos();
        let until = self.until.map_or(from + (stop.time.nanos() - from) / 10 * 9, Span::nanos);
        let catalogue = (self.target == SearchTarget::Items).then(|| {
            let mut rng = Rng::new(seed, 0, "content");
            Catalogue::draw(self, peers, &mut rng)
        });
        SearchPlan {
            count: self.count,
            from: Time(from),
            until: Time(until),
            shared: Time(self.shared.nanos()),
            catalogue,
        }
    }
}
