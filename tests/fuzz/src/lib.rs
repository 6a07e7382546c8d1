//! The fuzz targets, and what they share: checks, and valid samples.
//!
//! Most targets use the fuzzer's bytes twice: as input for the decoder, and as a list of edits to
//! valid samples. Decoders reject most random bytes at the first length or tag; edited samples
//! reach the code behind it without a corpus. Targets for longer texts start from
//! `tests/fuzz/seeds`.
//!
//! The samples contain numbers whose encodings differ in length, such as 5, 300, 70,000 and 2^40.

pub mod agreement;
pub mod overlays;
pub mod peers;
pub mod samples;
pub mod targets;
pub mod validators;

use std::fmt::{Debug, Display};
use std::str::FromStr;

use synod_machine::{Wire, wire};

/// The length of one edit: a position (two bytes) and a bit mask (one byte).
const EDIT_BYTES: usize = 3;

/// Decodes `data`, and each of the `samples` after editing it, as a `T`. Checks that each decoded
/// value encodes to the same bytes, and calls `inspect` with the value.
pub fn check_wire<T: Wire>(data: &[u8], samples: &[T], mut inspect: impl FnMut(&T)) {
    let mut check = |bytes: &[u8]| {
        let Ok(value) = wire::decode::<T>(bytes) else { return };
        assert_eq!(wire::encode(&value), bytes, "a value must have only one encoding");
        assert_eq!(
            value.encoded_len(),
            bytes.len(),
            "`encoded_len` must return the length of the encoding"
        );
        assert!(bytes.len() <= T::BYTES_MAX, "an encoding must have at most `BYTES_MAX` bytes");
        assert!(!value.kind().is_empty(), "every value must have a kind");
        inspect(&value);
    };
    check(data);
    for sample in samples {
        let bytes = wire::encode(sample);
        assert!(wire::decode::<T>(&bytes).is_ok(), "the sample must be valid");
        check(&edited(bytes, data));
    }
}

/// Parses `data` and an edited `sample` as text. Checks that each parsed value stays the same when
/// it is written and parsed again.
pub fn check_text<T: PartialEq + Debug>(
    data: &[u8],
    sample: &str,
    parse: impl Fn(&str) -> Option<T>,
    write: impl Fn(&T) -> String,
) {
    let check = |bytes: &[u8]| {
        let Ok(text) = std::str::from_utf8(bytes) else { return };
        let Some(value) = parse(text) else { return };
        let written = write(&value);
        assert_eq!(
            parse(&written).as_ref(),
            Some(&value),
            "{written:?} must be parsed as the value that was written"
        );
    };
    assert!(parse(sample).is_some(), "the sample must be valid");
    check(data);
    check(&edited(sample.as_bytes().to_vec(), data));
}

/// Does the same as [`check_text`] for a type that implements [`FromStr`] and [`Display`].
pub fn check_display<T: PartialEq + Debug + Display + FromStr>(data: &[u8], sample: &str) {
    check_text(data, sample, |text| text.parse::<T>().ok(), ToString::to_string);
}

/// Applies the edits in `data` to `bytes`. Each edit flips bits of one byte, or appends a byte if
/// its position is beyond the end. If `data` ends with an incomplete edit, the first byte of that
/// edit is the number of bytes to remove from the end of the result.
pub fn edited(mut bytes: Vec<u8>, data: &[u8]) -> Vec<u8> {
    let edits = data.chunks_exact(EDIT_BYTES);
    let removed_count = edits.remainder().first().copied();
    for edit in edits {
        let position = usize::from(u16::from_le_bytes([edit[0], edit[1]]));
        if position < bytes.len() {
            bytes[position] ^= edit[2];
        } else {
            bytes.push(edit[2]);
        }
    }
    if let Some(count) = removed_count {
        bytes.truncate(bytes.len().saturating_sub(usize::from(count)));
    }
    bytes
}
