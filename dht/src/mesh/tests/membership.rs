//! The members of a mesh are a random sample of the neighbours.

use super::*;
use crate::testing::{message_from, sent};

const SEEDS: u64 = 1_000;

fn mesh_of_seed(seed: u64, neighbours: impl IntoIterator<Item = u32>) -> Mesh<Note> {
    mesh_with(Params::new(Rng::new(seed, 0, "mesh")), neighbours)
}

/// Connects a neighbour, and returns the messages that are sent.
fn connect(mesh: &mut Mesh<Note>, peer: u32) -> Vec<(Vec<u32>, Message<Note>)> {
    sent(mesh, at(700), Input::PeerUp(PeerId(peer)))
}

fn count_members(mesh: &Mesh<Note>, counts: &mut [u32]) {
    for peer in mesh.neighbours.in_mesh(None) {
        counts[peer.0 as usize] += 1;
    }
}

#[test]
fn the_seventh_neighbour_makes_a_peer_choose_three_and_tell_those_whom_that_concerns() {
    for seed in 0..20 {
        let mut mesh = mesh_of_seed(seed, 0..6);
        let messages = connect(&mut mesh, 6);
        let members = mesh.neighbours.in_mesh(None);
        assert_eq!(members.len(), 3, "seed {seed}");
        for peer in 0..7 {
            let told = messages.iter().find(|(to, _)| *to == [peer]).map(|(_, message)| message);
            let expected = match (peer < 5, members.contains(&PeerId(peer))) {
                (false, true) => Some(&Message::Graft),
                (true, false) => Some(&Message::Withdraw),
                (false, false) | (true, true) => None,
            };
            assert_eq!(told, expected, "seed {seed}, peer {peer}");
        }
    }
}

#[test]
fn the_first_and_the_last_of_thirty_neighbours_are_chosen_equally_often_with_few_messages() {
    let mut counts = [0; 30];
    let mut message_count = 0;
    for seed in 0..SEEDS {
        let mut mesh = mesh_of_seed(seed, []);
        for peer in 0..30 {
            message_count += connect(&mut mesh, peer).len() as u64;
            assert!(mesh.degree() >= 3.min(peer as usize + 1), "seed {seed}");
        }
        count_members(&mesh, &mut counts);
    }
    // 100 are expected, with a standard deviation of 9.5.
    assert!(counts.iter().all(|count| (60..=140).contains(count)), "{counts:?}");
    // 17.1 are expected: 5 at first, 3.7 for the seventh neighbour, and 6 / n for the nth.
    assert!(message_count < 18 * SEEDS, "{message_count}");
}

#[test]
fn a_neighbour_in_its_back_off_is_not_chosen() {
    let mut mesh = mesh_with(params(), 0..6);
    for peer in 0..5 {
        receive(&mut mesh, 600, peer, Message::Prune);
    }
    connect(&mut mesh, 6);
    assert_eq!(mesh.neighbours.in_mesh(None), [PeerId(5), PeerId(6)]);
    assert_eq!(connect(&mut mesh, 7), [(vec![7], Message::Graft)], "two members are too few");
}

#[test]
fn a_link_stays_in_the_mesh_until_both_ends_have_withdrawn() {
    let mut mesh = mesh_of_degree(5, 6);
    assert!(receive(&mut mesh, 650, 0, Message::Withdraw).is_empty());
    assert_eq!(mesh.degree(), 5, "our own choice must stay");
    receive(&mut mesh, 660, 0, Message::Graft);
    connect(&mut mesh, 6);
    let members = mesh.neighbours.in_mesh(None);
    assert!((0..5).all(|peer| members.contains(&PeerId(peer))), "their choices must stay");
    for peer in 0..5 {
        receive(&mut mesh, 800, peer, Message::Withdraw);
    }
    assert_eq!(mesh.degree(), 3);
    heartbeat(&mut mesh, 1_000);
    assert_eq!(mesh.degree(), 6, "a withdrawal must start no back-off");
    assert_eq!(mesh.next_heartbeat_at, None);
}

#[test]
fn the_first_and_the_last_graft_are_equally_likely_to_stay_in_a_full_mesh() {
    let mut counts = [0; 33];
    for seed in 0..SEEDS {
        let mut mesh = mesh_of_seed(seed, 0..33);
        for peer in 5..33 {
            let answers = sent(&mut mesh, at(600), message_from(peer, Message::Graft));
            let answers: Vec<_> = answers.into_iter().map(|(_, message)| message).collect();
            let expected = if peer < 12 { vec![] } else { vec![Message::Prune] };
            assert_eq!(answers, expected, "seed {seed}");
        }
        assert_eq!(mesh.degree(), 12, "seed {seed}");
        count_members(&mesh, &mut counts);
    }
    assert_eq!(counts[..5], [1_000; 5], "own choices must stay");
    // 28 ask for 7 places: 250 are expected, with a standard deviation of 14.
    assert!(counts[5..].iter().all(|count| (190..=310).contains(count)), "{counts:?}");
}

#[test]
fn a_refused_neighbour_gets_no_second_draw_but_a_place_that_becomes_free() {
    let mut mesh = mesh_of_degree(12, 13);
    receive(&mut mesh, 600, 12, Message::Graft);
    let [PeerId(refused)] = mesh.neighbours.outside_mesh()[..] else {
        panic!("one neighbour must be refused")
    };
    for minute in 1..10 {
        let answer = receive(&mut mesh, minute * 61_000, refused, Message::Graft);
        assert_eq!(answer, [format!("send to p{refused}: Prune")]);
    }
    step(&mut mesh, at(600_000), Input::PeerDown(PeerId(0)));
    assert!(receive(&mut mesh, 610_000, refused, Message::Graft).is_empty());
    assert_eq!(mesh.degree(), 12);
}

#[test]
fn a_new_choice_does_not_overfill_a_full_mesh() {
    let mut mesh = mesh_of_degree(12, 12);
    for peer in 12..100 {
        connect(&mut mesh, peer);
        assert_eq!(mesh.degree(), 12);
    }
    assert!(mesh.neighbours.chosen().iter().any(|peer| peer.0 >= 12));
}

#[test]
fn a_neighbour_that_connects_again_and_again_wins_no_place() {
    let mut mesh = mesh_of_degree(12, 20);
    let outsider = mesh.neighbours.outside_mesh()[0];
    step(&mut mesh, at(700), Input::PeerDown(outsider));
    let members = mesh.neighbours.in_mesh(None);
    for _ in 0..200 {
        assert_eq!(connect(&mut mesh, 99), []);
        assert_eq!(receive(&mut mesh, 700, 99, Message::Graft), ["send to p99: Prune"]);
        step(&mut mesh, at(700), Input::PeerDown(PeerId(99)));
    }
    assert_eq!(mesh.neighbours.in_mesh(None), members);
}
