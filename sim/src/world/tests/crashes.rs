//! Crashes, disk syncs and restarts.

use super::*;

/// Two nodes whose disks take 5 ms to sync. A node that emits the number in `crash_on_emit`
/// crashes.
fn pair_with_slow_disks(crash_on_emit: Option<(u32, UnsyncedWrites)>) -> World<TestExperiment> {
    let mut world =
        world(Setup { disk_sync: 5 * MILLI, ..setup(1, complete_graph(2), "delay = '50 ms'") });
    world.parts_mut().0.crash_on_emit = crash_on_emit;
    world
}

/// Starts a crashed node now, and runs the world for a second.
fn restart(world: &mut World<TestExperiment>, peer: u32) {
    let now = world.net().now();
    world.net_mut().start(now, PeerId(peer));
    advance(world, SECOND);
}

/// The values that the node restored at its last start.
fn restored(world: &World<TestExperiment>, peer: u32) -> Vec<u32> {
    let last = world.experiment().log.iter().rev().find_map(|(_, by, report)| match report {
        Report::Restored(values) if *by == peer => Some(values.clone()),
        Report::Down(_)
        | Report::Emitted(_)
        | Report::Received(..)
        | Report::Restored(_)
        | Report::TimerFired(..)
        | Report::Up(_) => None,
    });
    last.expect("the peer was started")
}

#[test]
fn a_crash_loses_messages_in_transit_and_closes_connections() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    command(&mut world, 1, &[Request::Send(0, message(2)), Request::Set(1, 20 * MILLI)]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    assert!(!world.net().is_up(PeerId(1)));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0), [(60, Report::Down(1))]);
    assert_eq!(reports(&world, 1), []);
    assert_eq!(world.net().stats().lost, 2);
    assert_eq!(world.net().stats().crashes, 1);

    restart(&mut world, 1);
    assert_eq!(reports(&world, 0)[1..], [(1_060, Report::Up(1))]);
    assert_eq!(reports(&world, 1), [(1_010, Report::Restored(vec![])), (1_060, Report::Up(0))]);
}

#[test]
fn a_crash_with_an_immediate_restart_is_reported_as_down_and_up() {
    let mut world = pair();
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    restart(&mut world, 1);
    assert_eq!(reports(&world, 0), [(50, Report::Down(1)), (50, Report::Up(1))]);
    assert_eq!(reports(&world, 1), [(0, Report::Restored(vec![])), (50, Report::Up(0))]);
}

#[test]
fn inputs_scheduled_before_a_restart_are_dropped() {
    let mut world = pair();
    command(&mut world, 1, &[Request::Set(1, 20 * MILLI)]);
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, MILLI);
    let soon = world.net().now() + 30 * MILLI;
    world.net_mut().command(soon, PeerId(1), vec![Request::Emit(1)]);
    world.net_mut().crash(PeerId(1), UnsyncedWrites::Kept);
    restart(&mut world, 1);
    assert_eq!(reports(&world, 1), [(1, Report::Restored(vec![])), (51, Report::Up(0))]);
}

#[test]
fn messages_waiting_for_bandwidth_are_lost_in_a_crash() {
    let mut world = world(setup(
        1,
        complete_graph(2),
        "delay = '50 ms'\nupload = '8 Mbit/s'\ndownload = '4 Mbit/s'\ntransport.kind = 'queue'",
    ));
    command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: 0, size: 60_000_000 })]);
    command(&mut world, 1, &[Request::Send(0, Message { number: 2, hops: 0, size: 1_000_000 })]);
    advance(&mut world, 1_100 * MILLI);
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
    restart(&mut world, 0);
    command(&mut world, 0, &[Request::Send(1, Message { number: 3, hops: 0, size: 1_000 })]);
    command(&mut world, 1, &[Request::Send(0, Message { number: 4, hops: 0, size: 1_000 })]);
    advance(&mut world, SECOND);
    assert_eq!(
        received(&world, 1),
        [3],
        "the crash must drop message 1, which waits for the uplink"
    );
    assert_eq!(
        received(&world, 0),
        [4],
        "the crash must drop message 2, which waits for the downlink"
    );
    let last = (2_152, Report::Received(0, 3));
    assert_eq!(reports(&world, 1).last(), Some(&last), "expected 50 ms link and 2 ms downlink");
}

#[test]
fn effects_wait_until_earlier_writes_are_synced() {
    let mut world = pair_with_slow_disks(None);
    command(&mut world, 0, &[Request::Emit(1), Request::Send(1, message(1))]);
    command(
        &mut world,
        0,
        &[Request::Persist(1, 8), Request::Emit(2), Request::Send(1, message(2))],
    );
    command(&mut world, 0, &[Request::Emit(3)]);
    advance(&mut world, MILLI);
    // A sync of the second command is running. The effects of all later commands wait for the next
    // sync.
    command(&mut world, 0, &[Request::Persist(1, 9), Request::Emit(4)]);
    advance(&mut world, SECOND);
    let emitted = [
        (0, Report::Emitted(1)),
        (5, Report::Emitted(2)),
        (10, Report::Emitted(3)),
        (10, Report::Emitted(4)),
    ];
    assert_eq!(reports(&world, 0), emitted);
    assert_eq!(reports(&world, 1), [(50, Report::Received(0, 1)), (55, Report::Received(0, 2))]);
}

#[test]
fn a_crashing_peer_releases_no_effect_after_an_unsynced_write() {
    for (unsynced, expected) in [(UnsyncedWrites::Kept, vec![8]), (UnsyncedWrites::Lost, vec![])] {
        let mut world = pair_with_slow_disks(None);
        command(
            &mut world,
            0,
            &[Request::Persist(1, 8), Request::Emit(1), Request::Send(1, message(1))],
        );
        advance(&mut world, MILLI);
        world.net_mut().crash(PeerId(0), unsynced);
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 0), []);
        assert_eq!(reports(&world, 1), [(51, Report::Down(0))]);
        restart(&mut world, 0);
        assert_eq!(restored(&world, 0), expected, "{unsynced:?}");
    }
}

#[test]
fn a_crash_while_releasing_effects_keeps_all_writes_of_the_completed_sync() {
    // The second sync covers the last two commands. The node crashes at the first effect that is
    // released after it.
    for unsynced in [UnsyncedWrites::Kept, UnsyncedWrites::Lost] {
        let mut world = pair_with_slow_disks(Some((1, unsynced)));
        command(&mut world, 0, &[Request::Persist(9, 1)]);
        advance(&mut world, MILLI);
        command(
            &mut world,
            0,
            &[
                Request::Persist(1, 7),
                Request::Emit(1),
                Request::Persist(2, 8),
                Request::Emit(2),
                Request::Send(1, message(1)),
            ],
        );
        command(&mut world, 0, &[Request::Persist(3, 9), Request::Send(1, message(2))]);
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 0), [(10, Report::Emitted(1))]);
        assert!(received(&world, 1).is_empty());
        restart(&mut world, 0);
        assert_eq!(
            restored(&world, 0),
            [7, 8, 9, 1],
            "all synced writes must survive: {unsynced:?}"
        );
    }
}

#[test]
fn a_crash_while_releasing_effects_can_lose_writes_of_the_next_sync() {
    for (unsynced, expected) in
        [(UnsyncedWrites::Kept, vec![7, 8]), (UnsyncedWrites::Lost, vec![7])]
    {
        let mut world = pair_with_slow_disks(Some((1, unsynced)));
        command(&mut world, 0, &[Request::Persist(1, 7), Request::Emit(1)]);
        advance(&mut world, MILLI);
        command(&mut world, 0, &[Request::Persist(2, 8), Request::Emit(2)]);
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 0), [(5, Report::Emitted(1))]);
        restart(&mut world, 0);
        assert_eq!(restored(&world, 0), expected, "{unsynced:?}");
    }
}

#[test]
fn without_disk_syncs_all_writes_before_a_crash_survive() {
    for unsynced in [UnsyncedWrites::Kept, UnsyncedWrites::Lost] {
        let mut world = pair();
        world.parts_mut().0.crash_on_emit = Some((1, unsynced));
        command(
            &mut world,
            0,
            &[
                Request::Persist(1, 7),
                Request::Emit(1),
                Request::Persist(2, 8),
                Request::Send(1, message(1)),
            ],
        );
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 1), [(50, Report::Down(0))]);
        restart(&mut world, 0);
        assert_eq!(restored(&world, 0), [7]);
    }
}

#[test]
fn a_peer_with_an_erased_disk_restores_nothing() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Persist(1, 7)]);
    advance(&mut world, MILLI);
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
    world.net_mut().wipe(PeerId(0));
    restart(&mut world, 0);
    assert!(restored(&world, 0).is_empty());
}

#[test]
fn a_command_waits_for_the_first_start_and_is_counted_if_a_crash_drops_it() {
    let mut world =
        World::new(setup(1, complete_graph(2), "delay = '50 ms'"), TestExperiment::default());
    for (secs, number) in [(1, 1), (3, 2), (5, 3)] {
        world.net_mut().command(Time::from_secs(secs), PeerId(0), vec![Request::Emit(number)]);
    }
    world.net_mut().start(Time::from_secs(2), PeerId(0));
    world.run(Time::from_secs(4), u64::MAX);
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Lost);
    world.run(Time::from_secs(6), u64::MAX);
    let emitted =
        world.experiment().log.iter().filter(|(.., report)| matches!(report, Report::Emitted(_)));
    let emitted: Vec<_> = emitted.map(|(at, _, report)| (at.as_secs(), report.clone())).collect();
    assert_eq!(emitted, [(2, Report::Emitted(1)), (3, Report::Emitted(2))]);
    assert_eq!(world.net().stats().commands_dropped, 1);
}
