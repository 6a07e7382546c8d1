//! `synod sim run --real`: runs a scenario with real peers and in the simulator, and compares their
//! messages.

use std::fs;
use std::time::Duration;

use serde::Serialize;

use super::file::ScenarioFile;
use crate::cli::context::program;
use crate::cli::signals::{is_interrupted, unless_interrupted, workers};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, render};
use crate::units::format_duration;
use synod_localnet::measure::{self, MeasuredSpan, Options};
use synod_localnet::settings::Gossip;

/// The measurements of the simulated and the real run.
#[derive(Debug, Serialize)]
struct RunComparison {
    file: String,
    seed: u64,
    simulated: MeasuredSpan,
    real: MeasuredSpan,
}

/// Runs a seed with real peers and in the simulator, and prints the measurements side by side.
pub(super) async fn run(
    shell: Shell,
    file: &ScenarioFile,
    seed: u64,
    gossip: Option<Gossip>,
) -> Result<Exit, CommandError> {
    let plan = file.plan(seed)?;
    let folder = std::env::temp_dir().join(format!("synod-real-{}", std::process::id()));
    let options = Options { program: program()?, dir: folder.clone(), gossip };
    let spinner = shell.spinner("starting real peers");
    let on_stage = |stage| spinner.set_message(stage);
    let measuring = async { Ok(measure::run(&file.scenario, &plan, &options, on_stage).await?) };
    let measured = unless_interrupted(measuring).await;
    spinner.finish_and_clear();
    // After a failure the folder stays, because the error refers to the logs in it.
    if measured.is_ok() || is_interrupted() {
        // If the folder cannot be removed, it stays among the system's temporary files.
        let _ = fs::remove_dir_all(&folder);
    }
    let real = measured?;
    let simulated = workers::compute(move || measure::simulate(&plan))??;
    let comparison = RunComparison { file: file.path.display().to_string(), seed, simulated, real };
    shell.result(&comparison, || text(shell, &comparison));
    Ok(Exit::Ok)
}

fn text(shell: Shell, comparison: &RunComparison) -> String {
    let RunComparison { simulated, real, .. } = comparison;
    let mut table = shell.table(&["", "#SIMULATED", "#REAL", "#REAL/SIMULATED"]);
    let mut row = |name: &str, simulated: Option<f64>, real: Option<f64>| {
        let show = |value: Option<f64>| {
            value.map_or_else(|| "-".to_owned(), |value| format!("{value:.2}"))
        };
        let ratio = simulated.zip(real).filter(|(simulated, _)| *simulated > 0.0);
        let ratio = ratio.map(|(simulated, real)| real / simulated);
        table.add_row([name.to_owned(), show(simulated), show(real), show(ratio)]);
    };
    let simulated_costs = &simulated.costs;
    let real_costs = &real.costs;
    row(
        "pushes per block",
        Some(simulated_costs.pushes_per_block),
        Some(real_costs.pushes_per_block),
    );
    row(
        "pushes per payment",
        Some(simulated_costs.pushes_per_payment),
        Some(real_costs.pushes_per_payment),
    );
    row("lists per second", simulated_costs.lists_per_second, real_costs.lists_per_second);
    row("messages per block", Some(simulated_costs.per_block), Some(real_costs.per_block));
    row("messages per payment", simulated_costs.per_payment, real_costs.per_payment);
    let totals = |span: &MeasuredSpan| {
        let duration = format_duration(Duration::from_secs_f64(span.seconds));
        format!("{} blocks and {} payments in {duration}", span.blocks, span.payments)
    };
    format!(
        "{}, seed {}, {} peers, gossip by {}\nsimulated  {}\nreal       {}\n\n{}",
        comparison.file,
        comparison.seed,
        real.peers,
        real.gossip,
        totals(simulated),
        totals(real),
        render(&table)
    )
}
