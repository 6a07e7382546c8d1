//! The chain for a load of bundles, or of transactions of a chosen size.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_ledger::Bundling;

use super::{ChainConfig, LoadConfig, Scenario, ScenarioError};
use crate::payer::PEOPLE;

/// A UTXO that the plan provides pays this many fees. Its value halves with each transaction.
const FEES_PER_COIN: u64 = 10_000;
/// A run warns if bundles leave more than this share of a full block unused.
const UNUSED_SHARE_MAX: f64 = 0.05;

impl Scenario {
    /// The chain for a seed, with what the load needs and with its kind of certificates.
    pub(super) fn draw_chain(&self, seed: u64) -> Result<Arc<Chain>, ScenarioError> {
        let chain = self.draw_chain_for_load(seed)?;
        self.chain.certificates.apply(chain)
    }

    fn draw_chain_for_load(&self, seed: u64) -> Result<Arc<Chain>, ScenarioError> {
        let draw =
            |chain: &ChainConfig| chain.chain(self.peers, seed).map_err(|it| it.within("chain"));
        let Some(load) = self.weighed_load() else { return draw(&self.chain) };
        load.load(&self.stop).map_err(|error| error.within("load"))?;
        let chain = draw(&ChainConfig { coins: self.coins(), ..self.chain.clone() })?;
        let Room { transactions, field } = Room::of_block(&chain, load);
        if transactions == 0 {
            let expected = format!("a size that fits into a block; lower it, or raise `{field}`");
            let bytes = load.transaction_len();
            return Err(ScenarioError::field("load.transaction-bytes", expected, bytes));
        }
        if load.bundle_size() > transactions {
            let expected = format!("at most the {transactions} transactions that `{field}` allows");
            return Err(ScenarioError::field("load.bundle", expected, load.bundle_size()));
        }
        Ok(chain.with_bundling(Bundling::new(load.bundle_size(), load.transaction_bytes)))
    }

    /// The number of UTXOs of each wallet in the simulator. With `load.bundle` or
    /// `load.transaction-bytes`, the default rises, so that no transaction has to spend the change
    /// of an unconfirmed one.
    ///
    /// It does not depend on the size of bundles. The genesis decides elections and lotteries, so
    /// runs that differ only in their bundles can be compared seed by seed.
    pub fn coins(&self) -> u32 {
        let ChainConfig { coins, balance, fee_min, .. } = self.chain;
        let is_default = coins == ChainConfig::default().coins;
        let Some(load) = self.weighed_load().filter(|_| is_default) else { return coins };
        // A file of times is not read yet.
        let transactions = match load.times {
            Some(_) => f64::INFINITY,
            None => load.payments_until(self.stop.time) * f64::from(load.bundle_size()),
        };
        let affordable = balance.0.0 / FEES_PER_COIN / fee_min.0.0.max(100);
        let needed = (transactions.round() / f64::from(PEOPLE)).ceil() as u32;
        needed.min(affordable.try_into().unwrap_or(u32::MAX)).min(COINS_MAX).max(coins)
    }

    /// Says so if the bundles are too large to fill a block.
    pub(super) fn bundle_warning(&self, chain: &Chain) -> Option<String> {
        let load = self.weighed_load()?;
        let Room { transactions, field } = Room::of_block(chain, load);
        let unused = transactions % load.bundle_size();
        (f64::from(unused) > UNUSED_SHARE_MAX * f64::from(transactions)).then(|| {
            format!(
                "`{field}` allows {transactions} transactions in a proposal, but bundles of {} \
                 fill it with {}; if blocks get full, lower `load.bundle`",
                load.bundle_size(),
                transactions - unused
            )
        })
    }

    fn weighed_load(&self) -> Option<&LoadConfig> {
        self.load.as_ref().filter(|load| load.bundle.is_some() || load.transaction_bytes.is_some())
    }
}

/// The most UTXOs that the plan provides for a wallet. With automatic bundles, the eight wallets
/// then spend no change that is younger than 32 s.
const COINS_MAX: u32 = 4_000;

/// The number of transactions that fit into a block, and the field that limits it.
struct Room {
    transactions: u32,
    field: &'static str,
}

impl Room {
    fn of_block(chain: &Chain, load: &LoadConfig) -> Self {
        let transactions = chain.rules().payload_bytes_max() as u32 / load.transaction_len();
        match chain.pbft().map(|rule| rule.params().batch_max) {
            Some(batch_max) if batch_max < transactions => {
                Self { transactions: batch_max, field: "chain.engine.batch-max" }
            }
            Some(_) | None => Self { transactions, field: "chain.block-bytes-max" },
        }
    }
}
