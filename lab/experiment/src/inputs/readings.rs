//! Keeps the tables of an experiment as the release that stored them read them.

use std::io::{self, ErrorKind};
use std::path::Path;

use synod_files::{DEFAULT_MODE, Durability};
use synod_scenario::input;
use synod_scenario::readings::{FILE, Readings};

use super::{INPUTS, copy_name};
use crate::grid::GridCell;

/// The readings of the copies in `folder`, whose texts the cells have. If they are not recorded
/// yet, one atomic write does that.
pub(super) fn open(cells: &[GridCell], folder: &Path) -> io::Result<Readings> {
    let mut readings = Readings::default();
    let mut names = cells.iter().flat_map(|cell| cell.files.keys());
    if !names.any(|name| folder.join(copy_name(name)).exists()) {
        return Ok(readings);
    }
    let path = folder.join(INPUTS).join(FILE);
    if path.exists() {
        return Readings::parse(&input::read_data(&path)?);
    }
    for cell in cells {
        if let Some(scenario) = cell.scenario() {
            readings.add_former(scenario, &|name| cell.read(name))?;
        }
    }
    let json = readings.to_json();
    let written = synod_files::write(&path, json.as_bytes(), DEFAULT_MODE, Durability::File);
    // An archive may be read-only. Its readings are then found again each time.
    let read_only = [ErrorKind::PermissionDenied, ErrorKind::ReadOnlyFilesystem];
    match written {
        Err(error) if !read_only.contains(&error.kind()) => Err(error),
        Ok(()) | Err(_) => Ok(readings),
    }
}
