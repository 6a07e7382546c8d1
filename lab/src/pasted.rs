//! Explains syntax errors in TOML that was pasted from a page, a chat or a word processor. The
//! parser names what it expected, but not the character that only looks like that.

use std::path::Path;

use synod_machine::text;
use synod_scenario::config::TextPosition;
use synod_scenario::input;

/// What to correct in a TOML file that was refused, if pasting is the cause.
pub(crate) fn hint(path: &Path) -> Option<String> {
    // A pipe cannot be read again.
    let path = Some(path).filter(|path| path.is_file())?;
    let bytes = input::read(path, input::SETTINGS_BYTES_MAX).ok()?;
    hint_for(&text::decode(&bytes).ok()?)
}

fn hint_for(text: &str) -> Option<String> {
    input::check_nesting(text).ok()?;
    let error = text.parse::<toml::Table>().err()?;
    let number = TextPosition::of(text, error.span()?.start).line;
    let line = text.lines().nth(number - 1)?;
    if line.trim_start().starts_with("```") {
        return Some(format!("line {number} is a code fence of Markdown; remove both fences"));
    }
    line.split('#').next()?.chars().find_map(|letter| {
        let (what, remedy) = match letter {
            '\u{201c}'..='\u{201e}' => ("a typographic quote", "replace it by \""),
            '\u{2018}'..='\u{201a}' => ("a typographic quote", "replace it by '"),
            '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", "replace it by -"),
            '\u{200b}'..='\u{200f}' | '\u{2060}' => ("an invisible character", "remove it"),
            _ if letter.is_whitespace() && !letter.is_ascii() => {
                ("a no-break or other special space", "replace it by a plain one")
            }
            _ => return None,
        };
        Some(format!("line {number} has {what} (U+{:04X}); {remedy}", u32::from(letter)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_character_that_breaks_a_line_is_named() {
        for (text, expected) in [
            ("```toml\na = 1\n```", Some("line 1 is a code fence of Markdown")),
            ("a = 1\r\nb =\u{a0}2", Some("line 2 has a no-break or other special space (U+00A0)")),
            ("a = \u{201c}x\u{201d}", Some("line 1 has a typographic quote (U+201C)")),
            ("block\u{2013}time = 1", Some("line 1 has a typographic dash (U+2013)")),
            ("a\u{200b} = 1", Some("line 1 has an invisible character (U+200B)")),
            ("a = '\u{201c}x\u{201d}'\nb = # \u{201c}", None),
        ] {
            let hint = hint_for(text);
            assert_eq!(hint.as_deref().and_then(|hint| hint.split(';').next()), expected);
        }
    }
}
