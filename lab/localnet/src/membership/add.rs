//! Adds nodes to a network. Under an engine with validators, they follow the chain and do not vote.

mod catch_up;
mod side;

use std::path::Path;
use std::time::Duration;

use synod_ledger::Height;
use synod_node::config::stake_key::HEIGHT_FILE;

pub use self::catch_up::{CatchUp, wait_caught_up};
use crate::control::miner::{self, Miner};
use crate::control::reload::StaleNode;
use crate::control::up::check_open_files;
use crate::control::{change, faults, journal, machines, restart};
use crate::description::pace::Feature;
use crate::description::settings::{NODES_MAX, Transport};
use crate::description::{DATA, Description, LOOPBACK, NodeId, miner_wallet};
use crate::error::LocalnetError;
use crate::folder::change_lock::ChangeLock;
use crate::folder::configs::{self, save_config};
use crate::folder::create::make_key;
use crate::folder::names::CONFIG;
use crate::folder::wallets::Wallets;
use crate::folder::{files, ports, scenario};
use crate::membership::set::NodeChange;
use crate::network::Network;
use crate::process::system;

/// The nodes to add.
#[derive(Clone, Debug)]
pub struct NewNodes {
    /// The number of nodes.
    pub count: usize,
    /// Whether they are light clients.
    pub light: bool,
    /// Their hash rate and miner. By default, each has the network's rate and a new wallet.
    pub mining: NodeChange,
    /// The node whose side of a partition the new nodes join. The default is the witness, or the
    /// first node if the network is stopped.
    pub beside: Option<String>,
    /// Their neighbours in the network's topology. By default, all nodes of a complete graph, or
    /// else the node of `beside`, or else the last full node that runs.
    pub links: Vec<NodeId>,
    /// The machine that runs the new nodes. By default, each goes to the machine with the fewest
    /// nodes.
    pub machine: Option<String>,
}

impl Default for NewNodes {
    fn default() -> Self {
        Self {
            count: 1,
            light: false,
            mining: NodeChange::default(),
            beside: None,
            links: Vec::new(),
            machine: None,
        }
    }
}

/// The result of [`add_nodes`].
#[derive(Debug)]
pub struct Addition {
    /// The new nodes.
    pub indices: Vec<NodeId>,
    /// The existing nodes on the new nodes' side, if faults cut that side off from other nodes.
    pub side: Option<Vec<NodeId>>,
    /// The running nodes that missed the change.
    pub stale: Vec<StaleNode>,
    /// `None` if the network does not run.
    goal: Option<Goal>,
}

impl Addition {
    /// Whether the new nodes were started, which happens only if the network is running.
    pub const fn is_running(&self) -> bool {
        self.goal.is_some()
    }
}

/// The chain with which new nodes catch up.
#[derive(Clone, Copy, Debug)]
struct Goal {
    /// The node with the best chain on the new nodes' side.
    node: NodeId,
    /// The height of that chain when the nodes were added.
    height: Height,
}

/// Adds nodes, all or none. If the network is running, starts them and waits up to `limit` for
/// their APIs. Call [`wait_caught_up`] to wait for their chains.
pub async fn add_nodes(
    network: &mut Network,
    request: &NewNodes,
    limit: Duration,
) -> Result<Addition, LocalnetError> {
    let lock = change::lock_changes(network).await?;
    configs::check_files(network, &network.indices())?;
    let (mut new, indices) = describe_added(network, request)?;
    // No partition may begin or end between the choice of the side and the start.
    let faults_lock = faults::lock_faults(network).await?;
    let side =
        side::choose_side(network, request, new.nodes[indices[0]].neighbours.as_deref()).await?;
    stage_nodes(network, &lock, &mut new, &indices, &side.contacts)?;
    for &index in &indices {
        let data = lock.staging()?.join(&new.nodes[index].name).join(DATA);
        side::stage_faults(network, &side, &data)?;
        if let Some(miner) = request.mining.miner.as_ref().filter(|miner| miner.mints()) {
            miner.install(&data)?;
            files::write(
                &data.join(HEIGHT_FILE),
                miner::stake_height_file(network).await?.as_bytes(),
            )?;
        }
    }
    let stale = change::commit(network, &lock, new).await?;
    for &index in &indices {
        journal::note_side(network, index, side.beside)?;
        side::cut_far_ends(network, &side, index).await?;
    }
    if side.goal.is_some() {
        if let Some(unsent) = stale.iter().find(|node| indices.contains(&node.index)) {
            return Err(LocalnetError::Check { what: unsent.to_string() });
        }
        network.start_each(&indices, network.is_attached()).await?;
        drop(faults_lock);
        restart::wait_ready(network, &indices, limit, |_| {}).await?;
    }
    let is_apart = side.is_apart() || side.members.len() + indices.len() < network.nodes().count();
    let members = is_apart.then_some(side.members);
    Ok(Addition { indices, side: members, stale, goal: side.goal })
}

/// Returns the description with the new nodes, which have no keys yet, and their indices.
pub(crate) fn describe_added(
    network: &Network,
    request: &NewNodes,
) -> Result<(Description, Vec<NodeId>), LocalnetError> {
    check_addition(network, request)?;
    let is_complete = request.links.is_empty() && network.description().has_complete_topology();
    let links = choose_links(network, request, is_complete)?;
    let mut new = network.description().clone();
    let mut indices = Vec::new();
    for site in machines::find_sites(network, request.count, request.machine.as_deref())? {
        let index = new.nodes.add();
        let api_port = fixed_api_port(&new, index)?;
        let node = &mut new.nodes[index];
        check_name_is_free(network.dir(), &node.name)?;
        node.light = request.light;
        node.place = site.place;
        node.port = site.port;
        node.api_port = api_port.unwrap_or(site.api_port);
        request.mining.apply(node);
        if let Some(neighbours) = &links {
            let mut neighbours = neighbours.clone();
            if is_complete {
                neighbours.extend(&indices);
            }
            new.nodes.attach(index, neighbours);
        }
        indices.push(index);
    }
    new.check()?;
    if links.is_some() && !is_complete {
        new.check_relays()?;
    }
    Ok((new, indices))
}

/// The present nodes to which new ones are linked, in ascending order. `None` without a topology.
fn choose_links(
    network: &Network,
    request: &NewNodes,
    is_complete: bool,
) -> Result<Option<Vec<NodeId>>, LocalnetError> {
    let nodes = network.nodes();
    if !nodes.has_topology() {
        if request.links.is_empty() {
            return Ok(None);
        }
        let message = "`--link`: the nodes of this network find their own neighbours; leave it out, \
                       or create a network with `--topology`";
        return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
    }
    let mut links = nodes.indices();
    if !request.links.is_empty() {
        links.retain(|index| request.links.contains(index));
    } else if !is_complete {
        let full = nodes.full();
        let last = network.ready(&full).last().or(full.last()).copied();
        let beside = request.beside.as_ref().map(|name| network.find(name)).transpose()?;
        links = Vec::from_iter(beside.or(last));
    }
    Ok(Some(links))
}

/// Stages the keys, wallets and configurations of new nodes. They dial `contacts` first,
/// because their usual bootstrap nodes may be down or cut off, or may have pruned their blocks.
pub(crate) fn stage_nodes(
    network: &Network,
    lock: &ChangeLock,
    new: &mut Description,
    indices: &[NodeId],
    contacts: &[NodeId],
) -> Result<(), LocalnetError> {
    let staging = lock.staging()?;
    copy_passphrase(network.dir(), &staging)?;
    for &index in indices {
        make_key(&staging, &mut new.nodes[index], new.deployment.seed)?;
        synod_crash::point("add/key-made");
    }
    let first = Vec::from_iter(contacts.iter().flat_map(|index| new.addresses(*index)));
    for &index in indices {
        let mut config = new.node_config(index);
        config.bootstrap.retain(|address| !first.contains(address));
        config.bootstrap.splice(..0, first.clone());
        save_config(&staging.join(&new.nodes[index].name).join(CONFIG), &config)?;
    }
    Ok(())
}

fn check_addition(network: &Network, request: &NewNodes) -> Result<(), LocalnetError> {
    let NewNodes { count, light, mining, .. } = request;
    let refuse = |message| Err(LocalnetError::InvalidRequest { message });
    let present = network.nodes().count();
    if present.saturating_add(*count) > NODES_MAX {
        return refuse(format!(
            "a network has at most {NODES_MAX} nodes, and this one has {present}; add fewer, \
                 or remove some first"
        ));
    }
    if *light && let Some(refusal) = network.description().refusal(Feature::LightClients) {
        return refuse(format!("`--light`: {refusal}; add a full node"));
    }
    if *light {
        scenario::check_blocks_are_pushed(network, "light clients")?;
    }
    if *count > 1 && mining.miner.as_ref().is_some_and(Miner::mints) {
        return refuse(
            "`--miner`: only one node can mint with a stake; leave out `--count`".to_owned(),
        );
    }
    mining.check(network, None)?;
    check_open_files(present + count, system::raise_open_files())
}

/// The port of a new node's API, if the network was created with `--api-port`.
fn fixed_api_port(new: &Description, index: NodeId) -> Result<Option<u16>, LocalnetError> {
    let Some(port) = new.deployment.api_port(index) else { return Ok(None) };
    let in_use = |cause: String| {
        let reason = format!("{cause}; `--api-port` gives it to {}", new.nodes[index].name);
        LocalnetError::PortInUse { port, reason }
    };
    if new.nodes.ports().any(|taken| taken == port) {
        return Err(in_use("another node has it in net.toml".to_owned()));
    }
    ports::check_free(LOOPBACK, port, Transport::Tcp).map_err(|it| in_use(it.to_string()))?;
    Ok(Some(port))
}

/// Checks that no file or wallet of the user's is in the way of a new node.
fn check_name_is_free(dir: &Path, name: &str) -> Result<(), LocalnetError> {
    for path in [dir.join(name), Wallets::of(dir).path(&miner_wallet(name))] {
        if path.symlink_metadata().is_ok() {
            let message = format!(
                "the next node is {name}, but {} exists already; move it elsewhere",
                path.display()
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
    }
    Ok(())
}

/// Copies the test wallets' passphrase from `dir` to `staging`, so that new wallets use it too.
fn copy_passphrase(dir: &Path, staging: &Path) -> Result<(), LocalnetError> {
    let [from, to] = [dir, staging].map(|it| Wallets::of(it).passphrase_path());
    if !from.exists() {
        return Ok(());
    }
    files::create_dir(synod_files::folder_of(&to))?;
    files::write_secret(&to, files::read(&from)?.as_bytes())
}
