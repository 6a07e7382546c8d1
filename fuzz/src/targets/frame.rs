//! Reads frames from a stream of arbitrary bytes.
#![no_main]

use futures::executor::block_on;
use futures::io::Cursor;
use libfuzzer_sys::fuzz_target;
use synod_node::net::frame;

/// The length of the longest accepted frame. It is so short that the fuzzer also creates longer
/// frames.
const BYTES_MAX: usize = 1_000;

fuzz_target!(|data: &[u8]| {
    let mut stream = Cursor::new(data);
    let mut written = Vec::new();
    while let Ok(Some(bytes)) = block_on(frame::read(&mut stream, BYTES_MAX)) {
        assert!(bytes.len() <= BYTES_MAX, "a frame must have at most `BYTES_MAX` bytes");
        written.extend((bytes.len() as u32).to_le_bytes());
        written.extend(bytes);
    }
    assert!(data.starts_with(&written), "the frames that were read must be those in the stream");
});
