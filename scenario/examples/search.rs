//! Measures or tests simulated searches.
//!
//! - `search MODE PEERS QUERIES [SEED]` prints the success and the cost of searches in one network.
//!   Modes are flood, index and superpeer.
//! - `search swarm MODE FROM TO` runs the seeds from `FROM` to `TO` - 1 and prints each failure.
//!   The exit code is 5 if a seed fails.
//! - `search compare MODE PEERS QUERIES SEED [MINUTES
//!   [LAW]]` prints the figures that all overlays and searches have in common; chord and kademlia
//!   are modes, too. With `MINUTES`, there is churn: sessions last `MINUTES` on average, and the
//!   gaps between them a fifth of that. Gaps are exponential. `LAW` is the distribution of
//!   sessions: exponential (the default), pareto (shape 1.5) or weibull (shape 0.5).

use std::process::ExitCode;
use std::time::Instant;

use synod_scenario::overlay::compare;
use synod_scenario::overlay::search::{
    OverlayVerdict, SearchConfig, SearchKind, failure, run, run_seed,
};
use synod_sim::model::{Churn, Distribution, Span};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let number = |text: &str| text.parse::<u64>().expect("expected a number");
    match words[..] {
        ["swarm", mode, from, to] => run_seeds(kind(mode), number(from), number(to)),
        ["compare", mode, peers, queries, seed] => {
            measure(mode, number(peers), number(queries), number(seed), None)
        }
        ["compare", mode, peers, queries, seed, minutes] => {
            let churn = churn(number(minutes), "exponential");
            measure(mode, number(peers), number(queries), number(seed), Some(churn))
        }
        ["compare", mode, peers, queries, seed, minutes, law] => {
            let churn = churn(number(minutes), law);
            measure(mode, number(peers), number(queries), number(seed), Some(churn))
        }
        [mode, peers, queries] => run_searches(kind(mode), number(peers), number(queries), 1),
        [mode, peers, queries, seed] => {
            run_searches(kind(mode), number(peers), number(queries), number(seed))
        }
        _ => {
            panic!(
                "usage: search MODE PEERS QUERIES [SEED], search swarm MODE FROM TO, or search \
                 compare MODE PEERS QUERIES SEED [MINUTES [LAW]]"
            )
        }
    }
}

fn kind(name: &str) -> SearchKind {
    SearchKind::ALL
        .into_iter()
        .find(|kind| kind.name() == name)
        .expect("expected flood, index or superpeer")
}

fn run_searches(kind: SearchKind, peers: u64, queries: u64, seed: u64) -> ExitCode {
    let started_at = Instant::now();
    let figures = run(&SearchConfig::new(kind, peers as u32, queries as u32, seed));
    let wall = figures.wall.as_secs_f64();
    println!(
        "{kind}, {peers} peers, seed {seed}: {} queries, {} with hits",
        figures.asked, figures.found
    );
    println!(
        "{:.1} messages per query, {:.2} hops and {:.0} ms to the first hit",
        ratio(figures.search_messages, figures.asked),
        figures.hops,
        figures.first_ms
    );
    println!(
        "{:.1} % of all messages at the busiest 1 % of the peers; {} servers or superpeers",
        100.0 * figures.top_share,
        figures.superpeers
    );
    println!(
        "{} messages delivered in {wall:.2} s: {:.2} million per second",
        figures.delivered,
        figures.delivered as f64 / wall / 1e6
    );
    let total = started_at.elapsed().as_secs_f64();
    println!("{total:.2} s in total, {:.2} s of CPU, peak memory {} MB", cpu_secs(), peak_mb());
    ExitCode::SUCCESS
}

/// Churn with a mean session of `minutes`, and a mean gap of a fifth of that.
fn churn(minutes: u64, law: &str) -> Churn {
    let secs = |secs: u64| Span::from_millis(secs * 1_000);
    // The mean of a Pareto distribution of shape 1.5 is three times its scale, that of a Weibull
    // distribution of shape 0.5 twice its scale.
    let sessions = match law {
        "exponential" => Distribution::Exponential { mean: secs(minutes * 60) },
        "pareto" => Distribution::Pareto { scale: secs(minutes * 20), shape: 1.5, most: None },
        "weibull" => Distribution::Weibull { scale: secs(minutes * 30), shape: 0.5 },
        other => panic!("{other}: expected exponential, pareto or weibull"),
    };
    Churn { sessions, gaps: Distribution::Exponential { mean: secs(minutes * 12) } }
}

fn measure(mode: &str, peers: u64, queries: u64, seed: u64, churn: Option<Churn>) -> ExitCode {
    let mode = mode.parse().unwrap_or_else(|error| panic!("{error}"));
    let config = compare::ComparisonConfig {
        churn,
        ..compare::ComparisonConfig::new(mode, peers as u32, queries as u32, seed)
    };
    println!("{mode}, {peers} peers, seed {seed}: {:#?}", compare::measure(&config));
    println!("{:.2} s of CPU, peak memory {} MB", cpu_secs(), peak_mb());
    ExitCode::SUCCESS
}

/// Divides two counts. A divisor of 0 counts as 1.
fn ratio(dividend: u64, divisor: u64) -> f64 {
    dividend as f64 / (divisor as f64).max(1.0)
}

/// The peak memory of this process in MB, or 0 if the system is not Linux.
fn peak_mb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kilobytes.map_or(0, |kilobytes| kilobytes / 1_000)
}

/// The processor time of this process in seconds, or 0 if the system is not Linux.
fn cpu_secs() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The name in brackets may contain spaces. User and system time are the 14th and 15th field, in
    // hundredths of a second.
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(11).take(2).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>() / 100.0
}

fn run_seeds(kind: SearchKind, from: u64, to: u64) -> ExitCode {
    std::panic::set_hook(Box::new(|_| ()));
    let started_at = Instant::now();
    let mut failed = 0_u64;
    let mut exams = 0;
    let mut hits = 0;
    for seed in from..to {
        let run = run_seed(kind, seed);
        exams += run.exams;
        hits += run.hits;
        if run.verdict != OverlayVerdict::Pass {
            failed += 1;
            println!("{}", failure(&run, "unknown"));
        }
    }
    println!(
        "{kind}: {} seeds, {failed} failed, {exams} searches after the faults, {hits} hits, {:.1} \
         s",
        to - from,
        started_at.elapsed().as_secs_f64()
    );
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::from(5) }
}
