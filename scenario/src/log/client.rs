//! Latency as a client has it, and the phases that it consists of.
//!
//! A client submits its transaction to one peer, and waits until it is final there. If the engine
//! makes no block final, it waits for the block that confirms the transaction. A validator that
//! commits by its protocol's own rule does not wait for the certificate that followers need.

use std::time::Duration;

use synod_machine::Time;

use super::latency::LatencyHistogram;
use super::{RunLog, ratio};

/// The phases of a client's latency, in their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LatencyPhases {
    /// Until the client's node has accepted the transaction.
    pub accept: Duration,
    /// Until a block with it is mined or proposed.
    pub wait: Duration,
    /// Until the client's node has that block, or has decided it.
    pub agree: Duration,
    /// Until it is confirmed there.
    pub confirm: Duration,
    /// If the node has decided the block by an ordering protocol: the time from then until it had
    /// the block's certificate. It is no part of the latency.
    pub endorsement: Option<Duration>,
}

impl LatencyPhases {
    /// The client's latency.
    pub fn total(&self) -> Duration {
        self.accept + self.wait + self.agree + self.confirm
    }
}

/// What either backend has seen of a transaction that the client's node has confirmed.
#[derive(Clone, Copy, Debug)]
pub struct ClientTimes {
    /// When the client sent it.
    pub submitted: Time,
    /// When the node accepted it.
    pub accepted: Time,
    /// When its block was mined or proposed.
    pub made: Time,
    /// When the node had that block on its chain.
    pub arrived: Time,
    /// When the node decided the block, if that was before it had a certificate.
    pub decided: Option<Time>,
    /// When the node confirmed it.
    pub confirmed: Time,
}

impl ClientTimes {
    /// Splits its latency into phases.
    pub fn phases(self) -> LatencyPhases {
        let Self { submitted: mut begin, accepted, made, arrived, decided, confirmed } = self;
        let ends = match decided {
            Some(decided) => [accepted, made.min(decided), decided, decided],
            None => [accepted, made, arrived, confirmed],
        };
        // Clocks, and the rounding of a header's time, can put the end of a phase before its
        // beginning.
        let [accept, wait, agree, confirm] = ends.map(|end| {
            let phase = end.max(begin).since(begin);
            begin = end.max(begin);
            phase
        });
        let endorsement = decided.map(|decided| confirmed.max(decided).since(decided));
        LatencyPhases { accept, wait, agree, confirm, endorsement }
    }
}

impl RunLog {
    /// A phase's share of the latencies of all the window's clients together.
    pub(crate) fn phase_share(&self, phase: fn(&LatencyPhases) -> Duration) -> Option<f64> {
        let sum = |part: fn(&LatencyPhases) -> Duration| {
            self.accepted().filter_map(|tx| tx.phases.as_ref().map(part)).sum::<Duration>()
        };
        ratio(sum(phase).as_secs_f64(), sum(LatencyPhases::total).as_secs_f64())
    }

    /// The mean time from a validator's commit until it has the certificate, in seconds.
    pub(crate) fn certificate_delay(&self) -> Option<f64> {
        let delays: LatencyHistogram =
            self.accepted().filter_map(|tx| tx.phases?.endorsement).collect();
        Some(delays.mean_micros()? / 1e6)
    }
}
