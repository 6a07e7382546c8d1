//! Tests of the defences against Sybils, in networks whose messages arrive at once.

use alloc::collections::VecDeque;

use super::super::defences::divergence;
use super::*;
use crate::overlay::Lease;

const NOW: Time = Time::from_secs(1);
const BOTH: Defences = Defences { detection: true, regions: true };
const DETECTION: Defences = Defences { detection: true, regions: false };
const REGIONS: Defences = Defences { detection: false, regions: true };

/// Honest nodes, and after them Sybils, which answer reads without entries.
struct Network {
    nodes: Vec<Kademlia>,
    honest: usize,
    defences: Defences,
    rng: Rng,
}

impl Network {
    fn new(honest: usize, defences: Defences) -> Self {
        let rng = Rng::new(1, 0, "ids");
        let mut network = Self { nodes: Vec::new(), honest, defences, rng };
        network.grow(honest);
        network
    }

    fn grow(&mut self, count: usize) {
        for _ in 0..count {
            let id = Id::random(&mut self.rng);
            self.join(id);
        }
    }

    /// Adds Sybils that share `prefix` bits with `id(9)`.
    fn surround(&mut self, count: usize, prefix: u32) {
        for _ in 0..count {
            let id = near(&mut self.rng, id(9), prefix);
            self.join(id);
        }
    }

    fn join(&mut self, id: Id) {
        let index = self.nodes.len();
        let node = Node { id, peer: PeerId(index as u32) };
        let params = Params::new(node, Rng::new(1, index as u64, "kademlia"));
        let mut kademlia = Kademlia::restore(params, core::iter::empty());
        kademlia.set_defences(self.defences);
        let via = Vec::from_iter(self.nodes.first().map(Kademlia::node));
        self.nodes.push(kademlia);
        self.command(index, Command::Join { via });
    }

    /// Lets a node replace all samples of its estimate.
    fn sample(&mut self, index: usize) {
        for _ in 0..8 {
            self.act(index, |node, out| node.sample_network_size(NOW, out));
        }
    }

    fn command(&mut self, index: usize, command: Command) -> Vec<Event> {
        self.act(index, |node, out| node.handle(NOW, Input::Command(command), out))
    }

    /// Lets a node act, and delivers all messages that follow. Returns the events.
    fn act(
        &mut self,
        index: usize,
        act: impl FnOnce(&mut Kademlia, &mut Out<Kademlia>),
    ) -> Vec<Event> {
        let mut out = Out::new();
        act(&mut self.nodes[index], &mut out);
        let mut queue = VecDeque::from_iter(out.drain().map(|effect| (index, effect)));
        let mut events = Vec::new();
        while let Some((sender, effect)) = queue.pop_front() {
            match effect {
                Effect::Emit(event) => events.push(event),
                Effect::Reject { reason, .. } => panic!("a message was rejected: {reason:?}"),
                Effect::Send { to, mut message } => {
                    if let Message::Values { values, .. } = &mut message
                        && sender >= self.honest
                    {
                        values.clear();
                    }
                    let receiver = to.0 as usize;
                    let input = Input::Message { from: PeerId(sender as u32), message };
                    self.nodes[receiver].handle(NOW, input, &mut out);
                    self.nodes[receiver].check();
                    queue.extend(out.drain().map(|effect| (receiver, effect)));
                }
                _ => {}
            }
        }
        events
    }

    /// Lets the two honest nodes that are farthest from `id(9)` write and read it. Returns the
    /// reader, whether it has found the value, and the messages that it has sent.
    fn write_and_read(&mut self) -> (&Kademlia, bool, u32) {
        let mut honest = Vec::from_iter(0..self.honest);
        honest.sort_by_key(|&index| self.nodes[index].node.id.xor(id(9)));
        let [.., writer, reader] = honest[..] else { panic!("there must be two honest nodes") };
        self.sample(writer);
        self.sample(reader);
        let written = self.command(writer, put(b"value", 1, 20));
        assert!(matches!(written[..], [Event::Stored { result: Ok(_), .. }]), "{written:?}");
        let read = self.command(reader, get(1, 20));
        let [Event::Got { result, cost, .. }] = &read[..] else { panic!("{read:?}") };
        assert!(self.nodes.iter().all(Kademlia::is_idle));
        (&self.nodes[reader], result.is_ok(), cost.messages)
    }
}

/// Returns a random id that shares at least `prefix` bits with a key.
fn near(rng: &mut Rng, key: Id, prefix: u32) -> Id {
    let align =
        |id: Id, bit| if id.bit(bit) == key.bit(bit) { id } else { id.with_flipped_bit(bit) };
    (0..prefix).fold(Id::random(rng), align)
}

#[test]
fn twenty_sybils_hide_a_value_unless_it_is_stored_in_the_region() {
    for (defences, is_found, is_alarm) in [
        (Defences::default(), false, None),
        (DETECTION, false, Some(true)),
        (REGIONS, true, None),
        (BOTH, true, Some(true)),
    ] {
        let mut network = Network::new(100, defences);
        network.surround(20, 12);
        let (reader, found, _) = network.write_and_read();
        let alarm = reader.inspection(id(9)).map(|inspection| inspection.is_alarm);
        assert_eq!((found, alarm), (is_found, is_alarm), "{defences:?}");
    }
}

#[test]
fn a_write_reaches_every_node_of_the_region_behind_any_number_of_sybils() {
    for sybils in [0, 20, 70] {
        let mut network = Network::new(100, REGIONS);
        network.surround(sybils, 7);
        network.write_and_read();
        // Regions have one or two bits among 100 nodes, and up to three among 170.
        let bits = if sybils == 70 { 3 } else { 2 };
        let is_inside = |node: &&Kademlia| node.node.id.shared_prefix(id(9)) >= bits;
        let has_value = |node: &Kademlia| node.entries(NOW, id(9)).next().is_some();
        assert!(network.nodes.iter().filter(is_inside).all(has_value), "{sybils} Sybils");
        assert!(!network.nodes.iter().any(|it| it.node.id.bit(0) && has_value(it)));
    }
}

#[test]
fn a_read_asks_even_the_farthest_node_of_the_region() {
    for (defences, is_found) in [(DETECTION, false), (REGIONS, true), (BOTH, true)] {
        let mut network = Network::new(100, defences);
        network.surround(20, 12);
        let mut honest = Vec::from_iter(0..100);
        honest.sort_by_key(|&index| network.nodes[index].node.id.xor(id(9)));
        let is_inside = |index: &&usize| network.nodes[**index].node.id.shared_prefix(id(9)) >= 2;
        let holder = *honest.iter().rfind(is_inside).expect("the region has honest nodes");
        let lease = Lease { expires_at: at(100), replicas: 20, sender: PeerId(0) };
        network.nodes[holder].store.put(id(9), &entry(1, 1, b"value"), lease);
        // The reader starts at the Sybils, so that it does not pass the holder on its way.
        let reader = honest[0];
        network.sample(reader);
        network.command(reader, lookup(9));
        let events = network.command(reader, get(1, 20));
        let [Event::Got { result, .. }] = &events[..] else { panic!("{events:?}") };
        assert_eq!(result.is_ok(), is_found, "{defences:?}");
    }
}

#[test]
fn sybils_that_share_hundreds_of_bits_with_a_key_cause_a_bounded_number_of_lookups() {
    let mut network = Network::new(60, BOTH);
    network.surround(20, 200);
    let (reader, is_found, _) = network.write_and_read();
    assert!(is_found);
    assert!(reader.inspection(id(9)).is_some_and(|it| it.is_alarm && it.divergence.is_finite()));
    let absent = id(9).with_flipped_bit(255);
    let get = Command::Get { query: QueryId(2), key: absent, quorum: quorum(1, 20) };
    let events = network.command(0, get);
    let [Event::Got { result: Err(Failure::NotFound), cost, .. }] = events[..] else {
        panic!("{events:?}")
    };
    let lookups = u32::from(REGION_LOOKUPS_MAX);
    assert!((20 * lookups..30 * lookups).contains(&cost.messages), "{cost:?}");
}

#[test]
fn without_an_attack_regions_cost_a_read_nothing_and_detection_one_whole_lookup() {
    let (_, is_found, messages) = Network::new(100, REGIONS).write_and_read();
    assert!(is_found && messages <= 6, "{messages} messages");
    let mut network = Network::new(100, BOTH);
    let (reader, is_found, messages) = network.write_and_read();
    assert!(is_found && (20..30).contains(&messages), "{messages} messages");
    assert_eq!(reader.inspection(id(9)).map(|inspection| inspection.is_alarm), Some(false));
}

#[test]
fn the_estimate_counts_a_small_network_and_follows_its_growth() {
    let mut network = Network::new(12, DETECTION);
    assert_eq!(network.nodes[11].network_size(), Some(12));
    network.grow(138);
    network.act(11, |node, out| node.sample_network_size(NOW, out));
    let size = network.nodes[11].network_size();
    assert!(size.is_some_and(|size| (115..190).contains(&size)), "{size:?}");
    assert_eq!(Network::new(2, Defences::default()).nodes[1].network_size(), None);
}

#[test]
fn an_alarm_outlasts_the_inspections_of_other_keys() {
    let mut network = Network::new(60, DETECTION);
    network.surround(20, 12);
    network.sample(0);
    network.command(0, get(1, 20));
    for byte in 128..=128 + INSPECTIONS_MAX as u8 {
        network.command(0, Command::Get { query: QueryId(2), key: id(byte), quorum: quorum(1, 3) });
    }
    let inspections = network.nodes[0].inspections();
    assert_eq!((inspections.len(), inspections[0].key), (INSPECTIONS_MAX, id(9)));
}

/// The shares follow from the detector of Sridhar et al. with random ids and a known size.
#[test]
fn the_test_finds_twenty_sybils_always_eight_mostly_and_five_in_a_third_of_the_cases() {
    let rng = &mut Rng::new(1, 0, "ids");
    for (sybils, per_mille) in [(0, 0..15), (5, 250..420), (8, 620..780), (20, 990..1_001)] {
        let is_alarm = |_: &u32| {
            let mut distances = Vec::from_iter((0..500).map(|_| rng.next_u64()));
            let closest = distances.iter().copied().min().expect("there are honest nodes");
            distances.extend((0..sybils).map(|_| rng.below(closest)));
            distances.sort_unstable();
            let node = |distance: &u64| {
                let mut bytes = Bytes::ZERO;
                bytes.0[..8].copy_from_slice(&distance.to_be_bytes());
                Node { id: bytes.into(), peer: PeerId(0) }
            };
            let nodes = Vec::from_iter(distances[..20].iter().map(node));
            divergence(Id::ZERO, &nodes, 500) > DIVERGENCE_MAX
        };
        let alarms = (0..1_000).filter(is_alarm).count();
        assert!(per_mille.contains(&alarms), "{sybils} Sybils raise {alarms} alarms of 1,000");
    }
}
