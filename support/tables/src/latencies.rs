//! Reads latencies as people have measured them: a square table, a list of pairs, or JSON as
//! cloudping publishes it. The content tells which it is.

mod json;
mod layout;
mod pairs;
mod square;

use std::collections::{BTreeMap, BTreeSet};

use synod_collections::Collect;

use self::layout::Layout;
use crate::header::{ends, has_word, normalised, words};
use crate::number::{Numbers, Unit, is_gap, is_number};
use crate::rows::begins_with_failed_formula;
use crate::table::{Format, Table};
use crate::{Choices, TableError, shown};

/// The maximum number of places of a run. The index of a place must fit into one byte.
pub const PLACES_MAX: usize = 255;
/// A minute, which is far longer than any latency on Earth.
pub const LATENCY_MS_MAX: f64 = 60_000.0;

/// The latencies between named places, in milliseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Latencies {
    /// The first [`PLACES_MAX`] places and the wanted ones, in the order of the file.
    pub names: Vec<String>,
    /// Whether the file has more than [`PLACES_MAX`] places.
    pub has_more: bool,
    /// Whether the latencies are round trips, if the header tells.
    pub is_round_trip: Option<bool>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
    /// By the names in lower case.
    indices: BTreeMap<String, usize>,
    wanted: BTreeSet<String>,
    /// By the indices of sender and receiver. Pairs without a measurement are left out.
    millis: BTreeMap<(usize, usize), f64>,
}

/// Reads a file. If it has more than [`PLACES_MAX`] places, `wanted` must choose among them.
pub fn read(text: &str, choices: Choices<'_>, wanted: &[String]) -> Result<Latencies, TableError> {
    choices.check(&pairs::ROLES)?;
    let wanted = wanted.iter().map(|name| folded(name)).collect_set();
    let mut all = Latencies { wanted, ..Latencies::default() };
    // JSON has no comments and no fences of Markdown, but its parser says so best.
    let is_content = |line: &&str| !line.is_empty() && !line.starts_with(['/', '`']);
    let first = text.lines().map(str::trim_start).find(is_content);
    if first.is_some_and(|line| line.starts_with(['{', '['])) {
        if choices != Choices::NONE {
            return Err(TableError { line: 1, reason: "JSON has no columns to choose".to_owned() });
        }
        json::read(text, &mut all)?;
    } else {
        let mut table = Table::open(text, &FORMAT)?;
        all.warnings.extend(table.title_warning());
        let layout = if choices.get("source").is_some() {
            table.take_unknown_header(&FORMAT)?;
            Layout::Pairs
        } else {
            Layout::settle(&mut table, &mut all.warnings)?
        };
        match layout {
            Layout::Pairs => pairs::read(&table, choices, &mut all)?,
            Layout::Square { .. } if choices != Choices::NONE => {
                let reason = "a square table has no columns to choose; if it is a list of pairs, \
                              choose `source` and `target`, too";
                return Err(TableError { line: 1, reason: reason.to_owned() });
            }
            Layout::Square { has_corner, has_row_names } => {
                square::read(&table, has_corner, has_row_names, &mut all)?;
            }
        }
    }
    if all.millis.is_empty() {
        let reason = "no latency; expected a square table, a list of pairs, or JSON".to_owned();
        return Err(TableError { line: 1, reason });
    }
    Ok(all)
}

impl Latencies {
    /// The index of a place in [`Self::names`]. Names ignore case.
    pub fn find(&self, name: &str) -> Option<usize> {
        self.indices.get(&folded(name)).copied()
    }

    /// The latency from one place to another, or else the other way. Within a place it is 0 unless
    /// it was measured.
    pub fn between(&self, from: usize, to: usize) -> Option<f64> {
        let measured = self.millis.get(&(from, to)).or(self.millis.get(&(to, from)));
        measured.copied().or((from == to).then_some(0.0))
    }

    /// The index of a place, which is added if it is new. `None` if no run can use it.
    fn place(&mut self, name: &str) -> Result<Option<usize>, String> {
        if name.is_empty() || begins_with_failed_formula(name) {
            return Err(format!("expected the name of a place, got {}", shown(name)));
        }
        let key = folded(name);
        if let Some(index) = self.indices.get(&key) {
            return Ok(Some(*index));
        }
        if self.names.len() >= PLACES_MAX {
            if !(1..=PLACES_MAX).contains(&self.wanted.len()) {
                return Err(format!(
                    "there are more than {PLACES_MAX} places; choose 1 to {PLACES_MAX} of them \
                     with `links.locations`"
                ));
            }
            self.has_more = true;
            if !self.wanted.contains(&key) {
                return Ok(None);
            }
        }
        self.indices.insert(key, self.names.len());
        self.names.push(name.to_owned());
        Ok(Some(self.names.len() - 1))
    }

    /// Between two places, 0 is a gap: tools write it when nobody has answered.
    fn add(
        &mut self,
        pair: (usize, usize),
        cell: &str,
        numbers: &Numbers<'_>,
        unit: Unit,
    ) -> Result<(), String> {
        if is_gap(cell) {
            return Ok(());
        }
        let error = |reason: String| {
            format!("from {:.40} to {:.40}: {reason}", self.names[pair.0], self.names[pair.1])
        };
        let number = numbers.read(cell, Some([unit, Unit::MILLISECONDS])).map_err(error)?;
        let millis = number.map(|it| it.to_f64()).filter(|millis| *millis <= LATENCY_MS_MAX);
        let millis = millis.ok_or_else(|| {
            error(format!("expected 0 to {LATENCY_MS_MAX} milliseconds, got {}", shown(cell)))
        })?;
        if (millis > 0.0 || pair.0 == pair.1)
            && *self.millis.entry(pair).or_insert(millis) != millis
        {
            return Err(error("a second latency; keep one, such as their median".to_owned()));
        }
        Ok(())
    }

    /// Notes whether the name of a column, or of a whole table, speaks of round trips.
    fn note_direction(&mut self, name: &str) {
        let words = words(name);
        let joined = words.concat();
        let is_one_way = joined.contains("oneway") || has_word(&words, &["owd"]);
        let is_round_trip = joined.contains("roundtrip") || has_word(&words, &["rtt"]);
        // Half a round trip is one way, which `latency-is` must then say.
        if is_one_way != is_round_trip && !has_word(&words, &["half", "2"]) {
            self.is_round_trip = Some(is_round_trip);
        }
    }
}

const FORMAT: Format = Format {
    columns_min: 3,
    is_comment: |line| line.starts_with('#') || line.starts_with("\"# "),
    is_data: |cells| {
        // The comma in `berlin lagos 80,5` separates no cells.
        let is_split_number = cells.len() == 2
            && cells[0].split_whitespace().nth(2).is_some()
            && cells[0].rsplit(' ').next().is_some_and(is_number);
        !is_split_number && cells.len() > 1 && cells.iter().any(|cell| is_number(cell))
    },
    is_header: |cells| ends(cells).is_some(),
    is_loose: false,
};

/// The words that name a latency.
const LATENCY_WORDS: [&str; 10] = [
    "delay",
    "delays",
    "latencies",
    "latency",
    "oneway",
    "owd",
    "ping",
    "roundtrip",
    "rtt",
    "trip",
];

/// The reader of the latencies in these columns, whose unit is `unit`.
fn numbers<'a>(table: Option<&'a Table<'a>>, columns: Vec<usize>, unit: Unit) -> Numbers<'a> {
    let max = LATENCY_MS_MAX / unit.per(Unit::MILLISECONDS);
    Numbers::new(table, columns, max).assuming_decimal(&['.', ','])
}

fn folded(name: &str) -> String {
    normalised(name).to_lowercase()
}

fn is_name(cell: &str) -> bool {
    !is_gap(cell) && !is_number(cell)
}

/// The unit of cells without their own: that which the header names, or else milliseconds.
///
/// # Errors
/// If only a title names another unit, as in `Delays in seconds`.
fn unit_or_default(table: &Table<'_>, named: Option<Unit>) -> Result<Unit, TableError> {
    let has_other_unit = |(_, title): &&(u64, &str)| {
        let mut after = title.split(['(', '[']).skip(1).chain(title.split(" in ").skip(1));
        after.any(|rest| {
            let word = rest.split(|letter: char| !letter.is_alphabetic()).next();
            word.and_then(Unit::named).is_some_and(|unit| unit != Unit::MILLISECONDS)
        })
    };
    match (named, table.titles.iter().find(has_other_unit)) {
        (None, Some((line, title))) => Err(TableError {
            line: *line,
            reason: format!(
                "the latencies can be in milliseconds, or in the unit of the title {}; name the \
                 unit in the header, as in `rtt_s`",
                shown(title)
            ),
        }),
        _ => Ok(named.unwrap_or(Unit::MILLISECONDS)),
    }
}
