//! Plays a model for combinations of parameters.
//!
//! The results depend neither on the number of threads nor on the other cases, and a larger sample
//! begins with the runs of a smaller one.

use std::ops::RangeInclusive;

use synod_scenario::Watch;
use synod_scenario::theory::Wait;

use super::case::Case;
use super::findings::Findings;
use super::model::{Measure, Model, Prepared, Run};
use super::tally::{self, SampleSize};
use super::{GridProgress, validators};

/// A model and the cases to play.
///
/// ```
/// use synod_attacks::{Case, Model, Study};
/// use synod_scenario::Watch;
///
/// let study = Study::new(Model::PRE_MINING, Case::default(), 100..=100, 1)
///     .over(&[1, 3], |case, confirmations| case.confirmations = confirmations);
/// let findings = study.run(1, &mut |_| Watch::GoOn)?;
/// assert!(findings.cells[0].value > findings.cells[1].value);
/// # Ok::<(), synod_attacks::StudyError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Study {
    /// The strategy.
    pub model: &'static Model,
    /// The combinations of parameters.
    pub cases: Vec<Case>,
    /// The runs of a case. It gets as many as are needed to expect
    /// [`SUCCESSES_MIN`](super::SUCCESSES_MIN) successes. If that exceeds the range, it gets the
    /// fewest and is not tested.
    pub runs: RangeInclusive<u64>,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

/// Why a study cannot run.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("invalid {field}, {got}: expected {expected}")]
pub struct StudyError {
    /// The parameter's name.
    pub field: &'static str,
    /// The values that it may have.
    pub expected: String,
    /// The value that it has.
    pub got: String,
}

/// The maximum number of runs of a case.
const RUNS_MAX: u64 = 10_000_000;

impl Study {
    /// A study of one case.
    pub fn new(model: &'static Model, case: Case, runs: RangeInclusive<u64>, seed: u64) -> Self {
        Self { model, cases: vec![case], runs, seed }
    }

    /// Combines each case with each of the `values`, which change fastest.
    #[must_use]
    pub fn over<T: Copy>(self, values: &[T], set: fn(&mut Case, T)) -> Self {
        let mut cases = Vec::new();
        for mut case in self.cases {
            for value in values {
                set(&mut case, *value);
                cases.push(case);
            }
        }
        Self { cases, ..self }
    }

    /// Checks that the model can play all cases.
    pub fn check(&self) -> Result<(), StudyError> {
        let (&min, &max) = (self.runs.start(), self.runs.end());
        if min == 0 || min > max || max > RUNS_MAX {
            let expected = format!("1 to {RUNS_MAX}");
            return Err(StudyError { field: "runs", expected, got: format!("{min} to {max}") });
        }
        for case in &self.cases {
            for parameter in self.model.parameters {
                let range = &parameter.range;
                if let Some(got) = (parameter.value)(case).number().filter(|it| !range.contains(it))
                {
                    let expected = format!("{} to {}", range.start(), range.end());
                    return Err(StudyError {
                        field: parameter.name,
                        expected,
                        got: got.to_string(),
                    });
                }
            }
            if case.wait == Wait::Held && case.delay > 0.0 {
                let expected = "0, because the blocks come at fixed times".to_owned();
                return Err(StudyError { field: "delay", expected, got: case.delay.to_string() });
            }
            if case.engine.is_some() {
                validators::check(case)?;
            }
        }
        Ok(())
    }

    /// Plays all cases on this number of threads. `watch` gets the progress, and can stop them.
    pub fn run(
        &self,
        threads: usize,
        watch: &mut dyn FnMut(GridProgress) -> Watch,
    ) -> Result<Findings, StudyError> {
        self.check()?;
        let prepared: Vec<Prepared> = self.cases.iter().map(self.model.prepare).collect();
        let sizes: Vec<SampleSize> = prepared.iter().map(|it| self.size(it.expected)).collect();
        let run_counts: Vec<u64> = sizes.iter().map(|size| size.runs).collect();
        // A batch takes a few milliseconds, or one run.
        let batch_runs = if self.model.measure == Measure::Success { 64 } else { 1 };
        let (tallies, is_complete) = tally::run_cells(
            &run_counts,
            batch_runs,
            threads,
            &|cell, number, is_over| {
                (prepared[cell].play)(Run { seed: self.seed, number, is_over })
            },
            watch,
        );
        let expected = prepared.iter().map(|it| it.expected);
        Ok(Findings::new(self, expected.zip(sizes).collect(), tallies, is_complete))
    }

    fn size(&self, expected: Option<f64>) -> SampleSize {
        let runs = *self.runs.start();
        match (self.model.measure, expected) {
            (_, None) => SampleSize { runs, is_untested: true },
            // If success is impossible, a single one contradicts theory.
            (Measure::Success, Some(chance)) if chance > 0.0 => {
                SampleSize::of(chance, runs, *self.runs.end())
            }
            (_, Some(_)) => SampleSize { runs, is_untested: false },
        }
    }
}
