//! Times, counts and messages as the stories tell them.

use std::time::Duration;

/// A duration with about three digits.
pub(crate) fn span(span: Duration) -> String {
    let ms = span.as_secs_f64() * 1e3;
    let (value, unit) = if ms < 999.5 { (ms, "ms") } else { (ms / 1e3, "s") };
    let digits = format!("{value:.*}", usize::from(value < 99.95) + usize::from(value < 9.995));
    let digits = if digits.contains('.') {
        digits.trim_end_matches('0').trim_end_matches('.')
    } else {
        &digits
    };
    format!("{digits} {unit}")
}

/// A number with a noun whose plural ends in s.
pub(crate) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// The `Debug` text of a message without Rust's punctuation: `PreCommit { round: 2 }` is
/// `pre-commit(round 2)`.
pub(crate) fn message(debug: &str) -> String {
    let debug = debug.replace(" { ", "(").replace(" }", ")").replace(": ", " ").replace('"', "");
    let mut text = String::new();
    let mut is_in_word = false;
    for letter in debug.chars() {
        text.extend((is_in_word && letter.is_uppercase()).then_some('-'));
        text.extend(letter.to_lowercase());
        is_in_word = letter.is_lowercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_and_messages_are_short() {
        let spans = [0, 1_250, 12_340, 100_000, 999_600, 30_040_000]
            .map(|us| span(Duration::from_micros(us)));
        assert_eq!(spans, ["0 ms", "1.25 ms", "12.3 ms", "100 ms", "1 s", "30 s"]);
        assert_eq!(message("PreCommit { round: 2, value: \"a\" }"), "pre-commit(round 2, value a)");
    }
}
