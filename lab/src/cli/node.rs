//! `synod node` runs one node in the foreground; `synod node init` creates the files of a node that
//! joins a network.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use synod_experiment::protocols;
use synod_localnet::LocalnetError;
use synod_localnet::nodes::process;
use synod_localnet::setup::create::LOOPBACK;
use synod_localnet::setup::join::{
    CONTACT_TIME, JoinTarget, NewPeer, create_peer, wait_for_contact,
};
use synod_localnet::setup::settings::{Gossip, Transport};
use synod_node::api::client::Client;
use synod_node::config::{
    Config, MiningConfig, OverlaysConfig, RunFile, load_genesis, parse_hash_rate,
};
use synod_node::net::Multiaddr;
use synod_node_startup::StartError;
use synod_text::escape;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::debug_fn;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use super::choices;
use super::context::Context;
use crate::error::CommandError;
use crate::quote::quote_path;
use crate::shell::{Shell, write_remark};

/// `synod node`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = EXAMPLE, after_long_help = LONG_HELP)]
pub(super) struct NodeArgs {
    /// The node's configuration file
    #[arg(long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    /// Run as a light client: store headers only, fetch blocks and transactions from others, and do
    /// not mine
    #[arg(long)]
    light: bool,
    /// Stop when the process with this id ends
    #[arg(long, hide = true, value_name = "PID")]
    attached: Option<u32>,
    #[command(subcommand)]
    command: Option<NodeCommand>,
}

const EXAMPLE: &str = "\
Example:
  synod node init --out carl --name carl     # joins the network in --dir
  synod node --config carl/node.toml
  synod node --config carl/node.toml --light # as a light client, which stores headers only

`synod node --help` lists all configuration fields.";

/// The long help text, which lists every field of `synod_node::config::Config` but `adversary`,
/// with its default. A test parses it.
const LONG_HELP: &str = "\
Example:
  synod node init --out carl --name carl     # joins the network in --dir
  synod node --config carl/node.toml

The configuration is a TOML file. Relative paths start at its folder. `name` and `genesis` are
required, and `address` and `hash_rate` too if there is a [mining] section. All other fields are
shown with their defaults:

  name = \"carl\"                        # the node's name
  genesis = \"genesis.toml\"             # the chain's genesis file
  data = \"data\"                        # the folder for its key, its database and run.json
  listen = [\"/ip4/127.0.0.1/tcp/0\"]    # addresses for peers: tcp/PORT or udp/PORT/quic-v1; port \
                         0 selects a free port
  bootstrap = []                       # peers to connect to first: /ip4/ADDRESS/tcp/PORT/p2p/PEER
  api = \"127.0.0.1:0\"                  # the address of its HTTP API
  faults = false                       # whether the API can inject link faults
  light = false                        # whether it stores headers only and fetches blocks and \
                         transactions from others
  prune = false                        # whether it deletes old blocks, which no reorganisation \
                         can reach
  mine = \"on-demand\"                   # with blocks on demand: when it makes them; or \"payments\"
  mine_after = []                      # with \"payments\": ids of peers whose block it waits for
  [mining]                             # without this section the node does not mine
  address = \"syn1...\"                  # receives the block rewards
  hash_rate = 2000                     # hashes per second of all threads together; 0 disables \
                         mining
  threads = 1                          # the number of mining threads
  [network]
  api_hosts = []                       # further host names under which the API may be called
  api_origins = []                     # the origins of web pages that may call the API
  neighbours_min = 4                   # below this number of neighbours it searches for more
  connections_max = 64                 # the maximum number of connections
  discover = true                      # whether it searches for peers that are not in `bootstrap`
  gossip = \"gossipsub\"                 # gossip protocol, the same for all nodes: gossipsub, \
                         mesh, flood, chord, kadcast or plumtree
  # payments = \"gossip\"                # or batches or leader, the same for all nodes; \
                         default: the engine's own
  # trusted_block = \"ID\"               # a new node follows no chain that lacks this block
  gossip_signed = true                 # whether it signs its gossip messages
  kad_public = true                    # whether it answers the public Kademlia protocol \
                         /ipfs/kad/1.0.0
  [overlays]
  capacity = 1000                      # its capacity as a superpeer, in kilobytes per second
  defences = []                        # of kademlia-lab against Sybils: detection, regions
  dht = []                             # distributed hash tables to join: chord, kademlia, \
                         kademlia-lab
  index = []                           # servers of the central index: \
                         /ip4/ADDRESS/tcp/PORT/p2p/PEER
  ledger = true                        # whether it publishes its part of the blocks and \
                         transactions in its DHTs
  # replicas = 5                       # the nodes that store a provider record, the same on all
  round_ms = 1000                      # the interval of their maintenance, the same on all nodes
  search = []                          # search protocols to join: flood, index, superpeer, added \
                         ones";

#[derive(Debug, Subcommand)]
enum NodeCommand {
    /// Create the configuration, key and genesis file of a node that joins a network
    Init(InitArgs),
}

/// `synod node init`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod node init --out carl --name carl                       # joins the network in --dir
  synod node init --out carl --genesis genesis.toml --bootstrap \
                        /ip4/127.0.0.1/tcp/4001/p2p/12D3KooW...
  synod node --config carl/node.toml")]
struct InitArgs {
    /// The new node's directory
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Join the network in this directory [default: the value of --dir]
    #[arg(long, value_name = "DIR", conflicts_with_all = ["genesis", "bootstrap"])]
    from_dir: Option<PathBuf>,
    /// The chain's genesis file
    #[arg(long, value_name = "FILE", requires = "bootstrap")]
    genesis: Option<PathBuf>,
    /// A peer to connect to first; can be repeated
    #[arg(long, value_name = "ADDRESS", requires = "genesis")]
    bootstrap: Vec<Multiaddr>,
    #[command(flatten)]
    role: RoleArgs,
    /// The transport protocol of the node's connections
    #[arg(long, default_value = "tcp", value_parser = choices::transport())]
    transport: Transport,
    /// The gossip protocol for blocks and transactions [default: the network's, or gossipsub if it
    /// is unknown]
    #[arg(long, value_parser = choices::gossip())]
    gossip: Option<Gossip>,
    /// The dissemination of transactions: how they reach the nodes that make blocks [default: the
    /// network's, or the engine's own if it is unknown]
    #[arg(long, value_name = "ROUTE", value_parser = choices::payments())]
    payments: Option<synod_consensus::PaymentRoute>,
}

/// What a new node is called, and what it does.
#[derive(Debug, Args)]
pub(super) struct RoleArgs {
    /// The node's name [default: the directory's name]
    #[arg(long)]
    name: Option<String>,
    /// Create a light client, which stores headers only and fetches blocks and transactions from
    /// others
    #[arg(long, conflicts_with = "miner")]
    light: bool,
    /// Mine, and pay the rewards to this wallet or address [default: no mining]
    #[arg(long, value_name = "WALLET", requires = "hash_rate")]
    miner: Option<String>,
    /// The hash rate for mining, in hashes per second
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate, requires = "miner")]
    hash_rate: Option<u64>,
}

impl RoleArgs {
    /// A node that listens on loopback.
    pub(super) fn peer(
        &self,
        context: &Context,
        transport: Transport,
    ) -> Result<NewPeer, CommandError> {
        let mining = match (&self.miner, self.hash_rate) {
            (Some(miner), Some(hash_rate)) => Some(MiningConfig {
                address: context.wallets().resolve(miner)?.address,
                hash_rate,
                threads: 1,
            }),
            _ => None,
        };
        Ok(NewPeer { name: self.name.clone(), light: self.light, mining, transport, ip: LOOPBACK })
    }
}

pub(super) fn run(context: &Context, args: NodeArgs) -> Result<(), CommandError> {
    match (args.command, args.config) {
        (Some(NodeCommand::Init(init)), _) => self::init(context, &init),
        (None, Some(config)) => serve(context, &config, args.light, args.attached, Origin::File),
        (None, None) => Err(CommandError::usage("missing option: --config FILE")),
    }
}

/// The levels that `RUST_LOG` sets, for example `info,synod_node=debug`. Without valid levels,
/// `info`.
fn log_levels() -> Targets {
    let levels = std::env::var("RUST_LOG").ok().filter(|levels| !levels.is_empty());
    let levels = levels.and_then(|levels| levels.parse().ok());
    levels.unwrap_or_else(|| Targets::new().with_default(LevelFilter::INFO))
}

/// Where a node's configuration comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The node is ready when its API answers. It may be the first of its network.
    File,
    /// The node is ready when it has reached the network.
    Invitation,
}

pub(super) fn serve(
    context: &Context,
    config: &Path,
    light: bool,
    attached: Option<u32>,
    origin: Origin,
) -> Result<(), CommandError> {
    if let Some(supervisor) = attached {
        process::end_with(supervisor).map_err(StartError::System)?;
    }
    process::raise_open_files();
    synod_subprocess::set_mode(synod_subprocess::Mode::Node);
    // Fields can have the text of other nodes, which must not add lines to the log.
    let fields = debug_fn(|line, field, value| {
        if field.name() != "message" {
            write!(line, "{field}=")?;
        }
        line.write_str(&escape::line(&format!("{value:?}")))
    });
    let lines = tracing_subscriber::fmt::layer()
        .fmt_fields(fields.delimited(" "))
        .with_ansi(context.shell.color)
        .with_writer(std::io::stderr);
    tracing_subscriber::registry().with(lines).with(log_levels()).init();
    let path = config;
    let mut config = Config::load(path).map_err(StartError::Config)?;
    if light {
        if config.adversary.is_some() {
            return Err(CommandError::Usage {
                message: "`--light`: a light client cannot run the `adversary` that its \
                          configuration sets"
                    .to_owned(),
            });
        }
        config.light = true;
        config.mining = None;
    }
    let bootstrap = config.bootstrap.clone();
    synod_node_startup::run(config, synod_localnet::scenario::emulation(path)?, &mut |run| {
        if context.shell.json {
            context.shell.json_line(run);
        } else if origin == Origin::File {
            context.shell.print(&ready_line(run));
        }
        if !bootstrap.is_empty() {
            // The node calls this on its runtime.
            tokio::spawn(report_contact(context.shell, run.clone(), bootstrap.clone(), origin));
        }
    })?;
    Ok(())
}

fn ready_line(run: &RunFile) -> String {
    format!("{} is ready: API on http://{}, peers on {}", run.name, run.api, run.listen.join(", "))
}

/// Warns if a node reaches no peer, and says when an invited one has.
async fn report_contact(shell: Shell, run: RunFile, bootstrap: Vec<Multiaddr>, origin: Origin) {
    let advice = match origin {
        Origin::File => "Check that these peers run, and `bootstrap` in the configuration.",
        Origin::Invitation => {
            "If the network was created anew or has moved, ask for a new invitation."
        }
    };
    let warn = |reasons: Vec<String>| {
        let text = format!(
            "{} has reached no peer in {} s. It keeps trying, with its API on \
             http://{}\n{}\n{advice}",
            run.name,
            CONTACT_TIME.as_secs(),
            run.api,
            reasons.join("\n"),
        );
        write_remark("warning", &text);
    };
    wait_for_contact(&Client::new(&run.api.to_string()), &bootstrap, warn).await;
    if origin == Origin::Invitation {
        shell.print_text(&ready_line(&run));
    }
}

fn init(context: &Context, args: &InitArgs) -> Result<(), CommandError> {
    let mut target = match &args.genesis {
        None => JoinTarget::open(args.from_dir.as_deref().unwrap_or(&context.dir))?,
        Some(genesis) => JoinTarget {
            genesis: load_genesis(genesis).map_err(LocalnetError::from)?,
            bootstrap: args.bootstrap.clone(),
            gossip: Gossip::default(),
            payments: None,
            overlays: OverlaysConfig::default(),
            reserved_ports: BTreeSet::new(),
        },
    };
    target.payments = args.payments.or(target.payments);
    target.gossip = args.gossip.unwrap_or(target.gossip);
    let new = args.role.peer(context, args.transport)?;
    let peer = create_peer(&args.out, target, new)?;
    let result = json!({
        "config": peer.path.display().to_string(),
        "name": peer.config.name,
        "peer_id": peer.peer_id,
        "chain_id": peer.chain_id,
        "listen": peer.config.listen,
        "api": peer.config.api,
    });
    context.shell.result(&result, || {
        format!("Start the node with\n  synod node --config {}", quote_path(&peer.path))
            + &protocols::options()
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_lists_every_configuration_field_with_its_default() {
        let start = LONG_HELP.find("  name = ").expect("the help shows a configuration");
        let address = synod_localnet::pay::wallets::new_key()
            .expect("a key can be generated")
            .address()
            .to_string();
        let shown = LONG_HELP[start..].replace("syn1...", &address);
        let path = Path::new("node.toml");
        let shown_config = Config::parse(&shown, path).expect("the configuration is valid");
        let minimal = format!(
            "name = \"carl\"\ngenesis = \"genesis.toml\"\n[mining]\naddress = \
             \"{address}\"\nhash_rate = 2000"
        );
        assert_eq!(
            shown_config,
            Config::parse(&minimal, path).expect("the configuration is valid")
        );
        let written =
            synod_formats::to_toml(&shown_config).expect("the configuration can be serialised");
        for (field, _) in written.lines().filter_map(|line| line.split_once(" = ")) {
            assert!(
                LONG_HELP.contains(&format!("  {field} = ")),
                "the help must list the field {field}"
            );
        }
    }
}
