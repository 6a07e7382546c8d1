//! Parses amounts, block ids and hash rates.

use synod_ledger::{Amount, BlockId};
use synod_node_config::{format_hash_rate, parse_hash_rate};

use crate::{check_display, check_text};

/// The limit for checked hash rates. Rounding the highest rates could exceed `u64::MAX`.
const RATE_MAX: u64 = 1 << 60;

pub(super) fn run(data: &[u8]) {
    check_display::<Amount>(data, "12.34567809");
    check_display::<BlockId>(data, &BlockId::default().to_string());
    // Formatting rounds a hash rate to three decimals, so a parsed rate may change when it is
    // formatted and parsed again. The formatted text must not change any more, so that text is
    // compared.
    let parse = |text: &str| {
        parse_hash_rate(text).ok().filter(|rate| *rate < RATE_MAX).map(format_hash_rate)
    };
    check_text(data, "1.5M", parse, Clone::clone);
}
