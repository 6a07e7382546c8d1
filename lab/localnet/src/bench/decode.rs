//! The speed of decoding a full block, including the check that its encoding is canonical.

use std::hint::black_box;
use std::time::Duration;

use synod_peer::codec;

use crate::bench::chain_builder::ChainBuilder;
use crate::bench::{BenchReport, Figure, median, timed};

/// The number of transactions in a full block of one megabyte.
const PAYMENTS: usize = 3_000;
/// How often the block is decoded.
const ROUNDS: usize = 31;
/// The minimum speed, in megabytes per second.
const MEGABYTES_MIN: f64 = 100.0;

/// Measures how many megabytes of a full block a node decodes per second.
pub fn decode() -> BenchReport {
    let mut builder = ChainBuilder::new(4_000, Duration::from_secs(3_600));
    let bytes = codec::encode_block(&builder.next(PAYMENTS));
    let rates = (0..ROUNDS).map(|_| {
        let (block, time) =
            timed(|| codec::decode_block(black_box(&bytes)).expect("our own block"));
        black_box(block);
        bytes.len() as f64 / 1e6 / time.as_secs_f64()
    });
    let figure = Figure {
        value: median(rates.collect()),
        unit: "MB/s per core",
        note: format!("a block of {} bytes, {PAYMENTS} transactions", bytes.len()),
    };
    BenchReport::with_floor("decode", figure, MEGABYTES_MIN)
}
