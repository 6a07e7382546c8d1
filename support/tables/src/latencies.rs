//! Reads latencies as people have measured them: a square table, a list of pairs, or JSON as
//! cloudping publishes it. The content tells which it is.

mod json;
pub(crate) mod layout;
mod square;

use std::collections::{BTreeMap, BTreeSet};

use self::layout::Layout;
use crate::choices::HEADER;
use crate::marks::Numbers;
use crate::names::{Role, SOURCE, TARGET, folded, has_word, is_among, without_unit, words};
use crate::number::{Unit, is_gap, is_number};
use crate::rows::{Comments, Row, begins_with_failed_formula};
use crate::table::{Format, Table};
use crate::{Choices, TableError, expected, shown};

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
    let wanted = wanted.iter().map(|name| folded(name)).collect::<BTreeSet<_>>();
    let mut all = Latencies { wanted, ..Latencies::default() };
    if is_json(text) {
        json::read(text, choices, &mut all)?;
    } else {
        let mut table = Table::open(text, &FORMAT, choices)?;
        match Layout::settle(&mut table)? {
            Layout::Pairs => read_pairs(&mut table, &mut all)?,
            Layout::Square { has_row_names } => square::read(&table, has_row_names, &mut all)?,
        }
    }
    if all.millis.is_empty() {
        return Err(TableError::new(
            1,
            "no latency; expected a square table, a list of pairs, or JSON",
        ));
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
            return Err(expected("the name of a place", name));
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
        let number = numbers.read_time(cell, unit, Unit::MILLISECONDS).map_err(error)?;
        let millis = number.map(|it| it.to_f64()).filter(|millis| *millis <= LATENCY_MS_MAX);
        let what = || format!("0 to {LATENCY_MS_MAX} milliseconds");
        let millis = millis.ok_or_else(|| error(expected(&what(), cell)))?;
        if (millis > 0.0 || pair.0 == pair.1)
            && *self.millis.entry(pair).or_insert(millis) != millis
        {
            return Err(error("a second latency; keep one, such as their median".to_owned()));
        }
        Ok(())
    }

    /// Notes whether the name of a column, or of a whole table, speaks of round trips.
    fn note_direction(&mut self, name: &str) {
        let joined = words(name).concat();
        let is_one_way = joined.contains("oneway") || has_word(name, "owd");
        let is_round_trip = joined.contains("roundtrip") || has_word(name, "rtt");
        // Half a round trip is one way, which `latency-is` must then say.
        if is_one_way != is_round_trip && !has_word(name, "half|2") {
            self.is_round_trip = Some(is_round_trip);
        }
    }
}

/// Reads a list of pairs: two places and their latency in each row.
fn read_pairs(table: &mut Table<'_>, all: &mut Latencies) -> Result<(), TableError> {
    table.take_chosen(&[])?;
    let from = table.required(&SOURCE, &[0])?;
    let to = table.required(&TARGET, &[1])?;
    let latency = table.required(&LATENCY, &[2])?;
    let unit = unit_or_default(table, table.unit(latency))?;
    let numbers = Numbers::of_latencies(table, vec![latency], unit);
    all.note_direction(table.name(latency));
    all.warnings = table.warnings(table.free());
    table.read_rows(|row| {
        if row.cell(from).is_empty() || row.cell(to).is_empty() {
            return Err(expected("two names and a latency", row.text));
        }
        let pair = all.place(row.cell(from))?.zip(all.place(row.cell(to))?);
        pair.map_or(Ok(()), |pair| all.add(pair, row.cell(latency), &numbers, unit))
    })
}

const LATENCY: Role = Role {
    name: "latency",
    is_name: |name| {
        let typical = "|average|avg|mean|median|p50";
        let way = "|oneway|owd|roundtrip|rtt";
        let latency = "|delay|delays|latencies|latency|ping|pingtime";
        let bare = without_unit(name, |word| Unit::named(word).is_some());
        let names: [&[&str]; 2] = [
            &[typical, way, latency, typical],
            &[typical, "roundtriptime|delayoneway|latencyoneway|latencyrtt|pingrtt"],
        ];
        !words(name).is_empty() && is_among(&bare, &names)
    },
};

pub(crate) const FORMAT: Format = Format {
    roles: &[SOURCE, TARGET, LATENCY],
    options: &[HEADER],
    comments: Comments::Hash,
    is_data: |row| {
        // The comma in `berlin lagos 80,5` separates no cells.
        let is_split_number = row.cells.len() == 2
            && row.cell(0).split_whitespace().nth(2).is_some()
            && row.cell(0).rsplit(' ').next().is_some_and(is_number);
        !is_split_number && row.cells.len() > 1 && row.contents().any(is_number)
    },
};

/// The words that name a latency.
pub(crate) const LATENCY_WORDS: &str =
    "delay|delays|latencies|latency|oneway|owd|ping|roundtrip|rtt|trip";

/// JSON has no comments and no fences of Markdown, but its parser says so best.
pub(crate) fn is_json(text: &str) -> bool {
    let is_content = |line: &&str| !line.is_empty() && !line.starts_with(['/', '`']);
    let first = text.lines().map(str::trim_start).find(is_content);
    first.is_some_and(|line| line.starts_with(['{', '[']))
}

pub(crate) fn is_name(cell: &str) -> bool {
    !is_gap(cell) && !is_number(cell)
}

/// The unit of cells without their own: that which the header names, or else milliseconds.
///
/// # Errors
/// If only a title names another unit, as in `Delays in seconds`.
fn unit_or_default(table: &Table<'_>, named: Option<Unit>) -> Result<Unit, TableError> {
    let has_other_unit = |title: &&Row<'_>| {
        let title = title.text;
        let mut after = title.split(['(', '[']).skip(1).chain(title.split(" in ").skip(1));
        after.any(|rest| {
            let word = rest.split(|letter: char| !letter.is_alphabetic()).next();
            word.and_then(Unit::named).is_some_and(|unit| unit != Unit::MILLISECONDS)
        })
    };
    match (named, table.titles().iter().find(has_other_unit)) {
        (None, Some(title)) => Err(title.error(format!(
            "the latencies can be in milliseconds, or in the unit of the title {}; name the unit \
             in the header, as in `rtt_s`",
            shown(title.text)
        ))),
        _ => Ok(named.unwrap_or(Unit::MILLISECONDS)),
    }
}
