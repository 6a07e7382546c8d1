//! The examples, and the template with parameters of its own.

use synod_consensus::engine::{EngineEvent, EngineFields, EngineType, Time};
use synod_machine::Effect;
use synod_scenario::measure::{MeasureParams, measure};
use synod_scenario::{Trial, Watch};
use synod_sim::NetEvent;
use synod_subprocess::load;

use crate::common::{edited, first_failure, plan};

#[test]
fn the_examples_pass_a_few_seeds() {
    for name in examples() {
        assert_eq!(first_failure(name, 0..2, 5_000), None);
    }
}

#[test]
fn jolteon_in_python_costs_what_jolteon_in_rust_does() {
    synod_engines::register_all();
    let [rust, python] = ["jolteon", example("jolteon.py")].map(|name| {
        let [from, until] = [3, 8].map(Time::from_secs);
        let window = MeasureParams::between(from, until);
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

fn examples() -> [&'static str; 6] {
    let script = load("node ../../clients/javascript/examples/baton.js").expect("it loads");
    [
        example("baton.py"),
        example("jolteon.py"),
        example("dag.py"),
        example("ibft.py"),
        example("streamlet.py"),
        script.name(),
    ]
}

fn example(file: &str) -> &'static str {
    load(&format!("protocols/{file}")).unwrap_or_else(|error| panic!("{error}")).name()
}
