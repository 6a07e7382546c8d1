//! Rumour spreading in synchronous rounds: in each round, every node that knows a rumour sends it
//! to a random node.
//!
//! The simulated nodes run our gossip protocol in push mode. Rounds begin at the same time for all
//! nodes, and a message takes a hundredth of a round. All rumours of a test spread on the same
//! network. Each has ended before the next begins, so they are independent. Up to 1,000 nodes are
//! connected to all others and choose among them; in the papers, a node may also choose itself.
//! 10,000 nodes choose among 100 neighbours each, because our protocol allows at most 4,096
//! neighbours (`NEIGHBOURS_MAX`). Confidence intervals are Student's.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_dht::gossip::{Command, Event, GossipItem, GossipVerdict, ItemId};
use synod_dht::rumour::{Interest, Mode, Params, Phase, Rumour};
use synod_machine::{Bytes, PeerId, Rng, Time, Wire, wire};
use synod_scenario::stats::{Interval, mean};
use synod_sim::model::{Distribution, Links, Span, Topology};
use synod_sim::{Experiment, NetOf, Setup, World};

use crate::{SIGNIFICANCE, sample_multiplier, show};

const ROUND: Duration = Duration::from_secs(1);
/// The time from one rumour to the next: enough to reach all nodes, and for the last ones to lose
/// interest.
const RUMOUR_INTERVAL: Duration = Duration::from_secs(100);
const SEED: u64 = 1;

/// The content of a rumour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Word(u64);

impl Wire for Word {
    const BYTES_MAX: usize = 9;

    fn kind(&self) -> &'static str {
        "word"
    }

    fn encoded_len(&self) -> usize {
        wire::encoded_len(self)
    }
}

impl GossipItem for Word {
    fn fingerprint(&self) -> ItemId {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&self.0.to_le_bytes());
        Bytes(bytes)
    }
}

/// How far, how fast and at what cost a rumour spread.
#[derive(Clone, Copy, Debug, Default)]
struct RumourSpread {
    /// The number of nodes that received it, including the first one.
    reached: u32,
    /// The round in which the last of them received it.
    rounds: u64,
    /// The number of messages that contained it.
    messages: u64,
}

/// Publishes rumours one after the other, each at a random node.
struct RumourExperiment {
    peers: u32,
    interest: Interest,
    /// When the current rumour was published.
    started_at: Time,
    /// The number of messages with earlier rumours.
    earlier_messages: u64,
    spreads: Vec<RumourSpread>,
    rng: Rng,
}

impl Experiment for RumourExperiment {
    type Protocol = Rumour<Word>;
    type Alarm = ();

    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> Params {
        let rng = Rng::new(SEED, u64::from(peer.0), "rumour");
        let interest = self.interest;
        let mode = Mode::Push;
        let view_max = synod_dht::gossip::NEIGHBOURS_MAX;
        let base = Params::new(peer, rng);
        Params {
            interest,
            lazy: false,
            mode,
            period: ROUND,
            phase: Phase::Aligned,
            shuffle: None,
            view_max,
            ..base
        }
    }

    /// Publishes the next rumour in the middle of a round.
    fn on_alarm(&mut self, net: &mut NetOf<Self>, (): ()) {
        self.finish(net);
        self.started_at = net.now();
        self.spreads.push(RumourSpread { reached: 1, ..RumourSpread::default() });
        let publisher = PeerId(self.rng.below(u64::from(self.peers)) as u32);
        net.command(net.now(), publisher, Command::Publish(Word(self.spreads.len() as u64)));
        net.alarm(net.now() + RUMOUR_INTERVAL, ());
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event<Word>) {
        let Event::Arrived { id, .. } = event;
        let spread = self.spreads.last_mut().expect("a rumour is spreading");
        spread.reached += 1;
        spread.rounds = (net.now().since(self.started_at) + ROUND / 2).as_nanos() as u64
            / ROUND.as_nanos() as u64;
        net.command(net.now(), peer, Command::Verdict { id, verdict: GossipVerdict::Accept });
    }
}

impl RumourExperiment {
    /// Records the number of messages of the rumour that has ended, if there is one.
    fn finish(&mut self, net: &NetOf<Self>) {
        let messages = net.counters().traffic.of("push").sent.messages;
        if let Some(spread) = self.spreads.last_mut() {
            spread.messages = messages - self.earlier_messages;
        }
        self.earlier_messages = messages;
    }
}

/// Spreads `rumours` rumours among `peers` nodes.
fn gossip(peers: u32, topology: &Topology, interest: Interest, rumours: u64) -> Vec<RumourSpread> {
    let graph = topology.build(peers, &mut Rng::new(SEED, 0, "topology"));
    let delay = Some(Distribution::constant(Span::from_millis(10)));
    let links = Links { delay, ..Links::default() }.compile(SEED);
    let setup = Setup {
        seed: SEED,
        graph: graph.expect("the topology is valid"),
        links: links.expect("the link model is valid"),
        disk_sync: Duration::ZERO,
        codec: false,
    };
    let rng = Rng::new(SEED, 0, "rumours");
    let experiment = RumourExperiment {
        peers,
        interest,
        started_at: Time::ZERO,
        earlier_messages: 0,
        spreads: Vec::new(),
        rng,
    };
    let mut world = World::new(setup, experiment);
    for peer in world.net().peers() {
        world.net_mut().start(Time::ZERO, peer);
    }
    let first = Time::ZERO + ROUND / 2;
    world.net_mut().alarm(first, ());
    world.run(first + RUMOUR_INTERVAL * rumours as u32, u64::MAX);
    let mut spreads = world.experiment().spreads.clone();
    spreads.truncate(rumours as usize);
    spreads
}

/// The number of nodes, the number of rumours, the number of rounds for which each node forwards a
/// rumour, and the bounds of the expected number of rounds until all nodes know it.
///
/// Frieze and Grimmett 1985 and Pittel 1987 derive log2 n + ln n rounds plus a bounded term. Doerr
/// and Künnemann 2014 ("Tight analysis of randomized rumor spreading in complete graphs") give
/// bounds, up to o(1): from ⌊log2 n⌋ + ln n − 1.116 to ⌈log2 n⌉ + ln n + 2.765. Without rounding,
/// log2 n + ln n is 11.25, 16.87 and 22.50.
///
/// In the papers, nodes forward a rumour for ever. Ours stop, but only after more rounds than a
/// rumour needs to reach all nodes. This gives the same result, and no rumour is still spreading
/// when the next begins.
const SIZES: [(u32, u64, u32, Interval); 3] = [
    (100, 200, 22, Interval { low: 9.49, high: 14.37 }),
    (1_000, 40, 27, Interval { low: 14.79, high: 19.67 }),
    (10_000, 12, 32, Interval { low: 21.09, high: 25.98 }),
];

#[test]
fn push_gossip_reaches_all_peers_in_about_log2_n_plus_ln_n_rounds() {
    println!("\n| peers | rumours | log2 n + ln n | bounds | mean rounds |\n|---|---|---|---|---|");
    for (peers, rumours, interest, bounds) in SIZES {
        let topology = if peers > 1_000 {
            Topology::RandomRegular { degree: 100 }
        } else {
            Topology::Complete {}
        };
        let spreads =
            gossip(peers, &topology, Interest::Rounds(interest), rumours * sample_multiplier());
        assert!(
            spreads.iter().all(|spread| spread.reached == peers),
            "all peers must receive every rumour: {spreads:?}"
        );
        let is_within = |spread: &RumourSpread| spread.rounds <= u64::from(interest);
        assert!(
            spreads.iter().all(is_within),
            "peers must not stop forwarding before all know the rumour: {spreads:?}"
        );
        let rounds: Vec<f64> = spreads.iter().map(|spread| spread.rounds as f64).collect();
        let interval = mean(&rounds, SIGNIFICANCE / SIZES.len() as f64);
        let sum = libm::log2(f64::from(peers)) + libm::log(f64::from(peers));
        let count = spreads.len();
        println!("| {peers} | {count} | {sum:.2} | {} | {} |", show(bounds), show(interval));
        assert!(
            interval.meets(&bounds),
            "{peers} peers: the mean rounds {interval:?} are outside {bounds:?}"
        );
        let width = interval.high - interval.low;
        let width_max = bounds.high - bounds.low;
        assert!(
            width < width_max,
            "{peers} peers: the confidence interval must be narrower than the bounds: {interval:?}"
        );
    }
}

/// Demers et al. 1987, "Epidemic algorithms for replicated database maintenance", section 1.4. The
/// residue s is the share of nodes that never receive a rumour. If nodes lose interest after k
/// contacts that already knew the rumour, s = e^(−(k + 1)(1 − s)): 20 per cent for k = 1, and 6 per
/// cent for k = 2. However nodes lose interest, the number of messages per site is m = −ln s.
///
/// The entries are k, the residue and the messages per site. The paper's Table 1 (0.18, 0.037,
/// 0.011) counts contacts differently from the equation and this implementation; see
/// `docs/concepts/accuracy.md`.
const RESIDUES: [(u32, f64, f64); 3] = [(1, 0.2032, 1.594), (2, 0.0595, 2.821), (3, 0.0198, 3.921)];

#[test]
fn residue_and_traffic_match_the_equation_of_demers_et_al() {
    const SITES: u32 = 1_000;
    let significance = SIGNIFICANCE / (2 * RESIDUES.len()) as f64;
    println!(
        "\n| k | published residue | measured | published messages per site | measured \
         |\n|---|---|---|---|---|"
    );
    for (k, residue, traffic) in RESIDUES {
        let spreads =
            gossip(SITES, &Topology::Complete {}, Interest::Counter(k), 100 * sample_multiplier());
        let residue_of =
            |spread: &RumourSpread| f64::from(SITES - spread.reached) / f64::from(SITES);
        let residues: Vec<f64> = spreads.iter().map(residue_of).collect();
        let traffics: Vec<f64> =
            spreads.iter().map(|spread| spread.messages as f64 / f64::from(SITES)).collect();
        let measured_residue = mean(&residues, significance);
        let measured_traffic = mean(&traffics, significance);
        println!(
            "| {k} | {residue} | {} | {traffic} | {} |",
            show(measured_residue),
            show(measured_traffic)
        );
        assert!(
            measured_residue.contains(residue),
            "k = {k}: the residue {residue} is not in {measured_residue:?}"
        );
        assert!(
            measured_traffic.contains(traffic),
            "k = {k}: {traffic} messages per site are not in {measured_traffic:?}"
        );
    }
}
