//! Writes the report of an attack as a self-contained HTML page.

use std::fmt::Write as _;

use serde::Serialize;
use serde_json::{Map, Value};
use synod_experiment::escape::markup as escape;

use crate::shell::{format_number, short};
use synod_localnet::attack::{DoubleSpendEvidence, DoubleSpendReport, DoubleSpendRun};
use synod_scenario::attack::script::Outcome;

const STYLE: &str = "\
body{font:15px/1.45 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 \
                     1rem;color:#222}table{border-collapse:collapse;margin:.5rem 0 \
                     1.5rem}td,th{border-bottom:1px solid #ccc;padding:.2rem \
                     .8rem;text-align:left}td.number,th.number{text-align:right}.undone{color:#\
                     b00020}.kept{color:#1b5e20}code{font-size:90%}";

/// Returns the page of a double-spend attack.
pub(super) fn double_spend_page(report: &DoubleSpendReport) -> String {
    let mut html = String::new();
    let title = format!("{}: {}", report.attack, report.strategy);
    let _ = write!(
        html,
        "<!doctype html><html lang=\"en\"><head><meta \
         charset=\"utf-8\"><title>{}</title><style>{STYLE}</style></head><body>",
        escape(&title)
    );
    let _ = write!(html, "<h1>{}</h1><p>{}</p>", escape(&title), escape(&summary(report)));
    html.push_str(&params_table(report));
    for run in &report.runs {
        html.push_str(&attack_section(run));
    }
    html.push_str("</body></html>\n");
    html
}

/// Returns the page of any other attack: a sentence with the result, and the report's JSON as
/// tables.
pub(super) fn report_page<T: Serialize>(attack: &str, sentence: &str, report: &T) -> String {
    let value = serde_json::to_value(report).expect("the value can be serialised");
    let attack = escape(attack);
    let sentence = escape(sentence);
    format!(
        "<!doctype html><html lang=\"en\"><head><meta \
         charset=\"utf-8\"><title>{attack}</title><style>{STYLE}</style></\
         head><body><h1>{attack}</h1><p>{sentence}</p>{}</body></html>\n",
        value_html(&value)
    )
}

/// Formats a JSON value as HTML. An object becomes a table with a row for each field, and a list of
/// objects a table with a column for each field.
fn value_html(value: &Value) -> String {
    match value {
        Value::Object(fields) => {
            let row = |(name, value): (&String, &Value)| {
                format!("<tr><th>{}</th>{}</tr>", field_label(name), cell(value))
            };
            format!("<table>{}</table>", fields.iter().map(row).collect::<String>())
        }
        Value::Array(items) if items.iter().any(Value::is_object) => {
            let mut names: Vec<&String> = Vec::new();
            for name in items.iter().filter_map(Value::as_object).flat_map(Map::keys) {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            let header: String =
                names.iter().map(|name| format!("<th>{}</th>", field_label(name))).collect();
            let row = |item: &Value| {
                let cells =
                    names.iter().map(|name| cell(item.get(name.as_str()).unwrap_or(&Value::Null)));
                format!("<tr>{}</tr>", cells.collect::<String>())
            };
            format!("<table><tr>{header}</tr>{}</table>", items.iter().map(row).collect::<String>())
        }
        Value::Array(items) => items.iter().map(value_html).collect::<Vec<_>>().join(", "),
        Value::Bool(value) => if *value { "yes" } else { "no" }.to_owned(),
        Value::Null => "–".to_owned(),
        Value::Number(number) => escape(&number.to_string()),
        Value::String(text) => escape(text),
    }
}

fn cell(value: &Value) -> String {
    let class = if value.is_number() { " class=\"number\"" } else { "" };
    format!("<td{class}>{}</td>", value_html(value))
}

fn field_label(name: &str) -> String {
    escape(&name.replace('_', " "))
}

/// Summarises the result in a sentence.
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

fn params_table(report: &DoubleSpendReport) -> String {
    let rows = [
        (
            "network",
            format!("{} ({} peers, chain {})", report.dir, report.peers, short(&report.chain_id)),
        ),
        ("what it takes", report.needs.clone()),
        (
            "the attacker's share of the hash rate, stake or validators",
            format!("{} %", format_number(report.share * 100.0)),
        ),
        (
            "peers of the attacker",
            match report.corrupted_peers.as_slice() {
                [] => "none of the network's".to_owned(),
                peers => peers.join(", "),
            },
        ),
        ("confirmations before the merchant delivers", report.confirmations.to_string()),
        ("the attacker gives up", format!("{} blocks behind", report.give_up)),
        ("the merchant's loss", format!("{} coins", report.lost)),
    ];
    let rows: String = rows
        .iter()
        .map(|(name, value)| format!("<tr><th>{name}</th><td>{}</td></tr>", escape(value)))
        .collect();
    format!("<table>{rows}</table>")
}

fn attack_section(run: &DoubleSpendRun) -> String {
    let class = if run.outcome == Outcome::Undone { "undone" } else { "kept" };
    let mut html = format!(
        "<h2>Attack {}: <span class=\"{class}\">{}</span></h2><p>Payment <code>{}</code>, \
         conflicting payment <code>{}</code>. Reorganisation of {} blocks; {} blocks mined in \
         secret; {} hashes, {} J; {} messages with {} bytes; {} coins of stake slashed.</p>",
        run.number,
        run.outcome.name(),
        run.payment,
        run.rival,
        run.reorganisation,
        run.costs.blocks,
        run.costs.hashes,
        format_number(run.costs.joules),
        run.costs.messages,
        run.costs.bytes,
        run.costs.stake,
    );
    html.push_str("<table><tr><th class=\"number\">ms</th><th>event</th></tr>");
    for event in &run.timeline {
        let _ = write!(
            html,
            "<tr><td class=\"number\">{}</td><td>{}</td></tr>",
            event.at_ms,
            escape(&event.what)
        );
    }
    html.push_str(
        "</table><table><tr><th>peer</th><th>payment</th><th>conflicting payment</th></tr>",
    );
    for status in &run.pair_statuses {
        let payment = status.payment.name();
        let rival = status.rival.name();
        let _ = write!(
            html,
            "<tr><td>{}</td><td>{payment}</td><td>{rival}</td></tr>",
            escape(&status.peer)
        );
    }
    html.push_str("</table>");
    for DoubleSpendEvidence { peer, kept, seen } in &run.evidence {
        let peer = escape(peer);
        let _ = write!(
            html,
            "<p>{peer} has evidence of the double spend: <code>{seen}</code> spends the same coin \
             as <code>{kept}</code>.</p>"
        );
    }
    html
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
