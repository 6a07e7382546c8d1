//! `synod attack equivocation`: makes colluding validators vote for two blocks at the same height.

use std::time::Duration;

use clap::Args;
use synod_attacks::script::TimelineEntry;
use synod_localnet::attack;

use super::page::{Page, Shown};
use super::story::Story;
use super::{PageArg, RolesArgs, exit, marked, status_table};
use crate::cli::context::{Context, program};
use crate::cli::signals::wait_for_signal;
use crate::cli::violation;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{render, warn_once};
use crate::units;

/// `synod attack equivocation`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod up --consensus pbft --nodes 5 --validators 4 --detach
  synod attack equivocation --colluders 1 --for 20s     # as many as pbft tolerates: no fork
  synod attack equivocation                             # one more: the chain forks, as two \
                        certificates prove

This is `synod attack double-spend --strategy twins`, but on the network itself, not on a copy.
Afterwards the validators are honest again, but a forked chain stays halted until `synod switch`
chooses a side. The exit code is 5 if the chain forked.")]
pub(in crate::cli) struct EquivocationArgs {
    /// The number of colluding validators [default: the fewest that can fork the chain]
    #[arg(long, value_name = "N")]
    colluders: Option<usize>,
    /// Stop after this time if the chain has not forked
    #[arg(long = "for", value_name = "TIME", default_value = "60s")]
    #[arg(value_parser = units::positive_duration)]
    time_limit: Duration,
    #[command(flatten)]
    page: PageArg,
    #[command(flatten)]
    roles: RolesArgs,
}

pub(super) async fn run(context: &Context, args: EquivocationArgs) -> Result<Exit, CommandError> {
    let target = args.roles.target(context).await?;
    let bar = context.shell.spinner("waiting for two decided blocks at the same height");
    let story = Story::new(context.shell, bar);
    let EquivocationArgs { colluders, time_limit, .. } = args;
    let stop = wait_for_signal();
    let mut show = |event: &TimelineEntry| story.event(event);
    let report =
        attack::equivocate(target, &program()?, colluders, time_limit, stop, &mut show).await?;
    drop(story);
    warn_once(report.measured.and_then(|share| share.warning()));
    let sentence = if report.forked {
        "The chain forked: two blocks were decided at the same height."
    } else if report.is_complete {
        "The chain did not fork."
    } else {
        "No fork was seen; `synod status` shows one that the last transactions may have made."
    };
    let sentence = marked(sentence, report.is_complete);
    let table =
        status_table(context.shell, &report.pair_statuses, &report.colluders, &report.stopped);
    context.shell.result(&report, || {
        let conclusion =
            report.violation.as_ref().map_or_else(|| sentence.clone(), violation::text);
        format!("\n{}\n\n{conclusion}", render(&table))
    });
    let counts = [
        ("colluding", report.colluders.len()),
        ("tolerated", report.faulty_max),
        ("all", report.validators),
    ];
    let page = Page {
        question: "Can validators that vote twice fork the chain?".to_owned(),
        conclusion: sentence,
        setting: vec![format!("the colluders are {}", report.colluders.join(", "))],
        measured: ("Validators", ""),
        values: counts.map(|(name, count)| Shown::new(name, count as f64)).into(),
        table: Some(table),
    };
    args.page.write(&page, &report)?;
    Ok(if report.forked { Exit::Check } else { exit(report.is_complete) })
}
