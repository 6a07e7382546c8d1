//! Durations and bandwidths with units, as people type them in files and options and as synod
//! prints them.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use synod_machine::Decimal;

use super::ModelError;

/// A duration, written as a number and a unit: `"50 ms"`, `"1.5 s"`, `"10 min"`, `"1h 30min"`.
///
/// The units are ns, us, ms, s, min, h, days, weeks, months and years; zero needs none. The maximum
/// is 100 years. Fractions of a nanosecond are rounded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span(u64);

impl Span {
    /// A duration of zero.
    pub const ZERO: Self = Self(0);

    /// A duration in nanoseconds. More than 100 years count as 100 years.
    pub const fn from_nanos(nanos: u64) -> Self {
        Self(if nanos < NANOS_MAX { nanos } else { NANOS_MAX })
    }

    /// A duration in milliseconds. More than 100 years count as 100 years.
    pub const fn from_millis(millis: u64) -> Self {
        Self::from_nanos(millis.saturating_mul(1_000_000))
    }

    /// The duration in nanoseconds.
    pub const fn nanos(self) -> u64 {
        self.0
    }

    /// The duration in seconds.
    pub fn secs(self) -> f64 {
        self.0 as f64 / 1e9
    }

    /// The duration as a type of the standard library.
    pub const fn duration(self) -> Duration {
        Duration::from_nanos(self.0)
    }
}

impl FromStr for Span {
    type Err = ModelError;

    fn from_str(text: &str) -> Result<Self, ModelError> {
        let error = || ModelError::Form { expected: SPAN_FORM, got: text.to_owned() };
        parse_nanos(text).filter(|nanos| *nanos <= NANOS_MAX).map(Self).ok_or_else(error)
    }
}

/// Parses a sum of durations, such as `1 m 35 s`.
fn parse_nanos(text: &str) -> Option<u64> {
    if let Some(number) = Decimal::parse(text) {
        return number.exact(1).filter(|number| *number == 0);
    }
    let mut sum = 0_u64;
    let mut rest = text;
    loop {
        let (number, after) = Decimal::split(rest)?;
        let end = after.find(|letter: char| !letter.is_alphabetic()).unwrap_or(after.len());
        let unit = &after[..end];
        let find = |unit: &str| SPAN_UNITS.iter().find(|(names, _)| names.contains(&unit));
        // Only a single letter differs by its case: `M` is a month.
        let (_, nanos) = find(unit).or_else(|| find(&unit.to_lowercase()))?;
        sum = sum.checked_add(number.rounded(*nanos)?)?;
        rest = after[end..].trim_start();
        if rest.is_empty() {
            return Some(sum);
        }
    }
}

/// The names of the units, and their lengths in nanoseconds. A year has 365.25 days, and a month a
/// twelfth of that, rounded to 0.01 days.
const SPAN_UNITS: [(&[&str], u64); 10] = [
    (&["ns", "nsec", "nanos", "nanosecond", "nanoseconds"], 1),
    (&["us", "µs", "μs", "usec", "micros", "microsecond", "microseconds"], 1_000),
    (&["ms", "msec", "millis", "millisecond", "milliseconds"], 1_000_000),
    (&["s", "sec", "secs", "second", "seconds"], 1_000_000_000),
    (&["m", "min", "mins", "minute", "minutes"], 60_000_000_000),
    (&["h", "hr", "hrs", "hour", "hours"], 3_600_000_000_000),
    (&["d", "day", "days"], 86_400_000_000_000),
    (&["w", "wk", "wks", "week", "weeks"], 604_800_000_000_000),
    (&["M", "month", "months"], 2_630_016_000_000_000),
    (&["y", "yr", "yrs", "year", "years"], 31_557_600_000_000_000),
];

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_duration(self.duration()).fmt(f)
    }
}

const SPAN_FORM: &str =
    "a duration of at most 100 years with its unit, such as 50 ms, 1.5 s or 10 min";
/// Far longer than any run, and short enough that the sum of two durations in nanoseconds fits into
/// 64 bits.
const NANOS_MAX: u64 = 100 * 365 * 86_400 * 1_000_000_000;

/// A bandwidth, written as a number and a unit: `"20 Mbit/s"`, `"56 kbit/s"`, `"2.5 MB/s"`,
/// `"500k"`.
///
/// The units are bit/s and B/s, with the prefixes k (10^3), M (10^6) and G (10^9). Without a unit
/// it is in bytes per second. The range is from 1 B/s to 1,000 GB/s. Fractions of a byte per second
/// are rounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate(u64);

impl Rate {
    /// The largest bandwidth.
    pub const MAX: Self = Self(RATE_MAX as u64);

    /// A bandwidth in bytes per second, if it is in range.
    pub fn from_bytes_per_sec(rate: u64) -> Option<Self> {
        (1..=Self::MAX.0).contains(&rate).then_some(Self(rate))
    }

    /// The bandwidth in bytes per second.
    pub const fn bytes_per_sec(self) -> u64 {
        self.0
    }
}

impl FromStr for Rate {
    type Err = ModelError;

    fn from_str(text: &str) -> Result<Self, ModelError> {
        let error = || ModelError::Form { expected: RATE_FORM, got: text.to_owned() };
        let (number, unit) = Decimal::split(text).ok_or_else(error)?;
        let (scale, unit) = match unit.as_bytes().first() {
            Some(b'k' | b'K') => (1e3, &unit[1..]),
            Some(b'M') => (1e6, &unit[1..]),
            Some(b'G') => (1e9, &unit[1..]),
            _ => (1.0, unit),
        };
        let bytes_per_unit = match unit {
            "" | "B/s" => 1.0,
            "bit/s" | "bit/sec" | "bits/s" | "bps" | "bit" => 0.125,
            _ => return Err(error()),
        };
        let rate = (number.to_f64().ok_or_else(error)? * scale * bytes_per_unit).round();
        if !(1.0..=RATE_MAX).contains(&rate) {
            return Err(error());
        }
        Ok(Self(rate as u64))
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (bytes_per_unit, unit) = match self.0 {
            0..125_000 => (125, "kbit/s"),
            125_000..125_000_000 => (125_000, "Mbit/s"),
            125_000_000.. => (125_000_000, "Gbit/s"),
        };
        // A value that needs more than three decimals is written in bytes per second.
        if (self.0 * 1_000).is_multiple_of(bytes_per_unit) {
            write!(f, "{} {unit}", self.0 as f64 / bytes_per_unit as f64)
        } else {
            write!(f, "{} B/s", self.0)
        }
    }
}

const RATE_FORM: &str =
    "a bandwidth from 1 B/s to 1000 GB/s, such as 20 Mbit/s, 2.5 MB/s or, in bytes, 500k";
/// The maximum bandwidth in bytes per second.
const RATE_MAX: f64 = 1e12;

/// Reads a field that can be a number or a text, such as `12.5` or `"12.5"`, as a text.
pub fn number_or_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    deserializer.deserialize_any(NumberOrText)
}

struct NumberOrText;

impl de::Visitor<'_> for NumberOrText {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number or a string")
    }

    fn visit_f64<E>(self, number: f64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        number_or_text(deserializer)?.parse().map_err(de::Error::custom)
    }
}

impl<'de> Deserialize<'de> for Rate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        number_or_text(deserializer)?.parse().map_err(de::Error::custom)
    }
}

impl Serialize for Span {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Serialize for Rate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl JsonSchema for Span {
    fn schema_name() -> Cow<'static, str> {
        "Span".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "description": SPAN_FORM,
            "examples": ["50 ms", "1.5 s", "10 min"]
        })
    }
}

impl JsonSchema for Rate {
    fn schema_name() -> Cow<'static, str> {
        "Rate".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["string", "number"],
            "description": RATE_FORM,
            "examples": ["20 Mbit/s", "2.5 MB/s"]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_parsed_with_their_unit() {
        let nanos = |text: &str| text.parse::<Span>().map(Span::nanos);
        assert_eq!(nanos("50ms"), Ok(50_000_000));
        assert_eq!(nanos("50 ms"), Ok(50_000_000));
        assert_eq!(nanos("1.5 s"), Ok(1_500_000_000));
        assert_eq!(nanos("10min"), Ok(600_000_000_000));
        assert_eq!(nanos("10 m"), Ok(600_000_000_000));
        assert_eq!(nanos("1h 30min"), Ok(5_400_000_000_000));
        assert_eq!(nanos("0 s"), Ok(0));
        assert_eq!(nanos(".5 s"), Ok(500_000_000));
        assert_eq!(nanos("1e-05 s"), Ok(10_000));
        assert_eq!(nanos("10 000 ms"), Ok(10_000_000_000));
        assert_eq!(nanos("0"), Ok(0));
        assert_eq!(
            (nanos("2 Sec"), nanos("2 MIN"), nanos("1 M")),
            (nanos("2 s"), nanos("2 min"), nanos("1 month"))
        );
        for text in [
            "",
            "5",
            "s",
            "-5 s",
            "5 parsecs",
            "101 years",
            "nan s",
            "1 s 5",
            "0.1 ns",
            "99999999999 years",
        ] {
            let error = nanos(text).expect_err(text).to_string();
            assert_eq!(error, format!("expected {SPAN_FORM}, got `{text}`"));
        }
    }

    #[test]
    fn a_duration_has_at_most_100_years() {
        let longest: Span = "36500 days".parse().expect("100 years of 365 days");
        assert_eq!((Span::from_millis(u64::MAX), Span::from_nanos(u64::MAX)), (longest, longest));
        assert!("36501 days".parse::<Span>().is_err());
    }

    #[test]
    fn bandwidths_are_parsed_in_bits_or_bytes() {
        let bytes = |text: &str| text.parse::<Rate>().map(Rate::bytes_per_sec);
        assert_eq!(bytes("20 Mbit/s"), Ok(2_500_000));
        assert_eq!(bytes("56kbit/s"), Ok(7_000));
        assert_eq!(bytes("2.5 MB/s"), Ok(2_500_000));
        assert_eq!(bytes("1 Gbit/s"), Ok(125_000_000));
        assert_eq!(bytes("800 bit/s"), Ok(100));
        assert_eq!(
            (bytes("8 Mbps"), bytes("8 Mbit"), bytes("8 KB/s")),
            (Ok(1_000_000), Ok(1_000_000), Ok(8_000))
        );
        assert_eq!(
            (bytes("1200"), bytes("1.5k"), bytes("2 M")),
            (Ok(1_200), Ok(1_500), Ok(2_000_000))
        );
        for text in
            ["", "k", "20 Mb/s", "-1 B/s", "0 B/s", "1..5 MB/s", "9999 GB/s", "MB/s", "20 µB/s"]
        {
            let error = bytes(text).expect_err(text).to_string();
            assert_eq!(error, format!("expected {RATE_FORM}, got `{text}`"));
        }
    }

    #[test]
    fn displayed_values_can_be_parsed() {
        for text in ["50ms", "1s 500ms", "10m", "1h 30m", "3years 2months 1day"] {
            assert_eq!(text.parse::<Span>().map(|span| span.to_string()), Ok(text.to_owned()));
        }
        for text in
            ["20 Mbit/s", "19.2 Mbit/s", "56 kbit/s", "1 Gbit/s", "0.8 kbit/s", "1234567 B/s"]
        {
            assert_eq!(text.parse::<Rate>().map(|rate| rate.to_string()), Ok(text.to_owned()));
        }
    }
}
