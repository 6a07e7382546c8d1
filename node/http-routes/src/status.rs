//! What became of a transaction, and what would become of it if it were submitted.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use synod_ledger::{State as Ledger, Tx, TxError, TxId};
use synod_node::api::client::ErrorCode;
use synod_node::api::error::Failure;
use synod_node::api::extract::{Body, PathParam, QueryParams};
use synod_node::api::types::{
    CheckedPayment, ErrorBody, Progress, ProgressQuery, SubmitRequest, TransactionInfo,
};
use synod_node::api::{Api, balance, conflicted, lookup, submit};
use synod_node::handle::{ChainView, View};

use crate::transactions::{ATTEMPTS_MAX, RETRY_INTERVAL};

/// Returns a transaction, which may be a coinbase, with its status, content and Merkle proof.
#[utoipa::path(
    get,
    path = "/v1/transactions/{id}",
    tag = "transactions",
    params(("id" = String, Path, description = "The transaction's id")),
    responses(
        (status = 200, description = "The transaction", body = TransactionInfo),
        (status = 400, description = "Not an id", body = ErrorBody),
        (
            status = 404,
            description = "No such transaction: `unknown_transaction`; or no peer has sent it to \
                this light client: `unread`",
            body = ErrorBody
        ),
        (
            status = 409,
            description = "A light client without an overlay to find transactions: `no_overlay`",
            body = ErrorBody
        ),
        (status = 410, description = "This node has deleted its block: `pruned`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or loading its chain or reorganising: `unsettled`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn transaction(
    State(api): State<Api>,
    PathParam(id): PathParam<TxId>,
) -> Result<Json<TransactionInfo>, Failure> {
    let mut info = lookup::transaction(&api, id).await?;
    conflicted::add_amounts(&api, info.as_mut_slice()).await;
    info.map(Json).ok_or_else(|| unknown_transaction(id))
}

/// Tells whether a wait for a transaction is over: it has enough confirmations, is final, or is
/// lost. The wait follows a replacement that pays the same. The answer comes at once.
#[utoipa::path(
    get,
    path = "/v1/transactions/{id}/progress",
    tag = "transactions",
    params(("id" = String, Path, description = "The transaction's id"), ProgressQuery),
    responses(
        (status = 200, description = "The state of the wait", body = Progress),
        (status = 400, description = "Not an id, or an invalid query", body = ErrorBody),
        (
            status = 404,
            description = "No such transaction: `unknown_transaction`; or no peer has sent it to \
                this light client: `unread`",
            body = ErrorBody
        ),
        (
            status = 409,
            description = "A light client without an overlay to find transactions: `no_overlay`",
            body = ErrorBody
        ),
        (
            status = 503,
            description = "The node is stopping, or busy with its chain: `unsettled`, `indexing`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn progress(
    State(api): State<Api>,
    PathParam(id): PathParam<TxId>,
    QueryParams(query): QueryParams<ProgressQuery>,
) -> Result<Json<Progress>, Failure> {
    let progress = lookup::progress(&api, id, query.confirmations.unwrap_or(1)).await?;
    progress.map(Json).ok_or_else(|| unknown_transaction(id))
}

/// Tells what became of a signed transaction, also if this node has never seen it. Nothing is
/// stored or sent.
#[utoipa::path(
    post,
    path = "/v1/transactions/status",
    tag = "transactions",
    request_body = SubmitRequest,
    responses(
        (status = 200, description = "The transaction", body = TransactionInfo),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (status = 422, description = "Not a transaction: `malformed`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or busy with its chain: `unsettled`, `indexing`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn of_content(
    State(api): State<Api>,
    Body(request): Body<SubmitRequest>,
) -> Result<Json<TransactionInfo>, Failure> {
    let tx = submit::decode(&request.transaction)?;
    let is_acceptable = examine(&api, &tx).await?.accepted;
    let mut info = match lookup::transaction(&api, tx.id()).await? {
        Some(info) => info,
        None if is_acceptable => lookup::unknown(&tx),
        None => lookup::refused(&api, &tx).await?,
    };
    conflicted::add_amounts(&api, std::slice::from_mut(&mut info)).await;
    Ok(Json(info))
}

/// Tells whether this node would accept a transaction, and why not. Nothing is stored or sent.
#[utoipa::path(
    post,
    path = "/v1/transactions/check",
    tag = "transactions",
    request_body = SubmitRequest,
    responses(
        (
            status = 200,
            description = "Whether the transaction would be accepted, with its fee or the reason",
            body = CheckedPayment
        ),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (status = 422, description = "Not a transaction: `malformed`", body = ErrorBody),
        (
            status = 503,
            description = "The node is stopping, or loading its chain: `unsettled`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn check(
    State(api): State<Api>,
    Body(request): Body<SubmitRequest>,
) -> Result<Json<CheckedPayment>, Failure> {
    Ok(Json(examine(&api, &submit::decode(&request.transaction)?).await?))
}

async fn examine(api: &Api, tx: &Tx) -> Result<CheckedPayment, Failure> {
    let id = tx.id();
    let ledger = ledger_with_inputs(api, tx).await?;
    let payment = tx.clone();
    let examine = move |view: &View<'_>| match &view.chain_view {
        ChainView::Full(full) => {
            let fee = full.mempool.examine(&ledger, view.chain.rules(), &payment)?;
            Ok((fee, lookup::would_replace(full, &payment)))
        }
        ChainView::Light(_) => unreachable!("a node does not become light"),
    };
    let fee_min = api.handle.query(|view| view.chain.rules().params.fee_min).await?;
    let accepted =
        CheckedPayment { id, accepted: true, fee: None, fee_min, reason: None, replaces: vec![] };
    let examined: Result<_, TxError> = api.handle.query(examine).await?;
    Ok(match examined {
        Ok((fee, replaces)) => CheckedPayment { fee: Some(fee), replaces, ..accepted },
        // The transaction itself has spent the UTXOs.
        Err(_) if lookup::is_confirmed(api, id).await? => accepted,
        Err(error) => {
            let fee = if let TxError::FeeTooLow { got, .. } = &error { Some(*got) } else { None };
            let reason = submit::explain(api, tx, error.into()).await.into_body().error;
            CheckedPayment { accepted: false, fee, reason: Some(reason), ..accepted }
        }
    })
}

/// The ledger at the tip, with the UTXOs that `tx` spends in memory.
async fn ledger_with_inputs(api: &Api, tx: &Tx) -> Result<Ledger, Failure> {
    for _ in 0..ATTEMPTS_MAX {
        let read_view = |view: &View<'_>| match &view.chain_view {
            ChainView::Light(_) => Err(Failure::light("unconfirmed transactions")),
            ChainView::Full(full) => Ok(view.settled.then(|| full.state.clone())),
        };
        if let Some(mut state) = api.handle.query(read_view).await?? {
            let archive = api.handle.archive();
            let payment = tx.clone();
            // The UTXOs that are not in memory are among those of their owners.
            let loaded = api.scan(move || {
                for input in payment.inputs.iter().filter(|input| input.coin.tx != payment.id()) {
                    if state.is_loaded(&input.coin) {
                        continue;
                    }
                    let Some(coins) = balance::coins_of(&*archive, &state, &input.key.address())?
                    else {
                        return Ok(None);
                    };
                    let coin = coins
                        .iter()
                        .find(|(outpoint, _)| *outpoint == input.coin)
                        .map(|(_, coin)| *coin);
                    state.load([(input.coin, coin)]);
                }
                Ok(Some(state))
            });
            if let Some(state) = loaded.await? {
                return Ok(state);
            }
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Err(Failure::unsettled())
}

fn unknown_transaction(id: TxId) -> Failure {
    let message = format!("this node has no transaction {id}");
    Failure::new(StatusCode::NOT_FOUND, ErrorCode::UnknownTransaction.name(), message)
        .hint("it may not have reached this node yet")
}
