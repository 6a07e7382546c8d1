//! Reads the state of a network and of its ledger, and changes nothing.

pub mod balances;
pub mod block_tree;
pub(crate) mod conflicts;
pub mod fork;
pub mod ids;
pub mod stakes;
pub mod status;
pub mod transaction_proof;
pub mod transaction_report;
pub mod transactions;
pub mod utxos;
pub mod waiting;
