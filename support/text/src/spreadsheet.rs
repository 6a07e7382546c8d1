//! Tables as CSV.

use crate::escape;

/// A table as CSV, in which no spreadsheet takes a cell for a formula.
pub fn csv(header: Vec<String>, mut rows: impl Iterator<Item = Vec<String>>) -> String {
    write(header, &mut rows)
}

/// Like [`csv()`], but compiled once, in this crate.
fn write(header: Vec<String>, rows: &mut dyn Iterator<Item = Vec<String>>) -> String {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for line in std::iter::once(header).chain(rows) {
        let cells = line.iter().map(|cell| escape::csv(cell).into_owned());
        writer.write_record(cells).expect("writing to memory does not fail");
    }
    let bytes = writer.into_inner().expect("writing to memory does not fail");
    String::from_utf8(bytes).expect("all fields are UTF-8")
}
