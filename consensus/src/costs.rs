//! The signatures that a replica makes and checks for votes, headers and blocks, under any engine.
//!
//! Simulated replicas share their verdicts, so most signatures are not really checked. They are
//! counted where a real node would check them, and the simulator's processors pay for the count.

use core::ops::AddAssign;

use synod_ledger::{Block, Mempool};

/// The signatures of a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Costs {
    pub(crate) made: u32,
    /// Those that are checked one by one.
    pub(crate) checked: u32,
    /// Those that are checked together but cannot be aggregated, such as a block's transactions.
    pub(crate) batched: u32,
    /// The certificates with several signatures that are checked.
    pub(crate) certificates: u32,
    /// Their signatures.
    pub(crate) votes: u32,
}

impl Costs {
    /// Counts the check of a header, or of a certificate, that has this many signatures.
    pub(crate) const fn add_certificate(&mut self, signatures: usize) {
        match signatures {
            0 => {}
            1 => self.checked += 1,
            _ => {
                self.certificates += 1;
                self.votes = self.votes.saturating_add(signatures as u32);
            }
        }
    }

    /// Counts the check of a block or proposal. The transactions in the mempool were checked
    /// before.
    pub(crate) fn add_payments(&mut self, block: &Block, mempool: &Mempool) {
        let unchecked = block.payments().iter().filter(|tx| !mempool.contains(&tx.id()));
        let signatures = mempool.bundling().transactions(unchecked.map(|tx| tx.inputs.len()).sum());
        self.batched = self.batched.saturating_add(signatures.try_into().unwrap_or(u32::MAX));
    }
}

impl AddAssign for Costs {
    fn add_assign(&mut self, other: Self) {
        self.made += other.made;
        self.checked += other.checked;
        self.batched = self.batched.saturating_add(other.batched);
        self.certificates += other.certificates;
        self.votes = self.votes.saturating_add(other.votes);
    }
}
