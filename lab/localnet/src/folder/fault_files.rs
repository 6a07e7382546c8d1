//! Reads and writes the file with a node's faults. The node reads it when it starts.

use std::fs;
use std::path::Path;

use synod_node::api::types::Faults;
use synod_node::fault_files::{self, FAULTS_FILE};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::Folder;

/// Clears the faults of a stopped network.
pub(crate) fn forget(folder: &Folder) {
    for index in folder.indices() {
        // Most nodes have no such file, and a damaged folder is reported when the node starts.
        let _ = fs::remove_file(folder.data_path(index).join(FAULTS_FILE));
    }
}

pub(crate) fn write(folder: &Folder, index: NodeId, faults: &Faults) -> Result<(), LocalnetError> {
    let path = folder.faults_path(index);
    fault_files::write(&path, faults).map_err(|error| LocalnetError::io(&path, error))
}

/// Reads a faults file in a node's data folder. A missing file means no faults.
pub(crate) fn read(path: &Path) -> Result<Faults, LocalnetError> {
    fault_files::read(path).map_err(|error| LocalnetError::io(path, error))
}

/// Whether a node has faults other than cut links and suspended block production. Such faults may
/// keep the node from connecting indefinitely.
pub(crate) fn are_more_than_cuts(faults: &Faults) -> bool {
    let Faults { cut, cut_external, notice_ms, resting, .. } = faults.clone();
    *faults != Faults { cut, cut_external, notice_ms, resting, ..Faults::default() }
}
