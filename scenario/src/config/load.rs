//! The section `load` of a scenario: when transactions are made, and what they look like.

mod bundle;
mod pace;
#[cfg(test)]
mod tests;

use std::io;

pub use bundle::Bundle;
pub use pace::RateChange;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_ledger::{INPUTS_MAX, OUTPUTS_MAX, TX_BYTES_MAX};
use synod_machine::Time;
use synod_sim::model::Span;

use super::{ScenarioError, StopConfig, check_period};
use crate::terms::{Arrivals, Pace};
use crate::{ClosedLoop, Load, padding};

/// Signed transactions, submitted to random nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct LoadConfig {
    /// Open loop: the mean number of transactions per second (tx/s), above 0. They do not wait for
    /// earlier ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    /// Later values of `rate`, in the order of their times, as in `[{ at = "10 s", rate = 50.0 }]`.
    /// A rate of 0 pauses the load.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<RateChange>,
    /// Open loop, instead of `rate`: the path of a file with the time of each transaction, relative
    /// to the scenario's folder. It has up to 10 million lines with seconds after `from`, or with
    /// Unix timestamps, which count from the earliest. A table such as `time,tps` has rates
    /// instead, each of which holds from its time on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<String>,
    /// Closed loop, instead of `rate`: each client waits until its transaction is confirmed before
    /// it makes the next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsConfig>,
    /// The distribution of the times between transactions, or of clients' think times.
    #[serde(default)]
    pub arrivals: Arrivals,
    /// The exponent, from 0 to 10, of the Zipf distribution from which the sending wallet is drawn.
    /// With 0, all eight wallets send equally often.
    #[serde(default)]
    pub hot: f64,
    /// The maximum number of inputs of a transaction, from 1 to 512. Transactions with many inputs
    /// fill blocks with few messages.
    #[serde(default = "one_input")]
    pub inputs: u32,
    /// The number of outputs of a transaction, including change, from 2 to 2048.
    #[serde(default = "two_outputs")]
    pub outputs: u32,
    /// The size of a transaction in bytes, from 1 to 102,400. By default, a transaction is as long
    /// as its inputs and outputs make it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction_bytes: Option<u32>,
    /// The number of transactions that one simulated bundle stands for, from 1 (the default) to
    /// 10,000, or `"auto"`: the highest rate divided by 1,000, rounded up. Rates, sizes and metrics
    /// still count transactions. Real nodes take no bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<Bundle>,
    /// The share of double spends among the transactions, from 0 to 1. A double spend is two
    /// transactions that spend the same UTXOs, submitted to two nodes.
    #[serde(default)]
    pub conflicts: f64,
    /// The share of the transactions that a double spend with a higher fee follows, from 0 to 1.
    /// It replaces the transaction at the nodes of `replace-by-fee`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub replacements: f64,
    /// The earliest time of a transaction. The default is late enough for all nodes to have
    /// started, which takes one second.
    #[serde(default = "after_start")]
    pub from: Span,
    /// The latest time of a transaction. By default, transactions continue until the run ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Span>,
}

/// Clients in a closed loop. Each client makes a transaction, waits until it is confirmed, thinks,
/// and makes the next. A transaction is confirmed when half of the nodes have the block that gives
/// it the scenario's `confirmations`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct ClientsConfig {
    /// The number of clients, from 1 to 100,000.
    pub count: u32,
    /// The mean think time between transactions.
    #[serde(default)]
    pub think: Span,
    /// The time after which a client makes another transaction if its last one was refused or not
    /// answered. Must be longer than `disk.sync`. The default is TCP's initial timeout (RFC 6298).
    #[serde(default = "a_second")]
    pub retry: Span,
}

impl Default for LoadConfig {
    /// The defaults of a file. A valid load also needs `rate`, `times` or `clients`.
    fn default() -> Self {
        Self {
            rate: None,
            changes: Vec::new(),
            times: None,
            clients: None,
            arrivals: Arrivals::default(),
            hot: 0.0,
            inputs: one_input(),
            outputs: two_outputs(),
            transaction_bytes: None,
            bundle: None,
            conflicts: 0.0,
            replacements: 0.0,
            from: after_start(),
            until: None,
        }
    }
}

impl LoadConfig {
    /// The number of transactions that one simulated bundle stands for.
    pub fn bundle_size(&self) -> u32 {
        self.bundle.map_or(1, |bundle| bundle.size(self.rate_max().unwrap_or_default()))
    }

    /// The expected number of simulated transactions in a run that ends at `end`: the transactions
    /// of the open loop divided by the size of a bundle. It is 0 for `clients` and for `times`.
    pub fn payments_until(&self, end: Span) -> f64 {
        let until = self.until.map_or(end, |until| until.min(end));
        self.transactions_until(until) / f64::from(self.bundle_size())
    }

    /// Adds what may depend on a file: the pace, its mean rate, and the size of a bundle.
    pub(crate) fn complete(
        &self,
        load: &mut Load,
        read: &dyn Fn(&str) -> io::Result<String>,
        warnings: &mut Vec<String>,
    ) -> Result<(), ScenarioError> {
        let pace = self.pace(load, read, warnings)?;
        let bundle = match (&pace, self.bundle) {
            (Pace::Changing(rates), Some(bundle)) => {
                bundle.size(rates.iter().map(|(_, rate)| *rate).fold(0.0, f64::max))
            }
            _ => self.bundle_size(),
        };
        self.check_sizes(bundle).map_err(|error| error.within("load"))?;
        load.pace = pace;
        load.bundle = bundle;
        Ok(())
    }

    fn check_double_spends(&self) -> Result<(), ScenarioError> {
        for (field, share) in [("conflicts", self.conflicts), ("replacements", self.replacements)] {
            if !(0.0..=1.0).contains(&share) {
                return Err(ScenarioError::field(field, "a share from 0 to 1", share));
            }
            if self.clients.is_some() && share > 0.0 {
                let expected = "0 with `clients`, because a client would wait for a transaction \
                                that is never confirmed";
                return Err(ScenarioError::field(field, expected, share));
            }
        }
        if self.conflicts + self.replacements > 1.0 {
            let expected = "a share that adds up to at most 1 with `conflicts`";
            return Err(ScenarioError::field("replacements", expected, self.replacements));
        }
        Ok(())
    }

    pub(super) fn load(&self, stop: &StopConfig) -> Result<Load, ScenarioError> {
        let rate = self.rate.unwrap_or_default();
        let clients = self.clients.map(|clients| clients.clients()).transpose();
        let clients = clients.map_err(|error| error.within("clients"))?;
        self.check_pace()?;
        match (self.rate, clients) {
            (Some(_), None) if !(rate > 0.0 && rate <= RATE_MAX) => {
                let expected =
                    format!("a number of transactions per second above 0 and at most {RATE_MAX}");
                return Err(ScenarioError::field("rate", expected, rate));
            }
            (Some(_), Some(_)) => {
                return Err(ScenarioError::field("rate", RATE_OR_CLIENTS, "both"));
            }
            (None, None) if self.times.is_none() => {
                let expected = "`rate` or `times` (open loop), or `clients` (closed loop)";
                return Err(ScenarioError::field("rate", expected, "none of them"));
            }
            (_, None) | (None, Some(_)) => {}
        }
        if !(1..=INPUTS_MAX).contains(&(self.inputs as usize)) {
            return Err(ScenarioError::field(
                "inputs",
                format!("from 1 to {INPUTS_MAX}"),
                self.inputs,
            ));
        }
        if !(2..=OUTPUTS_MAX).contains(&(self.outputs as usize)) {
            return Err(ScenarioError::field(
                "outputs",
                format!("from 2 to {OUTPUTS_MAX}"),
                self.outputs,
            ));
        }
        self.check_double_spends()?;
        if !(0.0..=HOT_MAX).contains(&self.hot) {
            return Err(ScenarioError::field(
                "hot",
                format!("a number from 0 to {HOT_MAX}"),
                self.hot,
            ));
        }
        self.check_sizes(self.bundle_size())?;
        let until = self.until.unwrap_or(stop.time);
        if until < self.from {
            let expected = format!("a time not before `from`, which is {}", self.from);
            return Err(ScenarioError::field("until", expected, until));
        }
        Ok(Load {
            rate,
            clients,
            arrivals: self.arrivals,
            hot: self.hot,
            inputs: self.inputs as usize,
            outputs: self.outputs as usize,
            conflicts: self.conflicts,
            from: Time(self.from.nanos()),
            until: Time(until.nanos()),
            bundle: self.bundle_size(),
            transaction_bytes: self.transaction_bytes,
            replacements: self.replacements,
            pace: Pace::Steady,
        })
    }

    /// Checks `transaction-bytes` and `bundle`, which has this size.
    fn check_sizes(&self, size: u32) -> Result<(), ScenarioError> {
        if let Some(bytes) = self.transaction_bytes
            && !(1..=TX_BYTES_MAX).contains(&(bytes as usize))
        {
            let expected = format!("from 1 to {TX_BYTES_MAX}");
            return Err(ScenarioError::field("transaction-bytes", expected, bytes));
        }
        let Some(bundle) = self.bundle else { return Ok(()) };
        if !(1..=bundle::SIZE_MAX).contains(&size) {
            let expected = format!("from 1 to {}, or \"auto\"", bundle::SIZE_MAX);
            return Err(ScenarioError::field("bundle", expected, size));
        }
        if self.clients.is_some() && bundle != Bundle::Size(1) {
            let expected = "none with `clients`, because each client waits for one transaction";
            return Err(ScenarioError::field("bundle", expected, bundle));
        }
        let bytes = self.transaction_len();
        let size_max = bundle::BYTES_MAX / bytes.max(1);
        if size > size_max {
            let expected = format!(
                "at most {size_max} with transactions of {bytes} bytes, because a bundle has at \
                 most 16 MB"
            );
            return Err(ScenarioError::field("bundle", expected, size));
        }
        Ok(())
    }

    /// The chosen size of a transaction, or else an upper bound for its inputs and outputs.
    pub(super) fn transaction_len(&self) -> u32 {
        let unpadded = || *padding::sizes(self.inputs as usize, self.outputs as usize).start();
        self.transaction_bytes.unwrap_or_else(unpadded)
    }
}

impl ClientsConfig {
    fn clients(&self) -> Result<ClosedLoop, ScenarioError> {
        if !(1..=CLIENTS_MAX).contains(&self.count) {
            return Err(ScenarioError::field(
                "count",
                format!("from 1 to {CLIENTS_MAX}"),
                self.count,
            ));
        }
        check_period("retry", self.retry)?;
        Ok(ClosedLoop {
            count: self.count,
            think: self.think.duration(),
            retry: self.retry.duration(),
        })
    }
}

/// The highest valid [`LoadConfig::hot`], with which one wallet makes 999 of 1,000 transactions.
const HOT_MAX: f64 = 10.0;

/// The highest valid [`LoadConfig::rate`]: one transaction per microsecond.
const RATE_MAX: f64 = 1e6;

/// The highest valid [`ClientsConfig::count`].
const CLIENTS_MAX: u32 = 100_000;

const RATE_OR_CLIENTS: &str = "either `rate` (open loop) or `clients` (closed loop)";

const fn a_second() -> Span {
    Span::from_millis(1_000)
}

fn is_zero(share: &f64) -> bool {
    *share == 0.0
}

const fn one_input() -> u32 {
    1
}

const fn two_outputs() -> u32 {
    2
}

const fn after_start() -> Span {
    Span::from_millis(2_000)
}
