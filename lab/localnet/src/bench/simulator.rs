//! The speed and memory use of the simulator, with complete replicas and with a minimal averaging
//! protocol.

use synod_scenario::averaging::average;
use synod_scenario::{Outcome, Scenario, Trial, Watch, bundled};
use synod_sim::model::{Distribution, LinkModel, Links, Span};

use crate::bench::{BenchReport, Figure, timed};

/// The bundled scenario of the runs with complete replicas.
const SCENARIO: &str = "pow-speed";
const SEED: u64 = 1;
/// The floor of the speed with 10,000 nodes, in node-blocks per second: the number of nodes times
/// the number of blocks, divided by the time.
const NODE_BLOCKS_MIN: f64 = 25_000.0;
/// The ceiling of the memory for 10,000 nodes and 100 blocks. The peak is that of the process, so
/// in `synod bench all` it includes the earlier benchmarks.
const MEMORY_BYTES_MAX: f64 = 2e9;
/// The ceiling of the cost of a message among 100,000 nodes, relative to 1,000 nodes. Only the
/// small network fits into the processor's caches.
const GROWTH_MAX: f64 = 6.0;
/// The minimum speed-up from a second core. Two virtual cores may share a physical one, so this
/// bound only demands that the runs do not hinder each other.
const TWO_CORES_GAIN_MIN: f64 = 0.8;
/// The runs with the averaging protocol.
const AVERAGING_RUNS: [AveragingRun; 3] = [
    AveragingRun { peers: 10_000, rounds: 400, events_min: 0.9e6 },
    AveragingRun { peers: 100_000, rounds: 40, events_min: 0.5e6 },
    AveragingRun { peers: 1_000_000, rounds: 4, events_min: 0.3e6 },
];

struct AveragingRun {
    peers: u32,
    rounds: u32,
    /// The floor of the events per second.
    events_min: f64,
}

/// The benchmarks of the simulator. The first three use complete replicas, and measure speed and
/// memory use, how the cost of a message grows with the number of nodes, and two runs in parallel.
/// The last uses the averaging protocol.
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
    let speed = Figure {
        value: cost.node_blocks_per_second,
        unit: "node-blocks/s",
        note: format!(
            "{} nodes, {} blocks, {:.1} s, {:.2} M messages/s, {:.2} M events/s",
            outcome.peers,
            outcome.chain.height,
            cost.wall_seconds,
            cost.delivered_per_second / 1e6,
            cost.events_per_second / 1e6
        ),
    };
    BenchReport::with_floor("simulate", speed, NODE_BLOCKS_MIN)
}

fn memory(outcome: &Outcome) -> BenchReport {
    let peak = Figure {
        value: outcome.cost.memory_peak_bytes.unwrap_or_default() as f64,
        unit: "bytes",
        note: "the peak of the whole process".to_string(),
    };
    BenchReport::with_ceiling("simulate, memory", peak, MEMORY_BYTES_MAX)
}

/// Compares the cost of a message among 100,000 nodes with the cost of a message among 1,000 nodes.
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
        reference_name: "the same at 1,000 nodes",
        ratio: large_cost / small_cost,
        promised: GROWTH_MAX,
        at_most: true,
        note: format!(
            "100,000 nodes, {} MB",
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
        promised: TWO_CORES_GAIN_MIN,
        at_most: false,
        note: "2,000 nodes, 100 blocks".to_string(),
    }
}

fn averaging(AveragingRun { peers, rounds, events_min }: AveragingRun) -> BenchReport {
    let averaged = average(SEED, peers, rounds, links());
    let secs = averaged.wall.as_secs_f64();
    let speed = Figure {
        value: averaged.events as f64 / secs,
        unit: "events/s",
        note: format!("{peers} nodes, {:.2} M messages/s", averaged.delivered as f64 / secs / 1e6),
    };
    BenchReport::with_floor("average", speed, events_min)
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
    let ended = synod_scenario::run(plan, None, |_| Watch::GoOn).expect("no invariant is violated");
    Trial::discard(ended.world);
    ended.outcome
}

fn links() -> LinkModel {
    let delay =
        Distribution::Uniform { least: Span::from_millis(50), most: Span::from_millis(150) };
    let links = Links { delay: Some(delay), ..Links::default() };
    links.compile(SEED).expect("the links are valid")
}
