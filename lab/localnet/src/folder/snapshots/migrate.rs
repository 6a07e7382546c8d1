//! Takes over a revert that an earlier release has begun. That release named the snapshot in a
//! file, instead of copying it first.

use std::path::Path;

use super::{FOLDER, check};
use crate::error::LocalnetError;
use crate::folder::{Folder, files};

/// The file in the snapshots' folder that names the target of the revert.
const MARKER: &str = ".returning";

/// Copies the marked snapshot, if there is one, to the folder from which a revert is completed.
pub(super) fn begin_marked_revert(folder: &Folder, reverting: &Path) -> Result<(), LocalnetError> {
    let marker = folder.dir().join(FOLDER).join(MARKER);
    if !marker.exists() {
        return Ok(());
    }
    let draft = super::draft(folder)?;
    let snapshot = marker.with_file_name(files::read(&marker)?);
    // If the snapshot is not intact, the nodes keep their current stores.
    if check::copy_checked(folder, &snapshot, draft.path()).is_ok() {
        files::remove(reverting)?;
        draft.rename(reverting)?;
    }
    files::remove(&marker)
}
