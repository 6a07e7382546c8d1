//! Chooses the side of a partition that new nodes join, and checks that it has all blocks.
//!
//! A new node copies the cut links of one node on that side, so it cannot bridge the partition. The
//! faults are in place before its first dial, and a fault at one end is enough to cut a link.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures::future::join_all;
use synod_ledger::Height;
use synod_load::ChainRank;
use synod_node::api::client::ClientError;
use synod_node::api::types::{BlockRef, Faults};
use synod_node::fault_files;
use synod_scenario::config::Action;
use synod_sim::model::Span;

use super::{Goal, NewNodes};
use crate::control::faults;
use crate::description::NodeId;
use crate::description::selection::selection;
use crate::description::settings::Gossip;
use crate::error::LocalnetError;
use crate::folder::{self, configs};
use crate::network::Network;
use crate::process::PeerState;
use crate::query::connectivity::CONNECTIONS_MIN;
use crate::query::reach::{self, ReachablePeer};
use crate::query::{partition, witness};

/// Where new nodes join.
pub(super) struct JoinedSide {
    /// The node whose cut links the new nodes copy.
    pub(super) beside: NodeId,
    /// The nodes from which the new nodes are not cut off, running or not.
    pub(super) members: Vec<NodeId>,
    /// The members that the new nodes dial first. In a running network, they all answer, and the
    /// first has all the blocks that the new nodes need.
    pub(super) contacts: Vec<NodeId>,
    /// `None` if the network does not run.
    pub(super) goal: Option<Goal>,
    faults: Faults,
}

impl JoinedSide {
    /// Whether the new nodes are cut off from any other.
    pub(super) fn is_apart(&self) -> bool {
        self.faults != Faults::default()
    }
}

/// Chooses the side that new nodes join. Fails if they could not catch up there. `links` are their
/// neighbours, if the network has a topology.
pub(super) async fn choose_side(
    network: &Network,
    request: &NewNodes,
    links: Option<&[NodeId]>,
) -> Result<JoinedSide, LocalnetError> {
    let is_running = network.running_count() > 0;
    let some_links = links.filter(|links| links.len() < network.nodes().count());
    let beside = match (&request.beside, some_links) {
        (Some(name), _) => network.find(name)?,
        (None, Some(links)) => network.ready(links).first().copied().unwrap_or(links[0]),
        (None, None) if is_running => network.find(&witness::witness(network).await?.name)?,
        (None, None) => network.nodes().first(),
    };
    let all = network.indices().into_iter().map(async |it| (it, last_faults(network, it).await));
    let all: BTreeMap<NodeId, Faults> = join_all(all).await.into_iter().collect();
    let mut faults = cuts_of(network, &all, beside);
    let mut members = network.indices();
    if let Some(links) = some_links {
        // The links that were asked for work, even if they go round a cut.
        faults.retain_cuts(|id| links.iter().all(|it| network.nodes()[*it].peer_id != *id));
        let sides = partition::sides(network.nodes(), &all).into_iter();
        members = sides.filter(|side| links.iter().any(|it| side.contains(it))).flatten().collect();
    }
    let lists = [&faults.cut, &faults.lost_to, &faults.lost_from];
    members.retain(|index| !lists.iter().any(|it| it.contains(&network.nodes()[*index].peer_id)));
    let mut side = JoinedSide { beside, members, contacts: vec![beside], goal: None, faults };
    if is_running {
        find_contacts(network, &mut side, request.light, some_links).await?;
    } else if !request.light && configs::configs(network)?.values().all(|it| it.prune || it.light) {
        let message = "all nodes prune their blocks, and only a running node can tell whether \
                           it still has them all; run `synod up` first";
        return Err(LocalnetError::InvalidRequest { message: message.to_owned() });
    }
    Ok(side)
}

/// Writes a new node's initial faults to its data folder.
pub(super) fn stage_faults(
    network: &Network,
    side: &JoinedSide,
    data: &Path,
) -> Result<(), LocalnetError> {
    if !side.is_apart() {
        return Ok(());
    }
    // Use the same file name as `beside`: faults restored from a snapshot are in a separate file,
    // which survives `synod up`.
    let path = data.join(network.faults_path(side.beside).file_name().unwrap_or_default());
    fault_files::write(&path, &side.faults).map_err(|error| LocalnetError::io(&path, error))
}

/// Makes the nodes on other sides cut their links to a new node, as they have cut their links to
/// the rest of its side.
pub(super) async fn cut_far_ends(
    network: &mut Network,
    side: &JoinedSide,
    index: NodeId,
) -> Result<(), LocalnetError> {
    for id in &side.faults.cut {
        let Some(other) = network.nodes().find_id(id) else { continue };
        let peers = selection(&[other, index]);
        let cut = Action::Link { at: Span::ZERO, peers, cut: true, delay: Span::ZERO, loss: 0.0 };
        faults::apply_everywhere(network, &cut).await?;
    }
    Ok(())
}

/// Returns a node's links that either end has cut, expressed as faults of that node alone.
fn cuts_of(network: &Network, all: &BTreeMap<NodeId, Faults>, index: NodeId) -> Faults {
    let id = &network.nodes()[index].peer_id;
    let merged = |own: &[String], far_end: fn(&Faults) -> &Vec<String>| {
        let mut ids: BTreeSet<String> = own.iter().cloned().collect();
        let others = all.iter().filter(|(_, faults)| far_end(faults).contains(id));
        ids.extend(others.map(|(other, _)| network.nodes()[*other].peer_id.clone()));
        for (_, removed) in network.nodes().removed() {
            ids.remove(&removed.peer_id);
        }
        Vec::from_iter(ids)
    };
    let own = &all[&index];
    let mut cuts = Faults {
        cut: merged(&own.cut, |far| &far.cut),
        cut_external: own.cut_external,
        lost_to: merged(&own.lost_to, |far| &far.lost_from),
        lost_from: merged(&own.lost_from, |far| &far.lost_to),
        ..Faults::default()
    };
    if network.description().deployment.gossip == Gossip::Gossipsub {
        // Gossipsub cannot lose its messages to single peers.
        cuts.cut.append(&mut cuts.lost_to);
    }
    cuts
}

/// Returns a node's current faults, or the faults in its file if it does not answer.
async fn last_faults(network: &Network, index: NodeId) -> Faults {
    if matches!(network.state(index), PeerState::Ready(_))
        && let Ok(faults) = network.client(index).faults().await
    {
        return faults;
    }
    // A node whose file is damaged starts without faults.
    folder::fault_files::read(&network.faults_path(index)).unwrap_or_default()
}

/// Sets the contacts and the goal. A light client needs only headers, which nobody prunes.
async fn find_contacts(
    network: &Network,
    side: &mut JoinedSide,
    light: bool,
    links: Option<&[NodeId]>,
) -> Result<(), LocalnetError> {
    let refuse = |message| Err(LocalnetError::InvalidRequest { message });
    let name = &network.nodes()[side.beside].name;
    // A node that is down may be the only link between two sides.
    if reach::reach(network, side.beside).await.is_err() {
        let option = if links.is_some() { "--link" } else { "--beside" };
        return refuse(format!("{name} does not answer; name a running node with `{option}`"));
    }
    let asked =
        side.members.iter().map(async |&it| Some((it, reach::reach(network, it).await.ok()?)));
    let mut full = Vec::from_iter(join_all(asked).await.into_iter().flatten());
    full.retain(|(index, peer)| !peer.status.light && links.is_none_or(|it| it.contains(index)));
    full.sort_by_key(|(_, peer)| Reverse(ChainRank::of(&peer.status)));
    let place = if side.is_apart() { format!(" on the side of {name}") } else { String::new() };
    let Some((node, best)) = full.first() else {
        return refuse(format!(
            "no full node{place} is running, so a new node could not catch up; run `synod \
                 fault heal` first"
        ));
    };
    side.goal = Some(Goal { node: *node, height: best.status.height });
    for (source, peer) in &full {
        if light || has_all_blocks(peer, best).await? {
            let others = full.iter().map(|(index, _)| *index).filter(|it| it != source);
            side.contacts = [*source].into_iter().chain(others).take(CONNECTIONS_MIN).collect();
            return Ok(());
        }
    }
    refuse(format!(
        "no running node{place} has all blocks, so a new node could not catch up; bring back \
             one that does not prune with `synod fault heal`, or begin a new chain with `synod \
             reset`"
    ))
}

/// Whether `peer` has all blocks up to its tip, and `best` has the later blocks. Blocks are pruned
/// in order, so only the lowest block of each range is checked.
async fn has_all_blocks(peer: &ReachablePeer, best: &ReachablePeer) -> Result<bool, LocalnetError> {
    Ok(has_blocks_above(peer, Height::GENESIS).await?
        && has_blocks_above(best, peer.status.height).await?)
}

async fn has_blocks_above(peer: &ReachablePeer, height: Height) -> Result<bool, LocalnetError> {
    if peer.status.height <= height {
        return Ok(true);
    }
    match peer.client.block_ids(BlockRef::Height(height.next())).await {
        Ok(_) => Ok(true),
        Err(ClientError::Api(_)) => Ok(false),
        Err(error) => Err(peer.error(error)),
    }
}
