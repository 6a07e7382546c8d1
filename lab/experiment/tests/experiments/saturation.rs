//! What reports say was saturated.

use synod_experiment::Summary;
use synod_experiment::record::SimulationRunner;

use super::SMALL;
use super::runs::run;

/// pBFT with a limit only on the uplinks. The long timeout keeps a busy leader in office, and the
/// long wait lets its uplink fill.
const UPLINK: &str = r#"
name = "uplink"
repetitions = 1
warm-up = "3 s"
duration = "10 s"
settle = "2 s"
knee = { precision = 0.05, wait-max = "10 s" }

[scenario]
confirmations = 1
topology = { kind = "complete" }
links = { delay = "20 ms", upload = "1 Mbit/s", transport = { kind = "tcp" } }
load = { rate = 40.0 }

[scenario.chain]
payments = "leader"
engine = { kind = "pbft", validators = "= peers", view-timeout = "60 s", batch-delay = "1 s" }

[[axes]]
name = "peers"
fields = ["peers"]
"#;

fn summary_of(text: &str) -> Summary {
    let runs = tempfile::tempdir().expect("a temporary directory can be created");
    run(runs.path(), text, &SimulationRunner).2
}

/// The leader sends each transaction of 200 bytes to all others.
fn assert_that_the_leaders_uplink_is_the_limit(experiment: &str, validators: u32) {
    let summary = summary_of(&format!("{experiment}values = [{validators}]"));
    let expected = 125_000.0 / (f64::from(validators - 1) * 200.0);
    let capacity = summary.cells[0].figures["knee"].mean;
    assert!((capacity / expected - 1.0).abs() < 0.15, "{capacity} in place of {expected}");
    let notes = &summary.answer.notes;
    let words = "Saturated just above the capacity: the leader's uplink, ";
    assert!(notes.iter().any(|note| note.starts_with(words)), "{notes:?}");
}

#[test]
fn the_uplink_of_the_leader_sets_the_capacity_of_four_validators() {
    let coarse = UPLINK.replace("0.05, wait-max = \"10 s\"", "0.1, wait-max = \"5 s\"");
    assert_that_the_leaders_uplink_is_the_limit(&coarse, 4);
}

#[test]
fn the_uplink_of_the_leader_sets_the_capacity_of_ten_and_twenty_validators() {
    assert_that_the_leaders_uplink_is_the_limit(UPLINK, 10);
    assert_that_the_leaders_uplink_is_the_limit(UPLINK, 20);
}

#[test]
fn a_capacity_is_an_interval_and_names_its_limit() {
    let coarse = UPLINK.replace("0.05, wait-max = \"10 s\"", "1.0, wait-max = \"2 s\"");
    let answer = summary_of(&format!(
        "headline = ['knee']\n{coarse}values = [4]\n[[axes]]\nname = 'first'\ncases = [\
         {{ name = 'a', set.load.rate = 110.0 }}, {{ name = 'b', set.load.rate = 270.0 }}]"
    ))
    .answer;
    let table = answer.opening.table.expect("values compete").in_short();
    for row in table.rows {
        assert_eq!([1, 2].map(|at| &*row.entries[at].text), ["125 to 250 tx/s", "uplinks"]);
    }
}

#[test]
fn a_report_says_where_a_bound_of_ours_was_the_limit() {
    let text = SMALL.replace("values = [4, 8]", "values = [4]");
    let text =
        text.replace("name = \"pow\"", "name = \"pow\"\nset = { limits = { payments = 3 } }");
    let answer = summary_of(&text).answer;
    let caution = "The figures are not the protocol's with PoW: full mempools refused transactions \
                   (raise `limits.payments`).";
    assert!(answer.opening.cautions.iter().any(|it| it == caution), "{:?}", answer.notes);
    for finding in ["with PoW: a bound of synod", "with pBFT: nothing"] {
        let note = format!("Saturated {finding}; no link or processor has a limit.");
        assert!(answer.details().contains(&note), "{:?}", answer.notes);
    }
}
