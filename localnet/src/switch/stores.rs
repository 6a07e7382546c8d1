//! All that a switch does to a node's data folder, which may be on another machine.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use synod_consensus::eras::StoreSummary;
use synod_ledger::{Address, Amount, BlockId, TxId};
use synod_node::api::types::Faults;
use synod_node::config::{SABOTEUR, stake_key};
use synod_node::net::Identity;
use synod_node::store::{BlockBatch, StoppedStore, StoreIdentity};
use synod_parallel::ParallelMap;

use crate::control::faults;
use crate::error::LocalnetError;
use crate::machines::{self, Request};
use crate::nodes::folder::Folder;
use crate::nodes::network::{Network, PeerState};
use crate::setup::create::{IDENTITY_FILE, STORE};
use crate::setup::{reset, snapshots};
use crate::switch::pending;

/// An operation on a data folder, in the era that ends. Except for `Inspect`, its node is stopped.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum StoreTask {
    /// Store these blocks.
    AddBlocks(BlockBatch),
    /// Create a missing store, as the node would. A marker of disk loss then belongs to the old
    /// era, so the node votes in the new one, and stays silent if the switch is interrupted.
    Create,
    /// Whether this block is stored, and not pruned.
    HasBody(BlockId),
    /// Look at the files beside the store.
    Inspect,
    /// Read as many of these blocks as one batch takes.
    ReadBlocks(Vec<BlockId>),
    /// Read the acknowledged transactions. This is done after the commit.
    ReadTransactions,
    /// Find the stakes after this block.
    Stakes(BlockId),
    /// Summarise the headers.
    Summary,
    /// List the transactions of those of these blocks that are stored.
    TxIds(Vec<BlockId>),
}

/// The result of a [`StoreTask`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum StoreAnswer {
    Blocks(BlockBatch),
    Done,
    Folder(Box<DataFolder>),
    HasBody(bool),
    /// `None` if the blocks for that were pruned.
    Stakes(Option<Vec<(Address, Amount)>>),
    /// `None` if there is no store.
    Summary(Option<Box<StoreSummary>>),
    Transactions(Vec<String>),
    TxIds(Vec<(BlockId, Vec<TxId>)>),
}

/// What the files beside a store tell.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DataFolder {
    pub(super) faults: Faults,
    /// Whether the node has the key of the wallet for which it mines.
    pub(super) has_stake_key: bool,
    /// Whether the node has run, and has no store.
    has_lost_store: bool,
}

/// A node before a switch.
pub(crate) struct NodeState {
    process: PeerState,
    pub(super) folder: DataFolder,
    /// Whether it keeps the rules of the chain. It may still sabotage overlays.
    pub(super) is_honest: bool,
}

impl NodeState {
    pub(crate) const fn faults(&self) -> &Faults {
        &self.folder.faults
    }

    pub(crate) const fn has_process(&self) -> bool {
        self.process.pid().is_some()
    }

    pub(crate) const fn is_paused(&self) -> bool {
        matches!(self.process, PeerState::Paused { .. })
    }

    pub(super) const fn is_wiped(&self) -> bool {
        self.folder.has_lost_store
    }

    /// Whether it has faults beside cuts, which may keep it from connecting for any time.
    pub(super) fn is_impaired(&self) -> bool {
        faults::are_more_than_cuts(&self.folder.faults)
    }
}

/// Does a task wherever the node's folder is.
pub(super) fn on_store(
    network: &Network,
    index: usize,
    task: &StoreTask,
) -> Result<StoreAnswer, LocalnetError> {
    machines::unpack_returned(network, index)?;
    match machines::holder_of(network, index) {
        Some(machine) => network.machines().ask(machine, &Request::Store(index, task.clone())),
        None => do_store_task(network, index, task),
    }
}

/// Does a task for several nodes at the same time. The answers are in their order.
pub(super) fn on_stores(
    network: &Network,
    indices: &[usize],
    task: &StoreTask,
) -> Vec<Result<StoreAnswer, LocalnetError>> {
    let mut answers = Vec::new();
    _ = ParallelMap::new(indices.len().min(OPEN_STORES_MAX)).run(
        indices.iter(),
        |index, _| Some(on_store(network, *index, task)),
        |answer| {
            answers.extend(answer);
            ControlFlow::Continue(())
        },
    );
    answers
}

/// Does a task in a folder of this machine.
pub(crate) fn do_store_task(
    folder: &Folder,
    index: usize,
    task: &StoreTask,
) -> Result<StoreAnswer, LocalnetError> {
    let data = folder.data_path(index);
    let store = || -> Result<_, LocalnetError> {
        reset::discard_old_store(folder, index)?;
        Ok(StoppedStore::new(&data, folder.chain()?, snapshots::public_key(folder, index)?))
    };
    let answer = match task {
        StoreTask::AddBlocks(batch) => store()?.add_blocks(batch).map(|()| StoreAnswer::Done),
        StoreTask::Create => store()?.create().map(|()| StoreAnswer::Done),
        StoreTask::HasBody(id) => store()?.has_body(id).map(StoreAnswer::HasBody),
        StoreTask::Inspect => Ok(StoreAnswer::Folder(Box::new(inspect_folder(folder, index)))),
        StoreTask::ReadBlocks(ids) => store()?.read_blocks(ids).map(StoreAnswer::Blocks),
        StoreTask::ReadTransactions => {
            let owner = StoreIdentity::new(
                folder.chain()?.genesis(),
                snapshots::public_key(folder, index)?,
            );
            pending::stored_transactions(folder, index, &owner).map(StoreAnswer::Transactions)
        }
        StoreTask::Stakes(id) => store()?.stakes_after(*id).map(StoreAnswer::Stakes),
        StoreTask::Summary => {
            let summary = store()?.summary(folder.nodes()[index].light);
            summary.map(|summary| StoreAnswer::Summary(summary.map(Box::new)))
        }
        StoreTask::TxIds(blocks) => store()?.tx_ids(blocks).map(StoreAnswer::TxIds),
    };
    answer.map_err(|error| LocalnetError::io(&data.join(STORE), std::io::Error::other(error)))
}

/// The state of each node. A folder that is out of reach is reported when its store is read.
pub(crate) fn node_states(network: &Network) -> BTreeMap<usize, NodeState> {
    let indices = network.indices();
    let mut states = BTreeMap::new();
    for (&index, answer) in indices.iter().zip(on_stores(network, &indices, &StoreTask::Inspect)) {
        let folder =
            if let Ok(StoreAnswer::Folder(it)) = answer { *it } else { DataFolder::default() };
        let behaviours = network.nodes()[index].adversary.iter().chain(&folder.faults.behaviour);
        let is_honest = behaviours.into_iter().all(|it| HARMLESS.contains(&it.as_str()));
        states.insert(index, NodeState { process: network.state(index), folder, is_honest });
    }
    states
}

fn inspect_folder(folder: &Folder, index: usize) -> DataFolder {
    let data = folder.data_path(index);
    let key = data.join(IDENTITY_FILE);
    DataFolder {
        // A node whose file is damaged starts without faults.
        faults: faults::read(&folder.faults_path(index)).unwrap_or_default(),
        has_stake_key: data.join(stake_key::file_name(&folder.nodes()[index].miner)).exists(),
        has_lost_store: !data.join(STORE).exists() && key.exists() && !Identity::is_unused(&key),
    }
}

/// Bounds the memory of a switch. Work on a store mostly waits for the disk.
const OPEN_STORES_MAX: usize = 16;
/// The behaviours that leave the chain alone, as configurations and faults name them.
const HARMLESS: [&str; 3] = ["honest", SABOTEUR, "sabotage"];
