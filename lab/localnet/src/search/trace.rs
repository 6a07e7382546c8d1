//! Traces a search: reads the messages that the nodes observe, as the live page does, picks the
//! search's messages, and explains each hop by the routing tables.

mod directory;
mod hops;
mod messages;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use synod_dht::content_routing::search_key;
use synod_dht::search::{Name, Question};
use synod_dht::{Id, OverlayKind};
use synod_node::api::types::{FindQuestion, FindRequest, OverlaysInfo};
use synod_peer::detail::SEARCH_KIND;
use tokio::time::Instant;

use self::directory::Directory;
pub use self::hops::{ChordEntry, Hop, Outcome, Reason, ring_share};
use self::messages::Log;
pub use self::messages::TracedMessage;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::observations::Watch;
use crate::query::reach::ReachablePeer;
use crate::search::content::{SearchResult, search, search_traffic};

/// The messages that the nodes sent for one search. Nodes are identified by name, or by peer id if
/// the name is unknown.
#[derive(Clone, Debug, Serialize)]
pub struct Trace {
    /// The node that has searched.
    pub searcher: String,
    /// The searcher's overlay id.
    pub searcher_id: Id,
    /// The key under which a DHT stores the provider records.
    pub key: Id,
    /// The messages, each with its reason, and each request together with its answer.
    pub hops: Vec<Hop>,
    /// All messages, in the order in which they were sent.
    pub messages: Vec<TracedMessage>,
    /// The nodes that were sent messages of the search, but whose observations could not be read.
    pub unobserved: BTreeSet<String>,
}

/// Searches as [`search`] does, and traces the search at `peer` and at `all` nodes. `network`
/// provides the nodes' names and the offsets of their machines' clocks.
pub async fn trace(
    network: Option<&Network>,
    peer: &ReachablePeer,
    all: &[ReachablePeer],
    request: &FindRequest,
) -> Result<(SearchResult, Trace), LocalnetError> {
    let own = peer.client.overlays().await.map_err(|error| peer.error(error))?;
    let searcher_id = own.own.id.into();
    let cache_messages_before = traced_cache_messages(request.mode, &own);
    let others = Vec::from_iter(all.iter().filter(|it| it.status.peer_id != peer.status.peer_id));
    let mut watch = Watch::begin(SEARCH_KIND, peer, all).await?;
    let tables = join_all(others.iter().map(|peer| peer.client.overlays())).await;
    let directory = Directory::new(network, tables.into_iter().flatten().chain([own]).collect());
    let searcher = directory.name(&peer.status.peer_id);

    let before = search_traffic(request.mode, all).await;
    let mut result = search(peer, all, request).await?;
    let key = key_of(&request.question)?;
    let mut log = Log::new(request.mode, searcher.clone(), key);
    let ended_at = Instant::now();
    let mut changed_at = ended_at;
    let mut messages = Vec::new();
    // A flood goes on after its first hit, and observations come later than the answer.
    loop {
        for observed in watch.read().await {
            log.add(&directory, observed);
        }
        let latest = log.messages();
        if latest != messages {
            changed_at = Instant::now();
            messages = latest;
        }
        let after = search_traffic(request.mode, all).await;
        if result.bytes.is_some() {
            result.messages = after.messages.saturating_sub(before.messages);
            result.bytes = Some(after.bytes.saturating_sub(before.bytes));
        }
        let watched = BTreeSet::from_iter(watch.peer_ids().iter().map(|id| directory.name(id)));
        let is_whole = |message: &TracedMessage| {
            (message.sent_ms.is_some() || !watched.contains(&message.from))
                && (message.arrived_ms.is_some() || !watched.contains(&message.to))
        };
        let own = peer.client.overlays().await;
        let cache_messages = own.map_or(0, |own| traced_cache_messages(request.mode, &own));
        let counted = after.messages.saturating_sub(before.messages)
            + cache_messages.saturating_sub(cache_messages_before);
        let is_complete =
            !all.is_empty() && messages.len() as u64 >= counted && messages.iter().all(is_whole);
        if is_complete || changed_at.elapsed() > LOST_AFTER || ended_at.elapsed() > WAIT_MAX {
            let receivers = BTreeSet::from_iter(messages.iter().map(|it| it.to.clone()));
            let unobserved = &receivers - &watched;
            let hops = hops::explain(request.mode, &directory, &messages);
            return Ok((result, Trace { searcher, searcher_id, key, hops, messages, unobserved }));
        }
    }
}

/// The messages of a node's cache writes so far, if a trace shows them. It shows only Kademlia's.
fn traced_cache_messages(mode: OverlayKind, overlays: &OverlaysInfo) -> u64 {
    if mode != OverlayKind::KademliaLab {
        return 0;
    }
    overlays.cache_traffic.get(mode.node_name()).map_or(0, |sent| sent.messages)
}

/// A message counts as lost when the search has been quiet for this long. The overlays' default
/// timeout for an answer is shorter.
const LOST_AFTER: Duration = Duration::from_secs(3);
/// The longest wait after a search, in case a plugin never stops sending messages.
const WAIT_MAX: Duration = Duration::from_secs(30);

fn key_of(question: &FindQuestion) -> Result<Id, LocalnetError> {
    let question = match question {
        FindQuestion::Hash(hash) => Ok(Question::Hash(*hash)),
        FindQuestion::Name(name) => Name::new(name).map(Question::Name),
        FindQuestion::Words(words) => Question::words(words),
    };
    match question {
        Ok(question) => Ok(search_key(&question)),
        Err(error) => Err(LocalnetError::InvalidRequest { message: error.to_string() }),
    }
}
