//! `synod peers` and `synod overlay`: show connections, and the routing tables of the overlays.

mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use clap::Args;
use comfy_table::Cell;
use futures::future::join_all;
use serde_json::json;
use synod_dht::OverlayKind;
use synod_localnet::network::Network;
use synod_localnet::query::reach;
use synod_localnet::search::overlays::{OverlayEdge, TableEntry, edges, table_entries};
use synod_node::api::types::{ConnectedPeer, ConnectionRole, KademliaInfo, OverlaysInfo};
use synod_text::escape;

use self::tables::Tables;
pub(super) use self::tables::{leading_bits, leading_digits, names_or_dash, ring_percent};
use super::context::{Context, PeerArg};
use super::layout;
use crate::error::CommandError;
use crate::shell::{render, short, write_remark};

/// `synod peers`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod peers --peer peer3
  synod peers --peer peer3 --table

The nodes of this network are asked for their heights. Of any other peer, the height is the last one
that it has told the node, and may be old.")]
pub(super) struct PeersArgs {
    /// Show the node's overlay routing tables instead of its connections
    #[arg(long)]
    table: bool,
    #[command(flatten)]
    peer: PeerArg,
}

/// `synod overlay`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod overlay --ring
  synod overlay --mode superpeer
  synod overlay --mode chord --dot | dot -Tsvg > ring.svg
  synod overlay --json

Each overlay gets a table with a row for each node. --json and --dot have every entry of the routing
tables, and `synod peers --table` has those of one node.")]
pub(super) struct OverlayArgs {
    /// Show Chord's nodes in the order of the ring, with their successors, fingers and records
    #[arg(long, conflicts_with = "mode")]
    ring: bool,
    /// Print the graph in the DOT language of Graphviz
    #[arg(long)]
    dot: bool,
    /// Show only this overlay: chord, kademlia-lab, flood, superpeer, index or a plugin
    #[arg(long, value_parser = parse_mode)]
    mode: Option<OverlayKind>,
}

fn parse_mode(text: &str) -> Result<OverlayKind, String> {
    let mut modes = OverlayKind::all();
    modes.retain(|mode| *mode != OverlayKind::KademliaLibp2p);
    let names: Vec<&str> = modes.iter().map(|mode| mode.node_name()).collect();
    let mode = modes.into_iter().find(|mode| mode.node_name() == text);
    mode.ok_or_else(|| format!("expected one of: {}", names.join(", ")))
}

/// Warns of the overlays that a command has waited for in vain, if there are any.
pub(super) fn warn_unformed(lacking: &BTreeSet<&'static str>) {
    let lacking = Vec::from_iter(lacking.iter().copied()).join(", ");
    if !lacking.is_empty() {
        let text = format!("these overlays have not formed yet, so searches may fail: {lacking}");
        write_remark("warning", &text);
    }
}

pub(super) async fn peers(context: &Context, args: PeersArgs) -> Result<(), CommandError> {
    let peer = context.reach(&args.peer).await?;
    if args.table {
        let overlays = peer.client.overlays().await.map_err(|error| peer.error(error))?;
        let names = peer_names(context);
        context.shell.result(&overlays, || table_text(context, &overlays, &names));
        return Ok(());
    }
    let mut peers = peer.client.peers().await.map_err(|error| peer.error(error))?;
    // A node given by its address can be queried without a network directory.
    if let Ok(network) = context.network() {
        join_all(peers.iter_mut().map(|peer| update_height(&network, peer))).await;
    }
    let names = peer_names(context);
    context.shell.result(&peers, || {
        let mut header =
            vec!["PEER", "ADDRESS", "DIRECTION", "#HEIGHT", "#RTT MS", "#SENT", "#RECEIVED"];
        let has_roles = peers.iter().any(|peer| peer.role != ConnectionRole::Link);
        header.extend(has_roles.then_some("ROLE"));
        let row = |peer: &ConnectedPeer| {
            let address = peer.address.split("/p2p/").next().unwrap_or(&peer.address);
            let row = [
                peer_name(&names, &peer.peer_id),
                address.to_owned(),
                format!("{:?}", peer.direction).to_lowercase(),
                peer.height.map_or("-".to_owned(), |height| height.to_string()),
                peer.rtt_ms.map_or("-".to_owned(), |rtt| format!("{rtt:.1}")),
                peer.sent_bytes.to_string(),
                peer.received_bytes.to_string(),
            ];
            let role = has_roles.then(|| format!("{:?}", peer.role).to_lowercase());
            row.into_iter().chain(role).map(Cell::new).collect()
        };
        let rows: Vec<Vec<Cell>> = peers.iter().map(row).collect();
        layout::table(context.shell, &header, &rows, &["DIRECTION", "RTT MS", "ADDRESS"])
    });
    Ok(())
}

/// Asks a node of the network for its height. Its peers cannot tell: it announces its tip seconds
/// late and not to all, and validators decide blocks without sending them.
async fn update_height(network: &Network, peer: &mut ConnectedPeer) {
    if let Some(index) = network.nodes().find_id(&peer.peer_id)
        && let Ok(reached) = reach::reach(network, index).await
    {
        peer.height = Some(reached.status.height);
    }
}

/// The nodes' names by peer id. Empty if there is no network directory.
fn peer_names(context: &Context) -> BTreeMap<String, String> {
    let Ok(network) = context.network() else { return BTreeMap::new() };
    // Routing tables may still have a node that was removed.
    network.nodes().ever().map(|(_, node)| (node.peer_id.clone(), node.name.clone())).collect()
}

fn table_text(
    context: &Context,
    overlays: &OverlaysInfo,
    names: &BTreeMap<String, String>,
) -> String {
    let mut table = context.shell.table(&["OVERLAY", "ROLE", "PEER", "ID"]);
    for TableEntry { overlay, role, node } in table_entries(overlays) {
        let id = node.id.to_string();
        table.add_row([
            overlay.label().to_owned(),
            role.to_owned(),
            peer_name(names, &node.peer_id),
            id[..16].to_owned(),
        ]);
    }
    let own = overlays.own.id.to_string();
    let index = overlays.index.map_or(String::new(), |index| match index.server {
        true => format!("\nindex: this node is a server with {} items", index.items),
        false => format!("\nindex: registered with {} servers", index.registrations),
    });
    let defences = overlays.kademlia_lab.as_ref().and_then(defences_text).unwrap_or_default();
    format!(
        "{}: overlay id {}, {} shared items, {} records to publish{index}{defences}\n\n{}",
        peer_name(names, &overlays.own.peer_id),
        &own[..16],
        overlays.items,
        overlays.unpublished,
        render(&table)
    )
}

/// The lines about Kademlia's defences, once they work.
fn defences_text(kademlia: &KademliaInfo) -> Option<String> {
    let mut text = format!("\nkademlia-lab: an estimated {} nodes", kademlia.network_size?);
    for key in &kademlia.alarms {
        text += &format!("\nkademlia-lab: alarm: Sybils may be next to the key {}", short(key));
    }
    Some(text)
}

fn peer_name(names: &BTreeMap<String, String>, peer: &str) -> String {
    names.get(peer).cloned().unwrap_or_else(|| peer.to_owned())
}

pub(super) async fn overlay(context: &Context, args: OverlayArgs) -> Result<(), CommandError> {
    let mut nodes = Vec::new();
    let mut vertices = BTreeMap::new();
    for peer in context.reachable().await? {
        let overlays = peer.client.overlays().await.map_err(|error| peer.error(error))?;
        nodes.push(overlays.clone());
        vertices.insert(peer.name, overlays);
    }
    super::absent::note_left_out(context);
    let names = peer_names(context);
    let tables = Tables { shell: context.shell, nodes: &nodes, names: &names };
    let ring = Vec::from_iter(tables.ring().iter().map(|(it, _)| peer_name(&names, &it.peer_id)));
    if args.ring && ring.is_empty() {
        return Err(CommandError::usage(
            "--ring shows Chord, which this network does not run; `synod overlay` shows what it runs",
        ));
    }
    let mode = if args.ring { Some(OverlayKind::Chord) } else { args.mode };
    let edges = edges(&vertices, &names, mode);
    if args.dot && !context.shell.json {
        context.shell.print_verbatim(&dot(&vertices, &edges));
        return Ok(());
    }
    let value = json!({ "peers": vertices, "edges": edges, "ring": ring });
    context.shell.result(&value, || tables.text(mode));
    Ok(())
}

/// Formats the graph in the DOT language. The colour of an edge stands for its overlay, the line
/// style for its role.
fn dot(vertices: &BTreeMap<String, OverlaysInfo>, edges: &[OverlayEdge]) -> String {
    let mut text =
        String::from("digraph overlay {\n  layout = circo;\n  node [shape = ellipse];\n");
    for (name, overlays) in vertices {
        let is_superpeer = overlays.superpeer.as_ref().is_some_and(|superpeer| superpeer.superpeer);
        let shape = if is_superpeer { ", shape = doubleoctagon" } else { "" };
        let id = overlays.own.id.to_string();
        let name = escape::dot(name);
        writeln!(text, "  \"{name}\" [label = \"{name}\\n{}\"{shape}];", &id[..8])
            .expect("writing to a string cannot fail");
    }
    for OverlayEdge { overlay, role, from, to } in edges {
        let color = match overlay {
            OverlayKind::Chord => "blue",
            OverlayKind::Flood => "gray",
            OverlayKind::KademliaLibp2p | OverlayKind::KademliaLab => "darkgreen",
            OverlayKind::Index | OverlayKind::Other(_) | OverlayKind::Superpeer => "red",
        };
        let style = if matches!(*role, "finger" | "leaf") { "dashed" } else { "solid" };
        let [from, to] = [from, to].map(|name| escape::dot(name));
        writeln!(
            text,
            "  \"{from}\" -> \"{to}\" [color = {color}, style = {style}, tooltip = \"{role}\"];"
        )
        .expect("writing to a string cannot fail");
    }
    text.push('}');
    text
}
