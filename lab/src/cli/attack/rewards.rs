//! Runs an attack on the rewards of the local network, and prints its report.

use comfy_table::Table;
use synod_attacks::script::Strategy;
use synod_localnet::attack::{
    AttackProgress, AttackedNetwork, PoolFigures, RewardsOptions, RewardsReport, attack_rewards,
};
use synod_text::counted;

use super::page::{Page, Shown};
use super::story::Story;
use super::{PageArg, exit, marked};
use crate::cli::context::program;
use crate::cli::signals::wait_for_signal;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render, warn_once};

pub(super) async fn run(
    shell: Shell,
    network: AttackedNetwork,
    strategy: &'static Strategy,
    options: &RewardsOptions,
    page: &PageArg,
) -> Result<Exit, CommandError> {
    let bar = match options.blocks {
        0 => shell.spinner("attacking"),
        blocks => shell.bar(blocks),
    };
    let story = Story::new(shell, bar);
    let mut show = |progress: AttackProgress<'_>| match progress {
        AttackProgress::Begun(_) | AttackProgress::Run(_) => {}
        AttackProgress::Blocks(blocks) => story.bar.set_position(blocks),
        AttackProgress::Event(event) => story.event(event),
        AttackProgress::Step(text) => story.preparation(text),
    };
    let stop = wait_for_signal();
    let report = attack_rewards(network, &program()?, strategy, options, stop, &mut show).await;
    drop(story);
    let report = report?;
    warn_once(report.measured.and_then(|share| share.warning()));
    shell.result(&report, || text(shell, &report));
    page.write(&page_of(shell, &report), &report)?;
    Ok(exit(report.is_complete))
}

fn page_of(shell: Shell, report: &RewardsReport) -> Page {
    let power = report.measured.map_or(report.share, |share| share.measured);
    let mut revenue = Shown::new("of the rewards", 100.0 * report.revenue);
    if let Some(interval) = report.interval {
        revenue = revenue.between(100.0 * interval.low, 100.0 * interval.high);
    }
    let source = if report.pool.is_some() { "of the hash rate" } else { "of the stake" };
    let lines = [conclusion(report)].into_iter().chain(report.pool.as_ref().map(costs));
    Page {
        question: format!("What does {} earn?", report.attack),
        conclusion: Vec::from_iter(lines).join("\n"),
        setting: vec![counted(report.peers, "node"), counted(report.blocks, "block")],
        measured: ("The attacker's share", "%"),
        values: vec![Shown::new(source, 100.0 * power), revenue],
        table: report.pool.as_ref().map(|pool| blocks_table(shell, pool)),
    }
}

/// What follows the steps.
fn text(shell: Shell, report: &RewardsReport) -> String {
    let conclusion = conclusion(report);
    match &report.pool {
        Some(pool) => {
            format!("\n{}\n\n{conclusion}\n{}", render(&blocks_table(shell, pool)), costs(pool))
        }
        None => format!("\n{conclusion}"),
    }
}

fn conclusion(report: &RewardsReport) -> String {
    let attacker = report.staker.as_ref().map_or("The pool", |staker| staker.peer.as_str());
    let share = report.measured.map_or_else(String::new, |share| format!(" with {}", share.text()));
    let interval = report.interval.map_or_else(String::new, |interval| {
        let [low, high] = [interval.low, interval.high].map(format_number);
        format!(" (95 % confidence interval {low} to {high})")
    });
    let sentences = format!(
        "{attacker} is paid for {} of {} main chain blocks: a revenue share of \
         {}{interval}{share}. {}",
        report.minted,
        report.blocks,
        format_number(report.revenue),
        report.remark,
    );
    marked(&sentences, report.is_complete)
}

fn blocks_table(shell: Shell, pool: &PoolFigures) -> Table {
    let mut table = shell.table(&["", "#BLOCKS MINED", "#MAIN CHAIN", "#STALE"]);
    for (miner, found, main) in
        [("pool", pool.own_found, pool.own_main), ("others", pool.others_found, pool.others_main)]
    {
        let stale = found.saturating_sub(main);
        table.add_row([miner.to_owned(), found.to_string(), main.to_string(), stale.to_string()]);
    }
    table
}

fn costs(pool: &PoolFigures) -> String {
    format!(
        "Cost: {} hashes, {} J, {} messages with {} bytes.",
        pool.hashes,
        format_number(pool.joules),
        pool.messages,
        pool.bytes,
    )
}
