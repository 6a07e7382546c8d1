//! Runs independent work items on several threads and reports their results in order. The results
//! are therefore the same for any number of threads, and an early stop yields the first of them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc;

use crate::Watch;

/// Runs `work` for each item on the given number of threads and passes the results to `on_result`
/// in the order of the items. When `on_result` returns [`Watch::Stop`], this function discards all
/// further results and returns the same value.
pub(super) fn run_in_order<T: Sync, R: Send>(
    items: &[T],
    threads: usize,
    work: impl Fn(&T) -> R + Sync,
    mut on_result: impl FnMut(&T, R) -> Watch,
) -> Watch {
    let next = AtomicUsize::new(0);
    let is_over = AtomicBool::new(false);
    let (sender, receiver) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            let sender = sender.clone();
            let next = &next;
            let is_over = &is_over;
            let work = &work;
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(index) else { return };
                    if sender.send((index, work(item))).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        let mut finished = BTreeMap::new();
        let mut next_index = 0;
        for (index, result) in receiver {
            finished.insert(index, result);
            while let Some(result) = finished.remove(&next_index) {
                if on_result(&items[next_index], result) == Watch::Stop {
                    is_over.store(true, Ordering::Relaxed);
                    return Watch::Stop;
                }
                next_index += 1;
            }
        }
        Watch::GoOn
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn squares(threads: usize, results_max: usize) -> Vec<u64> {
        let items: Vec<u64> = (0..100).collect();
        let mut results = Vec::new();
        run_in_order(
            &items,
            threads,
            |number| number * number,
            |_, square| {
                results.push(square);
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
    fn an_early_stop_yields_a_prefix_of_the_results() {
        for threads in [1, 2, 7] {
            assert_eq!(
                squares(threads, 10),
                (0..10).map(|number| number * number).collect::<Vec<u64>>()
            );
        }
    }
}
