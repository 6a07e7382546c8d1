//! [`Table`]: finds the separator, the titles and the header of a text. The module `columns` has
//! the methods that give its columns their roles.

use std::collections::BTreeMap;

use crate::names::{Role, folded, unit_in, words};
use crate::number::{Unit, begins_like_value, is_gap, is_number, nanos_per};
use crate::rows::{Comments, Row, Rows, Separator};
use crate::{Choices, TableError, shown};

/// The number of rows that decide the separator.
const SEPARATOR_ROWS: usize = 100;
/// The number of rows among which the header must be, and which show what the columns have.
const TOP_ROWS: usize = 40;

/// What the reader must know about a kind of table.
pub(crate) struct Format {
    /// The columns that it must have.
    pub(crate) roles: &'static [Role],
    /// What a user may choose besides these and the decimal mark.
    pub(crate) options: &'static [&'static str],
    pub(crate) comments: Comments,
    /// Whether a row has values of this kind, which shows that it is split rightly.
    pub(crate) is_data: fn(&Row<'_>) -> bool,
}

/// A text whose top has been read.
pub(crate) struct Table<'a> {
    text: &'a str,
    pub(crate) format: &'static Format,
    pub(crate) choices: Choices<'a>,
    pub(crate) separator: Separator,
    pub(crate) header: Option<Row<'a>>,
    /// The roles of the columns that are taken.
    pub(crate) roles: BTreeMap<usize, &'static str>,
    /// The units in the row below the header, if that has nothing else.
    units: Vec<Option<Unit>>,
    /// The first rows of the text.
    top: Vec<Row<'a>>,
    title_count: usize,
    /// The number of rows above the data.
    head_count: usize,
    /// The empty columns that are left out, in ascending order.
    pub(crate) hidden: Vec<usize>,
}

impl<'a> Table<'a> {
    /// Checks the choices, and reads the top of a text.
    pub(crate) fn open(
        text: &'a str,
        format: &'static Format,
        choices: Choices<'a>,
    ) -> Result<Self, TableError> {
        let roles = format.roles.iter().map(|role| role.name);
        choices.check(&Vec::from_iter(roles.chain(format.options.iter().copied())))?;
        let open = |separator| Self::with_separator(text, format, choices, separator);
        let separator = separator(text, format);
        if separator != Separator::Tab || text.contains('\t') {
            return open(separator);
        }
        // `1 500` is one number or two, and only a header or a choice can tell.
        let role = &format.roles[0];
        if let Ok(by_blanks) = open(Separator::Blanks)
            && by_blanks.names_one_of_two_numbers()
            && let Some(header) = &by_blanks.header
        {
            if choices.has_second_column() || !(role.is_name)(header.text) {
                return Ok(by_blanks);
            }
            if choices.get(role.name).is_none() {
                let [one, two] = ["1", "2"].map(|column| choices.hint(role.name, column));
                let text = shown(header.text);
                let reason = format!("{text} can be one column or two; write {one}, or {two}");
                return Err(header.error(reason));
            }
        }
        // Whole lines are values. `1,5` is one number, unless the header or a choice has two
        // columns. `time, s` has one.
        let by_commas = open(Separator::Comma)?;
        let whole = open(Separator::Tab)?;
        let is_one_column = match by_commas.header.as_ref().filter(|it| it.cells.len() > 1) {
            Some(row) => (format.roles[0].is_name)(row.cell(0)) && nanos_per(row.cell(1)).is_some(),
            None => whole.first_with_comma().is_some(),
        };
        Ok(if is_one_column && !choices.has_second_column() { whole } else { by_commas })
    }

    /// The rows below the header.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Result<Row<'a>, TableError>> {
        let rows = Rows::new(self.text, self.separator, self.format.comments);
        rows.skip(self.head_count).map(|row| row.map(|row| without(row, &self.hidden)))
    }

    /// The first rows below the header.
    pub(crate) fn sample(&self) -> &[Row<'a>] {
        &self.top[self.head_count..]
    }

    /// The cells of a column in these rows.
    pub(crate) fn cells(&self, column: usize) -> impl Iterator<Item = &str> {
        self.sample().iter().map(move |row| row.cell(column))
    }

    /// The rows above the header.
    pub(crate) fn titles(&self) -> &[Row<'a>] {
        &self.top[..self.title_count]
    }

    /// The name of a column. It is empty without a header.
    pub(crate) fn name(&self, column: usize) -> &str {
        self.header.as_ref().map_or("", |header| header.cell(column))
    }

    /// The unit in the row below a column's name.
    pub(crate) fn unit_below(&self, column: usize) -> Option<Unit> {
        self.units.get(column).copied().flatten()
    }

    /// The unit of a column: below its name, or in it.
    pub(crate) fn unit(&self, column: usize) -> Option<Unit> {
        self.unit_below(column).or_else(|| unit_in(self.name(column)))
    }

    /// In a table of one column, the first value with a comma that no quotes protect.
    pub(crate) fn first_with_comma(&self) -> Option<Row<'a>> {
        if self.separator != Separator::Tab || self.text.contains('\t') || !self.text.contains(',')
        {
            return None;
        }
        let has_comma = |row: &Row<'_>| row.text.contains(',') && !row.text.contains('"');
        self.rows().flatten().find(|row| has_comma(row) && (self.format.is_data)(row))
    }

    /// Makes the first row below the titles the header, with the row of units that may follow it.
    pub(crate) fn take_header(&mut self) {
        let Some(header) = self.top.get(self.title_count) else { return };
        self.header = Some(header.clone());
        self.head_count = self.title_count + 1;
        let Some(below) = self.top.get(self.head_count) else { return };
        // In a square table, a place may be called `s`.
        let is_place = !below.cell(0).is_empty()
            && header.cells.iter().skip(1).any(|name| name == below.cell(0));
        // R writes no name above the names of its rows.
        let lacks_corner = matches!(self.separator, Separator::Blanks | Separator::Tab)
            && below.text.starts_with('"')
            && below.cells.len() == header.cells.len() + 1;
        if has_only_units(below) && !is_place {
            self.units = below.cells.iter().map(|cell| bare_unit(cell)).collect();
            self.head_count += 1;
        } else if lacks_corner {
            self.add_corner();
        }
    }

    /// Adds the empty cell that the header lacks above the names of the rows.
    pub(crate) fn add_corner(&mut self) {
        if let Some(header) = &mut self.header {
            header.cells.insert(0, "".into());
            self.units.insert(0, None);
        }
    }

    /// Makes the header a row again.
    pub(crate) fn put_header_back(&mut self) {
        self.header = None;
        self.units.clear();
        self.head_count = self.title_count;
    }

    /// Leaves out the columns that are empty from top to bottom, in a table without a header.
    pub(crate) fn hide_empty_columns(&mut self) {
        let Some(first) = self.sample().first() else { return };
        let mut empty = Vec::from_iter(0..first.filled().len());
        for row in self.rows().flatten() {
            empty.retain(|column| row.cell(*column).is_empty());
            if empty.is_empty() {
                return;
            }
        }
        let below_titles = self.top.split_off(self.title_count);
        self.top.extend(below_titles.into_iter().map(|row| without(row, &empty)));
        self.hidden = empty;
    }

    /// Whether a header of two words has the first role's name, above rows of two numbers.
    fn names_one_of_two_numbers(&self) -> bool {
        let Some(header) = self.header.as_ref().filter(|it| it.cells.len() == 2) else {
            return false;
        };
        let has_two = |row: &Row<'_>| row.cells.len() == 2 && row.contents().all(is_number);
        let is_name = self.format.roles[0].is_name;
        let has_unit = is_name(header.cell(0)) && is_name(header.text);
        header.contents().any(is_name) && !has_unit && self.sample().iter().all(has_two)
    }

    fn with_separator(
        text: &'a str,
        format: &'static Format,
        choices: Choices<'a>,
        separator: Separator,
    ) -> Result<Self, TableError> {
        let top = Rows::new(text, separator, format.comments).take(TOP_ROWS);
        let mut table = Self {
            text,
            format,
            choices,
            separator,
            header: None,
            roles: BTreeMap::new(),
            units: Vec::new(),
            top: top.collect::<Result<_, _>>()?,
            title_count: 0,
            head_count: 0,
            hidden: Vec::new(),
        };
        let titles = table.top.iter().position(|row| !is_title(row)).unwrap_or_default();
        let header = table.named_header().or_else(|| table.other_header(titles));
        table.title_count = header.unwrap_or(titles);
        table.head_count = table.title_count;
        match header {
            Some(_) => table.take_header(),
            None => table.header = table.header_in_comment(),
        }
        Ok(table)
    }

    /// The index of the row above the data that names most of the roles.
    fn named_header(&self) -> Option<usize> {
        let above = self.top.iter().take_while(|row| !(self.format.is_data)(row)).zip(0..);
        let named = above.filter(|(row, _)| !has_only_units(row) && self.has_names(row));
        named.max_by_key(|(row, _)| self.count_names(row)).map(|(_, index)| index)
    }

    /// The index of a header that has other names, or some that look like values.
    fn other_header(&self, titles: usize) -> Option<usize> {
        let row = self.top.get(titles)?;
        let is_named = |role: &Role| match self.choices.get(role.name) {
            Some(choice) => has_name(row, choice),
            None => row.contents().any(role.is_name),
        };
        if !row.contents().any(begins_like_value) || self.format.roles.iter().all(is_named) {
            return Some(titles);
        }
        // Above a single column, a name differs from a title in being short and not set apart.
        let last = titles.checked_sub(1).filter(|_| self.format.roles.len() == 1)?;
        let words = words(self.top[last].text);
        let has_unit = words.last().is_some_and(|word| Unit::named(word).is_some());
        let is_set_apart = row.line > self.top[last].line + 1
            && self.top.get(titles + 1).is_some_and(|next| next.line == row.line + 1);
        ((words.len() <= 2 && !is_set_apart) || has_unit).then_some(last)
    }

    /// NumPy and SNAP write their headers as comments, and `#` is the name of a column of ranks.
    fn header_in_comment(&self) -> Option<Row<'a>> {
        let first = self.sample().first()?;
        let (line, text) = first.comment?;
        let names = text.strip_prefix("\"#\"").unwrap_or(text).trim_start_matches(['#', '%']);
        let (cells, _) = Rows::new(text, self.separator, self.format.comments).split(names).ok()?;
        let row = Row { line, text, cells, comment: None };
        // Before a tab, `#` may also just begin a comment.
        let has_ranks = row.cell(0).is_empty()
            && row.filled().len() > self.format.roles.len()
            && begins_like_value(first.cell(0))
            && (self.separator != Separator::Tab || self.format.roles.len() == 1);
        let fits = row.cells.len() == first.cells.len() && !(self.format.is_data)(&row);
        (fits && (has_ranks || self.has_names(&row))).then_some(row)
    }

    /// Whether a row names two roles, or the only one.
    fn has_names(&self, row: &Row<'_>) -> bool {
        self.count_names(row) >= self.format.roles.len().min(2)
    }

    fn count_names(&self, row: &Row<'_>) -> usize {
        let is_named = |role: &&Role| {
            let choice = self.choices.get(role.name);
            row.contents().any(role.is_name) || choice.is_some_and(|it| has_name(row, it))
        };
        self.format.roles.iter().filter(is_named).count()
    }
}

/// The first separator with which the top rows have data, or at least half as many as with the
/// best. If none do, it is one that gives columns, so that the error names the wrong cell.
fn separator(text: &str, format: &Format) -> Separator {
    // From the one that is least likely to be part of a cell.
    let all = [Separator::Tab, Separator::Semicolon, Separator::Comma, Separator::Blanks];
    let count = |fits: fn(&Row<'_>) -> bool| {
        let rows = |separator| Rows::new(text, separator, format.comments).take(SEPARATOR_ROWS);
        all.map(|separator| rows(separator).flatten().filter(fits).count())
    };
    let mut counts = count(format.is_data);
    if counts == [0; 4] {
        counts = count(|row| row.cells.len() > 1);
    }
    let best = counts.into_iter().max().unwrap_or_default();
    let index = counts.iter().position(|count| *count > 0 && 2 * count >= best);
    index.map_or(Separator::Comma, |index| all[index])
}

/// Whether a row has the name that a user has chosen. A choice such as `2` is no name.
fn has_name(row: &Row<'_>, choice: &str) -> bool {
    choice.parse::<usize>().is_err() && row.contents().any(|cell| folded(cell) == folded(choice))
}

fn is_title(row: &Row<'_>) -> bool {
    let is_text = |cell: &str| cell.contains(char::is_alphabetic) && !begins_like_value(cell);
    row.contents().count() == 1 && row.contents().all(is_text)
}

fn has_only_units(row: &Row<'_>) -> bool {
    let mut cells = row.contents().filter(|cell| !is_gap(cell)).peekable();
    cells.peek().is_some() && cells.all(|cell| bare_unit(cell).is_some())
}

fn bare_unit(cell: &str) -> Option<Unit> {
    Unit::named(&cell.trim_matches(['(', ')', '[', ']']).to_lowercase())
}

fn without<'a>(mut row: Row<'a>, columns: &[usize]) -> Row<'a> {
    if !columns.is_empty() {
        let cells = row.cells.into_iter().enumerate();
        let kept = cells.filter(|(column, _)| columns.binary_search(column).is_err());
        row.cells = kept.map(|(_, cell)| cell).collect();
    }
    row
}
