//! Decodes the text files that people write.

use alloc::string::String;

use encoding_rs::{DecoderResult, UTF_8};

/// Why a file cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct TextError {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1.
    pub column: usize,
    /// What is wrong, and what to do.
    pub reason: &'static str,
}

/// Decodes UTF-8, and UTF-16 that begins with a byte-order mark.
///
/// Byte-order marks at the beginning of the text and of lines, where joined files have them, are
/// removed. A carriage return without a line feed, the line end of old Macs, becomes a line feed.
pub fn decode(bytes: &[u8]) -> Result<String, TextError> {
    let mut decoder = UTF_8.new_decoder();
    // The text can be a secret: with this capacity it is written to one place in memory.
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(capacity.expect("the bytes fit into the memory"));
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    let text = with_plain_lines(text);
    if result == DecoderResult::InputEmpty {
        return Ok(text);
    }
    Err(TextError {
        line: text.matches('\n').count() + 1,
        column: text.rsplit('\n').next().unwrap_or_default().chars().count() + 1,
        reason: "the file is not UTF-8; save it as UTF-8",
    })
}

/// Converts line ends, and removes byte-order marks from the beginning of lines, in place.
fn with_plain_lines(text: String) -> String {
    let mut bytes = text.into_bytes();
    for at in 0..bytes.len() {
        if bytes[at] == b'\r' && bytes.get(at + 1) != Some(&b'\n') {
            bytes[at] = b'\n';
        }
    }
    let mut text = String::from_utf8(bytes).expect("only ASCII was replaced");
    if text.contains(BYTE_ORDER_MARK) {
        let mut begins_line = true;
        text.retain(|letter| {
            let is_mark = begins_line && letter == BYTE_ORDER_MARK;
            begins_line = is_mark || letter == '\n';
            !is_mark
        });
    }
    text
}

const BYTE_ORDER_MARK: char = '\u{feff}';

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
    fn other_files_are_refused_with_their_position() {
        let cases: [(&[u8], usize, usize); 6] = [
            (b"peers = 4\r\nabout = \"\xfcber\"", 2, 10),
            (b"\xef\xbb\xbf# \xc3\xbc \xfc", 1, 5),
            (b"one\rtwo\r\xfc", 3, 1),
            (b"\x7fELF\x02\x01\x01\0\0\0\0\xff", 1, 12),
            (b"\xff\xfea", 1, 1),
            (b"\xff\xfe\x00\xd8a\0", 1, 1),
        ];
        for (bytes, line, column) in cases {
            let error = decode(bytes).expect_err("the bytes are no text");
            assert_eq!((error.line, error.column), (line, column), "{bytes:x?}");
            assert!(error.reason.ends_with("save it as UTF-8"));
        }
    }
}
