//! Chord's ring as its paper defines it, and networks that have formed one.

use synod_dht::{Id, Node};

use crate::network::Network;

/// The first of `nodes`, which are ordered by id, at or after a key.
pub(crate) fn owner(nodes: &[Node], key: Id) -> Node {
    nodes[nodes.partition_point(|node| node.id < key) % nodes.len()]
}

/// A ring in which every predecessor, successor and finger is right. As in the paper, a round takes
/// 30 seconds and refreshes all fingers. `fields` are added to its scenario.
pub(crate) fn ring(seed: u64, peers: u32, successors: usize, fields: &str) -> Network {
    let fields = format!(
        "overlays.kinds = ['chord']
        overlays.round = '30 s'
        overlays.timeout = '500 ms'
        overlays.fingers-per-round = 256
        overlays.successors = {successors}
        {fields}"
    );
    let ring = Network::of_table(seed, peers, &fields);
    let live = ring.live();
    let online = ring.net().peers().filter(|peer| ring.net().is_up(*peer));
    assert_eq!(live.len(), online.count(), "every node must be on the ring");
    for (index, node) in live.iter().enumerate() {
        let chord = ring.routing(node.peer).and_then(|it| it.chord()).expect("it runs Chord");
        let after = |distance| live[(index + distance) % live.len()];
        assert_eq!(chord.predecessor(), Some(after(live.len() - 1)), "{node:?}");
        assert_eq!(chord.successors(), Vec::from_iter((1..=successors).map(after)), "{node:?}");
        let fingers = (0..Id::BITS).rev().map(|power| owner(&live, node.id.finger_start(power)));
        for finger in fingers.take_while(|finger| *finger != after(1)) {
            assert!(chord.fingers().contains(&finger), "{node:?} lacks the finger {finger:?}");
        }
    }
    ring
}
