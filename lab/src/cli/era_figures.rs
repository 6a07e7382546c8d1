//! The tables with a row for each era of a load or a scenario.

use synod_localnet::load::EraLoad;
use synod_scenario::metrics::{ChainMetric, EraFigures, EraSpan};
use synod_text::escape;

use crate::shell::{Shell, format_figure, render};

/// The table of a load, if it has crossed a switch.
pub(super) fn of_load(shell: Shell, eras: &[EraLoad]) -> Option<String> {
    let rows = eras.iter().map(|era| Row {
        span: &era.span,
        throughput: era.confirmed_rate,
        p50_ms: era.confirmation.p50_ms,
        p99_ms: era.confirmation.p99_ms,
        carried_over: era.carried_over,
        last: if era.is_final { "final" } else { "in a block" }.to_owned(),
    });
    table(shell, "CONFIRMED IS", &Vec::from_iter(rows))
}

/// The table of a scenario's run, if it has a switch.
pub(super) fn of_run(shell: Shell, eras: &[EraFigures]) -> Option<String> {
    let rows = eras.iter().map(|era| {
        let figure = |metric: ChainMetric| era.figures.get(metric).unwrap_or(f64::NAN);
        Row {
            span: &era.span,
            throughput: figure(ChainMetric::PaymentsPerSecond),
            p50_ms: 1e3 * figure(ChainMetric::LatencyP50),
            p99_ms: 1e3 * figure(ChainMetric::LatencyP99),
            carried_over: era.carried_over,
            last: one_decimal(figure(ChainMetric::MessagesPerPayment)),
        }
    });
    table(shell, "#MESSAGES/TX", &Vec::from_iter(rows))
}

struct Row<'a> {
    span: &'a EraSpan,
    throughput: f64,
    p50_ms: f64,
    p99_ms: f64,
    carried_over: u64,
    /// The cell of the last column.
    last: String,
}

fn table(shell: Shell, last: &str, rows: &[Row<'_>]) -> Option<String> {
    if rows.is_empty() {
        return None;
    }
    let header =
        ["ERA", "ENGINE", "#SECONDS", "#TX/S", "#P50 (ms)", "#P99 (ms)", "#CARRIED OVER", last];
    let mut table = shell.table(&header);
    for row in rows {
        let EraSpan { era, engine, from_seconds, until_seconds, pause_seconds, .. } = row.span;
        if *pause_seconds > 0.0 {
            table.add_row([String::new(), "(pause)".to_owned(), one_decimal(*pause_seconds)]);
        }
        let figures = [until_seconds - from_seconds, row.throughput, row.p50_ms, row.p99_ms];
        let mut cells = vec![era.to_string(), escape::line(engine).into_owned()];
        cells.extend(figures.map(one_decimal));
        cells.extend([row.carried_over.to_string(), row.last.clone()]);
        table.add_row(cells);
    }
    let mut text = render(&table);
    if rows.iter().any(|row| row.span.pause_seconds > 0.0) {
        text += "\nIn a pause, synod restarts the nodes. It counts in no rate and no latency.";
    }
    if rows.iter().any(|row| row.carried_over > 0) {
        text += "\nCarried over: pending at the era's end, and not in its latencies.";
    }
    Some(text)
}

fn one_decimal(value: f64) -> String {
    format_figure(value, |value| format!("{value:.1}"))
}
