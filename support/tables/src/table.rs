//! [`Table`]: finds the separator, the titles and the header of a text.

use std::borrow::Cow;
use std::collections::BTreeSet;

use synod_collections::Collect;

use crate::header::{Header, words};
use crate::number::{Unit, is_number};
use crate::rows::{Row, Rows, Separator};
use crate::{TableError, shown};

/// The number of rows at the top that decide the separator, and among which the header must be.
const TOP_ROWS: usize = 100;

/// What the reader must know about a kind of table.
pub(crate) struct Format {
    /// The number of columns that such a table has at least.
    pub(crate) columns_min: usize,
    /// Whether a line is a comment.
    pub(crate) is_comment: fn(&str) -> bool,
    /// Whether cells look like data. They may still be wrong.
    pub(crate) is_data: fn(&[Cow<'_, str>]) -> bool,
    /// Whether cells have the names of the columns.
    pub(crate) is_header: fn(&[Cow<'_, str>]) -> bool,
    /// Whether a line may end in a comment, and have a separator of its own.
    pub(crate) is_loose: bool,
}

/// A text whose rows can be read any number of times.
pub(crate) struct Table<'a> {
    /// The lines above the table, with their numbers.
    pub(crate) titles: Vec<(u64, &'a str)>,
    pub(crate) header: Option<Header<'a>>,
    /// The rows below the titles.
    top: Rows<'a>,
    /// The rows below the header.
    body: Rows<'a>,
    /// The columns that rows are returned without, in ascending order.
    hidden: Vec<usize>,
}

impl<'a> Table<'a> {
    /// Reads the top of a text. It has a header only if the format knows the names.
    pub(crate) fn open(text: &'a str, format: &'static Format) -> Result<Self, TableError> {
        Self::with_separator(text, format, separator(text, format))
    }

    /// Like [`Self::open`], if the separator is known.
    pub(crate) fn with_separator(
        text: &'a str,
        format: &'static Format,
        separator: Separator,
    ) -> Result<Self, TableError> {
        let mut top = Rows::new(text, separator, format);
        top.may_mix = format.is_loose;
        let mut table =
            Self { titles: Vec::new(), header: None, body: top.clone(), top, hidden: Vec::new() };
        let (titles, has_header) = table.count_titles(format)?;
        for row in table.top.by_ref().take(titles) {
            let row = row?;
            table.titles.push((row.line, row.text));
        }
        table.body = table.top.clone();
        if has_header {
            table.take_header()?;
        } else {
            table.header = table.header_in_comment(format);
        }
        Ok(table)
    }

    pub(crate) const fn separator(&self) -> Separator {
        self.body.separator
    }

    /// The rows below the header.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Result<Row<'a>, TableError>> {
        self.body.clone().map(|row| row.map(|row| self.without_hidden(row)))
    }

    /// Like [`Self::rows`], but a row may lack the cells behind its first one with content. That
    /// is far quicker for wide rows, of which few are needed.
    pub(crate) fn brief_rows(&self) -> impl Iterator<Item = Result<Row<'a>, TableError>> {
        let mut rows = self.body.clone();
        rows.is_brief = true;
        rows.map(|row| row.map(|row| self.without_hidden(row)))
    }

    /// A brief row with all its cells.
    pub(crate) fn completed(&self, row: Row<'a>) -> Result<Row<'a>, TableError> {
        let whole = self.body.completed(&row)?;
        Ok(whole.map_or(row, |whole| self.without_hidden(whole)))
    }

    /// The first rows below the header, which show what the columns have.
    pub(crate) fn sample(&self) -> Result<Vec<Row<'a>>, TableError> {
        self.rows().take(20).collect()
    }

    /// Makes the first row the header, with the row of units that may follow it.
    pub(crate) fn take_header(&mut self) -> Result<(), TableError> {
        let Some(row) = self.body.next().transpose()? else { return Ok(()) };
        let mut header = Header::new(self.without_hidden(row));
        let below = self.rows().next().transpose()?;
        if let Some(below) = below {
            // R writes no name above the names of its rows.
            let is_blank = matches!(self.separator(), Separator::Blanks | Separator::Tab);
            if header.take_units(&below) {
                self.body.next();
            } else if is_blank
                && below.text.starts_with('"')
                && below.cells.len() == header.row.cells.len() + 1
            {
                header.row.cells.insert(0, "".into());
            }
        }
        self.header = Some(header);
        Ok(())
    }

    /// Makes the first row the header if it has names, even unknown ones.
    pub(crate) fn take_unknown_header(&mut self, format: &Format) -> Result<(), TableError> {
        let is_name = |cell: &&Cow<'_, str>| !cell.starts_with(|it: char| it.is_ascii_digit());
        // A few names may begin with a digit, as `24h change` does.
        let has_names = |row: Row<'_>| {
            let names = row.cells.iter().filter(is_name).count();
            !(format.is_data)(&row.cells) && 2 * names > row.cells.len()
        };
        if self.header.is_none() && self.rows().next().transpose()?.is_some_and(has_names) {
            self.take_header()?;
        }
        Ok(())
    }

    /// Like [`Self::take_unknown_header`], or else makes the last title the header if it may be a
    /// name. The two look alike in a table of one column.
    pub(crate) fn with_any_header(mut self, format: &'static Format) -> Result<Self, TableError> {
        self.take_unknown_header(format)?;
        if self.header.is_none() && self.titles.last().is_some_and(|(_, it)| may_be_name(it)) {
            self.take_last_title_as_header(format)?;
        }
        Ok(self)
    }

    fn take_last_title_as_header(&mut self, format: &'static Format) -> Result<(), TableError> {
        let Some((line, text)) = self.titles.pop() else { return Ok(()) };
        let row = Rows::new(text, self.separator(), format).next().transpose();
        let row = row.map_err(|error| TableError { line, ..error })?;
        self.header = row.map(|row| Header::new(Row { line, ..row }));
        Ok(())
    }

    /// Makes the header a row again.
    pub(crate) fn put_header_back(&mut self) {
        self.header = None;
        self.body = self.top.clone();
    }

    /// Leaves out the columns that are empty from top to bottom, such as the margin of a sheet.
    pub(crate) fn hide_empty_columns(&mut self) -> Result<(), TableError> {
        let mut rows = self.body.clone();
        let Some(first) = rows.next().transpose()? else { return Ok(()) };
        let columns = 0..first.filled().len();
        let mut empty: BTreeSet<usize> =
            columns.filter(|it| first.cell(*it).is_empty()).collect_set();
        while !empty.is_empty()
            && let Some(row) = rows.next().transpose()?
        {
            empty.retain(|column| row.cell(*column).is_empty());
        }
        self.hidden = empty.into_iter().collect();
        Ok(())
    }

    /// The warning about the titles, one of which may be a row with a mistake.
    pub(crate) fn title_warning(&self) -> Option<String> {
        let (line, text) = self.titles.first()?;
        let text = shown(text.trim_end_matches([',', ';', '\t']));
        Some(match self.titles.len() - 1 {
            0 => format!("line {line} is skipped as a title: {text}"),
            more => format!("line {line} and {more} more are skipped as a title: {text}"),
        })
    }

    /// The number of rows above the table, and whether a known header follows them. Without one,
    /// only a single text is a title.
    fn count_titles(&self, format: &Format) -> Result<(usize, bool), TableError> {
        let mut titles = None;
        for (index, row) in self.top.clone().take(TOP_ROWS).enumerate() {
            let row = row?;
            let is_data = (format.is_data)(&row.cells);
            if !is_data && (format.is_header)(&row.cells) {
                return Ok((index, true));
            }
            if titles.is_none() && (is_data || !is_single_text(&row)) {
                titles = Some(if row.filled().len() >= format.columns_min { index } else { 0 });
            }
            if is_data {
                break;
            }
        }
        Ok((titles.unwrap_or(0), false))
    }

    fn header_in_comment(&self, format: &Format) -> Option<Header<'a>> {
        let mut rows = self.body.clone();
        let first = rows.next()?.ok()?;
        let comment = rows.last_comment()?;
        let fits = (format.is_data)(&first.cells) && comment.cells.len() == first.cells.len();
        // `#` is also the name of a column of ranks. Before a tab, it may just begin a comment.
        let has_ranks = comment.cell(0).is_empty()
            && comment.filled().len() > format.columns_min
            && is_number(first.cell(0))
            && match format.columns_min {
                1 => true,
                2 => self.separator() != Separator::Tab,
                _ => false,
            };
        let is_header =
            !(format.is_data)(&comment.cells) && (has_ranks || (format.is_header)(&comment.cells));
        (fits && is_header).then(|| Header::new(comment))
    }

    fn without_hidden(&self, mut row: Row<'a>) -> Row<'a> {
        if !self.hidden.is_empty() {
            let mut columns = 0..;
            let is_shown = |column: usize| self.hidden.binary_search(&column).is_err();
            row.cells.retain(|_| columns.next().is_some_and(is_shown));
        }
        row
    }
}

/// The first separator with which the top rows make sense, or at least half as many as with the
/// best. If none do, it is one that gives columns, so that the error names the wrong cell.
fn separator(text: &str, format: &'static Format) -> Separator {
    let count = |fits: &dyn Fn(&[Cow<'_, str>]) -> bool| {
        Separator::ALL.map(|separator| {
            let rows = Rows::new(text, separator, format).take(TOP_ROWS).flatten();
            rows.filter(|row| fits(&row.cells)).count()
        })
    };
    let mut counts = count(&|cells| (format.is_data)(cells) || (format.is_header)(cells));
    if counts == [0; 4] {
        counts = count(&|cells| cells.len() > 1);
    }
    let best = counts.into_iter().max().unwrap_or_default();
    let index = counts.iter().position(|count| *count > 0 && 2 * count >= best);
    index.map_or(Separator::Blanks, |index| Separator::ALL[index])
}

fn is_single_text(row: &Row<'_>) -> bool {
    let mut cells = row.cells.iter().filter(|cell| !cell.is_empty());
    let is_text = |cell: &Cow<'_, str>| {
        cell.contains(char::is_alphabetic) && !cell.starts_with(|it: char| it.is_ascii_digit())
    };
    cells.next().is_some_and(is_text) && cells.next().is_none()
}

/// Whether a single text is more likely the name of a column than a title, such as `Block 512`.
fn may_be_name(text: &str) -> bool {
    let words = words(text);
    let has_unit = words.last().is_some_and(|word| Unit::named(word).is_some());
    let is_short = words.len() <= 2 && !words.iter().any(|word| is_number(word));
    is_short || has_unit || text.contains(',')
}
