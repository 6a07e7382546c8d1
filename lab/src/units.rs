//! Parses the durations, rates and shares of options, and formats figures for people.
//!
//! Durations and bandwidths are read as in scenario files, by `synod_sim::model`. The parsers of
//! amounts and hash rates are in `synod_ledger::Amount` and `synod_node::config`.

use std::time::Duration;

use synod_ledger::{Amount, ParseAmountError};
use synod_machine::Decimal;
use synod_scenario::input;
use synod_sim::model::{ModelError, Rate, Span};
pub(crate) use synod_text::duration::format_duration;

/// The highest accepted rate, in transactions per second.
const RATE_MAX: f64 = 1_000_000.0;
/// The lowest accepted rate: one transaction in 32 years, a time that still can be counted.
const RATE_MIN: f64 = 1e-9;

/// Parses a duration such as `250ms`, `2 s`, `1.5min` or `1h 30m`.
pub(crate) fn duration(text: &str) -> Result<Duration, ModelError> {
    text.parse().map(Span::duration)
}

/// Parses a duration as [`duration`] does, but refuses zero.
pub(crate) fn positive_duration(text: &str) -> Result<Duration, ModelError> {
    let span = duration(text)?;
    if span.is_zero() { Err(wrong("a duration above 0, such as 10 s", text)) } else { Ok(span) }
}

/// Parses an amount of coins, but refuses zero, which nobody can be paid.
pub(crate) fn positive_amount(text: &str) -> Result<Amount, String> {
    let amount: Amount = text.parse().map_err(|error: ParseAmountError| error.to_string())?;
    if amount == Amount::ZERO {
        Err("the amount must be more than 0".to_owned())
    } else {
        Ok(amount)
    }
}

/// Formats base units as coins, with a minus for a loss.
pub(crate) fn signed_coins(units: i64) -> String {
    format!("{}{}", if units < 0 { "-" } else { "" }, Amount(units.unsigned_abs()))
}

/// Parses a rate in bytes per second, such as `500000`, `500k` or `20 Mbit/s`.
pub(crate) fn byte_rate(text: &str) -> Result<u64, ModelError> {
    text.parse().map(Rate::bytes_per_sec)
}

/// Parses a share between 0 and 1, which may be in per cent: `0.6` or `60 %`.
pub(crate) fn share(text: &str) -> Result<f64, ModelError> {
    let share = match text.trim_end().strip_suffix('%') {
        Some(percent) => number(percent).map(|percent| percent / 100.0),
        None => number(text),
    };
    share
        .filter(|share| *share <= 1.0)
        .ok_or_else(|| wrong("a share between 0 and 1, such as 0.01 or 1 %", text))
}

/// Parses a number that is 0 or more, such as a number of block times.
pub(crate) fn non_negative_number(text: &str) -> Result<f64, ModelError> {
    number(text).ok_or_else(|| wrong("a number of at least 0, such as 0.5 or 20", text))
}

/// Parses a rate in transactions per second.
pub(crate) fn rate(text: &str) -> Result<f64, ModelError> {
    let rate = number(text).filter(|rate| (RATE_MIN..=RATE_MAX).contains(rate));
    rate.ok_or_else(|| wrong("a number per second from 1e-9 to 1000000, such as 50 or 0.5", text))
}

fn number(text: &str) -> Option<f64> {
    Decimal::parse(text)?.to_f64()
}

fn wrong(expected: &'static str, text: &str) -> ModelError {
    ModelError::Form { expected, got: text.to_owned() }
}

/// Formats a count with a suffix for large ones, such as `48.2k` or `1.25M`.
pub(crate) fn format_count(count: f64) -> String {
    // The bounds are where rounding reaches the next unit: 999,950 is `1.00M`, not `1000.0k`.
    match count {
        c if c >= 999.995e6 => format!("{:.2}G", c / 1e9),
        c if c >= 999.95e3 => format!("{:.2}M", c / 1e6),
        c if c >= 999.5 => format!("{:.1}k", c / 1e3),
        c => format!("{c:.0}"),
    }
}

/// Parses `NAME=VALUE`.
pub(crate) fn assignment(text: &str) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, _)| !name.trim().is_empty())
        .ok_or("expected NAME=VALUE")?;
    input::check_nesting(&format!("value = {value}"))
        .map_err(|error| error.unplaced().to_string())?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

/// A value as TOML has it: a number, a list, a table and so on. Anything else is text, which needs
/// no quotes.
pub(crate) fn toml_value(text: &str) -> toml::Value {
    text.parse().unwrap_or_else(|_| text.into())
}

#[cfg(test)]
mod tests {
    use synod_text::duration::DurationForm::{Argument, Millis, Rounded};

    use super::*;

    #[test]
    fn every_form_can_be_typed_as_it_is_written() {
        for form in [Argument, Millis, Rounded] {
            for span in [0, 12, 2_350, 150_000, 3_720_000].map(Duration::from_millis) {
                let text = form.format(span);
                assert_eq!(text.parse().ok().map(Span::duration), Some(span), "{text}");
            }
        }
    }

    #[test]
    fn a_duration_needs_a_number_and_a_unit() {
        let cases = [
            ("250ms", 250),
            ("200 ms", 200),
            ("2s", 2_000),
            ("1min", 60_000),
            ("10 s", 10_000),
            (".5s", 500),
        ];
        for (text, millis) in cases {
            assert_eq!(duration(text), Ok(Duration::from_millis(millis)), "{text:?}");
        }
        for text in ["", "s", "5", "-5s", "1..5s", "nans", "9999999h"] {
            assert!(duration(text).is_err(), "{text:?}");
        }
        assert!(positive_duration("0s").is_err());
    }

    #[test]
    fn figures_can_be_typed_as_they_are_printed() {
        for micros in [0, 120, 12_000, 2_000_000, 2_350_000, 95_000_000, 3_720_000_000] {
            let span = Duration::from_micros(micros);
            assert_eq!(duration(&format_duration(span)), Ok(span));
        }
        for value in [5.91e-4, 0.5] {
            assert_eq!(share(&crate::shell::format_number(value)), Ok(value));
        }
        assert_eq!(byte_rate(&format_count(48_200.0)), Ok(48_200));
    }

    #[test]
    fn shares_and_rates_out_of_range_are_refused() {
        assert_eq!((share("0.01"), share("1"), share("1e-05")), (Ok(0.01), Ok(1.0), Ok(1e-5)));
        assert_eq!((share("60%"), share("12.5 %")), (Ok(0.6), Ok(0.125)));
        assert_eq!((non_negative_number("0.5"), non_negative_number("80")), (Ok(0.5), Ok(80.0)));
        assert_eq!(["1e-9", "0.5", "1000000"].map(rate), [Ok(1e-9), Ok(0.5), Ok(1e6)]);
        for text in ["1.01", "101 %", "%", "-0.1", "1e999"] {
            assert!(share(text).is_err(), "{text:?}");
        }
        assert!(non_negative_number("-1").is_err() && non_negative_number("inf").is_err());
        for text in ["0", "9e-10", "1000001", "inf"] {
            assert!(rate(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn counts_are_formatted_in_a_suitable_unit() {
        assert_eq!(format_count(48_213.0), "48.2k");
        assert_eq!(format_count(1_250_000.0), "1.25M");
        assert_eq!(format_count(12.0), "12");
    }
}
