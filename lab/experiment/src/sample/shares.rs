//! The counts on which shares of successes rest.

use synod_records::RunRecord;
use synod_scenario::metrics::{AttackMetric, ChainMetric, MetricId, SearchMetric};
use synod_scenario::stats::Counts;

/// The successes and trials of a run, if the metric is a share of successes and the record tells
/// its trials. `share` is the metric's value in the run.
pub(super) fn counts(record: &RunRecord, metric: MetricId, share: f64) -> Option<Counts> {
    use MetricId::{Attack, Chain, Search};
    if !(0.0..=1.0).contains(&share) {
        return None;
    }
    // Simulated runs list their transactions, and real ones count them.
    let listed = record.payments.len() as f64;
    let payments = record.figure(ChainMetric::PaymentsAccepted).unwrap_or(listed);
    let trials = match metric {
        Attack(AttackMetric::AttackSuccess) => record.figure(AttackMetric::AttackTries)?,
        Attack(AttackMetric::RevenueShare) => record.figure(AttackMetric::AttackBlocks)?,
        // Each block of the chain has a height of its own.
        Chain(ChainMetric::ForkRate) => {
            let stale_rate = record.figure(ChainMetric::StaleRate).unwrap_or(0.0);
            record.figure(ChainMetric::BlocksFound)? * (1.0 - stale_rate)
        }
        Chain(ChainMetric::HonestStaleRate) => record.figure(ChainMetric::HonestBlocksFound)?,
        // The share is that of the whole run, which has at least the transactions of the window.
        Chain(ChainMetric::RefusedShare) if share < 1.0 => payments / (1.0 - share),
        Chain(ChainMetric::StaleRate) => record.figure(ChainMetric::BlocksFound)?,
        Chain(ChainMetric::UnconfirmedShare) => payments,
        Search(SearchMetric::Success) => record.figure(SearchMetric::Asked)?,
        _ => return None,
    };
    let trials = trials.round().min(TRIALS_MAX);
    (trials >= 1.0).then(|| Counts::new((share * trials).round() as u64, trials as u64))
}

/// More trials than any run has. A damaged record could name any number.
const TRIALS_MAX: f64 = 1e9;
