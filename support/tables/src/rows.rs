//! Splits a text into rows and cells, with the quotes of RFC 4180. Cells borrow from the text.

use std::borrow::Cow;

use crate::TableError;
use crate::table::Format;

/// The maximum number of cells in a row. A square table of 1 GiB has less than a quarter of it.
pub(crate) const COLUMNS_MAX: usize = 100_000;

/// What separates cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Separator {
    /// Any number of spaces and tabs.
    Blanks,
    Comma,
    Semicolon,
    Tab,
}

/// A row that has content. Its cells have no quotes, and no spaces around them.
#[derive(Clone, Debug)]
pub(crate) struct Row<'a> {
    /// The line in which it begins.
    pub(crate) line: u64,
    /// The text of that line.
    pub(crate) text: &'a str,
    pub(crate) cells: Vec<Cow<'a, str>>,
}

/// The rows from some place in a text on, without comments and empty rows.
#[derive(Clone)]
pub(crate) struct Rows<'a> {
    rest: &'a str,
    line: u64,
    pub(crate) separator: Separator,
    format: &'static Format,
    /// Whether a line may have another separator than the table.
    pub(crate) may_mix: bool,
    /// Whether a line without quotes is split only up to its first cell with content.
    pub(crate) is_brief: bool,
    /// The line and the text of the last comment that was skipped.
    last_comment: Option<(u64, &'a str)>,
}

impl Separator {
    /// From the one that is least likely to be part of a cell.
    pub(crate) const ALL: [Self; 4] = [Self::Tab, Self::Semicolon, Self::Comma, Self::Blanks];

    /// The length of the cell without quotes at the beginning of a text.
    fn cell_len(self, text: &str) -> usize {
        let find = |end: u8| text.bytes().position(|byte| byte == end || byte == b'\n');
        let end = match self {
            Self::Blanks => text.find(char::is_whitespace),
            Self::Comma => find(b','),
            Self::Semicolon => find(b';'),
            Self::Tab => find(b'\t'),
        };
        end.unwrap_or(text.len())
    }

    fn skip_padding(self, text: &str) -> &str {
        let is_kept = |letter: char| letter == '\n' || (letter == '\t' && self == Self::Tab);
        text.trim_start_matches(|letter: char| letter.is_whitespace() && !is_kept(letter))
    }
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

    pub(crate) fn error(&self, reason: impl Into<String>) -> TableError {
        TableError { line: self.line, reason: reason.into() }
    }
}

impl<'a> Rows<'a> {
    pub(crate) fn new(text: &'a str, separator: Separator, format: &'static Format) -> Self {
        let rest = text.trim_start_matches('\u{feff}');
        Self {
            rest,
            line: 1,
            separator,
            format,
            may_mix: false,
            is_brief: false,
            last_comment: None,
        }
    }

    /// The last comment as a row. NumPy and SNAP write their headers as comments.
    pub(crate) fn last_comment(&self) -> Option<Row<'a>> {
        let (line, text) = self.last_comment?;
        let names = text.strip_prefix("\"#\"").unwrap_or(text).trim_start_matches(['#', '%']);
        let (cells, _) = split(names, self.separator).ok()?;
        Some(Row { line, text, cells })
    }

    /// A brief row with all its cells, or `None` if it has them.
    pub(crate) fn completed(&self, row: &Row<'a>) -> Result<Option<Row<'a>>, TableError> {
        if row.text.contains('"') {
            return Ok(None);
        }
        let (cells, _) = split(row.text, self.separator).map_err(|reason| row.error(reason))?;
        Ok(Some(Row { line: row.line, text: row.text, cells }))
    }

    /// Reads the row that begins with the line `text`, and moves behind it.
    fn read(&mut self, text: &'a str) -> Result<Row<'a>, TableError> {
        let line = self.line;
        if self.is_brief && !text.contains('"') {
            let margin = text.len() - text.trim_start_matches(is_blank).len();
            let head = &text[..margin + self.separator.cell_len(&text[margin..])];
            let head = split(head, self.separator);
            let (cells, _) = head.map_err(|reason| TableError { line, reason })?;
            self.advance(text.len());
            return Ok(Row { line, text, cells });
        }
        let plain = split(self.rest, self.separator);
        let plain = plain.map(|(cells, len)| (Row { line, text, cells }, len));
        let is_plain = |(row, _): &(Row<'_>, usize)| {
            !text.contains(['#', '%']) && (self.format.is_data)(&row.cells)
        };
        if self.format.is_loose
            && !plain.as_ref().is_ok_and(is_plain)
            && let Some(cells) = self.split_loosely(text)
        {
            self.advance(text.len());
            return Ok(Row { line, text, cells });
        }
        let (row, len) = plain.map_err(|reason| TableError { line, reason })?;
        self.advance(len);
        Ok(row)
    }

    /// Splits a line that ends in a comment, has a separator of its own, or is quoted as a whole.
    fn split_loosely(&self, text: &'a str) -> Option<Vec<Cow<'a, str>>> {
        let content = text.split(['#', '%']).next().unwrap_or_default();
        let fits = |cells: &Vec<Cow<'_, str>>| {
            (self.format.is_data)(cells) || (content == text && (self.format.is_header)(cells))
        };
        let others = if self.may_mix { &Separator::ALL[..] } else { &[] };
        [content, content.trim().trim_matches('"')].into_iter().find_map(|content| {
            let separators = std::iter::once(&self.separator).chain(others);
            separators.filter_map(|it| Some(split(content, *it).ok()?.0)).find(fits)
        })
    }

    /// Moves behind the line that has the byte at `len`.
    fn advance(&mut self, len: usize) {
        let (passed, rest) = self.rest.split_at(len);
        self.line += 1 + passed.matches('\n').count() as u64;
        self.rest = rest.split_once('\n').map_or("", |(_, rest)| rest);
    }
}

impl<'a> Iterator for Rows<'a> {
    type Item = Result<Row<'a>, TableError>;

    fn next(&mut self) -> Option<Self::Item> {
        while let Some(text) = self.rest.lines().next() {
            // Excel notes the separator in a line of its own.
            let is_hint = text.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("sep="));
            let is_fence = text.starts_with("```");
            if is_hint || is_fence || text.chars().all(is_blank) {
                self.advance(text.len());
            } else if (self.format.is_comment)(text) && !begins_with_failed_formula(text) {
                self.last_comment = Some((self.line, text));
                self.advance(text.len());
            } else {
                match self.read(text) {
                    Ok(row) if row.cells.iter().all(|cell| cell.chars().all(is_blank)) => {}
                    Ok(row) => return Some(Ok(row)),
                    Err(error) => {
                        self.rest = "";
                        return Some(Err(error));
                    }
                }
            }
        }
        None
    }
}

/// Whether a text begins with what a spreadsheet writes for a formula that failed.
pub(crate) fn begins_with_failed_formula(text: &str) -> bool {
    let errors = ["#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!"];
    let text = text.trim_start_matches([' ', '\t', ',', ';', '"']);
    text.starts_with('#') && errors.iter().any(|error| text.starts_with(error))
}

/// Whether a letter can be part of a row without content.
fn is_blank(letter: char) -> bool {
    letter.is_whitespace() || matches!(letter, ',' | ';')
}

/// The cells of the row at the beginning of a text, and its length without the line feed.
fn split(text: &str, separator: Separator) -> Result<(Vec<Cow<'_, str>>, usize), String> {
    let is_end = |rest: &str| rest.is_empty() || rest.starts_with('\n');
    let mut cells = Vec::new();
    let mut rest = separator.skip_padding(text);
    loop {
        if cells.len() == COLUMNS_MAX {
            return Err(format!("a table has at most {COLUMNS_MAX} columns"));
        }
        let (cell, after) = quoted(rest, separator)?.unwrap_or_else(|| {
            let (cell, after) = rest.split_at(separator.cell_len(rest));
            (cell.trim_end().into(), after)
        });
        cells.push(cell);
        rest = separator.skip_padding(after);
        if is_end(rest) {
            return Ok((cells, text.len() - rest.len()));
        }
        if separator != Separator::Blanks {
            rest = separator.skip_padding(&rest[1..]);
        }
    }
}

/// The cell in quotes at the beginning of a text, if there is one, and the rest of the text.
fn quoted(text: &str, separator: Separator) -> Result<Option<(Cow<'_, str>, &str)>, String> {
    let Some(inside) = text.strip_prefix('"') else { return Ok(None) };
    let mut len = 0;
    loop {
        len += inside[len..].find('"').ok_or("a cell begins with a quote that is never closed")?;
        if !inside[len + 1..].starts_with('"') {
            break;
        }
        len += 2;
    }
    let cell = inside[..len].trim();
    let after = &inside[len + 1..];
    if !after[..separator.cell_len(after)].trim().is_empty() {
        return Ok(None);
    }
    let cell = if cell.contains('"') { cell.replace("\"\"", "\"").into() } else { cell.into() };
    Ok(Some((cell, after)))
}
