//! `synod sim`: runs scenarios in the simulator, and replays and shrinks failures.

mod batch;
#[cfg(test)]
mod effect_tests;
mod fields;
mod file;
mod real;
mod replay;
mod report;
mod run;
mod searches;
mod shrink;
mod spread;
mod trace;

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use synod_localnet::LocalnetError;
use synod_localnet::folder::scenario::RealScenario;
use synod_machine::PeerId;
use synod_scenario::{Progress, Watch, config};
use synod_sim::{TraceEvent, TraceFilter};

use super::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::render;
pub(super) use batch::{silence_panics, simulation_threads, single};
pub(super) use file::{ScenarioFile, name_files_from_anywhere};
use replay::ReplayArgs;
use run::RunArgs;
use shrink::ShrinkArgs;

/// `synod sim`.
#[derive(Debug, Subcommand)]
pub(super) enum SimCommand {
    /// List the scenarios that are part of the program, or those in a folder
    #[command(after_help = "Example:\n  synod sim list\n  synod sim list my-scenarios")]
    List {
        /// A folder with scenario files [default: scenarios, or the program's own if there is no
        /// such folder]
        #[arg(value_name = "DIR")]
        folder: Option<PathBuf>,
    },
    /// Replay a run and show the events before its failure
    Replay(ReplayArgs),
    /// Run a scenario with one or more seeds
    Run(RunArgs),
    /// Show all fields of a scenario file with their defaults; with --json as a JSON Schema
    #[command(after_help = "Example:\n  synod sim schema | less\n  synod sim schema --json > \
                            scenario.schema.json")]
    Schema,
    /// Reduce a failing scenario to a smaller one that fails in the same way
    Shrink(ShrinkArgs),
}

/// The options that override settings of a scenario.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Changes to the scenario")]
struct Overrides {
    /// The number of nodes [default: the scenario's]
    #[arg(long = "nodes", value_name = "N")]
    peers: Option<u32>,
    /// Encode and decode every message and record, as real nodes do; slower, with the same results
    #[arg(long)]
    codec: bool,
    /// Give any field of the scenario another value, such as links.delay=80ms or
    /// chain.engine.kind=pos; can be repeated
    #[arg(long, value_name = "FIELD=VALUE", value_parser = crate::units::assignment)]
    set: Vec<(String, String)>,
}

impl Overrides {
    /// Formats the options for the command line of a replay.
    fn options(&self) -> String {
        let peers = self.peers.map_or_else(String::new, |peers| format!(" --nodes {peers}"));
        let codec = if self.codec { " --codec" } else { "" };
        let set = self.set.iter().map(|(field, value)| {
            format!(" --set {}={}", crate::quote::quote(field), crate::quote::quote(value))
        });
        format!("{peers}{codec}{}", set.collect::<String>())
    }
}

pub(super) async fn run(context: &Context, command: SimCommand) -> Result<Exit, CommandError> {
    match command {
        SimCommand::List { folder } => list(context, folder.as_deref()),
        SimCommand::Replay(args) => replay::run(context, args).await,
        SimCommand::Run(args) if args.is_real() => run::run_real(context.shell, &args).await,
        SimCommand::Run(args) if args.is_viewed() => run::run_viewed(context, &args).await,
        SimCommand::Run(args) => run::run(context, args),
        SimCommand::Shrink(args) => shrink::run(context, &args),
        SimCommand::Schema => {
            let schema = config::schema();
            context.shell.result(&schema, || config::reference().trim_end().to_owned());
            Ok(Exit::Ok)
        }
    }
}

fn list(context: &Context, folder: Option<&Path>) -> Result<Exit, CommandError> {
    let folder = folder.or_else(|| Some(Path::new("scenarios")).filter(|folder| folder.is_dir()));
    let files = folder.map_or_else(|| Ok(ScenarioFile::all_bundled()), ScenarioFile::read_all)?;
    let rows: Vec<serde_json::Value> = files
        .iter()
        .map(|file| {
            let scenario = &file.scenario;
            serde_json::json!({
                "name": scenario.name,
                "file": file.path.display().to_string(),
                "peers": scenario.peers,
                "about": scenario.about,
            })
        })
        .collect();
    context.shell.result(&rows, || {
        let mut table = context.shell.table(&["SCENARIO", "#NODES", "#BLOCKS", "ABOUT"]);
        for ScenarioFile { scenario, .. } in &files {
            let blocks =
                scenario.stop.blocks.map_or_else(|| "-".to_owned(), |blocks| blocks.to_string());
            table.add_row([
                scenario.name.clone(),
                scenario.peers.to_string(),
                blocks,
                scenario.about.clone(),
            ]);
        }
        render(&table)
    });
    Ok(Exit::Ok)
}

/// Parses a range of seeds: `A..B` excludes B, `A..=B` includes it.
fn parse_seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let invalid =
        || format!("invalid range of seeds {text:?}; expected a range such as 1..=10 or 1..11");
    let (first, rest) = text.split_once("..").ok_or_else(invalid)?;
    let first: u64 = first.parse().map_err(|_| invalid())?;
    let last: u64 = match rest.strip_prefix('=') {
        Some(last) => last.parse().map_err(|_| invalid())?,
        None => rest.parse::<u64>().ok().and_then(|end| end.checked_sub(1)).ok_or_else(invalid)?,
    };
    if first <= last { Ok(first..=last) } else { Err(invalid()) }
}

/// The beginning of a scenario's trace: the events of its first `peers` nodes.
pub(super) fn first_events(
    context: &Context,
    path: &Path,
    seed: u64,
    peers: usize,
) -> Result<Vec<TraceEvent>, CommandError> {
    let file = ScenarioFile::read(path, &Overrides::default())?;
    file.protect(&context.outputs)?;
    let plan = file.plan(seed)?;
    let peers = (0..plan.graph.peer_count()).take(peers).map(PeerId).collect();
    let stop_soon =
        |progress: Progress| if progress.events > 1_000_000 { Watch::Stop } else { Watch::GoOn };
    let ended = synod_scenario::run(
        plan,
        Some(TraceFilter { peers, happenings_max: 20_000, ..TraceFilter::default() }),
        stop_soon,
    );
    let ended = ended.map_err(|broken| LocalnetError::Check { what: broken.to_string() })?;
    Ok(ended.world.recorder().map(|recorder| recorder.events().to_vec()).unwrap_or_default())
}

/// Reads a scenario for real nodes, with other values in some fields.
pub(super) fn real_scenario(
    path: &std::path::Path,
    set: &[(String, String)],
) -> Result<RealScenario, CommandError> {
    let file = ScenarioFile::with_fields(path, set)?;
    file.real_scenario(file.scenario.seed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_seeds_must_not_be_empty() {
        assert_eq!(parse_seeds("1..4"), Ok(1..=3));
        assert_eq!(parse_seeds("1..=4"), Ok(1..=4));
        assert_eq!(parse_seeds("0..=0"), Ok(0..=0));
        assert_eq!(parse_seeds("7..=18446744073709551615"), Ok(7..=u64::MAX));
        for text in ["", "3", "1..1", "4..2", "a..b", "0..0", "1..=18446744073709551616", "1...4"] {
            assert!(parse_seeds(text).is_err(), "{text:?} must be rejected");
        }
    }

    #[test]
    fn overrides_are_formatted_as_options() {
        assert_eq!(Overrides::default().options(), "");
        assert_eq!(
            Overrides {
                peers: Some(7),
                codec: true,
                set: vec![("links.delay".into(), "1 s".into())]
            }
            .options(),
            " --nodes 7 --codec --set links.delay='1 s'"
        );
    }
}
