//! What a simulated double spend earns: as text, as JSON and as a plot.

use std::path::Path;

use serde_json::{Value, json};
use synod_attacks::{Balance, Case, Finding, Findings, Prices};
use synod_plots::{Plot, Point, Series};
use synod_text::{counted, grouped};

use super::findings::{column, summary, varied};
use crate::cli::layout::wrap;
use crate::shell::{Shell, format_number, render};

/// What a command asks about coins.
pub(in crate::cli::attack) struct Pricing<'a> {
    pub(in crate::cli::attack) prices: Prices,
    /// Whether each case gets the give-up with the lowest break-even amount.
    pub(in crate::cli::attack) chooses_give_up: bool,
    /// The file for the plot of the safe amounts.
    pub(in crate::cli::attack) svg: Option<&'a Path>,
}

pub(in crate::cli::attack) const NO_BREAK_EVEN: &str =
    "synod has a break-even amount only for `--strategy majority` under proof of work";

/// The answer for each share, a row for each case, and the method.
pub(super) fn text(shell: Shell, found: &Findings, pricing: &Pricing<'_>) -> String {
    let Prices { amount, reward, .. } = pricing.prices;
    let mut paragraphs = Vec::new();
    let has_delays = found.cells.iter().any(|cell| cell.case.delay > 0.0);
    let setting = if has_delays { " and without a delay" } else { "" };
    let answers = attackers(found).into_iter().map(|case| answer(&case, setting, pricing.prices));
    let answers: Vec<String> = answers.map(|text| wrap(shell, &text)).collect();
    if !answers.is_empty() {
        paragraphs.push(answers.join("\n"));
    }
    paragraphs.push(table(shell, found, pricing.prices));
    let mut method = format!(
        "Coins are means of one attack on a payment of {amount}, where a block pays {reward}. \
         FORFEITED are the rewards of the attacker's blocks that are not in the final chain. "
    );
    if found.study.model.has_break_even() {
        method += "Above the amount BREAK EVEN, the attack pays; `-z` chooses other rows. The \
                   model leaves out rented hash rate, several victims at once, and a fall of the \
                   coin's price.";
    } else {
        method += &format!("{NO_BREAK_EVEN}.");
    }
    if pricing.chooses_give_up {
        method += " The attacker gives up at the deficit with the lowest BREAK EVEN. Well above \
                   that amount, a larger `--give-up` succeeds more often and gains more.";
    }
    paragraphs.extend([method, summary(found)].map(|text| wrap(shell, &text)));
    paragraphs.join("\n\n")
}

/// One case for each share for which theory gives safe confirmations.
fn attackers(found: &Findings) -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    if !found.study.model.has_break_even() {
        return cases;
    }
    for Finding { case, .. } in &found.cells {
        if case.delay == 0.0 && cases.iter().all(|known| known.share != case.share) {
            cases.push(*case);
        }
    }
    cases
}

fn answer(case: &Case, setting: &str, prices: Prices) -> String {
    let against = format!("Against {} % of the hash rate{setting}", percent(case.share));
    let payment = format!("a payment of {}", counted(prices.amount, "coin"));
    match prices.safe_confirmations(case) {
        Some(confirmations) => format!(
            "{against}, {payment} needs {}. Then, by theory, a secret branch loses money on \
             average.",
            counted(confirmations, "confirmation")
        ),
        None => format!("{against}, no practical number of confirmations protects {payment}."),
    }
}

fn table(shell: Shell, found: &Findings, prices: Prices) -> String {
    let varied = varied(found);
    let balances = found.balances(prices);
    let has_slashing = balances.iter().any(|balance| balance.slashed > 0.0);
    let mut header: Vec<String> = varied.iter().map(|parameter| column(parameter.name)).collect();
    header.extend(["runs", "success", "stolen", "forfeited"].map(column));
    if has_slashing {
        header.push(column("slashed"));
    }
    header.push(column("gain"));
    if found.study.model.has_break_even() {
        header.extend([column("break even"), "ITS 99 % INTERVAL".to_owned(), column("by theory")]);
    }
    let mut table = shell.table(&header.iter().map(String::as_str).collect::<Vec<_>>());
    let optional = |coins: Option<f64>| coins.map_or_else(|| "-".to_owned(), format_coins);
    for (cell, balance) in found.cells.iter().zip(balances).filter(|(cell, _)| cell.runs > 0) {
        let mut row: Vec<String> =
            varied.iter().map(|parameter| (parameter.value)(&cell.case).to_string()).collect();
        row.extend([cell.runs.to_string(), format_number(cell.value)]);
        row.extend([balance.stolen, balance.forfeited].map(format_coins));
        if has_slashing {
            row.push(format_coins(balance.slashed));
        }
        row.push(format_coins(balance.gain));
        if let Some(even) = balance.break_even {
            let interval = even.interval.map(|it| [it.low, it.high].map(format_coins).join(" to "));
            let interval = interval.unwrap_or_else(|| "too few runs".to_owned());
            row.extend([optional(even.amount), interval, optional(even.expected)]);
        }
        table.add_row(row);
    }
    render(&table)
}

/// The findings with a balance in each cell, and the safe confirmations for each share.
pub(super) fn report(found: &Findings, prices: Prices) -> Value {
    let mut report = json!(found);
    for (index, balance) in found.balances(prices).iter().enumerate() {
        report["cells"][index]["balance"] = json!(balance);
    }
    let safe = |case: &Case| json!({ "share": case.share, "confirmations": prices.safe_confirmations(case) });
    report["prices"] = json!(prices);
    report["safe_confirmations"] = attackers(found).iter().map(safe).collect();
    report
}

/// The amount at which the attack breaks even against the confirmations, with a series for each
/// share and delay.
pub(super) fn plot(found: &Findings, pricing: &Pricing<'_>) -> Plot {
    let mut series: Vec<Series> = Vec::new();
    for (cell, Balance { break_even, .. }) in found.cells.iter().zip(found.balances(pricing.prices))
    {
        let Some(even) = break_even else { continue };
        let mut name = format!("{} % of the hash rate", percent(cell.case.share));
        if cell.case.delay > 0.0 {
            name += &format!(", delay {}", cell.case.delay);
        }
        let index = series.iter().position(|it| it.name == name).unwrap_or_else(|| {
            series.push(Series { name, points: Vec::new(), line: Vec::new() });
            series.len() - 1
        });
        let x = cell.case.confirmations as f64;
        let expected = even.expected.filter(|amount| amount.is_normal());
        series[index].line.extend(expected.map(|amount| (x, amount)));
        if let Some((y, interval)) = even.amount.zip(even.interval) {
            series[index].points.push(Point { x, y, low: interval.low, high: interval.high });
        }
    }
    for one in &mut series {
        one.line.sort_unstable_by(|one, other| one.0.total_cmp(&other.0));
    }
    Plot {
        title: "The largest payment for which a double spend does not pay, theory as lines".into(),
        x: "confirmations".into(),
        y: "safe amount in coins".into(),
        is_log: true,
        series,
        ..Plot::default()
    }
}

fn percent(share: f64) -> f64 {
    (share * 1e6).round() / 1e4
}

/// A mean amount: whole from 1,000 on, and else with two decimals.
pub(super) fn format_coins(coins: f64) -> String {
    match coins.abs() {
        f64::INFINITY => "never".to_owned(),
        1e15.. => format!("{coins:.2e}"),
        1_000.0.. => {
            let sign = if coins < 0.0 { "-" } else { "" };
            format!("{sign}{}", grouped(&format!("{:.0}", coins.abs())))
        }
        _ => format!("{coins:.2}"),
    }
}
