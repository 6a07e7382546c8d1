//! Locking and unlocking stake, on chains that have or had proof of stake.

use std::pin::pin;

use serde::Serialize;
use synod_consensus::engine::Makers;
use synod_ledger::{
    Address, Amount, BlockId, ChainId, Coin, Height, OutPoint, OutputKind, PaymentError, Tx, TxId,
    lock_stake, unlock_stake,
};
use synod_node::api::types::{AddressQuery, CoinInfo, StakeInfo};

use crate::description::settings::Consensus;
use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, outpoint};
use crate::folder::wallets::{Named, UnlockedWallet};
use crate::pay::payments::{ConfirmationWait, wait_unless_interrupted};
use crate::pay::spending::{Spender, Spending, to_coin};
use crate::pay::sweep::{Quantity, Remainder};
use crate::query::reach::ReachablePeer;

/// A change of stake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StakeAction {
    /// Lock UTXOs as stake.
    Lock,
    /// Begin to unlock stake. It can be spent after the unbonding period, and slashed until then.
    Unlock,
}

/// A requested change of stake.
#[derive(Clone, Copy, Debug)]
pub struct StakeOrder {
    /// Whether to lock or unlock.
    pub action: StakeAction,
    /// The amount. Locking everything leaves one extra fee in the wallet, to pay for unlocking.
    pub amount: Quantity,
    /// The fee, which is paid with UTXOs that are not locked; `None` for the network's minimum fee.
    pub fee: Option<Amount>,
}

/// The result of a change of stake.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakeReceipt {
    /// The id of the transaction.
    pub id: TxId,
    /// The wallet's name.
    pub wallet: String,
    /// The wallet's address.
    pub address: Address,
    /// `lock` or `unlock`.
    pub action: &'static str,
    /// The amount that was locked or unlocked.
    pub amount: Amount,
    /// The fee.
    pub fee: Amount,
    /// The node that accepted the transaction, or the node that replaced it during the wait.
    pub peer: String,
    /// `accepted` without waiting, or `confirmed` after waiting.
    pub status: &'static str,
    /// The number of confirmations.
    pub confirmations: u64,
    /// The block that contains the transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block: Option<BlockId>,
    /// The height of that block.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    /// The total fee of the transactions that first combined small UTXOs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub combining_fees: Option<Amount>,
    /// What stays in the wallet after [`Quantity::All`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remainder: Option<Remainder>,
}

/// An address's stake as a node sees it.
#[derive(Clone, Debug, Serialize)]
pub struct StakeStatus {
    /// The wallet's name; `None` for an address that belongs to no wallet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wallet: Option<String>,
    /// The address.
    pub address: Address,
    /// The node's name.
    pub peer: String,
    /// The height of the node's chain.
    pub height: Height,
    /// The stake.
    #[serde(flatten)]
    pub stake: StakeInfo,
}

/// Locks or unlocks stake through `peer` and, with `wait`, waits for confirmations. `interrupt` and
/// `on_confirmations` work as for [`pay`](crate::pay::payments::pay).
pub async fn change_stake(
    peer: &ReachablePeer,
    wallet: &UnlockedWallet,
    reservations: &Reservations,
    order: StakeOrder,
    wait: Option<ConfirmationWait>,
    interrupt: impl Future<Output = ()>,
    on_confirmations: impl FnMut(&ReachablePeer, u64),
) -> Result<StakeReceipt, LocalnetError> {
    let mut interrupt = pin!(interrupt);
    if !draws_by_stake(&peer.status.chain.engine) {
        // Stake stays in the ledger after a proof-of-stake era ends, so check earlier eras too.
        let eras = tokio::select! {
            eras = peer.eras() => eras?,
            () = &mut interrupt => return Err(LocalnetError::Interrupted),
        };
        if !eras.iter().any(|era| draws_by_stake(&era.engine)) {
            return Err(no_stakes(peer));
        }
    }
    let fee = order.fee.unwrap_or(peer.status.chain.fee_min);
    let spender = Spender { peer, wallet, reservations, fee };
    let build = |coins: &[CoinInfo]| build(peer.status.chain.id, wallet, order, fee, coins);
    let Spending { tx, combining_fees, remainder } =
        spender.spend(order.amount.into(), build, interrupt.as_mut()).await?;
    let (peer, info) =
        wait_unless_interrupted(peer, &tx, wait, interrupt, on_confirmations).await?;
    Ok(StakeReceipt {
        id: tx.id(),
        wallet: wallet.name.clone(),
        address: wallet.secret.address(),
        action: match order.action {
            StakeAction::Lock => "lock",
            StakeAction::Unlock => "unlock",
        },
        amount: tx.outputs[0].amount,
        fee,
        peer: peer.name,
        status: if info.is_some() { "confirmed" } else { "accepted" },
        confirmations: info.as_ref().map_or(0, |info| info.confirmations),
        block: info.as_ref().and_then(|info| info.block),
        height: info.as_ref().and_then(|info| info.height),
        combining_fees,
        remainder,
    })
}

/// The stake of an address as `peer` sees it.
pub async fn stake_status(
    peer: &ReachablePeer,
    named: Named,
) -> Result<StakeStatus, LocalnetError> {
    let Named { wallet, address } = named;
    let info = peer.client.address(address, AddressQuery { coins: Some(1) }).await;
    let stake = info.map_err(|error| peer.error(error))?.stake.ok_or_else(|| no_stakes(peer))?;
    Ok(StakeStatus { wallet, address, peer: peer.name.clone(), height: peer.status.height, stake })
}

/// Whether the engine with this name chooses block producers by their stake.
pub fn draws_by_stake(engine: &str) -> bool {
    Consensus::named(engine).is_ok_and(|it| it.makers() == Makers::Stakers)
}

/// Builds the transaction from the wallet's unspent outputs.
fn build(
    chain: ChainId,
    wallet: &UnlockedWallet,
    order: StakeOrder,
    fee: Amount,
    coins: &[CoinInfo],
) -> Result<Tx, LocalnetError> {
    let StakeOrder { action, amount, .. } = order;
    let UnlockedWallet { name, secret } = wallet;
    let address = secret.address();
    let coins: Vec<(OutPoint, Coin)> =
        coins.iter().filter_map(|coin| usable(coin, address)).collect();
    let built = match action {
        StakeAction::Lock => {
            let available = sum(&coins, false);
            let kept = Amount(fee.0.saturating_mul(2));
            if amount == Quantity::All && available <= kept {
                let expected = Amount(kept.0.saturating_add(1));
                return Err(LocalnetError::Funds {
                    wallet: name.clone(),
                    expected,
                    got: available,
                });
            }
            lock_stake(chain, &coins, secret, amount.of(available, kept), fee)
        }
        StakeAction::Unlock => {
            let got = sum(&coins, true);
            let amount = amount.of(got, Amount::ZERO);
            if got < amount {
                return Err(LocalnetError::Stake { wallet: name.clone(), expected: amount, got });
            }
            unlock_stake(chain, &coins, secret, amount, fee)
        }
    };
    built.map_err(|error| match error {
        PaymentError::InsufficientFunds { expected, .. } => {
            LocalnetError::Funds { wallet: name.clone(), expected, got: sum(&coins, false) }
        }
        PaymentError::Key { .. }
        | PaymentError::NoOutput
        | PaymentError::Overflow
        | PaymentError::TooManyInputs { .. }
        | PaymentError::TooManyOutputs { .. }
        | PaymentError::ZeroOutput => LocalnetError::Payment(error),
    })
}

fn no_stakes(peer: &ReachablePeer) -> LocalnetError {
    LocalnetError::NoStakes { peer: peer.name.clone(), engine: peer.status.chain.engine.clone() }
}

/// Converts a UTXO for [`lock_stake`] and [`unlock_stake`]. Returns `None` if a new transaction
/// cannot spend the UTXO.
fn usable(coin: &CoinInfo, owner: Address) -> Option<(OutPoint, Coin)> {
    let is_usable = match coin.kind {
        OutputKind::Plain => coin.mature || coin.pending,
        OutputKind::Stake => !coin.pending,
        OutputKind::Unbonding => coin.mature,
    };
    if !is_usable || coin.spent_by_pending {
        return None;
    }
    Some((outpoint(coin), to_coin(coin, owner)))
}

/// The sum of the UTXOs that are locked as stake or, if `is_stake` is false, of all other UTXOs.
fn sum(coins: &[(OutPoint, Coin)], is_stake: bool) -> Amount {
    let selected =
        coins.iter().filter(|(_, coin)| (coin.output.kind == OutputKind::Stake) == is_stake);
    Amount::checked_sum(selected.map(|(_, coin)| coin.output.amount)).unwrap_or(Amount::MAX)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use synod_machine::Bytes;

    use super::*;

    fn coin(kind: OutputKind, amount: u64) -> CoinInfo {
        CoinInfo {
            tx: TxId::default(),
            index: amount as u32,
            amount: Amount(amount),
            height: Some(Height(3)),
            coinbase: false,
            mature: kind == OutputKind::Plain,
            kind,
            pending: false,
            spent_by_pending: false,
        }
    }

    #[test]
    fn only_unspent_mature_coins_and_locked_stake_are_usable() {
        let owner = Address(Bytes([1; 20]));
        let plain = coin(OutputKind::Plain, 5);
        let stake = coin(OutputKind::Stake, 7);
        let unbonding = coin(OutputKind::Unbonding, 9);
        let pending = CoinInfo { pending: true, height: None, mature: false, ..stake };
        let spent = CoinInfo { spent_by_pending: true, ..plain };
        let immature = CoinInfo { mature: false, ..plain };
        let matured = CoinInfo { mature: true, ..unbonding };
        let all = [plain, stake, unbonding, pending, spent, immature, matured];
        let coins: Vec<(OutPoint, Coin)> =
            all.iter().filter_map(|coin| usable(coin, owner)).collect();
        assert_eq!(
            coins.iter().map(|(_, coin)| coin.output.amount.0).collect::<Vec<_>>(),
            [5, 7, 9]
        );
        assert_eq!((sum(&coins, true), sum(&coins, false)), (Amount(7), Amount(14)));
    }

    #[test]
    fn receipts_and_stakes_have_stable_names_in_json() {
        let address = Address(Bytes([1; 20]));
        let receipt = StakeReceipt {
            id: TxId::default(),
            wallet: "alice".into(),
            address,
            action: "unlock",
            amount: Amount(1_250_000_000),
            fee: Amount(1_000),
            peer: "peer1".into(),
            status: "confirmed",
            confirmations: 3,
            block: Some(BlockId::default()),
            height: Some(Height(7)),
            combining_fees: None,
            remainder: None,
        };
        let value = serde_json::to_value(receipt).expect("a receipt can be serialised");
        assert_eq!(
            (&value["amount"], &value["action"]),
            (&json!(1_250_000_000_u64), &json!("unlock"))
        );
        let stake = StakeInfo {
            locked: Amount(5),
            counting: Amount(4),
            unlocking: Amount(3),
            total: Amount(20),
            lost_at: Some(Height(9)),
        };
        let status =
            StakeStatus { wallet: None, address, peer: "peer1".into(), height: Height(12), stake };
        let value = serde_json::to_value(status).expect("a status can be serialised");
        let expected = [
            ("locked", 5),
            ("counting", 4),
            ("unlocking", 3),
            ("total", 20),
            ("lost_at", 9),
            ("height", 12),
        ];
        for (name, number) in expected {
            assert_eq!(value[name], number, "{name}");
        }
    }
}
