//! A table of a report, which the terminal, the page, Markdown and LaTeX all show.

use serde::{Deserialize, Serialize};

/// A table whose entries are already in words.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Table {
    /// The name of its file, without the extension.
    pub name: String,
    /// What it shows.
    pub caption: String,
    /// Its columns.
    pub columns: Vec<Column>,
    /// Its rows. Those of a family follow each other.
    pub rows: Vec<Row>,
    /// Sentences that say how to read it.
    pub notes: Vec<String>,
}

/// A column of a [`Table`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Its heading.
    pub title: String,
    /// What it holds.
    pub kind: ColumnKind,
    /// Whether a column of words stays in the short form of its table, as labels and figures do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_essential: bool,
}

/// What a [`Column`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ColumnKind {
    /// Numbers.
    Figure,
    /// Labels that name the rows. Such columns come first.
    Label,
    /// Other words.
    Text,
}

/// A row of a [`Table`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The family of its engine, if the table is grouped by these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<String>,
    /// An entry for each column.
    pub entries: Vec<Entry>,
}

/// An entry of a [`Row`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// Its words, or a mean with its interval.
    pub text: String,
    /// The mean, in the unit of its metric.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mean: Option<f64>,
    /// The mean without its interval, for narrow places.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short: Option<String>,
    /// The letters of its groups; see [`Answer::letters`](super::Answer::letters).
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub letters: String,
}

impl Table {
    /// What the letters of a table mean.
    pub const LETTERS: &str = "Values that share a letter do not differ significantly.";

    /// The table with only its labels, figures and essential words, and without notes.
    #[must_use]
    pub fn in_short(mut self) -> Self {
        let stays = |column: &Column| column.kind != ColumnKind::Text || column.is_essential;
        for row in &mut self.rows {
            let mut columns = self.columns.iter();
            row.entries.retain(|_| columns.next().is_some_and(stays));
            row.family = None;
        }
        self.columns.retain(stays);
        self.notes.clear();
        self
    }

    /// Whether its rows are grouped by family.
    pub fn has_families(&self) -> bool {
        self.rows.iter().any(|row| row.family.is_some())
    }

    /// The family that begins with this row.
    pub fn family_beginning_at(&self, row: usize) -> Option<&str> {
        let before = row.checked_sub(1).and_then(|before| self.rows[before].family.as_deref());
        self.rows[row].family.as_deref().filter(|family| Some(*family) != before)
    }

    /// Whether letters mark the significant differences.
    pub fn has_letters(&self) -> bool {
        self.rows.iter().flat_map(|row| &row.entries).any(|entry| !entry.letters.is_empty())
    }
}
