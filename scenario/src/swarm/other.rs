//! Generates the scenario of a seed for an added engine, from what the engine says about itself.
//!
//! It has the network and the faults of the pBFT scenario if blocks are final, and otherwise those
//! of the proof-of-stake scenario. Up to as much stake is faulty as the engine tolerates:
//! adversaries, and validators that lose their disks and so retire. All other faults may affect any
//! number of nodes.

use synod_consensus::engine::{EngineType, Stakes, SwarmSetting, ValidatorId};
use synod_machine::{PeerId, Rng};
use synod_sim::model::{Span, Topology};

use super::faults::{BEHAVIOURS, COMMON_FAULTS, FaultConfig, FaultPlan, faults, severe_faults};
use super::fixed::Fixed;
use super::pow::Sampler;
use super::{pbft, pos};
use crate::ScenarioError;
use crate::config::{
    Action, AdversaryConfig, EngineConfig, Forgery, OtherEngine, PeerSelection, STAKES, Scenario,
    StopConfig, ValidatorBehaviour,
};

/// Generates the scenario of a seed.
pub(super) fn draw(
    engine: &'static EngineType,
    seed: u64,
    fixed: Fixed,
) -> Result<Scenario, ScenarioError> {
    let mut scenario = if engine.about().is_final() {
        pbft::draw_plain(seed, fixed.nodes).0
    } else {
        pos::draw(seed, fixed.nodes)
    };
    let sampler = &mut Sampler::new(seed, "swarm, added");
    let peers = scenario.peers;
    let time_unit = scenario.chain.block_time;
    let validators = fixed.nodes.unwrap_or(peers - sampler.within(0..=u64::from(peers / 4)) as u32);
    let mut faulty = sampler.random_peers(validators, validators);
    if sampler.one_in(4) {
        faulty.clear();
    }
    let stakes = engine.weighs_stakes().then(|| stakes(seed, validators)).flatten();
    keep_tolerated(&mut faulty, engine, stakes.as_deref(), validators);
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
    let mut params = engine.params_for_swarm(&setting, &mut Rng::new(seed, 0, "parameters"));
    params.extend(stakes.map(|stakes| (STAKES.into(), stakes.into())));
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
    Ok(super::validators::vary(fixed.set_params(scenario)?, &all_faulty))
}

/// The stakes of a seed, if it is among the third that has some. Half of these seeds have small
/// stakes, a quarter Zipf's in a random order, and a quarter any of nine digits.
fn stakes(seed: u64, validators: u32) -> Option<Vec<u64>> {
    let mut sampler = Sampler::new(seed, "swarm, stakes");
    if !sampler.one_in(3) {
        return None;
    }
    let mut rng = Rng::new(seed, 0, "kind of stakes");
    Some(match rng.below(4) {
        0 => {
            let ranks = 1..=u64::from(validators);
            let mut stakes = Vec::from_iter(ranks.map(|rank| 100_000_000 / rank));
            rng.shuffle(&mut stakes);
            stakes
        }
        1 => (0..validators).map(|_| sampler.within(100_000_000..=999_999_999)).collect(),
        _ => small_stakes(&mut sampler, validators),
    })
}

/// Stakes of up to 4, and in half of the cases one validator with up to half of the total.
fn small_stakes(sampler: &mut Sampler, validators: u32) -> Vec<u64> {
    let stake_max = sampler.within(2..=4);
    let mut stakes: Vec<u64> = (0..validators).map(|_| sampler.within(1..=stake_max)).collect();
    if sampler.one_in(2) {
        let heavy = sampler.within(0..=u64::from(validators) - 1) as usize;
        let others = stakes.iter().sum::<u64>() - stakes[heavy];
        stakes[heavy] = sampler.within(1..=others.max(1));
    }
    stakes
}

/// Keeps each of the `faulty` validators that still fits into the stake that the engine tolerates.
fn keep_tolerated(
    faulty: &mut Vec<PeerId>,
    engine: &EngineType,
    stakes: Option<&[u64]>,
    validators: u32,
) {
    let stakes = match stakes {
        Some(stakes) => Stakes::new(stakes).expect("drawn stakes are valid"),
        None => Stakes::equal(validators as usize),
    };
    let mut room = engine.about().faulty_max(stakes.total() as usize) as u64;
    faulty.retain(|peer| {
        let left = room.checked_sub(stakes.of(ValidatorId(peer.0 as u8)));
        room = left.unwrap_or(room);
        left.is_some()
    });
}
