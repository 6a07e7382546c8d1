//! The option `--timeline` of `synod sim run` and `synod load`.

use std::fs;
use std::path::{Path, PathBuf};

use synod_experiment::timeline::Timeline;
use synod_text::escape;

use super::view::check_writable;
use crate::error::CommandError;
use crate::shell::{Shell, write_remark};

/// The files of a timeline, whose names begin alike.
pub(super) struct TimelineFiles {
    stem: PathBuf,
}

const ENDINGS: [&str; 5] =
    [".csv", "-throughput.svg", "-throughput.pdf", "-latency.svg", "-latency.pdf"];

impl TimelineFiles {
    /// Checks that the files can be written.
    pub(super) fn new(name: &Path) -> Result<Self, CommandError> {
        let files = Self::named(name);
        check_writable(&files.path(ENDINGS[0]))?;
        Ok(files)
    }

    /// All files of the timeline with this name.
    pub(super) fn paths(name: &Path) -> [PathBuf; 5] {
        ENDINGS.map(|ending| Self::named(name).path(ending))
    }

    /// An ending that names one of the formats is dropped.
    fn named(name: &Path) -> Self {
        let has_format =
            name.extension().is_some_and(|it| it == "csv" || it == "pdf" || it == "svg");
        Self { stem: if has_format { name.with_extension("") } else { name.to_path_buf() } }
    }

    /// Writes the plots of throughput and latency as SVG and PDF, and their numbers as CSV.
    pub(super) fn write(&self, timeline: &Timeline) -> Result<(), CommandError> {
        if timeline.is_empty() {
            write_remark("warning", "`--timeline`: no transaction was sent in a whole second");
        }
        let mut contents = vec![timeline.csv().into_bytes()];
        for plot in timeline.plots() {
            contents.extend([plot.svg().into_bytes(), plot.pdf()]);
        }
        for (ending, bytes) in ENDINGS.into_iter().zip(contents) {
            let path = self.path(ending);
            fs::write(&path, bytes).map_err(|error| CommandError::io(&path, error))?;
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
