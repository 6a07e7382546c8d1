//! Runs each cell of a grid many times and adds the results up.

use std::ops::Range;
use std::sync::atomic::Ordering;

use super::{GridProgress, parallel};
use crate::Watch;

/// The sum of the results of several runs. It consists of integers, so the order of addition does
/// not matter.
pub(super) trait Sum: Clone + Default + Send {
    /// Adds the results of other runs.
    fn add(&mut self, other: &Self);
}

/// The number of runs of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SampleSize {
    pub(super) runs: u64,
    /// Whether the cell is not compared with theory.
    pub(super) is_untested: bool,
}

impl SampleSize {
    /// Returns the number of runs in which [`SUCCESSES_MIN`] successes are expected, but at least
    /// `runs_min`. If this exceeds `runs_max`, the cell gets `runs_min` runs and is marked as
    /// untested.
    pub(super) fn of(success_probability: f64, runs_min: u64, runs_max: u64) -> Self {
        let runs_needed = (SUCCESSES_MIN / success_probability).ceil();
        let is_untested = runs_needed > runs_max as f64;
        let runs = if is_untested { runs_min } else { runs_min.max(runs_needed as u64) };
        Self { runs, is_untested }
    }
}

/// The number of expected successes below which a cell is not compared with theory.
pub const SUCCESSES_MIN: f64 = 100.0;

/// Runs each cell `run_counts[cell]` times on the given number of threads. `work` receives the
/// index of a cell and a range of run numbers; `watch` receives progress reports. Returns the sum
/// for each cell and whether all runs were completed.
pub(super) fn run_cells<S: Sum>(
    run_counts: &[u64],
    threads: usize,
    work: impl Fn(usize, Range<u64>) -> S + Sync,
    mut watch: impl FnMut(GridProgress) -> Watch,
) -> (Vec<S>, bool) {
    let batches =
        run_counts.iter().enumerate().flat_map(|(cell, run_count)| Batch::of(cell, *run_count));
    let mut sums = vec![S::default(); run_counts.len()];
    let mut progress = GridProgress {
        cells_done: 0,
        cells: run_counts.len() as u64,
        runs_done: 0,
        runs: run_counts.iter().sum(),
    };
    let ended = parallel::run_in_order(
        batches,
        threads,
        |batch, is_over| {
            let mut sum = S::default();
            for run in batch.run_numbers.clone() {
                if is_over.load(Ordering::Relaxed) {
                    return None;
                }
                sum.add(&work(batch.cell, run..run + 1));
            }
            Some(sum)
        },
        |result| {
            if let Some((batch, sum)) = result {
                sums[batch.cell].add(&sum);
                progress.runs_done += batch.run_numbers.end - batch.run_numbers.start;
                progress.cells_done += u64::from(batch.run_numbers.end == run_counts[batch.cell]);
            }
            watch(progress)
        },
    );
    (sums, ended == Watch::GoOn || progress.runs_done == progress.runs)
}

/// Consecutive runs of a cell, which one thread executes.
struct Batch {
    cell: usize,
    run_numbers: Range<u64>,
}

impl Batch {
    /// Splits the runs of a cell into batches.
    fn of(cell: usize, run_count: u64) -> impl Iterator<Item = Self> {
        let starts = (0..run_count.div_ceil(BATCH_RUNS)).map(|batch| batch * BATCH_RUNS);
        starts
            .map(move |start| Self { cell, run_numbers: start..run_count.min(start + BATCH_RUNS) })
    }
}

/// The number of runs in a batch. A batch takes a few milliseconds.
const BATCH_RUNS: u64 = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Debug, Default, PartialEq)]
    struct Numbers(Vec<(usize, u64)>);

    impl Sum for Numbers {
        fn add(&mut self, other: &Self) {
            self.0.extend(&other.0);
        }
    }

    #[test]
    fn each_cell_gets_its_number_of_runs_numbered_from_0() {
        let mut reported = Vec::new();
        let work = |cell: usize, run_numbers: Range<u64>| {
            Numbers(run_numbers.map(|run| (cell, run)).collect())
        };
        let (sums, is_complete) = run_cells(&[100, 0, 64], 3, work, |progress| {
            reported.push((progress.runs_done, progress.cells_done));
            Watch::GoOn
        });
        let all =
            |cell: usize, run_count: u64| Numbers((0..run_count).map(|run| (cell, run)).collect());
        assert_eq!(sums, [all(0, 100), all(1, 0), all(2, 64)]);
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
