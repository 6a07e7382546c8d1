//! Gives a network a new chain, and keeps its settings, nodes and wallets.
//!
//! A reset is a change like any other: the new genesis is staged, and the new manifest commits it.
//! The new chain has another id, so nodes, stores and signatures of the old one do not fit it.

mod discard;
mod genesis;
mod repair;

use std::time::Duration;

use serde::Serialize;
use synod_experiment::protocols::Fingerprint;
use synod_ledger::Height;

use crate::description::Validators;
use crate::error::LocalnetError;
use crate::nodes::lifecycle::{StartProgress, stop_processes};
use crate::nodes::network::{ChangeLock, Network};
use crate::setup::create::{GENESIS, save_genesis};
use crate::setup::lock::NetworkLock;

/// What a reset deletes.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct OldChain {
    /// The chain's id.
    pub chain_id: String,
    /// Its height, if a node answers.
    pub height: Option<Height>,
    /// The names of its snapshots.
    pub snapshots: Vec<String>,
}

/// The result of [`Network::reset`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Reset {
    /// Whether the network was running, and should be [started](Network::start_after_reset).
    pub was_running: bool,
    /// The missing or damaged files that were made again, by their paths within the directory.
    pub repaired: Vec<String>,
    /// Tells the next `synod up` if this command is killed while the nodes start.
    _start: Option<NetworkLock>,
}

impl Network {
    /// What a reset would delete now.
    pub async fn old_chain(&self) -> Result<OldChain, LocalnetError> {
        let height = if self.running_count() > 0 { self.status().await.height_max } else { None };
        let chain_id = self.description().chain.id.clone();
        Ok(OldChain { chain_id, height, snapshots: self.snapshot_names()? })
    }

    /// Ends all nodes, and replaces the chain. What can be refused is refused before a node ends.
    pub async fn reset(&mut self, changes: &ChangeLock) -> Result<Reset, LocalnetError> {
        let _faults = self.lock_faults().await?;
        let was_running = self.is_up();
        self.check_machines_answer()?;
        let repairs = self.find_repairs()?;
        let mut repaired = Vec::from_iter(repairs.iter().map(|repair| repair.name.clone()));
        let old = match self.intact_genesis() {
            Some(genesis) => genesis,
            None => {
                repaired.push(GENESIS.to_owned());
                self.genesis_from_settings()?
            }
        };
        let mut new = self.description().clone();
        new.chain.resets = new.chain.resets.wrapping_add(1).max(1);
        let genesis = genesis::successor(&old, &new)?;
        new.chain.id = genesis.chain_id().to_string();
        new.chain.era = 1;
        // No block of the new chain was made by an earlier version of a user's protocol.
        new.chain.protocol = Fingerprint::of(new.chain.consensus.about().name);
        if genesis.engine.stake_rules().is_some() && !new.has_scenario {
            new.chain.follow_stakes(&genesis);
        }
        new.validators = Validators::by_keys(genesis.engine.validators(), &new.nodes);
        if let Some(name) = new.validators.missing(genesis.engine.validators()).first() {
            let message = format!(
                "{name} is a validator, but its node was removed; first run `synod switch`, which \
                 leaves it out"
            );
            return Err(LocalnetError::InvalidRequest { message });
        }
        save_genesis(&changes.staging()?, &genesis)?;
        synod_crash::point("reset/genesis-staged");

        // A `synod up` in the foreground holds this lock, and watches the nodes itself.
        let mut start = if was_running { self.lock().ok() } else { None };
        if let Some(lock) = &mut start {
            lock.note_start(false).map_err(|error| LocalnetError::io(self.dir(), error))?;
        }
        self.end_old_nodes().await?;
        synod_crash::point("reset/nodes-killed");
        repairs.iter().try_for_each(|repair| repair.write(self.dir()))?;
        self.commit(changes, new).await?;
        Ok(Reset { was_running, repaired, _start: start })
    }

    /// Starts all nodes on the new chain, and waits until they are connected.
    pub async fn start_after_reset(
        &mut self,
        limit: Duration,
        on_progress: impl FnMut(StartProgress),
    ) -> Result<(), LocalnetError> {
        let indices = self.indices();
        self.check_files(&indices)?;
        self.renew_machines(&indices, limit).await?;
        self.wait_for_ports(&indices).await;
        self.start_peers(&indices, false, limit, on_progress).await
    }

    /// Kills the nodes, whose stores need not be closed. The supervisors of machines go on.
    async fn end_old_nodes(&mut self) -> Result<(), LocalnetError> {
        self.end_episode();
        stop_processes(self.scenario_player().into_iter().collect()).await?;
        let mut running = self.indices();
        running.retain(|index| self.state(*index).pid().is_some());
        self.kill_all(&running).await?;
        self.stop_unrecorded().await
    }
}
