//! The file in which a node says that its store is damaged.
//!
//! It tells the program that started the node why the node has ended. It also makes the next start
//! check every page of the store, because a large store is otherwise checked only as it is read.

use std::path::Path;
use std::{fs, io};

/// The name of the report in a node's data folder.
pub const FILE: &str = "damage.txt";

/// Why the last start of the node with this data folder has ended, if the reason was damage.
pub fn read(data: &Path) -> Option<String> {
    let text = fs::read_to_string(data.join(FILE)).ok()?;
    (!text.is_empty()).then(|| text.trim_end().to_owned())
}

/// Whether a store has been reported as damaged, and has not been found whole since.
pub fn exists(data: &Path) -> bool {
    data.join(FILE).exists()
}

/// Reports the damage.
pub fn write(data: &Path, message: &str) -> io::Result<()> {
    fs::write(data.join(FILE), format!("{message}\n"))
}

/// Empties the report of an earlier start, so that it does not pass for the reason of this one's
/// end.
pub fn empty(data: &Path) -> io::Result<()> {
    if exists(data) { fs::write(data.join(FILE), "") } else { Ok(()) }
}

/// Removes the report, if there is one.
pub fn remove(data: &Path) -> io::Result<()> {
    synod_files::remove_file(&data.join(FILE))
}
