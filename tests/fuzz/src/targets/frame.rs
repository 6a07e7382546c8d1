//! Reads frames from a stream of arbitrary bytes.

use futures::FutureExt as _;
use futures::io::Cursor;

// A dependency on the node would build all of libp2p.
#[path = "../../../../node/src/net/frame.rs"]
#[allow(unreachable_pub, reason = "the node exports it")]
mod reader;

/// Stands in for the node's type.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FrameRefusal {
    Malformed,
    Oversized,
}

/// The length of the longest accepted frame. It is so short that the fuzzer also creates longer
/// frames.
const BYTES_MAX: usize = 1_000;

pub(super) fn run(data: &[u8]) {
    let mut stream = Cursor::new(data);
    let mut written = Vec::new();
    while let Some(Ok(Some(bytes))) = reader::read(&mut stream, BYTES_MAX).now_or_never() {
        assert!(bytes.len() <= BYTES_MAX, "a frame must have at most `BYTES_MAX` bytes");
        written.extend((bytes.len() as u32).to_le_bytes());
        written.extend(bytes);
    }
    assert!(data.starts_with(&written), "the frames that were read must be those in the stream");
}
