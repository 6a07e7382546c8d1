//! Latency as a client has it, and the phases that it consists of.
//!
//! A client submits its payment to one peer, and waits until it is final there. If the engine makes
//! no block final, it waits for the block that confirms the payment. A validator that commits by
//! its protocol's own rule does not wait for the certificate that followers need.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_ledger::TxId;
use synod_machine::Time;

use super::{Figures, MetricInfo, histogram};
use crate::{Found, Trial};

/// The figures of clients.
pub const CLIENT_METRICS: [MetricInfo; 7] = [
    (
        "client_latency_mean",
        "s",
        Some(false),
        "mean time from the submission of a payment until the client's own peer has it confirmed",
    ),
    (
        "client_latency_p50",
        "s",
        Some(false),
        "median time from the submission of a payment until the client's own peer has it confirmed",
    ),
    (
        "client_latency_p99",
        "s",
        Some(false),
        "time from the submission within which 99 % of the payments are confirmed at their \
         client's peer",
    ),
    (
        "accept_share",
        "",
        None,
        "the share of the client's mean latency until its peer has accepted the payment",
    ),
    (
        "wait_share",
        "",
        None,
        "the share of the client's mean latency from then until a block is mined or proposed",
    ),
    (
        "agree_share",
        "",
        None,
        "the share of the client's mean latency from then until its peer has that block, by \
         gossip or votes",
    ),
    (
        "confirm_share",
        "",
        None,
        "the share of the client's mean latency from then until the last confirmation, or finality",
    ),
];

/// The figure of engines that certify their blocks after they have decided them.
pub const CERTIFICATE_DELAY: MetricInfo = (
    "certificate_delay",
    "s",
    Some(false),
    "mean time from a validator's commit until it has the block's certificate",
);

/// Sets the figures of the confirmed payments among `payments`. `heights` has the height of each
/// payment on `main`.
pub(super) fn set_figures(
    figures: &mut Figures,
    trial: &Trial,
    payments: &[TxId],
    (main, heights): (&[&Found], &BTreeMap<TxId, usize>),
) {
    let is_proposed = trial.chain().about().is_final();
    let mut certificate_delays = Vec::new();
    let phases_of = |id: &TxId| {
        let payment = trial.acknowledged().get(id)?;
        let height = *heights.get(id)?;
        let block = main.get(height)?;
        let confirmed = match trial.scenario_plan().blocks_above() {
            Some(blocks_above) => main.get(height + blocks_above)?.arrival(payment.by)?,
            None => trial.observed().finality.at_peer(block, payment.by)?,
        };
        let made = if is_proposed { block.stamp.min(block.at) } else { block.at };
        let ends = match trial.engine_log.decided.get(&(block.id, payment.by)) {
            Some(&decided) => {
                certificate_delays.push(confirmed.since(decided));
                [payment.at, made.min(decided), decided, decided]
            }
            None => [payment.at, made, block.arrival(payment.by)?, confirmed],
        };
        // Clocks, and the rounding of a header's time, can put the end of a phase before its
        // beginning.
        let mut begin: Time = *trial.submitted_at.get(id)?;
        Some(ends.map(|end| {
            let end = end.max(begin);
            end.since(std::mem::replace(&mut begin, end))
        }))
    };
    let phases: Vec<[Duration; 4]> = payments.iter().filter_map(phases_of).collect();
    let certificate_delays = histogram(certificate_delays.into_iter());
    figures.set(CERTIFICATE_DELAY.0, certificate_delays.map(|delays| delays.mean() / 1e6));
    let Some(latencies) = histogram(phases.iter().map(|phases| phases.iter().sum())) else {
        return;
    };
    figures.set("client_latency_mean", Some(latencies.mean() / 1e6));
    figures.set("client_latency_p50", Some(latencies.value_at_quantile(0.5) as f64 / 1e6));
    figures.set("client_latency_p99", Some(latencies.value_at_quantile(0.99) as f64 / 1e6));
    let sums = [0, 1, 2, 3]
        .map(|phase| phases.iter().map(|phases| phases[phase].as_secs_f64()).sum::<f64>());
    for (name, sum) in
        ["accept_share", "wait_share", "agree_share", "confirm_share"].into_iter().zip(sums)
    {
        figures.set(name, super::ratio(sum, sums.iter().sum()));
    }
}
