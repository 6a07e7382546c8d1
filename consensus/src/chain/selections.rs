//! The selections that simulated validators share.
//!
//! A block that is sent is executed once in a simulation, because its receivers have clones of it.
//! A block that each validator derives would be executed by each, and
//! each would have UTXOs of its own. So the first leaves its result here, under all that it follows
//! from.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use once_cell::race::OnceBox;
use spin::Mutex;
use synod_ledger::{Amount, Block, BlockId, Tx};

/// A validator that is further behind the first one does the work itself.
const SELECTIONS_MAX: usize = 128;

/// The valid transactions at the beginning of a list.
#[derive(Debug, Default)]
pub(crate) struct Selected {
    pub(crate) payments: Vec<Tx>,
    pub(crate) fees: Amount,
    pub(crate) examined: usize,
    /// The first block that was made of them.
    pub(crate) block: OnceBox<Block>,
}

/// The latest selections of a chain, the newest first.
#[derive(Default)]
pub(crate) struct Selections(Mutex<VecDeque<Entry>>);

struct Entry {
    /// It determines the UTXOs.
    parent: BlockId,
    offered: Vec<Tx>,
    selected: Arc<Selected>,
}

impl Selections {
    pub(crate) fn get(&self, parent: BlockId, offered: &[Tx]) -> Option<Arc<Selected>> {
        let entries = self.0.lock();
        let entry = entries.iter().find(|it| it.parent == parent && it.offered == offered)?;
        Some(entry.selected.clone())
    }

    pub(crate) fn insert(&self, parent: BlockId, offered: &[Tx], selected: Arc<Selected>) {
        let entry = Entry { parent, offered: offered.to_vec(), selected };
        let mut entries = self.0.lock();
        entries.truncate(SELECTIONS_MAX - 1);
        entries.push_front(entry);
    }
}

impl fmt::Debug for Selections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Selections")
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_ledger::{Payment, TxInput};
    use synod_machine::Bytes;

    use super::*;
    use crate::testing::key;

    const fn parent(number: u8) -> BlockId {
        BlockId(Bytes([number; 32]))
    }

    #[test]
    fn a_selection_is_found_only_for_its_parent_and_its_very_payments() {
        let signed_by = |user| {
            let input = TxInput { signature: key(user).sign(b""), ..TxInput::default() };
            Tx::from(Payment { inputs: vec![input], ..Payment::default() })
        };
        assert_eq!(signed_by(1).id(), signed_by(2).id());
        let selections = Selections::default();
        selections.insert(parent(0), &[signed_by(1)], Arc::default());
        assert!(selections.get(parent(0), &[signed_by(1)]).is_some());
        assert!(selections.get(parent(1), &[signed_by(1)]).is_none());
        assert!(selections.get(parent(0), &[signed_by(2)]).is_none());
        assert!(selections.get(parent(0), &[signed_by(1), signed_by(1)]).is_none());
    }

    #[test]
    fn the_oldest_selection_makes_room() {
        let selections = Selections::default();
        for number in 0..=SELECTIONS_MAX as u8 {
            selections.insert(parent(number), &[], Arc::default());
        }
        assert!(selections.get(parent(0), &[]).is_none());
        assert!(selections.get(parent(1), &[]).is_some());
    }
}
