//! The busy shares of links, windows and processors.

use super::*;
use crate::Resource::{self, Downlink, SharedCores, Thread, Uplink, Window, Worker};
use crate::model::Place;

/// Runs for a second. Returns the resources that were busy in it, with their nodes and per cent.
fn next_second(world: &mut World<TestExperiment>) -> Vec<(Resource, u32, u32)> {
    let before = world.net().busy_times();
    advance(world, SECOND);
    let shares = world.net().busy_times().shares_since(&before).into_iter();
    let shares = shares.map(|it| (it.resource, it.peer.0, (100.0 * it.share).round() as u32));
    shares.filter(|(_, _, percent)| *percent > 0).collect()
}

const fn data(to: u32, size: u32) -> Request {
    Request::Send(to, Message { number: 0, hops: 0, size })
}

const TRANSPORTS: [&str; 2] = ["transport.kind = 'queue'", "transport.kind = 'tcp'"];

#[test]
fn a_network_without_limits_has_no_shares() {
    let mut world = pair();
    world.net_mut().count_work();
    command(&mut world, 0, &[data(1, 1_000_000)]);
    advance(&mut world, SECOND);
    assert!(world.net().busy_times().shares_since(&crate::BusyTimes::default()).is_empty());
}

#[test]
fn waiting_bytes_count_in_the_second_in_which_they_pass() {
    for transport in TRANSPORTS {
        for (field, resource, peer) in [("upload", Uplink, 0), ("download", Downlink, 1)] {
            let links = format!("delay = '0 ms'\n{field} = '1 MB/s'\n{transport}");
            let mut world = world(setup(1, complete_graph(2), &links));
            command(&mut world, 0, &[data(1, 1_000_000), data(1, 300_000)]);
            assert_eq!(next_second(&mut world), [(resource, peer, 100)], "{links}");
            assert_eq!(next_second(&mut world), [(resource, peer, 30)], "{links}");
            assert_eq!(next_second(&mut world), [], "{links}");
        }
    }
}

#[test]
fn what_a_crash_drops_keeps_nothing_busy() {
    for transport in TRANSPORTS {
        let links = format!("delay = '50 ms'\nupload = '1 MB/s'\n{transport}");
        let mut world = world(setup(1, complete_graph(2), &links));
        command(&mut world, 0, &[data(1, 5_000_000)]);
        advance(&mut world, 100 * MILLI);
        world.net_mut().crash(PeerId(0), UnsyncedWrites::Lost);
        assert_eq!(next_second(&mut world), [], "{links}");
    }
}

#[test]
fn the_limit_of_a_fault_counts_as_the_uplink() {
    let mut world = pair();
    world.net_mut().shape(PeerId(0), |shapes| shapes.bandwidth = Some(1_000));
    command(&mut world, 0, &[data(1, 400)]);
    assert_eq!(next_second(&mut world), [(Uplink, 0, 40)]);
}

#[test]
fn the_busiest_window_of_a_sender_counts() {
    let mut world = world(setup(1, complete_graph(3), "delay = '50 ms'\ntransport.kind = 'tcp'"));
    command(&mut world, 0, &[data(1, 200_000), data(2, 2_000_000)]);
    command(&mut world, 1, &[data(2, 100)]);
    assert_eq!(next_second(&mut world), [(Window, 0, 70)]);
}

#[test]
fn threads_workers_and_shared_cores_have_their_own_shares() {
    let fields = "cores = 2\nshared = true\nmessage = '100 ms'\nworker.transaction = '300 ms'";
    let processor = toml::from_str(fields).expect("the processor parses");
    let place = Place { peers: vec![1, 2], processor: Some(processor), ..Place::default() };
    let setup = setup(3, complete_graph(3), "delay = '50 ms'");
    let mut world = world(crate::Setup { links: setup.links.with_places(vec![place]), ..setup });
    command(&mut world, 0, &[data(1, 2_000), data(2, 100), data(2, 100), data(2, 100)]);
    let cores = [(SharedCores, 1, 20), (SharedCores, 2, 20)];
    let others = [(Thread, 1, 10), (Thread, 2, 30), (Worker, 1, 60)];
    assert_eq!(next_second(&mut world), [&cores[..], &others].concat());
}
