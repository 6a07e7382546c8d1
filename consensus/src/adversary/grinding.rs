//! A wallet that grinds the lottery of a proof-of-stake chain.

use synod_ledger::{Block, Lottery, SecretKey};
use synod_machine::{Bytes, Time};

use super::proof_of_stake::{Win, empty_block};
use crate::pos::LastSigned;
use crate::replica::Replica;

/// A wallet that grinds the lottery: it makes many variants of each block, and publishes the one
/// after which it wins again first. With [`Lottery::Epoch`], it can only choose one bit of the seed
/// for the epoch after the next. It does so with the last block of an epoch, because the other bits
/// are known then.
///
/// It signs only one of the blocks for a height or a second that it publishes, so there is no
/// evidence against it.
#[derive(Clone, Debug, Default)]
pub struct GrindingMinter {
    last_signed: LastSigned,
}

/// The number of variants that a [`GrindingMinter`] tries.
const VARIANTS: u64 = 1_000;
/// The number of variants that it tries for the last block of an epoch. One of them has the other
/// bit, almost certainly.
const EPOCH_VARIANTS: u64 = 16;
/// The number of seconds after a variant in which a [`GrindingMinter`] looks for its next win.
const SEARCH_SECS: u64 = 600;

impl GrindingMinter {
    /// The next block on the tip of `replica`, if the wallet wins the current second.
    pub fn block(&mut self, now: Time, replica: &Replica, secret: &SecretKey) -> Option<Block> {
        let pos = replica.chain().pos()?;
        let tree = replica.tree();
        let tip = tree.get(&replica.tip())?;
        let address = secret.address();
        let second = now.as_secs();
        let height = tip.height().next();
        if !replica.is_settled()
            || !replica.has_reached_era()
            || second <= tip.header().time.as_secs()
            || !self.last_signed.allows(height, second)
        {
            return None;
        }
        let difficulty = pos.difficulty_after(tree, &tip.id());
        let stake = replica.state().eligible_stake(&address);
        let next_win = |seed: &Bytes<32>, from: u64, seconds: u64| {
            pos.next_win(seed, &address, stake, difficulty, from..from + seconds)
        };
        next_win(&pos.seed_after(tree, &tip.id()), second, 1)?;
        self.last_signed = LastSigned { height, second };
        let variant =
            |extra| empty_block(replica, tip.header(), secret, Win { difficulty, second }, extra);
        if pos.lottery() == Lottery::Epoch {
            let epoch_blocks = pos.epoch_blocks();
            if !pos.height_in_era(height).is_multiple_of(epoch_blocks) {
                return Some(variant(0));
            }
            let epoch_secs = epoch_blocks * pos.block_time().as_secs();
            let wins = |block: &Block| {
                let seed = pos.seed_of_epoch(tree, block.shared_header());
                let seconds = second + epoch_secs..second + 2 * epoch_secs;
                seconds.filter(|&second| next_win(&seed, second, 1).is_some()).count()
            };
            return (0..EPOCH_VARIANTS).map(variant).max_by_key(wins);
        }
        let mut best = (u64::MAX, variant(0));
        for extra in 1..VARIANTS {
            let block = variant(extra);
            let at = next_win(&block.id().0, second + 1, SEARCH_SECS).unwrap_or(u64::MAX);
            if at < best.0 {
                best = (at, block);
            }
            if at == second + 1 {
                break;
            }
        }
        Some(best.1)
    }
}
