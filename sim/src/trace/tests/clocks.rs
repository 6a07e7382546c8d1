//! Lamport and vector clocks, compared with a slow model of the happened-before relation.

use synod_machine::Rng;

use super::*;

/// A world with much traffic, crashes, pauses, and lost, duplicated and reordered messages. Even
/// seeds have slow disks.
fn chaotic_world(seed: u64, filter: TraceFilter) -> World<TestExperiment> {
    let links = "delay = '20 ms'\njitter = { kind = 'exponential', mean = '10 ms' }\n\
        loss = 0.1\nduplicate = 0.1\nreorder = 0.3";
    let disk_sync = if seed.is_multiple_of(2) { 5 * MILLI } else { Duration::ZERO };
    let mut world =
        traced_world(Setup { disk_sync, ..setup(seed, complete_graph(5), links) }, filter);
    let mut rng = Rng::new(seed, 0, "busy");
    for number in 0..40 {
        let peer = rng.below(5) as u32;
        let others = (0..5).filter(|other| *other != peer && rng.below(2) == 0).collect();
        let message = Message { number, hops: rng.below(4) as u32, size: 10 };
        let persist = Request::Persist(rng.below(9) as u8, number);
        let delay = Duration::from_millis(rng.below(90));
        let other = rng.below(5) as u32;
        command(
            &mut world,
            peer,
            &[
                Request::Emit(0),
                persist,
                Request::Broadcast(others, message),
                Request::Set(1, delay),
            ],
        );
        let now = world.net().now();
        let net = world.net_mut();
        match rng.below(8) {
            0 => net.crash(PeerId(other), UnsyncedWrites::Lost),
            1 | 2 => net.pause(PeerId(other)),
            3 | 4 => net.peers().for_each(|peer| net.resume(peer)),
            5 => net.peers().for_each(|peer| net.start(now, peer)),
            _ => {}
        }
        advance(&mut world, Duration::from_millis(rng.below(30)));
    }
    advance(&mut world, SECOND);
    world
}

/// The model: for each event, which events happened before it.
fn happened_before(events: &[TraceEvent]) -> Vec<Vec<bool>> {
    let mut before: Vec<Vec<bool>> = Vec::new();
    for (index, event) in events.iter().enumerate() {
        let previous = events[..index].iter().rposition(|earlier| earlier.peer == event.peer);
        let index_of = |step| {
            events.binary_search_by_key(&step, |event| event.step).expect("all events are recorded")
        };
        let cause = event.cause.map(index_of);
        let mut before_this = vec![false; events.len()];
        for earlier in previous.into_iter().chain(cause) {
            before_this[earlier] = true;
            for (is_before, is_before_earlier) in before_this.iter_mut().zip(&before[earlier]) {
                *is_before |= is_before_earlier;
            }
        }
        before.push(before_this);
    }
    before
}

fn filters() -> [TraceFilter; 4] {
    let three = vec![PeerId(1), PeerId(3), PeerId(4)];
    let two = vec![PeerId(2), PeerId(0)];
    let kinds = ["ping", "data", "down"].map(str::to_owned).to_vec();
    let from = Time::from_millis(1_100);
    let until = Time::from_millis(1_500);
    [
        TraceFilter::default(),
        TraceFilter { peers: three, ..TraceFilter::default() },
        TraceFilter { kinds, ..TraceFilter::default() },
        TraceFilter { peers: two, from, until, ..TraceFilter::default() },
    ]
}

#[test]
fn earlier_events_have_lower_lamport_clocks() {
    for seed in 0..20 {
        let world = chaotic_world(seed, TraceFilter::default());
        let all = trace(&world).events();
        let before = happened_before(all);
        for (event, before) in all.iter().zip(&before) {
            for (earlier, _) in all.iter().zip(before).filter(|(_, is_before)| **is_before) {
                let clocks = (earlier.lamport, event.lamport);
                assert!(clocks.0 < clocks.1, "seed {seed}: {clocks:?}\n{earlier:?}\n{event:?}");
            }
        }
    }
}

#[test]
fn vector_clocks_order_two_events_exactly_if_one_happened_before_the_other() {
    let mut before_count = 0;
    let mut not_before_count = 0;
    for seed in 0..20 {
        let world = chaotic_world(seed, TraceFilter::default());
        let all = trace(&world).events();
        assert!(all.len() > 100, "seed {seed}: only {} events", all.len());
        let before = happened_before(all);
        for (filter_index, filter) in filters().into_iter().enumerate() {
            let filtered = chaotic_world(seed, filter);
            let filtered = trace(&filtered);
            assert!(!filtered.events().is_empty(), "seed {seed}, filter {filter_index}: no events");
            let index_of = |event: &TraceEvent| {
                all.binary_search_by_key(&event.step, |one| one.step)
                    .expect("the full trace has all events")
            };
            for one in filtered.events() {
                let component =
                    filtered.traced().binary_search(&one.peer).expect("the peer is traced");
                let one_index = index_of(one);
                for other in filtered.events() {
                    let is_before = before[index_of(other)][one_index];
                    let is_lower =
                        one.step != other.step && one.vector[component] <= other.vector[component];
                    assert_eq!(
                        is_lower, is_before,
                        "seed {seed}, filter {filter_index}:\n{one:?}\n{other:?}"
                    );
                    if is_before { before_count += 1 } else { not_before_count += 1 }
                }
            }
        }
    }
    assert!(
        before_count > 100_000,
        "too few pairs with one event before the other: {before_count}"
    );
    assert!(not_before_count > 100_000, "too few other pairs of events: {not_before_count}");
}

#[test]
fn a_peers_own_component_counts_its_recorded_events() {
    for filter in filters() {
        let world = chaotic_world(4, filter);
        let recorder = trace(&world);
        for (component, peer) in recorder.traced().iter().enumerate() {
            let own = recorder.events().iter().filter(|event| event.peer == *peer);
            let counts: Vec<u32> = own.map(|event| event.vector[component]).collect();
            assert_eq!(counts, (1..=counts.len() as u32).collect::<Vec<u32>>());
        }
    }
}
