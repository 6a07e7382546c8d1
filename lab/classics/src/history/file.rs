//! Reads a history from a table or a slide, and checks that the checkers can judge it.

use std::collections::{BTreeMap, BTreeSet};

use synod_tables::history::{self as table, COLUMNS, Call, Calls};
use synod_tables::{Choices, TableError};

use super::{History, Operation, slide};

/// The maximum number of operations in a file.
pub const OPERATIONS_MAX: usize = 100_000;
/// The maximum number of processes in a file.
pub const PROCESSES_MAX: usize = 256;

/// Why a text is no history.
pub type HistoryError = TableError;

impl History {
    /// Reads a table with the columns process, operation, key, value, begin and end. Also reads
    /// lines such as `P1: W(x)a R(x)b`, as slides have them.
    pub fn parse(text: &str) -> Result<Self, HistoryError> {
        Self::parse_with(text, Choices::NONE)
    }

    /// Like [`Self::parse`], with the columns that the user has chosen.
    pub fn parse_with(text: &str, choices: Choices<'_>) -> Result<Self, HistoryError> {
        // The title of a table may look like a line of a slide.
        let calls = match table::read(text, choices, OPERATIONS_MAX) {
            Ok(calls) if !calls.calls.is_empty() => calls,
            Ok(_) | Err(_) if slide::is_slide(text) => {
                let (operations, times) = slide::read(text)?;
                return Ok(Self { times, ..Self::checked(operations)? });
            }
            other => other?,
        };
        let Calls { calls, failed_writes, origin, warnings } = calls;
        let operation = |Call { line, process, is_write, key, value, begin, end }| {
            (line, Operation { process, is_write, key, value, begin, end })
        };
        let history = Self::checked(calls.into_iter().map(operation).collect())?;
        Ok(Self { failed_writes, origin, warnings, ..history })
    }

    /// The history of these operations, each with its line.
    fn checked(mut operations: Vec<(u64, Operation)>) -> Result<Self, HistoryError> {
        check_values_and_processes(&operations)?;
        check_overlaps(&mut operations)?;
        Ok(Self::new(operations.into_iter().map(|(_, operation)| operation).collect()))
    }
}

fn check_values_and_processes(operations: &[(u64, Operation)]) -> Result<(), HistoryError> {
    let reads = operations.iter().filter(|(_, it)| !it.is_write);
    let read: BTreeSet<_> = reads.map(|(_, it)| (&it.key, &it.value)).collect();
    let mut written = BTreeMap::new();
    let mut processes = BTreeSet::new();
    for (line, operation) in operations {
        let error = |reason| Err(HistoryError { line: *line, reason });
        let name = (&operation.key, &operation.value);
        if operation.is_write
            && let Some(first) = written.insert(name, line)
        {
            return error(format!(
                "line {first} writes this value, too; each value must be written once"
            ));
        }
        // A write without an end that nobody reads is dropped.
        if operation.end.is_finite() || read.contains(&name) {
            processes.insert((&operation.process, operation.end.is_infinite().then_some(line)));
        }
        if processes.len() > PROCESSES_MAX {
            return error(format!(
                "a history has at most {PROCESSES_MAX} processes and writes without an end that \
                 are read"
            ));
        }
    }
    Ok(())
}

fn check_overlaps(operations: &mut [(u64, Operation)]) -> Result<(), HistoryError> {
    if operations.is_empty() {
        return Err(HistoryError {
            line: 1,
            reason: format!(
                "no operations; expected lines such as `P1: W(x)a R(x)b`, or the columns {}",
                COLUMNS.join(", ")
            ),
        });
    }
    operations.sort_by(|(_, one), (_, other)| one.order(other));
    let mut last = BTreeMap::new();
    for (line, operation) in operations.iter().filter(|(_, it)| it.end.is_finite()) {
        if let Some((earlier, _)) = last
            .insert(&operation.process, (line, operation.end))
            .filter(|(_, end)| *end > operation.begin)
        {
            let reason = format!(
                "{} begins this before its operation of line {earlier} has ended; a process does \
                 one at a time",
                operation.process
            );
            return Err(HistoryError { line: *line, reason });
        }
    }
    Ok(())
}
