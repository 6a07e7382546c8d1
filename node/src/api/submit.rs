//! Submits transactions, from the body of the request to the JSON of the answer.

use axum::Json;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::routing::{MethodRouter, post};
use futures::future::join_all;
use synod_ledger::{Tx, TxError};

use super::client::ErrorCode;
use super::error::Failure;
use super::extract::{Body, QueryParams};
use super::types::{BatchOutcome, BatchRequest, SubmitQuery, SubmitRequest, Submitted};
use super::{Api, BATCH_BYTES_MAX, lookup};
use crate::handle::{Acknowledged, ChainView, SubmitError};

/// The handler of `POST /v1/transactions`.
pub fn post_one() -> MethodRouter<Api> {
    post(submit)
}

/// The handler of `POST /v1/transactions/batch`.
pub fn post_batch() -> MethodRouter<Api> {
    post(submit_batch).layer(DefaultBodyLimit::max(BATCH_BYTES_MAX))
}

/// Decodes a transaction from hexadecimal text.
pub fn decode(text: &str) -> Result<Tx, Failure> {
    let bytes = const_hex::decode(text).map_err(|_| {
        let message = "`transaction` is not valid hexadecimal";
        Failure::new(
            StatusCode::UNPROCESSABLE_ENTITY,
            synod_machine::Reject::Malformed.name(),
            message,
        )
    })?;
    Ok(synod_peer::codec::decode_payment(&bytes)?)
}

async fn submit(
    State(api): State<Api>,
    QueryParams(query): QueryParams<SubmitQuery>,
    Body(request): Body<SubmitRequest>,
) -> Result<(StatusCode, Json<Submitted>), Failure> {
    let result = async {
        let _admission = api.admit()?;
        let tx = decode(&request.transaction)?;
        if query.if_unspent == Some(true) {
            check_unspent(&api, &tx).await?;
        }
        let result = api.handle.submit(tx.clone()).await;
        accept_if_confirmed(&api, &tx, result).await
    };
    let result = result.await;
    count_result(&api, &result);
    Ok((StatusCode::ACCEPTED, Json(result?)))
}

async fn submit_batch(
    State(api): State<Api>,
    Body(request): Body<BatchRequest>,
) -> Result<Json<Vec<BatchOutcome>>, Failure> {
    let got = request.transactions.len();
    if got > BATCH_MAX {
        let message = format!("expected up to {BATCH_MAX} transactions, got {got}");
        return Err(Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "batch_too_large", message));
    }
    let _admission = api.admit()?;
    let decoded = api
        .read(move || Ok(request.transactions.iter().map(|text| decode(text)).collect::<Vec<_>>()));
    let decoded = decoded.await?;
    let txs = decoded.iter().filter_map(|tx| tx.as_ref().ok()).cloned().collect();
    let mut results = api.handle.submit_all(txs).await.into_iter();
    // At once, because each look-up takes up to a second while the node reorganises.
    let outcomes = join_all(decoded.into_iter().map(|tx| {
        let submitted = tx.map(|tx| (tx, results.next().expect("each transaction has one result")));
        async {
            let result = match submitted {
                Ok((tx, result)) => accept_if_confirmed(&api, &tx, result).await,
                Err(failure) => Err(failure),
            };
            count_result(&api, &result);
            match result {
                Ok(submitted) => BatchOutcome::Accepted(submitted),
                Err(failure) => BatchOutcome::Refused(failure.into_body()),
            }
        }
    }));
    Ok(Json(outcomes.await))
}

/// Refuses a transaction if another pending one spends one of its UTXOs.
async fn check_unspent(api: &Api, tx: &Tx) -> Result<(), Failure> {
    let own = tx.clone();
    let conflict = api.handle.query(move |view| match &view.chain_view {
        ChainView::Full(full) => full.mempool.first_conflict(&own),
        ChainView::Light(_) => None,
    });
    match conflict.await? {
        Some((coin, kept)) if kept != tx.id() => Err(TxError::Conflict { coin, kept }.into()),
        Some(_) | None => Ok(()),
    }
}

/// Turns the refusal of a transaction that is already confirmed into success. The mempool refuses
/// such a transaction because its UTXOs are spent, but the transaction itself has spent them.
async fn accept_if_confirmed(
    api: &Api,
    tx: &Tx,
    result: Result<Acknowledged, SubmitError>,
) -> Result<Submitted, Failure> {
    let coin_is_spent = |error: &SubmitError| {
        use synod_consensus::SubmitError as Refusal;
        matches!(
            error,
            SubmitError::Refused(Refusal::Tx(
                TxError::Conflict { .. } | TxError::MissingCoin { .. }
            ))
        )
    };
    let id = tx.id();
    match result {
        Err(error) if coin_is_spent(&error) => {
            // Boxed, because a batch has a thousand of these futures, and few get here.
            if Box::pin(lookup::is_confirmed(api, id)).await? {
                Ok(Submitted { id, known: true })
            } else {
                Err(Box::pin(explain(api, tx, error.into())).await)
            }
        }
        Ok(Acknowledged { id, is_known }) => {
            if is_known {
                Box::pin(check_not_displaced(api, tx)).await?;
            }
            Ok(Submitted { id, known: is_known })
        }
        Err(error) => Err(error.into()),
    }
}

/// Refuses a transaction that a replacement has displaced. The node keeps it on its disk, but does
/// not offer it.
async fn check_not_displaced(api: &Api, tx: &Tx) -> Result<(), Failure> {
    let original = tx.clone();
    let displacement = api.handle.query(move |view| match &view.chain_view {
        ChainView::Full(full) => lookup::displacement(full, &original),
        ChainView::Light(_) => None,
    });
    match displacement.await? {
        Some((coin, kept)) => Err(explain(api, tx, TxError::Conflict { coin, kept }.into()).await),
        None => Ok(()),
    }
}

/// Adds to the refusal of a conflicting transaction why it replaces nothing.
pub async fn explain(api: &Api, tx: &Tx, failure: Failure) -> Failure {
    if !failure.is(ErrorCode::TxConflict) {
        return failure;
    }
    let tx = tx.clone();
    let refusal = api.handle.query(move |view| match &view.chain_view {
        ChainView::Full(full) => full.recent.replacement_refusal(&tx),
        ChainView::Light(_) => None,
    });
    match refusal.await {
        Ok(Some(refusal)) => failure.unreplaced(refusal),
        Ok(None) | Err(_) => failure,
    }
}

fn count_result(api: &Api, result: &Result<Submitted, Failure>) {
    let result = result.as_ref().map_or_else(Failure::code, |_| "accepted");
    api.submits.get_or_create(&[("result", result.to_owned())]).inc();
}

/// The maximum number of transactions in a batch.
const BATCH_MAX: usize = 1_000;
