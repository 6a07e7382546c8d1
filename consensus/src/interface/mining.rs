//! What a replica exchanges with the host's miner.

use synod_ledger::CompactTarget;

/// A block candidate for which the host searches for a solution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MiningJob {
    /// The job's id, repeated in [`Command::Mined`](crate::Command::Mined).
    pub id: u64,
    /// The largest block id that counts as a solution.
    pub target: CompactTarget,
    /// The 80 bytes to hash; the last 8 are the nonce, little endian. `None` where the proof of
    /// work is simulated.
    pub preimage: Option<[u8; 80]>,
}

/// A solution of a mining job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Solution {
    /// A simulated proof of work. Only the genesis of a simulation allows it.
    Declared {
        /// A random number that makes the ids of otherwise equal blocks different.
        draw: u64,
    },
    /// A nonce with which the block's id does not exceed the target.
    Nonce(u64),
}
