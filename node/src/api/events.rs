//! `GET /v1/events`: the stream of server-sent events.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use futures::stream::{self, Stream};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

use super::error::Failure;
use super::extract::QueryParams;
use super::types::{ApiEvent, EventsQuery, ParseBlockRefError};
use super::{Api, chain_events, observations};

/// The handler of `GET /v1/events`.
pub fn get_events() -> MethodRouter<Api> {
    get(events)
}

async fn events(
    State(api): State<Api>,
    QueryParams(query): QueryParams<EventsQuery>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    if let Some(kinds) = &query.kinds {
        if query.after.is_some() || query.address.is_some() {
            return Err(Failure::new(
                StatusCode::BAD_REQUEST,
                "bad_request",
                "`kinds` goes with neither `after` nor `address`",
            ));
        }
        return Ok(respond(observations::stream(&api, kinds).await?));
    }
    let last_id =
        headers.get(LAST_EVENT_ID).map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
    let after = last_id.filter(|id| !id.is_empty()).or(query.after);
    if after.is_none() && query.address.is_none() {
        let has_transactions = query.without_transactions != Some(true);
        let has_decisions = query.with_decided == Some(true);
        let is_wanted = move |event: &ApiEvent| match event {
            ApiEvent::Transaction { .. } => has_transactions,
            ApiEvent::Decided { .. } => has_decisions,
            _ => true,
        };
        return Ok(respond(stream(api.handle.subscribe(), is_wanted, api.stop.clone())));
    }
    let invalid = |error: ParseBlockRefError| {
        Failure::new(StatusCode::BAD_REQUEST, "bad_request", error.to_string())
    };
    let after = after.map(|after| after.parse().map_err(invalid)).transpose()?;
    Ok(respond(chain_events::stream(api, after, query.address).await?))
}

pub(super) fn respond(
    events: impl Stream<Item = Result<Event, Infallible>> + Send + 'static,
) -> Response {
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE));
    ([(header::CACHE_CONTROL, "no-store"), (X_ACCEL_BUFFERING, "no")], events).into_response()
}

/// The stream ends when the node stops, so that readers do not delay the shutdown.
fn stream(
    events: Receiver<ApiEvent>,
    is_wanted: impl Fn(&ApiEvent) -> bool + Copy,
    stop: watch::Receiver<bool>,
) -> impl Stream<Item = Result<Event, Infallible>> {
    stream::unfold((events, stop), move |(mut events, mut stop)| async move {
        let next = async {
            loop {
                match events.recv().await {
                    Ok(event) if !is_wanted(&event) => {}
                    Ok(event) => return Some(event),
                    Err(RecvError::Lagged(missed)) => return Some(ApiEvent::Lagged { missed }),
                    Err(RecvError::Closed) => return None,
                }
            }
        };
        let event = tokio::select! {
            event = next => event?,
            _ = stop.wait_for(|&stop| stop) => return None,
        };
        let data = serde_json::to_string(&event).expect("events can be serialised");
        Some((Ok(Event::default().event(event.name()).data(data)), (events, stop)))
    })
}

/// The interval of keep-alive comments, shorter than the timeouts of clients and proxies.
const KEEP_ALIVE: Duration = Duration::from_secs(10);

/// The id of the last event that a browser has received. It sends this header when it connects
/// again.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

/// Tells reverse proxies not to buffer the stream.
const X_ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");
