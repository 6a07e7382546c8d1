//! `synod attack search`: searches for the worst that faulty validators can do to an engine.

mod saving;
mod text;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use indicatif::ProgressBar;
use serde::Serialize;
use synod_attack_search::{Findings, Goal, Progress, Search, SearchError};
use synod_ledger::OTHER_VALIDATORS_MAX;
use synod_localnet::LocalnetError;
use synod_localnet::description::settings::Consensus;
use synod_scenario::ScenarioPlan;
use synod_subprocess::protocols::{self, ProtocolError};

use self::saving::Destination;
use crate::cli::signals::workers;
use crate::cli::sim::{ScenarioFile, simulation_threads};
use crate::cli::{COMMIT, choices};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::quote::{quote, quote_path};
use crate::shell::Shell;

/// `synod attack search`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack search --consensus jolteon --goal latency
  synod attack search --consensus jolteon --goal fairness --set chain.params.leader_rounds=2
  synod attack search --consensus pbft --goal safety --byzantine 2 --out fork.toml
  synod attack search --consensus pbft --goal liveness --nodes 4,5,6
  synod attack search --scenario my-network.toml --goal throughput --tries 500

The search runs in the simulator. It chooses the faulty validators, and tries random schedules of
moves, such as \"whenever p1 leads, p2 hears no votes\". The best one is shrunk, measured again on
fresh seeds, and saved as a scenario that `synod sim run FILE --view` shows.

The same options give the same result with any number of --jobs. Ctrl-C keeps the best attack so
far. The exit code is 5 if the engine has forked or has failed a check of its own, or if the goal
`liveness` has found a deadlock.")]
pub(in crate::cli) struct SearchArgs {
    /// The consensus engine, which must have validators
    #[arg(long, value_name = "ENGINE", value_parser = choices::consensus())]
    #[arg(required_unless_present = "scenario")]
    consensus: Option<Consensus>,
    /// The number of validators; for safety and liveness also a list such as 4,5,6, each of which
    /// gets all tries until one fails
    #[arg(long, value_name = "N", default_value = "4", value_delimiter = ',')]
    #[arg(value_parser = clap::value_parser!(u32).range(2..=OTHER_VALIDATORS_MAX as i64))]
    nodes: Vec<u32>,
    /// What the attack is to harm
    #[arg(long, default_value = "safety", value_parser = goals())]
    goal: Goal,
    /// The number of Byzantine validators [default: the faults that the engine tolerates]
    #[arg(long, value_name = "N")]
    byzantine: Option<u32>,
    /// The number of schedules to try
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=TRIES_MAX))]
    tries: u64,
    /// The seed from which the schedules are drawn
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
    /// Save the attack in this file, which must not exist [default: attack.toml, or the first free
    /// name such as attack-2.toml]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Attack the network of this scenario, with its engine, links and load
    #[arg(long, value_name = "FILE|NAME", conflicts_with_all = ["consensus", "nodes"])]
    scenario: Option<PathBuf>,
    /// Give any field of the network's scenario another value, such as links.delay=80ms or
    /// chain.params.timeout_ms=500; can be repeated
    #[arg(long, value_name = "FIELD=VALUE", value_parser = crate::units::assignment)]
    set: Vec<(String, String)>,
}

/// However few its tries, a search has about this many runs, which shrink and confirm.
const RUNS_MIN: u64 = 100;
/// Months of computing.
const TRIES_MAX: u64 = 1_000_000_000;

fn goals() -> impl TypedValueParser<Value = Goal> {
    let help = |goal| match goal {
        Goal::Safety => "Make two conflicting blocks final",
        Goal::Liveness => "Stop all commits, although the network heals",
        Goal::Latency => "Raise the median latency of transactions",
        Goal::Throughput => "Lower the number of transactions that are committed",
        Goal::Fairness => "Lower the honest validators' share of the blocks",
    };
    let values = Goal::ALL.map(|goal| PossibleValue::new(goal.name()).help(help(goal)));
    PossibleValuesParser::new(values).map(|name| {
        Goal::ALL.into_iter().find(|it| it.name() == name).expect("the parser accepts only these")
    })
}

/// The result of the command.
#[derive(Serialize)]
struct SearchReport {
    /// The commit that the program was built from.
    commit: &'static str,
    /// The options that determine the result, as a command.
    command: String,
    /// The result in one sentence.
    conclusion: String,
    /// The scenario of the attack.
    file: Option<String>,
    /// The scenario in which a check of the engine has failed.
    violation_file: Option<String>,
    wall_seconds: f64,
    /// The sizes of `--nodes` before that of the findings. Nothing was found with them.
    earlier: Vec<Findings>,
    /// Whether `--nodes` has chosen the size.
    #[serde(skip)]
    has_nodes: bool,
    #[serde(flatten)]
    findings: Findings,
}

pub(super) fn run(shell: Shell, args: &SearchArgs) -> Result<Exit, CommandError> {
    synod_subprocess::set_mode(synod_subprocess::Mode::Search);
    let mut searches = args.searches()?;
    let destination = Destination::new(args.out.as_deref(), searches[0].1.folder())?;
    let start = Instant::now();
    let mut earlier = Vec::new();
    let (findings, network, plan) = loop {
        let (search, network, plan) = searches.remove(0);
        let findings = find(shell, search)?.map_err(|error| refusal(error, &network.path))?;
        let has_found = findings.attack.is_some() || findings.violation.is_some();
        if has_found || findings.is_interrupted || searches.is_empty() {
            break (findings, network, plan);
        }
        earlier.push(findings);
    };
    let mut report = SearchReport {
        commit: COMMIT,
        command: args.command(),
        conclusion: text::conclusion(&findings),
        file: None,
        violation_file: None,
        wall_seconds: start.elapsed().as_secs_f64(),
        earlier,
        has_nodes: args.scenario.is_none(),
        findings,
    };
    let is_saved = destination.save(&mut report);
    report.command += &protocols::options();
    shell.result(&report, || text::report(shell, &report, &network.scenario, &plan));
    Ok(if is_saved { exit(&report.findings) } else { Exit::Output })
}

impl SearchArgs {
    /// One search for each size, all checked before the first begins.
    fn searches(&self) -> Result<Vec<(Search, ScenarioFile, ScenarioPlan)>, CommandError> {
        if self.nodes.len() > 1 && !self.goal.is_property() {
            return Err(CommandError::usage(format!(
                "`--nodes`: the {} of different sizes cannot be ranked; give one number",
                self.goal.figure()
            )));
        }
        let mut searches = Vec::new();
        for nodes in &self.nodes {
            let network = self.network(*nodes)?;
            let draft = network.draft(network.scenario.seed)?;
            let jobs = network.jobs(&draft, self.tries.max(RUNS_MIN), self.jobs)?;
            let plan = network.finish(draft)?;
            let mut search = Search::new(network.scenario.clone(), self.goal);
            search.folder = network.folder().to_owned();
            search.faulty = self.byzantine;
            search.tries = self.tries;
            search.seed = self.seed;
            search.threads = simulation_threads(jobs);
            search.check().map_err(|error| refusal(error, &network.path))?;
            searches.push((search, network, plan));
        }
        Ok(searches)
    }

    /// The network without an attack.
    fn network(&self, nodes: u32) -> Result<ScenarioFile, CommandError> {
        if let Some(path) = &self.scenario {
            return ScenarioFile::with_fields(path, &self.set);
        }
        let engine = self.consensus.expect("clap requires an engine without a scenario");
        let name = Path::new(engine.about().name);
        let scenario = synod_attack_search::network(self.goal, engine.about().name, nodes);
        ScenarioFile::generated(name, scenario.map_err(CommandError::usage)?, &self.set)
    }

    fn command(&self) -> String {
        let Self { nodes, goal, tries, seed, .. } = self;
        let nodes = Vec::from_iter(nodes.iter().map(u32::to_string)).join(",");
        let mut command = "synod attack search".to_owned();
        if let Some(engine) = self.consensus {
            command += &format!(" --consensus {} --nodes {nodes}", engine.about().name);
        }
        command.extend(self.scenario.iter().map(|it| format!(" --scenario {}", quote_path(it))));
        command += &format!(" --goal {}", goal.name());
        command.extend(self.byzantine.map(|count| format!(" --byzantine {count}")));
        command += &format!(" --tries {tries} --seed {seed}");
        for (field, value) in &self.set {
            command += &format!(" --set {}={}", quote(field), quote(value));
        }
        command
    }
}

/// Runs the search with a progress bar, until its end or a signal.
fn find(shell: Shell, search: Search) -> Result<Result<Findings, SearchError>, CommandError> {
    let bar = shell.bar(search.tries);
    bar.enable_steady_tick(Duration::from_millis(200));
    let shown = bar.clone();
    let findings = workers::compute(move || {
        search.run(&mut |progress| {
            show_progress(&shown, search.goal, progress);
            workers::watch()
        })
    });
    bar.finish_and_clear();
    findings
}

fn show_progress(bar: &ProgressBar, goal: Goal, progress: &Progress) {
    bar.set_length(progress.total.unwrap_or(progress.done));
    bar.set_position(progress.done);
    let best = progress.best.filter(|_| !goal.is_property());
    let best = best.map(|best| format!("; {} so far: {}", goal.figure(), goal.show(best)));
    bar.set_message(format!("{}{}", progress.stage.name(), best.unwrap_or_default()));
}

fn refusal(error: SearchError, path: &Path) -> CommandError {
    let message = error.to_string();
    match error {
        SearchError::Broken(_) if protocols::is_failure(&message) => {
            LocalnetError::from(ProtocolError::Failed(message)).into()
        }
        SearchError::Broken(_) => LocalnetError::Check { what: message }.into(),
        SearchError::Scenario(source) => CommandError::Scenario { path: path.to_owned(), source },
        SearchError::Unsuitable(_) => CommandError::usage(message),
    }
}

/// Harm to performance is what a search expects to find, so only a broken promise is a failure.
fn exit(findings: &Findings) -> Exit {
    let is_broken = findings.goal.is_property() && findings.attack.is_some();
    if is_broken || findings.violation.is_some() {
        Exit::Check
    } else {
        super::exit(!findings.is_interrupted)
    }
}
