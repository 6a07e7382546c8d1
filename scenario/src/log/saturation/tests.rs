//! What small runs name as saturated.

use synod_machine::Time;

use super::*;
use crate::log::LoggedTx;
use crate::measure::{MeasureParams, Measurement};
use crate::{Scenario, Watch};

/// Four peers, from the fifth to the fifteenth second.
fn saturation(fields: &str) -> Saturation {
    let text = format!(
        "name = 'a'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '20 ms'\n\
         stop.time = '15 s'\nload = {{ rate = 100.0, arrivals = 'constant' }}\n{fields}"
    );
    let scenario = Scenario::parse(&text).expect("the scenario is valid");
    let plan = scenario.draw(1, |name| panic!("no file is read: {name}")).expect("it has a plan");
    let params = MeasureParams::between(Time::from_secs(5), Time::from_secs(15));
    let run = Measurement::of_window(plan, &params, &mut |_| Watch::GoOn);
    let (measurement, _) = run.expect("no invariant is violated").expect("it is not stopped");
    measurement.log.saturation.expect("a simulated run has it")
}

const PBFT: &str = "chain.payments = 'leader'
chain.engine = { kind = 'pbft', validators = 4, batch-delay = '1 s', view-timeout = '60 s' }";
const POW: &str = "chain.block-time = '500 ms'";

fn assert_begins(saturation: &Saturation, words: &str) {
    assert!(saturation.to_string().starts_with(words), "{saturation}: {saturation:?}");
}

#[test]
fn the_leader_of_pbft_sends_each_transaction_to_all_others() {
    // It sends 3 × 100 × 199 bytes a second, and votes.
    for transport in ["links.transport.kind = 'queue'", "links.transport.kind = 'tcp'"] {
        let with = |upload| saturation(&format!("{PBFT}\nlinks.upload = '{upload}'\n{transport}"));
        assert_begins(&with("50 kB/s"), "the leader's uplink, ");
        let spare = with("150 kB/s");
        assert_begins(&spare, "nothing; busiest: the leader's uplink, ");
        assert!((0.38..0.6).contains(&spare.busy[0].share), "{spare}");
    }
}

#[test]
fn peers_that_are_alike_are_named_together_and_a_slow_one_alone() {
    let slow = "processor = { cores = 1, execute = '20 ms' }";
    assert_begins(&saturation(&format!("{POW}\n{slow}")), "all nodes' protocol threads, ");
    let one = saturation(&format!("{PBFT}\n[[places]]\nname = 'slow'\npeers = [2]\n{slow}"));
    assert_begins(&one, "the protocol thread of node 2, ");
}

#[test]
fn a_bound_of_ours_is_the_limit_unless_transactions_pile_up_behind_full_blocks() {
    let free = saturation(POW);
    assert_eq!(free.to_string(), "nothing; no link or processor has a limit");
    assert_eq!(free.caution(), None);

    let small_mempool = saturation(&format!("{POW}\nlimits.payments = 10"));
    assert!(small_mempool.caution().is_some_and(|it| it.contains("`limits.payments`")));

    let small_blocks =
        saturation(&format!("{POW}\nlimits.payments = 200\nchain.block-bytes-max = 5000"));
    assert!(small_blocks.to_string().contains("`chain.block-bytes-max`"), "{small_blocks}");
    assert!(small_blocks.bounds.contains(&Bound::Mempool), "{small_blocks:?}");
    assert_eq!(small_blocks.caution(), None);
}

#[test]
fn users_whose_transactions_get_no_answer_run_out_of_coins() {
    let waiting = saturation(&format!("{POW}\nchain.coins = 1\ndisk.sync = '30 s'"));
    assert_eq!(waiting.bounds, [Bound::Coins]);
    assert!(waiting.caution().is_some_and(|it| it.contains("`chain.coins`")));
}

#[test]
fn a_run_that_falls_behind_is_saturated_but_one_with_a_long_pipeline_is_not() {
    // One transaction arrives in each second.
    let words = |commit_second: fn(u64) -> u64| {
        let logged = |second| LoggedTx {
            accepted: Some(Time::from_secs(second)),
            committed: Some(Time::from_secs(commit_second(second))),
            ..LoggedTx::default()
        };
        let log = RunLog {
            window: Time::ZERO..Time::from_secs(401),
            transactions: Some((0..=401).map(logged).collect()),
            ..RunLog::default()
        };
        Saturation::default().with_backlog(&log)
    };
    assert_begins(&words(|second| 2 * second + 1), "the network, which committed 50 % of its load");
    assert_begins(&words(|second| second + second.saturating_sub(200) + 1), "the network, ");
    assert_begins(&words(|second| second + 200), "nothing; ");
    assert_begins(&words(|second| (second + 1).next_multiple_of(70)), "nothing; ");
}

#[test]
fn runs_that_are_alike_share_their_words_and_have_a_range() {
    let run = |share| {
        let place = "the leader's uplink".to_owned();
        let busy = vec![Busiest { resource: Resource::Uplink, peer: 0, place, share }];
        Saturation { busy, ..Saturation::default() }
    };
    let runs = [run(0.98), run(0.9), run(0.93)];
    assert_eq!(runs[0].to_string(), "the leader's uplink, 98 % busy");
    assert_eq!(runs[0].describe_with(&runs), "the leader's uplink, 93 to 98 % busy");
    assert_eq!(runs[1].describe_with(&runs), "nothing; busiest: the leader's uplink, 90 % busy");
}

#[test]
fn of_real_nodes_only_the_cores_are_known() {
    let words = |core_wait_seconds| {
        let usage = ProcessUsage {
            peer_seconds: 10.0,
            cpu_seconds: 4.0,
            core_wait_seconds,
            ..ProcessUsage::default()
        };
        Saturation::of_processes(&usage).expect("peers have run").to_string()
    };
    assert_eq!(words(None), "not known; a node used 40 % of a core");
    assert_eq!(
        words(Some(3.0)),
        "the cores of the machine; a node used 40 % of a core; it waited for one 30 % of the time"
    );
}
