//! Participants that break the rules, for tests and experiments.
//!
//! **Faulty validators.** A [`FaultyValidator`] wraps an honest replica, and changes what it sends
//! according to a [`Behaviour`]. A faulty validator signs with its own key only, as in Castro and
//! Liskov (OSDI 1999, section 2). The behaviours are known faults and attacks, mostly from two
//! papers:
//!
//! - Clement et al., "Making Byzantine Fault Tolerant Systems Tolerate Byzantine Faults" (NSDI
//!   2009): validators that are slow, and validators that send to some peers only.
//! - Bano et al., "Twins: BFT Systems Made Robust" (OPODIS 2021): equivocation. A pair of twins,
//!   which are two honest validators with one key, needs no wrapper.
//!
//! **Proof of work and proof of stake.** [`SelfishMining`] decides which blocks a selfish pool
//! publishes. [`NothingAtStakeMinter`] makes blocks on every branch, and [`GrindingMinter`] grinds
//! the lottery of stakes.

mod faulty_validator;
mod grinding;
mod harness;
mod proof_of_stake;
mod rewriter;
mod selfish_mining;
#[cfg(test)]
mod tests;

pub use self::faulty_validator::FaultyValidator;
pub use self::grinding::GrindingMinter;
pub use self::harness::{ValidatorHarness, ValidatorHarnessParams};
pub use self::proof_of_stake::{NothingAtStakeMinter, forge_evidence};
pub use self::selfish_mining::{SelfishAction, SelfishMining};
pub use crate::behaviour::Behaviour;
use crate::pbft::Proposal;

/// A proposal type with which a faulty primary can equivocate.
pub trait Equivocable: Proposal {
    /// Another proposal with the same parent. It is as valid as this one, if possible.
    fn conflicting(&self) -> Self;
}
