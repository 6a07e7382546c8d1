//! A genesis as its file has it: the first era, and an entry for each later one.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Bytes;

use super::{Balance, Engine, EraEntry, Genesis, Lottery, RulesVersion};
use crate::LedgerParams;

/// The fields of a genesis file.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename = "Genesis")]
pub(super) struct GenesisFile {
    #[serde(default = "first_version", skip_serializing_if = "RulesVersion::is_first")]
    rules: RulesVersion,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lottery: Option<Lottery>,
    /// Whether the chain is private in all its eras.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    play: bool,
    /// The pace of the first era, if it differs from `play`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    on_demand: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    instance: Option<Bytes<8>>,
    name: String,
    time_unix_ms: u64,
    engine: Engine,
    ledger: LedgerParams,
    balances: Vec<Balance>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    eras: Vec<EraEntry>,
}

const fn first_version() -> RulesVersion {
    RulesVersion::FIRST
}

impl TryFrom<GenesisFile> for Genesis {
    type Error = String;

    fn try_from(file: GenesisFile) -> Result<Self, String> {
        let GenesisFile { rules, name, time_unix_ms, engine, ledger, balances, .. } = file;
        if rules.is_first() && file.lottery == Some(Lottery::Epoch) {
            return Err("`lottery = \"epoch\"` needs `rules = 2`".into());
        }
        let genesis = Self::new(rules, name, time_unix_ms, engine, ledger, balances)
            .with_lottery(file.lottery.unwrap_or_else(|| rules.lottery()));
        let mut genesis = match (file.play, file.on_demand.unwrap_or(file.play)) {
            (false, false) => genesis,
            (false, true) => return Err("`on_demand = true` needs `play = true`".into()),
            (true, false) => genesis.private(),
            (true, true) => genesis.on_demand(),
        };
        if !file.eras.is_empty() {
            genesis.check().map_err(|error| format!("era 1: {error}"))?;
        }
        for (number, entry) in (2..).zip(file.eras) {
            genesis = genesis.with_era(entry).map_err(|error| format!("era {number}: {error}"))?;
        }
        Ok(genesis.with_instance(file.instance))
    }
}

impl From<Genesis> for GenesisFile {
    fn from(mut genesis: Genesis) -> Self {
        let eras = genesis.eras.iter().map(|era| EraEntry::clone(era)).collect();
        let instance = genesis.instance;
        let first = genesis.first.take().map_or(genesis, Arc::unwrap_or_clone);
        let play = first.is_always_private;
        Self {
            rules: first.version,
            lottery: (first.lottery != first.version.lottery()).then_some(first.lottery),
            play,
            on_demand: (first.is_on_demand != play).then_some(first.is_on_demand),
            instance,
            name: first.name,
            time_unix_ms: first.time_unix_ms,
            engine: first.engine,
            ledger: first.ledger,
            balances: first.balances,
            eras,
        }
    }
}
