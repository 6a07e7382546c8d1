//! Runs swarm tests of a consensus engine (pbft, pos or pow).
//!
//! - `swarm ENGINE FROM TO [JOBS]` runs the seeds from `FROM` to `TO` - 1 on `JOBS` threads. It
//!   prints each failure, and totals at the end. It stops at the first failure, unless the
//!   environment variable `SWARM_ALL` is set.
//! - `swarm ENGINE SEED` runs one seed and prints its report or its failure.
//!
//! `SWARM_SWITCHES` sets the number of switches in each run.
//!
//! The exit code is 5 after a failure. `synod swarm` has more options; this example needs no
//! network code and builds faster.

use std::collections::BTreeMap;
use std::process::ExitCode;

use synod_scenario::swarm::{Swarm, SwarmTest};

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let engine = arguments.next().expect("the first argument must be an engine");
    let engine = Swarm::built_in()
        .into_iter()
        .find(|swarm| swarm.name() == engine)
        .expect("expected pbft, pos or pow");
    let mut test = SwarmTest::of_engine(engine);
    if let Ok(count) = std::env::var("SWARM_SWITCHES") {
        test = test.with_switches(count.parse().expect("SWARM_SWITCHES must be a number"));
    }
    let numbers: Vec<u64> =
        arguments.map(|text| text.parse().expect("expected a number")).collect();
    std::panic::set_hook(Box::new(|_| ()));
    let mut all_passed = true;
    match numbers[..] {
        [seed] => {
            let run = test.run_seed(seed);
            all_passed = run.report.verdict.is_pass();
            if all_passed {
                println!("{:?}", run.report);
            } else {
                println!("{}", run.failure("unknown"));
            }
        }
        [from, to] | [from, to, _] => {
            let jobs = numbers.get(2).copied().unwrap_or(1) as usize;
            let stop_at_failure = std::env::var_os("SWARM_ALL").is_none();
            let mut slowest = (std::time::Duration::ZERO, 0);
            let mut runs = 0_u64;
            let mut events = 0;
            let mut wall = 0.0;
            let mut blocks = 0;
            let mut payments = 0;
            let mut refused = 0;
            // The number of runs in which an event occurred, by the event's name.
            let mut runs_with: BTreeMap<&str, u64> = BTreeMap::new();
            test.run_seeds(from..to, jobs, |run| {
                runs += 1;
                for (name, count) in &run.report.met {
                    *runs_with.entry(name).or_default() += u64::from(*count > 0);
                }
                events += run.report.events;
                blocks += run.report.blocks;
                payments += run.report.payments;
                refused += run.report.refused;
                wall += run.wall.as_secs_f64();
                slowest = slowest.max((run.wall, run.seed));
                if !run.report.verdict.is_pass() {
                    all_passed = false;
                    println!("{}", run.failure("unknown"));
                    return !stop_at_failure;
                }
                true
            });
            eprintln!(
                "{runs} runs, {:.3} s each, slowest {slowest:?}, {events} events, {blocks} \
                 blocks, {payments} transactions, {refused} forged items refused, runs with \
                 {runs_with:?}",
                wall / runs.max(1) as f64
            );
        }
        _ => panic!("usage: swarm ENGINE SEED, or swarm ENGINE FROM TO [JOBS]"),
    }
    if all_passed { ExitCode::SUCCESS } else { ExitCode::from(5) }
}
