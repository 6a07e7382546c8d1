//! Injected faults: reading them, and replacing them if the node's configuration allows it.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;

use crate::api::Api;
use crate::api::error::Failure;
use crate::api::extract::Body;
use crate::api::types::{ErrorBody, Faults, Shape};
use crate::handle::View;
use crate::net::{self, PeerId};
use crate::play;

/// Returns the injected faults of this peer.
#[utoipa::path(
    get,
    path = "/v1/faults",
    tag = "faults",
    responses(
        (status = 200, description = "The faults; empty if there are none", body = Faults),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(in crate::api) async fn faults(State(api): State<Api>) -> Result<Json<Faults>, Failure> {
    Ok(Json(api.handle.query(|view| to_api(&view.node.faults, view.node.mining_paused)).await?))
}

/// Replaces the injected faults of this peer. An empty object removes all faults.
#[utoipa::path(
    put,
    path = "/v1/faults",
    tag = "faults",
    request_body = Faults,
    responses(
        (status = 200, description = "The new faults", body = Faults),
        (
            status = 403,
            description = "The node's configuration does not allow fault injection",
            body = ErrorBody
        ),
        (
            status = 422,
            description = "An invalid peer id or value, or link faults without TCP",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(in crate::api) async fn set_faults(
    State(api): State<Api>,
    Body(requested): Body<Faults>,
) -> Result<Json<Faults>, Failure> {
    let listens_on_tcp =
        |view: &View<'_>| view.node.listen.iter().any(|address| address.contains("/tcp/"));
    let (allowed, has_tcp) =
        api.handle.query(move |view| (view.node.faults_allowed, listens_on_tcp(view))).await?;
    if !allowed {
        return Err(Failure::new(
            StatusCode::FORBIDDEN,
            "faults_forbidden",
            "this node does not allow fault injection",
        )
        .hint("set `faults = true` in the node's configuration"));
    }
    let faults = parse(&requested)?;
    if !has_tcp && has_link_shaping(&faults) {
        // Link faults close QUIC connections, which would cut off a node without TCP.
        return Err(Failure::new(
            StatusCode::UNPROCESSABLE_ENTITY,
            "faults_need_tcp",
            "delay, loss and bandwidth need TCP, but this node only listens for QUIC",
        )
        .hint("add a TCP address to `listen`; `cut` works with QUIC, too"));
    }
    api.handle.set_faults(faults.clone(), requested.resting).await?;
    let faults = to_api(&faults, requested.resting);
    let is_play = api.handle.query(|view| view.chain.genesis().is_play()).await?;
    if let Some(data) = api.handle.archive().folder().filter(|_| is_play)
        && let Err(error) = play::record_faults(&data, &faults)
    {
        tracing::warn!(%error, "the faults cannot be written down, so snapshots will lack them");
    }
    Ok(Json(faults))
}

fn has_link_shaping(faults: &net::Faults) -> bool {
    let unshaped = net::Shape::default();
    faults.default != unshaped || faults.links.values().any(|shape| *shape != unshaped)
}

pub(crate) fn parse(requested: &Faults) -> Result<net::Faults, Failure> {
    let cut: Result<BTreeSet<_>, _> = requested.cut.iter().map(|text| peer_id(text)).collect();
    let links: Result<BTreeMap<_, _>, Failure> = requested
        .links
        .iter()
        .map(|(text, shape)| Ok((peer_id(text)?, parse_shape(shape)?)))
        .collect();
    Ok(net::Faults { cut: cut?, default: parse_shape(&requested.default)?, links: links? })
}

fn peer_id(text: &str) -> Result<PeerId, Failure> {
    text.parse().map_err(|error| invalid(format!("invalid peer id {text:?}: {error}")))
}

fn parse_shape(shape: &Shape) -> Result<net::Shape, Failure> {
    let Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = *shape;
    if !(0.0..=1.0).contains(&loss) {
        return Err(invalid(format!("expected a loss from 0 to 1, got {loss}")));
    }
    for (name, value) in [("delay_ms", delay_ms), ("jitter_ms", jitter_ms)] {
        if value > DELAY_MS_MAX {
            return Err(invalid(format!("expected {name} up to {DELAY_MS_MAX}, got {value}")));
        }
    }
    Ok(net::Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s })
}

/// The maximum of a delay and of its jitter: an hour.
const DELAY_MS_MAX: u64 = 3_600_000;

fn to_api(faults: &net::Faults, mining_paused: bool) -> Faults {
    Faults {
        cut: faults.cut.iter().map(ToString::to_string).collect(),
        default: to_api_shape(faults.default),
        links: faults
            .links
            .iter()
            .map(|(peer, &shape)| (peer.to_string(), to_api_shape(shape)))
            .collect(),
        resting: mining_paused,
    }
}

const fn to_api_shape(shape: net::Shape) -> Shape {
    let net::Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = shape;
    Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s }
}

fn invalid(message: String) -> Failure {
    Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "invalid_faults", message)
}
