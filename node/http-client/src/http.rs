//! HTTP/1.1 with deadlines, and with errors that say whether a request may have been sent.
//!
//! The API listens on loopback or in a local network, so this client has no TLS, proxies, redirects
//! or cookies.

use std::error::Error;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, Bytes};
use axum::http::{HeaderMap, Request, StatusCode};
use futures::StreamExt as _;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use synod_node_api_types::HEADER_TIME_MAX;
use tokio::time::{Instant, timeout_at};

/// Why a request got no complete response. The text names the cause, such as "Connection refused".
#[derive(Debug)]
pub(super) enum HttpError {
    /// No complete response arrived: the request may have taken effect.
    Unanswered(String),
    /// The request was not sent.
    Unreachable(String),
}

/// A client whose clones share their open connections.
#[derive(Clone, Debug)]
pub(super) struct Http(Client<HttpConnector, Body>);

/// The start of a response; its body is still on the way.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    body: BodyDataStream,
}

impl Http {
    /// A client for requests that may take `timeout`.
    pub(super) fn new(timeout: Duration) -> Self {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        // Connecting must fail before the request does, because then it is known to be unsent.
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT.min(timeout / 2)));
        let mut builder = Client::builder(TokioExecutor::new());
        builder.pool_idle_timeout(IDLE_TIME_MAX).pool_max_idle_per_host(IDLE_MAX);
        Self(builder.build(connector))
    }

    /// Sends `request`, and waits until `deadline` for the response's headers.
    pub(super) async fn send(
        &self,
        request: Request<Body>,
        deadline: Instant,
    ) -> Result<Response, HttpError> {
        match timeout_at(deadline, self.0.request(request)).await {
            Ok(Ok(response)) => {
                let (parts, body) = response.into_parts();
                let body = Body::new(body).into_data_stream();
                Ok(Response { status: parts.status, headers: parts.headers, body })
            }
            Ok(Err(error)) if error.is_connect() => Err(HttpError::Unreachable(root_cause(&error))),
            Ok(Err(error)) => Err(HttpError::Unanswered(root_cause(&error))),
            Err(_) => Err(HttpError::Unanswered(TIMED_OUT.to_owned())),
        }
    }
}

impl Response {
    /// The next piece of the body; `None` after the last.
    pub(super) async fn chunk(&mut self, deadline: Instant) -> Result<Option<Bytes>, HttpError> {
        match timeout_at(deadline, self.body.next()).await {
            Ok(chunk) => {
                chunk.transpose().map_err(|error| HttpError::Unanswered(root_cause(&error)))
            }
            Err(_) => Err(HttpError::Unanswered(TIMED_OUT.to_owned())),
        }
    }

    /// The whole body.
    pub(super) async fn content(mut self, deadline: Instant) -> Result<Vec<u8>, HttpError> {
        let mut content = Vec::new();
        while let Some(bytes) = self.chunk(deadline).await? {
            content.extend_from_slice(&bytes);
        }
        Ok(content)
    }
}

/// The maximum number of idle connections. Any others are closed after their response.
const IDLE_MAX: usize = 256;

/// The time after which an idle connection is not used again: well before the server closes it. A
/// request that meets the server's close would have an unknown result.
const IDLE_TIME_MAX: Duration = Duration::from_secs(HEADER_TIME_MAX.as_secs() / 3);

/// The time limit for opening a connection. On loopback or in a local network this takes
/// milliseconds, unless the host drops packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

const TIMED_OUT: &str = "timed out";

/// The innermost error, which says what happened ("Connection refused"). The outer errors only name
/// the layers above.
fn root_cause(mut cause: &dyn Error) -> String {
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}
