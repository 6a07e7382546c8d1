//! Which metrics are shares, and on which counts they rest.

use synod_scenario::stats::Counts;

use crate::record::RunRecord;

/// Whether the metric with this name is a share, which lies between 0 and 1.
pub(crate) fn is_share(metric: &str) -> bool {
    metric.ends_with("_share")
        || metric.ends_with("_rate")
        || metric.contains("success")
        || metric == "gossip_reach"
        || metric == "revenue_theory"
}

/// The successes and trials of a run, if the metric is a share of successes and the record tells
/// its trials.
pub(super) fn counts(record: &RunRecord, metric: &str) -> Option<Counts> {
    let figure = |name: &str| record.figures.get(name).copied();
    let share = figure(metric).filter(|share| (0.0..=1.0).contains(share))?;
    // Simulated runs list their payments, and real ones count them.
    let payments = || figure("payments_accepted").unwrap_or(record.payments.len() as f64);
    let trials = match metric {
        "attack_success" => figure("attack_tries")?,
        // Each block of the chain has a height of its own.
        "fork_rate" => figure("blocks_found")? * (1.0 - figure("stale_rate").unwrap_or(0.0)),
        // The share is that of the whole run, which has at least the payments of the window.
        "refused_share" if share < 1.0 => payments() / (1.0 - share),
        "revenue_share" => figure("attack_blocks")?,
        "stale_rate" => figure("blocks_found")?,
        "success" => figure("asked")?,
        "unconfirmed_share" => payments(),
        _ => return None,
    };
    let trials = trials.round().min(TRIALS_MAX);
    (trials >= 1.0).then(|| Counts::new((share * trials).round() as u64, trials as u64))
}

/// More trials than any run has. A damaged record could name any number.
const TRIALS_MAX: f64 = 1e9;
