//! `GET /v1/events?kinds=…`: the stream of a node's observations.

use std::convert::Infallible;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::sse::Event;
use futures::{Stream, stream};
use synod_peer::detail::{ENGINE_KIND, ITEM_KIND, SEARCH_KIND};
use synod_peer::observation::KINDS;
use tokio::sync::broadcast::error::RecvError;

use super::Api;
use super::error::Failure;
use super::types::ApiEvent;

/// After a pause, observations are gathered for this long, so that one write to the socket carries
/// many.
const GATHER_TIME: Duration = Duration::from_millis(50);

/// The observations of these kinds, which are separated by commas. The stream ends when the node
/// stops.
pub(super) async fn stream(
    api: &Api,
    kinds: &str,
) -> Result<impl Stream<Item = Result<Event, Infallible>> + use<>, Failure> {
    let known = [&KINDS[..], &[SEARCH_KIND, ITEM_KIND, ENGINE_KIND]].concat();
    let parse = |name: &str| match known.iter().find(|kind| **kind == name) {
        Some(kind) => Ok(vec![*kind]),
        // Readers that were written for `all` may not know the engine's events.
        None if name == "all" => Ok(KINDS.to_vec()),
        None => {
            let known = known.join(", ");
            let message = format!("unknown kind `{name}`; expected all, or a list of: {known}");
            Err(Failure::new(StatusCode::BAD_REQUEST, "bad_request", message))
        }
    };
    let kinds = kinds.split(',').map(parse).collect::<Result<Vec<_>, _>>()?.concat();
    let observers = &api.handle.observers;
    let interest = [(ENGINE_KIND, &observers.engine), (ITEM_KIND, &observers.items)]
        .map(|(kind, readers)| kinds.contains(&kind).then(|| readers.join()));
    let observations = observers.subscribe();
    // Wakes the driver up.
    api.handle.query(|_| ()).await?;
    Ok(stream::unfold(
        (observations, api.stop.clone(), kinds, interest),
        |(mut observations, mut stop, kinds, interest)| async move {
            loop {
                let was_idle = observations.is_empty();
                let received = tokio::select! {
                    received = observations.recv() => received,
                    _ = stop.wait_for(|&stop| stop) => return None,
                };
                let data = match received {
                    Ok(observed) if !kinds.iter().any(|kind| observed.what.is_of_kind(kind)) => {
                        continue;
                    }
                    Ok(observed) => serde_json::to_string(&*observed),
                    Err(RecvError::Lagged(missed)) => {
                        serde_json::to_string(&ApiEvent::Lagged { missed })
                    }
                    Err(RecvError::Closed) => return None,
                };
                if was_idle {
                    tokio::time::sleep(GATHER_TIME).await;
                }
                return Some((
                    Ok(Event::default().data(data.expect("events can be serialised"))),
                    (observations, stop, kinds, interest),
                ));
            }
        },
    ))
}
