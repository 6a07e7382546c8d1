//! Types shared by the explorer's responses: amounts, owners, pages, and block and transaction
//! rows.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Serialize, Serializer};
use synod_ledger::{Address, Amount, BlockId, Height, OutputKind, TxId};
use synod_node::api::types::{BlockSummary, InputInfo, OutputInfo};

use crate::folder::wallets::Wallets;
use crate::network::Network;

/// The number of rows on a page: about one screenful.
pub(super) const PAGE_ROWS: u32 = 25;
/// The maximum number of payers, and of receivers, that a row names.
pub(super) const PARTIES_MAX: usize = 3;

/// An amount in base units. It is a string in JSON, because JavaScript rounds numbers above 2^53.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Units(pub(super) i128);

/// An address and its wallet's name.
#[derive(Clone, PartialEq, Serialize)]
pub(super) struct Owner {
    pub(super) address: Address,
    pub(super) wallet: Option<String>,
}

/// A part of a list.
#[derive(PartialEq, Serialize)]
pub(super) struct Page<T> {
    rows: Vec<T>,
    skip: u32,
    size: u32,
    total: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct BlockName {
    pub(super) height: Height,
    pub(super) id: BlockId,
}

#[derive(Clone, PartialEq, Serialize)]
pub(super) struct BlockRow {
    id: BlockId,
    pub(super) height: Height,
    parent: BlockId,
    time_unix_ms: u64,
    era: Option<u32>,
    transaction_count: u64,
    bytes: u64,
    producer: Option<String>,
    miner: Option<Owner>,
}

/// A summary of a transaction: its payers, receivers and amounts.
#[derive(PartialEq, Serialize)]
pub(super) struct TransactionRow {
    pub(super) id: TxId,
    is_coinbase: bool,
    from: Vec<Owner>,
    from_total: usize,
    to: Vec<Receiver>,
    to_total: usize,
    amount: Units,
    pub(super) fee: Option<Units>,
}

#[derive(PartialEq, Serialize)]
struct Receiver {
    #[serde(flatten)]
    owner: Owner,
    amount: Units,
    kind: OutputKind,
}

/// The addresses that fund a transaction, which determine which outputs are change.
pub(super) struct Payers {
    addresses: BTreeSet<Address>,
    /// False if the payers pay only themselves. Then no output counts as change.
    has_change: bool,
}

/// The names that a network has for addresses.
pub(super) struct Names {
    wallets: BTreeMap<Address, String>,
    /// The node that mines for an address, or `None` if several do.
    miners: BTreeMap<Address, Option<String>>,
}

impl From<Amount> for Units {
    fn from(amount: Amount) -> Self {
        Self(amount.0.into())
    }
}

impl Serialize for Units {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<T> Page<T> {
    /// The page that begins with the first of `rows`.
    pub(super) fn new(rows: impl Iterator<Item = T>, skip: u32, total: u64) -> Self {
        Self { rows: rows.take(PAGE_ROWS as usize).collect(), skip, size: PAGE_ROWS, total }
    }
}

impl TransactionRow {
    /// The addresses of the receivers that the row lists.
    pub(super) fn receivers(&self) -> BTreeSet<Address> {
        self.to.iter().map(|receiver| receiver.owner.address).collect()
    }
}

impl Payers {
    pub(super) fn of(inputs: &[InputInfo], outputs: &[OutputInfo]) -> Self {
        let addresses = inputs.iter().map(|input| input.key.address()).collect::<BTreeSet<_>>();
        let payers = Self { addresses, has_change: true };
        Self { has_change: !outputs.iter().all(|output| payers.is_change(output)), ..payers }
    }

    pub(super) fn is_change(&self, output: &OutputInfo) -> bool {
        self.has_change && output.kind == OutputKind::Plain && self.addresses.contains(&output.to)
    }
}

impl Names {
    pub(super) fn of(network: &Network) -> Self {
        let mut miners = BTreeMap::new();
        for (_, node) in network.nodes().ever() {
            let is_first = !miners.contains_key(&node.miner);
            miners.insert(node.miner, is_first.then(|| node.name.clone()));
        }
        Self { wallets: Wallets::of(network.dir()).names_by_address(), miners }
    }

    pub(super) fn owner(&self, address: Address) -> Owner {
        Owner { address, wallet: self.wallets.get(&address).cloned() }
    }

    /// All wallets, sorted by name, with the miners' wallets last.
    pub(super) fn wallets(&self) -> Vec<Owner> {
        let mut wallets = Vec::from_iter(self.wallets.keys().map(|address| self.owner(*address)));
        wallets.sort_by_key(|it| (self.miners.contains_key(&it.address), it.wallet.clone()));
        wallets
    }

    pub(super) fn block_row(&self, block: &BlockSummary) -> BlockRow {
        // The genesis block's outputs are not a reward, so the block has no miner.
        let miner = block.miner.filter(|_| block.height > Height(0));
        BlockRow {
            id: block.id,
            height: block.height,
            parent: block.parent,
            time_unix_ms: block.time_unix_ms,
            era: block.era,
            transaction_count: block.payments,
            bytes: block.bytes,
            producer: block.maker.clone().or_else(|| self.miners.get(&miner?)?.clone()),
            miner: miner.map(|address| self.owner(address)),
        }
    }

    /// Summarises a transaction. `inputs` is empty for a coinbase. Outputs of the same kind to the
    /// same address are summed.
    pub(super) fn transaction_row(
        &self,
        id: TxId,
        inputs: &[InputInfo],
        outputs: &[OutputInfo],
    ) -> TransactionRow {
        let payers = Payers::of(inputs, outputs);
        let mut received: BTreeMap<(Address, OutputKind), i128> = BTreeMap::new();
        for output in outputs.iter().filter(|output| !payers.is_change(output)) {
            *received.entry((output.to, output.kind)).or_default() += i128::from(output.amount.0);
        }
        let mut largest = Vec::from_iter(&received);
        largest.sort_by_key(|(_, amount)| -**amount);
        let to = largest.into_iter().take(PARTIES_MAX).map(|(&(address, kind), &amount)| {
            Receiver { owner: self.owner(address), amount: Units(amount), kind }
        });
        let is_coinbase = inputs.is_empty();
        let spent: Option<i128> = inputs.iter().map(|it| Some(i128::from(it.amount?.0))).sum();
        let paid: i128 = outputs.iter().map(|output| i128::from(output.amount.0)).sum();
        TransactionRow {
            id,
            is_coinbase,
            from: payers.addresses.iter().take(PARTIES_MAX).map(|it| self.owner(*it)).collect(),
            from_total: payers.addresses.len(),
            to: to.collect(),
            to_total: received.len(),
            amount: Units(received.values().sum()),
            fee: spent.filter(|_| !is_coinbase).map(|spent| Units(spent - paid)),
        }
    }
}
