//! The option `--timeline` of `synod sim run` and `synod load`.

use std::fs;
use std::path::{Path, PathBuf};

use synod_experiment::escape;
use synod_experiment::timeline::Timeline;

use super::view::check_writable;
use crate::error::CommandError;
use crate::shell::{Shell, write_remark};

/// The files of a timeline, whose names begin alike.
pub(super) struct TimelineFiles {
    stem: PathBuf,
}

impl TimelineFiles {
    /// Checks that the files can be written. An ending that names one of their formats is dropped.
    pub(super) fn new(name: &Path) -> Result<Self, CommandError> {
        let has_format =
            name.extension().is_some_and(|it| it == "csv" || it == "pdf" || it == "svg");
        let stem = if has_format { name.with_extension("") } else { name.to_path_buf() };
        let files = Self { stem };
        check_writable(&files.path(".csv"))?;
        Ok(files)
    }

    /// Writes the plots of throughput and latency as SVG and PDF, and their numbers as CSV.
    pub(super) fn write(&self, timeline: &Timeline) -> Result<(), CommandError> {
        if timeline.is_empty() {
            write_remark("warning", "`--timeline`: no transaction was sent in a whole second");
        }
        let write = |ending: &str, bytes: &[u8]| {
            let path = self.path(ending);
            fs::write(&path, bytes).map_err(|error| CommandError::io(&path, error))
        };
        write(".csv", timeline.csv().as_bytes())?;
        for (name, plot) in ["throughput", "latency"].into_iter().zip(timeline.plots()) {
            write(&format!("-{name}.svg"), plot.svg().as_bytes())?;
            write(&format!("-{name}.pdf"), &plot.pdf())?;
        }
        Ok(())
    }

    /// Says where the files are.
    pub(super) fn announce(&self, shell: Shell) {
        let stem = self.stem.display();
        let text = format!(
            "timeline: {stem}-throughput.svg, {stem}-latency.svg, both as PDF, and {stem}.csv"
        );
        shell.print_text(&escape::line(&text));
    }

    fn path(&self, ending: &str) -> PathBuf {
        let mut name = self.stem.clone().into_os_string();
        name.push(ending);
        name.into()
    }
}
