//! Saves what a search has found as scenario files. It never replaces a file.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use synod_scenario::Scenario;
use synod_text::escape;

use super::SearchReport;
use super::text::story;
use crate::cli::sim::name_files_from_anywhere;
use crate::error::CommandError;
use crate::numbered_file::{create, with_suffix};
use crate::quote::quote_path;
use crate::shell::write_remark;

/// Where the scenarios go.
pub(super) struct Destination {
    path: PathBuf,
    /// The folder of the data files that the attacked network names.
    inputs: PathBuf,
}

impl Destination {
    /// Checks `--out` before the search, whose result would otherwise have no place.
    pub(super) fn new(out: Option<&Path>, inputs: &Path) -> Result<Self, CommandError> {
        let path = out.unwrap_or(Path::new(DEFAULT_FILE));
        if out.is_some() && (path.symlink_metadata().is_ok() || path.file_name().is_none()) {
            return Err(CommandError::usage(format!(
                "`--out {}`: it exists; remove it, or name another file",
                quote_path(path)
            )));
        }
        let probe = create(path, "").and_then(fs::remove_file);
        probe.map_err(|error| CommandError::io(path, error))?;
        Ok(Self { path: path.to_owned(), inputs: inputs.to_owned() })
    }

    /// Writes the scenarios, and notes their files in the report. Returns whether all are written.
    pub(super) fn save(&self, report: &mut SearchReport) -> bool {
        let SearchReport { command, findings, .. } = &*report;
        let cut_short = if findings.is_interrupted { " (interrupted)" } else { "" };
        let origin = format!("Found by{cut_short}: {command}");
        let file = findings.attack.as_ref().map(|attack| {
            let story = story(&attack.cast, &attack.moves, &attack.scenario);
            // The page shows this text, and would not otherwise say who is faulty.
            let mut scenario = attack.scenario.clone();
            scenario.about.extend(attack.cast.iter().map(|sentence| format!(" {sentence}")));
            self.write(&self.path, scenario, &origin, &story)
        });
        let violation_file = findings.violation.as_ref().map(|violation| {
            let story = story(&violation.cast, &violation.moves, &violation.scenario);
            let path = with_suffix(&self.path, "violation");
            self.write(&path, violation.scenario.clone(), &origin, &story)
        });
        let is_saved = file.iter().chain(&violation_file).all(Option::is_some);
        report.file = file.flatten();
        report.violation_file = violation_file.flatten();
        is_saved
    }

    /// Returns the file's name. If it cannot be written, the error has the scenario, which may have
    /// taken hours to find.
    fn write(
        &self,
        path: &Path,
        mut scenario: Scenario,
        origin: &str,
        story: &[String],
    ) -> Option<String> {
        if path.parent() != Some(self.inputs.as_path()) {
            name_files_from_anywhere(&mut scenario, &self.inputs);
        }
        let remarks = [origin].into_iter().chain(story.iter().map(String::as_str));
        let comment: String = remarks.map(|line| format!("# {}\n", escape::line(line))).collect();
        let text = format!("{comment}\n{}", scenario.to_toml());
        let tell = |error: &io::Error| {
            write_remark("error", &format!("{}: {error}; its text is:\n{text}", path.display()));
        };
        Some(create(path, &text).inspect_err(tell).ok()?.display().to_string())
    }
}

const DEFAULT_FILE: &str = "attack.toml";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_of_a_destination_leaves_no_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let is_accepted =
            |name| Destination::new(Some(&folder.path().join(name)), folder.path()).is_ok();
        assert!(is_accepted("new.toml"));
        assert!(!is_accepted("missing/new.toml"));
        assert!(!is_accepted("."));
        assert_eq!(fs::read_dir(&folder).expect("it exists").count(), 0);
    }
}
