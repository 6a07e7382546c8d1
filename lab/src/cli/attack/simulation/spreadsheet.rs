//! The findings of a simulated attack as CSV.

use synod_attacks::{Balance, Finding, Findings, Prices};

/// The name and the value of each column.
type Row = Vec<(&'static str, String)>;

/// A row for each case, or for each depth of each case if the model tests depths.
pub(super) fn csv(found: &Findings, prices: Option<Prices>) -> String {
    let rows = if found.study.model.tests_depths {
        depth_rows(found, prices)
    } else {
        case_rows(found, prices)
    };
    let header = rows.first().into_iter().flatten().map(|(name, _)| (*name).to_owned()).collect();
    synod_text::csv(
        header,
        rows.into_iter().map(|row| row.into_iter().map(|(_, value)| value).collect()),
    )
}

fn case_rows(found: &Findings, prices: Option<Prices>) -> Vec<Row> {
    let balances = prices.map_or_else(Vec::new, |prices| found.balances(prices));
    let mut rows = Vec::new();
    for (index, cell) in found.cells.iter().enumerate().filter(|(_, cell)| cell.runs > 0) {
        let mut row = case_columns(found, cell);
        row.extend([
            (found.study.model.measure.name(), cell.value.to_string()),
            ("low", cell.interval.low.to_string()),
            ("high", cell.interval.high.to_string()),
            ("expected", optional(cell.expected)),
            ("is_untested", cell.is_untested.to_string()),
        ]);
        row.extend(cell.figures.iter().map(|(name, value)| (*name, optional(*value))));
        row.extend(balances.get(index).map(balance_columns).unwrap_or_default());
        rows.push(row);
    }
    rows
}

fn depth_rows(found: &Findings, prices: Option<Prices>) -> Vec<Row> {
    let mut rows = Vec::new();
    for (cell, depths) in found.cells.iter().zip(found.depths()).filter(|(it, _)| it.runs > 0) {
        for depth in depths {
            let mut row = case_columns(found, cell);
            row.extend([
                ("depth", depth.depth.to_string()),
                ("probability", depth.probability.to_string()),
                ("low", depth.interval.low.to_string()),
                ("high", depth.interval.high.to_string()),
                ("expected", depth.expected.to_string()),
                ("is_untested", depth.is_untested.to_string()),
            ]);
            row.extend(
                prices.map(|it| ("stolen_coins", (it.amount * depth.probability).to_string())),
            );
            rows.push(row);
        }
    }
    rows
}

fn case_columns(found: &Findings, cell: &Finding) -> Row {
    let parameters = found.study.model.parameters.iter();
    let mut row: Row = parameters.map(|it| (it.name, (it.value)(&cell.case).to_string())).collect();
    row.push(("runs", cell.runs.to_string()));
    row
}

fn balance_columns(balance: &Balance) -> Row {
    let mut row = vec![
        ("stolen_coins", balance.stolen.to_string()),
        ("forfeited_coins", balance.forfeited.to_string()),
        ("slashed_coins", balance.slashed.to_string()),
        ("gain_coins", balance.gain.to_string()),
    ];
    if let Some(even) = balance.break_even {
        row.extend([
            ("break_even_coins", optional(even.amount)),
            ("break_even_low", optional(even.interval.map(|interval| interval.low))),
            ("break_even_high", optional(even.interval.map(|interval| interval.high))),
            ("break_even_expected", optional(even.expected)),
        ]);
    }
    row
}

fn optional(value: Option<f64>) -> String {
    value.filter(|value| value.is_finite()).map(|value| value.to_string()).unwrap_or_default()
}
