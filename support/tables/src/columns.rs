//! [`Columns`]: the rule by which every reader takes a column.
//!
//! A column is taken if the user has chosen it, if it alone has a name for its role, or, without a
//! header, by its place. Anything else is refused.

use synod_text::{counted, list};

use crate::choices::TOTAL;
use crate::names::{Role, folded, is_in};
use crate::number::{begins_like_value, is_gap, is_number};
use crate::rows::{Row, Separator};
use crate::table::Table;
use crate::{TableError, shown};

/// The number of columns that a message names.
const NAMED_MAX: usize = 20;

/// The columns of a table that have a role.
pub(crate) struct Columns<'a> {
    table: &'a Table<'a>,
    taken: Vec<(&'static str, usize)>,
}

impl<'a> Columns<'a> {
    /// Takes the columns that the user has chosen. `optional` are the roles that a table need not
    /// have, which the choice `none` leaves without a column.
    pub(crate) fn new(table: &'a Table<'a>, optional: &[&'static str]) -> Result<Self, TableError> {
        let mut columns = Self { table, taken: Vec::new() };
        for role in table.format.roles.iter().map(|it| it.name).chain(optional.iter().copied()) {
            match table.choices.get(role) {
                Some("none") if optional.contains(&role) => {}
                Some(choice) => _ = columns.take(role, columns.chosen(role, choice)?)?,
                None => {}
            }
        }
        Ok(columns)
    }

    /// The column of a role, if it has one.
    pub(crate) fn get(&self, role: &str) -> Option<usize> {
        self.taken.iter().find(|(other, _)| *other == role).map(|(_, column)| *column)
    }

    /// Takes the column of a role, if it is chosen or named.
    pub(crate) fn optional(&mut self, role: &Role) -> Result<Option<usize>, TableError> {
        if self.table.choices.get(role.name).is_some() {
            return Ok(self.get(role.name));
        }
        let named = self.free().filter(|column| (role.is_name)(self.table.name(*column)));
        match named.collect::<Vec<_>>()[..] {
            [] => Ok(None),
            [column] => self.take(role.name, column).map(Some),
            ref several => Err(self.undecided(role.name, several)),
        }
    }

    /// Takes the column of a role. Without a header, it is the one at `position`.
    pub(crate) fn at(&mut self, role: &Role, position: usize) -> Result<usize, TableError> {
        self.required(role, &[position])
    }

    /// Takes the column of a role. Without a header, it is the only one with numbers.
    pub(crate) fn of_numbers(&mut self, role: &Role) -> Result<usize, TableError> {
        let sample = self.table.sample();
        let has_numbers = |column: &usize| {
            let numbers = sample.iter().filter(|row| begins_like_value(row.cell(*column)));
            2 * numbers.count() >= sample.len()
        };
        let free: Vec<usize> = self.free().collect();
        if free.len() == 1 {
            return self.required(role, &free);
        }
        if let Some(title) = self.table.titles().first()
            && self.table.header.is_none()
            && self.get(role.name).is_none()
        {
            let text = shown(title.text);
            return Err(title.error(format!(
                "{text} can be a title, or a row without its {}; complete or remove it",
                role.name
            )));
        }
        self.required(role, &Vec::from_iter(free.into_iter().filter(has_numbers)))
    }

    /// Takes the column of a role. Without a header, it is the only one that is left.
    pub(crate) fn last(&mut self, role: &Role) -> Result<usize, TableError> {
        self.required(role, &self.free().collect::<Vec<_>>())
    }

    /// The columns that have a name or content, but no role.
    pub(crate) fn free(&self) -> impl Iterator<Item = usize> {
        let table = self.table;
        let exists = move |column: &usize| {
            !table.name(*column).is_empty()
                || table.sample().iter().any(|row| !is_gap(row.cell(*column)))
        };
        let is_free = move |column: &usize| self.taken.iter().all(|(_, taken)| taken != column);
        // Data frames number their rows in a first column without a name.
        let first = usize::from(table.header.is_some() && table.name(0).is_empty());
        (first..self.width()).filter(is_free).filter(exists)
    }

    /// The rows of the table. One is an error if its cells may have slipped, or if it is a total.
    pub(crate) fn rows(&self) -> impl Iterator<Item = Result<Row<'a>, TableError>> {
        let keeps_totals = self.table.choices.get(TOTAL).is_some();
        self.table.rows().map(move |row| {
            let row = row?;
            if !keeps_totals && self.is_total(&row) {
                let hint = self.table.choices.hint(TOTAL, "keep");
                let reason =
                    format!("this is the total of the other rows; remove it, or write {hint}");
                return Err(row.error(reason));
            }
            self.check_width(&row)?;
            Ok(row)
        })
    }

    /// Whether a row begins with the label of a total, in a column without a role.
    pub(crate) fn is_total(&self, row: &Row<'_>) -> bool {
        let Some(first) = row.cells.iter().position(|cell| !cell.is_empty()) else { return false };
        self.taken.iter().all(|(_, taken)| *taken != first) && is_in(row.cell(first), "sum|total")
    }

    /// Names the titles and the columns that are left out.
    pub(crate) fn warnings(&self) -> Vec<String> {
        warnings(self.table, &self.free().collect::<Vec<_>>())
    }

    /// An error about the header, or else about the first row.
    pub(crate) fn error(&self, reason: String) -> TableError {
        let top = self.table.header.as_ref().or(self.table.sample().first());
        TableError::new(top.map_or(1, |row| row.line), reason)
    }

    /// `unnamed` are the columns that the role can have in a table without a header.
    fn required(&mut self, role: &Role, unnamed: &[usize]) -> Result<usize, TableError> {
        if let Some(column) = self.optional(role)? {
            return Ok(column);
        }
        match (&self.table.header, unnamed) {
            (None, [column]) => self.take(role.name, *column),
            (None, [_, _, ..]) => Err(self.undecided(role.name, unnamed)),
            (None, []) | (Some(_), _) => Err(self.error(format!(
                "expected a column called `{}`, got {}; {}",
                role.name,
                self.all_names(),
                self.remedy(role.name)
            ))),
        }
    }

    fn take(&mut self, role: &'static str, column: usize) -> Result<usize, TableError> {
        if let Some((other, _)) = self.taken.iter().find(|(_, taken)| *taken == column) {
            let name = names(self.table, &[column], "and");
            return Err(self.error(format!(
                "column {name} cannot be both the {other} and the {role}; choose one for each"
            )));
        }
        self.taken.push((role, column));
        Ok(column)
    }

    /// The column with this name, or else with this number, counted from 1.
    fn chosen(&self, role: &str, choice: &str) -> Result<usize, TableError> {
        let width = self.width();
        let named = (0..width).filter(|it| folded(self.table.name(*it)) == folded(choice));
        match (&named.collect::<Vec<_>>()[..], choice.parse::<usize>()) {
            ([column], _) => Ok(*column),
            ([], Ok(number)) if (1..=width).contains(&number) => Ok(number - 1),
            ([], _) => Err(self.error(format!(
                "the table has no column {}; choose among {}, by name or by number",
                shown(choice),
                self.all_names()
            ))),
            (several, _) => Err(self.undecided(role, several)),
        }
    }

    /// Refuses a row in which a separator may have split a number, as in `a,b,1,290`.
    fn check_width(&self, row: &Row<'_>) -> Result<(), TableError> {
        let table = self.table;
        let Some(&(role, last)) = self.taken.iter().max_by_key(|(_, column)| *column) else {
            return Ok(());
        };
        let is_chosen = table.choices.get(role).is_some();
        let width = match (&table.header, table.sample().first()) {
            (Some(header), _) => header.cells.len(),
            (None, Some(first)) if is_chosen => first.filled().len(),
            (None, _) => last + 1,
        };
        // In an edge list, several tabs may align a column.
        let is_aligned = role == "target" && table.separator == Separator::Tab;
        if row.filled().len() <= width || is_aligned && row.contents().count() <= width {
            return Ok(());
        }
        let is_split = |&(_, column): &(&str, usize)| {
            let mark = if table.separator == Separator::Blanks { " " } else { "," };
            let joined = [row.cell(column), row.cell(column + 1)].join(mark);
            is_number(&joined) && row.text.contains(&joined)
        };
        let has_slipped = match table.header {
            // The numbers of nodes have no marks, so a number behind them is a weight.
            None => role != "target" && is_split(&(role, last)),
            Some(_) if is_chosen => self.taken.iter().any(is_split),
            Some(_) => {
                width == 1
                    || row.cells[last + 1..].iter().any(|it| begins_like_value(it))
                    || is_split(&(role, last))
            }
        };
        if has_slipped {
            return Err(row.error(format!(
                "expected {}, got {}; put a number that has a separator in quotes, \
                 or name all columns in a header",
                counted(width as u64, "column"),
                shown(row.text)
            )));
        }
        Ok(())
    }

    fn undecided(&self, role: &str, columns: &[usize]) -> TableError {
        let names = names(self.table, columns, "or");
        self.error(format!("`{role}` can be column {names}; {}", self.remedy(role)))
    }

    fn remedy(&self, role: &str) -> String {
        format!("choose one with {}", self.table.choices.hint(role, "COLUMN"))
    }

    fn all_names(&self) -> String {
        names(self.table, &Vec::from_iter(0..self.width()), "and")
    }

    fn width(&self) -> usize {
        let rows = self.table.header.iter().chain(self.table.sample());
        rows.map(|row| row.filled().len()).max().unwrap_or_default()
    }
}

/// Names the titles of a table, and the columns that are not used.
pub(crate) fn warnings(table: &Table<'_>, unused: &[usize]) -> Vec<String> {
    let mut warnings = Vec::new();
    if let [first, others @ ..] = table.titles() {
        let line = first.line;
        let text = shown(first.text.trim_end_matches([',', ';', '\t']));
        warnings.push(match others.len() {
            0 => format!("line {line} is skipped as a title: {text}"),
            more => format!("line {line} and {more} more are skipped as a title: {text}"),
        });
    }
    match unused.len() {
        0 => {}
        1 => warnings.push(format!("column {} is not used", names(table, unused, "and"))),
        _ => warnings.push(format!("columns {} are not used", names(table, unused, "and"))),
    }
    warnings
}

/// Columns as messages list them: by their names, or else by their numbers.
fn names(table: &Table<'_>, columns: &[usize], conjunction: &str) -> String {
    let name = |column: &usize| match table.name(*column) {
        "" => (column + 1).to_string(),
        name => shown(name),
    };
    let mut names: Vec<String> = columns.iter().take(NAMED_MAX).map(name).collect();
    if columns.len() > NAMED_MAX {
        names.push(format!("{} more", columns.len() - NAMED_MAX));
    }
    list(&names, conjunction)
}
