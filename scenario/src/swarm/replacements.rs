//! Gives some of the swarm's scenarios nodes that replace by fee, and replacements.

use synod_machine::PeerId;

use super::pow::Sampler;
use crate::config::{PeerSelection, Scenario};

/// One in this many scenarios has them, if its load is an open loop.
const ONE_IN: u64 = 5;

pub(super) fn add(mut scenario: Scenario) -> Scenario {
    let sampler = &mut Sampler::new(scenario.seed, "replacements");
    if !sampler.one_in(ONE_IN) || !scenario.chain().is_ok_and(|chain| chain.can_replace()) {
        return scenario;
    }
    let Some(load) = scenario.load.as_mut().filter(|load| load.clients.is_none()) else {
        return scenario;
    };
    load.replacements = sampler.one_of(&[0.05, 0.2, 0.5_f64]).min(1.0 - load.conflicts);
    let spacing = sampler.one_of(&[1, 2, 3]);
    scenario.replace_by_fee = PeerSelection::of((0..scenario.peers).step_by(spacing).map(PeerId));
    scenario
}
