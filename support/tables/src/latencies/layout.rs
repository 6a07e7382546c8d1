//! Tells a list of pairs from a square table, and the names of places from latencies.
//!
//! Where places have numbers for names, the shape of the table decides, and its diagonal: no place
//! is farther from itself than from another.

use std::borrow::Cow;
use std::collections::BTreeSet;

use synod_collections::Collect;

use super::{FORMAT, LATENCY_WORDS, folded, is_name};
use crate::header::{SOURCES, has_word, words};
use crate::number::{Number, is_gap, is_number};
use crate::rows::Row;
use crate::table::Table;
use crate::{TableError, shown};

/// The form of a table of latencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// Each row has two places and their latency.
    Pairs,
    /// Each row has the latencies from one place. The corner is the header's cell above the names
    /// of the rows.
    Square { has_corner: bool, has_row_names: bool },
}

/// The top of a table, and its size.
struct Shape<'a> {
    /// The first rows. There is at least one.
    sample: Vec<Row<'a>>,
    rows: usize,
    /// The width of the sample.
    columns: usize,
}

impl Layout {
    /// Finds the layout, and makes the first row the table's header if it is one.
    pub(super) fn settle(
        table: &mut Table<'_>,
        warnings: &mut Vec<String>,
    ) -> Result<Self, TableError> {
        if let Some(header) = &table.header {
            // Places may be called `source` and `target`.
            if !names_a_row(&header.row, &table.sample()?) {
                return Ok(Self::Pairs);
            }
            table.put_header_back();
        }
        let Some(first) = table.rows().next().transpose()? else { return Ok(Self::Pairs) };
        if first.cells.iter().any(|cell| is_name(cell)) {
            table.hide_empty_columns()?;
        }
        let sample = table.sample()?;
        let (layout, has_header) = if has_named_pairs(&sample) {
            (Self::Pairs, is_name(sample[0].cell(2)) && !(FORMAT.is_data)(&sample[0].cells))
        } else {
            let columns = sample.iter().map(|row| row.filled().len()).max().unwrap_or_default();
            let rows = table.brief_rows().try_fold(0_usize, |count, row| row.map(|_| count + 1))?;
            let shape = Shape { sample, rows, columns };
            shape.with_numbered_places(warnings)?.unwrap_or_else(|| shape.square())
        };
        if has_header {
            table.take_header()?;
        }
        // The header may have got an empty corner that the file lacks.
        let has_empty_corner = table.header.as_ref().is_some_and(|it| it.row.cell(0).is_empty());
        Ok(match layout {
            Self::Square { .. } if has_empty_corner => {
                Self::Square { has_corner: true, has_row_names: true }
            }
            Self::Pairs | Self::Square { .. } => layout,
        })
    }
}

impl Shape<'_> {
    /// The layout of a square table whose names are no numbers, and whether it has a header.
    fn square(&self) -> (Layout, bool) {
        let top = self.sample[0].filled();
        let has_header = self.has_plain_header();
        let body = &self.sample[usize::from(has_header)..];
        let has_names = body.iter().any(|row| is_name(row.cell(0)))
            && !body.iter().any(|row| is_number(row.cell(0)));
        let is_place = body.iter().any(|row| folded(row.cell(0)) == folded(&top[0]));
        let is_above_names = has_names && !is_place && self.columns == top.len();
        let has_corner =
            has_header && (top[0].is_empty() || top.len() >= self.rows || is_above_names);
        (Layout::Square { has_corner, has_row_names: has_corner || has_names }, has_header)
    }

    fn has_plain_header(&self) -> bool {
        let top = self.sample[0].filled();
        top[0].is_empty() || top[1..].iter().any(|cell| is_name(cell))
    }

    /// The layout and whether there is a header, if some numbers are the names of places.
    fn with_numbered_places(
        &self,
        warnings: &mut Vec<String>,
    ) -> Result<Option<(Layout, bool)>, TableError> {
        let (first, rest) = self.sample.split_first().expect("the sample has a row");
        let top = first.filled();
        if (rest.is_empty() && self.has_plain_header()) || rest.iter().any(|it| is_name(it.cell(0)))
        {
            return Ok(None);
        }
        let square = |has_corner, has_row_names| Layout::Square { has_corner, has_row_names };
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
                 `from,to,ms`",
                shown(first.text)
            )))
        };
        if top[0].is_empty() && !top.iter().any(|cell| is_name(cell)) {
            let has_no_diagonal =
                self.sample.iter().zip(0..).all(|(row, at)| row.cell(at).is_empty());
            if has_no_diagonal && !["0", "1"].contains(&first.cell(1)) {
                let ascends = top[1..].is_sorted_by_key(|cell| Number::plain(cell));
                if !(ascends && labels_rows(&top[1..]) && top[1..].iter().all(|it| is_whole(it))) {
                    return unclear("the numbers of places, or the latencies from the first");
                }
                warnings.push(format!(
                    "took {} as the numbers of places; if it has latencies, write 0 on the \
                     diagonal",
                    shown(first.text)
                ));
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
            return match (has_low_diagonal(rest), has_low_diagonal(&self.sample)) {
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
    let body = &sample[usize::from(!(FORMAT.is_data)(&sample[0].cells))..];
    let count = |is_such: fn(&str) -> bool| body.iter().filter(|row| is_such(row.cell(1))).count();
    count(is_name) > count(is_number)
}

/// Whether a header has the name with which one of the rows begins.
fn names_a_row(header: &Row<'_>, rows: &[Row<'_>]) -> bool {
    let names: BTreeSet<String> = header.cells[1..].iter().map(|name| folded(name)).collect_set();
    rows.iter().any(|row| is_name(row.cell(0)) && names.contains(&folded(row.cell(0))))
}

/// Whether a header is that of a list of pairs, such as `node1,node2,rtt`.
fn names_pairs(header: &Row<'_>) -> bool {
    let is_latency = |name: &str| {
        let words = words(name);
        has_word(&words, &LATENCY_WORDS) || words.last().is_some_and(|word| word == "ms")
    };
    header.cells.iter().skip(2).any(|name| is_latency(name))
        || (header.filled().len() == 3 && has_word(&words(header.cell(0)), &SOURCES))
}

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
