//! The one error that derived code sees. It becomes the format's own on its way out.

use std::fmt;

use serde::de::{self, Expected, Unexpected};
use serde::ser;

/// One pointer, because derived code passes it on after every field.
#[derive(Debug)]
pub(crate) struct Error(Box<Kind>);

#[derive(Debug)]
enum Kind {
    Custom(String),
    /// The message of a format's error, which a [`Failure`] holds meanwhile.
    Format(String),
    InvalidType {
        got: Got,
        expected: String,
    },
    InvalidValue {
        got: Got,
        expected: String,
    },
}

/// An owned [`Unexpected`]. JSON has its own spelling of floats and of the unit.
#[derive(Debug)]
enum Got {
    Float(f64),
    Other(String),
    Unit,
}

/// Holds a format's error, with its position, while derived code returns.
pub(crate) struct Failure<E>(Option<E>);

impl<E: de::Error> Failure<E> {
    pub(crate) const NONE: Self = Self(None);

    /// Keeps the format's error, and returns one that stands for it.
    #[inline(never)]
    pub(crate) fn keep(&mut self, error: E) -> Error {
        Error::new(Kind::Format, self.0.insert(error))
    }

    /// Converts the result of derived code to that of the format.
    #[inline(never)]
    pub(crate) fn restore(self, result: Result<(), Error>) -> Result<(), E> {
        result.map_err(|error| match (&*error.0, self.0) {
            (Kind::Format(_), Some(kept)) => kept,
            _ => error.convert(),
        })
    }
}

impl Error {
    #[cold]
    fn new(kind: fn(String) -> Kind, message: &dyn fmt::Display) -> Self {
        Self(Box::new(kind(message.to_string())))
    }

    fn convert<E: de::Error>(&self) -> E {
        match &*self.0 {
            Kind::Custom(message) | Kind::Format(message) => E::custom(message),
            Kind::InvalidType { got, expected } => {
                E::invalid_type(got.unexpected(), &expected.as_str())
            }
            Kind::InvalidValue { got, expected } => {
                E::invalid_value(got.unexpected(), &expected.as_str())
            }
        }
    }
}

impl Got {
    fn of(unexpected: Unexpected<'_>) -> Self {
        match unexpected {
            Unexpected::Float(value) => Self::Float(value),
            Unexpected::Unit => Self::Unit,
            other => Self::Other(other.to_string()),
        }
    }

    fn unexpected(&self) -> Unexpected<'_> {
        match self {
            Self::Float(value) => Unexpected::Float(*value),
            Self::Other(text) => Unexpected::Other(text),
            Self::Unit => Unexpected::Unit,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.convert::<de::value::Error>().fmt(f)
    }
}

impl std::error::Error for Error {}

impl ser::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(Kind::Custom, &message)
    }
}

/// The messages are serde's defaults, which would otherwise be inlined at every field.
impl de::Error for Error {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(Kind::Custom, &message)
    }

    #[cold]
    fn invalid_type(got: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self(Box::new(Kind::InvalidType { got: Got::of(got), expected: expected.to_string() }))
    }

    #[cold]
    fn invalid_value(got: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self(Box::new(Kind::InvalidValue { got: Got::of(got), expected: expected.to_string() }))
    }

    #[cold]
    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        Self::new(Kind::Custom, &de::value::Error::invalid_length(length, expected))
    }

    #[cold]
    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        Self::new(Kind::Custom, &de::value::Error::unknown_variant(variant, expected))
    }

    #[cold]
    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        Self::new(Kind::Custom, &de::value::Error::unknown_field(field, expected))
    }

    #[cold]
    fn missing_field(field: &'static str) -> Self {
        Self::new(Kind::Custom, &de::value::Error::missing_field(field))
    }

    #[cold]
    fn duplicate_field(field: &'static str) -> Self {
        Self::new(Kind::Custom, &de::value::Error::duplicate_field(field))
    }
}
