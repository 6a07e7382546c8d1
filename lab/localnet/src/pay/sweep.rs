//! Sweeps: transactions that move a wallet's whole spendable balance, and the funds that remain.

use serde::Serialize;
use synod_ledger::{Amount, OutputKind};
use synod_node::api::types::CoinInfo;

use crate::pay::spending::is_spendable;

/// How much a transaction moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quantity {
    /// All that the wallet can move now.
    All,
    /// This amount.
    Exactly(Amount),
}

/// The funds that stay in a wallet after a sweep, split by the reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Remainder {
    /// Block rewards that are too young to be spent.
    pub immature: Amount,
    /// UTXOs that another command, such as a load, has reserved.
    pub reserved: Amount,
    /// Locked stake, confirmed or pending.
    pub staked: Amount,
    /// Stake that is being unlocked.
    pub unlocking: Amount,
}

impl Quantity {
    /// The amount to move out of `available` coins, of which `kept` are held back for fees.
    /// [`All`](Self::All) never gives zero, so an empty wallet fails with insufficient funds.
    pub(crate) fn of(self, available: Amount, kept: Amount) -> Amount {
        match self {
            Self::All => Amount(available.0.saturating_sub(kept.0).max(1)),
            Self::Exactly(amount) => amount,
        }
    }
}

impl Remainder {
    /// Counts a UTXO that the sweep has not spent.
    pub(crate) fn count(&mut self, coin: &CoinInfo, is_reserved: bool) {
        let part = match coin.kind {
            _ if is_spendable(coin) && is_reserved => &mut self.reserved,
            // Only a sweep of stake leaves spendable, unreserved UTXOs.
            _ if is_spendable(coin) => return,
            OutputKind::Plain => &mut self.immature,
            OutputKind::Stake => &mut self.staked,
            OutputKind::Unbonding => &mut self.unlocking,
        };
        *part = part.checked_add(coin.amount).unwrap_or(Amount::MAX);
    }
}
