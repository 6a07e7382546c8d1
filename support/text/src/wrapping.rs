//! Breaks a text into lines.

/// Breaks a text at its spaces into lines of at most `width` characters, as [`wrap_words`] does.
/// There is at least one line.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    wrap_words(&mut text.split(' '), width, |text| text.chars().count())
}

/// Fills lines with words and a space between them, as long as `measure` gives at most `width`. A
/// word that is wider gets a line of its own.
pub fn wrap_words(
    words: &mut dyn Iterator<Item = &str>,
    width: usize,
    measure: fn(&str) -> usize,
) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if line.is_empty() => line.push_str(word),
            Some(line) if measure(line) + 1 + measure(word) <= width => line.extend([" ", word]),
            Some(_) | None => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_filled_up_to_their_width() {
        let cases: [(&str, &[&str]); 6] = [
            ("", &[""]),
            ("ab cd e", &["ab cd", "e"]),
            ("ab cde", &["ab", "cde"]),
            ("a toolong b", &["a", "toolong", "b"]),
            ("äö üß", &["äö üß"]),
            (" a  b", &["a  b"]),
        ];
        for (text, lines) in cases {
            assert_eq!(wrap(text, 5), lines, "{text:?}");
        }
    }

    #[test]
    fn the_caller_chooses_the_words_and_their_measure() {
        assert_eq!(
            wrap_words(&mut ["äö", "ü", "a b"].into_iter(), 5, str::len),
            ["äö", "ü", "a b"]
        );
        assert!(wrap_words(&mut " ".split_whitespace(), 5, str::len).is_empty());
    }
}
