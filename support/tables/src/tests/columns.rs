//! Every reader takes the columns that the user chooses.

use crate::{Choices, arrivals, edges, history, latencies, stakes};

fn choose(name: &str) -> Choices<'_> {
    Choices::split(name).1
}

#[test]
fn only_pairs_of_keys_and_values_behind_a_path_are_choices() {
    for path in ["a.csv", "run#1", "run#rate=5.csv", "runs#n=4/a.CSV"] {
        assert_eq!(Choices::split(path), (path, Choices::NONE));
    }
    let (path, choices) = Choices::split("run#1.csv#time=t, rate=tx/s");
    assert_eq!((path, choices.get("rate")), ("run#1.csv", Some("tx/s")));
    assert_eq!(Choices::split("run#rate=5.csv#time=t").0, "run#rate=5.csv");
}

#[test]
fn every_reader_takes_a_chosen_column_by_its_name_or_its_number() {
    let stakes = stakes::read("stake,Self Stake\n9,4", choose("#stake=self stake"), 9);
    let stakes = stakes.expect("stakes");
    assert_eq!(stakes.stakes, [4]);
    let warning = "column `stake` is not used";
    assert_eq!(stakes.warnings, [warning]);

    let rates = |text, name| arrivals::read(text, choose(name), 9, 1e6).map(|it| it.rates);
    assert_eq!(rates("0,50\n5,70", "#rate=2"), Ok(Some(vec![50.0, 70.0])));
    assert_eq!(rates("time,rate\n0,50", "#rate=none"), Ok(None));

    let edges = edges::read("id a b\n5 0 1", choose("#source=a,target=3"), 2, 9).expect("edges");
    let warning = "column `id` is not used";
    assert_eq!((edges.links, edges.warnings), (vec![(0, 1)], vec![warning.to_owned()]));

    for (text, name) in [
        ("from,to,p50,p90\na,b,5,9", "#latency=p90"),
        ("x,y,one,other\n5,9,a,b", "#source=one,target=other,latency=y"),
    ] {
        let all = latencies::read(text, choose(name), &[]).expect(text);
        assert_eq!(all.between(0, 1), Some(9.0));
    }

    let text = "client,op,key,value,t1,t0\na,w,x,1,3,2";
    let calls = history::read(text, choose("#begin=t0,end=t1"), 9).expect("a history").calls;
    assert_eq!((calls[0].begin, calls[0].end), (2.0, 3.0));
}

#[test]
fn a_wrong_choice_is_refused() {
    for (name, expected) in [
        ("#stake=a", "expected at most one each of `time=…`, `rate=…` and"),
        ("#decimal=dot", "expected at most one each"),
        ("#time=a,time=b", "expected at most one each"),
        ("#time=3", "the table has no column `3`; choose among `a` and `b`"),
        ("#time=a,rate=1", "column `a` cannot be both the time and the rate"),
    ] {
        let error = arrivals::read("a,b\n1,2", choose(name), 9, 1e6).expect_err(name);
        assert!(error.reason.starts_with(expected), "{name}: {error}");
    }
}
