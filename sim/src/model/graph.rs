//! [`Graph`]: the links between nodes, as an undirected graph in compressed form.

use super::ModelError;

/// An undirected graph without loops or duplicate links. Nodes are numbered from 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Graph {
    /// For each node, the index in `neighbours` at which its neighbours begin. The last element is
    /// the length of `neighbours`.
    offsets: Box<[u32]>,
    /// The neighbours of all nodes. Those of one node are in ascending order.
    neighbours: Box<[u32]>,
}

impl Graph {
    /// Creates a graph from its links. Each link must be given once, in either direction.
    pub fn new(peers: u32, links: &[(u32, u32)]) -> Self {
        assert!(
            links.len() as u64 <= LINKS_MAX,
            "the number of links must have been checked with `check_links`"
        );
        let mut offsets = vec![0; peers as usize + 1];
        for &(a, b) in links {
            assert_ne!(a, b, "a link must join two different nodes");
            offsets[a as usize + 1] += 1;
            offsets[b as usize + 1] += 1;
        }
        for peer in 0..peers as usize {
            offsets[peer + 1] += offsets[peer];
        }
        let mut next_free = offsets.clone();
        let mut neighbours = vec![0; 2 * links.len()];
        for &(a, b) in links {
            for (peer, other) in [(a, b), (b, a)] {
                neighbours[next_free[peer as usize] as usize] = other;
                next_free[peer as usize] += 1;
            }
        }
        for peer in 0..peers as usize {
            let own = &mut neighbours[offsets[peer] as usize..offsets[peer + 1] as usize];
            own.sort_unstable();
            assert!(own.is_sorted_by(|a, b| a < b), "each link must be given only once");
        }
        Self { offsets: offsets.into(), neighbours: neighbours.into() }
    }

    /// A graph without links.
    pub fn empty(peers: u32) -> Self {
        Self::new(peers, &[])
    }

    /// The graph with further links. Loops and links that exist are left out.
    pub fn with_links(
        &self,
        further: impl Iterator<Item = (u32, u32)>,
    ) -> Result<Self, ModelError> {
        let peers = self.peer_count();
        let further = further.filter(|(a, b)| a != b).map(|(a, b)| (a.min(b), a.max(b)));
        let mut links: Vec<_> = self.links().chain(further).take(LINKS_MAX as usize + 1).collect();
        check_links(links.len() as u64, "links")?;
        links.sort_unstable();
        links.dedup();
        Ok(Self::new(peers, &links))
    }

    /// The number of nodes.
    pub const fn peer_count(&self) -> u32 {
        self.offsets.len() as u32 - 1
    }

    /// The number of links.
    pub const fn link_count(&self) -> u64 {
        self.neighbours.len() as u64 / 2
    }

    /// A node's neighbours, in ascending order.
    pub fn neighbours(&self, peer: u32) -> &[u32] {
        let peer = peer as usize;
        &self.neighbours[self.offsets[peer] as usize..self.offsets[peer + 1] as usize]
    }

    /// The number of a node's neighbours.
    pub fn degree(&self, peer: u32) -> usize {
        self.neighbours(peer).len()
    }

    /// Whether two nodes are neighbours.
    pub fn has_link(&self, a: u32, b: u32) -> bool {
        self.neighbours(a).binary_search(&b).is_ok()
    }

    /// Whether there is a path between any two nodes.
    pub fn is_connected(&self) -> bool {
        self.components().iter().all(|&component| component == 0)
    }

    /// Fails, and names a node, unless there is a path between any two nodes.
    pub fn check_connected(&self) -> Result<(), ModelError> {
        let Some(peer) = self.components().iter().position(|&component| component != 0) else {
            return Ok(());
        };
        let expected = "a path from node 0 to every node";
        Err(ModelError::value("links", expected, format!("none to node {peer}")))
    }

    /// Each link once, with the lower node first, in ascending order.
    pub fn links(&self) -> impl Iterator<Item = (u32, u32)> {
        let of_node = move |a| self.neighbours(a).iter().map(move |&b| (a, b));
        (0..self.peer_count()).flat_map(of_node).filter(|(a, b)| a < b)
    }

    /// The connected component of each node. A component is identified by its lowest node.
    pub fn components(&self) -> Vec<u32> {
        let mut components = vec![u32::MAX; self.peer_count() as usize];
        let mut to_visit = Vec::new();
        for first in 0..self.peer_count() {
            if components[first as usize] != u32::MAX {
                continue;
            }
            components[first as usize] = first;
            to_visit.push(first);
            while let Some(peer) = to_visit.pop() {
                for &other in self.neighbours(peer) {
                    if components[other as usize] == u32::MAX {
                        components[other as usize] = first;
                        to_visit.push(other);
                    }
                }
            }
        }
        components
    }
}

/// The maximum number of links, which is enough for a complete graph of 10,000 nodes.
pub const LINKS_MAX: u64 = 50_000_000;

/// Checks the number of links before they are created. The error names `field`, the field that
/// determines the number.
pub(super) fn check_links(links: u64, field: &str) -> Result<(), ModelError> {
    if links <= LINKS_MAX {
        return Ok(());
    }
    let expected =
        format!("at most {LINKS_MAX} links in total (use fewer nodes or a sparser topology)");
    Err(ModelError::value(field, expected, links))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_are_sorted_and_mutual() {
        let graph = Graph::new(4, &[(2, 0), (0, 1), (2, 1)]);
        assert_eq!(graph.peer_count(), 4);
        assert_eq!(graph.link_count(), 3);
        assert_eq!(graph.neighbours(0), [1, 2]);
        assert_eq!(graph.neighbours(1), [0, 2]);
        assert_eq!(graph.neighbours(2), [0, 1]);
        assert_eq!(graph.degree(3), 0);
        assert!(graph.has_link(1, 2));
        assert!(!graph.has_link(1, 3));
    }

    #[test]
    fn linked_peers_are_in_the_same_component() {
        let graph = Graph::new(5, &[(0, 3), (1, 4)]);
        assert_eq!(graph.components(), [0, 1, 2, 0, 1]);
        assert!(!graph.is_connected());
        assert!(Graph::new(3, &[(0, 1), (1, 2)]).is_connected());
    }

    #[test]
    #[should_panic(expected = "each link must be given only once")]
    fn a_duplicate_link_causes_a_panic() {
        let _ = Graph::new(2, &[(0, 1), (1, 0)]);
    }
}
