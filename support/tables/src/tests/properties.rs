//! Random tables, saved in a random dialect and encoding, are read as they were written.

use std::collections::BTreeSet;

use synod_machine::Rng;
use synod_machine::text::decode;

use super::{Cells, DIALECTS, ENCODINGS};
use crate::{Choices, arrivals, edges, history, latencies, stakes};

const SEEDS: u64 = 200;
const ROWS_MAX: usize = 30;

#[test]
fn stakes_keep_their_values_and_their_order() {
    for seed in 0..SEEDS {
        let numbers = numbers(seed, 8);
        let text = saved(seed, "stake", numbers.iter().map(u64::to_string).collect());
        let read = stakes::read(&text, Choices::NONE, ROWS_MAX).map(|read| read.stakes);
        assert_eq!(read, Ok(numbers), "seed {seed}:\n{text}");
    }
}

#[test]
fn a_limit_admits_as_many_rows_as_it_says() {
    for seed in 0..SEEDS {
        let rows = Vec::from_iter(numbers(seed, 4).iter().map(u64::to_string));
        let of_stakes = saved(seed, "stake", rows.clone());
        let of_times = saved(seed, "time", rows.clone());
        for (limit, fits) in [(rows.len(), true), (rows.len() - 1, false)] {
            assert_eq!(stakes::read(&of_stakes, Choices::NONE, limit).is_ok(), fits, "seed {seed}");
            let times = arrivals::read(&of_times, Choices::NONE, limit, 1.0);
            assert_eq!(times.is_ok(), fits, "seed {seed}");
        }
    }
}

#[test]
fn arrivals_are_sorted_and_exact_to_the_nanosecond() {
    for seed in 0..SEEDS {
        let mut nanos = numbers(seed, 16);
        let seconds = |nanos: &u64| format!("{}.{:09}", nanos / SECOND, nanos % SECOND);
        let text = saved(seed, "time", nanos.iter().map(seconds).collect());
        nanos.sort_unstable();
        let read = arrivals::read(&text, Choices::NONE, ROWS_MAX, 1.0).map(|read| read.nanos);
        assert_eq!(read, Ok(nanos), "seed {seed}:\n{text}");
    }
}

const SECOND: u64 = 1_000_000_000;

#[test]
fn a_link_counts_once_in_whichever_directions_it_is_listed() {
    for seed in 0..SEEDS {
        let mut links = BTreeSet::new();
        let mut rows = Vec::new();
        for number in numbers(seed, 3) {
            let one = (number % 7) as u32;
            let other = (one + 1 + (number % 6) as u32) % 7;
            links.insert((one.min(other), one.max(other)));
            rows.push(format!("{one},{other}"));
        }
        let text = saved(seed, "source,target", rows);
        let read = edges::read(&text, Choices::NONE, 7, links.len()).map(|read| read.links);
        assert_eq!(read, Ok(Vec::from_iter(links)), "seed {seed}:\n{text}");
    }
}

#[test]
fn a_latency_that_is_given_for_one_direction_holds_for_both() {
    for seed in 0..SEEDS {
        let millis = numbers(seed, 4);
        let row = |(index, millis)| format!("Köln,site{index},{millis}");
        let text = saved(seed, "from,to,rtt_ms", millis.iter().enumerate().map(row).collect());
        let read = latencies::read(&text, Choices::NONE, &[]);
        let read = read.unwrap_or_else(|error| panic!("seed {seed}: {error}\n{text}"));
        for (site, millis) in (1..).zip(millis) {
            let both = [read.between(0, site), read.between(site, 0)];
            assert_eq!(both, [Some(millis as f64); 2], "seed {seed}:\n{text}");
        }
    }
}

#[test]
fn the_times_of_a_history_compare_as_in_the_file_even_beyond_the_digits_of_a_float() {
    for seed in 0..SEEDS {
        let times = Vec::from_iter(numbers(seed, 18).iter().map(|number| (1 << 60) + number));
        let rows = times.iter().map(|time| format!("a,write,x,7,{time},{}", time + 1)).collect();
        let text = saved(seed, "process,operation,key,value,begin,end", rows);
        let read = history::read(&text, Choices::NONE, ROWS_MAX);
        let calls = read.unwrap_or_else(|error| panic!("seed {seed}: {error}\n{text}")).calls;
        assert_eq!(calls.len(), times.len(), "seed {seed}");
        for (call, time) in calls.iter().zip(&times) {
            for (other, other_time) in calls.iter().zip(&times) {
                let order = call.end.total_cmp(&other.begin);
                assert_eq!(order, (time + 1).cmp(other_time), "seed {seed}:\n{text}");
            }
        }
    }
}

/// From three to [`ROWS_MAX`] numbers above 0, of all lengths up to `digits_max`.
fn numbers(seed: u64, digits_max: u64) -> Vec<u64> {
    let mut rng = Rng::new(seed, 0, "numbers");
    let count = 3 + rng.below(ROWS_MAX as u64 - 2);
    let number = |_| {
        let digits = 1 + rng.below(digits_max) as u32;
        1 + rng.below(10_u64.pow(digits) - 1)
    };
    (0..count).map(number).collect()
}

/// Saves lines with commas between their cells, and returns the text that a reader gets.
fn saved(seed: u64, header: &str, mut lines: Vec<String>) -> String {
    let mut rng = Rng::new(seed, 0, "form");
    lines.insert(0, header.to_owned());
    let cells: Cells = lines.iter().map(|it| it.split(',').map(str::to_owned).collect()).collect();
    let (_, write) = rng.pick(&DIALECTS).expect("there are dialects");
    let (_, save) = rng.pick(&ENCODINGS).expect("there are encodings");
    decode(&save(&write(&cells))).expect("a known encoding")
}
