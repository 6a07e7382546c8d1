//! Tests of lookups.

use super::*;

#[test]
fn a_step_is_answered_with_the_owner_or_else_with_a_nearer_node() {
    let mut host = TestHost::member();
    let owner = |position, more: &[u8]| Message::Owner {
        number: 1,
        node: node(position),
        more: nodes(more),
    };
    let next = |position| Message::Next { number: 1, node: node(position) };
    let table = [
        // (key, number of nodes to find, nodes to avoid, answer)
        (100, 1, vec![], owner(100, &[])),
        (21, 1, vec![], owner(100, &[])),
        (60, 3, vec![], owner(100, &[120, 160])),
        (101, 1, vec![], owner(120, &[])),
        (120, 1, vec![], owner(120, &[])),
        (121, 2, vec![], owner(160, &[220])),
        // If there are nodes to avoid, only the first successor that is not among them can be named
        // as the owner.
        (121, 3, vec![160], next(120)),
        (121, 1, vec![120, 160], owner(220, &[])),
        (221, 1, vec![], next(220)),
        (20, 1, vec![220], next(160)),
        (20, 1, vec![220, 160, 120], Message::Helpless { number: 1 }),
    ];
    for (key, count, avoid, answer) in table {
        let avoid: Vec<Id> = avoid.into_iter().map(id).collect();
        let request = Message::Step { number: 1, key: id(key), count, avoid };
        assert_eq!(host.receive(9, request.clone()), [sent(9, &answer)], "{request:?}");
    }
}

#[test]
fn without_the_shortcut_lookups_use_only_the_first_successor() {
    let mut host = TestHost::member_with(Params { shortcut: false, ..params(100) });
    let table = [
        (121, vec![], Message::Next { number: 1, node: node(120) }),
        (121, vec![120], Message::Owner { number: 1, node: node(160), more: vec![] }),
        (101, vec![], Message::Owner { number: 1, node: node(120), more: vec![] }),
        (219, vec![], Message::Next { number: 1, node: node(160) }),
    ];
    for (key, avoid, answer) in table {
        let avoid: Vec<Id> = avoid.into_iter().map(id).collect();
        let request = Message::Step { number: 1, key: id(key), count: 1, avoid };
        assert_eq!(host.receive(9, request.clone()), [sent(9, &answer)], "{request:?}");
    }
}

#[test]
fn an_iterative_lookup_avoids_nodes_that_do_not_answer() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    assert_eq!(host.command(lookup(15)), [sent(220, &step(first, 15, &[]))]);
    let next = Message::Next { number: first, node: node(240) };
    assert_eq!(host.receive(220, next), [sent(240, &step(first + 1, 15, &[]))]);
    // 240 does not answer. 220 is asked for another next hop.
    assert_eq!(host.advance(SECOND / 2), [sent(220, &step(first + 2, 15, &[240]))]);
    let next = Message::Next { number: first + 2, node: node(230) };
    assert_eq!(host.receive(220, next), [sent(230, &step(first + 3, 15, &[240]))]);
    let owner = Message::Owner { number: first + 3, node: node(20), more: vec![] };
    assert_eq!(host.receive(230, owner), [sent(20, &Message::Ping { number: first + 4 })]);
    let pong = Message::Pong { number: first + 4, predecessor: Some(node(230)) };
    assert_eq!(host.receive(20, pong), [found(Ok(node(20)), 2, 5, 4, 1)]);
}

/// Starts a lookup of key 15 on a member, and answers it with this owner. Returns the host and the
/// number of the ping to the owner.
fn lookup_that_finds(owner: u8) -> (TestHost, u32) {
    let mut host = TestHost::member();
    host.command(lookup(15));
    let number = host.last_number();
    let answer = Message::Owner { number, node: node(owner), more: vec![] };
    assert_eq!(host.receive(220, answer), [sent(owner, &ping(number + 1))]);
    (host, number + 1)
}

fn ping(number: u32) -> Message {
    Message::Ping { number }
}

fn pong(number: u32, predecessor: u8) -> Message {
    Message::Pong { number, predecessor: Some(node(predecessor)) }
}

#[test]
fn a_lookup_ends_when_the_owner_has_answered_a_ping() {
    let (mut host, number) = lookup_that_finds(30);
    assert_eq!(host.receive(30, pong(number, 220)), [found(Ok(node(30)), 1, 2, 2, 0)]);
    // An owner in this node's own tables is pinged as well.
    let mut host = TestHost::member();
    let number = host.last_number() + 1;
    assert_eq!(host.command(lookup(110)), [sent(120, &ping(number))]);
    assert_eq!(host.receive(120, pong(number, 100)), [found(Ok(node(120)), 0, 1, 1, 0)]);
}

#[test]
fn a_node_that_has_joined_between_a_key_and_its_owner_is_the_new_owner() {
    let (mut host, number) = lookup_that_finds(30);
    assert_eq!(host.receive(30, pong(number, 17)), [sent(17, &ping(number + 1))]);
    assert_eq!(host.receive(17, pong(number + 1, 220)), [found(Ok(node(17)), 1, 3, 3, 0)]);
}

#[test]
fn an_owner_that_does_not_answer_is_pinged_twice_and_then_avoided() {
    let (mut host, number) = lookup_that_finds(30);
    assert_eq!(host.advance(SECOND / 2), [sent(30, &ping(number + 1))]);
    assert_eq!(host.receive(30, pong(number + 1, 220)), [found(Ok(node(30)), 1, 3, 2, 1)]);
    let (mut host, number) = lookup_that_finds(30);
    host.advance(SECOND / 2);
    assert_eq!(host.advance(SECOND / 2), [sent(220, &step(number + 2, 15, &[30]))]);
    let owner = Message::Owner { number: number + 2, node: node(40), more: vec![] };
    assert_eq!(host.receive(220, owner), [sent(40, &ping(number + 3))]);
    // 40 still names 30 as its predecessor. 30 is not pinged again.
    assert_eq!(host.receive(40, pong(number + 3, 30)), [found(Ok(node(40)), 1, 5, 3, 2)]);
}

#[test]
fn an_owner_that_named_itself_and_then_failed_is_not_asked_for_another_hop() {
    let (mut host, number) = lookup_that_finds(220);
    host.advance(SECOND / 2);
    assert_eq!(host.advance(SECOND / 2), [sent(160, &step(number + 2, 15, &[220]))]);
}

#[test]
fn a_supposed_owner_that_names_this_node_as_its_predecessor_is_not_the_owner() {
    let (mut host, number) = lookup_that_finds(110);
    // The key 15 also lies before this node (100), so that this node's own predecessor (20) is the
    // next candidate.
    assert_eq!(host.receive(110, pong(number, 100)), [sent(20, &ping(number + 1))]);
    assert_eq!(host.receive(20, pong(number + 1, 220)), [found(Ok(node(20)), 1, 3, 3, 0)]);
    // Without a predecessor, this node is the owner.
    let (mut host, _) = lookup_that_finds(20);
    host.step(Input::PeerDown(PeerId(20)));
    assert_eq!(host.chord().predecessor(), None);
    host.command(lookup(90));
    let number = host.last_number();
    let owner = Message::Owner { number, node: node(110), more: vec![] };
    assert_eq!(host.receive(220, owner), [sent(110, &ping(number + 1))]);
    let effects = host.receive(110, pong(number + 1, 100));
    // The identifier of this node begins with 100, which is 64 in hexadecimal.
    assert!(effects.iter().any(|text| text.contains("Ok(64000000")), "{effects:?}");
}

#[test]
fn an_owner_with_an_inconsistent_predecessor_is_rejected_and_avoided() {
    let (mut host, number) = lookup_that_finds(30);
    let predecessor = Some(Node { id: id(100), peer: PeerId(9) });
    let next_request = sent(220, &step(number + 1, 15, &[30]));
    let effects = host.receive(30, Message::Pong { number, predecessor });
    assert_eq!(effects, [rejected(30, Reject::NodeForeign), vec![next_request]].concat());
}

#[test]
fn a_request_to_an_unreachable_peer_fails_at_once() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    host.command(lookup(15));
    // 220 was also a successor, but not the first one. This node stores nothing, so that no repair
    // is due.
    assert_eq!(host.step(Input::PeerDown(PeerId(220))), [sent(160, &step(first + 1, 15, &[220]))]);
    assert_eq!(host.chord().successors(), nodes(&[120, 160]));
    assert_eq!(
        host.step(Input::PeerDown(PeerId(160))),
        [sent(120, &step(first + 2, 15, &[220, 160]))]
    );
    assert_eq!(
        host.step(Input::PeerDown(PeerId(120))),
        [
            sent(20, &Message::Stabilise { number: first + 3, node: node(100), seen: 0 }),
            found(Err(Failure::Silence), 0, 3, 3, 3)
        ]
    );
}

#[test]
fn a_node_that_names_an_impossible_next_hop_or_owner_is_rejected_and_avoided() {
    let inconsistent = Node { id: id(100), peer: PeerId(9) };
    let owner = |number, node, more: Vec<Node>| Message::Owner { number, node, more };
    let start = |host: &mut TestHost| {
        host.command(lookup(15));
        host.last_number()
    };
    // The next hop must lie between the node that names it (220) and the key (15).
    for position in [200, 220, 16] {
        let mut host = TestHost::member();
        let number = start(&mut host);
        let next_request = sent(160, &step(number + 1, 15, &[220]));
        let effects = host.receive(220, Message::Next { number, node: node(position) });
        assert_eq!(effects, [rejected(220, Reject::NodePlace), vec![next_request]].concat());
    }
    let owners = [
        (owner(0, node(230), vec![]), Reject::NodePlace),
        (owner(0, inconsistent, vec![]), Reject::NodeForeign),
        (owner(0, node(20), nodes(&[40])), Reject::QueryList),
    ];
    for (message, reason) in owners {
        let mut host = TestHost::member();
        let number = start(&mut host);
        let Message::Owner { node, more, .. } = message else {
            unreachable!("all messages are `Owner`")
        };
        let next_request = sent(160, &step(number + 1, 15, &[220]));
        assert_eq!(
            host.receive(220, owner(number, node, more)),
            [rejected(220, reason), vec![next_request]].concat()
        );
    }
    // An answer from another node is rejected.
    let mut host = TestHost::member();
    let number = start(&mut host);
    assert_eq!(host.receive(9, owner(number, node(20), vec![])), rejected(9, Reject::Unsolicited));
}

#[test]
fn a_path_of_dishonest_nodes_ends() {
    // Each node names another, just after itself on the ring. On an honest ring, paths are far
    // shorter.
    let mut host = TestHost::member();
    let mut bytes = [0; 32];
    bytes[0] = 230;
    let mut effects = host.command(lookup(15));
    let mut from = 220;
    let mut count = 0;
    while effects[0].starts_with("send") {
        count += 1;
        let number = host.last_number();
        bytes[2] = (count >> 8) as u8;
        bytes[3] = count as u8;
        let peer = PeerId(1_000 + count);
        let node = Node { id: Id::from(Bytes(bytes)), peer };
        effects = host
            .step(Input::Message { from: PeerId(from), message: Message::Next { number, node } });
        from = peer.0;
    }
    assert_eq!(
        effects,
        [found(Err(Failure::Lost), 0, LOOKUP_MESSAGES_MAX, LOOKUP_MESSAGES_MAX, 0)]
    );
}

#[test]
fn open_requests_of_the_host_are_bounded() {
    let mut host = TestHost::member();
    for _ in 0..HOST_REQUESTS_MAX {
        assert!(host.command(lookup(15))[0].starts_with("send"));
    }
    assert_eq!(host.command(lookup(15)), [found(Err(Failure::Busy), 0, 0, 0, 0)]);
    let ended = host.advance(SECOND * 10).iter().filter(|text| text.contains("LookedUp")).count();
    assert_eq!(ended, HOST_REQUESTS_MAX, "every request must end");
}

#[test]
fn a_node_that_does_not_know_enough_replicas_names_a_nearer_node() {
    let owner = |position: u8, more: &[u8]| Message::Owner {
        number: 1,
        node: node(position),
        more: nodes(more),
    };
    let next = |position: u8| Message::Next { number: 1, node: node(position) };
    for (key, count, answer) in [
        // (key, number of nodes to find, answer)
        (200, 1, owner(220, &[])),
        (200, 2, next(160)),
        (150, 2, owner(160, &[220])),
        (150, 3, next(120)),
        (110, 3, owner(120, &[160, 220])),
        // No node is nearer to the owner than its predecessor, which therefore names as many nodes
        // as it knows.
        (110, 5, owner(120, &[160, 220])),
    ] {
        let request = Message::Step { number: 1, key: id(key), count, avoid: vec![] };
        assert_eq!(
            TestHost::member().receive(20, request),
            [sent(20, &answer)],
            "{count} nodes for key {key}"
        );
    }
}
