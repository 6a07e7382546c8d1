//! Texts of the report: JSON for its script, and numbers with as many digits as their confidence
//! interval supports.

use maud::{Markup, PreEscaped};
use synod_experiment::summary::Estimate;
use synod_text::escape::script;

/// Smaller numbers, except 0, are written with an exponent.
const DECIMAL_MIN: f64 = 1e-4;
/// Numbers of at least this size are written with an exponent.
const DECIMAL_MAX: f64 = 1e9;
/// The maximum number of significant digits, unless the integer part has more.
const DIGITS_MAX: i32 = 6;
/// The number of significant digits without a confidence interval.
const DIGITS_WITHOUT_INTERVAL: i32 = 4;

/// A value as JSON for a script element.
pub(super) fn script_json(value: &impl serde::Serialize) -> Markup {
    PreEscaped(script(&serde_json::to_string(value).expect("all keys are strings")))
}

/// A mean and its confidence interval, if it has one.
pub(super) fn format_estimate(estimate: &Estimate) -> (String, Option<String>) {
    format_interval(estimate.mean, estimate.low, estimate.high)
}

/// A value and its confidence interval, if it has one. They have as many decimals as half the
/// interval's width needs for two significant digits, but at most [`DIGITS_MAX`] significant
/// digits.
pub(super) fn format_interval(middle: f64, low: f64, high: f64) -> (String, Option<String>) {
    if low == high {
        return (format_value(middle), None);
    }
    let half = (high - low) / 2.0;
    let greatest = [middle, low, high]
        .into_iter()
        .filter(|bound| bound.is_finite())
        .map(f64::abs)
        .fold(0.0, f64::max);
    if !half.is_finite() || !is_decimal(greatest) {
        return (
            format_value(middle),
            Some(format!("[{}, {}]", format_value(low), format_value(high))),
        );
    }
    let decimals =
        (1 - decimal_exponent(half)).min(DIGITS_MAX - 1 - decimal_exponent(greatest)).max(0);
    let show = |value: f64| format_fixed(value, decimals);
    (show(middle), Some(format!("[{}, {}]", show(low), show(high))))
}

/// A value without a confidence interval.
pub(super) fn format_value(value: f64) -> String {
    if value.is_nan() {
        return "–".into();
    }
    if value.is_infinite() {
        return if value > 0.0 { "∞".into() } else { "−∞".into() };
    }
    if !is_decimal(value.abs()) {
        return format!("{value:.3e}").replace('-', "−");
    }
    if value.fract() == 0.0 {
        return format_fixed(value, 0);
    }
    format_fixed(value, (DIGITS_WITHOUT_INTERVAL - 1 - decimal_exponent(value)).max(0))
}

/// A number with a fixed number of decimals and a typographic minus sign. A number that rounds to 0
/// has no sign.
fn format_fixed(value: f64, decimals: i32) -> String {
    let decimals = usize::try_from(decimals).expect("the number of decimals is not negative");
    let text = format!("{:.decimals$}", value.abs());
    let is_zero = text.bytes().all(|letter| letter == b'0' || letter == b'.');
    if value < 0.0 && !is_zero { format!("−{text}") } else { text }
}

fn is_decimal(value: f64) -> bool {
    value == 0.0 || (DECIMAL_MIN..DECIMAL_MAX).contains(&value)
}

/// The decimal exponent of a number: 0 from 1 to below 10, -1 from 0.1 to below 1.
fn decimal_exponent(value: f64) -> i32 {
    // 0 has no exponent, so it gets the smallest one that matters here.
    if value == 0.0 { -DIGITS_MAX } else { value.abs().log10().floor() as i32 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mean_has_as_many_digits_as_its_interval_supports() {
        let show = |middle, low, high| {
            let (middle, bounds) = format_interval(middle, low, high);
            format!("{middle} {}", bounds.unwrap_or_default())
        };
        assert_eq!(show(12.3456, 11.9876, 12.7036), "12.35 [11.99, 12.70]");
        assert_eq!(show(1_234_567.8, 1_204_567.0, 1_264_567.0), "1234568 [1204567, 1264567]");
        assert_eq!(show(0.5, 0.4999999, 0.5000001), "0.500000 [0.500000, 0.500000]");
        assert_eq!(show(-0.001, -0.3, 0.3), "0.00 [−0.30, 0.30]");
        assert_eq!(show(2.5e-7, 1e-7, 4e-7), "2.500e−7 [1.000e−7, 4.000e−7]");
        assert_eq!(show(1.0, f64::NEG_INFINITY, f64::INFINITY), "1 [−∞, ∞]");
    }

    #[test]
    fn a_value_without_an_interval_has_four_digits() {
        assert_eq!(format_interval(12.3456, 12.3456, 12.3456), ("12.35".into(), None));
        assert_eq!(format_value(100.0), "100");
        assert_eq!(format_value(0.0), "0");
        assert_eq!(format_value(-2.0 / 3.0), "−0.6667");
        assert_eq!(format_value(98_765.4), "98765");
        assert_eq!(format_value(f64::NAN), "–");
    }
}
