//! The files of an experiment's runs, `cells/CELL-SEED.json`, and the check that they belong to it.
//!
//! A user may edit `experiment.toml` to add repetitions or cells. A cell keeps the number under
//! which its runs were saved, wherever it then is in the grid. An edit that changes a saved run's
//! definition, or that leaves a saved run out, is refused. Runs from releases without digests can
//! only be checked by their labels.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use synod_files::{DEFAULT_MODE, Durability};
use synod_records::{RunDefinition, SavedRun};

use super::{EXPERIMENT_FILE, ExperimentFolder, MANIFEST_FILE, Manifest, RUNS_DIR, read};
use crate::definition::{self, FieldChange, changes};
use crate::grid::{self, GridCell};
use crate::record::RunOutcome;
use crate::{ExperimentError, inputs, precision};

impl ExperimentFolder {
    /// The cells of the experiment's grid, each with the number that it has in this directory.
    ///
    /// # Errors
    /// Names the field, if the experiment was edited by more than added repetitions and cells.
    pub fn cells(&self) -> Result<Vec<GridCell>, ExperimentError> {
        let mut cells = grid::cells(&self.experiment, &self.text)?;
        crate::transport::migrate(&mut cells, self.manifest.origin.models);
        inputs::load(&mut cells, &self.path)?;
        let by_labels: BTreeMap<&[String], usize> =
            cells.iter().enumerate().map(|(index, cell)| (&cell.values[..], index)).collect();
        let mut numbers = BTreeMap::new();
        for (number, seeds) in self.saved_seeds()? {
            // The seeds between these two are checked when they are loaded.
            let ends = [seeds.first(), seeds.last()].into_iter().flatten().collect::<BTreeSet<_>>();
            for &seed in ends {
                let name = run_file(number, seed);
                let saved = self.read_run(&name)?;
                let index = by_labels.get(saved.labels()).copied().or_else(|| {
                    cells.iter().position(|cell| self.has_new_axes(cell, seed, &saved))
                });
                let Some(index) = index else {
                    self.check_left_out(&name, &saved)?;
                    continue;
                };
                self.check(&name, &saved, &cells[index], seed)?;
                self.check_seed(&name, &saved, seed)?;
                if let Some(other) = numbers.insert(index, number).filter(|it| *it != number) {
                    let reason = format!(
                        "the same cell also has runs under the number {other}; remove those of \
                         one number"
                    );
                    return Err(ExperimentError::file(self.path.join(name), "reading", reason));
                }
            }
        }
        // New cells take the free numbers in order. Processes that share the runs therefore agree
        // on them, whichever of these cells already have runs.
        let taken: BTreeSet<usize> = numbers.values().copied().collect();
        let mut free = (0..usize::MAX).filter(|number| !taken.contains(number));
        for (index, cell) in cells.iter_mut().enumerate() {
            let number = numbers.get(&index).copied().or_else(|| free.next());
            cell.number = number.expect("there are more numbers than cells");
        }
        Ok(cells)
    }

    /// Saves the outcome of a run.
    pub fn save(
        &self,
        cell: &GridCell,
        seed: u64,
        outcome: &RunOutcome,
    ) -> Result<(), ExperimentError> {
        self.write(&run_file(cell.number, seed), &self.encode(cell, seed, outcome))
    }

    /// Saves the outcome of a run unless the run already has one. Returns whether it was saved.
    pub(crate) fn save_if_absent(
        &self,
        cell: &GridCell,
        seed: u64,
        outcome: &RunOutcome,
    ) -> Result<bool, ExperimentError> {
        let path = self.path.join(run_file(cell.number, seed));
        let bytes = self.encode(cell, seed, outcome);
        match synod_files::write_new(&path, &bytes, DEFAULT_MODE, Durability::Unsynced) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(false),
            Err(error) => Err(ExperimentError::file(path, "writing", error)),
        }
    }

    /// Removes the outcome of a run.
    pub fn remove(&self, cell: &GridCell, seed: u64) -> Result<(), ExperimentError> {
        let path = self.path.join(run_file(cell.number, seed));
        synod_files::remove_file(&path)
            .map_err(|error| ExperimentError::file(path, "removing", error))
    }

    /// Makes files visible that other computers wrote. Over NFS, a new file may otherwise seem to
    /// be missing for a minute.
    pub fn refresh(&self) {
        // Opening a directory makes an NFS client update it. An error would also show when the
        // files are read.
        let _ = fs::read_dir(self.path.join(RUNS_DIR)).map(Iterator::count);
    }

    /// Whether a run has an outcome.
    pub fn has_ended(&self, cell: &GridCell, seed: u64) -> bool {
        self.path.join(run_file(cell.number, seed)).exists()
    }

    /// The outcome of a run, or `None` if it has not ended.
    ///
    /// # Errors
    /// Names the field, if the saved run has another definition.
    pub fn load(&self, cell: &GridCell, seed: u64) -> Result<Option<RunOutcome>, ExperimentError> {
        if !self.has_ended(cell, seed) {
            return Ok(None);
        }
        let name = run_file(cell.number, seed);
        let saved = self.read_run(&name)?;
        self.check(&name, &saved, cell, seed)?;
        let SavedRun { mut outcome, digest, .. } = saved;
        // The saved labels lack the axes that were added since.
        match &mut outcome {
            RunOutcome::Done { record, .. } => {
                record.cell.clone_from(&cell.values);
                record.digest = digest;
            }
            RunOutcome::Failed(failure) => failure.cell.clone_from(&cell.values),
        }
        Ok(Some(outcome))
    }

    fn definition(&self, cell: &GridCell, seed: u64) -> RunDefinition {
        let Manifest { place, origin, .. } = &self.manifest;
        definition::of_run(&self.experiment, *place, origin.models, cell, seed)
    }

    fn encode(&self, cell: &GridCell, seed: u64, outcome: &RunOutcome) -> Vec<u8> {
        SavedRun::encode(self.definition(cell, seed), self.manifest.origin.program.clone(), outcome)
    }

    fn read_run(&self, name: &str) -> Result<SavedRun, ExperimentError> {
        let path = self.path.join(name);
        SavedRun::decode(&read(&path)?)
            .map_err(|error| ExperimentError::file(path, "reading", error))
    }

    /// The seeds of the saved runs, by the number of their cell.
    fn saved_seeds(&self) -> Result<BTreeMap<usize, BTreeSet<u64>>, ExperimentError> {
        let path = self.path.join(RUNS_DIR);
        let error = |error| ExperimentError::file(&path, "reading", error);
        let mut seeds: BTreeMap<usize, BTreeSet<u64>> = BTreeMap::new();
        // Archives and version control may drop an empty directory.
        if !path.exists() {
            return Ok(seeds);
        }
        for entry in fs::read_dir(&path).map_err(error)? {
            let name = entry.map_err(error)?.file_name();
            if let Some((number, seed)) = name.to_str().and_then(parse_run_file) {
                seeds.entry(number).or_default().insert(seed);
            }
        }
        Ok(seeds)
    }

    /// Whether a saved run is this cell's, from before axes were added to the grid.
    fn has_new_axes(&self, cell: &GridCell, seed: u64, saved: &SavedRun) -> bool {
        let mut labels = cell.values.iter();
        let is_same = |stored| changes(stored, &self.definition(cell, seed)).is_empty();
        saved.labels().iter().all(|saved| labels.any(|label| label == saved))
            && saved.definition.as_ref().is_some_and(is_same)
    }

    /// Checks that the run in the file `name` is the one of this cell and seed.
    fn check(
        &self,
        name: &str,
        saved: &SavedRun,
        cell: &GridCell,
        seed: u64,
    ) -> Result<(), ExperimentError> {
        let foreign = |reason| Err(ExperimentError::file(self.path.join(name), "reading", reason));
        let is_in_cell = saved.labels() == cell.values || self.has_new_axes(cell, seed, saved);
        if !is_in_cell || saved.seed() != seed {
            return foreign(format!(
                "it has seed {} of the cell {}, so the axes were changed, or it is from another \
                 folder",
                saved.seed(),
                saved.labels().join(" ")
            ));
        }
        // Releases that check no build may have added runs, for example as the tasks of a cluster.
        if saved.program != self.manifest.origin.program {
            return foreign(format!(
                "it is not from the build of synod in {MANIFEST_FILE}; remove the file to repeat \
                 the run"
            ));
        }
        let definition = self.definition(cell, seed);
        let Some(digest) = saved.digest.as_ref().filter(|it| **it != definition.digest()) else {
            return Ok(());
        };
        let Some(stored) = saved.definition.as_ref().filter(|it| it.digest() == *digest) else {
            return foreign("its `digest` is wrong; remove the file to repeat the run".to_owned());
        };
        let changes = changes(stored, &definition);
        if changes.is_empty() {
            return Ok(());
        }
        let mut described: Vec<String> = changes.iter().take(CHANGES_MAX).map(describe).collect();
        if changes.len() > CHANGES_MAX {
            described.push(format!("{} more fields differ", changes.len() - CHANGES_MAX));
        }
        Err(self.refusal(name, &described.join("; ")))
    }

    /// Refuses a run whose seed the experiment no longer has.
    fn check_seed(&self, name: &str, saved: &SavedRun, seed: u64) -> Result<(), ExperimentError> {
        let first_seed = self.experiment.first_seed;
        let runs = self.experiment.first_stage();
        let runs_max = self.experiment.precision.map_or(runs, |_| runs.max(precision::RUNS_MAX));
        let is_kept = seed.checked_sub(first_seed).is_some_and(|it| it < u64::from(runs_max));
        if is_kept || saved.digest.is_none() {
            return Ok(());
        }
        let change =
            format!("`first-seed` = {first_seed} and `repetitions` = {runs} leave out seed {seed}");
        Err(self.refusal(name, &change))
    }

    /// Refuses a run whose cell the grid no longer has.
    fn check_left_out(&self, name: &str, saved: &SavedRun) -> Result<(), ExperimentError> {
        if saved.digest.is_none() {
            return Ok(());
        }
        let axes = &self.experiment.axes;
        let labels = saved.labels();
        let cell = labels.join(" ");
        let lacking = axes.iter().zip(labels).find(|(axis, label)| !axis.labels().contains(label));
        let change = match lacking {
            _ if axes.len() != labels.len() => {
                let names: Vec<&str> = axes.iter().map(|axis| axis.name.as_str()).collect();
                format!("no cell of the `axes` ({}) is the same as this run's", names.join(", "))
            }
            Some((axis, label)) if axis.fields.is_empty() => {
                format!("the axis `{}` no longer has the case {label}", axis.name)
            }
            Some((axis, label)) => format!(
                "the axis `{}` no longer has the value {label} for `{}`",
                axis.name,
                axis.fields.join("`, `")
            ),
            None => format!("`skip` leaves out the cell {cell}"),
        };
        Err(self.refusal(name, &change))
    }

    fn refusal(&self, name: &str, change: &str) -> ExperimentError {
        ExperimentError::Changed {
            file: self.path.join(EXPERIMENT_FILE),
            run: name.to_owned(),
            change: change.to_owned(),
        }
    }
}

/// An error names at most this many fields.
const CHANGES_MAX: usize = 5;

fn describe(FieldChange { field, before, after }: &FieldChange) -> String {
    let [before, after] = [before, after].map(|value| value.as_deref().unwrap_or("not set"));
    format!("`{field}` was {before} and is now {after}")
}

fn run_file(number: usize, seed: u64) -> String {
    format!("{RUNS_DIR}/{number:04}-{seed}.json")
}

/// The number of the cell and the seed, if this is the name of a run's file.
fn parse_run_file(name: &str) -> Option<(usize, u64)> {
    let (number, seed) = name.strip_suffix(".json")?.split_once('-')?;
    let (number, seed) = (number.parse().ok()?, seed.parse().ok()?);
    (run_file(number, seed) == format!("{RUNS_DIR}/{name}")).then_some((number, seed))
}
