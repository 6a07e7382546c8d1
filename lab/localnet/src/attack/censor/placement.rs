//! Checks whether newly joined nodes have taken the positions that their ids give them in the
//! overlays.

use futures::future::join_all;
use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_dht::kademlia::NODES_MAX;
use synod_node::api::client::Client;
use synod_node::api::types::{LookupRequest, OverlaysInfo};
use synod_node::config::OverlaysConfig;

use crate::error::LocalnetError;

/// A node of the overlays.
#[derive(Clone)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) id: Id,
    pub(super) client: Client,
}

/// Returns the reason why a record or a search for `key` would not yet reach the nodes closest to
/// `key`, if there is one. `honest` includes the publisher.
pub(super) async fn obstacle(
    config: &OverlaysConfig,
    key: Id,
    honest: &[Member],
    publisher: &Member,
    sybils: &[Member],
) -> Result<Option<String>, LocalnetError> {
    let mut ring: Vec<&Member> = honest.iter().chain(sybils).collect();
    ring.sort_by_key(|member| member.id);
    let answers = join_all(ring.iter().map(|member| member.client.overlays())).await;
    let mut sybil_peer_ids = Vec::new();
    for (index, answer) in answers.into_iter().enumerate() {
        let Member { name, id, .. } = ring[index];
        let tables = answer.map_err(|error| LocalnetError::api(name, error))?;
        let is_sybil = sybils.iter().any(|sybil| sybil.id == *id);
        let after = ring[index + 1..].iter().chain(&ring[..index]).map(|member| member.id);
        // These successors hold the replicas of the keys between this node and the next.
        let successors: Vec<Id> = after.take(config.replica_count().into()).collect();
        if let Some(lack) = lack(&tables, &successors, !is_sybil && !config.defences.is_empty()) {
            return Ok(Some(format!("{name} {lack}")));
        }
        sybil_peer_ids.extend(is_sybil.then_some(tables.own.peer_id));
    }
    if !config.dht.contains(&OverlayKind::KademliaLab) {
        return Ok(None);
    }
    let request = LookupRequest { table: OverlayKind::KademliaLab, key: key.into() };
    let closest = publisher.client.lookup(&request).await;
    let closest = closest.map_err(|error| LocalnetError::api(&publisher.name, error))?.peers;
    let found = closest.iter().take_while(|peer| sybil_peer_ids.contains(peer)).count();
    Ok((found < sybils.len().min(NODES_MAX))
        .then(|| format!("a lookup in kademlia-lab finds only {found} of them")))
}

/// Describes what a node's routing tables still lack, as a phrase that follows the node's name.
fn lack(tables: &OverlaysInfo, successors: &[Id], has_defences: bool) -> Option<&'static str> {
    if let Some(chord) = &tables.chord {
        let known = Vec::from_iter(chord.successors.iter().map(|node| Id::from(node.id)));
        // The list may be one shorter than the number of replicas.
        let is_long_enough = known.len() >= (successors.len() - 1).max(1);
        if !is_long_enough || known.iter().zip(successors).any(|(known, next)| known != next) {
            return Some("does not know its successors in chord");
        }
    }
    if let Some(kademlia) = &tables.kademlia_lab {
        if !kademlia.member {
            return Some("has not joined kademlia-lab");
        }
        if has_defences && kademlia.network_size.is_none() {
            return Some("has not estimated the network's size");
        }
    }
    if tables.flood.as_ref().is_some_and(Vec::is_empty) {
        return Some("has no neighbour to flood");
    }
    let role = tables.superpeer.as_ref();
    role.is_some_and(|role| !role.superpeer && role.superpeers.is_empty())
        .then_some("has no superpeer")
}
