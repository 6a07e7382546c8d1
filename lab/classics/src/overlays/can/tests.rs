use synod_dht::plugin::{Context, Event, Output, Overlay};
use synod_machine::Rng;

use super::*;

const NODES: u8 = 15;
/// Until then, messages are late, out of order or lost, as on an overloaded machine.
const TROUBLE_ENDS: Time = Time::from_secs(20);
const END: Time = Time::from_secs(200);

/// Lets nodes join that have all met each other, and returns their zones at the end.
fn zones_after_trouble(seed: u64, loss_percent: u64) -> Vec<Zone> {
    let mut rng = Rng::new(seed, 0, "links");
    let mut nodes = BTreeMap::from_iter((0..NODES).map(|it| (Id::of(&[it]), Can::default())));
    let mut due = BTreeMap::new();
    for node in nodes.keys() {
        let start = Time::ZERO + Duration::from_millis(rng.below(1_000));
        let meetings = nodes.keys().filter(|other| *other != node).map(|other| Event::Met(*other));
        for (number, event) in (0..).zip([Event::Start].into_iter().chain(meetings)) {
            due.insert((start, *node, number), event);
        }
    }
    while let Some(((now, node, _), event)) = due.pop_first().filter(|((at, ..), _)| *at < END) {
        let mut cx = Context::new(now, node, &mut rng, &[]);
        nodes.get_mut(&node).expect("all nodes exist").on_event(event, &mut cx);
        let (loss, delay_ms) = if now < TROUBLE_ENDS { (loss_percent, 2_000) } else { (0, 1) };
        for output in cx.into_outputs() {
            match output {
                Output::Send(receivers, message) => {
                    for to in receivers {
                        let at = now + Duration::from_millis(1 + rng.below(delay_ms));
                        if rng.below(100) >= loss {
                            let event = Event::Message(node, message.clone());
                            due.insert((at, to, rng.next_u64()), event);
                        }
                    }
                }
                Output::Timer(timer, Some(at)) => {
                    due.insert((at, node, rng.next_u64()), Event::Timer(timer));
                }
                _ => {}
            }
        }
    }
    nodes.into_values().flat_map(|node| node.routing.zones).collect()
}

#[test]
fn every_point_has_one_owner_after_joins_with_late_and_lost_messages() {
    for (seed, loss_percent) in (1..=6).zip([0, 20].into_iter().cycle()) {
        let zones = zones_after_trouble(seed, loss_percent);
        let volume: u128 = zones.iter().map(|zone| 1 << (64 - zone.depth)).sum();
        assert_eq!(volume, 1 << 64, "seed {seed}: {zones:?}");
        for zone in &zones {
            let owners = zones.iter().filter(|other| other.overlaps(*zone));
            assert_eq!(owners.count(), 1, "seed {seed}: {zones:?}");
        }
    }
}
