//! The knee: the highest rate of payments that a network sustains.
//!
//! A rate is sustained if a given share of it is [carried] in the measurement window. The search
//! begins with the scenario's rate. If the network sustains it, the search doubles the rate until
//! it is no longer sustained. Otherwise, it halves the rate until it is sustained. It then bisects
//! the interval by geometric means down to the given precision. Each rate is tested in a separate
//! run up to the end of the window. All these runs have the same seed, so the seed determines the
//! knee. If blocks are found at random, the knee varies between seeds.
//!
//! [carried]: synod_scenario::measure::carried_per_second

use synod_scenario::measure::{RunLog, Throughput};
use synod_scenario::metrics::{ChainMetric, Figures};

use crate::config::Knee;
use crate::record::RunRecord;

/// The result of a search for the knee.
#[derive(Clone, Debug)]
pub struct KneeSearch {
    /// The rate at which the cell is to be measured: the configured share of the knee.
    pub measured_rate: f64,
    knee: f64,
    curve: Vec<(f64, f64)>,
    carried: Vec<(f64, f64)>,
}

impl KneeSearch {
    /// Searches for the knee, starting at the rate `first`. `run` measures a rate, and returns
    /// `None` if it is stopped; then the search returns `None` too.
    pub fn run(
        config: &Knee,
        first: f64,
        mut run: impl FnMut(f64) -> Result<Option<(RunLog, Figures)>, String>,
    ) -> Result<Option<Self>, String> {
        let mut curve = Vec::new();
        let mut carried = Vec::new();
        let knee = find_knee(config, first, |rate| {
            let Some((log, figures)) = run(rate)? else { return Ok(None) };
            if let Ok(latency) = figures.get(ChainMetric::ClientLatencyP50) {
                curve.push((rate, latency));
            }
            let throughput = log.throughput_by(Throughput::BetweenCommits);
            carried.push((rate, throughput));
            Ok(Some(throughput >= config.committed * rate))
        })?;
        Ok(knee.map(|knee| Self { measured_rate: config.share * knee, knee, curve, carried }))
    }

    /// Adds the knee, and the rates that were tried, to the record of the cell's run.
    pub fn add_to(self, record: &mut RunRecord) {
        record.figures.insert(ChainMetric::Knee.spec().name.to_owned(), self.knee);
        record.curve = self.curve;
        record.carried = self.carried;
    }
}

/// Searches for the highest sustained rate, starting at `first`. `is_sustained` tests a rate, and
/// returns `None` if the run is stopped; then the search returns `None` too.
fn find_knee(
    knee: &Knee,
    first: f64,
    mut is_sustained: impl FnMut(f64) -> Result<Option<bool>, String>,
) -> Result<Option<f64>, String> {
    let mut sustained = None;
    let mut excessive = None;
    let mut rate = first;
    for _ in 0..=STEPS_MAX {
        let Some(sustains) = is_sustained(rate)? else { return Ok(None) };
        if sustains {
            sustained = Some(rate);
            rate *= 2.0;
        } else {
            excessive = Some(rate);
            rate *= 0.5;
        }
        if sustained.is_some() && excessive.is_some() {
            break;
        }
    }
    let (mut low, mut high) = match (sustained, excessive) {
        (Some(low), Some(high)) => (low, high),
        (None, Some(lowest)) => {
            return Err(not_found(
                &format!("even {lowest} payments per second are too many"),
                first,
            ));
        }
        (Some(_), None) | (None, None) => {
            let highest = sustained.unwrap_or(first);
            return Err(not_found(
                &format!("even {highest} payments per second are sustained"),
                first,
            ));
        }
    };
    while high > low * (1.0 + knee.precision) {
        let middle = (low * high).sqrt();
        let Some(sustains) = is_sustained(middle)? else { return Ok(None) };
        if sustains {
            low = middle;
        } else {
            high = middle;
        }
    }
    Ok(Some(low))
}

fn not_found(reason: &str, first: f64) -> String {
    format!(
        "no knee found near a `load.rate` of {first}: {reason}; set another rate or a longer \
         `duration`"
    )
}

/// The maximum number of times that the search doubles or halves the first rate. At more than 2^10
/// times that rate, runs would need too much memory.
const STEPS_MAX: u32 = 10;

#[cfg(test)]
mod tests {
    use synod_scenario::measure::carried_per_second;

    use super::*;

    /// Searches in a network that sustains rates up to `capacity`. Returns the result and the rates
    /// that were tested.
    fn search(
        capacity: f64,
        first: f64,
        precision: f64,
    ) -> (Result<Option<f64>, String>, Vec<f64>) {
        let mut rates = Vec::new();
        let found = find_knee(&Knee { precision, ..Knee::default() }, first, |rate| {
            rates.push(rate);
            Ok(Some(rate <= capacity))
        });
        (found, rates)
    }

    #[test]
    fn the_knee_is_found_from_below_and_from_above_with_the_given_precision() {
        for (capacity, first) in
            [(100.0, 1.0), (100.0, 90.0), (100.0, 100.0), (100.0, 3_000.0), (0.3, 1.0)]
        {
            for precision in [0.5, 0.1, 0.01] {
                let (found, rates) = search(capacity, first, precision);
                let knee = found.expect("the search succeeds").expect("the search is not stopped");
                assert!(
                    knee <= capacity && capacity < knee * (1.0 + precision),
                    "{capacity} from {first}: {knee}"
                );
                assert!(rates.contains(&knee), "{knee} must be a rate that was tested");
                assert!(rates.len() <= 16, "{rates:?}");
            }
        }
        assert_eq!(search(100.0, 30.0, 0.5).1, [30.0, 60.0, 120.0, 60.0 * 2.0_f64.sqrt()]);
    }

    #[test]
    fn throughput_is_what_was_confirmed_within_the_window() {
        // Each block takes 200 payments, however many were offered.
        assert_eq!(carried_per_second(&[(2.5, 200), (4.5, 400), (8.5, 800)], 300.0, 10.0), 100.0);
        assert_eq!(
            carried_per_second(&[(1.0, 200), (2.0, 400)], 200.0, 10.0),
            40.0,
            "the chain has stopped"
        );
        assert_eq!(carried_per_second(&[], 200.0, 10.0), 0.0);
    }

    #[test]
    fn bursts_give_the_same_rate_wherever_the_window_ends() {
        // As HotStuff with three crashed leaders: after each pause, the first commit has only
        // payments from before it.
        let burst = |turn: u64| {
            [(1, 10), (2, 1_100), (3, 1_200)]
                .map(|(at, count)| ((12 * turn + at) as f64, 1_200 * turn + count))
        };
        for span in (36..60).map(f64::from) {
            let commits: Vec<_> = (0..5).flat_map(burst).filter(|(at, _)| *at <= span).collect();
            for offered in [100.0, 150.0] {
                assert_eq!(carried_per_second(&commits, offered, span), 100.0, "after {span} s");
            }
        }
    }

    #[test]
    fn a_single_outage_lowers_the_rate_by_its_share_of_the_window() {
        let seconds = (0..=40).chain(61..=100).map(f64::from);
        let commits: Vec<_> = seconds.zip((100..).step_by(100)).collect();
        let carried = carried_per_second(&commits, 200.0, 100.0);
        assert!((carried - 80.0).abs() < 1.0, "{carried}");
    }

    #[test]
    fn the_error_names_the_last_rate_if_there_is_no_knee() {
        let error = |capacity: f64| search(capacity, 1.0, 0.1).0.expect_err("there is no knee");
        assert!(
            error(1e9).contains("even 1024 payments per second are sustained"),
            "{}",
            error(1e9)
        );
        assert!(
            error(0.0).contains("even 0.0009765625 payments per second are too many"),
            "{}",
            error(0.0)
        );
        assert_eq!(search(1e9, 1.0, 0.1).1.len(), 11);
    }

    #[test]
    fn a_stopped_search_returns_none_and_a_failed_run_returns_its_error() {
        assert_eq!(
            find_knee(&Knee::default(), 1.0, |rate| Ok(Some(true).filter(|_| rate < 4.0))),
            Ok(None)
        );
        assert_eq!(
            find_knee(&Knee::default(), 1.0, |_| Err("broken".to_owned())),
            Err("broken".to_owned())
        );
    }
}
