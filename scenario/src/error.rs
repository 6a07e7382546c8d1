//! Errors in scenarios, and in their runs.

use std::fmt;
use std::ops::Range;

use synod_ledger::GenesisError;
use synod_machine::Time;
use synod_machine::text::TextError;
use synod_sim::model::ModelError;
use toml::de::{DeTable, DeValue};

/// A position in a scenario's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextPosition {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
}

/// An error in a scenario. Every message says what is expected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScenarioError {
    /// The value of a field is invalid or contradicts another field.
    Field {
        /// The field with its path, such as `actions[2].peers`.
        field: String,
        /// The expected value.
        expected: String,
        /// The actual value.
        got: String,
        /// The position, if the scenario was read from a text.
        place: Option<TextPosition>,
    },
    /// The chain's genesis is invalid.
    Genesis(GenesisError),
    /// A file that the scenario names cannot be read, or a line in it is invalid.
    Network(ModelError),
    /// The text is not UTF-8 or not TOML, or a field is unknown or has a wrong type.
    Syntax {
        /// The parser's message.
        message: String,
        /// The position.
        place: Option<TextPosition>,
    },
}

/// A violated invariant or a failed check.
#[derive(Clone, Debug, thiserror::Error)]
#[error("step={step} time={at}: {reason}")]
pub struct Broken {
    /// The number of steps of all nodes until the violation.
    pub step: u64,
    /// The virtual time of the violation.
    pub at: Time,
    /// The message of the failed assertion.
    pub reason: String,
}

impl TextPosition {
    /// The position of the byte with the index `at` in a text.
    pub fn of(text: &str, at: usize) -> Self {
        position_at(text, &(at..at))
    }

    /// The position of a field's value in a text, or of its section if the field is left out.
    pub fn of_field(text: &str, field: &str) -> Option<Self> {
        span_of(text, field).map(|span| position_at(text, &span))
    }
}

impl fmt::Display for TextPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}: ", self.line, self.column)
    }
}

impl fmt::Display for ScenarioError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(position) = self.place() {
            position.fmt(f)?;
        }
        match self {
            Self::Field { field, expected, got, .. } => {
                write!(f, "{field}: expected {expected}, got {got}")
            }
            Self::Genesis(error) => write!(f, "chain: {error}"),
            Self::Network(error) => error.fmt(f),
            Self::Syntax { message, .. } => match message.trim_end().strip_suffix("expected f64") {
                Some(got) if got.contains('%') => {
                    write!(f, "{got}expected a plain number, such as 0.05 for 5 %")
                }
                Some(got) => write!(f, "{got}expected a number"),
                None => f.write_str(message.trim_end()),
            },
        }
    }
}

impl std::error::Error for ScenarioError {}

impl From<TextError> for ScenarioError {
    fn from(error: TextError) -> Self {
        Self::Syntax { message: error.reason.to_owned(), place: Some(error.into()) }
    }
}

impl From<TextError> for TextPosition {
    fn from(TextError { line, column, .. }: TextError) -> Self {
        Self { line, column }
    }
}

impl ScenarioError {
    #[cold]
    #[inline(never)]
    pub(crate) fn field(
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

    pub(super) fn syntax(text: &str, error: &toml::de::Error) -> Self {
        let position = error.span().map(|span| position_at(text, &span));
        Self::Syntax { message: error.message().to_owned(), place: position }
    }

    /// Converts an error of the network model to an error of the scenario. `part` is the section of
    /// the model's fields.
    pub(super) fn model(part: &str, error: ModelError) -> Self {
        match error {
            // `peers` is not in a section.
            ModelError::Value { field, expected, got } if field == "peers" => {
                Self::field(field, expected, got)
            }
            ModelError::Value { field, expected, got } => {
                Self::field(format!("{part}.{field}"), expected, got)
            }
            ModelError::Form { expected, got } => Self::field(part, expected, got),
            ModelError::Edge { .. } | ModelError::File { .. } => Self::Network(error),
        }
    }

    /// Adds `part` to the field's path.
    #[cold]
    pub(super) fn within(self, part: &str) -> Self {
        match self {
            Self::Field { field, expected, got, place: position } => {
                Self::Field { field: format!("{part}.{field}"), expected, got, place: position }
            }
            Self::Genesis(_) | Self::Network(_) | Self::Syntax { .. } => self,
        }
    }

    /// Adds the position of the field in the text.
    pub(super) fn located(self, text: &str) -> Self {
        match self {
            Self::Field { field, expected, got, .. } => {
                let position = TextPosition::of_field(text, &field);
                Self::Field { field, expected, got, place: position }
            }
            Self::Genesis(_) | Self::Network(_) | Self::Syntax { .. } => self,
        }
    }

    /// Removes the position, for scenarios whose text the user does not see.
    pub fn unplaced(self) -> Self {
        match self {
            Self::Field { field, expected, got, .. } => {
                Self::Field { field, expected, got, place: None }
            }
            Self::Syntax { message, .. } => Self::Syntax { message, place: None },
            Self::Genesis(_) | Self::Network(_) => self,
        }
    }

    /// The position in the text, if it is known.
    pub const fn place(&self) -> Option<TextPosition> {
        match self {
            Self::Field { place: position, .. } | Self::Syntax { place: position, .. } => *position,
            Self::Genesis(_) | Self::Network(_) => None,
        }
    }
}

fn position_at(text: &str, span: &Range<usize>) -> TextPosition {
    let before = text.get(..span.start).unwrap_or(text);
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    TextPosition {
        line: before.matches('\n').count() + 1,
        column: before[line_start..].chars().count() + 1,
    }
}

/// The span of a field's value, or of its section if the field is left out.
fn span_of(text: &str, field: &str) -> Option<Range<usize>> {
    let document = DeTable::parse(text).ok()?;
    let mut names = field.split(['.', '[', ']']).filter(|name| !name.is_empty());
    let mut value = document.get_ref().get(names.next()?)?;
    for name in names {
        let inner = match value.get_ref() {
            DeValue::Array(values) => name.parse().ok().and_then(|index: usize| values.get(index)),
            DeValue::Table(table) => table.get(name),
            DeValue::Boolean(_)
            | DeValue::Datetime(_)
            | DeValue::Float(_)
            | DeValue::Integer(_)
            | DeValue::String(_) => None,
        };
        let Some(inner) = inner else { break };
        value = inner;
    }
    Some(value.span())
}
