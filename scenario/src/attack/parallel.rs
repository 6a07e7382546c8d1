//! Runs independent work items on several threads and reports their results in order. The results
//! are therefore the same for any number of threads, and an early stop yields the first of them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::Watch;

/// Runs `work` for each item on the given number of threads and passes the items with their results
/// to `on_result`, in order. While no result is due, `on_result` gets `None` from time to time, so
/// that it can stop long work.
///
/// When `on_result` returns [`Watch::Stop`], this function sets the flag that `work` receives,
/// discards all further results and returns the same value. `work` may then return `None`.
pub(super) fn run_in_order<T: Send, R: Send>(
    items: impl Iterator<Item = T> + Send,
    threads: usize,
    work: impl Fn(&T, &AtomicBool) -> Option<R> + Sync,
    mut on_result: impl FnMut(Option<(T, R)>) -> Watch,
) -> Watch {
    let items = Mutex::new(items.enumerate());
    let is_over = AtomicBool::new(false);
    let (sender, receiver) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            let sender = sender.clone();
            let items = &items;
            let is_over = &is_over;
            let work = &work;
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let next = items.lock().unwrap_or_else(PoisonError::into_inner).next();
                    let Some((index, item)) = next else { return };
                    let Some(result) = work(&item, is_over) else { return };
                    if sender.send((index, (item, result))).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        let mut finished = BTreeMap::new();
        let mut next_index = 0;
        loop {
            if !finished.contains_key(&next_index) {
                match receiver.recv_timeout(SILENCE_MAX) {
                    Ok((index, result)) => _ = finished.insert(index, result),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return Watch::GoOn,
                }
            }
            let due = finished.remove(&next_index);
            next_index += usize::from(due.is_some());
            if on_result(due) == Watch::Stop {
                is_over.store(true, Ordering::Relaxed);
                return Watch::Stop;
            }
        }
    })
}

/// The longest time between two calls of `on_result`.
const SILENCE_MAX: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    fn squares(threads: usize, results_max: usize) -> Vec<u64> {
        let mut results = Vec::new();
        run_in_order(
            0..100,
            threads,
            |number: &u64, _| Some(number * number),
            |result| {
                results.extend(result.map(|(_, square)| square));
                if results.len() == results_max { Watch::Stop } else { Watch::GoOn }
            },
        );
        results
    }

    #[test]
    fn each_result_arrives_once_and_in_order_on_any_number_of_threads() {
        let expected: Vec<u64> = (0..100).map(|number| number * number).collect();
        for threads in [0, 1, 2, 7, 200] {
            assert_eq!(squares(threads, usize::MAX), expected);
        }
    }

    #[test]
    fn endless_work_on_endless_items_can_be_stopped() {
        let work = |_: &u64, is_over: &AtomicBool| {
            while !is_over.load(Ordering::Relaxed) {
                std::thread::yield_now();
            }
            None::<()>
        };
        assert_eq!(run_in_order(0.., 2, work, |_| Watch::Stop), Watch::Stop);
    }

    #[test]
    fn an_early_stop_yields_a_prefix_of_the_results() {
        for threads in [1, 2, 7] {
            assert_eq!(
                squares(threads, 10),
                (0..10).map(|number| number * number).collect::<Vec<u64>>()
            );
        }
    }
}
