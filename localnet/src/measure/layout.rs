//! Translates a scenario for real peers: the network's settings, each peer's configuration, and the
//! order in which they start. A scenario with a setting that real peers do not support is refused
//! with the name of the field.

use synod_dht::mesh;
use synod_machine::Rng;
use synod_node::config::{Config, NetworkConfig};
use synod_scenario::Plan;
use synod_scenario::config::{
    Arrivals, EngineConfig, GossipConfig, LimitsConfig, MeshConfig, PeerSelection, Retarget,
    Scenario,
};
use synod_sim::model::{Distribution, Links};

use crate::create;
use crate::error::LocalnetError;
use crate::manifest::Manifest;
use crate::settings::{
    Consensus, Gossip, LedgerSettings, NODES_MAX, Settings, Transport, WalletSettings,
};

/// The layout of a scenario's peers.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) settings: Settings,
    /// The peers' indices in the order in which they start.
    pub(super) order: Vec<usize>,
    /// The neighbours that each peer dials: those that started before it.
    pub(super) dials: Vec<Vec<usize>>,
    /// The number of neighbours of each peer.
    degrees: Vec<usize>,
    /// The hashes per second of each peer.
    hash_rates: Vec<u64>,
    /// The delay of every link in each direction, in milliseconds.
    pub(super) delay_ms: u64,
    /// Payments per second.
    pub(super) rate: f64,
    /// The length of the measured span in blocks.
    pub(super) blocks: u64,
    /// Whether payments count when they are final, as in simulated experiments.
    pub(super) waits_for_finality: bool,
}

impl Layout {
    /// Computes the layout.
    ///
    /// # Errors
    /// If real peers do not support a setting of the scenario.
    pub(super) fn new(
        scenario: &Scenario,
        plan: &Plan,
        gossip: Gossip,
    ) -> Result<Self, LocalnetError> {
        if scenario.stop.blocks.is_none() {
            return refuse(
                "stop.blocks",
                "a number of blocks, which is the length of the measurement",
            );
        }
        Self::from_plan(scenario, plan, gossip)
    }

    /// Like [`Self::new`], for a run that is measured over a span of time. Payments that do not
    /// become final must count as committed with one confirmation, because the load generator
    /// observes only the first.
    pub(super) fn windowed(
        scenario: &Scenario,
        plan: &Plan,
        gossip: Gossip,
    ) -> Result<Self, LocalnetError> {
        if plan.confirmations != 1 {
            return refuse("confirmations", "1");
        }
        if plan.load.rate > 0.0 && plan.load.arrivals != Arrivals::Constant {
            return refuse("load.arrivals", "constant");
        }
        Ok(Self { waits_for_finality: true, ..Self::from_plan(scenario, plan, gossip)? })
    }

    fn from_plan(scenario: &Scenario, plan: &Plan, gossip: Gossip) -> Result<Self, LocalnetError> {
        check(scenario, plan, gossip)?;
        let peer_count = plan.graph.peer_count() as usize;
        let mut order: Vec<usize> = (0..peer_count).collect();
        let mut rng = Rng::new(plan.seed, 0, "starts");
        for index in (1..peer_count).rev() {
            order.swap(index, rng.below(index as u64 + 1) as usize);
        }
        let neighbours =
            |index: usize| plan.graph.neighbours(index as u32).iter().map(|other| *other as usize);
        let start = |index: usize| order.iter().position(|other| *other == index);
        let earlier_neighbours =
            |index| neighbours(index).filter(|other| start(*other) < start(index)).collect();
        let dials: Vec<Vec<usize>> = (0..peer_count).map(earlier_neighbours).collect();
        let power_sum: u64 = plan.power.iter().sum();
        let hash_rate_sum = (HASH_RATE * peer_count as u64) as f64 * plan.hash_rate;
        let hash_rate =
            |power: &u64| (hash_rate_sum * *power as f64 / power_sum.max(1) as f64).round() as u64;
        Ok(Self {
            settings: settings(scenario, gossip),
            degrees: (0..peer_count).map(|index| neighbours(index).count()).collect(),
            dials,
            order,
            hash_rates: plan.power.iter().map(hash_rate).collect(),
            delay_ms: delay_ms(&scenario.links)?,
            rate: plan.load.rate,
            blocks: plan.stop.blocks,
            waits_for_finality: false,
        })
    }

    /// The configuration of the peer with index `index`: the network's default with the scenario's
    /// links and hash rate.
    pub(super) fn config(&self, manifest: &Manifest, index: usize) -> Config {
        let defaults = create::node_config(manifest, index);
        let degree = self.degrees[index];
        Config {
            bootstrap: self.dials[index]
                .iter()
                .flat_map(|other| manifest.peers[*other].addresses(Transport::Tcp))
                .collect(),
            mining: defaults.mining.map(|mining| synod_node::config::MiningConfig {
                hash_rate: self.hash_rates[index],
                ..mining
            }),
            network: NetworkConfig {
                neighbours_min: degree,
                // Two peers that dial each other have two connections for a moment.
                connections_max: 2 * degree.max(1),
                discover: false,
                kad_public: false,
                ..defaults.network
            },
            ..defaults
        }
    }
}

fn settings(scenario: &Scenario, gossip: Gossip) -> Settings {
    let chain = &scenario.chain;
    let defaults = Settings::default();
    let defaults = match chain.engine.clone() {
        EngineConfig::Other(other) => {
            Settings { consensus: Consensus::Other(other.engine), params: other.params, ..defaults }
        }
        EngineConfig::Pbft { .. } => Settings { consensus: Consensus::Pbft, ..defaults },
        EngineConfig::Pos { stake, slasher, .. } => {
            Settings { consensus: Consensus::Pos, stake: stake.0, slasher, ..defaults }
        }
        EngineConfig::Pow => defaults,
    };
    let wallet_settings = |user: u8| WalletSettings {
        name: wallet(user),
        amount: chain.balance.0,
        coins: chain.coins,
        key: None,
    };
    Settings {
        name: scenario.name.clone(),
        nodes: scenario.peers as usize,
        validators: chain.engine.validator_count(scenario.peers) as usize,
        hash_rate: HASH_RATE,
        block_time: chain.block_time.duration(),
        retarget_window: match chain.retarget {
            Retarget::Lwma { window } => window,
            Retarget::Off => 0,
        },
        gossip,
        payments: chain.payments.map(Into::into),
        ledger: LedgerSettings {
            subsidy: chain.subsidy.0,
            halving_interval: chain.halving_interval,
            maturity: chain.maturity,
            block_bytes_max: chain.block_bytes_max,
            fee_min: chain.fee_min.0,
        },
        wallets: (0..synod_scenario::payer::PEOPLE).map(wallet_settings).collect(),
        ..defaults
    }
}

/// The name of a simulated user's wallet.
pub(super) fn wallet(user: u8) -> String {
    format!("person{user}")
}

/// Checks that real peers support the scenario.
fn check(scenario: &Scenario, plan: &Plan, gossip: Gossip) -> Result<(), LocalnetError> {
    if !(2..=NODES_MAX).contains(&(scenario.peers as usize)) {
        return refuse("peers", "2 to 500");
    }
    if !scenario.actions.is_empty() {
        return refuse("actions", "none (use `synod fault` on a network started by `synod up`)");
    }
    if scenario.churn.is_some() {
        return refuse("churn", "none");
    }
    if !plan.absent.is_empty() {
        return refuse("absent", "no peers");
    }
    if scenario.limits != LimitsConfig::default() {
        return refuse("limits", "the defaults");
    }
    check_engine(scenario)?;
    if !scenario.adversaries.is_empty() {
        return refuse("adversaries", "none");
    }
    // `disk` and `processor` describe this machine to the simulator, so that one file serves both.
    if !scenario.places.is_empty() {
        return refuse("places", "none");
    }
    if plan.chain.relay() != Default::default() {
        return refuse("chain.relay", "push, and no block-bytes-min");
    }
    if plan.power.iter().sum::<u64>() == 0 || plan.hash_rate == 0.0 {
        return refuse("mining", "at least one miner");
    }
    let load = &plan.load;
    if load.clients.is_some() {
        return refuse("load.clients", "none: real peers support only a `rate`");
    }
    if load.rate > 0.0 && (load.inputs, load.outputs, load.conflicts) != (1, 2, 0.0) {
        return refuse("load", "one input, two outputs and no conflicts");
    }
    if load.rate > 0.0 && load.hot != 0.0 {
        return refuse("load.hot", "0, because all wallets pay equally often");
    }
    let beyond_chain = [
        (!scenario.chain.enabled, "chain.enabled", "true"),
        (scenario.light != PeerSelection::of([]), "light", "no peers"),
        (scenario.overlays.is_some(), "overlays", "none (use `synod compare search --real`)"),
    ];
    if let Some((_, field, expected)) = beyond_chain.into_iter().find(|(is_set, ..)| *is_set) {
        return refuse(field, expected);
    }
    if gossip == Gossip::Gossipsub {
        return Ok(());
    }
    if gossip_of(scenario).ok() != Some(gossip) {
        return refuse("gossip", "the protocol given by --gossip");
    }
    match &scenario.gossip {
        GossipConfig::Mesh(config) if *config == node_mesh() => Ok(()),
        GossipConfig::Mesh(_) => refuse(
            "gossip",
            "the parameters of a node's mesh: the defaults, with flood-publish = false",
        ),
        other if GossipConfig::named(gossip.name()).as_ref() == Some(other) => Ok(()),
        _ => refuse("gossip", "the default parameters"),
    }
}

/// Checks that the consensus parameters are those of networks created by `synod up`.
fn check_engine(scenario: &Scenario) -> Result<(), LocalnetError> {
    match &scenario.chain.engine {
        EngineConfig::Other(_) | EngineConfig::Pow => Ok(()),
        EngineConfig::Pbft {
            view_timeout,
            batch_delay,
            batch_max,
            checkpoint_interval,
            watermark_window,
            ..
        } => {
            let got = (
                view_timeout.nanos(),
                batch_delay.nanos(),
                *batch_max,
                *checkpoint_interval,
                *watermark_window,
            );
            if got != (2_000_000_000, 10_000_000, 1_000, 100, 200) {
                let expected = "view-timeout 2 s, batch-delay 10 ms, batch-max 1000, \
                                checkpoint-interval 100, watermark-window 200";
                return refuse("chain.engine", expected);
            }
            Ok(())
        }
        EngineConfig::Pos { minters, shares, finder_share, stake_depth, unbonding, .. } => {
            // The depth follows from the lottery: `synod up` makes it 192 or 32.
            let is_default = (*minters, *finder_share, *unbonding) == (scenario.peers, 10, 256)
                && [32, 192].contains(stake_depth);
            if !is_default || !shares.is_empty() {
                let expected = "as many minters as peers, the same stake for each, finder-share \
                                10, stake-depth 192, unbonding 256";
                return refuse("chain.engine", expected);
            }
            Ok(())
        }
    }
}

fn refuse<T>(field: &str, expected: &str) -> Result<T, LocalnetError> {
    Err(LocalnetError::Unreal { field: field.to_owned(), expected: expected.to_owned() })
}

/// The gossip protocol that the scenario names.
pub(super) fn gossip_of(scenario: &Scenario) -> Result<Gossip, LocalnetError> {
    match &scenario.gossip {
        GossipConfig::Chord {} => Ok(Gossip::Chord),
        GossipConfig::Flood(_) => Ok(Gossip::Flood),
        GossipConfig::Kadcast(_) => Ok(Gossip::Kadcast),
        GossipConfig::Mesh(_) => Ok(Gossip::Mesh),
        GossipConfig::Plumtree(_) => Ok(Gossip::Plumtree),
        GossipConfig::Rumour(_) => {
            let expected = "any but rumour, which needs connections between all peers".to_owned();
            Err(LocalnetError::Unreal { field: "gossip".to_owned(), expected })
        }
    }
}

/// The parameters of a real node's mesh, in the form that scenarios have.
fn node_mesh() -> MeshConfig {
    let mesh::Params { flood_publish, .. } = synod_node::mesh_params(Rng::new(0, 0, "unused"));
    MeshConfig { flood_publish, ..MeshConfig::default() }
}

/// The delay of every link in milliseconds.
fn delay_ms(links: &Links) -> Result<u64, LocalnetError> {
    let refuse = |field: &str, expected: &str| refuse(&format!("links.{field}"), expected);
    let Some(Distribution::Constant { value }) = &links.delay else {
        return refuse("delay", "one duration for all links");
    };
    if (links.loss, links.duplicate, links.reorder) != (0.0, 0.0, 0.0) {
        return refuse(
            "loss",
            "none, and neither duplicates nor reordering, because real links are streams",
        );
    }
    if links.jitter.is_some() || links.upload.is_some() || links.download.is_some() {
        return refuse("jitter", "none, and neither upload nor download limits");
    }
    let delay = value.duration();
    if delay.subsec_nanos() % 1_000_000 != 0 {
        return refuse("delay", "whole milliseconds");
    }
    Ok(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX))
}

/// The hashes per second of a peer with an average share. It is low enough for many peers on one
/// machine, and high enough that a block takes thousands of hashes, so that the time between blocks
/// is exponential.
const HASH_RATE: u64 = 20_000;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use synod_scenario::bundled;

    use super::*;

    fn small() -> &'static str {
        bundled::text("pow-small").expect("a bundled scenario")
    }

    fn layout(text: &str) -> Result<Layout, LocalnetError> {
        let scenario = Scenario::parse(text).expect("a scenario");
        let plan = scenario.plan(1, |_| unreachable!("no file is referenced")).expect("a plan");
        let gossip = gossip_of(&scenario)?;
        Layout::new(&scenario, &plan, gossip)
    }

    #[test]
    fn each_link_is_dialled_once_by_the_end_that_starts_later() {
        let ring = small().replace("kind = \"complete\"", "kind = \"random-regular\"\ndegree = 4");
        for (text, degree) in [(small(), 11), (&ring, 4)] {
            let layout = layout(text).expect("real peers support it");
            let mut links = BTreeSet::new();
            for (started, &index) in layout.order.iter().enumerate() {
                for other in &layout.dials[index] {
                    assert!(
                        layout.order[..started].contains(other),
                        "a peer must not dial one that starts later"
                    );
                    assert!(
                        links.insert((index.min(*other), index.max(*other))),
                        "a link must be dialled only once"
                    );
                }
            }
            assert_eq!(links.len(), 12 * degree / 2);
            assert_eq!(layout.degrees, [degree; 12]);
        }
    }

    #[test]
    fn a_network_has_the_parameters_of_its_scenario() {
        let layout = layout(small()).expect("real peers support it");
        let Settings { nodes, hash_rate, gossip, wallets, .. } = &layout.settings;
        assert_eq!((*nodes, *hash_rate, *gossip, wallets.len()), (12, 20_000, Gossip::Mesh, 8));
        assert_eq!(layout.hash_rates, [20_000; 12]);
        assert_eq!((layout.delay_ms, layout.rate, layout.blocks), (20, 5.0, 30));
    }

    #[test]
    fn peers_have_the_hash_power_of_the_scenario() {
        let mining = "\n[mining]\nhash-rate = 0.5\nminers = [\"0-1\"]\npower = { kind = \
                      \"listed\", shares = [3, 1] }\n";
        let shares = small().to_owned() + mining;
        let layout = layout(&shares).expect("real peers support it");
        assert_eq!(layout.hash_rates[..3], [90_000, 30_000, 0]);
    }

    #[test]
    fn an_unsupported_field_is_named_in_the_error() {
        let cases = [
            (
                "delay = \"20 ms\"",
                "delay = { kind = \"exponential\", mean = \"20 ms\" }",
                "links.delay",
            ),
            ("delay = \"20 ms\"", "delay = \"20500 us\"", "links.delay"),
            ("delay = \"20 ms\"", "delay = \"20 ms\"\nloss = 0.1", "links.loss"),
            ("delay = \"20 ms\"", "delay = \"20 ms\"\nupload = \"1 MB/s\"", "links.jitter"),
            ("flood-publish = false", "flood-publish = true", "gossip"),
            ("kind = \"mesh\"\nflood-publish = false", "kind = \"rumour\"", "gossip"),
            ("rate = 5.0", "rate = 5.0\noutputs = 9", "load"),
            ("rate = 5.0", "clients = { count = 5 }", "load.clients"),
            ("blocks = 30", "", "stop.blocks"),
            ("peers = 12", "peers = 501", "peers"),
            ("peers = 12", "peers = 12\nabsent = [3]", "absent"),
        ];
        for (supported, unsupported, expected_field) in cases {
            assert!(small().contains(supported), "the scenario must contain `{supported}`");
            match layout(&small().replace(supported, unsupported)) {
                Err(LocalnetError::Unreal { field, .. }) => {
                    assert_eq!(field, expected_field, "{unsupported}")
                }
                other => panic!("{unsupported}: {other:?}"),
            }
        }
    }
}
