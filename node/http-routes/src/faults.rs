//! Injected faults: reading them, and replacing them if the node's configuration allows it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use synod_node::api::Api;
use synod_node::api::error::Failure;
use synod_node::api::extract::Body;
use synod_node::api::types::{ClockError, ErrorBody, Faults, Shape};
use synod_node::config::GossipKind;
use synod_node::fault_files;
use synod_node::handle::View;
use synod_node::net::{self, PeerId};
use synod_peer::Behaviour;

/// Returns the injected faults of this node.
#[utoipa::path(
    get,
    path = "/v1/faults",
    tag = "faults",
    responses(
        (status = 200, description = "The faults; empty if there are none", body = Faults),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn faults(State(api): State<Api>) -> Result<Json<Faults>, Failure> {
    Ok(Json(api.handle.query(|view| to_api(&view.node.faults, view.node.mining_paused)).await?))
}

/// Replaces the injected faults of this node, also for its next starts. An empty object removes all
/// faults.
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
            description = "An invalid peer id or value, or a fault that the node's transport or \
                           gossip does not support",
            body = ErrorBody
        ),
        (status = 503, description = "The node is stopping", body = ErrorBody)
    )
)]
pub(crate) async fn set_faults(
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
    let (gossip, present) =
        api.handle.query(|view| (view.node.gossip, view.node.faults.clone())).await?;
    if gossip == GossipKind::Gossipsub {
        check_gossipsub(&faults, &present)?;
    }
    api.handle.set_faults(faults.clone(), requested.resting).await?;
    if let Some(data) = api.handle.archive().folder()
        && let Err(error) = fault_files::record(&data, &requested)
    {
        tracing::warn!(%error, "the faults cannot be written down, so a restart will end them");
    }
    Ok(Json(to_api(&faults, requested.resting)))
}

/// Refuses the faults that gossipsub would bypass. Those that the node has read from its file may
/// stay, so that they do not stand in the way of other changes.
fn check_gossipsub(wanted: &net::Faults, present: &net::Faults) -> Result<(), Failure> {
    let is_new_behaviour = wanted.behaviour != present.behaviour;
    let message = if !wanted.lost_to.is_subset(&present.lost_to) {
        "gossipsub cannot lose its messages to single peers, as `lost_to` asks"
    } else if is_new_behaviour && wanted.behaviour.is_some_and(Behaviour::rewrites_gossip) {
        "gossipsub forwards each message once and unchanged, so it cannot `corrupt` or `repeat`"
    } else {
        return Ok(());
    };
    Err(Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "faults_need_mesh", message)
        .hint("run `synod down`, then `synod up --gossip mesh`"))
}

fn has_link_shaping(faults: &net::Faults) -> bool {
    let unshaped = net::Shape::default();
    faults.default != unshaped || faults.links.values().any(|shape| *shape != unshaped)
}

/// Checks the faults of a request, and converts them for the node's network.
pub fn parse(requested: &Faults) -> Result<net::Faults, Failure> {
    let ids = |texts: &[String]| -> Result<BTreeSet<_>, _> {
        texts.iter().map(|text| peer_id(text)).collect()
    };
    let links: Result<BTreeMap<_, _>, Failure> = requested
        .links
        .iter()
        .map(|(text, shape)| Ok((peer_id(text)?, parse_shape(shape)?)))
        .collect();
    Ok(net::Faults {
        cut: ids(&requested.cut)?,
        cut_external: requested.cut_external,
        notice: requested.notice_ms.map(|ms| Duration::from_millis(ms.min(DELAY_MS_MAX))),
        default: parse_shape(&requested.default)?,
        links: links?,
        lost_to: ids(&requested.lost_to)?,
        lost_from: ids(&requested.lost_from)?,
        omit_sent: share("omit_sent", requested.omit_sent)?,
        omit_received: share("omit_received", requested.omit_received)?,
        clock: requested.clock.map(check_clock).transpose()?,
        behaviour: requested.behaviour.as_deref().map(behaviour).transpose()?,
    })
}

fn share(name: &str, share: f64) -> Result<f64, Failure> {
    let wrong = || invalid(format!("expected {name} from 0 to 1, got {share}"));
    (0.0..=1.0).contains(&share).then_some(share).ok_or_else(wrong)
}

fn check_clock(clock: ClockError) -> Result<ClockError, Failure> {
    let ClockError { ahead_ms, drift_ppm, since_unix_ms } = clock;
    let is_valid = ahead_ms.unsigned_abs().max(since_unix_ms) <= CLOCK_MS_MAX
        && drift_ppm.unsigned_abs() <= DRIFT_PPM_MAX;
    let expected = format!("times within 100 years, and a drift within {DRIFT_PPM_MAX} ppm");
    is_valid.then_some(clock).ok_or_else(|| invalid(format!("expected a clock with {expected}")))
}

fn behaviour(name: &str) -> Result<Behaviour, Failure> {
    let found = BEHAVIOURS.iter().find(|(known, _)| *known == name);
    found.map(|(_, behaviour)| *behaviour).ok_or_else(|| {
        let names = BEHAVIOURS.map(|(name, _)| name).join(", ");
        invalid(format!("expected one of the behaviours {names}, got {name:?}"))
    })
}

fn peer_id(text: &str) -> Result<PeerId, Failure> {
    text.parse().map_err(|error| invalid(format!("invalid peer id {text:?}: {error}")))
}

fn parse_shape(shape: &Shape) -> Result<net::Shape, Failure> {
    let Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = *shape;
    share("a loss", loss)?;
    for (name, value) in [("delay_ms", delay_ms), ("jitter_ms", jitter_ms)] {
        if value > DELAY_MS_MAX {
            return Err(invalid(format!("expected {name} up to {DELAY_MS_MAX}, got {value}")));
        }
    }
    Ok(net::Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s })
}

/// The maximum of a delay and of its jitter: an hour.
const DELAY_MS_MAX: u64 = 3_600_000;
/// A hundred years. The driver's time does not overflow with such errors.
const CLOCK_MS_MAX: u64 = 3_155_760_000_000;
/// As in scenarios: half as fast, or half as fast again.
const DRIFT_PPM_MAX: u64 = 500_000;
/// The behaviours by their names in scenarios.
const BEHAVIOURS: [(&str, Behaviour); 12] = [
    ("accuse", Behaviour::Accuse),
    ("corrupt", Behaviour::Corrupt),
    ("deny", Behaviour::Deny),
    ("exaggerate", Behaviour::Exaggerate),
    ("grind", Behaviour::Grind),
    ("hoard", Behaviour::Hoard),
    ("honest", Behaviour::Honest),
    ("multi-mint", Behaviour::MultiMint),
    ("mute", Behaviour::Mute),
    ("repeat", Behaviour::Repeat),
    ("sabotage", Behaviour::Sabotage),
    ("selfish", Behaviour::Selfish),
];

fn to_api(faults: &net::Faults, mining_paused: bool) -> Faults {
    let ids = |peers: &BTreeSet<PeerId>| peers.iter().map(ToString::to_string).collect();
    let behaviour = BEHAVIOURS.iter().find(|(_, known)| Some(*known) == faults.behaviour);
    Faults {
        cut: ids(&faults.cut),
        cut_external: faults.cut_external,
        default: to_api_shape(faults.default),
        links: faults
            .links
            .iter()
            .map(|(peer, &shape)| (peer.to_string(), to_api_shape(shape)))
            .collect(),
        resting: mining_paused,
        notice_ms: faults.notice.map(|notice| notice.as_millis() as u64),
        lost_to: ids(&faults.lost_to),
        lost_from: ids(&faults.lost_from),
        omit_sent: faults.omit_sent,
        omit_received: faults.omit_received,
        clock: faults.clock,
        behaviour: behaviour.map(|(name, _)| (*name).to_owned()),
    }
}

const fn to_api_shape(shape: net::Shape) -> Shape {
    let net::Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s } = shape;
    Shape { delay_ms, jitter_ms, loss, bandwidth_bytes_per_s }
}

fn invalid(message: String) -> Failure {
    Failure::new(StatusCode::UNPROCESSABLE_ENTITY, "invalid_faults", message)
}
