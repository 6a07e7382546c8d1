//! Who gets how much from a transaction.

use serde::Serialize;
use synod_ledger::{Address, Amount, OutputKind, Tx};

use crate::pay::spending::Need;
use crate::pay::sweep::Quantity;
use crate::query::utxos::UtxoName;

/// A requested transaction.
#[derive(Clone, Debug)]
pub struct PaymentOrder {
    /// What it pays.
    pub payout: Payout,
    /// The fee; `None` for the network's minimum fee.
    pub fee: Option<Amount>,
    /// The UTXOs to spend, all of them. If there are none, the wallet chooses.
    pub spend: Vec<UtxoName>,
}

/// What a transaction pays.
#[derive(Clone, Debug)]
pub enum Payout {
    /// The wallet's whole spendable balance minus the fee, to this address.
    All(Address),
    /// These amounts, at least one.
    Exactly(Vec<Recipient>),
}

/// An output that is no change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Recipient {
    /// Its owner.
    pub to: Address,
    /// Its amount.
    pub amount: Amount,
}

impl PaymentOrder {
    pub(super) fn need(&self) -> Need {
        match &self.payout {
            Payout::All(_) => Quantity::All.into(),
            Payout::Exactly(recipients) => Quantity::Exactly(Recipient::total(recipients)).into(),
        }
    }

    /// The recipients, if the wallet can spend `available` coins.
    pub(super) fn recipients(&self, available: Amount, fee: Amount) -> Vec<Recipient> {
        match &self.payout {
            Payout::All(to) => {
                vec![Recipient { to: *to, amount: Quantity::All.of(available, fee) }]
            }
            Payout::Exactly(recipients) => recipients.clone(),
        }
    }

    /// The recipients of the transaction that was made for this order. The payer may be among them.
    pub(super) fn recipients_in(&self, tx: &Tx) -> Vec<Recipient> {
        let paid = Amount::checked_sum(tx.outputs.iter().map(|output| output.amount));
        self.recipients(paid.unwrap_or(Amount::MAX), Amount::ZERO)
    }
}

impl Recipient {
    /// The outputs that do not return to a payer. If all do, a wallet has paid itself the first.
    pub fn all_of(tx: &Tx) -> Vec<Self> {
        let payers = Vec::from_iter(tx.inputs.iter().map(|input| input.key.address()));
        let mut paid = tx.outputs.clone();
        paid.retain(|output| output.kind != OutputKind::Plain || !payers.contains(&output.to));
        if paid.is_empty() {
            paid.extend(tx.outputs.first());
        }
        paid.iter().map(|output| Self { to: output.to, amount: output.amount }).collect()
    }

    /// The sum of the amounts.
    pub fn total(recipients: &[Self]) -> Amount {
        Amount::checked_sum(recipients.iter().map(|it| it.amount)).unwrap_or(Amount::MAX)
    }
}
