//! The ledger state after a block: the UTXO set, the supply and the stakes.
//!
//! States share their common data. The states after many blocks, or the same state in thousands of
//! simulated nodes, therefore need little more memory than one state.

mod eras;
mod slashing;
mod snapshot;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire};

use self::slashing::finder_reward;
pub use self::snapshot::{Snapshot, SnapshotUpdate};

use crate::check::{check_coins, check_form, check_signatures_batched, has_zero_amount, is_locked};
use crate::coins::{Coins, CoinsEdit};
use crate::stake::Stakes;
use crate::{
    Address, Amount, BLOCK_BYTES_MAX, Block, BlockError, BlockId, CoinView, Era, Genesis, Height,
    OUTPUTS_MAX, OutPoint, Output, OutputKind, Rules, SlashedStake,
};

/// An unspent transaction output (UTXO).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coin {
    /// The amount and the owner.
    pub output: Output,
    /// The height of the block that created the UTXO.
    pub height: Height,
    /// Whether a coinbase created the UTXO, which must then mature before it can be spent. False
    /// for UTXOs of the genesis and of era blocks.
    pub coinbase: bool,
}

impl Coin {
    /// Returns the first height at which the UTXO can be spent.
    pub fn spendable_from(&self, rules: &Rules) -> Height {
        let unbonding = rules.stake.filter(|_| self.output.kind == OutputKind::Unbonding);
        let wait = if self.coinbase {
            rules.params.maturity
        } else {
            unbonding.map_or(0, |stake| stake.unbonding)
        };
        Height(self.height.0.saturating_add(wait))
    }
}

/// The data that [`State::disconnect`] needs, in addition to the block, to restore the previous
/// state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undo {
    /// The UTXOs that the block spent, in the order of its inputs.
    pub spent: Vec<(OutPoint, Coin)>,
    /// The stakes that the block slashed, in the order of its evidence.
    pub losses: Vec<SlashedStake>,
    /// If connecting the block dropped the oldest stake table: the entries of that table that
    /// differ from the table after it.
    pub forgotten: Vec<(Address, Amount)>,
}

impl Wire for Undo {
    /// The undo data of a block is shorter than the longest block: a spent output takes at most 75
    /// bytes and a dropped stake entry 30, whereas the input that spent the UTXO or changed the
    /// stake takes at least 132 bytes of a block.
    const BYTES_MAX: usize = BLOCK_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "undo"
    }
}

/// Whether [`State::connect`] verifies signatures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signatures {
    /// Verify them, in batches.
    Check,
    /// Skip them, because this node has verified the block before.
    Trust,
}

/// The state after a block. A clone only increments reference counts.
#[derive(Clone)]
pub struct State {
    coins: Coins,
    height: Height,
    supply: Amount,
    tip: BlockId,
    /// `None` until the first era of proof of stake begins.
    stakes: Option<Arc<Stakes>>,
    /// `None` in the first era.
    era: Option<Era>,
}

impl State {
    /// Returns the state after the genesis block, with the initial balances. The genesis must be
    /// valid.
    pub fn genesis(genesis: &Genesis) -> Self {
        Self::after_genesis_block(genesis, &genesis.block())
    }

    /// The same as [`genesis`](Self::genesis), for a caller that has built the genesis's block
    /// already.
    pub fn after_genesis_block(genesis: &Genesis, block: &Block) -> Self {
        let mut coins = Coins::new().edit(block.coinbase().outputs.len());
        for (outpoint, output) in block.coinbase().created_outputs() {
            coins.insert(outpoint, Coin { output, height: Height::GENESIS, coinbase: false });
        }
        let coins = coins.finish();
        let supply =
            block.coinbase().total().expect("a valid genesis has at most the maximum supply");
        let stakes = genesis
            .first_era()
            .engine
            .stake_rules()
            .map(|rules| Stakes::genesis(rules, block.coinbase().created_outputs()));
        Self {
            coins,
            height: Height::GENESIS,
            supply,
            tip: block.id(),
            stakes: stakes.map(Arc::new),
            era: None,
        }
    }

    /// Returns the id of the last block.
    pub const fn tip(&self) -> BlockId {
        self.tip
    }

    /// Returns the height of the last block.
    pub const fn height(&self) -> Height {
        self.height
    }

    /// Returns the sum of all UTXOs.
    pub const fn supply(&self) -> Amount {
        self.supply
    }

    /// Returns the UTXO at `outpoint`, if it exists and is neither spent nor slashed.
    ///
    /// # Panics
    ///
    /// If the UTXO is on disk and has to be loaded first ([`is_loaded`](Self::is_loaded)).
    pub fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        self.coins.get(outpoint).copied().filter(|coin| !self.is_slashed(coin))
    }

    /// Like [`coin`](Self::coin), but returns `None` if the UTXO has to be loaded first.
    pub(crate) fn find_coin(&self, outpoint: &OutPoint) -> Option<Option<Coin>> {
        self.coins.find(outpoint).map(|coin| coin.copied().filter(|coin| !self.is_slashed(coin)))
    }

    /// Returns the number of UTXOs.
    pub fn coin_count(&self) -> usize {
        self.coins.len() - self.stakes.as_ref().map_or(0, |stakes| stakes.slashed_coins() as usize)
    }

    /// Returns whether both states share the data of their UTXOs and stakes, so that they are
    /// equal. Equal states may not.
    pub fn shares_coins(&self, other: &Self) -> bool {
        let stakes =
            (self.stakes.as_ref().map(Arc::as_ptr), other.stakes.as_ref().map(Arc::as_ptr));
        self.coins.shares_data(&other.coins) && stakes.0 == stakes.1
    }

    /// Returns all UTXOs of `owner` that are in memory, sorted by outpoint. Takes time in
    /// proportion to their number, and to the number of UTXOs that have changed since the last
    /// call.
    pub fn coins_of(&self, owner: &Address) -> Vec<(OutPoint, Coin)> {
        self.sorted(self.coins.iter_of(owner))
    }

    /// Returns all UTXOs that are in memory, sorted by outpoint.
    pub fn coins(&self) -> Vec<(OutPoint, Coin)> {
        self.sorted(self.coins.iter())
    }

    /// Returns all UTXOs that are in memory, in an order that may depend on the platform.
    pub fn unsorted_coins(&self) -> impl Iterator<Item = (&OutPoint, &Coin)> {
        self.coins.iter().filter(|(_, coin)| !self.is_slashed(coin))
    }

    /// Adds up all UTXOs in memory. If none are on disk, the result differs from
    /// [`supply`](State::supply) only if there is a bug.
    pub fn audit(&self) -> Amount {
        let amounts = self.unsorted_coins().map(|(_, coin)| coin.output.amount);
        Amount::checked_sum(amounts).expect("a chain issues at most the maximum supply")
    }

    /// Validates `block` and returns the state after it, with the undo data for
    /// [`disconnect`](Self::disconnect).
    ///
    /// On a proof-of-stake chain, this is for [`Lottery::Parent`](crate::Lottery) only. An era
    /// block needs [`connect_in`](Self::connect_in).
    pub fn connect(
        &self,
        rules: &Rules,
        block: &Block,
        signatures: Signatures,
    ) -> Result<(Self, Arc<Undo>), BlockError> {
        self.connect_with_seed(rules, block, signatures, &block.header().parent.0)
    }

    /// Like [`connect`](Self::connect), but for any [`Lottery`](crate::Lottery). `seed` is the one
    /// from which the stakes draw for this block.
    pub fn connect_with_seed(
        &self,
        rules: &Rules,
        block: &Block,
        signatures: Signatures,
        seed: &Bytes<32>,
    ) -> Result<(Self, Arc<Undo>), BlockError> {
        self.extend_era(rules, block, signatures, Some(seed))
    }

    /// Connects a block of the tip's era. Without a seed, the draw of its stake is not checked.
    fn extend_era(
        &self,
        rules: &Rules,
        block: &Block,
        signatures: Signatures,
        seed: Option<&Bytes<32>>,
    ) -> Result<(Self, Arc<Undo>), BlockError> {
        // The rules of stake do not apply before the era that brings them.
        let rules = &Rules { stake: self.stakes.as_ref().and(rules.stake), ..*rules };
        self.check_header(rules, block)?;
        if let Some(seed) = seed {
            self.check_stake_seal(block, seed)?;
        }
        check_coinbase(rules, block)?;
        let mut stakes = self.stakes.as_ref().map(|stakes| stakes.edit());
        let mut coins = self.coins.edit(count_changes(block));
        let mut spent = Vec::with_capacity(block.payments().len());
        let mut fees = Amount::ZERO;
        for (index, tx) in block.payments().iter().enumerate() {
            let payment_error = |error| BlockError::Payment { index, error };
            check_form(rules, tx).map_err(payment_error)?;
            let first = spent.len();
            let spend = |outpoint, coin| spent.push((outpoint, coin));
            let view = PartialBlockView { coins: &coins, state: self };
            let fee =
                check_coins(&view, rules, tx, block.height(), spend).map_err(payment_error)?;
            for (outpoint, coin) in &spent[first..] {
                coins.remove(outpoint);
                stakes.iter_mut().for_each(|stakes| stakes.unlock(*outpoint, &coin.output));
            }
            for (outpoint, output) in tx.created_outputs() {
                stakes.iter_mut().for_each(|stakes| stakes.lock(outpoint, &output));
                coins.insert(outpoint, Coin { output, height: block.height(), coinbase: false });
            }
            fees = fees.checked_add(fee).expect("fees are part of the supply");
        }
        if signatures == Signatures::Check {
            check_signatures_batched(block.payments())
                .map_err(|(index, error)| BlockError::Payment { index, error })?;
        }
        for (outpoint, output) in block.coinbase().created_outputs() {
            coins.insert(outpoint, Coin { output, height: block.height(), coinbase: true });
        }
        let coins = coins.finish();
        // Slashing comes last, so that it includes stake that a transaction in this block locks or
        // unlocks.
        let losses = self.slashed_by(rules, &coins, stakes.as_ref(), block)?;
        let supply = self.supply_after(rules, block, fees, &losses)?;
        let (stakes, forgotten) = self.stakes_after(block.height(), stakes, &losses);
        let era = self.era.clone();
        let after = Self { coins, height: block.height(), supply, tip: block.id(), stakes, era };
        Ok((after, Arc::new(Undo { spent, losses, forgotten })))
    }

    /// Returns the state before `block`, which must be the tip. `undo` is the undo data that
    /// connecting it returned.
    pub fn disconnect(&self, block: &Block, undo: &Undo) -> Self {
        assert!(block.id() == self.tip, "only the tip can be disconnected");
        let inputs: usize = block.payments().iter().map(|tx| tx.inputs.len()).sum();
        assert!(undo.spent.len() == inputs, "the undo data must belong to this block");
        let mut coins = self.coins.edit(count_changes(block));
        let mut stakes = self.stakes.as_ref().map(|stakes| stakes.edit());
        let mut removed = Amount::ZERO;
        for (outpoint, output) in block.coinbase().created_outputs() {
            removed =
                removed.checked_add(output.amount).expect("the coinbase is part of the supply");
            assert!(!coins.is_spent(&outpoint), "the tip's coinbase must be unspent");
            coins.remove(&outpoint);
            if let Some(stakes) = &mut stakes {
                stakes.remove_locked(outpoint, &output);
            }
        }
        let mut end = undo.spent.len();
        let mut supply =
            self.supply.checked_sub(removed).expect("the coinbase is part of the supply");
        for tx in block.payments().iter().rev() {
            for (outpoint, output) in tx.created_outputs() {
                supply = supply.checked_sub(output.amount).expect("outputs are part of the supply");
                assert!(
                    !coins.is_spent(&outpoint),
                    "the transaction that spent this output must be undone first"
                );
                coins.remove(&outpoint);
                stakes.iter_mut().for_each(|stakes| stakes.remove_locked(outpoint, &output));
            }
            let start = end - tx.inputs.len();
            for (outpoint, coin) in &undo.spent[start..end] {
                supply = supply
                    .checked_add(coin.output.amount)
                    .expect("the UTXO was part of the previous supply");
                coins.insert(*outpoint, *coin);
                stakes.iter_mut().for_each(|stakes| stakes.insert_locked(*outpoint, &coin.output));
            }
            end = start;
        }
        for slashed in &undo.losses {
            supply = supply
                .checked_add(slashed.amount)
                .expect("the stake was part of the previous supply");
        }
        let coins = coins.finish();
        let stakes = self.stakes.as_ref().zip(stakes);
        let stakes = stakes
            .map(|(stakes, edit)| Arc::new(stakes.disconnect(edit, &undo.forgotten, &undo.losses)));
        Self {
            coins,
            height: Height(self.height.0 - 1),
            supply,
            tip: block.header().parent,
            stakes,
            era: self.era.clone(),
        }
        .in_era_of_tip()
    }

    fn check_header(&self, rules: &Rules, block: &Block) -> Result<(), BlockError> {
        let expected = self.era_id(rules);
        if block.header().chain != expected {
            return Err(BlockError::Chain { expected, got: block.header().chain });
        }
        self.check_place_and_root(block)?;
        // The header commits to this content. If a check fails from here on, no valid block has
        // this id.
        let bytes_max = rules.params.block_bytes_max as usize;
        let got = block.len_without_votes();
        if got > bytes_max {
            return Err(BlockError::Size { expected: bytes_max, got });
        }
        Ok(())
    }

    fn check_place_and_root(&self, block: &Block) -> Result<(), BlockError> {
        let header = block.header();
        if header.parent != self.tip {
            return Err(BlockError::Parent { expected: self.tip, got: header.parent });
        }
        if header.height != self.height.next() {
            return Err(BlockError::Height { expected: self.height.next(), got: header.height });
        }
        let root = block.merkle_root();
        if header.root != root {
            return Err(BlockError::Root { expected: header.root, got: root });
        }
        Ok(())
    }

    /// Returns the supply after the block, unless its coinbase claims too much. Fees, subsidies and
    /// rewards that the coinbase does not claim are burnt.
    fn supply_after(
        &self,
        rules: &Rules,
        block: &Block,
        fees: Amount,
        losses: &[SlashedStake],
    ) -> Result<Amount, BlockError> {
        let subsidy = rules.subsidy(block.height());
        let reward = finder_reward(rules, losses);
        let allowed = subsidy.checked_add(fees).and_then(|sum| sum.checked_add(reward));
        let allowed = allowed.expect("a valid genesis issues at most the maximum supply");
        let Some(claimed) = block.coinbase().total() else {
            return Err(BlockError::Subsidy { expected: allowed, got: Amount(u64::MAX) });
        };
        if claimed > allowed {
            return Err(BlockError::Subsidy { expected: allowed, got: claimed });
        }
        let lost = Amount::checked_sum(losses.iter().map(|slashed| slashed.amount))
            .expect("stakes are part of the supply");
        let rest = self.supply.checked_sub(fees).expect("fees are part of the supply");
        let rest = rest.checked_sub(lost).expect("stakes are part of the supply");
        Ok(rest.checked_add(claimed).expect("a valid genesis issues at most the maximum supply"))
    }

    fn sorted<'a>(
        &self,
        coins: impl Iterator<Item = (&'a OutPoint, &'a Coin)>,
    ) -> Vec<(OutPoint, Coin)> {
        let kept = coins.filter(|(_, coin)| !self.is_slashed(coin));
        let mut coins: Vec<_> = kept.map(|(outpoint, coin)| (*outpoint, *coin)).collect();
        coins.sort_unstable_by_key(|(outpoint, _)| *outpoint);
        coins
    }
}

impl CoinView for State {
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        Self::coin(self, outpoint)
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "State({:?} at {}, {} coins)", self.tip.0, self.height, self.coins.len())
    }
}

impl PartialEq for State {
    /// Compares all UTXOs in memory, which takes time in proportion to their number.
    fn eq(&self, other: &Self) -> bool {
        let is_same_tip = self.tip == other.tip && self.height == other.height;
        is_same_tip
            && self.supply == other.supply
            && self.stakes == other.stakes
            && self.coins() == other.coins()
    }
}

impl Eq for State {}

/// The UTXOs after some of a block's transactions. It hides UTXOs that were slashed before the
/// block.
struct PartialBlockView<'a> {
    coins: &'a CoinsEdit,
    state: &'a State,
}

impl CoinView for PartialBlockView<'_> {
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        self.coins.get(outpoint).copied().filter(|coin| !self.state.is_slashed(coin))
    }
}

fn check_coinbase(rules: &Rules, block: &Block) -> Result<(), BlockError> {
    let coinbase = block.coinbase();
    if coinbase.chain != rules.chain {
        return Err(BlockError::CoinbaseChain { expected: rules.chain, got: coinbase.chain });
    }
    if coinbase.height != block.height() {
        return Err(BlockError::CoinbaseHeight { expected: block.height(), got: coinbase.height });
    }
    if coinbase.outputs.len() > OUTPUTS_MAX {
        return Err(BlockError::CoinbaseOutputCount {
            expected: OUTPUTS_MAX,
            got: coinbase.outputs.len(),
        });
    }
    if let Some(output) = coinbase.outputs.iter().position(is_locked) {
        return Err(BlockError::CoinbaseStake { output });
    }
    match coinbase.outputs.iter().position(has_zero_amount) {
        Some(output) => Err(BlockError::CoinbaseZeroOutput { output }),
        None => Ok(()),
    }
}

/// Returns the number of UTXOs that a block creates and spends.
fn count_changes(block: &Block) -> usize {
    let moved = block.payments().iter().map(|tx| tx.inputs.len() + tx.outputs.len());
    block.coinbase().outputs.len() + moved.sum::<usize>()
}

#[cfg(test)]
mod tests;
