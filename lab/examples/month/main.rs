//! Drives a real network through what a month brings: restarts, kills, power cuts, wrong clocks,
//! full disks, other settings, partitions and delays, one after the other and under a steady load.
//! `scripts/stress/month` runs it.
//!
//! After each event the peers must agree on a chain that has every acknowledged payment exactly
//! once, and the coins must add up. No peer may use more memory or disk space than its limits
//! allow.

mod accounts;
mod events;
mod journal;
mod load;
mod network;
mod program;
#[expect(dead_code, reason = "a month needs the program's engines, but not its `main`")]
#[path = "../../src/main.rs"]
mod protocols;
mod resources;
mod schedule;
mod story;
mod tools;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use synod_localnet::description::settings::Consensus;
use synod_machine::Rng;
use synod_sim::model::Span;
use tokio::signal::unix::{SignalKind, signal};

use events::Outcome;
use journal::{Entry, Journal, Plan};
use load::Acknowledgements;
use network::LoadedNetwork;
use program::Program;
use resources::Resources;
use schedule::{Kind, Schedule};
use story::Story;
use tools::{FakeTime, SmallDisk};

/// Drive a real network through what a month brings, and check that nothing is lost.
///
/// A run can be interrupted at any time: the same command goes on with it.
#[derive(Debug, Parser)]
#[command(name = "scripts/stress/month")]
#[command(after_help = "\
Example:
  scripts/stress/month --short                      # ten minutes
  scripts/stress/month --part 30m                   # half an hour of two; the same command goes on
  scripts/stress/month --seed 7 --consensus pbft --out /tmp/votes

Exit codes: 0 all checks have passed, 5 a check has failed, 8 not done yet")]
struct Options {
    /// The folder of the run: its network, events, tables and plots
    #[arg(long, value_name = "DIR", default_value = ".synod/month")]
    out: PathBuf,
    /// The duration of the run, without the time between its parts
    #[arg(long, value_name = "TIME", default_value = "2h")]
    duration: Span,
    /// The same as --duration 10m
    #[arg(long, conflicts_with = "duration")]
    short: bool,
    /// End after the event that happens at this time; the same command goes on later
    #[arg(long, value_name = "TIME")]
    part: Option<Span>,
    /// Repeat the events of the run with this seed [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The consensus engine
    #[arg(long, default_value = "pow", value_parser = engine_names())]
    consensus: String,
    /// The number of peers
    #[arg(
        long,
        value_name = "N",
        default_value_t = 5,
        value_parser = clap::value_parser!(u16).range(4..=50)
    )]
    nodes: u16,
    /// The number of payments per second
    #[arg(long, default_value_t = 50.0)]
    rate: f64,
    /// Print only the result, as JSON
    #[arg(long)]
    json: bool,
    /// The program to test [default: the one that was built with this]
    #[arg(long, value_name = "FILE", env = "SYNOD")]
    program: Option<PathBuf>,
}

/// How this part of the run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// A check failed. The journal says which.
    Failed,
    /// The run has come to its end, and all checks of this part have passed.
    Finished,
    /// The part is over, or a signal ended it.
    Interrupted,
}

fn engine_names() -> Vec<&'static str> {
    synod_consensus::engine::all().map(|about| about.name).collect()
}

#[tokio::main]
async fn main() -> ExitCode {
    let _ = protocols::program();
    let options = Options::parse();
    match run(&options).await {
        Ok(code) => code,
        Err(message) => {
            eprintln!("error: {message}");
            ExitCode::from(3)
        }
    }
}

async fn run(options: &Options) -> Result<ExitCode, String> {
    let mut journal = open_journal(options)?;
    let program = Program { path: program_path(options)?, dir: journal.path("net") };
    network::stop_all(&program, &journal.path("")).await;
    remove_small_disk(&journal).await?;
    let resources = Resources::new(program.dir.clone(), journal.path(""), journal.elapsed());
    let acknowledgements = Acknowledgements::open(&journal.path("acknowledged"))?;
    let mut network =
        LoadedNetwork::new(program.clone(), acknowledgements, &resources, &journal.plan);
    let story = Story::new(options.json, journal.plan.seconds);
    let possible = possible_kinds().await;
    story.begin(&journal, &possible);

    let mut interrupt = signal(SignalKind::interrupt()).map_err(|error| error.to_string())?;
    let mut terminate = signal(SignalKind::terminate()).map_err(|error| error.to_string())?;
    let end = tokio::select! {
        end = go_on(options, &mut journal, &mut network, &story, &possible) => end,
        error = resources.watch() => Err(error),
        _ = interrupt.recv() => Ok(End::Interrupted),
        _ = terminate.recv() => Ok(End::Interrupted),
    };
    let end = match end {
        Ok(end) => end,
        Err(text) => {
            let entry = Entry { failed: true, text, ..Entry::end(resources.elapsed()) };
            story.tell(&entry);
            journal.append(entry)?;
            End::Failed
        }
    };
    // The load may have ended by itself, which is one of the failures.
    let _ = network.stop_load().await;
    network.acknowledgements.update()?;
    // After a failure the network runs on, so that people can look at it.
    if end != End::Failed {
        network::stop_all(&program, &journal.path("")).await;
        remove_small_disk(&journal).await?;
    }
    resources.draw().map_err(|error| format!("the plots cannot be written: {error}"))?;
    Ok(story.end(&journal, end, &network, resources.peaks()))
}

/// Lets one event happen after the other until the run or this part of it is over.
async fn go_on(
    options: &Options,
    journal: &mut Journal,
    network: &mut LoadedNetwork<'_>,
    story: &Story,
    possible: &[Kind],
) -> Result<End, String> {
    let start = Instant::now();
    let duration = Duration::from_secs(journal.plan.seconds);
    let earlier = journal.elapsed();
    let elapsed = || earlier + start.elapsed();
    let nodes = journal.plan.nodes;
    // Of four validators one may fail, and of five miners two leave a majority.
    let away_max = if journal.plan.consensus.makers() == synod_consensus::engine::Makers::Miners {
        (nodes - 1) / 2
    } else {
        (nodes - 1) / 3
    };
    let schedule = Schedule { seed: journal.plan.seed, peers: nodes, away_max };
    network.start(&journal.plan, duration.saturating_sub(earlier) + LATE_MAX).await?;
    network.settle().await?;
    while elapsed() < duration {
        let event = schedule.event(journal.events(), possible);
        story.announce(elapsed(), event.kind);
        let outcome = match events::happen(&event, network, journal).await {
            Ok(outcome) => network.settle().await.map(|()| outcome),
            Err(message) => Err(message),
        };
        let failed = outcome.is_err();
        let Outcome { text, restart_seconds } = outcome.unwrap_or_else(Outcome::new);
        let entry = Entry {
            kind: Some(event.kind),
            seconds: elapsed().as_secs_f64(),
            text,
            failed,
            restart_seconds,
        };
        story.tell(&entry);
        journal.append(entry)?;
        tell_exceeded(network, journal, story)?;
        if failed {
            return Ok(End::Failed);
        }
        if options.part.is_some_and(|part| start.elapsed() > part.duration()) {
            return Ok(End::Interrupted);
        }
    }
    let Outcome { text, restart_seconds } = events::finish(network).await?;
    tell_exceeded(network, journal, story)?;
    let entry = Entry { text, restart_seconds, ..Entry::end(elapsed()) };
    story.tell(&entry);
    journal.append(entry)?;
    Ok(End::Finished)
}

/// Tells which peers have used too much memory or disk space since the last call. The run goes on,
/// because other events can show more.
fn tell_exceeded(
    network: &LoadedNetwork<'_>,
    journal: &mut Journal,
    story: &Story,
) -> Result<(), String> {
    for text in network.resources.take_exceeded() {
        let entry = Entry { failed: true, text, ..Entry::end(network.resources.elapsed()) };
        story.tell(&entry);
        journal.append(entry)?;
    }
    Ok(())
}

/// The longest time that the last event may take after the end of the run. The load ends by itself
/// then.
const LATE_MAX: Duration = Duration::from_secs(600);

fn open_journal(options: &Options) -> Result<Journal, String> {
    let plan = Plan {
        seed: options.seed.unwrap_or_else(|| {
            Rng::new(network::unix_ms(), 0, "month-seed").next_u64() % 1_000_000
        }),
        consensus: Consensus::named(&options.consensus)
            .expect("the option takes only known engines"),
        nodes: usize::from(options.nodes),
        rate: options.rate,
        seconds: if options.short { 600 } else { options.duration.duration().as_secs() },
    };
    let journal = Journal::open(&options.out, &plan)?;
    let out = options.out.display();
    let plan = Plan { seed: options.seed.unwrap_or(journal.plan.seed), ..plan };
    if journal.plan != plan {
        return Err(format!(
            "{out} has a run with other options: {}; choose another --out",
            journal.plan
        ));
    }
    if journal.is_finished() {
        return Err(format!(
            "the run in {out} is finished; remove the folder or choose another --out"
        ));
    }
    Ok(journal)
}

/// The program that was built beside this one, if no other is given.
fn program_path(options: &Options) -> Result<PathBuf, String> {
    let own = std::env::current_exe().map_err(|error| error.to_string())?;
    // This is target/PROFILE/examples/month.
    let built = || own.ancestors().nth(2).map(|folder| folder.join("synod"));
    let path = options.program.clone().or_else(built).unwrap_or_default();
    path.canonicalize().map_err(|error| {
        format!("{}: {error}; build it, or name it with --program", path.display())
    })
}

/// The kinds of events for which this system has the tools.
async fn possible_kinds() -> Vec<Kind> {
    let has_clocks = FakeTime::find().is_some();
    let has_disks = SmallDisk::is_possible().await;
    let is_possible = |kind: &Kind| match kind {
        Kind::Clock => has_clocks,
        Kind::FullDisk => has_disks,
        _ => true,
    };
    Kind::ALL.into_iter().filter(is_possible).collect()
}

/// Copies back the data of a peer whose disk was full when the run was interrupted. The peer must
/// be stopped.
async fn remove_small_disk(journal: &Journal) -> Result<(), String> {
    let Some(disk) = journal.small_disk() else { return Ok(()) };
    let lost = |error| {
        format!(
            "{error}\nThe data of a peer were in memory, and are lost if the machine has \
             restarted: choose another --out"
        )
    };
    disk.unmount().await.map_err(lost)?;
    journal.set_small_disk(None)
}
