//! States across eras: era blocks, and the blocks of eras that have ended.
//!
//! A state knows only the eras up to its tip, so its tip alone determines it, whatever eras follow.

use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_machine::Bytes;

use super::{Coin, Signatures, State, Undo};
use crate::stake::Stakes;
use crate::{Amount, Block, BlockError, ChainId, Era, Genesis, Height, Rules};

impl State {
    /// Returns the era of the last block, unless it is the first.
    pub const fn era(&self) -> Option<&Era> {
        self.era.as_ref()
    }

    /// Returns the id of the era of the last block, which the header of the next block inherits.
    pub fn era_id(&self, rules: &Rules) -> ChainId {
        self.era().map_or(rules.chain, Era::id)
    }

    /// Returns the amount that era blocks have added to the supply as new stakes.
    pub fn stake_from_eras(&self) -> Amount {
        self.era().map_or(Amount::ZERO, Era::stake_from_eras)
    }

    /// Like [`connect_with_seed`](Self::connect_with_seed), but for a block of any era of
    /// `genesis`, era blocks included.
    ///
    /// The next era block vouches for the seals of a past era, so `seed` is not used there. The
    /// size, the transactions and the evidence are checked as ever.
    pub fn connect_in(
        &self,
        genesis: &Genesis,
        rules: &Rules,
        block: &Block,
        signatures: Signatures,
        seed: &Bytes<32>,
    ) -> Result<(Self, Arc<Undo>), BlockError> {
        match self.next_era(genesis) {
            Some(era) if era.block().id() == block.id() => self.begin_era(era, block),
            Some(_) => self.extend_era(rules, block, signatures, None),
            None => self.extend_era(rules, block, signatures, Some(seed)),
        }
    }

    /// Returns the era that follows that of the last block.
    pub(crate) fn next_era<'a>(&self, genesis: &'a Genesis) -> Option<&'a Era> {
        // The list begins with era 2.
        genesis.eras().get(self.era().map_or(0, |era| era.number() as usize - 1))
    }

    /// Returns the height of the first block of the era.
    pub(crate) fn era_height(&self) -> Height {
        self.era().map_or(Height::GENESIS, Era::height)
    }

    /// Returns the stakes if they produce the blocks of this era. Under other engines they are only
    /// kept.
    pub(super) fn producing_stakes(&self) -> Option<&Arc<Stakes>> {
        let is_other_engine = self.era().is_some_and(|era| era.engine.stake_rules().is_none());
        if is_other_engine { None } else { self.stakes.as_ref() }
    }

    /// Returns to the previous era if the era block has just been disconnected.
    pub(super) fn in_era_of_tip(mut self) -> Self {
        if let Some(left) = self.era.take_if(|era| era.height() > self.height) {
            self.era = left.previous().cloned();
            if !left.inherits_stakes() {
                self.stakes = None;
            }
        }
        self
    }

    fn begin_era(&self, era: &Era, block: &Block) -> Result<(Self, Arc<Undo>), BlockError> {
        self.check_place_and_root(block)?;
        let height = block.height();
        let mut coins = self.coins.edit(era.stakes.len());
        for (outpoint, output) in block.coinbase().created_outputs() {
            coins.insert(outpoint, Coin { output, height, coinbase: false });
        }
        let first_stakes = || Some(Arc::new(Stakes::empty(era.stake_rules()?, self.height)));
        let (stakes, forgotten) = match self.stakes.clone().or_else(first_stakes) {
            Some(before) => {
                let mut edit = before.edit();
                for (outpoint, output) in block.coinbase().created_outputs() {
                    edit.lock(outpoint, &output);
                }
                let (after, forgotten) = before.connect(edit);
                (Some(Arc::new(after)), forgotten)
            }
            None => (None, Vec::new()),
        };
        let supply = self.supply.checked_add(era.created_stake());
        let after = Self {
            coins: coins.finish(),
            height,
            supply: supply.expect("a valid era stays within the maximum supply"),
            tip: block.id(),
            stakes,
            era: Some(era.clone()),
        };
        Ok((after, Arc::new(Undo { forgotten, ..Undo::default() })))
    }
}
