//! Tests of the event loop, with the protocol of `testing.rs`.

mod busy;
mod connections;
mod crashes;
mod faults;
mod links;
mod places;
mod workers;

use std::time::Duration;

use synod_machine::{PeerId, PrefetchHint, Time};

use super::*;
use crate::testing::{
    Message, Report, Request, STARTED, TestExperiment, advance, command, complete_graph, message,
    received, reports, setup, world,
};
use crate::{Direction, UnsyncedWrites};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Two nodes with a latency of 50 ms between them.
fn pair() -> World<TestExperiment> {
    world(setup(1, complete_graph(2), "delay = '50 ms'"))
}

#[test]
fn a_run_ends_at_the_requested_time_if_events_are_left() {
    let mut world = pair();
    assert_eq!(world.run(Time::from_secs(2), u64::MAX), RunStatus::Idle);
    command(&mut world, 0, &[Request::Set(1, 10 * SECOND)]);
    assert_eq!(world.run(Time::from_secs(3), u64::MAX), RunStatus::Until);
    assert_eq!(world.net().now(), Time::from_secs(3));
    assert_eq!(world.run(Time::MAX, 0), RunStatus::Paused);
    assert_eq!(world.run(Time::MAX, u64::MAX), RunStatus::Idle);
    assert_eq!(reports(&world, 0), [(10_000, Report::TimerFired(1, Time::from_secs(11)))]);
}

#[test]
fn no_event_is_processed_after_the_experiment_has_stopped_the_run() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Emit(1)]);
    world.net_mut().stop("first reason");
    world.net_mut().stop("second reason");
    assert_eq!(world.run(Time::MAX, u64::MAX), RunStatus::Stopped);
    assert_eq!(world.stopped(), Some("first reason"));
    assert_eq!(reports(&world, 0), []);
}

#[test]
fn timers_fire_in_the_order_of_their_deadlines() {
    let mut world = pair();
    let requests = [
        Request::Set(1, 30 * MILLI),
        Request::Set(2, 10 * MILLI),
        Request::Set(3, 20 * MILLI),
        // Replaces the first deadline of timer 1.
        Request::Set(1, 5 * MILLI),
    ];
    command(&mut world, 0, &requests);
    advance(&mut world, SECOND);
    let fired = |timer, millis| {
        (millis, Report::TimerFired(timer, STARTED + Duration::from_millis(millis)))
    };
    assert_eq!(reports(&world, 0), [fired(1, 5), fired(2, 10), fired(3, 20)]);
}

#[test]
fn the_receiver_gets_two_prefetch_hints_before_each_message() {
    // Small networks are not prefetched.
    let mut world = world(setup(1, crate::model::Graph::empty(1_000), "delay = '50 ms'"));
    let send = |number| Request::Send(1, Message { number, hops: 0, size: 10 });
    command(&mut world, 0, &(0..40).map(send).collect::<Vec<Request>>());
    // Run until just before the first message arrives, and then one event at a time.
    advance(&mut world, 49 * MILLI);
    for number in 0..40 {
        assert_eq!(world.run(Time::MAX, 1), RunStatus::Paused);
        let all = world.net().protocol(PeerId(1)).expect("the peer is up").prefetches();
        let hints_for = |number| {
            all.iter()
                .filter(|(hinted, _)| *hinted == number)
                .map(|(_, hint)| *hint)
                .collect::<Vec<PrefetchHint>>()
        };
        // The lookahead sees a message when 12 others are still before it. It can miss the first 13
        // messages.
        if number >= 13 {
            let expected = [PrefetchHint::First, PrefetchHint::Second];
            assert_eq!(hints_for(number), expected, "wrong hints for message {number}: {all:?}");
        }
        // The first hint for a message comes when 8 others are still before it, the second when 4
        // are.
        if (13..30).contains(&number) {
            assert_eq!(
                [5, 6].map(|ahead| hints_for(number + ahead).len()),
                [2, 1],
                "after message {number}: {all:?}"
            );
            assert_eq!(
                [9, 10].map(|ahead| hints_for(number + ahead).len()),
                [1, 0],
                "after message {number}: {all:?}"
            );
        }
    }
}

#[test]
fn equal_seeds_give_equal_runs_and_different_seeds_different_ones() {
    let run = |seed| {
        let links = "delay = '20 ms'\njitter = { kind = 'exponential', mean = '10 ms' }\nloss = \
                     0.1\nduplicate = 0.1";
        let mut world = world(setup(seed, complete_graph(5), links));
        for peer in 0..5 {
            let to = (0..5).filter(|other| *other != peer).collect();
            command(
                &mut world,
                peer,
                &[Request::Broadcast(to, Message { number: peer, hops: 6, size: 40 })],
            );
        }
        advance(&mut world, SECOND);
        (world.net().digest(), world.net().stats().clone(), world.experiment().log.clone())
    };
    let (digest, stats, log) = run(7);
    assert!(stats.delivered > 60, "more than 60 messages must be delivered: {stats:?}");
    assert_eq!((digest, stats, log), run(7));
    assert_ne!(digest, run(8).0);
}

#[test]
fn encoding_and_decoding_messages_and_records_changes_nothing() {
    let run = |codec| {
        let mut world = world(Setup { codec, ..setup(1, complete_graph(2), "delay = '50 ms'") });
        // The message is encoded as three small numbers, so its true size is 3 bytes.
        command(
            &mut world,
            0,
            &[Request::Persist(1, 8), Request::Send(1, Message { number: 7, hops: 1, size: 3 })],
        );
        advance(&mut world, SECOND);
        world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
        let now = world.net().now();
        world.net_mut().start(now, PeerId(0));
        advance(&mut world, SECOND);
        (world.net().digest(), world.experiment().log.clone())
    };
    let encoded = run(true);
    assert!(encoded.1.contains(&(STARTED + 100 * MILLI, 0, Report::Received(1, 7))), "{encoded:?}");
    assert!(encoded.1.contains(&(STARTED + SECOND, 0, Report::Restored(vec![8]))), "{encoded:?}");
    assert_eq!(encoded, run(false));
}

#[test]
#[should_panic(expected = "the simulation stands still")]
fn peers_that_answer_each_other_without_delay_for_ever_end_the_run() {
    let mut world = world(setup(1, complete_graph(2), "delay = '0 ms'"));
    world.stall_events_max = 1_000;
    command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: u32::MAX, size: 0 })]);
    world.run(Time::MAX, u64::MAX);
}
