//! Runs each cell of a grid many times and adds the results up.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use synod_parallel::ParallelMap;
use synod_scenario::Watch;
use synod_scenario::stats::Counts;

use super::GridProgress;
use super::selfish::Ties;

/// The sum of the results of some runs. A model leaves at 0 what it does not count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// [`run_cells`] counts these.
    pub(crate) runs: u64,
    /// The runs in which the merchant delivered.
    pub(crate) delivered: u64,
    /// The successful runs, by the number of blocks that were dropped.
    pub(crate) depths: BTreeMap<u64, u64>,
    pub(crate) attacker_blocks: u64,
    /// Those that earn no reward.
    pub(crate) attacker_blocks_lost: u64,
    /// The sum of each run's square of those. [`run_cells`] counts it.
    pub(crate) lost_squares: u64,
    /// Those on the main chain.
    pub(crate) attacker_blocks_paid: u64,
    pub(crate) honest_blocks: u64,
    pub(crate) honest_blocks_stale: u64,
    /// The keys that were proved to have signed for both branches.
    pub(crate) culprits: u64,
    /// The attacker's stake that was slashed, in base units.
    pub(crate) slashed: u64,
    /// The time from the payment to the delivery.
    pub(crate) merchant_wait: Duration,
    pub(crate) ties: Ties,
    /// For each run, how many of the main chain's blocks are the attacker's.
    pub(crate) chains: Vec<Counts>,
}

impl Tally {
    /// A double spend in which the attacker found `blocks`. `depth` is the number of blocks that it
    /// dropped, if it succeeded.
    pub(crate) fn of_race(depth: Option<u64>, blocks: u64) -> Self {
        Self {
            delivered: 1,
            depths: depth.map(|depth| (depth, 1)).into_iter().collect(),
            attacker_blocks: blocks,
            attacker_blocks_lost: if depth.is_some() { 0 } else { blocks },
            ..Self::default()
        }
    }

    pub(crate) fn successes(&self) -> u64 {
        self.depths.values().sum()
    }

    /// The mean depth of the successful runs.
    pub(crate) fn depth_mean(&self) -> Option<f64> {
        let sum: u64 = self.depths.iter().map(|(depth, count)| depth * count).sum();
        (self.successes() > 0).then(|| sum as f64 / self.successes() as f64)
    }

    /// The greatest depth of a run; 0 without a success.
    pub(crate) fn depth_max(&self) -> u64 {
        self.depths.keys().next_back().copied().unwrap_or_default()
    }

    /// Divides one of the sums by the number of runs.
    pub(crate) fn mean(&self, sum: u64) -> f64 {
        sum as f64 / self.runs.max(1) as f64
    }

    fn add(&mut self, other: Self) {
        self.runs += other.runs;
        self.delivered += other.delivered;
        for (depth, count) in other.depths {
            *self.depths.entry(depth).or_default() += count;
        }
        self.attacker_blocks += other.attacker_blocks;
        self.attacker_blocks_lost += other.attacker_blocks_lost;
        self.lost_squares += other.lost_squares;
        self.attacker_blocks_paid += other.attacker_blocks_paid;
        self.honest_blocks += other.honest_blocks;
        self.honest_blocks_stale += other.honest_blocks_stale;
        self.culprits += other.culprits;
        self.slashed += other.slashed;
        self.merchant_wait += other.merchant_wait;
        self.ties.others_on_others += other.ties.others_on_others;
        self.ties.others_on_pool += other.ties.others_on_pool;
        self.ties.pool += other.ties.pool;
        self.chains.extend(other.chains);
    }
}

/// The number of runs of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SampleSize {
    pub(crate) runs: u64,
    /// Whether the cell is not compared with theory.
    pub(crate) is_untested: bool,
}

impl SampleSize {
    /// Returns the number of runs in which [`SUCCESSES_MIN`] successes are expected, but at least
    /// `runs_min`. If this exceeds `runs_max`, the cell gets `runs_min` runs and is marked as
    /// untested.
    pub(crate) fn of(success_probability: f64, runs_min: u64, runs_max: u64) -> Self {
        let runs_needed = (SUCCESSES_MIN / success_probability).ceil();
        let is_untested = runs_needed > runs_max as f64;
        let runs = if is_untested { runs_min } else { runs_min.max(runs_needed as u64) };
        Self { runs, is_untested }
    }
}

/// The number of expected successes below which a cell is not compared with theory.
pub const SUCCESSES_MIN: f64 = 100.0;

/// Runs each cell `run_counts[cell]` times on the given number of threads, which take `batch_runs`
/// at a time. `work` receives the index of a cell, the number of a run, and a flag that says when
/// to stop. Returns the sum for each cell and whether all runs were completed.
pub(crate) fn run_cells(
    run_counts: &[u64],
    batch_runs: u64,
    threads: usize,
    work: &(dyn Fn(usize, u64, &AtomicBool) -> Option<Tally> + Sync),
    watch: &mut dyn FnMut(GridProgress) -> Watch,
) -> (Vec<Tally>, bool) {
    let cells = run_counts.iter().enumerate();
    let batches = cells.flat_map(|(cell, run_count)| Batch::of(cell, *run_count, batch_runs));
    let mut sums = vec![Tally::default(); run_counts.len()];
    let mut progress = GridProgress {
        cells_done: 0,
        cells: run_counts.len() as u64,
        runs_done: 0,
        runs: run_counts.iter().sum(),
    };
    let ended = ParallelMap::new(threads).run(
        batches,
        |batch, is_over| {
            let mut sum = Tally::default();
            for run in batch.run_numbers.clone() {
                if is_over.load(Ordering::Relaxed) {
                    return None;
                }
                let tally = work(batch.cell, run, is_over)?;
                sum.add(Tally {
                    runs: 1,
                    lost_squares: tally.attacker_blocks_lost.pow(2),
                    ..tally
                });
            }
            Some((batch, sum))
        },
        |result| {
            if let Some((batch, sum)) = result {
                sums[batch.cell].add(sum);
                progress.runs_done += batch.run_numbers.end - batch.run_numbers.start;
                progress.cells_done += u64::from(batch.run_numbers.end == run_counts[batch.cell]);
            }
            watch(progress).flow()
        },
    );
    (sums, ended.is_continue() || progress.runs_done == progress.runs)
}

/// Consecutive runs of a cell, which one thread executes.
struct Batch {
    cell: usize,
    run_numbers: Range<u64>,
}

impl Batch {
    /// Splits the runs of a cell into batches.
    fn of(cell: usize, run_count: u64, batch_runs: u64) -> impl Iterator<Item = Self> {
        let starts = (0..run_count.div_ceil(batch_runs)).map(move |batch| batch * batch_runs);
        starts
            .map(move |start| Self { cell, run_numbers: start..run_count.min(start + batch_runs) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cell_gets_its_number_of_runs_numbered_from_0() {
        let mut reported = Vec::new();
        let work = |_, number, _: &AtomicBool| Some(Tally::of_race(Some(number), 0));
        let (sums, is_complete) = run_cells(&[100, 0, 64], 64, 3, &work, &mut |progress| {
            reported.push((progress.runs_done, progress.cells_done));
            Watch::GoOn
        });
        for (sum, runs) in sums.iter().zip([100, 0, 64]) {
            assert_eq!(sum.runs, runs);
            assert_eq!(sum.depths, (0..runs).map(|number| (number, 1)).collect());
        }
        assert!(is_complete);
        // Reports are repeated while no batch ends.
        reported.retain(|(runs_done, _)| *runs_done > 0);
        reported.dedup();
        // A report follows each batch, so a cell without runs is never counted as done.
        assert_eq!(reported, [(64, 0), (100, 1), (164, 2)]);
    }

    #[test]
    fn rare_successes_need_more_runs_or_remain_untested() {
        assert_eq!(SampleSize::of(0.5, 10, 1_000), SampleSize { runs: 200, is_untested: false });
        assert_eq!(SampleSize::of(0.5, 300, 1_000), SampleSize { runs: 300, is_untested: false });
        assert_eq!(SampleSize::of(0.05, 10, 1_000), SampleSize { runs: 10, is_untested: true });
        assert_eq!(SampleSize::of(0.0, 10, 1_000), SampleSize { runs: 10, is_untested: true });
    }
}
