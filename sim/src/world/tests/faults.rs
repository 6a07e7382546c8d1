//! Cuts, omissions, pauses and wrong clocks.

use super::*;

/// Nodes 0 and 1 send each other five messages, 10 ms apart.
fn exchange_messages(world: &mut World<TestExperiment>) {
    for number in 1..=5 {
        command(world, 0, &[Request::Send(1, message(number))]);
        command(world, 1, &[Request::Send(0, message(number))]);
        advance(world, 10 * MILLI);
    }
    advance(world, SECOND);
}

#[test]
fn a_silent_cut_loses_messages_in_its_direction_without_notice() {
    for (direction, received_by_0, received_by_1) in
        [(Direction::Both, 0, 0), (Direction::In, 0, 5), (Direction::Out, 5, 0)]
    {
        let mut world = pair();
        let cut = world.net_mut().cut(&[PeerId(0)], direction, None);
        exchange_messages(&mut world);
        assert_eq!(received(&world, 0).len(), received_by_0, "{direction:?}");
        assert_eq!(received(&world, 1).len(), received_by_1, "{direction:?}");
        assert_eq!(world.net().stats().lost, 10 - (received_by_0 + received_by_1) as u64);

        world.net_mut().heal(cut);
        exchange_messages(&mut world);
        assert_eq!(received(&world, 0).len(), received_by_0 + 5, "{direction:?}");
        assert_eq!(received(&world, 1).len(), received_by_1 + 5, "{direction:?}");
        let notices = world
            .experiment()
            .log
            .iter()
            .filter(|(_, _, report)| matches!(report, Report::Down(_)))
            .count();
        assert_eq!(notices, 0, "a silent cut must not close connections");
    }
}

#[test]
fn a_cut_of_messages_loses_only_its_kinds_towards_its_nodes() {
    for (others, kinds, received_by_1) in [
        (&[PeerId(1)][..], &["data"][..], 0),
        (&[PeerId(1)], &[], 0),
        (&[PeerId(1)], &["ping"], 5),
        (&[], &["data"], 5),
    ] {
        let mut world = pair();
        let kinds = Vec::from_iter(kinds.iter().map(ToString::to_string));
        world.net_mut().cut_messages(PeerId(0), others, Direction::Out, &kinds);
        exchange_messages(&mut world);
        assert_eq!(received(&world, 0).len(), 5, "{others:?} {kinds:?}");
        assert_eq!(received(&world, 1).len(), received_by_1, "{others:?} {kinds:?}");
    }
}

#[test]
fn a_cut_loses_messages_in_transit() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().cut(&[PeerId(1)], Direction::In, None);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 1), []);
    assert_eq!(world.net().stats().lost, 1);
}

#[test]
fn a_cut_with_notice_closes_connections_and_healing_reopens_them() {
    for direction in [Direction::Both, Direction::In, Direction::Out] {
        let mut world = pair();
        let cut = world.net_mut().cut(&[PeerId(0)], direction, Some(200 * MILLI));
        command(&mut world, 0, &[Request::Send(1, message(1))]);
        command(&mut world, 1, &[Request::Send(0, message(1))]);
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 0), [(200, Report::Down(1))], "{direction:?}");
        assert_eq!(reports(&world, 1), [(200, Report::Down(0))], "{direction:?}");
        world.net_mut().heal(cut);
        advance(&mut world, SECOND);
        assert_eq!(reports(&world, 0)[1..], [(1_050, Report::Up(1))]);
        assert_eq!(reports(&world, 1)[1..], [(1_050, Report::Up(0))]);
    }
}

#[test]
fn two_overlapping_cuts_keep_connections_closed_until_both_are_healed() {
    let mut world = world(setup(1, complete_graph(4), "delay = '50 ms'"));
    let first = world.net_mut().cut(&[PeerId(0), PeerId(1)], Direction::Both, Some(MILLI));
    let second = world.net_mut().cut(&[PeerId(0)], Direction::Both, Some(MILLI));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 2), [(1, Report::Down(0)), (1, Report::Down(1))]);
    command(&mut world, 2, &[Request::Send(3, message(1))]);
    world.net_mut().heal(first);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 3)[2..], [(1_050, Report::Up(1)), (1_050, Report::Received(2, 1))]);
    world.net_mut().heal(second);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 3)[4..], [(2_050, Report::Up(0))]);
}

#[test]
fn healing_a_cut_twice_does_not_heal_a_later_cut() {
    let mut world = pair();
    let first = world.net_mut().cut(&[PeerId(0)], Direction::Both, None);
    world.net_mut().heal(first);
    let second = world.net_mut().cut(&[PeerId(0)], Direction::Both, None);
    world.net_mut().heal(first);
    exchange_messages(&mut world);
    assert!(received(&world, 0).is_empty());
    assert_ne!(first, second);
    world.net_mut().heal_all();
    exchange_messages(&mut world);
    assert_eq!(received(&world, 0), [1, 2, 3, 4, 5]);
}

#[test]
fn a_peer_that_starts_behind_a_cut_is_connected_when_the_cut_heals() {
    let mut world = pair();
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
    let cut = world.net_mut().cut(&[PeerId(0)], Direction::Both, Some(MILLI));
    let now = world.net().now();
    world.net_mut().start(now, PeerId(0));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0), [(0, Report::Restored(vec![]))]);
    world.net_mut().heal(cut);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0)[1..], [(1_050, Report::Up(1))]);
}

#[test]
fn a_peer_omits_the_configured_share_of_messages() {
    let mut world = world(setup(5, complete_graph(3), "delay = '50 ms'"));
    world.net_mut().omit(PeerId(0), 0.5, 0.0);
    world.net_mut().omit(PeerId(1), 0.0, 0.5);
    for number in 0..1_000 {
        command(
            &mut world,
            0,
            &[Request::Send(1, message(number)), Request::Send(2, message(number))],
        );
        command(&mut world, 2, &[Request::Send(0, message(number))]);
        advance(&mut world, MILLI);
    }
    advance(&mut world, SECOND);
    let [received_by_0, received_by_1, received_by_2] =
        [0, 1, 2].map(|peer| received(&world, peer).len());
    // Messages to node 1 can be omitted at both ends, and messages to node 2 only by the sender.
    // The expected numbers are 250 and 500 of 1,000, with tolerances of five standard deviations
    // (14 and 16).
    assert!(
        (180..=320).contains(&received_by_1),
        "expected about 250 messages, found {received_by_1}"
    );
    assert!(
        (420..=580).contains(&received_by_2),
        "expected about 500 messages, found {received_by_2}"
    );
    assert_eq!(received_by_0, 1_000);
    world.net_mut().omit(PeerId(0), 0.0, 0.0);
    world.net_mut().omit(PeerId(1), 0.0, 0.0);
    exchange_messages(&mut world);
    assert_eq!(received(&world, 1).len(), received_by_1 + 5);
}

#[test]
fn a_resumed_peer_handles_delayed_inputs_in_order() {
    let mut world = world(setup(1, complete_graph(3), "delay = '50 ms'"));
    command(&mut world, 0, &[Request::Set(1, 100 * MILLI), Request::Set(2, 2 * SECOND)]);
    advance(&mut world, MILLI);
    world.net_mut().pause(PeerId(0));
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    command(&mut world, 0, &[Request::Emit(1)]);
    advance(&mut world, 100 * MILLI);
    world.net_mut().crash(PeerId(2), UnsyncedWrites::Kept);
    command(&mut world, 1, &[Request::Send(0, message(2))]);
    advance(&mut world, SECOND);
    assert!(world.net().is_up(PeerId(0)), "a paused peer must count as up");
    assert_eq!(reports(&world, 0), []);

    world.net_mut().resume(PeerId(0));
    advance(&mut world, 2 * SECOND);
    let fired = |timer, millis| {
        (millis, Report::TimerFired(timer, STARTED + Duration::from_millis(millis)))
    };
    let expected =
        [Report::Emitted(1), Report::Received(1, 1), Report::Down(2), Report::Received(1, 2)]
            .map(|report| (1_101, report));
    assert_eq!(reports(&world, 0)[..4], expected);
    assert_eq!(reports(&world, 0)[4..], [fired(1, 1_101), fired(2, 2_000)]);
    let received = world.net().traffic(PeerId(0)).received;
    assert_eq!((received.messages, received.bytes), (2, 200), "delayed messages must be counted");
}

#[test]
fn a_paused_peer_releases_no_effects_when_a_sync_completes() {
    let mut world =
        world(Setup { disk_sync: 5 * MILLI, ..setup(1, complete_graph(2), "delay = '50 ms'") });
    command(
        &mut world,
        0,
        &[Request::Persist(1, 8), Request::Emit(1), Request::Send(1, message(1))],
    );
    advance(&mut world, MILLI);
    command(&mut world, 0, &[Request::Emit(2)]);
    advance(&mut world, MILLI);
    world.net_mut().pause(PeerId(0));
    command(&mut world, 0, &[Request::Emit(3)]);
    advance(&mut world, 98 * MILLI);
    assert_eq!(reports(&world, 0), []);
    world.net_mut().resume(PeerId(0));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0), [1, 2, 3].map(|number| (100, Report::Emitted(number))));
    assert_eq!(reports(&world, 1), [(150, Report::Received(0, 1))]);
}

#[test]
fn a_timer_waits_if_the_timer_before_it_paused_the_peer() {
    let mut world = pair();
    world.parts_mut().0.pause_on_timer = Some(1);
    command(&mut world, 0, &[Request::Set(1, 10 * MILLI), Request::Set(2, 10 * MILLI)]);
    advance(&mut world, 100 * MILLI);
    assert_eq!(reports(&world, 0), [(10, Report::TimerFired(1, STARTED + 10 * MILLI))]);
    world.net_mut().resume(PeerId(0));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0)[1..], [(100, Report::TimerFired(2, STARTED + 100 * MILLI))]);
}

#[test]
fn pausing_again_right_after_resuming_keeps_the_peer_paused() {
    let mut world = pair();
    world.net_mut().pause(PeerId(0));
    world.net_mut().resume(PeerId(0));
    world.net_mut().pause(PeerId(0));
    command(&mut world, 0, &[Request::Emit(1)]);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0), []);
    world.net_mut().resume(PeerId(0));
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 0), [(1_000, Report::Emitted(1))]);
}

#[test]
fn a_crash_ends_a_pause_and_drops_delayed_inputs() {
    let mut world = pair();
    world.net_mut().pause(PeerId(0));
    command(&mut world, 0, &[Request::Emit(1)]);
    command(&mut world, 1, &[Request::Send(0, message(1))]);
    advance(&mut world, 100 * MILLI);
    world.net_mut().crash(PeerId(0), UnsyncedWrites::Kept);
    world.net_mut().resume(PeerId(0));
    let now = world.net().now();
    world.net_mut().start(now, PeerId(0));
    advance(&mut world, 100 * MILLI);
    command(&mut world, 0, &[Request::Emit(2)]);
    advance(&mut world, SECOND);
    let expected =
        [(100, Report::Restored(vec![])), (150, Report::Up(1)), (200, Report::Emitted(2))];
    assert_eq!(reports(&world, 0), expected);
}

#[test]
fn timers_fire_early_on_a_fast_clock_and_late_on_a_slow_one() {
    for (drift_ppm, expected_millis) in [(1_000_000, 500), (0, 1_000), (-500_000, 2_000)] {
        let mut world = pair();
        world.net_mut().adjust_clock(PeerId(0), 0, drift_ppm);
        command(&mut world, 0, &[Request::Set(1, SECOND)]);
        advance(&mut world, 5 * SECOND);
        let reports = reports(&world, 0);
        assert_eq!(reports.len(), 1);
        // The true time is rounded up by at most a nanosecond, which is two on the fast clock.
        assert!(
            matches!(reports[0], (millis, Report::TimerFired(1, shown))
                if millis == expected_millis && shown.0 - 2_000_000_000 <= 2),
            "{reports:?}"
        );
    }
}

#[test]
fn pending_timers_follow_an_adjusted_clock() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Set(1, SECOND), Request::Set(2, 2 * SECOND)]);
    advance(&mut world, 100 * MILLI);
    // The clock now shows 1.6 s instead of 1.1 s.
    world.net_mut().adjust_clock(PeerId(0), 500_000_000, 0);
    assert_eq!(world.net().clock(PeerId(0)), Time::from_millis(1_600));
    advance(&mut world, 900 * MILLI);
    // On an adjusted clock, timers fire up to a nanosecond late, because the true time is rounded
    // up.
    assert_eq!(reports(&world, 0), [(500, Report::TimerFired(1, Time(2_000_000_001)))]);
    world.net_mut().reset_clock(PeerId(0));
    advance(&mut world, 2 * SECOND);
    assert_eq!(reports(&world, 0)[1..], [(2_000, Report::TimerFired(2, Time::from_secs(3)))]);
}

#[test]
fn time_stands_still_for_a_peer_whose_clock_was_set_back() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Set(1, 3 * SECOND)]);
    advance(&mut world, SECOND);
    // The node takes a step at 2 s. Then its clock is set back to 1.5 s.
    command(&mut world, 0, &[Request::Emit(1)]);
    advance(&mut world, MILLI);
    world.net_mut().adjust_clock(PeerId(0), -501_000_000, 0);
    command(&mut world, 0, &[Request::Set(2, 100 * MILLI)]);
    advance(&mut world, 9 * SECOND);
    let reports = reports(&world, 0);
    assert_eq!(reports[0], (1_000, Report::Emitted(1)));
    // The node still saw 2 s when it set this timer, so the deadline is 2.1 s. The clock is 501 ms
    // behind and reaches the deadline at 2.601 s.
    assert_eq!(reports[1], (1_601, Report::TimerFired(2, Time(2_100_000_001))));
    assert_eq!(reports[2], (3_501, Report::TimerFired(1, Time(4_000_000_001))));
}
