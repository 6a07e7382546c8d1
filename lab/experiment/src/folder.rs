//! The directory of an experiment: its definition, a file for each run, and the tables and the
//! summary of all runs.
//!
//! The path is `runs/NAME/TIME/`, and `runs/NAME/latest` links to the newest directory. The outcome
//! of a run is written as soon as the run ends, to its own file and atomically. An interrupted
//! experiment therefore loses no completed run, and can be resumed. The tables (`records.csv`,
//! `records.jsonl`, `traffic.csv`, `payments.csv` and others) and the summary can be made again
//! from the runs' files at any time. If the runs were simulated, the experiment determines every
//! byte of the tables and the summary, except for `costs.csv`.

mod runs;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_files::{DEFAULT_MODE, Durability};
use synod_machine::text;
use synod_records::digest;
pub use synod_records::file_digest;
use synod_scenario::readings::FILE as READINGS_FILE;
use synod_subprocess::protocols::Fingerprint;
use sysinfo::{CpuRefreshKind, System};

use crate::grid::GridCell;
use crate::inputs::{INPUTS, copy_name};
use crate::record::{RunCost, RunOutcome, RunRecord};
use crate::summary::{Metric, Platform, RunFailure, Summary};
use crate::{Experiment, ExperimentError, precision};

/// Describes how, where and when an experiment was run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// The version of the program.
    pub version: String,
    /// The commit that the program was built from.
    pub commit: String,
    /// The command line.
    pub command: Vec<String>,
    /// Where the nodes ran.
    pub place: Platform,
    /// The metrics that were measured.
    pub metrics: Vec<Metric>,
    /// The computer that ran the experiment.
    pub machine: ComputerInfo,
    /// The start time, in RFC 3339.
    pub begun: String,
    /// The time at which the experiment last ended or was interrupted.
    pub ended: Option<String>,
    /// How the grid was chosen.
    #[serde(default)]
    pub origin: Origin,
}

/// How the grid of an experiment was chosen, and what measures it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The command that runs a built-in experiment with this grid. Empty for an experiment from a
    /// file.
    pub command: String,
    /// The values of the full grid that are left out, such as `peers = 32, 64`.
    pub left_out: Vec<String>,
    /// The axes that `--only` has named. The first table has all their values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub named: Vec<String>,
    /// The [`MODELS`] of the release that began the experiment; 0 in the first release.
    #[serde(default)]
    pub models: u32,
    /// The digest of the experiment as it was begun, which [`ExperimentFolder::create`] sets. Once
    /// the experiment is edited, `command` and `left_out` no longer describe it.
    #[serde(default)]
    pub digest: Option<String>,
    /// The [digest](file_digest) of the program's file. Only that build may add runs: a version and
    /// a commit say nothing of uncommitted changes, or of a user's own engines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The protocols of `--protocol` that its cells run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub protocols: Vec<Fingerprint>,
}

/// Raised when a correction makes records incomparable with earlier ones.
pub const MODELS: u32 = 4;

/// The hardware and operating system of a computer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ComputerInfo {
    /// The operating system.
    pub system: String,
    /// The model of the processor.
    pub processor: String,
    /// The number of cores that this program may use.
    pub cores: usize,
    /// The size of the memory in bytes, if known.
    pub memory_bytes: Option<u64>,
}

impl ComputerInfo {
    /// The computer that this program runs on.
    pub fn this() -> Self {
        let mut system = System::new();
        system.refresh_cpu_list(CpuRefreshKind::nothing());
        system.refresh_memory();
        let model = system.cpus().first().map(|cpu| cpu.brand().trim());
        Self {
            system: format!(
                "{} {} {}",
                std::env::consts::OS,
                System::kernel_version().unwrap_or_default(),
                std::env::consts::ARCH
            ),
            processor: model.filter(|model| !model.is_empty()).unwrap_or("unknown").to_owned(),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: Some(system.total_memory()).filter(|bytes| *bytes > 0),
        }
    }
}

/// The directory of an experiment. The experiment and the manifest are read once, so an edit does
/// not reach runs that are under way.
#[derive(Clone, Debug)]
pub struct ExperimentFolder {
    path: PathBuf,
    experiment: Experiment,
    /// The text of the experiment, in which errors are located.
    text: String,
    manifest: Manifest,
}

/// The experiment and the results of its runs.
#[derive(Clone, Debug)]
pub struct Results {
    /// The experiment.
    pub experiment: Experiment,
    /// How, where and when it was run.
    pub manifest: Manifest,
    /// The records of completed runs, ordered by cell and then by seed.
    pub records: Vec<RunRecord>,
    /// The costs of these runs, in the same order.
    pub costs: Vec<RunCost>,
    /// The failed runs.
    pub failures: Vec<RunFailure>,
}

impl ExperimentFolder {
    /// Creates a new directory below `runs`, and links `latest` to it.
    pub fn create(
        runs: &Path,
        experiment: &Experiment,
        manifest: &Manifest,
    ) -> Result<Self, ExperimentError> {
        let parent = runs.join(&experiment.name);
        fs::create_dir_all(&parent)
            .map_err(|error| ExperimentError::file(&parent, "creating", error))?;
        let name = manifest.begun.replace(':', "-");
        let mut path = parent.join(&name);
        for number in 2.. {
            match fs::create_dir(&path) {
                Ok(()) => break,
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {
                    path = parent.join(format!("{name}-{number}"))
                }
                Err(error) => return Err(ExperimentError::file(&path, "creating", error)),
            }
        }
        let text = experiment.to_toml();
        let mut manifest = manifest.clone();
        manifest.origin.digest = Some(digest(&text));
        let folder = Self { path, experiment: experiment.clone(), text, manifest };
        folder.write(EXPERIMENT_FILE, folder.text.as_bytes())?;
        folder.write_manifest(&folder.manifest)?;
        folder.create_dir(RUNS_DIR)?;
        folder.link_latest(&parent);
        Ok(folder)
    }

    /// Opens an existing directory.
    pub fn open(path: &Path) -> Result<Self, ExperimentError> {
        let file = path.join(EXPERIMENT_FILE);
        if !file.is_file() {
            return Err(ExperimentError::file(file, "reading", "no experiment was run here"));
        }
        let text = read(&file)?;
        let experiment = Experiment::parse(&text)?;
        let manifest = read_json(&path.join(MANIFEST_FILE))?;
        // `latest` links to another directory as soon as the experiment is begun anew.
        let target = fs::read_link(path.components().as_path()).ok();
        let path = target.map_or_else(|| path.to_path_buf(), |target| path.with_file_name(target));
        Ok(Self { path, experiment, text, manifest })
    }

    /// Locks the directory for a process that runs the whole experiment. The lock lasts until the
    /// returned file is closed.
    pub fn lock(&self) -> Result<fs::File, ExperimentError> {
        self.lock_with(fs::File::try_lock, Duration::ZERO)
    }

    /// Locks the directory for one of several processes that each run a share of the experiment.
    /// The lock lasts until the returned file is closed.
    pub fn lock_shared(&self) -> Result<fs::File, ExperimentError> {
        self.lock_shared_within(Duration::ZERO)
    }

    /// As [`lock_shared`](Self::lock_shared), but waits up to `limit` for a process that has locked
    /// the whole directory. The process that submits a job to a cluster does so for a moment, in
    /// which the job's first tasks can start.
    pub fn lock_shared_within(&self, limit: Duration) -> Result<fs::File, ExperimentError> {
        self.lock_with(fs::File::try_lock_shared, limit)
    }

    fn lock_with(
        &self,
        lock: fn(&fs::File) -> Result<(), fs::TryLockError>,
        limit: Duration,
    ) -> Result<fs::File, ExperimentError> {
        let path = self.path.join(LOCK_FILE);
        // Over NFS, a shared lock needs read access.
        let file =
            fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path);
        let file = file.map_err(|error| ExperimentError::file(&path, "creating", error))?;
        let start = Instant::now();
        loop {
            match lock(&file) {
                Ok(()) => return Ok(file),
                Err(fs::TryLockError::WouldBlock) if start.elapsed() < limit => {
                    std::thread::sleep(LOCK_INTERVAL)
                }
                Err(fs::TryLockError::WouldBlock) => {
                    return Err(ExperimentError::file(
                        &self.path,
                        "running",
                        "another process is running it",
                    ));
                }
                Err(fs::TryLockError::Error(error)) => {
                    return Err(ExperimentError::file(&path, "locking", error));
                }
            }
        }
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The experiment.
    pub const fn experiment(&self) -> &Experiment {
        &self.experiment
    }

    /// Reads the manifest.
    pub fn manifest(&self) -> Result<Manifest, ExperimentError> {
        read_json(&self.path.join(MANIFEST_FILE))
    }

    /// Writes the manifest.
    pub fn write_manifest(&self, manifest: &Manifest) -> Result<(), ExperimentError> {
        self.write(MANIFEST_FILE, to_json(manifest).as_bytes())
    }

    /// The number of runs that a cell needs: the first stage until that has ended, and then also
    /// the second.
    pub(crate) fn runs_of(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
    ) -> Result<u32, ExperimentError> {
        let first_stage = experiment.first_stage();
        if experiment.precision.is_none() {
            return Ok(first_stage);
        }
        let mut records = Vec::new();
        for seed in experiment.seeds(first_stage) {
            match self.load(cell, seed)? {
                Some(RunOutcome::Done { record, .. }) => records.push(record),
                Some(RunOutcome::Failed(_)) | None => return Ok(first_stage),
            }
        }
        Ok(precision::runs_needed(experiment, &self.manifest.metrics, &records))
    }

    /// The results of all runs so far.
    pub fn results(&self, cells: &[GridCell]) -> Result<Results, ExperimentError> {
        let experiment = self.experiment.clone();
        let mut records = Vec::new();
        let mut costs = Vec::new();
        let mut failures = Vec::new();
        for cell in cells {
            for seed in experiment.seeds(self.runs_of(&experiment, cell)?) {
                match self.load(cell, seed)? {
                    Some(RunOutcome::Done { record, cost }) => {
                        records.push(record);
                        costs.push(cost);
                    }
                    Some(RunOutcome::Failed(failure)) => failures.push(failure),
                    None => {}
                }
            }
        }
        let mut manifest = self.manifest.clone();
        if manifest.origin.digest.as_ref().is_some_and(|it| *it != digest(&experiment.to_toml())) {
            manifest.origin.command.clear();
            manifest.origin.left_out.clear();
        }
        Ok(Results { experiment, manifest, records, costs, failures })
    }

    /// Copies the cells' files into the folder.
    pub fn save_inputs(&self, cells: &[GridCell]) -> Result<(), ExperimentError> {
        let files = BTreeMap::from_iter(cells.iter().flat_map(|cell| &cell.files));
        let Some(cell) = cells.iter().find(|cell| !cell.files.is_empty()) else { return Ok(()) };
        self.create_dir(INPUTS)?;
        // Copies without this file count as those of an earlier release.
        self.write(&format!("{INPUTS}/{READINGS_FILE}"), cell.readings.to_json().as_bytes())?;
        files.into_iter().try_for_each(|(name, text)| self.write(&copy_name(name), text.as_bytes()))
    }

    /// Reads the summary.
    pub fn summary(&self) -> Result<Summary, ExperimentError> {
        read_json(&self.path.join(SUMMARY_FILE))
    }

    /// Writes a file atomically.
    pub fn write(&self, name: &str, bytes: &[u8]) -> Result<(), ExperimentError> {
        let path = self.path.join(name);
        synod_files::write(&path, bytes, DEFAULT_MODE, Durability::File)
            .map_err(|error| ExperimentError::file(path, "writing", error))
    }

    /// Creates a subdirectory if it does not exist.
    pub fn create_dir(&self, name: &str) -> Result<(), ExperimentError> {
        let path = self.path.join(name);
        fs::create_dir_all(&path).map_err(|error| ExperimentError::file(path, "creating", error))
    }

    /// Links `latest` to this directory. The link is a convenience, so errors are ignored.
    fn link_latest(&self, parent: &Path) {
        let latest = parent.join("latest");
        let draft = parent.join(".latest");
        let Some(name) = self.path.file_name() else { return };
        let _ = fs::remove_file(&draft);
        if symlink(name, &draft).is_ok() {
            let _ = fs::rename(&draft, &latest);
        }
    }
}

/// The time between two tries to lock a directory.
const LOCK_INTERVAL: Duration = Duration::from_millis(100);

/// The current time in RFC 3339, to the second.
pub fn now() -> String {
    humantime::format_rfc3339_seconds(SystemTime::now()).to_string()
}

/// Reads a file that the user may have saved again, in another encoding.
fn read(path: &Path) -> Result<String, ExperimentError> {
    let bytes = fs::read(path).map_err(|error| ExperimentError::file(path, "reading", error))?;
    text::decode(&bytes).map_err(|error| ExperimentError::file(path, "reading", error))
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, ExperimentError> {
    serde_json::from_str(&read(path)?)
        .map_err(|error| ExperimentError::file(path, "reading", error))
}

/// A value as indented JSON.
pub fn to_json<T: Serialize>(value: &T) -> String {
    serde_json::to_string_pretty(value).expect("the value can be written as JSON")
}

const RUNS_DIR: &str = "cells";
/// The processes that run the experiment lock this file.
const LOCK_FILE: &str = ".lock";
/// The file name of the experiment's definition.
pub const EXPERIMENT_FILE: &str = "experiment.toml";
/// The file name of the manifest.
pub const MANIFEST_FILE: &str = "manifest.json";
/// The file name of the summary.
pub const SUMMARY_FILE: &str = "summary.json";
