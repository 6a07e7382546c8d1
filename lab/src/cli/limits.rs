//! The limits of options that determine a size together. Those of single options are in their
//! parsers.

use synod_localnet::bench::SyncSize;
use synod_resources::memory::{MemoryBound, MemoryNeed};

use crate::error::CommandError;

/// Checks the lists of a simulated attack, given by their lengths. An empty list stands for a few
/// defaults, and counts as one value.
pub(super) fn check_attack_grid(lengths: &[usize]) -> Result<(), CommandError> {
    let cells = lengths.iter().map(|length| (*length).max(1)).fold(1, usize::saturating_mul);
    check("`--sim`", cells, ATTACK_CELLS_MAX, "combinations of the listed values")
}

/// Checks the chain of `synod bench sync`, which is built in memory.
pub(super) fn check_sync_size(size: SyncSize, bound: MemoryBound) -> Result<(), CommandError> {
    let blocks = size.empty.saturating_add(size.full);
    let payments = size.full.saturating_mul(size.payments);
    check("`--empty` and `--full-blocks`", blocks, SYNC_BLOCKS_MAX, "blocks together")?;
    check("`--payments`", size.payments, SYNC_BLOCK_PAYMENTS_MAX, "transactions in a block")?;
    check("`--full-blocks`", payments, SYNC_PAYMENTS_MAX, "transactions in all blocks")?;
    bound.check(&MemoryNeed::of_chain(blocks, payments)).map_err(CommandError::usage)
}

fn check(options: &str, got: usize, max: usize, things: &str) -> Result<(), CommandError> {
    if got > max {
        let message = format!("{options}: expected at most {max} {things}, got {got}");
        return Err(CommandError::usage(message));
    }
    Ok(())
}

/// As many as the cells of an experiment.
const ATTACK_CELLS_MAX: usize = 10_000;
/// More than Bitcoin's chain has.
const SYNC_BLOCKS_MAX: usize = 2_000_000;
/// So many transactions of 199 bytes fit into the benchmark's blocks of 1 MiB.
const SYNC_BLOCK_PAYMENTS_MAX: usize = 5_250;
/// Each transaction halves a UTXO. After some more, the UTXOs no longer cover the fee.
const SYNC_PAYMENTS_MAX: usize = 3_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attack_has_at_most_ten_thousand_combinations() {
        assert!(check_attack_grid(&[100, 0, 100]).is_ok());
        assert!(check_attack_grid(&[10_001]).is_err());
        assert!(check_attack_grid(&[usize::MAX, 2]).is_err());
    }

    #[test]
    fn the_chain_of_the_benchmark_is_allowed_up_to_each_limit() {
        let is_allowed = |empty, full, payments, bytes| {
            check_sync_size(SyncSize { empty, full, payments }, MemoryBound::stated(bytes)).is_ok()
        };
        assert!(is_allowed(1_999_999, 1, 5_250, 1e12));
        assert!(is_allowed(0, 3_000, 1_000, 1e12));
        assert!(!is_allowed(2_000_000, 1, 1, 1e12));
        assert!(!is_allowed(0, 1, 5_251, 1e12));
        assert!(!is_allowed(0, 3_001, 1_000, 1e12));
        assert!(!is_allowed(usize::MAX, usize::MAX, usize::MAX, 1e12));
        assert!(!is_allowed(0, 3_000, 1_000, 1e9));
    }
}
