//! The column of rates in a table such as `time,tps`.

use crate::columns::{Columns, Fit, Role};
use crate::header::{Header, has_only_words_of, has_word_of, words};
use crate::number::{Number, Numbers, is_number, split_scale};
use crate::table::Table;
use crate::{Choices, TableError, keep, shown};

pub(super) const RATE: Role = Role {
    name: "rate",
    fit,
    is_value: |cell| is_number(split_scale(cell).0),
    has_position: false,
};

/// The words of a name that says no more than that it has transactions per second.
const PLAIN_WORDS: &str = "1 arrival arrivals avg in load mean offered ops per rate req request \
    requests s sec second target throughput transaction transactions tx txn txns txs";
/// The words for a number of transactions in a time that may be no second.
const COUNT_WORDS: &str =
    "count ktps load n orders per rate requests throughput tpm trades transactions txns txs";

/// Whether a name is one such as `tps`, `arrival_rate` or `tx/s`, and not `fee_rate` or `tx/min`.
pub(super) fn is_name(name: &str) -> bool {
    let words = words(name);
    let is_per_second =
        (name.contains('/') || has_word_of(&words, "per")) && has_word_of(&words, "s sec second");
    let is_rate = is_per_second || has_word_of(&words, "rate throughput");
    has_word_of(&words, "qps rps tps") || (is_rate && has_only_words_of(&words, PLAIN_WORDS))
}

fn fit(header: &Header<'_>, column: usize) -> Fit {
    let name = header.row.cell(column);
    let is_wide = || header.row.cells.iter().filter(|name| !name.is_empty()).count() > 2;
    if is_name(name) && !(is_bare(name) && is_wide()) { Fit::Known } else { Fit::Other }
}

/// Whether a name is only `rate`, which in a list of trades is a price.
fn is_bare(name: &str) -> bool {
    words(name) == ["rate"]
}

/// Whether equal times show that a bare `rate` has no transactions per second. `nanos` is sorted.
pub(super) fn is_disproved(columns: &Columns<'_>, choices: Choices<'_>, nanos: &[u64]) -> bool {
    choices.get(RATE.name).is_none()
        && columns.get(RATE.name).is_some_and(|column| is_bare(columns.name(column)))
        && nanos.windows(2).any(|pair| pair[0] == pair[1])
}

/// Reads the rates, and sorts them by `nanos`, which has the time of each row.
pub(super) fn read(
    table: &Table<'_>,
    column: usize,
    nanos: &[u64],
    rate_max: f64,
) -> Result<Vec<f64>, TableError> {
    let numbers = Numbers::new(Some(table), vec![column], rate_max);
    let mut steps = Vec::new();
    for (row, &nanos) in table.rows().zip(nanos) {
        let row = row?;
        let cell = row.cell(column);
        let rate = numbers.read_scaled(cell).map_err(|reason| row.error(reason))?;
        let rate = rate.map(Number::to_f64).filter(|rate| *rate <= rate_max).ok_or_else(|| {
            row.error(format!("expected a rate from 0 to {rate_max} tx/s, got {}", shown(cell)))
        })?;
        keep(&mut steps, Step { nanos, line: row.line, rate }, row.line)?;
    }
    steps.sort_unstable_by_key(|step| (step.nanos, step.line));
    if let Some([first, second]) = steps.windows(2).find(|pair| pair[0].nanos == pair[1].nanos) {
        let reason =
            format!("line {} has a rate for this time, too; keep one, {OR_TIMES}", first.line);
        return Err(TableError { line: second.line, reason });
    }
    Ok(steps.into_iter().map(|step| step.rate).collect())
}

/// Says what a row stands for, if a column's name leaves a doubt and the user has not chosen.
pub(super) fn warning(columns: &Columns<'_>, choices: Choices<'_>) -> Option<String> {
    let names = &columns.header.filter(|_| choices.get(RATE.name).is_none())?.row;
    if let Some(column) = columns.get(RATE.name) {
        let name = names.cell(column);
        return Some(format!(
            "took column {} as the transactions per second; confirm that with `#rate={name:.40}` \
             behind the path, {OR_TIMES}",
            shown(name)
        ));
    }
    let used = columns.used();
    let mut unused =
        (0..names.cells.len()).filter(|it| !used.contains(it)).map(|it| names.cell(it));
    let name = unused.find(|name| has_word_of(&words(name), COUNT_WORDS))?;
    Some(format!(
        "took each row as one transaction; if {} has transactions per second, write \
         `#rate={name:.40}` behind the path",
        shown(name)
    ))
}

const OR_TIMES: &str = "or write `#rate=none` if each row is one transaction";

/// A row of the table.
struct Step {
    nanos: u64,
    line: u64,
    rate: f64,
}
