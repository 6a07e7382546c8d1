use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;

use synod_machine::Effect;

use super::*;
use crate::gossip::SEEN_TIME_MIN;
use crate::testing::{Note, effects, id, step};

const NOW: Time = Time::from_secs(1);

fn flood(neighbours: impl IntoIterator<Item = u32>) -> Flood<Note> {
    let mut flood = Flood::restore(Params { rng: Rng::new(1, 0, "flood") }, core::iter::empty());
    for peer in neighbours {
        assert!(
            step(&mut flood, NOW, Input::PeerUp(PeerId(peer))).is_empty(),
            "a new neighbour must be sent nothing"
        );
    }
    flood
}

fn push(from: u32, note: u8) -> Input<Flood<Note>> {
    Input::Message { from: PeerId(from), message: Message::Push(Note(note)) }
}

fn verdict(note: u8, verdict: GossipVerdict) -> Input<Flood<Note>> {
    Input::Command(Command::Verdict { id: id(note), verdict })
}

#[test]
fn an_accepted_item_is_reported_once_and_forwarded_to_all_neighbours_but_its_sender() {
    let mut flood = flood([3, 1, 2, 1]);
    let arrived = "emit Arrived { id: 05050505…, from: p2, item: Note(5) }";
    assert_eq!(step(&mut flood, NOW, push(2, 5)), [arrived]);
    assert!(
        step(&mut flood, NOW, push(1, 5)).is_empty(),
        "a duplicate of a pending item must be ignored"
    );
    assert_eq!(
        step(&mut flood, NOW, verdict(5, GossipVerdict::Accept)),
        ["broadcast to [p1, p3]: Push(Note(5))"]
    );
    assert!(
        step(&mut flood, NOW, verdict(5, GossipVerdict::Accept)).is_empty(),
        "a second verdict must be ignored"
    );
    assert!(
        step(&mut flood, NOW, push(3, 5)).is_empty(),
        "a duplicate of an accepted item must be ignored"
    );
}

#[test]
fn an_ignored_or_rejected_item_is_neither_forwarded_nor_reported_again() {
    let mut flood = flood([1, 2]);
    for (note, answer) in [(5, GossipVerdict::Ignore), (6, GossipVerdict::Reject)] {
        assert_eq!(step(&mut flood, NOW, push(2, note)).len(), 1);
        assert!(step(&mut flood, NOW, verdict(note, answer)).is_empty());
        assert!(step(&mut flood, NOW, push(1, note)).is_empty());
    }
}

#[test]
fn a_published_item_goes_to_all_neighbours_once() {
    let mut flood = flood([1, 2]);
    let publish = || Input::Command(Command::Publish(Note(5)));
    assert_eq!(step(&mut flood, NOW, publish()), ["broadcast to [p1, p2]: Push(Note(5))"]);
    assert!(step(&mut flood, NOW, publish()).is_empty());
    assert!(step(&mut flood, NOW, push(1, 5)).is_empty());
    let later = NOW + 2 * SEEN_TIME_MIN;
    assert_eq!(
        step(&mut flood, later, publish()).len(),
        1,
        "an item must be sent again after its id has expired"
    );
}

#[test]
fn a_host_can_publish_an_ignored_or_a_pending_item() {
    let mut flood = flood([1, 2]);
    step(&mut flood, NOW, push(2, 5));
    step(&mut flood, NOW, verdict(5, GossipVerdict::Ignore));
    let publish = |note| Input::Command(Command::Publish(Note(note)));
    assert_eq!(step(&mut flood, NOW, publish(5)), ["broadcast to [p1, p2]: Push(Note(5))"]);
    step(&mut flood, NOW, push(2, 6));
    assert_eq!(step(&mut flood, NOW, publish(6)), ["broadcast to [p1, p2]: Push(Note(6))"]);
    assert!(
        step(&mut flood, NOW, verdict(6, GossipVerdict::Accept)).is_empty(),
        "it must not be sent twice"
    );
}

#[test]
fn a_disconnected_neighbour_is_sent_nothing() {
    let mut flood = flood([1, 2]);
    assert!(step(&mut flood, NOW, Input::PeerDown(PeerId(1))).is_empty());
    assert!(step(&mut flood, NOW, Input::PeerDown(PeerId(9))).is_empty());
    let publish = Input::Command(Command::Publish(Note(5)));
    assert_eq!(step(&mut flood, NOW, publish), ["broadcast to [p2]: Push(Note(5))"]);
}

#[test]
fn the_65th_pending_item_replaces_the_oldest() {
    let mut flood = flood([1, 2]);
    for note in 0..65 {
        assert_eq!(step(&mut flood, NOW, push(2, note)).len(), 1);
    }
    assert!(step(&mut flood, NOW, verdict(0, GossipVerdict::Accept)).is_empty());
    for note in 1..65 {
        assert_eq!(step(&mut flood, NOW, verdict(note, GossipVerdict::Accept)).len(), 1);
    }
}

#[test]
fn neighbours_beyond_the_limit_are_ignored() {
    let mut flood = flood(0..NEIGHBOURS_MAX as u32 + 1);
    let Some(Effect::Broadcast { to, .. }) =
        effects(&mut flood, NOW, Input::Command(Command::Publish(Note(5)))).pop()
    else {
        panic!("the item must be broadcast")
    };
    assert_eq!(to.len(), NEIGHBOURS_MAX);
    assert_eq!(to.last(), Some(&PeerId(NEIGHBOURS_MAX as u32 - 1)));
}

#[test]
fn messages_of_other_protocols_are_rejected_and_timers_do_nothing() {
    let mut flood = flood([1]);
    let ids = vec![id(1)];
    let foreign = [
        Message::Graft,
        Message::IHave(ids.clone()),
        Message::IWant(ids.clone()),
        Message::Known(ids),
        Message::Prune,
        Message::Pull,
        Message::Shuffle(vec![]),
        Message::Shuffled(vec![]),
    ];
    for message in foreign {
        let input = Input::Message { from: PeerId(1), message };
        assert_eq!(step(&mut flood, NOW, input), ["reject p1: unsolicited"]);
    }
    for timer in [Timer::Round, Timer::Shuffle] {
        assert!(step(&mut flood, NOW, Input::Timer(timer)).is_empty());
    }
}

/// Floods one item over a graph and delivers messages in the order in which they were sent. Returns
/// the number of messages and the number of peers that the item reached.
fn flood_graph(peer_count: u32, edges: &[(u32, u32)]) -> (usize, usize) {
    let mut peers: Vec<Flood<Note>> = (0..peer_count).map(|_| flood([])).collect();
    for &(one, other) in edges {
        step(&mut peers[one as usize], NOW, Input::PeerUp(PeerId(other)));
        step(&mut peers[other as usize], NOW, Input::PeerUp(PeerId(one)));
    }
    let mut sent = 0;
    let mut reached = 1;
    let mut inputs: VecDeque<(u32, Input<Flood<Note>>)> = VecDeque::new();
    inputs.push_back((0, Input::Command(Command::Publish(Note(7)))));
    while let Some((at, input)) = inputs.pop_front() {
        for effect in effects(&mut peers[at as usize], NOW, input) {
            match effect {
                Effect::Broadcast { to, message } => {
                    sent += to.len();
                    for PeerId(to) in to {
                        inputs.push_back((
                            to,
                            Input::Message { from: PeerId(at), message: message.clone() },
                        ));
                    }
                }
                Effect::Emit(Event::Arrived { id, .. }) => {
                    reached += 1;
                    let accept = Command::Verdict { id, verdict: GossipVerdict::Accept };
                    inputs.push_front((at, Input::Command(accept)));
                }
                other => panic!("{other:?}"),
            }
        }
    }
    (sent, reached)
}

#[test]
fn flooding_n_peers_over_e_edges_takes_2e_minus_n_plus_1_messages() {
    let ring: Vec<(u32, u32)> = (0..10).map(|peer| (peer, (peer + 1) % 10)).collect();
    assert_eq!(flood_graph(10, &ring), (11, 10), "a ring: 2 * 10 - 10 + 1");
    let tree: Vec<(u32, u32)> = (1..31).map(|peer| (peer, (peer - 1) / 2)).collect();
    assert_eq!(flood_graph(31, &tree), (30, 31), "a tree: 2 * 30 - 31 + 1");
    let all: Vec<(u32, u32)> =
        (0..12).flat_map(|one| (0..one).map(move |other| (one, other))).collect();
    assert_eq!(flood_graph(12, &all), (121, 12), "a complete graph: 2 * 66 - 12 + 1");
    // A ring of 200 peers with up to 400 random chords. Duplicate edges are skipped.
    let mut rng = Rng::new(3, 0, "graph");
    let mut edges: Vec<(u32, u32)> = (0..200).map(|peer| (peer, (peer + 1) % 200)).collect();
    for _ in 0..400 {
        let one = rng.below(200) as u32;
        let other = rng.below(200) as u32;
        let is_new = |&(a, b): &(u32, u32)| (a, b) != (one, other) && (a, b) != (other, one);
        if one != other && edges.iter().all(is_new) {
            edges.push((one, other));
        }
    }
    assert_eq!(flood_graph(200, &edges), (2 * edges.len() - 200 + 1, 200));
}
