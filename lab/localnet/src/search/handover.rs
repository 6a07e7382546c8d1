//! Copies the shared items of a node that is being removed to remaining nodes, its successors.
//!
//! Nothing is deleted from the removed node, so an interrupted handover can simply be repeated.

use serde::Serialize;
use synod_dht::content::hash_of;
use synod_node::api::types::{DrainQuery, ItemInfo, NewItem};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::query::reach::{self, ReachablePeer};
use crate::search::content::Holdings;
use crate::search::overlays::{self, is_saboteur};

/// A file that only the removed node had.
#[derive(Clone, Debug, Serialize)]
pub struct HandedFile {
    /// The file.
    pub item: ItemInfo,
    /// The name of the node that now shares it.
    pub to: String,
}

/// Copies the files that only `removed_node` has to nodes among `staying`, and has those nodes
/// share its blocks and transactions. Returns an error for each file whose content, name or
/// keywords would be lost. Copies on nodes that are down or beyond a partition do not count,
/// because searches do not find them.
pub(crate) async fn hand_on_items(
    network: &Network,
    removed_node: NodeId,
    staying: &[NodeId],
) -> Result<Vec<Result<HandedFile, LocalnetError>>, LocalnetError> {
    if !network.has_overlays() {
        return unshared_files(network, removed_node, staying).await;
    }
    let leaving = Holdings::of(&reach::reach(network, removed_node).await?).await?;
    let mut successors = Vec::new();
    for peer in overlay_successors(network, removed_node, staying).await {
        successors.extend(Holdings::of(&peer).await.ok());
    }
    let mut handed = Vec::new();
    for file in &leaving.files {
        if !successors
            .iter()
            .filter_map(|successor| successor.copy_of(file))
            .any(|it| replaces(it, file))
        {
            let to = hand_on_file(&leaving.peer, file, &mut successors).await;
            handed.push(to.map(|to| HandedFile { item: file.clone(), to }));
        }
    }
    hand_on_ledger(leaving.ledger, successors).await;
    Ok(handed)
}

/// Returns an error for each file that only `removed_node` has. Without overlays, nodes keep their
/// files but neither serve nor accept any.
async fn unshared_files(
    network: &Network,
    removed_node: NodeId,
    staying: &[NodeId],
) -> Result<Vec<Result<HandedFile, LocalnetError>>, LocalnetError> {
    let stored_at = async |index: NodeId| {
        let info = network.client(index).drain_info(DrainQuery { transactions: true }).await;
        info.map(|it| it.files).map_err(|it| LocalnetError::api(&network.nodes()[index].name, it))
    };
    let mut files = stored_at(removed_node).await?;
    for index in network.ready(staying) {
        if !files.is_empty() {
            let copies = stored_at(index).await.unwrap_or_default();
            files.retain(|file| !copies.iter().any(|copy| replaces(copy, file)));
        }
    }
    let refuse = |file: ItemInfo| LocalnetError::InvalidRequest {
        message: format!(
            "only {} has the file {:?}, and without overlays no other node takes it; run \
                 `synod down` and `synod up --dht chord` first",
            network.nodes()[removed_node].name,
            file.name
        ),
    };
    Ok(files.into_iter().map(|file| Err(refuse(file))).collect())
}

/// The node among `staying` that should serve the index in place of `removed_node`.
pub(crate) async fn index_successor(
    network: &Network,
    removed_node: NodeId,
    staying: &[NodeId],
) -> Option<NodeId> {
    let successors = overlay_successors(network, removed_node, staying).await;
    let running = successors.iter().find_map(|peer| network.nodes().find(&peer.name));
    let is_adversary = |index: &NodeId| network.nodes()[*index].adversary.is_some();
    running.or_else(|| staying.iter().copied().min_by_key(is_adversary))
}

/// The nodes among `staying` that answer and are not saboteurs, on the removed node's side of a
/// partition. If that side has no such nodes, uses the largest side that has some.
async fn overlay_successors(
    network: &Network,
    removed_node: NodeId,
    staying: &[NodeId],
) -> Vec<ReachablePeer> {
    let is_removed_node = |peer: &ReachablePeer| peer.name == network.nodes()[removed_node].name;
    let mut sides = overlays::overlay_sides(network, &[staying, &[removed_node]].concat()).await;
    sides.sort_by_key(|side| (side.iter().any(is_removed_node), side.len()));
    let mut successors = Vec::new();
    while successors.is_empty()
        && let Some(side) = sides.pop()
    {
        for peer in side {
            if !is_removed_node(&peer) && !is_saboteur(&peer).await {
                successors.push(peer);
            }
        }
    }
    successors
}

/// Whether each search that finds `file` also finds `copy`.
fn replaces(copy: &ItemInfo, file: &ItemInfo) -> bool {
    let has_word = |word| copy.keywords.split_whitespace().any(|other| other == word);
    copy.hash == file.hash
        && copy.name == file.name
        && file.keywords.split_whitespace().all(has_word)
}

/// Copies a file to the first successor that accepts it, and returns that node's name. Tries full
/// nodes first, and among them the node with the fewest files.
async fn hand_on_file(
    removed_node: &ReachablePeer,
    file: &ItemInfo,
    successors: &mut [Holdings],
) -> Result<String, LocalnetError> {
    let content =
        removed_node.client.item(&file.hash).await.map_err(|error| removed_node.error(error))?;
    successors.sort_by_key(|successor| (successor.peer.status.light, successor.files.len()));
    let mut reason = "none is running that is not a saboteur".to_owned();
    for successor in successors {
        match store_copy(successor, file, &content).await {
            Ok(()) => return Ok(successor.peer.name.clone()),
            Err(error) => reason = error.to_string(),
        }
    }
    let ItemInfo { name, hash, .. } = file;
    let message = format!(
        "only {} shares the file {name:?}, and no other node takes it: {reason}; add a node with \
         `synod node add`, or delete this content from all nodes with `synod put --remove {hash}`",
        removed_node.name
    );
    Err(LocalnetError::InvalidRequest { message })
}

/// Stores a file on a successor's disk, and reads it back.
async fn store_copy(
    successor: &mut Holdings,
    file: &ItemInfo,
    content: &[u8],
) -> Result<(), LocalnetError> {
    let peer = &successor.peer;
    let keywords = match successor.copy_of(file) {
        None => file.keywords.clone(),
        Some(own) => format!("{} {}", own.keywords, file.keywords),
    };
    let new = NewItem { name: file.name.clone(), keywords };
    let copy = peer.client.add_item(&new, content.to_vec()).await.map_err(|it| peer.error(it))?;
    let stored = peer.client.item(&file.hash).await.map_err(|error| peer.error(error))?;
    if !replaces(&copy, file) || hash_of(&stored) != file.hash {
        return Err(LocalnetError::Check { what: format!("the copy on {} differs", peer.name) });
    }
    successor.insert(copy);
    Ok(())
}

/// Has successors share the blocks and transactions that would have too few holders. An item that
/// is in no successor's ledger is pruned or on an abandoned branch, and is skipped.
async fn hand_on_ledger(mut items: Vec<ItemInfo>, mut successors: Vec<Holdings>) {
    let holds =
        |successor: &Holdings, item: &ItemInfo| successor.ledger.binary_search(item).is_ok();
    successors.retain(|successor| !successor.peer.status.light);
    successors.sort_by_key(|successor| successor.ledger.len());
    items.retain(|item| {
        successors.iter().filter(|successor| holds(successor, item)).count() < LEDGER_HOLDERS_MIN
    });
    for successor in &successors {
        let offered = Vec::from_iter(items.iter().filter(|item| !holds(successor, item)).cloned());
        let taken = successor.peer.client.publish(&offered).await.unwrap_or_default();
        items.retain(|item| !taken.contains(item));
    }
}

/// With two holders, light clients can still read a block after a crash.
const LEDGER_HOLDERS_MIN: usize = 2;
