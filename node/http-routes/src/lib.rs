//! The routes of a node's HTTP API, and the OpenAPI document that is generated from them.
//!
//! Handlers parse a request, query the protocol thread and convert the result to JSON. This crate
//! is built for size, so they leave loops over transactions and events to [`synod_node::api`].
//!
//! This file lists the routes, and the files beside it have their handlers. A new route also needs
//! a line in `openapi.rs`, its types in `node/api-types`, and a method in `node/http-client`.

mod chain;
mod discovery;
mod drain;
mod events;
mod faults;
mod ids;
mod node;
mod openapi;
mod play;
mod status;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod transactions;

use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};
use synod_node::api::Routes;

pub use self::faults::parse as parse_faults;
pub use self::openapi::openapi_document;

/// All routes, for [`synod_node::api::serve`].
pub fn routes() -> Routes {
    vec![
        ("/health", get(node::health)),
        ("/metrics", get(node::metrics)),
        ("/openapi.json", get(openapi::openapi)),
        ("/v1/addresses/{address}", get(transactions::address)),
        ("/v1/addresses/{address}/transactions", get(transactions::history)),
        ("/v1/blocks/{block}", get(chain::block)),
        ("/v1/blocks/{block}/ids", get(chain::block_ids)),
        ("/v1/chain", get(chain::chain)),
        ("/v1/conflicted", get(transactions::conflicted)),
        ("/v1/drain", get(drain::drain_info).post(drain::drain)),
        ("/v1/eras", get(chain::eras)),
        ("/v1/events", events::events()),
        ("/v1/fetch", post(discovery::fetch)),
        ("/v1/find", post(discovery::find)),
        ("/v1/headers/{block}", get(chain::headers)),
        ("/v1/ids/{beginning}", get(ids::ids)),
        (
            "/v1/items",
            get(discovery::items)
                .post(discovery::add_item)
                .layer(DefaultBodyLimit::max(ITEM_BYTES_MAX)),
        ),
        ("/v1/items/{hash}", get(discovery::item).delete(discovery::remove_item)),
        ("/v1/lookup", post(discovery::lookup)),
        ("/v1/faults", get(faults::faults).put(faults::set_faults)),
        ("/v1/mempool", get(transactions::mempool)),
        ("/v1/mine", post(play::mine)),
        ("/v1/overlays", get(discovery::overlays)),
        ("/v1/overlays/publish", post(discovery::publish::publish)),
        ("/v1/overlays/records", get(discovery::records::records)),
        ("/v1/peers", get(node::peers)),
        ("/v1/reload", post(node::reload)),
        ("/v1/status", get(node::status)),
        ("/v1/time", get(play::time).put(play::set_time)),
        ("/v1/transactions", transactions::submit()),
        ("/v1/transactions/batch", transactions::submit_batch()),
        ("/v1/transactions/check", post(status::check)),
        ("/v1/transactions/status", post(status::of_content)),
        ("/v1/transactions/{id}", get(status::transaction)),
        ("/v1/transactions/{id}/progress", get(status::progress)),
        ("/v1/transactions/{id}/raw", get(transactions::raw)),
        ("/v1/transactions/{id}/spenders", get(transactions::spenders)),
        ("/v1/tree", get(chain::tree)),
    ]
}

/// The longest body of an item. It leaves room for items that are slightly too long, because the
/// content protocol refuses them with a clearer message.
const ITEM_BYTES_MAX: usize = synod_dht::content::CONTENT_BYTES_MAX as usize + 1_024;
