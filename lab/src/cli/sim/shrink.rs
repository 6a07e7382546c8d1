//! `synod sim shrink`: reduces a failing scenario to a smaller one that fails in the same way.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_localnet::LocalnetError;
use synod_scenario::Scenario;
use synod_scenario::checked_run::{RunOptions, examine_with_kind};
use synod_scenario::oracle::VerdictKind;
use synod_scenario::shrink::shrink;

use super::Overrides;
use super::batch::single;
use super::file::{ScenarioFile, SeededScenario, name_files_from_anywhere};
use crate::cli::context::Context;
use crate::cli::signals::{is_interrupted, workers};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::numbered_file;
use crate::shell::path_text;

/// `synod sim shrink`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod sim shrink failing.toml --seed 7 --out smaller.toml
  synod sim shrink --swarm pow --seed 7

Nodes, actions, moves and settings are removed as long as the run still fails in the same way.
The result is deterministic.")]
pub(in crate::cli) struct ShrinkArgs {
    /// The largest number of scenarios to try
    #[arg(long, value_name = "N", default_value_t = 500)]
    tries: usize,
    /// Write the smaller scenario to this file [default: FILE-shrunk.toml in the folder of FILE,
    /// with a number if that exists]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    scenario: SeededScenario,
}

/// The result of shrinking a scenario.
#[derive(Debug, Serialize)]
struct ShrinkReport {
    /// The file with the smaller scenario.
    #[serde(serialize_with = "path_text")]
    file: PathBuf,
    /// Whether a signal ended the search. The scenario is then the smallest so far.
    interrupted: bool,
    /// The number of scenarios that were tried.
    tries: usize,
    /// The number of nodes in the original and in the smaller scenario.
    peers: [u32; 2],
    /// The number of scheduled actions in the original and in the smaller scenario.
    actions: [usize; 2],
    /// The number of moves in the schedule of the original and of the smaller scenario.
    moves: [usize; 2],
    /// The reason for the failure.
    reason: String,
    /// The command that replays the failure.
    replay: String,
}

pub(super) fn run(context: &Context, args: &ShrinkArgs) -> Result<Exit, CommandError> {
    let seed = args.scenario.seed;
    let shell = context.shell;
    let file = args.scenario.read()?;
    let path =
        args.out.clone().unwrap_or_else(|| default_output(args.scenario.file.as_deref(), seed));
    let default = args.out.is_none().then(|| path.clone());
    file.protect(&context.outputs.clone().writing("--out", default))?;
    let Some(original) = failure_of(file.clone(), seed)? else {
        if is_interrupted() {
            return Err(LocalnetError::Interrupted.into());
        }
        let message = format!("{} does not fail with seed {seed}", file.path.display());
        return Err(CommandError::Usage { message });
    };
    let spinner = shell.spinner("shrinking");
    let mut tries = 0;
    let shrunk = shrink(&file.scenario, args.tries, |scenario| {
        if is_interrupted() {
            return false;
        }
        tries += 1;
        spinner.set_message(format!(
            "try {tries}: {} nodes, {} actions",
            scenario.peers,
            scenario.actions.len()
        ));
        let candidate = ScenarioFile { scenario: scenario.clone(), ..file.clone() };
        // An invalid candidate does not count as the same failure.
        matches!(failure_of(candidate, seed), Ok(Some(failure)) if failure.is_like(&original))
    });
    spinner.finish_and_clear();
    let mut scenario = shrunk.scenario;
    let folder = |path: &Path| path.parent().unwrap_or(Path::new("")).to_path_buf();
    if folder(&path) != folder(&file.path) {
        name_files_from_anywhere(&mut scenario, &folder(&file.path));
    }
    let written = match args.out {
        Some(_) => fs::write(&path, scenario.to_toml()).map(|()| path.clone()),
        None => numbered_file::create(&path, &scenario.to_toml()),
    };
    let path = written.map_err(|error| CommandError::io(&path, error))?;
    let smaller = ScenarioFile { path, swarm: None, scenario, overrides: Overrides::default() };
    let report = shrink_report(&file.scenario, &smaller, seed, tries, original.reason);
    shell.result(&report, || text(&report));
    Ok(if report.interrupted { Exit::Interrupted } else { Exit::Ok })
}

/// How a seed fails. `None` if it passes, or if a signal interrupted its run.
fn failure_of(file: ScenarioFile, seed: u64) -> Result<Option<Failure>, CommandError> {
    let options = RunOptions { checks: file.scenario.checks.clone(), ..RunOptions::default() };
    let run = move |seed| {
        file.plan(seed).map(|plan| {
            let (run, kind) = examine_with_kind(plan, &options, &mut |_| workers::watch());
            synod_scenario::Trial::discard(run.world);
            run.broken.map(|broken| Failure { kind, reason: broken.reason })
        })
    };
    match single(seed, run) {
        Some(Ok(failure)) => failure,
        Some(Err(panic)) => Ok(Some(Failure { kind: None, reason: panic.reason })),
        None => Ok(None),
    }
}

/// Why a run has failed.
struct Failure {
    /// The kind of the failed check. A broken invariant has none.
    kind: Option<VerdictKind>,
    reason: String,
}

impl Failure {
    /// Whether both have failed the same check, or have the same first line apart from its numbers.
    fn is_like(&self, other: &Self) -> bool {
        let wording = |failure: &Self| {
            let line = failure.reason.lines().next().unwrap_or_default();
            line.replace(|letter: char| letter.is_ascii_digit(), "")
        };
        self.kind == other.kind && (self.kind.is_some() || wording(self) == wording(other))
    }
}

/// The default path of the smaller scenario: beside the original file, or in the current folder if
/// there is none.
fn default_output(file: Option<&Path>, seed: u64) -> PathBuf {
    let Some(file) = file else { return PathBuf::from(format!("swarm-{seed}-shrunk.toml")) };
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    file.with_file_name(format!("{stem}-shrunk.toml"))
}

fn shrink_report(
    original: &Scenario,
    smaller: &ScenarioFile,
    seed: u64,
    tries: usize,
    reason: String,
) -> ShrinkReport {
    let scenario = &smaller.scenario;
    ShrinkReport {
        file: smaller.path.clone(),
        interrupted: is_interrupted(),
        tries,
        peers: [original.peers, scenario.peers],
        actions: [original.actions.len(), scenario.actions.len()],
        moves: [original.schedule.len(), scenario.schedule.len()],
        reason,
        replay: smaller.replay_command(seed),
    }
}

fn text(report: &ShrinkReport) -> String {
    let ShrinkReport { file, interrupted, tries, peers, actions, moves, reason, replay } = report;
    let partial = if *interrupted { "interrupted; so far " } else { "" };
    let moves = match moves {
        [0, _] => String::new(),
        [before, after] => format!(", {after} of {before} moves"),
    };
    format!(
        "{partial}reduced to {} of {} nodes{moves} and {} of {} actions after {tries} tries: \
         {}\nfailure: {reason}\nreplay: {replay}",
        peers[1],
        peers[0],
        actions[1],
        actions[0],
        file.display()
    )
}

#[cfg(test)]
mod tests {
    use synod_scenario::oracle::Oracle;
    use synod_sim::model::Topology;

    use super::*;

    #[test]
    fn the_kind_of_a_failure_ignores_numbers_and_details() {
        let are_alike = |kinds: [Option<VerdictKind>; 2], reasons: [&str; 2]| {
            let [one, other] =
                [0, 1].map(|index| Failure { kind: kinds[index], reason: reasons[index].into() });
            one.is_like(&other)
        };
        let [coins, block] = [Oracle::Coins, Oracle::Block].map(|it| Some(VerdictKind::Unsafe(it)));
        assert!(are_alike([coins, coins], ["peer 3 has 7", "a UTXO is missing"]));
        assert!(!are_alike([coins, block], ["peer 3", "peer 3"]));
        assert!(are_alike([None; 2], ["height 3 is above 2\n left: 3", "height 30 is above 7"]));
        assert!(!are_alike([None; 2], ["a lock is kept", "a lock is lost"]));
    }

    #[test]
    fn a_scenario_in_another_folder_finds_the_data_files() {
        let text = synod_scenario::bundled::text("pow-small").expect("a built-in scenario");
        let mut scenario = Scenario::parse(text).expect("a test parses all bundled scenarios");
        scenario.topology = Topology::File { path: "edges.txt".to_owned() };
        scenario.links.regions = Some("bitcoin".to_owned());
        name_files_from_anywhere(&mut scenario, "/data".as_ref());
        assert_eq!(scenario.topology, Topology::File { path: "/data/edges.txt".to_owned() });
        assert_eq!(scenario.links.regions.as_deref(), Some("bitcoin"));
        scenario.links.regions = Some("../latency.toml".to_owned());
        name_files_from_anywhere(&mut scenario, "/data".as_ref());
        assert_eq!(scenario.links.regions.as_deref(), Some("/data/../latency.toml"));
    }

    #[test]
    fn the_smaller_scenario_is_written_next_to_the_original() {
        assert_eq!(default_output(None, 3), PathBuf::from("swarm-3-shrunk.toml"));
        assert_eq!(default_output(Some("a/b.toml".as_ref()), 3), PathBuf::from("a/b-shrunk.toml"));
    }
}
