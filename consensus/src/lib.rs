//! The consensus protocols of a chain, and the replicas that follow them.
//!
//! A genesis names one of three consensus engines: proof of work ([`PowRule`]), proof of stake
//! ([`PosRule`]), or a fixed set of validators that vote ([`PbftRule`]). A program can add its own
//! ([`engine`]). [`Rule`] stands for any of them. It checks headers and weighs branches.
//!
//! [`Replica`] is a full node: a block tree, a mempool, synchronisation with other replicas, and
//! the making of blocks. [`Light`] follows the same chain by its headers alone. Both are state
//! machines without I/O ([`Protocol`](synod_machine::Protocol)). Their host connects to peers,
//! gossips blocks and transactions, and mines.
//!
//! [`pbft`] is the protocol by which validators agree on blocks, and [`adversary`] has participants
//! that break the rules.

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
