//! Censorship by Sybils (Sridhar et al. 2024, "Content Censorship in the InterPlanetary File
//! System"): an attacker makes identities until their ids are closer to an item's key than those of
//! all honest nodes. These Sybils then receive all records of the item, and withhold them.
//!
//! [`Target`](crate::plan::overlays::Target) grinds such ids, for real and simulated nodes.
//! [`CensorshipConfig`] makes and runs the scenario of one attack.

use synod_dht::OverlayKind;
pub use synod_dht::kademlia::Defences;

use super::compare::{self, PEERS_MIN};
use crate::config::SybilsConfig;
use crate::log::searches::SearchResults;
use crate::{Scenario, ScenarioError};

/// One simulated attack. The Sybils join before the item is published.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CensorshipConfig {
    /// The name of the item.
    pub item: String,
    /// The overlay in which nodes search for it.
    pub overlay: OverlayKind,
    /// The number of honest nodes, at least 8.
    pub honest: u32,
    /// The number of Sybils.
    pub sybils: u32,
    /// The number of nodes of a DHT that store a record.
    pub replicas: u8,
    /// The defences, which only Kademlia has.
    pub defences: Defences,
    /// The number of searches, each from a random honest node.
    pub searches: u32,
    /// The seed of all random choices.
    pub seed: u64,
}

/// The network of `compare censorship`. The overlays form in the first 90 s, and the items are
/// published in the minute after that.
const BASE: &str = "
    name = 'censorship'
    peers = 8
    chain.enabled = false
    topology = { kind = 'random-regular', degree = 4 }
    links.delay = { kind = 'uniform', least = '10 ms', most = '90 ms' }
    stop.time = '4 min'

    [overlays]
    kinds = ['kademlia']
    round = '5 s'
    timeout = '1 s'
    hop = '500 ms'
    doubling = '2 s'
    successors = 20

    [searches]
    shared = '90 s'
    from = '3 min'
    until = '220 s'
    free-riders = 0.0
    popularity = 0.0
";
/// The other items are there to count false alarms.
const ITEMS_MAX: usize = 100;
/// The mean number of holders of an item.
const COPIES: usize = 3;

impl CensorshipConfig {
    /// 20 Sybils against 500 honest nodes without defences, with the 20 replicas of IPFS.
    pub fn new(item: &str, overlay: OverlayKind) -> Self {
        Self {
            item: item.to_owned(),
            overlay,
            honest: 500,
            sybils: 20,
            replicas: 20,
            defences: Defences::default(),
            searches: 100,
            seed: 1,
        }
    }

    /// The scenario of the attack. Errors name its fields.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        if self.honest < PEERS_MIN {
            let expected = format!("at least {PEERS_MIN} honest nodes");
            return Err(ScenarioError::field("peers", expected, self.honest));
        }
        let mut scenario = Scenario::parse(BASE).expect("the base is valid");
        scenario.seed = self.seed;
        scenario.peers = self.honest.saturating_add(self.sybils);
        let overlays = scenario.overlays.as_mut().expect("the base has overlays");
        overlays.kinds = vec![self.overlay.scenario_name().to_owned()];
        overlays.replicas = self.replicas;
        overlays.detection = self.defences.detection;
        overlays.regions = self.defences.regions;
        let searches = scenario.searches.as_mut().expect("the base has searches");
        let items = (self.honest as usize / COPIES).min(ITEMS_MAX);
        searches.count = self.searches;
        searches.items = Some(items);
        searches.copies = Some(COPIES * items);
        searches.censorship = Some(SybilsConfig { sybils: self.sybils, item: self.item.clone() });
        scenario.check().map(|()| scenario)
    }

    /// Runs the attack. Returns `None` if `is_stopped` returned true before the end.
    pub fn run(
        &self,
        is_stopped: &dyn Fn() -> bool,
    ) -> Result<Option<SearchResults>, ScenarioError> {
        let no_files = |_: &str| Err(std::io::Error::other("the attack has no files"));
        let plan = self.scenario()?.draw(self.seed, no_files)?;
        let world = compare::prepare(plan, is_stopped);
        let comparison = world.and_then(|mut world| compare::finish(&mut world, is_stopped));
        Ok(comparison.map(|comparison| comparison.searches))
    }
}
