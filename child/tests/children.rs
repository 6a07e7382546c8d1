//! Protocols in child processes, in simulated networks. These tests need `python3` and `node`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use synod_child::{LoadError, Protocol, TEMPLATE, load};
use synod_consensus::engine::{EngineEvent, EngineFields, EngineType, Time};
use synod_machine::Effect;
use synod_scenario::measure::{MeasureParams, measure};
use synod_scenario::swarm::{EVENT_BUDGET, SeedRun, Swarm, SwarmTest};
use synod_scenario::{Scenario, ScenarioPlan, Trial, Watch};
use synod_sim::NetEvent;

const JOLTEON: &str = include_str!("../protocols/jolteon.py");
/// The first line of the template's `advance`.
const ADVANCE: &str = "self.set_round(self.round)";

#[test]
fn the_examples_pass_a_few_seeds() {
    for name in examples() {
        assert_eq!(first_failure(name, 0..2, 5_000), None);
    }
}

#[test]
fn the_examples_pass_the_swarm() {
    for (name, seeds) in examples().into_iter().zip([50, 50, 10, 10]) {
        assert_eq!(first_failure(name, 0..seeds, EVENT_BUDGET), None);
    }
}

#[test]
fn the_swarm_finds_a_protocol_that_saves_nothing() {
    let source = JOLTEON.replace("self.persist()", "pass").replace("jolteon-py", "forgetful");
    let name = load_source("forgetful", &source).expect("it loads").name();
    let failure = first_failure(name, 0..200, EVENT_BUDGET).expect("a seed fails");
    println!("{failure}");
    assert!(failure.contains("unsafe"), "{failure}");
}

#[test]
fn jolteon_in_python_costs_what_jolteon_in_rust_does() {
    synod_engines::register_all();
    let [rust, python] = ["jolteon", example("jolteon.py")].map(|name| {
        let [from, until] = [3, 8].map(Time::from_secs);
        let window =
            MeasureParams { from, until, attacker_share: 0.1, risk: 0.001, joules_per_hash: 0.0 };
        let measured = measure(plan(name, ""), &window, |_| Watch::GoOn).expect("no broken node");
        measured.expect("nothing stops the run").0.figures
    });
    for metric in ["latency_mean", "latency_p99", "messages_per_payment", "bytes_per_payment"] {
        println!("{metric}: {} in Rust, {} in Python", rust[metric], python[metric]);
        assert!((python[metric] / rust[metric] - 1.0).abs() < 0.05, "{metric}");
    }
}

#[test]
fn a_protocol_has_its_own_adversaries_and_kinds_of_messages() {
    let forker = "adversaries = [{ peers = [0], behaviour = 'forker' }]";
    let [honest, attacked] = ["", forker].map(|fields| {
        let ended = synod_scenario::run(plan(example("jolteon.py"), fields), None, |_| Watch::GoOn);
        ended.expect("no broken node").outcome
    });
    assert!(honest.rejects.is_empty() && !attacked.rejects.is_empty());
    assert!(honest.messages.iter().any(|it| it.kind == "vote"));
    let baton = EngineType::named(example("baton.py")).expect("it is loaded");
    assert_eq!(baton.adversaries(), ["replayer", "silent", "slow", "twins"]);
}

#[test]
fn parameters_are_checked_and_reach_the_protocol_which_may_print() {
    let edits = [
        ("    votes = (", "    defaults = {'depth': 2}\n    votes = ("),
        ("self.state = saved", "print('depth', self.params['depth']); self.state = saved"),
    ];
    let name = edited("deep", &edits).expect("it loads").name();
    let engine = EngineType::named(name).expect("it is loaded");
    let refusal = |name: &str, value: &str| {
        let given = EngineFields::from([(name.to_owned(), value.into())]);
        engine.check(&given, 4).expect_err("it is refused").to_string()
    };
    assert!(refusal("depth", "deep").contains("must be an integer"));
    assert!(refusal("width", "1").contains("it has depth, timeout_ms, batch_bytes"));

    let mut world = Trial::world(plan(name, "chain.engine.depth = 7"));
    let (sender, notes) = std::sync::mpsc::channel();
    world.net_mut().observe(move |_, event| {
        if let NetEvent::Effect(_, Effect::Emit(synod_peer::Event::Replica(event))) = event
            && let synod_consensus::Event::Other(EngineEvent::Note(line)) = event
        {
            sender.send(line.clone()).expect("the test still runs");
        }
    });
    world.run(Time::from_secs(1), u64::MAX);
    assert_eq!(Vec::from_iter(notes.try_iter()), ["depth 7"; 4]);
}

#[test]
fn mistakes_in_a_run_are_explained() {
    let mistakes = BTreeMap::from([
        ("1 / (3 - self.round)", "in advance\n"),
        ("__import__('time').time()", "not deterministic: it reads the clock"),
        ("Baton.g = getattr(Baton, 'g', 0) + 1; self.save(Baton.g)", "not deterministic: two"),
        ("self.save(__import__('random').getrandbits(60))", "not deterministic: two"),
        ("__import__('os')._exit(3)", "ended without an answer (exit status: 3)"),
        ("print('x' * 5_000_000)", "longer than 4 MiB"),
        ("self._link.act('dance', 1)", "unknown variant `dance`"),
        ("self.save(0.5)", "cannot send or save 0.5"),
        ("self.send(self.me, 'vote', self.sign(GENESIS))", "10000 steps without waiting"),
        ("self.propose(9, [Ref(8, 0, '1' * 64)])", "a parent that is not available"),
        ("self.save(Signed(1, (9,), (None,)))", "cannot sign for validator 9"),
        ("breakpoint()", "only in `synod sim replay --debug`"),
    ]);
    for (index, (mistake, explanation)) in mistakes.into_iter().enumerate() {
        let reason = failure_with(&format!("mistake-{index}"), mistake);
        assert!(reason.contains(explanation), "{mistake}: {reason}");
        assert!(reason.contains(&format!("`mistake-{index}` failed in validator ")), "{reason}");
    }
}

#[test]
fn a_variable_may_not_hide_one_of_the_library() {
    let protocol = edited("hiding", &[("self.complaints", "self.timeouts")]).expect("it loads");
    let broken = synod_scenario::run(plan(protocol.name(), ""), None, |_| Watch::GoOn).err();
    assert!(broken.is_some_and(|it| it.reason.contains("`self.timeouts` is the library's")));
}

#[test]
fn a_child_that_hangs_is_ended_with_its_own_children() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("sleeper.pid");
    let hang = format!(
        "p = __import__('subprocess').Popen(['sleep', '600']); \
         print(p.pid, file=open({path:?}, 'w'), flush=True); p.wait()"
    );
    assert!(failure_with("hanging", &hang).contains("has not answered for 30 s"));
    let pid = fs::read_to_string(path).expect("the child has written it");
    let is_alive = || {
        let ps = std::process::Command::new("ps").args(["-o", "stat=", "-p", pid.trim()]).output();
        !matches!(ps.expect("`ps` runs").stdout.trim_ascii(), [] | [b'Z', ..])
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    while is_alive() {
        assert!(Instant::now() < deadline, "the process {pid} is left");
    }
}

#[test]
fn a_command_that_gives_no_protocol_is_refused_with_the_reason() {
    synod_engines::register_all();
    let answering = |line: &str| load(&format!("sh -c 'read line; echo \"$0\"' '{line}'"));
    for (result, reason) in [
        (load(""), "the command is empty"),
        (load("missing.py"), "there is no such file"),
        (load("./missing"), "cannot start `./missing`"),
        (answering("hello"), "`hello` is not JSON"),
        (answering(r#"{"version": 2}"#), "version 2 of the lines"),
        (load_source("empty", ""), "one subclass of `Chain` or `Dag`"),
        (load_source("broken", "def"), "SyntaxError"),
        (edited("jolteon", &[]), "its name `jolteon` is taken"),
        (edited("Capital", &[]), "lower-case letters"),
        (
            edited("half", &[("    votes = (", "    quorum_above = (2, 5)\n    votes = (")]),
            "is 2/5",
        ),
        (edited("voteless", &[("def on_vote", "def vote")]), "`votes` has `vote`"),
    ] {
        let error = result.expect_err(reason).to_string();
        assert!(error.contains(reason), "{error}");
    }
}

fn examples() -> [&'static str; 4] {
    let script = load("node ../clients/javascript/examples/baton.js").expect("it loads");
    [example("baton.py"), example("jolteon.py"), example("dag.py"), script.name()]
}

fn example(file: &str) -> &'static str {
    load(&format!("protocols/{file}")).unwrap_or_else(|error| panic!("{error}")).name()
}

/// Loads the template under another name, with some replacements.
fn edited(name: &str, edits: &[(&str, &str)]) -> Result<&'static Protocol, LoadError> {
    let mut source = TEMPLATE.replace("\"baton\"", &format!("{name:?}"));
    for (old, new) in edits {
        assert!(source.contains(old), "the template lacks `{old}`");
        source = source.replace(old, new);
    }
    load_source(name, &source)
}

fn load_source(name: &str, source: &str) -> Result<&'static Protocol, LoadError> {
    let path = format!("{}/{name}.py", env!("CARGO_TARGET_TMPDIR"));
    fs::write(&path, source).expect("the folder is writable");
    load(&path)
}

/// Why a run fails if the template runs this statement in each step.
fn failure_with(name: &str, statement: &str) -> String {
    let protocol = edited(name, &[(ADVANCE, &format!("{ADVANCE}; {statement}"))]);
    let plan = plan(protocol.expect("it loads").name(), "");
    synod_scenario::run(plan, None, |_| Watch::GoOn).err().expect(statement).reason
}

fn first_failure(name: &'static str, seeds: std::ops::Range<u64>, budget: u64) -> Option<String> {
    let test = SwarmTest::of_engine(Swarm::Other(name)).with_budget(budget);
    let has_failed = |run: &SeedRun| !run.report.verdict.is_pass();
    seeds.map(|seed| test.run_seed(seed)).find(has_failed).map(|run| run.failure(""))
}

/// Four validators under a steady load.
fn plan(name: &str, fields: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'test'
        peers = 4
        topology.kind = 'complete'
        links.delay = '50 ms'
        chain.engine.kind = '{name}'
        chain.coins = 200
        load = {{ from = '2 s', rate = 40.0 }}
        stop.time = '10 s'
        {fields}"
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    plan.unwrap_or_else(|error| panic!("{error}"))
}
