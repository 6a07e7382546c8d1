//! Reads the stakes of validators, one in each row, in any unit, and perhaps their regions.

mod cut;

use self::cut::{Cut, LARGEST};
use crate::columns::{Columns, Fit, Role};
use crate::header::{Header, has_only_words_of, has_word, has_word_of, words};
use crate::number::{Number, Numbers, is_gap, is_number, split_scale};
use crate::rows::{Row, Separator};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{Choices, TableError, shown};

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
    choices.check(&[STAKE.name, REGION, LARGEST])?;
    let mut cut = Cut::chosen(choices, count_max)?;
    let table = open(text, choices)?.with_any_header(&FORMAT)?;
    let Some(first) = table.rows().next().transpose()? else {
        let reason = "no stake; expected a row for each validator".to_owned();
        return Err(TableError { line: 1, reason });
    };
    let mut columns = Columns::new(&table, choices, &[STAKE.name, REGION])?;
    let column = columns.find_or(&STAKE, is_lone_self_stake)?;
    let (_, first_unit) = split_unit(first.cell(column));
    let numbers = Numbers::new(Some(&table), vec![column], f64::INFINITY);
    let mut unused = Unused::new(&columns);
    let mut entries = Vec::new();
    for row in table.rows() {
        let row = row?;
        if cut.is_none() && entries.len() == count_max {
            return Err(row.error(format!(
                "a chain has at most {count_max} validators; cut the table with `#largest=N` \
                 behind the path"
            )));
        }
        let cell = row.cell(column);
        let (number, unit) = split_unit(cell);
        if unit != first_unit {
            let unit = shown(if first_unit.is_empty() { unit } else { first_unit });
            let got = shown(cell);
            return Err(row.error(format!("expected {unit} in all rows or in none, got {got}")));
        }
        let stake = numbers.read_scaled(number).map_err(|reason| row.error(reason))?;
        let stake = stake.ok_or_else(|| row.error(no_stake(cell)))?;
        let region = columns.get(REGION).map(|column| row.cell(column).to_owned());
        entries.push(Entry { line: row.line, stake, region });
        if let Some(cut) = &mut cut {
            cut.note(stake, &mut entries);
        }
        unused.note(&row)?;
    }
    let share = cut.map(|cut| cut.finish(&mut entries));
    entries.iter().try_for_each(Entry::check)?;
    let WholeNumbers { stakes, exponent, is_rounded } =
        whole_numbers(&Vec::from_iter(entries.iter().map(|it| it.stake)));
    let rounded = is_rounded
        .then(|| format!("the stakes are rounded to the first {DIGITS_MAX} digits of the largest"));
    let unused = unused.warning().map(|warning| warning + region_hint(&columns, choices));
    let warnings = [table.title_warning(), unused, share, rounded].into_iter().flatten().collect();
    let regions = entries.into_iter().filter_map(|entry| entry.region).collect();
    Ok(Stakes { stakes, exponent, regions, warnings })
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
            return error(no_stake("0"));
        }
        match &self.region {
            Some(cell) if is_gap(cell) && !cell.eq_ignore_ascii_case(NORTH_AMERICA) => {
                error(format!("expected the name of a region, got {}", shown(cell)))
            }
            Some(_) | None => Ok(()),
        }
    }
}

fn no_stake(cell: &str) -> String {
    format!("expected a stake above 0, got {}", shown(cell))
}

/// Says how to use a column of regions. Its name is not enough, because it changes the latencies.
fn region_hint(columns: &Columns<'_>, choices: Choices<'_>) -> &'static str {
    let mut names = columns.header.iter().flat_map(|header| &header.row.cells);
    let has_regions = names.any(|name| has_word(&words(name), &["city", "location", REGION]));
    if has_regions && choices.get(REGION).is_none() {
        "; `#region=COLUMN` behind the path places the nodes"
    } else {
        ""
    }
}

/// The role of the column with each validator's region.
const REGION: &str = "region";
/// A region whose name is a gap elsewhere.
const NORTH_AMERICA: &str = "NA";

/// The maximum number of digits of a stake. Every engine's type holds that many.
const DIGITS_MAX: usize = 9;

/// The words that name a column of stakes.
const NAMES: [&str; 4] = ["power", "stake", "tokens", "weight"];
/// The words that do so if no column has one of those.
const SYNONYMS: &str = "bonded staked stakes weights";
/// The words of a name that says no more than that it has stakes.
const PLAIN_WORDS: &str = "activated active amount bonded effective power stake staked stakes \
    tokens total validator voting weight weights";
/// The words that name something else, even beside a word for stakes.
const OTHER_WORDS: &str = "24h 30d 7d accounts age apr apy change commission cumulative \
    deactivating delegators delta fee fees id inactive index limit max min minimum nominators own \
    pending rank reward rewards self stakers unbonding uptime yield";
/// The words that name something else if they stand without one.
const OTHER_WORDS_ALONE: &str = "block blocks count date delay epoch height jitter latency ms no \
    nr num number ping port pos position price rate rtt score seconds slot time timestamp \
    version year";

const STAKE: Role = Role { name: "stake", fit, is_value: is_amount, has_position: false };

const FORMAT: Format = Format {
    columns_min: 1,
    is_comment: |line| line.trim_start_matches([' ', '\t', ',', ';', '"']).starts_with('#'),
    is_data: |cells| cells.iter().any(|cell| is_stake(cell)),
    is_header: |cells| {
        let has_columns = cells.iter().filter(|cell| !cell.is_empty()).count() > 1;
        cells.iter().any(|cell| is_name(cell) || (has_columns && words(cell) == ["staked"]))
    },
    is_loose: false,
};

fn is_stake(cell: &str) -> bool {
    is_number(split_scale(split_unit(cell).0).0)
}

/// Whether a cell has an amount, even one that cannot be read, such as `$4 Mio`.
fn is_amount(cell: &str) -> bool {
    let cell = cell.trim_start_matches(['$', '€', '£', '◎', 'Ξ', '~', ' ']);
    let first = cell.split(' ').next().unwrap_or_default();
    is_stake(cell) || is_number(first.trim_end_matches(['b', 'm', 'k', 'B', 'K', 'M']))
}

/// Splits off a `%`, or the symbol of a token, as in `32 ETH`.
fn split_unit(cell: &str) -> (&str, &str) {
    if let Some(number) = cell.strip_suffix('%') {
        return (number.trim_end(), "%");
    }
    let is_symbol = |word: &str| word.len() > 1 && word.bytes().all(|it| it.is_ascii_uppercase());
    cell.rsplit_once(char::is_whitespace).filter(|(_, word)| is_symbol(word)).unwrap_or((cell, ""))
}

fn fit(header: &Header<'_>, column: usize) -> Fit {
    let name = header.row.cell(column);
    let before_unit = words(name.split(['(', '[']).next().unwrap_or_default());
    let is_plain = has_only_words_of(&before_unit, PLAIN_WORDS);
    let words = words(name);
    if name.eq_ignore_ascii_case("stake") {
        Fit::Exact
    } else if has_word_of(&words, OTHER_WORDS) || words == ["stake", "count"] || name == "#" {
        Fit::Other
    } else if is_plain && is_name(name) {
        Fit::Known
    } else if has_word(&words, &NAMES) || has_word_of(&words, SYNONYMS) {
        if is_plain { Fit::Likely } else { Fit::Weak }
    } else if has_word_of(&words, OTHER_WORDS_ALONE) {
        Fit::Other
    } else {
        Fit::Unknown
    }
}

/// Whether a column has the validators' own stakes, and the table has no other amounts.
fn is_lone_self_stake(columns: &Columns<'_>, column: usize) -> bool {
    let mut words = words(columns.name(column));
    words.retain(|word| word != "own" && word != "self");
    (has_word(&words, &NAMES) || has_word_of(&words, SYNONYMS))
        && !has_word_of(&words, OTHER_WORDS)
        && !has_word_of(&words, OTHER_WORDS_ALONE)
        && columns.is_only_one_for(&STAKE, column)
}

/// Whether a cell names the stakes, as `voting_power` and `Stake (ETH)` do. A title is longer.
fn is_name(cell: &str) -> bool {
    let words = words(cell);
    words == ["stakes"] || words == ["weights"] || (words.len() <= 3 && has_word(&words, &NAMES))
}

/// Finds the separator. Only a header or a choice tells whether `1,5` is one number or two.
fn open<'a>(text: &'a str, choices: Choices<'_>) -> Result<Table<'a>, TableError> {
    let table = Table::open(text, &FORMAT)?;
    if table.separator() != Separator::Tab || text.contains('\t') {
        return Ok(table);
    }
    let mut by_commas = Table::with_separator(text, &FORMAT, Separator::Comma)?;
    by_commas.take_unknown_header(&FORMAT)?;
    let has_columns = by_commas.header.as_ref().is_some_and(|header| header.row.cells.len() > 1)
        || choices.get(STAKE.name) == Some("2")
        || choices.get(REGION).is_some_and(|column| column != "none");
    let is_comma_number =
        |row: &Row<'_>| row.text.contains(',') && !row.text.contains('"') && is_stake(row.cell(0));
    let with_comma = table.rows().flatten().find(is_comma_number);
    match with_comma.filter(|_| !has_columns) {
        Some(_) if table.header.is_some() || choices.get(STAKE.name).is_some() => Ok(table),
        Some(row) => Err(row.error(format!(
            "{} can be one column or two; add a header with a column `stake`",
            shown(row.text)
        ))),
        None => Ok(by_commas),
    }
}

/// Multiplies numbers by one power of ten, so that they are whole and have at most [`DIGITS_MAX`]
/// digits. Also returns whether any had to be rounded.
fn whole_numbers(numbers: &[Number]) -> WholeNumbers {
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
    WholeNumbers {
        stakes: all.iter().map(whole).collect(),
        exponent: end as i32 - POINT as i32,
        is_rounded: last >= end,
    }
}

struct WholeNumbers {
    stakes: Vec<u64>,
    exponent: i32,
    is_rounded: bool,
}
