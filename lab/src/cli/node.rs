//! `synod node` runs one node in the foreground. Its subcommands add, change and remove the nodes
//! of a network, or create the files of a node that joins one on its own.

mod add;
mod log;
mod miner;
mod remove;
mod report;
mod serve;
mod set;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;
use synod_ledger::Genesis;
use synod_localnet::LocalnetError;
use synod_localnet::description::LOOPBACK;
use synod_localnet::description::settings::{Gossip, Transport};
use synod_localnet::join::{JoinTarget, NewPeer, create_peer};
use synod_node::config::{OverlaysConfig, load_genesis, parse_hash_rate};
use synod_node::net::Multiaddr;
use synod_subprocess::protocols;

pub(super) use self::serve::{Origin, serve};
use super::choices;
use super::context::Context;
use crate::error::CommandError;
use crate::passphrase::PassphraseArg;
use crate::quote::quote_path;
use crate::shell::write_remark;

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
    pub(super) command: Option<NodeCommand>,
}

const EXAMPLE: &str = "\
Example:
  synod node add                             # one more node in the network in --dir
  synod node init --out carl --name carl     # joins the network in --dir
  synod node --config carl/node.toml
  synod node --config carl/node.toml --light # as a light client, which stores headers only

`synod node --help` lists all configuration fields.";

/// The long help text, which lists every field of `synod_node::config::Config` but `adversary`,
/// with its default. A test parses it.
const LONG_HELP: &str = "\
Example:
  synod node add                             # one more node in the network in --dir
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
  faults = false                       # whether the API can inject faults and reload this file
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
  # payments = \"gossip\"                # or announce, batches or leader, on all nodes; \
                         default: the engine's own
  replace_by_fee = false               # a higher fee replaces a pending transaction
  # trusted_block = \"ID\"               # a new node follows no chain that lacks this block
  gossip_signed = true                 # whether it signs its gossip messages
  kad_public = true                    # whether it answers the public Kademlia protocol \
                         /ipfs/kad/1.0.0
  [overlays]
  capacity = 1000                      # its capacity as a superpeer, in kilobytes per second
  defences = []                        # of kademlia-lab against Sybils: detection, regions
  dht = []                             # DHTs to join: chord, kademlia-lab, kademlia-libp2p
  index = []                           # servers of the central index: \
                         /ip4/ADDRESS/tcp/PORT/p2p/PEER
  ledger = true                        # whether it publishes its part of the blocks and \
                         transactions in its DHTs
  # replicas = 5                       # the nodes that store a provider record, the same on all
  round_ms = 1000                      # the interval of their maintenance, the same on all nodes
  search = []                          # search protocols to join: flood, index, superpeer, added \
                         ones
  [overlays.params]                    # as `synod up --help` explains them
  alpha = 3
  fingers_per_round = 2
  flood_degree = 8
  flood_strategy = \"flood\"
  hop_ms = 100
  k = 20
  leaves = 8
  redundancy = 2
  shortcut = true
  # successors = 8
  superpeer_degree = 8
  timeout_ms = 2000
  ttl = 7";

#[derive(Debug, Subcommand)]
pub(super) enum NodeCommand {
    /// Add nodes to the network, and wait until they have caught up
    Add(add::AddArgs),
    /// Remove nodes from the network, after they have handed on what only they have
    Remove(remove::RemoveArgs),
    /// Change the hash rate of nodes, or the wallet for which they mine
    Set(set::SetArgs),
    /// Create the configuration, key and genesis file of a node that joins a network
    Init(InitArgs),
}

/// `synod node init`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod node init --out carl --name carl                       # joins the network in --dir
  synod node init --out carl --miner alice                     # mints with alice's stake
  synod node init --out carl --genesis genesis.toml --bootstrap \
                        /ip4/127.0.0.1/tcp/4001/p2p/12D3KooW...
  synod node --config carl/node.toml")]
pub(super) struct InitArgs {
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
    /// Mine for this wallet or address; under proof of stake, mint with this wallet's stake
    /// [default: make no blocks]
    #[arg(long, value_name = "WALLET")]
    miner: Option<String>,
    #[command(flatten)]
    passphrase: PassphraseArg,
    /// The hash rate of --miner under proof of work, in hashes per second
    #[arg(long, value_name = "RATE", value_parser = parse_hash_rate, requires = "miner")]
    hash_rate: Option<u64>,
}

impl RoleArgs {
    /// A node that listens on loopback.
    pub(super) fn peer(
        &self,
        context: &Context,
        genesis: &Genesis,
        transport: Transport,
    ) -> Result<NewPeer, CommandError> {
        let mining = match &self.miner {
            Some(miner) => Some(miner::for_external_node(
                context,
                miner,
                &self.passphrase,
                self.hash_rate,
                genesis,
            )?),
            None => None,
        };
        Ok(NewPeer { name: self.name.clone(), light: self.light, mining, transport, ip: LOOPBACK })
    }
}

/// Runs the node of `--config`.
pub(super) fn run(context: &Context, args: NodeArgs) -> Result<(), CommandError> {
    let config = args.config.ok_or_else(|| CommandError::usage("missing option: --config FILE"))?;
    serve(context, &config, args.light, args.attached, Origin::File)
}

pub(super) async fn run_subcommand(
    context: &Context,
    command: NodeCommand,
) -> Result<(), CommandError> {
    match command {
        NodeCommand::Add(args) => add::run(context, args).await,
        NodeCommand::Init(args) => init(context, &args),
        NodeCommand::Remove(args) => remove::run(context, args).await,
        NodeCommand::Set(args) => set::run(context, args).await,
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
    let new = args.role.peer(context, &target.genesis, args.transport)?;
    let minter = new.mining.clone().map(|mining| mining.miner).filter(|miner| miner.mints());
    if let (Some(minter), Some(dir)) = (&minter, &args.from_dir) {
        minter.check_unused_in(dir, &target.genesis.chain_id().to_string())?;
    }
    let peer = create_peer(&args.out, target, new)?;
    if minter.is_some() {
        let text = "the node has the wallet's key. Never run a copy of it as well: a stake with \
                    which two nodes mint gets slashed";
        write_remark("note", text);
    }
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
    use std::path::Path;

    use synod_localnet::folder::wallets;
    use synod_node::config::Config;

    use super::*;

    #[test]
    fn the_help_lists_every_configuration_field_with_its_default() {
        let start = LONG_HELP.find("  name = ").expect("the help shows a configuration");
        let address = wallets::new_key().expect("a key can be generated").address().to_string();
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
        let written = toml::to_string(&shown_config).expect("the configuration can be serialised");
        for (field, _) in written.lines().filter_map(|line| line.split_once(" = ")) {
            assert!(
                LONG_HELP.contains(&format!("  {field} = ")),
                "the help must list the field {field}"
            );
        }
    }
}
