//! Stakes on a proof-of-stake chain: who has locked how much, since when, and who was slashed.
//!
//! Stake can win a block only if it was locked throughout the `stake_depth` blocks before that
//! block. Nobody can therefore wait for the parent's hash and then move coins to an address that
//! wins, and stake that was unlocked or slashed wins no more blocks. For this purpose the stakes
//! after each of the last blocks are kept in tables. States share the tables, and only a block that
//! changes a stake copies a table. With ten thousand stakes a copy takes a third of a megabyte.
//!
//! Slashed outputs stay in the UTXO set, because an owner can have any number of them. They are
//! recognised by their owner and the heights at which that owner was slashed, and lookups skip
//! them.

mod history;
mod kernel;
mod stored;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

pub use self::history::{STAKE_HISTORY_BLOCKS, StakeHistory, StoredStakeHistory};
pub use self::kernel::{stake_draw, stake_threshold};
pub use self::stored::StoredStakes;
use crate::{Address, Amount, Coin, Height, OutPoint, Output, OutputKind, StakeRules};

/// The stake of each address that has any.
type StakeTable = BTreeMap<Address, Amount>;

/// The heights at which each address was slashed. All of them are needed: an unbonding UTXO that
/// was slashed at the first height may mature before the second, and then only the first height
/// shows that the UTXO was slashed.
type SlashHeights = BTreeMap<Address, Vec<Height>>;

/// The staked and unbonding UTXOs by owner, with those that were slashed. Evidence against an owner
/// is checked with them, so that it costs no search among all UTXOs.
type LockedCoins = BTreeSet<(Address, OutPoint)>;

/// A stake that was slashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlashedStake {
    /// The owner's address.
    pub owner: Address,
    /// The slashed amount: all staked and unbonding UTXOs of the owner.
    pub amount: Amount,
    /// The number of slashed UTXOs.
    pub coins: u64,
}

/// The stakes after a block and after each of the last blocks before it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Stakes {
    rules: StakeRules,
    height: Height,
    /// The stakes after each of the last blocks, oldest first. There are `stake_depth` + 1 tables,
    /// or fewer on a short chain.
    tables: Vec<Arc<StakeTable>>,
    /// The heights at which each address was slashed, in ascending order.
    slash_heights: Arc<SlashHeights>,
    /// The number of slashed outputs that are still in the UTXO set.
    slashed_coins: u64,
    locked: Arc<LockedCoins>,
}

impl Stakes {
    /// Returns the stakes after the genesis block.
    pub(crate) fn genesis(
        rules: StakeRules,
        outputs: impl Iterator<Item = (OutPoint, Output)>,
    ) -> Self {
        let mut edit = StakesEdit::default();
        outputs.for_each(|(outpoint, output)| edit.lock(outpoint, &output));
        let StakesEdit { table, slash_heights, slashed_coins, locked } = edit;
        Self {
            rules,
            height: Height::GENESIS,
            tables: alloc::vec![table],
            slash_heights,
            slashed_coins,
            locked,
        }
    }

    /// Returns the stakes after the block at `height` of a chain on which nobody has staked yet.
    pub(crate) fn empty(rules: StakeRules, height: Height) -> Self {
        let StakesEdit { table, slash_heights, slashed_coins, locked } = StakesEdit::default();
        let tables = alloc::vec![table; height.0.min(rules.depth.into()) as usize + 1];
        Self { rules, height, tables, slash_heights, slashed_coins, locked }
    }

    /// Returns the height of the last block.
    pub(crate) const fn height(&self) -> Height {
        self.height
    }

    /// Returns the current stake of an address.
    pub(crate) fn staked(&self, owner: &Address) -> Amount {
        amount_of(self.newest(), owner)
    }

    /// Returns the stake with which an address can win the next block of the era that began at
    /// the height `since`.
    pub(crate) fn eligible(&self, owner: &Address, since: Height) -> Amount {
        let tables = &self.tables[since.0.saturating_sub(self.oldest_height()) as usize..];
        let mut minimum = amount_of(&tables[0], owner);
        for pair in tables.windows(2).filter(|pair| !Arc::ptr_eq(&pair[0], &pair[1])) {
            minimum = minimum.min(amount_of(&pair[1], owner));
        }
        minimum
    }

    /// Returns an upper bound of the eligible stake of `owner` for a block whose parent has the
    /// height `parent`. That block may be on another branch, which has the blocks up to the height
    /// `shared` in common with this one. Returns `None` if no table covers the relevant heights.
    /// The era began at the height `since`.
    pub(crate) fn eligible_max(
        &self,
        owner: &Address,
        since: Height,
        shared: Height,
        parent: Height,
    ) -> Option<Amount> {
        let oldest_height = self.oldest_height();
        let from = parent.0.saturating_sub(u64::from(self.rules.depth)).max(oldest_height);
        let heights = from.max(since.0)..=shared.0.min(parent.0).min(self.height.0);
        heights
            .map(|height| amount_of(&self.tables[(height - oldest_height) as usize], owner))
            .min()
    }

    /// Returns the sum of all current stakes.
    pub(crate) fn total(&self) -> Amount {
        Amount::checked_sum(self.newest().values().copied()).expect("stakes are part of the supply")
    }

    /// Returns all current stakes, sorted by owner.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Address, Amount)> + '_ {
        self.newest().iter().map(|(owner, amount)| (*owner, *amount))
    }

    /// Returns the number of slashed outputs that are still in the UTXO set.
    pub(crate) const fn slashed_coins(&self) -> u64 {
        self.slashed_coins
    }

    /// Returns the height at which an address was last slashed.
    pub(crate) fn last_slashed_at(&self, owner: &Address) -> Option<Height> {
        self.slash_heights.get(owner)?.last().copied()
    }

    /// Returns whether a UTXO in the set was slashed.
    pub(crate) fn is_slashed(&self, coin: &Coin) -> bool {
        if coin.output.kind == OutputKind::Plain {
            return false;
        }
        let heights = self.slash_heights.get(&coin.output.to).map_or(&[][..], Vec::as_slice);
        heights.iter().any(|&height| coin.height <= height && self.is_slashable(coin, height))
    }

    /// Returns whether slashing the UTXO's owner at `height` includes this UTXO.
    pub(crate) const fn is_slashable(&self, coin: &Coin, height: Height) -> bool {
        match coin.output.kind {
            OutputKind::Plain => false,
            OutputKind::Stake => true,
            OutputKind::Unbonding => coin.height.0.saturating_add(self.rules.unbonding) > height.0,
        }
    }

    /// Starts the changes of the next block.
    pub(crate) fn edit(&self) -> StakesEdit {
        StakesEdit {
            table: self.newest().clone(),
            slash_heights: self.slash_heights.clone(),
            slashed_coins: self.slashed_coins,
            locked: self.locked.clone(),
        }
    }

    /// Returns the stakes after the next block, which makes the changes `edit`. If this drops the
    /// oldest table, also returns the entries of that table that differ from the table after it.
    pub(crate) fn connect(&self, edit: StakesEdit) -> (Self, Vec<(Address, Amount)>) {
        let is_full = self.tables.len() > self.rules.depth as usize;
        let mut tables = Vec::with_capacity(self.rules.depth as usize + 1);
        tables.extend_from_slice(&self.tables[usize::from(is_full)..]);
        tables.push(edit.table);
        let forgotten = if is_full { old_amounts(self.oldest(), &tables[0]) } else { Vec::new() };
        let StakesEdit { slash_heights, slashed_coins, locked, .. } = edit;
        (
            Self {
                rules: self.rules,
                height: self.height.next(),
                tables,
                slash_heights,
                slashed_coins,
                locked,
            },
            forgotten,
        )
    }

    /// Returns the stakes before the last block, which dropped the entries `forgotten` and slashed
    /// `slashed`. `edit` has the reverse of the block's other changes.
    pub(crate) fn disconnect(
        &self,
        mut edit: StakesEdit,
        forgotten: &[(Address, Amount)],
        slashed: &[SlashedStake],
    ) -> Self {
        let kept = &self.tables[..self.tables.len() - 1];
        let mut tables = Vec::with_capacity(self.tables.len());
        if self.height.0 > u64::from(self.rules.depth) {
            let mut oldest = self.oldest().clone();
            for (owner, amount) in forgotten {
                set(&mut oldest, *owner, *amount);
            }
            tables.push(oldest);
        }
        tables.extend_from_slice(kept);
        slashed.iter().rev().for_each(|slashed| edit.undo_slash(slashed));
        let StakesEdit { slash_heights, slashed_coins, locked, .. } = edit;
        Self {
            rules: self.rules,
            height: Height(self.height.0 - 1),
            tables,
            slash_heights,
            slashed_coins,
            locked,
        }
    }

    fn newest(&self) -> &Arc<StakeTable> {
        self.tables.last().expect("the table after the last block is never dropped")
    }

    const fn oldest_height(&self) -> u64 {
        self.height.0 + 1 - self.tables.len() as u64
    }

    fn oldest(&self) -> &Arc<StakeTable> {
        &self.tables[0]
    }
}

/// The changes that a block makes to the stakes.
#[derive(Debug, Default)]
pub(crate) struct StakesEdit {
    table: Arc<StakeTable>,
    slash_heights: Arc<SlashHeights>,
    slashed_coins: u64,
    locked: Arc<LockedCoins>,
}

impl StakesEdit {
    /// Returns the staked and unbonding UTXOs of an owner, with those that were slashed.
    pub(crate) fn locked_by(&self, owner: Address) -> impl Iterator<Item = &OutPoint> + '_ {
        let coins = self.locked.range((owner, OutPoint::default())..);
        coins.take_while(move |(other, _)| *other == owner).map(|(_, outpoint)| outpoint)
    }

    /// Adds a staked or unbonding UTXO to the index by owner.
    pub(crate) fn insert_locked(&mut self, outpoint: OutPoint, output: &Output) {
        if output.kind != OutputKind::Plain {
            Arc::make_mut(&mut self.locked).insert((output.to, outpoint));
        }
    }

    /// Removes a staked or unbonding UTXO from the index by owner.
    pub(crate) fn remove_locked(&mut self, outpoint: OutPoint, output: &Output) {
        if output.kind != OutputKind::Plain {
            Arc::make_mut(&mut self.locked).remove(&(output.to, outpoint));
        }
    }

    /// Adds a created output, if it is stake.
    pub(crate) fn lock(&mut self, outpoint: OutPoint, output: &Output) {
        self.insert_locked(outpoint, output);
        if output.kind == OutputKind::Stake {
            let sum = amount_of(&self.table, &output.to).checked_add(output.amount);
            set(&mut self.table, output.to, sum.expect("stakes are part of the supply"));
        }
    }

    /// Subtracts a spent output, if it is stake.
    pub(crate) fn unlock(&mut self, outpoint: OutPoint, output: &Output) {
        self.remove_locked(outpoint, output);
        if output.kind == OutputKind::Stake {
            let rest = amount_of(&self.table, &output.to).checked_sub(output.amount);
            set(&mut self.table, output.to, rest.expect("spent stake was locked before"));
        }
    }

    /// Removes the stake of an owner that is slashed at `height`.
    pub(crate) fn slash(&mut self, slashed: &SlashedStake, height: Height) {
        set(&mut self.table, slashed.owner, Amount::ZERO);
        Arc::make_mut(&mut self.slash_heights).entry(slashed.owner).or_default().push(height);
        self.slashed_coins += slashed.coins;
    }

    /// Removes the record that an owner was slashed. The previous table still contains the owner's
    /// stake.
    fn undo_slash(&mut self, slashed: &SlashedStake) {
        let slash_heights = Arc::make_mut(&mut self.slash_heights);
        let heights = slash_heights.get_mut(&slashed.owner).expect("the owner was slashed");
        heights.pop();
        if heights.is_empty() {
            slash_heights.remove(&slashed.owner);
        }
        self.slashed_coins -= slashed.coins;
    }
}

fn amount_of(table: &StakeTable, owner: &Address) -> Amount {
    table.get(owner).copied().unwrap_or(Amount::ZERO)
}

fn set(table: &mut Arc<StakeTable>, owner: Address, amount: Amount) {
    let table = Arc::make_mut(table);
    if amount == Amount::ZERO {
        table.remove(&owner);
    } else {
        table.insert(owner, amount);
    }
}

/// Returns the entries of `older` for all addresses whose stakes differ between the two tables.
fn old_amounts(older: &Arc<StakeTable>, newer: &Arc<StakeTable>) -> Vec<(Address, Amount)> {
    if Arc::ptr_eq(older, newer) {
        return Vec::new();
    }
    let changed = older.iter().filter(|(owner, amount)| newer.get(*owner) != Some(*amount));
    let added = newer
        .keys()
        .filter(|owner| !older.contains_key(*owner))
        .map(|owner| (*owner, Amount::ZERO));
    let mut found: Vec<_> = changed.map(|(owner, amount)| (*owner, *amount)).chain(added).collect();
    found.sort_unstable_by_key(|(owner, _)| *owner);
    found
}
