//! Every adversary of every engine does something. Otherwise the tests that an engine withstands it
//! could not fail.

use std::collections::BTreeMap;
use std::path::Path;

use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::{self, About, BlockId, PeerId, Time};
use synod_scenario::measure::measure_so_far;
use synod_scenario::{Scenario, Trial};

/// The faults that give an adversary its occasion, with their numbers of seeds. Each is tried only
/// if those before it gave none.
const OCCASIONS: [(&str, u64); 3] = [
    ("", 1),
    // A round fails, and a validator has to catch up.
    (
        "actions = [
        { at = '3 s', do = 'crash', peers = [2] },
        { at = '8 s', do = 'start', peers = [2] },
    ]",
        1,
    ),
    // Now and then, a round fails after some validators have seen a quorum.
    ("links.loss = 0.15", 300),
];
const SECONDS: u64 = 20;

/// What a user sees of a run.
#[derive(Debug, PartialEq)]
struct Seen {
    /// Messages by kind.
    sent: BTreeMap<&'static str, u64>,
    rejects: u64,
    /// That of an honest validator. It stands for the commits and their times.
    tip: BlockId,
}

/// Runs four validators, of which the first is the adversary.
///
/// Without an adversary it gets a harmless one. An honest validator sends its messages in another
/// order and relays those of others, so its runs would differ from those of an idle adversary.
fn run(about: &About, (faults, seed): (&str, u64), adversary: Option<&str>) -> Seen {
    let adversaries = adversary.map(|name| format!("{{ peers = [0], behaviour = '{name}' }}"));
    let text = format!(
        "name = 'test'
        peers = 4
        topology.kind = 'complete'
        links.delay = '50 ms'
        chain = {{ block-time = '1 s', engine = {{ kind = '{}', validators = 4 }} }}
        load = {{ rate = 5.0, from = '2 s' }}
        stop.time = '{SECONDS} s'
        adversaries = [{}]
        {faults}",
        about.name,
        adversaries.unwrap_or_default()
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(seed, Path::new(".")));
    let mut plan = plan.unwrap_or_else(|error| panic!("{text}: {error}"));
    plan.adversaries.entry(PeerId(0)).or_insert(Behaviour::Other("harmless"));
    let mut world = Trial::world(plan);
    world.run(Time::from_secs(SECONDS), u64::MAX);
    let sent = measure_so_far(&world).sent;
    Seen {
        sent: sent.into_iter().map(|(kind, count)| (kind, count.messages)).collect(),
        rejects: world.net().counters().rejects.values().sum(),
        tip: world.net().protocol(PeerId(1)).expect("it is up").replica().state().tip(),
    }
}

#[test]
fn every_adversary_of_every_engine_changes_a_run() {
    synod_engines::register_all();
    let mut idle = Vec::new();
    for about in engine::all() {
        let mut without = BTreeMap::new();
        // pBFT has a name for a validator that is no adversary.
        for adversary in about.adversaries().iter().filter(|name| **name != "honest") {
            let mut has_effect = |occasion: (&'static str, u64)| {
                let honest = without.entry(occasion).or_insert_with(|| run(about, occasion, None));
                *honest != run(about, occasion, Some(adversary))
            };
            let with_seeds = |(faults, seeds)| (1..=seeds).map(move |seed| (faults, seed));
            let found = OCCASIONS.into_iter().flat_map(with_seeds).find(|it| has_effect(*it));
            println!("{adversary} of {}: {found:?}", about.name);
            if found.is_none() {
                idle.push(format!("{} of {}", adversary, about.name));
            }
        }
    }
    assert!(idle.is_empty(), "these adversaries do nothing: {idle:?}");
}
