//! Decodes the text files that people write.
//!
//! Editors, spreadsheets and shells save the same text in different forms. [`decode`] reads the
//! forms that are certain, and names the encoding of other files.

use alloc::string::String;

/// Why a file cannot be decoded: its encoding, or that it is no text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct TextError {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// What the file is instead, and what to do.
    pub reason: &'static str,
}

/// Decodes UTF-8, and UTF-16 that begins with a byte-order mark.
///
/// Byte-order marks at the beginning of the text and of lines, where joined files have them, are
/// removed. A carriage return without a line feed, the line end of old Macs, becomes a line feed.
pub fn decode(bytes: &[u8]) -> Result<String, TextError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(at_start(UTF_32)),
        [0xff, 0xfe, units @ ..] => decode_utf16(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => decode_utf16(units, u16::from_be_bytes),
        _ if bytes.contains(&0) && is_unmarked_utf16(bytes) => Err(at_start(UNMARKED_UTF_16)),
        _ => decode_utf8(bytes),
    }
}

fn decode_utf8(bytes: &[u8]) -> Result<String, TextError> {
    match core::str::from_utf8(bytes) {
        Ok(text) if !text.contains([BYTE_ORDER_MARK, '\r']) => Ok(text.into()),
        Ok(text) => Ok(clean(text.chars(), text.len())),
        Err(error) => {
            let is_text = !bytes.iter().any(|&byte| byte < b' ' && !byte.is_ascii_whitespace());
            let before = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
            let before = clean(before.chars(), before.len());
            let last_line = before.rsplit('\n').next().unwrap_or_default();
            Err(TextError {
                line: before.matches('\n').count() + 1,
                column: last_line.chars().count() + 1,
                reason: if is_text { ONE_BYTE } else { NO_TEXT },
            })
        }
    }
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, TextError> {
    let (units, rest) = bytes.as_chunks::<2>();
    let chars = || char::decode_utf16(units.iter().map(|&bytes| unit(bytes)));
    if !rest.is_empty() || chars().any(|char| char.is_err()) {
        return Err(at_start(DAMAGED_UTF_16));
    }
    // A unit takes at most three bytes in UTF-8.
    Ok(clean(chars().flatten(), 3 * units.len()))
}

/// Removes byte-order marks and converts line ends. The text can be a secret: with the right
/// capacity it is written to one place in memory.
fn clean(chars: impl Iterator<Item = char>, capacity: usize) -> String {
    let mut text = String::with_capacity(capacity);
    let mut chars = chars.peekable();
    while let Some(char) = chars.next() {
        match char {
            BYTE_ORDER_MARK if text.is_empty() || text.ends_with('\n') => {}
            '\r' if chars.peek() != Some(&'\n') => text.push('\n'),
            char => text.push(char),
        }
    }
    text
}

/// Whether most of the units are Latin characters of UTF-16: one of their two bytes, always the
/// same, is zero.
fn is_unmarked_utf16(bytes: &[u8]) -> bool {
    let zeros =
        |first: usize| bytes.iter().skip(first).step_by(2).filter(|&&byte| byte == 0).count();
    let even = zeros(0);
    let odd = zeros(1);
    even.min(odd) == 0 && 4 * even.max(odd) > bytes.len()
}

fn at_start(reason: &'static str) -> TextError {
    TextError { line: 1, column: 1, reason }
}

const BYTE_ORDER_MARK: char = '\u{feff}';
const DAMAGED_UTF_16: &str = "the file is damaged UTF-16; save it as UTF-8";
const NO_TEXT: &str = "this is not a text file";
const ONE_BYTE: &str = "the file is not UTF-8, but probably Windows-1252; save it as UTF-8";
const UNMARKED_UTF_16: &str = "the file is UTF-16 without a byte-order mark; save it as UTF-8";
const UTF_32: &str = "the file is UTF-32; save it as UTF-8";

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn the_forms_in_which_editors_save_a_text_decode_to_the_same_text() {
        let text = "# Grüße 🦀\n0 1\n1 2\n";
        let marked = ["\u{feff}", text].concat();
        let forms = [
            text.into(),
            marked.clone().into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            text.replace('\n', "\r").into_bytes(),
            marked.replace('\n', "\r").into_bytes(),
            // Three files, joined.
            "\u{feff}# Grüße 🦀\n\u{feff}0 1\r\u{feff}1 2\n".into(),
        ];
        for form in forms {
            assert_eq!(decode(&form).as_deref(), Ok(text), "{form:x?}");
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
        assert_eq!(
            decode(b"0 1\r\n1 2\r\n").as_deref(),
            Ok("0 1\r\n1 2\r\n"),
            "parsers read these line ends"
        );
    }

    #[test]
    fn other_files_are_refused_with_their_encoding_and_position() {
        let text = "name = \"x\"\n";
        let utf32 = |mark: [u8; 4]| {
            mark.into_iter().chain(text.bytes().flat_map(|byte| [byte, 0, 0, 0])).collect()
        };
        let cases: [(Vec<u8>, usize, usize, &str); 9] = [
            (b"peers = 4\r\nabout = \"\xfcber\"".into(), 2, 10, ONE_BYTE),
            (b"\xef\xbb\xbf# \xc3\xbc \xfc".into(), 1, 5, ONE_BYTE),
            (b"one\rtwo\r\xfc".into(), 3, 1, ONE_BYTE),
            (b"\x7fELF\x02\x01\x01\0\0\0\0\xff".into(), 1, 12, NO_TEXT),
            (utf16(text, u16::to_le_bytes), 1, 1, UNMARKED_UTF_16),
            (utf16(text, u16::to_be_bytes), 1, 1, UNMARKED_UTF_16),
            (b"\xff\xfea".into(), 1, 1, DAMAGED_UTF_16),
            (b"\xff\xfe\x00\xd8a\0".into(), 1, 1, DAMAGED_UTF_16),
            (utf32([0xff, 0xfe, 0, 0]), 1, 1, UTF_32),
        ];
        for (bytes, line, column, reason) in cases {
            assert_eq!(decode(&bytes), Err(TextError { line, column, reason }), "{bytes:x?}");
        }
    }
}
