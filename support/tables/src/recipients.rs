//! Reads the recipients of a transaction: a wallet or an address, and an amount, in each row.

use crate::marks::Numbers;
use crate::names::{Role, has_word, is_among, is_in, without_unit, words};
use crate::number::{Number, is_number};
use crate::rows::Comments;
use crate::table::{Format, Table};
use crate::{Choices, TableError, expected, shown};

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
    let mut table = Table::open(text, &FORMAT, choices)?;
    if table.sample().is_empty() {
        return Err(TableError::new(1, "no recipient; expected rows such as `bob,2.5`"));
    }
    table.take_chosen(&[])?;
    if table.header.is_none() {
        check_rows_are_alike(&table)?;
    }
    let amount_column = table.required_numbers(&AMOUNT)?;
    let others = Vec::from_iter(table.free());
    let to_column = table.required(&TO, &others)?;
    if has_word(table.name(amount_column), OTHER_UNITS) {
        let name = shown(table.name(amount_column));
        return Err(table.error(format!("expected amounts in coins, got {name}; convert them")));
    }
    let numbers = Numbers::new(&table, vec![amount_column]);
    let mut rows = Vec::new();
    table.read_rows(|row| {
        if rows.len() == count_max {
            return Err(format!("a transaction has at most {count_max} recipients"));
        }
        let cell = row.cell(amount_column);
        let units = numbers.read(without_coins(cell))?.and_then(units);
        let units =
            units.ok_or_else(|| expected("coins above 0 with at most 8 decimal places", cell))?;
        rows.push(Recipient { line: row.line, to: row.cell(to_column).to_owned(), units });
        Ok(())
    })?;
    Ok(Recipients { rows, warnings: table.warnings(table.free()) })
}

/// An amount in base units, if it is a whole number of them and above 0.
fn units(coins: Number) -> Option<u64> {
    let units = u64::try_from(coins.times(UNITS_PER_COIN)?).ok()?;
    (units > 0 && coins.fraction.is_multiple_of(FRACTION_PER_UNIT)).then_some(units)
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
        Some(row) => Err(row.error(expected("a recipient and an amount", row.text))),
        None => Ok(()),
    }
}

fn without_coins(cell: &str) -> &str {
    cell.strip_suffix("coins").or(cell.strip_suffix("coin")).map_or(cell, str::trim_end)
}
