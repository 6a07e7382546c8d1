use alloc::format;
use alloc::vec::Vec;

use synod_machine::{Bytes, Wire, wire};

use super::*;
use crate::gossip::{DESCRIPTORS_MAX, Descriptor, SEEN_TIME_MIN};
use crate::search::{NAME_BYTES_MAX, WORDS_BYTES_MAX};
use crate::testing::{
    assert_encodings, hash_bytes, item, last, message_from, node, sent, step, words,
};

const NOW: Time = Time::from_secs(100);

/// Peer 0 with these neighbours.
fn peer(neighbours: impl IntoIterator<Item = u32>) -> FloodSearch {
    let mut peer =
        FloodSearch::restore(Params::new(node(0), Rng::new(1, 0, "flood")), core::iter::empty());
    for neighbour in neighbours {
        assert!(step(&mut peer, NOW, Input::PeerUp(PeerId(neighbour))).is_empty());
    }
    peer
}

fn peer_sharing(neighbours: impl IntoIterator<Item = u32>, name: &str) -> FloodSearch {
    let mut peer = peer(neighbours);
    step(&mut peer, NOW, Input::Command(Command::Share(item(7, name))));
    peer
}

fn find(query: u64, wanted: u16, options: Strategy) -> Input<FloodSearch> {
    Input::Command(Command::Find { query: QueryId(query), question: words("fox"), wanted, options })
}

fn query(id: u64, ttl: u8, hops: u8) -> Message {
    Message::Query { id, ttl, hops, question: words("fox") }
}

fn hit(id: u64, hops: u16, holder: u32) -> Message {
    Message::Hit { id, hops, hits: vec![Hit { item: item(7, "fox"), holder: node(holder) }] }
}

fn walk(left: u16, hops: u16, check_every: u8) -> Message {
    Message::Walk(Walk { id: 5, asker: node(9), left, hops, check_every, question: words("fox") })
}

/// Starts a search, and returns the id of its first query.
fn begin(peer: &mut FloodSearch, wanted: u16, strategy: Strategy) -> u64 {
    match &sent(peer, NOW, find(1, wanted, strategy))[0].1 {
        Message::Query { id, .. } => *id,
        Message::Walk(walk) => walk.id,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_query_goes_to_all_neighbours_and_ends_after_a_round_trip() {
    let mut peer = peer([1, 2]);
    let out = step(&mut peer, NOW, find(1, 1, Strategy::flood(3)));
    assert!(out[0].starts_with("broadcast to [p1, p2]: Query { id: "), "{out:?}");
    assert!(out[0].ends_with(r#", ttl: 3, hops: 0, question: Words(Words("fox")) }"#), "{out:?}");
    assert_eq!(
        out[1..],
        ["set Search(QueryId(1)) at 103.000000000s"],
        "three hops there and back, half a second each"
    );
    let out = step(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1))));
    let cost = "Cost { hops: 0, messages: 2, asked: 2, timeouts: 0 }";
    let ended = format!("emit Ended {{ query: QueryId(1), cost: {cost}, result: Err(NotFound) }}");
    assert_eq!(out, ["cancel Search(QueryId(1))".into(), ended]);
}

#[test]
fn a_query_is_answered_and_forwarded_once_until_its_id_expires() {
    let mut peer = peer_sharing([1, 2, 3], "red fox");
    let hits = vec![Hit { item: item(7, "red fox"), holder: node(0) }];
    let answer = (vec![1], Message::Hit { id: 5, hops: 0, hits });
    assert_eq!(
        sent(&mut peer, NOW, message_from(1, query(5, 3, 2))),
        [answer.clone(), (vec![2, 3], query(5, 2, 3))]
    );
    assert!(
        sent(&mut peer, NOW, message_from(2, query(5, 3, 2))).is_empty(),
        "a duplicate must be ignored"
    );
    assert_eq!(
        sent(&mut peer, NOW, message_from(2, query(6, 1, 6))).len(),
        1,
        "it must not be forwarded"
    );
    let later = NOW + 2 * SEEN_TIME_MIN;
    assert_eq!(sent(&mut peer, later, message_from(1, query(5, 3, 2))).len(), 2);
    step(&mut peer, later, Input::Command(Command::Unshare(Bytes([7; 32]))));
    assert!(sent(&mut peer, later, message_from(1, query(7, 1, 0))).is_empty());
}

#[test]
fn hits_go_back_along_the_path_of_the_query() {
    let mut peer = peer([1, 2]);
    step(&mut peer, NOW, message_from(1, query(5, 3, 0)));
    assert_eq!(sent(&mut peer, NOW, message_from(2, hit(5, 0, 2))), [(vec![1], hit(5, 1, 2))]);
    assert_eq!(sent(&mut peer, NOW, message_from(2, hit(5, 4, 8))), [(vec![1], hit(5, 5, 8))]);
    assert_eq!(sent(&mut peer, NOW, message_from(2, hit(5, 2, 8))), [], "they went back before");
    assert_eq!(
        sent(&mut peer, NOW, message_from(2, hit(5, 6, 9))),
        [],
        "peer 1 would reject a seventh hop"
    );
    assert_eq!(step(&mut peer, NOW, message_from(2, hit(6, 0, 2))), ["reject p2: unsolicited"]);
}

#[test]
fn each_hit_is_reported_once_and_the_search_ends_when_there_are_enough() {
    let mut peer = peer([1, 2]);
    let id = begin(&mut peer, 2, Strategy::flood(3));
    let out = step(&mut peer, NOW, message_from(1, hit(id, 2, 8)));
    assert_eq!(out.len(), 1);
    assert!(
        out[0].starts_with("emit Hit { query: QueryId(1), hit: Hit { item: Item { hash: 07070707"),
        "{out:?}"
    );
    assert!(out[0].ends_with("holder: 08080808…@p8 }, hops: 3 }"), "{out:?}");
    assert!(
        step(&mut peer, NOW, message_from(2, hit(id, 1, 8))).is_empty(),
        "a hit must be reported once"
    );
    let out = step(&mut peer, NOW, message_from(2, hit(id, 0, 2)));
    assert!(
        last(&out).ends_with(
            "cost: Cost { hops: 3, messages: 2, asked: 2, timeouts: 0 }, result: Ok(2) }"
        ),
        "{out:?}"
    );
    assert!(
        step(&mut peer, NOW, message_from(2, hit(id, 1, 5))).is_empty(),
        "the search must have ended"
    );
}

#[test]
fn an_expanding_ring_increases_the_ttl_until_there_are_enough_hits() {
    let mut peer = peer([1]);
    assert_eq!(Strategy::ring(1, 2, 7), Strategy::Floods(vec![1, 3, 5, 7]));
    let id = begin(&mut peer, 2, Strategy::ring(1, 2, 5));
    assert_eq!(step(&mut peer, NOW, message_from(1, hit(id, 0, 1))).len(), 1);
    for ttl in [3, 5] {
        let out = sent(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1))));
        let [(_, Message::Query { ttl: next_ttl, .. })] = out[..] else { panic!("{out:?}") };
        assert_eq!(next_ttl, ttl);
        assert!(
            step(&mut peer, NOW, message_from(1, hit(id, 0, 1))).is_empty(),
            "a hit of the first flood must not be reported again"
        );
    }
    let out = step(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1))));
    assert!(
        last(&out).ends_with("messages: 3, asked: 1, timeouts: 0 }, result: Ok(1) }"),
        "{out:?}"
    );
}

#[test]
fn the_number_and_the_ttl_of_floods_are_bounded() {
    let mut peer = peer([1]);
    let options = Strategy::Floods(vec![255; DEPTHS_MAX + 1]);
    let first = sent(&mut peer, NOW, find(1, 1, options));
    assert!(matches!(first[..], [(_, Message::Query { ttl: 7, .. })]), "{first:?}");
    for _ in 1..DEPTHS_MAX {
        assert_eq!(sent(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1)))).len(), 1);
    }
    assert!(
        last(&step(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1))))).contains("NotFound")
    );
}

#[test]
fn a_search_fails_at_once_if_there_are_no_neighbours_or_too_many_searches_or_its_id_is_in_use() {
    let out = step(&mut peer([]), NOW, find(1, 1, Strategy::flood(3)));
    assert!(last(&out).ends_with("result: Err(Apart) }"), "{out:?}");
    let mut peer = peer([1]);
    for query in 0..super::super::SEARCHES_MAX as u64 {
        assert_eq!(step(&mut peer, NOW, find(query, 1, Strategy::flood(3))).len(), 2);
    }
    let out = step(&mut peer, NOW, find(99, 1, Strategy::flood(3)));
    assert!(last(&out).ends_with("result: Err(Busy) }"), "{out:?}");
    step(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(5))));
    let out = step(&mut peer, NOW, find(6, 1, Strategy::flood(3)));
    assert!(last(&out).ends_with("result: Err(Busy) }"), "{out:?}");
    assert_eq!(step(&mut peer, NOW, find(99, 1, Strategy::flood(3))).len(), 2);
}

#[test]
fn each_walker_goes_to_one_neighbour_and_its_hits_to_the_searching_peer() {
    let mut peer = peer([1, 2, 3]);
    let options = Strategy::Walks { walkers: 4, hops_max: 10, check_every: 2 };
    let walkers = sent(&mut peer, NOW, find(1, 1, options));
    let mut to: Vec<u32> = walkers.iter().map(|(to, _)| to[0]).collect();
    to.sort_unstable();
    to.dedup();
    assert_eq!((walkers.len(), to), (4, vec![1, 2, 3]));

    let mut peer = peer_sharing([1, 2], "fox");
    let hits = vec![Hit { item: item(7, "fox"), holder: node(0) }];
    let answer = (vec![9], Message::Hit { id: 5, hops: 2, hits });
    // Peer 1 may have invented the walker, so peer 9 gets no hits unless it confirms that it
    // searches.
    let table = [
        (5, true, vec![answer.clone(), (vec![2], walk(4, 3, 4))]),
        (1, true, vec![answer]),
        (5, false, vec![]),
    ];
    for (left, goes_on, expected) in table {
        assert_eq!(
            sent(&mut peer, NOW, message_from(1, walk(left, 2, 4))),
            [(vec![9], Message::Check { id: 5 })]
        );
        assert_eq!(
            sent(&mut peer, NOW, message_from(9, Message::Checked { id: 5, goes_on })),
            expected
        );
    }
}

#[test]
fn a_walker_continues_only_if_the_searching_peer_says_so() {
    let mut peer = peer([1, 2]);
    assert_eq!(
        sent(&mut peer, NOW, message_from(1, walk(5, 3, 4))),
        [(vec![9], Message::Check { id: 5 })]
    );
    let checked = |goes_on| Message::Checked { id: 5, goes_on };
    assert_eq!(
        step(&mut peer, NOW, message_from(8, checked(true))),
        ["reject p8: unsolicited"],
        "peer 8 is not the searching peer"
    );
    assert_eq!(sent(&mut peer, NOW, message_from(9, checked(true))), [(vec![2], walk(4, 4, 4))]);
    assert_eq!(step(&mut peer, NOW, message_from(9, checked(true))), ["reject p9: unsolicited"]);
    step(&mut peer, NOW, message_from(1, walk(5, 3, 4)));
    assert!(step(&mut peer, NOW, message_from(9, checked(false))).is_empty());
    step(&mut peer, NOW, message_from(1, walk(5, 3, 4)));
    assert!(step(&mut peer, NOW, Input::PeerDown(PeerId(9))).is_empty());
    assert_eq!(step(&mut peer, NOW, message_from(9, checked(true))), ["reject p9: unsolicited"]);
}

#[test]
fn walkers_continue_while_the_search_is_in_progress_and_the_number_of_checks_is_bounded() {
    let mut peer = peer([1]);
    let id = begin(&mut peer, 1, Strategy::Walks { walkers: 2, hops_max: 4, check_every: 2 });
    let check = || message_from(8, Message::Check { id });
    let answer = |goes_on| (vec![8], Message::Checked { id, goes_on });
    for _ in 0..8 {
        assert_eq!(sent(&mut peer, NOW, check()), [answer(true)]);
    }
    assert_eq!(
        sent(&mut peer, NOW, check()),
        [answer(false)],
        "two walkers check at most at each of four hops"
    );
    let out = step(&mut peer, NOW, message_from(8, hit(id, 3, 8)));
    assert!(last(&out).contains("result: Ok(1)"), "{out:?}");
    assert_eq!(sent(&mut peer, NOW, check()), [answer(false)]);
}

#[test]
fn copies_of_a_walker_that_return_to_the_searching_peer_use_up_its_checks() {
    let mut peer = peer([1, 2]);
    let id = begin(&mut peer, 1, Strategy::Walks { walkers: 1, hops_max: 4, check_every: 2 });
    let copy =
        Walk { id, asker: node(0), left: 3, hops: 1, check_every: 2, question: words("fox") };
    let passed_on = |_| sent(&mut peer, NOW, message_from(1, Message::Walk(copy.clone()))).len();
    assert_eq!([(); 6].map(passed_on), [1, 1, 1, 1, 0, 0]);
}

#[test]
fn the_number_of_waiting_walkers_is_bounded_and_old_ones_are_dropped() {
    let mut peer = peer([1]);
    for _ in 0..WAITING_WALKERS_MAX {
        assert_eq!(sent(&mut peer, NOW, message_from(1, walk(5, 3, 4))).len(), 1);
    }
    assert!(sent(&mut peer, NOW, message_from(1, walk(5, 3, 4))).is_empty());
    // A walker waits for the answer to its check for at most 8 times `hop_wait`, which is half a
    // second.
    assert_eq!(
        sent(&mut peer, NOW + Duration::from_secs(4), message_from(1, walk(5, 3, 4))).len(),
        1
    );
}

/// Peer 0 with the first peers in its view, and connected to the first `connected` peers.
fn sampling_peer(in_view: u32, connected: u32) -> FloodSearch {
    let sampling = Some(Sampling::new((1..=in_view).map(node).collect()));
    let params = Params { sampling, ..Params::new(node(0), Rng::new(1, 0, "flood")) };
    let mut peer = FloodSearch::restore(params, core::iter::empty());
    for other in 1..=connected {
        step(&mut peer, NOW, Input::PeerUp(PeerId(other)));
    }
    peer
}

#[test]
fn in_a_small_network_the_partner_of_a_shuffle_stays_a_neighbour() {
    for others in 1..=8 {
        let mut peer = sampling_peer(others, others);
        for _ in 0..10 {
            step(&mut peer, NOW, Input::Timer(Timer::Shuffle));
            let mut neighbours = peer.neighbours();
            neighbours.sort_unstable();
            assert_eq!(neighbours, Vec::from_iter((1..=others).map(PeerId)));
        }
    }
}

#[test]
fn connections_that_do_not_all_fit_into_the_view_are_no_neighbours() {
    assert_eq!(sampling_peer(2, 8).neighbours().len(), 8);
    assert_eq!(sampling_peer(2, 9).neighbours(), [1, 2].map(PeerId));
}

#[test]
fn sampled_neighbours_begin_with_the_bootstrap_nodes_and_are_shuffled() {
    let sampling = Sampling::new(vec![node(0), node(1)]);
    let params =
        Params { sampling: Some(sampling), ..Params::new(node(0), Rng::new(1, 0, "flood")) };
    let mut peer = FloodSearch::restore(params, core::iter::empty());
    assert_eq!(peer.neighbours(), [PeerId(1)], "a peer must not be its own neighbour");
    let entry = |number| Descriptor { peer: node(number), age: 0 };
    let out = sent(&mut peer, NOW, message_from(2, Message::Shuffle(vec![entry(3), entry(2)])));
    assert_eq!(out, [(vec![2], Message::Shuffled(vec![entry(1)]))]);
    assert_eq!(peer.neighbours(), [1, 3, 2].map(PeerId));
    let out = sent(&mut peer, NOW, Input::Timer(Timer::Shuffle));
    let (partner, Message::Shuffle(descriptors)) = (out[0].0[0], &out[0].1) else {
        panic!("{out:?}")
    };
    assert_eq!(descriptors.last(), Some(&entry(0)), "the sender's descriptor must be the last");
    let other = if partner == 3 { 2 } else { 3 };
    assert_eq!(
        step(&mut peer, NOW, message_from(other, Message::Shuffled(vec![]))),
        [format!("reject p{other}: unsolicited")]
    );
    assert!(step(&mut peer, NOW, message_from(partner, Message::Shuffled(vec![]))).is_empty());
    step(&mut peer, NOW, Input::PeerDown(PeerId(2)));
    assert!(!peer.neighbours().contains(&PeerId(2)));
}

#[test]
fn invalid_messages_are_rejected_with_a_reason() {
    let entry = |number| Descriptor { peer: node(number), age: 0 };
    let many = vec![Hit { item: item(7, "fox"), holder: node(1) }; HITS_MAX + 1];
    let table = [
        (query(5, 0, 0), "query_hops"),
        (query(5, 255, 0), "query_hops"),
        (query(5, 255, 255), "query_hops"),
        (query(5, 8, 0), "query_hops"),
        (query(5, 1, 7), "query_hops"),
        (hit(6, 7, 8), "query_hops"),
        (hit(6, u16::MAX, 8), "query_hops"),
        (hit(6, 0, 8), "node_foreign"),
        (hit(5, 0, 1), "unsolicited"),
        (Message::Hit { id: 5, hops: 0, hits: vec![] }, "query_list"),
        (Message::Hit { id: 5, hops: 0, hits: many }, "query_list"),
        (walk(0, 3, 4), "query_hops"),
        (walk(5, 3, 0), "query_hops"),
        (walk(1_024, 1, 4), "query_hops"),
        (walk(u16::MAX, u16::MAX, 4), "query_hops"),
        (walk(5, 0, 4), "node_foreign"),
        (Message::Checked { id: 5, goes_on: true }, "unsolicited"),
        (Message::Shuffle(vec![entry(1)]), "unsolicited"),
        (Message::Shuffled(vec![entry(1)]), "unsolicited"),
    ];
    for (message, reason) in table {
        let mut peer = peer([1]);
        step(&mut peer, NOW, message_from(2, query(6, 1, 6)));
        assert_eq!(
            step(&mut peer, NOW, message_from(1, message.clone())),
            [format!("reject p1: {reason}")],
            "{message:?}"
        );
    }
    let params = Params {
        sampling: Some(Sampling::new(vec![])),
        ..Params::new(node(0), Rng::new(1, 0, "flood"))
    };
    let table = [
        (vec![entry(1); DESCRIPTORS_MAX + 1], "query_list"),
        (vec![], "node_foreign"),
        (vec![entry(1), entry(2)], "node_foreign"),
    ];
    for (descriptors, reason) in table {
        let mut peer = FloodSearch::restore(params.clone(), core::iter::empty());
        let message = Message::Shuffle(descriptors);
        assert_eq!(
            step(&mut peer, NOW, message_from(1, message)),
            [format!("reject p1: {reason}")]
        );
    }
}

#[test]
fn hits_that_do_not_match_the_question_or_name_another_holder_are_rejected() {
    let mut peer = peer([1]);
    let id = begin(&mut peer, 1, Strategy::flood(3));
    let hits = vec![Hit { item: item(7, "hen"), holder: node(1) }];
    let wrong = Message::Hit { id, hops: 0, hits };
    assert_eq!(step(&mut peer, NOW, message_from(1, wrong)), ["reject p1: unsolicited"]);
    assert!(
        step(&mut peer, NOW, message_from(1, hit(id, 2, 0))).is_empty(),
        "own items must not be reported"
    );
    let mut peer = self::peer([1]);
    let id = begin(&mut peer, 1, Strategy::walks());
    assert_eq!(
        step(&mut peer, NOW, message_from(1, hit(id, 3, 8))),
        ["reject p1: node_foreign"],
        "the hits of a walker must come from the holder itself"
    );
}

#[test]
fn messages_have_fixed_encodings_and_kinds() {
    let fox = [hash_bytes(7), b"\x03fox\x03fox\x64".to_vec()].concat();
    let eight = [hash_bytes(8), vec![8]].concat();
    let join = |parts: &[&[u8]]| parts.concat();
    let entry = vec![Descriptor { peer: node(8), age: 2 }];
    let table = [
        (Message::Check { id: 5 }, "flood_check", vec![0, 5]),
        (Message::Checked { id: 5, goes_on: true }, "flood_checked", vec![1, 5, 1]),
        (hit(5, 3, 8), "flood_hit", join(&[&[2, 5, 3, 1], &fox, &eight])),
        (query(300, 7, 2), "flood_query", join(&[&[3, 251, 44, 1, 7, 2, 2, 3], b"fox"])),
        (Message::Shuffle(entry.clone()), "flood_shuffle", join(&[&[4, 1], &eight, &[2]])),
        (Message::Shuffled(entry), "flood_shuffled", join(&[&[5, 1], &eight, &[2]])),
        (
            walk(4, 3, 2),
            "flood_walk",
            join(&[&[6, 5], &hash_bytes(9), &[9, 4, 3, 2, 2, 3], b"fox"]),
        ),
    ];
    table
        .iter()
        .for_each(|(message, ..)| assert_eq!(message.clone().map(&mut |node| node), *message));
    assert_encodings(table);
}

#[test]
fn bytes_max_is_the_length_of_the_longest_message() {
    let node = Node { id: crate::Id::MAX, peer: PeerId(u32::MAX) };
    let name = "n".repeat(NAME_BYTES_MAX);
    let words = "w".repeat(WORDS_BYTES_MAX - NAME_BYTES_MAX - 1);
    let item = crate::search::Item::new(Bytes::ZERO, &name, &words, u64::MAX).expect("an item");
    let hits = vec![Hit { item, holder: node }; HITS_MAX];
    let longest: Message = Message::Hit { id: u64::MAX, hops: u16::MAX, hits };
    assert_eq!(longest.encoded_len(), Message::<Node>::BYTES_MAX);
    assert_eq!(wire::decode(&wire::encode(&longest)), Ok(longest));
}
