//! Attacks on a running local network, carried out by real processes.
//!
//! An [`AttackedNetwork`] is a network with a merchant and an attacker's wallet. The attacker runs
//! a node of its own, or controls some of the network's nodes. Attacks act only on networks that
//! this crate created and whose nodes all listen on loopback or on the network's own machines.

mod attacked_network;
mod attacker;
mod attacker_node;
mod balance;
mod censor;
mod double_spend;
mod equivocation;
mod far_side;
mod flood;
mod header_requests;
mod host;
mod journal;
mod network_copy;
mod report;
mod rewards;

pub use self::attacked_network::{AttackedNetwork, Roles};
pub use self::attacker_node::running_attacker;
pub use self::balance::AttackBalance;
pub use self::censor::{CensorOptions, CensorReport, CensoredOverlay, SYBILS_MAX, censor};
pub use self::double_spend::{DoubleSpendOptions, double_spend};
pub use self::equivocation::{EquivocationReport, equivocate};
pub use self::flood::{FloodAnswers, FloodKind, FloodParams, FloodReport, flood};
pub use self::host::AttackProgress;
pub use self::journal::AttackStep;
pub use self::report::{
    AttackCosts, DoubleSpendEvidence, DoubleSpendReport, DoubleSpendRun, PairStatus,
};
pub use self::rewards::{
    PoolFigures, RewardsOptions, RewardsReport, StakerFigures, attack_rewards,
};
