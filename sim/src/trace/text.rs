//! Names and texts of trace events.

use std::fmt::{self, Debug, Write as _};

/// The `Debug` text of a value. A text longer than `chars_max` characters is cut to that length and
/// gets an ellipsis.
///
/// Formatting stops at the limit, because formatting a whole block would take longer than the step
/// that handles it.
pub(super) fn truncated(value: &impl Debug, chars_max: usize) -> String {
    let mut writer = LimitedWriter { text: String::new(), remaining: chars_max };
    if write!(writer, "{value:?}").is_err() {
        writer.text.push('…');
    }
    writer.text
}

/// The name of an enum value's variant. If the variant wraps another enum, the names of both
/// variants, as in `Replica.Submit`.
///
/// Returns `default` if the `Debug` text of the value does not begin with a word.
pub(super) fn variant_name(value: &impl Debug, default: &str) -> String {
    let text = truncated(value, NAMES_CHARS_MAX);
    let (outer, rest) = first_word(&text);
    let (inner, _) = first_word(rest.strip_prefix('(').unwrap_or_default());
    if outer.is_empty() {
        default.to_owned()
    } else if inner.starts_with(char::is_uppercase) {
        format!("{outer}.{inner}")
    } else {
        outer.to_owned()
    }
}

/// Appends a text as a JSON string, with quotes.
pub(super) fn push_json_string(text: &str, json: &mut String) {
    json.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => json.extend(['\\', character]),
            control if control < ' ' => {
                write!(json, "\\u{:04x}", u32::from(control))
                    .expect("writing to a string succeeds");
            }
            other => json.push(other),
        }
    }
    json.push('"');
}

/// How many characters of a `Debug` text [`variant_name`] searches for names. They are enough for
/// two names.
const NAMES_CHARS_MAX: usize = 80;

/// Splits a text after its first word.
fn first_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len()))
}

/// A string of limited length. Writing beyond the limit returns an error, which ends the
/// formatting.
struct LimitedWriter {
    text: String,
    remaining: usize,
}

impl fmt::Write for LimitedWriter {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        for character in more.chars() {
            self.remaining = self.remaining.checked_sub(1).ok_or(fmt::Error)?;
            self.text.push(character);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug)]
    #[expect(dead_code, reason = "only the `Debug` texts matter")]
    enum Sample {
        Empty,
        Number(u32),
        Part(Part),
        Whole { number: u32 },
    }

    #[derive(Debug)]
    enum Part {
        Seek,
        Submit { _fee: u32 },
    }

    #[test]
    fn the_name_of_an_enum_value_is_its_variant_and_the_wrapped_variant() {
        assert_eq!(variant_name(&Sample::Empty, "command"), "Empty");
        assert_eq!(variant_name(&Sample::Number(7), "command"), "Number");
        assert_eq!(variant_name(&Sample::Part(Part::Seek), "command"), "Part.Seek");
        assert_eq!(variant_name(&Sample::Part(Part::Submit { _fee: 7 }), "command"), "Part.Submit");
        assert_eq!(variant_name(&Sample::Whole { number: 7 }, "command"), "Whole");
        assert_eq!(variant_name(&7, "timer"), "7");
        assert_eq!(variant_name(&[7, 8], "command"), "command");
    }

    #[test]
    fn a_long_text_is_truncated_between_characters() {
        assert_eq!(truncated(&Sample::Whole { number: 7 }, 19), "Whole { number: 7 }");
        assert_eq!(truncated(&Sample::Whole { number: 7 }, 18), "Whole { number: 7 …");
        assert_eq!(truncated(&"äöü", 3), "\"äö…");
        assert_eq!(truncated(&vec![1; 1_000_000], 5), "[1, 1…");
    }

    #[test]
    fn json_strings_are_escaped() {
        let mut json = String::new();
        push_json_string("a \"b\" \\ c\n\u{1}é", &mut json);
        assert_eq!(json, r#""a \"b\" \\ c\u000a\u0001é""#);
    }
}
