//! The field `load.bundle`: a number, or `"auto"`.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// The number of transactions that one simulated transaction stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bundle {
    /// As many as keep the simulated transactions at or below 1,000 a second.
    Auto,
    /// This many, from 1 to 10,000.
    Size(u32),
}

impl Bundle {
    /// The number of transactions in a bundle, if the highest rate is `rate_max` a second.
    pub fn size(self, rate_max: f64) -> u32 {
        match self {
            Self::Auto => ((rate_max / AUTO_PAYMENTS_PER_SEC).ceil() as u32).max(1),
            Self::Size(size) => size,
        }
    }
}

/// The maximum number of transactions in a bundle.
pub(super) const SIZE_MAX: u32 = 10_000;
/// The maximum total size of the transactions in a bundle.
pub(super) const BYTES_MAX: u32 = 16_000_000;
/// With one transaction in each millisecond, bundles add little to a latency.
const AUTO_PAYMENTS_PER_SEC: f64 = 1_000.0;

impl fmt::Display for Bundle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Auto => f.write_str("\"auto\""),
            Self::Size(size) => write!(f, "{size}"),
        }
    }
}

impl Serialize for Bundle {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Auto => serializer.serialize_str("auto"),
            Self::Size(size) => serializer.serialize_u32(*size),
        }
    }
}

impl<'de> Deserialize<'de> for Bundle {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(BundleVisitor)
    }
}

struct BundleVisitor;

impl de::Visitor<'_> for BundleVisitor {
    type Value = Bundle;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a whole number from 1 to {SIZE_MAX}, or \"auto\"")
    }

    fn visit_i64<E: de::Error>(self, size: i64) -> Result<Bundle, E> {
        let wrong = |_| E::invalid_value(de::Unexpected::Signed(size), &self);
        u32::try_from(size).map(Bundle::Size).map_err(wrong)
    }

    fn visit_u64<E: de::Error>(self, size: u64) -> Result<Bundle, E> {
        let wrong = |_| E::invalid_value(de::Unexpected::Unsigned(size), &self);
        u32::try_from(size).map(Bundle::Size).map_err(wrong)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Bundle, E> {
        if text == "auto" {
            return Ok(Bundle::Auto);
        }
        Err(E::invalid_value(de::Unexpected::Str(text), &self))
    }
}

impl JsonSchema for Bundle {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Bundle".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["integer", "string"],
            "minimum": 1,
            "maximum": SIZE_MAX,
            "pattern": "^auto$",
        })
    }
}
