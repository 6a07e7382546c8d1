//! The errors of experiments.

use std::fmt;
use std::path::PathBuf;

use synod_machine::text::TextError;
use synod_resources::slurm::SlurmError;
use synod_scenario::{ScenarioError, TextPosition};

/// Why an experiment cannot be run or read.
#[derive(Debug)]
pub enum ExperimentError {
    /// The workload of a cell is invalid.
    Cell {
        /// The name of the cell: its axes and values.
        cell: String,
        /// The error.
        error: Box<ScenarioError>,
        /// The position of the invalid field in the experiment's text, if it is there.
        place: Option<TextPosition>,
    },
    /// A saved run is not one of the experiment in its folder.
    Changed {
        /// The experiment's file.
        file: PathBuf,
        /// The run's file, relative to the folder.
        run: String,
        /// What differs, with the name of the field.
        change: String,
    },
    /// Nothing is left to run or to show.
    Empty(String),
    /// A field has an invalid value.
    Field {
        /// The field.
        field: String,
        /// What was expected.
        expected: String,
        /// The value.
        got: String,
        /// The position of the field in the text.
        place: Option<TextPosition>,
    },
    /// A file or directory could not be used.
    File {
        /// Its path.
        path: PathBuf,
        /// The operation that failed, such as "reading".
        doing: &'static str,
        /// The reason.
        reason: String,
    },
    /// Another build of the program began the experiment, so this one must not add to it.
    OtherBuild {
        /// The experiment's file.
        file: PathBuf,
        /// The version of that build.
        version: String,
        /// Its commit.
        commit: String,
        /// Whether the experiment runs real nodes.
        is_real: bool,
    },
    /// A Slurm command failed.
    Slurm(String),
    /// The text is not UTF-8 or not valid TOML, or has an unknown field.
    Syntax {
        /// The message of the parser.
        message: String,
        /// The position of the error.
        place: Option<TextPosition>,
    },
}

impl fmt::Display for ExperimentError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::Cell { place: Some(place), .. }
        | Self::Field { place: Some(place), .. }
        | Self::Syntax { place: Some(place), .. } = self
        {
            place.fmt(f)?;
        }
        match self {
            Self::Cell { cell, error, .. } => write!(f, "{cell}: {error}"),
            Self::Changed { run, change, .. } => {
                write!(f, "{run} is a run of another experiment: {change}")
            }
            Self::Field { field, expected, got, .. } => {
                write!(f, "{field}: expected {expected}, got {got}")
            }
            Self::File { path, doing, reason } => write!(f, "{doing} {}: {reason}", path.display()),
            Self::OtherBuild { version, commit, .. } => write!(
                f,
                "another build of synod began this experiment (version {version}, commit \
                 {commit}), and its runs may differ from this build's"
            ),
            Self::Empty(reason) | Self::Slurm(reason) => f.write_str(reason),
            Self::Syntax { message, .. } => f.write_str(message.trim_end()),
        }
    }
}

impl std::error::Error for ExperimentError {}

impl From<TextError> for ExperimentError {
    fn from(error: TextError) -> Self {
        Self::Syntax { message: error.reason.to_owned(), place: Some(error.into()) }
    }
}

impl ExperimentError {
    pub(crate) fn invalid_field(
        field: impl Into<String>,
        expected: impl Into<String>,
        got: impl ToString,
    ) -> Self {
        Self::Field {
            field: field.into(),
            expected: expected.into(),
            got: got.to_string(),
            place: None,
        }
    }

    /// An error in `doing` something with a file.
    pub fn file(path: impl Into<PathBuf>, doing: &'static str, reason: impl ToString) -> Self {
        Self::File { path: path.into(), doing, reason: reason.to_string() }
    }

    /// The same error without a position, for a text that is not in a file.
    pub fn unplaced(self) -> Self {
        match self {
            Self::Cell { cell, error, .. } => Self::Cell { cell, error, place: None },
            Self::Field { field, expected, got, .. } => {
                Self::Field { field, expected, got, place: None }
            }
            Self::Syntax { message, .. } => Self::Syntax { message, place: None },
            Self::Changed { .. }
            | Self::File { .. }
            | Self::Empty(_)
            | Self::OtherBuild { .. }
            | Self::Slurm(_) => self,
        }
    }

    /// The same error with the position of its field in the text.
    pub(crate) fn located(self, text: &str) -> Self {
        match self {
            Self::Field { field, expected, got, .. } => {
                let place = TextPosition::of_field(text, &field);
                Self::Field { field, expected, got, place }
            }
            Self::Cell { .. }
            | Self::Changed { .. }
            | Self::File { .. }
            | Self::Empty(_)
            | Self::OtherBuild { .. }
            | Self::Slurm(_)
            | Self::Syntax { .. } => self,
        }
    }
}

impl From<SlurmError> for ExperimentError {
    fn from(error: SlurmError) -> Self {
        Self::Slurm(error.0)
    }
}

pub(crate) fn field_error(field: &str, expected: &str, got: impl ToString) -> ScenarioError {
    ScenarioError::Field {
        field: field.to_owned(),
        expected: expected.to_owned(),
        got: got.to_string(),
        place: None,
    }
}
