//! Devnets: blocks on demand, and the chain's time.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use synod_consensus::on_demand::DraftError;
use synod_machine::Time;
use synod_node::api::Api;
use synod_node::api::error::Failure;
use synod_node::api::extract::Body;
use synod_node::api::submit::decode;
use synod_node::api::types::{ChainTime, ErrorBody, MineRequest, Mined, MinedBlock};
use synod_node::handle::{ChainView, View};
use synod_node::play::{MineError, MineOrder, PlayRequest};

/// Makes blocks at once, on a devnet with blocks on demand. The answer comes when they are on this
/// node's disk and its chain has followed them.
#[utoipa::path(
    post,
    path = "/v1/mine",
    tag = "play",
    request_body = MineRequest,
    responses(
        (status = 200, description = "The new blocks", body = Mined),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (
            status = 409,
            description = "Not a devnet with blocks on demand (`no_play`), no transaction waits \
                           for the validators (`no_payments`), or this node's wallet would lose \
                           its stake (`already_signed`)",
            body = ErrorBody
        ),
        (
            status = 422,
            description = "Too many blocks, an unknown parent, or an invalid transaction",
            body = ErrorBody
        ),
        (
            status = 503,
            description = "The node is stopping or reorganising, or the validators have not \
                decided yet: `undecided`",
            body = ErrorBody
        )
    )
)]
pub(crate) async fn mine(
    State(api): State<Api>,
    Body(request): Body<MineRequest>,
) -> Result<Json<Mined>, Failure> {
    let blocks = request.blocks.unwrap_or(1);
    if !(1..=BLOCKS_MAX).contains(&blocks) {
        let message = format!("expected 1 to {BLOCKS_MAX} blocks, got {blocks}");
        return Err(Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "block_count", message));
    }
    let payments =
        request.payments.map(|payments| payments.iter().map(|text| decode(text)).collect());
    let order = MineOrder {
        blocks,
        to: request.to,
        parent: request.parent,
        payments: payments.transpose()?,
    };
    let _admission = api.admit()?;
    let mining = api.handle.play(|reply| PlayRequest::Mine { order, reply });
    let Ok(mined) = tokio::time::timeout(DECISION_TIME_MAX, mining).await else {
        let message = "the validators have not decided the transactions yet; they will be in a \
                       block once they have";
        return Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, "undecided", message)
            .hint("`waiting` in `GET /v1/status` tells what the validators wait for"));
    };
    let ids = mined??;
    let mut attempts = 0;
    loop {
        let ids = ids.clone();
        let read_view = move |view: &View<'_>| {
            let info = |id| Some(MinedBlock { id, height: view.tree.get(&id)?.height() });
            (view.settled, ids.into_iter().filter_map(info).collect())
        };
        let (is_settled, blocks) = api.handle.query(read_view).await?;
        attempts += 1;
        // The blocks exist, even if a very deep reorganisation takes longer.
        if is_settled || attempts == ATTEMPTS_MAX {
            return Ok(Json(Mined { blocks }));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Returns the time of the next block, on a devnet with blocks on demand.
#[utoipa::path(
    get,
    path = "/v1/time",
    tag = "play",
    responses(
        (status = 200, description = "The time", body = ChainTime),
        (status = 409, description = "Blocks are not made on demand: `no_play`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn time(State(api): State<Api>) -> Result<Json<ChainTime>, Failure> {
    let read_view = |view: &View<'_>| {
        let ChainView::Full(full) = &view.chain_view else { return Err(MineError::Light) };
        let time = full.on_demand_time.ok_or(DraftError::NotOnDemand)?;
        Ok(ChainTime { time_unix_ms: view.chain.genesis().time_unix_ms + time.as_millis() })
    };
    Ok(Json(api.handle.query(read_view).await??))
}

/// Sets the time of the next block, on a devnet with blocks on demand. It cannot be before the last
/// block.
#[utoipa::path(
    put,
    path = "/v1/time",
    tag = "play",
    request_body = ChainTime,
    responses(
        (status = 200, description = "The new time", body = ChainTime),
        (status = 400, description = "Invalid JSON", body = ErrorBody),
        (status = 409, description = "Blocks are not made on demand: `no_play`", body = ErrorBody),
        (status = 422, description = "Before the last block: `time_past`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn set_time(
    State(api): State<Api>,
    Body(ChainTime { time_unix_ms }): Body<ChainTime>,
) -> Result<Json<ChainTime>, Failure> {
    let genesis = api
        .handle
        .query(|view| (view.chain.genesis().is_on_demand(), view.chain.genesis().time_unix_ms));
    let (true, genesis) = genesis.await? else { return Err(DraftError::NotOnDemand.into()) };
    let time = time_unix_ms.checked_sub(genesis).map(Time::from_millis).ok_or(MineError::Past)?;
    api.handle.play(|reply| PlayRequest::SetTime { time, reply }).await??;
    self::time(State(api)).await
}

/// The maximum number of blocks in one request. The driver makes them in less than a second.
const BLOCKS_MAX: u32 = 1_000;
/// How long validators may take to decide the transactions. Clients wait for 30 seconds.
const DECISION_TIME_MAX: Duration = Duration::from_secs(20);
/// How often, and at which interval, the node is asked whether it has followed a new branch: about
/// five seconds in all.
const ATTEMPTS_MAX: usize = 500;
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
