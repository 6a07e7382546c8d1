//! The consensus engine of a local network, and what it requires of the genesis.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_consensus::engine::{self, About, EngineError, EngineType, Makers};
use synod_ledger::{STAKE_BLOCK_TIME_MIN_MS, VALIDATORS_MAX, VALIDATORS_MIN};
use synod_node::api::types::ChainInfo;

use super::Settings;
use crate::error::LocalnetError;

/// The consensus engine. Files have its name.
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

    /// The engine of a node's chain, if this program has it.
    pub(crate) fn of(chain: &ChainInfo) -> Option<Self> {
        Self::named(&chain.engine).ok()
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
}

impl Settings {
    /// Checks that the engine can run a network with these settings.
    pub(super) fn check_engine(&self) -> Result<(), LocalnetError> {
        let setting = |name, expected| Err(LocalnetError::Setting { name, expected });
        let validators = self.validator_count();
        let has_room = validators <= self.full_count().min(VALIDATORS_MAX);
        match self.consensus {
            Consensus::Other(_) if !has_room => setting(
                "validators",
                "there can be at most 128 validators, and each must be a full node; change \
                 `--validators` or `--nodes`",
            ),
            Consensus::Other(engine) if self.play.is_some() && !engine.about().is_final() => {
                setting(
                    "consensus",
                    "this engine's validators make blocks by the clock, so it cannot make them on \
                     demand (`--mine`, `--seed` or `--api-port`); use pow, pos, or an engine whose \
                     blocks are final at once",
                )
            }
            Consensus::Other(engine) => engine
                .check(&self.params, validators)
                .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() }),
            Consensus::Pbft if !has_room || validators < VALIDATORS_MIN => setting(
                "validators",
                "pbft needs from 4 to 128 validators, and each must be a full node; change \
                 `--validators` or `--nodes`",
            ),
            Consensus::Pos if self.light > 0 => setting(
                "light",
                "light clients do not work with proof of stake, because they cannot verify a \
                 header without the stakes; use another engine",
            ),
            Consensus::Pos if self.block_time.as_millis() < u128::from(STAKE_BLOCK_TIME_MIN_MS) => {
                setting(
                    "block_time",
                    "proof of stake needs 2s or more, because stakers have one attempt per second",
                )
            }
            Consensus::Pbft | Consensus::Pos | Consensus::Pow => self.chain().map(drop),
        }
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
