//! Tells a list of pairs from a square table, and the names of places from latencies.
//!
//! Where places have numbers for names, the shape of the table decides, and its diagonal: no place
//! is farther from itself than from another.

use std::borrow::Cow;

use synod_collections::Collect;

use super::{FORMAT, LATENCY_WORDS, is_name};
use crate::names::{folded, has_word, words};
use crate::number::{Number, is_gap, is_number};
use crate::rows::Row;
use crate::table::Table;
use crate::{TableError, shown};

/// The key of the choice `header=yes`, which says that a first row of numbers names the places.
pub(crate) const HEADER: &str = "header";

/// The form of a table of latencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Each row has two places and their latency.
    Pairs,
    /// Each row has the latencies from one place.
    Square(Square),
}

/// Where a square table has names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Square {
    /// Whether the header has a cell above the names of the rows.
    pub(super) has_corner: bool,
    pub(super) has_row_names: bool,
}

/// The top of a table, and its size.
struct Shape<'a> {
    /// The first rows. There is at least one.
    sample: &'a [Row<'a>],
    rows: usize,
    /// The width of the sample.
    columns: usize,
}

impl Layout {
    /// Finds the layout, and whether the first row is the table's header.
    pub(crate) fn settle(table: &mut Table<'_>) -> Result<Self, TableError> {
        let is_header_chosen = match table.choices.get(HEADER) {
            None => false,
            Some("yes") => true,
            Some(_) => return Err(TableError::new(1, "expected `header=yes` behind the path")),
        };
        if is_header_chosen && table.header.is_none() {
            table.take_header();
        }
        if table.choices.get("source").is_some() || names_ends(table) {
            return Ok(Self::Pairs);
        }
        table.put_header_back();
        let Some(first) = table.sample().first() else { return Ok(Self::Pairs) };
        if first.contents().any(is_name) {
            table.hide_empty_columns();
        }
        let sample = table.sample();
        let (layout, has_header) = if has_named_pairs(sample) {
            (Self::Pairs, is_name(sample[0].cell(2)) && !(FORMAT.is_data)(&sample[0]))
        } else {
            let columns = sample.iter().map(|row| row.filled().len()).max().unwrap_or_default();
            let rows = table.rows().try_fold(0_usize, |count, row| row.map(|_| count + 1))?;
            let shape = Shape { sample, rows, columns };
            let numbered = if is_header_chosen { None } else { shape.with_numbered_places()? };
            numbered.unwrap_or_else(|| shape.square(is_header_chosen || shape.has_plain_header()))
        };
        if has_header || is_header_chosen {
            table.take_header();
        }
        // The header may have got an empty corner that the file lacks.
        let has_empty_corner = table.header.is_some() && table.name(0).is_empty();
        Ok(if has_empty_corner && layout != Self::Pairs { square(true, true) } else { layout })
    }
}

const fn square(has_corner: bool, has_row_names: bool) -> Layout {
    Layout::Square(Square { has_corner, has_row_names })
}

impl Shape<'_> {
    /// The layout of a square table whose header is known, and whether it has one.
    fn square(&self, has_header: bool) -> (Layout, bool) {
        let top = self.sample[0].filled();
        let body = &self.sample[usize::from(has_header)..];
        let has_names = body.iter().any(|row| is_name(row.cell(0)))
            && !body.iter().any(|row| is_number(row.cell(0)));
        let is_place = body.iter().any(|row| folded(row.cell(0)) == folded(&top[0]));
        let is_above_names = has_names && !is_place && self.columns == top.len();
        let has_corner =
            has_header && (top[0].is_empty() || top.len() >= self.rows || is_above_names);
        (square(has_corner, has_corner || has_names), has_header)
    }

    fn has_plain_header(&self) -> bool {
        let top = self.sample[0].filled();
        top[0].is_empty() || top[1..].iter().any(|cell| is_name(cell))
    }

    /// The layout and whether there is a header, if some numbers are the names of places.
    fn with_numbered_places(&self) -> Result<Option<(Layout, bool)>, TableError> {
        let (first, rest) = self.sample.split_first().expect("the sample has a row");
        let top = first.filled();
        if (rest.is_empty() && self.has_plain_header()) || rest.iter().any(|it| is_name(it.cell(0)))
        {
            return Ok(None);
        }
        let labels_rows = |labels: &[Cow<'_, str>]| {
            labels.len() > 1
                && labels.len() + 1 == self.rows
                && rest.iter().zip(labels).all(|(row, label)| row.cells[0] == *label)
        };
        if labels_rows(top) && rest[0].filled().len() > top.len() {
            return Ok(Some((square(false, true), true)));
        }
        if is_name(&top[0]) && labels_rows(&top[1..]) {
            return Ok(Some((square(true, true), true)));
        }
        let unclear = |readings: &str| {
            Err(first.error(format!(
                "{} can be {readings}; give the places names, or a list of pairs the header \
                 `from,to,ms`, or write `#header=yes` behind the path",
                shown(first.text)
            )))
        };
        if top[0].is_empty() && !top.iter().any(|cell| is_name(cell)) {
            let has_no_diagonal =
                self.sample.iter().zip(0..).all(|(row, at)| row.cell(at).is_empty());
            if has_no_diagonal && !["0", "1"].contains(&first.cell(1)) {
                return unclear("the numbers of places, or the latencies from the first");
            }
            return Ok(None);
        }
        let has_header = self.has_plain_header();
        let body = &self.sample[usize::from(has_header)..];
        if has_header && names_pairs(first) && body.iter().all(|row| is_whole(row.cell(1))) {
            return Ok(Some((Layout::Pairs, true)));
        }
        let may_be_pairs = self.columns == 3 && !top[0].is_empty() && body.iter().all(is_pair);
        let labels = top.iter().filter(|cell| is_whole(cell)).collect_set();
        if self.columns > 1 && labels.len() == self.columns && self.rows == self.columns + 1 {
            return match (has_low_diagonal(rest), has_low_diagonal(self.sample)) {
                (true, false) => Ok(Some((square(false, false), true))),
                (false, true) => Ok(None),
                (false, false) if may_be_pairs && top[..] != ["0", "1", "2"] => {
                    Ok(Some((Layout::Pairs, false)))
                }
                _ => unclear("the numbers of places, or a line with latencies"),
            };
        }
        match may_be_pairs && !(body.len() >= 3 && (has_low_diagonal(body) || is_symmetric(body))) {
            true if body.len() > 3 => Ok(Some((Layout::Pairs, has_header))),
            true => unclear("the top of a square table, or of a list of pairs"),
            false => Ok(None),
        }
    }
}

/// Whether the second column has names rather than latencies.
fn has_named_pairs(sample: &[Row<'_>]) -> bool {
    let body = &sample[usize::from(!(FORMAT.is_data)(&sample[0]))..];
    let count = |is_such: fn(&str) -> bool| body.iter().filter(|row| is_such(row.cell(1))).count();
    count(is_name) > count(is_number)
}

/// Whether the header names both ends of a link. In a square table, such names are places: they
/// begin rows, or are numbered, as in `node1,node2`, without a latency beside them.
fn names_ends(table: &Table<'_>) -> bool {
    let Some(header) = &table.header else { return false };
    let is_named = |role: usize| header.contents().any(table.format.roles[role].is_name);
    let is_place = |name: &str| {
        is_name(name) && header.cells.iter().skip(1).any(|other| folded(other) == folded(name))
    };
    let has_source = header.contents().any(|name| has_word(name, SOURCE_WORDS));
    is_named(0)
        && is_named(1)
        && (is_named(2) || has_source)
        && !table.sample().iter().any(|row| is_place(row.cell(0)))
}

/// Whether a header is that of a list of pairs, such as `one,other,rtt`.
fn names_pairs(header: &Row<'_>) -> bool {
    let is_latency = |name: &str| {
        has_word(name, LATENCY_WORDS) || words(name).last().is_some_and(|word| word == "ms")
    };
    header.cells.iter().skip(2).any(|name| is_latency(name))
        || (header.filled().len() == 3 && has_word(header.cell(0), SOURCE_WORDS))
}

const SOURCE_WORDS: &str = "from|origin|sender|source|src|u";

fn is_whole(cell: &str) -> bool {
    Number::plain(cell).is_some_and(|number| number.fraction == 0)
}

fn is_pair(row: &Row<'_>) -> bool {
    is_whole(row.cell(0)) && is_whole(row.cell(1)) && row.cell(0) != row.cell(1)
}

/// Whether each row has its least latency on the diagonal, or none there.
fn has_low_diagonal(rows: &[Row<'_>]) -> bool {
    let value = |cell: &str| Number::plain(&cell.replace(',', "."));
    rows.iter().zip(0..).all(|(row, at)| {
        let own = value(row.cell(at));
        is_gap(row.cell(at))
            || row.cells.iter().filter_map(|it| value(it)).all(|it| Some(it) >= own)
    })
}

fn is_symmetric(rows: &[Row<'_>]) -> bool {
    (0..rows.len()).all(|one| (0..one).all(|other| rows[one].cell(other) == rows[other].cell(one)))
}
