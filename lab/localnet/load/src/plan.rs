//! The parameters of a load.

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ledger::Amount;
use synod_scenario::padding;

use crate::{BATCH_MAX, DEPTH_MAX, Schedule};

/// The parameters of a load.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoadPlan {
    /// Transactions per second, of all clients together. `None` means as many as the network
    /// accepts.
    pub rate: Option<f64>,
    /// The maximum number of transactions in one request, from 1 to [`BATCH_MAX`].
    pub batch_max: usize,
    /// The number of transactions that a load without a rate leaves unconfirmed. With `None`, it
    /// depends on the engine.
    #[serde(default)]
    pub backlog_max: Option<usize>,
    /// The number of UTXOs that the payers should have at the start; see [`coins_for`].
    pub coins: usize,
    /// The time during which transactions become due, without the pauses of switches.
    pub duration: Duration,
    /// The first part of `duration`, which the confirmed rate leaves out.
    #[serde(default)]
    pub warm_up: Duration,
    /// The number of clients, which submit transactions in parallel. Fewer clients run if the
    /// payers have too few UTXOs.
    pub clients: usize,
    /// The number of temporary keys that pay, with money that the wallets lend them. With `None`,
    /// the wallets pay each other.
    #[serde(default)]
    pub payers: Option<usize>,
    /// The amount of each transaction; see [`AMOUNT_DEFAULT`].
    pub amount: Amount,
    /// The fee of each transaction.
    pub fee: Amount,
    /// The size to which each transaction is padded, within [`transaction_sizes`].
    pub transaction_bytes: Option<u32>,
    /// The maximum time after `duration` for clients to send late transactions, and then the
    /// maximum time to wait until accepted transactions are confirmed.
    pub settle: Duration,
    /// How long the chain may confirm nothing before the report calls it stalled; `None` means
    /// `settle`. After a switch, the new engine determines this time instead.
    #[serde(default)]
    pub patience: Option<Duration>,
    /// Whether a transaction counts as confirmed only when it is final, if the engine makes blocks
    /// final.
    pub waits_for_finality: bool,
    /// Whether the report has a timeline.
    #[serde(default)]
    pub has_timeline: bool,
}

/// The default amount, which is the smallest possible. A received output is too small to pay the
/// same amount plus a fee, so a larger amount soon splits the wallets' money into outputs that must
/// be combined.
pub const AMOUNT_DEFAULT: Amount = Amount(1);
/// The maximum of [`LoadPlan::payers`].
pub const PAYERS_MAX: u16 = 10_000;
/// The default number of payers of a load without a rate. The signatures of a few wallets are
/// cheaper to check in batches, which would overstate the throughput.
const SATURATION_PAYERS: usize = 1_000;

impl LoadPlan {
    /// A load with the defaults of `synod load`.
    pub fn new(rate: Option<f64>, duration: Duration, fee: Amount) -> Self {
        Self {
            rate,
            batch_max: BATCH_MAX,
            backlog_max: None,
            coins: coins_for(rate),
            duration,
            warm_up: Duration::ZERO,
            clients: 8,
            payers: rate.is_none().then_some(SATURATION_PAYERS),
            amount: AMOUNT_DEFAULT,
            fee,
            transaction_bytes: None,
            settle: Duration::from_secs(30),
            patience: None,
            waits_for_finality: false,
            has_timeline: false,
        }
    }

    /// Whether an output of this amount is not worth spending.
    pub fn is_dust(&self, amount: Amount) -> bool {
        amount <= self.fee.max(AMOUNT_DEFAULT)
    }

    /// When the transactions are due, if there is a rate.
    pub fn schedule(&self) -> Option<Schedule> {
        self.rate.map(|rate| Schedule::new(rate, self.duration))
    }

    /// The minimum value of one transaction's inputs: the amount, the fee and any padding.
    pub fn cost_max(&self) -> Amount {
        let padding = self.transaction_bytes.map_or(Amount::ZERO, padding::cost_max);
        Amount::checked_sum([self.amount, self.fee, padding]).unwrap_or(Amount::MAX)
    }

    /// The number of transactions that these clients send, if there is a rate.
    pub(crate) fn scheduled_for(&self, clients: Range<usize>) -> Option<u64> {
        let count = self.schedule()?.count();
        Some(clients.map(|it| count.saturating_sub(it as u64).div_ceil(self.clients as u64)).sum())
    }
}

/// The sizes in bytes to which a load can pad its transactions.
pub fn transaction_sizes() -> RangeInclusive<u32> {
    padding::sizes(1, 2)
}

/// The number of UTXOs with which a load keeps its rate if blocks take up to ten seconds. Each UTXO
/// funds a chain of [`DEPTH_MAX`] transactions before it needs a block.
pub fn coins_for(rate: Option<f64>) -> usize {
    let coins = rate.map_or(COINS_MAX, |rate| (10.0 * rate) as usize / DEPTH_MAX as usize);
    coins.min(COINS_MAX)
}

/// The maximum number of UTXOs. With more, the unconfirmed transactions could fill a mempool.
const COINS_MAX: usize = 3_500;
