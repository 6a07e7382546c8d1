//! Runs an experiment's cells with real processes.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use synod_experiment::Experiment;
use synod_experiment::grid::{GridCell, Workload};
use synod_experiment::knee::{KNEE_METRIC, find_knee};
use synod_experiment::record::{
    RunCost, RunRecord, Runner, SentMessages, SimulationRunner, computer_name,
};
use synod_experiment::summary::{Metric, Platform};
use synod_machine::MessageCount;

use super::{MACHINES, Options, metrics, search, window};
use crate::create::LOG;
use crate::error::LocalnetError;
use crate::machines::Placement;
use crate::scenario::RealScenario;

/// Runs cells with real processes, one at a time.
#[derive(Clone, Debug)]
pub struct RealPeers {
    /// The `synod` program that runs the peers.
    pub program: PathBuf,
    /// The directory for each run's temporary folder with keys, stores and logs.
    pub dir: PathBuf,
    /// The directory where each run's logs are kept, if any.
    pub logs: Option<PathBuf>,
    /// The machines of each network.
    pub placement: Placement,
}

impl Runner for RealPeers {
    fn place(&self) -> Platform {
        Platform::Real
    }

    fn metrics(&self, experiment: &Experiment) -> Vec<Metric> {
        if experiment.search.is_empty() {
            let knee = experiment.knee.map(|_| Metric::from(KNEE_METRIC));
            return knee.into_iter().chain(metrics::of_chains()).collect();
        }
        // The figures of the simulator, without the distribution of load and the messages for
        // publishing, which nodes do not report.
        let is_reported =
            |name: &str| !name.starts_with("load_") && name != "publish_messages_per_copy";
        let common = SimulationRunner
            .metrics(experiment)
            .into_iter()
            .filter(|metric| is_reported(&metric.name));
        common.chain(metrics::of_processes()).collect()
    }

    /// One, because two networks on one machine would disturb each other's measurements.
    fn jobs_max(&self) -> usize {
        1
    }

    fn run(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
        seed: u64,
        stop: &AtomicBool,
    ) -> Result<Option<(RunRecord, RunCost)>, String> {
        let started_at = Instant::now();
        let mut knee_rate = None;
        let mut curve = Vec::new();
        let mut carried = Vec::new();
        if let Some((knee, scenario)) = experiment.knee.as_ref().zip(cell.scenario()) {
            let first_rate = scenario.load.as_ref().and_then(|load| load.rate).unwrap_or(1.0);
            knee_rate = find_knee(knee, first_rate, |rate| {
                let Some(Measured { figures, .. }) =
                    self.measure(experiment, cell, seed, Some(rate), stop)?
                else {
                    return Ok(None);
                };
                curve.extend(figures.get("client_latency_p50").map(|latency| (rate, *latency)));
                let carried_rate = figures.get("payments_per_second").copied().unwrap_or(0.0);
                carried.push((rate, carried_rate));
                Ok(Some(carried_rate >= knee.committed * rate))
            })?;
        }
        let rate = experiment.knee.zip(knee_rate).map(|(knee, rate)| knee.share * rate);
        let Some(Measured { figures, sent, cpu_seconds }) =
            self.measure(experiment, cell, seed, rate, stop)?
        else {
            return Ok(None);
        };
        let figures = figures.into_iter().chain(knee_rate.map(|rate| (KNEE_METRIC.name, rate)));
        let figures = figures.map(|(name, figure)| (name.to_owned(), figure)).collect();
        let sent = sent.into_iter().map(|(kind, MessageCount { messages, bytes })| {
            (kind, SentMessages { messages, bytes })
        });
        let record = RunRecord {
            cell: cell.values.clone(),
            seed,
            figures,
            sent: sent.collect(),
            curve,
            carried,
            ..RunRecord::default()
        };
        let cost = RunCost {
            machine: match &self.placement {
                Placement::Hosts(hosts) => {
                    Vec::from_iter(hosts.iter().map(|it| &*it.name)).join(" ")
                }
                Placement::Here | Placement::Slurm(_) => computer_name(),
            },
            wall_seconds: started_at.elapsed().as_secs_f64(),
            cpu_seconds,
        };
        Ok(Some((record, cost)))
    }
}

impl RealPeers {
    /// Starts a network and measures it, with payments at `rate` if one is given. Returns `None` if
    /// `stop` is true.
    fn measure(
        &self,
        experiment: &Experiment,
        cell: &GridCell,
        seed: u64,
        rate: Option<f64>,
        stop: &AtomicBool,
    ) -> Result<Option<Measured>, String> {
        let name = format!("{:04}-{seed}", cell.number);
        let dir = self.dir.join(&name);
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let measured = runtime.map_err(|error| error.to_string())?.block_on(async {
            let options = Options {
                program: self.program.clone(),
                dir: dir.clone(),
                placement: self.placement.clone(),
                stop,
            };
            let measuring = async {
                match &cell.workload {
                    Workload::Attack(_) => {
                        Err(LocalnetError::unreal("attack", "`synod attack` attacks real peers"))
                    }
                    Workload::Chain(scenario) => {
                        let real_scenario =
                            RealScenario::new(scenario, seed, |name| cell.read(name))?;
                        window::measure(
                            &real_scenario,
                            rate,
                            cell.window,
                            &experiment.energy,
                            &options,
                        )
                        .await
                    }
                    Workload::Search(config) => search::measure(config, seed, &options).await,
                }
            };
            tokio::select! {
                biased;
                () = stopped(stop) => Ok(None),
                measured = measuring => match measured {
                    Err(LocalnetError::Interrupted) => Ok(None),
                    measured => measured.map(Some),
                },
            }
        });
        let logs_copied =
            self.logs.as_deref().map_or(Ok(()), |logs| keep_logs(&dir, &logs.join(&name)));
        // The operating system cleans its temporary directory eventually.
        let _ = fs::remove_dir_all(&dir);
        let _ = fs::remove_dir(&self.dir);
        let measured = measured.map_err(|error| error.to_string())?;
        logs_copied.map_err(|error| format!("keeping the peers' logs: {error}"))?;
        Ok(measured)
    }
}

/// Copies the peers' logs from a network's directory.
fn keep_logs(network: &Path, logs: &Path) -> io::Result<()> {
    fs::create_dir_all(logs)?;
    // A network that could not be created has no directory. The caller reports why.
    let Ok(entries) = fs::read_dir(network) else { return Ok(()) };
    for entry in entries {
        let entry = entry?;
        let log = entry.path().join(LOG);
        if log.is_file() {
            fs::copy(log, logs.join(entry.file_name()).with_extension("log"))?;
        } else if entry.file_name() == MACHINES {
            fs::copy(entry.path(), logs.join(MACHINES))?;
        }
    }
    Ok(())
}

/// Waits until `stop` becomes true.
async fn stopped(stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The measurements of a run.
pub(super) struct Measured {
    pub(super) figures: BTreeMap<&'static str, f64>,
    /// The messages that all peers sent within the window, by kind.
    pub(super) sent: BTreeMap<String, MessageCount>,
    /// The processor time of all peers within the window, in seconds.
    pub(super) cpu_seconds: f64,
}
