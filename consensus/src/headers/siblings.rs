//! Bounds the blocks of one slot, of which its proposer can sign any number at no cost.
//!
//! A node takes [`SLOT_BLOCKS_MAX`] of them from its peers, however it has learnt of them. A fixed
//! limit alone would let a proposer fill it with blocks that lose, and so cut it off for good. It
//! therefore also takes a block on which another validator has built. That validator's block
//! *vouches* for its ancestors, and only one block of each slot can vouch.

use alloc::collections::BTreeMap;

use synod_ledger::{BlockId, BlockTree, Header, SharedHeader};
use synod_machine::Time;

use super::Headers;
use crate::chain::Chain;

/// Two blocks show that their proposer equivocates.
const SLOT_BLOCKS_MAX: u8 = 2;

/// The blocks of the current era, by slot. Empty unless the engine has
/// [slots](crate::engine::Engine::slot_proposer).
#[derive(Debug)]
pub(super) struct Slots {
    is_counting: bool,
    block_counts: BTreeMap<u64, u8>,
    vouchers: BTreeMap<u64, BlockId>,
}

impl Slots {
    pub(super) fn of(chain: &Chain, tree: &BlockTree) -> Self {
        let is_counting = chain.slot_proposer(chain.era_block().header().time).is_some();
        let mut slots =
            Self { is_counting, block_counts: BTreeMap::new(), vouchers: BTreeMap::new() };
        if is_counting {
            tree.iter().for_each(|node| slots.count(chain, node.header()));
        }
        slots
    }

    /// Counts a new header.
    pub(super) fn count(&mut self, chain: &Chain, header: &Header) {
        if self.is_counting && !chain.is_past(header) {
            let count = self.block_counts.entry(slot_at(chain, header.time)).or_default();
            *count = count.saturating_add(1);
        }
    }
}

impl Headers {
    /// Whether a header is new, and its slot has all the blocks that a node takes unvouched.
    pub(super) fn is_surplus(&self, header: &SharedHeader) -> bool {
        if !self.slots.is_counting || self.chain.is_past(header) {
            return false;
        }
        let count = self.slots.block_counts.get(&slot_at(&self.chain, header.time));
        count.is_some_and(|count| *count >= SLOT_BLOCKS_MAX) && !self.tree.contains(&header.id())
    }

    /// Whether `header` has room in its slot, or one of the `later` headers of the same answer
    /// vouches for it.
    pub(crate) fn has_room_for(
        &mut self,
        now: Time,
        header: &SharedHeader,
        later: &[SharedHeader],
    ) -> bool {
        if !self.is_surplus(header) {
            return true;
        }
        let chain = &self.chain;
        let proposer = chain.slot_proposer(header.time);
        let mut parent = header;
        for child in later {
            let slot = slot_at(chain, child.time);
            let is_next = child.parent == parent.id() && slot > slot_at(chain, parent.time);
            if !is_next || slot > slot_at(chain, now) + 1 {
                return false;
            }
            parent = child;
            if let Some(voucher) = self.slots.vouchers.get(&slot) {
                if *voucher == child.id() && chain.slot_proposer(child.time) != proposer {
                    return true;
                }
            } else if chain.slot_proposer(child.time) != proposer {
                let is_signed = chain.is_signed_by_slot_proposer(child);
                if is_signed {
                    self.slots.vouchers.insert(slot, child.id());
                }
                return is_signed;
            }
        }
        false
    }
}

fn slot_at(chain: &Chain, time: Time) -> u64 {
    time.0 / chain.block_time().as_nanos() as u64
}
