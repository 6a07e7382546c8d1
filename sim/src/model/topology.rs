//! [`Topology`]: the links between nodes at the start of a run.

mod regular;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_machine::Rng;

use super::graph::check_links;
use super::{Graph, ModelError};

/// The links between nodes at the start of a run.
///
/// In every topology, there is a path between any two nodes, and at most one link joins them
/// directly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    tag = "kind",
    rename_all = "kebab-case",
    rename_all_fields = "kebab-case",
    deny_unknown_fields
)]
pub enum Topology {
    /// Each node is linked to all others. For committees, and for networks of up to 10,000 nodes.
    Complete {},
    /// The links are listed in a text file, such as an edge list of NetworkX, SNAP or Gephi. Each
    /// line has the numbers of two nodes, such as `0 17` or `0,17`; a warning names further
    /// columns. Nodes are numbered from 0, and `#` begins a comment. The first line may be a
    /// header, whose columns `source` and `target` have the nodes.
    File {
        /// The path of the file, relative to the scenario's folder. With `#component=largest`
        /// behind it, the largest connected component is taken, and its nodes are numbered anew.
        path: String,
    },
    /// Each node is linked to the one before it.
    Line {},
    /// The links are listed here, as in the export of a devnet.
    List {
        /// The two nodes of each link, numbered from 0, such as `[[0, 1], [1, 2]]`.
        links: Vec<[u32; 2]>,
    },
    /// A random graph in which each node has exactly `degree` links. It models nodes that choose
    /// their neighbours uniformly.
    RandomRegular {
        /// The number of links of each node: at least 2 (1 if there are two nodes) and less than
        /// the number of nodes. The degree or the number of nodes must be even.
        degree: u32,
    },
    /// The nodes form a circle, and each is linked to the nearest ones on both sides.
    Ring {
        /// The number of neighbours on each side, at least 1. A node has twice as many links.
        neighbours: u32,
    },
    /// A graph made by preferential attachment (Barabási and Albert 1999, "Emergence of scaling in
    /// random networks"). Nodes are added in random order. Each new node links to earlier nodes at
    /// random, with probabilities proportional to the number of links that they already have. A few
    /// nodes therefore get very many links.
    ScaleFree {
        /// The number of links that each new node creates, at least 1. The first `links + 1` nodes
        /// are all linked to each other.
        links: u32,
    },
    /// All nodes are linked to the first one, and to no other.
    Star {},
}

impl Topology {
    /// Builds the graph for this number of nodes. That of a [`Topology::File`] is an error:
    /// `synod_scenario::network::graph` reads files.
    pub fn build(&self, peers: u32, rng: &mut Rng) -> Result<Graph, ModelError> {
        if peers == 0 {
            return Err(ModelError::value("peers", "at least 1", peers));
        }
        let graph = match self {
            Self::Complete {} => {
                check_links(u64::from(peers) * u64::from(peers - 1) / 2, "peers")?;
                complete(peers)
            }
            Self::File { path } => return Err(ModelError::file(path, &super::NO_FILES)),
            Self::Line {} => Graph::new(peers, &Vec::from_iter((1..peers).map(|it| (it - 1, it)))),
            Self::List { links } => listed(peers, links)?,
            &Self::RandomRegular { degree } => regular::build(peers, degree, rng)?,
            &Self::Ring { neighbours } => ring(peers, neighbours)?,
            &Self::ScaleFree { links } => scale_free(peers, links, rng)?,
            Self::Star {} => Graph::new(peers, &Vec::from_iter((1..peers).map(|it| (0, it)))),
        };
        Ok(graph)
    }
}

fn complete(peers: u32) -> Graph {
    let links: Vec<_> = (0..peers).flat_map(|a| (a + 1..peers).map(move |b| (a, b))).collect();
    Graph::new(peers, &links)
}

fn listed(peers: u32, links: &[[u32; 2]]) -> Result<Graph, ModelError> {
    if let Some([a, b]) = links.iter().find(|[a, b]| a == b || *a.max(b) >= peers) {
        let expected = format!("two different nodes from 0 to {}", peers - 1);
        return Err(ModelError::value("links", expected, format!("[{a}, {b}]")));
    }
    let graph = Graph::empty(peers).with_links(links.iter().map(|&[a, b]| (a, b)))?;
    graph.check_connected()?;
    Ok(graph)
}

fn ring(peers: u32, neighbours: u32) -> Result<Graph, ModelError> {
    let max = (peers - 1) / 2;
    if max == 0 {
        return Err(ModelError::value("peers", "at least 3 in a ring", peers));
    }
    if !(1..=max).contains(&neighbours) {
        let expected = format!("from 1 to {max} on each side, because there are {peers} nodes");
        return Err(ModelError::value("neighbours", expected, neighbours));
    }
    check_links(u64::from(peers) * u64::from(neighbours), "neighbours")?;
    let next =
        |peer: u32, step: u32| ((u64::from(peer) + u64::from(step)) % u64::from(peers)) as u32;
    let links: Vec<_> =
        (0..peers).flat_map(|a| (1..=neighbours).map(move |step| (a, next(a, step)))).collect();
    Ok(Graph::new(peers, &links))
}

fn scale_free(peers: u32, links_per_peer: u32, rng: &mut Rng) -> Result<Graph, ModelError> {
    if peers == 1 {
        return Err(ModelError::value("peers", "at least 2 in a scale-free graph", peers));
    }
    if !(1..peers).contains(&links_per_peer) {
        let expected = format!("at least 1 and less than the number of nodes, {peers}");
        return Err(ModelError::value("links", expected, links_per_peer));
    }
    check_links(u64::from(peers) * u64::from(links_per_peer), "links")?;
    let mut links: Vec<_> =
        (0..=links_per_peer).flat_map(|a| (a + 1..=links_per_peer).map(move |b| (a, b))).collect();
    // Each node occurs here once for each of its links, so a uniform choice prefers nodes with many
    // links.
    let mut ends: Vec<u32> = links.iter().flat_map(|&(a, b)| [a, b]).collect();
    let mut chosen = Vec::new();
    let mut last_chosen_by = vec![0; peers as usize];
    for peer in links_per_peer + 1..peers {
        chosen.clear();
        while chosen.len() < links_per_peer as usize {
            let other = *rng.pick(&ends).expect("the first nodes are linked to each other");
            if std::mem::replace(&mut last_chosen_by[other as usize], peer) != peer {
                chosen.push(other);
            }
        }
        for &other in &chosen {
            links.push((peer, other));
            ends.extend([peer, other]);
        }
    }
    // The nodes that were added first have the most links. They must not be those with the lowest
    // numbers, which a scenario makes validators, or the strongest miners.
    let mut numbers: Vec<u32> = (0..peers).collect();
    rng.shuffle(&mut numbers);
    let links: Vec<_> =
        links.into_iter().map(|(a, b)| (numbers[a as usize], numbers[b as usize])).collect();
    Ok(Graph::new(peers, &links))
}

#[cfg(test)]
mod tests;
