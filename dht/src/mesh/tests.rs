mod membership;

use alloc::format;
use alloc::string::String;
use alloc::vec;

use synod_machine::{Bytes, Effect};

use super::*;
use crate::gossip::NEIGHBOURS_MAX;
use crate::testing::{Note, at, effects, id, publish, receive, round as heartbeat, step};

/// A mesh whose heartbeats are on whole seconds, with these neighbours, which connected at 0.5 s.
/// It has grafted the first five, and drawn no lots among the others.
fn mesh_with(params: Params, neighbours: impl IntoIterator<Item = u32>) -> Mesh<Note> {
    let mut mesh = Mesh::restore(params, core::iter::empty());
    mesh.heartbeats = TickSchedule::aligned(Duration::from_secs(1));
    for peer in neighbours {
        if mesh.degree() < 5 {
            step(&mut mesh, at(500), Input::PeerUp(PeerId(peer)));
        } else if mesh.neighbours.insert(PeerId(peer)) {
            // As if it had connected, and had not been chosen.
            mesh.neighbours.count_max = mesh.neighbours.count();
            mesh.neighbours.get_mut(PeerId(peer)).expect("it was inserted").has_draw = true;
        }
    }
    mesh
}

fn params() -> Params {
    Params::new(Rng::new(1, 0, "mesh"))
}

/// A mesh with the neighbours `0..neighbour_count`, of which `0..degree` are in the mesh. `degree`
/// is at least 5, because the first five neighbours are grafted at once.
fn mesh_of_degree(degree: u32, neighbour_count: u32) -> Mesh<Note> {
    let mut mesh = mesh_with(params(), 0..neighbour_count);
    for peer in 0..degree {
        receive(&mut mesh, 600, peer, Message::Graft);
    }
    assert_eq!(mesh.degree(), degree as usize);
    mesh
}

fn give_verdict(
    mesh: &mut Mesh<Note>,
    millis: u64,
    note: u8,
    verdict: GossipVerdict,
) -> Vec<String> {
    step(mesh, at(millis), Input::Command(Command::Verdict { id: id(note), verdict }))
}

/// The receivers and the message of a broadcast.
fn broadcast_of(effect: &Effect<Mesh<Note>>) -> Option<(&[PeerId], &Message<Note>)> {
    match effect {
        Effect::Broadcast { to, message } => Some((to, message)),
        _ => None,
    }
}

#[test]
fn new_neighbours_are_grafted_at_once_until_the_mesh_has_five() {
    let mut mesh = mesh_with(params(), []);
    for peer in 4..9 {
        assert_eq!(
            step(&mut mesh, at(500), Input::PeerUp(PeerId(peer))),
            [format!("send to p{peer}: Graft")]
        );
        assert!(
            step(&mut mesh, at(600), Input::PeerUp(PeerId(peer))).is_empty(),
            "a neighbour must be grafted once"
        );
    }
    assert!(
        step(&mut mesh, at(700), Input::PeerUp(PeerId(9))).is_empty(),
        "a sixth neighbour must not be grafted"
    );
    assert_eq!(mesh.degree(), 5);
}

#[test]
fn a_heartbeat_is_pending_while_the_mesh_is_too_small_and_can_grow() {
    let mut mesh = mesh_of_degree(5, 6);
    assert_eq!(step(&mut mesh, at(700), Input::PeerDown(PeerId(0))), ["set Round at 1.000000000s"]);
    assert_eq!(
        receive(&mut mesh, 800, 5, Message::Graft),
        ["cancel Round"],
        "a mesh of five must need no heartbeat"
    );
    // There is no other neighbour to graft.
    assert_eq!(step(&mut mesh, at(900), Input::PeerDown(PeerId(1))), Vec::<String>::new());
    assert_eq!(mesh.degree(), 4);
}

#[test]
fn a_mesh_of_four_is_filled_up_to_six_but_a_mesh_of_five_is_not() {
    let mut mesh = mesh_of_degree(5, 20);
    assert_eq!(mesh.next_heartbeat_at, None);
    assert_eq!(
        step(&mut mesh, at(1_000), Input::PeerDown(PeerId(0))),
        ["set Round at 2.000000000s"]
    );
    let effects = effects(&mut mesh, at(2_000), Input::Timer(Timer::Round));
    let grafted: Vec<(&[PeerId], &Message<Note>)> =
        effects.iter().filter_map(broadcast_of).collect();
    let [(to, Message::Graft)] = grafted[..] else {
        panic!("expected one broadcast of `Graft`: {effects:?}")
    };
    assert_eq!(to.len(), 2);
    assert!(
        to.iter().all(|peer| (5..20).contains(&peer.0)),
        "only peers outside the mesh may be grafted: {to:?}"
    );
    assert_eq!(mesh.degree(), 6);
    assert_eq!(mesh.next_heartbeat_at, None);
}

#[test]
fn a_mesh_of_twelve_own_choices_refuses_a_graft() {
    let mut mesh = mesh_of_degree(12, 20);
    for peer in 0..12 {
        mesh.neighbours.choose(PeerId(peer));
    }
    assert_eq!(
        receive(&mut mesh, 1_000, 3, Message::Graft),
        Vec::<String>::new(),
        "peer 3 must stay in the mesh"
    );
    assert_eq!(receive(&mut mesh, 1_000, 12, Message::Graft), ["send to p12: Prune"]);
    assert_eq!(
        receive(&mut mesh, 1_000, 99, Message::Graft),
        Vec::<String>::new(),
        "only neighbours may send this"
    );
    assert_eq!(mesh.degree(), 12);
}

#[test]
fn a_mesh_above_the_maximum_degree_is_pruned_to_six_at_a_heartbeat() {
    let mut mesh = mesh_with(Params { degree_high: 20, ..params() }, 0..13);
    for peer in 0..13 {
        receive(&mut mesh, 1_000, peer, Message::Graft);
    }
    mesh.params.degree_high = 12;
    let effects = effects(&mut mesh, at(2_000), Input::Timer(Timer::Round));
    let pruned: Vec<(&[PeerId], &Message<Note>)> =
        effects.iter().filter_map(broadcast_of).collect();
    let [(to, Message::Prune)] = pruned[..] else {
        panic!("expected one broadcast of `Prune`: {effects:?}")
    };
    assert_eq!(to.len(), 7);
    assert_eq!(mesh.degree(), 6);
    let pruned_peer = to[0].0;
    let answer =
        [format!("reject p{pruned_peer}: too_many"), format!("send to p{pruned_peer}: Prune")];
    assert_eq!(
        receive(&mut mesh, 61_999, pruned_peer, Message::Graft),
        answer,
        "the back-off must last a minute"
    );
    assert_eq!(
        receive(&mut mesh, 121_998, pruned_peer, Message::Graft),
        answer,
        "the back-off must have begun again"
    );
    assert_eq!(receive(&mut mesh, 181_998, pruned_peer, Message::Graft), Vec::<String>::new());
    assert_eq!(mesh.degree(), 7);
}

#[test]
fn a_neighbour_that_sent_a_prune_is_grafted_at_the_first_heartbeat_after_the_back_off() {
    let mut mesh = mesh_of_degree(5, 5);
    assert_eq!(receive(&mut mesh, 1_300, 2, Message::Prune), ["set Round at 62.000000000s"]);
    assert_eq!(mesh.degree(), 4);
    assert_eq!(heartbeat(&mut mesh, 62_000), ["broadcast to [p2]: Graft"]);
    assert_eq!(
        receive(&mut mesh, 62_000, 99, Message::Prune),
        Vec::<String>::new(),
        "only neighbours may send this"
    );
}

#[test]
fn an_accepted_item_goes_to_the_rest_of_the_mesh_and_can_be_requested_for_five_heartbeats() {
    let mut mesh = mesh_of_degree(5, 7);
    let arrived = "emit Arrived { id: 09090909…, from: p1, item: Note(9) }";
    assert_eq!(receive(&mut mesh, 1_100, 1, Message::Push(Note(9))), [arrived]);
    assert!(
        receive(&mut mesh, 1_100, 2, Message::Push(Note(9))).is_empty(),
        "a duplicate must be ignored"
    );
    let broadcast = ["broadcast to [p0, p2, p3, p4]: Push(Note(9))", "set Round at 2.000000000s"];
    assert_eq!(give_verdict(&mut mesh, 1_100, 9, GossipVerdict::Accept), broadcast);
    for (second, next) in [(2, "3"), (3, "4"), (4, "6")] {
        let [ihave, set] = &heartbeat(&mut mesh, second * 1_000)[..] else {
            panic!("expected an `IHave` and a timer")
        };
        assert!(
            ihave.starts_with("broadcast to [p5, p6]")
                || ihave.starts_with("broadcast to [p6, p5]"),
            "{ihave}"
        );
        assert!(ihave.ends_with("IHave([09090909…])"), "{ihave}");
        assert_eq!(
            *set,
            format!("set Round at {next}.000000000s"),
            "the idle heartbeat at 5 s must be skipped"
        );
    }
    let answer = receive(&mut mesh, 5_900, 5, Message::IWant(vec![id(9)]));
    assert_eq!(answer, ["send to p5: Push(Note(9))"]);
    assert!(heartbeat(&mut mesh, 6_000).is_empty(), "the mesh must be idle again");
    assert_eq!(mesh.next_heartbeat_at, None);
    assert!(
        receive(&mut mesh, 6_100, 5, Message::IWant(vec![id(9)])).is_empty(),
        "the item must have left the cache"
    );
    assert!(
        receive(&mut mesh, 6_100, 5, Message::Push(Note(9))).is_empty(),
        "the item must still be known"
    );
}

#[test]
fn without_neighbours_outside_the_mesh_nothing_is_announced_and_one_heartbeat_expires_the_cache() {
    let mut mesh = mesh_of_degree(5, 5);
    let broadcast =
        ["broadcast to [p0, p1, p2, p3, p4]: Push(Note(9))", "set Round at 6.000000000s"];
    assert_eq!(publish(&mut mesh, 1_100, 9), broadcast);
    assert_eq!(step(&mut mesh, at(2_500), Input::PeerUp(PeerId(5))), ["set Round at 3.000000000s"]);
    assert_eq!(
        step(&mut mesh, at(2_600), Input::PeerDown(PeerId(5))),
        Vec::<String>::new(),
        "the timer must stay"
    );
    assert_eq!(heartbeat(&mut mesh, 3_000), ["set Round at 6.000000000s"]);
    assert!(heartbeat(&mut mesh, 6_000).is_empty());
    assert!(mesh.cache.is_empty());
}

#[test]
fn an_item_that_is_not_accepted_is_neither_pushed_nor_announced() {
    for verdict in [GossipVerdict::Ignore, GossipVerdict::Reject] {
        let mut mesh = mesh_of_degree(5, 7);
        receive(&mut mesh, 1_100, 1, Message::Push(Note(9)));
        // The item cannot be requested before the verdict either.
        assert!(receive(&mut mesh, 1_100, 6, Message::IWant(vec![id(9)])).is_empty());
        assert!(give_verdict(&mut mesh, 1_100, 9, verdict).is_empty());
        assert!(receive(&mut mesh, 1_100, 6, Message::IWant(vec![id(9)])).is_empty());
    }
}

#[test]
fn a_local_item_goes_to_all_neighbours_but_without_flood_publishing_only_to_the_mesh() {
    let mut mesh = mesh_of_degree(5, 7);
    let all =
        ["broadcast to [p0, p1, p2, p3, p4, p5, p6]: Push(Note(9))", "set Round at 2.000000000s"];
    assert_eq!(publish(&mut mesh, 1_100, 9), all);
    assert!(publish(&mut mesh, 1_200, 9).is_empty());
    mesh.params.flood_publish = false;
    assert_eq!(publish(&mut mesh, 1_100, 8), ["broadcast to [p0, p1, p2, p3, p4]: Push(Note(8))"]);
}

#[test]
fn ids_are_announced_to_six_neighbours_outside_the_mesh_or_to_a_quarter_if_that_is_more() {
    for (outside, count) in [(5, 5), (6, 6), (27, 6), (28, 7), (40, 10)] {
        let mut mesh = mesh_of_degree(5, 5 + outside);
        publish(&mut mesh, 1_100, 9);
        let effects = effects(&mut mesh, at(2_000), Input::Timer(Timer::Round));
        let Some((to, Message::IHave(_))) = effects.iter().find_map(broadcast_of) else {
            panic!("{effects:?}")
        };
        assert_eq!(to.len(), count, "with {outside} neighbours outside the mesh");
        assert!(
            to.iter().all(|peer| peer.0 >= 5),
            "the receivers must be outside the mesh: {to:?}"
        );
    }
}

#[test]
fn an_ihave_is_answered_by_a_request_for_the_items_that_are_neither_known_nor_requested() {
    let mut mesh = mesh_of_degree(5, 7);
    receive(&mut mesh, 1_100, 1, Message::Push(Note(9)));
    let ihave = |notes: &[u8]| Message::IHave(notes.iter().map(|&note| id(note)).collect());
    let requests = ["send to p5: IWant([01010101…, 02020202…])", "set Round at 2.000000000s"];
    assert_eq!(receive(&mut mesh, 1_100, 5, ihave(&[1, 9, 2, 1])), requests);
    assert_eq!(receive(&mut mesh, 1_200, 6, ihave(&[1, 3])), ["send to p6: IWant([03030303…])"]);
    assert_eq!(receive(&mut mesh, 2_099, 6, ihave(&[1])), Vec::<String>::new());
    // Peer 5 has not answered within a second.
    assert_eq!(receive(&mut mesh, 2_100, 6, ihave(&[1])), ["send to p6: IWant([01010101…])"]);
    assert_eq!(
        receive(&mut mesh, 2_100, 99, ihave(&[4])),
        Vec::<String>::new(),
        "only neighbours may send this"
    );
    let arrived = "emit Arrived { id: 01010101…, from: p6, item: Note(1) }";
    assert_eq!(receive(&mut mesh, 2_200, 6, Message::Push(Note(1))), [arrived]);
    assert_eq!(mesh.requests.keys().copied().collect::<Vec<_>>(), [id(2), id(3)]);
    assert_eq!(
        heartbeat(&mut mesh, 3_000),
        Vec::<String>::new(),
        "unanswered requests must expire"
    );
    assert!(mesh.requests.is_empty());
}

#[test]
fn an_item_requested_from_a_lost_neighbour_is_requested_from_the_next_that_announces_it() {
    let mut mesh = mesh_of_degree(5, 7);
    receive(&mut mesh, 1_100, 5, Message::IHave(vec![id(1)]));
    assert_eq!(step(&mut mesh, at(1_200), Input::PeerDown(PeerId(5))), ["cancel Round"]);
    let requests = ["send to p6: IWant([01010101…])", "set Round at 2.000000000s"];
    assert_eq!(receive(&mut mesh, 1_300, 6, Message::IHave(vec![id(1)])), requests);
}

/// Returns `count` different ids.
fn ids(count: usize) -> Vec<ItemId> {
    let numbered_id = |number: usize| {
        let mut bytes = [0; 32];
        bytes[16..24].copy_from_slice(&(number as u64).to_le_bytes());
        Bytes(bytes)
    };
    (1..=count).map(numbered_id).collect()
}

#[test]
fn lists_of_5000_ids_are_accepted_and_longer_ones_rejected() {
    let mut mesh = mesh_of_degree(5, 7);
    for list in [Message::IHave, Message::IWant] {
        assert_eq!(receive(&mut mesh, 1_100, 5, list(ids(IDS_MAX + 1))), ["reject p5: oversized"]);
    }
    let answer = effects(
        &mut mesh,
        at(1_100),
        Input::Message { from: PeerId(5), message: Message::IHave(ids(IDS_MAX)) },
    );
    let Some(Effect::Send { to: PeerId(5), message: Message::IWant(requested) }) = answer.first()
    else {
        panic!("the items must be requested")
    };
    assert_eq!(*requested, ids(IDS_MAX));
    assert!(
        receive(&mut mesh, 1_100, 5, Message::IWant(ids(IDS_MAX))).is_empty(),
        "unknown ids must be ignored"
    );
    assert!(
        receive(&mut mesh, 1_100, 6, Message::IHave(vec![id(1)])).is_empty(),
        "requests must be bounded"
    );
}

#[test]
fn at_most_5000_ids_are_requested_from_one_peer_in_a_heartbeat() {
    let mut mesh = mesh_of_degree(5, 7);
    receive(&mut mesh, 1_100, 5, Message::IHave(ids(IDS_MAX)));
    mesh.requests.clear();
    assert!(receive(&mut mesh, 1_999, 5, Message::IHave(vec![id(1)])).is_empty());
    let requests = receive(&mut mesh, 2_000, 5, Message::IHave(vec![id(1)]));
    assert_eq!(requests[0], "send to p5: IWant([01010101…])");
}

#[test]
fn the_eleventh_list_of_a_kind_in_a_heartbeat_is_rejected() {
    let mut mesh = mesh_of_degree(5, 7);
    for list in [Message::IHave, Message::IWant] {
        for _ in 0..LISTS_MAX {
            assert!(receive(&mut mesh, 1_100, 5, list(vec![])).is_empty());
        }
        assert_eq!(receive(&mut mesh, 1_999, 5, list(vec![])), ["reject p5: too_many"]);
        assert!(
            receive(&mut mesh, 1_999, 6, list(vec![])).is_empty(),
            "each peer must have its own count"
        );
        assert!(
            receive(&mut mesh, 2_000, 5, list(vec![])).is_empty(),
            "each heartbeat must reset the count"
        );
    }
}

#[test]
fn an_item_is_sent_to_a_requesting_peer_three_times_at_most() {
    let mut mesh = mesh_of_degree(5, 7);
    publish(&mut mesh, 1_100, 9);
    publish(&mut mesh, 1_100, 8);
    let request = |mesh: &mut Mesh<Note>, peer, notes: &[u8]| {
        receive(mesh, 1_200, peer, Message::IWant(notes.iter().map(|&note| id(note)).collect()))
    };
    for _ in 0..3 {
        assert_eq!(request(&mut mesh, 5, &[9]), ["send to p5: Push(Note(9))"]);
    }
    assert_eq!(
        request(&mut mesh, 5, &[9, 8, 9]),
        ["send to p5: Push(Note(8))", "reject p5: too_many"]
    );
    assert_eq!(request(&mut mesh, 6, &[9]), ["send to p6: Push(Note(9))"]);
    assert_eq!(request(&mut mesh, 99, &[9]), Vec::<String>::new(), "only neighbours may send this");
}

#[test]
fn the_cache_drops_the_oldest_items_when_it_is_full() {
    let mut mesh = mesh_with(Params { history_bytes_max: 3, ..params() }, 0..7);
    for note in 1..=4 {
        publish(&mut mesh, 600, note);
    }
    assert_eq!(mesh.cache.bytes(), 3);
    let all = Message::IWant((1..=4).map(id).collect());
    let sent =
        ["send to p0: Push(Note(2))", "send to p0: Push(Note(3))", "send to p0: Push(Note(4))"];
    assert_eq!(receive(&mut mesh, 700, 0, all), sent);
    let mut without_cache = mesh_with(Params { history_bytes_max: 0, ..params() }, 0..1);
    assert_eq!(publish(&mut without_cache, 600, 1), ["broadcast to [p0]: Push(Note(1))"]);
    assert!(receive(&mut without_cache, 700, 0, Message::IWant(vec![id(1)])).is_empty());
}

#[test]
fn the_number_of_neighbours_is_bounded() {
    let mut mesh = mesh_with(params(), 0..NEIGHBOURS_MAX as u32 + 1);
    assert_eq!(mesh.neighbours.all().len(), NEIGHBOURS_MAX);
    assert!(receive(&mut mesh, 1_000, NEIGHBOURS_MAX as u32, Message::Graft).is_empty());
    assert_eq!(mesh.degree(), 5);
}

#[test]
fn messages_of_other_protocols_are_rejected_and_their_timer_is_ignored() {
    let mut mesh = mesh_of_degree(5, 7);
    for message in [
        Message::Known(vec![id(1)]),
        Message::Pull,
        Message::Shuffle(vec![]),
        Message::Shuffled(vec![]),
    ] {
        assert_eq!(receive(&mut mesh, 1_000, 1, message), ["reject p1: unsolicited"]);
    }
    assert!(step(&mut mesh, at(1_000), Input::Timer(Timer::Shuffle)).is_empty());
}

#[test]
fn an_idle_mesh_takes_little_memory() {
    let mut mesh = mesh_of_degree(6, 8);
    publish(&mut mesh, 1_100, 9);
    for second in 2..=6 {
        heartbeat(&mut mesh, second * 1_000);
    }
    // A neighbour takes at most 40 bytes. Apart from the seen cache, nothing else is allocated.
    let bytes = size_of::<Mesh<Note>>() + 8 * 40;
    assert!(bytes <= 1_200, "{bytes} bytes");
    assert_eq!(mesh.next_heartbeat_at, None);
}
