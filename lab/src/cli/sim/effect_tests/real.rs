//! The same comparisons for real nodes. They are not started: a field must change what they and the
//! process that plays the scenario are given.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use synod_localnet::LocalnetError;
use synod_localnet::control::up;
use synod_localnet::folder::scenario::RealScenario;
use synod_localnet::scenario::{emulation, first_peers};
use synod_machine::PeerId;
use synod_node::FixedLinks;
use synod_scenario::config::Founders;
use synod_scenario::log::searches::SearchLog;
use synod_scenario::{ArrivalSchedule, Scenario, real};

use super::cases::{Cases, parse};

#[test]
fn every_field_reaches_real_nodes_or_is_refused_or_named_as_approximated() {
    let cases = Cases::read();
    let mut problems = Vec::new();
    let mut idle = BTreeSet::from_iter(cases.real_exceptions.keys());
    let mut inputs = BTreeMap::new();
    for comparison in cases.comparisons().iter().filter(|it| it.time.is_none()) {
        for [one, other] in comparison.pairs() {
            let [first, second] = [one, other].map(|it| parse(it).expect("a valid scenario"));
            let is_named = |approximation: &&str| {
                let subject = approximation.split(':').next().unwrap_or_default();
                let has_word = |name| subject.split(' ').any(|word| word == name);
                subject == comparison.path || comparison.path.split('.').any(has_word)
            };
            if real::approximations(&second).iter().any(is_named) {
                continue;
            }
            let [first, second] = [first, second].map(|it| {
                inputs.entry(it.to_toml()).or_insert_with(|| input_of_nodes(&cases, &it)).clone()
            });
            if first.is_none() || first != second {
                continue;
            }
            idle.remove(&comparison.path);
            if !cases.real_exceptions.contains_key(&comparison.path) {
                problems.push(format!("no effect: {}", comparison.describe(one, other)));
            }
        }
    }
    problems.extend(idle.iter().map(|name| format!("idle exception: {name}")));
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

/// All that a real run is given, without its random keys and ports. `None` if it is refused.
fn input_of_nodes(cases: &Cases, scenario: &Scenario) -> Option<String> {
    let real_scenario = match RealScenario::new(scenario, scenario.seed, |name| cases.file(name)) {
        Err(LocalnetError::Unreal { .. }) => return None,
        other => other.expect("a valid scenario"),
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dir = folder.path().join("net");
    let prepared = up::prepare_scenario(&dir, "-".as_ref(), &Default::default(), &real_scenario);
    let network = prepared.unwrap_or_else(|it| panic!("{it}: {}", scenario.to_toml())).network;
    let genesis = scenario.chain.genesis(scenario.peers, &Founders::simulated(&scenario.chain, 0));
    let mut text = format!("{:?}", (real_scenario.description(), genesis));
    for index in network.indices() {
        let mut emulation = emulation(&network.config_path(index)).expect("the files are whole");
        let index_of = |id: String| network.nodes().find_id(&id);
        let routes = std::mem::take(&mut emulation.routes.to).into_iter();
        let routes = BTreeMap::from_iter(routes.map(|(id, it)| (index_of(id.to_string()), it)));
        let FixedLinks { neighbours, unlinked } = std::mem::take(&mut emulation.topology);
        let links = [neighbours, unlinked]
            .map(|ids| BTreeSet::from_iter(ids.iter().map(|id| index_of(id.to_string()))));
        emulation.names.clear();
        emulation.routes.members.clear();
        emulation.routes.jitter.truncate(10);
        write!(text, "{:?}", (emulation, routes, links)).expect("a string can grow");
    }
    let plan = real_scenario.plan();
    if let Some(mut log) = SearchLog::of(plan) {
        for peer in (0..scenario.peers).map(PeerId) {
            text += &format!("{:?}", (log.sharing_time(peer), Vec::from_iter(log.items_of(peer))));
        }
        while let Some(at) = log.next_time() {
            text += &format!("{:?}", (at, log.draw(at, scenario.peers, &|_| true, &|_| true)));
        }
    }
    let played = (first_peers(plan), &plan.load, &plan.churn, plan.stop, plan.blocks_above());
    Some(format!("{text}{played:?}{:?}{:?}", ArrivalSchedule::of(plan), scenario.checks))
}
