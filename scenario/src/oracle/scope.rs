//! How much of a run a check looks at.
//!
//! A healed network is checked once per block time. If each of these checks read all blocks,
//! transactions and UTXOs, their time would grow with the square of the run's length. So each reads
//! what is new or recent, and those that read everything become rarer as the run goes on.

use synod_ledger::{BlockNode, TxId};
use synod_machine::PeerId;
use synod_peer::Peer;
use synod_sim::World;

use super::Oracles;
use crate::Trial;

/// What a check looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// Everything.
    All,
    /// The blocks and transactions since the last check and some before them, the tips, the
    /// mempools, the number and sum of the UTXOs, and those that have changed.
    Recent,
}

impl Scope {
    /// The scope of the check with this number in a row of checks. Everything is read whenever the
    /// number has doubled.
    pub(super) const fn of_check(number: u64) -> Self {
        if number >= FULL_CHECK_FIRST && number.is_power_of_two() {
            Self::All
        } else {
            Self::Recent
        }
    }

    /// The index of the first item that is checked, if there were `count` at the last check.
    const fn first(self, count: usize) -> usize {
        match self {
            Self::All => 0,
            Self::Recent => count.saturating_sub(RECENT_ITEMS),
        }
    }
}

/// The number of the first check in a row that reads everything.
const FULL_CHECK_FIRST: u64 = 16;
/// The number of blocks, and of transactions, from before the last check that are checked again.
const RECENT_ITEMS: usize = 64;

impl Oracles {
    /// The blocks of a node that the current check looks at, parents before children.
    pub(super) fn blocks_in_scope<'a>(
        &self,
        peer: PeerId,
        host: &'a Peer,
    ) -> impl Iterator<Item = &'a BlockNode> + use<'a> {
        let tree = host.replica().tree();
        let count = self.peers[peer.0 as usize].block_count.min(tree.len());
        tree.iter().skip(self.scope.first(count))
    }

    /// The acknowledged transactions that the current check looks at.
    pub(super) fn payments_in_scope<'a>(&self, world: &'a World<Trial>) -> &'a [TxId] {
        &world.experiment().clients().acknowledged_order()[self.scope.first(self.payment_count)..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_work_of_full_checks_grows_linearly() {
        // A full check takes time in proportion to its number.
        let work = |checks: u64| -> u64 {
            (0..checks).filter(|number| Scope::of_check(*number) == Scope::All).sum()
        };
        assert_eq!([1 << 10, 1 << 16].map(work), [(1 << 10) - 16, (1 << 16) - 16]);
    }
}
