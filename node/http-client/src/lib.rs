//! The API's client: one typed method per route, for the command line, the load generator and
//! tests.
//!
//! A [`Client`] and its clones share their open connections, and many tasks may use them at once.
//! [`ClientError`] distinguishes three cases that need different reactions: the node refused the
//! request, the request was never sent, or the request was sent and its result is unknown.
//!
//! An `async fn` is compiled in the crate that awaits it, which may not be optimised. So the
//! methods that do HTTP, or work for each transaction or event, return boxed futures.

mod discovery;
mod drain;
mod events;
mod http;

use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Method, Request, header};
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{Address, Tx, TxId};
use synod_machine::wire;
pub use synod_node_api_types::ErrorCode;
use synod_node_api_types::{
    AddressInfo, AddressQuery, BatchOutcome, BatchRequest, BlockIds, BlockInfo, BlockQuery,
    BlockRef, BlockSummary, ChainQuery, ChainTime, CheckedPayment, CoinPage, ConflictedList,
    ConflictedQuery, ConnectedPeer, EraInfo, ErrorBody, Faults, HeaderInfo, Health, HistoryPage,
    HistoryQuery, IdBeginning, MatchingIds, MempoolInfo, MempoolPage, MempoolQuery, MineRequest,
    Mined, Progress, ProgressQuery, Reloaded, Spenders, Status, SubmitRequest, Submitted,
    TransactionInfo, TreeNode, TreeQuery,
};
use synod_peer::detail::Detailed;
use tokio::time::Instant;

use self::http::{Http, HttpError, Response};
pub use drain::Drain;
pub use events::Events;

/// A client of one node's API.
#[derive(Clone, Debug)]
pub struct Client {
    base: String,
    http: Http,
    timeout: Duration,
    /// The header with the node's token.
    authorization: Option<HeaderValue>,
}

/// The environment variable with the token of a node on another machine.
pub const TOKEN_VARIABLE: &str = "SYNOD_API_TOKEN";

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The node refused the request.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The server does not speak synod's API, or speaks another version of it.
    #[error("the answer from {url} does not fit synod's API: {reason}")]
    Protocol {
        /// The URL of the request.
        url: String,
        /// What is wrong with the answer.
        reason: String,
    },
    /// The request was sent, but no complete answer arrived: it may have taken effect.
    #[error("no answer from {url}: {reason}")]
    Unanswered {
        /// The URL of the request.
        url: String,
        /// Why no complete answer arrived.
        reason: String,
    },
    /// There is no connection: nothing was sent.
    #[error("cannot reach {url}: {reason}")]
    Unreachable {
        /// The URL of the request.
        url: String,
        /// Why the connection failed.
        reason: String,
    },
}

/// The node's reason for refusing a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    /// The HTTP status.
    pub status: u16,
    /// A stable identifier, such as `unknown_transaction`.
    pub code: String,
    /// An explanation for people.
    pub message: String,
    /// What the caller can do about it, if anything.
    pub hint: Option<String>,
}

impl ApiError {
    /// The `code`, if it is one on which programs act.
    pub fn known_code(&self) -> Option<ErrorCode> {
        ErrorCode::named(&self.code)
    }

    /// Whether the error has this code.
    pub fn is(&self, code: ErrorCode) -> bool {
        self.code == code.name()
    }

    fn new(status: u16, body: ErrorBody) -> Self {
        let ErrorBody { error } = body;
        Self { status, code: error.code, message: error.message, hint: error.hint }
    }
}

impl ClientError {
    /// Whether the request may have taken effect despite this error.
    pub fn leaves_result_unknown(&self) -> bool {
        match self {
            Self::Api(error) => error.is(ErrorCode::UnknownResult),
            Self::Protocol { .. } | Self::Unanswered { .. } => true,
            Self::Unreachable { .. } => false,
        }
    }
}

impl Client {
    /// A client for the API at `address`, such as `127.0.0.1:8001` or `http://127.0.0.1:8001`.
    pub fn new(address: &str) -> Self {
        Self::with_timeout(address, REQUEST_TIMEOUT)
    }

    /// A client that waits at most `timeout` for a complete answer. If the environment has a token
    /// ([`TOKEN_VARIABLE`]), the client sends it.
    pub fn with_timeout(address: &str, timeout: Duration) -> Self {
        let base =
            if address.contains("://") { address.to_owned() } else { format!("http://{address}") };
        let base = base.trim_end_matches('/').to_owned();
        let client = Self { base, http: Http::new(timeout), timeout, authorization: None };
        match std::env::var(TOKEN_VARIABLE) {
            Ok(token) => client.with_token(&token),
            Err(_) => client,
        }
    }

    /// The same client with the node's token. A text that cannot be a token is not sent.
    pub fn with_token(self, token: &str) -> Self {
        let mut authorization = HeaderValue::try_from(format!("Bearer {}", token.trim())).ok();
        authorization.iter_mut().for_each(|value| value.set_sensitive(true));
        Self { authorization, ..self }
    }

    /// The URL that every route is appended to.
    pub fn base(&self) -> &str {
        &self.base
    }

    /// `GET /health`.
    pub async fn health(&self) -> Result<Health, ClientError> {
        self.read("/health", &()).await
    }

    /// `GET /v1/status`.
    pub async fn status(&self) -> Result<Status, ClientError> {
        let url = self.url("/v1/status");
        let (_, content) = self.call(Method::GET, &url, Payload::None).await?;
        Status::from_json(&content)
            .map_err(|error| ClientError::Protocol { url, reason: error.to_string() })
    }

    /// `POST /v1/reload`: makes the node read its files again.
    pub async fn reload(&self) -> Result<Reloaded, ClientError> {
        let url = self.url("/v1/reload");
        let (_, content) = self.call(Method::POST, &url, Payload::None).await?;
        parse(url, &content)
    }

    /// `GET /v1/peers`.
    pub async fn peers(&self) -> Result<Vec<ConnectedPeer>, ClientError> {
        self.read("/v1/peers", &()).await
    }

    /// `GET /v1/chain`: the main chain, newest block first.
    pub async fn chain(&self, query: ChainQuery) -> Result<Vec<BlockSummary>, ClientError> {
        self.read("/v1/chain", &query).await
    }

    /// `GET /v1/eras`: all eras, oldest first.
    pub async fn eras(&self) -> Result<Vec<EraInfo>, ClientError> {
        self.read("/v1/eras", &()).await
    }

    /// `GET /v1/tree`: all branches, highest block first.
    pub async fn tree(&self, query: TreeQuery) -> Result<Vec<TreeNode>, ClientError> {
        self.read("/v1/tree", &query).await
    }

    /// `GET /v1/blocks/{block}`.
    pub fn block(&self, block: BlockRef) -> BoxFuture<'_, Result<BlockInfo, ClientError>> {
        self.block_page(block, BlockQuery::default())
    }

    /// `GET /v1/blocks/{block}`, without its transactions.
    pub fn block_summary(&self, block: BlockRef) -> BoxFuture<'_, Result<BlockInfo, ClientError>> {
        self.block_page(block, BlockQuery { skip: None, limit: Some(0) })
    }

    /// `GET /v1/blocks/{block}`, with some of its transactions.
    pub fn block_page(
        &self,
        block: BlockRef,
        query: BlockQuery,
    ) -> BoxFuture<'_, Result<BlockInfo, ClientError>> {
        let url = self.url_with_query(&format!("/v1/blocks/{block}"), &query);
        Box::pin(self.get(url))
    }

    /// `GET /v1/blocks/{block}/ids`.
    pub fn block_ids(&self, block: BlockRef) -> BoxFuture<'_, Result<BlockIds, ClientError>> {
        let url = self.url(&format!("/v1/blocks/{block}/ids"));
        Box::pin(self.get(url))
    }

    /// `GET /v1/headers/{block}`: the header with an id, or those of all branches at a height.
    pub async fn headers(&self, block: BlockRef) -> Result<Vec<HeaderInfo>, ClientError> {
        self.read(&format!("/v1/headers/{block}"), &()).await
    }

    /// `GET /v1/ids/{beginning}`: the ids of blocks, transactions and shared items that begin so.
    pub async fn ids(&self, beginning: &IdBeginning) -> Result<MatchingIds, ClientError> {
        self.read(&format!("/v1/ids/{beginning}"), &()).await
    }

    /// `GET /v1/transactions/{id}`. Fails with the code `unknown_transaction` if the node does not
    /// know this ID.
    pub async fn transaction(&self, id: TxId) -> Result<TransactionInfo, ClientError> {
        self.read(&format!("/v1/transactions/{id}"), &()).await
    }

    /// `GET /v1/transactions/{id}/progress`: whether a wait for these confirmations is over.
    pub async fn progress(&self, id: TxId, confirmations: u64) -> Result<Progress, ClientError> {
        let query = ProgressQuery { confirmations: Some(confirmations) };
        self.read(&format!("/v1/transactions/{id}/progress"), &query).await
    }

    /// `POST /v1/transactions/status`: what became of a transaction that the node may not know.
    /// Fails with the code `indexing` while the node reads old blocks.
    pub async fn transaction_status(&self, tx: &Tx) -> Result<TransactionInfo, ClientError> {
        self.write(Method::POST, "/v1/transactions/status", &SubmitRequest::new(tx)).await
    }

    /// `GET /v1/transactions/{id}/spenders`. Fails with the code `indexing` while the node reads
    /// old blocks.
    pub async fn spenders(&self, id: TxId) -> Result<Spenders, ClientError> {
        self.read(&format!("/v1/transactions/{id}/spenders"), &()).await
    }

    /// `GET /v1/addresses/{address}`, with the largest UTXOs.
    pub async fn address(
        &self,
        address: Address,
        query: AddressQuery,
    ) -> Result<AddressInfo, ClientError> {
        self.coins(address, query.into()).await
    }

    /// `GET /v1/addresses/{address}`, with any UTXOs.
    pub fn coins(
        &self,
        address: Address,
        page: CoinPage,
    ) -> BoxFuture<'_, Result<AddressInfo, ClientError>> {
        let url = self.url_with_query(&format!("/v1/addresses/{address}"), &page);
        Box::pin(self.get(url))
    }

    /// `GET /v1/conflicted`: transactions that have lost a double spend.
    pub async fn conflicted(&self, query: ConflictedQuery) -> Result<ConflictedList, ClientError> {
        self.read("/v1/conflicted", &query).await
    }

    /// `GET /v1/mempool`, with the highest fee rates.
    pub fn mempool(&self, query: MempoolQuery) -> BoxFuture<'_, Result<MempoolInfo, ClientError>> {
        self.mempool_page(MempoolPage { limit: query.limit, ..MempoolPage::default() })
    }

    /// `GET /v1/mempool`, with any transactions.
    pub fn mempool_page(
        &self,
        page: MempoolPage,
    ) -> BoxFuture<'_, Result<MempoolInfo, ClientError>> {
        let url = self.url_with_query("/v1/mempool", &page);
        Box::pin(self.get(url))
    }

    /// `POST /v1/transactions`. `Ok` means that the transaction is on the node's disk.
    pub fn submit<'a>(&'a self, tx: &'a Tx) -> BoxFuture<'a, Result<Submitted, ClientError>> {
        Box::pin(async move {
            let request = SubmitRequest::new(tx);
            self.write(Method::POST, "/v1/transactions", &request).await
        })
    }

    /// `POST /v1/transactions/batch`: one result per transaction, in order. An `Err` in the list
    /// says why the node refused that transaction; its `status` is 0, because only the whole
    /// request has an HTTP status.
    pub fn submit_batch<'a>(
        &'a self,
        txs: &'a [Tx],
    ) -> BoxFuture<'a, Result<Vec<Result<Submitted, ApiError>>, ClientError>> {
        Box::pin(async move {
            let request = BatchRequest {
                transactions: txs.iter().map(|tx| const_hex::encode(wire::encode(tx))).collect(),
            };
            let path = "/v1/transactions/batch";
            let outcomes: Vec<BatchOutcome> = self.write(Method::POST, path, &request).await?;
            if outcomes.len() != txs.len() {
                let reason = format!("{} results for {} transactions", outcomes.len(), txs.len());
                return Err(ClientError::Protocol { url: self.url(path), reason });
            }
            let results = outcomes.into_iter().map(|outcome| match outcome {
                BatchOutcome::Accepted(submitted) => Ok(submitted),
                BatchOutcome::Refused(body) => Err(ApiError::new(0, body)),
            });
            Ok(results.collect())
        })
    }

    /// `POST /v1/transactions/check`: whether the node would accept a transaction.
    pub async fn check(&self, tx: &Tx) -> Result<CheckedPayment, ClientError> {
        let request = SubmitRequest::new(tx);
        self.write(Method::POST, "/v1/transactions/check", &request).await
    }

    /// `POST /v1/mine`: makes blocks on a devnet.
    pub async fn mine(&self, request: &MineRequest) -> Result<Mined, ClientError> {
        self.write(Method::POST, "/v1/mine", request).await
    }

    /// `GET /v1/time`: the time of the next block, on a devnet.
    pub async fn chain_time(&self) -> Result<ChainTime, ClientError> {
        self.read("/v1/time", &()).await
    }

    /// `PUT /v1/time`.
    pub async fn set_chain_time(&self, time: ChainTime) -> Result<ChainTime, ClientError> {
        self.write(Method::PUT, "/v1/time", &time).await
    }

    /// `GET /v1/addresses/{address}/transactions`.
    pub async fn history(
        &self,
        address: Address,
        query: &HistoryQuery,
    ) -> Result<HistoryPage, ClientError> {
        self.read(&format!("/v1/addresses/{address}/transactions"), query).await
    }

    /// `GET /v1/faults`.
    pub async fn faults(&self) -> Result<Faults, ClientError> {
        self.read("/v1/faults", &()).await
    }

    /// `PUT /v1/faults`: replaces all faults; `Faults::default()` removes them.
    pub async fn set_faults(&self, faults: &Faults) -> Result<Faults, ClientError> {
        self.write(Method::PUT, "/v1/faults", faults).await
    }

    /// `GET /v1/events`: the node's events from now on, until it stops.
    pub fn events(&self) -> BoxFuture<'_, Result<Events, ClientError>> {
        Box::pin(async move { self.stream("/v1/events").await })
    }

    /// The same without the transactions that enter the mempool.
    pub fn events_without_transactions(&self) -> BoxFuture<'_, Result<Events, ClientError>> {
        Box::pin(async move { self.stream("/v1/events?without_transactions=true").await })
    }

    /// The same with the blocks that a validator decides before they have a certificate.
    pub fn events_with_decisions(&self) -> BoxFuture<'_, Result<Events, ClientError>> {
        let path = "/v1/events?without_transactions=true&with_decided=true";
        Box::pin(async move { self.stream(path).await })
    }

    /// `GET /v1/events?kinds=all,engine`: the node's present state, and then all that it does. A
    /// reader that is too slow gets an error, and must ask again.
    pub fn observations(&self) -> BoxFuture<'_, Result<Events<Detailed<String>>, ClientError>> {
        self.observations_of("all,engine")
    }

    /// `GET /v1/events?kinds=…`: the node's observations of these kinds, separated by commas.
    pub fn observations_of(
        &self,
        kinds: &str,
    ) -> BoxFuture<'_, Result<Events<Detailed<String>>, ClientError>> {
        let path = format!("/v1/events?kinds={kinds}");
        Box::pin(async move { self.stream(&path).await })
    }

    async fn stream<T: DeserializeOwned>(&self, path: &str) -> Result<Events<T>, ClientError> {
        let url = self.url(path);
        let response =
            self.send(Method::GET, &url, Payload::None, Instant::now() + self.timeout).await?;
        Ok(Events::new(url, response))
    }

    /// `GET /metrics`: the node's metrics as OpenMetrics text.
    pub async fn metrics(&self) -> Result<String, ClientError> {
        self.page("/metrics").await
    }

    /// The same with only the traffic, which costs the node little.
    pub async fn traffic_metrics(&self) -> Result<String, ClientError> {
        self.page("/metrics?only=traffic").await
    }

    async fn page(&self, path: &str) -> Result<String, ClientError> {
        let (_, page) = self.call(Method::GET, &self.url(path), Payload::None).await?;
        Ok(String::from_utf8_lossy(&page).into_owned())
    }

    /// `GET /openapi.json`.
    pub async fn openapi(&self) -> Result<serde_json::Value, ClientError> {
        self.read("/openapi.json", &()).await
    }

    /// Sends a `GET` request with `query` as the query string.
    async fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        query: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.get(self.url_with_query(path, query)).await
    }

    async fn get<T: DeserializeOwned>(&self, url: String) -> Result<T, ClientError> {
        let (_, content) = self.call(Method::GET, &url, Payload::None).await?;
        parse(url, &content)
    }

    /// Sends a request with `body` as JSON.
    async fn write<T>(
        &self,
        method: Method,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError>
    where
        T: DeserializeOwned,
    {
        let url = self.url(path);
        let (_, content) = self.call(method, &url, Payload::json(body)).await?;
        parse(url, &content)
    }

    /// Sends a request and returns the headers and the whole body of the answer.
    fn call<'a>(
        &'a self,
        method: Method,
        url: &'a str,
        payload: Payload,
    ) -> BoxFuture<'a, Result<(HeaderMap, Vec<u8>), ClientError>> {
        Box::pin(async move {
            let deadline = Instant::now() + self.timeout;
            let mut response = self.send(method, url, payload, deadline).await?;
            let headers = std::mem::take(&mut response.headers);
            let content = response.content(deadline).await.map_err(|error| error.at(url))?;
            Ok((headers, content))
        })
    }

    /// Sends a request and waits until `deadline` for the headers of the answer. A status that is
    /// not 2xx is an error.
    fn send<'a>(
        &'a self,
        method: Method,
        url: &'a str,
        payload: Payload,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Response, ClientError>> {
        Box::pin(async move {
            let mut request = Request::builder().method(method).uri(url);
            if let Some(authorization) = &self.authorization {
                request = request.header(header::AUTHORIZATION, authorization);
            }
            let body = match payload {
                Payload::None => Body::empty(),
                Payload::Bytes(bytes) => bytes.into(),
                Payload::Json(text) => {
                    request = request.header(header::CONTENT_TYPE, "application/json");
                    text.into()
                }
            };
            let request = request.body(body).map_err(|error| ClientError::Unreachable {
                url: url.to_owned(),
                reason: error.to_string(),
            })?;
            let response =
                self.http.send(request, deadline).await.map_err(|error| error.at(url))?;
            let status = response.status;
            if status.is_success() {
                return Ok(response);
            }
            let content = response.content(deadline).await.map_err(|error| error.at(url))?;
            match serde_json::from_slice(&content) {
                Ok(body) => Err(ApiError::new(status.as_u16(), body).into()),
                Err(_) => Err(ClientError::Protocol {
                    url: url.to_owned(),
                    reason: format!("status {status}"),
                }),
            }
        })
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.base)
    }

    fn url_with_query(&self, path: &str, query: &impl Serialize) -> String {
        let query = serde_urlencoded::to_string(query)
            .expect("queries are flat structs of numbers and strings");
        if query.is_empty() { self.url(path) } else { format!("{}{path}?{query}", self.base) }
    }
}

/// The body of a request.
enum Payload {
    None,
    Bytes(Vec<u8>),
    Json(Vec<u8>),
}

impl Payload {
    fn json(value: &impl Serialize) -> Self {
        Self::Json(
            serde_json::to_vec(value)
                .expect("the API's types have string keys and no failing serialiser"),
        )
    }
}

impl HttpError {
    fn at(self, url: &str) -> ClientError {
        let url = url.to_owned();
        match self {
            Self::Unanswered(reason) => ClientError::Unanswered { url, reason },
            Self::Unreachable(reason) => ClientError::Unreachable { url, reason },
        }
    }
}

fn parse<T: DeserializeOwned>(url: String, content: &[u8]) -> Result<T, ClientError> {
    serde_json::from_slice(content)
        .map_err(|error| ClientError::Protocol { url, reason: error.to_string() })
}

/// The time limit for a complete answer. A healthy node needs less, even if it waits for a slow
/// disk.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
