//! `GET /openapi.json`: the API's description, generated from the handlers and types.

use std::sync::LazyLock;

use axum::Json;
use synod_node::api::types;
use utoipa::OpenApi;

use super::{
    chain, discovery, drain, events, faults, ids, node, openapi, play, status, transactions,
};

/// The API's OpenAPI document.
#[utoipa::path(
    get,
    path = "/openapi.json",
    tag = "node",
    responses((status = 200, description = "This document", body = Object))
)]
pub(super) async fn openapi() -> Json<&'static utoipa::openapi::OpenApi> {
    Json(&DOCUMENT)
}

/// The document as JSON, from which the manual's reference is written.
pub fn openapi_document() -> serde_json::Value {
    serde_json::to_value(&*DOCUMENT).expect("the document is JSON")
}

pub(super) static DOCUMENT: LazyLock<utoipa::openapi::OpenApi> = LazyLock::new(Document::openapi);

#[derive(OpenApi)]
#[openapi(
    info(
        title = "synod node",
        description = "A node of a synod network. Amounts are base units (100,000,000 are one \
                       coin), hashes and keys lower-case hexadecimal, addresses bech32m text, \
                       times milliseconds since the Unix epoch. Every error is `{\"error\": \
                       {\"code\", \"message\", \"hint\"?}}`. Every route can answer 401 \
                       `token_required`, 403 `host_forbidden` and 403 `origin_forbidden`."
    ),
    paths(
        chain::block,
        chain::block_ids,
        chain::chain,
        chain::eras,
        chain::headers,
        chain::tree,
        discovery::add_item,
        discovery::fetch,
        discovery::find,
        discovery::item,
        discovery::items,
        discovery::lookup,
        discovery::overlays,
        discovery::publish::publish,
        discovery::records::records,
        discovery::remove_item,
        drain::drain,
        drain::drain_info,
        events::events,
        faults::faults,
        faults::set_faults,
        ids::ids,
        node::health,
        node::metrics,
        node::peers,
        node::reload,
        node::status,
        openapi::openapi,
        play::mine,
        play::set_time,
        play::time,
        status::check,
        status::of_content,
        status::progress,
        status::transaction,
        transactions::address,
        transactions::conflicted,
        transactions::history,
        transactions::mempool,
        transactions::raw,
        transactions::spenders,
        transactions::submit,
        transactions::submit_batch,
    ),
    components(schemas(types::ErrorBody, types::ChainEvent))
)]
struct Document;
