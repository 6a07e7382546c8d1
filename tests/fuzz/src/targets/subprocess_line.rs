//! Reads the answers of a protocol's child process, and the values that its validators exchange.

use synod_subprocess::fuzzing::{read_answer, read_value};

use crate::edited;

/// The first line is an answer. The other bytes are edits to the encodings of its values.
pub(super) fn run(data: &[u8]) {
    read_value(data);
    let mut parts = data.splitn(2, |byte| *byte == b'\n');
    let line = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let edits = parts.next().unwrap_or_default();
    for encoding in read_answer(&line).unwrap_or_default() {
        read_value(&edited(encoding, edits));
    }
}
