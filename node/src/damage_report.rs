//! The file in which a node says that its store is damaged.
//!
//! It tells the program that started the node why the node has ended. It also makes the next start
//! check every page of the store, because a large store is otherwise checked only as it is read.

use std::path::Path;
use std::{fs, io};

/// The name of the report in a node's data folder.
pub const FILE: &str = "damage.txt";

/// What the node with this data folder has reported, unless it has found its store whole since.
pub fn read(data: &Path) -> Option<String> {
    fs::read_to_string(data.join(FILE)).ok().map(|text| text.trim_end().to_owned())
}

pub(crate) fn write(data: &Path, message: &str) -> io::Result<()> {
    fs::write(data.join(FILE), format!("{message}\n"))
}

pub(crate) fn remove(data: &Path) -> io::Result<()> {
    match fs::remove_file(data.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
