//! The energy of a network: mining, processor time and traffic.
//!
//! What mining consumes follows from the reward and the price of electricity, and not from the
//! number of nodes or transactions. The hash rate is therefore an assumption of the model, whatever
//! a simulated or local network hashes. The power of idle computers is left out.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The assumptions from which energy is calculated.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct EnergyModel {
    /// The hashes per second of all miners of a chain with proof of work. It follows from
    /// `[security]`, so state only one of them. Without either, a mined chain has no energy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash_rate: Option<f64>,
    /// The energy of one hash, in joules.
    pub joules_per_hash: f64,
    /// The power of a busy core, in watts.
    pub watts_per_core: f64,
    /// The energy of carrying a byte through the Internet, in joules.
    pub joules_per_byte: f64,
}

/// What a network has used in some time.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// The hashes of its miners.
    pub hashes: f64,
    /// The processor time of all nodes, in seconds.
    pub cpu_seconds: f64,
    /// The bytes that all nodes have sent.
    pub bytes: f64,
}

impl Default for EnergyModel {
    /// [`EnergyModel::assumptions`] names the sources.
    fn default() -> Self {
        Self {
            hash_rate: None,
            joules_per_hash: 29.5e-12,
            watts_per_core: 10.0,
            joules_per_byte: 2.16e-4,
        }
    }
}

impl EnergyModel {
    /// The energy in joules.
    pub fn joules(&self, usage: Usage) -> f64 {
        usage.hashes * self.joules_per_hash
            + usage.cpu_seconds * self.watts_per_core
            + usage.bytes * self.joules_per_byte
    }

    /// Each assumption: its field, its value, that value in words, and its source if it is the
    /// default.
    pub fn assumptions(&self) -> Vec<(&'static str, f64, String, Option<&'static str>)> {
        let default = Self::default();
        let assumption = |field, value: f64, default: f64, words, source| {
            (field, value, words, (value == default).then_some(source))
        };
        let digits = |value: f64| format!("{value:.2e}").parse::<f64>().unwrap_or(value);
        let per_terahash = digits(self.joules_per_hash * 1e12);
        let per_gigabyte = digits(self.joules_per_byte * 1e9 / 3.6e6);
        let mining = self.hash_rate.map(|rate| {
            let exahashes = digits(rate / 1e18);
            let words = format!(
                "miners compute {exahashes} EH/s, whatever the number of nodes and transactions"
            );
            ("hash-rate", rate, words, None)
        });
        let prices = [
            assumption(
                "joules-per-hash",
                self.joules_per_hash,
                default.joules_per_hash,
                format!("hashing takes {per_terahash} J/TH"),
                "Bitmain's Antminer S19 Pro: 110 TH/s at 3,250 W",
            ),
            assumption(
                "watts-per-core",
                self.watts_per_core,
                default.watts_per_core,
                format!("a busy core draws {} W", self.watts_per_core),
                "64 cores at 280 W, and about as much again for memory and cooling",
            ),
            assumption(
                "joules-per-byte",
                self.joules_per_byte,
                default.joules_per_byte,
                format!("traffic takes {per_gigabyte} kWh/GB"),
                "Aslan et al. 2018, for 2015",
            ),
        ];
        mining.into_iter().chain(prices).collect()
    }
}
