//! Tests of the ring: joining, stabilisation, fingers, leaving, and merging rings.

use super::*;

#[test]
fn a_node_without_contacts_starts_a_ring_and_owns_every_key() {
    let mut host = TestHost::outside(params(100));
    assert_eq!(host.command(lookup(7)), [found(Err(Failure::Apart), 0, 0, 0, 0)]);
    let joined = Event::Joined { result: Ok(()), cost: Cost::default() };
    assert_eq!(host.command(Command::Join { via: vec![] }), [emitted(&joined)]);
    assert_eq!(host.command(lookup(7)), [found(Ok(node(100)), 0, 0, 0, 0)]);
    assert!(host.chord().successors().is_empty() && host.chord().is_member());
}

/// The node looks up its successor, avoiding itself, because others may still know it from an
/// earlier time on the ring.
#[test]
fn a_joining_node_finds_its_successor_stabilises_with_it_and_adopts_its_fingers() {
    let mut host = TestHost::outside(params(100));
    assert_eq!(
        host.command(Command::Join { via: nodes(&[20]) }),
        [sent(20, &step(1, 100, &[100]))]
    );
    assert_eq!(
        host.receive(20, Message::Next { number: 1, node: node(70) }),
        [sent(70, &step(2, 100, &[100]))]
    );
    let stabilise = Message::Stabilise { number: 3, node: node(100), seen: 0 };
    let owner = Message::Owner { number: 2, node: node(120), more: vec![] };
    assert_eq!(host.receive(70, owner), [sent(120, &stabilise)]);
    assert!(!host.chord().is_member(), "a node must not join before its successor has answered");
    let successors = nodes(&[160, 220, 20, 70]);
    let stable =
        Message::Stable { number: 3, version: 7, predecessor: Some(node(100)), successors };
    let joined = Event::Joined {
        result: Ok(()),
        cost: Cost { hops: 2, messages: 3, asked: 2, timeouts: 0 },
    };
    assert_eq!(
        host.receive(120, stable),
        [emitted(&joined), sent(120, &Message::Table { number: 4 })]
    );
    assert_eq!(
        host.chord().successors(),
        nodes(&[120, 160, 220]),
        "expected the successor and those after it"
    );
    // The nearest of the reported fingers are adopted. The finger for 2^253 (from 132 on) is
    // checked first.
    let tabled = Message::Tabled { number: 4, fingers: nodes(&[160, 170, 70]) };
    assert_eq!(host.receive(120, tabled), [sent(160, &Message::Ping { number: 5 })]);
    // 160 is right, because its predecessor 120 is nearer than 132. For 2^254 (from 164 on), 170 is
    // the first known node.
    let pong = |number, predecessor| Message::Pong { number, predecessor: Some(node(predecessor)) };
    assert_eq!(host.receive(160, pong(5, 120)), [sent(170, &Message::Ping { number: 6 })]);
    // The predecessor of 170, 166, is a better finger.
    assert_eq!(host.receive(170, pong(6, 166)), [sent(166, &Message::Ping { number: 7 })]);
    // For 2^255 (from 228 on), 70 is known, 20 is better, and 240 is better still.
    assert_eq!(host.receive(166, pong(7, 160)), [sent(70, &Message::Ping { number: 8 })]);
    assert_eq!(host.receive(70, pong(8, 20)), [sent(20, &Message::Ping { number: 9 })]);
    assert_eq!(host.receive(20, pong(9, 240)), [sent(240, &Message::Ping { number: 10 })]);
    assert_eq!(host.receive(240, pong(10, 220)), Vec::<String>::new());
    assert_eq!(host.chord().fingers(), nodes(&[120, 160, 166, 240]));
}

#[test]
fn a_join_fails_if_no_contact_finds_the_successor() {
    let mut host = TestHost::outside(params(100));
    assert_eq!(
        host.command(Command::Join { via: nodes(&[20, 30]) }),
        [sent(20, &step(1, 100, &[100]))]
    );
    assert_eq!(
        host.command(Command::Join { via: vec![] }),
        [emitted(&Event::Joined { result: Err(Failure::Busy), cost: Cost::default() })]
    );
    assert_eq!(
        host.receive(20, Message::Helpless { number: 1 }),
        [sent(30, &step(2, 100, &[100]))]
    );
    let failed = Event::Joined {
        result: Err(Failure::Silence),
        cost: Cost { hops: 0, messages: 2, asked: 2, timeouts: 1 },
    };
    assert_eq!(host.advance(SECOND), [emitted(&failed)]);
    assert_eq!(host.host.next_deadline(), None);
}

#[test]
fn a_new_first_successor_replaces_a_finger_at_the_same_distance() {
    let mut host = TestHost::member();
    host.receive(120, Message::Between { node: node(118) });
    let number = host.last_number();
    let successors = nodes(&[120, 160, 220]);
    host.receive(
        118,
        Message::Stable { number, version: 3, predecessor: Some(node(100)), successors },
    );
    assert_eq!(host.chord().fingers(), nodes(&[120, 160, 220, 20]));
    next_round(&mut host);
    // Both 118 and 120 are at a distance of 2^252 or more (from 116 on) and below 2^253. If 120
    // remained the finger, it would never be checked.
    assert_eq!(host.chord().fingers(), nodes(&[118, 160, 220, 20]));
}

#[test]
fn the_lookup_of_a_new_finger_avoids_the_failed_one() {
    let mut host = TestHost::member();
    let number = host.last_number();
    let effects = next_round(&mut host);
    let stabilise = Message::Stabilise { number: number + 1, node: node(100), seen: 7 };
    assert_eq!(effects, [sent(120, &stabilise), sent(160, &Message::Ping { number: number + 2 })]);
    host.receive(120, Message::Same { number: number + 1 });
    // 120 may not have noticed that 160 has failed, and would name it again.
    assert_eq!(host.advance(SECOND / 2), [sent(120, &step(number + 3, 132, &[160]))]);
}

#[test]
fn a_successor_that_is_dropped_while_its_answer_is_under_way_is_asked_again() {
    let mut host = TestHost::member();
    let hello = |position| Message::Hello { node: node(position) };
    let stabilise = |number, seen| Message::Stabilise { number, node: node(100), seen };
    let stable = |number| Message::Stable {
        number,
        version: 9,
        predecessor: Some(node(120)),
        successors: nodes(&[220, 20, 100]),
    };
    // A read is lost on its way to 120, and times out during a stabilisation.
    let quorum = Quorum::new(1, 1).expect("one of one");
    host.command(Command::Get { query: QueryId(1), key: id(110), quorum });
    host.advance(SECOND / 4);
    let number = host.last_number() + 1;
    assert_eq!(host.receive(120, hello(120)), [sent(120, &stabilise(number, 7))]);
    assert!(host.advance(SECOND / 3).contains(&sent(160, &stabilise(number + 1, 0))));
    host.receive(160, stable(number + 1));
    host.receive(120, Message::Same { number });
    assert_eq!(host.chord().successors(), nodes(&[160, 220, 20]));

    // Asked for changes since version 9, 160 would never name 120 again.
    let number = host.last_number() + 1;
    assert_eq!(host.receive(160, hello(160)), [sent(160, &stabilise(number, 0))]);
    assert!(host.receive(160, stable(number)).contains(&sent(120, &stabilise(number + 1, 0))));
}

#[test]
fn stabilise_is_answered_with_changed_neighbours_and_a_nearer_predecessor_is_adopted() {
    let mut host = TestHost::member();
    let version = host.chord().ring.version();
    let stabilise = |position, seen| Message::Stabilise { number: 1, node: node(position), seen };
    assert_eq!(host.receive(20, stabilise(20, version)), [sent(20, &Message::Same { number: 1 })]);
    let stable = |version, predecessor| Message::Stable {
        number: 1,
        version,
        predecessor: Some(node(predecessor)),
        successors: nodes(&[120, 160, 220]),
    };
    assert_eq!(host.receive(20, stabilise(20, version - 1)), [sent(20, &stable(version, 20))]);
    // 70 is nearer than 20, which is notified.
    assert_eq!(
        host.receive(70, stabilise(70, 0)),
        [sent(20, &Message::Between { node: node(70) }), sent(70, &stable(version + 1, 70))]
    );
    // 30 is farther than 70, and can be the predecessor only if 70 has failed. Therefore 70 is
    // pinged.
    let ping = Message::Ping { number: host.last_number() + 1 };
    assert_eq!(
        host.receive(30, stabilise(30, 0)),
        [sent(70, &ping), sent(30, &stable(version + 1, 70))]
    );
    host.advance(SECOND);
    assert_eq!(host.chord().predecessor(), None);
    host.receive(30, stabilise(30, 0));
    assert_eq!(host.chord().predecessor(), Some(node(30)));
}

#[test]
fn a_nearer_successor_is_adopted_after_it_has_answered() {
    let mut host = TestHost::member();
    let number = host.last_number() + 1;
    let stabilise = Message::Stabilise { number, node: node(100), seen: 0 };
    assert_eq!(host.receive(120, Message::Between { node: node(110) }), [sent(110, &stabilise)]);
    assert_eq!(host.chord().successors(), nodes(&[120, 160, 220]));
    let stable = Message::Stable {
        number,
        version: 3,
        predecessor: Some(node(100)),
        successors: nodes(&[120, 160]),
    };
    // The old successor and the predecessor are notified.
    assert_eq!(
        host.receive(110, stable),
        [
            sent(120, &Message::Between { node: node(110) }),
            sent(20, &Message::Hello { node: node(100) })
        ]
    );
    assert_eq!(host.chord().successors(), nodes(&[110, 120, 160]));
    // A node that may be the successor is sent `Stabilise`. A node that may be the predecessor is
    // sent `Hello`.
    let stabilise = Message::Stabilise { number: number + 1, node: node(100), seen: 0 };
    assert_eq!(host.receive(105, Message::Hello { node: node(105) }), [sent(105, &stabilise)]);
    assert_eq!(
        host.receive(20, Message::Between { node: node(60) }),
        [sent(60, &Message::Hello { node: node(100) })]
    );
}

#[test]
fn a_successor_that_leaves_two_requests_unanswered_is_replaced_by_the_next() {
    let mut host = TestHost::member_with(Params { fingers_per_round: 0, ..params(100) });
    let number = host.last_number() + 1;
    let stabilise = |number, seen| Message::Stabilise { number, node: node(100), seen };
    while host.last_number() < number {
        assert!(host.now < Time::from_secs(46), "a round must start within 46 seconds");
        host.advance(SECOND / 10);
    }
    let mut effects = vec![];
    while host.last_number() < number + 2 {
        effects.extend(host.advance(SECOND / 10));
    }
    // The known version belongs to 120. Version 0 makes 160 send its neighbours in any case.
    assert_eq!(
        effects,
        [sent(120, &stabilise(number + 1, 7)), sent(160, &stabilise(number + 2, 0))]
    );
    assert_eq!(host.chord().successors(), nodes(&[160, 220]));
}

#[test]
fn a_leaving_node_tells_its_neighbours_and_fails_its_lookups() {
    let mut host = TestHost::member();
    host.command(lookup(15));
    assert_eq!(
        host.command(Command::Leave),
        [
            sent(20, &Message::Leave),
            sent(120, &Message::Leave),
            found(Err(Failure::Apart), 0, 1, 1, 0),
            emitted(&Event::Left)
        ]
    );
    assert!(!host.chord().is_member());
    assert_eq!(host.host.next_deadline(), None);
    assert_eq!(host.receive(9, step(1, 15, &[])), [sent(9, &Message::Helpless { number: 1 })]);
}

#[test]
fn a_successor_that_leaves_is_replaced_by_the_next() {
    let mut host = TestHost::member();
    let stabilise = Message::Stabilise { number: host.last_number() + 1, node: node(100), seen: 0 };
    assert_eq!(host.receive(120, Message::Leave), [sent(160, &stabilise)]);
    assert_eq!(host.chord().successors(), nodes(&[160, 220]));
}

#[test]
fn invalid_and_unsolicited_messages_are_rejected() {
    let mut host = TestHost::member();
    let inconsistent = Node { id: id(100), peer: PeerId(9) };
    let step = |count, avoid_len| Message::Step {
        number: 1,
        key: id(1),
        count,
        avoid: vec![id(1); avoid_len],
    };
    let table = [
        (Message::Between { node: inconsistent }, Reject::NodeForeign),
        (Message::Between { node: node(99) }, Reject::Unsolicited),
        (Message::Fetched { number: 1, entries: vec![] }, Reject::Unsolicited),
        (Message::Hello { node: node(8) }, Reject::NodeForeign),
        (Message::Hello { node: inconsistent }, Reject::NodeForeign),
        (Message::Helpless { number: 1 }, Reject::Unsolicited),
        (Message::Next { number: 1, node: node(1) }, Reject::Unsolicited),
        (Message::Offer { number: 1, keys: vec![] }, Reject::QueryList),
        (Message::Offer { number: 1, keys: vec![(id(1), 0), (id(1), 0)] }, Reject::QueryList),
        (Message::Owner { number: 1, node: node(1), more: vec![] }, Reject::Unsolicited),
        (Message::Pong { number: 1, predecessor: None }, Reject::Unsolicited),
        (Message::Same { number: 1 }, Reject::Unsolicited),
        (Message::Stabilise { number: 1, node: node(8), seen: 0 }, Reject::NodeForeign),
        (Message::Stabilise { number: 1, node: inconsistent, seen: 0 }, Reject::NodeForeign),
        (step(0, 0), Reject::QueryList),
        (step(Quorum::REPLICAS_MAX + 1, 0), Reject::QueryList),
        (step(1, AVOIDED_MAX + 1), Reject::QueryList),
        (Message::Stored { number: 1, kept: true }, Reject::Unsolicited),
        (Message::Tabled { number: 1, fingers: vec![] }, Reject::Unsolicited),
        (Message::Wanted { number: 1, keys: 0 }, Reject::Unsolicited),
    ];
    for (message, reason) in table {
        assert_eq!(host.receive(9, message.clone()), rejected(9, reason), "{message:?}");
    }
    // The greatest allowed values are accepted.
    assert_eq!(host.receive(9, step(Quorum::REPLICAS_MAX, AVOIDED_MAX)).len(), 1);
    assert!(host.receive(9, step(Quorum::REPLICAS_MAX, AVOIDED_MAX))[0].starts_with("send"));
}

#[test]
fn a_successor_that_reports_impossible_neighbours_is_rejected() {
    let inconsistent = Node { id: id(100), peer: PeerId(9) };
    let table = [
        (nodes(&[200, 190]), None, Reject::NodePlace),
        (nodes(&[160, 160]), None, Reject::NodePlace),
        (nodes(&[110]), None, Reject::NodePlace),
        (nodes(&[160]), Some(node(110)), Reject::NodePlace),
        (vec![inconsistent], None, Reject::NodeForeign),
        (vec![], Some(inconsistent), Reject::NodeForeign),
        (vec![node(160); SUCCESSORS_MAX + 1], None, Reject::QueryList),
    ];
    for (successors, predecessor, reason) in table {
        let mut host = TestHost::member();
        host.receive(120, Message::Between { node: node(110) });
        let number = host.last_number();
        let stable = Message::Stable { number, version: 1, predecessor, successors };
        let effects = host.receive(110, stable);
        assert_eq!(effects[..1], rejected(110, reason), "{effects:?}");
        assert_eq!(host.chord().successors(), nodes(&[120, 160, 220]));
    }
}

#[test]
fn lost_nodes_are_remembered_and_asked_for_this_nodes_successor() {
    let mut host = TestHost::member();
    let via: Vec<Node> = (0..=LOST_NODES_MAX as u8).map(|position| node(position + 1)).collect();
    host.command(Command::Join { via });
    assert_eq!(host.chord().lost.len(), LOST_NODES_MAX);
    // Every fourth round queries a lost node. Six rounds take at most 270 seconds.
    let effects = host.advance(Duration::from_secs(6 * 46));
    // The identifier of this node begins with 100, which is 64 in hexadecimal.
    let asks_for_successor =
        |text: &String| text.contains("Step") && text.contains("key: 64000000");
    assert!(effects.iter().any(asks_for_successor), "{effects:?}");
    assert_eq!(host.chord().lost.len(), LOST_NODES_MAX);
}
