//! Reads a list of pairs: two places and their latency in each row.

use super::{LATENCY, Latencies, numbers, unit_or_default};
use crate::columns::Columns;
use crate::names::{SOURCE, TARGET};
use crate::table::Table;
use crate::{TableError, shown};

pub(super) fn read(table: &Table<'_>, all: &mut Latencies) -> Result<(), TableError> {
    let mut columns = Columns::new(table, &[])?;
    let from = columns.at(&SOURCE, 0)?;
    let to = columns.at(&TARGET, 1)?;
    let latency = columns.at(&LATENCY, 2)?;
    let unit = unit_or_default(table, table.unit(latency))?;
    all.note_direction(table.name(latency));
    let numbers = numbers(table, vec![latency], unit);
    for row in columns.rows() {
        let row = row?;
        let error = |reason| row.error(reason);
        if row.cell(from).is_empty() || row.cell(to).is_empty() {
            let got = shown(row.text);
            return Err(error(format!("expected two names and a latency, got {got}")));
        }
        let sender = all.place(row.cell(from)).map_err(error)?;
        let receiver = all.place(row.cell(to)).map_err(error)?;
        if let Some(pair) = sender.zip(receiver) {
            all.add(pair, row.cell(latency), &numbers, unit).map_err(error)?;
        }
    }
    all.warnings = columns.warnings();
    Ok(())
}
