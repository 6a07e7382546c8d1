//! Decides which transactions are new payments to a merchant, so that it never delivers twice for
//! the same coins.
//!
//! A replacement that pays the same is the same payment. Any other transaction is no payment if it
//! spends a UTXO of one that was delivered, by this merchant or perhaps by an earlier one.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use synod_ledger::{Address, Amount, TxId};
use synod_node::api::types::{
    CoinRef, ConflictingTransaction, PaymentInfo, TransactionInfo, TransactionStatus,
};

/// The transactions to an address that a merchant has seen.
#[derive(Debug)]
pub(super) struct Payments {
    address: Address,
    confirmations_min: u64,
    /// The payments, each by its first transaction.
    payments: BTreeMap<TxId, Payment>,
    /// The payment to which each transaction belongs, if any.
    owners: BTreeMap<TxId, Option<TxId>>,
    /// The transactions from before the opening that were not confirmed then, or no longer are.
    earlier: Vec<PaymentInfo>,
    /// Those that were confirmed at the opening, and have not been reversed since.
    confirmed_earlier: BTreeSet<TxId>,
    /// The UTXOs for which goods are gone, each with the payment that spent it.
    delivered: BTreeMap<CoinRef, TxId>,
}

/// A payment, which may have had several transactions.
#[derive(Debug)]
pub(super) struct Payment {
    /// What it pays the merchant.
    pub(super) amount: Amount,
    /// Its latest transaction.
    pub(super) current: TxId,
    /// The transaction to which it has lost.
    pub(super) winner: Option<ConflictingTransaction>,
    content: PaymentInfo,
}

impl Payments {
    pub(super) const fn new(address: Address, confirmations_min: u64) -> Self {
        Self {
            address,
            confirmations_min,
            payments: BTreeMap::new(),
            owners: BTreeMap::new(),
            earlier: Vec::new(),
            confirmed_earlier: BTreeSet::new(),
            delivered: BTreeMap::new(),
        }
    }

    pub(super) fn ids(&self) -> Vec<TxId> {
        self.payments.keys().copied().collect()
    }

    pub(super) fn get(&self, id: TxId) -> Option<&Payment> {
        self.payments.get(&id)
    }

    pub(super) fn knows(&self, transaction: TxId) -> bool {
        self.owners.contains_key(&transaction)
    }

    pub(super) fn payment_of(&self, transaction: TxId) -> Option<TxId> {
        self.owners.get(&transaction).copied().flatten()
    }

    /// Adds a transaction that was confirmed at the opening.
    pub(super) fn add_confirmed_earlier(&mut self, id: TxId) {
        self.owners.insert(id, None);
        self.confirmed_earlier.insert(id);
    }

    /// Adds a transaction that was pending or lost at the opening.
    pub(super) fn add_earlier(&mut self, info: &TransactionInfo) {
        self.owners.insert(info.id, None);
        let Some(content) = info.payment.as_ref().filter(|it| self.amount_of(it).is_some()) else {
            return;
        };
        if self.confirmations_min == 0 || !info.taken_back.is_empty() {
            self.delivered.extend(coins(content).map(|coin| (coin, info.id)));
        }
        self.earlier.push(content.clone());
    }

    /// Notes that a transaction has lost. The content of an earlier one matters only from now on.
    pub(super) fn note_loss(&mut self, info: &TransactionInfo) {
        if self.confirmed_earlier.remove(&info.id) {
            self.add_earlier(info);
        }
    }

    /// Adds the transaction `id`. `info` describes it, or its replacement.
    pub(super) fn add(&mut self, id: TxId, info: &TransactionInfo) {
        if !self.knows(info.id) {
            let owner = self.find_owner(info);
            self.owners.insert(info.id, owner);
        }
        self.owners.insert(id, self.payment_of(info.id));
        // A node that has restarted may know the replacement alone.
        if let Some(owner) = self.payment_of(id)
            && info.status != TransactionStatus::Conflicted
        {
            self.update(owner, info);
        }
    }

    /// Notes what the node says of a payment's transaction, or of its replacement.
    pub(super) fn update(&mut self, id: TxId, info: &TransactionInfo) {
        let (Some(payment), Some(content)) = (self.payments.get_mut(&id), &info.payment) else {
            return;
        };
        payment.current = info.id;
        payment.winner = info.conflicts_with;
        payment.content.clone_from(content);
        self.owners.entry(info.id).or_insert(Some(id));
    }

    pub(super) fn note_delivery(&mut self, id: TxId) {
        for coin in self.payments.get(&id).into_iter().flat_map(|it| coins(&it.content)) {
            if let Entry::Vacant(entry) = self.delivered.entry(coin) {
                entry.insert(id);
            }
        }
    }

    /// Whether goods are gone for a UTXO of this payment, but for another payment.
    pub(super) fn reuses_coins(&self, id: TxId) -> bool {
        let spent = self.payments.get(&id).into_iter().flat_map(|it| coins(&it.content));
        let owners = Vec::from_iter(spent.filter_map(|coin| self.delivered.get(&coin)));
        !owners.is_empty() && !owners.contains(&&id)
    }

    /// The payment to which a new transaction belongs. It may begin one.
    fn find_owner(&mut self, info: &TransactionInfo) -> Option<TxId> {
        let content = info.payment.as_ref()?;
        let amount = self.amount_of(content)?;
        if self.earlier.iter().any(|earlier| content.is_bump_of(earlier)) {
            return None;
        }
        if let Some((id, _)) = self.payments.iter().find(|(_, it)| content.is_bump_of(&it.content))
        {
            return Some(*id);
        }
        let payment = Payment { amount, current: info.id, winner: None, content: content.clone() };
        self.payments.insert(info.id, payment);
        Some(info.id)
    }

    /// What a transaction pays the merchant. `None` if that is nothing, or only its own change.
    fn amount_of(&self, content: &PaymentInfo) -> Option<Amount> {
        if content.inputs.iter().all(|input| input.key.address() == self.address) {
            return None;
        }
        let own = content.outputs.iter().filter(|output| output.to == self.address);
        Amount::checked_sum(own.map(|output| output.amount)).filter(|sum| *sum > Amount::ZERO)
    }
}

fn coins(content: &PaymentInfo) -> impl Iterator<Item = CoinRef> {
    content.inputs.iter().map(|input| input.coin)
}
