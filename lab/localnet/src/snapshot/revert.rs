//! Reverts a network to a snapshot.
//!
//! The snapshot is copied, checked and synced while the nodes still run. Once they are killed, the
//! copy is renamed to [`REVERTING`], and its stores are moved to the nodes. If the move is
//! interrupted, the next command that starts a node completes it, even if the snapshot is gone. If
//! the genesis changes too, the rename is part of the change that replaces it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use synod_ledger::TxId;
use synod_node::config::load_genesis;

use crate::control::handover::Mempool;
use crate::control::restart::{self, start_by_command};
use crate::control::{change, faults, miner};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::change_lock::ChangeLock;
use crate::folder::create::save_genesis;
use crate::folder::loans::Loans;
use crate::folder::snapshots::{self, Draft, REVERTING, SavedEra, Snapshot, complete_revert};
use crate::folder::{configs, lock, stores};
use crate::network::Network;
use crate::process::{PeerState, system};
use crate::query::{processes, reach, side};

/// The result of [`revert`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Returned {
    /// The snapshot to which the network has reverted.
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// The transactions that nodes accepted after the snapshot, and that no longer exist.
    pub dropped: Vec<TxId>,
    /// The names of the files that were shared after the snapshot, and that no longer exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped_files: Vec<String>,
    /// The nodes that were added after the snapshot. They stay, and have the snapshot's chain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub added_since: Vec<String>,
    /// The nodes that were removed after the snapshot. They do not come back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_since: Vec<String>,
    /// The snapshot's era, if the network was in another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entered_era: Option<ReturnedEra>,
    /// A warning for each node that cannot keep its miner in that era.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

/// An era that a revert has restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReturnedEra {
    /// Its number.
    pub number: u32,
    /// The name of its engine.
    pub engine: String,
    /// The era's validators whose nodes were removed after the snapshot. They count as crashed.
    pub missing_validators: Vec<String>,
}

/// Reverts all nodes to a snapshot, including its era, time and faults. Accepted transactions may
/// be lost; the result lists them. A stopped network stays stopped.
pub async fn revert(
    network: &mut Network,
    name: &str,
    limit: Duration,
) -> Result<Returned, LocalnetError> {
    super::check_one_machine(network)?;
    if system::scenario_player(network).is_some() {
        let message = "a scenario is playing its transactions and faults; run `synod down` first";
        return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
    }
    let lock = change::lock_changes(network).await?;
    let folder = super::find_snapshot(network, name)?;
    configs::check_files(network, &network.indices())?;
    let draft = snapshots::draft(network)?;
    let (about, mut era) = snapshots::copy_checked(network, &folder, draft.path())?;
    synod_crash::point("revert/copied");
    let warnings = era.as_mut().map_or_else(Vec::new, |era| fit_miners(network, era));
    let pending = pending(network).await;
    let mut running = network.indices();
    running.retain(|index| network.state(*index) != PeerState::Stopped);
    network.kill_all(&running).await?;
    synod_crash::point("revert/nodes-killed");
    let reopened = Loans::of(network.dir()).reopen();
    let dropped =
        match reopened.and_then(|()| stores::record_dropped(network, draft.path(), pending)) {
            Ok(dropped) => dropped,
            Err(error) => {
                // Restart the nodes unchanged. The first error is the one to report.
                let _ = start_again(network, &running, &[], limit).await;
                return Err(error);
            }
        };
    let entered_era = commit(network, &lock, era, draft).await?;
    synod_crash::point("revert/committed");
    complete_revert(network)?;
    let names = |indices: Vec<NodeId>| {
        indices.into_iter().map(|index| network.nodes()[index].name.clone()).collect()
    };
    let mut returned = Returned {
        added_since: names(snapshots::added_since(network, &about)),
        removed_since: names(snapshots::removed_since(network, &about)),
        snapshot: about.snapshot,
        dropped: dropped.transactions,
        dropped_files: dropped.files,
        entered_era,
        warnings,
    };
    if running.is_empty() {
        // If the nodes were killed but a `synod up` in the foreground still runs, restart them.
        if !processes::awaits_restart(network) || lock::supervisor(network.dir()).is_none() {
            return Ok(returned);
        }
        running = network.indices();
    }
    let mut paused = Vec::new();
    if let Some(contents) = &about.contents {
        let is_among =
            |names: &[String], index: NodeId| names.contains(&network.nodes()[index].name);
        running = network.indices();
        running.retain(|index| !is_among(&contents.stopped, *index));
        (paused, running) = running.iter().partition(|index| is_among(&contents.paused, **index));
    }
    start_again(network, &running, &paused, limit).await?;
    // Timed blocks go on at once, so only blocks on demand have a tip to ask for.
    if running.is_empty() || !network.description().is_on_demand() {
        return Ok(returned);
    }
    // Ask a node for the tip. Earlier releases did not save partitions in snapshots, so the nodes
    // may have reconnected and moved to a better branch.
    let side = side::acting(network).await?;
    let status = side.first().status_now().await?;
    returned.snapshot.height = status.height;
    returned.snapshot.tip = status.tip;
    Ok(returned)
}

/// Keeps the miners that nodes got in another era only if they can mint for them in this one.
pub(super) fn fit_miners(network: &Network, era: &mut SavedEra) -> Vec<String> {
    match era.genesis.engine.stake_rules() {
        Some(_) => miner::drop_unusable_miners(network, &mut era.description),
        None => Vec::new(),
    }
}

/// The transactions in the mempools of the nodes that answer. One whose node has lost its store is
/// on no disk.
async fn pending(network: &Network) -> BTreeSet<TxId> {
    let list = async |index| Mempool::of(&reach::reach(network, index).await?).await;
    let mempools = join_all(network.ready(&network.nodes().full()).into_iter().map(list)).await;
    mempools.iter().flatten().flat_map(Mempool::ids).collect()
}

/// Begins the revert. If the genesis changes too, both happen in one change, because a store is
/// valid only in its own era, and must not meet the nodes of the old instance.
async fn commit(
    network: &mut Network,
    lock: &ChangeLock,
    era: Option<SavedEra>,
    state: Draft,
) -> Result<Option<ReturnedEra>, LocalnetError> {
    let present = load_genesis(&network.genesis_path())?;
    let (genesis, description) = match era {
        Some(era) => (era.genesis.with_instance(present.instance()), era.description),
        None => (present.clone(), network.description().clone()),
    };
    let genesis = super::with_new_instance(genesis)?;
    if genesis == present {
        state.rename(&network.dir().join(REVERTING))?;
        return Ok(None);
    }
    let staging = lock.staging()?;
    save_genesis(&staging, &genesis)?;
    state.rename(&staging.join(REVERTING))?;
    change::commit(network, lock, description).await?;
    Ok((genesis.era_digest() != present.era_digest()).then(|| ReturnedEra {
        number: genesis.era_number(),
        engine: genesis.engine.as_str().to_owned(),
        missing_validators: network.validators().missing(genesis.engine.validators()),
    }))
}

/// Starts nodes with the faults of their snapshot.
async fn start_again(
    network: &mut Network,
    running: &[NodeId],
    paused: &[NodeId],
    limit: Duration,
) -> Result<(), LocalnetError> {
    configs::wait_for_ports(network, &[running, paused].concat()).await;
    // Start paused nodes one at a time, so that they exchange no blocks before they are paused
    // again.
    for &index in paused {
        start_by_command(network, index)?;
        faults::pause(network, &[index]).await?;
    }
    for &index in running {
        network.start(index, false)?;
    }
    restart::wait_ready(network, running, limit, |_| {}).await?;
    restart::connect(network, running, limit, |_| {}).await
}
