//! Shows the progress of an experiment, and announces the time that is left.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use synod_experiment::effort::Forecast;
use synod_experiment::folder::ExperimentFolder;
use synod_experiment::grid::GridCell;
use synod_experiment::pool::{PlannedRun, Progress};
use synod_experiment::record::RunOutcome;
use synod_experiment::summary::Platform;
use synod_text::escape;

use crate::shell::Shell;

/// A progress bar with a forecast. The forecast is also printed as a line, for logs: once the first
/// runs have been timed, and again whenever it proves wrong.
pub(super) struct ExperimentProgress<'a> {
    shell: Shell,
    bar: ProgressBar,
    folder: &'a ExperimentFolder,
    /// The cells by their labels.
    cells: BTreeMap<&'a [String], &'a GridCell>,
    forecast: Forecast,
    start: Instant,
    /// The last forecast of the time from the start to the end, and when it was made.
    total: Option<(Duration, Instant)>,
    /// That time as it was last announced.
    announced: Option<Duration>,
}

impl<'a> ExperimentProgress<'a> {
    pub(super) fn new(
        shell: Shell,
        folder: &'a ExperimentFolder,
        platform: Platform,
        runs: &[PlannedRun<'a>],
    ) -> Self {
        let pending = runs.iter().filter(|(cell, seed)| !folder.has_ended(cell, *seed));
        Self {
            shell,
            bar: shell.bar(runs.len() as u64),
            folder,
            cells: runs
                .iter()
                .map(|(cell, _)| (&cell.values[..], *cell))
                .collect::<BTreeMap<_, _>>(),
            forecast: Forecast::new(folder.experiment(), platform, pending.map(|(cell, _)| *cell)),
            start: Instant::now(),
            total: None,
            announced: None,
        }
    }

    /// Shows the progress. Each run that ends must be the `last` of exactly one call.
    pub(super) fn show(&mut self, progress: &Progress) {
        self.bar.set_position(progress.done as u64);
        let Some((labels, seed)) = &progress.last else { return };
        if let Some(cell) = self.cells.get(&labels[..]) {
            self.forecast.end(cell, self.time_of(cell, *seed));
        }
        let elapsed = self.start.elapsed();
        if self.total.is_none_or(|(_, made_at)| made_at.elapsed() >= FORECAST_INTERVAL) {
            let left = self.forecast.time_left(elapsed);
            self.total = left.map(|left| (elapsed.saturating_add(left), Instant::now()));
            if let Some(left) = left {
                self.announce(progress, elapsed, left);
            }
        }
        let left = self.total.map(|(total, _)| rough(total.saturating_sub(elapsed)));
        let left = left.map(|left| format!("{left} left, ")).unwrap_or_default();
        let last = format!("{} seed {seed}", escape::line(&labels.join(" ")));
        self.bar.set_message(format!("{left}{} failed  {last}", progress.failed));
    }

    /// Removes the bar.
    pub(super) fn finish(self) {
        self.bar.finish_and_clear();
    }

    /// The time that a run took, or `None` if it failed.
    fn time_of(&self, cell: &GridCell, seed: u64) -> Option<Duration> {
        // The results report a file that cannot be read.
        let RunOutcome::Done { cost, .. } = self.folder.load(cell, seed).ok()?? else {
            return None;
        };
        Duration::try_from_secs_f64(cost.wall_seconds).ok()
    }

    fn announce(&mut self, progress: &Progress, elapsed: Duration, left: Duration) {
        let total = elapsed.saturating_add(left);
        if !is_news(self.announced, elapsed, left, self.forecast.is_measured()) {
            return;
        }
        self.announced = Some(total);
        let line = format!(
            "after {} of {} runs: the rest will take {}",
            progress.done,
            progress.total,
            rough(left)
        );
        self.bar.suspend(|| self.shell.print_text(&line));
    }
}

/// Whether a forecast is worth a line, given the total time that was last `announced`.
fn is_news(
    announced: Option<Duration>,
    elapsed: Duration,
    left: Duration,
    is_measured: bool,
) -> bool {
    let Some(announced) = announced else {
        return left >= ANNOUNCED_MIN && (is_measured || elapsed >= TIMING_MAX);
    };
    let promised = announced.saturating_sub(elapsed);
    let ratio = elapsed.saturating_add(left).div_duration_f64(announced);
    ratio.max(1.0 / ratio) >= CORRECTION_RATIO_MIN && rough(left) != rough(promised)
}

/// An estimated time, without the digits that it cannot have.
fn rough(time: Duration) -> String {
    match time.as_secs() {
        0..45 => "less than a minute".to_owned(),
        45..90 => "about a minute".to_owned(),
        secs @ 90..5_400 => format!("about {} minutes", (secs + 30) / 60),
        secs @ 5_400..172_800 => format!("about {} hours", (secs + 1_800) / 3_600),
        secs => format!("about {} days", secs / 86_400),
    }
}

/// A forecast looks at every cell, so it is not made after each short run.
const FORECAST_INTERVAL: Duration = Duration::from_millis(200);
/// A shorter wait is not announced.
const ANNOUNCED_MIN: Duration = Duration::from_secs(10);
/// After this time, a forecast is announced although some cells have not been timed.
const TIMING_MAX: Duration = Duration::from_secs(20);
/// A forecast is corrected if the total time has changed by this factor.
const CORRECTION_RATIO_MIN: f64 = 1.3;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_announced_once_runs_were_timed_and_again_if_it_proves_wrong() {
        // The announced total, the elapsed and the remaining seconds, and whether all cells were
        // timed.
        let steps = [
            (None, 2, 600, false, false),
            (None, 2, 600, true, true),
            (None, 20, 600, false, true),
            (None, 2, 5, true, false),
            (Some(620), 100, 600, true, false),
            (Some(620), 100, 900, true, true),
            (Some(620), 100, 200, true, true),
            (Some(20), 10, 30, true, false),
        ];
        for (announced, elapsed, left, is_measured, expected) in steps {
            let [elapsed, left] = [elapsed, left].map(Duration::from_secs);
            let announced = announced.map(Duration::from_secs);
            assert_eq!(is_news(announced, elapsed, left, is_measured), expected, "{left:?}");
        }
    }
}
