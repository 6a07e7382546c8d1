//! The gossip protocol of a scenario and its parameters. Defaults are those of `dht`, which names
//! their sources.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_dht::content_routing::Dht;
use synod_dht::gossip::{DESCRIPTORS_MAX, NEIGHBOURS_MAX};
use synod_dht::rumour::Shuffle;
use synod_dht::{broadcast, flood, mesh, plumtree, rumour};
use synod_machine::{PeerId, Rng};
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::Span;

use super::{ScenarioError, check_period};

/// The gossip protocol for blocks and transactions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum GossipConfig {
    /// A broadcast along Chord's fingers (El-Ansary et al. 2003). The nodes run Chord, as
    /// `overlays` configures it.
    Chord {},
    /// Flooding: every item goes once over every link.
    Flood(FloodConfig),
    /// A broadcast down Kademlia's buckets (Rohrer and Tschorsch 2019). The nodes run Kademlia, as
    /// `overlays` configures it.
    Kadcast(KadcastConfig),
    /// A mesh with eager push and lazy pull, like gossipsub.
    Mesh(MeshConfig),
    /// A spanning tree of the links, which announcements on the others repair (Leitão, Pereira and
    /// Rodrigues 2007).
    Plumtree(PlumtreeConfig),
    /// Rumour mongering in rounds, among random peers from shuffled partial views.
    Rumour(RumourConfig),
}

impl Default for GossipConfig {
    /// The mesh, which models the gossipsub of real nodes.
    fn default() -> Self {
        Self::Mesh(MeshConfig::default())
    }
}

/// Flooding, which has no parameters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct FloodConfig {}

/// The parameters of Kadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct KadcastConfig {
    /// The number of contacts of each bucket that get an item, at least 1. With the default, the
    /// paper's evaluation reaches nearly all nodes when many have failed.
    pub beta: u8,
}

/// The parameters of Plumtree. The paper gives no values for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct PlumtreeConfig {
    /// How long ids are collected before they are announced outside the tree.
    pub announce_delay: Span,
    /// How long a node waits for an announced item before it requests it. Should be longer than an
    /// item takes through the tree.
    pub graft_delay: Span,
}

/// The parameters of the mesh. Defaults are gossipsub's (specification v1.0, "Parameters", and
/// v1.1, "Overview of New Parameters"), which rust-libp2p follows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct MeshConfig {
    /// The time after a `PRUNE` in which neither side grafts the other.
    pub back_off: Span,
    /// The minimum number of mesh links. A smaller mesh is filled up to `degree`. The default is
    /// that of rust-libp2p and go-libp2p.
    pub degree_low: usize,
    /// The target number of mesh links.
    pub degree: usize,
    /// The maximum number of mesh links. A larger mesh is pruned to `degree`.
    pub degree_high: usize,
    /// Whether a node sends its own items to all neighbours instead of the mesh only.
    pub flood_publish: bool,
    /// The number of heartbeats at which an item is announced outside the mesh.
    pub gossip_beats: u64,
    /// The time between heartbeats.
    pub heartbeat: Span,
    /// The number of heartbeats for which an item can be requested, at least `gossip-beats`.
    pub history_beats: u64,
    /// The maximum total size, in bytes, of the items that can be requested. The default is enough
    /// for sixteen blocks of the largest possible size. gossipsub has no such limit.
    pub history_bytes_max: usize,
    /// The minimum number of links outside the mesh over which items are announced.
    pub lazy_min: usize,
    /// Items are announced over at least one in this many of the links outside the mesh. The
    /// default is gossipsub's factor of 0.25.
    pub lazy_one_in: usize,
    /// How many times a peer can request the same item, from 0 to 255.
    pub retransmissions_max: u8,
    /// The time after which a requested item may be requested from another peer. The default is one
    /// heartbeat.
    pub want_time: Span,
}

/// The parameters of rumour spreading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct RumourConfig {
    /// When a node stops spreading a rumour. The default is after four contacts that already knew
    /// it (Demers et al. 1987, Table 1).
    pub interest: Interest,
    /// Whether nodes exchange ids first and send only missing items.
    pub lazy: bool,
    /// The direction of transfer in a round.
    pub mode: Mode,
    /// The time between rounds. The default is gossipsub's heartbeat, for comparison.
    pub period: Span,
    /// How rounds are timed.
    pub phase: Phase,
    /// The number of view entries that two nodes swap in a shuffle. With 0 there are no shuffles,
    /// and a view contains only neighbours. Voulgaris et al. 2005 evaluate 3 to 8.
    pub shuffle_length: usize,
    /// The time between two shuffles that the same node starts.
    pub shuffle_period: Span,
    /// The maximum number of peers in a view, at least 1. The default is what Jelasity et al. 2007,
    /// section 5, use for ten thousand nodes.
    pub view_max: usize,
}

/// When a node stops spreading a rumour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Interest {
    /// After a number of contacts that already knew the rumour: "feedback" and "counter" in Demers
    /// et al.
    Counter {
        /// The number of contacts.
        contacts: u32,
    },
    /// Never.
    Forever {},
    /// After a number of rounds: "blind" and "counter" in Demers et al.
    Rounds {
        /// The number of rounds.
        rounds: u32,
    },
}

/// The direction of transfer in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// The contacted peer sends.
    Pull,
    /// The node that makes the contact sends.
    Push,
    /// Both send.
    PushPull,
}

/// How rounds are timed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// All nodes at the same time: the synchronous rounds that the papers analyse.
    Aligned,
    /// Each node at a random offset, which is the same in every period.
    Random,
}

impl GossipConfig {
    /// The names that `kind` can have.
    pub const KINDS: [&str; 6] = ["chord", "flood", "kadcast", "mesh", "plumtree", "rumour"];

    /// The gossip with this name, and the default parameters.
    pub fn named(kind: &str) -> Option<Self> {
        serde_json::from_value(serde_json::json!({ "kind": kind })).ok()
    }

    /// The overlay whose routing table the gossip needs, if any.
    pub const fn table(&self) -> Option<OverlayKind> {
        match self {
            Self::Chord {} => Some(OverlayKind::Chord),
            Self::Kadcast(_) => Some(OverlayKind::KademliaLab),
            Self::Flood(_) | Self::Mesh(_) | Self::Plumtree(_) | Self::Rumour(_) => None,
        }
    }

    /// The protocol's parameters. Each node's own number and random generator are set when the node
    /// is created.
    pub(crate) fn params(&self, seed: u64) -> Result<Gossip, ScenarioError> {
        let rng = Rng::new(seed, 0, "gossip");
        Ok(match self {
            Self::Chord {} => Gossip::Broadcast(broadcast::Params::new(Dht::Chord, rng)),
            Self::Flood(FloodConfig {}) => {
                Gossip::Plain(GossipParams::Flood(flood::Params { rng }))
            }
            Self::Kadcast(config) => Gossip::Broadcast(config.params(rng)?),
            Self::Mesh(config) => Gossip::Plain(GossipParams::Mesh(config.params(rng)?)),
            Self::Plumtree(config) => Gossip::Plumtree(config.params(rng)?),
            Self::Rumour(config) => Gossip::Plain(GossipParams::Rumour(config.params(rng)?)),
        })
    }
}

impl Default for KadcastConfig {
    fn default() -> Self {
        Self { beta: broadcast::Params::new(Dht::Kademlia, Rng::new(0, 0, "unused")).beta }
    }
}

impl KadcastConfig {
    fn params(&self, rng: Rng) -> Result<broadcast::Params, ScenarioError> {
        if self.beta == 0 {
            return Err(ScenarioError::field("beta", "at least 1", 0));
        }
        let mut params = broadcast::Params::new(Dht::Kademlia, rng);
        params.beta = self.beta;
        Ok(params)
    }
}

impl Default for PlumtreeConfig {
    fn default() -> Self {
        let params = plumtree::Params::new(Rng::new(0, 0, "unused"));
        Self { announce_delay: span(params.announce_delay), graft_delay: span(params.graft_delay) }
    }
}

impl PlumtreeConfig {
    fn params(&self, rng: Rng) -> Result<plumtree::Params, ScenarioError> {
        check_period("announce-delay", self.announce_delay)?;
        check_period("graft-delay", self.graft_delay)?;
        let mut params = plumtree::Params::new(rng);
        params.announce_delay = self.announce_delay.duration();
        params.graft_delay = self.graft_delay.duration();
        Ok(params)
    }
}

impl Default for MeshConfig {
    fn default() -> Self {
        let params = mesh::Params::new(Rng::new(0, 0, "unused"));
        Self {
            back_off: span(params.back_off),
            degree_low: params.degree_low,
            degree: params.degree,
            degree_high: params.degree_high,
            flood_publish: params.flood_publish,
            gossip_beats: params.gossip_beats,
            heartbeat: span(params.heartbeat),
            history_beats: params.history_beats,
            history_bytes_max: params.history_bytes_max,
            lazy_min: params.lazy_min,
            lazy_one_in: params.lazy_one_in,
            retransmissions_max: params.retransmissions_max,
            want_time: span(params.want_time),
        }
    }
}

impl MeshConfig {
    /// Checks the parameters, which the protocol would otherwise assert.
    fn params(&self, rng: Rng) -> Result<mesh::Params, ScenarioError> {
        let wrong = |field: &str, expected: String, got: usize| {
            Err(ScenarioError::field(field, expected, got))
        };
        if self.degree < self.degree_low {
            return wrong(
                "degree",
                format!("at least degree-low, which is {}", self.degree_low),
                self.degree,
            );
        }
        if self.degree_high < self.degree {
            return wrong(
                "degree-high",
                format!("at least degree, which is {}", self.degree),
                self.degree_high,
            );
        }
        if self.degree_high > NEIGHBOURS_MAX {
            return wrong("degree-high", format!("at most {NEIGHBOURS_MAX}"), self.degree_high);
        }
        if self.history_beats < self.gossip_beats.max(1) {
            let expected =
                format!("at least 1 and at least gossip-beats, which is {}", self.gossip_beats);
            return Err(ScenarioError::field("history-beats", expected, self.history_beats));
        }
        if self.lazy_one_in == 0 {
            return wrong("lazy-one-in", "at least 1".to_owned(), 0);
        }
        for (field, span) in [("heartbeat", self.heartbeat), ("want-time", self.want_time)] {
            check_period(field, span)?;
        }
        Ok(mesh::Params {
            back_off: self.back_off.duration(),
            degree_low: self.degree_low,
            degree: self.degree,
            degree_high: self.degree_high,
            flood_publish: self.flood_publish,
            gossip_beats: self.gossip_beats,
            heartbeat: self.heartbeat.duration(),
            history_beats: self.history_beats,
            history_bytes_max: self.history_bytes_max,
            lazy_min: self.lazy_min,
            lazy_one_in: self.lazy_one_in,
            retransmissions_max: self.retransmissions_max,
            rng,
            want_time: self.want_time.duration(),
        })
    }
}

impl Default for RumourConfig {
    fn default() -> Self {
        let params = rumour::Params::new(PeerId(0), Rng::new(0, 0, "unused"));
        Self {
            interest: match params.interest {
                rumour::Interest::Counter(contacts) => Interest::Counter { contacts },
                rumour::Interest::Forever => Interest::Forever {},
                rumour::Interest::Rounds(rounds) => Interest::Rounds { rounds },
            },
            lazy: params.lazy,
            mode: match params.mode {
                rumour::Mode::Pull => Mode::Pull,
                rumour::Mode::Push => Mode::Push,
                rumour::Mode::PushPull => Mode::PushPull,
            },
            period: span(params.period),
            phase: match params.phase {
                rumour::Phase::Aligned => Phase::Aligned,
                rumour::Phase::Random => Phase::Random,
            },
            shuffle_length: params.shuffle.map_or(0, |shuffle| shuffle.length),
            shuffle_period: params.shuffle.map_or(Span::ZERO, |shuffle| span(shuffle.period)),
            view_max: params.view_max,
        }
    }
}

impl RumourConfig {
    fn params(&self, rng: Rng) -> Result<rumour::Params, ScenarioError> {
        if !(1..=NEIGHBOURS_MAX).contains(&self.view_max) {
            return Err(ScenarioError::field(
                "view-max",
                format!("from 1 to {NEIGHBOURS_MAX}"),
                self.view_max,
            ));
        }
        if self.shuffle_length > DESCRIPTORS_MAX {
            let expected = format!("at most {DESCRIPTORS_MAX}");
            return Err(ScenarioError::field("shuffle-length", expected, self.shuffle_length));
        }
        check_period("period", self.period)?;
        let shuffle = (self.shuffle_length > 0).then(|| {
            check_period("shuffle-period", self.shuffle_period).map(|()| Shuffle {
                length: self.shuffle_length,
                period: self.shuffle_period.duration(),
            })
        });
        Ok(rumour::Params {
            interest: match self.interest {
                Interest::Counter { contacts } => rumour::Interest::Counter(contacts),
                Interest::Forever {} => rumour::Interest::Forever,
                Interest::Rounds { rounds } => rumour::Interest::Rounds(rounds),
            },
            lazy: self.lazy,
            mode: match self.mode {
                Mode::Pull => rumour::Mode::Pull,
                Mode::Push => rumour::Mode::Push,
                Mode::PushPull => rumour::Mode::PushPull,
            },
            // Set when a node is created.
            own: PeerId(0),
            period: self.period.duration(),
            phase: match self.phase {
                Phase::Aligned => rumour::Phase::Aligned,
                Phase::Random => rumour::Phase::Random,
            },
            rng,
            shuffle: shuffle.transpose()?,
            view_max: self.view_max,
        })
    }
}

fn span(duration: Duration) -> Span {
    Span::from_nanos(duration.as_nanos() as u64)
}
