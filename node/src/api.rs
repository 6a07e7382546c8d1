//! The HTTP API: REST and JSON over axum, server-sent events, metrics and an OpenAPI document.
//!
//! Handlers parse a request, query the protocol thread and convert the result to JSON. Long work,
//! such as iterating over all UTXOs or reading blocks, runs on other threads, which read clones of
//! the driver's state and the disk. [`Access`] decides who may use the API.

mod access;
mod balance;
mod chain_events;
pub mod client;
mod conversions;
mod error;
mod error_bodies;
mod error_code;
mod events;
mod extract;
mod hex;
mod history;
mod lookup;
mod observations;
mod openapi;
mod remote;
mod routes;
mod server;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
pub mod types;
pub(crate) mod views;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{MethodRouter, get, post};
use prometheus_client::registry::Registry;
use tokio::sync::{Semaphore, watch};

pub use self::access::{Access, TOKEN_FILE};
pub use self::chain_events::DROPPED;
use self::error::Failure;
pub use self::history::FILE as HISTORY_FILE;
use self::history::History;
#[doc(hidden)]
pub use self::lookup::PRUNED_CONFIRMATIONS_MIN;
#[doc(hidden)]
pub use self::openapi::openapi_document;
pub(crate) use self::routes::faults::parse as parse_faults;
pub use self::server::serve;
use crate::handle::NodeHandle;
use crate::metrics::Submits;

/// The state that all handlers share.
#[derive(Clone)]
struct Api {
    handle: NodeHandle,
    /// The metrics of libp2p and of the node's network layer.
    registry: Arc<Registry>,
    submits: Submits,
    /// Becomes true when the node stops.
    stop: watch::Receiver<bool>,
    /// The index of transactions by address.
    history: Arc<History>,
    /// Permits for concurrent reads.
    readers: Arc<Semaphore>,
    /// Permits for scans. There are fewer of them than of `readers`, so that scans never block all
    /// short reads.
    scanners: Arc<Semaphore>,
}

impl Api {
    /// Runs long `work`, whose time grows with the number of UTXOs or blocks, on a thread where it
    /// may block.
    async fn scan<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let _scanner = self.scanners.acquire().await.expect("the semaphore is never closed");
        self.read(work).await
    }

    /// Runs short `work` on a thread where it may block.
    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let _reader = self.readers.acquire().await.expect("the semaphore is never closed");
        tokio::task::spawn_blocking(work)
            .await
            .unwrap_or_else(|error| Err(Failure::panicked(&error)))
    }
}

/// The router that answers all requests to the API.
fn router(handle: NodeHandle, registry: Registry, stop: watch::Receiver<bool>) -> Router {
    let api = Api {
        history: Arc::new(History::new(handle.archive().folder())),
        handle,
        registry: Arc::new(registry),
        submits: Submits::default(),
        stop,
        readers: Arc::new(Semaphore::new(READERS_MAX)),
        scanners: Arc::new(Semaphore::new(READERS_MAX / 2)),
    };
    let routes = routes()
        .into_iter()
        .fold(Router::new(), |router, (path, methods)| router.route(path, methods));
    routes
        .fallback(error::not_found)
        .method_not_allowed_fallback(error::method_not_allowed)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(api)
}

fn routes() -> Vec<(&'static str, MethodRouter<Api>)> {
    use self::routes::{chain, discovery, faults, ids, node, play, transactions};
    vec![
        ("/health", get(node::health)),
        ("/metrics", get(node::metrics)),
        ("/openapi.json", get(openapi::openapi)),
        ("/v1/addresses/{address}", get(transactions::address)),
        ("/v1/addresses/{address}/transactions", get(transactions::history)),
        ("/v1/blocks/{block}", get(chain::block)),
        ("/v1/blocks/{block}/ids", get(chain::block_ids)),
        ("/v1/chain", get(chain::chain)),
        ("/v1/events", get(events::events)),
        ("/v1/fetch", post(discovery::fetch)),
        ("/v1/find", post(discovery::find)),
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
        ("/v1/peers", get(node::peers)),
        ("/v1/status", get(node::status)),
        ("/v1/time", get(play::time).put(play::set_time)),
        ("/v1/transactions", post(transactions::submit)),
        (
            "/v1/transactions/batch",
            post(transactions::submit_batch).layer(DefaultBodyLimit::max(BATCH_BYTES_MAX)),
        ),
        ("/v1/transactions/check", post(transactions::check)),
        ("/v1/transactions/{id}", get(transactions::transaction)),
        ("/v1/transactions/{id}/raw", get(transactions::raw)),
        ("/v1/tree", get(chain::tree)),
    ]
}

/// The longest body of a request: the largest transaction in hexadecimal, with room for the JSON
/// around it.
const BODY_BYTES_MAX: usize = 2 * synod_ledger::TX_BYTES_MAX + 4_096;

/// The longest body of a batch: room for the 1,000 transactions that it may have, of about 4 kB
/// each, in hexadecimal.
const BATCH_BYTES_MAX: usize = 8 << 20;

/// The longest body of an item. It leaves room for items that are slightly too long, because the
/// content protocol refuses them with a clearer message.
const ITEM_BYTES_MAX: usize = synod_dht::content::CONTENT_BYTES_MAX as usize + 1_024;

/// The maximum number of concurrent reads, half of which may be scans. More would slow the driver
/// down.
const READERS_MAX: usize = 4;
