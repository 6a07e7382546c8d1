//! The HTTP server, and the work of the API that grows with transactions, blocks or events.
//!
//! The routes and their OpenAPI document are in `node/http-routes`, a crate built for size. Generic
//! functions and the bodies of `async fn`s are compiled in the crate that calls them. So what has
//! to be fast is a plain function here, a boxed future, or a finished [`MethodRouter`].
//!
//! Long work, such as iterating over all UTXOs or reading blocks, runs on other threads, which read
//! clones of the driver's state and the disk. [`Access`] decides who may use the API.

mod access;
pub mod balance;
mod chain_events;
pub mod conflicted;
pub mod drain;
pub mod eras;
pub mod error;
mod error_bodies;
pub mod events;
pub mod extract;
mod forks;
pub mod headers;
pub mod history;
pub mod ids;
mod long_answer;
pub mod lookup;
mod observations;
pub mod remote;
mod server;
pub mod submit;
mod validity;
pub mod views;

use std::any::Any;
use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::MethodRouter;
use futures::future::BoxFuture;
use prometheus_client::registry::Registry;
pub use synod_node_api_types as types;
pub use synod_node_http_client as client;
use tokio::sync::{Semaphore, watch};

pub use self::access::{Access, Ends, TOKEN_FILE};
pub use self::chain_events::DROPPED;
use self::error::Failure;
pub use self::history::FILE as HISTORY_FILE;
use self::history::History;
pub use self::long_answer::LongAnswer;
pub use self::lookup::PRUNED_CONFIRMATIONS_MIN;
pub use self::server::{serve, serve_with_limit};
use crate::handle::NodeHandle;
use crate::metrics::Submits;

/// The paths of the API, each with the handlers of its methods.
pub type Routes = Vec<(&'static str, MethodRouter<Api>)>;

/// The state that all handlers share.
#[derive(Clone)]
pub struct Api {
    /// The protocol thread.
    pub handle: NodeHandle,
    /// The metrics of libp2p and of the node's network layer.
    pub registry: Arc<Registry>,
    /// Counts submitted transactions by their result.
    pub submits: Submits,
    /// Becomes true when the node stops.
    stop: watch::Receiver<bool>,
    /// Keeps new work from a node that is drained.
    gate: watch::Sender<drain::Gate>,
    /// The index of transactions by address.
    history: Arc<History>,
    /// The rules of the eras whose headers were asked for.
    era_rules: Arc<validity::EraCache>,
    /// The blocks off the main chain.
    forks: Arc<forks::ForkIndex>,
    /// The blocks in which transactions were looked up.
    opened: Arc<lookup::OpenedBlocks>,
    /// Permits for concurrent reads.
    readers: Arc<Semaphore>,
    /// Permits for scans. There are fewer of them than of `readers`, so that scans never block all
    /// short reads.
    scanners: Arc<Semaphore>,
}

impl Api {
    /// Runs long `work`, whose time grows with the number of UTXOs or blocks, on a thread where it
    /// may block.
    pub async fn scan<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let _scanner = self.scanners.acquire().await.expect("the semaphore is never closed");
        self.read(work).await
    }

    /// Runs short `work` on a thread where it may block.
    pub async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let result = self.read_any(Box::new(move || Ok(Box::new(work()?)))).await?;
        Ok(*result.downcast().expect("`work` returns a `T`"))
    }

    /// Takes boxes, because tokio's task is compiled again for each type of work.
    fn read_any(&self, work: AnyWork) -> BoxFuture<'_, AnyResult> {
        Box::pin(async move {
            let _reader = self.readers.acquire().await.expect("the semaphore is never closed");
            tokio::task::spawn_blocking(work)
                .await
                .unwrap_or_else(|error| Err(Failure::panicked(&error)))
        })
    }
}

type AnyWork = Box<dyn FnOnce() -> AnyResult + Send>;
type AnyResult = Result<Box<dyn Any + Send>, Failure>;

/// The router that answers all requests to the API.
pub fn router(
    routes: Routes,
    handle: NodeHandle,
    registry: Registry,
    stop: watch::Receiver<bool>,
) -> Router {
    let api = Api {
        history: Arc::new(History::new(handle.archive().folder())),
        handle,
        registry: Arc::new(registry),
        submits: Submits::default(),
        stop,
        gate: watch::Sender::default(),
        era_rules: Arc::default(),
        forks: Arc::default(),
        opened: Arc::default(),
        readers: Arc::new(Semaphore::new(READERS_MAX)),
        scanners: Arc::new(Semaphore::new(READERS_MAX / 2)),
    };
    let routes = routes
        .into_iter()
        .fold(Router::new(), |router, (path, methods)| router.route(path, methods));
    routes
        .fallback(error::not_found)
        .method_not_allowed_fallback(error::method_not_allowed)
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(api)
}

/// The longest body of a request: the largest transaction in hexadecimal, with room for the JSON
/// around it.
pub const BODY_BYTES_MAX: usize = 2 * synod_ledger::TX_BYTES_MAX + 4_096;

/// The longest body of a batch: room for the 1,000 transactions that it may have, of about 4 kB
/// each, in hexadecimal.
pub const BATCH_BYTES_MAX: usize = 8 << 20;

/// The maximum number of concurrent reads, half of which may be scans. More would slow the driver
/// down.
const READERS_MAX: usize = 4;
