//! The knee: the highest rate of transactions that a network sustains.
//!
//! A rate is sustained if its transactions have a steady wait below a limit (`wait.rs`). If a file
//! sets `committed`, that share of the rate must be [carried] in the measurement window instead.
//!
//! All searches climb the same ladder of rates: 1,000 tx/s times the powers of two. A search begins
//! on the rung nearest to the scenario's rate, and doubles or halves it until it has a rate that is
//! sustained and one that is not. It then bisects the interval by geometric means down to the given
//! precision. The verdict on a rate depends only on that rate and the seed, so the first rate
//! changes only the effort. If blocks are found at random, the knee varies between seeds.
//!
//! [carried]: synod_scenario::log::carried_per_second

mod wait;

use std::ops::Range;

use synod_machine::Time;
use synod_records::RunRecord;
use synod_scenario::ScenarioPlan;
use synod_scenario::config::Bundle;
use synod_scenario::log::{RunLog, Saturation, Throughput};
use synod_scenario::metrics::{ChainMetric, Figures};

use self::wait::Waits;
use crate::config::Knee;

/// The result of a search for the knee.
#[derive(Clone, Debug)]
pub struct KneeSearch {
    /// The rate at which the cell is to be measured: the configured share of the knee.
    pub measured_rate: f64,
    found: Found,
    /// See [`RunRecord::knee_saturation`].
    saturation: Option<Saturation>,
    curve: Vec<(f64, f64)>,
    carried: Vec<(f64, f64)>,
}

/// Where a search has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Found {
    knee: f64,
    /// See [`RunRecord::undecided_rate`].
    undecided_rate: Option<f64>,
    /// See [`RunRecord::knee_wait_max`].
    wait_max: Option<f64>,
}

/// A run of the search. Its window begins as that of the cell does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Attempt {
    /// The offered transactions per second.
    pub rate: f64,
    /// The end of its window.
    pub end: Time,
    /// The number of transactions that one transaction stands for.
    pub bundle: Bundle,
}

impl Attempt {
    /// Changes a cell's plan, whose window ends at `first_end`, into that of the attempt.
    pub fn apply(&self, plan: &mut ScenarioPlan, first_end: Time) {
        let extension = self.end.since(first_end);
        plan.load.rate = self.rate;
        plan.load.until = plan.load.until + extension;
        plan.stop.time = plan.stop.time + extension;
    }

    /// A run of twice the length, unless it would have too many transactions.
    fn doubled(self) -> Option<Self> {
        let end = Time(self.end.0.checked_mul(2)?);
        let transactions = self.rate * end.since(Time::ZERO).as_secs_f64();
        let payments = transactions / f64::from(self.bundle.size(self.rate));
        (payments <= PAYMENTS_MAX).then_some(Self { end, ..self })
    }
}

/// The search makes no run longer if it would then have more transactions. They need a gigabyte or
/// two.
const PAYMENTS_MAX: f64 = 500_000.0;

/// Whether a network sustains a rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Fails,
    Holds,
    /// The longest run that the search may make has not shown it.
    Undecided,
}

/// Why a search ends without a knee.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Halt {
    Failed(String),
    Stopped,
}

impl KneeSearch {
    /// Searches for the knee, starting with the cell's own rate and window. `run` measures an
    /// attempt, and returns `None` if it is stopped; then the search returns `None` too.
    pub fn run(
        config: &Knee,
        first: Attempt,
        mut run: impl FnMut(Attempt) -> Result<Option<(RunLog, Figures)>, String>,
    ) -> Result<Option<Self>, String> {
        let mut curve = Vec::new();
        let mut carried = Vec::new();
        let mut saturations = Vec::new();
        let mut run_and_note = |attempt: Attempt| {
            let (log, figures) = run(attempt).map_err(Halt::Failed)?.ok_or(Halt::Stopped)?;
            // Of several runs at one rate, the last is the longest.
            curve.retain(|(rate, _)| *rate != attempt.rate);
            carried.retain(|(rate, _)| *rate != attempt.rate);
            saturations.retain(|(rate, _)| *rate != attempt.rate);
            saturations.push((attempt.rate, log.saturation.clone()));
            if let Ok(latency) = figures.get(ChainMetric::ClientLatencyP50) {
                curve.push((attempt.rate, latency));
            }
            carried.push((attempt.rate, log.throughput_by(Throughput::BetweenCommits)));
            Ok(log)
        };
        match search(config, first, &mut run_and_note) {
            Ok(found) => {
                let measured_rate = config.share * found.knee;
                let failed = saturations.into_iter().filter(|(rate, _)| *rate > found.knee);
                let first_failed = failed.min_by(|one, other| one.0.total_cmp(&other.0));
                let saturation = first_failed.and_then(|(_, saturation)| saturation);
                Ok(Some(Self { measured_rate, found, saturation, curve, carried }))
            }
            Err(Halt::Failed(reason)) => Err(reason),
            Err(Halt::Stopped) => Ok(None),
        }
    }

    /// Adds the knee, and the rates that were tried, to the record of the cell's run.
    pub fn add_to(self, record: &mut RunRecord) {
        record.figures.insert(ChainMetric::Knee.spec().name.to_owned(), self.found.knee);
        record.undecided_rate = self.found.undecided_rate;
        record.knee_wait_max = self.found.wait_max;
        record.knee_saturation = self.saturation;
        record.curve = self.curve;
        record.carried = self.carried;
    }
}

/// Searches from the rung nearest to the rate of `first`. An undecided rate counts as too high.
fn search(
    config: &Knee,
    first: Attempt,
    run: &mut dyn FnMut(Attempt) -> Result<RunLog, Halt>,
) -> Result<Found, Halt> {
    let at = |rate: f64| Attempt { rate, ..first };
    let mut start = rung_above(first.rate / std::f64::consts::SQRT_2);
    if let Some(share) = config.committed {
        let is_carried =
            |rate| Ok(run(at(rate))?.throughput_by(Throughput::BetweenCommits) >= share * rate);
        let knee = find_knee(config, start, is_carried)?;
        return Ok(Found { knee, undecided_rate: None, wait_max: None });
    }
    let mut known: Vec<(Attempt, Waits)> = Vec::new();
    let mut run_once = |attempt: Attempt| -> Result<Waits, Halt> {
        if let Some((_, waits)) = known.iter().find(|(earlier, _)| *earlier == attempt) {
            return Ok(*waits);
        }
        let waits = Waits::of(&run(attempt)?, attempt.end);
        known.push((attempt, waits));
        Ok(waits)
    };
    if config.wait_max.is_none() {
        // Each rung has its own limit, which takes runs. That of the first gets us near the knee.
        let limit = wait::default_limit(at(start), &mut run_once)?;
        let mut holds = |rate| Ok(wait::judge(at(rate), limit, &mut run_once)? == Verdict::Holds);
        start = bracket(start, &mut holds)?.start;
    }
    let mut undecided = Vec::new();
    let mut wait_max = None;
    let knee = find_knee(config, start, |rate| {
        let limit = match config.wait_max {
            Some(limit) => limit.secs(),
            None => wait::default_limit(at(rung_above(rate)), &mut run_once)?,
        };
        let verdict = wait::judge(at(rate), limit, &mut run_once)?;
        match verdict {
            Verdict::Fails => wait_max = Some(limit),
            Verdict::Holds => {}
            Verdict::Undecided => undecided.push(rate),
        }
        Ok(verdict == Verdict::Holds)
    })?;
    Ok(Found { knee, undecided_rate: undecided.into_iter().reduce(f64::max), wait_max })
}

/// The lowest rate of the ladder that is at least `rate`.
fn rung_above(rate: f64) -> f64 {
    let mut rung = RUNG_MIN;
    while rung < rate {
        rung *= 2.0;
    }
    rung
}

/// About one transaction in twelve days. Doubling it is exact, and leads to round rates.
const RUNG_MIN: f64 = 1_000.0 / (1_u64 << 30) as f64;

/// Searches for the highest sustained rate, starting at `first`.
fn find_knee(
    knee: &Knee,
    first: f64,
    mut is_sustained: impl FnMut(f64) -> Result<bool, Halt>,
) -> Result<f64, Halt> {
    let Range { start: mut low, end: mut high } = bracket(first, &mut is_sustained)?;
    while high > low * (1.0 + knee.precision) {
        let middle = (low * high).sqrt();
        if is_sustained(middle)? {
            low = middle;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// Doubles or halves `first` until a rate is sustained, and twice that rate is not.
fn bracket(
    first: f64,
    is_sustained: &mut dyn FnMut(f64) -> Result<bool, Halt>,
) -> Result<Range<f64>, Halt> {
    let mut sustained = None;
    let mut excessive = None;
    let mut rate = first;
    for _ in 0..=STEPS_MAX {
        if is_sustained(rate)? {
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
    match (sustained, excessive) {
        (Some(low), Some(high)) => Ok(low..high),
        (None, Some(lowest)) => Err(not_found(&format!("even {lowest} tx/s are too many"), first)),
        (Some(_), None) | (None, None) => {
            let highest = sustained.unwrap_or(first);
            Err(not_found(&format!("even {highest} tx/s are sustained"), first))
        }
    }
}

fn not_found(reason: &str, first: f64) -> Halt {
    Halt::Failed(format!(
        "no capacity found near {first} tx/s: {reason}; set another `load.rate` or a longer \
         `duration`"
    ))
}

/// The maximum number of times that the search doubles or halves the first rate. At more than 2^10
/// times that rate, runs would need too much memory.
const STEPS_MAX: u32 = 10;

#[cfg(test)]
mod tests {
    use synod_scenario::log::carried_per_second;

    use super::*;

    /// Searches in a network that sustains rates up to `capacity`. Returns the result and the rates
    /// that were tested.
    fn search(capacity: f64, first: f64, precision: f64) -> (Result<f64, Halt>, Vec<f64>) {
        let mut rates = Vec::new();
        let found = find_knee(&Knee { precision, ..Knee::default() }, first, |rate| {
            rates.push(rate);
            Ok(rate <= capacity)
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
                let knee = found.expect("the search succeeds");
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
    fn the_first_rate_changes_neither_the_knee_nor_the_limit_and_no_run_is_repeated() {
        let from = |rate: f64| {
            let mut attempts = Vec::new();
            let first = Attempt { rate, end: Time::from_secs(4), bundle: Bundle::Size(1) };
            let found = super::search(&Knee::default(), first, &mut |attempt| {
                assert!(!attempts.contains(&attempt), "{attempt:?}");
                attempts.push(attempt);
                // The wait grows long before the server is full, as it does with batches.
                let delay = 0.001 * attempt.rate.sqrt() / (1.0 - attempt.rate / 300.0).max(0.01);
                Ok(wait::tests::log_with_delay(attempt, delay))
            });
            found.expect("the search succeeds")
        };
        assert_eq!([from(17.0), from(170.0), from(1_300.0)], [from(100.0); 3]);
    }

    #[test]
    fn throughput_is_what_was_confirmed_within_the_window() {
        // Each block takes 200 transactions, however many were offered.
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
        // transactions from before it.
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
        let error = |capacity: f64| format!("{:?}", search(capacity, 1.0, 0.1).0);
        assert!(error(1e9).contains("even 1024 tx/s are sustained"), "{}", error(1e9));
        assert!(error(0.0).contains("even 0.0009765625 tx/s are too many"), "{}", error(0.0));
        assert_eq!(search(1e9, 1.0, 0.1).1.len(), 11);
    }

    #[test]
    fn the_budget_counts_a_bundle_once() {
        let single = Attempt { rate: 50_000.0, end: Time::from_secs(20), bundle: Bundle::Size(1) };
        assert_eq!(single.doubled(), None);
        assert!(Attempt { bundle: Bundle::Size(4), ..single }.doubled().is_some());
    }

    #[test]
    fn a_stopped_search_returns_none_and_a_failed_run_returns_its_error() {
        let first = Attempt { rate: 1.0, end: Time::from_secs(10), bundle: Bundle::Size(1) };
        for committed in [None, Some(0.9)] {
            let knee = Knee { committed, ..Knee::default() };
            assert!(matches!(KneeSearch::run(&knee, first, |_| Ok(None)), Ok(None)));
            let failed = KneeSearch::run(&knee, first, |_| Err("broken".to_owned()));
            assert_eq!(failed.err().as_deref(), Some("broken"));
        }
    }
}
