//! `synod attack nothing-at-stake`: makes a node mint on every branch.

use std::time::Duration;

use clap::Args;
use synod_attacks::script::Strategy;
use synod_localnet::attack::RewardsOptions;

use super::{PageArg, RolesArgs, rewards};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::units;

/// `synod attack nothing-at-stake`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up --consensus pos --detach
  synod attack nothing-at-stake --minter peer2 --for 5m

Afterwards the node is honest again, but it does not get a slashed stake back.")]
pub(in crate::cli) struct NothingAtStakeArgs {
    /// The node that mints on every branch [default: the first with a stake]
    #[arg(long, value_name = "NODE")]
    minter: Option<String>,
    /// Stop after this time if the stake has not been slashed
    #[arg(long = "for", value_name = "TIME", default_value = "5m")]
    #[arg(value_parser = units::positive_duration)]
    time_limit: Duration,
    #[command(flatten)]
    page: PageArg,
    #[command(flatten)]
    roles: RolesArgs,
}

pub(super) async fn run(context: &Context, args: NothingAtStakeArgs) -> Result<Exit, CommandError> {
    let network = args.roles.target(context).await?;
    let options =
        RewardsOptions { minter: args.minter, duration: args.time_limit, ..Default::default() };
    rewards::run(context.shell, network, Strategy::NOTHING_AT_STAKE, &options, &args.page).await
}
