//! Proof of stake in a state: who may produce the next block, and how evidence of double signing
//! slashes stakes.

use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_machine::{Bytes, wire};

use super::{Coin, State};
use crate::coins::Coins;
use crate::stake::{Stakes, StakesEdit};
use crate::{
    Address, Amount, Block, BlockError, EVIDENCE_MAX, Evidence, EvidenceError, Height, Rules, Seal,
    SlashedStake, stake_draw, stake_threshold,
};

impl State {
    /// Returns the amount that `owner` has staked. It is zero unless the chain uses proof of stake.
    pub fn stake_of(&self, owner: &Address) -> Amount {
        self.stakes.as_ref().map_or(Amount::ZERO, |stakes| stakes.staked(owner))
    }

    /// Returns the stake with which `owner` can win the next block: the lowest amount that the
    /// owner had staked after any of the last `stake_depth` + 1 blocks. Blocks of earlier eras do
    /// not count, so all stakes can win the block after an era block.
    pub fn eligible_stake(&self, owner: &Address) -> Amount {
        self.stakes
            .as_ref()
            .map_or(Amount::ZERO, |stakes| stakes.eligible(owner, self.era_height()))
    }

    /// Returns an upper bound of the eligible stake of `owner` for a block whose parent has the
    /// height `parent`. That block may be on another branch, which has the blocks up to the height
    /// `shared` in common with this branch. Returns `None` if this state does not know the relevant
    /// stakes.
    ///
    /// The bound exists even for blocks above this state, because stake must be locked for
    /// `stake_depth` blocks before it can win a block.
    pub fn eligible_stake_max(
        &self,
        owner: &Address,
        shared: Height,
        parent: Height,
    ) -> Option<Amount> {
        self.stakes.as_ref()?.eligible_max(owner, self.era_height(), shared, parent)
    }

    /// Returns the sum of all stakes.
    pub fn stake_total(&self) -> Amount {
        self.stakes.as_ref().map_or(Amount::ZERO, |stakes| stakes.total())
    }

    /// Returns all stakes, sorted by owner.
    pub fn stakes(&self) -> Vec<(Address, Amount)> {
        self.stakes.iter().flat_map(|stakes| stakes.iter()).collect()
    }

    /// Returns the height at which `owner` was last slashed.
    pub fn last_slashed_at(&self, owner: &Address) -> Option<Height> {
        self.stakes.as_ref()?.last_slashed_at(owner)
    }

    /// Validates evidence for the next block. Returns the amount that the evidence would slash.
    pub fn check_evidence(
        &self,
        rules: &Rules,
        evidence: &Evidence,
    ) -> Result<Amount, EvidenceError> {
        let edit = self.stakes.as_ref().map(|stakes| stakes.edit());
        let slashed =
            self.slashed_stake(rules, &self.coins, edit.as_ref(), evidence, self.height.next())?;
        Ok(slashed.amount)
    }

    /// Selects valid evidence for the next block: at most one piece for each owner and at most
    /// [`EVIDENCE_MAX`] pieces. Also returns the reward that the block's producer may claim for the
    /// selected evidence.
    pub fn usable_evidence<'a>(
        &self,
        rules: &Rules,
        candidates: impl IntoIterator<Item = &'a Evidence>,
    ) -> (Vec<Evidence>, Amount) {
        let mut chosen: Vec<Evidence> = Vec::new();
        let mut reward = Amount::ZERO;
        let mut bytes_left = rules.payload_bytes_max();
        for evidence in candidates {
            if chosen.len() == EVIDENCE_MAX {
                break;
            }
            if chosen.iter().any(|other| other.key() == evidence.key()) {
                continue;
            }
            let Some(left) = bytes_left.checked_sub(wire::encoded_len(evidence)) else { continue };
            let Ok(lost) = self.check_evidence(rules, evidence) else { continue };
            bytes_left = left;
            let share = rules.stake.map_or(Amount::ZERO, |stake| stake.finder_reward(lost));
            reward = reward.checked_add(share).expect("stakes are part of the supply");
            chosen.push(evidence.clone());
        }
        (chosen, reward)
    }

    /// Returns the stakes, if the chain uses proof of stake.
    pub(crate) const fn stake_tables(&self) -> Option<&Arc<Stakes>> {
        self.stakes.as_ref()
    }

    /// Returns whether a UTXO in the set was slashed.
    pub(super) fn is_slashed(&self, coin: &Coin) -> bool {
        self.stakes.as_ref().is_some_and(|stakes| stakes.is_slashed(coin))
    }

    /// Validates that the stake of a block's producer has won the block, if the era uses proof of
    /// stake.
    pub(super) fn check_stake_seal(
        &self,
        block: &Block,
        seed: &Bytes<32>,
    ) -> Result<(), BlockError> {
        let Some(stakes) = self.producing_stakes() else { return Ok(()) };
        let header = block.header();
        let Seal::Stake { key, difficulty, .. } = header.seal else {
            return Err(BlockError::Stake { difficulty: 0, got: Amount::ZERO });
        };
        let owner = key.address();
        let got = stakes.eligible(&owner, self.era_height());
        let kernel = stake_draw(seed, &owner, header.time.as_secs());
        let has_won = stake_threshold(got, difficulty).is_some_and(|threshold| kernel <= threshold);
        if has_won { Ok(()) } else { Err(BlockError::Stake { difficulty, got }) }
    }

    /// Validates a block's evidence and returns the stakes that it slashes. `coins` and `stakes`
    /// are those after the block's transactions.
    pub(super) fn slashed_by(
        &self,
        rules: &Rules,
        coins: &Coins,
        stakes: Option<&StakesEdit>,
        block: &Block,
    ) -> Result<Vec<SlashedStake>, BlockError> {
        let evidence = block.evidence();
        if evidence.len() > EVIDENCE_MAX {
            return Err(BlockError::EvidenceCount { expected: EVIDENCE_MAX, got: evidence.len() });
        }
        let mut losses: Vec<SlashedStake> = Vec::with_capacity(evidence.len());
        for (index, evidence) in evidence.iter().enumerate() {
            let slashed = self.slashed_stake(rules, coins, stakes, evidence, block.height());
            let slashed = slashed.map_err(|error| BlockError::Evidence { index, error })?;
            if losses.iter().any(|other| other.owner == slashed.owner) {
                return Err(BlockError::Evidence {
                    index,
                    error: EvidenceError::Used { got: block.height() },
                });
            }
            losses.push(slashed);
        }
        Ok(losses)
    }

    /// Returns the stakes after a block at `height`, and the entries for
    /// [`Undo::forgotten`](super::Undo::forgotten).
    pub(super) fn stakes_after(
        &self,
        height: Height,
        edit: Option<StakesEdit>,
        losses: &[SlashedStake],
    ) -> (Option<Arc<Stakes>>, Vec<(Address, Amount)>) {
        let Some((stakes, mut edit)) = self.stakes.as_ref().zip(edit) else {
            return (None, Vec::new());
        };
        losses.iter().for_each(|slashed| edit.slash(slashed, height));
        let (after, forgotten) = stakes.connect(edit);
        (Some(Arc::new(after)), forgotten)
    }

    /// Validates evidence for a block at `height` and returns the stake that it slashes. Anybody
    /// can make up evidence against a new key, so the checks that cost most come last.
    fn slashed_stake(
        &self,
        rules: &Rules,
        coins: &Coins,
        edit: Option<&StakesEdit>,
        evidence: &Evidence,
        height: Height,
    ) -> Result<SlashedStake, EvidenceError> {
        let Some(stake) = rules.stake.filter(|stake| stake.slasher) else {
            return Err(EvidenceError::Off);
        };
        let (Some(stakes), Some(edit)) = (self.producing_stakes(), edit) else {
            return Err(EvidenceError::Off);
        };
        let signed_at = evidence.height();
        if signed_at > height {
            return Err(EvidenceError::Early { expected: height, got: signed_at });
        }
        let last_valid = Height(signed_at.0.saturating_add(stake.unbonding));
        if height > last_valid {
            return Err(EvidenceError::Expired { expected: last_valid, got: signed_at });
        }
        let owner = evidence.key().ok_or(EvidenceError::Form)?.address();
        if let Some(got) =
            stakes.last_slashed_at(&owner).filter(|slashed_at| *slashed_at >= signed_at)
        {
            return Err(EvidenceError::Used { got });
        }
        let mut slashed = SlashedStake { owner, amount: Amount::ZERO, coins: 0 };
        let locked = edit.locked_by(owner).filter_map(|outpoint| coins.get(outpoint));
        for coin in
            locked.filter(|coin| stakes.is_slashable(coin, height) && !stakes.is_slashed(coin))
        {
            slashed.amount = slashed
                .amount
                .checked_add(coin.output.amount)
                .expect("stakes are part of the supply");
            slashed.coins += 1;
        }
        if slashed.coins == 0 {
            return Err(EvidenceError::NoStake);
        }
        // A producer forgets what it has signed when an era ends, and heights can then repeat.
        evidence.check(self.era_id(rules))?;
        Ok(slashed)
    }
}

/// Returns the amount that a block's producer may claim for the stakes that its evidence slashes.
pub(super) fn finder_reward(rules: &Rules, losses: &[SlashedStake]) -> Amount {
    let Some(stake) = rules.stake else { return Amount::ZERO };
    let shares = losses.iter().map(|slashed| stake.finder_reward(slashed.amount));
    Amount::checked_sum(shares).expect("stakes are part of the supply")
}
