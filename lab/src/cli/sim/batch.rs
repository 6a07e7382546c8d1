//! Simulates several seeds in parallel. Each simulation is created, run and dropped on one thread.
//! Results are reported in the order of the seeds, even if the simulations finish in another order.

use std::any::Any;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;
use std::thread;

use synod_experiment::pool::THREAD_NAME;
use synod_machine::Time;
use synod_parallel::ParallelMap;
use synod_scenario::Broken;

use crate::cli::signals::workers;

/// Runs `work` for every seed on `jobs` threads, and passes the results to `on_result` in the order
/// of the seeds. After a signal no further seed is run. Returns the first seed without a result, if
/// there is one.
pub(super) fn batch<T: Send + 'static>(
    seeds: RangeInclusive<u64>,
    jobs: usize,
    work: impl Fn(u64) -> T + Send + Sync + 'static,
    mut on_result: impl FnMut(u64, Result<T, Broken>),
) -> Option<u64> {
    let mut unreported = seeds.clone();
    let run = move |seed| catch_panic(|| work(seed));
    workers::map(simulation_threads(jobs), seeds, run, |result| {
        on_result(unreported.next().expect("each result has a seed"), result);
    });
    unreported.next()
}

/// A batch of one seed. Returns `None` if a signal left it without a result.
pub(in crate::cli) fn single<T: Send + 'static>(
    seed: u64,
    work: impl Fn(u64) -> T + Send + Sync + 'static,
) -> Option<Result<T, Broken>> {
    let mut only = None;
    batch(seed..=seed, 1, work, |_, result| only = Some(result));
    only
}

/// Threads that do not print their panics, for work that reports them as failures.
pub(in crate::cli) fn simulation_threads(jobs: usize) -> ParallelMap {
    silence_panics();
    ParallelMap::new(jobs).named(THREAD_NAME)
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
            if thread::current().name() != Some(THREAD_NAME) {
                default_hook(info);
            }
        }));
    });
}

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
