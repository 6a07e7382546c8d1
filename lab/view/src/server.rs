//! The page's HTTP server, on loopback.
//!
//! Other web pages that the user has open can send requests to it, too. So a request must name this
//! server in `Host`, which defeats DNS rebinding, and must have no other `Origin`. Every program on
//! the machine can read from the server, so no answer contains the token that a command needs. The
//! page takes it from its own address.

mod ledger;

use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::stream;
use serde_json::json;
use synod_localnet::folder::ports;
use synod_machine::Bytes;
use tokio::net::TcpListener;

use crate::command::Command;
use crate::{Feed, LiveRun, RealNetwork, ViewError, page};

/// The maximum number of records in one event of the stream.
const BATCH_MAX: usize = 5_000;
/// The interval at which a stream looks for new records.
const POLL: Duration = Duration::from_millis(50);

/// What the page shows.
pub enum Source {
    /// Running nodes.
    Network(Arc<RealNetwork>),
    /// A recording, which takes no commands.
    Recording(Feed),
    /// A simulation that is being computed.
    Simulation(LiveRun),
}

/// A server that listens, but does not answer yet.
pub struct Server {
    listener: TcpListener,
    shared: Arc<Shared>,
}

struct Shared {
    source: Source,
    address: SocketAddr,
    token: String,
    /// Begins the id of each event, so that a page notices if another server has taken over the
    /// port.
    instance: String,
}

impl Source {
    const fn takes_commands(&self) -> bool {
        !matches!(self, Self::Recording(_))
    }

    fn feed(&self) -> &Feed {
        match self {
            Self::Network(network) => network.feed(),
            Self::Recording(feed) => feed,
            Self::Simulation(run) => run.feed(),
        }
    }
}

impl Server {
    /// Listens on a port of 127.0.0.1, or on any that browsers accept if `port` is 0.
    pub async fn bind(source: Source, port: u16) -> Result<Self, ViewError> {
        let error = |source| ViewError::Listen { port, source };
        // They stay open, so that the system offers another port.
        let mut blocked = Vec::new();
        let (listener, address) = loop {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(error)?;
            let address = listener.local_addr().map_err(error)?;
            if port != 0 || !ports::is_blocked(address.port()) {
                break (listener, address);
            }
            blocked.push(listener);
        };
        Ok(Self {
            listener,
            shared: Arc::new(Shared {
                source,
                address,
                token: random_token(),
                instance: random_token(),
            }),
        })
    }

    /// The page's address, with the token if the page takes commands.
    pub fn url(&self) -> String {
        let Shared { address, token, .. } = &*self.shared;
        if self.has_secret_url() {
            format!("http://{address}/?token={token}")
        } else {
            format!("http://{address}/")
        }
    }

    /// Whether the address has the token. It must then stay out of logs and processes' arguments.
    pub fn has_secret_url(&self) -> bool {
        self.shared.source.takes_commands()
    }

    /// Answers requests until this future is dropped.
    pub async fn serve(self) -> Infallible {
        let shared = Arc::clone(&self.shared);
        let router = Router::new()
            .route("/", get(index))
            .route("/{name}", get(file))
            .route("/v1/commands", post(command))
            .route("/v1/events", get(events))
            .route("/v1/ledger", get(ledger::answer))
            .route("/v1/ledger/{*path}", get(ledger::answer))
            .route("/v1/nodes/{node}", get(node))
            .route("/v1/recording", get(recording))
            .route("/v1/scenario", get(scenario))
            .layer(middleware::from_fn_with_state(Arc::clone(&shared), guard))
            .with_state(self.shared);
        let follow = async {
            match &shared.source {
                Source::Network(network) => network.follow().await,
                Source::Recording(_) | Source::Simulation(_) => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = axum::serve(self.listener, router) => unreachable!("axum's server does not end"),
            never = follow => never,
        }
    }
}

/// 128 random bits as hexadecimal digits.
pub(crate) fn random_token() -> String {
    let mut bytes = Bytes::<16>::ZERO;
    getrandom::fill(&mut bytes.0).expect("the system has random numbers");
    bytes.to_string()
}

fn refusal(status: StatusCode, code: &str, message: &str) -> Response {
    (status, Json(json!({ "error": { "code": code, "message": message } }))).into_response()
}

async fn guard(State(shared): State<Arc<Shared>>, request: Request, next: Next) -> Response {
    let mut response = match shared.refusal(request.method(), request.headers()) {
        Some(response) => response,
        None => next.run(request).await,
    };
    for (name, value) in [
        ("cache-control", "no-store"),
        ("content-security-policy", page::POLICY),
        ("cross-origin-resource-policy", "same-origin"),
        ("x-content-type-options", "nosniff"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

impl Shared {
    fn refusal(&self, method: &Method, headers: &HeaderMap) -> Option<Response> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        // Any port is allowed, because a tunnel such as `ssh -L` has its own.
        let host = text(header::HOST).unwrap_or_default();
        let name = host
            .rsplit_once(':')
            .filter(|(_, port)| port.parse::<u16>().is_ok())
            .map_or(host, |(name, _)| name);
        if !["127.0.0.1", "localhost", "[::1]"].contains(&name) {
            return Some(refusal(
                StatusCode::FORBIDDEN,
                "host_forbidden",
                &format!("use http://{}/", self.address),
            ));
        }
        if text(header::ORIGIN).is_some_and(|origin| origin.strip_prefix("http://") != Some(host)) {
            return Some(refusal(
                StatusCode::FORBIDDEN,
                "origin_forbidden",
                "the request comes from another web page",
            ));
        }
        let token = text(header::AUTHORIZATION)
            .and_then(|value| value.strip_prefix("Bearer "))
            .unwrap_or_default();
        // The time of this comparison does not depend on where the two differ.
        let difference =
            token.bytes().zip(self.token.bytes()).fold(0, |sum, (one, other)| sum | one ^ other);
        let is_allowed = matches!(*method, Method::GET | Method::HEAD)
            || token.len() == self.token.len() && difference == 0;
        (!is_allowed).then(|| {
            refusal(
                StatusCode::UNAUTHORIZED,
                "token_required",
                "this page's address has no valid token; open the whole address that synod printed",
            )
        })
    }
}

async fn index(State(shared): State<Arc<Shared>>) -> Html<String> {
    Html(page::index(shared.source.takes_commands()))
}

async fn file(Path(name): Path<String>) -> Response {
    match page::file(&name) {
        Some((media_type, content)) => {
            ([(header::CONTENT_TYPE, media_type)], content).into_response()
        }
        None => refusal(StatusCode::NOT_FOUND, "not_found", "the page has no such file"),
    }
}

/// Streams all records, or those after the event whose id is in `Last-Event-ID`.
async fn events(State(shared): State<Arc<Shared>>, headers: HeaderMap) -> Response {
    let last = headers
        .get("last-event-id")
        .and_then(|id| id.to_str().ok()?.strip_prefix(&shared.instance)?.parse().ok());
    let reader = shared.source.feed().reader();
    let events = stream::unfold((shared, last, reader), |(shared, last, reader)| async move {
        loop {
            if let Some((lines, last)) = shared.source.feed().read(last, BATCH_MAX) {
                let event = Event::default().id(format!("{}{last}", shared.instance)).data(lines);
                return Some((Ok::<_, Infallible>(event), (shared, Some(last), reader)));
            }
            tokio::time::sleep(POLL).await;
        }
    });
    Sse::new(events).keep_alive(KeepAlive::new().interval(Duration::from_secs(2))).into_response()
}

async fn recording(State(shared): State<Arc<Shared>>) -> Response {
    ([(header::CONTENT_TYPE, "application/x-ndjson")], shared.source.feed().text()).into_response()
}

/// The episode of a real network, with the faults that were not given on the page, too.
async fn scenario(State(shared): State<Arc<Shared>>) -> Response {
    let Source::Network(network) = &shared.source else {
        return refusal(
            StatusCode::NOT_FOUND,
            "not_found",
            "only a running network has an episode",
        );
    };
    match network.scenario().await {
        Ok(text) => ([(header::CONTENT_TYPE, "application/toml")], text).into_response(),
        Err(message) => refusal(StatusCode::CONFLICT, "refused", &message),
    }
}

async fn node(State(shared): State<Arc<Shared>>, Path(node): Path<usize>) -> Response {
    let Source::Network(network) = &shared.source else { return Json(json!({})).into_response() };
    match network.details(node).await {
        Some(details) => Json(details).into_response(),
        None => refusal(StatusCode::NOT_FOUND, "not_found", "the network has no such node"),
    }
}

async fn command(State(shared): State<Arc<Shared>>, body: String) -> Response {
    let command: Command = match serde_json::from_str(&body) {
        Ok(command) => command,
        Err(error) => return refusal(StatusCode::BAD_REQUEST, "bad_request", &error.to_string()),
    };
    let result = match &shared.source {
        // A command goes on if the page is closed meanwhile.
        Source::Network(network) => tokio::spawn(Arc::clone(network).execute(command))
            .await
            .unwrap_or_else(|error| Err(error.to_string())),
        Source::Recording(_) => Err("this is a recording".to_owned()),
        Source::Simulation(run) => run.execute(command).await,
    };
    match result {
        Ok(payment) => Json(json!({ "payment": payment })).into_response(),
        Err(message) => refusal(StatusCode::CONFLICT, "refused", &message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_page_itself_may_read_and_command() {
        let source = Source::Recording(Feed::with_header(String::new()));
        let address = (Ipv4Addr::LOCALHOST, 80).into();
        let shared = Shared { source, address, token: "secret".into(), instance: String::new() };
        let own = ("host", "localhost:80");
        for (method, headers, expected) in [
            (Method::GET, vec![own], None),
            (
                Method::GET,
                vec![("host", "127.0.0.1:9000"), ("origin", "http://127.0.0.1:9000")],
                None,
            ),
            (Method::GET, vec![], Some(403)),
            (Method::GET, vec![("host", "localhost.example:80")], Some(403)),
            (Method::GET, vec![own, ("origin", "http://localhost:3000")], Some(403)),
            (Method::GET, vec![own, ("origin", "null")], Some(403)),
            (Method::POST, vec![own], Some(401)),
            (Method::POST, vec![own, ("authorization", "Bearer secre")], Some(401)),
            (Method::POST, vec![own, ("authorization", "Bearer secreT")], Some(401)),
            (Method::POST, vec![own, ("authorization", "Bearer secret")], None),
        ] {
            let pair = |(name, value): &(&str, &str)| {
                (name.parse().expect("a name"), value.parse().expect("a value"))
            };
            let refusal = shared.refusal(&method, &headers.iter().map(pair).collect());
            assert_eq!(
                refusal.map(|response| response.status().as_u16()),
                expected,
                "{method} {headers:?}"
            );
        }
    }
}
