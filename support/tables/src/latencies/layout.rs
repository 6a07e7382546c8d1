//! Tells a list of pairs from a square table, and the names of places from latencies.
//!
//! Where places have numbers for names, the shape of the table decides, and its diagonal: no place
//! is farther from itself than from another.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::{FORMAT, LATENCY_WORDS, is_name};
use crate::choices::HEADER;
use crate::names::{folded, has_word, words};
use crate::number::{Number, is_gap, is_number};
use crate::rows::Row;
use crate::table::Table;
use crate::{TableError, shown};

/// The form of a table of latencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Layout {
    /// Each row has two places and their latency.
    Pairs,
    /// Each row has the latencies from one place.
    Square { has_row_names: bool },
}

impl Layout {
    /// Finds the layout, and gives the table a header with a cell for each column, or none.
    pub(crate) fn settle(table: &mut Table<'_>) -> Result<Self, TableError> {
        let is_header_chosen = table.choices.get(HEADER).is_some();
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
        let rows = table.rows().try_fold(0_usize, |count, row| row.map(|_| count + 1))?;
        let shape = Shape { sample, top: sample[0].filled(), rows, columns: table.width() };
        let (layout, has_header) = if has_named_pairs(sample) {
            (Self::Pairs, is_name(sample[0].cell(2)) && !(FORMAT.is_data)(&sample[0]))
        } else if is_header_chosen {
            shape.square(true)
        } else {
            shape.layout()?
        };
        let lacks_corner = layout == (Self::Square { has_row_names: true }) && !shape.has_corner();
        if has_header || is_header_chosen {
            table.take_header();
            // The header may have got an empty corner that the file lacks.
            if layout != Self::Pairs && table.name(0).is_empty() {
                return Ok(Self::Square { has_row_names: true });
            }
            if lacks_corner {
                table.add_corner();
            }
        }
        Ok(layout)
    }
}

/// The top of a table, and its size.
struct Shape<'a> {
    /// The first rows. There is at least one.
    sample: &'a [Row<'a>],
    /// The cells of the first row.
    top: &'a [Cow<'a, str>],
    rows: usize,
    /// The width of the sample.
    columns: usize,
}

impl Shape<'_> {
    /// The layout, and whether the first row is a header.
    fn layout(&self) -> Result<(Layout, bool), TableError> {
        let Self { sample, top, rows, columns } = *self;
        let (first, rest) = sample.split_first().expect("the sample has a row");
        let has_header = top[0].is_empty() || top[1..].iter().any(|cell| is_name(cell));
        if (rest.is_empty() && has_header) || rest.iter().any(|row| is_name(row.cell(0))) {
            return Ok(self.square(has_header));
        }
        if self.numbers_rows() || (is_name(&top[0]) && self.labels_rows(&top[1..])) {
            return Ok(self.square(true));
        }
        let unclear = |readings: &str| {
            Err(first.error(format!(
                "{} can be {readings}; give the places names, or a list of pairs the header \
                 `from,to,ms`, or write `#header=yes` behind the path",
                shown(first.text)
            )))
        };
        if top[0].is_empty() && !top.iter().any(|cell| is_name(cell)) {
            let has_no_diagonal = sample.iter().zip(0..).all(|(row, at)| row.cell(at).is_empty());
            if has_no_diagonal && !["0", "1"].contains(&first.cell(1)) {
                return unclear("the numbers of places, or the latencies from the first");
            }
            return Ok(self.square(true));
        }
        let body = &sample[usize::from(has_header)..];
        if has_header && names_pairs(first) && body.iter().all(|row| is_whole(row.cell(1))) {
            return Ok((Layout::Pairs, true));
        }
        let may_be_pairs = columns == 3 && !top[0].is_empty() && body.iter().all(is_pair);
        let labels = top.iter().filter(|cell| is_whole(cell)).collect::<BTreeSet<_>>();
        if columns > 1 && labels.len() == columns && rows == columns + 1 {
            return match (has_low_diagonal(rest), has_low_diagonal(sample)) {
                (true, false) => Ok(self.square(true)),
                (false, true) => Ok(self.square(false)),
                (false, false) if may_be_pairs && top != ["0", "1", "2"] => {
                    Ok((Layout::Pairs, false))
                }
                _ => unclear("the numbers of places, or a line with latencies"),
            };
        }
        match may_be_pairs && !(body.len() >= 3 && (has_low_diagonal(body) || is_symmetric(body))) {
            true if body.len() > 3 => Ok((Layout::Pairs, has_header)),
            true => unclear("the top of a square table, or of a list of pairs"),
            false => Ok(self.square(has_header)),
        }
    }

    fn square(&self, has_header: bool) -> (Layout, bool) {
        let has_corner = self.top[0].is_empty() || self.top.len() >= self.rows;
        let body = &self.sample[usize::from(has_header)..];
        let has_names = body.iter().any(|row| is_name(row.cell(0)))
            && !body.iter().any(|row| is_number(row.cell(0)));
        let has_row_names = has_names || (has_header && (has_corner || self.numbers_rows()));
        (Layout::Square { has_row_names }, has_header)
    }

    /// Whether a header has a cell above the names of the rows.
    fn has_corner(&self) -> bool {
        let is_place = self.sample[1..].iter().any(|it| folded(it.cell(0)) == folded(&self.top[0]));
        self.top.len() >= self.rows || (!is_place && self.columns == self.top.len())
    }

    /// Whether the first row has just the numbers with which the other rows begin.
    fn numbers_rows(&self) -> bool {
        let is_wider = |row: &Row<'_>| row.filled().len() > self.top.len();
        self.labels_rows(self.top) && self.sample.get(1).is_some_and(is_wider)
    }

    fn labels_rows(&self, labels: &[Cow<'_, str>]) -> bool {
        labels.len() > 1
            && labels.len() + 1 == self.rows
            && self.sample[1..].iter().zip(labels).all(|(row, label)| row.cells[0] == *label)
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
