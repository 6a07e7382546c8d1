//! A replica's parameters and limits.

use alloc::sync::Arc;

use synod_ledger::{Address, MempoolLimits, SecretKey};

use super::Chain;
use crate::behaviour::Behaviour;

/// How much data a replica keeps in memory.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The mempool's limits.
    pub mempool: MempoolLimits,
    /// Maximum total size of the recent blocks in memory, in bytes; older blocks are read from
    /// disk. The same limit applies to the orphans, which are counted separately.
    pub bodies_bytes_max: usize,
    /// Maximum number of recent blocks in memory.
    pub bodies_max: usize,
    /// Maximum number of orphans, which are blocks whose parent is unknown.
    pub orphans_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            mempool: MempoolLimits::default(),
            // Deeper than any reorganisation of an undisturbed network: an attacker with 30 % of
            // the hash rate replaces 32 blocks with a probability below 0.1 % (Rosenfeld 2014). On
            // an idle testbed 64 blocks take a few megabytes.
            bodies_bytes_max: 16 << 20,
            bodies_max: 64,
            // Bitcoin Core kept 750 orphans before it downloaded headers first. Here orphans arrive
            // only when a partition heals.
            orphans_max: 64,
        }
    }
}

/// A replica's parameters.
#[derive(Clone, Debug)]
pub struct Params {
    /// The chain.
    pub chain: Arc<Chain>,
    /// Limits on memory.
    pub limits: Limits,
    /// The address that mined blocks pay. Without an address, the replica does not mine.
    pub miner: Option<Address>,
    /// The key that signs minted blocks or a validator's votes. Without a key, the replica signs
    /// nothing.
    pub signer: Option<SecretKey>,
    /// How the validator behaves. The replica itself is always honest: a host that allows other
    /// behaviours wraps it in a [`FaultyValidator`](crate::adversary::FaultyValidator).
    pub behaviour: Behaviour,
    /// A random number, different for each peer. Because of it, two peers that mine for the same
    /// address search different headers.
    pub extra: u64,
}
