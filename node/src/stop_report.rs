//! The file in which a node says why it has stopped by itself.
//!
//! The log cannot say so if the disk is full. This file gets its space when the node starts, and is
//! then only overwritten in place. It is blank while there is nothing to report.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

/// The name of the report in a node's data folder.
pub const FILE: &str = "stopped.txt";

/// The report of a running node.
#[derive(Debug)]
pub struct StopReport(File);

impl StopReport {
    /// Reserves the report's space, and blanks the report of an earlier start.
    pub fn reserve(data: &Path) -> io::Result<Self> {
        let file =
            File::options().create(true).truncate(false).write(true).open(data.join(FILE))?;
        let report = Self(file);
        report.write("").map(|()| report)
    }

    /// Replaces the reason. One that exceeds the reserved space is cut.
    pub fn write(&self, reason: &str) -> io::Result<()> {
        let mut bytes = reason.as_bytes().to_vec();
        bytes.resize(BYTES, b' ');
        self.0.write_all_at(&bytes, 0)
    }
}

/// Why the node with this data folder has stopped, if its last start has ended in an error.
pub fn read(data: &Path) -> Option<String> {
    let bytes = fs::read(data.join(FILE)).ok()?;
    let reason = String::from_utf8_lossy(&bytes).trim_end().to_owned();
    (!reason.is_empty()).then_some(reason)
}

/// The size of the file: enough for an error with a long path, and its hint.
const BYTES: usize = 2_048;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_never_grows_and_the_next_start_blanks_it() -> io::Result<()> {
        let data = tempfile::tempdir()?;
        let report = StopReport::reserve(data.path())?;
        assert_eq!(read(data.path()), None);
        report.write(&"x".repeat(BYTES + 1))?;
        assert_eq!(fs::metadata(data.path().join(FILE))?.len(), BYTES as u64);
        report.write("no space")?;
        assert_eq!(read(data.path()).as_deref(), Some("no space"));
        StopReport::reserve(data.path())?;
        assert_eq!(read(data.path()), None);
        Ok(())
    }
}
