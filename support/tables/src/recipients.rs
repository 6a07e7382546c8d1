//! Reads the recipients of a transaction: a wallet or an address, and an amount, in each row.
//!
//! A row that is skipped by mistake is somebody who is not paid. So only a row with known names is
//! a header.

use crate::columns::{Columns, Fit, Role};
use crate::header::{Header, has_word_of, words};
use crate::number::{Numbers, is_gap, is_number};
use crate::rows::Row;
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{Choices, TableError, shown};

/// The recipients of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipients {
    /// Its rows.
    pub rows: Vec<Recipient>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// One row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recipient {
    /// Its line, counted from 1.
    pub line: u64,
    /// A wallet's name or an address.
    pub to: String,
    /// The amount in base units, of which a coin has 10^8.
    pub units: u64,
}

/// Reads from 1 to `count_max` recipients.
pub fn read(text: &str, choices: Choices<'_>, count_max: usize) -> Result<Recipients, TableError> {
    choices.check(&[TO.name, AMOUNT.name])?;
    let mut table = Table::open(text, &FORMAT)?;
    if table.header.is_none() {
        table.hide_empty_columns()?;
    }
    if table.rows().next().transpose()?.is_none() {
        let reason = "no recipient; expected rows such as `bob,2.5`".to_owned();
        return Err(TableError { line: 1, reason });
    }
    if let (Some((line, title)), None) = (table.titles.first(), &table.header) {
        let reason =
            format!("expected a header, or a recipient and an amount, got {}", shown(title));
        return Err(TableError { line: *line, reason });
    }
    let mut columns = Columns::new(&table, choices, &[TO.name, AMOUNT.name])?;
    let amount_column = columns.find(&AMOUNT)?;
    let to_column = columns.find(&TO)?;
    if let Some(header) = &table.header
        && has_word_of(&words(header.row.cell(amount_column)), OTHER_UNITS)
    {
        return Err(header
            .row
            .error("expected amounts in coins, not in a smaller unit".to_owned()));
    }
    let filled = |row: &Row<'_>| row.cells.iter().filter(|cell| !cell.is_empty()).count();
    let first_filled = table.rows().next().transpose()?.as_ref().map(filled);
    let numbers = Numbers::new(Some(&table), vec![amount_column], f64::INFINITY);
    let mut unused = Unused::new(&columns);
    let mut rows = Vec::new();
    for row in table.rows() {
        let row = row?;
        if rows.len() == count_max {
            return Err(row.error(format!("a transaction has at most {count_max} recipients")));
        }
        // A decimal comma may have split an amount.
        if table.header.is_none() && Some(filled(&row)) > first_filled {
            return Err(row.error("it has more cells than the first row".to_owned()));
        }
        let cell = row.cell(amount_column);
        let number = numbers.read(cell, None).map_err(|reason| row.error(reason))?;
        let exact = number.filter(|it| it.fraction.is_multiple_of(FRACTION_PER_UNIT));
        let units = exact.and_then(|it| u64::try_from(it.times(UNITS_PER_COIN)?).ok());
        let Some(units) = units.filter(|units| *units > 0) else {
            let got = shown(cell);
            return Err(row.error(format!(
                "expected coins above 0 with at most 8 decimal places, got {got}"
            )));
        };
        rows.push(Recipient { line: row.line, to: row.cell(to_column).to_owned(), units });
        unused.note(&row)?;
    }
    let warnings = [table.title_warning(), unused.warning()].into_iter().flatten().collect();
    Ok(Recipients { rows, warnings })
}

const UNITS_PER_COIN: u64 = 100_000_000;
/// A number's fraction has 38 decimal places.
const FRACTION_PER_UNIT: u128 = 10_u128.pow(30);

const ADDRESS_WORDS: &str = "address to wallet";
const NAME_WORDS: &str = "account employee name payee receiver recipient";
const OTHER_UNITS: &str = "cent cents sat satoshi satoshis sats unit units";
const AMOUNT_WORDS: &str = "coins pay payment salary sum total value";

const TO: Role = Role {
    name: "to",
    fit: |header, column| fit(header, column, ADDRESS_WORDS, NAME_WORDS),
    is_value: |cell| !is_gap(cell) && !is_number(cell),
    has_position: true,
};

const AMOUNT: Role = Role {
    name: "amount",
    fit: |header, column| fit(header, column, "amount", AMOUNT_WORDS),
    is_value: is_number,
    has_position: false,
};

fn fit(header: &Header<'_>, column: usize, known: &str, likely: &str) -> Fit {
    match words(header.row.cell(column)) {
        name if has_word_of(&name, known) => Fit::Known,
        name if has_word_of(&name, likely) => Fit::Likely,
        _ => Fit::Unknown,
    }
}

const FORMAT: Format = Format {
    columns_min: 2,
    is_comment: |line| line.trim_start().starts_with('#'),
    is_data: |cells| cells.iter().any(|cell| is_number(cell)),
    is_header: |cells| {
        let has = |list| cells.iter().any(|cell| has_word_of(&words(cell), list));
        (has("amount") || has(AMOUNT_WORDS)) && cells.iter().filter(|it| !it.is_empty()).count() > 1
    },
    is_loose: false,
};
