use alloc::vec;

use super::*;
use crate::gossip::GossipVerdict;
use crate::testing::{Note, at, id, message_from, receive, sent, step};

type Sent = Vec<(Vec<u32>, Message<Note>)>;

/// A peer with the neighbours 1 to 3, of which these have pruned it.
fn peer(lazy: &[u32]) -> Plumtree<Note> {
    let mut peer = Plumtree::restore(Params::new(Rng::new(1, 0, "tree")), core::iter::empty());
    (1..=3).for_each(|other| drop(step(&mut peer, at(0), Input::PeerUp(PeerId(other)))));
    lazy.iter().for_each(|other| drop(receive(&mut peer, 0, *other, Message::Prune)));
    peer
}

/// Lets a note arrive and accepts it.
fn accept(peer: &mut Plumtree<Note>, millis: u64, from: u32, note: u8) -> Sent {
    receive(peer, millis, from, Message::Push(Note(note)));
    let verdict = Command::Verdict { id: id(note), verdict: GossipVerdict::Accept };
    sent(peer, at(millis), Input::Command(verdict))
}

fn fire(peer: &mut Plumtree<Note>, millis: u64) -> Sent {
    sent(peer, at(millis), Input::Timer(Timer::Round))
}

#[test]
fn items_go_over_eager_links_at_once_and_their_ids_over_lazy_links_together() {
    let mut peer = peer(&[3]);
    assert_eq!(accept(&mut peer, 0, 1, 7), [(vec![2], Message::Push(Note(7)))]);
    assert_eq!(accept(&mut peer, 400, 2, 8), [(vec![1], Message::Push(Note(8)))]);
    assert_eq!(fire(&mut peer, 500), [(vec![3], Message::IHave(vec![id(7), id(8)]))]);
    assert_eq!(fire(&mut peer, 1_000), []);
}

#[test]
fn a_duplicate_prunes_its_link() {
    let mut peer = peer(&[]);
    accept(&mut peer, 0, 1, 7);
    let duplicate = message_from(2, Message::Push(Note(7)));
    assert_eq!(sent(&mut peer, at(1), duplicate), [(vec![2], Message::Prune)]);
    assert_eq!(Vec::from_iter(peer.eager_peers()), [PeerId(1), PeerId(3)]);
}

#[test]
fn an_announced_item_that_does_not_come_is_requested_from_one_announcer_after_the_other() {
    let mut peer = peer(&[2, 3]);
    receive(&mut peer, 0, 3, Message::IHave(vec![id(7), id(8)]));
    receive(&mut peer, 10, 2, Message::IHave(vec![id(7)]));
    receive(&mut peer, 900, 1, Message::Push(Note(8)));
    let request = |to| [(vec![to], Message::Graft), (vec![to], Message::IWant(vec![id(7)]))];
    assert_eq!(fire(&mut peer, 1_000), request(3));
    assert_eq!(fire(&mut peer, 2_000), request(2));
    assert_eq!(fire(&mut peer, 3_000), []);
    assert_eq!(peer.eager_peers().count(), 3);
}

#[test]
fn a_neighbour_that_grafts_hears_of_the_latest_items_and_gets_those_that_it_wants() {
    let mut peer = peer(&[3]);
    accept(&mut peer, 0, 1, 7);
    let graft = message_from(3, Message::Graft);
    assert_eq!(sent(&mut peer, at(1), graft), [(vec![3], Message::IHave(vec![id(7)]))]);
    let want = || message_from(3, Message::IWant(vec![id(6), id(7)]));
    for _ in 0..RETRANSMISSIONS_MAX {
        assert_eq!(sent(&mut peer, at(2), want()), [(vec![3], Message::Push(Note(7)))]);
    }
    assert_eq!(step(&mut peer, at(3), want()), ["reject p3: too_many"]);
}

#[test]
fn the_announcements_of_a_neighbour_are_bounded_and_end_with_its_connection() {
    let ids = |first: u8| {
        let id = |number: usize| {
            let mut id = id(first);
            id.0[..8].copy_from_slice(&(number as u64).to_le_bytes());
            id
        };
        Message::IHave((0..IDS_MAX).map(id).collect())
    };
    let mut peer = peer(&[3]);
    receive(&mut peer, 0, 3, ids(1));
    receive(&mut peer, 0, 3, ids(2));
    assert_eq!(peer.missing.len(), IDS_MAX);
    step(&mut peer, at(1), Input::PeerDown(PeerId(3)));
    assert_eq!(fire(&mut peer, 1_000), []);
    assert!(peer.missing.is_empty());
}
