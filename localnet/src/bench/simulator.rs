//! The speed and memory use of the simulator, with complete replicas and with a minimal averaging
//! protocol.

use synod_scenario::averaging::average;
use synod_scenario::{Outcome, Scenario, Watch, bundled};
use synod_sim::model::{Distribution, LinkModel, Links, Span};

use super::{BenchReport, timed};

/// The bundled scenario of the runs with complete replicas.
const SCENARIO: &str = "pow-speed";
const SEED: u64 = 1;
/// The speed of rust-jabs with 10,000 peers on a similar machine, in node-blocks per second: the
/// number of peers times the number of blocks, divided by the time. rust-jabs simulates neither
/// real blocks nor signatures.
const JABS_NODE_BLOCKS: f64 = 37_000.0;
/// The maximum memory for 10,000 peers and 100 blocks.
const MEMORY_BYTES_MAX: f64 = 2e9;
/// The runs with the averaging protocol.
const AVERAGING_RUNS: [AveragingRun; 3] = [
    AveragingRun { peers: 10_000, rounds: 400, reference: 2.9e6 },
    AveragingRun { peers: 100_000, rounds: 40, reference: 1.5e6 },
    AveragingRun { peers: 1_000_000, rounds: 4, reference: 0.7e6 },
];

struct AveragingRun {
    peers: u32,
    rounds: u32,
    /// The events per second that PeerSim handles with as many peers on a similar machine.
    reference: f64,
}

/// The benchmarks of the simulator. With complete replicas: its speed and memory use, how the cost
/// of a message grows with the number of peers, and two runs in parallel. Then the averaging
/// protocol.
pub const SIMULATOR: [fn() -> Vec<BenchReport>; 4] = [
    speed_and_memory,
    || vec![growth()],
    || vec![two_cores()],
    || AVERAGING_RUNS.map(averaging).into(),
];

fn speed_and_memory() -> Vec<BenchReport> {
    let large = replicas(10_000, 100, SEED);
    vec![node_blocks(&large), memory(&large)]
}

fn node_blocks(outcome: &Outcome) -> BenchReport {
    let cost = &outcome.cost;
    BenchReport {
        name: "simulate",
        value: cost.node_blocks_per_second,
        unit: "node-blocks/s",
        reference: JABS_NODE_BLOCKS,
        reference_name: "rust-jabs, which simulates no real blocks",
        ratio: cost.node_blocks_per_second / JABS_NODE_BLOCKS,
        promised: 1.0,
        at_most: false,
        note: format!(
            "{} peers, {} blocks, {:.1} s, {:.2} M messages/s, {:.2} M events/s",
            outcome.peers,
            outcome.chain.height,
            cost.wall_seconds,
            cost.delivered_per_second / 1e6,
            cost.events_per_second / 1e6
        ),
    }
}

fn memory(outcome: &Outcome) -> BenchReport {
    let peak = outcome.cost.memory_peak_bytes.unwrap_or_default() as f64;
    BenchReport {
        name: "simulate, memory",
        value: peak,
        unit: "bytes",
        reference: MEMORY_BYTES_MAX,
        reference_name: "two gigabytes",
        ratio: peak / MEMORY_BYTES_MAX,
        promised: 1.0,
        at_most: true,
        note: "the peak of the whole process".to_string(),
    }
}

/// Compares the cost of a message among 100,000 peers with the cost of a message among 1,000 peers.
fn growth() -> BenchReport {
    let small = replicas(1_000, 100, SEED);
    let large = replicas(100_000, 5, SEED);
    let small_cost = 1e9 / small.cost.delivered_per_second;
    let large_cost = 1e9 / large.cost.delivered_per_second;
    BenchReport {
        name: "simulate, growth",
        value: large_cost,
        unit: "ns/message",
        reference: small_cost,
        reference_name: "the same at 1,000 peers",
        ratio: large_cost / small_cost,
        promised: 2.0,
        at_most: true,
        note: format!(
            "100,000 peers, {} MB",
            large.cost.memory_peak_bytes.unwrap_or_default() / 1_000_000
        ),
    }
}

/// Compares two runs in parallel on two cores with the same two runs one after the other.
fn two_cores() -> BenchReport {
    let run = |seed| replicas(2_000, 100, seed);
    let (_, sequential) = timed(|| [run(1), run(2)]);
    let (_, parallel) = timed(|| {
        std::thread::scope(|scope| {
            let other = scope.spawn(|| run(2));
            let own = run(1);
            [own, other.join().expect("the run does not panic")]
        })
    });
    let ratio = sequential.as_secs_f64() / parallel.as_secs_f64();
    BenchReport {
        name: "simulate, two cores",
        value: 2.0 / parallel.as_secs_f64(),
        unit: "runs/s",
        reference: 2.0 / sequential.as_secs_f64(),
        reference_name: "one core",
        ratio,
        promised: 1.8,
        at_most: false,
        note: "2,000 peers, 100 blocks".to_string(),
    }
}

/// Measures the averaging protocol. `reference` is PeerSim's speed in events per second.
fn averaging(AveragingRun { peers, rounds, reference }: AveragingRun) -> BenchReport {
    let averaged = average(SEED, peers, rounds, links());
    let secs = averaged.wall.as_secs_f64();
    let events = averaged.events as f64 / secs;
    BenchReport {
        name: "average",
        value: events,
        unit: "events/s",
        reference,
        reference_name: "PeerSim's averaging",
        ratio: events / reference,
        promised: 1.0,
        at_most: false,
        note: format!("{peers} peers, {:.2} M messages/s", averaged.delivered as f64 / secs / 1e6),
    }
}

/// Simulates complete replicas until their chain has this number of blocks.
fn replicas(peers: u32, blocks: u64, seed: u64) -> Outcome {
    let text = bundled::text(SCENARIO).expect("the program contains the scenario");
    let mut scenario = Scenario::parse(text).expect("the scenario is valid");
    scenario.peers = peers;
    let plan = scenario
        .draw(seed, |_| unreachable!("no file is referenced"))
        .expect("the scenario is valid");
    let mut plan = plan;
    plan.stop.blocks = blocks;
    synod_scenario::run(plan, None, |_| Watch::GoOn).expect("no invariant is violated").outcome
}

fn links() -> LinkModel {
    let delay =
        Distribution::Uniform { least: Span::from_millis(50), most: Span::from_millis(150) };
    let links = Links { delay: Some(delay), ..Links::default() };
    links.compile(SEED, |_| unreachable!("no file is referenced")).expect("the links are valid")
}
