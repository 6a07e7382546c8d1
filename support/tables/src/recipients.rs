//! Reads the recipients of a transaction: a wallet or an address, and an amount, in each row.

use crate::columns::Columns;
use crate::marks::Numbers;
use crate::names::{Role, has_word, is_among, is_in, without_unit, words};
use crate::number::is_number;
use crate::rows::Comments;
use crate::table::{Format, Table};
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
    let table = Table::open(text, &FORMAT, choices)?;
    if table.sample().is_empty() {
        return Err(TableError::new(1, "no recipient; expected rows such as `bob,2.5`"));
    }
    let mut columns = Columns::new(&table, &[])?;
    if table.header.is_none() {
        check_rows_are_alike(&table)?;
    }
    let amount_column = columns.of_numbers(&AMOUNT)?;
    let to_column = columns.last(&TO)?;
    if has_word(table.name(amount_column), OTHER_UNITS) {
        let name = shown(table.name(amount_column));
        return Err(columns.error(format!("expected amounts in coins, got {name}; convert them")));
    }
    let numbers = Numbers::new(&table, vec![amount_column], f64::INFINITY);
    let mut rows = Vec::new();
    for row in columns.rows() {
        let row = row?;
        if rows.len() == count_max {
            return Err(row.error(format!("a transaction has at most {count_max} recipients")));
        }
        let cell = row.cell(amount_column);
        let number = numbers.read(without_coins(cell)).map_err(|reason| row.error(reason))?;
        let exact = number.filter(|it| it.fraction.is_multiple_of(FRACTION_PER_UNIT));
        let units = exact.and_then(|it| u64::try_from(it.times(UNITS_PER_COIN)?).ok());
        let Some(units) = units.filter(|units| *units > 0) else {
            let got = shown(cell);
            return Err(row.error(format!(
                "expected coins above 0 with at most 8 decimal places, got {got}"
            )));
        };
        rows.push(Recipient { line: row.line, to: row.cell(to_column).to_owned(), units });
    }
    Ok(Recipients { rows, warnings: columns.warnings() })
}

const UNITS_PER_COIN: u64 = 100_000_000;
/// A number's fraction has 38 decimal places.
const FRACTION_PER_UNIT: u128 = 10_u128.pow(30);

/// The units that cannot be converted to coins.
const OTHER_UNITS: &str =
    "btc|cent|cents|chf|dollars|eth|eur|euros|gbp|jpy|sat|satoshi|satoshis|sats|unit|units|usd";

const TO: Role = Role {
    name: "to",
    is_name: |name| {
        let payees = "beneficiary|destination|employee|payee|payto|receiver|recipient|to";
        let accounts = "account|address|name|wallet|walletaddress|walletname";
        is_among(&words(name), &[&[payees], &[accounts], &[payees, accounts]])
    },
};

const AMOUNT: Role = Role {
    name: "amount",
    is_name: |name| {
        let words =
            without_unit(name, |word| is_in(word, "coin|coins") || is_in(word, OTHER_UNITS));
        let names = "amount|pay|payment|payout|salary|sum|total|value";
        let is_known = is_in(name, "coins") || is_among(&words, &[&[names, "|amount"]]);
        is_known && !name.contains(['$', '€', '£', '¥', '%'])
    },
};

const FORMAT: Format = Format {
    roles: &[TO, AMOUNT],
    options: &[],
    comments: Comments::Hash,
    is_data: |row| row.cells.len() > 1 && row.contents().any(|it| is_number(without_coins(it))),
};

/// Without a header, refuses a title, which may be somebody who is not paid, and a further cell,
/// which may be a part of an amount.
fn check_rows_are_alike(table: &Table<'_>) -> Result<(), TableError> {
    let width = table.sample()[0].contents().count();
    let wider = table.rows().flatten().find(|row| row.contents().count() > width);
    match table.titles().first().or(wider.as_ref()) {
        Some(row) => {
            Err(row.error(format!("expected a recipient and an amount, got {}", shown(row.text))))
        }
        None => Ok(()),
    }
}

fn without_coins(cell: &str) -> &str {
    cell.strip_suffix("coins").or(cell.strip_suffix("coin")).map_or(cell, str::trim_end)
}
