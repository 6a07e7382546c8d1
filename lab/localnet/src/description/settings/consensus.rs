//! The consensus engine of a local network.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_consensus::engine::{About, EngineError, EngineType, Makers};

/// The consensus engine. Files store it by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consensus(&'static EngineType);

impl Consensus {
    /// The engine of this program that has this name.
    pub fn named(name: &str) -> Result<Self, EngineError> {
        EngineType::named(name).map(Self)
    }

    /// The same for a name in the program's own code.
    ///
    /// # Panics
    ///
    /// If the program has no such engine.
    pub fn of(name: &'static str) -> Self {
        Self::named(name).expect("the program has the engine")
    }

    /// Its entry in the table of engines.
    pub const fn engine(self) -> &'static EngineType {
        self.0
    }

    /// The engine's description.
    pub const fn about(self) -> &'static About {
        self.0.about()
    }

    /// Who makes the blocks.
    pub const fn makers(self) -> Makers {
        self.0.makers()
    }

    /// Whether the genesis names validators.
    pub fn has_validators(self) -> bool {
        self.makers() == Makers::Validators
    }

    /// The minimum number of validators.
    pub(crate) fn validators_min(self) -> usize {
        *self.0.validator_counts().start()
    }

    /// Whether the genesis has a block time.
    pub(crate) fn has_block_time(self) -> bool {
        self.0.has_block_time()
    }

    /// Whether hash rates decide who makes the blocks.
    pub fn has_miners(self) -> bool {
        self.makers() == Makers::Miners
    }
}

impl Default for Consensus {
    fn default() -> Self {
        Self(EngineType::by_default())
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
