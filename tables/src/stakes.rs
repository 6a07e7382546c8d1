//! Reads the stakes of validators, one in each row, in any unit.

use crate::header::{Header, has_word, words};
use crate::number::{Number, Numbers, is_number};
use crate::rows::{Row, Separator};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{TableError, shown};

/// The stakes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stakes {
    /// Whole numbers from 1 to a billion, in the order and the proportions of the rows.
    pub stakes: Vec<u64>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Reads at most `count_max` stakes.
pub fn read(text: &str, count_max: usize) -> Result<Stakes, TableError> {
    let table = open(text)?;
    let Some(first) = table.rows().next().transpose()? else {
        let reason = "no stake; expected a row for each validator".to_owned();
        return Err(TableError { line: 1, reason });
    };
    let column = column(table.header.as_ref(), &first)?;
    let numbers = Numbers::new(Some(&table), vec![column], f64::INFINITY);
    let mut unused = Unused::new(table.header.as_ref(), &[column]);
    let mut exact = Vec::new();
    for row in table.rows() {
        let row = row?;
        if exact.len() == count_max {
            return Err(row.error(format!("a chain has at most {count_max} validators")));
        }
        let cell = row.cell(column);
        let number = cell.strip_suffix('%').map_or(cell, str::trim_end);
        if cell.ends_with('%') != first.cell(column).ends_with('%') {
            let got = shown(cell);
            return Err(row.error(format!("expected `%` in all rows or in none, got {got}")));
        }
        let stake = numbers.read(number, None).map_err(|reason| row.error(reason))?;
        let stake = stake.filter(|stake| stake.whole > 0 || stake.fraction > 0);
        let wrong = || row.error(format!("expected a stake above 0, got {}", shown(cell)));
        exact.push(stake.ok_or_else(wrong)?);
        unused.note(&row)?;
    }
    let (stakes, is_rounded) = whole_numbers(&exact);
    let rounded = is_rounded
        .then(|| format!("the stakes are rounded to the first {DIGITS_MAX} digits of the largest"));
    let warnings = table.title_warning().into_iter().chain(unused.warning()).chain(rounded);
    Ok(Stakes { stakes, warnings: warnings.collect() })
}

/// The maximum number of digits of a stake. Every engine's type holds that many.
const DIGITS_MAX: usize = 9;

/// The words that name a column of stakes.
const NAMES: [&str; 4] = ["power", "stake", "tokens", "weight"];

const FORMAT: Format = Format {
    columns_min: 1,
    is_comment: |line| line.trim_start_matches([' ', '\t', ',', ';', '"']).starts_with('#'),
    is_data: |cells| cells.iter().any(|cell| is_stake(cell)),
    is_header: |cells| cells.iter().any(|cell| is_name(cell)),
    is_loose: false,
};

fn is_stake(cell: &str) -> bool {
    is_number(cell.trim_end_matches(['%', ' ']))
}

/// Whether a cell names the stakes, as `voting_power` and `Stake (ETH)` do. A title is longer.
fn is_name(cell: &str) -> bool {
    let words = words(cell);
    words == ["stakes"] || words == ["weights"] || (words.len() <= 3 && has_word(&words, &NAMES))
}

/// Finds the separator. Only a header tells whether `1,5` is one number or two.
fn open(text: &str) -> Result<Table<'_>, TableError> {
    let table = Table::open(text, &FORMAT)?;
    if table.separator() != Separator::Tab || text.contains('\t') {
        return Ok(table);
    }
    let by_commas = Table::with_separator(text, &FORMAT, Separator::Comma)?;
    let has_columns = by_commas.header.as_ref().is_some_and(|header| header.row.cells.len() > 1);
    let is_comma_number =
        |row: &Row<'_>| row.text.contains(',') && !row.text.contains('"') && is_stake(row.cell(0));
    let with_comma = table.rows().flatten().find(is_comma_number);
    match with_comma.filter(|_| !has_columns) {
        Some(_) if table.header.is_some() => Ok(table),
        Some(row) => Err(row.error(format!(
            "{} can be one column or two; add a header with a column `stake`",
            shown(row.text)
        ))),
        None => Ok(by_commas),
    }
}

/// The column of the stakes: the only one with such a name, or else the only one with a number.
fn column(header: Option<&Header<'_>>, first: &Row<'_>) -> Result<usize, TableError> {
    let only = |row: &Row<'_>, fits: fn(&str) -> bool| {
        let mut columns = (0..row.cells.len()).filter(|column| fits(row.cell(*column)));
        columns.next().filter(|_| columns.next().is_none())
    };
    let row = header.map_or(first, |header| &header.row);
    let column = match header {
        Some(_) => only(row, |name| name.eq_ignore_ascii_case("stake")).or(only(row, is_name)),
        None => only(row, is_stake),
    };
    column.ok_or_else(|| {
        row.error(format!("expected one column called `stake`, got {}", shown(row.text)))
    })
}

/// Multiplies numbers by one power of ten, so that they are whole and have at most [`DIGITS_MAX`]
/// digits. Also returns whether any had to be rounded.
fn whole_numbers(numbers: &[Number]) -> (Vec<u64>, bool) {
    const POINT: usize = 39;
    let digits = |it: &Number| format!("{:0POINT$}{:038}", it.whole, it.fraction);
    let all: Vec<String> = numbers.iter().map(digits).collect();
    let is_significant = |digit: char| digit != '0';
    let first = all.iter().filter_map(|it| it.find(is_significant)).min().unwrap_or(0);
    let last = all.iter().filter_map(|it| it.rfind(is_significant)).max().unwrap_or(0);
    let end = (last + 1).max(POINT).min(first + DIGITS_MAX);
    let whole = |digits: &String| {
        let kept: u64 = digits[first..end].parse().expect("these are a few digits");
        (kept + u64::from(digits[end..].starts_with(|next| next >= '5'))).max(1)
    };
    (all.iter().map(whole).collect(), last >= end)
}
