//! Tests of lookups and their requests.

use super::*;

#[test]
fn unsolicited_answers_are_rejected() {
    let mut kademlia = member(&[1]);
    // The lookup has sent request 1 to peer 1.
    assert_eq!(receivers(&command(&mut kademlia, 2, lookup(9))), [1]);
    let values = |request| Message::Values { request, values: vec![], nodes: vec![] };
    for (from, message) in [
        (2, answer(1, &[])),
        (1, answer(2, &[])),
        (1, Message::Pong { request: 1 }),
        (1, Message::Stored { request: 1, is_kept: true }),
        (1, values(1)),
        (1, answer(u32::MAX, &[])),
    ] {
        let input = Input::Message { from: node(from).peer, message };
        assert_eq!(step(&mut kademlia, at(2), input), [format!("reject p{from}: unsolicited")]);
    }
    assert_eq!(
        events(receive(&mut kademlia, 2, 1, answer(1, &[]))).len(),
        1,
        "the expected answer must be accepted"
    );
    let input = Input::Message { from: PeerId(1), message: answer(1, &[]) };
    assert_eq!(
        step(&mut kademlia, at(2), input),
        ["reject p1: unsolicited"],
        "a second answer must be rejected"
    );
}

#[test]
fn an_answer_with_an_invalid_list_of_nodes_is_rejected_and_counts_as_a_failure() {
    let too_many: Vec<Node> = (0..=NODES_MAX as u32)
        .map(|index| Node { id: id(9).with_flipped_bit(255 - index), peer: PeerId(50 + index) })
        .collect();
    let own_handle = Node { peer: PeerId(0), ..node(7) };
    for list in [
        nodes(&[8, 8]),
        // Not sorted: 8 is closer to 9 than 11 is.
        nodes(&[11, 8]),
        // The node that receives the answer, and the node that sends it.
        nodes(&[0]),
        nodes(&[1]),
        vec![own_handle],
        too_many.clone(),
    ] {
        let mut kademlia = member(&[1]);
        command(&mut kademlia, 2, lookup(9));
        let effects = receive(&mut kademlia, 2, 1, Message::Nodes { request: 1, nodes: list });
        assert_eq!(format!("{:?}", effects[0]), "reject p1: query_list");
        let [Event::Found { result: Err(Failure::Silence), cost, .. }] = &events(effects)[..]
        else {
            panic!("the lookup must end")
        };
        assert_eq!((cost.messages, cost.asked, cost.timeouts), (1, 1, 0));
    }
    let mut kademlia = member(&[1]);
    command(&mut kademlia, 2, lookup(9));
    let longest = Message::Nodes { request: 1, nodes: too_many[..NODES_MAX].to_vec() };
    let queried = receivers(&receive(&mut kademlia, 2, 1, longest));
    assert_eq!(queried, [50, 51, 52], "a list of the maximum length must be accepted");
}

#[test]
fn a_lookup_queries_alpha_nodes_at_a_time_and_ends_when_the_closest_have_answered() {
    let mut kademlia = member(&[1, 2, 3, 4]);
    // The nodes by their distance to 9, which is given in parentheses: 8 (1), 10 (3), 1 (8), 0 (9),
    // 3 (10), 2 (11) and 4 (13). Node 0 is the tested node.
    let effects = command(&mut kademlia, 2, lookup(9));
    let find = |request, to| {
        format!(
            "send to p{to}: FindNode {{ request: {request}, node: 00000000…@p0, target: 09090909… \
             }}"
        )
    };
    assert_eq!(sent(effects), [find(1, 1), find(2, 3), find(3, 2)]);
    assert_eq!(sent(receive(&mut kademlia, 2, 1, answer(1, &[8]))), [find(4, 8)]);
    assert_eq!(sent(receive(&mut kademlia, 2, 8, answer(4, &[10, 1]))), [find(5, 10)]);
    // Nodes 3 and 2 have not answered yet. Node 10 has, so that node 4 can be queried.
    assert_eq!(sent(receive(&mut kademlia, 2, 10, answer(5, &[8, 1]))), [find(6, 4)]);
    assert!(
        receive(&mut kademlia, 2, 3, answer(2, &[1])).is_empty(),
        "the lookup must wait for more answers"
    );
    assert!(
        receive(&mut kademlia, 2, 4, answer(6, &[1])).is_empty(),
        "the lookup must wait for more answers"
    );
    let [Event::Found { query: QueryId(1), result: Ok(found), cost }] =
        &events(receive(&mut kademlia, 2, 2, answer(3, &[])))[..]
    else {
        panic!("the lookup must end")
    };
    assert_eq!(found[..], nodes(&[8, 10, 1, 0, 3, 2, 4]));
    assert_eq!(*cost, Cost { hops: 2, messages: 6, asked: 6, timeouts: 0 });
    assert_eq!(
        contacts(&kademlia),
        [8, 10, 4, 3, 2, 1],
        "all nodes that answered must be contacts"
    );
}

#[test]
fn after_alpha_answers_without_progress_a_lookup_queries_all_of_the_k_closest_nodes() {
    let known: Vec<u8> = (1..=15).collect();
    let mut kademlia = member(&known);
    // The closest contacts to 9 are 9, 8 and 11.
    assert_eq!(receivers(&command(&mut kademlia, 2, lookup(9))), [9, 8, 11]);
    assert_eq!(receivers(&receive(&mut kademlia, 2, 9, answer(1, &[]))), [10]);
    assert_eq!(receivers(&receive(&mut kademlia, 2, 8, answer(2, &[]))), [13]);
    // The third answer names no closer node either.
    let queried = receivers(&receive(&mut kademlia, 2, 11, answer(3, &[])));
    assert_eq!(queried.len(), 10, "the ten remaining nodes must be queried: {queried:?}");
}

#[test]
fn a_lookup_fails_if_all_its_requests_time_out() {
    let mut kademlia = member(&[1, 2]);
    let effects = command(&mut kademlia, 2, lookup(9));
    assert_eq!(receivers(&effects), [1, 2]);
    assert!(effects.iter().any(|effect| matches!(
        effect,
        Effect::Set { timer: Timer::Request, at } if *at == Time::from_secs(7)
    )));
    let early = step(&mut kademlia, at(6), Input::Timer(Timer::Request));
    assert_eq!(early, ["set Request at 7.000000000s"]);
    let [Event::Found { result: Err(Failure::Silence), cost, .. }] =
        &events(fire(&mut kademlia, 7, Timer::Request))[..]
    else {
        panic!("the lookup must end")
    };
    assert_eq!(*cost, Cost { hops: 0, messages: 2, asked: 2, timeouts: 2 });
    assert!(kademlia.is_idle(), "no request may be pending");
    // The contacts stay in their buckets, and are queried again because there are no others.
    assert_eq!(receivers(&command(&mut kademlia, 8, lookup(9))), [1, 2]);
}

#[test]
fn requests_to_an_unreachable_peer_fail_at_once() {
    let mut kademlia = member(&[1, 2]);
    command(&mut kademlia, 2, lookup(9));
    assert!(
        effects(&mut kademlia, at(2), Input::PeerDown(PeerId(1))).is_empty(),
        "the lookup must wait for peer 2"
    );
    let found = events(receive(&mut kademlia, 2, 2, answer(2, &[])));
    let [Event::Found { result: Ok(found), cost, .. }] = &found[..] else {
        panic!("the lookup must end")
    };
    assert_eq!(found[..], nodes(&[0, 2]));
    assert_eq!((cost.messages, cost.timeouts), (2, 0));
    // A failed contact is not named to other nodes.
    let find = Message::FindNode { request: 7, node: node(3), target: id(1) };
    assert_eq!(
        sent(receive(&mut kademlia, 3, 3, find)),
        ["send to p3: Nodes { request: 7, nodes: [02020202…@p2] }"]
    );
    // No request to peer 2 is pending.
    assert!(effects(&mut kademlia, at(3), Input::PeerDown(PeerId(2))).is_empty());
    assert!(step(&mut kademlia, at(3), Input::PeerUp(PeerId(2))).is_empty());
}

#[test]
fn a_lookup_ends_even_if_every_answer_names_a_closer_node() {
    let mut kademlia = member(&[1]);
    let mut unanswered: Vec<u32> = vec![1];
    command(&mut kademlia, 2, lookup(9));
    let mut last_effects = vec![];
    for request in 1.. {
        // The key with one bit flipped. Each answer flips a less significant bit than the answer
        // before.
        let closer = id(9).with_flipped_bit(request % 256);
        let from = unanswered.remove(0);
        let peer = PeerId(1_000 + request);
        let message = Message::Nodes { request, nodes: vec![Node { id: closer, peer }] };
        last_effects =
            effects(&mut kademlia, at(2), Input::Message { from: PeerId(from), message });
        unanswered.extend(receivers(&last_effects));
        if unanswered.is_empty() {
            assert!(request <= LOOKUP_REQUESTS_MAX, "too many requests: {request}");
            break;
        }
    }
    assert_eq!(events(last_effects).len(), 1, "the lookup must end");
}

#[test]
fn a_lookup_fails_after_the_maximum_number_of_requests() {
    let mut kademlia = member(&[1]);
    command(&mut kademlia, 2, lookup(9));
    // Each node answers with 20 new nodes. They share ever more leading bits with the key, and so
    // are ever closer.
    let mut rng = Rng::new(1, 0, "liars");
    let mut unanswered = vec![(1, PeerId(1))];
    let mut last_request = 1;
    let mut shared_bits = 8;
    let mut result = None;
    while let Some((request, from)) = unanswered.pop() {
        shared_bits = (shared_bits + 1).min(250);
        let mut list: Vec<Node> = (0..20)
            .map(|_| {
                let mut id = Bytes::from(Id::random(&mut rng));
                id.0[..shared_bits / 8].fill(9);
                // The fixed bit keeps the handle different from those of nodes 0 and 1.
                Node { id: Id::from(id), peer: PeerId(rng.next_u64() as u32 | 1 << 20) }
            })
            .collect();
        list.sort_by_key(|node| node.id.xor(id(9)));
        let message = Message::Nodes { request, nodes: list };
        let effects = effects(&mut kademlia, at(2), Input::Message { from, message });
        for to in receivers(&effects) {
            // Some of these requests are pings to contacts in full buckets. The test answers them
            // with nodes as well, and the node rejects these answers.
            last_request += 1;
            unanswered.push((last_request, PeerId(to)));
        }
        result = events(effects).pop().or(result);
        if result.is_some() {
            break;
        }
    }
    let Some(Event::Found { result: Err(Failure::Lost), cost, .. }) = result else {
        panic!("the lookup must fail with `Failure::Lost`: {result:?}")
    };
    assert_eq!(cost.messages, LOOKUP_REQUESTS_MAX);
}

#[test]
fn a_node_that_has_not_joined_accepts_no_requests_of_the_host() {
    let mut kademlia = new_node();
    let refused = |event: &str| {
        vec![format!(
            "emit {event} {{ query: QueryId(1), result: Err(Apart), cost: {:?} }}",
            Cost::default()
        )]
    };
    assert_eq!(step(&mut kademlia, at(1), Input::Command(lookup(9))), refused("Found"));
    assert_eq!(step(&mut kademlia, at(1), Input::Command(put(b"x", 1, 1))), refused("Stored"));
    assert_eq!(step(&mut kademlia, at(1), Input::Command(get(1, 1))), refused("Got"));
    // A join fails if no node answers. It ignores duplicates and the node itself.
    let via = vec![node(5), node(0), node(5)];
    assert_eq!(receivers(&command(&mut kademlia, 1, Command::Join { via: via.clone() })), [5]);
    let busy = events(command(&mut kademlia, 1, Command::Join { via }));
    assert!(matches!(busy[..], [Event::Joined { result: Err(Failure::Busy), .. }]));
    let timed_out = events(fire(&mut kademlia, 6, Timer::Request));
    assert!(matches!(timed_out[..], [Event::Joined { result: Err(Failure::Silence), .. }]));
    assert!(!kademlia.is_joined(), "a node must not have joined if no node has answered");
}

#[test]
fn open_requests_of_the_host_are_bounded() {
    let mut kademlia = member(&[1]);
    for number in 0..HOST_REQUESTS_MAX {
        let command = Command::Lookup { query: QueryId(number as u64), key: id(9) };
        let ended = events(effects(&mut kademlia, at(2), Input::Command(command)));
        assert!(ended.is_empty(), "lookup {number} must not end yet");
    }
    let [Event::Found { result: Err(Failure::Busy), .. }] =
        events(command(&mut kademlia, 2, lookup(9)))[..]
    else {
        panic!("the node must be busy")
    };
    let ended = events(fire(&mut kademlia, 7, Timer::Request));
    assert_eq!(ended.len(), HOST_REQUESTS_MAX, "every lookup must end");
    assert_eq!(receivers(&command(&mut kademlia, 8, lookup(9))), [1]);
}

#[test]
fn an_idle_node_is_small_apart_from_its_contacts() {
    let mut kademlia = member_with_full_bucket();
    command(&mut kademlia, 2, lookup(128));
    for secs in [7, 12, 17, 22, 27, 32, 37, 42] {
        fire(&mut kademlia, secs, Timer::Request);
    }
    assert!(kademlia.is_idle(), "every operation must have ended");
    // In an overlay of 2^17 nodes, a routing table has about 17 buckets. The limit allows for 20.
    let bytes = size_of::<Kademlia>() + size_of::<Config>() + 20 * BUCKET_STATE_BYTES;
    assert!(bytes <= 1_000, "{bytes} bytes");
    assert_eq!(kademlia.operations.capacity(), 0);
}
