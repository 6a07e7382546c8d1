//! The options of `synod up`, and the settings that they choose.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::Makers;
use synod_dht::OverlayKind;
use synod_dht::overlay::Quorum;
use synod_localnet::description::pace::{Feature, Pace};
use synod_localnet::description::settings::{
    Consensus, Gossip, NODES_MAX, PlaySettings, Replacing, Settings, SettingsFile, TopologySetting,
    Transport,
};
use synod_localnet::description::{Description, Nodes};
use synod_node::config::Defence;

use super::overlay_param::{self, OverlayParam};
use crate::cli::choices;
use crate::cli::engine_args::{EngineArgs, fields, pace_warning, read_stakes_in};
use crate::cli::machines::PlacementArgs;
use crate::error::CommandError;
use crate::shell::warn_once;
use crate::units;

const EXAMPLES: &str = "\
Example:
  synod up                                   # five nodes and a live table; Ctrl-C stops them
  synod up --consensus pbft --nodes 7 --validators 4 --detach
  synod up --nodes 6 --topology line --mine on-demand
  synod up --nodes 25 --block-time 5s
  synod up --consensus pos
  synod up --consensus jolteon --param timeout_ms=500
  synod up --consensus jolteon --nodes 10 --param stakes=zipf
  synod up --nodes 20 --dht chord,kademlia-lab --search all
  synod up --nodes 16 --dht chord --overlay successors=2 --replicas 2
  synod up --nodes 6 --dht kademlia-libp2p --light-clients 1
  synod up --consensus pbft --nodes 4 --adversary peer1=equivocator
  synod up --nodes 10 --consensus pbft --regions us-east-1,eu-west-1,ap-northeast-1
  synod up --scenario mine.toml              # that network, with its faults on schedule
  synod up --hosts hosts.txt --nodes 30      # on machines that `ssh` reaches
  synod up --on slurm --nodes 500 --sbatch=--nodes=10
  synod up --dir /tmp/fast --block-time 500ms
  synod up --nodes 1 --seed 7 --mine on-demand --api-port 8001   # a devnet for your tests

The first `up` creates the network's directory; later ones continue the same chain, until
`synod reset` begins a new one. `synod switch` changes its engine or its pace. The wallets alice,
bob, carol, dave and erin are for tests: anyone who can read the directory can spend their coins.";

/// `synod up`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = [EXAMPLES, overlay_param::HELP].join("\n\n"))]
pub(in crate::cli) struct UpArgs {
    /// The number of nodes of a new network [default: 5]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    nodes: Option<u16>,
    /// The consensus engine [default: pow]
    #[arg(long, value_name = "ENGINE", value_parser = choices::consensus())]
    pub(super) consensus: Option<Consensus>,
    /// Delete old blocks, which no reorganisation can reach; `--prune=false` stops that
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", help_heading = "Consensus")]
    prune: Option<bool>,
    /// Let a higher fee replace a pending transaction, at all nodes or at some, such as
    /// `--replace-by-fee=peer1,peer2`; `=none` stops that
    #[arg(long, value_name = "NODES", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "all", value_parser = replacing, help_heading = "Consensus")]
    replace_by_fee: Option<Replacing>,
    /// The number of validators; not with pow or pos, and at most 255, or 128 with pbft [default:
    /// all nodes, up to 128]
    #[arg(long, value_name = "N", help_heading = "Consensus")]
    validators: Option<usize>,
    #[command(flatten)]
    engine: EngineArgs,
    /// The pace of blocks; `synod switch --mine` changes it later [default: continuous, or
    /// `payments` with --seed or --api-port]
    #[arg(long, value_name = "WHEN", value_parser = choices::mine())]
    #[arg(help_heading = "Testing your program")]
    mine: Option<Pace>,
    /// Derive all keys from a number, so that addresses are the same every time, and with blocks on
    /// demand all ids
    #[arg(long, value_name = "N", help_heading = "Testing your program")]
    seed: Option<u64>,
    /// The first node's API port, which those of the others follow [default: random]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    #[arg(help_heading = "Testing your program")]
    api_port: Option<u16>,
    /// Whether the file of `--config` has a section `[play]`.
    #[arg(skip)]
    pub(super) has_pace_from_file: bool,
    /// Start from a copy of another devnet, or of its snapshot, on other ports
    #[arg(long, value_name = "FOLDER")]
    #[arg(conflicts_with_all = ["nodes", "consensus", "seed", "api_port", "config", "topology"])]
    #[arg(help_heading = "Testing your program")]
    pub(super) copy_of: Option<PathBuf>,
    /// The number of light clients, which store headers only and fetch blocks from others; needs
    /// --dht [default: 0]
    #[arg(long, value_name = "N")]
    #[arg(help_heading = "Networking and overlays")]
    light_clients: Option<usize>,
    /// The transport protocol; link faults need tcp [default: tcp]
    #[arg(long, value_parser = choices::transport())]
    #[arg(help_heading = "Networking and overlays")]
    transport: Option<Transport>,
    /// The links between the nodes; line, ring, star, complete, random:DEGREE, or a file with an
    /// edge list, in which peer1 is 0 [default: the nodes find their own neighbours]
    #[arg(long, value_name = "SHAPE|FILE", value_parser = str::parse::<TopologySetting>)]
    #[arg(help_heading = "Networking and overlays")]
    topology: Option<TopologySetting>,
    /// The gossip protocol for blocks and transactions [default: gossipsub, or flood with
    /// --topology]
    #[arg(long, value_parser = choices::gossip())]
    #[arg(help_heading = "Networking and overlays")]
    gossip: Option<Gossip>,
    /// The distributed hash tables (DHTs): a list of chord, kademlia-lab (synod's own) and
    /// kademlia-libp2p, or all, or none [default: none]
    #[arg(long, value_name = "LIST", value_parser = dht)]
    #[arg(help_heading = "Networking and overlays")]
    dht: Option<KindList<OverlayKind>>,
    /// The number of nodes that store a provider record in chord and kademlia-lab, from 1 to 20
    /// [default: 5]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=i64::from(Quorum::REPLICAS_MAX)))]
    #[arg(help_heading = "Networking and overlays")]
    replicas: Option<u8>,
    /// The defences of kademlia-lab against Sybils: a list of detection and regions, or all, or
    /// none [default: none]
    #[arg(long, value_name = "LIST", value_parser = defences)]
    #[arg(help_heading = "Networking and overlays")]
    defences: Option<KindList<Defence>>,
    /// The search protocols: a list of flood, superpeer, index and plugins; all, for those three;
    /// or none [default: none]
    #[arg(long, value_name = "LIST", value_parser = search)]
    #[arg(help_heading = "Networking and overlays")]
    search: Option<KindList<OverlayKind>>,
    /// Set a parameter of the overlays by its name in a scenario, such as successors=2; can be
    /// repeated, and --help lists them
    #[arg(long, value_name = "NAME=VALUE", value_parser = OverlayParam::parse)]
    #[arg(help_heading = "Networking and overlays")]
    overlay: Vec<OverlayParam>,
    /// Emulate the latencies between these AWS regions, which the nodes take in turn; or none
    /// [default: none]
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    #[arg(help_heading = "Networking and overlays")]
    regions: Option<Vec<String>>,
    /// Create the network of a scenario, from a file or `synod sim list`, and leave it running with
    /// its transactions and its faults on schedule
    #[arg(long, value_name = "FILE|NAME", conflicts_with_all = [
        "nodes", "consensus", "light_clients", "prune", "lottery", "no_slasher", "params",
        "validators", "adversaries", "hash_rate", "block_time", "mine", "seed", "api_port",
        "copy_of", "transport", "gossip", "payments", "dht", "replicas", "defences", "search",
        "overlay", "regions", "config", "replace_by_fee", "topology",
    ])]
    pub(super) scenario: Option<PathBuf>,
    /// With --scenario: set one of its fields, such as chain.block-time=2s; can be repeated
    #[arg(long, value_name = "FIELD=VALUE", requires = "scenario", value_parser = units::assignment)]
    pub(super) set: Vec<(String, String)>,
    /// A TOML file with settings, such as `[[wallets]]` with their first coins; options override it
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
    /// Return when the network is ready and leave it running in the background
    #[arg(long, short)]
    pub(super) detach: bool,
    /// Open the network's live page in the browser; with --detach, use `synod view`
    #[arg(long, conflicts_with = "detach")]
    pub(super) open: bool,
    /// Stop the network when the parent process ends, even if it is killed; not with --detach
    #[arg(long, conflicts_with = "detach")]
    pub(super) with_parent: bool,
    /// How long to wait for the machines, for all nodes to start and connect, and for a leader
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = units::duration)]
    pub(super) timeout: Duration,
    #[command(flatten)]
    pub(super) machines: PlacementArgs,
}

impl UpArgs {
    /// The warnings about the options.
    pub(super) fn warnings(&self, network: &Description) -> Vec<String> {
        [self.node_warnings(&network.nodes), self.effect_warnings(network)].concat()
    }

    /// A warning for each option that does not hold for all nodes, because some were added, removed
    /// or given a hash rate of their own.
    fn node_warnings(&self, nodes: &Nodes) -> Vec<String> {
        let mut warnings = Vec::new();
        let counts = [
            ("--nodes", self.nodes.map(usize::from), nodes.count()),
            ("--light-clients", self.light_clients, nodes.light().len()),
        ];
        for (option, given, present) in counts {
            if let Some(given) = given.filter(|given| *given != present) {
                warnings.push(format!(
                    "`{option} {given}`: the network has {present}, because nodes were added or \
                     removed"
                ));
            }
        }
        if self.replicas.is_some() && self.overlay.iter().any(|it| it.name == "replicas") {
            warnings.push("`--overlay replicas=…` overrides `--replicas`".to_owned());
        }
        if let Some(rate) = self.engine.hash_rate {
            let others = nodes
                .values()
                .filter(|it| !it.light && it.own_hash_rate.is_some_and(|own| own != rate));
            let names = Vec::from_iter(others.map(|node| node.name.as_str())).join(", ");
            if !names.is_empty() {
                warnings.push(format!(
                    "`--hash-rate` does not apply to nodes with a rate of their own ({names}); \
                     `synod node set` changes that"
                ));
            }
        }
        for (_, node) in nodes.removed() {
            if self.engine.adversaries.iter().any(|(name, _)| *name == node.name) {
                warnings.push(format!("`--adversary`: {} was removed", node.name));
            }
        }
        warnings
    }

    /// A warning for each option that does not do in this network what its name says.
    fn effect_warnings(&self, network: &Description) -> Vec<String> {
        let engine = network.chain.consensus;
        let has_stakers = engine.makers() == Makers::Stakers;
        let mut warnings = Vec::from_iter(pace_warning(network, self.engine.block_time));
        for (option, is_set, has_effect) in [
            ("--lottery", self.engine.lottery.is_some(), has_stakers),
            ("--no-slasher", self.engine.no_slasher, has_stakers),
            ("--validators", self.validators.is_some(), engine.has_validators()),
        ] {
            if is_set && !has_effect {
                warnings.push(format!("`{option}` has no effect on {}", engine.about().name));
            }
        }
        if self.engine.hash_rate.is_some() {
            warnings.extend(network.refusal(Feature::HashRates).map(str::to_owned));
        }
        warnings
    }

    /// A note if an option other than `--mine` has chosen the pace of a new network.
    pub(super) fn implied_pace(&self, network: &Description) -> Option<String> {
        let option = self.seed.map(|_| "--seed").or(self.api_port.map(|_| "--api-port"))?;
        let is_implied =
            self.mine.is_none() && !self.has_pace_from_file && network.chain.pace == Pace::Payments;
        is_implied.then(|| {
            format!("`{option}` implies `--mine payments`; `--mine continuous` gives timed blocks")
        })
    }

    /// Replaces the path of a table of stakes by its list, here and in the settings of `--config`.
    /// Its regions become those of the nodes.
    pub(super) fn read_stakes(
        &mut self,
        from_file: Option<&mut SettingsFile>,
    ) -> Result<(), CommandError> {
        // A stored network has an engine that is not known yet.
        let consensus = self.consensus.or(from_file.as_ref().and_then(|file| file.consensus()));
        if let Some((SettingsFile { settings, .. }, path)) = from_file.zip(self.config.as_deref()) {
            let folder = path.parent().unwrap_or(path);
            let regions = read_stakes_in(consensus, &mut settings.params, folder)?;
            if !regions.is_empty() && !settings.regions.is_empty() {
                return Err(regions_twice("regions"));
            }
            settings.regions.extend(regions);
        }
        let regions = self.engine.read_stakes(consensus)?;
        if !regions.is_empty() {
            if self.regions.is_some() {
                return Err(regions_twice("--regions"));
            }
            self.regions = Some(regions);
        }
        Ok(())
    }

    /// Replaces the path of an edge list by its links, here and in the settings of `--config`.
    /// `nodes` is the number of nodes unless `--nodes` says otherwise.
    pub(super) fn read_topology(
        &mut self,
        from_file: Option<&mut SettingsFile>,
        nodes: usize,
    ) -> Result<(), CommandError> {
        let nodes = self.nodes.map_or(nodes, usize::from);
        if let Some(topology) = &mut self.topology {
            warn_once(topology.read_file(Path::new(""), nodes)?);
        } else if let Some((file, path)) = from_file.zip(self.config.as_deref())
            && let Some(topology) = &mut file.settings.topology
        {
            warn_once(topology.read_file(path.parent().unwrap_or(path), nodes)?);
        }
        Ok(())
    }

    /// Whether the options give the network a topology.
    pub(super) const fn names_topology(&self) -> bool {
        self.topology.is_some()
    }

    /// Applies the options to `settings`. With `may_imply_pace`, `--seed` and `--api-port` choose
    /// blocks on demand, unless something else sets the pace.
    pub(super) fn apply(&self, mut settings: Settings, may_imply_pace: bool) -> Settings {
        settings.nodes = self.nodes.map_or(settings.nodes, usize::from);
        settings.consensus = self.consensus.unwrap_or(settings.consensus);
        settings.params.extend(fields(&self.engine.params));
        settings.light = self.light_clients.unwrap_or(settings.light);
        settings.prune = self.prune.unwrap_or(settings.prune);
        settings.replace_by_fee = self.replace_by_fee.clone().unwrap_or(settings.replace_by_fee);
        settings.slasher &= !self.engine.no_slasher;
        settings.lottery = self.engine.lottery.unwrap_or(settings.lottery);
        settings.validators = self.validators.unwrap_or(settings.validators);
        settings.hash_rate = self.engine.hash_rate.unwrap_or(settings.hash_rate);
        settings.block_time = self.engine.block_time.unwrap_or(settings.block_time);
        let implies_pace = may_imply_pace && (self.seed.is_some() || self.api_port.is_some());
        let play = if implies_pace { settings.play.unwrap_or_default() } else { settings.play() };
        settings.set_play(PlaySettings {
            mine: self.mine.unwrap_or(play.mine),
            seed: self.seed.or(play.seed),
            api_port: self.api_port.or(play.api_port),
        });
        settings.transport = self.transport.unwrap_or(settings.transport);
        settings.topology = self.topology.clone().or(settings.topology);
        settings.payments = self.engine.payments.or(settings.payments);
        settings.regions = self.regions.clone().unwrap_or(settings.regions);
        settings.regions.retain(|region| region != "none");
        settings.gossip = self.gossip.unwrap_or(settings.gossip);
        settings.dht = self.dht.clone().map_or(settings.dht, |kinds| kinds.0);
        settings.search = self.search.clone().map_or(settings.search, |kinds| kinds.0);
        // A network that gives up an overlay has no use for its old parameters.
        if self.dht.is_some() || self.search.is_some() || self.gossip.is_some() {
            settings.drop_idle_overlay_params();
        }
        settings.replicas = self.replicas.or(settings.replicas);
        settings.defences = self.defences.clone().map_or(settings.defences, |kinds| kinds.0);
        for OverlayParam { name, value } in &self.overlay {
            settings.set_overlay_param(name, value.as_ref());
        }
        settings.adversaries.extend(self.engine.adversaries.iter().cloned());
        settings.adversaries.retain(|_, behaviour| behaviour != Behaviour::Honest.name());
        settings
    }
}

fn replacing(text: &str) -> Result<Replacing, &'static str> {
    match text {
        "" => Err("expected all, none, or a list of nodes"),
        "all" | "true" => Ok(Replacing::All(true)),
        "false" | "none" => Ok(Replacing::NONE),
        names => Ok(Replacing::Nodes(names.split(',').map(|it| it.trim().to_owned()).collect())),
    }
}

fn regions_twice(setting: &str) -> CommandError {
    CommandError::usage(format!("the table of `stakes` has the regions; leave out `{setting}`"))
}

/// The values of a comma-separated list.
#[derive(Clone, Debug)]
struct KindList<T>(Vec<T>);

fn dht(text: &str) -> Result<KindList<OverlayKind>, String> {
    let label = |word| OverlayKind::on_nodes(word).map_or(word, |kind| kind.label());
    let labels = Vec::from_iter(text.split(',').map(label)).join(",");
    parse_kinds(&labels, &OverlayKind::DHTS, &OverlayKind::DHTS, OverlayKind::label)
}

fn defences(text: &str) -> Result<KindList<Defence>, String> {
    parse_kinds(text, &Defence::ALL, &Defence::ALL, Defence::name)
}

fn search(text: &str) -> Result<KindList<OverlayKind>, String> {
    // What `all` starts must not change when a program adds an overlay.
    parse_kinds(
        text,
        &OverlayKind::with_plugins(&OverlayKind::SEARCHES),
        &OverlayKind::SEARCHES,
        OverlayKind::node_name,
    )
}

/// Parses a list of `known` kinds, in which the word `all` stands for `all`.
fn parse_kinds<T: Copy + Ord>(
    text: &str,
    known: &[T],
    all: &[T],
    name: fn(T) -> &'static str,
) -> Result<KindList<T>, String> {
    let mut kinds = Vec::new();
    for word in text.split(',').filter(|_| text != "none") {
        match known.iter().find(|kind| name(**kind) == word) {
            Some(kind) => kinds.push(*kind),
            None if word == "all" => kinds.extend(all),
            None => {
                let names: Vec<&str> = known.iter().map(|kind| name(*kind)).collect();
                return Err(format!("expected all, none, or a list of: {}", names.join(", ")));
            }
        }
    }
    kinds.sort();
    kinds.dedup();
    Ok(KindList(kinds))
}
