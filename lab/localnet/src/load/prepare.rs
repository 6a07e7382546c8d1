//! Chooses the UTXOs that a load spends. If they are too few or too small, prepares them with a
//! transaction.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use synod_ledger::{Amount, Height, OUTPUTS_MAX, OutPoint, PaymentBuilder, Tx};
use synod_load::{LoadPlan, OwnCoin, group};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{AddressInfo, AddressQuery, CoinInfo};
use tokio::sync::watch;

use crate::error::LocalnetError;
use crate::folder::reservations::{LoadClaim, Reservations, Reserved, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::load::is_usable;
use crate::load::targets::Targets;
use crate::pay::payments::{ConfirmationWait, wait_unless_interrupted};
use crate::pay::spending::{Need, Spender, is_spendable, take_until, to_coin};
use crate::query::reach::ReachablePeer;
use crate::query::utxos::COINS_MAX;

/// Reserves the payers' UTXOs, in groups that each suffice for a transaction. If there are fewer
/// groups than the plan needs, the payers first create more UTXOs, and the load waits for the block
/// that confirms them. Fails if `stop` becomes true meanwhile.
pub(super) async fn reserve_coins(
    plan: &LoadPlan,
    peer: &ReachablePeer,
    targets: &Targets,
    payers: &[UnlockedWallet],
    reservations: &Reservations,
    stop: watch::Receiver<bool>,
) -> Result<(LoadClaim, Vec<Vec<OwnCoin>>), LocalnetError> {
    let needed = plan.cost_max();
    let reserve = async |peer: &ReachablePeer, groups_min| {
        let mut lists = coins_of(&peer.client, payers).await.map_err(|error| peer.error(error))?;
        for list in &mut lists {
            list.coins.retain(|coin| !plan.is_dust(coin.amount));
        }
        let others =
            targets.present.iter().filter(|target| target.name != peer.name).take(OTHERS_MAX);
        let others = others.map(|target| coins_of(&target.client, payers));
        let others = join_all(others).await.into_iter().flatten();
        let unspent = unspent_everywhere(&lists, others);
        let lists: Vec<Vec<CoinInfo>> = lists.into_iter().map(|info| info.coins).collect();
        let choose = |reserved: &Reserved| {
            let (mut groups, mut coins) =
                choose_groups(&unspent, payers, reserved, needed, groups_min);
            if groups.len() < groups_min {
                (groups, coins) = choose_groups(&lists, payers, reserved, needed, groups_min);
            }
            if groups.len() < groups_min {
                return Err(shortage(&coins, payers, needed));
            }
            let coins = groups.iter().flatten().map(|coin| coin.point).collect();
            let payers = payers.iter().map(|payer| payer.secret.address()).collect();
            let since = Height(peer.status.height.0.saturating_sub(REORG_MAX));
            Ok((LoadClaim { coins, payers, since }, groups))
        };
        reservations.reserve_for_load(choose).await
    };
    let wanted = plan.coins.max(plan.clients);
    let richest = match reserve(peer, wanted).await {
        Err(LocalnetError::Funds { wallet, .. }) => wallet,
        reserved => return reserved,
    };
    let is_for_rate = wanted > plan.clients;
    let count_min = plan.clients * COINS_PER_CLIENT;
    let division = if is_for_rate {
        // A tenth of the UTXOs is left for transactions outside the load.
        let count = (wanted * 10 / 9).div_ceil(payers.len()).max(count_min);
        Division { count, amount_min: needed, amount: Amount::MAX }
    } else {
        Division { count: count_min, amount_min: needed, amount: needed }
    };
    let dividing =
        payers.iter().filter(|payer| is_for_rate || payer.name == richest).map(|wallet| {
            divide(Spender { peer, wallet, reservations, fee: plan.fee }, division, stop.clone())
        });
    for result in join_all(dividing).await {
        match result {
            // A wallet that cannot afford the split may still pay for some transactions of the
            // load.
            Ok(()) | Err(LocalnetError::Funds { .. }) => {}
            Err(error @ (LocalnetError::Interrupted | LocalnetError::WasReset)) => {
                return Err(error);
            }
            // The load can run with fewer UTXOs, and reports if it lacked them.
            Err(_) if is_for_rate && !*stop.borrow() => {}
            Err(error) => return Err(error),
        }
    }
    if peer.was_removed() {
        return reserve(&targets.witness().await?, 1).await;
    }
    reserve(peer, 1).await
}

/// Groups the unreserved UTXOs, taken from the wallets in turn. Returns the groups and all
/// unreserved UTXOs.
fn choose_groups(
    lists: &[Vec<CoinInfo>],
    payers: &[UnlockedWallet],
    reserved: &Reserved,
    needed: Amount,
    groups_min: usize,
) -> (Vec<Vec<OwnCoin>>, Vec<OwnCoin>) {
    let mut coins = Vec::new();
    for (wallet, list) in lists.iter().enumerate() {
        let owner = payers[wallet].secret.address();
        let free = list.iter().filter(|coin| is_usable(coin) && reserved.is_free(&owner, coin));
        coins.extend(
            free.map(|coin| OwnCoin { point: outpoint(coin), amount: coin.amount, wallet })
                .enumerate(),
        );
    }
    coins.sort_by_key(|(rank, coin)| (*rank, coin.wallet));
    // Leave one in ten of a wallet's UTXOs for other transactions during the load, if the remaining
    // UTXOs suffice.
    let groups =
        group(coins.iter().filter(|(rank, _)| rank % 10 != 9).map(|(_, coin)| *coin), needed);
    let coins: Vec<OwnCoin> = coins.into_iter().map(|(_, coin)| coin).collect();
    (if groups.len() < groups_min { group(coins.iter().copied(), needed) } else { groups }, coins)
}

/// The error if the payers have too few UTXOs. It names the richest payer.
fn shortage(coins: &[OwnCoin], payers: &[UnlockedWallet], expected: Amount) -> LocalnetError {
    let sum = |wallet: usize| {
        let own = coins.iter().filter(|coin| coin.wallet == wallet).map(|coin| coin.amount);
        Amount::checked_sum(own).unwrap_or(Amount::MAX)
    };
    let richest = (0..payers.len()).map(|wallet| (sum(wallet), &payers[wallet].name)).max();
    let (got, wallet) = richest.map_or_else(Default::default, |(got, name)| (got, name.clone()));
    LocalnetError::Funds { wallet, expected, got }
}

/// How a wallet splits its money into equal UTXOs.
#[derive(Clone, Copy)]
struct Division {
    count: usize,
    /// The minimum amount of a UTXO. A poor wallet creates fewer UTXOs rather than smaller ones.
    amount_min: Amount,
    /// The amount of each UTXO if the wallet has enough money.
    amount: Amount,
}

/// Splits a wallet's UTXOs with a transaction to itself, and waits until the transaction is
/// confirmed.
async fn divide(
    spender: Spender<'_>,
    Division { count, amount_min: needed, amount }: Division,
    stop: watch::Receiver<bool>,
) -> Result<(), LocalnetError> {
    let Spender { peer, wallet, fee, .. } = spender;
    let owner = wallet.secret.address();
    let build = |coins: &[CoinInfo]| {
        let spendable = || coins.iter().filter(|coin| is_spendable(coin));
        let sum = Amount::checked_sum(spendable().map(|coin| coin.amount)).unwrap_or(Amount::MAX);
        let shares = (sum.0.saturating_sub(fee.0) / needed.0.max(1))
            .clamp(1, count.min(OUTPUTS_MAX - 1) as u64);
        let cost = |each: Amount| Amount(each.0.saturating_mul(shares).saturating_add(fee.0));
        // A rich wallet keeps its remaining money for other transactions.
        let expected = cost(amount).min(Amount(sum.0 / 2)).max(cost(needed));
        let chosen = take_until(spendable(), expected).map_err(|got| LocalnetError::Funds {
            wallet: wallet.name.clone(),
            expected,
            got,
        })?;
        let got: u64 = chosen.iter().map(|coin| coin.amount.0).sum();
        let mut builder = PaymentBuilder::new(peer.status.chain.id).fee(fee);
        for coin in chosen {
            builder = builder.spend(outpoint(coin), to_coin(coin, owner), &wallet.secret);
        }
        for _ in 0..shares {
            builder = builder.pay(owner, Amount((got - fee.0) / shares));
        }
        Ok(builder.build(owner)?)
    };
    let tx = spender.spend(Need::Enough, build, pin!(stopped(stop.clone()))).await?.tx;
    await_block(peer, &tx, stop).await
}

/// Waits until a transaction that prepares the load is confirmed.
pub(super) async fn await_block(
    peer: &ReachablePeer,
    tx: &Tx,
    stop: watch::Receiver<bool>,
) -> Result<(), LocalnetError> {
    let wait = ConfirmationWait { confirmations: 1, timeout: CONFIRMATION_TIMEOUT };
    wait_unless_interrupted(peer, tx, Some(wait), pin!(stopped(stop)), |_, _| {}).await.map(drop)
}

/// Completes when `stop` becomes true.
pub(super) async fn stopped(mut stop: watch::Receiver<bool>) {
    if stop.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await;
    }
}

async fn coins_of(
    client: &Client,
    payers: &[UnlockedWallet],
) -> Result<Vec<AddressInfo>, ClientError> {
    let list = |payer: &UnlockedWallet| {
        client.address(payer.secret.address(), AddressQuery { coins: Some(COINS_MAX) })
    };
    try_join_all(payers.iter().map(list)).await
}

/// The UTXOs of each payer, except any that another node knows to be spent. That node may have
/// received transactions while it was cut off, or just before the network stopped, and spending
/// their inputs again would undo them. A UTXO beyond the end of another node's list also counts as
/// spent, but that is rare, because all nodes list the largest UTXOs.
fn unspent_everywhere(
    lists: &[AddressInfo],
    others: impl Iterator<Item = Vec<AddressInfo>>,
) -> Vec<Vec<CoinInfo>> {
    let mut coins: Vec<Vec<CoinInfo>> = lists.iter().map(|info| info.coins.clone()).collect();
    for (payer, other) in others.flat_map(|infos| infos.into_iter().enumerate()) {
        let is_unspent: BTreeMap<OutPoint, bool> =
            other.coins.iter().map(|coin| (outpoint(coin), !coin.spent_by_pending)).collect();
        // A node that is behind does not have the newest UTXOs yet.
        let is_new = |coin: &CoinInfo| coin.height.is_none_or(|height| height > other.height);
        coins[payer].retain(|coin| {
            is_unspent.get(&outpoint(coin)).copied().unwrap_or_else(|| is_new(coin))
        });
    }
    coins
}

/// The maximum time to wait until the new UTXOs are confirmed.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(60);
/// The number of UTXOs for each client after a split. A client can have that many transactions in
/// flight, and each UTXO can fund several transactions before the next block.
pub(super) const COINS_PER_CLIENT: usize = 8;
/// The number of other nodes that are asked which UTXOs are spent.
const OTHERS_MAX: usize = 16;
/// The deepest reorganisation to allow for. A reorganisation can move the load's transactions into
/// blocks below the height at which the load started.
const REORG_MAX: u64 = 6;

#[cfg(test)]
mod tests {
    use synod_ledger::{Address, BlockId, OutputKind, TxId};
    use synod_machine::Bytes;

    use super::*;

    fn coin(number: u8, height: u64) -> CoinInfo {
        CoinInfo {
            tx: TxId(Bytes([number; 32])),
            index: 0,
            amount: Amount(100),
            height: Some(Height(height)),
            coinbase: false,
            mature: true,
            kind: OutputKind::Plain,
            pending: false,
            spent_by_pending: false,
        }
    }

    fn info(height: u64, coins: &[CoinInfo]) -> AddressInfo {
        AddressInfo {
            address: Address(Bytes([1; 20])),
            balance: Amount::ZERO,
            spendable: Amount::ZERO,
            immature: Amount::ZERO,
            pending_in: Amount::ZERO,
            pending_out: Amount::ZERO,
            height: Height(height),
            tip: BlockId::default(),
            coins: coins.to_vec(),
            coins_total: coins.len() as u64,
            stake: None,
        }
    }

    #[test]
    fn coins_that_another_peer_knows_to_be_spent_are_left_out() {
        let listed = [info(9, &[coin(1, 3), coin(2, 3), coin(3, 3), coin(4, 9)])];
        let numbers = |others: &[AddressInfo]| {
            let coins = unspent_everywhere(&listed, others.iter().map(|info| vec![info.clone()]));
            coins[0].iter().map(|coin| coin.tx.0.0[0]).collect::<Vec<u8>>()
        };
        let spent = CoinInfo { spent_by_pending: true, ..coin(2, 3) };
        assert_eq!(numbers(&[]), [1, 2, 3, 4]);
        assert_eq!(
            numbers(&[info(8, &[coin(1, 3), spent])]),
            [1, 4],
            "that peer does not have block 9 yet"
        );
        assert!(numbers(&[info(9, &[coin(1, 3), spent]), info(9, &[coin(4, 9)])]).is_empty());
        let part = AddressInfo { coins_total: 2, ..info(9, &[coin(1, 3)]) };
        assert_eq!(numbers(&[part]), [1], "the first page of many coins counts, too");
        let spent_new = CoinInfo { spent_by_pending: true, ..coin(4, 9) };
        assert!(
            numbers(&[info(8, &[spent_new])]).is_empty(),
            "that peer has both payments in its mempool"
        );
    }
}
