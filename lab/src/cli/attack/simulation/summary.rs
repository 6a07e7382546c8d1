//! Converts the findings of a simulated attack to a [`Summary`].

use synod_attacks::depth::EXPECTED_MIN;
use synod_attacks::{Balance, Case, Finding, Findings, Measure, Parameter, Prices};
use synod_experiment::attack::confirmations_needed;
use synod_experiment::summary::{Answer, Column, ColumnKind, Entry, Metric, Summary};
use synod_scenario::metrics::{AttackMetric, MetricId};
use synod_text::{counted, percent};

use super::{NO_BREAK_EVEN, Pricing, attackers};
use crate::cli::attack::study::{self, Cell, PERCENT, Value};

/// The name of the metric that `--amount-svg` plots.
pub(super) const BREAK_EVEN: &str = "break_even";

/// A cell for each case that has runs.
pub(super) fn of_cases(found: &Findings, pricing: Option<&Pricing<'_>>) -> Summary {
    let (measure, theory) = match found.study.model.measure {
        Measure::BoundedRevenue | Measure::Revenue => {
            (AttackMetric::RevenueShare, AttackMetric::RevenueTheory)
        }
        Measure::Success => (AttackMetric::AttackSuccess, AttackMetric::SuccessTheory),
    };
    let balances = pricing.map_or_else(Vec::new, |pricing| found.balances(pricing.prices));
    let has_slashing = balances.iter().any(|balance| balance.slashed > 0.0);
    let parameters = parameters(found, pricing);
    let mut cells = Vec::new();
    for (index, cell) in found.cells.iter().enumerate().filter(|(_, cell)| cell.runs > 0) {
        let [measured, expected] = Value::of(Metric::of(measure), Some(cell.value))
            .beside(Some(cell.interval), Value::of(Metric::of(theory), cell.expected));
        let mut values = vec![measured];
        if let Some(balance) = balances.get(index) {
            values.extend(coins(balance, has_slashing));
        }
        if pricing.is_some_and(|pricing| pricing.chooses_give_up) {
            let about = "the deficit at which the attacker gives up";
            values.push(Value::new("give_up", "", about, Some(cell.case.give_up as f64)));
        }
        values.push(expected);
        if pricing.is_none() {
            values.extend(cell.figures.iter().map(|(name, value)| figure(name, *value)));
        }
        let labels = labels(&parameters, &cell.case);
        let test = test(cell.is_untested, cell.is_as_expected);
        cells.push((Cell { labels, runs: cell.runs, values }, test));
    }
    let axes = Vec::from_iter(parameters.iter().map(|parameter| axis_name(parameter)));
    summary(found, pricing, &axes, cells)
}

/// A cell for each depth of a reorganisation that is tested or likely, in each case. Only a tested
/// depth has a measured value.
pub(super) fn of_depths(found: &Findings, pricing: Option<&Pricing<'_>>) -> Summary {
    let parameters = parameters(found, pricing);
    let mut cells = Vec::new();
    for (cell, depths) in found.cells.iter().zip(found.depths()).filter(|(it, _)| it.runs > 0) {
        for depth in depths.iter().filter(|it| !it.is_untested || it.expected >= EXPECTED_MIN) {
            let share = (!depth.is_untested).then_some(depth.probability);
            let about = "the share of the runs with a reorganisation of at least this depth";
            let measured = Value::new("at_least_this_deep", PERCENT, about, share);
            let expected =
                Value::new("theory", PERCENT, "that share in theory", Some(depth.expected));
            let mut values = Vec::from(measured.beside(Some(depth.interval), expected));
            let stolen = pricing.zip(share).map(|(pricing, share)| pricing.prices.amount * share);
            let about = "the mean loss of a merchant that delivers at this depth, in coins";
            values.push(Value::new("stolen", "", about, stolen));
            let mut labels = labels(&parameters, &cell.case);
            labels.push(depth.depth.to_string());
            let test = test(depth.is_untested, depth.is_as_expected());
            cells.push((Cell { labels, runs: cell.runs, values }, test));
        }
    }
    let axes = parameters.iter().map(|parameter| axis_name(parameter)).chain(["depth"]);
    summary(found, pricing, &Vec::from_iter(axes), cells)
}

/// Plots follow the last of the `axes`. Each cell comes with the result of its test.
fn summary(
    found: &Findings,
    pricing: Option<&Pricing<'_>>,
    axes: &[&str],
    cells: Vec<(Cell, &str)>,
) -> Summary {
    let (cells, tests): (Vec<Cell>, Vec<&str>) = cells.into_iter().unzip();
    let mut summary = study::summary(found.study.model.name, axes, &cells, answer(found, pricing));
    let along = &summary.axes[axes.len() - 1].name;
    let plotted = summary.metrics.iter().filter(|metric| metric.theory.is_some());
    summary.answer.plots = plotted.map(|metric| (metric.name.clone(), along.clone())).collect();

    // The runs follow the labels, and the tests follow the theory of the first metric.
    let first = summary.varied_axes().len();
    let theory = summary.metrics.first().and_then(|metric| metric.theory.as_ref());
    let theory = summary.metrics.iter().position(|metric| Some(&metric.name) == theory);
    let after_theory = first + theory.map_or(summary.metrics.len(), |index| index + 1);
    let table = summary.answer.opening.table.as_mut().expect("a study has a table");
    let column = |title: &str, kind| Column { title: title.to_owned(), kind, is_essential: true };
    table.columns.insert(after_theory, column("test", ColumnKind::Text));
    table.columns.insert(first, column("runs", ColumnKind::Figure));
    for ((row, cell), test) in table.rows.iter_mut().zip(&cells).zip(tests) {
        row.entries.insert(after_theory, Entry { text: test.to_owned(), ..Entry::default() });
        row.entries.insert(first, Entry { text: cell.runs.to_string(), ..Entry::default() });
    }
    summary
}

/// The parameters that are axes, with the model's first one last. A give-up that is chosen for each
/// case follows from the others.
fn parameters(found: &Findings, pricing: Option<&Pricing<'_>>) -> Vec<&'static Parameter> {
    let mut parameters = Vec::from_iter(found.study.model.parameters);
    parameters.rotate_left(1);
    if pricing.is_some_and(|pricing| pricing.chooses_give_up) {
        parameters.retain(|parameter| parameter.name != "give_up");
    }
    parameters
}

/// Experiments and options call a selfish pool's alpha its share.
fn axis_name(parameter: &Parameter) -> &'static str {
    if parameter.name == "alpha" { "share" } else { parameter.name }
}

fn labels(parameters: &[&Parameter], case: &Case) -> Vec<String> {
    parameters.iter().map(|parameter| (parameter.value)(case).to_string()).collect()
}

const fn test(is_untested: bool, is_as_expected: bool) -> &'static str {
    match (is_untested, is_as_expected) {
        (true, _) => "untested",
        (false, true) => "as expected",
        (false, false) => "NOT AS EXPECTED",
    }
}

/// One of a model's further figures.
fn figure(name: &str, value: Option<f64>) -> Value {
    let (unit, about) = match name {
        "chooser_waits" => ("", "the block times until the attacker's lead makes success certain"),
        "delivered" => (PERCENT, "the share of the runs in which the merchant delivered"),
        "eyal_sirer" => (PERCENT, "the revenue of Eyal and Sirer's strategy in theory"),
        "main_blocks" => ("", "the blocks of the main chains of all runs"),
        "majority_theory" => (PERCENT, "the success of a plain secret branch in theory"),
        "nakamoto" => return Value::of(Metric::of(AttackMetric::SuccessNakamoto), value),
        "paid_blocks" => ("", "the attacker's blocks on the main chain, in an attempt"),
        "rosenfeld" => return Value::of(Metric::of(AttackMetric::SuccessRosenfeld), value),
        "slashed" => (PERCENT, "the share of the runs in which the attacker lost its stake"),
        "threshold" => (PERCENT, "the share of the hash rate from which selfish mining pays"),
        _ => ("", MetricId::parse(name).map_or("", |id| id.spec().about)),
    };
    Value::new(name, unit, about, value)
}

fn coins(balance: &Balance, has_slashing: bool) -> Vec<Value> {
    let slashed = has_slashing.then_some(balance.slashed);
    let mut values = vec![
        Value::new("stolen", "", "the coins that the merchant loses", Some(balance.stolen)),
        Value::new("forfeited", "", "the rewards that the attacker loses", Some(balance.forfeited)),
        Value::new("slashed", "", "the stake that the attacker loses", slashed),
        Value::new("gain", "", "what is left of the stolen coins", Some(balance.gain)),
    ];
    if let Some(even) = balance.break_even {
        let about = "the amount above which the attack pays";
        let measured = Value::new(BREAK_EVEN, "coins", about, even.interval.and(even.amount));
        let expected =
            Value::new("break_even_in_theory", "coins", "that amount in theory", even.expected);
        values.extend(measured.beside(even.interval, expected));
    }
    values
}

/// The words of the report.
fn answer(found: &Findings, pricing: Option<&Pricing<'_>>) -> Answer {
    let model = found.study.model;
    let question = match model.measure {
        _ if model.tests_depths => "How deep is the reorganisation after a partition?",
        _ if pricing.is_some() => "Does a double spend pay?",
        Measure::BoundedRevenue | Measure::Revenue => "What does the attacker earn?",
        Measure::Success => "How often does a double spend succeed?",
    };
    let conclusion = conclusion(found).to_owned();
    let mut answer = Answer { question: question.to_owned(), ..Answer::default() };
    answer.verdict.push(conclusion.clone());
    let opening = &mut answer.opening;
    opening.setting = vec![format!("strategy {}", model.name), "intervals at 99 %".to_owned()];
    opening.conditions =
        format!("These were {} runs with seed {}.", found.runs(), found.study.seed);
    opening.remark = Some(pricing.map_or_else(|| model.about.to_owned(), |it| method(found, it)));
    if let Some(pricing) = pricing {
        let advice = |case: &Case| safe_amount(found, case, pricing.prices);
        opening.sentences = attackers(found).iter().map(advice).collect();
    } else if model.has_safe_confirmations {
        let mut advised = Vec::new();
        for Finding { case, .. } in &found.cells {
            if !advised.contains(&(case.share, case.delay)) {
                advised.push((case.share, case.delay));
                answer.verdict.push(confirmations_needed(case.share, case.delay));
            }
        }
    }
    if opening.sentences.is_empty() || !found.is_complete || found.is_refuted() {
        opening.sentences.push(conclusion);
    }
    answer
}

fn conclusion(found: &Findings) -> &'static str {
    let is_undecided = |cell: &Finding| cell.is_untested && cell.expected.is_some();
    let has_tests = found.cells_tested() > 0;
    match found.study.model.measure {
        _ if !found.is_complete => "Interrupted before all runs ended.",
        _ if found.is_refuted() => "Some tested cells disagree with theory.",
        _ if found.study.model.tests_depths && !has_tests => {
            "No depth could be tested: a test needs 100 expected occurrences. Increase --runs."
        }
        Measure::Success if !has_tests => {
            "No cell could be tested: a test needs a closed form and 100 expected successes. \
             Increase --runs-max."
        }
        Measure::BoundedRevenue | Measure::Revenue if found.cells.iter().any(is_undecided) => {
            "Undecided: some intervals are too wide for a test. Increase --runs or --blocks."
        }
        _ if !has_tests => "Nothing was tested: theory has no value for these cells.",
        _ => "All tested cells agree with theory (joint confidence level 99 %).",
    }
}

fn safe_amount(found: &Findings, case: &Case, prices: Prices) -> String {
    let has_delays = found.cells.iter().any(|cell| cell.case.delay > 0.0);
    let setting = if has_delays { " and without a delay" } else { "" };
    let against = format!("Against {} of the hash rate{setting}", percent(case.share));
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

/// How to read the amounts of coins.
fn method(found: &Findings, pricing: &Pricing<'_>) -> String {
    let Prices { amount, reward } = pricing.prices;
    let model = found.study.model;
    let mut text = format!(
        "Coins are means of one attack on a payment of {amount}, where a block pays {reward}. "
    );
    text += if model.tests_depths {
        "STOLEN is the loss of a merchant on the losing side that waits for DEPTH confirmations. "
    } else {
        "FORFEITED are the rewards of the attacker's blocks that are not in the final chain. "
    };
    if !model.has_break_even() {
        return format!("{text}{NO_BREAK_EVEN}.");
    }
    text += "Above the amount BREAK EVEN, the attack pays; measuring it takes 20 successes and 20 \
             failures. The model leaves out rented hash rate, several victims at once, and a fall \
             of the coin's price.";
    if pricing.chooses_give_up {
        text += " The attacker gives up at the deficit with the lowest BREAK EVEN. Well above that \
                 amount, a larger `--give-up` succeeds more often and gains more.";
    }
    text
}
