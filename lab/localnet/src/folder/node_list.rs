//! Parses lists of nodes and partitions.

use std::collections::BTreeMap;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::error::node_list::PeerListError;
use crate::folder::Folder;

/// Parses a list of nodes, such as `peer1,peer3` or `all`. Returns their positions in `names`, in
/// ascending order.
pub(super) fn positions_in(text: &str, names: &[&str]) -> Result<Vec<usize>, PeerListError> {
    if text == "all" {
        return Ok((0..names.len()).collect());
    }
    let mut indices = Vec::new();
    for name in text.split(',').map(str::trim) {
        let index = find(name, text, names)?;
        if indices.contains(&index) {
            return Err(PeerListError::Twice { peer: name.to_owned() });
        }
        indices.push(index);
    }
    indices.sort();
    Ok(indices)
}

/// Parses a partition, such as `peer1,peer2|peer3|rest`. Returns the side of each node in `names`.
///
/// If the text is a single list, all nodes that are not in the list form the second side. Every
/// node must be on a side, because a node without a side would relay blocks between the sides.
pub(super) fn sides_in(text: &str, names: &[&str]) -> Result<Vec<usize>, PeerListError> {
    let mut parts: Vec<&str> = text.split('|').map(str::trim).collect();
    if parts.len() == 1 {
        parts.push(REST);
    }
    let mut sides = BTreeMap::new();
    let mut rest = None;
    for (side, part) in parts.iter().enumerate() {
        if *part == REST {
            if rest.replace(side).is_some() {
                return Err(PeerListError::Twice { peer: REST.to_owned() });
            }
            continue;
        }
        for index in positions_in(part, names)? {
            if sides.insert(index, side).is_some() {
                return Err(PeerListError::Twice { peer: names[index].to_owned() });
            }
        }
    }
    let side_of_each: Vec<usize> = (0..names.len())
        .map(|index| {
            let unassigned = || PeerListError::Left { peer: names[index].to_owned() };
            sides.get(&index).copied().or(rest).ok_or_else(unassigned)
        })
        .collect::<Result<_, _>>()?;
    if side_of_each.iter().all(|side| Some(side) == side_of_each.first()) {
        return Err(PeerListError::OneSide);
    }
    Ok(side_of_each)
}

/// Stands for all nodes that are not listed.
const REST: &str = "rest";

/// The index of `name` in `names`. `text` is the list that contains `name`, for the error message.
fn find(name: &str, text: &str, names: &[&str]) -> Result<usize, PeerListError> {
    if name.is_empty() {
        return Err(PeerListError::Empty { text: text.to_owned() });
    }
    names
        .iter()
        .position(|known| *known == name)
        .ok_or_else(|| PeerListError::Unknown { peer: name.to_owned(), known: names.join(", ") })
}

/// Returns the full nodes in a list, at least one. Light clients in a group, such as `all`, are
/// skipped; naming a light client directly is an error.
pub(crate) fn full_nodes_in(folder: &Folder, names: &str) -> Result<Vec<NodeId>, LocalnetError> {
    let (light, full): (Vec<NodeId>, Vec<NodeId>) =
        parse_peers(folder, names)?.into_iter().partition(|index| folder.nodes()[*index].light);
    for index in light {
        let name = &folder.nodes()[index].name;
        if full.is_empty() || names.split(',').any(|word| word.trim() == name) {
            let message =
                format!("{name} is a light client, which makes no blocks; name a full node");
            return Err(LocalnetError::InvalidRequest { message });
        }
    }
    Ok(full)
}

/// The indices of the nodes in a list, such as `peer1,peer3` or `all`. A machine's name stands
/// for its nodes.
pub fn parse_peers(folder: &Folder, text: &str) -> Result<Vec<NodeId>, LocalnetError> {
    let positions = positions_in(&with_machines_replaced(folder, text), &folder.names());
    let positions = positions.map_err(|error| list_error(folder, error))?;
    let indices = folder.indices();
    Ok(positions.into_iter().map(|position| indices[position]).collect())
}

/// The indices of the nodes on each side of a partition, such as `peer1,peer2|peer3|rest`. If
/// the text is a single list, all nodes that are not in the list form the second side.
pub fn parse_sides(folder: &Folder, text: &str) -> Result<Vec<Vec<NodeId>>, LocalnetError> {
    let sides = sides_in(&with_machines_replaced(folder, text), &folder.names());
    let sides = sides.map_err(|error| list_error(folder, error))?;
    let mut members: BTreeMap<usize, Vec<NodeId>> = BTreeMap::new();
    for (index, side) in folder.indices().into_iter().zip(sides) {
        members.entry(side).or_default().push(index);
    }
    Ok(members.into_values().collect())
}

/// Converts the error, and distinguishes a removed node from a node that has never existed.
fn list_error(folder: &Folder, error: PeerListError) -> LocalnetError {
    if let PeerListError::Unknown { peer, .. } = &error
        && let Err(removed @ LocalnetError::RemovedPeer { .. }) = folder.find(peer)
    {
        return removed;
    }
    error.into()
}

/// Replaces each machine's name in a list or a partition with the names of that machine's nodes.
fn with_machines_replaced(folder: &Folder, text: &str) -> String {
    let machines = folder.by_machine(&folder.indices());
    let replace = |word| match machines.get(str::trim(word)) {
        Some(peers) => peers.iter().map(|index| folder.nodes()[*index].name.as_str()).collect(),
        None => vec![word],
    };
    let lists = text.split('|').map(|list| Vec::from_iter(list.split(',').flat_map(replace)));
    lists.map(|list| list.join(",")).collect::<Vec<_>>().join("|")
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 4] = ["peer1", "peer2", "peer3", "peer4"];

    #[test]
    fn listed_peers_are_returned_in_ascending_order() {
        assert_eq!(positions_in("peer3,peer1", &NAMES), Ok(vec![0, 2]));
        assert_eq!(positions_in(" peer2 , peer4 ", &NAMES), Ok(vec![1, 3]));
        assert_eq!(positions_in("all", &NAMES), Ok(vec![0, 1, 2, 3]));
        assert_eq!(
            positions_in("peer1,peer1", &NAMES),
            Err(PeerListError::Twice { peer: "peer1".into() })
        );
        assert_eq!(
            positions_in("peer1,", &NAMES),
            Err(PeerListError::Empty { text: "peer1,".into() })
        );
        let known = "peer1, peer2, peer3, peer4".to_owned();
        assert_eq!(
            positions_in("peer9", &NAMES),
            Err(PeerListError::Unknown { peer: "peer9".into(), known })
        );
    }

    #[test]
    fn rest_stands_for_all_peers_that_are_not_listed() {
        assert_eq!(sides_in("peer1,peer2|rest", &NAMES), Ok(vec![0, 0, 1, 1]));
        assert_eq!(sides_in("rest|peer4", &NAMES), Ok(vec![0, 0, 0, 1]));
        assert_eq!(sides_in("peer2", &NAMES), Ok(vec![1, 0, 1, 1]));
        assert_eq!(sides_in("peer1|peer2|rest", &NAMES), Ok(vec![0, 1, 2, 2]));
        assert_eq!(sides_in("peer1,peer3|peer2,peer4", &NAMES), Ok(vec![0, 1, 0, 1]));
    }

    #[test]
    fn an_incomplete_or_overlapping_partition_is_refused() {
        assert_eq!(
            sides_in("peer1|peer2", &NAMES),
            Err(PeerListError::Left { peer: "peer3".into() })
        );
        assert_eq!(sides_in("all|rest", &NAMES), Err(PeerListError::OneSide));
        assert_eq!(
            sides_in("peer1|peer1|rest", &NAMES),
            Err(PeerListError::Twice { peer: "peer1".into() })
        );
        assert_eq!(
            sides_in("rest|rest", &NAMES),
            Err(PeerListError::Twice { peer: "rest".into() })
        );
        assert_eq!(sides_in("peer1|", &NAMES), Err(PeerListError::Empty { text: String::new() }));
    }
}
