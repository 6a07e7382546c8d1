//! Waits until the overlays have caught up with nodes that were added or removed.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_dht::OverlayKind;
use synod_node::api::types::OverlaysInfo;

use super::forming::{Awaited, wait_tables};
use super::records::{Scope, wait_found};
use super::{members, pause};
use crate::network::Network;
use crate::query::reach::ReachablePeer;

/// Waits until the overlays have formed again after nodes were added or removed, and searches
/// find the shared items, on each side of a partition. Gives up after `limit`.
/// Returns the names of the overlays that had not formed by then, or that missed an item.
pub async fn settle_overlays(network: &Network, limit: Duration) -> BTreeSet<&'static str> {
    if !network.has_overlays() {
        return BTreeSet::new();
    }
    let sides = super::overlay_sides(network, &network.indices()).await;
    let waits = sides.iter().map(|side| settle_side(side, limit.min(LIMIT_MAX)));
    join_all(waits).await.into_iter().flatten().map(OverlayKind::label).collect()
}

/// The upper bound on a time limit. A longer limit could overflow the clock.
const LIMIT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

async fn settle_side(peers: &[ReachablePeer], limit: Duration) -> Vec<OverlayKind> {
    let started_at = Instant::now();
    let oldest_ms = peers.iter().map(|peer| peer.status.uptime_ms).max().unwrap_or(0);
    // Wait only half the time for routing tables. A slow overlay gets the remaining time after the
    // records of the other overlays have been checked.
    let forming_time = limit / 2;
    let lacking =
        wait_tables(peers, Awaited::All, Duration::from_millis(oldest_ms), forming_time).await;
    while started_at.elapsed() < forming_time {
        let asked_at = Instant::now();
        let members = members(peers).await;
        if !has_ownerless_zone(&members) && !has_unflooded_node(&members) {
            break;
        }
        pause(peers.len(), asked_at).await;
    }
    let deadline = started_at + limit;
    let lacking = wait_found(peers, Scope::Change, lacking, deadline).await;
    let time_left = limit.saturating_sub(started_at.elapsed());
    if lacking.is_empty() || time_left.is_zero() {
        return lacking;
    }
    let lacking = wait_tables(peers, Awaited::All, Duration::MAX, time_left).await;
    wait_found(peers, Scope::Change, lacking, deadline).await
}

/// Whether an overlay divides the keys into zones, and the zone of a departed node has no new owner
/// yet. Records that are published before the takeover would have to move again.
fn has_ownerless_zone(members: &[OverlaysInfo]) -> bool {
    let mut known = members.iter().flat_map(|member| member.added_tables.values().flatten());
    let has_external_nodes = known.any(|node| members.iter().all(|member| member.own != *node));
    let mut zones = Vec::from_iter(members.iter().flat_map(|member| &member.zones));
    zones.sort();
    // Two nodes may have taken over the same keys.
    zones.dedup_by(|inner, outer| inner.starts_with(outer.as_str()));
    let owned: u128 = zones.iter().map(|bits| ALL_KEYS >> bits.len().min(64)).sum();
    !has_external_nodes && (1..ALL_KEYS).contains(&owned)
}

/// The size of the zone with an empty prefix. A prefix has at most 64 bits.
const ALL_KEYS: u128 = 1 << 64;

/// Whether some node is in no other node's view, so that no flood reaches it. A full view admits a
/// new node only by chance.
fn has_unflooded_node(members: &[OverlaysInfo]) -> bool {
    let views = || members.iter().filter_map(|member| member.flood.as_ref());
    let is_unflooded = |member: &OverlaysInfo| !views().any(|view| view.contains(&member.own));
    views().count() > 1 && members.iter().filter(|it| it.flood.is_some()).any(is_unflooded)
}
