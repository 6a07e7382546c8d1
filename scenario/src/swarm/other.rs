//! Generates the scenario of a seed for an added engine, from what the engine says about itself.
//!
//! It has the network and the faults of the pBFT scenario if blocks are final, and otherwise those
//! of the proof-of-stake scenario. As many validators are faulty as the engine tolerates:
//! adversaries, and validators that lose their disks and so retire. All other faults may affect any
//! number of peers.

use synod_consensus::engine::{EngineType, SwarmSetting};
use synod_machine::{PeerId, Rng};
use synod_sim::model::{Span, Topology};

use super::faults::{BEHAVIOURS, COMMON_FAULTS, FaultConfig, FaultPlan, faults, severe_faults};
use super::pow::Sampler;
use super::{pbft, pos};
use crate::config::{
    Action, AdversaryConfig, EngineConfig, OtherEngine, PeerSelection, Scenario, StopConfig,
    ValidatorBehaviour,
};
use crate::forge::Forgery;

/// Generates the scenario of a seed.
pub(super) fn draw(name: &str, seed: u64) -> Scenario {
    let engine = EngineType::named(name).expect("the program has added the engine");
    let mut scenario =
        if engine.about().is_final() { pbft::draw_plain(seed).0 } else { pos::draw(seed) };
    let sampler = &mut Sampler::new(seed, "swarm, added");
    let peers = scenario.peers;
    let time_unit = scenario.chain.block_time;
    let validators = peers - sampler.within(0..=u64::from(peers / 4)) as u32;
    let mut faulty = sampler.random_peers(validators, validators);
    faulty.truncate(if sampler.one_in(4) {
        0
    } else {
        engine.about().faulty_max(validators as usize)
    });
    let setting = SwarmSetting::new(validators as usize, faulty.len(), time_unit.duration());
    let all_faulty = faulty.clone();
    let mut wipeable = faulty.split_off(sampler.within(0..=faulty.len() as u64) as usize);
    wipeable.extend((validators..peers).map(PeerId));
    let heal_after = sampler.within(15..=35);
    let config = FaultConfig {
        kinds: &COMMON_FAULTS,
        behaviours: &BEHAVIOURS,
        wipeable: Some(wipeable),
        forgeries: &[Forgery::Seal],
        is_paced: true,
        ..pbft::fault_config(peers, time_unit, heal_after)
    };
    let FaultPlan { mut actions, churn, absent } =
        faults(sampler, &mut Sampler::new(seed, "added, lies"), &config);
    actions.extend(severe_faults(&mut Sampler::new(seed, "added, severe"), &config));
    let units = |count: u64| Span::from_nanos(time_unit.nanos() * count);
    actions.push(Action::Heal { at: units(heal_after) });
    let adversary = |peer| {
        let behaviour = ValidatorBehaviour::named(sampler.one_of(&engine.tolerated_adversaries()));
        AdversaryConfig {
            peers: PeerSelection::of([peer]),
            behaviour: behaviour.expect("the engine has it"),
        }
    };
    let params = engine.params_for_swarm(&setting, &mut Rng::new(seed, 0, "parameters"));
    scenario.chain.engine =
        EngineConfig::Other(OtherEngine { engine, validators: Some(validators), params });
    let scenario = Scenario {
        name: format!("swarm-{seed}"),
        topology: Topology::Complete {},
        adversaries: faulty.into_iter().map(adversary).collect(),
        absent: PeerSelection::of(absent),
        churn,
        actions,
        stop: StopConfig { blocks: None, time: units(heal_after + 10) },
        ..scenario
    };
    super::validators::vary(scenario, &all_faulty)
}
