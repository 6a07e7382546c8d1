//! Overlays with the settings of real nodes, after partitions and under churn.

use synod_scenario::log::searches::SearchResults;
use synod_scenario::{Watch, run};

use crate::plan;

fn results(seed: u64, fields: &str) -> Vec<SearchResults> {
    let plan = plan(&format!(
        "seed = {seed}\nchain.enabled = false\n\
         topology = {{ kind = 'random-regular', degree = 4 }}\n{fields}"
    ));
    let ended = run(plan, None, |_| Watch::GoOn).unwrap_or_else(|broken| panic!("{broken}"));
    ended.world.experiment().search_results(ended.world.net())
}

/// The items are shared during the partition, and each has one copy.
#[test]
fn every_overlay_finds_every_item_half_a_minute_after_a_partition() {
    for (seed, notice) in (1..=6).zip(["", ", notice = '1 s'"].into_iter().cycle()) {
        let fields = format!(
            "peers = 24
            overlays.kinds = ['chord', 'flood', 'index', 'kademlia', 'superpeer']
            searches = {{ count = 200, shared = '40 s', from = '150 s', until = '152 s', items = 20, \
                copies = 20, popularity = 0.0, free-riders = 0.0 }}
            actions = [
                {{ at = '30 s', do = 'cut', peers = ['0-9']{notice} }},
                {{ at = '120 s', do = 'reconnect' }},
            ]
            stop.time = '170 s'"
        );
        for results in results(seed, &fields) {
            assert_eq!((results.asked, results.found), (40, 40), "seed {seed}: {results:?}");
        }
    }
}

#[test]
fn superpeers_settle_near_the_number_that_is_needed() {
    let partition = "actions = [
        { at = '60 s', do = 'cut', peers = ['0-99'], notice = '1 s' },
        { at = '120 s', do = 'reconnect' },
    ]";
    let churn = "churn = { sessions = { kind = 'exponential', mean = '10 min' }, \
                 gaps = { kind = 'exponential', mean = '2 min' } }";
    for faults in ["", partition, churn] {
        let fields = format!(
            "peers = 300
            overlays = {{ kinds = ['superpeer'], leaves = 30, redundancy = 1 }}
            searches = {{ from = '200 s' }}
            stop.time = '240 s'
            {faults}"
        );
        let results = &results(1, &fields)[0];
        let superpeers = results.superpeers.expect("the overlay has superpeers");
        let excess = f64::from(superpeers.count) / superpeers.needed;
        assert!((1.0..1.3).contains(&excess), "{faults}: {superpeers:?}");
        assert!(results.found * 100 >= results.asked * 95, "{faults}: {results:?}");
    }
}

/// The mean session is ten minutes, much shorter than Gnutella's median of an hour (Saroiu et al.
/// 2002).
#[test]
fn most_floods_and_searches_of_superpeers_succeed_under_churn() {
    let fields = "peers = 300
        overlays.kinds = ['flood', 'superpeer']
        searches = { count = 600, copies = 2000, from = '200 s' }
        churn.sessions = { kind = 'exponential', mean = '10 min' }
        churn.gaps = { kind = 'exponential', mean = '2 min' }
        stop.time = '400 s'";
    let all = results(1, fields);
    assert_eq!(all.len(), 2);
    for results in all {
        assert!(results.asked > 200 && results.found * 100 > results.asked * 85, "{results:?}");
    }
}
