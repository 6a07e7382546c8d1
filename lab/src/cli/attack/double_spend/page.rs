//! The page of double spends on a whole network.

use maud::{Markup, html};
use synod_attacks::script::Outcome;
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_localnet::attack::{DoubleSpendEvidence, DoubleSpendReport, DoubleSpendRun};
use synod_report::frame::{folded, prose};
use synod_text::counted;

use super::report::{attempts_table, balance, measured_share, summary};
use crate::cli::attack::marked;
use crate::cli::attack::page::{Page, Shown, wide};
use crate::shell::{Shell, format_number, short};

pub(super) fn html(shell: Shell, report: &DoubleSpendReport) -> String {
    let (sentence, (measured, values)) = match report.runs.as_slice() {
        [run] => (format!("In one attempt, {}.", run.outcome.text()), coins_shown(report)),
        _ => (format!("{}.", summary(report)), chances_shown(report)),
    };
    let lines = [marked(&sentence, report.is_complete), balance(report)];
    let page = Page {
        question: format!("Does a double spend succeed with the strategy {}?", report.strategy),
        conclusion: Vec::from_iter(lines.into_iter().chain(measured_share(report))).join("\n"),
        setting: vec![report.setting.clone()],
        measured,
        values,
        table: (!report.runs.is_empty()).then(|| attempts_table(shell, report, &report.runs)),
    };
    page.with_details(html! {
        (folded("Method and assumptions", wide(params_table(report))))
        (folded("Each attack", html! { @for run in &report.runs { (attack_section(report, run)) } }))
    })
}

/// The title and the unit of a figure, and its rows.
type Measured = ((&'static str, &'static str), Vec<Shown>);

fn coins_shown(report: &DoubleSpendReport) -> Measured {
    let it = report.balance;
    let shown =
        |(name, amount): (&str, Amount)| Shown::new(name, amount.0 as f64 / Amount::COIN as f64);
    let amounts = [("stolen", it.stolen), ("forfeited", it.forfeited), ("slashed", it.slashed)];
    (("The attacker's balance", "coins"), amounts.map(shown).into())
}

fn chances_shown(report: &DoubleSpendReport) -> Measured {
    let share = 100.0 * report.undone as f64 / report.tried as f64;
    let (low, high) = (100.0 * report.probability_low, 100.0 * report.probability_high);
    let measured = (report.tried > 0).then(|| Shown::new("measured", share).between(low, high));
    let theory = report.expected.map(|chance| Shown::new("theory", 100.0 * chance));
    (("Attacks that succeed", "%"), measured.into_iter().chain(theory).collect())
}

fn params_table(report: &DoubleSpendReport) -> Markup {
    let network =
        format!("{} ({} nodes, chain {})", report.dir, report.peers, short(&report.chain_id));
    let corrupted_peers = match report.corrupted_peers.as_slice() {
        [] => "none of the network's".to_owned(),
        peers => peers.join(", "),
    };
    html! {
        table {
            @if !report.dir.is_empty() { tr { th { "network" } td { (network) } } }
            tr { th { "what it takes" } td { (prose(&report.needs)) } }
            tr { th { "nodes of the attacker" } td { (corrupted_peers) } }
            tr { th { "the merchant's loss" } td { (report.lost) " coins" } }
        }
    }
}

fn attack_section(report: &DoubleSpendReport, run: &DoubleSpendRun) -> Markup {
    let class = (run.outcome == Outcome::Undone).then_some("undone");
    let costs = &run.costs;
    html! {
        h3 { "Attack " (run.number) ": " span class=[class] { (run.outcome.name()) } }
        p class="ids" {
            "Payment " code { (run.payment) }
            ", conflicting transaction " code { (run.rival) } ". "
            @if !report.forks_final_blocks {
                "Reorganisation of " (counted(run.reorganisation, "block")) ". "
            }
            @if let Some(makers) = report.makes_blocks_as {
                @if let Some(share) = run.measured { "The attacker had " (share.text()) ". " }
                "The attacker's costs: " (counted(costs.blocks, "block")) "; "
                (costs.messages) " messages with " (costs.bytes) " bytes; "
                @if makers == Makers::Miners {
                    (costs.hashes) " hashes, " (format_number(costs.joules)) " J."
                } @else {
                    (costs.stake) " coins of stake slashed."
                }
            }
        }
        table {
            tr { th class="number" { "ms" } th { "event" } }
            @for event in &run.timeline {
                tr { td class="number" { (event.at_ms) } td { (event.what) } }
            }
        }
        table {
            tr { th { "node" } th { "payment" } th { "conflicting transaction" } }
            @for status in &run.pair_statuses {
                tr {
                    td { (status.peer) }
                    td { (status.payment.name()) }
                    td { (status.rival.name()) }
                }
            }
        }
        @for DoubleSpendEvidence { peer, kept, seen } in &run.evidence {
            p class="ids" {
                (peer) " has evidence of the double spend: " code { (seen) }
                " spends the same UTXO as " code { (kept) } "."
            }
        }
    }
}
