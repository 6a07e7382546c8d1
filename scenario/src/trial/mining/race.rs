//! Simulated mining: draws who finds the next block, and when.
//!
//! The time until a miner finds a block is exponential. Its rate is the miner's hash power divided
//! by the work that its job requires. Because exponential times are memoryless, one timer for all
//! miners is enough. It ticks at the rate that they would have if all had the easiest job. Each
//! tick is assigned to a miner in proportion to hash power, and accepted with the ratio of the
//! easiest job's work to the work of the miner's job (thinning: Lewis and Shedler 1979). The blocks
//! have the same distribution as with one timer per miner, at the cost of a few random numbers per
//! block.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_consensus::pow::work;
use synod_ledger::CompactTarget;
use synod_machine::{PeerId, Rng};

/// The mining race of all nodes.
#[derive(Debug)]
pub struct Race {
    /// The cumulative hash power: for each node the sum up to and including its own.
    cumulative: Vec<u64>,
    /// The blocks per second of all nodes at the genesis's target.
    rate: f64,
    /// The work of the genesis's target.
    first_work: f64,
    /// The upper bound of all jobs' ease, which sets the timer's rate. Ease is relative to the
    /// genesis's target.
    easiest: f64,
    /// The ease of each target relative to the genesis's target.
    ease: BTreeMap<CompactTarget, f64>,
    /// The number of consecutive rejected ticks.
    rejected: u32,
    rng: Rng,
}

/// After this many consecutive rejected ticks, the bound is computed again.
const REJECTED_MAX: u32 = 16;

impl Race {
    /// Creates the race. `rate` is the total rate in blocks per second at the genesis's target
    /// `first`.
    pub fn new(seed: u64, power: &[u64], rate: f64, first: CompactTarget) -> Self {
        let cumulative = power.iter().scan(0_u64, |sum, power| {
            *sum += power;
            Some(*sum)
        });
        Self {
            cumulative: cumulative.collect(),
            rate,
            first_work: work_as_f64(first),
            easiest: 1.0,
            ease: BTreeMap::new(),
            rejected: 0,
            // Networks of one size are compared pairwise, and share their luck. Those of different
            // sizes must not: a fit over sizes would show the luck of one lottery as a trend.
            rng: Rng::new(seed, power.len() as u64, "race"),
        }
    }

    /// Begins an era with this total rate at its first target. The random numbers go on.
    pub(crate) fn set_pace(&mut self, rate: f64, first: CompactTarget) {
        self.rate = rate;
        self.first_work = work_as_f64(first);
        self.easiest = 1.0;
        self.ease.clear();
        self.rejected = 0;
    }

    /// Whether any node mines.
    pub(crate) fn has_miners(&self) -> bool {
        self.total() > 0 && self.rate > 0.0
    }

    /// Draws the time until the next tick.
    pub fn wait(&mut self) -> Duration {
        // Uniform in (0, 1], so that the logarithm is finite.
        let uniform = ((self.rng.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        Duration::from_secs_f64((-libm::log(uniform) / (self.rate * self.easiest)).min(SECS_MAX))
    }

    /// Draws the miner of a tick.
    pub fn winner(&mut self) -> PeerId {
        let ticket = self.rng.below(self.total());
        PeerId(self.cumulative.partition_point(|cumulative| *cumulative <= ticket) as u32)
    }

    /// Draws whether a tick is accepted for a miner whose job has this target, if it has a job.
    pub(crate) fn is_accepted(&mut self, target: Option<CompactTarget>) -> bool {
        let draw = self.rng.next_u64() as f64 / 2_f64.powi(64);
        let is_accepted = target.is_some_and(|target| draw < self.ease_of(target) / self.easiest);
        self.rejected = if is_accepted { 0 } else { self.rejected + 1 };
        is_accepted
    }

    /// Registers a job. Returns whether it raised the bound, so that the timer must be restarted.
    pub(crate) fn on_job(&mut self, target: CompactTarget) -> bool {
        let ease = self.ease_of(target);
        let is_easier = ease > self.easiest;
        if is_easier {
            self.easiest = ease;
        }
        is_easier
    }

    /// Whether so many ticks were rejected that the bound should be computed again.
    pub(crate) const fn is_bound_loose(&self) -> bool {
        self.rejected >= REJECTED_MAX
    }

    /// Sets the bound to the easiest of the current jobs.
    pub(crate) fn tighten_bound(&mut self, jobs: impl Iterator<Item = CompactTarget>) {
        self.rejected = 0;
        let easiest = jobs.map(|target| self.ease_of(target)).fold(0.0, f64::max);
        if easiest > 0.0 {
            self.easiest = easiest;
        }
    }

    /// Draws a number that makes the seals of otherwise equal blocks differ.
    pub fn draw_nonce(&mut self) -> u64 {
        self.rng.next_u64()
    }

    fn ease_of(&mut self, target: CompactTarget) -> f64 {
        let first = self.first_work;
        *self.ease.entry(target).or_insert_with(|| first / work_as_f64(target))
    }

    fn total(&self) -> u64 {
        self.cumulative.last().copied().unwrap_or_default()
    }
}

/// The maximum wait, a year. No simulation runs longer.
const SECS_MAX: f64 = 31_557_600.0;

/// The work of a target as a floating-point number.
fn work_as_f64(target: CompactTarget) -> f64 {
    let limbs = work(target).into_limbs();
    limbs.iter().rev().fold(0.0, |sum, limb| sum * 2_f64.powi(64) + *limb as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: CompactTarget = CompactTarget(0x1f00_ffff);

    #[test]
    fn miners_win_in_proportion_to_their_hash_power() {
        let mut race = Race::new(1, &[0, 3, 0, 1, 0], 1.0, FIRST);
        let mut wins = [0_u32; 5];
        for _ in 0..40_000 {
            wins[race.winner().0 as usize] += 1;
        }
        assert_eq!((wins[0], wins[2], wins[4]), (0, 0, 0));
        assert!((29_500..30_500).contains(&wins[1]), "{wins:?}");
        assert!(!Race::new(1, &[0, 0], 1.0, FIRST).has_miners());
        assert!(!Race::new(1, &[1], 0.0, FIRST).has_miners());
    }

    #[test]
    fn ticks_are_accepted_in_proportion_to_the_ease_of_the_job() {
        let mut race = Race::new(1, &[1], 1.0, FIRST);
        // Half of the target, so twice the work.
        let half = CompactTarget(0x1e7f_ff80);
        assert!(!race.on_job(half));
        let accepted = (0..40_000).filter(|_| race.is_accepted(Some(half))).count();
        assert!((19_500..20_500).contains(&accepted), "{accepted}");
        assert_eq!((0..100).filter(|_| race.is_accepted(Some(FIRST))).count(), 100);
        assert_eq!((0..100).filter(|_| race.is_accepted(None)).count(), 0);
        assert!(race.is_bound_loose());
        race.tighten_bound([half].into_iter());
        assert_eq!((0..100).filter(|_| race.is_accepted(Some(half))).count(), 100);
        assert!(race.on_job(FIRST), "an easier job must raise the bound");
    }

    #[test]
    fn waits_are_exponential_with_the_total_rate() {
        let mut race = Race::new(1, &[1], 4.0, FIRST);
        let waits: Vec<f64> = (0..40_000).map(|_| race.wait().as_secs_f64()).collect();
        let mean = waits.iter().sum::<f64>() / waits.len() as f64;
        assert!((0.2467..0.2533).contains(&mean), "{mean}");
        let longer = waits.iter().filter(|wait| **wait > 0.5).count() as f64 / waits.len() as f64;
        assert!((longer - libm::exp(-2.0)).abs() < 0.005, "{longer}");
    }
}
