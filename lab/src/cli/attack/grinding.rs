//! `synod attack grinding`: makes a node choose its blocks such that it wins the next one, too.

use std::time::Duration;

use clap::Args;
use synod_attacks::script::Strategy;
use synod_attacks::{Axis, Model, grinding};
use synod_localnet::attack::RewardsOptions;

use super::simulation::{Choice, Choices, SimulationArgs};
use super::{PageArg, RolesArgs, rewards};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::units;

/// `synod attack grinding`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up --consensus pos --lottery parent --detach
  synod attack grinding --minter peer2 --for 2m
  synod attack grinding --sim               # both lotteries, with 10, 25 and 35 % of the stake

Afterwards the node is honest again.")]
pub(in crate::cli) struct GrindingArgs {
    /// Simulate the attack with both lotteries instead of attacking the network
    #[arg(long, help_heading = "Simulation")]
    sim: bool,
    /// The node that grinds [default: the first with a stake]
    #[arg(long, conflicts_with = "sim", value_name = "NODE")]
    minter: Option<String>,
    /// How long the attack lasts
    #[arg(long = "for", conflicts_with = "sim", value_name = "TIME", default_value = "2m")]
    #[arg(value_parser = units::positive_duration)]
    duration: Duration,
    /// With --sim: a list of the attacker's shares of the stake
    #[arg(long, value_name = "SHARE", value_delimiter = ',', value_parser = units::share)]
    #[arg(requires = "sim", help_heading = "Simulation")]
    share: Vec<f64>,
    /// With --sim: a list of the numbers of variants that the attacker tries for each block
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', requires = "sim")]
    #[arg(help_heading = "Simulation")]
    variants: Vec<u64>,
    /// With --sim: the number of independent runs per cell
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(2..=grinding::RUNS_MAX), requires = "sim")]
    #[arg(help_heading = "Simulation")]
    runs: Option<u64>,
    /// With --sim: the number of blocks per run
    #[arg(long, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=grinding::BLOCKS_MAX))]
    #[arg(requires = "sim", help_heading = "Simulation")]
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
        let choices = Choices {
            axes: vec![
                Choice::list("--share", Axis::Share, &args.share),
                Choice::list("--variants", Axis::Variants, &args.variants),
                Choice::list("--blocks", Axis::Blocks, args.blocks.as_slice()),
            ],
            runs: args.runs,
            html: args.page.html.as_deref(),
            ..Choices::default()
        };
        return args.common.run(context.shell, Strategy::GRINDING, Model::GRINDING, choices);
    }
    let network = args.roles.target(context).await?;
    let options =
        RewardsOptions { minter: args.minter, duration: args.duration, ..Default::default() };
    rewards::run(context.shell, network, Strategy::GRINDING, &options, &args.page).await
}
