//! `synod attack double-spend`: pays a merchant and reverses the payment.

mod strategy;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use synod_localnet::attack::{
    self, DoubleSpendOutcome, DoubleSpendParams, DoubleSpendReport, DoubleSpendRun,
};
use synod_localnet::files;

use self::strategy::{Simulated, StrategyArg};
use super::simulation::{self, SimulationArgs};
use super::{JOULES_PER_HASH, RolesArgs, page, share, status_table, timeline_table};
use crate::cli::context::{Context, program};
use crate::cli::limits;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};
use crate::units;

/// `synod attack double-spend`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack double-spend --strategy majority --share 0.6 --confirmations 2
  synod attack double-spend --strategy race --confirmations 0 --runs 20
  synod attack double-spend --strategy vector76 --share 0.3 -z 1 --runs 10
  synod attack double-spend --strategy finney --share 0.3 --confirmations 0 --html report.html
  synod attack double-spend --sim --share 0.1,0.3 -z 1,3,6 --svg success.svg --depth-svg depth.svg
  synod attack double-spend --sim --stake --share 0.4,0.6
  synod attack double-spend --sim --strategy eclipse --span 5,10,20 -z 1,3 --svg eclipse.svg
  synod attack double-spend --sim --strategy vector76 --share 0.1 --merchant-share 0.2
  synod attack double-spend --sim --strategy partition --share 0.5 --span 2,12

The attacker is an additional node that runs during the attack. On a proof-of-stake network,
existing peers with the requested share of the stake act as the attacker. Only the network in
--dir is attacked, and all its peers must listen on loopback. The exit code is 0 if all attacks
ended, successful or not. With --sim it is 5 if the results disagree with theory.
docs/attacks.md describes the strategies.")]
pub(in crate::cli) struct DoubleSpendArgs {
    /// The strategy of the attack
    #[arg(long, value_name = "STRATEGY", default_value = "majority")]
    pub(super) strategy: StrategyArg,
    /// The attacker's share of the total hash rate or stake; with --sim a list [default: 0.51, with
    /// --sim 0.1 to 0.4]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = share)]
    pub(super) share: Vec<f64>,
    /// The number of confirmations after which the merchant delivers; with --sim a list [default:
    /// 6, with --sim several that suit the strategy]
    #[arg(long, short = 'z', value_name = "N", value_delimiter = ',')]
    pub(super) confirmations: Vec<u64>,
    /// Simulate many attacks and compare their success rate with theory; not with --strategy finney
    #[arg(long)]
    sim: bool,
    /// With --sim: use stake instead of hash rate, minting in secret or on both branches, with and
    /// without slashing
    #[arg(long, requires = "sim")]
    pub(super) stake: bool,
    /// With --sim: the durations of an eclipse or partition, in block times [default: 1 to 160 for
    /// eclipse, 2,12,48 for partition]
    #[arg(long, value_name = "TIMES", value_delimiter = ',')]
    #[arg(value_parser = units::non_negative_number, requires = "sim")]
    pub(super) span: Vec<f64>,
    /// With --sim: the shares of the honest hash rate on the merchant's side [default: 0 for
    /// eclipse, 0.2 for race and vector76]
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim")]
    pub(super) merchant_share: Vec<f64>,
    /// With --sim: the number of blocks that the attacker has mined before the payment [default: 1]
    #[arg(long, value_name = "N", requires = "sim")]
    pub(super) in_hand: Option<u64>,
    /// With --sim: the honest blocks arrive at exactly their expected times, as Nakamoto 2008
    /// assumes
    #[arg(long, requires = "sim")]
    pub(super) held: bool,
    /// With --sim: the propagation delays of honest blocks between honest miners, in block times
    /// [default: 0, for race 0,0.021,0.5]
    #[arg(long, value_name = "TIMES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim")]
    pub(super) delay: Vec<f64>,
    /// With --sim: the maximum number of runs per cell; a cell that would need more to reach 100
    /// successes is marked as untested [default: 50000, with --stake 5000]
    #[arg(long, value_name = "N", requires = "sim")]
    pub(super) runs_max: Option<u64>,
    /// With --sim: write a plot of the depths of reorganisations, with theory as lines, to this SVG
    /// file
    #[arg(long, value_name = "FILE", requires = "sim")]
    pub(super) depth_svg: Option<PathBuf>,
    #[command(flatten)]
    pub(super) simulation: SimulationArgs,
    /// The number of blocks behind the honest chain at which the attacker gives up [default: 10]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) give_up: Option<u64>,
    /// The number of attacks; with --sim the minimum per cell [default: 1, with --sim 2000, for
    /// partition 5000, with --stake 500]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) runs: Option<u64>,
    /// The time limit of one attack
    #[arg(
        long,
        conflicts_with = "sim",
        value_name = "TIME",
        default_value = "10m",
        value_parser = units::positive_duration
    )]
    timeout: Duration,
    /// The energy per hash in joules, to compute the cost of the attack
    #[arg(long, value_name = "JOULES", default_value_t = JOULES_PER_HASH)]
    #[arg(value_parser = units::non_negative_number)]
    joules_per_hash: f64,
    /// Also write the report to this HTML file
    #[arg(long, conflicts_with = "sim", value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    roles: RolesArgs,
}

/// The default of `--give-up`. An attacker with less than half of the hash rate rarely catches up
/// from further behind.
pub(super) const GIVE_UP: u64 = 10;
/// The maximum number of attacks on a real network. More would take hours and need more coins than
/// the wallet has.
const ATTACKS_MAX: u64 = 100;

pub(super) async fn run(context: &Context, args: DoubleSpendArgs) -> Result<Exit, CommandError> {
    if args.sim { simulate(context, args).await } else { attack_network(context, args).await }
}

async fn simulate(context: &Context, args: DoubleSpendArgs) -> Result<Exit, CommandError> {
    limits::check_attack_grid(&[
        args.share.len(),
        args.confirmations.len(),
        args.span.len(),
        args.merchant_share.len(),
        args.delay.len(),
    ])?;
    if args.stake && args.strategy != StrategyArg::Majority {
        simulation::reject_options(&args, &[("--stake", true)])?;
    }
    match args.strategy.simulated() {
        Simulated::Majority if args.stake => simulation::stakes(context, args).await,
        Simulated::Majority => simulation::majority(context, args).await,
        Simulated::Unsupported => Err(CommandError::Usage {
            message: format!("`--sim` does not support `--strategy {}`", args.strategy.name()),
        }),
        Simulated::Partition => simulation::partition(context, args).await,
        Simulated::Strategy(strategy) => simulation::merchant(context, strategy, args).await,
    }
}

/// Returns the single value of an option that accepts lists only with `--sim`.
fn single_value<T: Copy>(given: &[T], option: &str, default: T) -> Result<T, CommandError> {
    match given {
        [] => Ok(default),
        [only] => Ok(*only),
        _ => Err(CommandError::Usage {
            message: format!("`{option}`: a list of values needs `--sim`"),
        }),
    }
}

async fn attack_network(context: &Context, args: DoubleSpendArgs) -> Result<Exit, CommandError> {
    let strategy = args.strategy.real();
    let share = single_value(&args.share, "--share", 0.51)?;
    let confirmations = single_value(&args.confirmations, "--confirmations", 6)?;
    let tries = args.runs.unwrap_or(1);
    if tries > ATTACKS_MAX {
        return Err(CommandError::Usage {
            message: format!(
                "`--runs`: at most {ATTACKS_MAX} attacks are possible on a real network"
            ),
        });
    }
    let params = DoubleSpendParams {
        share,
        confirmations,
        give_up: args.give_up.unwrap_or(GIVE_UP),
        tries,
        limit: args.timeout,
        joules_per_hash: args.joules_per_hash,
    };
    let target = args.roles.target(context).await?;
    let bar = context.shell.bar(tries);
    let show = |run: &DoubleSpendRun| {
        bar.inc(1);
        bar.set_message(format!("attack {}: {}", run.number, run.outcome.name()));
    };
    let report =
        attack::double_spend(target, &program()?, strategy, params, wait_for_signal(), show)
            .await?;
    bar.finish_and_clear();
    if let Some(path) = &args.html {
        files::write(path, page::double_spend_page(&report).as_bytes())?;
    }
    context.shell.result(&report, || text(context.shell, &report));
    Ok(super::exit(report.is_complete))
}

fn text(shell: Shell, report: &DoubleSpendReport) -> String {
    let mut text = String::new();
    // A single attack is shown in full, several only as a table.
    if let [run] = report.runs.as_slice() {
        text = format!(
            "{}\n\n{}\n\n",
            timeline_table(shell, &run.timeline),
            status_table(shell, &run.pair_statuses)
        );
    }
    let mut table = shell.table(&[
        "#ATTACK",
        "OUTCOME",
        "#REORG DEPTH",
        "#SECRET BLOCKS",
        "#HASHES",
        "#JOULES",
        "#STAKE LOST",
        "#MS",
    ]);
    for run in &report.runs {
        let end_ms = run.timeline.last().map_or(0, |event| event.at_ms);
        let costs = &run.costs;
        let color = if run.outcome == DoubleSpendOutcome::Undone {
            comfy_table::Color::Red
        } else {
            comfy_table::Color::Green
        };
        let mut row =
            vec![comfy_table::Cell::new(run.number), shell.cell(run.outcome.name(), color)];
        let figures =
            [run.reorganisation.to_string(), costs.blocks.to_string(), costs.hashes.to_string()];
        row.extend(figures.map(comfy_table::Cell::new));
        row.extend(
            [format_number(costs.joules), costs.stake.to_string(), end_ms.to_string()]
                .map(comfy_table::Cell::new),
        );
        table.add_row(row);
    }
    let summary = super::marked(&format!("{}.", page::summary(report)), report.is_complete);
    format!("{text}{}\n\n{summary}", render(&table))
}
