//! The sizes and the pace of a load are checked, and reach the plan.

use synod_machine::{Rng, Time};
use synod_sim::model::Span;

use crate::{ArrivalSchedule, Scenario, ScenarioError, ScenarioPlan, real};

fn parse(load: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse(&format!(
        "name = 'load'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '20 ms'\n\
         stop.time = '12 s'\n[load]\n{load}"
    ))
}

/// The plan of a load whose file has this text.
fn plan(load: &str, file: &str) -> Result<ScenarioPlan, String> {
    let plan = parse(load).and_then(|scenario| scenario.draw(1, |_| Ok(file.to_owned())));
    plan.map_err(|error| error.to_string())
}

#[test]
fn wrong_sizes_and_paces_are_refused_with_their_fields() {
    for (load, expected) in [
        ("rate = 1.0\ntransaction-bytes = 0", "load.transaction-bytes: expected from 1 to 102400"),
        ("rate = 1.0\ntransaction-bytes = 102401", "load.transaction-bytes: expected from 1"),
        ("rate = 1.0\nbundle = 0", "load.bundle: expected from 1 to 10000"),
        ("rate = 1.0\nbundle = 10001", "load.bundle: expected from 1 to 10000"),
        ("rate = 1.0\nbundle = 'big'", "expected a whole number from 1 to 10000, or \"auto\""),
        ("rate = 1.0\nbundle = 8001\ntransaction-bytes = 2000", "bundle: expected at most 8000"),
        ("clients.count = 2\nbundle = 2", "load.bundle: expected none with `clients`"),
        ("clients.count = 2\nchanges = [{ at = '5 s', rate = 1.0 }]", "none without `rate`"),
        (
            "rate = 1.0\nchanges = [{ at = '2 s', rate = 1.0 }]",
            "load.changes[0].at: expected a time after `from`",
        ),
        (
            "rate = 1.0\nchanges = [{ at = '5 s', rate = 1.0 }, { at = '4 s', rate = 2.0 }]",
            "load.changes[1].at: expected a time after the change before it",
        ),
        ("rate = 1.0\nchanges = [{ at = '5 s', rate = nan }]", "load.changes[0].rate: expected"),
        ("rate = 1.0\ntimes = 'a.csv'", "load.times: expected either `times` or `rate`"),
        ("times = 'a.csv'\narrivals = 'constant'", "load.arrivals: expected none with `times`"),
        ("times = 'a.csv'\nbundle = 'auto'", "load.bundle: expected a number with `times`"),
        ("times = 'a.csv'\nbundle = 3", "a.csv: the load lasts 10s and needs at least 3"),
    ] {
        let error = plan(load, "1\n10\n11\n").expect_err(load);
        assert!(error.contains(expected), "{load}: {error}");
    }
    let error = plan("times = 'a.csv'", "1\nsoon\n").expect_err("no time");
    assert!(error.starts_with("a.csv: line 2: "), "{error}");
}

#[test]
fn an_automatic_bundle_follows_the_highest_rate() {
    let text = "rate = 500.0\nbundle = 'auto'\nchanges = [{ at = '4 s', rate = 2001.0 }, \
                { at = '6 s', rate = 0.0 }]";
    let scenario = parse(text).expect("a valid load");
    assert_eq!(Scenario::parse(&scenario.to_toml()).as_ref(), Ok(&scenario));
    let load = scenario.load.expect("it has a load");
    let payments = |secs: u64| load.payments_until(Span::from_millis(secs * 1_000)).round() as u64;
    assert_eq!([1, 3, 5, 12].map(payments), [0, 167, 1_000, 1_667]);
    let plan = plan(text, "").expect("a valid load");
    assert_eq!((plan.load.bundle, plan.load.rate.round() as u64), (3, 500));
}

#[test]
fn times_and_changes_after_the_end_are_named_in_a_warning() {
    let warnings = |load| plan(load, "1\n10\n11\n").expect("a valid load").warnings().to_vec();
    assert_eq!(
        warnings("times = 'a.csv'"),
        ["a.csv: the load lasts 10s, so only 2 of 3 times are used"]
    );
    assert_eq!(
        warnings("rate = 1.0\nchanges = [{ at = '13 s', rate = 2.0 }]"),
        ["load.changes: the load ends at 12s, before the change at 13s"]
    );
}

#[test]
fn real_nodes_refuse_bundles_and_sizes_that_no_payment_has() {
    let refused = |load: &str| {
        let scenario = parse(load).expect("a valid load");
        let fields = real::refused_fields(&scenario, &plan(load, "").expect("a valid load"));
        Vec::from_iter(fields.into_iter().map(|(field, _)| field)).join(", ")
    };
    assert_eq!(refused("rate = 1000.0\nbundle = 'auto'\ntransaction-bytes = 205"), "");
    assert_eq!(refused("rate = 1001.0\nbundle = 'auto'"), "load.bundle");
    assert_eq!(refused("rate = 1.0\ntransaction-bytes = 204"), "load.transaction-bytes < 205");
    assert_eq!(refused("rate = 1.0\ntransaction-bytes = 45001"), "load.transaction-bytes > 45000");
}

#[test]
fn a_table_of_rates_gives_the_same_load_as_changes() {
    let times = |load: &str| {
        let plan = plan(&format!("bundle = 'auto'\n{load}"), "time,tps\n0,2k\n1,115\n4,0\n");
        let plan = plan.expect(load);
        assert_eq!((plan.load.bundle, plan.payments_until(Time(u64::MAX))), (2, 1_172.5));
        let mut schedule = ArrivalSchedule::of(&plan);
        let mut rng = Rng::new(1, 0, "test");
        let first = schedule.first(&mut rng);
        Vec::from_iter(std::iter::successors(first, |time| schedule.after(*time, &mut rng)))
    };
    let changes =
        "rate = 2e3\nchanges = [{ at = '3 s', rate = 115.0 }, { at = '6 s', rate = 0.0 }]";
    assert_eq!(times("times = 'a.csv'"), times(changes));
}

#[test]
fn the_wallets_have_a_utxo_for_each_transaction_of_a_burst_and_a_calm_load_keeps_its_genesis() {
    let burst = "rate = 1.0\nchanges = [{ at = '5 s', rate = 2e3 }, { at = '6 s', rate = 0.0 }]";
    for (load, file, expected) in [
        ("rate = 800.0", "", 800),
        (burst, "", 2_504),
        ("times = 'a.csv'", "time,tps\n3,2000\n4,0", 2_504),
        ("times = 'a.csv'", &"3\n".repeat(2_000), 2_504),
        ("clients.count = 1000", "", 2_504),
        ("rate = 2e3\n[chain]\ncoins = 5", "", 40),
    ] {
        assert_eq!(plan(load, file).expect(load).chain.state().coins().len(), expected, "{load}");
    }
}
