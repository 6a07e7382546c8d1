//! The column that says how a call ended, with the three outcomes of Jepsen's histories.

use crate::columns::Columns;
use crate::names::{Role, is_among, is_in, words};
use crate::number::is_gap;
use crate::rows::Row;
use crate::table::Table;
use crate::{TableError, shown};

pub(super) const ROLE: &str = "status";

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
    /// Takes the column of statuses, if there is one. Without a header, it is the seventh, unless
    /// that has something else.
    pub(super) fn take(
        table: &Table<'_>,
        taken: &mut Columns<'_>,
    ) -> Result<Option<Self>, TableError> {
        let is_status = |cell: &str| known(cell).is_some() || is_in(cell, "error|invoke|:invoke");
        let has_seventh = table.header.is_none()
            && table.choices.get(ROLE).is_none()
            && table.rows().flatten().any(|row| is_status(row.cell(6)));
        let column =
            if has_seventh { Some(taken.at(&STATUS, 6)?) } else { taken.optional(&STATUS)? };
        Ok(column.map(|column| {
            let name = words(table.name(column)).pop().unwrap_or_default();
            let if_true = is_in(&name, SUCCESSES).then_some(Status::Ok);
            Self { column, if_true: if_true.or(is_in(&name, FAILURES).then_some(Status::Fail)) }
        }))
    }

    /// The status of a row's call. An empty cell marks nothing, so the call is `ok`.
    pub(super) fn read(self, row: &Row<'_>) -> Result<Status, String> {
        let cell = row.cell(self.column);
        let status = match self.if_true {
            Some(status) if is_in(cell, "1|true|yes") => Some(status),
            Some(Status::Ok) if is_in(cell, "0|false|no") => Some(Status::Fail),
            Some(Status::Fail) if is_in(cell, "0|false|no") => Some(Status::Ok),
            Some(_) | None => known(cell).or(is_gap(cell).then_some(Status::Ok)),
        };
        status.ok_or_else(|| {
            format!(
                "the status is {}; write `ok`, `fail` if the call has not taken effect, or `info` \
                 if it may have; `#status=none` behind the path ignores the column",
                shown(cell)
            )
        })
    }
}

const SUCCESSES: &str = "committed|ok|succeeded|success|successful";
const FAILURES: &str = "aborted|fail|failed|failure";

const STATUS: Role = Role {
    name: ROLE,
    is_name: |name| {
        let statuses = ["|call|op|operation", "outcome|result|state|status"];
        let names: [&[&str]; 4] = [&statuses, &["type"], &["|is", SUCCESSES], &["|is", FAILURES]];
        is_among(&words(name), &names)
    },
};

fn known(cell: &str) -> Option<Status> {
    match cell.trim_start_matches(':') {
        word if is_in(word, SUCCESSES) => Some(Status::Ok),
        word if is_in(word, FAILURES) => Some(Status::Fail),
        word if is_in(word, "indeterminate|info|timeout|unknown") => Some(Status::Info),
        _ => None,
    }
}
