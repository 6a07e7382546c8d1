//! `synod attack flood`: overloads a node and measures the service for an honest client.

use std::time::Duration;

use clap::Args;
use comfy_table::Table;
use synod_localnet::attack::{self, FloodAnswers, FloodKind, FloodParams, FloodReport};
use synod_localnet::load::LoadReport;

use super::page::{Page, Shown};
use super::{PageArg, RolesArgs, exit, marked};
use crate::cli::choices;
use crate::cli::context::{Context, program};
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};
use crate::units;

/// `synod attack flood`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod attack flood --kind transactions --rate 500 --for 20s
  synod attack flood --kind connections --rate 200
  synod attack flood --kind messages --rate 1000

An honest client sends transactions to the same node, first without the flood and then during it.")]
pub(in crate::cli) struct FloodArgs {
    /// What the node is flooded with
    #[arg(long, value_name = "KIND", default_value = "transactions")]
    #[arg(value_parser = choices::flood_kind())]
    kind: FloodKind,
    /// The number of transactions, requests or connections per second in the flood
    #[arg(long, value_name = "RATE", default_value = "200", value_parser = units::rate)]
    rate: f64,
    /// The number of transactions that the honest client sends per second
    #[arg(long, value_name = "RATE", default_value = "2", value_parser = units::rate)]
    honest_rate: f64,
    /// The wallet of the honest client
    #[arg(long, value_name = "WALLET", default_value = "alice")]
    payer: String,
    /// The duration of each of the two phases
    #[arg(long = "for", value_name = "TIME", default_value = "20s")]
    #[arg(value_parser = units::positive_duration)]
    duration: Duration,
    #[command(flatten)]
    page: PageArg,
    #[command(flatten)]
    roles: RolesArgs,
}

pub(super) async fn run(context: &Context, args: FloodArgs) -> Result<Exit, CommandError> {
    let target = args.roles.target(context).await?;
    let honest = context.unlock(&args.payer, &args.roles.passphrase)?;
    if honest.secret.address() == target.attacker() {
        return Err(CommandError::usage("`--payer` and `--from` must be different wallets"));
    }
    let FloodArgs { kind, rate, honest_rate, duration, page, .. } = args;
    let params = FloodParams { kind, rate, honest_rate, duration };
    let bar = context
        .shell
        .spinner("measuring an honest client, first without the flood and then during it");
    let report = attack::flood(target, &program()?, params, honest, wait_for_signal()).await?;
    bar.finish_and_clear();
    let FloodReport { peer, taken, refused, answers, .. } = &report;
    let mut sentence = if report.during.is_some() {
        format!("{peer} was flooded with {}: {taken} succeeded, {refused} failed.", kind.name())
    } else {
        format!("{peer} was not flooded.")
    };
    if let Some(FloodAnswers { messages, bytes, hung_up }) = answers {
        sentence += &format!(
            " {peer} sent {messages} answers with {bytes} bytes in total and closed the \
             connection {hung_up} times."
        );
    }
    let sentence = marked(&sentence, report.is_complete);
    let table = table(context.shell, &report);
    context.shell.result(&report, || format!("{}\n\n{sentence}", render(&table)));
    let confirmed = phases(&report).filter(|(_, load)| load.confirmation.count > 0);
    let shown = Page {
        question: "Does a flood delay an honest client?".to_owned(),
        conclusion: sentence,
        setting: vec![format!("the client was asked to send {} tx/s", format_number(honest_rate))],
        measured: ("The client's median time to a confirmation", "ms"),
        values: confirmed.map(|(name, it)| Shown::new(name, it.confirmation.p50_ms)).collect(),
        table: Some(table),
    };
    page.write(&shown, &report)?;
    Ok(exit(report.is_complete))
}

/// What the honest client has measured before the flood and during it.
fn phases(report: &FloodReport) -> impl Iterator<Item = (&'static str, &LoadReport)> {
    [("before", &report.before)].into_iter().chain(report.during.as_ref().map(|it| ("during", it)))
}

fn table(shell: Shell, report: &FloodReport) -> Table {
    let header = [
        "",
        "#SCHEDULED",
        "#ACCEPTED",
        "#CONFIRMED",
        "#ACCEPT P50 MS",
        "#P99",
        "#CONFIRM P50 MS",
        "#P99",
    ];
    let mut table = shell.table(&header);
    for (name, load) in phases(report) {
        let counts = [load.scheduled, load.accepted, load.confirmed].map(|count| count.to_string());
        let times = [load.acceptance, load.confirmation].map(|latency| match latency.count {
            0 => ["-".to_owned(), "-".to_owned()],
            _ => [latency.p50_ms, latency.p99_ms].map(format_number),
        });
        table.add_row([vec![name.to_owned()], counts.into(), times.concat()].concat());
    }
    table
}
