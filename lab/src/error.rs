//! The errors of commands, each with a stable code for JSON, an exit code and often a hint.

use std::io;
use std::path::{Path, PathBuf};

use synod_experiment::{ExperimentError, presets};
use synod_localnet::LocalnetError;
use synod_node_startup::StartError;
use synod_scenario::ScenarioError;
use synod_view::ViewError;

use crate::exit::Exit;
use crate::hints;

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    /// An experiment cannot be run or read.
    #[error("{}: {source}", file.display())]
    Experiment {
        /// The experiment's file or folder.
        file: PathBuf,
        /// The cause.
        source: ExperimentError,
    },
    /// An operation on a local network failed.
    #[error(transparent)]
    Localnet(#[from] LocalnetError),
    /// A wallet needs a passphrase, but none was given and standard input is not a terminal.
    #[error("wallet {wallet} needs a passphrase, and standard input is not a terminal")]
    NoPassphrase {
        /// The wallet's name.
        wallet: String,
        /// Whether the wallet is new, and could be a test wallet instead.
        may_be_test: bool,
    },
    /// A passphrase cannot be read, or cannot protect a wallet.
    #[error("{message}")]
    Passphrase {
        /// The message for the user.
        message: String,
    },
    /// A scenario file is invalid.
    #[error("{}: {source}", path.display())]
    Scenario {
        /// The scenario's file.
        path: PathBuf,
        /// The cause.
        source: ScenarioError,
    },
    /// There is neither a scenario file with this path nor a built-in scenario with this name.
    #[error("there is no scenario {}", path.display())]
    ScenarioNotFound {
        /// The path or name.
        path: PathBuf,
    },
    /// A node did not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The options are invalid or cannot be combined.
    #[error("{message}")]
    Usage {
        /// The message for the user.
        message: String,
    },
    /// The live page cannot be shown.
    #[error(
        "{}{source}",
        path.as_ref().map(|path| format!("{}: ", path.display())).unwrap_or_default()
    )]
    View {
        /// The recording, if the error is in one.
        path: Option<PathBuf>,
        /// The cause.
        source: ViewError,
    },
}

impl From<ViewError> for CommandError {
    fn from(source: ViewError) -> Self {
        Self::View { path: None, source }
    }
}

impl CommandError {
    /// An I/O error for `path`.
    pub(crate) fn io(path: &Path, source: io::Error) -> Self {
        LocalnetError::io(path, source).into()
    }

    /// An error for invalid options or a combination of options that is not allowed.
    pub(crate) fn usage(message: impl ToString) -> Self {
        Self::Usage { message: message.to_string() }
    }

    /// The error's stable `code` in JSON.
    pub(crate) fn code(&self) -> &str {
        match self {
            Self::Experiment { source: ExperimentError::Slurm(_), .. } => "cluster_failed",
            Self::Experiment { .. } => "experiment_invalid",
            Self::Localnet(error) => error.code(),
            Self::NoPassphrase { .. } | Self::Passphrase { .. } => "no_passphrase",
            Self::Scenario { .. } => "scenario_invalid",
            Self::ScenarioNotFound { .. } => "io",
            Self::Start(_) => "start",
            Self::Usage { .. } => "usage",
            Self::View { .. } => "view",
        }
    }

    /// The exit code.
    pub(crate) fn exit(&self) -> Exit {
        match self {
            Self::Experiment { source: ExperimentError::Slurm(_), .. } => Exit::Setup,
            Self::Experiment { .. } | Self::Scenario { .. } => Exit::Config,
            Self::Localnet(error) => error.into(),
            Self::NoPassphrase { .. } | Self::Passphrase { .. } => Exit::User,
            Self::ScenarioNotFound { .. } => Exit::Generic,
            Self::Start(error) => error.into(),
            Self::Usage { .. } | Self::View { path: None, .. } => Exit::Usage,
            Self::View { path: Some(_), .. } => Exit::Config,
        }
    }

    /// What the user can do about the error, if known.
    pub(crate) fn hint(&self) -> Option<String> {
        if let Self::Scenario { path, .. } = self
            && path.extension().is_some_and(|extension| extension == "py")
        {
            return Some(hints::PYTHON_FILE.to_owned());
        }
        if let Self::Experiment { file, source } = self
            && matches!(source, ExperimentError::Cell { .. } | ExperimentError::Field { .. })
            && let Some(preset) = file.to_str().and_then(presets::find)
        {
            let what = preset.name.replace("-real", " --real");
            return Some(format!(
                "`synod compare {what} --full --print` shows the axes and fields; see also \
                 \"Questions about costs\" in docs/how-to/run-experiments.md"
            ));
        }
        let hint = match self {
            Self::Experiment { source: ExperimentError::Slurm(_), .. } => {
                "check the cluster with `sinfo`; continue with `synod run --resume DIR --on slurm`"
            }
            Self::Experiment { source: ExperimentError::Changed { file, .. }, .. } => {
                return Some(format!(
                    "only repetitions and cells can be added; undo the change, or begin anew with \
                     `synod run {}`",
                    crate::quote::quote_path(file)
                ));
            }
            Self::Experiment {
                source: ExperimentError::OtherBuild { file, is_real, .. }, ..
            } => {
                return Some(format!(
                    "use the build that began the experiment, or begin anew with `synod run {}{}`",
                    crate::quote::quote_path(file),
                    if *is_real { " --real" } else { "" }
                ));
            }
            Self::Experiment { source: ExperimentError::Empty(_), .. } => return None,
            Self::Experiment { .. } => {
                "`synod compare consensus --print` prints a valid experiment; \
                 docs/reference/experiment-fields.md describes the fields"
            }
            Self::Localnet(error) => return hints::hint(error),
            Self::NoPassphrase { may_be_test: true, .. } => {
                "set SYNOD_PASSPHRASE or use --passphrase-file; a wallet for tests needs only --test"
            }
            Self::NoPassphrase { .. } => "set SYNOD_PASSPHRASE or use --passphrase-file",
            Self::Scenario { source: ScenarioError::Field { field, .. }, .. }
                if field.starts_with("links.regions") =>
            {
                "docs/reference/tables.md has the formats of latencies, \
                 under \"Your own measurements\""
            }
            Self::Scenario { .. } => "`synod sim schema` describes the fields of a scenario",
            Self::ScenarioNotFound { .. } => {
                "give the path of a scenario file, or a name from `synod sim list`"
            }
            Self::Passphrase { .. } => {
                "a passphrase is the first line of --passphrase-file, or SYNOD_PASSPHRASE"
            }
            Self::Start(error) => {
                return Some(error.hint().to_string()).filter(|hint| !hint.is_empty());
            }
            Self::Usage { .. } | Self::View { .. } => return None,
        };
        Some(hint.to_owned())
    }
}
