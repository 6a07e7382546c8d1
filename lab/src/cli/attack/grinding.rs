//! `synod attack grinding`: makes a peer choose its blocks such that it wins the next one, too.

use std::time::Duration;

use clap::Args;
use synod_ledger::Lottery;
use synod_localnet::attack;
use synod_scenario::attack::grinding::{self, GrindingGrid};

use super::simulation::{self, SimulationArgs};
use super::{PageArg, RolesArgs, exit, marked, timeline_text};
use crate::cli::context::Context;
use crate::cli::limits;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::format_number;
use crate::units;

/// `synod attack grinding`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  synod up --consensus pos --lottery parent --detach
  synod attack grinding --minter peer2 --for 2m
  synod attack grinding --sim               # both lotteries, with 10, 25 and 35 % of the stake

Afterwards the peer is honest again.")]
pub(in crate::cli) struct GrindingArgs {
    /// Simulate the attack with both lotteries instead of attacking the network
    #[arg(long)]
    sim: bool,
    /// The peer that grinds
    #[arg(long, conflicts_with = "sim", value_name = "PEER", default_value = "peer1")]
    minter: String,
    /// How long the attack lasts
    #[arg(long = "for", conflicts_with = "sim", value_name = "TIME", default_value = "2m")]
    #[arg(value_parser = units::positive_duration)]
    duration: Duration,
    /// With --sim: a list of the attacker's shares of the stake
    #[arg(long, value_name = "SHARES", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim")]
    share: Vec<f64>,
    /// With --sim: a list of the numbers of variants that the attacker tries for each block
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', requires = "sim")]
    variants: Vec<u64>,
    /// With --sim: the number of independent runs per cell
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(2..=grinding::RUNS_MAX), requires = "sim")]
    runs: Option<u64>,
    /// With --sim: the number of blocks per run
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=grinding::BLOCKS_MAX))]
    #[arg(requires = "sim")]
    blocks: Option<u64>,
    #[command(flatten)]
    page: PageArg,
    #[command(flatten)]
    roles: RolesArgs,
    #[command(flatten)]
    common: SimulationArgs,
}

pub(super) async fn run(context: &Context, args: GrindingArgs) -> Result<Exit, CommandError> {
    if args.sim {
        limits::check_attack_grid(&[args.share.len(), args.variants.len()])?;
        let default = GrindingGrid::default();
        let grid = GrindingGrid {
            shares: simulation::or_default(&args.share, &default.shares),
            variants: simulation::or_default(&args.variants, &default.variants),
            runs: args.runs.unwrap_or(default.runs),
            blocks: args.blocks.unwrap_or(default.blocks),
            seed: args.common.seed,
            ..default
        };
        let found = args.common.run(context.shell, grid.study())?;
        return args.common.finish(context.shell, "grinding", &found, grid.report(&found), &[]);
    }
    let target = args.roles.target(context).await?;
    let index = target.network.find(&args.minter)?;
    let bar = context.shell.spinner("waiting until the attack ends");
    let report = attack::grind(target, index, args.duration, wait_for_signal()).await?;
    bar.finish_and_clear();
    let interval = report.interval.map_or_else(String::new, |interval| {
        format!(" (95 % confidence interval {})", simulation::show_interval(&interval))
    });
    let lottery = match report.lottery {
        Lottery::Epoch => "one seed for each epoch, in which a block decides one bit",
        Lottery::Parent => "the parent's id, which the parent's producer can choose",
    };
    let sentence = format!(
        "{} made {} of {} blocks{interval} with {} of the stake. The stakes draw from {lottery}.",
        report.peer,
        report.minted,
        report.blocks,
        format_number(report.share),
    );
    let sentence = marked(&sentence, report.is_complete);
    context.shell.result(&report, || format!("{}\n\n{sentence}", timeline_text(&report.timeline)));
    args.page.write(report.attack, &sentence, &report)?;
    Ok(exit(report.is_complete))
}
