//! Divides nodes into the sides of a partition, by the topology and the faults of their links.

use std::collections::{BTreeMap, BTreeSet};

use synod_node::api::types::Faults;

use crate::description::{NodeId, Nodes};

/// The kinds of fault that separate two nodes. A fault at either end of the link is enough.
#[derive(Clone, Copy)]
pub(crate) enum Separator {
    /// The link is cut, so the nodes cannot connect.
    Cut,
    /// The link is cut, or loses all messages in one direction while the nodes stay connected.
    CutOrLoss,
}

/// One end of a link.
#[derive(Clone, Copy)]
pub(crate) struct End<'a> {
    pub(crate) peer_id: &'a str,
    pub(crate) faults: &'a Faults,
}

impl Separator {
    pub(crate) fn separates(self, one: End<'_>, other: End<'_>) -> bool {
        self.blocks(one, other) || self.blocks(other, one)
    }

    fn blocks(self, end: End<'_>, other: End<'_>) -> bool {
        let Faults { cut, lost_to, lost_from, .. } = end.faults;
        let has_other = |list: &[String]| list.iter().any(|id| id == other.peer_id);
        match self {
            Self::Cut => has_other(cut),
            Self::CutOrLoss => has_other(cut) || has_other(lost_to) || has_other(lost_from),
        }
    }
}

/// The nodes in `faults` that can have a link to the node at `index`, which is not cut.
pub(crate) fn linked<'a>(
    nodes: &'a Nodes,
    faults: &'a BTreeMap<NodeId, Faults>,
    index: NodeId,
) -> impl Iterator<Item = NodeId> + 'a {
    let others = faults.keys().copied();
    others.filter(move |&other| other != index && are_linked(nodes, faults, index, other))
}

/// Groups the nodes in `faults` that can connect to each other, directly or through other nodes in
/// `faults`. The sides and their nodes are in the network's order.
pub(crate) fn sides(nodes: &Nodes, faults: &BTreeMap<NodeId, Faults>) -> Vec<Vec<NodeId>> {
    groups(faults.keys().copied(), |one, other| are_linked(nodes, faults, one, other))
}

/// The connected components of a graph, in ascending order.
pub(crate) fn groups<T: Copy + Ord>(
    members: impl Iterator<Item = T>,
    are_linked: impl Fn(T, T) -> bool,
) -> Vec<Vec<T>> {
    let mut rest: BTreeSet<T> = members.collect();
    let mut groups = Vec::new();
    while let Some(first) = rest.pop_first() {
        let mut group = vec![first];
        let mut visited = 0;
        while let Some(&member) = group.get(visited) {
            let (linked, others): (BTreeSet<T>, _) =
                rest.into_iter().partition(|other| are_linked(member, *other));
            group.extend(linked);
            rest = others;
            visited += 1;
        }
        group.sort();
        groups.push(group);
    }
    groups
}

fn are_linked(
    nodes: &Nodes,
    faults: &BTreeMap<NodeId, Faults>,
    one: NodeId,
    other: NodeId,
) -> bool {
    let end = |index: NodeId| End { peer_id: &nodes[index].peer_id, faults: &faults[&index] };
    nodes.can_link(one, other) && !Separator::Cut.separates(end(one), end(other))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::description::settings::Settings;
    use crate::network::Network;

    #[test]
    fn a_side_ends_where_either_end_has_cut_every_way() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { nodes: 3, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let peers = network.nodes();
        let sides_with = |cuts: &[(NodeId, &[NodeId])]| {
            let faults = cuts.iter().map(|(index, cut)| {
                let cut = cut.iter().map(|other| peers[*other].peer_id.clone()).collect();
                (*index, Faults { cut, ..Faults::default() })
            });
            sides(peers, &faults.collect())
        };
        assert_eq!(
            sides_with(&[(NodeId(0), &[NodeId(1)]), (NodeId(1), &[NodeId(0)]), (NodeId(2), &[])]),
            [[NodeId(0), NodeId(1), NodeId(2)]],
            "over the third"
        );
        assert_eq!(
            sides_with(&[(NodeId(0), &[NodeId(1)]), (NodeId(1), &[NodeId(0)])]),
            [[NodeId(0)], [NodeId(1)]],
            "the third does not run"
        );
        let one_sided =
            sides_with(&[(NodeId(0), &[]), (NodeId(1), &[NodeId(0)]), (NodeId(2), &[NodeId(0)])]);
        assert_eq!(one_sided, [vec![NodeId(0)], vec![NodeId(1), NodeId(2)]], "one end is enough");
    }
}
