//! What a year of a chain costs, if an attack must take a given capital.
//!
//! An attacker takes over or bribes the share θ of what secures the chain, so a chain that is to
//! withstand the capital S holds K = S / θ in machines or stake. That makes chains equally dear to
//! attack, and not equally secure: needing capital is not losing it (Budish 2018). Rewards and fees
//! are transfers, and are never added.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::engine::{About, Faults};

/// The capital that an attack must take, and the prices in dollars from which the cost of a year
/// follows.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct Security {
    /// The dollars of machines or stake that an attacker must control to undo a confirmed
    /// transaction.
    pub capital: f64,
    /// The interest that capital earns elsewhere in a year, as a share.
    pub interest: f64,
    /// The price of mining machines that compute 1 TH/s.
    pub miner_price: f64,
    /// The years for which they last.
    pub miner_years: f64,
    /// The price of a kWh of the miners' electricity.
    pub electricity_price: f64,
    /// The price of a server's core for an hour.
    pub core_price: f64,
    /// The price of sending a GB.
    pub traffic_price: f64,
    /// The price of storing a GB for a month.
    pub storage_price: f64,
}

/// What all servers of a network use.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ServerUsage {
    /// The cores, of which each server has at least one.
    pub cores: f64,
    /// The bytes that they send in a second.
    pub sent_per_second: f64,
    /// The bytes by which all their copies of the chain grow in a second.
    pub stored_per_second: f64,
}

impl Default for Security {
    /// The capital is chosen. The prices are about those of 2023: Treasury bills, Bitcoin's
    /// machines and their electricity, and the list prices of AWS.
    fn default() -> Self {
        Self {
            capital: 1e6,
            interest: 0.05,
            miner_price: 20.0,
            miner_years: 3.0,
            electricity_price: 0.05,
            core_price: 0.04,
            traffic_price: 0.09,
            storage_price: 0.08,
        }
    }
}

impl Security {
    /// Checks the values. Returns the first field that is wrong, what was expected, and its value.
    pub fn check(&self) -> Result<(), (&'static str, &'static str, f64)> {
        for (field, value) in [
            ("capital", self.capital),
            ("miner-price", self.miner_price),
            ("miner-years", self.miner_years),
        ] {
            if !(1.0 / VALUE_MAX..=VALUE_MAX).contains(&value) {
                return Err((field, "a number above 0 and at most 1e15", value));
            }
        }
        for (field, value) in [
            ("electricity-price", self.electricity_price),
            ("core-price", self.core_price),
            ("traffic-price", self.traffic_price),
            ("storage-price", self.storage_price),
        ] {
            if !(0.0..=VALUE_MAX).contains(&value) {
                return Err((field, "a number from 0 to 1e15", value));
            }
        }
        if !(0.0..=1.0).contains(&self.interest) {
            return Err(("interest", "a share from 0 to 1, such as 0.05", self.interest));
        }
        Ok(())
    }

    /// The dollars that a chain holds in machines or stake. `stale_rate` matters only where the
    /// heaviest branch wins.
    pub fn held(&self, engine: &About, stale_rate: f64) -> Result<f64, &'static str> {
        let share = match engine.faults {
            Faults::Crashes => return Err(NO_PROTECTION),
            faults if engine.faulty_max(100) < faults.faulty_max(100) => return Err(NO_BOUND),
            Faults::Byzantine => 1.0 / 3.0,
            Faults::Minority => share_that_keeps_up(stale_rate),
        };
        if share > 0.0 { Ok(self.capital / share) } else { Err("all blocks were stale") }
    }

    /// The hashes per second of machines that are worth `held`.
    pub fn hash_rate(&self, held: f64) -> f64 {
        held / self.miner_price * 1e12
    }

    /// The energy that these machines take in a year, in Wh.
    pub fn mining_energy(&self, held: f64, joules_per_hash: f64) -> f64 {
        self.hash_rate(held) * joules_per_hash * HOURS_PER_YEAR
    }

    /// What they cost in a year: interest, wear and electricity.
    pub fn mining_cost(&self, held: f64, joules_per_hash: f64) -> f64 {
        let electricity = self.mining_energy(held, joules_per_hash) / 1e3 * self.electricity_price;
        held * (self.interest + 1.0 / self.miner_years) + electricity
    }

    /// What servers cost in a year. They rent the storage of a year's chain for the whole year.
    pub fn server_cost(&self, usage: ServerUsage) -> f64 {
        let gigabytes = |per_second: f64| per_second * 3_600.0 * HOURS_PER_YEAR / 1e9;
        usage.cores * HOURS_PER_YEAR * self.core_price
            + gigabytes(usage.sent_per_second) * self.traffic_price
            + gigabytes(usage.stored_per_second) * 12.0 * self.storage_price
    }
}

/// Why an engine that tolerates only crashes has no price of security.
pub const NO_PROTECTION: &str = "the engine has no protection against a Byzantine validator";
/// The same for an engine that is safe only with some probability, such as by sampling.
pub const NO_BOUND: &str = "the engine has no fixed share that an attacker needs";

/// The share with which a secret branch grows as fast as an honest chain that loses `stale_rate` of
/// its blocks. It is the share that counts as a half in `theory::share_with_forks`.
fn share_that_keeps_up(stale_rate: f64) -> f64 {
    let s = stale_rate;
    2.0 * (1.0 - s) / (2.0 - s + ((2.0 - s).powi(2) - 4.0 * s * (1.0 - s)).sqrt())
}

const HOURS_PER_YEAR: f64 = 365.0 * 24.0;
/// Far above all real prices, and low enough that no product of them overflows.
const VALUE_MAX: f64 = 1e15;

#[cfg(test)]
mod tests {
    use super::*;

    const JOULES_PER_HASH: f64 = 29.5e-12;

    fn held(faults: Faults, stale_rate: f64) -> Result<f64, &'static str> {
        Security::default().held(&About { faults, ..About::named("any") }, stale_rate)
    }

    fn cents(dollars: f64) -> u64 {
        (100.0 * dollars).round() as u64
    }

    #[test]
    fn the_worked_example_holds_to_the_cent() {
        let prices = Security::default();
        // 16 nodes under one core each send 36,000 B/s, and the chain grows by 4,000 B/s.
        let usage = ServerUsage {
            cores: 16.0,
            sent_per_second: 16.0 * 36_000.0,
            stored_per_second: 16.0 * 4_000.0,
        };
        // 140,160 hours of a core, 18,164.736 GB sent, and 2,018.304 GB stored for twelve months.
        assert_eq!(cents(prices.server_cost(usage)), 560_640 + 163_483 + 193_757);
        assert_eq!(cents(prices.server_cost(usage)), 917_880);

        let interest = |faults| held(faults, 0.0).map(|held| cents(held * prices.interest));
        assert_eq!(interest(Faults::Minority), Ok(10_000_000));
        assert_eq!(interest(Faults::Byzantine), Ok(15_000_000));
        assert_eq!(interest(Faults::Crashes), Err(NO_PROTECTION));

        // Machines for $2,000,000 compute 100 PH/s, and draw 2.95 MW.
        assert_eq!(prices.hash_rate(2e6), 1e17);
        assert_eq!(prices.mining_energy(2e6, JOULES_PER_HASH).round(), 25.842e9);
        // Interest, a third of their price, and 25,842,000 kWh.
        let mining = cents(prices.mining_cost(2e6, JOULES_PER_HASH));
        assert_eq!(mining, 10_000_000 + 66_666_667 + 129_210_000);
        assert_eq!(mining, 205_876_667);
    }

    #[test]
    fn stale_blocks_lower_the_share_that_an_attacker_needs() {
        let share = 1e6 / held(Faults::Minority, 0.5).expect("a lottery has a bound");
        assert!((share - 0.381_966).abs() < 1e-6, "{share}");
        assert!(held(Faults::Minority, 1.0).is_err());
    }

    /// The figures of `docs/concepts/accuracy.md`.
    #[test]
    fn miners_that_spend_bitcoins_revenue_of_2023_compute_506_exahashes() {
        let prices = Security::default();
        let held = 10.42e9 / prices.mining_cost(1.0, JOULES_PER_HASH);
        assert_eq!((prices.hash_rate(held) / 1e18).round(), 506.0);
        assert_eq!((prices.mining_energy(held, JOULES_PER_HASH) / 1e12).round(), 131.0);
        assert_eq!((held / 1e8).round(), 101.0);
    }
}
