//! Generates the proof-of-work scenario of a seed, and the sections that all engines share. Each
//! kind of fault occurs in some runs and is missing in others (swarm testing: Groce, Zhang, Eide,
//! Chen and Regehr 2012), because a fault that is always present can hide others.

use std::ops::RangeInclusive;

use synod_consensus::engine::SwarmSetting;
use synod_ledger::Amount;
use synod_machine::{PeerId, Rng};
use synod_sim::model::{Distribution, Links, Rate, Span, Topology, Transport};

use super::faults::{FaultConfig, FaultPlan, faults, lengthen_payments, severe_faults};
use crate::config::{
    Action, ChainConfig, Check, ChurnConfig, Coins, DiskConfig, EngineConfig, FloodConfig, Forgery,
    GossipConfig, Interest, LimitsConfig, LoadConfig, MeshConfig, MiningConfig, Mode,
    PeerSelection, Phase, Power, Retarget, RumourConfig, Scenario, StopConfig,
};

/// Random choices of one seed.
pub(super) struct Sampler(Rng);

impl Sampler {
    /// The choices of a seed for one purpose, which `role` names.
    pub(super) fn new(seed: u64, role: &'static str) -> Self {
        Self(Rng::new(seed, 0, role))
    }

    /// A random number in a range.
    pub(super) fn within(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (first, last) = range.into_inner();
        first + self.0.below(last - first + 1)
    }

    /// Returns `true` with a probability of 1 in `times`.
    pub(super) fn one_in(&mut self, times: u64) -> bool {
        self.0.below(times) == 0
    }

    /// A random element of a list, which must not be empty.
    pub(super) fn one_of<T: Clone>(&mut self, values: &[T]) -> T {
        self.0.pick(values).expect("`values` is not empty").clone()
    }

    /// A random percentage in a range, as a fraction.
    pub(super) fn percent(&mut self, range: RangeInclusive<u64>) -> f64 {
        self.within(range) as f64 / 100.0
    }

    /// A random group of at least one and at most `max` nodes.
    pub(super) fn random_peers(&mut self, peers: u32, max: u32) -> Vec<PeerId> {
        let mut all: Vec<PeerId> = (0..peers).map(PeerId).collect();
        self.0.shuffle(&mut all);
        all.truncate(self.within(1..=u64::from(max.clamp(1, peers))) as usize);
        all
    }
}

/// Generates the scenario of a seed.
pub(super) fn draw(seed: u64, nodes: Option<u32>) -> Scenario {
    let mut sampler = Sampler::new(seed, "swarm");
    let sampler = &mut sampler;
    let peers = nodes.unwrap_or_else(|| peers(sampler));
    let block_time = Span::from_millis(sampler.one_of(&[2_000, 5_000, 10_000, 30_000]));
    let chain = chain(sampler, block_time);
    let blocks = |count: u64| Span::from_nanos(block_time.nanos() * count);
    let heal_after = sampler.within(15..=35);
    // To check the block interval, a run needs a whole retarget window and enough blocks after it.
    let blocks_after_heal = match chain.retarget {
        Retarget::Lwma { window } if window >= 10 && sampler.one_in(2) => u64::from(window) + 30,
        Retarget::Lwma { .. } | Retarget::Off => 10,
    };
    let gossip = gossip(sampler);
    let mut byzantine_sampler = Sampler::new(seed, "swarm, byzantine");
    let config = FaultConfig::for_pow(peers, block_time, heal_after);
    let FaultPlan { mut actions, churn, absent } = faults(sampler, &mut byzantine_sampler, &config);
    let mut severe_sampler = Sampler::new(seed, "severe");
    actions.extend(severe_faults(&mut severe_sampler, &config));
    let quiet_blocks = long_chain(&mut Sampler::new(seed, "long chain"), &config, &mut actions);
    let heal_after = heal_after + quiet_blocks;
    actions.push(Action::Heal { at: blocks(heal_after) });
    let mut scenario = Scenario {
        name: format!("swarm-{seed}"),
        about: "Generated from a seed of the swarm.".to_string(),
        seed,
        peers,
        codec: sampler.one_in(5),
        real_signatures: false,
        confirmations: sampler.within(2..=6),
        absent: PeerSelection::of(absent),
        mining: mining(sampler, peers),
        topology: topology(sampler, peers),
        links: Links { upload: upload(sampler, &gossip), ..links(sampler, block_time) },
        gossip,
        limits: limits(sampler),
        disk: DiskConfig {
            sync: Span::from_millis(if sampler.one_in(2) {
                0
            } else {
                sampler.one_of(&[1, 5, 20, 200])
            }),
        },
        churn,
        load: load(sampler, block_time),
        actions,
        stop: StopConfig { blocks: None, time: blocks(heal_after + blocks_after_heal) },
        checks: [Check::Oracles].into(),
        chain,
        ..bare()
    };
    lengthen_payments(&mut severe_sampler, &mut scenario);
    scenario
}

/// In some runs, lets the chain grow after the other faults until it has branches that are not
/// worth their memory, and sends nodes such headers. Returns the number of additional block times.
fn long_chain(sampler: &mut Sampler, config: &FaultConfig, actions: &mut Vec<Action>) -> u64 {
    if !sampler.one_in(LONG_CHAIN_ONE_IN) {
        return 0;
    }
    for _ in 0..sampler.within(1..=4) {
        let block_times =
            config.heal_after + sampler.within(LONG_CHAIN_BLOCKS - 15..=LONG_CHAIN_BLOCKS);
        let at = Span::from_nanos(config.time_unit.nanos() * block_times);
        let peers = PeerSelection::of(sampler.random_peers(config.peers, config.peers));
        actions.push(Action::Forge { at, peers, what: Forgery::Headers });
    }
    LONG_CHAIN_BLOCKS + 1
}

/// How rare long chains are. A run with one takes several times as long as another.
const LONG_CHAIN_ONE_IN: u64 = 32;
/// The additional block times of a long chain. A replica takes branches that are up to 144 blocks
/// behind.
const LONG_CHAIN_BLOCKS: u64 = 190;

/// A scenario with default values.
pub(super) fn bare() -> Scenario {
    Scenario::parse(BARE).expect("the base scenario is valid")
}

/// The number of nodes, which is small in most runs.
pub(super) fn peers(sampler: &mut Sampler) -> u32 {
    (if sampler.one_in(8) { sampler.within(10..=24) } else { sampler.within(3..=9) }) as u32
}

/// The fields that every scenario must have. All others have defaults.
const BARE: &str = "
    name = 'swarm'
    peers = 3
    topology = { kind = 'complete' }
    links = { delay = '50 ms' }
    stop = { time = '1 s' }
";

pub(super) fn chain(sampler: &mut Sampler, block_time: Span) -> ChainConfig {
    // With a window of fewer than five blocks, the block interval oscillates: after wrong clocks,
    // it takes thousands of block times to recover.
    let window = sampler.one_of(&[5, 8, 10, 20]);
    ChainConfig {
        engine: EngineConfig::Pow,
        block_time,
        block_bytes_max: sampler.one_of(&[2_500, 4_000, 10_000, 1_000_000]),
        retarget: if sampler.one_in(3) { Retarget::Off } else { Retarget::Lwma { window } },
        subsidy: Coins(Amount(sampler.one_of(&[5_000_000_000, 1_000_003, 7, 0]))),
        halving_interval: sampler.one_of(&[1, 3, 8, 20, 1_000]),
        maturity: sampler.one_of(&[0, 1, 2, 5, 12]),
        fee_min: Coins(Amount(sampler.one_of(&[0, 1, 100]))),
        balance: Coins(Amount(sampler.one_of(&[100_000_000, 100_000_007, 1_000_000]))),
        coins: sampler.one_of(&[1, 4, 12, 30]),
        ..ChainConfig::default()
    }
}

fn mining(sampler: &mut Sampler, peers: u32) -> MiningConfig {
    let miners = if sampler.one_in(2) {
        PeerSelection::All
    } else {
        PeerSelection::of(sampler.random_peers(peers, peers))
    };
    let power = if sampler.one_in(2) {
        Power::Equal {}
    } else {
        Power::Zipf { exponent: sampler.one_of(&[0.5, 1.0, 2.0]) }
    };
    MiningConfig { miners, power, hash_rate: sampler.one_of(&[0.3, 1.0, 1.0, 1.0, 3.0]) }
}

pub(super) fn gossip(sampler: &mut Sampler) -> GossipConfig {
    let interval = Span::from_millis(sampler.one_of(&[200, 500, 1_000, 3_000]));
    match sampler.within(0..=3) {
        0 => GossipConfig::Flood(FloodConfig {}),
        1 => GossipConfig::Rumour(RumourConfig {
            interest: sampler.one_of(&[
                Interest::Counter { contacts: 2 },
                Interest::Counter { contacts: 4 },
                Interest::Rounds { rounds: 6 },
            ]),
            lazy: sampler.one_in(2),
            mode: sampler.one_of(&[Mode::Pull, Mode::Push, Mode::PushPull]),
            // If rounds are shorter than the links' delays, messages that nodes already know fill
            // the links.
            period: interval.max(Span::from_millis(500)),
            phase: sampler.one_of(&[Phase::Aligned, Phase::Random]),
            view_max: sampler.one_of(&[2, 5, 30]),
            ..RumourConfig::default()
        }),
        _ => {
            let degree = sampler.within(1..=6) as usize;
            GossipConfig::Mesh(MeshConfig {
                degree_low: degree.div_ceil(2),
                degree,
                degree_high: 2 * degree,
                flood_publish: sampler.one_in(2),
                heartbeat: interval,
                lazy_min: sampler.one_of(&[0, 1, 6]),
                ..MeshConfig::default()
            })
        }
    }
}

pub(super) fn topology(sampler: &mut Sampler, peers: u32) -> Topology {
    match sampler.within(0..=3) {
        0 => Topology::Ring { neighbours: 1 },
        1 => Topology::ScaleFree { links: sampler.within(1..=u64::from(2.min(peers - 1))) as u32 },
        // A regular graph needs an even degree or an even number of nodes.
        2 => {
            Topology::RandomRegular { degree: if peers > 4 { sampler.one_of(&[2, 4]) } else { 2 } }
        }
        _ => Topology::Complete {},
    }
}

pub(super) fn links(sampler: &mut Sampler, block_time: Span) -> Links {
    // Delays range from far below the block time to a tenth of it, where forks are common. A round
    // trip must take less than ten seconds: a replica waits no longer for an answer before it asks
    // another node, and would never catch up.
    let max = (block_time.nanos() / 10).min(DELAY_MAX.nanos() / 4);
    let typical = Span::from_nanos(max / sampler.one_of(&[1, 3, 10, 100]));
    let delay = match sampler.within(0..=4) {
        0 => Distribution::constant(typical),
        1 => Distribution::Exponential { mean: typical },
        2 => Distribution::LogNormal { median: typical, sigma: 0.4 },
        3 => Distribution::Pareto { scale: typical, shape: 1.5, most: Some(DELAY_MAX) },
        _ => Distribution::Uniform { least: Span::ZERO, most: typical },
    };
    let mut rarely =
        |range: RangeInclusive<u64>| if sampler.one_in(3) { sampler.percent(range) } else { 0.0 };
    let loss = rarely(1..=8);
    let duplicate = rarely(1..=30);
    let reorder = rarely(1..=50);
    let jitter = sampler
        .one_in(2)
        .then(|| Distribution::Exponential { mean: Span::from_nanos(typical.nanos() / 4) });
    // A queue is faster to simulate. `trees::vary` gives some seeds `tcp` instead.
    let transport = Some(Transport::Queue {});
    Links { delay: Some(delay), jitter, transport, loss, duplicate, reorder, ..Links::default() }
}

/// A limited upload rate, or `None`. Rumour gossip that is not lazy sends the same messages in full
/// again and again, which would fill any limited link, so it gets no limit.
pub(super) fn upload(sampler: &mut Sampler, gossip: &GossipConfig) -> Option<Rate> {
    let rate = sampler.one_of(&["256 kbit/s", "2 Mbit/s"]);
    let is_limited = sampler.one_in(4);
    let allows_limit = !matches!(gossip, GossipConfig::Rumour(rumour) if !rumour.lazy);
    (is_limited && allows_limit).then(|| rate.parse().expect("the rate is valid"))
}

/// The maximum one-way delay of a link.
const DELAY_MAX: Span = Span::from_millis(SwarmSetting::DELAY_MAX.as_millis() as u64);

pub(super) fn limits(sampler: &mut Sampler) -> LimitsConfig {
    let mut limits = LimitsConfig::default();
    if sampler.one_in(3) {
        limits.bodies = sampler.one_of(&[2, 3, 6]);
    }
    if sampler.one_in(3) {
        limits.orphans = sampler.one_of(&[1, 4]);
    }
    if sampler.one_in(4) {
        limits.payments = sampler.one_of(&[5, 20, 60]);
    }
    limits
}

pub(super) fn load(sampler: &mut Sampler, block_time: Span) -> Option<LoadConfig> {
    if sampler.one_in(12) {
        return None;
    }
    let per_block = sampler.one_of(&[1.0, 3.0, 8.0]);
    Some(LoadConfig {
        rate: Some(per_block / block_time.secs()),
        inputs: sampler.within(1..=3) as u32,
        outputs: sampler.within(2..=4) as u32,
        conflicts: if sampler.one_in(2) { 0.0 } else { sampler.percent(5..=40) },
        from: Span::from_millis(1_500),
        ..LoadConfig::default()
    })
}

/// The section about churn, which ends when the network heals.
pub(super) fn churn(
    sampler: &mut Sampler,
    peers: u32,
    block_time: Span,
    heal_after: u64,
) -> ChurnConfig {
    let blocks = |count: u64| Span::from_nanos(block_time.nanos() * count);
    let period = |sampler: &mut Sampler| {
        let typical = blocks(sampler.within(1..=6));
        match sampler.within(0..=2) {
            0 => Distribution::Exponential { mean: typical },
            1 => Distribution::Weibull { scale: typical, shape: 0.6 },
            _ => Distribution::Pareto {
                scale: Span::from_nanos(typical.nanos() / 2),
                shape: 1.8,
                most: None,
            },
        }
    };
    ChurnConfig {
        sessions: period(sampler),
        gaps: period(sampler),
        peers: PeerSelection::of(sampler.random_peers(peers, peers / 2)),
        from: blocks(sampler.within(0..=3)),
        until: Some(blocks(heal_after)),
    }
}
