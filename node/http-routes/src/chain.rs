//! Blocks: the main chain, its eras, the tree of all branches, single blocks.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use synod_consensus::Chain;
use synod_ledger::{Block, Height};
use synod_node::api::client::ErrorCode;
use synod_node::api::error::Failure;
use synod_node::api::extract::{PathParam, QueryParams};
use synod_node::api::lookup::BlockPosition;
use synod_node::api::types::{
    BlockIds, BlockInfo, BlockQuery, BlockRef, BlockSummary, ChainQuery, EraInfo, ErrorBody,
    HeaderInfo, TreeNode, TreeQuery,
};
use synod_node::api::{self, Api, LongAnswer, remote, views};
use synod_node::handle::{ChainView, View};

/// Lists blocks of the main chain, newest first. For the next page, set `before` to the height of
/// the last block in the list. If the list ends early because the node has pruned the next block,
/// the header `synod-pruned-up-to` has that block's height.
#[utoipa::path(
    get,
    path = "/v1/chain",
    tag = "chain",
    params(ChainQuery),
    responses(
        (status = 200, description = "Newest first", body = Vec<BlockSummary>),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (status = 410, description = "All these blocks are deleted: `pruned`", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn chain(
    State(api): State<Api>,
    QueryParams(query): QueryParams<ChainQuery>,
) -> Result<(HeaderMap, LongAnswer), Failure> {
    let limit = query.limit.unwrap_or(CHAIN_DEFAULT).min(CHAIN_MAX) as usize;
    let before = query.before.map(Height);
    let read_view = move |view: &View<'_>| match view.chain_view {
        ChainView::Full(_) => Ok((BlockPosition::newest(view, before, limit), view.chain.clone())),
        ChainView::Light(_) => Err(Failure::light("the contents of blocks").hint(
            "ask a full node; here /v1/tree lists headers, and /v1/blocks/ID fetches one block \
             from others",
        )),
    };
    let (blocks, chain) = api.handle.query(read_view).await??;
    if !blocks.iter().all(BlockPosition::is_in_memory) {
        api.handle.flush().await?;
    }
    let archive = api.handle.archive();
    let summaries = api.scan(move || {
        let summary = |position: &BlockPosition| -> Result<BlockSummary, Failure> {
            let block =
                position.body(&*archive)?.ok_or_else(|| position.missing(Failure::unsettled))?;
            Ok(views::block_summary(&chain, &block, position))
        };
        let mut summaries = Vec::with_capacity(blocks.len());
        let mut headers = HeaderMap::new();
        for position in &blocks {
            match summary(position) {
                // The list ends where the pruned blocks begin.
                Err(failure) if failure.is(ErrorCode::Pruned) && !summaries.is_empty() => {
                    headers.insert("synod-pruned-up-to", position.height.0.into());
                    break;
                }
                summary => summaries.push(summary?),
            }
        }
        Ok((headers, LongAnswer::Chain(summaries)))
    });
    summaries.await
}

/// Lists the chain's eras, oldest first. The genesis begins the first, and each `synod switch`
/// another.
#[utoipa::path(
    get,
    path = "/v1/eras",
    tag = "chain",
    responses(
        (status = 200, description = "Oldest first", body = Vec<EraInfo>),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn eras(State(api): State<Api>) -> Result<Json<Vec<EraInfo>>, Failure> {
    let chain = api.handle.query(|view| view.chain.clone()).await?;
    Ok(Json(api::eras::all(&chain)))
}

/// Lists the blocks of all branches at the latest heights, highest first.
#[utoipa::path(
    get,
    path = "/v1/tree",
    tag = "chain",
    params(TreeQuery),
    responses(
        (status = 200, description = "Highest first", body = Vec<TreeNode>),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn tree(
    State(api): State<Api>,
    QueryParams(query): QueryParams<TreeQuery>,
) -> Result<LongAnswer, Failure> {
    let depth = query.depth.unwrap_or(TREE_DEFAULT).min(TREE_MAX);
    Ok(LongAnswer::Tree(api.handle.query(move |view| views::tree(view, u64::from(depth))).await?))
}

/// Lists the header with an id, or the headers of all branches at a height, with the work, the draw
/// or the votes of each. Light clients and pruned nodes have all headers, too.
#[utoipa::path(
    get,
    path = "/v1/headers/{block}",
    tag = "chain",
    params(("block" = String, Path, description = "A block's id, or a height")),
    responses(
        (
            status = 200,
            description = "At most 100, the main chain's first; empty if the node knows none",
            body = Vec<HeaderInfo>
        ),
        (status = 400, description = "Neither an id nor a height", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn headers(
    State(api): State<Api>,
    PathParam(block_ref): PathParam<BlockRef>,
) -> Result<Json<Vec<HeaderInfo>>, Failure> {
    Ok(Json(api::headers::find(&api, block_ref).await?))
}

/// Returns a block, by its id on any branch or by its height on the main chain.
#[utoipa::path(
    get,
    path = "/v1/blocks/{block}",
    tag = "chain",
    params(("block" = String, Path, description = "The block's id or height"), BlockQuery),
    responses(
        (status = 200, description = "The block", body = BlockInfo),
        (status = 400, description = "Invalid id, height or query", body = ErrorBody),
        (
            status = 404,
            description = "No such block: `unknown_block`; or no peer has sent it to this light \
                           client: `unread`",
            body = ErrorBody
        ),
        (
            status = 409,
            description = "A light client without an overlay to find blocks: `no_overlay`",
            body = ErrorBody
        ),
        (
            status = 410,
            description = "This node has deleted the old block: `pruned`",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn block(
    State(api): State<Api>,
    PathParam(block_ref): PathParam<BlockRef>,
    QueryParams(query): QueryParams<BlockQuery>,
) -> Result<LongAnswer, Failure> {
    let FoundBlock { block, position, chain, has_undo } = find_block(&api, block_ref).await?;
    let undo = if has_undo && query.limit != Some(0) { position.undo(&api).await? } else { None };
    let info =
        api.read(move || Ok(views::block_info(&chain, &block, undo.as_deref(), &position, query)));
    Ok(LongAnswer::Block(Box::new(info.await?)))
}

/// Returns the ids of a block's transactions, which takes far less time than the whole block.
#[utoipa::path(
    get,
    path = "/v1/blocks/{block}/ids",
    tag = "chain",
    params(("block" = String, Path, description = "The block's id or height")),
    responses(
        (status = 200, description = "The ids", body = BlockIds),
        (status = 400, description = "Neither an id nor a height", body = ErrorBody),
        (
            status = 404,
            description = "No such block: `unknown_block`; or no peer has sent it to this light \
                           client: `unread`",
            body = ErrorBody
        ),
        (
            status = 409,
            description = "A light client without an overlay to find blocks: `no_overlay`",
            body = ErrorBody
        ),
        (
            status = 410,
            description = "This node has deleted the old block: `pruned`",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn block_ids(
    State(api): State<Api>,
    PathParam(block_ref): PathParam<BlockRef>,
) -> Result<LongAnswer, Failure> {
    let block = find_block(&api, block_ref).await?.block;
    let ids = api.read(move || Ok(views::block_ids(&block)));
    Ok(LongAnswer::BlockIds(ids.await?))
}

struct FoundBlock {
    block: Block,
    position: BlockPosition,
    chain: Arc<Chain>,
    /// False for a block that is derived, or that this light client has fetched from a peer.
    has_undo: bool,
}

async fn find_block(api: &Api, block_ref: BlockRef) -> Result<FoundBlock, Failure> {
    let read_view = move |view: &View<'_>| {
        (
            BlockPosition::find(view, block_ref),
            view.chain.clone(),
            matches!(view.chain_view, ChainView::Light(_)),
        )
    };
    let (position, chain, is_light) = api.handle.query(read_view).await?;
    let unknown = move || Failure::unknown_block(block_ref);
    let position = position.ok_or_else(unknown)?;
    if let Some(era) = chain.genesis().era_begun_by(&position.id) {
        let block = era.block().clone();
        return Ok(FoundBlock { block, position, chain, has_undo: false });
    }
    if is_light && position.height > Height::GENESIS {
        let (block, inclusion) = remote::block(api, position.id).await?;
        let position = position.with_confirmations(inclusion.confirmations);
        return Ok(FoundBlock { block, position, chain, has_undo: false });
    }
    let block = position.load(api).await?.ok_or_else(|| position.missing(unknown))?;
    Ok(FoundBlock { block, position, chain, has_undo: true })
}

/// The default number of blocks in the list, which fill one screen.
const CHAIN_DEFAULT: u32 = 20;
/// The maximum number of blocks in the list. Each is read from disk and has up to 4 MiB.
const CHAIN_MAX: u32 = 200;
/// The default number of heights in the tree, which fill one screen.
const TREE_DEFAULT: u32 = 20;
/// The maximum number of heights in the tree. The protocol thread iterates over them, at a
/// microsecond each.
const TREE_MAX: u32 = 1_000;
