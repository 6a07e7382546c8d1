//! Random faults, and validators that run twice.

use synod_scenario::Watch;
use synod_scenario::check::twins;
use synod_scenario::checked_run::{RunOptions, examine};
use synod_scenario::config::Check;
use synod_scenario::measure::measure;
use synod_scenario::swarm::{Swarm, SwarmTest};

use crate::{engine, figures, plan, window};

/// The swarm without switches, so that a seed stays the run that once failed.
fn swarm_of(name: &str) -> SwarmTest {
    SwarmTest::of_engine(Swarm::of(engine(name).about().name)).with_switches(0)
}

/// Runs the small networks among the first seeds, whose number `SYNOD_SEEDS` sets. A large one can
/// take a minute here; `synod swarm` runs these too.
fn assert_survives(name: &str) {
    let seeds = std::env::var("SYNOD_SEEDS").map_or(20, |count| count.parse().expect("a number"));
    let swarm = swarm_of(name);
    let mut timeouts = 0;
    for seed in (1..seeds).filter(|seed| swarm.scenario(*seed).peers <= 6) {
        let run = swarm.run_seed(seed);
        assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
        timeouts += run.report.met.get("timeouts").unwrap_or(&0);
    }
    assert!(timeouts > 0);
}

#[test]
fn bullshark_survives_the_swarm() {
    assert_survives("bullshark");
}

#[test]
fn hotstuff_survives_the_swarm() {
    assert_survives("hotstuff");
}

/// Three of ten validators are cut off, and the others lose messages. Failed rounds grow long.
#[test]
fn a_bare_quorum_of_hotstuff_commits_over_lossy_links() {
    let run = swarm_of("hotstuff").run_seed(61_001_000);
    assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
}

#[test]
fn jolteon_survives_the_swarm() {
    assert_survives("jolteon");
}

#[test]
fn mysticeti_survives_the_swarm() {
    assert_survives("mysticeti");
}

/// The search for attacks has found this schedule. Validator 0 is the first to name vertices that
/// validator 1 lacks, and then answers no request for them.
#[test]
fn a_validator_that_withholds_what_it_has_named_stalls_mysticeti_only_briefly() {
    let fields = "links.delay = { kind = 'log-normal', median = '50 ms', sigma = 0.4 }
        load.rate = 4.0
        adversaries = [{ peers = [0], behaviour = 'scheduled' }]
        schedule = [
            { do = 'mute', peers = [0], leader = 0, rounds = 2 },
            { do = 'deafen', peers = [0], others = [1], every = 1 },
        ]";
    let figures = figures(plan("mysticeti", 4, 80, fields), 5, 70);
    assert_eq!(figures["unconfirmed_share"], 0.0);
    assert!(figures["client_latency_p99"] < 6.0, "{}", figures["client_latency_p99"]);
}

#[test]
fn simplex_survives_the_swarm() {
    assert_survives("simplex");
}

/// No UTXO is left for a last transaction, and a peer lacks the last block when the backlog ends.
#[test]
fn a_run_without_a_last_payment_gets_time_to_agree() {
    let run = swarm_of("jolteon").run_seed(63_001_529);
    assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
}

#[test]
fn snowman_survives_the_swarm() {
    assert_survives("snowman");
}

/// All three validators crash at once, after one of them has accepted a block.
#[test]
fn snowman_goes_on_after_a_restart_of_all() {
    let run = swarm_of("snowman").run_seed(61_000_939);
    assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
}

/// After restarts, two validators prefer one block and two another.
#[test]
fn snowman_leaves_a_tie_between_equal_camps() {
    let run = swarm_of("snowman").run_seed(62_000_220);
    assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
}

#[test]
fn conflicting_blocks_of_snowman_are_counted_and_fail_the_run_if_they_end_the_chain() {
    let fields = "links.delay = '20 ms'
        load.rate = 5.0
        chain.engine.k = 1
        chain.engine.alpha = 1
        chain.engine.beta = 1
        chain.engine.polls = 1
        actions = [{ at = '5 s', do = 'cut', peers = [0, 1] }, { at = '20 s', do = 'reconnect' }]";
    let run = |checks| {
        let options = RunOptions { checks, ..RunOptions::default() };
        examine(plan("snowman", 4, 60, fields), &options, |_| Watch::GoOn)
    };
    assert!(run([].into()).outcome.engine_events["conflicting commits"] > 0);
    let broken = run([Check::Oracles].into()).broken.expect("the oracle objects");
    assert!(format!("{broken:?}").contains("conflicting blocks"), "{broken:?}");
}

#[test]
fn snowman_is_not_called_safe_from_a_fifth_of_the_validators() {
    let is_safe = |name, attacker_share| {
        let plan = plan(name, 4, 8, "links.delay = '10 ms'\nload.rate = 5.0");
        let mut params = window(2, 6);
        params.assumed.attacker.share = attacker_share;
        let run = measure(plan, &params, |_| Watch::GoOn);
        let (measured, _) = run.expect("no broken peer").expect("nothing stops the run");
        measured.figures.contains_key("safety_time")
    };
    assert!(is_safe("snowman", 0.1) && is_safe("simplex", 0.2));
    assert!(!is_safe("snowman", 0.2));
}

#[test]
fn two_twins_of_four_fork_the_chain_and_one_does_not() {
    for name in ["bullshark", "hotstuff", "jolteon", "mysticeti", "simplex"] {
        let name = engine(name).about().name;
        assert_eq!(twins(name, 4, 1, 0..10), None, "{name}");
        assert!(twins(name, 4, 2, 0..200).is_some(), "{name}");
    }
}
