//! [`SearchLog`]: draws the searches of a plan, and keeps how they end. Both backends fill one.

mod censorship;
mod comparison;
mod results;
mod theory;
mod truth;

use std::sync::Arc;
use std::time::Duration;

use synod_dht::content_routing::search_key;
use synod_dht::overlay::Cost;
use synod_dht::search::{Item, Name, Question};
use synod_dht::{Id, OverlayKind};
use synod_machine::{PeerId, Rng, Time};

pub use self::censorship::CensorshipResults;
pub use self::comparison::{Comparison, ComparisonFigures, MessageLoad};
pub(crate) use self::results::Tally;
pub use self::results::{Latency, OverlayCounts, SearchResults, Superpeers};
pub use self::theory::SearchTheory;
pub use self::truth::Ring;
use crate::ScenarioPlan;
use crate::plan::OverlayPlan;
use crate::plan::overlays::content::draw_peer;

/// The searches of a run so far, by their numbers.
#[derive(Debug)]
pub struct SearchLog {
    pub(crate) plan: Arc<OverlayPlan>,
    peers: u32,
    pub(crate) all: Vec<Search>,
    /// The number of the plan's searches that were due.
    pub(crate) due: u32,
    /// Only for the plan's searches, so that they are the same whatever else happens.
    rng: Rng,
    /// The first thing that an overlay must not have done.
    pub(crate) violation: Option<String>,
}

/// A search that the backend must send.
#[derive(Clone, Debug)]
pub struct DueSearch {
    /// Its number in the log.
    pub number: usize,
    /// The node that searches.
    pub peer: PeerId,
    /// Where it searches.
    pub overlay: OverlayKind,
    /// The name of the item. Without one, the node looks up the key.
    pub item: Option<Name>,
    /// The key.
    pub key: Id,
}

impl SearchLog {
    /// The empty log of a plan, if it has searches.
    pub fn of(plan: &ScenarioPlan) -> Option<Self> {
        let overlays = plan.overlays.as_ref().filter(|it| it.searches.is_some())?;
        Some(Self::new(Arc::new(overlays.clone()), plan.graph.peer_count(), plan.seed))
    }

    pub(crate) fn new(plan: Arc<OverlayPlan>, peers: u32, seed: u64) -> Self {
        let rng = Rng::new(seed, 0, "questions");
        Self { plan, peers, all: Vec::new(), due: 0, rng, violation: None }
    }

    /// The items of a node.
    pub fn items_of(&self, peer: PeerId) -> impl Iterator<Item = &Item> {
        self.plan.catalogue().into_iter().flat_map(move |it| it.content.items_of(peer.0))
    }

    /// When a node first shares them.
    pub fn sharing_time(&self, peer: PeerId) -> Time {
        let searches = self.plan.searches.as_ref();
        searches.map_or(Time::ZERO, |it| it.sharing_time(peer, self.peers as usize))
    }

    /// The number of replicas that a search in a DHT asks. The answer of one is enough, because the
    /// holders themselves are asked next.
    pub fn replicas(&self) -> u8 {
        self.plan.wiring.replicas
    }

    /// When the plan's next search is due.
    pub fn next_time(&self) -> Option<Time> {
        let plan = self.plan.searches.as_ref()?;
        (self.due < plan.count).then(|| plan.time_of(self.due))
    }

    /// Begins the plan's next search, unless none of the `online` nodes can send or answer it. Only
    /// honest nodes search, because a Byzantine one may sabotage its own query.
    pub fn draw(
        &mut self,
        now: Time,
        online: u32,
        is_up: &dyn Fn(PeerId) -> bool,
        is_honest: &dyn Fn(PeerId) -> bool,
    ) -> Option<DueSearch> {
        let plan = &self.plan;
        let overlay = plan.modes[self.due as usize % plan.modes.len()];
        self.due += 1;
        let can_ask = |peer| is_up(peer) && is_honest(peer) && !plan.servers.contains(&peer);
        let mut setting = Setting { online, holders: 0 };
        let (peer, key, item) = if let Some(catalogue) = plan.catalogue() {
            let (peer, rank) = catalogue.draw_search(&mut self.rng, can_ask)?;
            setting.holders =
                catalogue.holders[rank].iter().filter(|it| is_up(**it)).count() as u32;
            if setting.holders == 0 {
                return None;
            }
            let name = catalogue.content.things[rank].name.clone();
            (peer, search_key(&Question::Name(name.clone())), Some(name))
        } else {
            (draw_peer(&mut self.rng, self.peers, can_ask)?, Id::random(&mut self.rng), None)
        };
        let number = self.begin(now, peer, overlay, key);
        self.all[number].setting = Some(setting);
        Some(DueSearch { number, peer, overlay, item, key })
    }

    /// Notes the end of a search. It has `hops` if it has found another node with its item, or the
    /// node that is responsible for its key. One that never ends counts as failed.
    pub fn on_end(&mut self, number: usize, now: Time, hops: Option<u32>, is_alarm: Option<bool>) {
        let search = &mut self.all[number];
        let took = now.since(search.at);
        let cost = Cost { hops: hops.unwrap_or(0), ..Cost::default() };
        let is_found = hops.is_some();
        search.end = Some(End { took, cost, is_found, is_alarm, peers: Vec::new() });
    }

    /// The latency of all searches that have ended, also without success.
    pub fn latency_of_all(&self) -> Option<Latency> {
        let ends = self.all.iter().filter_map(|search| search.end.as_ref());
        let mut millis = Vec::from_iter(ends.map(|end| end.took.as_secs_f64() * 1_000.0));
        millis.sort_unstable_by(f64::total_cmp);
        Latency::of(&millis)
    }

    /// Adds a search, and returns its number.
    pub(crate) fn begin(&mut self, at: Time, peer: PeerId, mode: OverlayKind, key: Id) -> usize {
        self.all.push(Search { peer, life: 0, mode, key, at, setting: None, end: None });
        self.all.len() - 1
    }
}

/// A search for an item, or a lookup of a key.
#[derive(Clone, Debug)]
pub(crate) struct Search {
    pub(crate) peer: PeerId,
    /// The number of the peer's starts by then. A search does not survive a crash.
    pub(crate) life: u32,
    pub(crate) mode: OverlayKind,
    pub(crate) key: Id,
    pub(crate) at: Time,
    /// `None` unless the plan has asked for it.
    pub(crate) setting: Option<Setting>,
    pub(crate) end: Option<End>,
}

/// What the formulas need to know of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setting {
    pub(crate) online: u32,
    /// The online peers that have the item.
    pub(crate) holders: u32,
}

/// The end of a search.
#[derive(Clone, Debug)]
pub(crate) struct End {
    pub(crate) took: Duration,
    pub(crate) cost: Cost,
    /// Whether it found another peer with the item, or the node that is responsible for the key.
    pub(crate) is_found: bool,
    /// Whether it raised an alarm, if it inspected the nodes closest to its key.
    pub(crate) is_alarm: Option<bool>,
    /// The holders or nodes that it found. Kept only for searches that the plan has not asked for.
    pub(crate) peers: Vec<PeerId>,
}
