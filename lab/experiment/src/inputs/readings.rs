//! Keeps the tables of an experiment as the release that stored them read them.

use std::io;
use std::path::Path;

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
    synod_files::write_if_permitted(&path, readings.to_json().as_bytes())?;
    Ok(readings)
}
