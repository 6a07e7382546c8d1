//! The text of `synod overlay`: a table for each overlay, with a row for each node.

use std::collections::BTreeMap;

use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_localnet::search::content::search_modes;
use synod_localnet::search::trace::ring_share;
use synod_node::api::types::{ChordInfo, NodeRef, OverlaysInfo};
use synod_text::{counted, list};

use super::peer_name;
use crate::cli::layout;
use crate::shell::{Shell, render};

/// The overlays of the nodes that answer.
pub(super) struct Tables<'a> {
    pub(super) shell: Shell,
    /// In the network's order.
    pub(super) nodes: &'a [OverlaysInfo],
    /// By peer id.
    pub(super) names: &'a BTreeMap<String, String>,
}

impl Tables<'_> {
    /// Formats one overlay, or all that run.
    pub(super) fn text(&self, only: Option<OverlayKind>) -> String {
        let mut modes = OverlayKind::all();
        modes.retain(|mode| self.nodes.iter().any(|node| search_modes(node).contains(mode)));
        match only {
            Some(mode) if modes.contains(&mode) => self.section(mode),
            Some(mode) => format!("No node runs {}.", mode.label()),
            None => Vec::from_iter(modes.into_iter().map(|mode| self.section(mode))).join("\n\n"),
        }
    }

    /// The nodes that run Chord, in the order of their ids.
    pub(super) fn ring(&self) -> Vec<(&NodeRef, &ChordInfo)> {
        let nodes = self.by_id().into_iter();
        nodes.filter_map(|node| Some((&node.own, node.chord.as_ref()?))).collect()
    }

    fn section(&self, mode: OverlayKind) -> String {
        let Section { summary, header, rows } = match mode {
            OverlayKind::Chord => self.chord(),
            OverlayKind::Flood => self.neighbours(&|node| node.flood.as_ref()),
            OverlayKind::Index => self.index(),
            OverlayKind::KademliaLibp2p => Section::hidden(),
            OverlayKind::KademliaLab => self.kademlia(),
            OverlayKind::Other(name) => self.neighbours(&|node| node.added_tables.get(name)),
            OverlayKind::Superpeer => self.superpeers(),
        };
        let summary = layout::wrap(self.shell, &format!("{}: {summary}", mode.label()));
        if rows.is_empty() {
            return summary;
        }
        format!("{summary}\n\n{}", render(self.shell.table(header).add_rows(rows)))
    }

    fn chord(&self) -> Section {
        let ring = self.ring();
        let mut rows = Vec::new();
        let mut astray = Vec::new();
        for (place, &(node, chord)) in ring.iter().enumerate() {
            let (next, _) = ring[(place + 1) % ring.len()];
            // A node that is alone has no successor.
            if !chord.member || chord.successors.first().unwrap_or(node) != next {
                astray.push(self.name(node));
            }
            rows.push(vec![
                leading_digits(node.id.into()),
                ring_percent(ring_share(Id::ZERO, node.id.into())),
                self.name(node),
                chord.successors.first().map_or("-".to_owned(), |node| self.name(node)),
                self.names(&chord.fingers),
                chord.records.to_string(),
            ]);
        }
        let nodes = counted(ring.len(), "node");
        let summary = if astray.is_empty() {
            format!("a closed ring of {nodes}.")
        } else {
            format!("{nodes}. The successor is not the next of them at {}.", list(&astray, "and"))
        };
        Section {
            summary,
            header: &["ID", "#AT", "NODE", "SUCCESSOR", "FINGERS", "#RECORDS"],
            rows,
        }
    }

    fn kademlia(&self) -> Section {
        let mut rows = Vec::new();
        for node in self.by_id() {
            let Some(kademlia) = &node.kademlia_lab else {
                continue;
            };
            let id = Id::from(node.own.id);
            let buckets = || kademlia.buckets.iter();
            let closest = buckets().flat_map(|it| &it.nodes).min_by_key(|it| id.xor(it.id.into()));
            let sizes = buckets().map(|it| format!("{}:{}", it.prefix, it.nodes.len()));
            rows.push(vec![
                leading_bits(id),
                self.name(&node.own),
                closest.map_or("-".to_owned(), |node| self.name(node)),
                names_or_dash(sizes.collect()),
                kademlia.keys.to_string(),
            ]);
        }
        let nodes = counted(rows.len(), "node");
        Section {
            summary: format!("{nodes}. Bucket i has contacts with a common prefix of i bits."),
            header: &["ID", "NODE", "CLOSEST", "BUCKET:CONTACTS", "#KEYS"],
            rows,
        }
    }

    fn neighbours(&self, table_of: &dyn Fn(&OverlaysInfo) -> Option<&Vec<NodeRef>>) -> Section {
        let mut rows = Vec::new();
        let mut links = 0;
        for node in self.nodes {
            let Some(table) = table_of(node) else {
                continue;
            };
            links += table.len();
            rows.push(vec![self.name(&node.own), self.sorted_names(table)]);
        }
        if rows.is_empty() {
            return Section::hidden();
        }
        let summary = format!("{} with {}.", counted(rows.len(), "node"), counted(links, "link"));
        Section { summary, header: &["NODE", "NEIGHBOURS"], rows }
    }

    fn superpeers(&self) -> Section {
        let mut rows = Vec::new();
        let mut alone = Vec::new();
        for node in self.nodes {
            let Some(role) = &node.superpeer else {
                continue;
            };
            let name = self.name(&node.own);
            if role.superpeer {
                let neighbours = self.sorted_names(&role.superpeers);
                rows.push(vec![name, neighbours, self.sorted_names(&role.leaves)]);
            } else if role.superpeers.is_empty() {
                alone.push(name);
            }
        }
        let nodes = counted(self.nodes.len(), "node");
        let mut summary = format!("{} among {nodes}.", counted(rows.len(), "superpeer"));
        if !alone.is_empty() {
            summary += &format!(" Leaves without one: {}.", list(&alone, "and"));
        }
        Section { summary, header: &["SUPERPEER", "NEIGHBOURS", "LEAVES"], rows }
    }

    fn index(&self) -> Section {
        let row = |node: &OverlaysInfo| {
            let index = node.index.filter(|index| index.server)?;
            Some(vec![self.name(&node.own), index.items.to_string()])
        };
        let rows = Vec::from_iter(self.nodes.iter().filter_map(row));
        let nodes = counted(self.nodes.len(), "node");
        let summary = format!("{} among {nodes}.", counted(rows.len(), "server"));
        Section { summary, header: &["SERVER", "#ITEMS"], rows }
    }

    fn by_id(&self) -> Vec<&OverlaysInfo> {
        let mut nodes = Vec::from_iter(self.nodes);
        nodes.sort_by_key(|node| node.own.id);
        nodes
    }

    fn name(&self, node: &NodeRef) -> String {
        peer_name(self.names, &node.peer_id)
    }

    fn names(&self, nodes: &[NodeRef]) -> String {
        names_or_dash(nodes.iter().map(|node| self.name(node)).collect())
    }

    /// The names of nodes whose order means nothing, with peer2 before peer10.
    fn sorted_names(&self, nodes: &[NodeRef]) -> String {
        let mut names = Vec::from_iter(nodes.iter().map(|node| self.name(node)));
        names.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
        names_or_dash(names)
    }
}

/// What is shown of one overlay.
struct Section {
    summary: String,
    header: &'static [&'static str],
    rows: Vec<Vec<String>>,
}

impl Section {
    fn hidden() -> Self {
        let summary = "the nodes report no routing tables.".to_owned();
        Self { summary, header: &[], rows: Vec::new() }
    }
}

/// The first hexadecimal digits of an id, for Chord.
pub(in crate::cli) fn leading_digits(id: Id) -> String {
    id.to_string()[..8].to_owned()
}

/// The first bits of an id, for Kademlia.
pub(in crate::cli) fn leading_bits(id: Id) -> String {
    (0..10).map(|index| if id.bit(index) { '1' } else { '0' }).collect()
}

/// A place or distance on Chord's ring.
pub(in crate::cli) fn ring_percent(share: f64) -> String {
    format!("{:.1} %", 100.0 * share)
}

/// A list in a cell of a table.
pub(in crate::cli) fn names_or_dash(names: Vec<String>) -> String {
    if names.is_empty() { "-".to_owned() } else { names.join(" ") }
}
