//! Stakes as they are stored on disk, beside the UTXOs of the same moment.

use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{StakeTable, Stakes, old_amounts, set};
use crate::{Address, Amount, Coin, Height, OutPoint, StakeRules};

/// The stakes after a block, with all that the lottery and evidence need.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredStakes {
    /// All stakes after the first block that counts, and then what each later block changed.
    tables: Vec<Vec<(Address, Amount)>>,
    /// The heights at which addresses were slashed.
    slash_heights: Vec<(Address, Vec<Height>)>,
    slashed_coins: u64,
    /// The staked and unbonding UTXOs. They are always in memory, because evidence may slash them.
    locked: Vec<(OutPoint, Coin)>,
}

impl StoredStakes {
    /// Returns the staked and unbonding UTXOs.
    pub(crate) fn locked(&self) -> &[(OutPoint, Coin)] {
        &self.locked
    }
}

impl Stakes {
    /// Returns the stakes for storing. `coin` looks up a locked UTXO.
    pub(crate) fn to_stored(&self, coin: impl Fn(&OutPoint) -> Coin) -> StoredStakes {
        let first = self.oldest().iter().map(|(owner, amount)| (*owner, *amount)).collect();
        let changes = self.tables.windows(2).map(|pair| old_amounts(&pair[1], &pair[0]));
        StoredStakes {
            tables: core::iter::once(first).chain(changes).collect(),
            slash_heights: self
                .slash_heights
                .iter()
                .map(|(owner, heights)| (*owner, heights.clone()))
                .collect(),
            slashed_coins: self.slashed_coins,
            locked: self.locked.iter().map(|(_, outpoint)| (*outpoint, coin(outpoint))).collect(),
        }
    }

    /// Returns the stored stakes, which are those after the block at `height`.
    pub(crate) fn restore(rules: StakeRules, height: Height, stored: StoredStakes) -> Self {
        let StoredStakes { tables: changes, slash_heights, slashed_coins, locked } = stored;
        let mut table = Arc::new(StakeTable::new());
        let apply = |changes: Vec<(Address, Amount)>| {
            changes.into_iter().for_each(|(owner, amount)| set(&mut table, owner, amount));
            table.clone()
        };
        Self {
            rules,
            height,
            tables: changes.into_iter().map(apply).collect(),
            slash_heights: Arc::new(slash_heights.into_iter().collect()),
            slashed_coins,
            locked: Arc::new(
                locked.into_iter().map(|(outpoint, coin)| (coin.output.to, outpoint)).collect(),
            ),
        }
    }
}
