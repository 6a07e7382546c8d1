//! The report of a double spend: its events, its costs and the success probability that theory
//! predicts.

use std::collections::BTreeMap;
use std::time::Instant;

use serde::Serialize;
use synod_ledger::{Amount, TxId};
use synod_scenario::attack::theory;
use synod_scenario::private_mining::{self, Wait};
use synod_scenario::stats;

use super::attacked_network::{AttackedNetwork, PRICE};
use super::params::{DoubleSpendParams, Strategy};

/// The significance level of the confidence interval.
const SIGNIFICANCE: f64 = 0.05;

/// The status of a payment at a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentStatus {
    /// In a block of the active chain.
    Confirmed,
    /// Another payment has spent its coin.
    Conflicted,
    /// In the mempool.
    Pending,
    /// The peer does not have it.
    Unknown,
}

impl PaymentStatus {
    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Confirmed => "confirmed",
            Self::Conflicted => "conflicted",
            Self::Pending => "pending",
            Self::Unknown => "unknown",
        }
    }
}

/// The status of the two payments at a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PairStatus {
    /// The peer's name.
    pub peer: String,
    /// The payment to the merchant.
    pub payment: PaymentStatus,
    /// The conflicting payment, back to the attacker.
    pub rival: PaymentStatus,
}

/// A peer's stored evidence of a double spend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DoubleSpendEvidence {
    /// The peer's name.
    pub peer: String,
    /// The payment that the peer received first.
    pub kept: TxId,
    /// The conflicting payment, which the peer saw later and refused.
    pub seen: TxId,
}

/// An event of an attack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineEntry {
    /// Milliseconds since the attack began.
    pub at_ms: u64,
    /// The description.
    pub what: String,
}

/// Records the events of an attack.
pub(super) struct Timeline {
    started_at: Instant,
    pub(super) entries: Vec<TimelineEntry>,
}

impl Timeline {
    pub(super) fn start() -> Self {
        Self { started_at: Instant::now(), entries: Vec::new() }
    }

    pub(super) fn record(&mut self, what: impl Into<String>) {
        let at_ms = u64::try_from(self.started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.entries.push(TimelineEntry { at_ms, what: what.into() });
    }
}

/// The outcome of an attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DoubleSpendOutcome {
    /// The merchant delivered, the attacker gave up, and the payment is confirmed.
    GaveUp,
    /// The merchant delivered, the attacker did not give up, and the payment is still confirmed.
    Kept,
    /// The merchant delivered, and the payment was reverted at every honest full peer.
    Undone,
    /// The merchant did not deliver.
    Undelivered,
}

impl DoubleSpendOutcome {
    /// Its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::GaveUp => "gave up",
            Self::Kept => "kept",
            Self::Undone => "undone",
            Self::Undelivered => "not delivered",
        }
    }
}

/// The attacker's costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct AttackCosts {
    /// The number of hashes that the attacker computed.
    pub hashes: u64,
    /// Their energy in joules, by the assumed energy of a hash.
    pub joules: f64,
    /// The number of private blocks.
    pub blocks: u64,
    /// The stake that the attacker lost.
    pub stake: Amount,
    /// The number of messages that the attacker sent.
    pub messages: u64,
    /// The size of these messages in bytes.
    pub bytes: u64,
}

/// One attack and its result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DoubleSpendRun {
    /// The number of the attack, from 1.
    pub number: u64,
    /// The payment to the merchant.
    pub payment: TxId,
    /// The conflicting payment, back to the attacker.
    pub rival: TxId,
    /// The outcome.
    pub outcome: DoubleSpendOutcome,
    /// The depth of the reorganisation that reverts the payment, in blocks.
    pub reorganisation: u64,
    /// The attacker's costs.
    pub costs: AttackCosts,
    /// The final status of the payments at each peer.
    #[serde(rename = "fates")]
    pub pair_statuses: Vec<PairStatus>,
    /// The evidence that honest peers have stored.
    pub evidence: Vec<DoubleSpendEvidence>,
    /// The events of the attack.
    pub timeline: Vec<TimelineEntry>,
}

/// The results of all attacks of one command.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DoubleSpendReport {
    /// The attack's name.
    pub attack: &'static str,
    /// The strategy.
    pub strategy: Strategy,
    /// The network's directory.
    pub dir: String,
    /// The chain's id.
    pub chain_id: String,
    /// The number of honest full peers.
    pub peers: usize,
    /// The names of the peers that the attacker controls; empty if it uses an additional node.
    #[serde(rename = "turned")]
    pub corrupted_peers: Vec<String>,
    /// The parameters.
    #[serde(flatten)]
    pub params: DoubleSpendParams,
    /// Whether all requested attacks were completed; false if the command was stopped or an attack
    /// exceeded its time limit.
    pub is_complete: bool,
    /// The number of completed attacks.
    pub tried: u64,
    /// The number of attacks that reverted a payment after delivery.
    pub undone: u64,
    /// The lower end of the 95 per cent confidence interval of the success probability (Clopper and
    /// Pearson 1934).
    pub probability_low: f64,
    /// The upper end of this interval.
    pub probability_high: f64,
    /// The success probability by a closed formula, if there is one for this strategy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<f64>,
    /// The merchant's total loss.
    pub lost: Amount,
    /// The completed attacks.
    pub runs: Vec<DoubleSpendRun>,
}

/// The success probability that theory predicts; `None` if there is no closed formula. There is one
/// for [`Strategy::Majority`] and, if all honest full peers mine, for [`Strategy::Vector76`].
fn expected(
    strategy: Strategy,
    params: &DoubleSpendParams,
    target: &AttackedNetwork,
) -> Option<f64> {
    let attacker = (params.share * SHARE_PARTS).round() as u64;
    let race = private_mining::DuelParams {
        honest: SHARE_PARTS as u64 - attacker,
        attacker,
        confirmations: params.confirmations,
        in_hand: 0,
        wait: Wait::Raced,
        behind_max: params.give_up,
    };
    match strategy {
        // The formula needs at least one confirmation.
        Strategy::Majority if params.confirmations > 0 => Some(theory::success(&race)),
        Strategy::Vector76 if target.miner_count() == target.full_peers.len() => {
            Some(vector76_success(params.share, target.full_peers.len(), params.confirmations))
        }
        Strategy::Eclipse
        | Strategy::Finney
        | Strategy::Majority
        | Strategy::Partition
        | Strategy::Race
        | Strategy::Vector76 => None,
    }
}

/// The success probability of [`Strategy::Vector76`] against `peers` honest peers of equal hash
/// rate. The attacker stops mining once it has its blocks, so an honest peer finds the block that
/// decides between the branches.
fn vector76_success(share: f64, peers: usize, confirmations: u64) -> f64 {
    let merchant = (1.0 - share) / peers as f64;
    // The theory lets the attacker mine the deciding block too: it has the factor `1 - merchant`
    // for that block.
    let correction = (1.0 - 1.0 / peers as f64) / (1.0 - merchant);
    theory::vector76(share, merchant, confirmations) * correction
}

/// The total hash power in [`private_mining::DuelParams`], which has integers: shares are rounded
/// to a millionth.
const SHARE_PARTS: f64 = 1e6;

impl DoubleSpendReport {
    /// Summarises completed attacks.
    pub(super) fn of(
        target: &AttackedNetwork,
        corrupted_peers: Vec<String>,
        strategy: Strategy,
        params: DoubleSpendParams,
        runs: Vec<DoubleSpendRun>,
    ) -> Self {
        let undone =
            runs.iter().filter(|run| run.outcome == DoubleSpendOutcome::Undone).count() as u64;
        let tried = runs.len() as u64;
        let interval = stats::probability(undone, tried, SIGNIFICANCE);
        Self {
            attack: "double-spend",
            strategy,
            dir: target.network.dir().display().to_string(),
            chain_id: target.network.manifest().chain_id.clone(),
            peers: target.full_peers.len(),
            corrupted_peers,
            is_complete: tried == params.tries,
            params,
            tried,
            undone,
            probability_low: interval.low,
            probability_high: interval.high,
            expected: expected(strategy, &params, target),
            lost: Amount(undone * PRICE.0),
            runs,
        }
    }

    /// The number of attacks by outcome.
    pub fn outcomes(&self) -> BTreeMap<&'static str, u64> {
        let mut outcomes = BTreeMap::new();
        for run in &self.runs {
            *outcomes.entry(run.outcome.name()).or_default() += 1;
        }
        outcomes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vector76_with_one_confirmation_needs_one_block_of_the_attacker_and_then_two_of_the_others() {
        // The attacker has the share q of the hash power, and there are n honest peers. The
        // probability is q (1 - 1/n)^2: neither of the two blocks is found by the merchant's peer.
        for (share, peers) in [(0.4, 5), (0.6, 5), (0.1, 2)] {
            let others = 1.0 - 1.0 / peers as f64;
            assert!((vector76_success(share, peers, 1) - share * others * others).abs() < 1e-12);
        }
    }
}
