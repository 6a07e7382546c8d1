//! Bandwidths and processors of single nodes, and the order in which a sender serves its receivers.

use super::*;
use crate::model::{Place, Processor, Span};

/// Nodes with links of 50 ms.
fn placed(peers: u32, places: Vec<Place>) -> World<TestExperiment> {
    let setup = setup(3, complete_graph(peers), "delay = '50 ms'");
    world(crate::Setup { links: setup.links.with_places(places), ..setup })
}

/// Nodes whose processor needs 10 ms for a message, and no time for anything else.
fn slow(peers: &[u32], cores: u32, shared: bool) -> Place {
    let message = Span::from_millis(10);
    let kilobyte = Span::ZERO;
    let processor = Processor { cores, shared, message, kilobyte, ..Processor::default() };
    Place { peers: peers.to_vec(), processor: Some(processor), ..Place::default() }
}

fn times(world: &World<TestExperiment>, peer: u32) -> Vec<u64> {
    reports(world, peer).into_iter().map(|(millis, _)| millis).collect()
}

#[test]
fn every_receiver_of_a_broadcast_is_served_first_equally_often() {
    let links = "delay = '50 ms'\nupload = '10 kB/s'\ntransport.kind = 'queue'";
    let mut world = world(setup(3, complete_graph(5), links));
    for number in 0..400 {
        command(&mut world, 0, &[Request::Broadcast(vec![1, 2, 3, 4], message(number))]);
        advance(&mut world, SECOND);
    }
    for peer in 1..5 {
        // A message takes 10 ms on the uplink. Five standard deviations are 43.
        let first = times(&world, peer).into_iter().filter(|millis| millis % 1_000 == 60).count();
        assert!((57..=143).contains(&first), "peer {peer} was served first {first} times of 400");
    }
}

#[test]
fn the_slower_of_two_lines_sets_the_time_of_a_transfer() {
    let rate = |text: &str| text.parse().ok();
    for (upload, download) in [("1 kB/s", "2 kB/s"), ("2 kB/s", "1 kB/s")] {
        let sender = Place { peers: vec![0], upload: rate(upload), ..Place::default() };
        let receiver = Place { peers: vec![1], download: rate(download), ..Place::default() };
        let mut world = placed(3, vec![sender, receiver]);
        command(&mut world, 0, &[Request::Send(1, message(1))]);
        command(&mut world, 1, &[Request::Send(2, message(2))]);
        advance(&mut world, SECOND);
        assert_eq!(
            (times(&world, 1), times(&world, 2)),
            (vec![150], vec![50]),
            "{upload} to {download}"
        );
    }
}

#[test]
fn inputs_wait_for_a_busy_processor_and_more_cores_share_the_messages() {
    for (cores, expected) in [(1, [60, 70, 80]), (2, [55, 60, 65])] {
        let mut world = placed(2, vec![slow(&[1], cores, false)]);
        command(&mut world, 0, &[1, 2, 3].map(|number| Request::Send(1, message(number))));
        advance(&mut world, SECOND);
        assert_eq!((times(&world, 1), received(&world, 1)), (expected.to_vec(), vec![1, 2, 3]));
        assert_eq!(
            world.net().processor_time(),
            30 * MILLI + 3 * Processor::default().message.duration()
        );
    }
}

#[test]
fn peers_that_share_a_processor_take_turns() {
    let mut world = placed(4, vec![slow(&[1, 2, 3], 2, true)]);
    command(&mut world, 0, &[1, 1, 2, 3].map(|to| Request::Send(to, message(0))));
    advance(&mut world, SECOND);
    assert_eq!([1, 2, 3].map(|peer| times(&world, peer)), [vec![60, 70], vec![60], vec![70]]);
}

#[test]
fn a_timer_fires_before_the_inputs_that_wait() {
    let mut world = placed(2, vec![slow(&[1], 1, false)]);
    command(&mut world, 1, &[Request::Set(7, 55 * MILLI)]);
    command(&mut world, 0, &[1, 2].map(|number| Request::Send(1, message(number))));
    advance(&mut world, SECOND);
    let fired = Report::TimerFired(7, STARTED + 60 * MILLI);
    assert_eq!(
        reports(&world, 1),
        [(60, Report::Received(0, 1)), (60, fired), (70, Report::Received(0, 2))]
    );
}

#[test]
fn a_crash_loses_the_step_and_the_queue_and_frees_the_core() {
    let mut world = placed(3, vec![slow(&[1, 2], 1, true)]);
    command(&mut world, 0, &[1, 1, 2].map(|to| Request::Send(to, message(0))));
    advance(&mut world, 55 * MILLI);
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Lost);
    advance(&mut world, SECOND);
    assert_eq!((received(&world, 1), times(&world, 2)[0]), (vec![], 70));
}

#[test]
fn counting_the_work_does_not_change_a_run() {
    let run = |is_counted: bool| {
        let mut world = placed(3, Vec::new());
        if is_counted {
            world.net_mut().count_work();
        }
        let ping = Message { number: 1, hops: 5, size: 10 };
        command(&mut world, 0, &[Request::Broadcast(vec![1, 2], ping), Request::Set(1, MILLI)]);
        advance(&mut world, SECOND);
        (world.net().digest(), world.net().processor_time())
    };
    let (plain, nothing) = run(false);
    let (counted, time) = run(true);
    assert_eq!((plain, nothing), (counted, Duration::ZERO));
    assert!(
        time > 24 * Processor::default().message.duration(),
        "twelve messages were sent and received"
    );
}

#[test]
fn a_commit_waits_for_a_core_and_the_sync_for_the_commit() {
    let commit = Span::from_millis(10);
    let record = Span::from_millis(1);
    let message = Span::ZERO;
    let processor =
        Processor { cores: 1, shared: true, commit, record, message, ..Processor::default() };
    let place = Place { peers: vec![0, 1, 2], processor: Some(processor), ..Place::default() };
    let setup = setup(3, complete_graph(3), "delay = '50 ms'");
    let mut world = world(crate::Setup {
        links: setup.links.with_places(vec![place]),
        disk_sync: 5 * MILLI,
        ..setup
    });
    for peer in 0..3 {
        command(
            &mut world,
            peer,
            &[Request::Persist(1, 1), Request::Persist(2, 2), Request::Emit(7)],
        );
    }
    advance(&mut world, 5 * MILLI);
    // Its commit still waits, and takes no time.
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Lost);
    advance(&mut world, SECOND);
    let emitted =
        |peer| reports(&world, peer).into_iter().find(|(_, report)| *report == Report::Emitted(7));
    assert_eq!(
        [0, 1, 2].map(|peer| emitted(peer).map(|(millis, _)| millis)),
        [Some(17), None, Some(29)]
    );
}

#[test]
fn only_a_peer_that_was_idle_takes_time_to_wake() {
    let mut place = slow(&[1], 1, false);
    place.processor =
        place.processor.map(|processor| Processor { wake: Span::from_millis(3), ..processor });
    let mut world = placed(2, vec![place]);
    command(&mut world, 0, &[1, 2].map(|number| Request::Send(1, message(number))));
    advance(&mut world, SECOND);
    assert_eq!(times(&world, 1), [63, 73]);
}
