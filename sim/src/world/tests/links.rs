//! Latency, bandwidth, order, losses and duplicates of messages.

use super::*;
use crate::model::Place;

/// The arrival times of a node's messages, in nanoseconds after [`STARTED`].
fn arrivals(world: &World<TestExperiment>, peer: u32) -> Vec<u64> {
    let log = world.experiment().log.iter();
    let received =
        log.filter(|(_, by, report)| *by == peer && matches!(report, Report::Received(..)));
    received.map(|(at, ..)| at.0 - STARTED.0).collect()
}

/// Node 0 sends `count` messages to node 1, one every millisecond. Returns the world, and the
/// numbers of the messages in the order of their arrival.
fn send_messages(count: u32, links: &str) -> (World<TestExperiment>, Vec<u32>) {
    let mut world = world(setup(3, complete_graph(2), links));
    for number in 0..count {
        command(&mut world, 0, &[Request::Send(1, message(number))]);
        advance(&mut world, MILLI);
    }
    advance(&mut world, 10 * SECOND);
    let numbers = received(&world, 1);
    (world, numbers)
}

#[test]
fn a_message_arrives_after_the_latency_of_its_link() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: 2, size: 10 })]);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 1), [(50, Report::Received(0, 1)), (150, Report::Received(0, 1))]);
    assert_eq!(reports(&world, 0), [(100, Report::Received(1, 1))]);
    let traffic = world.net().traffic(PeerId(0));
    assert_eq!((traffic.sent.messages, traffic.sent.bytes), (2, 20));
    assert_eq!((traffic.received.messages, traffic.received.bytes), (1, 10));
    assert_eq!(world.net().stats().delivered_bytes, 30);
}

#[test]
fn each_message_has_its_own_jitter() {
    let mut world = world(setup(
        3,
        complete_graph(2),
        "delay = '50 ms'\njitter = { kind = 'uniform', least = '1 ms', most = '9 ms' }",
    ));
    for number in 0..100 {
        command(&mut world, 0, &[Request::Send(1, message(number))]);
        // The interval is longer than the jitter, so that no message has to wait for an earlier
        // one.
        advance(&mut world, 10 * MILLI);
    }
    advance(&mut world, SECOND);
    let delays: Vec<u64> =
        (0..).zip(arrivals(&world, 1)).map(|(number, at)| at - number * 10_000_000).collect();
    assert_eq!(delays.len(), 100);
    assert!(delays.iter().all(|delay| (51_000_000..=59_000_000).contains(delay)), "{delays:?}");
    let min = delays.iter().min();
    let max = delays.iter().max();
    assert!(min < Some(&52_000_000), "the shortest delay must be below 52 ms: {min:?}");
    assert!(max > Some(&58_000_000), "the longest delay must be above 58 ms: {max:?}");
}

#[test]
fn messages_on_a_link_keep_their_order_unless_reordering_is_configured() {
    let jittery = "delay = '50 ms'\njitter = { kind = 'exponential', mean = '20 ms' }";
    let (_, numbers) = send_messages(500, jittery);
    assert_eq!(numbers, (0..500).collect::<Vec<u32>>());
    let (_, mut numbers) = send_messages(500, &format!("{jittery}\nreorder = 0.2"));
    let overtaken = numbers.windows(2).filter(|pair| pair[0] > pair[1]).count();
    // About 100 messages may overtake earlier ones, but not all of them do.
    assert!(
        (20..150).contains(&overtaken),
        "expected 20 to 149 overtaken messages, found {overtaken}"
    );
    numbers.sort_unstable();
    assert_eq!(numbers, (0..500).collect::<Vec<u32>>());
}

#[test]
fn links_lose_and_duplicate_messages_at_the_configured_rates() {
    let (world, numbers) = send_messages(4_000, "delay = '50 ms'\nloss = 0.1");
    // 10 % of 4,000, with a tolerance of five standard deviations (19).
    assert!((305..=495).contains(&world.net().stats().lost), "{:?}", world.net().stats());
    assert_eq!(world.net().stats().lost + numbers.len() as u64, 4_000);
    assert!(numbers.is_sorted_by(|one, next| one < next), "each message must arrive at most once");

    let (world, numbers) = send_messages(4_000, "delay = '50 ms'\nduplicate = 0.1");
    assert!((4_305..=4_495).contains(&numbers.len()), "{} messages arrived", numbers.len());
    assert_eq!(world.net().stats().delivered, numbers.len() as u64);
    assert_eq!(world.net().stats().lost, 0);
    let mut deduplicated = numbers;
    deduplicated.dedup();
    assert_eq!(deduplicated, (0..4_000).collect::<Vec<u32>>());
}

#[test]
fn losses_within_a_batch_are_independent() {
    let mut world = world(setup(3, complete_graph(2), "delay = '50 ms'\nloss = 0.1"));
    for batch in 0..200 {
        let requests: Vec<Request> =
            (0..20).map(|number| Request::Send(1, message(20 * batch + number))).collect();
        command(&mut world, 0, &requests);
        advance(&mut world, MILLI);
    }
    advance(&mut world, 10 * SECOND);
    // The loss rate is the same as for messages sent one by one, and a loss does not make further
    // losses more likely.
    assert!((305..=495).contains(&world.net().stats().lost), "{:?}", world.net().stats());
    let numbers = received(&world, 1);
    let gaps = numbers.windows(2).filter(|pair| pair[1] > pair[0] + 1).count() as u64;
    // Nine of ten losses begin a gap. 270 is five standard deviations (18) below the expected 360.
    assert!(gaps >= 270, "expected at least 270 gaps, found {gaps}");
}

#[test]
fn omissions_within_a_batch_are_independent() {
    let mut world = world(setup(3, complete_graph(2), "delay = '50 ms'"));
    world.net_mut().omit(PeerId(0), 0.1, 0.0);
    for batch in 0..200 {
        let requests: Vec<Request> =
            (0..20).map(|number| Request::Send(1, message(20 * batch + number))).collect();
        command(&mut world, 0, &requests);
        advance(&mut world, MILLI);
    }
    advance(&mut world, 10 * SECOND);
    // 10 % of 4,000, with a tolerance of five standard deviations (19).
    assert!((305..=495).contains(&world.net().stats().lost), "{:?}", world.net().stats());
}

#[test]
fn losses_of_a_broadcast_are_independent_for_each_receiver() {
    let mut world = world(setup(3, complete_graph(20), "delay = '50 ms'\nloss = 0.5"));
    command(&mut world, 0, &[Request::Broadcast((1..20).collect(), message(1))]);
    advance(&mut world, SECOND);
    let reached = (1..20).filter(|peer| !received(&world, *peer).is_empty()).count();
    // If all receivers shared one random number, either all 19 or none would be reached.
    assert!((4..=15).contains(&reached), "{reached} of 19 receivers were reached");
}

#[test]
fn messages_share_the_bandwidth_of_the_senders_uplink() {
    let links = "delay = '100 ms'\nupload = '8 Mbit/s'\ntransport.kind = 'queue'";
    let mut world = world(setup(1, complete_graph(3), links));
    // At 8 Mbit/s, a large message takes 1 s, and a message of 100 bytes takes 0.1 ms.
    let large = |number| Message { number, hops: 0, size: 1_000_000 };
    command(
        &mut world,
        0,
        &[Request::Send(1, large(1)), Request::Send(2, large(2)), Request::Send(1, message(3))],
    );
    advance(&mut world, 10 * SECOND);
    assert_eq!(arrivals(&world, 1), [1_100_000_000, 2_100_100_000]);
    assert_eq!(arrivals(&world, 2), [2_100_000_000]);
}

#[test]
fn messages_share_the_bandwidth_of_the_receivers_downlink() {
    let links = "delay = '100 ms'\ndownload = '8 Mbit/s'\ntransport.kind = 'queue'";
    let mut world = world(setup(1, complete_graph(3), links));
    let large = |number| Message { number, hops: 0, size: 1_000_000 };
    command(&mut world, 1, &[Request::Send(0, large(1)), Request::Send(2, large(2))]);
    command(&mut world, 2, &[Request::Send(0, large(3))]);
    advance(&mut world, 10 * SECOND);
    assert_eq!(arrivals(&world, 0), [1_100_000_000, 2_100_000_000]);
    assert_eq!(received(&world, 0), [1, 3]);
    assert_eq!(arrivals(&world, 2), [1_100_000_000]);
}

#[test]
fn links_with_a_bandwidth_are_tcp_by_default_and_others_have_no_window() {
    let place = Place { peers: vec![0], upload: "1 Gbit/s".parse().ok(), ..Place::default() };
    // A new connection needs three more round trips for 200 kB.
    for (fields, places, millis) in [
        ("", vec![], 50),
        ("upload = '1 Gbit/s'", vec![], 350),
        ("download = '1 Gbit/s'", vec![], 350),
        ("", vec![place], 350),
        ("upload = '1 Gbit/s'\ntransport.kind = 'queue'", vec![], 51),
    ] {
        let setup = setup(1, complete_graph(2), &format!("delay = '50 ms'\n{fields}"));
        let mut world = world(crate::Setup { links: setup.links.with_places(places), ..setup });
        command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: 0, size: 200_000 })]);
        advance(&mut world, SECOND);
        assert_eq!(arrivals(&world, 1)[0] / 1_000_000, millis, "{fields}");
    }
}

#[test]
fn a_removed_link_carries_no_messages_until_it_is_added_again() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, 10 * MILLI);
    world.net_mut().disconnect(PeerId(0), PeerId(1));
    assert_eq!(world.net().neighbours(PeerId(0)).count(), 0);
    command(&mut world, 0, &[Request::Send(1, message(2))]);
    advance(&mut world, 190 * MILLI);
    assert_eq!(reports(&world, 1), [(60, Report::Down(0))]);
    assert_eq!(world.net().stats().lost, 2);

    world.net_mut().connect(PeerId(0), PeerId(1));
    advance(&mut world, 100 * MILLI);
    command(&mut world, 0, &[Request::Send(1, message(3))]);
    advance(&mut world, SECOND);
    assert_eq!(reports(&world, 1)[1..], [(250, Report::Up(0)), (350, Report::Received(0, 3))]);
}
