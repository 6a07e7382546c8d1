//! Byzantine validators that follow a schedule.

use std::collections::BTreeSet;

use synod_consensus::engine::{EngineEvent, Time};
use synod_machine::Effect;
use synod_scenario::{Scenario, Trial};
use synod_sim::NetEvent;
use synod_subprocess::Example;

use crate::common::{load_source, plan};

/// Jolteon, whose validator 1 also sends a message in each round that the others print.
const PROBE: &str = "
class Probe(Jolteon):
    probed = 0

    def advance(self):
        super().advance()
        if self.me == 1 and self.probed < self.round:
            self.probed = self.round
            self.broadcast('probe', self.sign(self.round), self.round)

    def on_probe(self, sender, vote, round):
        assert vote.statement >= round
        if vote.statement != round:
            print('heard', self.me, vote.statement, round)

    def on_proposal(self, sender, block):
        super().on_proposal(sender, block)
        if block.round == 5:
            print('parent', self.me, block.parent.round)

    def is_valid(self, block):
        return block.parent == block.data[0].statement

    @adversary
    def talker(self):
        print('talks', self.round)
";

#[test]
fn only_the_named_validators_hear_a_lie_and_its_signature_fits() {
    let lie = "do = 'lie', messages = ['probe'], round = 3, change = 'higher-number'";
    let heard = notes("lie-up", &format!("{lie}, by = 2, others = [1, 2]"), "heard");
    assert_eq!(heard, ["heard 1 5 3", "heard 2 5 3"]);
}

#[test]
fn a_handler_that_raises_on_a_lie_rejects_it() {
    let lie = "do = 'lie', messages = ['probe'], round = 3, change = 'higher-number', nth = 2";
    let rejections = notes("lie-raises", &format!("{lie}, others = [1, 2]"), "rejects");
    assert_eq!(rejections, ["rejects a message of p1: AssertionError()"]);
}

#[test]
fn a_proposal_with_an_older_certificate_has_the_parent_that_this_names() {
    let lie = "do = 'lie', round = 5, others = [3], change = 'older-certificate'";
    let parents = notes("lie-parent", lie, "parent");
    assert_eq!(parents, ["parent 0 4", "parent 1 4", "parent 2 4", "parent 3 3"]);
}

#[test]
fn an_adversary_ends_with_its_move() {
    let talks = notes("brief", "do = 'misbehave', behaviour = 'talker', round = 3", "talks");
    let is_in_time = |note: &String| ["talks 2", "talks 3"].contains(&note.as_str());
    assert!(!talks.is_empty() && talks.iter().all(is_in_time), "{talks:?}");
}

#[test]
fn a_lie_that_cannot_be_told_is_refused() {
    load_probe("lie-wrong");
    for (fields, field) in [
        ("peers = [1]", "change"),
        ("peers = [0], change = 'lower-number'", "peers"),
        ("peers = [4], change = 'lower-number'", "peers"),
        ("peers = [1], change = 'lower-number', nth = 0", "nth"),
        ("peers = [1], change = 'lower-number', leader = 0", "leader"),
        ("peers = [1], change = 'lower-number', messages = ['batch']", "messages"),
    ] {
        let parsed = Scenario::parse(&format!(
            "name = 'test'
            peers = 4
            topology.kind = 'complete'
            links.delay = '50 ms'
            chain.engine.kind = 'lie-wrong'
            stop.time = '1 s'
            adversaries = [{{ peers = [1], behaviour = 'twins' }}]
            schedule = [{{ do = 'lie', {fields} }}]"
        ));
        let error = parsed.expect_err(fields).to_string();
        assert!(error.contains(&format!("schedule[0].{field}")), "{fields}: {error}");
    }
}

fn load_probe(name: &str) {
    let source = Example::JOLTEON.renamed(name, "Jolteon") + PROBE;
    load_source(name, &source).unwrap_or_else(|error| panic!("{error}"));
}

/// The different notes that begin with a word, sorted, if validator 1 makes one move.
fn notes(name: &str, step: &str, word: &str) -> Vec<String> {
    load_probe(name);
    let fields = format!(
        "adversaries = [{{ peers = [1], behaviour = 'scheduled' }}]
        schedule = [{{ peers = [1], {step} }}]"
    );
    let mut world = Trial::world(plan(name, &fields));
    let (sender, notes) = std::sync::mpsc::channel();
    world.net_mut().observe(move |_, event| {
        if let NetEvent::Effect(_, Effect::Emit(synod_peer::Event::Replica(event))) = event
            && let synod_consensus::Event::Other(EngineEvent::Note(line)) = event
        {
            sender.send(line.clone()).expect("the test still runs");
        }
    });
    world.run(Time::from_secs(4), u64::MAX);
    Vec::from_iter(BTreeSet::from_iter(notes.try_iter().filter(|note| note.starts_with(word))))
}
