//! The options that say who pays how much to whom.

use std::path::{Path, PathBuf};

use clap::Args;
use synod_ledger::{Amount, OUTPUTS_MAX};
use synod_localnet::folder::wallets::Wallets;
use synod_localnet::pay::order::{PaymentOrder, Payout, Recipient};
use synod_localnet::query::utxos::UtxoName;
use synod_scenario::input;

use crate::error::CommandError;
use crate::shell::warn_once;

/// One output is left for the change.
const RECIPIENTS_MAX: usize = OUTPUTS_MAX - 1;

#[derive(Debug, Args)]
pub(super) struct OrderArgs {
    /// The wallet that pays
    #[arg(long, value_name = "WALLET")]
    pub(super) from: String,
    /// The recipient: a wallet or an address. With its amount, such as bob=2.5, it can be repeated
    #[arg(long, value_name = "WALLET|ADDRESS", value_parser = payee)]
    #[arg(required_unless_present = "outputs")]
    to: Vec<Payee>,
    /// The amount in coins, such as 12.5
    #[arg(long, allow_negative_numbers = true)]
    amount: Option<Amount>,
    /// As much as the wallet can move now; the output says what stays
    #[arg(long, conflicts_with = "amount")]
    all: bool,
    /// A table with a recipient and an amount in each row, such as a CSV file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["to", "amount", "all"])]
    outputs: Option<PathBuf>,
    /// The fee in coins [default: the network's minimum]
    #[arg(long, allow_negative_numbers = true)]
    fee: Option<Amount>,
    /// Spend this UTXO, as `synod wallet utxos` lists it or with fewer digits; can be repeated
    /// [default: the largest that are free]
    #[arg(long, value_name = "ID:INDEX")]
    spend: Vec<UtxoName>,
}

#[derive(Clone, Debug)]
struct Payee {
    name: String,
    amount: Option<Amount>,
}

fn payee(text: &str) -> Result<Payee, String> {
    let Some((name, amount)) = text.split_once('=') else {
        return Ok(Payee { name: text.to_owned(), amount: None });
    };
    Ok(Payee {
        name: name.trim().to_owned(),
        amount: Some(crate::units::positive_amount(amount.trim())?),
    })
}

impl OrderArgs {
    pub(super) fn order(&self, wallets: &Wallets) -> Result<PaymentOrder, CommandError> {
        let address = |payee: &Payee| wallets.resolve(&payee.name).map(|named| named.address);
        let has_quantity = self.all || self.amount.is_some();
        let payout = match (&self.outputs, &self.to[..], self.amount) {
            (Some(path), ..) => Payout::Exactly(read_table(path, wallets)?),
            (None, [payee @ Payee { amount: None, .. }], Some(amount)) => {
                Payout::Exactly(vec![Recipient { to: address(payee)?, amount }])
            }
            (None, [payee @ Payee { amount: None, .. }], None) if self.all => {
                Payout::All(address(payee)?)
            }
            (None, payees, _) => {
                let mut recipients = Vec::new();
                for payee in payees {
                    let (Some(amount), false) = (payee.amount, has_quantity) else {
                        return Err(CommandError::usage(
                            "give one `--to` with `--amount` or `--all`, or give each its amount, \
                             as in `--to bob=2 --to carol=3.25`",
                        ));
                    };
                    recipients.push(Recipient { to: address(payee)?, amount });
                }
                Payout::Exactly(recipients)
            }
        };
        Ok(PaymentOrder { payout, fee: self.fee, spend: self.spend.clone() })
    }
}

fn read_table(name: &Path, wallets: &Wallets) -> Result<Vec<Recipient>, CommandError> {
    let (path, choices) = input::split_table_name(name);
    let text = input::read_data(path).map_err(|error| CommandError::io(path, error))?;
    let refuse = |reason: String| CommandError::usage(format!("{}: {reason}", path.display()));
    let table = synod_tables::recipients::read(&text, choices, RECIPIENTS_MAX)
        .map_err(|error| refuse(error.to_string()))?;
    warn_once(table.warnings.iter().map(|warning| format!("{}: {warning}", path.display())));
    let recipient = |row: synod_tables::recipients::Recipient| {
        let in_line = |reason: String| refuse(format!("line {}: {reason}", row.line));
        let amount = Amount(row.units);
        if amount > Amount::MAX {
            return Err(in_line(format!("expected at most {} coins, got {amount}", Amount::MAX)));
        }
        let named = wallets.resolve(&row.to).map_err(|error| in_line(error.to_string()))?;
        Ok(Recipient { to: named.address, amount })
    };
    table.rows.into_iter().map(recipient).collect()
}
