//! Engines that a program adds. Their messages and records travel encoded, so that the rest of the
//! code is not generic over them.
//!
//! [`host`] stands between a replica and such an engine, and does what every engine would otherwise
//! do for itself.

pub(crate) mod adversary;
mod builder;
mod config;
mod context;
mod given;
mod host;
#[cfg(test)]
mod tests;
mod variant;
mod verified;

use core::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{Header, Seal};
use synod_machine::wire;

pub use self::builder::{Executed, Selection, Stamp};
pub use self::config::Config;
pub(crate) use self::config::{EARLY_MAX, early_max_ms};
pub(crate) use self::given::{Given, Schema};
pub(crate) use self::host::Host;
pub(crate) use self::variant::Only;
pub use self::variant::Variant;
pub use self::verified::Verified;
use crate::contract::Engine;
use crate::parameters::Parameters;

/// An engine that a program can add. Every engine whose types fit is one.
pub trait Addable:
    Engine<
        Rule = Config<Self::Params>,
        Message: Serialize + DeserializeOwned + Clone + Debug + Send + Sync,
        Timer: Copy + Ord + Debug + Send + Sync,
        Record: Serialize + DeserializeOwned,
    >
{
    /// Its parameters.
    type Params: Parameters;
}

impl<E, P: Parameters> Addable for E
where
    E: Engine<Rule = Config<P>>,
    E::Message: Serialize + DeserializeOwned + Clone + Debug + Send + Sync,
    E::Timer: Copy + Ord + Debug + Send + Sync,
    E::Record: Serialize + DeserializeOwned,
{
    type Params = P;
}

/// What a plugin engine has put into a header
/// ([`Context::propose`](crate::engine::Context::propose)). `None` for the genesis, for the first
/// block of an era, and for another type.
pub fn seal_of<S: Serialize + DeserializeOwned>(header: &Header) -> Option<S> {
    let Seal::Other { data, .. } = &header.seal else { return None };
    wire::decode_value(data).ok()
}
