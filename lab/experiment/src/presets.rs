//! The experiments that are built into the program.

mod chains;
mod consensus;

use std::collections::BTreeSet;

use synod_consensus::engine::{self, About, EngineType, Makers};
use synod_dht::plugin;
use synod_scenario::Scenario;
use synod_scenario::config::GossipConfig;

pub use self::chains::CHAINS;
pub use self::consensus::{
    CONSENSUS, CONSENSUS_REAL, SCALING, shorten_for_real_nodes, thin_out_large_sizes,
    thin_out_loads,
};
use crate::Experiment;
use crate::config::{AxisConfig, Case};
use crate::overrides::{get, put};

/// A built-in experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Preset {
    /// The name.
    pub name: &'static str,
    /// The experiment file, which defines the full grid.
    pub text: &'static str,
    /// The values to which axes are restricted by default, so that the experiment takes minutes
    /// and not hours.
    pub small: &'static [(&'static str, &'static [&'static str])],
}

/// The capacity of consensus engines, and their latency at a share of this capacity.
pub const LOAD: Preset = Preset {
    name: "load",
    text: include_str!("../presets/load.toml"),
    small: &[
        ("peers", &["8"]),
        ("engine", &["pow", "pos", "pbft"]),
        ("line", &["1-Mbit"]),
        ("block", &["10000"]),
    ],
};

/// How consensus engines handle crashes and partitions.
pub const FAULTS: Preset =
    Preset { name: "faults", text: include_str!("../presets/faults.toml"), small: &[] };

/// How consensus engines handle crashes and partitions, in runs that real processes can wait for.
pub const FAULTS_REAL: Preset = Preset {
    name: "faults-real",
    text: include_str!("../presets/faults-real.toml"),
    small: &[("engine", &["pow", "pos", "pbft"])],
};

/// An added overlay may take any time, so it runs only when it is asked for.
const BUILT_IN_MODES: (&str, &[&str]) =
    ("mode", &["chord", "kademlia", "flood", "superpeer", "index"]);

/// The cost of search protocols.
pub const SEARCH: Preset = Preset {
    name: "search",
    text: include_str!("../presets/search.toml"),
    small: &[
        ("peers", &["100", "1000"]),
        ("churn", &["none"]),
        ("popularity", &["1.0"]),
        BUILT_IN_MODES,
    ],
};

/// The success of searches against the share of Byzantine nodes.
pub const HOSTILE_PEERS: Preset = Preset {
    name: "hostile-peers",
    text: include_str!("../presets/hostile-peers.toml"),
    small: &[],
};

/// The success of searches for an item against the number of Sybils next to its key.
pub const CENSORSHIP: Preset =
    Preset { name: "censorship", text: include_str!("../presets/censorship.toml"), small: &[] };

/// The cost of gossip protocols.
pub const GOSSIP: Preset = Preset {
    name: "gossip",
    text: include_str!("../presets/gossip.toml"),
    small: &[("peers", &["16", "32", "64"])],
};

/// The cost of gossip protocols, at sizes that also run as real processes.
pub const GOSSIP_REAL: Preset =
    Preset { name: "gossip-real", text: include_str!("../presets/gossip-real.toml"), small: &[] };

/// The cost of search protocols, at sizes that also run as real processes.
pub const SEARCH_REAL: Preset = Preset {
    name: "search-real",
    text: include_str!("../presets/search-real.toml"),
    small: &[("peers", &["20"]), ("churn", &["none"]), BUILT_IN_MODES],
};

/// Stale blocks by block time, block size and relay.
pub const FORKS: Preset = Preset {
    name: "forks",
    text: include_str!("../presets/forks.toml"),
    small: &[("peers", &["100"]), ("relay", &["push", "announce", "compact"])],
};

/// Bitcoin's network as Gervais et al. 2016 simulated it.
pub const BITCOIN: Preset = Preset {
    name: "bitcoin",
    text: include_str!("../presets/bitcoin.toml"),
    small: &[("relay", &["announce"]), ("block-time", &["10 s"])],
};

/// What a faulty validator does to each engine.
pub const ADVERSARIES: Preset =
    Preset { name: "adversaries", text: include_str!("../presets/adversaries.toml"), small: &[] };

/// Double spends by the attacker's share, the merchant's confirmations and the engine.
pub const DOUBLE_SPEND: Preset =
    Preset { name: "double-spend", text: include_str!("../presets/double-spend.toml"), small: &[] };

/// The revenue of selfish mining.
pub const SELFISH_MINING: Preset = Preset {
    name: "selfish-mining",
    text: include_str!("../presets/selfish-mining.toml"),
    small: &[],
};

/// The honest blocks that withheld blocks and votes orphan. It needs an added engine.
pub const WITHHOLDING: Preset =
    Preset { name: "withholding", text: include_str!("../presets/withholding.toml"), small: &[] };

/// What each signature scheme costs. By default, one engine of each family runs.
pub const SIGNATURES: Preset = Preset {
    name: "signatures",
    text: include_str!("../presets/signatures.toml"),
    small: &[
        ("peers", &["4", "8", "16", "32"]),
        ("engine", &["pbft", "pos", "jolteon", "mysticeti", "snowman"]),
    ],
};

/// Latency against load, for all engines in five regions.
pub const THROUGHPUT: Preset = Preset {
    name: "throughput",
    text: concat!(
        include_str!("../presets/throughput.toml"),
        include_str!("../presets/parts/aws-machine.toml"),
        "nagle = false\n"
    ),
    small: &[("peers", &["10"]), ("crashed", &["0"]), ("silent", &["0"])],
};

/// Latency against load, at loads that real processes can take.
pub const THROUGHPUT_REAL: Preset = Preset {
    name: "throughput",
    text: include_str!("../presets/throughput-real.toml"),
    small: &[("peers", &["10"]), ("crashed", &["0"]), ("silent", &["0"])],
};

/// Bullshark as its authors measured it.
pub const BULLSHARK_AWS: Preset = Preset {
    name: "bullshark-aws",
    text: concat!(
        include_str!("../presets/bullshark-aws.toml"),
        include_str!("../presets/parts/aws-machine.toml"),
        "nagle = true\n"
    ),
    small: &[],
};

/// Jolteon as its authors measured it.
pub const JOLTEON_AWS: Preset = Preset {
    name: "jolteon-aws",
    text: concat!(
        include_str!("../presets/jolteon-aws.toml"),
        include_str!("../presets/parts/aws-machine.toml"),
        "nagle = true\n"
    ),
    small: &[],
};

/// Mysticeti as its authors measured it.
pub const MYSTICETI_AWS: Preset = Preset {
    name: "mysticeti-aws",
    text: concat!(
        include_str!("../presets/mysticeti-aws.toml"),
        include_str!("../presets/parts/aws-machine.toml"),
        "nagle = false\n"
    ),
    small: &[],
};

/// The experiment of the Narwhal paper (Danezis et al. 2022).
pub const DISSEMINATION: Preset = Preset {
    name: "dissemination",
    text: concat!(
        include_str!("../presets/dissemination.toml"),
        include_str!("../presets/parts/aws-machine.toml"),
        "nagle = true\n"
    ),
    small: &[("peers", &["10"])],
};

/// Large messages in gossipsub, as Vac simulated them.
pub const GOSSIPSUB_LARGE: Preset = Preset {
    name: "gossipsub-large",
    text: include_str!("../presets/gossipsub-large.toml"),
    small: &[],
};

/// The built-in experiments that need no added engine.
pub const ALL: [Preset; 21] = [
    ADVERSARIES,
    BITCOIN,
    CENSORSHIP,
    CONSENSUS,
    CONSENSUS_REAL,
    DOUBLE_SPEND,
    FAULTS,
    FAULTS_REAL,
    FORKS,
    GOSSIP,
    GOSSIP_REAL,
    GOSSIPSUB_LARGE,
    HOSTILE_PEERS,
    LOAD,
    SCALING,
    SEARCH,
    SEARCH_REAL,
    SELFISH_MINING,
    SIGNATURES,
    THROUGHPUT,
    THROUGHPUT_REAL,
];

/// The built-in experiments that need the ordering engines.
pub const OF_ORDERING_ENGINES: [Preset; 4] =
    [BULLSHARK_AWS, DISSEMINATION, JOLTEON_AWS, MYSTICETI_AWS];

/// The built-in experiment with this name.
pub fn find(name: &str) -> Option<Preset> {
    let mut all = ALL.into_iter().chain(OF_ORDERING_ENGINES).chain([CHAINS, WITHHOLDING]);
    all.find(|preset| preset.name == name)
}

/// Extends a built-in experiment by the engines and overlays that the program has added.
pub fn add_protocols(experiment: &mut Experiment) {
    chains::add_scenarios(experiment);
    add_engines(experiment);
    add_adversaries(experiment);
    add_found_attacks(experiment);
    let modes = experiment
        .axes
        .iter_mut()
        .find(|axis| axis.name == "mode" && !experiment.search.is_empty());
    modes.into_iter().for_each(|axis| {
        axis.values.extend(plugin::all().map(|overlay| overlay.about().name.into()))
    });
}

/// Gives [`SEARCH`] the churn of [`SEARCH_REAL`] to choose from, which is not in its full grid.
pub fn add_real_churn(experiment: &mut Experiment) {
    let Some(axis) = experiment.axes.iter_mut().find(|axis| axis.name == "churn") else { return };
    let real = Experiment::parse(SEARCH_REAL.text).expect("built-in experiments are valid");
    let known = axis.labels();
    let cases = real.axes.into_iter().filter(|it| it.name == "churn").flat_map(|it| it.cases);
    axis.cases.extend(cases.filter(|case| !known.contains(&case.name)));
}

/// Makes all engines of a built-in experiment push whole blocks, if an axis has a gossip that
/// cannot relay compact ones.
pub fn fit_relay_to_gossip(experiment: &mut Experiment) {
    let pushes_whole = |label: String| {
        GossipConfig::named(&label)
            .is_some_and(|it| it.table().is_some() || matches!(it, GossipConfig::Rumour(_)))
    };
    let axes = experiment.axes.iter().filter(|axis| axis.fields == ["gossip.kind"]);
    if !axes.flat_map(AxisConfig::labels).any(pushes_whole) {
        return;
    }
    let engines = experiment.axes.iter_mut().filter(|axis| axis.name == "engine");
    for case in engines.flat_map(|axis| &mut axis.cases) {
        if let Some(toml::Value::Table(chain)) = case.set.get_mut("chain") {
            chain.remove("relay");
        }
    }
}

/// Gives the axis `engine` of a built-in experiment a case for each engine that the program has
/// added. It is that of proof of stake if the engine's blocks are not final at once, unless only
/// its validators matter. Otherwise it is that of pBFT.
fn add_engines(experiment: &mut Experiment) {
    let Some(axis) = experiment.axes.iter_mut().find(|axis| axis.name == "engine") else { return };
    for about in engine::added().map(|engine| engine.about()) {
        let is_attack = !experiment.attack.is_empty();
        let case_of = |name: &str| axis.cases.iter().find(|case| case.name == name).cloned();
        let of_stake = case_of("pos").filter(|_| !about.is_final() && !is_attack);
        let Some(Case { mut set, .. }) = of_stake.or_else(|| case_of("pbft")) else { continue };
        if is_attack {
            set.insert("engine".to_owned(), about.name.into());
            axis.cases.push(Case { name: about.name.to_owned(), set });
            continue;
        }
        let table = toml::Table::from_iter([("kind".to_owned(), about.name.into())]);
        put(&mut set, "chain.engine", &table.into())
            .expect("the cases of built-in experiments have a table there");
        axis.cases.push(Case { name: about.name.to_owned(), set });
        // All nodes are validators, of which there can be no more than with pBFT.
        let skipped = experiment.skip.iter_mut().filter_map(|rule| rule.get_mut("engine"));
        skipped
            .filter(|names| names.contains(&"pbft".into()))
            .for_each(|names| names.push(about.name.into()));
    }
}

/// Gives the axis `adversary` a case for each behaviour that an engine tolerates in its first
/// validator, and skips it for the other engines.
fn add_adversaries(experiment: &mut Experiment) {
    let Some(axis) = experiment.axes.iter_mut().find(|axis| axis.name == "adversary") else {
        return;
    };
    let tolerated = |about: &About| {
        EngineType::find(about.name).map(EngineType::tolerated_adversaries).unwrap_or_default()
    };
    let engines = || engine::all().filter(|about| about.makers() == Makers::Validators);
    let mut names: BTreeSet<&str> = engines().flat_map(tolerated).collect();
    // Twins bring partitions with them, which no validator can make.
    names.retain(|name| !["honest", "twins"].contains(name));
    for name in names {
        let set = format!("adversaries = [{{ peers = [0], behaviour = '{name}' }}]");
        axis.cases.push(Case { name: name.to_owned(), set: set.parse().expect("a name is plain") });
        let without = engines().filter(|about| !tolerated(about).contains(&name));
        let without: Vec<toml::Value> = without.map(|about| about.name.into()).collect();
        if !without.is_empty() {
            let rule =
                [("adversary".to_owned(), vec![name.into()]), ("engine".to_owned(), without)];
            experiment.skip.push(rule.into());
        }
    }
}

/// Gives the axis `adversary` a case for each stored result of the search for attacks, and skips it
/// for all engines but the one against which it was found.
fn add_found_attacks(experiment: &mut Experiment) {
    let Some(axis) = experiment.axes.iter_mut().find(|axis| axis.name == "adversary") else {
        return;
    };
    for text in FOUND_ATTACKS {
        let mut set: toml::Table = text.parse().expect("the search has written the file");
        let kind = get(&set, "chain.engine.kind").and_then(toml::Value::as_str);
        let Some(attacked) = kind.and_then(engine::find) else { continue };
        let name = format!("found-for-{}", attacked.name);
        set.retain(|field, _| ["adversaries", "schedule"].contains(&field));
        let others = engine::all().filter(|about| about.makers() == Makers::Validators);
        let others = others.filter(|about| about.name != attacked.name);
        let others: Vec<toml::Value> = others.map(|about| about.name.into()).collect();
        if !others.is_empty() {
            let adversary = ("adversary".to_owned(), vec![name.as_str().into()]);
            experiment.skip.push([adversary, ("engine".to_owned(), others)].into());
        }
        axis.cases.push(Case { name, set });
    }
}

/// Scenarios as `synod attack search` has saved them. The first line of each has the command.
const FOUND_ATTACKS: [&str; 3] = [
    include_str!("../presets/found/jolteon.toml"),
    include_str!("../presets/found/mysticeti.toml"),
    include_str!("../presets/found/pbft.toml"),
];

/// A small scenario, from which to learn an engine's rules. `block_time` is a value in TOML.
pub(crate) fn probe(engine: &str, block_time: &str) -> Option<Scenario> {
    let scenario = Scenario::parse(&format!(
        "name = 'probe'
        peers = 4
        topology.kind = 'complete'
        links.delay = '1 ms'
        stop.time = '1 s'
        chain = {{ block-time = {block_time}, engine.kind = '{engine}' }}"
    ));
    scenario.ok()
}
