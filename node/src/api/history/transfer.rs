//! Who pays whom in a transaction: all that the history of an address needs of it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, Amount, Block, Height, Output, Tx, TxId};

use crate::api::types::HistoryEntry;
use crate::api::views;
use crate::handle::FullChainView;

/// A transaction or a coinbase, without its UTXOs and signatures.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Transfer {
    pub(super) id: TxId,
    /// The owners and amounts of the UTXOs that it spends. A coinbase has none.
    inputs: Vec<(Address, Amount)>,
    outputs: Vec<(Address, Amount)>,
    /// The time of its block, unless it is pending.
    time_unix_ms: Option<u64>,
}

impl Transfer {
    /// The coinbase and the transactions of a block. `spent` has the amounts of all inputs, in
    /// order.
    pub(super) fn of_block(
        block: &Block,
        mut spent: impl Iterator<Item = Amount>,
        time_unix_ms: u64,
    ) -> Vec<Self> {
        let time_unix_ms = Some(time_unix_ms);
        let coinbase = block.coinbase();
        let outputs = receivers(&coinbase.outputs);
        let reward = Self { id: coinbase.id(), inputs: Vec::new(), outputs, time_unix_ms };
        let payments =
            block.payments().iter().map(|tx| Self { time_unix_ms, ..Self::of(tx, &mut spent) });
        std::iter::once(reward).chain(payments).collect()
    }

    /// A transaction in the mempool.
    pub(super) fn pending(full: &FullChainView<'_>, tx: &Tx) -> Self {
        // If the UTXOs are on disk only, their sum is still known. It counts for the first owner.
        let total = || {
            let outputs = tx.outputs.iter().map(|output| output.amount);
            Vec::from_iter(Amount::checked_sum(outputs.chain(full.mempool.fee(&tx.id()))))
        };
        Self::of(tx, &mut views::pending_amounts(full, tx).unwrap_or_else(total).into_iter())
    }

    fn of(tx: &Tx, spent: &mut impl Iterator<Item = Amount>) -> Self {
        let owners = tx.inputs.iter().map(|input| input.key.address());
        let inputs = owners.map(|owner| (owner, spent.next().unwrap_or(Amount::ZERO))).collect();
        Self { id: tx.id(), inputs, outputs: receivers(&tx.outputs), time_unix_ms: None }
    }

    /// The addresses that it concerns. They may repeat.
    pub(super) fn addresses(&self) -> impl Iterator<Item = Address> {
        self.inputs.iter().chain(&self.outputs).map(|(address, _)| *address)
    }

    /// The transaction as `address` sees it, or `None` if it does not concern the address.
    pub(super) fn entry(&self, address: Address, height: Option<Height>) -> Option<HistoryEntry> {
        let sum = |side: &[(Address, Amount)]| {
            let own = side.iter().filter(|(owner, _)| *owner == address);
            own.map(|(_, amount)| i64::try_from(amount.0).unwrap_or(i64::MAX))
                .reduce(i64::saturating_add)
        };
        let paid = sum(&self.inputs);
        let received = sum(&self.outputs);
        paid.or(received)?;
        let other_side = if paid.is_some() { &self.outputs } else { &self.inputs };
        let others = other_side.iter().map(|(other, _)| *other).filter(|other| *other != address);
        Some(HistoryEntry {
            id: self.id,
            amount: received.unwrap_or(0) - paid.unwrap_or(0),
            fee: paid.and_then(|_| self.fee()),
            others: BTreeSet::from_iter(others).into_iter().collect(),
            coinbase: self.inputs.is_empty(),
            height,
            time_unix_ms: self.time_unix_ms,
        })
    }

    fn fee(&self) -> Option<Amount> {
        let sum = |side: &[(Address, Amount)]| Amount::checked_sum(side.iter().map(|it| it.1));
        sum(&self.inputs)?.checked_sub(sum(&self.outputs)?)
    }
}

fn receivers(outputs: &[Output]) -> Vec<(Address, Amount)> {
    outputs.iter().map(|output| (output.to, output.amount)).collect()
}
