//! Begins a new era of a network's chain, with another engine, pace, parameters or validators.
//!
//! A switch checks the request, stops the nodes, chooses the terminal block from their stores, and
//! copies to each store the blocks that it lacks. Up to here, the old era can still continue. The
//! new genesis is then committed like any other change, and each node enters the era when it
//! starts.

mod blocks;
mod future;
mod liveness;
mod pause;
mod pending;
mod plan;
mod request;
mod terminal;
mod unconfirmed;

use std::time::Instant;

use serde::Serialize;
use synod_ledger::{Amount, BlockId, Height, TxId};
use synod_text::counted;

use self::pause::Pause;
use self::pending::Pending;
use self::plan::Plan;
pub use self::request::{SwitchRequest, ValidatorChange};
use self::terminal::Stores;
use crate::control::{change, faults, journal};
use crate::description::Description;
use crate::description::pace::Pace;
use crate::error::{LocalnetError, SwitchError};
use crate::folder::change_lock::ChangeLock;
use crate::network::Network;

/// The result of a switch.
#[derive(Clone, Debug, Serialize)]
pub struct Switched {
    /// The number of the new era. The genesis begins era 1.
    pub era: u32,
    /// The new era's id, which its headers and votes contain.
    pub era_id: String,
    /// The engine of the era that has ended.
    pub previous_engine: String,
    /// The engine of the new era.
    pub engine: String,
    /// When the new era makes blocks.
    pub mine: Pace,
    /// How far the chain's time is ahead of the real time, with timed blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_ahead_ms: Option<u64>,
    /// The last block of the era that has ended.
    pub terminal: BlockId,
    /// The height of the terminal block.
    pub terminal_height: Height,
    /// The first block of the new era, a child of the terminal block.
    pub first_block: BlockId,
    /// The number of blocks that the switch dropped from the chains of honest nodes.
    pub dropped_blocks: usize,
    /// How many of the dropped blocks a node considered final.
    pub dropped_final_blocks: usize,
    /// The transactions of the dropped blocks that no other block confirms. They are pending again,
    /// unless they conflict with the chain.
    pub unconfirmed: Vec<TxId>,
    /// The new coins that the first block stakes.
    pub created_stake: Amount,
    /// The validators of the new era.
    pub validators: Vec<EraValidator>,
    /// Whether the network runs.
    pub running: bool,
    /// The nodes that run in the new era.
    pub started: Vec<String>,
    /// The nodes of a running network that stay down.
    pub stopped: Vec<String>,
    /// The nodes that are paused again.
    pub paused: Vec<String>,
    /// The time from stopping the nodes until they were connected again, in milliseconds.
    pub pause_ms: Option<u64>,
    /// Warnings about effects that the user may not expect.
    pub warnings: Vec<String>,
}

impl Switched {
    /// Builds the error for a node that failed to start. The caller gets the error instead of this
    /// report, so the error includes the outcome of the switch.
    fn start_error(&self, cause: LocalnetError) -> SwitchError {
        let mut outcome = format!(
            "; the switch has dropped {} ({} final), and created a stake of {}",
            counted(self.dropped_blocks, "block"),
            self.dropped_final_blocks,
            self.created_stake
        );
        if !self.unconfirmed.is_empty() {
            let ids = Vec::from_iter(self.unconfirmed.iter().map(TxId::to_string)).join(", ");
            outcome += &format!("; these transactions have lost their confirmation: {ids}");
        }
        outcome.extend(self.warnings.iter().map(|warning| format!("; {warning}")));
        SwitchError::Start { era: self.era, cause: Box::new(cause), outcome }
    }
}

/// A validator of a new era.
#[derive(Clone, Debug, Serialize)]
pub struct EraValidator {
    /// The name of its node.
    pub name: String,
    /// The weight of its vote.
    pub stake: u64,
}

/// Ends the current era and begins the next. Calls `on_step` with a description of each step.
///
/// Nodes keep their states and faults, except that wiped nodes are started. If the switch is
/// refused or the future is dropped, the nodes that were running are started again, in whichever
/// era is on disk.
pub async fn run(
    network: &mut Network,
    request: &SwitchRequest,
    on_step: &(dyn Fn(String) + Sync),
) -> Result<Switched, LocalnetError> {
    let lock = change::lock_changes(network).await?;
    run_locked(network, &lock, request, on_step).await
}

/// Like [`run`], for a caller that holds [`lock_changes`](crate::control::change::lock_changes).
pub(crate) async fn run_locked(
    network: &mut Network,
    lock: &ChangeLock,
    request: &SwitchRequest,
    on_step: &(dyn Fn(String) + Sync),
) -> Result<Switched, LocalnetError> {
    let _faults = faults::lock_faults(network).await?;
    run_from(network, lock, network.description().clone(), request, on_step).await
}

/// Runs the checks of [`run_from`] that do not require stopping the nodes.
pub(crate) fn check(
    network: &Network,
    base: Description,
    request: &SwitchRequest,
) -> Result<(), LocalnetError> {
    Plan::new(network, base, request).map(drop)
}

/// Begins the next era and, in the same commit, removes the nodes that are not in `base`. The
/// caller holds [`lock_faults`](crate::control::faults::lock_faults).
pub(crate) async fn run_from(
    network: &mut Network,
    lock: &ChangeLock,
    base: Description,
    request: &SwitchRequest,
    on_step: &(dyn Fn(String) + Sync),
) -> Result<Switched, LocalnetError> {
    on_step("checking the new era".to_owned());
    let mut plan = Plan::new(network, base, request)?;
    let pending = Pending::save(network, &plan, request.limit).await;
    on_step("stopping the nodes".to_owned());
    let begin = Instant::now();
    let mut pause = Pause::new(network, &plan.nodes)?;
    let mut switched = match begin_era(&mut pause, lock, &mut plan, request, on_step).await {
        Ok(switched) => switched,
        Err(error) => {
            on_step("starting the nodes again".to_owned());
            // The first error is the one to report.
            let _ = pause.end(request.limit).await;
            return Err(error);
        }
    };
    let mut entered = Ok(None);
    if switched.running {
        on_step(format!("starting the nodes with {}", switched.engine));
        entered = pause.enter_era(&plan, switched.terminal_height, request.limit).await;
        switched.pause_ms = Some(begin.elapsed().as_millis() as u64);
        pause.report_states(&mut switched);
        synod_crash::point("switch/nodes-started");
    }
    switched.warnings.extend(pending.hand_on(pause.network(), &plan, request.limit).await);
    let warning = entered.map_err(|cause| switched.start_error(cause))?;
    switched.warnings.extend(warning);
    Ok(switched)
}

/// Runs the steps from stopping the nodes to the commit.
async fn begin_era(
    pause: &mut Pause<'_>,
    lock: &ChangeLock,
    plan: &mut Plan,
    request: &SwitchRequest,
    on_step: &(dyn Fn(String) + Sync),
) -> Result<Switched, LocalnetError> {
    pause.stop().await?;
    synod_crash::point("switch/nodes-stopped");
    let network = pause.network();
    on_step("reading the stores".to_owned());
    let planned = plan.active();
    let stores = Stores::read(network, plan);
    let terminal = stores.choose_terminal(network, plan, request.at.as_deref())?;
    plan.set_terminal(network, &stores, &terminal)?;
    let copies = blocks::find_copies(network, plan, &stores, &terminal)?;
    // Check again: the stores may have shown that some nodes cannot run or have no stake.
    let stall = plan.check_liveness().map_err(|error| plan.blame_stores(error, planned))?;
    let genesis = plan.genesis_after(&terminal)?;
    let unconfirmed = unconfirmed::find(network, &stores, &terminal).unwrap_or_else(|error| {
        plan.warnings.push(format!("the dropped blocks' transactions cannot be listed: {error}"));
        Vec::new()
    });

    // The steps above and below block the thread, so yield to let a signal cancel the switch.
    tokio::task::yield_now().await;
    on_step("copying the blocks that nodes lack".to_owned());
    copies.make(network).await?;
    synod_crash::point("switch/blocks-copied");
    tokio::task::yield_now().await;
    if request.at.is_some() {
        journal::note_chosen_terminal(network, genesis.era_id())?;
    }
    let stale = pause.commit(lock, plan, &genesis).await?;

    let era = genesis.era().expect("an era was added");
    let warnings = plan.warnings.iter().cloned().chain(stall);
    Ok(Switched {
        era: era.number(),
        era_id: era.id().to_string(),
        previous_engine: plan.old.about().name.to_owned(),
        engine: plan.chain.about().name.to_owned(),
        mine: plan.new.chain.pace,
        clock_ahead_ms: (era.clock_ahead_ms > 0 && !era.is_on_demand())
            .then_some(era.clock_ahead_ms),
        terminal: terminal.id,
        terminal_height: terminal.height,
        first_block: era.block().id(),
        dropped_blocks: terminal.dropped.len(),
        dropped_final_blocks: terminal.dropped_final,
        unconfirmed,
        created_stake: era.created_stake(),
        validators: request::validators_of(&genesis),
        running: plan.is_running,
        started: Vec::new(),
        stopped: Vec::new(),
        paused: Vec::new(),
        pause_ms: None,
        warnings: warnings.chain(stale.iter().map(ToString::to_string)).collect(),
    })
}
