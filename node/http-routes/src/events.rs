//! The stream of server-sent events.

use axum::routing::MethodRouter;
use synod_node::api::Api;
use synod_node::api::events::get_events;
use synod_node::api::types::{ApiEvent, ErrorBody, EventsQuery};

/// Streams events from now on, as server-sent events. The data of each event is a JSON object that
/// repeats the event's name. A reader that is too slow gets the event `lagged` with the number of
/// events that it missed.
///
/// With `after` or `address`, the events are `connected` and `disconnected` instead, one for each
/// block that joins or leaves the main chain, in order. They have ids, so that a reader can go on
/// where it was interrupted and misses none.
///
/// With `kinds`, the events are observations, which `docs/reference/events.md` describes.
/// The first ones tell the present state.
#[utoipa::path(
    get,
    path = "/v1/events",
    tag = "events",
    params(EventsQuery),
    responses(
        (
            status = 200,
            description = "An endless stream",
            body = ApiEvent,
            content_type = "text/event-stream"
        ),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 404, description = "No such block: `unknown_block`", body = ErrorBody),
        (status = 409, description = "A light client: `light`", body = ErrorBody),
        (
            status = 410,
            description = "This node has deleted the next block: `pruned`",
            body = ErrorBody
        )
    )
)]
pub(crate) fn events() -> MethodRouter<Api> {
    get_events()
}
