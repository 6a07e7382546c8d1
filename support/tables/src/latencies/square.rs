//! Reads a square table. Its header and its first column may have the names of the places. Without
//! any, they are numbered from 0.

use std::collections::BTreeMap;

use super::{FORMAT, LATENCY_WORDS, Latencies, is_name, unit_or_default};
use crate::marks::Numbers;
use crate::names::{folded, has_word, is_in, unit_in, words};
use crate::number::{Number, Unit, is_number};
use crate::rows::{COLUMNS_MAX, Row, Separator};
use crate::table::Table;
use crate::{TableError, shown};

/// The places of the columns. A place is `None` if no run can use it.
#[derive(Default)]
struct Places {
    in_order: Vec<Option<usize>>,
    by_name: BTreeMap<String, Option<usize>>,
    /// The columns that are no place.
    unused: Vec<usize>,
}

pub(super) fn read(
    table: &Table<'_>,
    has_row_names: bool,
    all: &mut Latencies,
) -> Result<(), TableError> {
    if FORMAT.roles.iter().any(|role| table.choices.get(role.name).is_some()) {
        let reason = "a square table has no columns to choose; if it is a list of pairs, choose \
                      `source` and `target`, too";
        return Err(TableError::new(1, reason));
    }
    let first = usize::from(has_row_names);
    let places = Places::of(table, has_row_names, all)?;
    let count = places.in_order.len();
    let corner =
        if has_row_names && describes_latencies(table.name(0)) { table.name(0) } else { "" };
    all.note_direction(corner);
    let unit = unit_or_default(table, table.unit_below(first).or(unit_in(corner)))?;
    let numbers = Numbers::of_latencies(table, (first..first + count).collect(), unit);
    let columns = (first..).zip(&places.in_order);
    let used = Vec::from_iter(columns.filter_map(|(column, place)| Some((column, (*place)?))));
    let mut index = 0;
    table.read_rows(|row| {
        let sender = if has_row_names { places.named(row.cell(0)) } else { places.at(index) };
        if let Some(from) = sender? {
            check_width(row, first, index, count, table.separator)?;
            for &(column, to) in &used {
                let unit = table.unit_below(column).unwrap_or(unit);
                all.add((from, to), row.cell(column), &numbers, unit)?;
            }
        }
        index += 1;
        Ok(())
    })?;
    all.warnings = table.warnings(places.unused.into_iter());
    all.warnings.extend(diagonal_warning(all));
    Ok(())
}

impl Places {
    /// The places that the header names, or else those of the rows.
    fn of(table: &Table<'_>, has_row_names: bool, all: &mut Latencies) -> Result<Self, TableError> {
        let mut places = Self::default();
        let Some(header) = &table.header else {
            table.read_rows(|row| match places.in_order.len() {
                COLUMNS_MAX => Err(format!("a square table has at most {COLUMNS_MAX} lines")),
                _ if has_row_names => places.push(row.cell(0), all),
                index => places.push(&index.to_string(), all),
            })?;
            return Ok(places);
        };
        for column in usize::from(has_row_names)..header.filled().len() {
            if has_row_names && is_no_place(table, column) {
                places.in_order.push(None);
                places.unused.push(column);
            } else {
                places.push(header.cell(column), all).map_err(|reason| header.error(reason))?;
            }
        }
        Ok(places)
    }

    fn push(&mut self, name: &str, all: &mut Latencies) -> Result<(), String> {
        let place = all.place(name)?;
        self.in_order.push(place);
        match self.by_name.insert(folded(name), place) {
            Some(_) => Err(format!("{} is named twice", shown(name))),
            None => Ok(()),
        }
    }

    fn at(&self, index: usize) -> Result<Option<usize>, String> {
        self.in_order.get(index).copied().ok_or_else(|| "there are more lines than columns".into())
    }

    fn named(&self, name: &str) -> Result<Option<usize>, String> {
        self.by_name.get(&folded(name)).copied().ok_or_else(|| {
            format!(
                "no column is called {}; expected a square table whose first line and first \
                 column name the same places, or a list of pairs with three columns",
                shown(name)
            )
        })
    }
}

/// Whether a column has remarks, or what a spreadsheet has computed from the others.
fn is_no_place(table: &Table<'_>, column: usize) -> bool {
    let name = table.name(column);
    let is_text = table.cells(column).any(is_name) && !table.cells(column).any(is_number);
    let is_summary = is_in(name, "average|avg|max|mean|median|min|sum|total");
    (is_text || is_summary) && !table.cells(0).any(|cell| folded(cell) == folded(name))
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
) -> Result<(), String> {
    let got = row.filled().len() - first_cell;
    let expected = || format!("expected {count} latencies, got {got}");
    // Blanks cannot show which cells are empty, unless the table is a lower triangle or the
    // diagonal is in its place.
    let has_diagonal = Number::plain(row.cell(first_cell + index)) == Number::plain("0");
    let is_aligned = has_diagonal || [index, index + 1].contains(&got);
    if separator == Separator::Blanks && got < count && !is_aligned {
        let reason = "they can be the first or the last ones; write - for a gap";
        return Err(format!("{}; {reason}", expected()));
    }
    if got > count {
        return Err(expected());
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
