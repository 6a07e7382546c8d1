//! Returns borrowed money whose UTXOs no load knows, such as that of a load that was killed.
//!
//! A node is asked for the UTXOs of each temporary key. A repayment can lose against a pending
//! transaction of the load, so a loan stays open until a later pass finds that nothing is left.

use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use synod_ledger::{
    Address, Amount, ChainId, Coin, Height, OutPoint, Output, PaymentBuilder, SecretKey, Tx,
};
use synod_load::BATCH_MAX;
use synod_node::api::client::Client;
use synod_node::api::types::{AddressQuery, CoinInfo};
use tokio::time::timeout;

use crate::error::LocalnetError;
use crate::folder::loans::LoanRecord;
use crate::folder::reservations::outpoint;
use crate::load::targets::{Target, Targets};
use crate::pay::payments::{ConfirmationWait, wait_unless_interrupted};
use crate::pay::spending::is_spendable;
use crate::query::reach::ReachablePeer;
use crate::query::utxos::COINS_MAX;

/// A loan, with the key of its lender.
#[derive(Debug)]
pub struct Debt {
    /// The loan.
    pub record: LoanRecord,
    /// The lender's key.
    pub lender: SecretKey,
}

/// The result of [`repay`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repaid {
    /// The sum of the repayments that the node has accepted.
    pub returned: Amount,
    /// The sum of the other repayments.
    pub unreturned: Amount,
}

/// Pays back all that the keys of these loans have at `peer`, and waits up to `wait` for a block.
/// Closes each loan whose keys have nothing, and can get nothing from any of the `targets`.
pub async fn repay(
    debts: &mut [Debt],
    peer: &ReachablePeer,
    targets: &Targets,
    wait: Duration,
) -> Result<Repaid, LocalnetError> {
    let chain = &peer.status.chain;
    // Check this first: money that is still on its way would arrive after its key was looked at.
    let checks = debts.iter().map(|debt| is_lending_over(debt.record.lender(), peer, targets));
    let are_final = join_all(checks).await;
    let mut owed = Vec::new();
    for (debt, is_final) in debts.iter_mut().zip(are_final) {
        let keys = debt.record.keys(&debt.lender);
        let terms = Repayment { chain: chain.id, fee: chain.fee_min, lender: debt.record.lender() };
        let mut is_empty = true;
        for (key, coins) in keys.iter().zip(coins_of(peer, &keys).await?) {
            is_empty &= coins.iter().all(|coin| coin.amount <= terms.fee && !coin.spent_by_pending);
            let spendable = coins.iter().filter(|coin| is_spendable(coin));
            owed.extend(spendable.filter_map(|coin| terms.of(key, outpoint(coin), coin.amount)));
        }
        if is_empty && is_final {
            debt.record.close();
        }
    }
    let (accepted, refused) = submit(&peer.client, owed).await;
    if let Some(last) = accepted.last() {
        let wait = ConfirmationWait { confirmations: 1, timeout: wait };
        // The node keeps the repayments, so the wait may fail.
        let _ = wait_unless_interrupted(peer, last, Some(wait), pin!(pending()), |_, _| {}).await;
    }
    Ok(Repaid { returned: sum(&accepted), unreturned: sum(&refused) })
}

/// How UTXOs go back to a lender.
pub(super) struct Repayment {
    pub(super) chain: ChainId,
    pub(super) fee: Amount,
    pub(super) lender: Address,
}

impl Repayment {
    /// The transaction that pays back a UTXO of `key`; `None` if the fee would take all of it. Each
    /// UTXO gets its own, because an unconfirmed UTXO may be known to one node only.
    pub(super) fn of(&self, key: &SecretKey, point: OutPoint, amount: Amount) -> Option<Tx> {
        if amount <= self.fee {
            return None;
        }
        let output = Output::plain(amount, key.address());
        let coin = Coin { output, height: Height::default(), coinbase: false };
        PaymentBuilder::new(self.chain)
            .fee(self.fee)
            .spend(point, coin, key)
            .build(self.lender)
            .ok()
    }
}

/// Submits repayments until the node fails to answer. Returns the accepted ones, and the others.
pub(super) async fn submit(client: &Client, repayments: Vec<Tx>) -> (Vec<Tx>, Vec<Tx>) {
    let mut results = Vec::new();
    for batch in repayments.chunks(BATCH_MAX) {
        let Ok(answers) = client.submit_batch(batch).await else { break };
        results.extend(answers);
    }
    let mut results = results.into_iter();
    repayments.into_iter().partition(|_| results.next().is_some_and(|result| result.is_ok()))
}

/// The money that these repayments return.
pub(super) fn sum(repayments: &[Tx]) -> Amount {
    Amount(repayments.iter().map(|tx| tx.outputs[0].amount.0).sum())
}

/// Whether `peer` has every transaction of the lender in its chain. That is unknown while a node is
/// down or on another branch.
async fn is_lending_over(lender: Address, peer: &ReachablePeer, targets: &Targets) -> bool {
    let check = async |target: &Target| {
        let asking = target.client.address(lender, AddressQuery { coins: Some(1) });
        let Ok(Ok(info)) = timeout(ANSWER_TIME_MAX, asking).await else { return false };
        // `pending_out` lacks what spends unconfirmed UTXOs, but the change shows it.
        let has_pending = info.pending_out > Amount::ZERO || info.pending_in > Amount::ZERO;
        !has_pending && peer.has_followed(info.tip).await.unwrap_or(false)
    };
    join_all(targets.present.iter().map(check)).await.into_iter().all(|is_over| is_over)
}

/// The UTXOs of each key.
async fn coins_of(
    peer: &ReachablePeer,
    keys: &[SecretKey],
) -> Result<Vec<Vec<CoinInfo>>, LocalnetError> {
    let query = || AddressQuery { coins: Some(COINS_MAX) };
    let requests = Vec::from_iter(keys.iter().map(|it| peer.client.address(it.address(), query())));
    let lists = stream::iter(requests).buffered(REQUESTS_MAX).map_ok(|info| info.coins);
    lists.try_collect().await.map_err(|error| peer.error(error))
}

/// A paused node delays a command by this time.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// The maximum number of concurrent requests for UTXOs.
const REQUESTS_MAX: usize = 8;
