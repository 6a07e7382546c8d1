//! Times, counts and messages as the stories tell them.

pub(crate) use synod_text::counted as count;
pub(crate) use synod_text::duration::format_duration as span;

/// The `Debug` text of a message without Rust's punctuation: `PreCommit { round: 2 }` is
/// `pre-commit(round 2)`.
pub(crate) fn message(debug: &str) -> String {
    let debug = debug.replace(" { ", "(").replace(" }", ")").replace(": ", " ").replace('"', "");
    let mut text = String::new();
    let mut is_in_word = false;
    for letter in debug.chars() {
        if is_in_word && letter.is_uppercase() {
            text.push('-');
        }
        text.extend(letter.to_lowercase());
        is_in_word = letter.is_lowercase();
    }
    text
}

/// The kind of a [`message()`], which is its first word.
pub(crate) fn message_kind(message: &str) -> &str {
    message.split(['(', ' ']).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_short() {
        assert_eq!(message("PreCommit { round: 2, value: \"a\" }"), "pre-commit(round 2, value a)");
    }
}
