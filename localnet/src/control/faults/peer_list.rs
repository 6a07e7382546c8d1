//! Parses lists of nodes and partitions.

use std::collections::BTreeMap;

use synod_collections::SharedSort;

/// Why a list of nodes or a partition is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerListError {
    /// The partition has only one side.
    #[error("a partition needs at least two sides, such as peer1,peer2|rest")]
    OneSide,
    /// A node is on no side of the partition.
    #[error("{peer} is on no side; add it to a side, or append `|rest`")]
    Left {
        /// The node's name.
        peer: String,
    },
    /// A name in the list is empty.
    #[error("`{text}` contains an empty name")]
    Empty {
        /// The list.
        text: String,
    },
    /// A node is named twice.
    #[error("{peer} is named twice")]
    Twice {
        /// The node's name.
        peer: String,
    },
    /// No node has this name.
    #[error("no node is called {peer}; the nodes are {known}")]
    Unknown {
        /// The name.
        peer: String,
        /// The names of all nodes.
        known: String,
    },
}

/// The indices in `names` of the nodes in a list, such as `peer1,peer3` or `all`, in ascending
/// order.
pub(super) fn parse_peers(text: &str, names: &[&str]) -> Result<Vec<usize>, PeerListError> {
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
    indices.shared_sort();
    Ok(indices)
}

/// The side of each node of `names` in a partition, such as `peer1,peer2|peer3|rest`.
///
/// If the text is a single list, all nodes that are not in the list form the second side. Every
/// node must be on a side, because a node without a side would relay blocks between the sides.
pub(super) fn parse_sides(text: &str, names: &[&str]) -> Result<Vec<usize>, PeerListError> {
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
        for index in parse_peers(part, names)? {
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

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 4] = ["peer1", "peer2", "peer3", "peer4"];

    #[test]
    fn listed_peers_are_returned_in_ascending_order() {
        assert_eq!(parse_peers("peer3,peer1", &NAMES), Ok(vec![0, 2]));
        assert_eq!(parse_peers(" peer2 , peer4 ", &NAMES), Ok(vec![1, 3]));
        assert_eq!(parse_peers("all", &NAMES), Ok(vec![0, 1, 2, 3]));
        assert_eq!(
            parse_peers("peer1,peer1", &NAMES),
            Err(PeerListError::Twice { peer: "peer1".into() })
        );
        assert_eq!(
            parse_peers("peer1,", &NAMES),
            Err(PeerListError::Empty { text: "peer1,".into() })
        );
        let known = "peer1, peer2, peer3, peer4".to_owned();
        assert_eq!(
            parse_peers("peer9", &NAMES),
            Err(PeerListError::Unknown { peer: "peer9".into(), known })
        );
    }

    #[test]
    fn rest_stands_for_all_peers_that_are_not_listed() {
        assert_eq!(parse_sides("peer1,peer2|rest", &NAMES), Ok(vec![0, 0, 1, 1]));
        assert_eq!(parse_sides("rest|peer4", &NAMES), Ok(vec![0, 0, 0, 1]));
        assert_eq!(parse_sides("peer2", &NAMES), Ok(vec![1, 0, 1, 1]));
        assert_eq!(parse_sides("peer1|peer2|rest", &NAMES), Ok(vec![0, 1, 2, 2]));
        assert_eq!(parse_sides("peer1,peer3|peer2,peer4", &NAMES), Ok(vec![0, 1, 0, 1]));
    }

    #[test]
    fn an_incomplete_or_overlapping_partition_is_refused() {
        assert_eq!(
            parse_sides("peer1|peer2", &NAMES),
            Err(PeerListError::Left { peer: "peer3".into() })
        );
        assert_eq!(parse_sides("all|rest", &NAMES), Err(PeerListError::OneSide));
        assert_eq!(
            parse_sides("peer1|peer1|rest", &NAMES),
            Err(PeerListError::Twice { peer: "peer1".into() })
        );
        assert_eq!(
            parse_sides("rest|rest", &NAMES),
            Err(PeerListError::Twice { peer: "rest".into() })
        );
        assert_eq!(
            parse_sides("peer1|", &NAMES),
            Err(PeerListError::Empty { text: String::new() })
        );
    }
}
