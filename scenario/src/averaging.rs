//! A network with a minimal averaging protocol, which measures the cost of the simulator itself.

use std::time::{Duration, Instant};

use synod_dht::averaging::{Averaging, Params, Partners};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Graph, LinkModel};
use synod_sim::{Experiment, NetOf, Setup, World};

/// The results of a run.
#[derive(Clone, Copy, Debug)]
pub struct AveragingRun {
    /// The number of delivered messages.
    pub delivered: u64,
    /// The number of events that the simulator handled: messages and timers.
    pub events: u64,
    /// The wall time of the event loop, without the creation of the nodes.
    pub wall: Duration,
    /// The variance of the nodes' values at the end, divided by that at the beginning.
    pub variance: f64,
}

/// Nodes that average their values with random partners among all nodes.
struct AveragingExperiment {
    seed: u64,
    peers: u32,
    period: Duration,
}

impl Experiment for AveragingExperiment {
    type Protocol = Averaging;
    type Alarm = ();

    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> Params {
        Params {
            // 24 fractional bits, so that rounding does not matter.
            value: i64::from(peer.0) << 24,
            partners: Partners::World { own: peer, peers: self.peers },
            period: self.period,
            rng: Rng::new(self.seed, u64::from(peer.0), "averaging"),
        }
    }

    fn on_alarm(&mut self, _: &mut NetOf<Self>, (): ()) {}

    fn on_event(&mut self, _: &mut NetOf<Self>, _: PeerId, event: synod_dht::averaging::Event) {
        match event {}
    }
}

/// Runs `rounds` rounds of averaging among `peers` nodes.
pub fn average(seed: u64, peers: u32, rounds: u32, links: LinkModel) -> AveragingRun {
    let period = Duration::from_secs(1);
    let setup =
        Setup { seed, graph: Graph::empty(peers), links, disk_sync: Duration::ZERO, codec: false };
    let mut world = World::new(setup, AveragingExperiment { seed, peers, period });
    for peer in world.net().peers() {
        world.net_mut().start(Time::ZERO, peer);
    }
    world.run(Time::ZERO, u64::MAX);
    let initial_variance = variance(&world);
    let started_at = Instant::now();
    world.run(Time::ZERO + period * rounds, u64::MAX);
    let wall = started_at.elapsed();
    let stats = world.net().stats();
    let variance = variance(&world) / initial_variance;
    AveragingRun { delivered: stats.delivered, events: stats.events, wall, variance }
}

fn variance(world: &World<AveragingExperiment>) -> f64 {
    let net = world.net();
    let values: Vec<f64> =
        net.peers().filter_map(|peer| net.protocol(peer)).map(|peer| peer.value() as f64).collect();
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / values.len() as f64
}
