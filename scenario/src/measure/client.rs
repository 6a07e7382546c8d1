//! Latency as a client has it, and the phases that it consists of.
//!
//! A client submits its payment to one peer, and waits until it is final there. If the engine makes
//! no block final, it waits for the block that confirms the payment. A validator that commits by
//! its protocol's own rule does not wait for the certificate that followers need.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_ledger::TxId;
use synod_machine::Time;

use super::{Figures, MeasureParams, MetricInfo, histogram};
use crate::{Acknowledged, Found, Trial};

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

/// The phases of the window's confirmed payments.
pub(super) struct Phases {
    /// The times until a payment is accepted, in a block, at the client's peer, and confirmed.
    of_payments: BTreeMap<TxId, [Duration; 4]>,
    certificate_delays: Vec<Duration>,
}

impl Phases {
    /// `heights` has the height of each payment on `main`.
    pub(super) fn of(
        trial: &Trial,
        params: &MeasureParams,
        main: &[&Found],
        heights: &BTreeMap<TxId, usize>,
    ) -> Self {
        let is_proposed = trial.chain().about().is_final();
        let mut certificate_delays = Vec::new();
        let phases_of = |(id, payment): (&TxId, &Acknowledged)| {
            let height = *heights.get(id)?;
            let block = main.get(height)?;
            let confirmed = match trial.plan.blocks_above() {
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
            let phases = ends.map(|end| {
                let phase = end.max(begin).since(begin);
                begin = end.max(begin);
                phase
            });
            Some((*id, phases))
        };
        let in_window = trial.acknowledged().iter().filter(|(_, it)| params.contains(it.at));
        let of_payments = in_window.filter_map(phases_of).collect();
        Self { of_payments, certificate_delays }
    }

    /// The sum of a payment's phases.
    pub(super) fn latency(&self, id: &TxId) -> Option<Duration> {
        self.of_payments.get(id).map(|phases| phases.iter().sum())
    }

    pub(super) fn set_figures(&self, figures: &mut Figures) {
        let certificate_delays = histogram(self.certificate_delays.iter().copied());
        figures.set(CERTIFICATE_DELAY.0, certificate_delays.map(|delays| delays.mean() / 1e6));
        let sums = [0, 1, 2, 3].map(|phase| {
            self.of_payments.values().map(|phases| phases[phase].as_secs_f64()).sum::<f64>()
        });
        let names = ["accept_share", "wait_share", "agree_share", "confirm_share"];
        for (name, sum) in names.into_iter().zip(sums) {
            figures.set(name, super::ratio(sum, sums.iter().sum()));
        }
    }
}
