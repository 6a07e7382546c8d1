//! The node itself: health, status, peers, reloading, metrics.

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use synod_node::api::error::Failure;
use synod_node::api::types::{ConnectedPeer, ErrorBody, Health, Reloaded, Status};
use synod_node::api::{Api, views};
use synod_node::metrics::{self, Snapshot};
use synod_node::reload::ReloadError;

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
    let status = api.handle.query(views::status).await?;
    Ok(Json(Status { drained: api.is_drained(), ..status }))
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

/// Makes the node read its files again, and apply what can change while it runs: `[mining]`,
/// `bootstrap`, `mine_after`, `network.connections_max`, `overlays.index`, and its devnet's nodes.
#[utoipa::path(
    post,
    path = "/v1/reload",
    tag = "node",
    responses(
        (status = 200, description = "The changes are in effect", body = Reloaded),
        (
            status = 403,
            description = "The node was started without `faults = true`",
            body = ErrorBody
        ),
        (status = 422, description = "A file is invalid; nothing has changed", body = ErrorBody),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn reload(State(api): State<Api>) -> Result<Json<Reloaded>, Failure> {
    api.handle.reload().await.map(Json).map_err(|error| match error {
        ReloadError::Forbidden => {
            Failure::new(StatusCode::FORBIDDEN, "reload_forbidden", error.to_string())
                .hint("restart the node; with `faults = true` in its configuration it can reload")
        }
        ReloadError::Invalid(message) => {
            Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "config_invalid", message)
                .hint("correct the file; the node goes on as before")
        }
        ReloadError::Stopped(stopped) => stopped.into(),
    })
}

/// Returns the node's metrics as OpenMetrics text, or in the text format of Prometheus if `Accept`
/// prefers `text/plain`.
#[utoipa::path(
    get,
    path = "/metrics",
    tag = "node",
    params((
        "only" = Option<String>,
        Query,
        description = "With `traffic`, leave out what is slow to read: all but messages and libp2p"
    )),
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
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<impl IntoResponse, Failure> {
    let format = metrics::Format::accepted(
        headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default(),
    );
    let snapshot = api.handle.query(Snapshot::take).await?;
    // Scrapers may add parameters of their own.
    let page = if query.is_some_and(|query| query.split('&').any(|it| it == "only=traffic")) {
        metrics::encode_traffic(format, &api.registry, snapshot)
    } else {
        let archive = api.handle.archive();
        let sizes = api.read(move || Ok(archive.sizes()?)).await?;
        metrics::encode_as(format, &api.registry, &api.submits, snapshot, sizes)
    };
    let page = page.map_err(|_| {
        Failure::new(StatusCode::INTERNAL_SERVER_ERROR, "metrics", "cannot encode the metrics")
    })?;
    Ok(([(header::CONTENT_TYPE, format.content_type())], page))
}
