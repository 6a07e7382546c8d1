//! A bounded record of double spends.

use alloc::collections::VecDeque;

use crate::{OutPoint, Tx, TxId};

/// A double spend: two signed transactions that spend the same UTXO.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The UTXO.
    pub coin: OutPoint,
    /// The transaction that was kept, because it came first, paid more or was confirmed.
    pub kept: TxId,
    /// The other transaction, which was seen but rejected or removed. Its signatures are valid.
    pub seen: Tx,
}

#[derive(Clone, Debug)]
pub(super) struct Conflicts {
    conflicts_max: usize,
    list: VecDeque<Conflict>,
}

impl Conflicts {
    pub(super) const fn new(conflicts_max: usize) -> Self {
        Self { conflicts_max, list: VecDeque::new() }
    }

    /// Records a double spend, unless it is recorded already. If there are then too many, drops the
    /// oldest.
    pub(super) fn push(&mut self, conflict: Conflict) {
        let is_same =
            |known: &Conflict| known.coin == conflict.coin && known.seen.id() == conflict.seen.id();
        if self.list.iter().any(is_same) {
            return;
        }
        self.list.push_back(conflict);
        if self.list.len() > self.conflicts_max {
            self.list.pop_front();
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Conflict> + '_ {
        self.list.iter()
    }
}
