//! The attacker's additional node: a process that mines with a given share of the total hash power.

use std::path::{Path, PathBuf};

use synod_node::api::client::Client;
use synod_node::config::{MiningConfig, RunFile};

use crate::attack::attacked_network::{AttackedNetwork, JOIN_TIMEOUT};
use crate::description::DATA;
use crate::description::settings::Transport;
use crate::error::LocalnetError;
use crate::folder::files::local_folder;
use crate::network::Network;
use crate::process::standalone::{self, NodeOptions, StandaloneNode};
use crate::process::system::ResourceUsage;

/// The node's name in messages.
pub(super) const NAME: &str = "the attacker's node";
/// The folder for attackers' files in a network's directory.
const FOLDER: &str = "attackers";

/// The run file of the attacker's node in a network, if such a node is running.
pub fn running_attacker(network: &Network) -> Option<RunFile> {
    let folders = std::fs::read_dir(folder_of(network)).ok()?.flatten();
    let mut nodes = folders.filter_map(|folder| RunFile::read(&folder.path().join(DATA)).ok()?);
    nodes.find(|node| ResourceUsage::of(node.pid).is_some())
}

/// The folder for attackers' nodes. The directory of a network that spans machines may be on a
/// shared file system, so such a network uses a local folder if possible.
fn folder_of(network: &Network) -> PathBuf {
    match network.spans_machines().then(local_folder) {
        Some(Ok(local)) => local.join(FOLDER).join(&network.description().chain.id),
        Some(Err(_)) | None => network.dir().join(FOLDER),
    }
}

/// The attacker's node. Dropping it ends the process and removes its files.
pub(super) struct AttackerNode {
    /// The process and its API client, while the node runs. Declared before `folder`, so that the
    /// process ends before its files are removed.
    running: Option<(StandaloneNode, Client)>,
    folder: NodeFolder,
    program: PathBuf,
    mining: MiningConfig,
}

/// A folder for the nodes of an attack. Dropping it removes the files.
pub(super) struct NodeFolder(PathBuf);

impl NodeFolder {
    /// The folder that this process uses for `purpose` in an attack on `network`.
    pub(super) fn of(network: &Network, purpose: &str) -> Self {
        Self(folder_of(network).join(format!("{}-{purpose}", std::process::id())))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for NodeFolder {
    fn drop(&mut self) {
        // If this fails, the files that remain do no harm: each attacking process uses its own
        // folder.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

impl AttackerNode {
    /// A node that will mine with `share` of the total hash power. The total includes its own.
    pub(super) fn new(target: &AttackedNetwork, program: &Path, share: f64) -> Self {
        let honest_hash_rate = target.honest_hash_rate();
        let hash_rate = (honest_hash_rate as f64 * share / (1.0 - share)).round() as u64;
        Self {
            running: None,
            folder: NodeFolder::of(&target.network, "miner"),
            program: program.to_owned(),
            mining: MiningConfig { address: target.attacker(), hash_rate, threads: 1 },
        }
    }

    /// Starts an honest node that mines, and waits until it has the network's tip.
    pub(super) async fn start(
        target: &AttackedNetwork,
        program: &Path,
        share: f64,
    ) -> Result<Self, LocalnetError> {
        let mut node = Self::new(target, program, share);
        let mining = Some(node.mining.clone());
        node.running = Some(launch(&node.folder.0, target, program, mining, None).await?);
        target.wait_until_connected(NAME, node.client()).await?;
        target.wait_for_common_tip(&[node.client()], JOIN_TIMEOUT).await?;
        Ok(node)
    }

    /// Starts the node, or restarts it with its stored chain, with the behaviour named `adversary`.
    /// With `None`, the node stops mining and only publishes the blocks that it withheld.
    pub(super) async fn restart(
        &mut self,
        target: &AttackedNetwork,
        adversary: Option<&str>,
    ) -> Result<(), LocalnetError> {
        self.running = None;
        let mining = adversary.map(|_| self.mining.clone());
        self.running =
            Some(launch(&self.folder.0, target, &self.program, mining, adversary).await?);
        Ok(())
    }

    pub(super) const fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// The node's API client. Panics unless the node runs.
    pub(super) const fn client(&self) -> &Client {
        &self.running.as_ref().expect("the attacker's node has been started").1
    }
}

/// Starts the node's process with its files in `folder`. Reuses an existing store.
async fn launch(
    folder: &Path,
    target: &AttackedNetwork,
    program: &Path,
    mining: Option<MiningConfig>,
    adversary: Option<&str>,
) -> Result<(StandaloneNode, Client), LocalnetError> {
    let description = target.network.description();
    let bootstrap =
        target.full_peers.iter().flat_map(|&number| description.addresses(target.index(number)));
    let options = NodeOptions {
        adversary: adversary.map(str::to_owned),
        bootstrap: bootstrap.collect(),
        // The node connects only to the peers of the attacked network.
        bootstrap_only: true,
        faults: true,
        // On a private chain, nodes refuse a peer that has read a different genesis file.
        genesis_file: description.is_private().then(|| target.network.genesis_path()),
        gossip: description.deployment.gossip,
        mining,
        payments: description.chain.payments,
        neighbours: target.full_peers.len(),
        transport: match description.deployment.transport {
            Transport::Quic => Transport::Quic,
            Transport::Both | Transport::Tcp => Transport::Tcp,
        },
    };
    let config = standalone::write_config(folder, target.genesis(), options)?;
    let mut node = StandaloneNode::start(program, &config)?;
    let run = node.ready().await?;
    Ok((node, Client::new(&run.api.to_string())))
}
