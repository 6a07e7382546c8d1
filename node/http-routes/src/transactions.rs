//! Transactions: submitting and listing them, balances, and the mempool.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::MethodRouter;
use synod_ledger::{Address, TxId};
use synod_machine::wire;
use synod_node::api::error::Failure;
use synod_node::api::extract::{PathParam, QueryParams};
use synod_node::api::history::{self, TxPlace};
use synod_node::api::types::{
    AddressInfo, BatchOutcome, BatchRequest, CoinPage, ConflictedList, ConflictedQuery, ErrorBody,
    HistoryPage, HistoryQuery, MempoolInfo, MempoolPage, RawTransaction, Spenders, SubmitQuery,
    SubmitRequest, Submitted,
};
use synod_node::api::{Api, LongAnswer, balance, conflicted, lookup, submit, views};
use synod_node::handle::{ChainView, View};

use crate::status;

/// Submits a transaction. The answer is 202 once the transaction is on this node's disk, even if it
/// was submitted before; `known` tells which.
#[utoipa::path(
    post,
    path = "/v1/transactions",
    tag = "transactions",
    params(SubmitQuery),
    request_body = SubmitRequest,
    responses(
        (status = 202, description = "The transaction is on this node's disk", body = Submitted),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (
            status = 409,
            description = "Contradicts this node's current state: `tx_conflict`, …",
            body = ErrorBody
        ),
        (status = 413, description = "The transaction is too long", body = ErrorBody),
        (status = 415, description = "Not sent as JSON", body = ErrorBody),
        (
            status = 422,
            description = "Invalid transaction: `malformed`, `tx_signature`, …",
            body = ErrorBody
        ),
        (status = 429, description = "Too many unconfirmed transactions", body = ErrorBody),
        (
            status = 503,
            description = "The node is loading or stopping, or it stopped before the result was \
                known: `unknown_result`",
            body = ErrorBody
        )
    )
)]
pub(crate) fn submit() -> MethodRouter<Api> {
    submit::post_one()
}

/// Submits several transactions in order. The answer has `{"id", "known"}` or `{"error"}` for each
/// transaction.
#[utoipa::path(
    post,
    path = "/v1/transactions/batch",
    tag = "transactions",
    request_body = BatchRequest,
    responses(
        (status = 200, description = "The result of each transaction", body = Vec<BatchOutcome>),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (status = 413, description = "The body is too long", body = ErrorBody),
        (status = 415, description = "Not sent as JSON", body = ErrorBody),
        (
            status = 422,
            description = "Not a list of strings, or too many transactions",
            body = ErrorBody
        )
    )
)]
pub(crate) fn submit_batch() -> MethodRouter<Api> {
    submit::post_batch()
}

/// Returns the balance and UTXOs of an address, after the last block of the main chain. Any valid
/// address has a balance, which may be 0.
#[utoipa::path(
    get,
    path = "/v1/addresses/{address}",
    tag = "transactions",
    params(("address" = String, Path, description = "The address, `syn1…`"), CoinPage),
    responses(
        (status = 200, description = "Balance and UTXOs", body = AddressInfo),
        (status = 400, description = "Not an address", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or loading its chain: `unsettled`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn address(
    State(api): State<Api>,
    PathParam(address): PathParam<Address>,
    QueryParams(page): QueryParams<CoinPage>,
) -> Result<LongAnswer, Failure> {
    let listing = balance::Listing {
        skip: usize::try_from(page.skip.unwrap_or_default()).unwrap_or(usize::MAX),
        count: page.coins.unwrap_or(LIST_DEFAULT).min(LIST_MAX) as usize,
        is_spendable: page.spendable == Some(true),
    };
    // Only a settled node has UTXOs, pending transactions and a snapshot on disk that belong
    // together. The UTXOs are read on another thread, with a clone that shares memory with the
    // original. They are read again if the replica replaces them meanwhile.
    let read_view = |view: &View<'_>| {
        let ChainView::Full(full) = &view.chain_view else {
            return Err(Failure::light("balances"));
        };
        Ok(view.settled.then(|| (full.state.clone(), view.chain.clone(), full.pending())))
    };
    for _ in 0..ATTEMPTS_MAX {
        if let Some((state, chain, pending)) = api.handle.query(read_view).await?? {
            let archive = api.handle.archive();
            let info = api.scan(move || {
                let coins = balance::coins_of(&*archive, &state, &address)?;
                Ok(coins.map(|coins| {
                    balance::address(&state, chain.rules(), &coins, &pending, address, listing)
                }))
            });
            if let Some(info) = info.await? {
                return Ok(LongAnswer::Address(info));
            }
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Err(Failure::unsettled())
}

/// Lists unconfirmed transactions, highest fee rate first, and observed double spends.
#[utoipa::path(
    get,
    path = "/v1/mempool",
    tag = "transactions",
    params(MempoolPage),
    responses(
        (status = 200, description = "The mempool", body = MempoolInfo),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn mempool(
    State(api): State<Api>,
    QueryParams(query): QueryParams<MempoolPage>,
) -> Result<LongAnswer, Failure> {
    let limit_max = if query.content == Some(true) { CONTENTS_MAX } else { LIST_MAX };
    let limit = query.limit.unwrap_or(LIST_DEFAULT).min(limit_max) as usize;
    let read_view = move |view: &View<'_>| match &view.chain_view {
        ChainView::Full(full) => {
            let records = full.mempool.conflicts().map(views::conflict).collect();
            Ok((views::mempool(full, view.chain, query, limit), records))
        }
        ChainView::Light(_) => Err(Failure::light("unconfirmed transactions")),
    };
    let (mut info, records) = api.handle.query(read_view).await??;
    let all = lookup::double_spends(&api, records).await?;
    info.conflicts_total = all.len() as u64;
    let skip = query.skip_conflicts.unwrap_or_default() as usize;
    info.conflicts = all.into_iter().skip(skip).take(limit).collect();
    Ok(LongAnswer::Mempool(info))
}

/// Lists transactions that are neither confirmed nor pending, although this node has acknowledged
/// them, or seen them in a stale block or a double spend. Those with `taken_back` were confirmed
/// here before.
#[utoipa::path(
    get,
    path = "/v1/conflicted",
    tag = "transactions",
    params(ConflictedQuery),
    responses(
        (status = 200, description = "The transactions", body = ConflictedList),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (status = 410, description = "`rival_of` is deleted: `pruned`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or loading its chain or reorganising: `unsettled`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn conflicted(
    State(api): State<Api>,
    QueryParams(query): QueryParams<ConflictedQuery>,
) -> Result<Json<ConflictedList>, Failure> {
    Ok(Json(conflicted::list(&api, query).await?))
}

/// Returns the encoding of a transaction, as `POST /v1/transactions` takes it.
#[utoipa::path(
    get,
    path = "/v1/transactions/{id}/raw",
    tag = "transactions",
    params(("id" = String, Path, description = "The transaction's id")),
    responses(
        (status = 200, description = "The transaction's bytes", body = RawTransaction),
        (status = 400, description = "Not an id", body = ErrorBody),
        (
            status = 404,
            description = "No such transaction: `unknown_transaction`",
            body = ErrorBody
        ),
        (
            status = 503,
            description = "The node is stopping, or loading its chain or reorganising: `unsettled`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn raw(
    State(api): State<Api>,
    PathParam(id): PathParam<TxId>,
) -> Result<Json<RawTransaction>, Failure> {
    let Json(info) = status::transaction(State(api.clone()), PathParam(id)).await?;
    let chain = api.handle.query(|view| view.chain.rules().chain).await?;
    let bytes = match (info.payment, info.coinbase) {
        (Some(payment), _) => wire::encode(&payment.to_tx(chain)),
        (None, Some(coinbase)) => wire::encode(&coinbase.to_coinbase(chain)),
        (None, None) => return Err(Failure::unsettled()),
    };
    Ok(Json(RawTransaction { transaction: const_hex::encode(bytes) }))
}

/// Lists the transactions and rewards of an address, newest first, with the amount, the height and
/// the other side of each.
///
/// The first request after a long time reads the blocks since then, which can take a while: then
/// the answer is 503 `indexing`, and the same request goes on. A list that lacks the
/// transactions of pruned blocks has `pruned_up_to`.
#[utoipa::path(
    get,
    path = "/v1/addresses/{address}/transactions",
    tag = "transactions",
    params(("address" = String, Path, description = "The address, `syn1…`"), HistoryQuery),
    responses(
        (status = 200, description = "The transactions", body = HistoryPage),
        (status = 400, description = "Not an address, or an invalid query", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or still reads old blocks: `indexing`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn history(
    State(api): State<Api>,
    PathParam(address): PathParam<Address>,
    QueryParams(query): QueryParams<HistoryQuery>,
) -> Result<LongAnswer, Failure> {
    let before: Option<TxPlace> =
        query.before.map(|text| text.parse()).transpose().map_err(|()| {
            Failure::new(
                StatusCode::BAD_REQUEST,
                "bad_request",
                "`before` is not the `next` of an earlier page",
            )
        })?;
    let limit = query.limit.unwrap_or(LIST_DEFAULT).clamp(1, HISTORY_MAX) as usize;
    Ok(LongAnswer::History(history::page(&api, address, before, limit).await?))
}

/// Lists the transactions that spend the outputs of a transaction, on the main chain and in the
/// mempool. The list is empty if the node does not know the id.
///
/// It uses the same index as the transactions of an address, so the answer can be 503 `indexing`.
#[utoipa::path(
    get,
    path = "/v1/transactions/{id}/spenders",
    tag = "transactions",
    params(("id" = String, Path, description = "The transaction's id")),
    responses(
        (status = 200, description = "The spender of each spent output", body = Spenders),
        (status = 400, description = "Not an id", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or still reads old blocks: `indexing`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn spenders(
    State(api): State<Api>,
    PathParam(id): PathParam<TxId>,
) -> Result<Json<Spenders>, Failure> {
    Ok(Json(history::spenders(&api, id).await?))
}

/// The maximum number of transactions on a page of an address's history.
const HISTORY_MAX: u32 = 1_000;
/// How often, and at which interval, a balance is requested until the node is settled: about five
/// seconds in all, which is longer than a restart.
pub(crate) const ATTEMPTS_MAX: usize = if cfg!(test) { 50 } else { 500 };
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The default number of UTXOs or transactions in a list, which fill one or two screens.
const LIST_DEFAULT: u32 = 100;
/// The maximum number of UTXOs or transactions in a list, which take a few megabytes of JSON.
const LIST_MAX: u32 = 10_000;
/// The maximum number of pending transactions with their content, which the protocol thread reads.
const CONTENTS_MAX: u32 = 100;
