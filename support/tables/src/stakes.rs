//! Reads the stakes of validators, one in each row, in any unit, and perhaps their regions.

use std::cmp::Reverse;

use synod_text::{counted, percent};

use crate::marks::Numbers;
use crate::names::{Role, is_among, is_in, without_unit};
use crate::number::{Number, is_gap, is_number, scale, split_word};
use crate::rows::Comments;
use crate::table::{Format, Table};
use crate::{Choices, TableError, expected, shown};

/// The stakes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stakes {
    /// Whole numbers from 1 to a billion, in the order and the proportions of the rows. A table
    /// that is cut begins with its largest.
    pub stakes: Vec<u64>,
    /// The power of ten by which the table's numbers were multiplied for that.
    pub exponent: i32,
    /// The region of each, if the user has chosen a column for them.
    pub regions: Vec<String>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Reads at most `count_max` stakes. The choice `largest=N` takes the largest of any number.
pub fn read(text: &str, choices: Choices<'_>, count_max: usize) -> Result<Stakes, TableError> {
    let mut table = open(text, choices)?;
    let largest = largest(choices, count_max)?;
    table.take_chosen(&[REGION])?;
    let column = table.required_numbers(&STAKE)?;
    let (_, first_unit) = split_unit(table.sample()[0].cell(column));
    let numbers = Numbers::new(&table, vec![column]);
    let mut entries = Vec::new();
    let mut count = 0;
    let mut total = 0.0;
    table.read_rows(|row| {
        if largest.is_none() && entries.len() == count_max {
            return Err(format!(
                "a chain has at most {count_max} validators; cut the table with `#largest=N` \
                 behind the path"
            ));
        }
        let cell = row.cell(column);
        let (number, unit) = split_unit(cell);
        if unit != first_unit {
            let unit = shown(if first_unit.is_empty() { unit } else { first_unit });
            return Err(expected(&format!("{unit} in all rows or in none"), cell));
        }
        let stake = numbers.read_scaled(number)?.ok_or_else(|| expected(A_STAKE, cell))?;
        let region = table.column(REGION).map(|column| row.cell(column).to_owned());
        entries.push(Entry { line: row.line, stake, region });
        count += 1;
        total += stake.to_f64();
        // Dropping small entries now and then bounds the memory.
        if let Some(largest) = largest.filter(|largest| entries.len() >= 2 * largest) {
            keep_largest(&mut entries, largest);
        }
        Ok(())
    })?;
    let mut warnings = table.warnings(table.free());
    if let Some(largest) = largest {
        keep_largest(&mut entries, largest);
        let kept: f64 = entries.iter().map(|entry| entry.stake.to_f64()).sum();
        let share = percent(kept / total);
        let rows = counted(count, "row");
        warnings.push(format!(
            "took the {} largest of {rows}, with {share} of the stake",
            entries.len()
        ));
    }
    entries.iter().try_for_each(Entry::check)?;
    Ok(whole_numbers(entries, warnings))
}

/// The row of a validator.
struct Entry {
    line: u64,
    stake: Number,
    region: Option<String>,
}

impl Entry {
    /// Checks what a row need not have if it is cut off.
    fn check(&self) -> Result<(), TableError> {
        let error = |reason| Err(TableError { line: self.line, reason });
        if self.stake.whole == 0 && self.stake.fraction == 0 {
            return error(expected(A_STAKE, "0"));
        }
        match &self.region {
            Some(cell) if is_gap(cell) && !cell.eq_ignore_ascii_case(NORTH_AMERICA) => {
                error(expected("the name of a region", cell))
            }
            Some(_) | None => Ok(()),
        }
    }
}

const A_STAKE: &str = "a stake above 0";

/// The role of the column with each validator's region.
const REGION: &str = "region";
/// A region whose name is a gap elsewhere.
const NORTH_AMERICA: &str = "NA";

/// The maximum number of digits of a stake. Every engine's type holds that many.
const DIGITS_MAX: usize = 9;

const STAKE: Role = Role {
    name: "stake",
    is_name: |name| {
        let before = "|activated|active|bonded|effective|total|validator|voting";
        let names = "bonded|power|stake|staked|stakes|tokens|weight|weights";
        is_among(&without_symbol(name), &[&[before, names, "|amount|share|tokens|weight"]])
    },
};

pub(crate) const FORMAT: Format = Format {
    roles: &[STAKE],
    options: &[REGION, "largest"],
    comments: Comments::Hash,
    is_data: |row| row.contents().any(|cell| is_number(split_word(split_unit(cell).0, scale).0)),
};

/// Opens a table that has a stake, and whose commas have one reading.
fn open<'a>(text: &'a str, choices: Choices<'a>) -> Result<Table<'a>, TableError> {
    let table = Table::open(text, &FORMAT, choices)?;
    if table.sample().is_empty() {
        return Err(TableError::new(1, "no stake; expected a row for each validator"));
    }
    let is_settled = choices.get(STAKE.name).is_some() || choices.decimal_mark().is_some();
    if let Some(row) = table.first_with_comma().filter(|_| table.header.is_none() && !is_settled) {
        let text = shown(row.text);
        return Err(row.error(format!(
            "{text} can be one column or two; add a header with a column `stake`"
        )));
    }
    Ok(table)
}

/// The number of rows to which the user cuts the table.
fn largest(choices: Choices<'_>, max: usize) -> Result<Option<usize>, TableError> {
    let Some(text) = choices.get("largest") else { return Ok(None) };
    let count = text.parse().ok().filter(|count| (1..=max).contains(count));
    let what = format!("1 to {max} rows in `largest=…`");
    count.map(Some).ok_or_else(|| TableError::new(1, expected(&what, text)))
}

fn keep_largest(entries: &mut Vec<Entry>, count: usize) {
    entries.sort_by_key(|entry| (Reverse(entry.stake), entry.line));
    entries.truncate(count);
}

/// Splits off a `%`, or the symbol of a token, as in `32 ETH`.
fn split_unit(cell: &str) -> (&str, &str) {
    if let Some(number) = cell.strip_suffix('%') {
        return (number.trim_end(), "%");
    }
    match cell.rsplit_once(char::is_whitespace) {
        Some((number, word)) if is_symbol(word) => (number.trim_end(), word),
        Some(_) | None => (cell, ""),
    }
}

/// The words of a name without its unit, as in `Stake (SUI)` or `stake_eth`.
fn without_symbol(name: &str) -> Vec<String> {
    let bracket = name.trim_end_matches([')', ']']).rsplit_once(['(', '[']);
    let name = bracket.filter(|(_, unit)| is_symbol(unit)).map_or(name, |(name, _)| name);
    let units = "ada|apt|atom|avax|coins|dot|eth|gwei|lamports|pct|percent|sol|sui|usd|wei";
    without_unit(name, |word| is_in(word, units))
}

fn is_symbol(word: &str) -> bool {
    word.len() > 1 && word.bytes().all(|letter| letter.is_ascii_uppercase())
}

/// Multiplies the stakes by one power of ten, so that they are whole and have at most
/// [`DIGITS_MAX`] digits.
fn whole_numbers(entries: Vec<Entry>, mut warnings: Vec<String>) -> Stakes {
    const POINT: usize = 39;
    let digits = |it: &Entry| format!("{:0POINT$}{:038}", it.stake.whole, it.stake.fraction);
    let all: Vec<String> = entries.iter().map(digits).collect();
    let is_significant = |digit: char| digit != '0';
    let first = all.iter().filter_map(|it| it.find(is_significant)).min().unwrap_or(0);
    let last = all.iter().filter_map(|it| it.rfind(is_significant)).max().unwrap_or(0);
    let end = (last + 1).max(POINT).min(first + DIGITS_MAX);
    let whole = |digits: &String| {
        let kept: u64 = digits[first..end].parse().expect("these are a few digits");
        (kept + u64::from(digits[end..].starts_with(|next| next >= '5'))).max(1)
    };
    if last >= end {
        warnings.push(format!(
            "the stakes are rounded to the first {DIGITS_MAX} digits of the largest"
        ));
    }
    Stakes {
        stakes: all.iter().map(whole).collect(),
        exponent: end as i32 - POINT as i32,
        regions: entries.into_iter().filter_map(|entry| entry.region).collect(),
        warnings,
    }
}
