//! Swarm tests of searches, with up to a few hundred seeds each. More seeds:
//! `cargo run --release -p synod-scenario --example search`.

use synod_scenario::overlay::search::{
    OverlayVerdict, SearchConfig, SearchKind, SearchRun, failure, run, run_seed,
};
use synod_sim::model::{Churn, Distribution, Span};

/// Runs seeds, all of which must pass, and returns their results.
fn run_passing_seeds(kind: SearchKind, seeds: u64) -> Vec<SearchRun> {
    let run = |seed| {
        let run = run_seed(kind, seed);
        assert_eq!(run.verdict, OverlayVerdict::Pass, "{}", failure(&run, "unknown"));
        run
    };
    (0..seeds).map(run).collect()
}

/// Checks that the runs had enough faults and hits to be meaningful.
fn assert_meaningful(runs: &[SearchRun]) {
    let sum = |count: fn(&SearchRun) -> u64| runs.iter().map(count).sum::<u64>();
    let seeds = runs.len() as u64;
    assert!(sum(|run| run.crashes) > seeds, "peers must crash");
    assert!(sum(|run| run.lost) > seeds, "messages must be lost");
    assert!(sum(|run| run.troubled) > 3 * seeds, "peers must search during the faults");
    assert!(sum(|run| run.failed) > seeds / 2, "some searches during the faults must fail");
    assert_eq!(sum(|run| run.exams), 6 * seeds, "each run must have six searches after the faults");
    assert!(sum(|run| run.hits) > 6 * seeds, "searches after the faults must find content");
}

#[test]
fn floods_find_all_items_within_reach_after_faults() {
    assert_meaningful(&run_passing_seeds(SearchKind::Flood, 200));
}

#[test]
fn an_index_finds_all_shared_items_after_faults() {
    assert_meaningful(&run_passing_seeds(SearchKind::Index, 300));
}

#[test]
fn superpeers_find_all_shared_items_after_faults() {
    assert_meaningful(&run_passing_seeds(SearchKind::Superpeer, 60));
}

#[test]
fn equal_seeds_give_equal_runs_and_other_seeds_do_not() {
    for kind in SearchKind::ALL {
        let digest = |seed| run_seed(kind, seed).digest;
        assert_eq!(digest(5), digest(5), "{kind}");
        assert_ne!(digest(5), digest(6), "{kind}");
    }
}

/// The mean session is ten minutes, much shorter than Gnutella's median of an hour (Saroiu et al.
/// 2002).
#[test]
fn under_churn_most_searches_succeed_and_almost_all_end() {
    for kind in SearchKind::ALL {
        let distribution =
            |minutes: u64| Distribution::Exponential { mean: Span::from_millis(minutes * 60_000) };
        let churn = Some(Churn { sessions: distribution(10), gaps: distribution(2) });
        let figures =
            run(&SearchConfig { churn, copies: 2_000, ..SearchConfig::new(kind, 300, 600, 1) });
        println!("{kind}: {figures:?}");
        assert!(figures.asked > 400, "{kind}: most searching peers must be online: {figures:?}");
        assert!(figures.found as f64 > 0.85 * figures.asked as f64, "{kind}: {figures:?}");
        // A search never ends if its peer goes offline.
        assert!(figures.found + figures.failed >= figures.asked - 20, "{kind}: {figures:?}");
    }
}
