//! Writes durations, in forms that options and files accept again.
//!
//! The durations of scenario files are not written here: their type, `synod_sim::model::Span`,
//! displays itself.

use std::time::Duration;

use crate::number;

/// How a duration is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DurationForm {
    /// As one word of a command line, with all digits: `2s`, `1500ms`, `0.25ms`.
    Argument,
    /// In whole milliseconds, as the settings of a network store it: `2000ms`.
    Millis,
    /// For people, with three digits or two units: `12.3 ms`, `95 s`, `2 min 30 s`, `1 h 2 min`.
    Rounded,
}

impl DurationForm {
    /// Writes a duration in this form.
    pub fn format(self, span: Duration) -> String {
        let seconds = span.as_secs();
        match self {
            Self::Argument if seconds > 0 && span.subsec_nanos() == 0 => format!("{seconds}s"),
            Self::Argument => format!("{}ms", span.as_nanos() as f64 / 1e6),
            Self::Millis => format!("{}ms", span.as_millis()),
            Self::Rounded => match seconds {
                ..120 => three_digits(span),
                120..3_600 => two_units((seconds / 60, "min"), (seconds % 60, "s")),
                3_600.. => two_units((seconds / 3_600, "h"), (seconds / 60 % 60, "min")),
            },
        }
    }
}

/// Writes a duration [for people](DurationForm::Rounded).
pub fn format_duration(span: Duration) -> String {
    DurationForm::Rounded.format(span)
}

fn three_digits(span: Duration) -> String {
    let nanos = span.as_nanos();
    // The bounds are where rounding reaches the next unit: 999.6 ms is `1 s`, not `1000 ms`.
    let (nanos_per_unit, unit) = match nanos {
        1..999_500 => (1e3, "µs"),
        999_500..999_500_000 => (1e6, "ms"),
        0 | 999_500_000.. => (1e9, "s"),
    };
    format!("{} {unit}", number(nanos as f64 / nanos_per_unit))
}

fn two_units((large, large_unit): (u64, &str), (small, small_unit): (u64, &str)) -> String {
    if small == 0 {
        format!("{large} {large_unit}")
    } else {
        format!("{large} {large_unit} {small} {small_unit}")
    }
}

#[cfg(test)]
mod tests {
    use super::DurationForm::{Argument, Millis};
    use super::*;

    #[test]
    fn people_get_three_digits_or_two_units() {
        let cases = [
            (0, "0 s"),
            (120, "120 µs"),
            (1_250, "1.25 ms"),
            (12_340, "12.3 ms"),
            (100_000, "100 ms"),
            (999_600, "1 s"),
            (2_346_000, "2.35 s"),
            (30_040_000, "30 s"),
            (119_000_000, "119 s"),
            (120_000_000, "2 min"),
            (150_000_000, "2 min 30 s"),
            (3_600_000_000, "1 h"),
            (86_399_000_000, "23 h 59 min"),
        ];
        for (micros, expected) in cases {
            assert_eq!(format_duration(Duration::from_micros(micros)), expected);
        }
    }

    #[test]
    fn arguments_and_settings_keep_their_spelling() {
        let spans = [0, 250, 1_500_000, 120_000_000].map(Duration::from_micros);
        assert_eq!(spans.map(|span| Argument.format(span)), ["0ms", "0.25ms", "1500ms", "120s"]);
        assert_eq!(spans.map(|span| Millis.format(span)), ["0ms", "0ms", "1500ms", "120000ms"]);
    }
}
