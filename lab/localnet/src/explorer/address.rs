//! An address's balance, UTXOs, history and conflicted transactions at each node.

use futures::{FutureExt as _, TryFutureExt as _};
use serde::Serialize;
use synod_ledger::{Address, Height, OutputKind, TxId};
use synod_node::api::types::{
    AddressInfo, CoinPage, ConflictedQuery, HistoryPage, HistoryQuery, TransactionOutcome,
};

use crate::explorer::Explorer;
use crate::explorer::poll::{Groups, Reason};
use crate::explorer::rows::{Owner, PAGE_ROWS, PARTIES_MAX, Page, TransactionRow, Units};
use crate::query::balances::Balance;
use crate::query::reach::ReachablePeer;

#[derive(Serialize)]
pub(super) struct AddressReport {
    #[serde(flatten)]
    owner: Owner,
    groups: Groups<Holdings>,
    conflicted: Groups<Conflicted>,
    has_more_conflicted: bool,
}

#[derive(Serialize)]
struct Holdings {
    #[serde(flatten)]
    funds: Funds,
    history: Option<History>,
}

#[derive(PartialEq, Serialize)]
struct Funds {
    balance: Units,
    spendable: Units,
    immature: Units,
    pending_in: Units,
    pending_out: Units,
    stake: Option<Stake>,
    utxos: Page<Utxo>,
}

#[derive(PartialEq, Serialize)]
struct Stake {
    locked: Units,
    unlocking: Units,
    slashed_at: Option<Height>,
}

#[derive(PartialEq, Serialize)]
struct Utxo {
    tx: TxId,
    index: u32,
    amount: Units,
    kind: OutputKind,
    height: Option<Height>,
    is_coinbase: bool,
    is_mature: bool,
    is_spent_by_pending: bool,
}

#[derive(Clone, Serialize)]
struct History {
    rows: Vec<HistoryRow>,
    next: Option<String>,
    pruned_up_to: Option<Height>,
}

#[derive(Clone, PartialEq, Serialize)]
struct HistoryRow {
    id: TxId,
    amount: Units,
    others: Vec<Owner>,
    others_total: usize,
    is_coinbase: bool,
    height: Option<Height>,
    time_unix_ms: Option<u64>,
}

/// A transaction that spends a UTXO which is taken or gone, and is therefore in no history.
#[derive(Serialize)]
struct Conflicted {
    #[serde(flatten)]
    row: TransactionRow,
    status: TransactionOutcome,
    was_confirmed_at: Vec<String>,
}

impl Explorer {
    pub(super) async fn address(
        &self,
        address: Address,
        skip: u32,
        before: Option<String>,
    ) -> AddressReport {
        let skip_pending: Option<usize> =
            before.as_ref().and_then(|before| before.strip_prefix(PENDING_CURSOR)?.parse().ok());
        let before = before.filter(|_| skip_pending.is_none());
        let query = &HistoryQuery { limit: Some(PAGE_ROWS), before };
        let page = CoinPage { coins: Some(PAGE_ROWS), skip: Some(skip.into()), spendable: None };
        let poll = &self.poll;
        let (funds, histories, losers) = tokio::join!(
            poll.ask_each(poll.full(), |peer| peer.client.coins(address, page).err_into().boxed()),
            poll.ask_each(poll.full(), |it| it.client.history(address, query).err_into().boxed()),
            poll.ask_each(poll.full(), |peer| {
                let limit = Some(PAGE_ROWS);
                let query = ConflictedQuery { address: Some(address), rival_of: None, limit };
                peer.client.conflicted(query).err_into().boxed()
            }),
        );
        let mut groups = Groups::new();
        for (peer, info) in funds {
            let page = histories.iter().find(|(it, _)| it.name == peer.name).map(|(_, page)| page);
            if page.is_some_and(|page| page.pruned_up_to.is_some()) {
                poll.note(&peer.name, Reason::Pruned);
            }
            let history = page.map(|page| self.history(page, skip_pending.unwrap_or(0)));
            let holdings = Holdings { funds: Funds::of(peer, &info, skip), history };
            groups.merge(peer, holdings, Holdings::absorb);
        }
        let mut conflicted = Groups::new();
        for (peer, list) in &losers {
            for info in &list.transactions {
                let Some(tx) = &info.payment else { continue };
                let row = self.names.transaction_row(info.id, &tx.inputs, &tx.outputs);
                let status = info.outcome;
                let witness = (status == TransactionOutcome::Reversed).then(|| peer.name.clone());
                let loser = Conflicted { row, status, was_confirmed_at: Vec::from_iter(witness) };
                conflicted.merge(peer, loser, Conflicted::absorb);
            }
        }
        let has_more_conflicted = losers.iter().any(|(_, list)| list.is_partial);
        AddressReport { owner: self.names.owner(address), groups, conflicted, has_more_conflicted }
    }

    /// Builds one page of history. A node returns all pending transactions on its first page, so
    /// this function paginates them.
    fn history(&self, page: &HistoryPage, skip_pending: usize) -> History {
        let mut entries = Vec::from_iter(&page.transactions);
        let pending = entries.iter().take_while(|entry| entry.height.is_none()).count();
        // Each mempool has its own order, so sort by id to make the nodes' answers comparable.
        entries[..pending].sort_by_key(|entry| entry.id);
        let first = skip_pending.min(pending);
        let end = first + PAGE_ROWS as usize;
        let (entries, next) = if end < pending {
            (&entries[first..end], Some(format!("{PENDING_CURSOR}{end}")))
        } else {
            (&entries[first..], page.next.clone())
        };
        let rows = entries.iter().map(|entry| HistoryRow {
            id: entry.id,
            amount: Units(entry.amount.into()),
            others: entry.others.iter().take(PARTIES_MAX).map(|it| self.names.owner(*it)).collect(),
            others_total: entry.others.len(),
            is_coinbase: entry.coinbase,
            height: entry.height,
            time_unix_ms: entry.time_unix_ms,
        });
        History { rows: rows.collect(), next, pruned_up_to: page.pruned_up_to }
    }
}

/// The prefix of a page's `next` cursor if more pending transactions follow.
const PENDING_CURSOR: &str = "pending:";

impl Funds {
    fn of(peer: &ReachablePeer, info: &AddressInfo, skip: u32) -> Self {
        let utxos = info.coins.iter().map(|utxo| Utxo {
            tx: utxo.tx,
            index: utxo.index,
            amount: utxo.amount.into(),
            kind: utxo.kind,
            height: utxo.height,
            is_coinbase: utxo.coinbase,
            is_mature: utxo.mature,
            is_spent_by_pending: utxo.spent_by_pending,
        });
        Self {
            balance: info.balance.into(),
            spendable: info.spendable.into(),
            immature: Balance::of(peer, info).immature_rewards().into(),
            pending_in: info.pending_in.into(),
            pending_out: info.pending_out.into(),
            stake: info.stake.map(|stake| Stake {
                locked: stake.locked.into(),
                unlocking: stake.unlocking.into(),
                slashed_at: stake.lost_at,
            }),
            utxos: Page::new(utxos, skip, info.coins_total),
        }
    }
}

impl Holdings {
    /// Merges `other` into this answer if the two agree, and returns whether they do. A pruned or
    /// missing history still agrees, and the group keeps the most complete history.
    fn absorb(&mut self, other: &Self) -> bool {
        if self.funds != other.funds {
            return false;
        }
        let Some(theirs) = &other.history else { return true };
        match &self.history {
            Some(ours) if !ours.agrees_with(theirs) => return false,
            Some(ours) if ours.pruned_up_to <= theirs.pruned_up_to => {}
            Some(_) | None => self.history = Some(theirs.clone()),
        }
        true
    }
}

impl History {
    /// Compares the rows that neither node has pruned.
    fn agrees_with(&self, other: &Self) -> bool {
        let pruned = self.pruned_up_to.max(other.pruned_up_to);
        let is_kept = |row: &&HistoryRow| row.height.is_none() || row.height > pruned;
        self.rows.iter().filter(is_kept).eq(other.rows.iter().filter(is_kept))
    }
}

impl Conflicted {
    /// Merges `other` if it is the same transaction, and returns whether it is. The transaction
    /// counts as reversed if any node had confirmed it.
    fn absorb(&mut self, other: &Self) -> bool {
        let is_same = self.row.id == other.row.id;
        if is_same && other.status == TransactionOutcome::Reversed {
            self.status = TransactionOutcome::Reversed;
            self.was_confirmed_at.extend_from_slice(&other.was_confirmed_at);
        }
        is_same
    }
}
