//! The consensus engine of a local network.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_consensus::engine::{self, About, EngineError, EngineType, Makers};
use synod_ledger::VALIDATORS_MIN;

/// The consensus engine. Files store it by name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consensus {
    /// An engine that the program has added.
    Other(&'static EngineType),
    /// Practical Byzantine fault tolerance (BFT): validators vote, and decided blocks are final.
    Pbft,
    /// Proof of stake: each staker has one attempt per second, with a chance proportional to its
    /// stake.
    Pos,
    /// Proof of work with SHA-256 and a limited hash rate per node.
    #[default]
    Pow,
}

impl Consensus {
    /// The engine of this program that has this name.
    pub fn named(name: &str) -> Result<Self, EngineError> {
        let built_in = [Self::Pbft, Self::Pos, Self::Pow]
            .into_iter()
            .find(|engine| engine.about().name == name);
        built_in.map_or_else(|| EngineType::named(name).map(Self::Other), Ok)
    }

    /// The engine's description.
    pub fn about(self) -> &'static About {
        let name = match self {
            Self::Other(engine) => return engine.about(),
            Self::Pbft => "pbft",
            Self::Pos => "pos",
            Self::Pow => "pow",
        };
        engine::find(name).expect("the engine is built in")
    }

    /// Who makes the blocks.
    pub fn makers(self) -> Makers {
        self.about().makers()
    }

    /// Whether the genesis names validators.
    pub fn has_validators(self) -> bool {
        self.makers() == Makers::Validators
    }

    /// The minimum number of validators.
    pub(crate) const fn validators_min(self) -> usize {
        match self {
            Self::Other(_) => 1,
            Self::Pbft => VALIDATORS_MIN,
            Self::Pos | Self::Pow => 0,
        }
    }

    /// Whether the genesis has a block time.
    pub(crate) const fn has_block_time(self) -> bool {
        !matches!(self, Self::Pbft)
    }

    /// Whether hash rates decide who makes the blocks.
    pub fn has_miners(self) -> bool {
        self.makers() == Makers::Miners
    }
}

impl Serialize for Consensus {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.about().name)
    }
}

impl<'de> Deserialize<'de> for Consensus {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::named(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}
