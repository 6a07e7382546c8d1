//! The results that a search must find. They are computed from the links and the shared items,
//! independently of what the search protocol finds.

use std::collections::{BTreeSet, VecDeque};

use synod_dht::Node;
use synod_dht::search::Question;
use synod_machine::{Bytes, PeerId};
use synod_sim::NetOf;

use super::{SearchExperiment, SearchProtocol, SearchRecord};

/// A peer and the hash of an item that it shares.
pub(super) type SharedItem = (PeerId, Bytes<32>);

/// All peers within `hops` hops of a peer, without the peer itself. `neighbours` returns the peers
/// to which a peer forwards queries.
pub(super) fn reachable(
    from: PeerId,
    hops: u32,
    mut neighbours: impl FnMut(PeerId) -> Vec<PeerId>,
) -> BTreeSet<PeerId> {
    let mut reached = BTreeSet::from([from]);
    let mut queue = VecDeque::from([(from, 0)]);
    while let Some((peer, distance)) = queue.pop_front() {
        if distance == hops {
            continue;
        }
        for other in neighbours(peer) {
            if reached.insert(other) {
                queue.push_back((other, distance + 1));
            }
        }
    }
    reached.remove(&from);
    reached
}

/// The items of these peers that match the question.
pub(super) fn matching_items<M: SearchProtocol, F: FnMut(Node) -> M::Params>(
    experiment: &SearchExperiment<M, F>,
    peers: impl IntoIterator<Item = PeerId>,
    question: &Question,
) -> BTreeSet<SharedItem> {
    let of = |peer| {
        experiment
            .shared(peer)
            .filter(|item| question.is_answered_by(item))
            .map(move |item| (peer, item.hash))
    };
    peers.into_iter().flat_map(of).collect()
}

/// The items that a search reported.
pub(super) fn found_items(record: &SearchRecord) -> BTreeSet<SharedItem> {
    record.hits.iter().map(|hit| (hit.holder, hit.hash)).collect()
}

/// Checks that a search has ended exactly once, with the number of hits that it reported. A search
/// whose peer has crashed need not end.
pub(super) fn check_ended<M: SearchProtocol, F: FnMut(Node) -> M::Params>(
    experiment: &SearchExperiment<M, F>,
    net: &NetOf<SearchExperiment<M, F>>,
    number: usize,
) -> Result<(), String> {
    let record = &experiment.searches()[number];
    if record.surplus > 0 {
        return Err(format!("search {number} of {:?} reported events after its end", record.peer));
    }
    let reported = record.hits.len();
    if found_items(record).len() < reported {
        return Err(format!("search {number} of {:?} reported a hit twice", record.peer));
    }
    match &record.ended {
        Some((_, _, Ok(hits))) if usize::from(*hits) != reported => Err(format!(
            "search {number} of {:?} ended with {hits} hits but reported {reported}",
            record.peer
        )),
        Some((_, _, Err(failure))) if reported > 0 => Err(format!(
            "search {number} of {:?} reported {reported} hits but failed: {failure}",
            record.peer
        )),
        None if net.is_up(record.peer) && experiment.start_count(record.peer) == record.life => {
            Err(format!("search {number} of {:?} did not end", record.peer))
        }
        None | Some(_) => Ok(()),
    }
}
