//! Reads a square table. Its header and its first column may have the names of the places. Without
//! any, they are numbered from 0.

use std::collections::BTreeMap;

use super::layout::Square;
use super::{FORMAT, LATENCY_WORDS, Latencies, is_name, numbers, unit_or_default};
use crate::columns::warnings;
use crate::names::{folded, has_word, is_in, unit_in, words};
use crate::number::{Number, Unit, is_number};
use crate::rows::{COLUMNS_MAX, Row, Separator};
use crate::table::Table;
use crate::{TableError, shown};

/// The names of columns that a spreadsheet has computed from the others.
const SUMMARIES: &str = "average|avg|max|mean|median|min|sum|total";

/// The columns of latencies.
#[derive(Default)]
struct Columns {
    /// For each column, the index of its place, if a run can use it.
    places: Vec<Option<usize>>,
    by_name: BTreeMap<String, Option<usize>>,
    /// The header's cells that name no place.
    unused: Vec<usize>,
}

pub(super) fn read(
    table: &Table<'_>,
    square: Square,
    all: &mut Latencies,
) -> Result<(), TableError> {
    if FORMAT.roles.iter().any(|role| table.choices.get(role.name).is_some()) {
        let reason = "a square table has no columns to choose; if it is a list of pairs, choose \
                      `source` and `target`, too";
        return Err(TableError::new(1, reason));
    }
    let Square { has_corner, has_row_names } = square;
    let first_name = usize::from(has_corner);
    let first_cell = usize::from(has_row_names);
    let columns = match &table.header {
        Some(header) => Columns::of_header(table, header, [first_name, first_cell], all)?,
        None => Columns::of_rows(table, has_row_names, all)?,
    };
    let count = columns.places.len();
    let corner = if has_corner && describes_latencies(table.name(0)) { table.name(0) } else { "" };
    all.note_direction(corner);
    let below = |column: usize| table.unit_below(first_name + column);
    let unit = unit_or_default(table, below(0).or(unit_in(corner)))?;
    let numbers = numbers(table, (first_cell..first_cell + count).collect(), unit);
    let places = columns.places.iter().enumerate();
    let used: Vec<(usize, usize)> =
        places.filter_map(|(at, place)| Some((at, (*place)?))).collect();
    for (index, row) in table.rows().enumerate() {
        let row = row?;
        let from = columns.sender(&row, (!has_row_names).then_some(index))?;
        let Some(from) = from else { continue };
        check_width(&row, first_cell, index, count, table.separator)?;
        for &(column, to) in &used {
            let unit = below(column).unwrap_or(unit);
            let added = all.add((from, to), row.cell(first_cell + column), &numbers, unit);
            added.map_err(|reason| row.error(reason))?;
        }
    }
    all.warnings.extend(warnings(table, &columns.unused));
    all.warnings.extend(diagonal_warning(all));
    Ok(())
}

impl Columns {
    /// The first latency of a row is in the cell `first_cell`, and its name in `first_name`.
    fn of_header(
        table: &Table<'_>,
        header: &Row<'_>,
        [first_name, first_cell]: [usize; 2],
        all: &mut Latencies,
    ) -> Result<Self, TableError> {
        let sample = table.sample();
        let mut columns = Self::default();
        for (column, name) in header.filled().iter().enumerate().skip(first_name) {
            let cells = || sample.iter().map(|row| row.cell(column - first_name + first_cell));
            let is_text = cells().any(is_name) && !cells().any(is_number);
            let is_summary = is_in(name, SUMMARIES);
            let has_row = || sample.iter().any(|row| folded(row.cell(0)) == folded(name));
            if (is_text || is_summary) && first_cell > 0 && !has_row() {
                columns.places.push(None);
                columns.unused.push(column);
            } else {
                columns.push(name, all).map_err(|reason| header.error(reason))?;
            }
        }
        Ok(columns)
    }

    fn of_rows(
        table: &Table<'_>,
        has_row_names: bool,
        all: &mut Latencies,
    ) -> Result<Self, TableError> {
        let mut columns = Self::default();
        for (index, row) in table.rows().enumerate() {
            let row = row?;
            if index == COLUMNS_MAX {
                return Err(row.error(format!("a square table has at most {COLUMNS_MAX} lines")));
            }
            let name = if has_row_names { row.cell(0).to_owned() } else { index.to_string() };
            columns.push(&name, all).map_err(|reason| row.error(reason))?;
        }
        Ok(columns)
    }

    fn push(&mut self, name: &str, all: &mut Latencies) -> Result<(), String> {
        let place = all.place(name)?;
        self.places.push(place);
        match self.by_name.insert(folded(name), place) {
            Some(_) => Err(format!("{} is named twice", shown(name))),
            None => Ok(()),
        }
    }

    /// The place of a row: by its index if it has no name.
    fn sender(&self, row: &Row<'_>, index: Option<usize>) -> Result<Option<usize>, TableError> {
        let place = match index {
            Some(index) => self.places.get(index),
            None => self.by_name.get(&folded(row.cell(0))),
        };
        place.copied().ok_or_else(|| match (index, row.cell(0)) {
            (Some(_), _) => row.error("there are more lines than columns"),
            (None, "") => row.error("the line has no name; a square table has one line of header"),
            (None, name) => row.error(format!(
                "no column is called {}; expected a square table whose first line and first \
                 column name the same places, or a list of pairs with three columns",
                shown(name)
            )),
        })
    }
}

/// Whether the corner says what the cells are, as `rtt_s` does, and `US regions` does not.
fn describes_latencies(corner: &str) -> bool {
    let ends_in_unit = words(corner).last().is_some_and(|word| Unit::named(word).is_some());
    has_word(corner, LATENCY_WORDS)
        || has_word(corner, "way")
        || (ends_in_unit && !corner.contains("US"))
}

/// Checks the number of latencies in the row with this index, in a table of `count` places.
fn check_width(
    row: &Row<'_>,
    first_cell: usize,
    index: usize,
    count: usize,
    separator: Separator,
) -> Result<(), TableError> {
    let got = row.filled().len() - first_cell;
    let expected = || format!("expected {count} latencies, got {got}");
    // Blanks cannot show which cells are empty, unless the table is a lower triangle or the
    // diagonal is in its place.
    let has_diagonal = Number::plain(row.cell(first_cell + index)) == Number::plain("0");
    let is_aligned = has_diagonal || [index, index + 1].contains(&got);
    if separator == Separator::Blanks && got < count && !is_aligned {
        let reason = "they can be the first or the last ones; write - for a gap";
        return Err(row.error(format!("{}; {reason}", expected())));
    }
    if got > count {
        return Err(row.error(expected()));
    }
    Ok(())
}

/// Warns of a place that is farther from itself than from all others, as when cells have slipped.
fn diagonal_warning(all: &Latencies) -> Option<String> {
    let is_odd = |place: &usize| {
        let others = (0..all.names.len()).filter(|other| other != place);
        let farthest = others.filter_map(|other| all.between(*place, other)).reduce(f64::max);
        farthest.is_some() && all.between(*place, *place) > farthest
    };
    let name = shown(&all.names[(0..all.names.len()).find(is_odd)?]);
    Some(format!("the latency within {name} is longer than to any other place; check its line"))
}
