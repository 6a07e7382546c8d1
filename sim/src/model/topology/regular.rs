//! Random regular graphs by the pairing model (Bollobás 1980; Wormald 1999, "Models of random
//! regular graphs", section 2).
//!
//! Each node gets `degree` stubs, and random pairs of stubs become links. A few pairs would be
//! loops or duplicate links. They are repaired by *switches*: two links exchange one end each. In
//! small graphs the repairs distort the distribution, so many random switches follow, which make it
//! uniform over all simple graphs (Cooper, Dyer and Greenhill 2007, "Sampling regular graphs and a
//! peer-to-peer network"). If the graph is not connected, which is rare for degrees from 3 on,
//! switches join its components.

use std::collections::BTreeMap;

use synod_machine::Rng;

use super::super::ModelError;
use super::super::graph::{Graph, check_links};

/// Builds a random connected graph in which each node has `degree` links.
pub(super) fn build(peers: u32, degree: u32, rng: &mut Rng) -> Result<Graph, ModelError> {
    if degree >= peers {
        return Err(ModelError::value(
            "degree",
            format!("less than the number of nodes, {peers}"),
            degree,
        ));
    }
    if degree % 2 == 1 && peers % 2 == 1 {
        let expected = format!("an even number, because the number of nodes, {peers}, is odd");
        return Err(ModelError::value("degree", expected, degree));
    }
    if degree < 2 && degree + 1 < peers {
        return Err(ModelError::value(
            "degree",
            "at least 2, so that the graph is connected",
            degree,
        ));
    }
    check_links(u64::from(peers) * u64::from(degree) / 2, "degree")?;
    // Dense graphs allow too few switches. Instead, their complement is built, which is a sparse
    // random regular graph.
    let complement_degree = peers - 1 - degree;
    if degree.min(complement_degree) > DEGREE_MAX {
        let expected = format!("at most {DEGREE_MAX}, or at least {}", peers - 1 - DEGREE_MAX);
        return Err(ModelError::value("degree", expected, degree));
    }
    if complement_degree < degree {
        // Every graph that is so dense is connected.
        Ok(complement(peers, &pairing(peers, complement_degree, rng)))
    } else {
        Ok(connected(peers, degree, rng))
    }
}

/// Builds a sparse graph and joins its components.
fn connected(peers: u32, degree: u32, rng: &mut Rng) -> Graph {
    let mut links = pairing(peers, degree, rng);
    for _ in 0..ATTEMPTS_MAX {
        let graph = Graph::new(peers, &links.list);
        if graph.is_connected() {
            return graph;
        }
        join(&mut links, &graph.components(), rng);
    }
    unreachable!("a switch joins two components unless both links are bridges, which are rare")
}

/// Tries random switches, so that all simple graphs become equally likely.
fn mix(links: &mut Links, rng: &mut Rng) {
    let count = links.list.len() as u64;
    let switches = if count > 1 { SWITCHES } else { 0 };
    for _ in 0..switches {
        // `random` determines both the other link and whether its ends are swapped.
        let one = rng.below(count) as usize;
        let random = rng.below(2 * count);
        links.switch(one, (random / 2) as usize, random % 2 == 1);
    }
}

/// Joins the components: chooses a random link in each component, and switches it with the one in
/// the next component.
fn join(links: &mut Links, components: &[u32], rng: &mut Rng) {
    // A uniform choice among the links of each component (Vitter 1985, algorithm R with a sample of
    // one).
    let mut chosen: BTreeMap<u32, Reservoir> = BTreeMap::new();
    for (index, &(a, _)) in links.list.iter().enumerate() {
        let Reservoir { count, choice } = chosen.entry(components[a as usize]).or_default();
        *count += 1;
        if rng.below(*count) == 0 {
            *choice = index;
        }
    }
    let indices: Vec<_> = chosen.into_values().map(|reservoir| reservoir.choice).collect();
    for pair in indices.windows(2) {
        let is_switched = links.switch(pair[0], pair[1], false);
        assert!(is_switched, "a switch must be possible, because no link joins two components");
    }
}

/// A random one of the links seen so far.
#[derive(Default)]
struct Reservoir {
    /// The number of links seen.
    count: u64,
    /// The index of the chosen link.
    choice: usize,
}

/// The links of an unfinished graph, as a list and by node.
struct Links {
    degree: usize,
    list: Vec<(u32, u32)>,
    /// `degree` slots for the neighbours of each node.
    neighbours: Vec<u32>,
    /// The number of neighbours that each node has so far.
    counts: Vec<u32>,
}

impl Links {
    fn new(peers: u32, degree: u32) -> Self {
        let slots = peers as usize * degree as usize;
        Self {
            degree: degree as usize,
            list: Vec::with_capacity(slots / 2),
            neighbours: vec![0; slots],
            counts: vec![0; peers as usize],
        }
    }

    fn neighbours_of(&self, peer: u32) -> &[u32] {
        let start = peer as usize * self.degree;
        &self.neighbours[start..start + self.counts[peer as usize] as usize]
    }

    /// Whether two nodes can be linked: they are different and not linked yet.
    fn may_link(&self, a: u32, b: u32) -> bool {
        a != b && !self.neighbours_of(a).contains(&b)
    }

    /// Makes two nodes neighbours. Does not change `list`.
    fn add(&mut self, a: u32, b: u32) {
        for (peer, other) in [(a, b), (b, a)] {
            self.neighbours[peer as usize * self.degree + self.counts[peer as usize] as usize] =
                other;
            self.counts[peer as usize] += 1;
        }
    }

    /// Makes two nodes no longer neighbours. Does not change `list`.
    fn remove(&mut self, a: u32, b: u32) {
        for (peer, other) in [(a, b), (b, a)] {
            let start = peer as usize * self.degree;
            let position =
                self.neighbours_of(peer).iter().position(|&neighbour| neighbour == other);
            let index = position.expect("the nodes are linked");
            self.counts[peer as usize] -= 1;
            self.neighbours.swap(start + index, start + self.counts[peer as usize] as usize);
        }
    }

    /// Replaces the links (a, b) at index `one` and (x, y) at index `other` by (a, x) and (b, y).
    /// If `is_swapped`, x and y are exchanged first. Returns false and does nothing if a new link
    /// would be a loop or a duplicate, or if both indices are equal.
    fn switch(&mut self, one: usize, other: usize, is_swapped: bool) -> bool {
        let (a, b) = self.list[one];
        let (x, y) = self.list[other];
        let (x, y) = if is_swapped { (y, x) } else { (x, y) };
        if one == other || !self.may_link(a, x) || !self.may_link(b, y) {
            return false;
        }
        self.remove(a, b);
        self.remove(x, y);
        self.add(a, x);
        self.add(b, y);
        self.list[one] = (a, x);
        self.list[other] = (b, y);
        true
    }

    /// Replaces the link (x, y) at `index` by (a, x) and (b, y), for two stubs a and b that cannot
    /// be linked to each other. If `is_swapped`, x and y are exchanged first. Returns false and
    /// does nothing if a new link would be a loop or a duplicate.
    fn insert(&mut self, a: u32, b: u32, index: usize, is_swapped: bool) -> bool {
        let (x, y) = self.list[index];
        let (x, y) = if is_swapped { (y, x) } else { (x, y) };
        if !self.may_link(a, x) || !self.may_link(b, y) {
            return false;
        }
        self.remove(x, y);
        self.add(a, x);
        self.add(b, y);
        self.list[index] = (a, x);
        self.list.push((b, y));
        true
    }
}

/// Pairs the stubs and repairs loops and duplicate links. The graph may not be connected.
fn pairing(peers: u32, degree: u32, rng: &mut Rng) -> Links {
    'attempt: for _ in 0..ATTEMPTS_MAX {
        let mut links = Links::new(peers, degree);
        let mut stubs: Vec<u32> =
            (0..peers).flat_map(|peer| (0..degree).map(move |_| peer)).collect();
        rng.shuffle(&mut stubs);
        let mut rejected = Vec::new();
        for pair in stubs.chunks_exact(2) {
            let a = pair[0];
            let b = pair[1];
            if links.may_link(a, b) {
                links.add(a, b);
                links.list.push((a, b));
            } else {
                rejected.push((a, b));
            }
        }
        for (a, b) in rejected {
            let mut tries = 0;
            loop {
                let count = links.list.len() as u64;
                if tries == TRIES_MAX || count == 0 {
                    continue 'attempt;
                }
                tries += 1;
                let random = rng.below(2 * count);
                if links.insert(a, b, (random / 2) as usize, random % 2 == 1) {
                    break;
                }
            }
        }
        mix(&mut links, rng);
        return links;
    }
    unreachable!(
        "the graph has at most half of all possible links, so most pairs can be repaired quickly"
    )
}

/// The graph that has exactly those links that are missing in `links`.
fn complement(peers: u32, links: &Links) -> Graph {
    let mut list = Vec::new();
    let mut is_linked = vec![false; peers as usize];
    for a in 0..peers {
        links.neighbours_of(a).iter().for_each(|&b| is_linked[b as usize] = true);
        list.extend((a + 1..peers).filter(|&b| !is_linked[b as usize]).map(|b| (a, b)));
        links.neighbours_of(a).iter().for_each(|&b| is_linked[b as usize] = false);
    }
    Graph::new(peers, &list)
}

/// The maximum degree of a graph that is built from stubs. Neighbours are searched linearly, which
/// is fastest for short lists. With the maximum degree, the search takes seconds.
const DEGREE_MAX: u32 = 512;
/// The number of random switches: ten per link in a graph with 1,000 links. In larger graphs the
/// share of repaired pairs is too small to matter.
const SWITCHES: u32 = 10_000;
/// The number of attempts before giving up. The first one almost always succeeds.
const ATTEMPTS_MAX: u32 = 1_000;
/// The number of links that are tried to repair one pair, before a new attempt begins.
const TRIES_MAX: u32 = 100_000;
