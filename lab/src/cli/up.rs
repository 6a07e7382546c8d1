//! `synod up` creates and starts a network and shows its status; `synod down` stops it.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures::future::OptionFuture;
use nix::sys::signal::{Signal, raise};
use serde::Serialize;
use synod_collections::{Collect, SharedSort};
use synod_consensus::PaymentRoute;
use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{EngineType, Makers};
use synod_dht::overlay::Quorum;
use synod_experiment::protocols;
use synod_ledger::{Amount, BlockId, EngineFields, Height, Lottery};
use synod_localnet::LocalnetError;
use synod_localnet::inspect::status::{NetworkStatus, SafetyViolation};
use synod_localnet::inspect::waiting;
use synod_localnet::machines::{Deadline, Placement};
use synod_localnet::nodes::lifecycle::{PreparedNetwork, StartProgress};
use synod_localnet::nodes::network::Network;
use synod_localnet::scenario::{RealScenario, first_peers};
use synod_localnet::setup::create::miner_wallet;
use synod_localnet::setup::lock::NetworkLock;
use synod_localnet::setup::settings::{
    Consensus, Gossip, NODES_MAX, Settings, SettingsFile, Transport,
};
use synod_node::api::TOKEN_FILE;
use synod_node::config::{
    Defence, DhtKind, MineWhen, SearchKind, adversaries, format_hash_rate, parse_hash_rate,
};
use synod_scenario::config::read_stakes;
use synod_scenario::input;
use synod_text::{counted, escape};
use synod_view::{Server, Source};
use tokio::runtime::Handle;

use super::context::{Context, program};
use super::machines::{self, PlacementArgs};
use super::signals::{stop_flag, unless_interrupted, wait_for_signal, workers};
use super::view;
use super::{choices, layout, overlay, sim, status, violation};
use crate::error::CommandError;
use crate::quote::quote_path;
use crate::shell::{Shell, path_text, short, warn_once, write_remark};
use crate::units;

/// `synod up`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up                                   # five nodes and a live table; Ctrl-C stops them
  synod up --nodes 25 --block-time 5s --detach
  synod up --consensus pbft --nodes 7 --validators 4
  synod up --consensus pos
  synod up --consensus jolteon --param timeout_ms=500
  synod up --nodes 20 --dht chord,kademlia --search all
  synod up --nodes 6 --dht kademlia --light-clients 1
  synod up --consensus pbft --nodes 4 --adversary peer1=equivocator
  synod up --nodes 10 --consensus pbft --regions us-east-1,eu-west-1,ap-northeast-1
  synod up --scenario mine.toml              # that network, with its faults on schedule
  synod up --hosts hosts.txt --nodes 30      # on machines that `ssh` reaches
  synod up --on slurm --nodes 500 --sbatch=--nodes=10
  synod up --dir /tmp/fast --block-time 500ms
  synod up --nodes 1 --seed 7 --mine on-demand --api-port 8001   # a devnet for your tests

The first `up` creates the network's directory; later ones continue the same chain. The wallets
alice, bob, carol, dave and erin are for tests: everyone who can read the directory can spend
their coins.")]
pub(super) struct UpArgs {
    /// The number of nodes [default: 5]
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=NODES_MAX as i64))]
    nodes: Option<u16>,
    /// The consensus engine [default: pow]
    #[arg(long, value_name = "ENGINE", value_parser = choices::consensus())]
    consensus: Option<Consensus>,
    /// Delete old blocks, which no reorganisation can reach; `--prune=false` stops that
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true", help_heading = "Consensus")]
    prune: Option<bool>,
    /// With --consensus pos: the source of randomness that chooses the next block producer
    /// [default: epoch]
    #[arg(long, value_parser = choices::lottery(), help_heading = "Consensus")]
    lottery: Option<Lottery>,
    /// Disable slashing: with --consensus pos, signing two blocks of one slot costs no stake
    #[arg(long, help_heading = "Consensus")]
    no_slasher: bool,
    /// Set a parameter of the engine, such as timeout_ms=500 for jolteon; can be repeated.
    /// docs/reference/parameters.md has the parameters of every engine, and an unknown name lists
    /// those of this one
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = units::assignment)]
    #[arg(help_heading = "Consensus")]
    params: Vec<(String, String)>,
    /// The number of validators, unless --consensus is pow or pos [default: all nodes, up to 128]
    #[arg(long, value_name = "N", help_heading = "Consensus")]
    validators: Option<usize>,
    /// Make a node Byzantine, such as peer1=silent, until a later `up` sets it to `honest`; can be
    /// repeated
    ///
    /// With pow: selfish-miner.
    ///
    /// With pos: grinder, multi-minter.
    ///
    /// With pbft: colluder, equivocating-primary, equivocating-voter, equivocator, forger,
    /// lying-changer, lying-donor, replayer, selective, silent, slow.
    ///
    /// With other engines: replayer, silent, slow, twins, and their own.
    ///
    /// With overlays: saboteur.
    ///
    /// docs/reference/adversaries.md describes them.
    #[arg(long = "adversary", value_name = "NODE=BEHAVIOUR", value_parser = adversary)]
    #[arg(help_heading = "Consensus")]
    adversaries: Vec<(String, String)>,
    /// The hash rate of each node in hashes per second, with --consensus pow [default: 2k]
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate)]
    #[arg(help_heading = "Consensus")]
    hash_rate: Option<u64>,
    /// The average time between blocks [default: 2s]
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    #[arg(help_heading = "Consensus")]
    block_time: Option<Duration>,
    /// Make blocks at once when they are needed, for tests [default: by the engine's own pace, or
    /// `payments` with --seed]
    #[arg(long, value_name = "WHEN", value_parser = choices::mine())]
    #[arg(help_heading = "Blocks on demand")]
    mine: Option<MineWhen>,
    /// Derive all keys from a number, so that transactions and blocks have the same ids every time;
    /// implies --mine
    #[arg(long, value_name = "N", help_heading = "Blocks on demand")]
    seed: Option<u64>,
    /// With --mine: the first node's API port; the other nodes take the following ports
    /// [default: random]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    #[arg(help_heading = "Blocks on demand")]
    api_port: Option<u16>,
    /// Start from a copy of another devnet with --mine, or of its snapshot, on other ports
    #[arg(long, alias = "from", value_name = "FOLDER")]
    #[arg(conflicts_with_all = ["nodes", "consensus", "seed", "api_port", "config"])]
    #[arg(help_heading = "Blocks on demand")]
    copy_of: Option<PathBuf>,
    /// The number of light clients, which store headers only and fetch blocks from others; needs
    /// --dht [default: 0]
    #[arg(long, aliases = ["light", "light-peers"], value_name = "N")]
    #[arg(help_heading = "Networking and overlays")]
    light_clients: Option<usize>,
    /// The transport protocol; link faults need tcp [default: tcp]
    #[arg(long, value_parser = choices::transport())]
    #[arg(help_heading = "Networking and overlays")]
    transport: Option<Transport>,
    /// The gossip protocol for blocks and transactions [default: gossipsub]
    #[arg(long, value_parser = choices::gossip())]
    #[arg(help_heading = "Networking and overlays")]
    gossip: Option<Gossip>,
    /// The dissemination of transactions: how they reach the nodes that make blocks [default:
    /// batches]
    #[arg(long, value_name = "ROUTE", value_parser = choices::payments())]
    #[arg(help_heading = "Networking and overlays")]
    payments: Option<PaymentRoute>,
    /// The distributed hash tables (DHTs): a list of chord, kademlia (libp2p's) and kademlia-lab
    /// (synod's), or all, or none [default: none]
    #[arg(long, value_name = "LIST", value_parser = dht)]
    #[arg(help_heading = "Networking and overlays")]
    dht: Option<KindList<DhtKind>>,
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
    search: Option<KindList<SearchKind>>,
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
        "regions", "config",
    ])]
    scenario: Option<PathBuf>,
    /// With --scenario: set one of its fields, such as chain.block-time=2s; can be repeated
    #[arg(long, value_name = "FIELD=VALUE", requires = "scenario", value_parser = units::assignment)]
    set: Vec<(String, String)>,
    /// A TOML file with settings; options override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Return when the network is ready and leave it running in the background
    #[arg(long)]
    detach: bool,
    /// Open the network's live page in the browser; with --detach, use `synod view`
    #[arg(long, conflicts_with = "detach")]
    open: bool,
    /// Stop the network when the parent process ends, even if it is killed
    #[arg(long, conflicts_with = "detach")]
    with_parent: bool,
    /// How long to wait for the machines, for all nodes to start and connect, and for a leader
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = units::duration)]
    timeout: Duration,
    #[command(flatten)]
    machines: PlacementArgs,
}

/// The result of `up`.
#[derive(Debug, Serialize)]
struct UpReport {
    /// Whether this command created the network.
    created: bool,
    #[serde(serialize_with = "path_text")]
    dir: PathBuf,
    /// The nodes whose ports were replaced, because other programs use the old ones.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    new_ports: Vec<String>,
    /// The address of the live page, while this command runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    page: Option<String>,
    #[serde(flatten)]
    network: NetworkStatus,
}

pub(super) async fn run(context: &Context, mut args: UpArgs) -> Result<(), CommandError> {
    let mut from_file = args.config.as_deref().map(SettingsFile::load).transpose()?;
    args.read_stakes(from_file.as_mut().map(|file| &mut file.settings))?;
    let args = Arc::new(args);
    let placement = args.machines.placement(context)?;
    let program = program()?;
    if let Some(original) = &args.copy_of {
        // The lock is taken again below.
        let copying = async { Ok(Network::copy(original, &context.dir, &program).await?) };
        drop(unless_interrupted(copying).await?);
    }
    let parent = std::os::unix::process::parent_id();
    let real_scenario =
        args.scenario.as_deref().map(|it| sim::real_scenario(it, &args.set)).transpose()?;
    let PreparedNetwork { mut network, mut lock, created, new_ports } = match real_scenario.clone()
    {
        Some(real_scenario) => {
            let dir = context.dir.clone();
            let placement = placement.clone();
            workers::compute(move || {
                Network::prepare_scenario(&dir, &program, &placement, &real_scenario)
            })??
        }
        None => {
            prepare(context.dir.clone(), program, placement.clone(), Arc::clone(&args), from_file)?
        }
    };
    if created && real_scenario.is_none() {
        warn_once(network.manifest().settings.validators_warning());
    }
    let signal = wait_for_signal();
    if args.with_parent {
        tokio::spawn(stop_after(parent));
    }
    tokio::pin!(signal);
    lock.note_start(!args.detach).map_err(|error| CommandError::io(network.dir(), error))?;
    let ready = tokio::select! {
        biased; // After a signal, no further node starts.
        () = &mut signal => Err(LocalnetError::Interrupted),
        result = start(context, &mut network, &args, &placement, real_scenario.as_ref()) => result,
    };
    let damage = match ready {
        Ok(damage) => damage.map(CommandError::from),
        Err(error) => {
            // Stop the nodes that did start. If that fails too, only the first error is reported.
            let _ = stop(&mut network).await;
            return Err(error.into());
        }
    };
    for peer in network.peers() {
        view::warn_if_blocked(peer.api_port, &format!("the API of {}", peer.name), "in net.toml");
    }
    // The network is of use without its page.
    let source =
        (!args.detach).then(|| view::real_network(context).ok()).flatten().map(Source::Network);
    let server =
        OptionFuture::from(source.map(|source| Server::bind(source, 0))).await.and_then(Result::ok);
    let page = server.as_ref().map(Server::url);
    let started = UpReport {
        created,
        dir: network.dir().to_owned(),
        new_ports,
        page,
        network: network.status().await,
    };
    if args.detach {
        // The network has started. To print can end this process, and a killed `up` would leave an
        // abandoned network.
        drop(lock);
        damage.map_or(Ok(()), Err)?;
        context.shell.result(&started, || welcome(context, &network, &started));
        return Ok(());
    }
    if context.shell.json {
        context.shell.json_line(&started);
    } else {
        context.shell.print(&welcome(context, &network, &started));
    }
    if let Some(damage) = &damage {
        write_remark("warning", &damage.to_string());
        write_remark("hint", &damage.hint().unwrap_or_default());
    }
    started.page.iter().filter(|_| args.open).for_each(|url| view::open(url));
    let violation = tokio::select! {
        Some(never) = OptionFuture::from(server.map(Server::serve)) => match never {},
        violation = watch_status(context, &mut network, &lock) => violation,
        () = signal => {
            if !context.shell.json {
                context.shell.print_progress("\nStopping ...");
            }
            None
        }
    };
    if !lock.is_in(network.dir()) {
        // The nodes of a removed directory end on their own, and another network may have taken its
        // place.
        return Ok(());
    }
    let stopped = stop(&mut network).await;
    match violation {
        Some(violation) => Err(violation.error().into()),
        None => damage.map_or(Ok(stopped?), Err),
    }
}

async fn stop(network: &mut Network) -> Result<(), LocalnetError> {
    machines::warn_of(&network.stop_all().await?.uncollected);
    machines::note_set_aside(network.dir());
    Ok(())
}

/// Creates or opens the network. To write the files of hundreds of nodes takes seconds, so a worker
/// does it. If a signal cuts it short, the next `up` removes or completes what it has left.
fn prepare(
    dir: PathBuf,
    program: PathBuf,
    placement: Placement,
    args: Arc<UpArgs>,
    from_file: Option<SettingsFile>,
) -> Result<PreparedNetwork, CommandError> {
    let runtime = Handle::current();
    let prepared = workers::compute(move || {
        let choose = |current: Option<&Settings>| {
            let mut defaults = Settings::default();
            defaults.nodes = placement.default_nodes(defaults.nodes);
            let mut settings = args.apply(match &from_file {
                Some(file) => file.settings_for(current),
                None => current.cloned().unwrap_or(defaults),
            });
            // A stored network without a route keeps the engine's own.
            let route = current.map_or(Some(PaymentRoute::Batches), |current| current.payments);
            settings.payments = settings.payments.or(route);
            settings
        };
        runtime.block_on(Network::prepare(&dir, &program, &placement, choose))
    })?;
    Ok(prepared?)
}

/// Signals this process when the one that started it has ended. Then another one is the parent.
async fn stop_after(parent: u32) {
    while std::os::unix::process::parent_id() == parent {
        tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
    }
    raise(Signal::SIGTERM).expect("a process can signal itself");
}

/// `synod down`.
pub(super) async fn down(context: &Context) -> Result<(), CommandError> {
    let bar = context.shell.spinner("stopping");
    let result = Network::stop_in(&context.dir, &program()?).await;
    bar.finish_and_clear();
    let result = result?;
    machines::warn_of(&result.uncollected);
    machines::note_set_aside(&context.dir);
    let mut text = match result.stopped.len() {
        0 if !result.uncollected.is_empty() => "no node could be stopped".to_owned(),
        0 => "no node was running".to_owned(),
        count if result.killed.is_empty() => format!("stopped {count} nodes"),
        count => format!(
            "stopped {count} nodes; these did not react and were killed: {}",
            result.killed.join(", ")
        ),
    };
    if !result.collected.is_empty() {
        text += &format!("; collected the stores and logs from {}", result.collected.join(", "));
    }
    context.shell.result(&result, || text);
    Ok(())
}

/// The parameters of `--param`.
pub(super) fn fields(params: &[(String, String)]) -> EngineFields {
    let json = |text: &str| {
        serde_json::to_value(units::toml_value(text)).expect("TOML has no value that JSON lacks")
    };
    params.iter().map(|(name, text)| (name.replace('-', "_"), json(text))).collect_map()
}

impl UpArgs {
    /// Replaces the path of a table of stakes by its list, here and in the settings of `--config`.
    fn read_stakes(&mut self, from_file: Option<&mut Settings>) -> Result<(), CommandError> {
        // A stored network has an engine that is not known yet.
        let consensus = self.consensus.or(from_file.as_ref().map(|settings| settings.consensus));
        let weighs_stakes =
            |it: Consensus| EngineType::named(it.about().name).is_ok_and(EngineType::weighs_stakes);
        if !consensus.is_none_or(weighs_stakes) {
            return Ok(());
        }
        let read_in = |params: &mut EngineFields, folder: &Path| {
            let read = |name: &str| input::read_data(&folder.join(name));
            read_stakes(params, read).map(warn_once).map_err(CommandError::usage)
        };
        if let Some((settings, path)) = from_file.zip(self.config.as_deref()) {
            read_in(&mut settings.params, path.parent().unwrap_or(path))?;
        }
        for param in &mut self.params {
            let mut params = fields(std::slice::from_ref(param));
            read_in(&mut params, Path::new(""))?;
            if let Some(list) = params.get("stakes").filter(|stakes| stakes.is_array()) {
                param.1 = list.to_string();
            }
        }
        Ok(())
    }

    fn apply(&self, mut settings: Settings) -> Settings {
        settings.nodes = self.nodes.map_or(settings.nodes, usize::from);
        settings.consensus = self.consensus.unwrap_or(settings.consensus);
        settings.params.extend(fields(&self.params));
        settings.light = self.light_clients.unwrap_or(settings.light);
        settings.prune = self.prune.unwrap_or(settings.prune);
        settings.slasher &= !self.no_slasher;
        settings.lottery = self.lottery.unwrap_or(settings.lottery);
        settings.validators = self.validators.unwrap_or(settings.validators);
        settings.hash_rate = self.hash_rate.unwrap_or(settings.hash_rate);
        settings.block_time = self.block_time.unwrap_or(settings.block_time);
        if self.mine.is_some() || self.seed.is_some() || self.api_port.is_some() {
            let play = settings.play.get_or_insert_default();
            play.mine = self.mine.unwrap_or(play.mine);
            play.seed = self.seed.or(play.seed);
            play.api_port = self.api_port.or(play.api_port);
        }
        settings.transport = self.transport.unwrap_or(settings.transport);
        settings.payments = self.payments.or(settings.payments);
        settings.regions = self.regions.clone().unwrap_or(settings.regions);
        settings.regions.retain(|region| region != "none");
        settings.gossip = self.gossip.unwrap_or(settings.gossip);
        settings.dht = self.dht.clone().map_or(settings.dht, |kinds| kinds.0);
        // A network that gives up its DHTs has no use for its old number.
        let kept_replicas =
            settings.replicas.filter(|_| self.dht.is_none() || settings.has_own_dht());
        settings.replicas = self.replicas.or(kept_replicas);
        settings.defences = self.defences.clone().map_or(settings.defences, |kinds| kinds.0);
        settings.search = self.search.clone().map_or(settings.search, |kinds| kinds.0);
        settings.adversaries.extend(self.adversaries.iter().cloned());
        settings.adversaries.retain(|_, behaviour| behaviour != Behaviour::Honest.name());
        settings
    }
}

/// The values of a comma-separated list.
#[derive(Clone, Debug)]
struct KindList<T>(Vec<T>);

fn dht(text: &str) -> Result<KindList<DhtKind>, String> {
    parse_kinds(text, &DhtKind::ALL, &DhtKind::ALL, DhtKind::name)
}

fn defences(text: &str) -> Result<KindList<Defence>, String> {
    parse_kinds(text, &Defence::ALL, &Defence::ALL, Defence::name)
}

fn search(text: &str) -> Result<KindList<SearchKind>, String> {
    // What `all` starts must not change when a program adds an overlay.
    parse_kinds(text, &SearchKind::all(), &SearchKind::ALL, SearchKind::name)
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
    kinds.shared_sort();
    kinds.dedup();
    Ok(KindList(kinds))
}

/// Parses `NODE=BEHAVIOUR`. The node's name is checked later, when the settings are complete.
fn adversary(text: &str) -> Result<(String, String), String> {
    let (peer, behaviour) =
        text.split_once('=').ok_or("expected NODE=BEHAVIOUR, such as peer3=equivocator")?;
    let known: std::collections::BTreeSet<&str> = adversaries().collect();
    if !known.contains(behaviour) {
        let known = Vec::from_iter(known);
        return Err(format!(
            "unknown behaviour {behaviour}; expected one of: {}",
            known.join(", ")
        ));
    }
    Ok((peer.to_owned(), behaviour.to_owned()))
}

/// Starts the nodes. If only those with damaged stores fail, returns the error that names them.
async fn start(
    context: &Context,
    network: &mut Network,
    args: &UpArgs,
    placement: &Placement,
    real_scenario: Option<&RealScenario>,
) -> Result<Option<LocalnetError>, LocalnetError> {
    placement.warnings(network.manifest()).iter().for_each(|it| write_remark("warning", it));
    warn_once(network.ignored_settings());
    let bar = context.shell.spinner("starting");
    let deadline = Deadline::new(args.timeout, stop_flag());
    let uncollected = network
        .place(placement, &args.machines.abandon, &deadline, &|text| bar.set_message(text))?;
    bar.suspend(|| machines::warn_of(&uncollected));
    let total = network.peers().len();
    let show = |progress| {
        bar.set_message(match progress {
            StartProgress::Starting { ready } => format!("{ready} of {total} nodes started"),
            StartProgress::Connecting(connectivity) => {
                let tip = if connectivity.agree { " and agree on the tip" } else { "" };
                format!("{} of {total} nodes are connected{tip}", connectivity.connected)
            }
        });
    };
    let peers = real_scenario.map_or_else(|| network.indices(), |it| first_peers(it.plan()));
    let peers = network.without(&peers, &uncollected);
    let damage = match network.start_peers(&peers, !args.detach, args.timeout, show).await {
        Ok(()) => None,
        Err(damage @ LocalnetError::StoresDamaged { running: 1.., .. }) => Some(damage),
        Err(error) => return Err(error),
    };
    // A scenario's clock runs already, and an overlay may wait for a damaged node in vain.
    if real_scenario.is_none() && damage.is_none() {
        bar.set_message("the validators are electing a leader");
        wait_for_leader(network, args.timeout).await;
        bar.set_message("the overlays are forming");
        overlay::wait_formed(network, args.timeout).await;
    }
    bar.finish_and_clear();
    network.note_placement(placement)?;
    if args.detach {
        network.detach()?;
    }
    let Some(real_scenario) = real_scenario else { return Ok(damage) };
    for approximation in real_scenario.approximations() {
        write_remark("note", &format!("real nodes only approximate {approximation}"));
    }
    network.start_scenario_player(!args.detach)?;
    Ok(damage)
}

/// Waits until validators that have just started have a leader, or warns that they have none.
pub(super) async fn wait_for_leader(network: &Network, limit: Duration) {
    if let Err(error) = network.wait_for_leader(limit).await {
        write_remark("warning", &format!("{error}; transactions stay pending until there is one"));
    }
}

/// The options that suggested commands need to use the network, each after a space; nothing for the
/// default directory and the program's own engines.
pub(super) fn dir_option(context: &Context) -> String {
    if context.dir.as_os_str() == DEFAULT_DIR && std::env::var_os("SYNOD_DIR").is_none() {
        protocols::options()
    } else {
        format!(" --dir {}{}", quote_path(&context.dir), protocols::options())
    }
}

fn welcome(context: &Context, network: &Network, started: &UpReport) -> String {
    let settings = &network.manifest().settings;
    let dir = dir_option(context);
    let mut text = format!(
        "{} of {} is running. Directory: {}, chain: {}, {}.\n",
        if started.created { "The new network" } else { "The network" },
        counted(network.peers().len(), "node"),
        escape::line(&network.dir().to_string_lossy()),
        network.manifest().chain_id,
        describe_consensus(network),
    );
    let first = &network.peers()[0];
    text += &format!("The API of {} is at http://{}\n", first.name, first.api_address());
    if network.spans_machines() {
        text += &format!("It asks for the token in the directory's file {TOKEN_FILE}.\n");
        text.extend(started.network.machines.iter().map(|it| machines::status_line(it) + "\n"));
    }
    text += &match &started.page {
        Some(url) => format!("See it live at {url}\n"),
        None => format!("See it live in a browser: synod view{dir}\n"),
    };
    if !started.new_ports.is_empty() {
        text += &format!(
            "New ports, because other programs use the old ones: {}.\n",
            started.new_ports.join(", ")
        );
    }
    let wallets: Vec<_> =
        settings.wallets.iter().filter(|wallet| wallet.amount > Amount::ZERO).collect();
    if started.created && !wallets.is_empty() {
        let names: Vec<&str> =
            wallets.iter().take(WALLETS_SHOWN).map(|wallet| wallet.name.as_str()).collect();
        let more = if wallets.len() > WALLETS_SHOWN { ", ..." } else { "" };
        text += &format!("Wallets with coins: {}{more}.\n", names.join(", "));
    }
    text += &format!("Try next:\n  synod status{dir}\n");
    if let Some(payer) = wallets.first() {
        let payee = wallets
            .get(1)
            .map_or_else(|| miner_wallet(&network.peers()[0].name), |wallet| wallet.name.clone());
        let amount = Amount(payer.amount.0 / 10).min(Amount(Amount::COIN * 25 / 2));
        if settings.play.is_some() {
            text +=
                &format!("  synod fund {payee} {amount}{dir}\n  synod mine 6 --to {payee}{dir}\n");
            // A network that has run before may have this snapshot.
            if started.created {
                text += &format!("  synod snapshot save start{dir}\n");
            }
        } else {
            // Where one confirmation is final, there are no blocks without transactions.
            let confirmations = if settings.consensus.about().is_final() { 1 } else { 3 };
            text += &format!(
                "  synod tx send --from {} --to {payee} --amount {amount} --wait \
                 {confirmations}{dir}\n  synod wallet balance {payee} --all{dir}\n  synod load \
                 --rate 50 --duration 60s{dir}\n",
                payer.name,
            );
        }
    }
    if network.peers().len() > 2 && settings.play.is_none() {
        text += &format!(
            "  synod fault partition peer1,peer2{dir}\n  synod chain --tree{dir}\n  synod fault \
             heal{dir}\n"
        );
    }
    text + &format!("  synod down{dir}\n")
}

/// Describes the block producers and the block time.
fn describe_consensus(network: &Network) -> String {
    let settings = &network.manifest().settings;
    match settings.play.as_ref().map(|play| play.mine) {
        Some(MineWhen::OnDemand) => return "blocks on demand with `synod mine`".to_owned(),
        Some(MineWhen::Payments) => return "a block for each transaction".to_owned(),
        None => {}
    }
    let block_time = units::format_duration(settings.block_time);
    let makers = if settings.consensus.has_validators() {
        format!("{} validators", settings.validator_count())
    } else if settings.consensus.makers() == Makers::Stakers {
        describe_stakes(network).to_owned()
    } else {
        describe_miners(network)
    };
    let when = if settings.consensus.about().is_final() {
        "when transactions are pending".to_owned()
    } else {
        format!("every {block_time}")
    };
    format!("{makers}, a block {when}")
}

fn describe_stakes(network: &Network) -> &'static str {
    let Ok(chain) = network.chain() else { return "proof of stake" };
    let stakes = chain.genesis().balances.iter().map(|balance| balance.stake);
    let stakes = Vec::from_iter(stakes.filter(|stake| *stake > Amount::ZERO));
    if stakes.iter().min() == stakes.iter().max() { "equal stakes" } else { "unequal stakes" }
}

/// A scenario or an edited `node.toml` can give each node a hash rate of its own.
fn describe_miners(network: &Network) -> String {
    let full = network.configs().unwrap_or_default().into_iter().filter(|config| !config.light);
    let rates = Vec::from_iter(full.map(|it| it.mining.map_or(0, |mining| mining.hash_rate)));
    let [min, max] = [rates.iter().min(), rates.iter().max()]
        .map(|rate| format_hash_rate(rate.copied().unwrap_or_default()));
    let range = if min == max { min } else { format!("{min} to {max}") };
    format!("{range} hashes/s per node")
}

/// Shows the network's status until all nodes have stopped or one reports a safety violation. A
/// terminal gets a table that is redrawn, other outputs a line for each change.
async fn watch_status(
    context: &Context,
    network: &mut Network,
    lock: &NetworkLock,
) -> Option<SafetyViolation> {
    let shell = context.shell;
    let mut screen = layout::Screen::new(shell, Shell::print_progress);
    let mut last = None;
    let mut was_running = true;
    loop {
        if !lock.is_in(network.dir()) {
            shell.print_text(&format!(
                "The nodes are stopping, because {} is gone.",
                escape::line(&network.dir().to_string_lossy())
            ));
            return None;
        }
        network.reap();
        let now = network.status().await;
        // `synod fault restart all` stops all nodes for a moment.
        let is_cut_off = network.hold_machines();
        let is_running = is_cut_off
            || now.peers.iter().any(|peer| peer.pid.is_some())
            || network.awaits_restart();
        if !is_running && !was_running {
            shell.print_text("All nodes have stopped.");
            return None;
        }
        was_running = is_running;
        if shell.terminal && !shell.json {
            screen.draw(&format!("{}\n\nCtrl-C stops the network.", status::table(shell, &now)));
        } else if last.replace(status_key(&now)) != Some(status_key(&now)) {
            shell.progress(&now, || summary(&now));
        }
        if let Some(violation) = now.violation() {
            if !shell.json && !shell.terminal {
                shell.print(&violation::text(&violation.proof));
            }
            return Some(violation);
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}

/// The parts of a network's status whose change is worth a new line.
#[derive(PartialEq, Eq)]
struct StatusKey {
    ready_count: usize,
    height_max: Option<Height>,
    tip: Option<BlockId>,
    is_halted: bool,
    has_conflict: bool,
}

fn status_key(network: &NetworkStatus) -> StatusKey {
    let reports = network.peers.iter().filter_map(|peer| peer.status.as_ref()?.waiting.as_ref());
    let is_halted = reports.into_iter().any(waiting::is_halted);
    StatusKey {
        ready_count: network.ready_count(),
        height_max: network.height_max,
        tip: network.tip,
        is_halted,
        has_conflict: network.conflict.is_some(),
    }
}

fn summary(network: &NetworkStatus) -> String {
    let tip = network.tip.map_or("no common tip".to_owned(), |tip| format!("tip {}", short(tip)));
    let height = network.height_max.map_or("-".to_owned(), |height| height.to_string());
    let failed = network.machines.iter().filter(|machine| machine.error.is_some());
    let reasons = waiting::reasons(network).into_iter().chain(failed.map(machines::status_line));
    let reasons = reasons.chain(network.conflict.as_deref().map(violation::conflict_text));
    let reasons: String = reasons.map(|reason| format!("; {reason}")).collect();
    format!(
        "{} of {} nodes, height {height}, {tip}, {} transactions pending{reasons}",
        network.ready_count(),
        network.peers.len(),
        network.mempool_max()
    )
}

/// The interval at which a network that ends with the command's parent looks for it.
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// The interval between updates of the status.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// The number of wallets that the welcome names.
const WALLETS_SHOWN: usize = 8;
/// The default of `--dir`, which the suggested commands leave out.
const DEFAULT_DIR: &str = ".synod/net";
