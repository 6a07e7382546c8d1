//! Measures a Chord ring, or runs swarm tests.
//!
//! - `chord ring PEERS LOOKUPS SUCCESSORS` builds a ring and looks up random keys. `SUCCESSORS` is
//!   the length of the successor lists; numbers below 8 count as 8. If it is 1, lookups use only
//!   the fingers and the first successor.
//! - `chord swarm FROM TO` runs the seeds from `FROM` to `TO` - 1 and prints each failure.
//!
//! Processor time and peak memory come from Linux (`/proc/self`).

use std::fs;
use std::process::ExitCode;
use std::time::Duration;

use synod_dht::chord::LookupStyle;
use synod_dht::overlay::Node;
use synod_scenario::overlay::chord::{
    OverlayVerdict, RequestResult, Ring, RingConfig, owner, run_seed,
};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let numbers: Vec<u64> =
        arguments.iter().skip(1).map(|text| text.parse().expect("expected a number")).collect();
    match (arguments.first().map(String::as_str), numbers[..].as_ref()) {
        (Some("ring"), [peers, lookups, successors]) => {
            ring(*peers as u32, *lookups as usize, *successors as usize)
        }
        (Some("swarm"), [from, to]) => run_seeds(*from, *to),
        _ => panic!("usage: chord ring PEERS LOOKUPS SUCCESSORS, or chord swarm FROM TO"),
    }
}

fn ring(peers: u32, lookups: usize, successors: usize) -> ExitCode {
    let mut config = RingConfig::new(1, peers);
    // Check all fingers in each round, as in SIGCOMM 2001, section 6.5.
    config.params.fingers_per_round = 256;
    config.params.shortcut = successors > 1;
    config.params.successors = successors.max(8);
    let started_at = cpu_secs();
    // Rounds are at most 45 s apart, so each node checks its fingers at least once in the last
    // minute.
    let mut ring = Ring::build(config, Duration::from_secs(60));
    let build_messages = ring.net().stats().delivered;
    println!(
        "ring: {peers} peers, {:.2} CPU s, {build_messages} messages",
        cpu_secs() - started_at
    );
    let known = ring.known_nodes();
    let resident = kib("VmRSS");
    println!(
        "known nodes: {:.1} per peer, {:.1} MiB; resident {:.1} MiB, {:.0} bytes per peer besides \
         the tables",
        known as f64 / f64::from(peers),
        (known * size_of::<Node>()) as f64 / 1048576.0,
        resident as f64 / 1024.0,
        (resident as f64 * 1024.0 - (known * size_of::<Node>()) as f64) / f64::from(peers)
    );
    let lookups_started_at = cpu_secs();
    let answers = ring.run_lookups(lookups, Duration::from_micros(20), LookupStyle::Iterative);
    let secs = cpu_secs() - lookups_started_at;
    let delivered = ring.net().stats().delivered - build_messages;
    println!(
        "lookups: {lookups}, {secs:.2} CPU s, {delivered} messages, {:.2} M/s",
        delivered as f64 / secs / 1e6
    );
    let digest = ring.net().digest();
    println!(
        "total: {:.2} CPU s, peak memory {} kB, trace {digest:016x}",
        cpu_secs() - started_at,
        kib("VmHWM")
    );
    let live = ring.live();
    let correct = answers
        .iter()
        .filter(|answer| answer.what == RequestResult::Owner(Ok(owner(&live, answer.key))))
        .count();
    let hops = answers.iter().map(|answer| f64::from(answer.cost.hops)).sum::<f64>()
        / answers.len() as f64;
    let (wrong, all) = ring.wrong_fingers();
    println!(
        "correct: {correct} of {}, {hops:.3} hops; {wrong} of {all} fingers are wrong",
        answers.len()
    );
    if let Some(disorder) = ring.inconsistency() {
        println!("the ring is inconsistent: {disorder}");
    }
    if correct == lookups { ExitCode::SUCCESS } else { ExitCode::from(5) }
}

fn run_seeds(from: u64, to: u64) -> ExitCode {
    std::panic::set_hook(Box::new(|_| ()));
    let mut failed = 0;
    for seed in from..to {
        let verdict = run_seed(seed);
        if verdict != OverlayVerdict::Pass {
            failed += 1;
            println!("FAILED swarm/chord seed={seed}: {verdict}");
        }
    }
    println!("{failed} of {} seeds failed, {:.1} CPU s", to - from, cpu_secs());
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::from(5) }
}

fn cpu_secs() -> f64 {
    let text =
        fs::read_to_string("/proc/self/schedstat").expect("Linux reports the processor time");
    let nanos: f64 = text
        .split(' ')
        .next()
        .and_then(|text| text.parse().ok())
        .expect("the first field is in nanoseconds");
    nanos / 1e9
}

fn kib(field: &str) -> u64 {
    let text = fs::read_to_string("/proc/self/status").expect("Linux reports the memory");
    let line =
        text.lines().find(|line| line.starts_with(field)).expect("the field is in the status file");
    line.split_whitespace()
        .nth(1)
        .expect("the field has a value")
        .parse()
        .expect("the value is a number")
}
