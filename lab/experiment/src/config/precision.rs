//! [`Precision`]: how narrow the intervals of an experiment should become.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_sim::model::number_or_text;

/// Half the width of a confidence interval, as a share of the mean.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Precision(pub f64);

/// Fewer runs say too little about the variance.
pub(super) const FIRST_STAGE_MIN: u32 = 10;

impl FromStr for Precision {
    type Err = String;

    /// Reads `5 %` or `0.05`.
    fn from_str(text: &str) -> Result<Self, String> {
        let (number, parts) =
            text.trim().strip_suffix('%').map_or((text, 1.0), |number| (number, 100.0));
        let share = number.trim().parse().ok().map(|number: f64| number / parts);
        let error = || {
            format!(
                "expected a share of the mean from 0.1 % to 50 %, such as \"5 %\", got `{text}`"
            )
        };
        share.filter(|share| (0.001..=0.5).contains(share)).map(Self).ok_or_else(error)
    }
}

impl fmt::Display for Precision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&synod_text::percent(self.0))
    }
}

impl Serialize for Precision {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(self.0)
    }
}

impl<'de> Deserialize<'de> for Precision {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        number_or_text(deserializer)?.parse().map_err(de::Error::custom)
    }
}
