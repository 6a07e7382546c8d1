//! Changes how nodes mine: their hash rate, and the wallet for which they mine or mint.

use std::path::Path;
use std::time::Duration;

use synod_node::config::stake_key::HEIGHT_FILE;

use crate::control::miner::{self, Miner, remove_other_keys};
use crate::control::reload::StaleNode;
use crate::control::{change, machines, restart};
use crate::description::pace::Feature;
use crate::description::{Description, Node, NodeId};
use crate::error::LocalnetError;
use crate::folder::configs::{self, read_config, save_config};
use crate::folder::files;
use crate::folder::names::CONFIG;
use crate::folder::node_list::full_nodes_in;
use crate::network::Network;
use crate::process::{PeerState, STOP_GRACE};

/// The mining settings to change. `None` leaves a value as it is.
#[derive(Clone, Debug, Default)]
pub struct NodeChange {
    /// The hashes per second, under proof of work. With 0, the node does not mine.
    pub hash_rate: Option<u64>,
    /// Who gets the block rewards. Under proof of stake, the node mints with this stake.
    pub miner: Option<Miner>,
}

/// The result of [`set_nodes`].
#[derive(Debug)]
pub struct ChangedNodes {
    /// The nodes that were changed.
    pub indices: Vec<NodeId>,
    /// The nodes that were restarted to mint with another key.
    pub restarted: Vec<NodeId>,
    /// The running nodes that missed the change.
    pub stale: Vec<StaleNode>,
}

/// Changes the full nodes in a list, such as `peer1,peer3` or `all`. `limit` is the time limit for
/// restarting a node.
pub async fn set_nodes(
    network: &mut Network,
    names: &str,
    change: &NodeChange,
    limit: Duration,
) -> Result<ChangedNodes, LocalnetError> {
    let lock = change::lock_changes(network).await?;
    configs::check_files(network, &network.indices())?;
    let indices = full_nodes_in(network, names)?;
    let minter = change.miner.as_ref().filter(|miner| miner.mints());
    if minter.is_some() && indices.len() > 1 {
        let message = "`--miner`: only one node can mint with a stake; name one".to_owned();
        return Err(LocalnetError::InvalidRequest { message });
    }
    let is_running = network.running_count() > 0;
    let mut new = network.description().clone();
    let mut restarted = Vec::new();
    for &index in &indices {
        change.check(network, Some(index))?;
        if is_running {
            network.check_machine(index)?;
        }
        if minter.is_some() && network.state(index) != PeerState::Stopped {
            network.check_not_paused(index)?;
            restarted.push(index);
        }
        change.apply(&mut new.nodes[index]);
    }
    new.check()?;
    for &index in &indices {
        stage_mining(network, &lock.staging()?, &new, index, change)?;
        // The key has no effect until the configuration names its address.
        if let Some((name, key)) = minter.and_then(Miner::key_file) {
            machines::write_data_file(
                network,
                index,
                HEIGHT_FILE,
                &miner::stake_height_file(network).await?,
            )?;
            machines::write_data_file(network, index, &name, &key)?;
        }
    }
    // Stop the nodes before the commit. Otherwise, if this command were killed, a node could keep
    // minting with a stake that the description shows as unused.
    restart::note_restart_begun(network, &restarted)?;
    network.stop(&restarted, STOP_GRACE).await?;
    synod_crash::point("set/stopped");
    let mut stale = change::commit(network, &lock, new).await?;
    stale.retain(|node| indices.contains(&node.index));
    if let Some(minter) = minter {
        remove_other_keys(&network.data_path(indices[0]), &minter.address());
    }
    // With its old files, a node would mint with the old stake.
    if let Some(unsent) = stale.iter().find(|node| restarted.contains(&node.index)) {
        return Err(LocalnetError::Check { what: unsent.to_string() });
    }
    if !restarted.is_empty() {
        restart::restart(network, &restarted, limit).await?;
    }
    Ok(ChangedNodes { indices, restarted, stale })
}

/// Stages a node's configuration with the new values, so that they also override manual edits.
fn stage_mining(
    network: &Network,
    staging: &Path,
    new: &Description,
    index: NodeId,
    change: &NodeChange,
) -> Result<(), LocalnetError> {
    let mut config = read_config(&network.config_path(index))?;
    config.mining = config.mining.or(new.node_config(index).mining);
    if let Some(mining) = &mut config.mining {
        mining.hash_rate = change.hash_rate.unwrap_or(mining.hash_rate);
        mining.address = change.miner.as_ref().map_or(mining.address, Miner::address);
    }
    let folder = staging.join(&new.nodes[index].name);
    files::create_dir(&folder)?;
    save_config(&folder.join(CONFIG), &config)
}

impl NodeChange {
    /// Checks that the values would have an effect on `node`, or on a new node if `node` is `None`.
    pub(super) fn check(
        &self,
        network: &Network,
        node: Option<NodeId>,
    ) -> Result<(), LocalnetError> {
        if self.hash_rate.is_some()
            && let Some(refusal) = network.description().refusal(Feature::HashRates)
        {
            return Err(LocalnetError::InvalidRequest { message: refusal.to_owned() });
        }
        self.miner.as_ref().map_or(Ok(()), |miner| miner.check(network, node))
    }

    /// Sets the values in a node.
    pub(super) fn apply(&self, node: &mut Node) {
        node.own_hash_rate = self.hash_rate.or(node.own_hash_rate);
        if let Some(miner) = &self.miner {
            node.miner = miner.address();
            let wallet = miner.wallet().map(str::to_owned);
            node.miner_wallet = Some(wallet.unwrap_or_else(|| node.miner.to_string()));
        }
    }
}
