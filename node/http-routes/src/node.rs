//! The node itself: health, status, peers, metrics.

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use synod_node::api::error::Failure;
use synod_node::api::types::{ConnectedPeer, ErrorBody, Health, Status};
use synod_node::api::{Api, views};
use synod_node::metrics::{self, Snapshot};

/// Tells whether the node is running.
#[utoipa::path(
    get,
    path = "/health",
    tag = "node",
    responses(
        (status = 200, description = "The node is running", body = Health),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn health(State(api): State<Api>) -> Result<Json<Health>, Failure> {
    let settled = api.handle.query(|view| view.settled).await?;
    Ok(Json(Health { ok: true, settled }))
}

/// Returns the node's status.
#[utoipa::path(
    get,
    path = "/v1/status",
    tag = "node",
    responses(
        (status = 200, description = "The status", body = Status),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn status(State(api): State<Api>) -> Result<Json<Status>, Failure> {
    Ok(Json(api.handle.query(views::status).await?))
}

/// Lists the connected peers.
#[utoipa::path(
    get,
    path = "/v1/peers",
    tag = "node",
    responses(
        (status = 200, description = "Sorted by id", body = Vec<ConnectedPeer>),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn peers(State(api): State<Api>) -> Result<Json<Vec<ConnectedPeer>>, Failure> {
    Ok(Json(api.handle.query(views::peers).await?))
}

/// Returns the node's metrics as OpenMetrics text, or in the text format of Prometheus if `Accept`
/// prefers `text/plain`.
#[utoipa::path(
    get,
    path = "/metrics",
    tag = "node",
    responses(
        (
            status = 200,
            description = "OpenMetrics text",
            body = String,
            content_type = "application/openmetrics-text"
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn metrics(
    State(api): State<Api>,
    headers: HeaderMap,
) -> Result<impl IntoResponse, Failure> {
    let format = metrics::Format::accepted(
        headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default(),
    );
    let snapshot = api.handle.query(Snapshot::take).await?;
    let archive = api.handle.archive();
    let sizes = api.read(move || Ok(archive.sizes()?)).await?;
    let page =
        metrics::encode_as(format, &api.registry, &api.submits, snapshot, sizes).map_err(|_| {
            Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "metrics", "cannot encode the metrics")
        })?;
    Ok(([(header::CONTENT_TYPE, format.content_type())], page))
}
