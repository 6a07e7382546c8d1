//! The tasks that a switch runs in a node's data folder, either locally or through a supervisor.

use serde::{Deserialize, Serialize};
use synod_consensus::Record as ReplicaRecord;
use synod_consensus::eras::StoreSummary;
use synod_ledger::{Address, Amount, BlockId, TxId};
use synod_machine::wire;
use synod_node::api::types::Faults;
use synod_node::config::stake_key;
use synod_node::net::Identity;
use synod_node::store::{
    BlockBatch, StoppedStore, Store, StoreError, StoreIdentity, wait_unlocked,
};
use synod_peer::Record;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::names::{IDENTITY_FILE, STORE};
use crate::folder::{Folder, discard, fault_files, stores};

/// An operation on a node's data folder, in the era that is ending. The node must be stopped,
/// except for `Inspect`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum StoreTask {
    /// Store these blocks.
    AddBlocks(BlockBatch),
    /// Create the store if it is missing, as the node would. Any marker of disk loss then belongs
    /// to the old era, so the node votes in the new era, but stays silent if the switch is
    /// interrupted.
    Create,
    /// Check whether this block is stored and not pruned.
    HasBody(BlockId),
    /// Look at the files beside the store.
    Inspect,
    /// Read as many of these blocks as fit in one batch.
    ReadBlocks(Vec<BlockId>),
    /// Read the acknowledged transactions. This is done after the commit.
    ReadTransactions,
    /// Find the stakes after this block.
    Stakes(BlockId),
    /// Summarise the headers.
    Summary,
    /// List the transactions in these blocks. Blocks that are not stored are skipped.
    TxIds(Vec<BlockId>),
}

/// The result of a [`StoreTask`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum StoreAnswer {
    Blocks(BlockBatch),
    Done,
    Folder(Box<DataFolder>),
    HasBody(bool),
    /// `None` if the blocks needed to compute the stakes were pruned.
    Stakes(Option<Vec<(Address, Amount)>>),
    /// `None` if there is no store.
    Summary(Option<Box<StoreSummary>>),
    Transactions(Vec<String>),
    TxIds(Vec<(BlockId, Vec<TxId>)>),
}

/// A node's state according to the files beside its store.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DataFolder {
    pub(crate) faults: Faults,
    /// Whether the node has the key of the wallet for which it mines.
    pub(crate) has_stake_key: bool,
    /// Whether the node has run before, but its store is missing.
    pub(crate) has_lost_store: bool,
}

/// Runs a task in a node's data folder on this machine.
pub(crate) fn do_store_task(
    folder: &Folder,
    index: NodeId,
    task: &StoreTask,
) -> Result<StoreAnswer, LocalnetError> {
    let data = folder.data_path(index);
    let store = || -> Result<_, LocalnetError> {
        discard::discard_old_store(folder, index)?;
        Ok(StoppedStore::new(&data, folder.chain()?, stores::public_key(folder, index)?))
    };
    let answer = match task {
        StoreTask::AddBlocks(batch) => store()?.add_blocks(batch).map(|()| StoreAnswer::Done),
        StoreTask::Create => store()?.create().map(|()| StoreAnswer::Done),
        StoreTask::HasBody(id) => store()?.has_body(id).map(StoreAnswer::HasBody),
        StoreTask::Inspect => Ok(StoreAnswer::Folder(Box::new(inspect_folder(folder, index)))),
        StoreTask::ReadBlocks(ids) => store()?.read_blocks(ids).map(StoreAnswer::Blocks),
        StoreTask::ReadTransactions => {
            let owner =
                StoreIdentity::new(folder.chain()?.genesis(), stores::public_key(folder, index)?);
            stored_transactions(folder, index, &owner).map(StoreAnswer::Transactions)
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

fn inspect_folder(folder: &Folder, index: NodeId) -> DataFolder {
    let data = folder.data_path(index);
    let key = data.join(IDENTITY_FILE);
    DataFolder {
        // A node whose file is damaged starts without faults.
        faults: fault_files::read(&folder.faults_path(index)).unwrap_or_default(),
        has_stake_key: data.join(stake_key::file_name(&folder.nodes()[index].miner)).exists(),
        has_lost_store: !data.join(STORE).exists() && key.exists() && !Identity::is_unused(&key),
    }
}

/// The transactions that a stopped node of this machine has acknowledged, in hexadecimal.
pub(super) fn stored_transactions(
    folder: &Folder,
    index: NodeId,
    owner: &StoreIdentity,
) -> Result<Vec<String>, StoreError> {
    let path = folder.data_path(index).join(STORE);
    let records = wait_unlocked(|| Store::preview(&path, owner))?.hot_of_peer()?;
    let texts = records.iter().filter_map(|(_, record)| match record {
        Record::Replica(ReplicaRecord::Payment(tx)) => Some(const_hex::encode(wire::encode(tx))),
        _ => None,
    });
    Ok(texts.collect())
}
