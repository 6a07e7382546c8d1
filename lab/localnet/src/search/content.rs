//! Shares, searches for and fetches files, and measures the cost of each search.

use std::time::{Duration, Instant};

use futures::future::join_all;
use serde::Serialize;
use synod_dht::OverlayKind;
use synod_dht::search::{Item, Question};
use synod_machine::Bytes;
use synod_node::api::client::ClientError;
use synod_node::api::types::{
    CostInfo, FetchRequest, FindAnswer, FindQuestion, FindRequest, HitInfo, ItemInfo, NewItem,
    OverlaysInfo, TrafficInfo,
};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;
use crate::search::overlays::search_message_kinds;

/// The result of a search, and what it cost.
#[derive(Clone, Debug, Serialize)]
pub struct SearchResult {
    /// The overlay or search method that was used.
    pub mode: OverlayKind,
    /// Whether the search succeeded.
    pub found: bool,
    /// Why the search failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether the search suspects Sybils next to its key; `None` if it did not test for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alarm: Option<bool>,
    /// The length of the path to the answer; unknown for libp2p's Kademlia.
    pub hops: Option<u32>,
    /// The number of messages that all nodes sent for the search, requests and answers alike, but
    /// no cache writes. If [`search`] was not given all nodes, only the messages that the searching
    /// node knows of.
    pub messages: u64,
    /// The total size of the counted messages; `None` for libp2p's Kademlia, and if [`search`] was
    /// not given all nodes.
    pub bytes: Option<u64>,
    /// The time until the answer, in microseconds.
    pub latency_us: u64,
    /// The number of nodes that were asked.
    pub asked: u32,
    /// The number of requests that were not answered in time.
    pub timeouts: u32,
    /// What was found.
    pub hits: Vec<HitInfo>,
}

/// A node and the items that it shares, sorted by hash and name.
pub(super) struct Holdings {
    pub(super) peer: ReachablePeer,
    pub(super) files: Vec<ItemInfo>,
    /// Blocks and transactions.
    pub(super) ledger: Vec<ItemInfo>,
}

impl Holdings {
    pub(super) async fn of(peer: &ReachablePeer) -> Result<Self, LocalnetError> {
        let mut ledger = peer.client.items().await.map_err(|error| peer.error(error))?;
        let files = peer.client.files().await.map_err(|error| peer.error(error))?;
        ledger.retain(|item| files.binary_search(item).is_err());
        Ok(Self { peer: peer.clone(), files, ledger })
    }

    /// The node's own copy of a file. It has the same content and name, but maybe other keywords.
    pub(super) fn copy_of(&self, file: &ItemInfo) -> Option<&ItemInfo> {
        Some(&self.files[self.position(file).ok()?])
    }

    /// Adds a file, or replaces the node's copy of it.
    pub(super) fn insert(&mut self, file: ItemInfo) {
        match self.position(&file) {
            Ok(position) => self.files[position] = file,
            Err(position) => self.files.insert(position, file),
        }
    }

    fn position(&self, file: &ItemInfo) -> Result<usize, usize> {
        self.files.binary_search_by_key(&(file.hash, &file.name), |own| (own.hash, &own.name))
    }
}

/// Shares a file at each of `peers`. Fails if `peers` is empty.
pub async fn share(
    peers: &[ReachablePeer],
    new: &NewItem,
    content: &[u8],
) -> Result<ItemInfo, LocalnetError> {
    let mut shared = None;
    for peer in peers {
        let item = peer.client.add_item(new, content.to_vec()).await;
        shared = Some(item.map_err(|error| peer.error(error))?);
    }
    shared.ok_or(LocalnetError::TooFewPeers { wanted: 1, running: 0 })
}

/// Removes a shared file from all of `peers` that have it, and returns the names of those nodes.
pub async fn unshare(
    peers: &[ReachablePeer],
    hash: &Bytes<32>,
) -> Result<Vec<String>, LocalnetError> {
    let mut names = Vec::new();
    for peer in peers {
        if peer.client.remove_item(hash).await.is_ok() {
            names.push(peer.name.clone());
        }
    }
    if names.is_empty() {
        Err(LocalnetError::NotShared { hash: hash.to_string() })
    } else {
        Ok(names)
    }
}

/// The overlays and search methods that a node takes part in.
pub fn search_modes(overlays: &OverlaysInfo) -> Vec<OverlayKind> {
    let has = |mode: &OverlayKind| match mode {
        OverlayKind::Chord => overlays.chord.is_some(),
        OverlayKind::Flood => overlays.flood.is_some(),
        OverlayKind::Index => overlays.index.is_some(),
        OverlayKind::KademliaLibp2p => overlays.kademlia,
        OverlayKind::KademliaLab => overlays.kademlia_lab.is_some(),
        OverlayKind::Other(name) => overlays.added.iter().any(|added| added == name),
        OverlayKind::Superpeer => overlays.superpeer.is_some(),
    };
    OverlayKind::all().into_iter().filter(has).collect()
}

/// Searches from `peer`, and measures what `all` nodes of the network send for this search. If
/// `all` is empty, the result has only the messages that the searching node knows of.
pub async fn search(
    peer: &ReachablePeer,
    all: &[ReachablePeer],
    request: &FindRequest,
) -> Result<SearchResult, LocalnetError> {
    let mode = request.mode;
    let before = search_traffic(mode, all).await;
    let started_at = Instant::now();
    let answer = peer.client.find(request).await;
    let has_ended = answer.is_ok();
    let answer = match answer {
        Ok(answer) => answer,
        // With long waits for each hop, a flood without hits outlasts the node's time limit.
        Err(ClientError::Api(error)) if error.status == GATEWAY_TIMEOUT => FindAnswer {
            hits: Vec::new(),
            failure: Some("the search has not ended in time; its cost is incomplete".to_owned()),
            alarm: None,
            cost: CostInfo::default(),
            latency_us: started_at.elapsed().as_micros() as u64,
        },
        Err(error) => return Err(peer.error(error)),
    };
    let after = settled_traffic(mode, all).await;
    let FindAnswer { hits, failure, alarm, cost, latency_us } = answer;
    // libp2p's Kademlia reports neither hops nor bytes.
    let is_libp2p = mode == OverlayKind::KademliaLibp2p;
    let is_counted = !is_libp2p && !all.is_empty();
    let messages = if all.is_empty() {
        cost.messages.into()
    } else if is_libp2p {
        // libp2p does not expose its messages, so count one answer for each request that did not
        // time out.
        u64::from(cost.messages) + u64::from(cost.messages.saturating_sub(cost.timeouts))
    } else {
        after.messages.saturating_sub(before.messages)
    };
    Ok(SearchResult {
        mode,
        found: failure.is_none(),
        failure,
        alarm,
        hops: (has_ended && !is_libp2p).then_some(cost.hops),
        messages,
        bytes: is_counted.then(|| after.bytes.saturating_sub(before.bytes)),
        latency_us,
        asked: cost.asked,
        timeouts: cost.timeouts,
        hits,
    })
}

/// The HTTP status with which a node reports that a search has timed out.
pub(super) const GATEWAY_TIMEOUT: u16 = 504;

/// The first of `peers` that has no item matching the question. A search from that node has to use
/// the network, so it has a cost to show.
pub async fn peer_without<'a>(
    peers: &'a [ReachablePeer],
    question: &FindQuestion,
) -> Option<&'a ReachablePeer> {
    let words = match question {
        FindQuestion::Words(text) => Question::words(text).ok(),
        FindQuestion::Hash(_) | FindQuestion::Name(_) => None,
    };
    let answers = |item: &ItemInfo| match question {
        FindQuestion::Hash(hash) => item.hash == *hash,
        FindQuestion::Name(name) => item.name == *name,
        FindQuestion::Words(_) => {
            let item = Item::new(item.hash, &item.name, &item.keywords, item.bytes).ok();
            words.as_ref().zip(item).is_some_and(|(words, item)| words.is_answered_by(&item))
        }
    };
    for peer in peers {
        if peer.client.items().await.is_ok_and(|items| !items.iter().any(answers)) {
            return Some(peer);
        }
    }
    None
}

/// Fetches the first hit's content through `peer`, from any of its holders, and checks its hash.
/// Returns the content and the peer id of the holder that sent it.
pub async fn fetch(
    peer: &ReachablePeer,
    hits: &[HitInfo],
) -> Result<(Vec<u8>, String), LocalnetError> {
    let Some(first) = hits.first() else {
        return Err(LocalnetError::NotShared { hash: "the content".to_owned() });
    };
    let item = first.item.clone();
    let holders = hits
        .iter()
        .filter(|hit| hit.item.hash == item.hash)
        .map(|hit| hit.holder.clone())
        .collect();
    peer.client.fetch(&FetchRequest { item, holders }).await.map_err(|error| peer.error(error))
}

/// The messages that all nodes together have sent so far for searches of this mode.
pub(super) async fn search_traffic(mode: OverlayKind, all: &[ReachablePeer]) -> TrafficInfo {
    let overlays = join_all(all.iter().map(|peer| peer.client.overlays())).await;
    let mut sum = TrafficInfo::default();
    for overlays in overlays.iter().flatten() {
        if let Some(sent) = overlays.search_traffic.get(mode.node_name()) {
            sum.messages += sent.messages;
            sum.bytes += sent.bytes;
            continue;
        }
        let steps = (mode == OverlayKind::Chord).then_some(&overlays.chord_search_steps);
        for sent in search_message_kinds(mode)
            .iter()
            .filter_map(|kind| overlays.traffic.get(*kind))
            .chain(steps)
        {
            sum.messages += sent.messages;
            sum.bytes += sent.bytes;
        }
    }
    sum
}

/// Waits until [`search_traffic`] has stopped growing, and returns it. A flood continues after its
/// first hit.
async fn settled_traffic(mode: OverlayKind, all: &[ReachablePeer]) -> TrafficInfo {
    let mut last = search_traffic(mode, all).await;
    for _ in 0..POLLS_MAX {
        tokio::time::sleep(POLL).await;
        let now = search_traffic(mode, all).await;
        if now == last {
            break;
        }
        last = now;
    }
    last
}

/// The interval between two measurements of the traffic. It is longer than a message takes on one
/// machine.
const POLL: Duration = Duration::from_millis(30);
/// The maximum number of measurements, in case the traffic does not stop growing.
const POLLS_MAX: usize = 40;
