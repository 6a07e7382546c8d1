//! Keeps the tables of a network as the release that stored them read them.

use std::path::Path;

use synod_scenario::readings::{FILE, Readings};
use synod_scenario::{Scenario, input};

use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::names::INPUTS;

/// Gives the stored scenario of the network in `dir` the choices of its tables. If they are not
/// recorded yet, one atomic write does that.
pub(super) fn apply(dir: &Path, scenario: &mut Scenario) -> Result<(), LocalnetError> {
    let inputs = dir.join(INPUTS);
    if !inputs.exists() {
        return Ok(());
    }
    let path = inputs.join(FILE);
    let mut readings = Readings::default();
    if path.exists() {
        readings =
            Readings::parse(&files::read(&path)?).map_err(|it| LocalnetError::io(&path, it))?;
    } else {
        let added = readings.add_former(scenario, &|name| input::read_data(&dir.join(name)));
        added.map_err(|error| LocalnetError::io(&inputs, error))?;
        synod_files::write_if_permitted(&path, readings.to_json().as_bytes())
            .map_err(|error| LocalnetError::io(&path, error))?;
    }
    readings.apply(scenario);
    Ok(())
}

/// Creates the folder for copies that this release has read, which need no further choices.
pub(super) fn create_inputs(dir: &Path) -> Result<(), LocalnetError> {
    let inputs = dir.join(INPUTS);
    files::create_dir(&inputs)?;
    files::write(&inputs.join(FILE), Readings::default().to_json().as_bytes())
}
