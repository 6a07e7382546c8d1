//! Bytes of any length as hexadecimal text.
//!
//! The functions are inline, so that optimised callers get optimised loops.

/// Two lower-case digits per byte.
#[inline]
pub fn encode(bytes: &[u8]) -> String {
    let pair = |byte: &u8| [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]];
    let pairs: Vec<[u8; 2]> = bytes.iter().map(pair).collect();
    String::from_utf8(pairs.into_flattened()).expect("digits are ASCII")
}

/// Returns `None` unless `text` is an even number of hexadecimal digits.
#[inline]
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let (pairs, []) = text.as_bytes().as_chunks() else { return None };
    // Random digits would mislead the processor at each branch, so the loops have none.
    let value = |digit: u8| (digit & 15) + 9 * (digit >> 6);
    let are_digits = text.bytes().fold(true, |all, digit| all & digit.is_ascii_hexdigit());
    are_digits.then(|| pairs.iter().map(|&[high, low]| value(high) << 4 | value(low)).collect())
}

const DIGITS: &[u8; 16] = b"0123456789abcdef";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hexadecimal_text_is_written_and_parsed() {
        assert_eq!(encode(&[0x00, 0xab, 0x7f]), "00ab7f");
        assert_eq!(decode("00AB7f"), Some(vec![0x00, 0xab, 0x7f]));
        assert_eq!(decode(""), Some(Vec::new()));
        for text in ["0", "00a", "0g", "+0", "ä"] {
            assert_eq!(decode(text), None, "{text:?}");
        }
    }
}
