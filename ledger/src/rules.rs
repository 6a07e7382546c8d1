//! The ledger rules of a chain, and the money that it issues.

use serde::{Deserialize, Serialize};

use crate::{Amount, ChainId, Height};

/// The bytes that a block needs for everything but transactions and evidence: its header, its
/// coinbase, and lengths.
pub(crate) const BLOCK_OVERHEAD: usize = 512;

/// The ledger parameters in a genesis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LedgerParams {
    /// The amount that the producer of the first block may claim in addition to the fees.
    pub subsidy: Amount,
    /// The number of blocks between two halvings of the subsidy.
    pub halving_interval: u64,
    /// The number of blocks after which a coinbase output can be spent.
    pub maturity: u64,
    /// The longest encoding of a block, in bytes, without its certificate.
    pub block_bytes_max: u32,
    /// The lowest fee with which the mempool accepts a transaction. Blocks may contain transactions
    /// with lower fees.
    pub fee_min: Amount,
}

/// The rules for connecting blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The id of the chain, which transactions and coinbases carry. Headers and votes carry that of
    /// their [era](crate::Era).
    pub chain: ChainId,
    /// The ledger parameters.
    pub params: LedgerParams,
    /// The rules for stakes; `None` unless the chain uses proof of stake, or did in an earlier era.
    pub stake: Option<StakeRules>,
}

/// The rules for stakes on a proof-of-stake chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StakeRules {
    /// The number of blocks throughout which stake must be locked before its owner can produce the
    /// next block with it.
    pub depth: u32,
    /// The number of blocks after which unbonding stake can be spent.
    pub unbonding: u64,
    /// Whether stake is slashed if its owner signs two blocks with the same height or time.
    pub slasher: bool,
    /// The share of a slashed stake that the producer of the block with the evidence may claim, in
    /// 256ths.
    pub finder_share: u8,
}

impl StakeRules {
    /// Returns the amount that the producer of a block may claim for evidence that slashes `lost`.
    /// The rest is burnt.
    pub fn finder_reward(&self, lost: Amount) -> Amount {
        // The share is less than 256/256, so the reward is less than `lost` and fits into 64 bits.
        Amount((u128::from(lost.0) * u128::from(self.finder_share) / 256) as u64)
    }
}

impl Rules {
    /// Returns the space for transactions and evidence in a block, in bytes.
    ///
    /// Everything that accepts transactions or fills blocks uses this limit, so that no transaction
    /// is accepted that no block can include.
    pub const fn payload_bytes_max(&self) -> usize {
        (self.params.block_bytes_max as usize).saturating_sub(BLOCK_OVERHEAD)
    }

    /// Returns the amount that the producer of the block at `height` may claim in addition to the
    /// fees. It is zero for the genesis.
    pub const fn subsidy(&self, height: Height) -> Amount {
        let Some(blocks_before) = height.0.checked_sub(1) else { return Amount::ZERO };
        let halvings = blocks_before / self.params.halving_interval;
        if halvings < 64 { Amount(self.params.subsidy.0 >> halvings) } else { Amount::ZERO }
    }

    /// Returns the sum of all subsidies up to and including `height`. Saturates at `u64::MAX`.
    pub fn issued(&self, height: Height) -> Amount {
        let interval = self.params.halving_interval;
        let mut blocks_left = height.0;
        let mut total = 0_u64;
        for halvings in 0..64 {
            let subsidy = self.params.subsidy.0 >> halvings;
            let blocks = blocks_left.min(interval);
            total = total.saturating_add(subsidy.saturating_mul(blocks));
            blocks_left -= blocks;
            if subsidy == 0 || blocks_left == 0 {
                break;
            }
        }
        Amount(total)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(subsidy: u64, halving_interval: u64) -> Rules {
        let fee_min = Amount::ZERO;
        let subsidy = Amount(subsidy);
        let params =
            LedgerParams { subsidy, halving_interval, maturity: 0, block_bytes_max: 0, fee_min };
        Rules { chain: ChainId::default(), params, stake: None }
    }

    #[test]
    fn the_subsidy_is_halved_after_each_interval() {
        let rules = rules(50, 3);
        let subsidies: alloc::vec::Vec<u64> =
            (0..=22).map(|height| rules.subsidy(Height(height)).0).collect();
        assert_eq!(
            subsidies,
            [0, 50, 50, 50, 25, 25, 25, 12, 12, 12, 6, 6, 6, 3, 3, 3, 1, 1, 1, 0, 0, 0, 0]
        );
        assert_eq!(rules.subsidy(Height(u64::MAX)), Amount::ZERO);
    }

    #[test]
    fn the_issued_amount_is_the_sum_of_all_subsidies() {
        for (subsidy, interval) in [(50, 3), (1, 1), (0, 7), (1_000, 1), (7, 100)] {
            let rules = rules(subsidy, interval);
            let mut total = 0;
            for height in 0..=60 {
                total += rules.subsidy(Height(height)).0;
                assert_eq!(
                    rules.issued(Height(height)),
                    Amount(total),
                    "subsidy {subsidy}, halved every {interval} blocks, height {height}"
                );
            }
        }
        // Bitcoin issues slightly less than 21 million coins.
        let bitcoin = rules(50 * Amount::COIN, 210_000);
        assert_eq!(bitcoin.issued(Height(u64::MAX)), Amount(2_099_999_997_690_000));
        assert_eq!(
            rules(u64::MAX, u64::MAX).issued(Height(u64::MAX)),
            Amount(u64::MAX),
            "must saturate"
        );
    }
}
