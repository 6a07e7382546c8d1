//! Writes the report of an attack as a self-contained HTML page.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde::Serialize;
use serde_json::{Map, Value};
use synod_consensus::engine::Makers;
use synod_ledger::Amount;
use synod_text::{counted, escape};

use crate::shell::{format_number, short};
use synod_localnet::attack::{
    AttackBalance, DoubleSpendEvidence, DoubleSpendReport, DoubleSpendRun,
};
use synod_scenario::attack::script::{Outcome, coins};

const STYLE: &str = "
body { font: 15px/1.45 system-ui, sans-serif; color: #222 }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem }
table { border-collapse: collapse; margin: .5rem 0 1.5rem }
td, th { border-bottom: 1px solid #ccc; padding: .2rem .8rem; text-align: left }
td.number, th.number { text-align: right }
.undone { color: #b00020 }
.kept { color: #1b5e20 }
code { font-size: 90% }
";

/// Returns the page of a double-spend attack.
pub(super) fn double_spend_page(report: &DoubleSpendReport) -> String {
    let title = format!("{}: {}", report.attack, report.strategy);
    let details = html! {
        (params_table(report))
        @for run in &report.runs { (attack_section(report, run)) }
    };
    let sentence = match report.runs.as_slice() {
        [run] => format!("In one attempt, {}.", run.outcome.text()),
        _ => summary(report),
    };
    page(&title, &sentence, details)
}

/// Returns the page of any other attack: a sentence with the result, and the report's JSON as
/// tables.
pub(super) fn report_page<T: Serialize>(attack: &str, sentence: &str, report: &T) -> String {
    let value = synod_formats::to_json_value(report).expect("the value can be serialised");
    page(attack, sentence, value_html(&value))
}

/// Summarises several attempts in a sentence.
pub(super) fn summary(report: &DoubleSpendReport) -> String {
    let expected = report
        .expected
        .map_or_else(String::new, |expected| format!("; theory: {}", format_number(expected)));
    format!(
        "{} of {} attacks undid a payment after the delivery: success probability {} to {} (95 % \
         confidence){expected}",
        report.undone,
        report.tried,
        format_number(report.probability_low),
        format_number(report.probability_high),
    )
}

/// Says what the attacker has stolen, forfeited and gained.
pub(super) fn balance(report: &DoubleSpendReport) -> String {
    let AttackBalance { stolen, forfeited_blocks, forfeited, slashed } = report.balance;
    let forfeit = match forfeited_blocks {
        0 => "no reward forfeited".to_owned(),
        blocks => format!("{} forfeited with {}", coins(forfeited), counted(blocks, "stale block")),
    };
    let slashing = match slashed {
        Amount::ZERO => "no stake slashed".to_owned(),
        slashed => format!("{} of stake slashed", coins(slashed)),
    };
    let gain = report.balance.gain();
    let result = if gain < 0 { "lost" } else { "gained" };
    let mut text = format!(
        "Balance: {} stolen, {forfeit}, and {slashing}. The attacker has {result} {}.",
        coins(stolen),
        coins(Amount(gain.unsigned_abs()))
    );
    if report.has_validators {
        text += " An attack on validators forfeits no reward, so a success pays at any amount.";
    }
    text
}

/// Says which share the attacker has had. Validators that had their votes need no mention.
pub(super) fn measured_share(report: &DoubleSpendReport) -> Option<String> {
    let share = report.measured.filter(|it| report.makes_blocks_as.is_some() || it.differs())?;
    let share = share.text();
    Some(match (report.tried, report.expected.map(format_number)) {
        (2.., _) => format!("On average, the attacker had {share}."),
        (_, Some(chance)) => {
            format!("The attacker had {share}; theory gives that a chance of {chance}.")
        }
        (_, None) => format!("The attacker had {share}."),
    })
}

fn page(title: &str, sentence: &str, details: Markup) -> String {
    escape::page(html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                title { (title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                h1 { (title) }
                p { (sentence) }
                (details)
            }
        }
    })
}

/// Formats a JSON value as HTML. An object becomes a table with a row for each field.
fn value_html(value: &Value) -> Markup {
    match value {
        Value::Object(fields) => html! {
            table { @for (name, value) in fields { tr { (field_heading(name)) (cell(value)) } } }
        },
        Value::Array(items) if items.iter().any(Value::is_object) => objects_table(items),
        Value::Array(items) => html! {
            @for (index, item) in items.iter().enumerate() {
                @if index > 0 { ", " }
                (value_html(item))
            }
        },
        Value::Bool(true) => html! { "yes" },
        Value::Bool(false) => html! { "no" },
        Value::Null => html! { "–" },
        Value::Number(number) => html! { (number) },
        Value::String(text) => html! { (text) },
    }
}

/// A table with a row for each object, and a column for each field that any of them has.
fn objects_table(items: &[Value]) -> Markup {
    let mut names: Vec<&String> = Vec::new();
    for name in items.iter().filter_map(Value::as_object).flat_map(Map::keys) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    html! {
        table {
            tr { @for name in &names { (field_heading(name)) } }
            @for item in items {
                tr { @for name in &names { (cell(&item[name.as_str()])) } }
            }
        }
    }
}

fn cell(value: &Value) -> Markup {
    html! { td class=[value.is_number().then_some("number")] { (value_html(value)) } }
}

fn field_heading(name: &str) -> Markup {
    html! { th { (name.replace('_', " ")) } }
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
            tr { th { "network" } td { (network) } }
            tr { th { "what it takes" } td { (report.needs) } }
            tr { th { "this attack" } td { (report.setting) } }
            @if let Some(share) = measured_share(report) { tr { th { "measured" } td { (share) } } }
            tr { th { "nodes of the attacker" } td { (corrupted_peers) } }
            tr { th { "the merchant's loss" } td { (report.lost) " coins" } }
            tr { th { "the attacker's result" } td { (balance(report)) } }
        }
    }
}

fn attack_section(report: &DoubleSpendReport, run: &DoubleSpendRun) -> Markup {
    let class = if run.outcome == Outcome::Undone { "undone" } else { "kept" };
    let costs = &run.costs;
    html! {
        h2 { "Attack " (run.number) ": " span class=(class) { (run.outcome.name()) } }
        p {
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
            p {
                (peer) " has evidence of the double spend: " code { (seen) }
                " spends the same UTXO as " code { (kept) } "."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_page_shows_all_fields_and_escapes_their_text() {
        let report = json!({
            "peer": "<b>peer1</b>",
            "lost_at": null,
            "colluders": ["peer1", "peer2"],
            "forked": true,
            "before": { "accepted": 7 },
            "timeline": [{ "at_ms": 3, "what": "it & they" }, { "at_ms": 4, "more": "x" }],
        });
        let page = report_page("nothing-at-stake", "Its stake was slashed.", &report);
        for text in [
            "<h1>nothing-at-stake</h1><p>Its stake was slashed.</p>",
            "<td>&lt;b&gt;peer1&lt;/b&gt;</td>",
            "<th>lost at</th><td>–</td>",
            "<td>peer1, peer2</td>",
            "<th>forked</th><td>yes</td>",
            "<table><tr><th>accepted</th><td class=\"number\">7</td></tr></table>",
            "<tr><th>at ms</th><th>what</th><th>more</th></tr><tr><td \
             class=\"number\">3</td><td>it &amp; they</td><td>–</td></tr>",
        ] {
            assert!(page.contains(text), "the page must contain {text}: {page}");
        }
    }
}
