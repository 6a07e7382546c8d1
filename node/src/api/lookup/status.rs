//! Says what became of a transaction, and to which transactions it has lost.
//!
//! Every route that reports the status of one transaction gets it here.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use synod_ledger::{OutPoint, Tx, TxId};

use super::{find_transaction, unknown};
use crate::api::client::ErrorCode;
use crate::api::error::Failure;
use crate::api::types::{
    CoinRef, ConflictingTransaction, PaymentInfo, Progress, Spender, TransactionInfo,
    TransactionStatus,
};
use crate::api::{Api, history};
use crate::handle::{ChainView, FullChainView, View};

/// Looks a transaction up. Returns `Ok(None)` if this node does not know it. Its conflicts may be
/// incomplete while the node builds its index.
pub fn transaction(api: &Api, id: TxId) -> BoxFuture<'_, Result<Option<TransactionInfo>, Failure>> {
    Box::pin(async move {
        let Some(mut info) = find_transaction(api, id).await? else { return Ok(None) };
        match add_causes(api, &mut info, Extent::All).await {
            Err(failure) if !failure.is(ErrorCode::Indexing) => Err(failure),
            Ok(()) | Err(_) => Ok(Some(info.judged())),
        }
    })
}

/// How far a wait for a transaction has come. It follows a replacement that pays the same.
pub fn progress(
    api: &Api,
    id: TxId,
    confirmations: u64,
) -> BoxFuture<'_, Result<Option<Progress>, Failure>> {
    // With incomplete conflicts, a replaced transaction would seem lost.
    let look_up = async |id| -> Result<_, Failure> {
        let Some(mut info) = find_transaction(api, id).await? else { return Ok(None) };
        add_causes(api, &mut info, Extent::UntilReplacement).await?;
        // A block with the transaction may have displaced its replacement since the lookup.
        if info.status == TransactionStatus::Conflicted && info.conflicts.is_empty() {
            let now = find_transaction(api, id).await?;
            if now.is_some_and(|now| now.status != TransactionStatus::Conflicted) {
                return Err(Failure::unsettled());
            }
        }
        Ok(Some(info.judged()))
    };
    Box::pin(async move {
        let Some(mut transaction) = look_up(id).await? else { return Ok(None) };
        if let Some(replacement) = transaction.replacement() {
            transaction = look_up(replacement).await?.ok_or_else(Failure::unsettled)?;
        }
        Ok(Some(Progress { state: transaction.wait_state(confirmations), transaction }))
    })
}

/// Describes a transaction that this node has not seen, and would refuse. It is conflicted if it
/// has lost to another transaction, and otherwise unknown.
pub fn refused<'a>(api: &'a Api, tx: &'a Tx) -> BoxFuture<'a, Result<TransactionInfo, Failure>> {
    Box::pin(async move {
        let mut info = TransactionInfo { status: TransactionStatus::Conflicted, ..unknown(tx) };
        add_causes(api, &mut info, Extent::All).await?;
        let has_lost = !info.conflicts.is_empty() || info.conflicted_parent.is_some();
        Ok(if has_lost { info.judged() } else { unknown(tx) })
    })
}

/// The pending transactions that spend a UTXO of `tx`, and then their descendants. The mempool must
/// accept `tx`, which bounds their number.
pub fn would_replace(full: &FullChainView<'_>, tx: &Tx) -> Vec<TxId> {
    let mut seen = BTreeSet::from([tx.id()]);
    let mut new_spender = |coin| full.mempool.spender(&coin).filter(|id| seen.insert(*id));
    let mut replaced = Vec::from_iter(tx.inputs.iter().filter_map(|it| new_spender(it.coin)));
    let mut next = 0;
    while let Some(original) = replaced.get(next).and_then(|id| full.mempool.get(id)) {
        replaced.extend(original.created_outputs().filter_map(|(coin, _)| new_spender(coin)));
        next += 1;
    }
    replaced
}

/// How many of a transaction's conflicts are needed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    /// A replacement that pays the same makes the others irrelevant.
    UntilReplacement,
}

/// Adds to a conflicted transaction those to which it has lost, or else the parent that has lost.
async fn add_causes(api: &Api, info: &mut TransactionInfo, extent: Extent) -> Result<(), Failure> {
    let (TransactionStatus::Conflicted, Some(payment)) = (info.status, &info.payment) else {
        return Ok(());
    };
    let open = payment.inputs.iter().map(|input| input.coin).collect();
    let mut search = Search { api, id: info.id, payment, open, found: Vec::new() };
    let result = search.run(extent).await;
    info.conflicts = search.found;
    info.conflicts.sort_by_key(|conflict| !conflict.pays_the_same);
    if info.conflicts.is_empty() {
        info.conflicted_parent = conflicted_parent(api, payment).await;
    }
    result
}

async fn conflicted_parent(api: &Api, payment: &PaymentInfo) -> Option<TxId> {
    let parents = BTreeSet::from_iter(payment.inputs.iter().map(|input| input.coin.tx));
    for parent in parents.into_iter().take(PARENTS_MAX) {
        // A pruned parent is on the main chain.
        if let Ok(Some(info)) = find_transaction(api, parent).await
            && info.status == TransactionStatus::Conflicted
        {
            return Some(parent);
        }
    }
    None
}

/// The search for the pending and confirmed transactions that spend a loser's UTXOs.
struct Search<'a> {
    api: &'a Api,
    /// The loser.
    id: TxId,
    payment: &'a PaymentInfo,
    /// The UTXOs whose spender is not known yet.
    open: BTreeSet<CoinRef>,
    found: Vec<ConflictingTransaction>,
}

impl Search<'_> {
    /// Asks the mempool first, because that needs no index.
    async fn run(&mut self, extent: Extent) -> Result<(), Failure> {
        let utxos = self.open.clone();
        let noticed = self.api.handle.query(move |view| noticed_spenders(view, &utxos)).await?;
        let mut asked = BTreeSet::from([self.id]);
        for id in noticed {
            if !self.open.is_empty() && asked.insert(id) {
                self.consider(id).await?;
            }
        }
        if extent == Extent::UntilReplacement && self.found.iter().any(|it| it.pays_the_same) {
            return Ok(());
        }
        // A restart has erased the mempool's records, or later ones have.
        let parents = BTreeSet::from_iter(self.open.iter().map(|utxo| utxo.tx));
        for parent in parents.into_iter().take(PARENTS_MAX) {
            for spender in history::spenders(self.api, parent).await?.spenders {
                let utxo = CoinRef { tx: parent, index: spender.output };
                if self.open.contains(&utxo) && spender.tx != self.id {
                    self.consider(spender.tx).await?;
                    self.add_if_pruned(utxo, &spender).await?;
                }
            }
        }
        Ok(())
    }

    /// Adds a confirmed spender that could not be looked up, as far as the index describes it.
    async fn add_if_pruned(&mut self, utxo: CoinRef, spender: &Spender) -> Result<(), Failure> {
        let Some(height) = spender.height else { return Ok(()) };
        if self.open.remove(&utxo) && self.found.iter().all(|it| it.id != spender.tx) {
            self.found.push(ConflictingTransaction {
                id: spender.tx,
                utxo,
                status: TransactionStatus::Confirmed,
                is_final: self.api.handle.query(move |view| view.is_final(height)).await?,
                height: Some(height),
                pays_the_same: false,
            });
        }
        Ok(())
    }

    /// Adds the transaction `id` if it is pending or confirmed.
    async fn consider(&mut self, id: TxId) -> Result<(), Failure> {
        let info = match find_transaction(self.api, id).await {
            Err(failure) if failure.is(ErrorCode::Pruned) => return Ok(()),
            info => info?.filter(|info| info.status != TransactionStatus::Conflicted),
        };
        let Some(TransactionInfo { status, is_final, height, payment: Some(winner), .. }) = info
        else {
            return Ok(());
        };
        let spent = winner.inputs.iter().map(|input| input.coin);
        if let Some(utxo) = spent.filter(|utxo| self.open.remove(utxo)).min() {
            let pays_the_same = winner.is_bump_of(self.payment);
            let conflict =
                ConflictingTransaction { id, utxo, status, is_final, height, pays_the_same };
            self.found.push(conflict);
        }
        Ok(())
    }
}

/// The pending spenders of these UTXOs, and then those of the latest noticed double spends.
fn noticed_spenders(view: &View<'_>, utxos: &BTreeSet<CoinRef>) -> Vec<TxId> {
    let ChainView::Full(full) = &view.chain_view else { return Vec::new() };
    let coins = BTreeSet::from_iter(utxos.iter().map(|it| OutPoint { tx: it.tx, index: it.index }));
    let records = full.mempool.conflicts().filter(|record| coins.contains(&record.coin));
    let recorded = Vec::from_iter(records.flat_map(|record| [record.seen.id(), record.kept]));
    let pending = coins.iter().filter_map(|coin| full.mempool.spender(coin));
    pending.chain(recorded.into_iter().rev().take(RECORDED_MAX)).collect()
}

/// The maximum number of transactions of noticed double spends that are looked up. The index has
/// the others.
const RECORDED_MAX: usize = 16;
/// The maximum number of a transaction's parents that are searched. Each takes a lookup.
const PARENTS_MAX: usize = 64;
