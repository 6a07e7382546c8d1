//! Catching up with several neighbours at once, although they are silent or messages are lost.

use std::vec;

use synod_machine::Time;

use crate::testing::neighbourhood::{CENTRE, Neighbourhood};
use crate::testing::test_peer::{P1, TestReplica, Tested};
use crate::testing::{Branch, chain};
use crate::{Light, Replica};

/// Neighbour 0 is silent all the time, and the others at first.
fn follows_the_best_chain<P: Tested>() {
    let mut branch = Branch::new(&chain());
    let blocks = branch.append_empty(300);
    let fork = branch.fork(1);
    let mut network = Neighbourhood::<P>::new(&blocks, vec![100; 3]);
    network.run_secs(60);
    assert_eq!(network.centre.headers().tree.len(), 1);
    network.lost_percent = vec![100, 33, 33];
    // No block is new, so a download must begin without the announcement of one.
    network.run_secs(600);
    assert_eq!(network.centre.headers().tree.best_header().id(), blocks[299].id());
    let first = branch.append_empty(2);
    let second = fork.clone().append_empty(3);
    for (blocks, best) in [(&first, first[1].id()), (&second, second[2].id())] {
        network
            .neighbours
            .iter_mut()
            .for_each(|neighbour| drop(neighbour.gossip_blocks(P1, blocks)));
        network.run_secs(600);
        assert_eq!(network.centre.headers().tree.best_header().id(), best);
    }
    let has_claimed = network.neighbours[1].peer.claim(CENTRE).is_some();
    assert_eq!(has_claimed, P::HAS_BLOCKS, "only a peer with blocks may claim a tip");
}

#[test]
fn a_peer_follows_the_best_chain_although_messages_are_lost_and_a_neighbour_is_silent() {
    follows_the_best_chain::<Replica>();
    follows_the_best_chain::<Light>();
}

#[test]
fn neighbours_share_the_work_of_a_download() {
    let blocks = Branch::new(&chain()).append_empty(900);
    let mut network = Neighbourhood::<Replica>::new(&blocks, vec![0, 0, 0, 100]);
    network.run_secs(10);
    assert_eq!(network.centre.peer.tip(), blocks[899].id());
    let served = [0, 1, 2].map(|neighbour| network.sent[&(neighbour, "block")]);
    assert!(served.iter().all(|blocks| *blocks > 200), "each must send many blocks: {served:?}");
    assert_eq!(served.iter().sum::<u64>(), 900, "no block must be sent twice: {served:?}");
}

#[test]
fn idle_peers_send_nothing_and_set_no_timer_although_messages_were_lost() {
    let blocks = Branch::new(&chain()).append_empty(3);
    let mut network = Neighbourhood::<Replica>::new(&blocks, vec![0, 30, 60]);
    // Claims are repeated every thirty seconds until each has arrived.
    network.run_secs(3_000);
    let sent = network.sent.clone();
    network.run_secs(600);
    assert_eq!(network.sent, sent);
    let timers = |node: &TestReplica| node.timers.values().copied().collect::<vec::Vec<Time>>();
    assert!(network.neighbours.iter().chain([&network.centre]).all(|node| timers(node).is_empty()));
}
