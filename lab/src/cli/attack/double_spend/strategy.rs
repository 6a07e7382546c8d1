//! The strategies of double-spend attacks, and how each is run on a real network and in the
//! simulator.

use synod_localnet::attack::Strategy;
use synod_scenario::attack::strategy;

/// The strategy of a double-spend attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(in crate::cli::attack) enum StrategyArg {
    /// Control all connections of the merchant's peer and show it a separate branch (Heilman et
    /// al. 2015)
    Eclipse,
    /// Mine a block with the conflicting payment before paying the merchant (Hal Finney, 2011); not
    /// with --sim
    Finney,
    /// Mine a secret branch and release it when it has more work than the public one (Nakamoto
    /// 2008, section 11; Rosenfeld 2014)
    Majority,
    /// Split the network and send one of the two payments to each side; the side with more work
    /// wins
    Partition,
    /// Send the payment to the merchant's peer and, at the same time, the conflicting one to all
    /// others (Karame et al. 2012)
    Race,
    /// When the others find a block, send a secret block with the payment to the merchant alone
    /// (vector76, 2011)
    Vector76,
}

/// How a strategy is simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Simulated {
    /// As a race between two replicas.
    Majority,
    /// Not at all.
    Unsupported,
    /// As a partitioned network, which measures the depth of the reorganisation when it heals.
    Partition,
    /// As replicas that are connected to a merchant.
    Strategy(strategy::Strategy),
}

impl StrategyArg {
    /// The name on the command line.
    pub(in crate::cli::attack) const fn name(self) -> &'static str {
        match self {
            Self::Eclipse => "eclipse",
            Self::Finney => "finney",
            Self::Majority => "majority",
            Self::Partition => "partition",
            Self::Race => "race",
            Self::Vector76 => "vector76",
        }
    }

    /// The strategy for a real network.
    pub(super) const fn real(self) -> Strategy {
        match self {
            Self::Eclipse => Strategy::Eclipse,
            Self::Finney => Strategy::Finney,
            Self::Majority => Strategy::Majority,
            Self::Partition => Strategy::Partition,
            Self::Race => Strategy::Race,
            Self::Vector76 => Strategy::Vector76,
        }
    }

    /// How the strategy is simulated.
    pub(super) const fn simulated(self) -> Simulated {
        match self {
            Self::Eclipse => Simulated::Strategy(strategy::Strategy::Eclipse),
            Self::Finney => Simulated::Unsupported,
            Self::Majority => Simulated::Majority,
            Self::Partition => Simulated::Partition,
            Self::Race => Simulated::Strategy(strategy::Strategy::Race),
            Self::Vector76 => Simulated::Strategy(strategy::Strategy::Vector76),
        }
    }
}
