//! HTTP/1.1 over TCP, with a pool of open connections.
//!
//! The API listens on loopback or in a local network, so this client has no TLS, proxies, redirects
//! or cookies.

use std::error::Error;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, Request, StatusCode, Uri, header};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use synod_node_api_types::HEADER_TIME_MAX;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

/// Why a request got no complete response. The text names the cause, such as "Connection refused".
#[derive(Debug)]
pub(super) enum HttpError {
    /// The request was sent, but no complete response arrived: it may have taken effect.
    Unanswered(String),
    /// The request was not sent.
    Unreachable(String),
}

/// The idle connections to one server. They are kept open for further requests.
#[derive(Clone, Debug, Default)]
pub(super) struct ConnectionPool {
    idle: Arc<Mutex<Vec<IdleConnection>>>,
}

/// A connection, and the time of its last response.
type IdleConnection = (Instant, SendRequest<Body>);

/// The start of a response; its body is still on the way.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    body: Incoming,
    connection: SendRequest<Body>,
    pool: ConnectionPool,
}

impl ConnectionPool {
    /// Sends `request`, whose URI is absolute, and waits until `deadline` for the response's
    /// headers.
    pub(super) async fn send(
        &self,
        mut request: Request<Body>,
        deadline: Instant,
    ) -> Result<Response, HttpError> {
        let uri = std::mem::take(request.uri_mut());
        let host = uri.authority().map(|authority| authority.as_str()).unwrap_or_default();
        let host = host
            .parse()
            .map_err(|_| HttpError::Unreachable(format!("`{host}` is not a host name")))?;
        request.headers_mut().insert(header::HOST, host);
        let path = uri
            .path_and_query()
            .cloned()
            .ok_or_else(|| HttpError::Unreachable("the URL has no path".into()))?;
        *request.uri_mut() = path.into();
        loop {
            let (mut connection, is_new) = match self.take_idle().await {
                Some(connection) => (connection, false),
                None => (connect(&uri, deadline).await?, true),
            };
            match timeout_at(deadline, connection.try_send_request(request)).await {
                Ok(Ok(response)) => {
                    let (parts, body) = response.into_parts();
                    let status = parts.status;
                    let headers = parts.headers;
                    let pool = self.clone();
                    return Ok(Response { status, headers, body, connection, pool });
                }
                Ok(Err(mut error)) => match error.take_message() {
                    // The server closed this idle connection before the request was written to it.
                    Some(unsent) if !is_new => request = unsent,
                    Some(_) => return Err(HttpError::Unreachable(root_cause(error.error()))),
                    None => return Err(HttpError::Unanswered(root_cause(error.error()))),
                },
                Err(_) => return Err(HttpError::Unanswered(TIMED_OUT.to_owned())),
            }
        }
    }

    async fn take_idle(&self) -> Option<SendRequest<Body>> {
        loop {
            let (idle_since, mut connection) =
                self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop()?;
            if idle_since.elapsed() < IDLE_TIME_MAX && connection.ready().await.is_ok() {
                return Some(connection);
            }
        }
    }

    fn put_back(&self, connection: SendRequest<Body>) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < IDLE_MAX {
            idle.push((Instant::now(), connection));
        }
    }
}

impl Response {
    /// The next piece of the body; `None` after the last.
    pub(super) async fn chunk(&mut self, deadline: Instant) -> Result<Option<Bytes>, HttpError> {
        loop {
            let frame = poll_fn(|context| Pin::new(&mut self.body).poll_frame(context));
            match timeout_at(deadline, frame).await {
                Ok(None) => return Ok(None),
                Ok(Some(Ok(frame))) => {
                    // A frame without data has trailers, which the API does not use.
                    if let Ok(data) = frame.into_data() {
                        return Ok(Some(data));
                    }
                }
                Ok(Some(Err(error))) => return Err(HttpError::Unanswered(root_cause(&error))),
                Err(_) => return Err(HttpError::Unanswered(TIMED_OUT.to_owned())),
            }
        }
    }

    /// The whole body.
    pub(super) async fn content(mut self, deadline: Instant) -> Result<Vec<u8>, HttpError> {
        let mut content = Vec::new();
        while let Some(bytes) = self.chunk(deadline).await? {
            content.extend_from_slice(&bytes);
        }
        self.pool.put_back(self.connection);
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

async fn connect(uri: &Uri, deadline: Instant) -> Result<SendRequest<Body>, HttpError> {
    if uri.scheme_str() != Some("http") {
        return Err(HttpError::Unreachable("the URL does not start with `http://`".to_owned()));
    }
    let host = uri.host().unwrap_or_default();
    // Only in a URL does an IPv6 address have brackets.
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let connecting = async {
        let stream = TcpStream::connect((host, uri.port_u16().unwrap_or(80))).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    };
    let stream =
        match timeout_at(deadline.min(Instant::now() + CONNECT_TIMEOUT), connecting).await {
            Ok(connected) => connected
                .map_err(|error: std::io::Error| HttpError::Unreachable(error.to_string()))?,
            Err(_) => return Err(HttpError::Unreachable(TIMED_OUT.to_owned())),
        };
    let ready = handshake(TokioIo::new(stream)).await;
    let (connection, driver) = ready.map_err(|error| HttpError::Unreachable(root_cause(&error)))?;
    // The task ends with the connection. Its error can be ignored, because the interrupted request
    // fails with it too.
    tokio::spawn(driver);
    Ok(connection)
}

/// The innermost error, which says what happened ("Connection refused"). The outer errors only name
/// the layers above.
fn root_cause(error: &hyper::Error) -> String {
    let mut cause: &dyn Error = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    cause.to_string()
}
