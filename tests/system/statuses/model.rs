//! What two nodes must say of each transaction, by `docs/reference/transactions.md`.
//!
//! The model predicts blocks and mempools from the steps alone. It asks no node, and shares no code
//! with synod. Of the rules for a replacement it has only that of the total fee: the steps choose
//! fees so far apart that the others never decide.

use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;
use std::{fmt, mem};

pub(super) struct Model {
    pub(super) engine: Engine,
    /// All that were signed, oldest first.
    pub(super) transactions: Vec<Tx>,
    /// Those that a node has been given.
    pub(super) submitted: BTreeSet<Tx>,
    pub(super) nodes: [Node; 2],
    /// During a partition, the height at which it began.
    pub(super) cut_at: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Engine {
    /// A transaction waits at the node that took it, and blocks are final at once.
    Pbft,
    /// Transactions spread by gossip, and the longer chain wins.
    Work,
}

/// 0 or 1. Under pBFT, a partition leaves node 1 without a quorum.
pub(super) type NodeIndex = usize;

pub(super) type Tx = Rc<Transaction>;

/// A transaction of alice. Older ones sort first, so a parent precedes its children.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Transaction {
    pub(super) number: usize,
    pub(super) id: String,
    /// The UTXOs, as `ID:INDEX`.
    pub(super) spends: Vec<String>,
    pub(super) parents: Vec<Tx>,
    pub(super) fee: u64,
    /// The number of the first transaction that pays bob this amount. `None` for a cancellation.
    pub(super) payment: Option<usize>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) blocks: Vec<BTreeSet<Tx>>,
    pub(super) mempool: BTreeSet<Tx>,
    /// The transactions that it has on its disk, and offers again whenever it can.
    stored: BTreeSet<Tx>,
    /// The double spends since its start.
    noticed: BTreeSet<Tx>,
    /// The transactions that have ever been on its main chain.
    pub(super) once_confirmed: BTreeSet<Tx>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Confirmed { confirmations: usize },
    Conflicted,
    Pending,
    Reversed,
    Unknown,
}

impl Model {
    pub(super) fn new(engine: Engine) -> Self {
        Self {
            engine,
            transactions: Vec::new(),
            submitted: BTreeSet::new(),
            nodes: Default::default(),
            cut_at: None,
        }
    }

    pub(super) fn has_gossip(&self) -> bool {
        self.engine == Engine::Work && self.cut_at.is_none()
    }

    /// Under pBFT, the nodes that reach a quorum.
    pub(super) fn voters(&self) -> Range<NodeIndex> {
        if self.cut_at.is_some() { 0..1 } else { 0..2 }
    }

    /// Whether a transaction needs no further block at a node.
    pub(super) fn is_done(&self, node: NodeIndex, tx: &Tx, confirmations_min: usize) -> bool {
        match self.nodes[node].status(tx) {
            Status::Confirmed { confirmations } => {
                self.engine == Engine::Pbft || confirmations >= confirmations_min
            }
            Status::Pending => confirmations_min == 0,
            Status::Conflicted | Status::Reversed | Status::Unknown => false,
        }
    }

    /// Confirms a node's mempool in a block.
    pub(super) fn mine(&mut self, node: NodeIndex) {
        let mut blocks = self.nodes[node].blocks.clone();
        blocks.push(self.nodes[node].mempool.clone());
        if self.cut_at.is_none() {
            self.nodes[1 - node].follow(blocks.clone());
        }
        self.nodes[node].follow(blocks);
    }

    /// Ends the partition. The chains must be equal, or differ in length.
    pub(super) fn heal(&mut self) {
        self.cut_at = None;
        let [first, last] = &mut self.nodes;
        if first.blocks.len() <= last.blocks.len() {
            first.follow(last.blocks.clone());
        } else {
            last.follow(first.blocks.clone());
        }
    }
}

impl Node {
    pub(super) fn status(&self, tx: &Tx) -> Status {
        if let Some(index) = self.blocks.iter().position(|block| block.contains(tx)) {
            Status::Confirmed { confirmations: self.blocks.len() - index }
        } else if self.mempool.contains(tx) {
            Status::Pending
        } else if !self.has_lost(tx) {
            Status::Unknown
        } else if self.once_confirmed.contains(tx) {
            Status::Reversed
        } else {
            Status::Conflicted
        }
    }

    /// Whether the reference promises that the node knows a transaction. It may know others.
    pub(super) fn must_know(&self, tx: &Tx) -> bool {
        let places = [&self.mempool, &self.noticed, &self.once_confirmed, &self.stored];
        places.iter().any(|place| place.contains(tx))
    }

    /// Whether the node may call a transaction unknown even if it is given the content: it would
    /// accept it, or it knows neither a conflicting transaction nor a parent that has lost.
    pub(super) fn may_call_unknown(&self, tx: &Tx) -> bool {
        let has_lost = |parent: &Tx| self.must_know(parent) && !self.has(parent);
        let has_cause = !self.conflicts(tx).is_empty() || tx.parents.iter().any(has_lost);
        !self.must_know(tx) && (!has_cause || self.clone().admit(tx).is_some())
    }

    /// Whether a transaction is pending or confirmed.
    pub(super) fn has(&self, tx: &Tx) -> bool {
        self.accepted().any(|other| other == tx)
    }

    /// The other pending or confirmed transactions that spend a UTXO of `tx`.
    pub(super) fn conflicts(&self, tx: &Tx) -> Vec<Tx> {
        self.accepted().filter(|other| other.conflicts_with(tx)).cloned().collect()
    }

    /// The transaction that has replaced `tx`, and pays the same.
    pub(super) fn replacement(&self, tx: &Tx) -> Option<Tx> {
        let pays_the_same = |it: &Tx| it.payment == tx.payment && tx.spends.contains(&it.spends[0]);
        self.conflicts(tx).into_iter().find(pays_the_same)
    }

    /// A user submits a transaction. Returns those that it displaces, or `None` if it is refused.
    pub(super) fn submit(&mut self, tx: &Tx) -> Option<Vec<Tx>> {
        let displaced = self.admit(tx)?;
        self.store(tx);
        self.offer_stored();
        Some(displaced)
    }

    /// A transaction arrives by gossip.
    pub(super) fn receive(&mut self, tx: &Tx) {
        self.admit(tx);
        self.offer_stored();
    }

    pub(super) fn restart(&mut self) {
        self.mempool.clear();
        self.offer_stored();
        self.noticed.clear();
    }

    fn follow(&mut self, blocks: Vec<BTreeSet<Tx>>) {
        let old_blocks = mem::replace(&mut self.blocks, blocks);
        let old_mempool = mem::take(&mut self.mempool);
        self.once_confirmed.extend(self.blocks.iter().flatten().cloned());
        for tx in old_blocks.iter().flatten() {
            if self.admit(tx).is_some() {
                self.store(tx);
            }
        }
        for tx in old_mempool {
            if self.admit(&tx).is_none() && !self.conflicts(&tx).is_empty() {
                self.noticed.insert(tx);
            }
        }
        self.offer_stored();
    }

    /// Adds a transaction to the mempool, unless the node has it. The result is that of `submit`.
    fn admit(&mut self, tx: &Tx) -> Option<Vec<Tx>> {
        if self.has(tx) {
            return Some(Vec::new());
        }
        let conflicts = self.conflicts(tx);
        let is_too_late = conflicts.iter().any(|other| !self.mempool.contains(other));
        if is_too_late || !tx.parents.iter().all(|parent| self.has(parent)) {
            return None;
        }
        let is_original = |it: &&Tx| conflicts.iter().any(|other| it.descends_from(other));
        let originals = Vec::from_iter(self.mempool.iter().filter(is_original).cloned());
        if tx.fee <= originals.iter().map(|original| original.fee).sum() {
            self.noticed.insert(tx.clone());
            return None;
        }
        self.noticed.extend(conflicts);
        self.mempool.retain(|pending| !originals.contains(pending));
        self.mempool.insert(tx.clone());
        Some(originals)
    }

    /// Stores a pending transaction with its pending ancestors.
    fn store(&mut self, tx: &Tx) {
        self.stored.extend(self.mempool.iter().filter(|it| tx.descends_from(it)).cloned());
    }

    /// Each round that changes the mempool raises its total fee, so this ends.
    fn offer_stored(&mut self) {
        loop {
            let before = self.mempool.clone();
            for tx in self.stored.clone() {
                self.admit(&tx);
            }
            if self.mempool == before {
                return;
            }
        }
    }

    fn has_lost(&self, tx: &Tx) -> bool {
        !self.conflicts(tx).is_empty() || tx.parents.iter().any(|parent| self.has_lost(parent))
    }

    fn accepted(&self) -> impl Iterator<Item = &Tx> {
        self.blocks.iter().flatten().chain(&self.mempool)
    }
}

impl Transaction {
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        self != other && self.spends.iter().any(|utxo| other.spends.contains(utxo))
    }

    /// Whether it is `ancestor`, or one of its descendants.
    fn descends_from(&self, ancestor: &Self) -> bool {
        self == ancestor || self.parents.iter().any(|parent| parent.descends_from(ancestor))
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "#{}", self.number)
    }
}
