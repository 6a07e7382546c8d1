//! The overlays of a scenario, and the searches in them.

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_dht::content_routing::{OutOfRange, Spread, Wiring};
use synod_dht::search::{ITEMS_MAX, Item, index};
use synod_machine::{Bytes, PeerId};
use synod_sim::model::Span;

use super::{PeerSelection, ScenarioError, StopConfig};
use crate::keys::node_of;

/// The overlays that every node runs beside its chain. The defaults are those of real nodes. The
/// parameters of overlays that do not run are ignored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct OverlaysConfig {
    /// Any of `chord`, `flood`, `index`, `kademlia-lab` (or `kademlia`) and `superpeer`, and of the
    /// overlays that the program has added.
    pub kinds: Vec<String>,
    /// The interval of Chord's maintenance. Other intervals are multiples of it: two rounds for the
    /// heartbeats of superpeers, five for those of an index, and ten for the shuffles of views.
    pub round: Span,
    /// The time after which an unanswered request has failed.
    pub timeout: Span,
    /// The time that a flooding search waits for each hop.
    pub hop: Span,
    /// The time in which the number of nodes doubles while they start one after the other. With 0,
    /// all start in the first second. A ring of thousands forms sooner with ten seconds.
    pub doubling: Span,
    /// The number of nodes of a DHT that store a provider record, from 1 to 20.
    pub replicas: u8,
    /// The length of Chord's successor lists, from `replicas` − 1 to 32.
    pub successors: usize,
    /// Whether Chord's lookups use the whole successor list, and not only the fingers.
    pub shortcut: bool,
    /// The number of fingers that Chord checks in a round.
    pub fingers_per_round: u16,
    /// The size of Kademlia's buckets, from `replicas` to 20.
    pub k: u8,
    /// The number of parallel requests of a lookup in Kademlia.
    pub alpha: u8,
    /// Whether each read and write in Kademlia tests the distances of the `k` closest nodes, and
    /// raises an alarm if they are probably Sybils (Sridhar et al. 2024).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub detection: bool,
    /// Whether Kademlia stores a record in the whole region around its key that should hold `k`
    /// honest nodes, and asks there if the closest nodes have none (Sridhar et al. 2024).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub regions: bool,
    /// The servers of the index, at most eight. They send no searches.
    pub servers: PeerSelection,
    /// The maximum number of leaves of a superpeer.
    pub leaves: u16,
    /// The number of superpeers of a leaf, from 1 to 8.
    pub redundancy: usize,
    /// The number of other superpeers to which a superpeer forwards a query, from 1 to 64.
    pub superpeer_degree: usize,
    /// The number of random peers to which a node forwards a flood, at most 64. With 0, it uses its
    /// links of the topology, and does not replace those that fail.
    pub flood_degree: usize,
    /// How a flood spreads.
    pub flood_strategy: FloodStrategy,
    /// The number of hops after which a query ends, among all nodes or superpeers, from 1 to 64.
    pub ttl: u8,
}

/// How a flood spreads (Lv et al. 2002, "Search and replication in unstructured peer-to-peer
/// networks").
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FloodStrategy {
    /// To all neighbours, for `ttl` hops.
    Flood,
    /// For one hop, and then again for two more each time, until there are enough hits.
    Ring,
    /// By 32 random walkers.
    Walks,
}

/// The searches of a run, at even intervals. Each comes from a random online node, and the overlays
/// take turns.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct SearchesConfig {
    /// The number of searches, of all overlays together.
    pub count: u32,
    /// The time of the first search. The overlays should have formed by then.
    pub from: Span,
    /// The end of the searches. By default, a tenth of the time after `from` remains for answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
    /// What nodes search for.
    pub target: SearchTarget,
    /// The number of different items, which are named `item0`, `item1` and so on. By default a
    /// tenth of the nodes, and at least ten.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub items: Option<usize>,
    /// The number of copies of all items, by default two for each node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copies: Option<usize>,
    /// The exponent of Zipf's law, by which items are copied and searched for; 0 is uniform. The
    /// default was measured in Gnutella (Sripanidkulchai 2001).
    pub popularity: f64,
    /// The share of nodes that offer no items, from 0 to below 1. The default was measured in
    /// Gnutella (Adar and Huberman 2000).
    pub free_riders: f64,
    /// The time at which nodes begin to share their items. With 0, they do so when they start.
    /// Otherwise they do so one after the other, from this time until two thirds of the way to
    /// `from`.
    pub shared: Span,
    /// Sybils that try to hide one item. All searches are then for that item. None by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub censorship: Option<SybilsConfig>,
}

/// Sybils that sabotage searches from their start, and hold no items. With a DHT, their ids are
/// ground until they are closer to an item's key than those of all honest nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct SybilsConfig {
    /// The number of Sybils, at most 1,000. They are the last nodes, and leave at least two honest.
    pub sybils: u32,
    /// The name of the item. If no item has it, the first one gets it.
    #[serde(default = "first_item")]
    pub item: String,
}

/// What nodes search for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SearchTarget {
    /// An item by its name, which the node lacks and another online node has. The search succeeds
    /// when such a node has said so.
    Items,
    /// The node that is responsible for a random key, in Chord or Kademlia. Nothing is shared.
    Keys,
}

/// The checked overlays of a scenario, for one seed.
pub(crate) struct DrawnOverlays {
    pub(crate) modes: Vec<OverlayKind>,
    pub(crate) wiring: Wiring,
    pub(crate) servers: Vec<PeerId>,
    pub(crate) doubling: Duration,
}

/// Thousands in each second of an hour.
pub(crate) const SEARCHES_MAX: u32 = 10_000_000;
/// A hundred at each of the maximum number of nodes.
pub(crate) const COPIES_MAX: usize = 100_000_000;
/// Fifty times as many as a record has replicas.
const SYBILS_MAX: u32 = 1_000;
/// The shortest interval of maintenance, and the shortest timeout.
const SPAN_MIN: Span = Span::from_millis(1);
/// The longest: a day, whose multiples do not overflow.
const SPAN_MAX: Span = Span::from_millis(86_400_000);

impl Default for OverlaysConfig {
    fn default() -> Self {
        Self::with_params_of(&Wiring::default())
    }
}

impl OverlaysConfig {
    /// The parameters of a wiring, without its overlays and servers.
    pub fn with_params_of(wiring: &Wiring) -> Self {
        let span = |time: Duration| Span::from_nanos(time.as_nanos() as u64);
        Self {
            kinds: Vec::new(),
            round: span(wiring.round),
            timeout: span(wiring.timeout),
            hop: span(wiring.hop),
            doubling: Span::ZERO,
            replicas: wiring.replicas,
            successors: wiring.successors,
            shortcut: wiring.shortcut,
            fingers_per_round: wiring.fingers_per_round,
            k: wiring.k,
            alpha: wiring.alpha,
            detection: wiring.defences.detection,
            regions: wiring.defences.regions,
            servers: PeerSelection::of([PeerId(0)]),
            leaves: wiring.leaves,
            redundancy: wiring.redundancy,
            superpeer_degree: wiring.superpeer_degree,
            flood_degree: wiring.flood_degree.unwrap_or(0),
            flood_strategy: match wiring.spread {
                Spread::Flood => FloodStrategy::Flood,
                Spread::Ring => FloodStrategy::Ring,
                Spread::Walks => FloodStrategy::Walks,
            },
            ttl: wiring.ttl,
        }
    }

    /// These overlays, with the defaults.
    pub fn of(kinds: impl IntoIterator<Item = OverlayKind>) -> Self {
        Self {
            kinds: kinds.into_iter().map(|kind| kind.scenario_name().into()).collect(),
            ..Self::default()
        }
    }

    /// Checks the section and draws its servers. `needed` is the DHT that gossip needs, if any.
    pub(super) fn draw(
        &self,
        needed: Option<OverlayKind>,
        peers: u32,
        seed: u64,
    ) -> Result<DrawnOverlays, ScenarioError> {
        let modes = self.modes(needed)?;
        let servers = self.servers.draw(peers, seed, "servers")?;
        let mut wiring = Wiring::default();
        for mode in &modes {
            wiring.join(*mode);
        }
        if let Some(index) = &mut wiring.index {
            index.extend(servers.iter().map(|peer| node_of(seed, *peer)));
        }
        let wiring = self.apply_to(wiring, servers.len())?;
        Ok(DrawnOverlays { modes, wiring, servers, doubling: self.doubling.duration() })
    }

    /// Gives these parameters to the overlays of `wiring`, and checks those that they read.
    pub fn apply_to(
        &self,
        mut wiring: Wiring,
        server_count: usize,
    ) -> Result<Wiring, ScenarioError> {
        wiring.defences.detection = self.detection;
        wiring.defences.regions = self.regions;
        wiring.round = self.round.duration();
        wiring.timeout = self.timeout.duration();
        wiring.hop = self.hop.duration();
        // Every node needs a valid number, also without a DHT.
        if wiring.chord || wiring.kademlia {
            wiring.replicas = self.replicas;
        }
        wiring.successors = self.successors;
        wiring.shortcut = self.shortcut;
        wiring.fingers_per_round = self.fingers_per_round;
        wiring.k = self.k;
        wiring.alpha = self.alpha;
        wiring.leaves = self.leaves;
        wiring.redundancy = self.redundancy;
        wiring.superpeer_degree = self.superpeer_degree;
        wiring.flood_degree = (self.flood_degree > 0).then_some(self.flood_degree);
        wiring.spread = match self.flood_strategy {
            FloodStrategy::Flood => Spread::Flood,
            FloodStrategy::Ring => Spread::Ring,
            FloodStrategy::Walks => Spread::Walks,
        };
        wiring.ttl = self.ttl;
        self.check(&wiring, server_count)?;
        Ok(wiring)
    }

    fn modes(&self, needed: Option<OverlayKind>) -> Result<Vec<OverlayKind>, ScenarioError> {
        let names = || {
            Vec::from_iter(
                OverlayKind::with_plugins(&OverlayKind::SIMULATED)
                    .into_iter()
                    .map(OverlayKind::label),
            )
            .join(", ")
        };
        let wrong =
            |got: String| ScenarioError::field("kinds", format!("some of {}", names()), got);
        let parse = |name: &String| {
            OverlayKind::in_scenarios(name).ok_or_else(|| wrong(format!("`{name}`")))
        };
        let mut modes =
            self.kinds.iter().map(parse).collect::<Result<BTreeSet<OverlayKind>, _>>()?;
        modes.extend(needed);
        if modes.is_empty() { Err(wrong("none".to_owned())) } else { Ok(Vec::from_iter(modes)) }
    }

    fn check(&self, wiring: &Wiring, server_count: usize) -> Result<(), ScenarioError> {
        for (field, span, least) in [
            ("round", self.round, SPAN_MIN),
            ("timeout", self.timeout, SPAN_MIN),
            ("hop", self.hop, SPAN_MIN),
            ("doubling", self.doubling, Span::ZERO),
        ] {
            if wiring.missing_reader(field).is_none() && !(least..=SPAN_MAX).contains(&span) {
                return Err(ScenarioError::field(field, format!("{least} to {SPAN_MAX}"), span));
            }
        }
        if wiring.index.is_some() && !(1..=index::SERVERS_MAX).contains(&server_count) {
            let expected = format!("1 to {} nodes", index::SERVERS_MAX);
            return Err(ScenarioError::field("servers", expected, server_count));
        }
        // Whoever asks for a defence must not believe that it was there.
        for (field, is_set) in [("detection", self.detection), ("regions", self.regions)] {
            if is_set && !wiring.kademlia {
                let expected = "false, unless `kinds` has kademlia-lab";
                return Err(ScenarioError::field(field, expected, true));
            }
        }
        wiring
            .check()
            .map_err(|OutOfRange { name, expected, got }| ScenarioError::field(name, expected, got))
    }
}

impl Default for SearchesConfig {
    fn default() -> Self {
        Self {
            count: 100,
            from: Span::from_millis(60_000),
            until: None,
            target: SearchTarget::Items,
            items: None,
            copies: None,
            popularity: 1.0,
            free_riders: 0.66,
            shared: Span::ZERO,
            censorship: None,
        }
    }
}

impl SearchesConfig {
    /// The numbers of items and of copies.
    pub(crate) fn amounts(&self, peers: u32) -> (usize, usize) {
        let items = self.items.unwrap_or((peers as usize / 10).max(10));
        (items, self.copies.unwrap_or((2 * peers as usize).max(items)))
    }

    pub(super) fn check(
        &self,
        modes: &[OverlayKind],
        peers: u32,
        stop: &StopConfig,
    ) -> Result<(), ScenarioError> {
        let wrong =
            |field, expected: &str, got: String| Err(ScenarioError::field(field, expected, got));
        let (items, copies) = self.amounts(peers);
        let no_table = modes.iter().find(|mode| mode.table().is_none());
        if self.count > SEARCHES_MAX {
            return wrong("count", &format!("at most {SEARCHES_MAX}"), self.count.to_string());
        }
        if self.from >= stop.time {
            let expected = format!("a time before stop.time, which is {}", stop.time);
            return wrong("from", &expected, self.from.to_string());
        }
        if let Some(until) = self.until.filter(|it| *it <= self.from || *it > stop.time) {
            let expected =
                format!("a time after `from` ({}), up to stop.time ({})", self.from, stop.time);
            return wrong("until", &expected, until.to_string());
        }
        if self.shared > self.from {
            let expected = format!("at most `from`, which is {}", self.from);
            return wrong("shared", &expected, self.shared.to_string());
        }
        if let Some(mode) = no_table.filter(|_| self.target == SearchTarget::Keys) {
            return wrong("target", &format!("items, because {mode} has no keys"), "keys".into());
        }
        if !(1..=COPIES_MAX).contains(&items) {
            return wrong("items", &format!("1 to {COPIES_MAX}"), items.to_string());
        }
        if !(items..=COPIES_MAX).contains(&copies) {
            return wrong("copies", &format!("{items} to {COPIES_MAX}"), copies.to_string());
        }
        if !(self.popularity.is_finite() && self.popularity >= 0.0) {
            return wrong("popularity", "an exponent of 0 or more", self.popularity.to_string());
        }
        if !(0.0..1.0).contains(&self.free_riders) {
            return wrong("free-riders", "a share from 0 to below 1", self.free_riders.to_string());
        }
        if let Some(censorship) = &self.censorship {
            if self.target == SearchTarget::Keys {
                return wrong("target", "items, because `censorship` hides an item", "keys".into());
            }
            censorship.check(peers).map_err(|error| error.within("censorship"))?;
        }
        let honest = peers - self.censorship.as_ref().map_or(0, |it| it.sybils);
        // Copies go to random nodes, so some get more than the mean.
        let sharers = (f64::from(honest) * (1.0 - self.free_riders)).max(1.0);
        let most = sharers as usize * (ITEMS_MAX / 2);
        if copies > most && items > ITEMS_MAX {
            let expected =
                format!("at most {most}, because a node shares at most {ITEMS_MAX} items");
            return wrong("copies", &expected, copies.to_string());
        }
        Ok(())
    }
}

impl SybilsConfig {
    fn check(&self, peers: u32) -> Result<(), ScenarioError> {
        // One honest node has the item, and another searches for it.
        let most = peers.saturating_sub(2).min(SYBILS_MAX);
        if self.sybils > most {
            return Err(ScenarioError::field("sybils", format!("at most {most}"), self.sybils));
        }
        Item::new(Bytes::ZERO, &self.item, "", 0).map(drop).map_err(|error| {
            ScenarioError::field(
                "item",
                format!("a valid name ({error})"),
                format!("{:?}", self.item),
            )
        })
    }
}

fn first_item() -> String {
    "item0".to_owned()
}
