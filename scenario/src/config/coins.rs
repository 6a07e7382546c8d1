//! The number of UTXOs with which the simulated wallets begin.
//!
//! A wallet spends its oldest UTXO first. It needs enough of them that this one is no change which
//! other nodes do not know yet. The genesis decides elections and lotteries, so the number rises
//! only for a load that needs it.

use std::io;

use synod_machine::Time;
use synod_sim::model::Distribution;

use super::{ChainConfig, Scenario};
use crate::keys::PEOPLE;
use crate::{Load, ScenarioError};

/// The UTXOs of each wallet under a load.
struct Supply {
    /// How many it gets.
    coins: u32,
    /// How many it needs at least. This is 0 if the user has chosen the number.
    least: f64,
}

impl Scenario {
    /// The number of UTXOs of each wallet in the simulator. The default rises to what the load
    /// needs. That of a file is known only to the [plan](Self::draw), which may have more.
    pub fn coins(&self) -> u32 {
        let for_load = self.load.as_ref().and_then(|config| {
            let mut load = config.load(&self.stop).ok()?;
            let no_file = |_: &str| Err(io::ErrorKind::NotFound.into());
            config.complete(&mut load, &no_file, &mut Vec::new()).ok()?;
            Some(self.supply_for(&load).coins)
        });
        for_load.unwrap_or_else(|| self.usual_coins())
    }

    /// The number of UTXOs of each wallet for a load whose pace is known. Refuses a load that needs
    /// more than the default can rise to, because the run would measure that shortage.
    pub(crate) fn coins_for(&self, load: &Load) -> Result<u32, ScenarioError> {
        let Supply { coins, least } = self.supply_for(load);
        if f64::from(coins) >= least {
            return Ok(coins);
        }
        let expected = format!(
            "about {least:.0} UTXOs in each wallet for this load; set it, with enough \
             `chain.balance`, or use `load.bundle`"
        );
        Err(ScenarioError::field("chain.coins", expected, coins))
    }

    fn supply_for(&self, load: &Load) -> Supply {
        let usual = self.usual_coins();
        if self.chain.coins != ChainConfig::default().coins {
            return Supply { coins: usual, least: 0.0 };
        }
        let end = self.expected_end();
        let bundle = f64::from(load.bundle);
        // The outputs of a double spend are never spent.
        let loss = load.inputs as f64 - load.outputs as f64 * (1.0 - load.conflicts);
        let used_up = loss.max(0.0) * load.pace.count(load, end) / bundle;
        let needed = |waits: f64| {
            let under_way = match load.clients {
                Some(clients) => f64::from(clients.count) * waits.min(2.0),
                None => load.pace.peak(load, end, waits * self.change_wait_secs()) / bundle,
            };
            (under_way * load.inputs as f64 + used_up) / f64::from(PEOPLE)
        };
        let least = needed(1.0);
        if least <= f64::from(usual) {
            return Supply { coins: usual, least };
        }
        let ample = (needed(WAITS) * MARGIN).ceil() as u32;
        let coins = ample.min(self.affordable_coins()).min(COINS_MAX).max(usual);
        Supply { coins, least }
    }

    /// With `load.bundle` or `load.transaction-bytes`, the default is a UTXO for each transaction.
    /// That does not depend on the size of bundles, so runs that differ only in it can be compared
    /// seed by seed.
    fn usual_coins(&self) -> u32 {
        let coins = self.chain.coins;
        let is_default = coins == ChainConfig::default().coins;
        let Some(load) = self.weighed_load().filter(|_| is_default) else { return coins };
        let transactions = match load.times {
            Some(_) => f64::INFINITY,
            None => load.payments_until(self.stop.time) * f64::from(load.bundle_size()),
        };
        let needed = (transactions.round() / f64::from(PEOPLE)).ceil() as u32;
        needed.min(self.affordable_coins()).min(USUAL_COINS_MAX).max(coins)
    }

    fn affordable_coins(&self) -> u32 {
        let ChainConfig { balance, fee_min, .. } = self.chain;
        (balance.0.0 / FEES_PER_COIN / fee_min.0.0.max(100)).try_into().unwrap_or(u32::MAX)
    }

    /// A generous time after which all nodes know the change of a transaction.
    fn change_wait_secs(&self) -> f64 {
        let delay = self.links.delay.as_ref().map_or(REGIONS_DELAY_SECS, Distribution::mean_secs);
        (WAIT_STEPS * (delay + self.disk.sync.secs())).max(1.0)
    }

    /// `stop.time` is often far away if `stop.blocks` ends a run.
    fn expected_end(&self) -> Time {
        let block_time = self.chain.block_time.nanos();
        let by_blocks = self.stop.blocks.map_or(u64::MAX, |it| it.saturating_mul(block_time));
        Time(self.stop.time.nanos().min(by_blocks))
    }
}

/// A UTXO that the plan provides pays this many fees. Its value halves with each transaction.
const FEES_PER_COIN: u64 = 10_000;
/// With automatic bundles, the eight wallets then spend no change that is younger than 32 s.
const USUAL_COINS_MAX: u32 = 4_000;
/// The most UTXOs that the plan provides for a wallet: what the default balance affords.
const COINS_MAX: u32 = 100_000;
/// Ordering engines spread change only by committing it, which takes fewer message delays.
const WAIT_STEPS: f64 = 20.0;
/// The delay between continents.
const REGIONS_DELAY_SECS: f64 = 0.1;
/// A heavy load makes queues, so its UTXOs last for this many usual waits.
const WAITS: f64 = 10.0;
/// Arrivals and senders are random, so some wallets pay more often than expected.
const MARGIN: f64 = 1.25;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_load_that_needs_more_utxos_than_the_default_rises_to_is_refused() {
        let draw = |rate: u32| {
            let text = format!(
                "name = 'test'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
                 load = {{ rate = {rate}.0, inputs = 3, outputs = 2 }}\nstop.time = '1000 s'"
            );
            Scenario::parse(&text).and_then(|it| it.draw_in(1, std::path::Path::new("."))).map(drop)
        };
        assert!(draw(1).is_ok());
        let error = draw(1_000).expect_err("it would use up a million UTXOs").to_string();
        assert!(error.contains("chain.coins"), "{error}");
    }
}
