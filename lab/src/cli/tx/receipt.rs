//! The text that says what a transaction pays, and how far it has come.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use synod_ledger::Address;
use synod_localnet::pay::order::Recipient;
use synod_localnet::pay::payments::PaymentReceipt;
use synod_text::{counted, list};

use super::quantity::{combining_line, remainder_line};
use crate::shell::short;

/// The names of a network's wallets.
pub(super) type Names = BTreeMap<Address, String>;

/// Names a few recipients, or counts them.
pub(super) fn recipients_text(recipients: &[Recipient], names: &Names) -> String {
    let mut seen = BTreeSet::new();
    let owners = recipients.iter().map(|it| it.to).filter(|owner| seen.insert(*owner));
    let owners = Vec::from_iter(owners.map(|it| names.get(&it).cloned().unwrap_or(it.to_string())));
    if owners.len() > NAMED_MAX { counted(owners.len(), "recipient") } else { list(&owners, "and") }
}

const NAMED_MAX: usize = 3;

pub(super) fn receipt_text(receipt: &PaymentReceipt, names: &Names) -> String {
    let recipient = recipients_text(&receipt.recipients, names);
    let fee = receipt.fee.map(|fee| format!(", fee {fee}")).unwrap_or_default();
    let mut text = format!(
        "{} from {} to {recipient}{fee}: {} by {}",
        counted(receipt.amount, "coin"),
        receipt.from,
        receipt.status,
        receipt.peer
    );
    match receipt.height {
        Some(height) if !receipt.validators.is_empty() => {
            let _ =
                write!(text, ", in block {height}, confirmed by {}", receipt.validators.join(", "));
        }
        Some(height) => {
            let confirmations = counted(receipt.confirmations, "confirmation");
            let _ = write!(text, " in block {height}, {confirmations}");
        }
        None if receipt.confirmations > 0 => {
            let confirmations = counted(receipt.confirmations, "confirmation");
            let _ = write!(text, " in a pruned block, at least {confirmations}");
        }
        None => {}
    }
    if let Some(original) = receipt.replaces {
        let _ = write!(text, "\nit replaces {}", short(original));
    }
    for id in &receipt.dropped {
        let _ = write!(text, "\n{} is dropped too", short(id));
    }
    if receipt.known {
        let _ = write!(
            text,
            "\n{} had this transaction already, so nothing more is paid",
            receipt.peer
        );
    }
    text += &combining_line(receipt.combining_fees);
    text += &remainder_line(&receipt.from, receipt.remainder);
    let _ = write!(text, "\n{}", receipt.id);
    text
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Amount, BlockId, Height, TxId};
    use synod_machine::Bytes;

    use super::*;

    #[test]
    fn a_receipt_names_the_wallets_and_the_block() {
        let receipt = PaymentReceipt {
            id: TxId::default(),
            from: "alice".into(),
            to: Address(Bytes([1; 20])),
            amount: Amount(1_250_000_000),
            recipients: vec![Recipient {
                to: Address(Bytes([1; 20])),
                amount: Amount(1_250_000_000),
            }],
            replaces: None,
            dropped: Vec::new(),
            fee: Some(Amount(1_000)),
            peer: "peer1".into(),
            status: "confirmed",
            known: false,
            confirmations: 3,
            is_final: Some(false),
            block: Some(BlockId::default()),
            height: Some(Height(7)),
            validators: Vec::new(),
            combining_fees: None,
            remainder: None,
        };
        let names = Names::from([(receipt.to, "bob".to_owned())]);
        let expected = format!(
            "12.5 coins from alice to bob, fee 0.00001: confirmed by peer1 in block 7, 3 \
             confirmations\n{}",
            "0".repeat(64)
        );
        assert_eq!(receipt_text(&receipt, &names), expected);
        let pruned = PaymentReceipt { confirmations: 65, block: None, height: None, ..receipt };
        assert!(receipt_text(&pruned, &names).contains("pruned block, at least 65 confirmations"));
    }
}
