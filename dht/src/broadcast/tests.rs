//! Tests of one node. `scenario/tests/overlays` counts the messages of whole networks.

use super::*;
use crate::gossip::GossipVerdict;
use crate::testing::{Note, at, id, node};

#[test]
fn each_finger_within_the_limit_gets_the_arc_up_to_the_next() {
    let arcs = |limit| {
        divide_arc(node(200).id, [210, 210, 250, 20, 90].map(node).into_iter(), node(limit).id)
    };
    let arc = |to, limit| (PeerId(to), Span::Before(node(limit).id));
    assert_eq!(arcs(200), [arc(90, 200), arc(20, 90), arc(250, 20), arc(210, 250)]);
    assert_eq!(arcs(20), [arc(250, 20), arc(210, 250)]);
    assert_eq!(arcs(210), []);
}

#[test]
fn each_bucket_below_the_height_gets_beta_delegates_and_failed_contacts_come_last() {
    let contact =
        |(number, failures)| BucketContact { id: node(number).id, peer: PeerId(number), failures };
    let contacts = [(0x80, 1), (0x81, 0), (0x82, 0), (0x40, 1), (0x01, 0)].map(contact);
    let chosen = |height, beta| {
        let rng = &mut Rng::new(1, 0, "kadcast");
        let mut chosen = delegates(Id::ZERO, contacts.into_iter(), height, beta, rng);
        chosen.sort_by_key(|(peer, _)| *peer);
        chosen
    };
    let subtree = |to, height| (PeerId(to), Span::Subtree(height));
    let near = [subtree(0x01, 248), subtree(0x40, 254)];
    assert_eq!(chosen(256, 2), [near, [subtree(0x81, 255), subtree(0x82, 255)]].concat());
    assert_eq!(chosen(256, 1).len(), 3);
    assert_eq!(chosen(255, 2), near);
    assert_eq!(chosen(0, 2), []);
}

#[test]
fn an_item_is_passed_on_once_and_only_if_the_host_accepts_it() {
    let mut node = Broadcast::new(Params::new(Dht::Kademlia, Rng::new(1, 0, "kadcast")));
    let span = Span::Subtree(9);
    let verdict = |note, verdict| Command::Verdict { id: id(note), verdict };
    for note in [7, 8] {
        assert!(node.receive(at(0), PeerId(1), Note(note), span).is_some());
    }
    assert_eq!(node.receive(at(0), PeerId(2), Note(7), Span::Subtree(3)), None);
    let duty = Duty { item: Note(7), span: Some(span) };
    assert_eq!(node.command(at(0), verdict(7, GossipVerdict::Accept)), Some(duty));
    assert_eq!(node.command(at(0), verdict(8, GossipVerdict::Reject)), None);
    assert_eq!(node.command(at(0), Command::Publish(Note(7))), None);
    let own = Duty { item: Note(9), span: None };
    assert_eq!(node.command(at(0), Command::Publish(Note(9))), Some(own));
}
