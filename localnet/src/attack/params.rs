//! The strategy and the parameters of a double spend.

use std::time::Duration;

use serde::Serialize;

/// The strategy of a double spend.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// The attacker controls all connections of the merchant's peer and sends it a private branch
    /// (Heilman et al. 2015).
    Eclipse,
    /// The attacker mines a block with the conflicting payment before it pays the merchant, and
    /// publishes the block after the delivery (Finney 2011).
    Finney,
    /// The attacker mines a private branch and publishes it when it has more work (Nakamoto 2008,
    /// section 11; Rosenfeld 2014).
    Majority,
    /// The attacker partitions the network and sends one payment to each side. The side with more
    /// work wins.
    Partition,
    /// The attacker sends one payment to the merchant's peer and the conflicting one to all others
    /// at once (Karame et al. 2012).
    Race,
    /// The attacker sends blocks with the payment only to the merchant's peer, before that peer
    /// receives the blocks of the others (vector76, 2011).
    Vector76,
}

impl Strategy {
    /// The strategy's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Eclipse => "eclipse",
            Self::Finney => "finney",
            Self::Majority => "majority",
            Self::Partition => "partition",
            Self::Race => "race",
            Self::Vector76 => "vector76",
        }
    }

    /// Whether an attacker with this share of the hash power or stake takes part in block
    /// production.
    pub(super) const fn mines(self, share: f64) -> bool {
        match self {
            Self::Eclipse | Self::Finney | Self::Majority | Self::Vector76 => true,
            Self::Partition | Self::Race => share > 0.0,
        }
    }
}

/// The parameters of a double spend.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct DoubleSpendParams {
    /// The attacker's share of the total hash power or stake.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The attacker gives up when its branch is this many blocks behind the honest chain.
    pub give_up: u64,
    /// The number of attacks.
    pub tries: u64,
    /// The time limit of one attack. The preparations before it, and the wait until all peers agree
    /// after it, may each take as long again.
    #[serde(skip)]
    pub limit: Duration,
    /// The assumed energy of a hash, in joules.
    pub joules_per_hash: f64,
}
