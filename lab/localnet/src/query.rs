//! Reads the state of a network, of its nodes and of its ledger.
//!
//! No query changes a node or its store. If a node's machine has sent its files back in an archive,
//! the first query that needs them unpacks it.

pub mod balances;
pub mod block_tree;
pub(crate) mod conflicts;
pub mod connectivity;
pub mod election;
pub mod fork;
pub mod history;
pub mod ids;
pub mod liveness;
pub mod machines;
pub mod merged_log;
pub(crate) mod node_state;
pub(crate) mod observations;
pub(crate) mod partition;
pub mod processes;
pub mod quorum;
pub mod reach;
pub mod side;
pub mod spread;
pub mod stakes;
pub mod status;
pub mod transaction_proof;
pub mod transaction_report;
pub mod transactions;
pub mod utxos;
pub mod wait;
pub mod waiting;
pub mod witness;
