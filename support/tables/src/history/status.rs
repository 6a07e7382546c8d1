//! The column that says how a call ended, with the three outcomes of Jepsen's histories.

use crate::names::{Role, is_among, is_in, words};
use crate::number::is_gap;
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

/// Takes the column of statuses, if there is one. Without a header, it is the seventh, unless that
/// has something else.
pub(super) fn column(table: &mut Table<'_>) -> Result<Option<usize>, TableError> {
    let is_status = |cell: &str| known(cell).is_some() || is_in(cell, "error|invoke|:invoke");
    let has_seventh = table.header.is_none()
        && table.choices.get(ROLE).is_none()
        && table.rows().flatten().any(|row| is_status(row.cell(6)));
    if has_seventh { table.required(&STATUS, &[6]).map(Some) } else { table.optional(&STATUS) }
}

/// Reads a cell in the column with this name. An empty cell marks nothing, so the call is `ok`.
pub(super) fn read(name: &str, cell: &str) -> Result<Status, String> {
    let status = known(cell).or(is_gap(cell).then_some(Status::Ok)).or_else(|| answer(name, cell));
    status.ok_or_else(|| {
        format!(
            "the status is {}; write `ok`, `fail` if the call has not taken effect, or `info` if \
             it may have; `#status=none` behind the path ignores the column",
            shown(cell)
        )
    })
}

/// What true or false means under a name that is a question, such as `failed`.
fn answer(name: &str, cell: &str) -> Option<Status> {
    let (if_true, if_false) = match known(words(name).last()?)? {
        Status::Fail => (Status::Fail, Status::Ok),
        Status::Info => return None,
        Status::Ok => (Status::Ok, Status::Fail),
    };
    is_in(cell, "1|true|yes").then_some(if_true).or(is_in(cell, "0|false|no").then_some(if_false))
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
