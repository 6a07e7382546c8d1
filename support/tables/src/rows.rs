//! Splits a text into rows and cells. `csv_core` reads each cell; this module skips what CSV does
//! not have: comments, empty rows, and blanks around cells.

use std::borrow::Cow;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder, Terminator};

use crate::TableError;
use crate::names::is_in;

/// The maximum number of cells in a row. A square table of 1 GiB has less than a quarter of it.
pub(crate) const COLUMNS_MAX: usize = 100_000;
/// The maximum size of a cell.
const CELL_BYTES_MAX: usize = 1 << 20;

/// What separates cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Separator {
    /// Any number of spaces and tabs.
    Blanks = b' ',
    Comma = b',',
    Semicolon = b';',
    Tab = b'\t',
}

/// What is a comment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comments {
    /// A line that begins with `#`.
    Hash,
    /// A line that begins with `#` and a space. A name may then begin with `#`.
    HashAndSpace,
    /// A line that begins with `#` or `%`, and the rest of a line of numbers from there on.
    HashOrPercent,
}

/// A row that has content. Its cells have no quotes, and no spaces around them.
#[derive(Clone, Debug)]
pub(crate) struct Row<'a> {
    /// The line in which it begins.
    pub(crate) line: u64,
    /// The text of that line.
    pub(crate) text: &'a str,
    pub(crate) cells: Vec<Cow<'a, str>>,
    /// The line and the text of the last comment above it.
    pub(crate) comment: Option<(u64, &'a str)>,
}

impl<'a> Row<'a> {
    /// The cell in a column. It is empty if the row ends before it.
    pub(crate) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", |cell| cell)
    }

    /// The cells without the empty ones at the end.
    pub(crate) fn filled(&self) -> &[Cow<'a, str>] {
        let last = self.cells.iter().rposition(|cell| !cell.is_empty());
        &self.cells[..last.map_or(0, |last| last + 1)]
    }

    /// The cells that are not empty.
    pub(crate) fn contents(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().map(|cell| &**cell).filter(|cell| !cell.is_empty())
    }

    pub(crate) fn error(&self, reason: impl Into<String>) -> TableError {
        TableError::new(self.line, reason)
    }
}

/// The rows of a text, without comments and empty rows.
pub(crate) struct Rows<'a> {
    rest: &'a str,
    /// The line with which `rest` begins.
    line: u64,
    separator: Separator,
    comments: Comments,
    csv: Reader,
    /// Room for one cell.
    buffer: Vec<u8>,
}

impl<'a> Rows<'a> {
    pub(crate) fn new(text: &'a str, separator: Separator, comments: Comments) -> Self {
        Self {
            rest: text.trim_start_matches(BYTE_ORDER_MARK),
            line: 1,
            separator,
            comments,
            csv: ReaderBuilder::new().delimiter(separator as u8).terminator(LINE_END).build(),
            buffer: vec![0; text.len().min(CELL_BYTES_MAX) + 1],
        }
    }

    /// The cells of the row with which `text` begins, and the number of bytes that they take.
    pub(crate) fn split(&mut self, text: &'a str) -> Result<(Vec<Cow<'a, str>>, usize), String> {
        let line = text.lines().next().unwrap_or_default();
        let mut cells = Vec::new();
        let mut len = 0;
        if self.separator == Separator::Blanks && !line.contains('"') {
            cells.extend(line.split_whitespace().take(COLUMNS_MAX + 1).map(Cow::from));
            len = line.len();
        } else {
            self.csv.reset();
            let mut is_last = false;
            while !is_last && cells.len() <= COLUMNS_MAX {
                let cell;
                (cell, len, is_last) = self.cell(text, len)?;
                cells.push(cell);
            }
        }
        if cells.len() > COLUMNS_MAX {
            return Err(format!("a table has at most {COLUMNS_MAX} columns"));
        }
        Ok((cells, len))
    }

    /// The cell that begins at `start`, where the next one begins, and whether it ends its row.
    fn cell(&mut self, text: &'a str, start: usize) -> Result<(Cow<'a, str>, usize, bool), String> {
        let is_tabbed = self.separator == Separator::Tab;
        let rest = text[start..].trim_start_matches(|letter: char| match letter {
            '\n' => false,
            '\t' => !is_tabbed,
            _ => letter.is_whitespace() || letter == BYTE_ORDER_MARK,
        });
        let (result, read, written) = self.csv.read_field(rest.as_bytes(), &mut self.buffer);
        let (raw, is_last) = match result {
            ReadFieldResult::Field { record_end } => (&rest[..read.saturating_sub(1)], record_end),
            ReadFieldResult::End | ReadFieldResult::InputEmpty => (rest, true),
            ReadFieldResult::OutputFull => {
                return Err(format!("a cell has at most {CELL_BYTES_MAX} bytes; check its quotes"));
            }
        };
        let raw = raw.trim();
        let mut cell = Cow::from(raw);
        if raw.starts_with('"') {
            // An open quote would hide the rows up to the next one.
            if raw.matches('"').count() % 2 == 1 || (raw.contains('\n') && !raw.ends_with('"')) {
                return Err("a cell begins with a quote that is never closed".to_owned());
            }
            if raw.ends_with('"') {
                cell = String::from_utf8_lossy(&self.buffer[..written]).trim().to_owned().into();
            }
        }
        Ok((cell, text.len() - rest.len() + read, is_last))
    }

    fn is_comment(&self, line: &str) -> bool {
        let line = line.trim_start_matches([' ', '\t', ',', ';', '"']);
        let is_marked = match self.comments {
            Comments::Hash => line.starts_with('#'),
            Comments::HashAndSpace => line.trim_end() == "#" || line.starts_with("# "),
            Comments::HashOrPercent => line.starts_with(['#', '%']),
        };
        is_marked && !begins_with_failed_formula(line)
    }

    /// The text from the next row on, or only up to the comment at the end of its line.
    fn uncommented(&self, line: &'a str) -> &'a str {
        if self.comments == Comments::HashOrPercent
            && line.trim_start().starts_with(char::is_numeric)
            && let Some((content, _)) = line.split_once(['#', '%'])
            && !content.contains('"')
        {
            return content;
        }
        self.rest
    }

    /// Moves behind the line that has the last of the next `len` bytes.
    fn advance(&mut self, len: usize) {
        let passed = &self.rest[..len];
        let passed = passed.strip_suffix('\n').unwrap_or(passed);
        self.line += 1 + passed.matches('\n').count() as u64;
        self.rest = self.rest[passed.len()..].split_once('\n').map_or("", |(_, rest)| rest);
    }
}

impl<'a> Iterator for Rows<'a> {
    type Item = Result<Row<'a>, TableError>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut comment = None;
        while let Some(text) = self.rest.lines().next() {
            let line = self.line;
            // Excel notes the separator in a line of its own.
            let is_hint = text.get(..4).is_some_and(|start| is_in(start, "sep="));
            if is_hint || text.starts_with("```") || is_blank(text) {
                self.advance(0);
            } else if self.is_comment(text) {
                comment = Some((line, text));
                self.advance(0);
            } else {
                let (cells, len) = match self.split(self.uncommented(text)) {
                    Ok(split) => split,
                    Err(reason) => {
                        self.rest = "";
                        return Some(Err(TableError { line, reason }));
                    }
                };
                self.advance(len);
                if !cells.iter().all(|cell| is_blank(cell)) {
                    return Some(Ok(Row { line, text, cells, comment }));
                }
            }
        }
        None
    }
}

/// Whether a text begins with what a spreadsheet writes for a formula that failed.
pub(crate) fn begins_with_failed_formula(text: &str) -> bool {
    let errors = ["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!"];
    errors.iter().any(|error| text.starts_with(error))
}

fn is_blank(text: &str) -> bool {
    text.chars()
        .all(|letter| letter.is_whitespace() || [',', ';', BYTE_ORDER_MARK].contains(&letter))
}

const BYTE_ORDER_MARK: char = '\u{feff}';
/// A carriage return before it is a blank at the end of a cell.
const LINE_END: Terminator = Terminator::Any(b'\n');
