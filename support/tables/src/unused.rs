//! [`Unused`]: watches the cells that a kind of table does not read.

use std::collections::BTreeSet;

use synod_collections::Collect;
use synod_text::list;

use crate::columns::Columns;
use crate::header::{Header, column_name};
use crate::number::{is_gap, is_number};
use crate::rows::Row;
use crate::{TableError, shown};

/// The number of columns that a warning names.
const NAMED_MAX: usize = 20;

/// The columns that are not used, as far as the rows have shown them.
pub(crate) struct Unused<'a> {
    header: Option<&'a Header<'a>>,
    columns: &'a Columns<'a>,
    used: Vec<usize>,
    /// See [`Self::lenient`].
    is_lenient: bool,
    /// Pairs of a used column and another one of the same name.
    twins: Vec<[usize; 2]>,
    found: BTreeSet<usize>,
}

impl<'a> Unused<'a> {
    pub(crate) fn new(columns: &'a Columns<'a>) -> Self {
        let header = columns.header;
        let used = columns.used();
        let names = header.map_or(&[][..], |header| &header.row.cells);
        let is_unused = |column: &usize| !used.contains(column) && !names[*column].is_empty();
        let found: BTreeSet<usize> = (0..names.len()).filter(is_unused).collect_set();
        let twin = |other: &usize| {
            let is_alike = |column: &&usize| {
                names.get(**column).is_some_and(|name| name.eq_ignore_ascii_case(&names[*other]))
            };
            used.iter().find(is_alike).map(|column| [*column, *other])
        };
        let twins = found.iter().filter_map(twin).collect();
        Self { header, columns, used, is_lenient: false, twins, found }
    }

    /// Only warns of a second column of the same name, and of a number without a column that
    /// cannot be a part of the cell before it. Releases have read such tables.
    pub(crate) fn lenient(self) -> Self {
        Self { is_lenient: true, twins: Vec::new(), ..self }
    }

    /// Notes the other cells of a row.
    ///
    /// # Errors
    /// If one of them may be what a used column should have.
    pub(crate) fn note(&mut self, row: &Row<'_>) -> Result<(), TableError> {
        let cells = row.filled();
        let width = self.header.map_or(usize::MAX, |header| header.row.cells.len());
        if cells.len() > width
            && let Some(last) = self.used.iter().max()
            && let Some(cell) =
                cells.iter().skip(last + 1).find(|it| it.starts_with(char::is_numeric))
            && (!self.is_lenient || self.used.iter().any(|column| is_split_number(row, *column)))
        {
            return Err(row.error(format!(
                "expected {width} columns, as in the header, got {}; {} can be a part of the cell \
                 before it, or a column without a name",
                shown(row.text),
                shown(cell)
            )));
        }
        if let Some([one, other]) = self.twins.iter().find(|it| row.cell(it[0]) != row.cell(it[1]))
        {
            return Err(row.error(format!(
                "two columns are called {}, so it can be {} or {}; rename one",
                column_name(self.header, *one),
                shown(row.cell(*one)),
                shown(row.cell(*other))
            )));
        }
        // Data frames number their rows in a first column without a name.
        let first = usize::from(self.header.is_some());
        let is_unused = |column: &usize| !self.used.contains(column) && !is_gap(&cells[*column]);
        self.found.extend((first..cells.len()).filter(is_unused));
        Ok(())
    }

    /// Names the columns that were left and those that were taken, unless there was no choice.
    pub(crate) fn warning(&self) -> Option<String> {
        let taken = self.columns.sentence();
        match warning(self.header, &self.found) {
            Some(unused) => Some(format!("{unused}; {taken}")),
            None => self.columns.is_unsure().then_some(taken),
        }
    }
}

/// Whether a cell and the next one are one number in the text, as `1,290` is.
fn is_split_number(row: &Row<'_>, column: usize) -> bool {
    [",", " "].iter().any(|mark| {
        let joined = [row.cell(column), row.cell(column + 1)].join(mark);
        is_number(&joined) && row.text.contains(&joined)
    })
}

/// The warning that names these columns, if there are any.
pub(crate) fn warning(header: Option<&Header<'_>>, columns: &BTreeSet<usize>) -> Option<String> {
    let names = columns.iter().take(NAMED_MAX).map(|column| column_name(header, *column));
    let mut names: Vec<String> = names.collect();
    if columns.len() > NAMED_MAX {
        names.push(format!("{} more", columns.len() - NAMED_MAX));
    }
    match &names[..] {
        [] => None,
        [only] => Some(format!("column {only} is not used")),
        _ => Some(format!("columns {} are not used", list(&names, "and"))),
    }
}
