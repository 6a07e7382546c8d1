use alloc::format;
use alloc::vec;

use synod_machine::Effect;

use super::*;
use crate::gossip::{DESCRIPTORS_MAX, Descriptor};
use crate::search::{HITS_MAX, Hit, PAGE_MAX};
use crate::testing::{
    assert_encodings, hash_bytes, item, last, message_from, node, sent, step, words,
};

const NOW: Time = Time::from_secs(1_000);

fn params(own: u32) -> Params {
    let params = Params::new(node(own), 100, Rng::new(1, u64::from(own), "super"));
    Params { degree: 2, leaves_max: 3, ..params }
}

fn started(params: Params) -> Superpeer {
    let mut peer = Superpeer::restore(params, core::iter::empty());
    peer.start(NOW, &mut Out::new());
    peer.check();
    peer
}

/// Peer 0 as a leaf that has heard of these superpeers, and has asked them to accept it.
fn attaching(superpeers: &[u32]) -> Superpeer {
    let mut peer = Superpeer::restore(params(0), core::iter::empty());
    peer.known_superpeers = superpeers.iter().copied().map(node).collect();
    peer.start(NOW, &mut Out::new());
    peer
}

/// Peer 0 as a leaf that these superpeers have accepted.
fn leaf(superpeers: &[u32]) -> Superpeer {
    let mut peer = attaching(superpeers);
    for &superpeer in superpeers {
        step(&mut peer, NOW, message_from(superpeer, Message::Attached { digest: 0 }));
    }
    peer
}

/// Peer 0 as a superpeer with these leaves and neighbours.
fn superpeer(leaves: &[u32], neighbours: &[u32]) -> Superpeer {
    let mut peer = started(params(0));
    peer.promote(NOW, &mut Out::new());
    connect(&mut peer, leaves, neighbours);
    peer
}

fn connect(peer: &mut Superpeer, leaves: &[u32], neighbours: &[u32]) {
    for &leaf in leaves {
        step(peer, NOW, message_from(leaf, attach(leaf, true, vec![])));
    }
    for &neighbour in neighbours {
        step(
            peer,
            NOW,
            message_from(
                neighbour,
                Message::Link { node: node(neighbour), capacity: 200, free: 3 },
            ),
        );
    }
}

fn attach(peer: u32, is_first: bool, items: Vec<Item>) -> Message {
    Message::Attach { node: node(peer), is_first, items }
}

fn query(id: u64, ttl: u8, hops: u8) -> Message {
    Message::Query { id, ttl, hops, question: words("fox") }
}

fn hit(id: u64, hops: u8, holder: u32) -> Message {
    Message::Hit { id, hops, hits: vec![Hit { item: item(7, "fox"), holder: node(holder) }] }
}

fn find(query: u64) -> Input<Superpeer> {
    Input::Command(Command::Find {
        query: QueryId(query),
        question: words("fox"),
        wanted: 1,
        options: 3,
    })
}

/// Messages and their receivers.
type Sent = Vec<(Vec<u32>, Message)>;

#[test]
fn a_leaf_attaches_to_two_superpeers_and_registers_its_items_with_both() {
    let mut peer = attaching(&[1, 2, 3]);
    let out = sent(&mut peer, NOW, Input::Command(Command::Share(item(7, "fox"))));
    let [(to, message)] = &out[..] else { panic!("{out:?}") };
    assert_eq!((to.len(), message), (2, &attach(0, false, vec![item(7, "fox")])));
    // The digest of a single item is the beginning of its hash.
    let digest = u64::from_le_bytes([7; 8]);
    let first = to[0];
    let second = to[1];
    assert!(
        peer.superpeers().is_empty(),
        "superpeers that have not accepted the leaf must not be listed"
    );
    step(&mut peer, NOW, message_from(first, Message::Attached { digest }));
    assert_eq!(peer.superpeers(), [node(first)]);
    assert!(!peer.is_registered(), "both superpeers must confirm the items first");
    step(&mut peer, NOW, message_from(second, Message::Attached { digest }));
    assert!(peer.is_registered());
    assert_eq!(
        sent(&mut peer, NOW, Input::Timer(Timer::Beat)),
        [(vec![first], Message::Ping), (vec![second], Message::Ping)]
    );
    step(&mut peer, NOW, message_from(first, Message::Attached { digest: 1 }));
    let out = sent(&mut peer, NOW, Input::Timer(Timer::Beat));
    assert!(out.contains(&(vec![first], attach(0, true, vec![item(7, "fox")]))), "{out:?}");
}

#[test]
fn a_refused_leaf_attaches_to_a_suggested_superpeer() {
    let mut peer = attaching(&[1]);
    let out = sent(&mut peer, NOW, message_from(1, Message::Refused(vec![node(1), node(2)])));
    assert_eq!(out, [(vec![2], attach(0, true, vec![]))]);
}

#[test]
fn a_leaf_replaces_a_superpeer_that_leaves_disconnects_or_is_silent() {
    let losses: [fn(&mut Superpeer) -> Sent; 3] = [
        |peer| sent(peer, NOW, message_from(1, Message::Leave)),
        |peer| sent(peer, NOW, Input::PeerDown(PeerId(1))),
        // Three heartbeats take 30 seconds.
        |peer| {
            step(
                peer,
                NOW + Duration::from_secs(15),
                message_from(2, Message::Attached { digest: 0 }),
            );
            sent(peer, NOW + Duration::from_secs(31), Input::Timer(Timer::Beat))
        },
    ];
    for lose_superpeer in losses {
        let mut peer = leaf(&[1, 2]);
        peer.add_known_superpeers(&[node(3)]);
        let out = lose_superpeer(&mut peer);
        assert!(out.contains(&(vec![3], attach(0, true, vec![]))), "{out:?}");
        assert_eq!(peer.superpeers(), [node(2)]);
    }
}

#[test]
fn a_leaf_sends_its_query_to_another_superpeer_if_the_first_does_not_answer() {
    let mut peer = leaf(&[1, 2]);
    let out = sent(&mut peer, NOW, find(1));
    let [(first, Message::Query { ttl: 3, hops: 0, .. })] = &out[..] else { panic!("{out:?}") };
    let out = sent(&mut peer, NOW, Input::Timer(Timer::Search(QueryId(1))));
    assert_eq!(out[0], (first.clone(), Message::Leave));
    let Some((second, Message::Query { id, .. })) = out.last() else { panic!("{out:?}") };
    assert_ne!(first, second);
    let id = *id;
    let second = second[0];
    let out =
        step(&mut peer, NOW, message_from(second, Message::Hit { id, hops: 0, hits: vec![] }));
    assert_eq!(
        out,
        ["set Search(QueryId(1)) at 1005.000000000s"],
        "the timeout must cover the round trip to the superpeer and its flood of three hops"
    );
    let out = step(&mut peer, NOW, message_from(second, hit(id, 2, 9)));
    assert!(
        last(&out).ends_with(
            "cost: Cost { hops: 3, messages: 2, asked: 2, timeouts: 1 }, result: Ok(1) }"
        ),
        "{out:?}"
    );
}

#[test]
fn a_leaf_reports_why_a_search_has_failed() {
    let mut peer = leaf(&[1]);
    step(&mut peer, NOW, find(1));
    let out = step(&mut peer, NOW, Input::PeerDown(PeerId(1)));
    assert!(out.iter().any(|effect| effect.ends_with("result: Err(Silence) }")), "{out:?}");
    let out = step(&mut peer, NOW, find(2));
    assert!(last(&out).ends_with("result: Err(Apart) }"), "{out:?}");
    let mut peer = leaf(&[1]);
    let out = sent(&mut peer, NOW, find(3));
    let [(_, Message::Query { id, .. })] = out[..] else { panic!("{out:?}") };
    step(&mut peer, NOW, message_from(1, Message::Hit { id, hops: 0, hits: vec![] }));
    // A peer that has just started would ask again, because the network may still be forming.
    let formed = NOW + Duration::from_secs(100);
    let out = step(&mut peer, formed, Input::Timer(Timer::Search(QueryId(3))));
    assert!(last(&out).ends_with("result: Err(NotFound) }"), "{out:?}");
}

#[test]
fn a_superpeer_always_answers_a_leaf_but_a_neighbour_only_if_there_are_hits() {
    let mut peer = superpeer(&[5, 6], &[1, 2]);
    let no_hits = |id| Message::Hit { id, hops: 0, hits: vec![] };
    let forwarded = (vec![1, 2], query(9, 7, 0));
    assert_eq!(
        sent(&mut peer, NOW, message_from(5, query(9, 7, 0))),
        [(vec![5], no_hits(9)), forwarded]
    );
    assert_eq!(sent(&mut peer, NOW, message_from(1, query(8, 3, 2))), [(vec![2], query(8, 2, 3))]);
    assert!(
        sent(&mut peer, NOW, message_from(2, query(8, 3, 2))).is_empty(),
        "a duplicate must be ignored"
    );
    step(&mut peer, NOW, message_from(6, attach(6, false, vec![item(7, "fox")])));
    assert_eq!(sent(&mut peer, NOW, message_from(1, query(7, 1, 2))), [(vec![1], hit(7, 0, 6))]);
    assert_eq!(
        sent(&mut peer, NOW, message_from(2, hit(9, 3, 4))),
        [(vec![5], hit(9, 4, 4))],
        "hits must go to the leaf that sent the query"
    );
    assert_eq!(sent(&mut peer, NOW, message_from(2, hit(9, 3, 4))), [], "but only once");
    step(&mut peer, NOW, message_from(6, Message::Withdraw(vec![Bytes([7; 32])])));
    assert!(sent(&mut peer, NOW, message_from(1, query(6, 1, 2))).is_empty());
}

#[test]
fn a_superpeer_first_searches_the_items_of_its_leaves() {
    let mut peer = superpeer(&[5], &[1, 2]);
    let out = sent(&mut peer, NOW, find(1));
    assert!(
        matches!(&out[..], [(to, Message::Query { ttl: 3, hops: 0, .. })] if to[..] == [1, 2]),
        "{out:?}"
    );
    step(&mut peer, NOW, message_from(5, attach(5, true, vec![item(7, "fox")])));
    let out = step(&mut peer, NOW, find(2));
    assert!(last(&out).contains("hops: 0") && last(&out).ends_with("result: Ok(1) }"), "{out:?}");
    let out = step(&mut superpeer(&[], &[]), NOW, find(3));
    assert!(
        last(&out).ends_with("result: Err(NotFound) }"),
        "without neighbours, a search must end at once: {out:?}"
    );
}

#[test]
fn unknown_peers_and_leaves_beyond_the_limit_are_refused_with_suggestions() {
    let mut peer = superpeer(&[5, 6, 7], &[1]);
    let refused = Message::Refused(vec![node(1)]);
    assert_eq!(
        sent(&mut peer, NOW, message_from(8, attach(8, true, vec![]))),
        [(vec![8], Message::Full(vec![node(1)]))]
    );
    assert_eq!(sent(&mut peer, NOW, message_from(8, Message::Ping)), [(vec![8], refused.clone())]);
    assert_eq!(sent(&mut peer, NOW, message_from(8, query(9, 3, 0))), [(vec![8], refused.clone())]);
    assert_eq!(
        sent(&mut peer, NOW, message_from(8, Message::Withdraw(vec![]))),
        [(vec![8], refused.clone())]
    );
    step(&mut peer, NOW, message_from(5, Message::Leave));
    assert_eq!(
        sent(&mut peer, NOW, message_from(8, attach(8, false, vec![]))),
        [(vec![8], refused.clone())],
        "a new leaf must send its first page first"
    );
    assert_eq!(
        sent(&mut peer, NOW, message_from(8, attach(8, true, vec![]))),
        [(vec![8], Message::Attached { digest: 0 })]
    );
    let mut leaf = leaf(&[1]);
    let link = Message::Link { node: node(8), capacity: 1, free: 1 };
    for message in [attach(8, true, vec![]), Message::Ping, query(9, 3, 0), link] {
        assert_eq!(sent(&mut leaf, NOW, message_from(8, message)), [(vec![8], refused.clone())]);
    }
}

#[test]
fn a_superpeer_asks_for_as_many_neighbours_as_its_degree_and_accepts_twice_as_many() {
    let mut peer = started(params(0));
    peer.known_superpeers = [1, 2, 3].map(node).to_vec();
    let mut out = Out::new();
    peer.promote(NOW, &mut out);
    let requests = out
        .drain()
        .filter(|effect| matches!(effect, Effect::Send { message: Message::Link { .. }, .. }));
    assert_eq!(requests.count(), 2);
    let mut peer = superpeer(&[], &[1, 2, 3, 4]);
    let link = Message::Link { node: node(5), capacity: 1, free: 1 };
    assert!(matches!(sent(&mut peer, NOW, message_from(5, link))[..], [(_, Message::Refused(_))]));
    assert_eq!(peer.superpeers().len(), 4);
}

#[test]
fn no_peer_is_both_a_leaf_and_a_neighbour() {
    let mut peer = superpeer(&[5], &[1]);
    step(&mut peer, NOW, message_from(5, Message::Link { node: node(5), capacity: 1, free: 1 }));
    assert_eq!(
        (peer.leaves(), peer.superpeers().len()),
        (vec![], 2),
        "a leaf that sends `Link` must become a neighbour"
    );
    step(&mut peer, NOW, message_from(1, attach(1, true, vec![])));
    assert_eq!((peer.leaves(), peer.superpeers()), (vec![PeerId(1)], vec![node(5)]));
}

#[test]
fn a_peer_that_has_stepped_down_stays_with_a_superpeer_that_answers_its_last_link() {
    let late = message_from(1, Message::Linked { capacity: 9, free: 1 });
    assert!(step(&mut leaf(&[1]), NOW, late).is_empty());
}

#[test]
fn silent_leaves_and_neighbours_are_dropped() {
    let mut peer = superpeer(&[5, 6], &[1, 2]);
    let later = NOW + Duration::from_secs(20);
    step(&mut peer, later, message_from(6, Message::Ping));
    step(&mut peer, later, message_from(2, Message::Linked { capacity: 9, free: 1 }));
    step(&mut peer, NOW + Duration::from_secs(31), Input::Timer(Timer::Beat));
    assert_eq!((peer.leaves(), peer.superpeers()), (vec![PeerId(6)], vec![node(2)]));
}

/// A leaf that can be promoted.
fn electable_leaf(own: u32, capacity: u32) -> Superpeer {
    let params = Params { capacity, ..params(own) };
    started(params)
}

/// The time from `start` until a leaf without superpeers is promoted, in seconds; 200 if it is not
/// promoted by then.
fn promotion_delay(capacity: u32, start: Time) -> u64 {
    let mut peer = electable_leaf(0, capacity);
    for wait in 0..200 {
        step(&mut peer, start + Duration::from_secs(wait), Input::Timer(Timer::Beat));
        if peer.is_superpeer() {
            return wait;
        }
    }
    200
}

#[test]
fn a_leaf_without_superpeers_is_promoted_sooner_if_it_has_more_capacity_and_a_longer_uptime() {
    let early = NOW + ElectionRule::DEFAULT.claim_wait;
    let late = NOW + ElectionRule::DEFAULT.uptime_min;
    let capable = promotion_delay(100, late);
    let young = promotion_delay(100, early);
    let weak = promotion_delay(1, late);
    // From 1, 4 and 13 times `claim_wait` to twice as long.
    assert!((5..=10).contains(&capable), "{capable}");
    assert!((20..=40).contains(&young), "{young}");
    assert!((65..=130).contains(&weak), "{weak}");
}

#[test]
fn a_leaf_is_not_promoted_before_it_has_been_without_a_superpeer_for_the_full_delay() {
    let mut peer = electable_leaf(0, 100);
    peer.add_known_superpeers(&[node(1)]);
    let mut now = NOW + ElectionRule::DEFAULT.uptime_min;
    step(&mut peer, now, Input::Timer(Timer::Beat));
    for _ in 0..20 {
        step(&mut peer, now, message_from(1, Message::Attached { digest: 0 }));
        now = now + Duration::from_secs(10);
        step(&mut peer, now, Input::Timer(Timer::Beat));
        assert!(!peer.is_superpeer());
    }
    step(&mut peer, now, message_from(1, Message::Leave));
    step(&mut peer, now + Duration::from_secs(4), Input::Timer(Timer::Beat));
    assert!(!peer.is_superpeer(), "the delay must begin when the last superpeer is lost");
}

/// A superpeer with these leaves and one neighbour, and the earliest time at which it can be
/// demoted. The neighbour has room for `free` leaves.
fn established_superpeer(
    capacity: u32,
    leaves: &[u32],
    neighbour_capacity: u32,
    free: u16,
) -> (Superpeer, Time) {
    let mut peer = electable_leaf(3, capacity);
    peer.params.redundancy = 1;
    peer.promote(NOW, &mut Out::new());
    let now = NOW + ElectionRule::DEFAULT.role_min;
    connect(&mut peer, leaves, &[]);
    for &leaf in leaves {
        step(&mut peer, now, message_from(leaf, Message::Ping));
    }
    step(
        &mut peer,
        now,
        message_from(9, Message::Link { node: node(9), capacity: neighbour_capacity, free }),
    );
    (peer, now)
}

#[test]
fn a_superpeer_with_few_leaves_is_demoted_if_a_more_capable_neighbour_has_room_for_all() {
    let table = [
        (
            (100, 200, 3),
            true,
            "a neighbour with more capacity has room for two leaves and the superpeer",
        ),
        ((100, 100, 3), true, "the neighbour has the same capacity and a greater id"),
        ((100, 99, 3), false, "no neighbour has more capacity"),
        ((100, 200, 2), false, "the neighbour has too little room"),
    ];
    for ((capacity, neighbour_capacity, free), is_demoted, case) in table {
        let (mut peer, now) = established_superpeer(capacity, &[5, 6], neighbour_capacity, free);
        let out = sent(&mut peer, now, Input::Timer(Timer::Beat));
        assert_eq!(!peer.is_superpeer(), is_demoted, "{case}");
        assert_eq!(out.contains(&(vec![9], Message::Leave)), is_demoted, "{out:?}");
        let advice = (vec![5, 6], Message::Refused(vec![node(9)]));
        assert_eq!(out.contains(&advice), is_demoted, "{out:?}");
        assert_eq!(out.contains(&(vec![9], attach(3, true, vec![]))), is_demoted, "{out:?}");
    }
    let (mut peer, now) = established_superpeer(100, &[5, 6], 200, 3);
    step(&mut peer, now - Duration::from_secs(1), Input::Timer(Timer::Beat));
    assert!(peer.is_superpeer(), "a superpeer must keep its role for the minimum time");
}

#[test]
fn a_superpeer_with_room_invites_the_leaves_of_less_capable_neighbours_only() {
    for (neighbour_capacity, is_invited) in [(50, true), (200, false)] {
        let (mut peer, now) = established_superpeer(100, &[5], neighbour_capacity, 1);
        let out = sent(&mut peer, now, Input::Timer(Timer::Beat));
        // Of three places, one is taken and one stays free.
        assert_eq!(out.contains(&(vec![9], Message::Invite(1))), is_invited, "{out:?}");
        let out = sent(&mut peer, now, message_from(9, Message::Invite(1)));
        assert_eq!(out == [(vec![5], Message::Move(node(9)))], !is_invited, "{out:?}");
    }
}

#[test]
fn a_leaf_that_is_moved_stays_until_the_new_superpeer_has_its_items() {
    let mut peer = leaf(&[1]);
    assert!(sent(&mut peer, NOW, message_from(3, Message::Move(node(2)))).is_empty());
    let out = sent(&mut peer, NOW, message_from(1, Message::Move(node(2))));
    assert_eq!((out, peer.superpeers()), (vec![(vec![2], attach(0, true, vec![]))], vec![node(1)]));
    let out = sent(&mut peer, NOW, message_from(2, Message::Attached { digest: 0 }));
    assert_eq!((out, peer.superpeers()), (vec![(vec![1], Message::Leave)], vec![node(2)]));
}

#[test]
fn a_superpeer_with_too_many_neighbours_drops_one_of_them_at_each_heartbeat() {
    let mut peer = electable_leaf(0, 100);
    peer.promote(NOW, &mut Out::new());
    connect(&mut peer, &[], &[1, 2, 3]);
    let out = sent(&mut peer, NOW, Input::Timer(Timer::Beat));
    assert_eq!(out.iter().filter(|(_, message)| *message == Message::Leave).count(), 1, "{out:?}");
    assert_eq!(peer.superpeers().len(), 2);
}

#[test]
fn a_leaf_asks_a_contact_for_superpeers_and_attaches_to_those_that_it_suggests() {
    let mut peer = electable_leaf(0, 100);
    step(&mut peer, NOW, Input::PeerUp(PeerId(4)));
    assert_eq!(sent(&mut peer, NOW, Input::Timer(Timer::Beat)), [(vec![4], Message::Seek)]);
    let out = sent(&mut peer, NOW, message_from(4, Message::Advice(vec![node(4), node(5)])));
    let mut to: Vec<u32> = out.iter().map(|(to, _)| to[0]).collect();
    to.sort_unstable();
    assert_eq!(to, [4, 5], "{out:?}");
    let mut superpeer = superpeer(&[], &[1]);
    assert_eq!(
        sent(&mut superpeer, NOW, message_from(9, Message::Seek)),
        [(vec![9], Message::Advice(vec![node(0), node(1)]))]
    );
}

#[test]
fn a_leaf_suggests_new_superpeers_to_its_own_superpeers_which_link_to_them() {
    let mut peer = electable_leaf(0, 100);
    step(&mut peer, NOW, Input::PeerUp(PeerId(4)));
    step(&mut peer, NOW, Input::Timer(Timer::Beat));
    step(&mut peer, NOW, message_from(4, Message::Advice(vec![node(5), node(6)])));
    step(&mut peer, NOW, message_from(5, Message::Attached { digest: 0 }));
    step(&mut peer, NOW, message_from(6, Message::Attached { digest: 0 }));
    // A leaf with enough superpeers asks for others at random heartbeats.
    let mut to_contact = vec![];
    while to_contact != [(vec![4], Message::Seek)] {
        to_contact = sent(&mut peer, NOW, Input::Timer(Timer::Beat))
            .into_iter()
            .filter(|(to, _)| to[..] == [4])
            .collect();
    }
    let advice = Message::Advice(vec![node(7)]);
    let out = sent(&mut peer, NOW, message_from(4, Message::Advice(vec![node(5), node(7)])));
    assert!(matches!(&out[..], [(to, message)] if to.len() == 2 && *message == advice), "{out:?}");
    let link = Message::Link { node: node(0), capacity: 100, free: 2 };
    assert_eq!(sent(&mut superpeer(&[8], &[]), NOW, message_from(8, advice)), [(vec![7], link)]);
}

#[test]
fn invalid_messages_are_rejected_with_a_reason() {
    let entry = Descriptor { peer: node(1), age: 0 };
    let page = vec![item(7, "fox"); PAGE_MAX + 1];
    let hits = vec![Hit { item: item(7, "fox"), holder: node(1) }; HITS_MAX + 1];
    let link = |peer| Message::Link { node: node(peer), capacity: 1, free: 1 };
    let table = [
        (attach(9, true, vec![]), "node_foreign"),
        (attach(1, true, page), "query_list"),
        (link(9), "node_foreign"),
        (query(5, 0, 0), "query_hops"),
        (query(5, 255, 0), "query_hops"),
        (query(5, 255, 255), "query_hops"),
        (query(5, 7, 1), "query_hops"),
        (hit(5, 8, 9), "query_hops"),
        (hit(5, 255, 9), "query_hops"),
        (hit(5, 0, 9), "unsolicited"),
        (Message::Hit { id: 5, hops: 0, hits }, "query_list"),
        (Message::Advice(vec![node(9)]), "unsolicited"),
        (Message::Advice(vec![node(9); NODES_MAX + 1]), "query_list"),
        (Message::Refused(vec![node(9); NODES_MAX + 1]), "query_list"),
        (Message::Refused(vec![]), "unsolicited"),
        (Message::Withdraw(vec![Bytes::ZERO; PAGE_MAX + 1]), "query_list"),
        (Message::Shuffle(vec![entry]), "unsolicited"),
        (Message::Shuffled(vec![entry; DESCRIPTORS_MAX + 1]), "unsolicited"),
    ];
    for (message, reason) in table {
        let mut peer = superpeer(&[5], &[4]);
        let out = step(&mut peer, NOW, message_from(1, message.clone()));
        assert_eq!(out, [format!("reject p1: {reason}")], "{message:?}");
    }
    for message in [Message::Attached { digest: 0 }, Message::Linked { capacity: 1, free: 1 }] {
        let out = step(&mut leaf(&[1]), NOW, message_from(9, message));
        assert_eq!(out, ["reject p9: unsolicited", "send to p9: Leave"]);
    }
    let mut peer = superpeer(&[5], &[4]);
    step(&mut peer, NOW, message_from(4, query(9, 3, 0)));
    let no_hits = Message::Hit { id: 9, hops: 0, hits: vec![] };
    assert_eq!(
        step(&mut peer, NOW, message_from(4, no_hits)),
        ["reject p4: unsolicited"],
        "a neighbour must not answer without hits"
    );
}

#[test]
fn messages_have_fixed_encodings_and_kinds() {
    let fox = [hash_bytes(7), b"\x03fox\x03fox\x64".to_vec()].concat();
    let eight = [hash_bytes(8), vec![8]].concat();
    let join = |parts: &[&[u8]]| parts.concat();
    let entry = vec![Descriptor { peer: node(8), age: 2 }];
    let table = [
        (Message::Advice(vec![node(8)]), "super_advice", join(&[&[0, 1], &eight])),
        (
            attach(8, true, vec![item(7, "fox")]),
            "super_attach",
            join(&[&[1], &eight, &[1, 1], &fox]),
        ),
        (Message::Attached { digest: 300 }, "super_attached", vec![2, 251, 44, 1]),
        (hit(5, 3, 8), "super_hit", join(&[&[3, 5, 3, 1], &fox, &eight])),
        (Message::Leave, "super_leave", vec![4]),
        (
            Message::Link { node: node(8), capacity: 9, free: 2 },
            "super_link",
            join(&[&[5], &eight, &[9, 2]]),
        ),
        (Message::Linked { capacity: 9, free: 300 }, "super_linked", vec![6, 9, 251, 44, 1]),
        (Message::Ping, "super_ping", vec![7]),
        (query(5, 7, 2), "super_query", join(&[&[8, 5, 7, 2, 2, 3], b"fox"])),
        (Message::Refused(vec![node(8)]), "super_refused", join(&[&[9, 1], &eight])),
        (Message::Seek, "super_seek", vec![10]),
        (Message::Shuffle(entry.clone()), "super_shuffle", join(&[&[11, 1], &eight, &[2]])),
        (Message::Shuffled(entry), "super_shuffled", join(&[&[12, 1], &eight, &[2]])),
        (
            Message::Withdraw(vec![Bytes([7; 32])]),
            "super_withdraw",
            join(&[&[13, 1], &hash_bytes(7)]),
        ),
        (Message::Full(vec![node(8)]), "super_full", join(&[&[14, 1], &eight])),
        (Message::Invite(3), "super_invite", vec![15, 3]),
        (Message::Move(node(8)), "super_move", join(&[&[16], &eight])),
    ];
    table
        .iter()
        .for_each(|(message, ..)| assert_eq!(message.clone().map(&mut |node| node), *message));
    assert_encodings(table);
}
