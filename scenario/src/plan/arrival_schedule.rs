//! The times at which the transactions of an open loop are due, in the simulator and on real nodes.
//!
//! With bundles of `k` transactions, every `k`-th arrival is a transaction. The gaps of a Poisson
//! process then have a gamma distribution, so a bundled load is no burstier than the single one.

use std::time::Duration;

use synod_machine::{Rng, Time};

use crate::ScenarioPlan;
use crate::terms::{Arrivals, Pace, exponential, uniform, wait};

/// The schedule of an open loop. It goes on beyond [`Load::until`](crate::Load::until).
#[derive(Clone, Debug)]
pub struct ArrivalSchedule {
    pace: Pace,
    arrivals: Arrivals,
    /// See [`Load::rate`](crate::Load::rate).
    rate: f64,
    from: Time,
    bundle: u32,
    /// The number of listed times that have been used.
    used: usize,
}

impl ArrivalSchedule {
    /// The schedule of a plan. It is empty unless the plan has an open loop.
    pub fn of(plan: &ScenarioPlan) -> Self {
        Self {
            pace: plan.load.pace.clone(),
            arrivals: plan.load.arrivals,
            rate: plan.load.rate,
            from: plan.load.from,
            bundle: plan.load.bundle,
            used: 0,
        }
    }

    /// The time of the first transaction, if there is one.
    pub fn first(&mut self, rng: &mut Rng) -> Option<Time> {
        self.used = 0;
        // With a rate, the first transaction arrives at the start itself.
        let gaps = if matches!(self.pace, Pace::Listed(_)) { self.bundle } else { self.bundle - 1 };
        self.advance(self.from, gaps, rng)
    }

    /// The time of the transaction after the one that was due at `previous`, if there is one.
    pub fn after(&mut self, previous: Time, rng: &mut Rng) -> Option<Time> {
        self.advance(previous, self.bundle, rng)
    }

    /// The time at which `count` more transactions have arrived since `start`.
    fn advance(&mut self, start: Time, count: u32, rng: &mut Rng) -> Option<Time> {
        if self.rate <= 0.0 {
            return None;
        }
        let mut expected = || match self.arrivals {
            Arrivals::Constant => f64::from(count),
            Arrivals::Poisson => gamma(count, rng),
        };
        match &self.pace {
            Pace::Changing(rates) => when_expected(rates, start, expected()),
            Pace::Listed(times) => {
                self.used += count as usize;
                let offset = Duration::from_nanos(*times.get(self.used - 1)?);
                Some((self.from + offset).max(start))
            }
            Pace::Steady => Some(start + wait(expected(), self.rate)),
        }
    }
}

/// The time at which the integral of the rates since `start` reaches `expected`. This change of
/// time turns a Poisson process of rate 1 into one with these rates (Çinlar 1975, chapter 4).
fn when_expected(rates: &[(Time, f64)], mut start: Time, mut expected: f64) -> Option<Time> {
    let current = rates.partition_point(|(at, _)| *at <= start).saturating_sub(1);
    let mut rate = rates[current].1;
    for &(end, next_rate) in &rates[current + 1..] {
        let until_end = rate * end.since(start).as_secs_f64();
        if expected < until_end {
            break;
        }
        expected -= until_end;
        start = end;
        rate = next_rate;
    }
    (rate > 0.0).then(|| start + wait(expected, rate))
}

/// Draws the sum of `shape` exponential variables of mean 1, in constant time (Marsaglia and Tsang
/// 2000, "A simple method for generating gamma variables").
fn gamma(shape: u32, rng: &mut Rng) -> f64 {
    match shape {
        0 => return 0.0,
        1 => return exponential(rng),
        _ => {}
    }
    let d = f64::from(shape) - 1.0 / 3.0;
    let c = 1.0 / (9.0 * d).sqrt();
    // More than 98 % of the draws are accepted.
    loop {
        let x = normal(rng);
        let root = 1.0 + c * x;
        let v = root * root * root;
        if v > 0.0 && libm::log(uniform(rng)) < 0.5 * x * x + d - d * v + d * libm::log(v) {
            return d * v;
        }
    }
}

/// Draws a standard normal variable (Box and Muller 1958).
fn normal(rng: &mut Rng) -> f64 {
    let radius = (2.0 * exponential(rng)).sqrt();
    radius * libm::cos(std::f64::consts::TAU * uniform(rng))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Scenario, Watch, run};

    /// A plan with these fields of a load, which starts at 2 s.
    fn plan(load: &str) -> ScenarioPlan {
        let text = format!(
            "name = 'load'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '20 ms'\n\
             stop.time = '30 s'\n[load]\n{load}"
        );
        let scenario = Scenario::parse(&text).expect("a valid scenario");
        scenario.draw(1, |_| Ok("0.5\n3\n0.5\n1\n7\n".to_owned())).expect("a valid file")
    }

    /// The times of the first transactions, in seconds.
    fn times(plan: &ScenarioPlan, seed: u64, count_max: usize) -> Vec<f64> {
        let mut schedule = ArrivalSchedule::of(plan);
        let mut rng = Rng::new(seed, 0, "test");
        let first = schedule.first(&mut rng);
        let times = std::iter::successors(first, |previous| schedule.after(*previous, &mut rng));
        times.take(count_max).map(|time| time.0 as f64 / 1e9).collect()
    }

    fn mean_and_variance(values: &[f64]) -> (f64, f64) {
        let count = values.len() as f64;
        let mean = values.iter().sum::<f64>() / count;
        (mean, values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / count)
    }

    #[test]
    fn a_plain_rate_has_the_draws_of_its_load() {
        let plan = plan("rate = 7.0");
        let mut rng = Rng::new(1, 0, "test");
        let mut due_at = plan.load.from;
        for time in times(&plan, 1, 100) {
            assert_eq!(time.to_bits(), (due_at.0 as f64 / 1e9).to_bits());
            due_at = due_at + plan.load.draw_wait(&mut rng);
        }
    }

    #[test]
    fn constant_arrivals_follow_the_changes_and_a_bundle_is_due_with_its_last_transaction() {
        let load = "rate = 2.0\narrivals = 'constant'\nchanges = [{ at = '3 s', rate = 0.0 }, \
                    { at = '5 s', rate = 4.0 }, { at = '6 s', rate = 0.0 }]";
        assert_eq!(times(&plan(load), 1, 100), [2.0, 2.5, 5.0, 5.25, 5.5, 5.75]);
        assert_eq!(times(&plan(&format!("{load}\nbundle = 3")), 1, 100), [5.0, 5.75]);
    }

    #[test]
    fn listed_times_count_from_the_start_of_the_load() {
        assert_eq!(times(&plan("times = 'a.csv'"), 1, 100), [2.5, 2.5, 3.0, 5.0, 9.0]);
        assert_eq!(times(&plan("times = 'a.csv'\nbundle = 2"), 1, 100), [2.5, 5.0]);
    }

    #[test]
    fn the_gaps_between_bundles_are_sums_of_exponential_gaps() {
        for size in [1, 2, 20, 10_000] {
            let plan = plan(&format!("rate = 1.0\ntransaction-bytes = 10\nbundle = {size}"));
            let times = times(&plan, 1, 50_000);
            let gaps: Vec<f64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
            let (mean, variance) = mean_and_variance(&gaps);
            let size = f64::from(size);
            // The standard errors are sqrt(size / 50,000), and at most 1.3 % of the variance.
            assert!((mean - size).abs() < 0.02 * size.sqrt(), "{size}: a mean of {mean}");
            assert!((variance / size - 1.0).abs() < 0.06, "{size}: a variance of {variance}");
        }
    }

    #[test]
    fn the_count_of_a_burst_after_a_slow_start_has_a_poisson_distribution() {
        // A gap that is drawn at the slow rate alone would nearly always skip the burst.
        let plan = plan(
            "rate = 0.001\nchanges = [{ at = '10 s', rate = 20.0 }, { at = '11 s', rate = 0.0 }]",
        );
        let count = |seed| {
            let times = times(&plan, seed, 1_000);
            assert!(times.iter().all(|time| *time <= 11.0), "seed {seed}: {times:?}");
            times.iter().filter(|time| **time >= 10.0).count() as f64
        };
        let (mean, variance) = mean_and_variance(&Vec::from_iter((0..4_000).map(count)));
        // The standard errors are 0.07 and 0.45.
        assert!((mean - 20.0).abs() < 0.3, "a mean of {mean}");
        assert!((variance - 20.0).abs() < 2.0, "a variance of {variance}");
    }

    #[test]
    fn the_simulator_makes_one_payment_at_each_listed_time() {
        let ended = run(plan("times = 'a.csv'\nuntil = '6 s'"), None, |_| Watch::GoOn);
        assert_eq!(ended.expect("no invariant is violated").outcome.payments.acknowledged, 4);
    }
}
