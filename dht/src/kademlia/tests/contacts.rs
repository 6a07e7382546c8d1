//! Tests of joining, refreshing, and the contacts in the routing table.

use super::*;

#[test]
fn a_request_is_answered_with_the_closest_contacts_and_its_sender_becomes_a_contact() {
    let mut kademlia = new_node();
    let find = Message::FindNode { request: 7, node: node(3), target: id(1) };
    assert_eq!(
        sent(receive(&mut kademlia, 1, 3, find)),
        ["send to p3: Nodes { request: 7, nodes: [] }"]
    );
    for sender in [1, 2, 200] {
        receive(&mut kademlia, 1, sender, Message::Ping { request: 7, node: node(sender) });
    }
    assert_eq!(contacts(&kademlia), [200, 3, 2, 1]);
    let find = Message::FindNode { request: 8, node: node(2), target: id(1) };
    let nodes = "[01010101…@p1, 03030303…@p3, c8c8c8c8…@p200]";
    assert_eq!(
        sent(receive(&mut kademlia, 1, 2, find)),
        [format!("send to p2: Nodes {{ request: 8, nodes: {nodes} }}")]
    );
    let find = Message::FindValue { request: 9, node: node(2), key: id(1) };
    let expected = format!("send to p2: Values {{ request: 9, values: [], nodes: {nodes} }}");
    assert_eq!(sent(receive(&mut kademlia, 1, 2, find)), [expected]);
}

#[test]
fn a_request_that_names_a_wrong_sender_is_rejected() {
    let mut kademlia = member(&[]);
    for sender in [node(4), Node { peer: PeerId(3), ..node(0) }] {
        let key = id(9);
        for message in [
            Message::Ping { request: 1, node: sender },
            Message::FindNode { request: 1, node: sender, target: key },
            Message::FindValue { request: 1, node: sender, key },
            Message::Store { request: 1, node: sender, key, held: stored(4, 1, b"x").into() },
        ] {
            let input = Input::Message { from: PeerId(3), message };
            assert_eq!(step(&mut kademlia, at(1), input), ["reject p3: node_foreign"]);
        }
    }
    assert!(contacts(&kademlia).is_empty(), "the sender must not become a contact");
    assert_eq!(kademlia.keys().count(), 0);
}

#[test]
fn a_node_joins_by_looking_up_itself_and_then_refreshes_all_farther_buckets() {
    let mut kademlia = new_node();
    let effects = command(&mut kademlia, 1, Command::Join { via: nodes(&[200]) });
    let find = "send to p200: FindNode { request: 1, node: 00000000…@p0, target: 00000000… }";
    assert_eq!(sent(effects), [find]);
    assert_eq!(receivers(&receive(&mut kademlia, 1, 200, answer(1, &[3, 100]))), [3, 100]);
    receive(&mut kademlia, 1, 100, answer(3, &[]));
    let effects = receive(&mut kademlia, 1, 3, answer(2, &[]));
    // 200 is in the first bucket, 100 in the second, and 3, the closest contact, in the seventh.
    // Six buckets are farther away.
    let first = receivers(&effects);
    assert_eq!(first.len(), 3, "the refresh of the first bucket must query three nodes");
    let [Event::Joined { result: Ok(()), cost }] = &events(effects)[..] else {
        panic!("the node must have joined")
    };
    assert_eq!(*cost, Cost { hops: 2, messages: 3, asked: 3, timeouts: 0 });
    let mut request = 4;
    let mut refreshed = 0;
    let mut waiting: Vec<u32> = first;
    while !waiting.is_empty() {
        let from = waiting.remove(0) as u8;
        waiting.extend(receivers(&receive(&mut kademlia, 1, from, answer(request, &[]))));
        request += 1;
        refreshed += 1;
    }
    assert_eq!(refreshed, 6 * 3, "each of the six refreshes must query three nodes");
    assert!(kademlia.is_idle(), "all refreshes must have ended");
    assert_eq!(
        receivers(&fire(&mut kademlia, 3_600, Timer::Refresh)),
        [],
        "the next refresh must not start yet"
    );
    assert_eq!(
        receivers(&fire(&mut kademlia, 3_602, Timer::Refresh)).len(),
        3,
        "a refresh must start after an hour"
    );
}

#[test]
fn a_spare_replaces_the_least_recently_seen_contact_after_two_failures() {
    let mut kademlia = member_with_full_bucket();
    let ping_from = |kademlia: &mut Kademlia, now, from: u8| {
        sent(receive(kademlia, now, from, Message::Ping { request: 1, node: node(from) }))
    };
    let ping =
        |request, to| format!("send to p{to}: Ping {{ request: {request}, node: 00000000…@p0 }}");
    let pong = |to| format!("send to p{to}: Pong {{ request: 1 }}");
    assert_eq!(ping_from(&mut kademlia, 2, 200), [ping(1, 128), pong(200)]);
    assert_eq!(
        ping_from(&mut kademlia, 2, 201),
        [pong(201)],
        "the next ping must wait for a minute"
    );
    // 128 answers, and is now the most recently seen contact.
    receive(&mut kademlia, 3, 128, Message::Pong { request: 1 });
    assert_eq!(contacts(&kademlia).last(), Some(&128));
    // 129 does not answer.
    assert_eq!(ping_from(&mut kademlia, 70, 202), [ping(2, 129), pong(202)]);
    assert_eq!(sent(fire(&mut kademlia, 75, Timer::Request)), [ping(3, 129)]);
    assert!(contacts(&kademlia).contains(&129), "one failure must not remove a contact");
    assert!(sent(fire(&mut kademlia, 80, Timer::Request)).is_empty());
    assert!(!contacts(&kademlia).contains(&129), "two failures must remove the contact");
    assert_eq!(
        contacts(&kademlia).last(),
        Some(&202),
        "the most recently seen spare must replace it"
    );
    assert_eq!(spares(&kademlia), [200, 201]);
    kademlia.check_all();
}

#[test]
fn the_most_recently_seen_spares_are_kept() {
    let mut kademlia = member_with_full_bucket();
    for spare in 200..206 {
        receive(&mut kademlia, 2, spare, Message::Ping { request: 1, node: node(spare) });
    }
    receive(&mut kademlia, 2, 203, Message::Ping { request: 1, node: node(203) });
    assert_eq!(spares(&kademlia), [202, 204, 205, 203]);
    kademlia.check_all();
}

#[test]
fn failed_contacts_are_kept_until_another_node_can_replace_them() {
    let mut kademlia = member_with_full_bucket();
    command(&mut kademlia, 2, lookup(128));
    // Requests time out after five seconds.
    for secs in [7, 12, 17, 22, 27, 32, 37, 42] {
        fire(&mut kademlia, secs, Timer::Request);
    }
    assert_eq!(contacts(&kademlia).len(), 20, "a node that was offline must keep its contacts");
    command(&mut kademlia, 50, lookup(128));
    for secs in [55, 60, 65, 70, 75, 80, 85, 90] {
        fire(&mut kademlia, secs, Timer::Request);
    }
    receive(&mut kademlia, 91, 200, Message::Ping { request: 1, node: node(200) });
    assert_eq!(contacts(&kademlia).len(), 20);
    assert_eq!(
        contacts(&kademlia).last(),
        Some(&200),
        "the new node must replace a contact that has failed twice"
    );
    assert!(spares(&kademlia).is_empty());
    kademlia.check_all();
}

#[test]
fn the_peer_of_a_contact_changes_only_after_the_old_peer_has_failed() {
    let mut kademlia = member(&[1]);
    let moved = Node { peer: PeerId(77), ..node(1) };
    let ping =
        || Input::Message { from: PeerId(77), message: Message::Ping { request: 1, node: moved } };
    step(&mut kademlia, at(2), ping());
    assert_eq!(contacts(&kademlia), [1]);
    command(&mut kademlia, 2, lookup(9));
    effects(&mut kademlia, at(2), Input::PeerDown(PeerId(1)));
    step(&mut kademlia, at(3), ping());
    assert_eq!(contacts(&kademlia), [77]);
}
