//! The worker of a processor.

use super::*;
use crate::model::{Place, Processor};

/// Three nodes with links of 50 ms. Node 1 has a processor that needs 10 ms for a kilobyte, and no
/// time for anything else.
fn network(worker: &str) -> World<TestExperiment> {
    let fields = format!("kilobyte = '10 ms'\nmessage = '0'\nrecord = '0'\n{worker}");
    let processor: Processor = toml::from_str(&fields).expect("the processor parses");
    let place = Place { peers: vec![1], processor: Some(processor), ..Place::default() };
    let setup = setup(3, complete_graph(3), "delay = '50 ms'");
    world(crate::Setup { links: setup.links.with_places(vec![place]), ..setup })
}

/// It needs 30 ms for a [`batch`].
const WORKER: &str = "worker = { transaction = '2 ms', kilobyte = '4 ms' }";

/// Sends five transactions to node 1.
const fn batch(number: u32) -> Request {
    Request::Send(1, Message { number, hops: 0, size: 5_000 })
}

const fn got(millis: u64, number: u32) -> (u64, Report) {
    (millis, Report::Received(0, number))
}

#[test]
fn a_vote_waits_behind_batches_unless_a_worker_takes_them() {
    let run = |worker| {
        let mut world = network(worker);
        command(&mut world, 0, &[batch(1), batch(2), Request::Send(1, message(3))]);
        advance(&mut world, SECOND);
        reports(&world, 1)
    };
    assert_eq!(run(""), [got(100, 1), got(150, 2), got(151, 3)]);
    assert_eq!(run(WORKER), [got(51, 3), got(80, 1), got(110, 2)]);
}

#[test]
fn the_transaction_of_a_client_passes_the_worker() {
    let mut world = network(WORKER);
    command(&mut world, 1, &[Request::Persist(1, 1), Request::Emit(1)]);
    command(&mut world, 1, &[Request::Emit(2)]);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 1), [(0, Report::Emitted(2)), (4, Report::Emitted(1))]);
    assert_eq!(world.net().processor_time(), 4 * MILLI);
}

#[test]
fn a_crash_clears_the_queue_of_the_worker() {
    let mut world = network(WORKER);
    command(&mut world, 0, &[batch(1), batch(2)]);
    advance(&mut world, 55 * MILLI);
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Lost);
    world.net_mut().start(STARTED + 60 * MILLI, PeerId(1));
    advance(&mut world, 23 * MILLI);
    // The first batch would have been done at 80 ms.
    command(&mut world, 1, &[Request::Persist(1, 1), Request::Emit(7)]);
    advance(&mut world, SECOND);
    assert_eq!(received(&world, 1), [0; 0]);
    assert!(reports(&world, 1).contains(&(82, Report::Emitted(7))));
}

#[test]
fn a_paused_worker_rests_and_does_nothing_twice() {
    let mut world = network(WORKER);
    command(&mut world, 0, &[batch(1), batch(2)]);
    advance(&mut world, 55 * MILLI);
    world.net_mut().pause(PeerId(1));
    advance(&mut world, 445 * MILLI);
    world.net_mut().resume(PeerId(1));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 1), [got(500, 1), got(530, 2)]);
}

#[test]
fn no_message_leaves_the_worker_after_the_end_of_its_connection() {
    let mut world = network(WORKER);
    command(&mut world, 0, &[1, 2, 3, 4].map(batch));
    command(&mut world, 2, &[batch(5)]);
    advance(&mut world, 55 * MILLI);
    world.net_mut().disconnect(PeerId(0), PeerId(1));
    advance(&mut world, SECOND);
    let reports = Vec::from_iter(reports(&world, 1).into_iter().map(|(_, report)| report));
    assert!(reports.ends_with(&[Report::Down(0), Report::Received(2, 5)]), "{reports:?}");
}

#[test]
fn a_time_of_the_worker_has_a_bound() {
    let processor: Processor = toml::from_str("worker.transaction = '61 s'").expect("it parses");
    let error = processor.check().expect_err("the time is too long").to_string();
    assert!(error.contains("worker.transaction"), "{error}");
}
