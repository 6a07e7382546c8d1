//! Simulates several seeds in parallel. Each simulation is created, run and dropped on one thread.
//! Results are reported in the order of the seeds, even if the simulations finish in another order.

use std::any::Any;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::thread;

use synod_machine::Time;
use synod_scenario::Broken;

use crate::cli::signals::{is_interrupted, workers};

/// Runs `work` for every seed on `jobs` threads, and passes the results to `on_result` in the order
/// of the seeds. After a signal no further seed is run. Returns the first seed without a result, if
/// there is one.
pub(in crate::cli) fn batch<T: Send + 'static>(
    seeds: RangeInclusive<u64>,
    jobs: usize,
    work: impl Fn(u64) -> T + Send + Sync + 'static,
    mut on_result: impl FnMut(u64, Result<T, Broken>),
) -> Option<u64> {
    silence_panics();
    let (first, last) = seeds.into_inner();
    // An offset from the first seed, so that counting cannot wrap around before the last one.
    let next_to_run = AtomicU64::new(0);
    let run = move |results: &Sender<_>| {
        while !is_interrupted() {
            let offset = next_to_run.fetch_add(1, Ordering::Relaxed);
            if offset > last - first {
                return;
            }
            let seed = first + offset;
            if results.send((seed, catch_panic(|| work(seed)))).is_err() {
                return;
            }
        }
    };
    let mut finished = BTreeMap::new();
    let mut next_to_report = Some(first);
    workers::collect(THREAD_NAME_PREFIX, jobs, run, |(seed, result)| {
        finished.insert(seed, result);
        while let Some((seed, result)) = next_to_report.and_then(|it| finished.remove_entry(&it)) {
            on_result(seed, result);
            next_to_report = (seed < last).then(|| seed + 1);
        }
    });
    next_to_report
}

/// A batch of one seed. Returns `None` if a signal left it without a result.
pub(super) fn single<T: Send + 'static>(
    seed: u64,
    work: impl Fn(u64) -> T + Send + Sync + 'static,
) -> Option<Result<T, Broken>> {
    let mut only = None;
    batch(seed..=seed, 1, work, |_, result| only = Some(result));
    only
}

/// Runs `work` and converts a panic to a failure at step 0.
fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, Broken> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| {
        let panic: &(dyn Any + Send) = &*panic;
        let text = panic.downcast_ref::<String>().cloned();
        let reason = text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
        Broken {
            step: 0,
            at: Time::ZERO,
            reason: reason.unwrap_or_else(|| "panic without a message".to_owned()),
        }
    })
}

/// Stops simulation threads from printing panics, because the results report them as failures.
pub(in crate::cli) fn silence_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let default_hook = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if !thread::current().name().is_some_and(|name| name.starts_with(THREAD_NAME_PREFIX)) {
                default_hook(info);
            }
        }));
    });
}

/// The prefix of the names of simulation threads, also of those in `synod_experiment::pool`.
const THREAD_NAME_PREFIX: &str = "sim-";

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn results_are_reported_in_the_order_of_seeds() {
        let mut results = Vec::new();
        let work = |seed: u64| {
            thread::sleep(Duration::from_millis(20 - seed));
            seed * seed
        };
        batch(3..=8, 4, work, |seed, result| results.push((seed, result.ok())));
        let expected: Vec<(u64, Option<u64>)> =
            (3..9).map(|seed| (seed, Some(seed * seed))).collect();
        assert_eq!(results, expected);
    }

    #[test]
    fn the_last_seeds_are_run_once() {
        let mut results = Vec::new();
        let unfinished = batch(
            u64::MAX - 1..=u64::MAX,
            4,
            |seed| seed,
            |seed, result| results.push((seed, result.ok())),
        );
        assert_eq!(results, [u64::MAX - 1, u64::MAX].map(|seed| (seed, Some(seed))));
        assert_eq!(unfinished, None);
    }

    #[test]
    fn a_panic_only_affects_its_own_seed() {
        let mut results = Vec::new();
        let work = |seed: u64| {
            assert!(seed != 2, "two is not allowed");
            seed
        };
        batch(1..=3, 2, work, |seed, result| {
            results.push((seed, result.map_err(|broken| broken.reason)))
        });
        assert_eq!(results, [(1, Ok(1)), (2, Err("two is not allowed".to_owned())), (3, Ok(3))]);
    }
}
