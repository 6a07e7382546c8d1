//! Draining a node before it leaves its network.

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use synod_node::api::error::Failure;
use synod_node::api::extract::QueryParams;
use synod_node::api::types::{DrainInfo, DrainQuery, ErrorBody};
use synod_node::api::{self, Api};

/// Drains the node for as long as this request stays open, as `synod node remove` does. The node
/// neither mines nor mints, and refuses transactions and files with `stopping`. A validator goes on
/// voting. The answer begins once the node has finished the requests that it took before.
#[utoipa::path(
    post,
    path = "/v1/drain",
    tag = "node",
    responses(
        (
            status = 200,
            description = "An endless stream without events",
            body = String,
            content_type = "text/event-stream"
        ),
        (
            status = 403,
            description = "The node's configuration does not allow fault injection",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn drain(State(api): State<Api>) -> Result<Response, Failure> {
    if !api.handle.query(|view| view.node.faults_allowed).await? {
        let message = "this node cannot be drained through its API";
        return Err(Failure::new(StatusCode::FORBIDDEN, "faults_forbidden", message)
            .hint("set `faults = true` in the node's configuration"));
    }
    api::drain::begin(api).await
}

/// Tells what other nodes must have before this one can leave: its tip, and the pending
/// transactions that it has acknowledged.
#[utoipa::path(
    get,
    path = "/v1/drain",
    tag = "node",
    params(DrainQuery),
    responses(
        (status = 200, description = "The tip and the transactions", body = DrainInfo),
        (status = 400, description = "Invalid query", body = ErrorBody),
        (status = 503, description = "The node is stopping or reorganising", body = ErrorBody)
    )
)]
pub(crate) async fn drain_info(
    State(api): State<Api>,
    QueryParams(query): QueryParams<DrainQuery>,
) -> Result<Json<DrainInfo>, Failure> {
    Ok(Json(api::drain::info(&api, query).await?))
}
