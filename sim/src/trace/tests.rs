//! Tests with traces of small simulations.

mod clocks;
mod exports;

use std::time::Duration;

use synod_machine::{PeerId, Time};

use super::*;
use crate::testing::{
    Message, Request, TestExperiment, advance, command, complete_graph, message, setup, start_all,
};
use crate::{Direction, Setup, UnsyncedWrites, World};

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// A world that is traced from the beginning, with all nodes up.
fn traced_world(setup: Setup, filter: TraceFilter) -> World<TestExperiment> {
    let mut world = World::new(setup, TestExperiment::default());
    world.record(filter);
    start_all(&mut world);
    world
}

/// Two nodes with a latency of 50 ms. All their events are recorded.
fn pair() -> World<TestExperiment> {
    traced_world(setup(1, complete_graph(2), "delay = '50 ms'"), TraceFilter::default())
}

fn trace(world: &World<TestExperiment>) -> &TraceRecorder {
    world.recorder().expect("the world is traced")
}

/// The events after the first second, as text: number, time, node, title and cause. The numbers are
/// relative to the first of these events, and `after 3` means that event 3 is the cause.
fn shown(world: &World<TestExperiment>) -> Vec<String> {
    let names = |peer: PeerId| format!("{peer:?}");
    let events = trace(world).events().iter().filter(|event| event.at >= Time::from_secs(1));
    let first = events.clone().next().map_or(0, |event| event.step);
    let show = |event: &TraceEvent| {
        let cause = event
            .cause
            .map(|cause| format!(" after {}", cause as i64 - first as i64))
            .unwrap_or_default();
        let step = event.step - first;
        let at = event.at.as_millis() - 1_000;
        let title = event.title(names);
        format!("{step} {at} ms {:?} {title}{cause}", event.peer)
    };
    events.map(show).collect()
}

#[test]
fn a_trace_has_all_steps_and_sent_messages_with_their_causes() {
    let mut world = pair();
    command(
        &mut world,
        0,
        &[Request::Send(1, Message { number: 1, hops: 1, size: 10 }), Request::Set(7, 200 * MILLI)],
    );
    advance(&mut world, 300 * MILLI);
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    let now = world.net().now();
    world.net_mut().start(now, PeerId(1));
    advance(&mut world, SECOND);
    let expected = [
        "0 0 ms p0 command command",
        "1 0 ms p0 send ping to 1 peer after 0",
        "2 50 ms p1 receive ping from p0 after 1",
        "3 50 ms p1 send data to 1 peer after 2",
        "4 100 ms p0 receive data from p1 after 3",
        "5 200 ms p0 timer 7",
        "6 300 ms p1 crash",
        "7 300 ms p1 start",
        "8 350 ms p1 p0 is up",
        "9 350 ms p0 p1 is down",
        "10 350 ms p0 p1 is up",
    ];
    assert_eq!(shown(&world), expected);
    let ping = &trace(&world).events()[6];
    assert_eq!(
        ping.what,
        TraceEventKind::Message { from: PeerId(0), bytes: 10, sent: Some(Time::from_secs(1)) }
    );
    assert_eq!(ping.text, "Message { number: 1, hops: 1, size: 10 }");
    assert_eq!(trace(&world).event(ping.step), Some(ping));
}

#[test]
fn lost_messages_are_recorded_with_place_and_cause() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(9, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().omit(PeerId(0), 1.0, 0.0);
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().cut(&[PeerId(0)], Direction::Both, None);
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, 100 * MILLI);
    world.net_mut().heal_all();
    world.net_mut().omit(PeerId(0), 0.0, 1.0);
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    advance(&mut world, 100 * MILLI);
    world.net_mut().omit(PeerId(0), 0.0, 0.0);
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    advance(&mut world, SECOND);
    let lost: Vec<String> =
        shown(&world).into_iter().filter(|line| line.contains("lost")).collect();
    let expected = [
        "2 0 ms p0 lost data from p0 to p9: no such peer",
        "5 10 ms p0 lost data from p0 to p1: omitted by sender",
        "10 20 ms p0 lost data from p0 to p1: network cut",
        "11 60 ms p0 lost data from p1 to p0: network cut",
        "14 170 ms p0 lost data from p1 to p0: omitted by receiver",
        "20 230 ms p1 lost data from p1 to p0: no connection",
        "21 270 ms p0 lost data from p1 to p0: receiver is down",
    ];
    assert_eq!(lost, expected);
    assert_eq!(world.net().stats().lost, 7);
}

#[test]
fn a_filter_selects_events_by_peer_kind_and_time_and_limits_their_number() {
    let run = |filter: TraceFilter| {
        let mut world = traced_world(setup(1, complete_graph(3), "delay = '50 ms'"), filter);
        for peer in 0..3 {
            command(
                &mut world,
                peer,
                &[Request::Send((peer + 1) % 3, Message { number: 1, hops: 3, size: 10 })],
            );
        }
        advance(&mut world, SECOND);
        world
    };
    let all = run(TraceFilter::default());
    let all = trace(&all).events();
    let check = |filter: TraceFilter, passes: &dyn Fn(&TraceEvent) -> bool| {
        let world = run(filter);
        let steps =
            |events: &mut dyn Iterator<Item = &TraceEvent>| -> Vec<(u64, u64, Option<u64>)> {
                events.map(|event| (event.step, event.lamport, event.cause)).collect()
            };
        let expected = steps(&mut all.iter().filter(|event| passes(event)));
        assert!(expected.len() > 3, "the filter must select more than 3 events");
        assert_eq!(steps(&mut trace(&world).events().iter()), expected);
    };
    let peers = TraceFilter { peers: vec![PeerId(2), PeerId(0)], ..TraceFilter::default() };
    check(peers, &|event| event.peer != PeerId(1));
    let kinds =
        TraceFilter { kinds: vec!["ping".to_owned(), "up".to_owned()], ..TraceFilter::default() };
    check(kinds, &|event| ["ping", "up"].contains(&event.name.as_str()));
    let from = Time::from_millis(1_050);
    let until = Time::from_millis(1_100);
    check(TraceFilter { from, until, ..TraceFilter::default() }, &|event| {
        (from..=until).contains(&event.at)
    });

    let full = run(TraceFilter { happenings_max: 10, ..TraceFilter::default() });
    assert_eq!(trace(&full).events(), &all[..10]);
    assert_eq!(trace(&full).dropped(), all.len() as u64 - 10);
}

#[test]
fn tracing_does_not_change_a_run_and_forgets_delivered_messages() {
    let run = |filter: Option<TraceFilter>| {
        let links = "delay = '20 ms'\njitter = { kind = 'exponential', mean = '10 ms' }\nloss = \
                     0.1\nduplicate = 0.1";
        let mut world = World::new(setup(3, complete_graph(6), links), TestExperiment::default());
        if let Some(filter) = filter {
            world.record(filter);
        }
        start_all(&mut world);
        for peer in 0..6 {
            command(
                &mut world,
                peer,
                &[Request::Broadcast((0..6).collect(), Message { number: 1, hops: 9, size: 10 })],
            );
        }
        advance(&mut world, SECOND);
        world
    };
    let world = run(Some(TraceFilter::default()));
    assert_eq!(world.net().digest(), run(None).net().digest());
    assert!(world.net().stats().lost > 10, "{:?}", world.net().stats());
    assert_eq!(
        trace(&world).in_transit(),
        0,
        "the origins of delivered and lost messages must be forgotten"
    );
}

#[test]
fn messages_delayed_by_a_pause_or_a_disk_sync_keep_their_causes() {
    let setup = Setup { disk_sync: 5 * MILLI, ..setup(1, complete_graph(2), "delay = '50 ms'") };
    let mut world = traced_world(setup, TraceFilter::default());
    world.net_mut().pause(PeerId(1));
    command(&mut world, 0, &[Request::Persist(1, 1), Request::Send(1, message(1))]);
    command(&mut world, 0, &[Request::Emit(1)]);
    advance(&mut world, 100 * MILLI);
    command(&mut world, 0, &[Request::Send(1, message(2))]);
    advance(&mut world, 100 * MILLI);
    world.net_mut().resume(PeerId(1));
    advance(&mut world, SECOND);
    let expected = [
        "0 0 ms p0 command command",
        "1 0 ms p0 command command",
        "2 5 ms p0 send data to 1 peer after 0",
        "3 100 ms p0 command command",
        "4 100 ms p0 send data to 1 peer after 3",
        "5 200 ms p1 receive data from p0 after 2",
        "6 200 ms p1 receive data from p0 after 4",
    ];
    assert_eq!(shown(&world), expected);
}

#[test]
fn messages_sent_before_the_trace_began_have_no_cause() {
    let mut world =
        World::new(setup(1, complete_graph(2), "delay = '50 ms'"), TestExperiment::default());
    start_all(&mut world);
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.record(TraceFilter::default());
    advance(&mut world, SECOND);
    assert_eq!(shown(&world), ["0 50 ms p1 receive data from p0"]);
    assert_eq!(
        trace(&world).events()[0].what,
        TraceEventKind::Message { from: PeerId(0), bytes: 100, sent: None }
    );
}

#[test]
fn the_digest_depends_on_times_peers_inputs_and_their_order() {
    let digest = |steps: &[(u64, u32, &str)]| {
        let mut digest = Digest::new(7);
        for (sequence, (at, peer, input)) in (0..).zip(steps) {
            digest.step(Time(*at), sequence, *peer, name_word(input));
        }
        digest.value()
    };
    let first = digest(&[(1, 1, "push"), (2, 2, "ihave")]);
    assert_eq!(first, digest(&[(1, 1, "push"), (2, 2, "ihave")]));
    for other in [
        digest(&[(2, 2, "ihave"), (1, 1, "push")]),
        digest(&[(1, 1, "push"), (2, 2, "iwant")]),
        digest(&[(1, 1, "push"), (3, 2, "ihave")]),
        digest(&[(1, 1, "push"), (2, 1, "ihave")]),
        digest(&[(1, 1, "push")]),
    ] {
        assert_ne!(first, other);
    }
}
