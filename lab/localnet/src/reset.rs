//! Gives a network a new chain, and keeps its settings, nodes and wallets.
//!
//! A reset is a change like any other: the new genesis is staged, and the new manifest commits it.
//! The new chain has another id, so the old chain's nodes, stores and signatures are incompatible
//! with it.

mod genesis;
mod repair;

use std::time::Duration;

use serde::Serialize;
use synod_ledger::Height;
use synod_subprocess::protocols::Fingerprint;

use crate::control::up::{self, StartProgress};
use crate::control::{change, deploy, down, faults, journal, miner};
use crate::description::{GENESIS, Validators};
use crate::error::LocalnetError;
use crate::folder::change_lock::ChangeLock;
use crate::folder::create::save_genesis;
use crate::folder::lock::NetworkLock;
use crate::folder::{configs, snapshots};
use crate::network::Network;
use crate::process::system::{self, stop_processes};
use crate::query::{machines, processes, status};

/// The chain that a reset deletes.
#[derive(Clone, Debug, Serialize)]
pub struct OldChain {
    /// The chain's id.
    pub chain_id: String,
    /// Its height, if a node answers.
    pub height: Option<Height>,
    /// The names of its snapshots.
    pub snapshots: Vec<String>,
}

/// The result of [`run`].
#[derive(Debug)]
pub struct Reset {
    /// Whether the network was running, and should be [started](start_after_reset).
    pub was_running: bool,
    /// The missing or damaged files that were recreated, as paths relative to the network's
    /// directory.
    pub repaired: Vec<String>,
    /// A warning for each node that cannot keep its miner.
    pub warnings: Vec<String>,
    /// The network's lock. If this command is killed while the nodes start, the lock file lets the
    /// next `synod up` detect the interrupted start.
    _start: Option<NetworkLock>,
}

/// Describes the chain that a reset would delete now.
pub async fn old_chain(network: &Network) -> Result<OldChain, LocalnetError> {
    let height =
        if network.running_count() > 0 { status::status(network).await.height_max } else { None };
    let chain_id = network.description().chain.id.clone();
    Ok(OldChain { chain_id, height, snapshots: snapshots::snapshot_names(network)? })
}

/// Kills all nodes, and replaces the chain. All checks run before the first node is killed.
pub async fn run(network: &mut Network, changes: &ChangeLock) -> Result<Reset, LocalnetError> {
    let _faults = faults::lock_faults(network).await?;
    let was_running = processes::is_up(network);
    machines::check_machines_answer(network)?;
    let repairs = repair::find_repairs(network)?;
    let mut repaired = Vec::from_iter(repairs.iter().map(|repair| repair.name.clone()));
    let old = match genesis::intact_genesis(network) {
        Some(genesis) => genesis,
        None => {
            repaired.push(GENESIS.to_owned());
            genesis::genesis_from_settings(network)?
        }
    };
    let mut new = network.description().clone();
    new.chain.resets = new.chain.resets.wrapping_add(1).max(1);
    let warnings = match old.engine.stake_rules() {
        Some(_) => miner::drop_unusable_miners(network, &mut new),
        None => Vec::new(),
    };
    let genesis = genesis::successor(&old, &new)?;
    new.chain.id = genesis.chain_id().to_string();
    new.chain.era = 1;
    new.chain.is_always_private = genesis.is_private();
    // Record the current version of a user's protocol: the new chain has no blocks from an earlier
    // one.
    new.chain.protocol = Fingerprint::of(new.chain.consensus.about().name);
    if genesis.engine.stake_rules().is_some() && !new.has_scenario {
        new.chain.follow_stakes(&genesis);
    }
    new.validators = Validators::by_keys(genesis.engine.validators(), &new.nodes);
    if let Some(name) = new.validators.missing(genesis.engine.validators()).first() {
        let message = format!(
            "{name} is a validator, but its node was removed; first run `synod switch`, which \
             leaves it out, or `synod switch --validators all`"
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    save_genesis(&changes.staging()?, &genesis)?;
    synod_crash::point("reset/genesis-staged");

    // A `synod up` in the foreground holds this lock, and watches the nodes itself.
    let mut start = if was_running { network.lock().ok() } else { None };
    if let Some(lock) = &mut start {
        lock.note_start(false).map_err(|error| LocalnetError::io(network.dir(), error))?;
    }
    end_old_nodes(network).await?;
    synod_crash::point("reset/nodes-killed");
    repairs.iter().try_for_each(|repair| repair.write(network.dir()))?;
    change::commit(network, changes, new).await?;
    Ok(Reset { was_running, repaired, warnings, _start: start })
}

/// Starts all nodes on the new chain, and waits until they are connected.
pub async fn start_after_reset(
    network: &mut Network,
    limit: Duration,
    on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    let indices = network.indices();
    configs::check_files(network, &indices)?;
    deploy::renew_machines(network, &indices, limit).await?;
    configs::wait_for_ports(network, &indices).await;
    up::start_peers(network, &indices, false, limit, on_progress).await
}

/// Kills the nodes, because their stores need no clean shutdown. The machines' supervisors keep
/// running.
async fn end_old_nodes(network: &mut Network) -> Result<(), LocalnetError> {
    journal::end(network);
    stop_processes(system::scenario_player(network).into_iter().collect()).await?;
    let mut running = network.indices();
    running.retain(|index| network.state(*index).pid().is_some());
    network.kill_all(&running).await?;
    down::stop_unrecorded(network).await
}
