//! The scenario file. Unknown fields are refused, and the documentation of each field has its unit,
//! its default and the default's source.
//!
//! [`Scenario::parse`] reads and checks a text, [`Scenario::draw`] draws everything that
//! depends on the seed, and [`Scenario::to_toml`] returns the text of a scenario file.

mod actions;
mod adversaries;
mod bundles;
mod certificates;
mod chain;
mod coins;
mod eras;
mod genesis;
mod gossip;
mod kinds;
mod load;
mod mining;
mod other_engine;
mod overlays;
mod params;
mod peer_selection;
mod places;
mod reference;
mod schedule;
mod sections;
mod signatures;
mod size;
mod stakes;
mod switch;
mod transport;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::engine::Makers;
use synod_consensus::{Chain, adversary};
use synod_machine::{PeerId, Time};
use synod_sim::model::{Links, Processor, Span, Topology, Transport};

pub(crate) use self::actions::Impact;
pub use self::actions::{Action, Direction, Forgery, Tail};
pub use self::adversaries::{AdversaryConfig, ValidatorBehaviour};
pub use self::certificates::Certificates;
pub use self::chain::{ChainConfig, Coins, EngineConfig, Lottery, PaymentRoute, Relay, Retarget};
pub use self::eras::PlannedEra;
pub(crate) use self::eras::{Boundary, EraPlan, check_no_schedule};
pub use self::genesis::Founders;
pub use self::gossip::{
    FloodConfig, GossipConfig, Interest, KadcastConfig, MeshConfig, Mode, Phase, PlumtreeConfig,
    RumourConfig,
};
pub use self::kinds::kinds_with_field;
pub use self::load::{Bundle, ClientsConfig, LoadConfig, RateChange};
pub use self::mining::{MiningConfig, Power};
pub use self::other_engine::{OtherEngine, validator_limit_warning};
pub(crate) use self::overlays::{COPIES_MAX, DrawnOverlays, SEARCHES_MAX};
pub use self::overlays::{
    FloodStrategy, OverlaysConfig, SearchTarget, SearchesConfig, SybilsConfig,
};
pub use self::peer_selection::{PeerRange, PeerSelection};
pub use self::places::PlaceConfig;
pub use self::reference::{reference, schema};
pub(crate) use self::schedule::SCHEDULED;
pub use self::schedule::{Move, MoveKind, Mutation};
pub use self::sections::{Check, ChurnConfig, DiskConfig, LimitsConfig, OutputsConfig, StopConfig};
pub use self::signatures::{SignatureCosts, SignatureScheme};
pub(crate) use self::size::PEERS_MAX;
pub(crate) use self::stakes::STAKES;
pub use self::stakes::{
    StakeTable, expand_stakes, read_stake_table, read_stakes, staked_coins, takes_stakes,
};
pub use self::switch::{NextEra, Switch, SwitchContext};
use crate::{ChurnSchedule, Load, ScenarioError, input, network};

/// A scenario: the description of a network. In the simulator, the scenario, the seed and the
/// program version determine a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Scenario {
    /// The name in reports and file names: up to 64 letters, digits, `-` and `_`.
    pub name: String,
    /// A description in one or two sentences.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub about: String,
    /// The seed of all random choices, unless the command line sets another one.
    #[serde(default = "first_seed")]
    pub seed: u64,
    /// The number of nodes, from 1 to 1,000,000.
    pub peers: u32,
    /// Whether to encode and decode every message and record instead of only counting its size.
    /// Slower, with the same result.
    #[serde(default)]
    pub codec: bool,
    /// Whether simulated nodes and users sign with ed25519, as real ones always do. Otherwise a
    /// keyed hash of the same size replaces each signature, which makes a run several times as
    /// fast.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub real_signatures: bool,
    /// The depth in blocks at which a transaction counts as confirmed. The default is the custom in
    /// Bitcoin. If the engine makes blocks final, a transaction counts when it is final instead.
    #[serde(default = "six_blocks")]
    pub confirmations: u64,
    /// Nodes that do not start at the beginning, but with a `start` or `heal` action.
    #[serde(default = "PeerSelection::no_peers")]
    pub absent: PeerSelection,
    /// Light clients: nodes that store headers only. They neither mine nor vote, and get no
    /// transactions to submit.
    #[serde(default = "PeerSelection::no_peers", skip_serializing_if = "is_nobody")]
    pub light: PeerSelection,
    /// The nodes that let a transaction replace a pending one by a higher fee. The others keep the
    /// one that they saw first.
    #[serde(default = "PeerSelection::no_peers", skip_serializing_if = "is_nobody")]
    pub replace_by_fee: PeerSelection,
    /// The blockchain: its consensus engine, blocks and genesis.
    #[serde(default)]
    pub chain: ChainConfig,
    /// The miners and their hash power.
    #[serde(default)]
    pub mining: MiningConfig,
    /// The gossip protocol for blocks and transactions.
    #[serde(default)]
    pub gossip: GossipConfig,
    /// The overlays. None by default, unless gossip needs a DHT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlays: Option<OverlaysConfig>,
    /// Searches in the overlays. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub searches: Option<SearchesConfig>,
    /// The links between nodes at the beginning.
    pub topology: Topology,
    /// The delays, losses and bandwidths of links.
    pub links: Links,
    /// The processor of each node. By default, computing takes no time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processor: Option<Processor>,
    /// Nodes with a region, bandwidths, links or processors of their own. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<PlaceConfig>,
    /// The limits of each node's memory for blocks and transactions.
    #[serde(default)]
    pub limits: LimitsConfig,
    /// The disk of each node.
    #[serde(default)]
    pub disk: DiskConfig,
    /// Churn: nodes that leave and return. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub churn: Option<ChurnConfig>,
    /// The load: the transactions that clients submit. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<LoadConfig>,
    /// Byzantine validators. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adversaries: Vec<AdversaryConfig>,
    /// The moves of an attacker, which follow the validators' rounds instead of the time. `synod
    /// attack search` finds such schedules. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schedule: Vec<Move>,
    /// The run fails if, at its end, no block has become final for longer than this although one
    /// was due. The time counts from the end of the last move. No limit by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stall_max: Option<Span>,
    /// Faults and other actions at set times.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<Action>,
    /// The conditions that end the run, whichever is met first.
    pub stop: StopConfig,
    /// The conditions that must hold at the end, or the run has failed. Nodes' invariants are
    /// always checked at every step.
    #[serde(default = "agreement")]
    pub checks: BTreeSet<Check>,
    /// The files that a run writes to the folder given on the command line.
    #[serde(default)]
    pub outputs: OutputsConfig,
}

impl Scenario {
    /// A scenario with the fields that a file must have, and the defaults of all others.
    pub fn minimal(name: String, peers: u32, topology: Topology, links: Links, time: Span) -> Self {
        Self {
            name,
            about: String::new(),
            seed: first_seed(),
            peers,
            codec: false,
            real_signatures: false,
            confirmations: six_blocks(),
            absent: PeerSelection::no_peers(),
            light: PeerSelection::no_peers(),
            replace_by_fee: PeerSelection::no_peers(),
            chain: ChainConfig::default(),
            mining: MiningConfig::default(),
            gossip: GossipConfig::default(),
            overlays: None,
            searches: None,
            topology,
            links,
            processor: None,
            places: Vec::new(),
            limits: LimitsConfig::default(),
            disk: DiskConfig::default(),
            churn: None,
            load: None,
            adversaries: Vec::new(),
            schedule: Vec::new(),
            stall_max: None,
            actions: Vec::new(),
            stop: StopConfig { blocks: None, time },
            checks: agreement(),
            outputs: OutputsConfig::default(),
        }
    }

    /// Parses and checks a scenario. Errors name the line.
    pub fn parse(text: &str) -> Result<Self, ScenarioError> {
        input::check_nesting(text)?;
        let scenario: Self =
            toml::from_str(text).map_err(|error| ScenarioError::syntax(text, &error))?;
        scenario.check().map_err(|error| error.located(text))?;
        Ok(scenario)
    }

    /// Returns the scenario as TOML. Defaults are included, so that the run stays the same when
    /// they change. Those that follow from other fields are left out, so that they still do after
    /// an edit.
    pub fn to_toml(&self) -> String {
        let mut named = self.clone();
        named.name_transport(Transport::default());
        toml::to_string(&named).expect("a scenario is a table of values and tables")
    }

    /// Checks everything that depends neither on the seed nor on other files.
    /// [`Scenario::draw`] does so, too.
    pub fn check(&self) -> Result<(), ScenarioError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        if self.name.is_empty()
            || self.name.len() > NAME_BYTES_MAX
            || !self.name.chars().all(is_plain)
        {
            let expected = format!("1 to {NAME_BYTES_MAX} letters, digits, - and _");
            return Err(ScenarioError::field("name", expected, format!("`{}`", self.name)));
        }
        self.check_size()?;
        self.links.check().map_err(|error| ScenarioError::model("links", error))?;
        self.check_places()?;
        if matches!(self.gossip, GossipConfig::Rumour(_)) && self.chain.relay != Relay::Push {
            let expected =
                "push with rumour mongering, which has its own announcements (`gossip.lazy`)";
            return Err(ScenarioError::field(
                "chain.relay",
                expected,
                format!("{:?}", self.chain.relay).to_lowercase(),
            ));
        }
        let has_relay = self.chain.relay != Relay::Push || self.chain.block_bytes_min > 0;
        if let Some(table) = self.gossip.table().filter(|_| has_relay) {
            let expected = "gossip over links, because a DHT pushes whole blocks and neither \
                            `chain.relay` nor `chain.block-bytes-min` would have an effect";
            return Err(ScenarioError::field("gossip.kind", expected, format!("one over {table}")));
        }
        self.check_chainless()?;
        self.stop.check().map_err(|error| error.within("stop"))?;
        self.limits.limits().map_err(|error| error.within("limits"))?;
        // The replica of every engine asserts that a block and its parent fit into its memory.
        if self.chain.enabled && self.limits.bodies < 2 {
            return Err(ScenarioError::field("limits.bodies", "at least 2", self.limits.bodies));
        }
        // Groups of nodes are drawn with a seed, but whether that succeeds does not depend on the
        // seed.
        self.draw_peers(self.seed).map(|_| ())
    }

    /// The chain, for the scenario's own seed. Unlike a plan, it takes no time that grows with the
    /// nodes. Stakes in a file count as equal until they are [read](Self::read_stakes).
    pub fn chain(&self) -> Result<std::sync::Arc<Chain>, ScenarioError> {
        self.draw_chain(self.seed, self.coins(), self.bundle_size())
    }

    /// The paths of the files that the scenario names: its regions, edges, times of arrivals and
    /// stakes.
    pub fn file_paths(&self) -> Vec<String> {
        self.clone().files_mut().map(|name| input::Choices::split(name).0.to_owned()).collect()
    }

    /// The fields with [those paths](Self::file_paths). A choice of columns may follow a path, as
    /// in `ours.csv#latency=p90`.
    pub fn files_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let is_file = |name: &&mut String| network::built_in_names().all(|known| known != *name);
        let edges =
            if let Topology::File { path } = &mut self.topology { Some(path) } else { None };
        let times = self.load.as_mut().and_then(|load| load.times.as_mut());
        let regions = self.links.regions.as_mut().filter(is_file);
        let stakes = stakes::files_mut(&mut self.chain, &mut self.actions);
        regions.into_iter().chain(edges).chain(times).chain(stakes)
    }

    /// Draws everything but the topology and the links.
    pub(crate) fn draw_peers(&self, seed: u64) -> Result<Drawn, ScenarioError> {
        let chain = self.draw_chain(seed, self.chain.coins, self.bundle_size())?;
        self.gossip.params(seed).map_err(|error| error.within("gossip"))?;
        let mut actions = Vec::new();
        for (index, action) in self.actions.iter().enumerate() {
            let drawn = action.draw(self.peers, seed);
            actions.push(drawn.map_err(|error| error.within(&format!("actions[{index}]")))?);
        }
        let churn = self.churn.as_ref().map(|churn| churn.schedules(self.peers, seed)).transpose();
        let load = self.load.as_ref().map(|load| load.load(&self.stop)).transpose();
        let load = load.map_err(|error| error.within("load"))?.unwrap_or(Load::NONE);
        if let Some(clients) =
            load.clients.as_ref().filter(|clients| clients.retry <= self.disk.sync.duration())
        {
            let expected = "longer than disk.sync, because a client would otherwise send another \
                            transaction before it gets an answer";
            return Err(ScenarioError::field(
                "load.clients.retry",
                expected,
                Span::from_nanos(clients.retry.as_nanos() as u64),
            ));
        }
        let light = self.draw_light(&chain, seed)?;
        let mut power = self.mining.power(self.peers, seed).map_err(|it| it.within("mining"))?;
        light.iter().for_each(|peer| power[peer.0 as usize] = 0);
        let is_mined = self.engines().iter().any(|about| about.makers() == Makers::Miners);
        if is_mined && !light.is_empty() && power.iter().all(|power| *power == 0) {
            return Err(ScenarioError::field(
                "light",
                "nodes other than the miners",
                "all of them",
            ));
        }
        if !self.chain.enabled {
            power.fill(0);
        }
        let (eras, adversaries) = self.draw_eras(&chain, &mut actions, &light, seed)?;
        // Actions at the same time are executed in the order of the file.
        actions.sort_by_key(Action::at);
        self.check_schedule(&chain, &adversaries)?;
        Ok(Drawn {
            power,
            light,
            replacing: self
                .replace_by_fee
                .draw(self.peers, seed, "replace-by-fee")?
                .into_iter()
                .collect::<BTreeSet<_>>(),
            overlays: self.draw_overlays(seed)?,
            load,
            actions,
            churn: churn.map_err(|error| error.within("churn"))?.unwrap_or_default(),
            absent: self.absent.draw(self.peers, seed, "absent")?,
            adversaries,
            eras,
        })
    }

    fn draw_light(&self, chain: &Chain, seed: u64) -> Result<BTreeSet<PeerId>, ScenarioError> {
        let light =
            self.light.draw(self.peers, seed, "light")?.into_iter().collect::<BTreeSet<_>>();
        let Some(first) = light.first() else { return Ok(light) };
        let validators = chain.genesis().engine.validators().len();
        if chain.about().makers() == Makers::Stakers {
            let expected = "no nodes, because a header of this engine proves nothing by itself";
            return Err(ScenarioError::field("light", expected, light.len()));
        }
        if (first.0 as usize) < validators {
            let expected = format!("nodes from {validators} on, because the first are validators");
            return Err(ScenarioError::field("light", expected, first.0));
        }
        Ok(light)
    }

    /// The overlays, without their searches.
    fn draw_overlays(&self, seed: u64) -> Result<Option<DrawnOverlays>, ScenarioError> {
        let needed = self.gossip.table();
        let Some(config) = self.overlays.clone().or(needed.map(|_| OverlaysConfig::default()))
        else {
            let wrong = || ScenarioError::field("searches", "a section `overlays`, too", "none");
            return self.searches.as_ref().map_or(Ok(None), |_| Err(wrong()));
        };
        let drawn = config.draw(needed, self.peers, seed).map_err(|it| it.within("overlays"))?;
        if let Some(searches) = &self.searches {
            searches
                .check(&drawn.modes, self.peers, &self.stop)
                .map_err(|it| it.within("searches"))?;
        }
        Ok(Some(drawn))
    }

    /// Refuses what makes no sense without a chain.
    fn check_chainless(&self) -> Result<(), ScenarioError> {
        let needs_chain = [
            (self.overlays.is_none(), "no `overlays`"),
            (self.load.is_some(), "`load`"),
            (!self.adversaries.is_empty(), "`adversaries`"),
            (!is_nobody(&self.light), "`light`"),
            (!is_nobody(&self.replace_by_fee), "`replace-by-fee`"),
            (self.stop.blocks.is_some(), "`stop.blocks`"),
            (self.switches().next().is_some(), "a `switch`"),
        ];
        match needs_chain.into_iter().find(|(is_so, _)| *is_so && !self.chain.enabled) {
            Some((_, what)) => {
                let expected = format!("true in a scenario with {what}");
                Err(ScenarioError::field("chain.enabled", expected, false))
            }
            None => Ok(()),
        }
    }
}

fn is_nobody(peers: &PeerSelection) -> bool {
    *peers == PeerSelection::no_peers()
}

/// The result of [`Scenario::draw_peers`].
pub(crate) struct Drawn {
    pub(crate) power: Vec<u64>,
    pub(crate) light: BTreeSet<PeerId>,
    pub(crate) replacing: BTreeSet<PeerId>,
    pub(crate) overlays: Option<DrawnOverlays>,
    pub(crate) load: Load,
    pub(crate) actions: Vec<Action>,
    pub(crate) churn: Vec<(PeerId, ChurnSchedule)>,
    pub(crate) absent: Vec<PeerId>,
    pub(crate) adversaries: BTreeMap<PeerId, adversary::Behaviour>,
    pub(crate) eras: EraPlan,
}

/// The maximum length of a name in bytes, which is also the limit for a chain's name.
const NAME_BYTES_MAX: usize = 64;
/// The shortest time after which something may repeat. With less, virtual time would hardly pass.
const PERIOD_MIN: Span = Span::from_nanos(1_000);
/// A time that no run reaches: half of the maximum, so that additions do not overflow.
pub(crate) const FOREVER: Time = Time(u64::MAX / 2);

/// Checks the time after which something repeats.
fn check_period(field: &str, period: Span) -> Result<(), ScenarioError> {
    if period < PERIOD_MIN {
        return Err(ScenarioError::field(field, format!("at least {PERIOD_MIN}"), period));
    }
    Ok(())
}

fn agreement() -> BTreeSet<Check> {
    [Check::Agreement].into()
}

const fn first_seed() -> u64 {
    1
}

/// The number of confirmations after which Bitcoin Core's wallet shows a transaction as confirmed.
/// Nakamoto 2008, section 11, has the probability that such a transaction is reversed.
const fn six_blocks() -> u64 {
    6
}

#[cfg(test)]
mod tests;
