use std::ops::ControlFlow::{Break, Continue};
use std::sync::atomic::AtomicUsize;

use super::*;

/// The first results of a map over the numbers below 1,000.
fn first_results(
    map: ParallelMap,
    results_max: usize,
    work: impl Fn(u64, &AtomicBool) -> Option<u64> + Sync,
) -> Vec<u64> {
    let mut results = Vec::new();
    _ = map.run(0..1_000, work, |result| {
        results.extend(result);
        if results.len() == results_max { Break(()) } else { Continue(()) }
    });
    results
}

fn wait_for(flag: &AtomicBool) {
    while !flag.load(Ordering::Relaxed) {
        thread::yield_now();
    }
}

#[test]
fn each_result_arrives_once_and_in_order_on_any_number_of_threads() {
    let expected: Vec<u64> = (0..1_000).map(|number| number * number).collect();
    for threads in [0, 1, 2, 7, 200] {
        let square = |number: u64, _: &AtomicBool| Some(number * number);
        assert_eq!(first_results(ParallelMap::new(threads), usize::MAX, square), expected);
    }
}

#[test]
fn an_early_stop_yields_a_prefix_of_the_results() {
    for threads in [1, 2, 7] {
        let results = first_results(ParallelMap::new(threads), 3, |number, _| Some(number));
        assert_eq!(results, [0, 1, 2]);
    }
}

#[test]
fn endless_work_on_endless_items_can_be_stopped() {
    let work = |_: u64, is_stopped: &AtomicBool| {
        wait_for(is_stopped);
        None::<()>
    };
    assert_eq!(ParallelMap::new(2).run(0.., work, |_| Break(())), Break(()));
}

#[test]
fn work_that_gives_up_ends_the_results() {
    let below_three = |number: u64, _: &AtomicBool| (number != 3).then_some(number);
    assert_eq!(first_results(ParallelMap::new(4), usize::MAX, below_three), [0, 1, 2]);
}

#[test]
fn work_that_sets_the_flag_is_the_last_to_begin() {
    let results = first_results(ParallelMap::new(1), usize::MAX, |number, is_stopped| {
        is_stopped.fetch_or(number == 2, Ordering::Relaxed);
        Some(number)
    });
    assert_eq!(results, [0, 1, 2]);
}

#[test]
#[should_panic(expected = "two is not allowed")]
fn a_panic_stops_the_other_work_and_reaches_the_caller() {
    first_results(ParallelMap::new(3), usize::MAX, |number, is_stopped| {
        assert!(number != 2, "two is not allowed");
        wait_for(is_stopped);
        None
    });
}

#[test]
fn an_unordered_map_does_not_wait_for_a_slow_item() {
    let results = first_results(ParallelMap::new(2).unordered(), 3, |number, is_stopped| {
        if number == 0 {
            wait_for(is_stopped);
        }
        Some(number)
    });
    assert_eq!(results, [1, 2, 3]);
}

#[test]
fn a_thread_of_an_unordered_map_is_at_most_one_item_ahead() {
    let begun = AtomicUsize::new(0);
    first_results(ParallelMap::new(1).unordered(), 5, |number, _| {
        begun.fetch_add(1, Ordering::Relaxed);
        Some(number)
    });
    assert!(begun.into_inner() <= 6);
}

#[test]
fn a_detached_map_returns_while_its_work_goes_on() {
    let (release, released) = mpsc::channel::<()>();
    let work = |released: Receiver<()>, _: &AtomicBool| released.recv().ok();
    let ended = ParallelMap::new(1).run_detached([released].into_iter(), work, |_| Break(()));
    assert_eq!(ended, Break(()));
    drop(release);
}

#[test]
fn threads_have_the_name_of_their_map() {
    let is_named = |_, _: &AtomicBool| Some(u64::from(thread::current().name() == Some("mine")));
    assert_eq!(first_results(ParallelMap::new(2).named("mine"), 2, is_named), [1, 1]);
}
