//! What the protocols that set clocks share: times in milliseconds, and the check of an estimate
//! against its error bound.

use crate::model::{DELAY_MIN, DRIFT_MAX};
use crate::prelude::*;

/// The server's clock is the true time.
pub(super) const SERVER: Id = 0;

/// The usual fields of a classic that sets clocks.
pub(super) const SYNCHRONISATION: Classic = Classic {
    model: Model { timing: Timing::Drifting, spared: 1, ..Model::SYNCHRONOUS },
    roles: &["server"],
    nodes: 3,
    broken: "--drift 50%",
    broken_by: "clocks that run far too fast or slow, and so mismeasure the round trip",
    ..Classic::USUAL
};

/// What a clock shows, in milliseconds.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Reading(pub(super) f64);

impl From<Time> for Reading {
    fn from(time: Time) -> Self {
        Self(time.0 as f64 / 1e6)
    }
}

impl std::fmt::Debug for Reading {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.1}", self.0)
    }
}

/// The error of a remote clock's reading that is taken to be half a round trip old:
/// D(1 + 2ρ) − min, where the round trip is 2D (Cristian 1989).
pub(super) fn error_bound(round_trip: f64) -> f64 {
    round_trip / 2.0 * (1.0 + 2.0 * DRIFT_MAX) - DELAY_MIN.as_secs_f64() * 1e3
}

/// A client believes that it is this time now, give or take `bound`.
pub(super) struct Estimate {
    pub(super) time: f64,
    pub(super) bound: f64,
}

pub(super) fn judge<P: Process<Fact = Estimate>>(run: &Run<P>) -> Finding {
    let mut worst: Option<(f64, f64)> = None;
    for Reported { at, by, fact: Estimate { time, bound } } in &run.facts {
        let error = (time - Reading::from(*at).0).abs();
        ensure(error <= *bound + 1e-5, || {
            format!("{} is off by {error:.2} ms, but believes at most {bound:.2} ms", run.name(*by))
        })?;
        worst = worst.filter(|(known, _)| *known > error).or(Some((error, *bound)));
    }
    let Some((error, bound)) = worst else { return Ok(Seen::idle("no answer has arrived")) };
    Ok(Seen::new(format!(
        "{} set; the worst is off by {error:.2} ms, where {bound:.2} ms are promised",
        count(run.facts.len(), "clock")
    )))
}
