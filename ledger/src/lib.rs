//! The ledger: keys, transactions, blocks, the Merkle tree, the set of unspent outputs, the mempool
//! and the block tree.
//!
//! The functions here are pure: they use neither the clock nor randomness nor the disk. (The only
//! global state is a [count of signatures](SignatureCount) for benchmarks, and whether [keyed
//! hashes](accept_keyed_hashes) stand for them.) The consensus engines decide what else a
//! chain requires of a block, such as its seal, target and time.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod address;
mod amount;
mod block;
mod bundling;
mod certificate;
mod check;
mod coinbase;
mod coins;
#[cfg(test)]
mod conformance;
mod connect_cache;
mod errors;
mod evidence;
mod genesis;
mod hash;
mod header;
mod id_map;
mod ids;
mod keyed_hash;
mod keyfile;
mod keys;
mod mempool;
pub mod merkle;
mod orphans;
mod payment;
mod payment_builder;
mod rules;
mod signature_count;
mod stake;
mod state;
mod target;
#[cfg(test)]
mod testing;
mod tree;

pub use address::{Address, ParseAddressError};
pub use amount::{Amount, ParseAmountError};
pub use block::{BLOCK_BYTES_MAX, Block};
pub use bundling::Bundling;
pub use bundling::{Payload, SealReader};
pub use certificate::{Certificate, VOTES_MAX, commit_digest};
pub use check::{
    CoinView, INPUTS_MAX, OUTPUTS_MAX, check_payment, check_without_coins, payment_bytes_max,
};
pub use coinbase::Coinbase;
pub use connect_cache::ConnectedBlock;
pub use errors::{BlockError, TxError};
pub use evidence::{EVIDENCE_MAX, Evidence, EvidenceError};
pub use genesis::{
    Balance, ERAS_MAX, Engine, EngineFields, Era, EraEntry, EraError, EraStake, FieldValue,
    Genesis, GenesisError, Lottery, OTHER_VALIDATORS_MAX, OtherParams, PbftParams, PosParams,
    PowParams, RETARGET_WINDOW_MAX, Retarget, RulesVersion, STAKE_BLOCK_TIME_MIN_MS,
    STAKE_DEPTH_MAX, UnknownRules, VALIDATORS_MAX, VALIDATORS_MIN, Validator, faulty_max, quorum,
};
pub use hash::digest;
pub use header::{Header, NextBlockLimits, Seal, SharedHeader};
pub use id_map::{IdHasher, IdMap, IdSet};
pub use ids::{BlockId, ChainId, Height, TxId};
pub use keyed_hash::{accept_keyed_hashes, verify_every_signature};
pub use keyfile::{KdfCost, KeyFile, KeyFileError, encrypt_key};
pub use keys::{PublicKey, SecretKey, Signature, SignatureBatch};
pub use mempool::{
    Conflict, Mempool, MempoolCoinView, MempoolLimits, RemovedPayments, ReplacementError,
    Revalidated,
};
pub use orphans::Orphans;
pub use payment::{OutPoint, Output, OutputKind, Payment, TX_BYTES_MAX, Tx, TxInput};
pub use payment_builder::{PaymentBuilder, PaymentError, choose_coins, lock_stake, unlock_stake};
pub use rules::{LedgerParams, Rules, StakeRules};
pub use signature_count::SignatureCount;
pub use stake::{
    STAKE_HISTORY_BLOCKS, SlashedStake, StakeHistory, StoredStakeHistory, StoredStakes, stake_draw,
    stake_threshold,
};
pub use state::{Coin, Signatures, Snapshot, SnapshotUpdate, State, Undo};
pub use target::CompactTarget;
pub use tree::{BlockNode, BlockStatus, BlockTree, InsertedHeader, NodeIndex, TreeError};

/// An unsigned 256-bit integer, for targets and chain weights.
pub type U256 = ruint::Uint<256, 4>;
