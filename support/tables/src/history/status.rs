//! The column that says how a call ended, with the three outcomes of Jepsen's histories.

use crate::columns::Columns;
use crate::header::{has_word_of, words};
use crate::number::is_gap;
use crate::rows::Row;
use crate::table::Table;
use crate::{TableError, shown};

pub(super) const ROLE: &str = "status";
/// Words in the statuses of calls that were carried out, such as `not_found`.
const ANSWER_WORDS: &str = "200 201 204 404 ack applied complete completed created done empty \
    found hit miss missing notfound stored updated";

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    /// It has not taken effect, and never will.
    Fail,
    /// It may take effect at any time after its beginning, or never.
    Info,
    /// It has taken effect.
    Ok,
}

/// A column of statuses.
#[derive(Clone, Copy, Debug)]
pub(super) struct StatusColumn {
    column: usize,
    /// What `true` means, if the name of the column is a question, such as `failed`.
    if_true: Option<Status>,
}

impl StatusColumn {
    /// Takes the column that the user has chosen, or else one that is found.
    pub(super) fn take(
        table: &Table<'_>,
        taken: &mut Columns<'_>,
    ) -> Result<Option<Self>, TableError> {
        if let Some(column) = taken.get(ROLE) {
            let named = taken.header.and_then(|it| Self::named(it.row.cell(column), column));
            return Ok(Some(named.unwrap_or(Self { column, if_true: None })));
        }
        let found = Self::find(table, &taken.used()).filter(|_| !taken.is_declined(ROLE));
        if let Some(found) = found {
            taken.take(ROLE, found.column)?;
        }
        Ok(found)
    }

    /// The warning about the first status that is not known and counts as `guess`.
    pub(super) fn warning(self, table: &Table<'_>, guess: Status) -> Option<String> {
        let is_unknown = |word: String| !is_gap(&word) && self.status(&word).is_none();
        let is_guessed = |row: &Row<'_>| is_unknown(self.word(row)) && self.read(row) == Ok(guess);
        let row = table.rows().flatten().find(is_guessed)?;
        let status = shown(row.cell(self.column));
        let reading = if guess == Status::Ok {
            "`ok`; if not, write `fail` or `info`"
        } else {
            "`info`, so the call may have taken effect; if you know, write `ok` or `fail`"
        };
        Some(format!("line {}: took the status {status} as {reading}", row.line))
    }

    /// Finds a column beside the `used` ones that has a fitting name, and some status. Without a
    /// header, it is the seventh.
    fn find(table: &Table<'_>, used: &[usize]) -> Option<Self> {
        let candidates: Vec<Self> = match &table.header {
            None => vec![Self { column: used.len(), if_true: None }],
            Some(header) => {
                let columns = (0..header.row.cells.len()).filter(|column| !used.contains(column));
                columns.filter_map(|column| Self::named(header.row.cell(column), column)).collect()
            }
        };
        if candidates.is_empty() {
            return None;
        }
        table.rows().flatten().find_map(|row| {
            let is_shown = |it: &&Self| {
                let word = it.word(&row);
                it.status(&word).is_some() || word == "error" || word == "invoke"
            };
            candidates.iter().find(is_shown).copied()
        })
    }

    /// The status of a row's call. An empty cell marks nothing, so the call is `ok`. With an
    /// unknown word it may have taken effect, unless the word tells of an answer. A mere invocation
    /// is only half of a call.
    pub(super) fn read(self, row: &Row<'_>) -> Result<Status, String> {
        let word = self.word(row);
        let is_answered = is_gap(&word) || has_word_of(&words(&word), ANSWER_WORDS);
        let guess = if is_answered { Status::Ok } else { Status::Info };
        self.status(&word).or((!word.contains("invoke")).then_some(guess)).ok_or_else(|| {
            format!(
                "the status is {}; write `ok`, `fail` if the call has not taken effect, or `info` \
                 if it may have",
                shown(row.cell(self.column))
            )
        })
    }

    fn named(name: &str, column: usize) -> Option<Self> {
        let if_true = match words(name).last()?.as_str() {
            "outcome" | "result" | "state" | "status" | "type" => None,
            "ok" | "succeeded" | "success" | "successful" => Some(Status::Ok),
            "fail" | "failed" | "failure" => Some(Status::Fail),
            _ => return None,
        };
        Some(Self { column, if_true })
    }

    fn word(self, row: &Row<'_>) -> String {
        row.cell(self.column).trim_start_matches(':').to_lowercase()
    }

    fn status(self, word: &str) -> Option<Status> {
        match word {
            "ok" | "success" | "succeeded" | "committed" => Some(Status::Ok),
            "fail" | "failed" | "failure" | "aborted" => Some(Status::Fail),
            "info" | "timeout" | "unknown" | "indeterminate" => Some(Status::Info),
            "true" | "yes" | "1" => self.if_true,
            "false" | "no" | "0" => {
                self.if_true.map(|it| if it == Status::Ok { Status::Fail } else { Status::Ok })
            }
            _ => None,
        }
    }
}
