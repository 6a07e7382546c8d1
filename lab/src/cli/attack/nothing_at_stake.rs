//! `synod attack nothing-at-stake`: makes a peer mint on every branch.

use std::time::Duration;

use clap::Args;
use synod_localnet::attack::{self, NothingAtStakeReport};

use super::{PageArg, RolesArgs, exit, marked, timeline_text};
use crate::cli::context::Context;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::units;

/// `synod attack nothing-at-stake`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up --consensus pos --detach
  synod attack nothing-at-stake --minter peer2 --for 5m

Afterwards the peer is honest again, but it does not get a slashed stake back.")]
pub(in crate::cli) struct NothingAtStakeArgs {
    /// The peer that mints on every branch
    #[arg(long, value_name = "PEER", default_value = "peer1")]
    minter: String,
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
    let target = args.roles.target(context).await?;
    let index = target.network.find(&args.minter)?;
    let bar = context.shell.spinner("waiting until the peer's stake is slashed");
    let report =
        attack::mint_on_every_branch(target, index, args.time_limit, wait_for_signal()).await?;
    bar.finish_and_clear();
    let NothingAtStakeReport { peer, stake, blocks, .. } = &report;
    let sentence = match report.lost_at {
        Some(height) => {
            format!("The stake of {peer}, {stake} coins, was slashed in block {height}.")
        }
        None => format!("{peer} still has its stake of {stake} coins after {blocks} blocks."),
    };
    let sentence = marked(&sentence, report.is_complete);
    context.shell.result(&report, || format!("{}\n\n{sentence}", timeline_text(&report.timeline)));
    args.page.write(report.attack, &sentence, &report)?;
    Ok(exit(report.is_complete))
}
