//! The whole history of an address, whose amounts add up to its balance.

use serde::Serialize;
use synod_ledger::{Address, Amount, Height, TxId};
use synod_node::api::types::{
    AddressQuery, BlockRef, ConflictedQuery, HistoryEntry, HistoryQuery, TransactionInfo,
    TransactionOutcome,
};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// The history of an address at one tip.
#[derive(Clone, Debug, Serialize)]
pub struct History {
    /// The confirmed balance.
    pub balance: Amount,
    /// The height of the tip.
    pub height: Height,
    /// The confirmed entries, oldest first; then the pending ones, and those that have lost.
    pub entries: Vec<Entry>,
    /// Whether the node has not searched all its stale blocks, so that lost entries may be missing.
    pub is_partial: bool,
}

/// A change of the balance, or a transaction that would be one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// The transaction. Slashed stake and pruned blocks have none.
    pub id: Option<TxId>,
    /// What happened.
    pub kind: Kind,
    /// Whether it counts.
    pub status: Status,
    /// The time of its block, in milliseconds since 1970.
    pub time_unix_ms: Option<u64>,
    /// The height of its block.
    pub height: Option<Height>,
    /// Its confirmations.
    pub confirmations: u64,
    /// Its effect on the balance in base units, with the fee. Zero unless it is confirmed.
    pub amount: i64,
    /// What it pays the address, or takes from it, if it is not confirmed. A lost transaction's fee
    /// is unknown, and left out.
    pub unconfirmed_amount: Option<i64>,
    /// The fee, if the address has paid.
    pub fee: Option<Amount>,
    /// Who was paid, or who paid.
    pub others: Vec<Address>,
}

/// What an entry is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The coins with which the chain began.
    Genesis,
    /// A transaction of the address to itself, as for stake.
    Internal,
    /// The sum of all that the node's pruned blocks had.
    Pruned,
    /// A transaction from others.
    Received,
    /// New coins: a block's reward, or the stake of a new era.
    Reward,
    /// A transaction to others.
    Sent,
    /// Stake that was lost for double signing.
    Slashed,
}

/// Whether an entry counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// It is on the main chain.
    Confirmed,
    /// It has lost to another transaction, as to a replacement.
    Conflicted,
    /// It waits for a block.
    Pending,
    /// It was confirmed until a reorganisation.
    Reversed,
}

/// How often the history is read again, because a reorganisation has changed it meanwhile.
const READINGS_MAX: usize = 20;
const PAGE: u32 = 1_000;

/// Reads the history of an address from a node.
pub async fn of(peer: &ReachablePeer, address: Address) -> Result<History, LocalnetError> {
    for _ in 0..READINGS_MAX {
        if let Some(history) = read(peer, address).await? {
            return Ok(history);
        }
    }
    let what = format!("{} keeps reorganising its chain; try again", peer.name);
    Err(LocalnetError::Check { what })
}

/// Reads the balance, and then the history up to its tip. `None` if that tip has left the chain.
async fn read(peer: &ReachablePeer, address: Address) -> Result<Option<History>, LocalnetError> {
    let failed = |error| peer.error(error);
    let account =
        peer.client.address(address, AddressQuery { coins: Some(0) }).await.map_err(failed)?;
    let mut query = HistoryQuery { limit: Some(PAGE), before: None };
    let mut entries = Vec::new();
    let is_pruned = loop {
        let page = peer.history_page(address, &query).await?;
        entries.extend(page.transactions.into_iter().map(|listed| entry(listed, account.height)));
        query.before = page.next;
        if query.before.is_none() {
            break page.pruned_up_to.is_some();
        }
    };
    if !peer.has_followed(account.tip).await? {
        return Ok(None);
    }
    entries.reverse();
    let listed: i64 = entries.iter().map(|entry| entry.amount).sum();
    let rest = account.balance.0.cast_signed() - listed;
    let is_slashed = account.stake.is_some_and(|stake| stake.lost_at.is_some());
    if is_pruned {
        entries.insert(0, Entry::without_transaction(Kind::Pruned, rest));
    } else if is_slashed && rest != 0 {
        let end = entries.partition_point(|entry| entry.status == Status::Confirmed);
        entries.insert(end, Entry::without_transaction(Kind::Slashed, rest));
    }
    let query = ConflictedQuery { address: Some(address), limit: Some(PAGE), rival_of: None };
    let lost = peer.client.conflicted(query).await.map_err(failed)?;
    for info in &lost.transactions {
        let Some(mut entry) = Entry::lost(info, address) else { continue };
        if let Some(stale) = info.taken_back.last() {
            entry.height = Some(stale.height);
            // The time stays empty if the block was pruned meanwhile.
            let block = peer.client.block(BlockRef::Id(stale.block)).await;
            entry.time_unix_ms = block.ok().map(|block| block.summary.time_unix_ms);
        }
        entries.push(entry);
    }
    Ok(Some(History {
        balance: account.balance,
        height: account.height,
        entries,
        is_partial: lost.is_partial,
    }))
}

/// A transaction of a block above `tip` counts as pending.
fn entry(listed: HistoryEntry, tip: Height) -> Entry {
    let kind = match listed {
        HistoryEntry { coinbase: true, height: Some(Height::GENESIS), .. } => Kind::Genesis,
        HistoryEntry { coinbase: true, .. } => Kind::Reward,
        _ if listed.others.is_empty() => Kind::Internal,
        _ if listed.amount < 0 => Kind::Sent,
        _ => Kind::Received,
    };
    let height = listed.height.filter(|height| *height <= tip);
    Entry {
        id: Some(listed.id),
        kind,
        status: if height.is_some() { Status::Confirmed } else { Status::Pending },
        time_unix_ms: height.and(listed.time_unix_ms),
        height,
        confirmations: height.map_or(0, |height| tip.0 - height.0 + 1),
        amount: if height.is_some() { listed.amount } else { 0 },
        unconfirmed_amount: height.is_none().then_some(listed.amount),
        fee: if kind == Kind::Received { None } else { listed.fee },
        others: listed.others,
    }
}

impl Entry {
    const fn without_transaction(kind: Kind, amount: i64) -> Self {
        Self {
            id: None,
            kind,
            status: Status::Confirmed,
            time_unix_ms: None,
            height: None,
            confirmations: 0,
            amount,
            unconfirmed_amount: None,
            fee: None,
            others: Vec::new(),
        }
    }

    fn lost(info: &TransactionInfo, owner: Address) -> Option<Self> {
        let payment = info.payment.as_ref()?;
        let mut others = Vec::from_iter(payment.inputs.iter().map(|input| input.key.address()));
        let is_payer = others.contains(&owner);
        let paid = Vec::from_iter(payment.paid().filter(|output| (output.to == owner) != is_payer));
        let sum: i64 = paid.iter().map(|output| output.amount.0.cast_signed()).sum();
        if is_payer {
            others = paid.iter().map(|output| output.to).collect();
        }
        others.sort_unstable();
        others.dedup();
        let (kind, sum) = match is_payer {
            true if others.is_empty() => (Kind::Internal, 0),
            true => (Kind::Sent, -sum),
            false => (Kind::Received, sum),
        };
        Some(Self {
            id: Some(info.id),
            status: if info.outcome == TransactionOutcome::Reversed {
                Status::Reversed
            } else {
                Status::Conflicted
            },
            unconfirmed_amount: Some(sum),
            others,
            ..Self::without_transaction(kind, 0)
        })
    }
}
