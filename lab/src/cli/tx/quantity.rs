//! `--amount` or `--all`, and the lines that say what a transaction has not moved.

use synod_ledger::Amount;
use synod_localnet::pay::sweep::{Quantity, Remainder};
use synod_text::counted;

/// The options that say how much a transaction moves.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(in crate::cli) struct QuantityArgs {
    /// The amount in coins, such as 12.5
    #[arg(long, allow_negative_numbers = true)]
    amount: Option<Amount>,
    /// As much as the wallet can move now; the output says what stays
    #[arg(long)]
    all: bool,
}

impl QuantityArgs {
    pub(in crate::cli) fn quantity(&self) -> Quantity {
        self.amount.map_or(Quantity::All, Quantity::Exactly)
    }
}

/// The line about the fees for combining UTXOs, after a line break. Empty if there were none.
pub(in crate::cli) fn combining_line(fees: Option<Amount>) -> String {
    let line = |fees| format!("\nsmall UTXOs were combined first, for further fees of {fees}");
    fees.map(line).unwrap_or_default()
}

/// The line about what `--all` leaves in a wallet, after a line break. Empty if that is nothing.
pub(in crate::cli) fn remainder_line(wallet: &str, remainder: Option<Remainder>) -> String {
    let Remainder { immature, reserved, staked, unlocking, .. } = remainder.unwrap_or_default();
    let parts = [
        (staked, "locked as stake"),
        (unlocking, "being unlocked"),
        (immature, "in immature block rewards"),
        (reserved, "reserved for other transactions"),
    ];
    let parts = parts.into_iter().filter(|(amount, _)| *amount > Amount::ZERO);
    let parts =
        Vec::from_iter(parts.map(|(amount, state)| format!("{} {state}", counted(amount, "coin"))));
    if parts.is_empty() { String::new() } else { format!("\n{wallet} keeps {}", parts.join(", ")) }
}
