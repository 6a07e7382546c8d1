//! [`Split`]: the two sides of an attack with twins, as data that the live page draws.

use serde::{Deserialize, Serialize};

/// The validators on both sides of a partition, and how far each side has got.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The merchant's side, and the other one.
    pub sides: [Side; 2],
    /// The attacker's validators, which run on both sides.
    pub twins: Vec<usize>,
    /// The votes that make a block final.
    pub quorum: u64,
    /// Whether votes are units of stake, and not validators.
    pub is_weighted: bool,
    /// Whether each side has been given its transaction.
    pub has_transactions: bool,
    /// Whether the partition is over.
    pub is_healed: bool,
    /// The validators that the two certificates prove to have voted twice in one round.
    pub culprits: Vec<usize>,
}

/// One side of a [`Split`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Side {
    /// Its honest validators.
    pub honest: Vec<usize>,
    /// The votes of these and of the twins.
    pub votes: u64,
    /// The height of the final block with its transaction.
    pub final_height: Option<u64>,
    /// Whether the node that is watched on this side has halted.
    pub has_halted: bool,
}
