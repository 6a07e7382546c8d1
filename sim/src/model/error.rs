//! [`ModelError`]: mistakes in the description of a network.

/// The reason why a described network cannot be built.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ModelError {
    /// A line of a topology file does not describe a valid edge, which is a link between two nodes.
    #[error("line {line}: expected {expected}, got `{got}`")]
    Edge {
        /// The line number, counted from 1.
        line: usize,
        /// The expected value.
        expected: String,
        /// The content of the line.
        got: String,
    },
    /// A file that a scenario names cannot be read.
    #[error("{path}: {reason}")]
    File {
        /// The path, as the scenario gives it.
        path: String,
        /// The error from reading or parsing the file.
        reason: String,
    },
    /// A text could not be parsed.
    #[error("expected {expected}, got `{got}`")]
    Form {
        /// The expected form, with an example.
        expected: &'static str,
        /// The text, or the parser's error.
        got: String,
    },
    /// A value is out of range, or contradicts another one.
    #[error("{field}: expected {expected}, got {got}")]
    Value {
        /// The field, with the names of the enclosing fields: `delay.sigma`.
        field: String,
        /// The expected value.
        expected: String,
        /// The actual value.
        got: String,
    },
}

impl ModelError {
    /// The error for a file that cannot be read or parsed.
    pub fn file(path: &str, reason: &impl ToString) -> Self {
        Self::File { path: path.to_owned(), reason: reason.to_string() }
    }

    /// The error for a field with a wrong value.
    pub fn value(field: &str, expected: impl Into<String>, got: impl ToString) -> Self {
        Self::Value { field: field.to_owned(), expected: expected.into(), got: got.to_string() }
    }

    /// The error for a distribution whose mean must be finite and is not.
    pub(super) fn infinite_mean(field: &str) -> Self {
        Self::value(
            field,
            "a finite mean (a `shape` above 1, or a maximum in `most`)",
            "an infinite one",
        )
    }

    /// This error with `part`, the name of the enclosing field, put before the name of the field.
    pub(super) fn within(self, part: &str) -> Self {
        match self {
            Self::Value { field, expected, got } => {
                Self::Value { field: format!("{part}.{field}"), expected, got }
            }
            Self::Edge { .. } | Self::File { .. } | Self::Form { .. } => self,
        }
    }
}
