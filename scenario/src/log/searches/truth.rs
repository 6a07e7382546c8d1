//! Which node is responsible for a key, computed from the ids of all peers.

use synod_dht::content_routing::Dht;
use synod_dht::{Id, Node};
use synod_machine::{Bytes, PeerId};

/// The nodes of all peers, online or not, in the order of their ids.
#[derive(Debug)]
pub struct Ring(Vec<Node>);

impl Ring {
    /// Sorts the nodes.
    pub fn new(nodes: &[Node]) -> Self {
        let mut nodes = nodes.to_vec();
        nodes.sort_unstable();
        Self(nodes)
    }

    /// Chord's owner of a key, or the node that is closest to it in Kademlia.
    pub fn responsible(
        &self,
        table: Dht,
        key: Id,
        is_up: &dyn Fn(PeerId) -> bool,
    ) -> Option<PeerId> {
        match table {
            Dht::Chord => {
                let (before, after) = self.0.split_at(self.0.partition_point(|it| it.id < key));
                after.iter().chain(before).map(|node| node.peer).find(|peer| is_up(*peer))
            }
            Dht::Kademlia => closest(&self.0, key, 0, is_up),
        }
    }
}

/// The nodes are sorted, and their ids agree in the first `depth` bits.
fn closest(nodes: &[Node], key: Id, depth: u32, is_up: &dyn Fn(PeerId) -> bool) -> Option<PeerId> {
    if nodes.len() <= 1 || depth == Id::BITS {
        return nodes.iter().map(|node| node.peer).find(|peer| is_up(*peer));
    }
    let has_bit = |id: Id| Bytes::from(id).0[depth as usize / 8] & (0x80 >> (depth % 8)) != 0;
    let (zeros, ones) = nodes.split_at(nodes.partition_point(|node| !has_bit(node.id)));
    let halves = if has_bit(key) { [ones, zeros] } else { [zeros, ones] };
    halves.into_iter().find_map(|half| closest(half, key, depth + 1, is_up))
}

#[cfg(test)]
mod tests {
    use synod_machine::Rng;

    use super::*;
    use crate::keys::node_of;

    #[test]
    fn the_responsible_node_is_the_nearest_online_one_by_the_table_s_distance() {
        let nodes: Vec<Node> = (0..100).map(|peer| node_of(1, PeerId(peer))).collect();
        let ring = Ring::new(&nodes);
        let is_up = |peer: PeerId| peer.0.is_multiple_of(3);
        let online = || nodes.iter().filter(|node| is_up(node.peer));
        let mut rng = Rng::new(1, 0, "keys");
        for key in (0..200).map(|_| Id::random(&mut rng)).chain([nodes[3].id]) {
            let owner = online().min_by_key(|node| key.clockwise(node.id)).map(|it| it.peer);
            let closest = online().min_by_key(|node| key.xor(node.id)).map(|it| it.peer);
            assert_eq!(ring.responsible(Dht::Chord, key, &is_up), owner);
            assert_eq!(ring.responsible(Dht::Kademlia, key, &is_up), closest);
        }
        assert_eq!(ring.responsible(Dht::Kademlia, Id::ZERO, &|_| false), None);
    }
}
