//! Reads a file as each kind of table. What is read must keep the promises of its type.

use synod_machine::text::decode;
use synod_tables::{Choices, arrivals, edges, history, latencies, stakes};

/// The limits are so low that the fuzzer exceeds them.
const ROWS_MAX: usize = 20;
const PEERS: u32 = 2_000;
const RATE_MAX: f64 = 1e6;

/// A first line such as `#stake=2` has the choices, which a user writes behind the path.
pub(super) fn run(data: &[u8]) {
    let Ok(text) = decode(data) else { return };
    let (first, rest) = text.split_once('\n').unwrap_or_default();
    let (_, choices) = Choices::split(first);
    let text = if choices == Choices::NONE { &text } else { rest };
    if let Ok(read) = arrivals::read(text, choices, ROWS_MAX, RATE_MAX) {
        assert!((1..=ROWS_MAX).contains(&read.nanos.len()), "{read:?}");
        assert!(read.nanos.is_sorted(), "{read:?}");
        if let Some(rates) = &read.rates {
            assert_eq!(rates.len(), read.nanos.len(), "each time must have a rate");
            assert!(rates.iter().all(|rate| (0.0..=RATE_MAX).contains(rate)), "{read:?}");
        }
    }
    if let Ok(read) = edges::read(text, choices, PEERS, ROWS_MAX) {
        assert!((1..=ROWS_MAX).contains(&read.links.len()), "{read:?}");
        assert!(read.links.is_sorted_by(|one, next| one < next), "{read:?}");
        assert!(read.links.iter().all(|&(low, high)| low < high && high < PEERS), "{read:?}");
    }
    if let Ok(read) = history::read(text, choices, ROWS_MAX) {
        assert!(read.calls.len() <= ROWS_MAX, "{read:?}");
        assert!(read.calls.iter().all(|call| call.begin <= call.end), "{read:?}");
    }
    if let Ok(read) = latencies::read(text, choices, &[]) {
        for (from, name) in read.names.iter().enumerate() {
            assert_eq!(read.find(name), Some(from), "a place must be found by its name");
            for millis in (0..read.names.len()).filter_map(|to| read.between(from, to)) {
                assert!((0.0..=latencies::LATENCY_MS_MAX).contains(&millis), "{read:?}");
            }
        }
    }
    if let Ok(read) = stakes::read(text, choices, ROWS_MAX) {
        assert!((1..=ROWS_MAX).contains(&read.stakes.len()), "{read:?}");
        assert!([0, read.stakes.len()].contains(&read.regions.len()), "{read:?}");
        assert!(read.stakes.iter().all(|stake| (1..=1_000_000_000).contains(stake)), "{read:?}");
    }
}
