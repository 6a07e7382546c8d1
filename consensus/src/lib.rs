//! The consensus protocols of a chain, and the replicas that follow them.
//!
//! A genesis names a consensus engine. Proof of work, proof of stake and pBFT are in this crate,
//! and a program can add others ([`engine`]). One table has them all, and [`Rule`] stands for any
//! of them. It checks headers and weighs branches.
//!
//! [`Replica`] is a full node: a block tree, a mempool, synchronisation with other replicas, and
//! the making of blocks. [`Light`] follows the same chain by its headers alone. Both are state
//! machines without I/O ([`Protocol`](synod_machine::Protocol)). Their host connects to peers,
//! gossips blocks and transactions, and mines.
//!
//! The modules are layers. Each imports only those that are named before it:
//!
//! 1. `validators`, `about`, `behaviour`, `description`, `parameters`, `retarget` and `costs` are
//!    plain values.
//! 2. `rule` says which headers are valid, and `chain` has what all nodes of a chain share.
//! 3. [`pbft`] agrees on any kind of proposal. It lies low because messages and records name its
//!    types.
//! 4. [`message`], `record` and `interface` are what a replica sends, stores and tells its host.
//! 5. `headers`, `store`, [`eras`], `sync`, `pool` and `committee` are the parts of a replica. They
//!    know no engine.
//! 6. `contract` has the trait of engines, and the context in which they run.
//! 7. `plugin` hosts added engines. [`pow`], `pos` and `pbft_engine` are the built-in ones.
//! 8. `table` finds an engine by its name, and makes its rule and its chain.
//! 9. `replica`, [`light`] and [`adversary`] are whole nodes. [`engine`] only exports.
//!
//! The one exception is the alias `interface::Effects`, which names the replica.

#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod about;
pub mod adversary;
mod behaviour;
mod chain;
mod committee;
mod contract;
mod costs;
mod description;
pub mod engine;
pub mod eras;
mod headers;
mod interface;
pub mod light;
pub mod message;
mod parameters;
pub mod pbft;
mod pbft_engine;
mod plugin;
mod pool;
mod pos;
pub mod pow;
mod record;
mod replica;
mod retarget;
mod rule;
mod store;
mod sync;
mod table;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod validators;

pub use chain::{BlockRelay, Chain, Limits, NoLeader, Params, PaymentRoute, RelayMode};
pub use interface::{
    Command, Event, GossipId, GossipItem, GossipVerdict, MiningJob, OnDemandCommand,
    SafetyViolation, Solution, SubmitError, Timer, ValidatorTimer,
};
pub use light::Light;
pub use message::{ChainTip, Message, Reply};
pub use pbft_engine::{AcceptedReply, PbftRule};
pub use pos::{LastSigned, PENDING_EVIDENCE_MAX, PendingEvidence, PosRule, SEARCHED_BRANCHES_MAX};
pub use pow::PowRule;
pub use record::{Record, StoredCoin, StoredHeader, TxStatus};
pub use replica::{Replica, Waiting, WaitingFor, on_demand};
pub use rule::{HeaderError, Rule};
pub use table::ChainError;
