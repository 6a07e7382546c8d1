//! How a light client reads blocks and transactions: it finds them by id in the overlays, fetches
//! them from other nodes and checks them against its headers (Nakamoto 2008, section 8).

use std::time::Duration;

use axum::http::StatusCode;
use futures::future::BoxFuture;
use synod_consensus::Light;
use synod_consensus::light::Inclusion;
use synod_dht::content_routing::{self, Dht, SearchMode};
use synod_dht::overlay::Quorum;
use synod_dht::search::{Item, Name, Question};
use synod_ledger::{Block, BlockId, TxId, merkle};
use synod_machine::{Bytes, Wire, wire};
use tokio::time::timeout;

use super::client::ErrorCode;
use super::error::Failure;
use super::types::{ProofInfo, TransactionInfo, TransactionStatus};
use super::{Api, lookup};
use crate::content_requests::{ContentRequest, FindHit, SearchBackend};
use crate::handle::{ChainView, View};
use crate::ledger_items::SharedPayment;
use crate::net::PeerId;

/// The time limit of a read. It is shorter than the clients' timeouts, so that they learn why a
/// read failed.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum number of items to fetch per search. There can be several, because any node can
/// publish a false item under the same name.
const ITEMS_MAX: usize = 8;
/// The number of different hits that end a search. One is not enough, because hits can be false.
const HITS_MAX: u16 = 4;

/// Reads a block of the main chain from other nodes.
pub fn block(api: &Api, id: BlockId) -> BoxFuture<'_, Result<(Block, Inclusion), Failure>> {
    Box::pin(async move {
        let check = move |light: &Light, block: &Block| match block.id() == id {
            true => light.check_block(block).map_err(|error| error.to_string()),
            false => Err(format!("received block {} instead", block.id())),
        };
        fetch_from_peers(api, &format!("block {id}"), &id.0, check).await
    })
}

/// Reads a transaction of the main chain from other nodes.
pub(super) async fn transaction(api: &Api, id: TxId) -> Result<TransactionInfo, Failure> {
    let check = move |light: &Light, shared: &SharedPayment| match shared.tx.id() == id {
        true => {
            let inclusion = light.check_payment(&shared.block, &shared.tx, &shared.proof);
            inclusion.map_err(|error| error.to_string())
        }
        false => Err(format!("received transaction {} instead", shared.tx.id())),
    };
    let (shared, inclusion) =
        fetch_from_peers(api, &format!("transaction {id}"), &id.0, check).await?;
    let is_final = api.handle.query(move |view| view.is_final(inclusion.height)).await?;
    Ok(info(shared, inclusion, is_final))
}

fn info(shared: SharedPayment, inclusion: Inclusion, is_final: bool) -> TransactionInfo {
    let SharedPayment { block, proof, tx } = shared;
    let leaf = tx.leaf();
    let merkle::Proof { index, leaves, siblings } = proof;
    TransactionInfo {
        status: TransactionStatus::Confirmed,
        confirmations: inclusion.confirmations,
        is_final,
        decided: false,
        block: Some(block),
        height: Some(inclusion.height),
        index: u32::try_from(index).ok(),
        proof: Some(ProofInfo { index, leaves, siblings, leaf }),
        ..lookup::conflicted(&tx)
    }
}

/// Finds the items called `name` and fetches them from other nodes until `check` accepts one. Tries
/// one overlay after the other.
async fn fetch_from_peers<T: Wire + Send + 'static>(
    api: &Api,
    what: &str,
    name: &Bytes<32>,
    check: impl Fn(&Light, &T) -> Result<Inclusion, String> + Clone + Send + 'static,
) -> Result<(T, Inclusion), Failure> {
    let mut reasons = Vec::new();
    match timeout(READ_TIMEOUT, search(api, what, name, check, &mut reasons)).await {
        Ok(Ok(Some(fetched))) => return Ok(fetched),
        Ok(Ok(None)) => {}
        Ok(Err(failure)) => return Err(failure),
        Err(_) => reasons.push("no answer in time".to_owned()),
    }
    let message = format!("no peer has sent {what}: {}", reasons.join("; "));
    let failure = Failure::new(StatusCode::NOT_FOUND, "unread", message);
    Err(failure.hint("it may be too new or in no block; try again in a moment, or ask a full node"))
}

async fn search<T: Wire + Send + 'static>(
    api: &Api,
    what: &str,
    name: &Bytes<32>,
    check: impl Fn(&Light, &T) -> Result<Inclusion, String> + Clone + Send + 'static,
    reasons: &mut Vec<String>,
) -> Result<Option<(T, Inclusion)>, Failure> {
    let search_backends = api.handle.query(search_backends).await?;
    if search_backends.is_empty() {
        let message = format!(
            "this node stores headers only and takes part in no overlay in which to find {what}"
        );
        let failure = Failure::new(StatusCode::CONFLICT, ErrorCode::NoOverlay.name(), message);
        return Err(failure.hint("use `synod up --dht kademlia-libp2p`, or ask a full node"));
    }
    let question = Question::Name(Name::new(&name.to_string())?);
    for (overlay, backend) in search_backends {
        let question = question.clone();
        let found = api.handle.request_content(|reply| ContentRequest::Find {
            backend,
            question,
            wanted: HITS_MAX,
            reply,
        });
        let hits = match found.await?.result {
            Ok(hits) => hits,
            Err(reason) => {
                reasons.push(format!("{overlay}: {reason}"));
                continue;
            }
        };
        for (item, holders) in by_item(hits) {
            match fetch(api, item, holders, check.clone()).await? {
                Ok(fetched) => return Ok(Some(fetched)),
                Err(reason) => reasons.push(format!("{overlay}: {reason}")),
            }
        }
    }
    Ok(None)
}

/// The overlays that this node can search, with their names.
fn search_backends(view: &View<'_>) -> Vec<(&'static str, SearchBackend)> {
    let Some(overlays) = &view.overlays else { return Vec::new() };
    let single_read =
        Quorum::new(1, content_routing::QUORUM.replicas()).unwrap_or(content_routing::QUORUM);
    // A ring with few replicas may have lists of one successor, where a lookup finds one node.
    let has_few = overlays.machine.replicas() < content_routing::QUORUM.replicas();
    let quorum = if has_few { single_read } else { content_routing::QUORUM };
    let chord = SearchBackend::Ours(SearchMode::Table(Dht::Chord, quorum));
    let kademlia = SearchBackend::Ours(SearchMode::Table(Dht::Kademlia, single_read));
    let all = [
        ("chord", chord, overlays.machine.chord().is_some()),
        ("kademlia-libp2p", SearchBackend::Libp2p, overlays.libp2p),
        ("kademlia-lab", kademlia, overlays.machine.kademlia().is_some()),
    ];
    all.into_iter()
        .filter(|(_, _, is_enabled)| *is_enabled)
        .map(|(overlay, backend, _)| (overlay, backend))
        .collect()
}

/// Groups hits by item, with all nodes that have it.
fn by_item(hits: Vec<FindHit>) -> Vec<(Item, Vec<PeerId>)> {
    let mut items: Vec<(Item, Vec<PeerId>)> = Vec::new();
    for hit in hits {
        match items.iter().position(|(item, _)| item.hash == hit.item.hash) {
            Some(index) => items[index].1.push(hit.peer),
            None if items.len() < ITEMS_MAX => items.push((hit.item, vec![hit.peer])),
            None => {}
        }
    }
    items
}

/// Fetches an item and checks it against the headers. The outer error ends the search, the inner
/// one says why this item cannot be used.
async fn fetch<T: Wire + Send + 'static>(
    api: &Api,
    item: Item,
    holders: Vec<PeerId>,
    check: impl Fn(&Light, &T) -> Result<Inclusion, String> + Send + 'static,
) -> Result<Result<(T, Inclusion), String>, Failure> {
    if item.bytes > T::BYTES_MAX as u64 {
        return Ok(Err(format!(
            "the item has {} bytes, more than the maximum of {}",
            item.bytes,
            T::BYTES_MAX
        )));
    }
    let fetched =
        api.handle.request_content(|reply| ContentRequest::Fetch { item, holders, reply }).await?;
    let content = match fetched.result {
        Ok((content, _)) => content,
        Err(failure) => return Ok(Err(failure.to_string())),
    };
    let value: T = match wire::decode(&content) {
        Ok(value) => value,
        Err(error) => return Ok(Err(error.to_string())),
    };
    let checked = api.handle.query(move |view| match &view.chain_view {
        ChainView::Light(light) => check(light, &value).map(|inclusion| (value, inclusion)),
        ChainView::Full(_) => Err("this is a full node".to_owned()),
    });
    Ok(checked.await?)
}
