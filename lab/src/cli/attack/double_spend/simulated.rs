//! `synod attack double-spend --sim`: many races between replicas for work and stake, and a whole
//! simulated network for an engine with validators.

use synod_consensus::engine::{self, About, Makers};
use synod_experiment::attack::confirmations_needed;
use synod_localnet::attack::{DoubleSpendReport, DoubleSpendRun};
use synod_localnet::settings::{Consensus, Settings, peer_name};
use synod_scenario::Watch;
use synod_scenario::attack::depth::PartitionGrid;
use synod_scenario::attack::double_spend::DoubleSpendGrid;
use synod_scenario::attack::script::{Strategy as Script, Target, simulated};
use synod_scenario::attack::stake::StakeAttackGrid;
use synod_scenario::attack::strategy::{Strategy, StrategyGrid};
use synod_scenario::attack::{Case, Model, Study};
use synod_scenario::private_mining::Wait;

use super::{DoubleSpendArgs, LONG_RANGE};
use crate::cli::attack::simulation::{depths, or_default, write_plot};
use crate::cli::limits;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

const ATTACK: &str = "double-spend";

pub(super) fn run(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    let lists = [&args.share, &args.span, &args.merchant_share, &args.delay, &args.gamma];
    limits::check_attack_grid(&[&lists.map(Vec::len)[..], &[args.confirmations.len()]].concat())?;
    let strategy = args.strategy.as_deref();
    let is_twins = strategy == Some(Script::TWINS.name) || args.colluders.is_some();
    let makers = match strategy {
        _ if is_twins => Makers::Validators,
        Some(LONG_RANGE) => Makers::Stakers,
        _ if args.stake => Makers::Stakers,
        _ => Makers::Miners,
    };
    let first = engine::all().find(|about| about.makers() == makers);
    let about = args.consensus.map(Consensus::about).or(first).expect("each kind is built in");
    match (about.makers(), strategy.unwrap_or("majority")) {
        (Makers::Validators, _) => validators(shell, args, about),
        (Makers::Miners, "eclipse") => merchant(shell, args, Strategy::Eclipse),
        (Makers::Miners, "majority") => majority(shell, args),
        (Makers::Miners, "partition") => partition(shell, args),
        (Makers::Miners, "pre-mining") => pre_mining(shell, args),
        (Makers::Miners, "race") => merchant(shell, args, Strategy::Race),
        (Makers::Miners, "vector76") => merchant(shell, args, Strategy::Vector76),
        (Makers::Stakers, LONG_RANGE) => long_range(shell, args),
        (Makers::Stakers, "majority") => stake(shell, args),
        (Makers::Miners, LONG_RANGE) => {
            Err(CommandError::usage("`--strategy long-range` needs `--consensus pos`"))
        }
        (Makers::Miners, strategy) if !is_twins => Err(CommandError::usage(format!(
            "`--sim` does not support `--strategy {strategy}`; try it on a network of `synod up`"
        ))),
        (_, strategy) => Err(CommandError::usage(format!(
            "`--strategy {strategy}` does not apply to {}; use `--strategy majority`",
            about.name
        ))),
    }
}

/// Refuses the options that were given, but are not among those that a strategy reads.
fn allow(args: &DoubleSpendArgs, strategy: &str, read: &[&str]) -> Result<(), CommandError> {
    let options = [
        ("--colluders", args.colluders.is_some()),
        ("--confirmations", !args.confirmations.is_empty()),
        ("--delay", !args.delay.is_empty()),
        ("--depth-svg", args.depth_svg.is_some()),
        ("--gamma", !args.gamma.is_empty()),
        ("--give-up", args.give_up.is_some()),
        ("--held", args.held),
        ("--in-hand", args.in_hand.is_some()),
        ("--merchant-share", !args.merchant_share.is_empty()),
        ("--nodes", args.nodes.is_some()),
        ("--runs-max", args.runs_max.is_some()),
        ("--span", !args.span.is_empty()),
        ("--stake", args.stake),
    ];
    match options.iter().find(|(option, is_given)| *is_given && !read.contains(option)) {
        None => Ok(()),
        Some((option, _)) => Err(CommandError::usage(format!(
            "`{option}` has no effect on a simulated `--strategy {strategy}`"
        ))),
    }
}

/// The least and the most runs of a cell.
fn runs(args: &DoubleSpendArgs, default_min: u64, default_max: u64) -> (u64, u64) {
    let min = args.runs.unwrap_or(default_min);
    (min, args.runs_max.unwrap_or(default_max).max(min))
}

fn advice(shares: &[f64]) -> Vec<String> {
    shares.iter().copied().map(confirmations_needed).collect()
}

fn majority(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    let read = [
        "--confirmations",
        "--delay",
        "--depth-svg",
        "--give-up",
        "--held",
        "--in-hand",
        "--runs-max",
    ];
    allow(args, "majority", &read)?;
    let default = DoubleSpendGrid::default();
    let (runs_min, runs_max) = runs(args, default.runs_min, default.runs_max);
    let grid = DoubleSpendGrid {
        shares: or_default(&args.share, &default.shares),
        confirmations: or_default(&args.confirmations, &default.confirmations),
        delays: or_default(&args.delay, &default.delays),
        in_hand: args.in_hand.unwrap_or(default.in_hand),
        wait: if args.held { Wait::Held } else { Wait::Raced },
        behind_max: args.give_up.unwrap_or(default.behind_max),
        runs_min,
        runs_max,
        seed: args.simulation.seed,
    };
    let found = args.simulation.run(shell, grid.study())?;
    let report = grid.report(&found);
    write_plot(args.depth_svg.as_deref(), || depths::of_secret_branches(&report))?;
    args.simulation.finish(shell, ATTACK, &found, report, &advice(&grid.shares))
}

fn pre_mining(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    allow(args, "pre-mining", &["--confirmations", "--gamma", "--give-up", "--runs-max"])?;
    let default = DoubleSpendGrid::default();
    let (runs_min, runs_max) = runs(args, default.runs_min, 2 * default.runs_max);
    let mut case = Case::default();
    case.give_up = args.give_up.unwrap_or(case.give_up);
    let shares = or_default(&args.share, &[0.1, 0.2, 0.3]);
    let study = Study::new(Model::PRE_MINING, case, runs_min..=runs_max, args.simulation.seed)
        .over(&shares, |case, share| case.share = share)
        .over(&or_default(&args.gamma, &[1.0]), |case, gamma| case.gamma = gamma)
        .over(&or_default(&args.confirmations, &[1, 3, 6]), |case, z| case.confirmations = z);
    let found = args.simulation.run(shell, study.check().map(|()| study))?;
    args.simulation.finish(shell, ATTACK, &found, &found, &advice(&shares))
}

fn merchant(
    shell: Shell,
    args: &DoubleSpendArgs,
    strategy: Strategy,
) -> Result<Exit, CommandError> {
    let own = match strategy {
        Strategy::Eclipse => &["--span"][..],
        Strategy::Race => &["--delay"],
        Strategy::Vector76 => &[],
    };
    let read = [own, &["--confirmations", "--merchant-share", "--runs-max"]].concat();
    allow(args, strategy.name(), &read)?;
    let default = StrategyGrid::of(strategy);
    let (runs_min, runs_max) = runs(args, default.runs_min, default.runs_max);
    let grid = StrategyGrid {
        strategy,
        shares: or_default(&args.share, &default.shares),
        merchant_shares: or_default(&args.merchant_share, &default.merchant_shares),
        confirmations: or_default(&args.confirmations, &default.confirmations),
        spans: or_default(&args.span, &default.spans),
        delays: or_default(&args.delay, &default.delays),
        runs_min,
        runs_max,
        seed: args.simulation.seed,
    };
    let found = args.simulation.run(shell, grid.study())?;
    args.simulation.finish(shell, ATTACK, &found, grid.report(&found), &[])
}

fn partition(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    allow(args, "partition", &["--span"])?;
    let default = PartitionGrid::default();
    let grid = PartitionGrid {
        shares: or_default(&args.share, &default.shares),
        spans: or_default(&args.span, &default.spans),
        runs: args.runs.unwrap_or(default.runs),
        seed: args.simulation.seed,
    };
    let found = args.simulation.run(shell, grid.study())?;
    depths::finish(shell, &args.simulation, &found, &grid.report(&found))
}

fn stake(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    allow(args, "majority", &["--confirmations", "--give-up", "--runs-max", "--stake"])?;
    let default = StakeAttackGrid::default();
    let (runs_min, runs_max) = runs(args, default.runs_min, default.runs_max);
    let grid = StakeAttackGrid {
        shares: or_default(&args.share, &default.shares),
        confirmations: or_default(&args.confirmations, &default.confirmations),
        behind_max: args.give_up.unwrap_or(default.behind_max),
        runs_min,
        runs_max,
        seed: args.simulation.seed,
        ..default
    };
    let found = args.simulation.run(shell, grid.study())?;
    args.simulation.finish(shell, ATTACK, &found, grid.report(&found), &[])
}

fn long_range(shell: Shell, args: &DoubleSpendArgs) -> Result<Exit, CommandError> {
    allow(args, LONG_RANGE, &["--confirmations", "--runs-max", "--stake"])?;
    let (runs_min, runs_max) = runs(args, 200, 2_000);
    let study =
        Study::new(Model::LONG_RANGE, Case::default(), runs_min..=runs_max, args.simulation.seed)
            .over(&[false, true], |case, trusts| case.has_trusted_block = trusts)
            .over(&or_default(&args.confirmations, &[6]), |case, z| case.confirmations = z)
            .over(&or_default(&args.share, &[0.4, 0.5, 0.7]), |case, share| case.share = share);
    let found = args.simulation.run(shell, study.check().map(|()| study))?;
    let defence = "To give a new node such a block, set `trusted_block` under [network] in its \
                   node.toml.";
    args.simulation.finish(shell, ATTACK, &found, &found, &[defence.to_owned()])
}

/// Plays the script that real nodes would, against a network like that of `synod up`.
fn validators(shell: Shell, args: &DoubleSpendArgs, engine: &About) -> Result<Exit, CommandError> {
    let nodes = args.nodes.map_or(4, usize::from);
    let scenario = simulated::validators(engine, nodes, Settings::default().block_time)
        .map_err(|error| CommandError::usage(format!("`--nodes {nodes}`: {}", error.unplaced())))?;
    let chain = scenario.chain().map_err(CommandError::usage)?;
    let names: Vec<String> = (0..nodes).map(peer_name).collect();
    let merchant = args.roles.peer.as_ref().unwrap_or(&names[nodes - 1]);
    let merchant = names.iter().position(|name| name == merchant).ok_or_else(|| {
        CommandError::usage(format!("`--peer {merchant}`: expected peer1 to peer{nodes}"))
    })?;
    let attack = args.attack(Target::new(chain, names, merchant))?;
    allow(args, attack.strategy.name, &["--colluders", "--confirmations", "--give-up", "--nodes"])?;
    if args.simulation.svg.is_some() {
        return Err(CommandError::usage(
            "`--svg`: to plot validators, use `synod compare double-spend`",
        ));
    }
    let options = args.options()?;
    let seed = args.simulation.seed;
    let report = workers::compute(move || {
        let mut runs = Vec::new();
        for number in 1..=options.tries {
            let is_stopped = || workers::watch() == Watch::Stop;
            let seed = seed.wrapping_add(number - 1);
            let Some(ended) = simulated::play(&scenario, &attack, seed, &is_stopped)? else {
                break;
            };
            runs.push(DoubleSpendRun::new(number, &attack, ended));
        }
        Ok::<_, String>(DoubleSpendReport::new(&attack, options, &[], runs))
    })?;
    let mut report = report.map_err(|what| synod_localnet::LocalnetError::Check { what })?;
    report.is_on_copy = false;
    args.finish(shell, &report)
}
