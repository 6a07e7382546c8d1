//! The rule by which every reader takes the columns of a [`Table`].
//!
//! A column is taken if the user has chosen it, if it alone has a name for its role, or, without a
//! header, by its place. Anything else is refused.

use synod_text::{counted, list};

use crate::choices::TOTAL;
use crate::names::{Role, folded, is_in};
use crate::number::{begins_like_value, is_gap, is_number};
use crate::rows::{Row, Separator};
use crate::table::Table;
use crate::{TableError, expected, shown};

/// The number of columns that a message names.
const NAMED_MAX: usize = 20;

impl Table<'_> {
    /// Takes the columns that the user has chosen. `optional` are the roles that a table need not
    /// have, which the choice `none` leaves without a column.
    pub(crate) fn take_chosen(&mut self, optional: &[&'static str]) -> Result<(), TableError> {
        for role in self.format.roles.iter().map(|it| it.name).chain(optional.iter().copied()) {
            match self.choices.get(role) {
                Some("none") if optional.contains(&role) => {}
                Some(choice) => _ = self.take(role, &self.called(choice)?)?,
                None => {}
            }
        }
        Ok(())
    }

    /// Takes the column of a role, if it is chosen or named.
    pub(crate) fn optional(&mut self, role: &Role) -> Result<Option<usize>, TableError> {
        if self.choices.get(role.name).is_some() {
            return Ok(self.column(role.name));
        }
        let named = Vec::from_iter(self.free().filter(|column| (role.is_name)(self.name(*column))));
        (!named.is_empty()).then(|| self.take(role.name, &named)).transpose()
    }

    /// Takes the column of a role. Without a header, it must be the only one of `unnamed`.
    pub(crate) fn required(&mut self, role: &Role, unnamed: &[usize]) -> Result<usize, TableError> {
        match self.optional(role)? {
            Some(column) => Ok(column),
            None => self.take(role.name, if self.header.is_none() { unnamed } else { &[] }),
        }
    }

    /// Takes the column of a role. Without a header, it is the only one with numbers.
    pub(crate) fn required_numbers(&mut self, role: &Role) -> Result<usize, TableError> {
        let mut free = Vec::from_iter(self.free());
        if free.len() != 1 && self.header.is_none() && self.column(role.name).is_none() {
            if let Some(title) = self.titles().first() {
                let text = shown(title.text);
                return Err(title.error(format!(
                    "{text} can be a title, or a row without its {}; complete or remove it",
                    role.name
                )));
            }
            free.retain(|column| {
                let numbers = self.cells(*column).filter(|cell| begins_like_value(cell));
                2 * numbers.count() >= self.sample().len()
            });
        }
        self.required(role, &free)
    }

    /// The column of a role, if it has one.
    pub(crate) fn column(&self, role: &str) -> Option<usize> {
        self.roles.iter().find(|(_, other)| **other == role).map(|(column, _)| *column)
    }

    /// The columns that have a name or content, but no role.
    pub(crate) fn free(&self) -> impl Iterator<Item = usize> {
        let exists = |it: &usize| !self.name(*it).is_empty() || !self.cells(*it).all(is_gap);
        // Data frames number their rows in a first column without a name.
        let first = usize::from(self.header.is_some() && self.name(0).is_empty());
        (first..self.width()).filter(|column| !self.roles.contains_key(column)).filter(exists)
    }

    /// Passes each row to `read`, and adds its line to an error. A row is refused if its cells may
    /// have slipped, or if it is a total.
    pub(crate) fn read_rows(
        &self,
        mut read: impl FnMut(&Row<'_>) -> Result<(), String>,
    ) -> Result<(), TableError> {
        for row in self.rows() {
            let row = row?;
            if self.is_total(&row) && self.choices.get(TOTAL).is_none() {
                let hint = self.choices.hint(TOTAL, "keep");
                let reason =
                    format!("this is the total of the other rows; remove it, or write {hint}");
                return Err(row.error(reason));
            }
            self.check_width(&row).and_then(|()| read(&row)).map_err(|reason| row.error(reason))?;
        }
        Ok(())
    }

    /// Whether a row begins with the label of a total, in a column without a role.
    pub(crate) fn is_total(&self, row: &Row<'_>) -> bool {
        let Some(first) = row.cells.iter().position(|cell| !cell.is_empty()) else { return false };
        !self.roles.contains_key(&first) && is_in(row.cell(first), "sum|total")
    }

    /// Names the titles, and the columns that are not used.
    pub(crate) fn warnings(&self, unused: impl Iterator<Item = usize>) -> Vec<String> {
        let mut warnings = Vec::new();
        if let [first, others @ ..] = self.titles() {
            let line = first.line;
            let text = shown(first.text.trim_end_matches([',', ';', '\t']));
            warnings.push(match others.len() {
                0 => format!("line {line} is skipped as a title: {text}"),
                more => format!("line {line} and {more} more are skipped as a title: {text}"),
            });
        }
        let unused = Vec::from_iter(unused);
        match unused.len() {
            0 => {}
            1 => warnings.push(format!("column {} is not used", self.names(&unused, "and"))),
            _ => warnings.push(format!("columns {} are not used", self.names(&unused, "and"))),
        }
        warnings
    }

    /// An error about the header, or else about the first row.
    pub(crate) fn error(&self, reason: String) -> TableError {
        let top = self.header.as_ref().or(self.sample().first());
        TableError::new(top.map_or(1, |row| row.line), reason)
    }

    /// The number of columns, without the empty ones at the end.
    pub(crate) fn width(&self) -> usize {
        let rows = self.header.iter().chain(self.sample());
        rows.map(|row| row.filled().len()).max().unwrap_or_default()
    }

    /// Gives a role the only one of its candidates.
    fn take(&mut self, role: &'static str, candidates: &[usize]) -> Result<usize, TableError> {
        let &[column] = candidates else {
            let problem = match candidates {
                [] => format!("expected a column called `{role}`, got {}", self.all_names()),
                _ => format!("`{role}` can be column {}", self.names(candidates, "or")),
            };
            let hint = self.choices.hint(role, "COLUMN");
            return Err(self.error(format!("{problem}; choose one with {hint}")));
        };
        if let Some(other) = self.roles.insert(column, role) {
            let name = self.names(candidates, "and");
            return Err(self.error(format!(
                "column {name} cannot be both the {other} and the {role}; choose one for each"
            )));
        }
        Ok(column)
    }

    /// The columns with this name, or else the one with this number, counted from 1.
    fn called(&self, choice: &str) -> Result<Vec<usize>, TableError> {
        let width = self.width();
        let named =
            Vec::from_iter((0..width).filter(|it| folded(self.name(*it)) == folded(choice)));
        match choice.parse::<usize>() {
            _ if !named.is_empty() => Ok(named),
            Ok(number) if (1..=width).contains(&number) => Ok(vec![number - 1]),
            _ => Err(self.error(format!(
                "the table has no column {}; choose among {}, by name or by number",
                shown(choice),
                self.all_names()
            ))),
        }
    }

    /// Refuses a row in which a separator may have split a number, as in `a,b,1,290`.
    fn check_width(&self, row: &Row<'_>) -> Result<(), String> {
        let Some((&last, &role)) = self.roles.last_key_value() else { return Ok(()) };
        let is_chosen = self.choices.get(role).is_some();
        let width = match (&self.header, self.sample().first()) {
            (Some(header), _) => header.cells.len(),
            (None, Some(first)) if is_chosen => first.filled().len(),
            (None, _) => last + 1,
        };
        // In an edge list, several tabs may align a column.
        let is_aligned = role == "target" && self.separator == Separator::Tab;
        if row.filled().len() <= width || is_aligned && row.contents().count() <= width {
            return Ok(());
        }
        let is_split = |column: usize| {
            let mark = if self.separator == Separator::Blanks { " " } else { "," };
            let joined = [row.cell(column), row.cell(column + 1)].join(mark);
            is_number(&joined) && row.text.contains(&joined)
        };
        let has_more_values = row.cells.iter().skip(last + 1).any(|cell| begins_like_value(cell));
        let has_slipped = match self.header {
            // The numbers of nodes have no marks, so a number behind them is a weight.
            None => role != "target" && is_split(last),
            Some(_) if is_chosen => self.roles.keys().copied().any(is_split),
            Some(_) => width == 1 || has_more_values || is_split(last),
        };
        if has_slipped {
            return Err(format!(
                "{}; put a number that has a separator in quotes, or name all columns in a header",
                expected(&counted(width as u64, "column"), row.text)
            ));
        }
        Ok(())
    }

    fn all_names(&self) -> String {
        self.names(&Vec::from_iter(0..self.width()), "and")
    }

    /// Columns as messages list them: by their names, or else by their numbers.
    fn names(&self, columns: &[usize], conjunction: &str) -> String {
        let name = |column: &usize| match self.name(*column) {
            "" => (column + 1).to_string(),
            name => shown(name),
        };
        let mut names: Vec<String> = columns.iter().take(NAMED_MAX).map(name).collect();
        if columns.len() > NAMED_MAX {
            names.push(format!("{} more", columns.len() - NAMED_MAX));
        }
        list(&names, conjunction)
    }
}
