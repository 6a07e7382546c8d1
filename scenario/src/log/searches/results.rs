//! The figures of the searches of a run.

use serde::Serialize;
use synod_dht::OverlayKind;
use synod_dht::kademlia::Defences;
use synod_machine::MessageCount;

use super::censorship::CensorshipResults;
use super::theory::{SearchTheory, superpeers_needed};
use super::{Search, SearchLog};
use crate::plan::OverlayPlan;

/// What the searches in one overlay found and cost. Each figure means the same for all overlays.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SearchResults {
    /// The name of the overlay.
    pub overlay: &'static str,
    /// The number of searches.
    pub asked: u64,
    /// Those in which another peer has said that it has the item, or that ended at the node that is
    /// responsible for the key.
    pub found: u64,
    /// The mean number of messages in a row that took the question to the first peer that knew a
    /// holder. A lookup counts to the key's predecessor in Chord, and to the end in Kademlia.
    pub hops: Option<f64>,
    /// The time from a search to its success.
    pub latency: Option<Latency>,
    /// The messages of a search, including the answers and the questions to holders, but not
    /// its cache writes.
    pub messages: f64,
    /// Their bytes, without framing.
    pub bytes: f64,
    /// How many of them go to the peer that gets the most, for each search.
    pub busiest: f64,
    /// The messages with which a search stores copies of the records that it has found, including
    /// the answers: Kademlia's caching, and read repair in both DHTs.
    pub cache_messages: f64,
    /// Their bytes, without framing.
    pub cache_bytes: f64,
    /// The messages that it took to publish a provider record before the searches. Only tables have
    /// records.
    pub publishing: Option<f64>,
    /// The superpeers at the end, if this overlay has them.
    pub superpeers: Option<Superpeers>,
    /// What the overlay's formulas predict, if it has any.
    pub theory: Option<SearchTheory>,
    /// The Sybils and the alarms, if the scenario has a censorship.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub censorship: Option<CensorshipResults>,
}

/// The superpeers of a network.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Superpeers {
    /// Their number.
    pub count: u32,
    /// The number that the online peers need, if each superpeer is full.
    pub needed: f64,
    /// The mean number of leaves of one.
    pub leaves_mean: f64,
    /// The greatest number of leaves of one.
    pub leaves_max: u32,
}

/// What a backend has observed beside its [`SearchLog`].
#[derive(Clone, Debug, Default)]
pub struct OverlayCounts {
    /// The number of nodes that are online at the end.
    pub online: u32,
    /// The number of leaves of each superpeer at the end.
    pub leaves: Vec<u32>,
    /// The mean degree of the topology.
    pub degree: f64,
    pub(crate) tallies: Vec<(OverlayKind, Tally)>,
    /// The number of records that were to be published before the first search.
    pub(crate) records: u64,
}

impl OverlayCounts {
    /// Adds the messages of an overlay's searches, whose receivers are unknown.
    pub fn add_searches(&mut self, overlay: OverlayKind, searches: MessageCount) {
        self.tallies.push((overlay, Tally { searches, ..Tally::default() }));
    }

    /// Adds the cache writes of an overlay's searches.
    pub fn add_cache_writes(&mut self, overlay: OverlayKind, cache_writes: MessageCount) {
        self.tallies.push((overlay, Tally { cache_writes, ..Tally::default() }));
    }
}

impl SearchLog {
    /// The results of the plan's searches in these overlays together.
    pub fn results(&self, modes: &[OverlayKind], counts: &OverlayCounts) -> SearchResults {
        let only = modes.first().copied().filter(|_| modes.len() == 1);
        let of_mode = || self.all.iter().filter(|search| modes.contains(&search.mode));
        let planned: Vec<&Search> = of_mode().filter(|it| it.setting.is_some()).collect();
        let ends = || planned.iter().filter_map(|it| it.end.as_ref()).filter(|end| end.is_found);
        let mut millis: Vec<f64> = ends().map(|end| end.took.as_secs_f64() * 1_000.0).collect();
        millis.sort_unstable_by(f64::total_cmp);
        let found = millis.len();
        let hops: f64 = ends().map(|end| f64::from(end.cost.hops)).sum();
        let tallies =
            || counts.tallies.iter().filter(|(of, _)| modes.contains(of)).map(|(_, it)| it);
        let peers = tallies().map(|it| it.load.len()).max().unwrap_or(0);
        let load_of = |peer: usize| -> u64 {
            tallies().filter_map(|it| it.load.get(peer)).map(|count| u64::from(*count)).sum()
        };
        let publishing: u64 = tallies().map(|it| it.publishing).sum();
        // The tally also has the searches of oracles and pages.
        let per_search = |count: u64| count as f64 / of_mode().count().max(1) as f64;
        let records = counts.records;
        let is_defended = only == Some(OverlayKind::KademliaLab)
            && self.plan.wiring.defences != Defences::default();
        let has_formula = !is_defended && self.plan.censorship().is_none();
        SearchResults {
            overlay: only.map_or("all", OverlayKind::scenario_name),
            asked: planned.len() as u64,
            found: found as u64,
            hops: (found > 0).then(|| hops / found as f64),
            latency: Latency::of(&millis),
            messages: per_search(tallies().map(|it| it.searches.messages).sum()),
            bytes: per_search(tallies().map(|it| it.searches.bytes).sum()),
            busiest: per_search((0..peers).map(load_of).max().unwrap_or(0)),
            cache_messages: per_search(tallies().map(|it| it.cache_writes.messages).sum()),
            cache_bytes: per_search(tallies().map(|it| it.cache_writes.bytes).sum()),
            publishing: (records > 0 && modes.iter().any(|mode| mode.table().is_some()))
                .then(|| publishing as f64 / records as f64),
            superpeers: modes
                .contains(&OverlayKind::Superpeer)
                .then(|| Superpeers::of(&self.plan, &counts.leaves, counts.online)),
            theory: only
                .filter(|_| has_formula)
                .and_then(|mode| SearchTheory::of(&self.plan, mode, &planned, counts.degree)),
            censorship: CensorshipResults::of(&self.plan, &planned),
        }
    }
}

impl Superpeers {
    pub(crate) fn of(plan: &OverlayPlan, leaves: &[u32], online: u32) -> Self {
        Self {
            count: leaves.len() as u32,
            needed: superpeers_needed(&plan.wiring, online.into()),
            leaves_mean: f64::from(leaves.iter().sum::<u32>()) / leaves.len().max(1) as f64,
            leaves_max: leaves.iter().copied().max().unwrap_or(0),
        }
    }
}

/// Percentiles of the time from a query to its result, in milliseconds (nearest rank).
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latency {
    /// The median.
    pub p50_ms: f64,
    /// The 95th percentile.
    pub p95_ms: f64,
    /// The 99th percentile.
    pub p99_ms: f64,
}

impl Latency {
    /// The percentiles of `millis`, which must be in ascending order. `None` if there are no times.
    pub fn of(millis: &[f64]) -> Option<Self> {
        let rank = |fraction: f64| (fraction * millis.len() as f64).ceil() as usize;
        let percentile = |fraction| millis.get(rank(fraction).saturating_sub(1)).copied();
        Some(Self {
            p50_ms: percentile(0.5)?,
            p95_ms: percentile(0.95)?,
            p99_ms: percentile(0.99)?,
        })
    }
}

/// The messages of an overlay so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Those of searches, without their cache writes.
    pub(crate) searches: MessageCount,
    /// The cache writes of searches, and their answers.
    pub(crate) cache_writes: MessageCount,
    /// By peer: the messages of searches that were sent to it.
    pub(crate) load: Vec<u32>,
    /// The number of those that published records before the first search.
    pub(crate) publishing: u64,
}
