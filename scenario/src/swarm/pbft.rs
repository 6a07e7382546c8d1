//! Generates the pBFT scenario of a seed. At most f validators are faulty: adversaries, and
//! validators that lose their disks and with them the record of their votes. In some runs there is
//! one adversary more. The validators may then stop for ever, but must not decide on two blocks of
//! one height. All other faults may affect any number of nodes.

use synod_machine::PeerId;
use synod_sim::model::{Links, Rate, Span, Topology};

use super::faults::{
    BEHAVIOURS, COMMON_FAULTS, FaultConfig, FaultPlan, faults, lengthen_payments, severe_faults,
};
use super::fixed::Fixed;
use super::pow::{Sampler, bare, chain, gossip, limits, links, load};
use crate::ScenarioError;
use crate::config::{
    Action, AdversaryConfig, ChainConfig, Check, DiskConfig, EngineConfig, Forgery, LimitsConfig,
    PeerSelection, Retarget, Scenario, StopConfig, ValidatorBehaviour,
};
use crate::oracle::faulty_max;

/// Generates the scenario of a seed.
pub(super) fn draw(seed: u64, fixed: Fixed) -> Result<Scenario, ScenarioError> {
    let (scenario, faulty) = draw_plain(seed, fixed.nodes);
    Ok(super::validators::vary(fixed.set_params(scenario)?, &faulty))
}

/// The scenario before it is [varied](super::validators), and the validators that are faulty in it.
pub(super) fn draw_plain(seed: u64, nodes: Option<u32>) -> (Scenario, Vec<PeerId>) {
    let mut sampler = Sampler::new(seed, "swarm pbft");
    let sampler = &mut sampler;
    let validators =
        (if sampler.one_in(4) { sampler.within(8..=13) } else { sampler.within(4..=7) }) as u32;
    let validators = nodes.or(super::validators::large_committee(seed)).unwrap_or(validators);
    let peers = nodes.unwrap_or(validators + sampler.one_of(&[0, 0, 1, 2, 4]));
    let time_unit = Span::from_millis(sampler.one_of(&[500, 1_000, 2_000, 4_000]));
    let units = |count: u64| Span::from_nanos(time_unit.nanos() * count);
    let heal_after = sampler.within(15..=35);
    let mut severe_sampler = Sampler::new(seed, "severe pbft");
    let is_beyond_f = severe_sampler.one_in(6);
    let (adversaries, wipeable) = match is_beyond_f {
        true => beyond_f(&mut severe_sampler, validators),
        false => faulty_validators(sampler, validators),
    };
    let faulty = super::validators::peers_of(&adversaries).chain(wipeable.clone()).collect();
    let wipeable = Some(wipeable.into_iter().chain((validators..peers).map(PeerId)).collect());
    let config = FaultConfig { wipeable, ..fault_config(peers, time_unit, heal_after) };
    let mut byzantine_sampler = Sampler::new(seed, "swarm pbft, lies");
    let FaultPlan { mut actions, churn, absent } = faults(sampler, &mut byzantine_sampler, &config);
    actions.extend(severe_faults(&mut severe_sampler, &config));
    // A run that does not heal need not make progress.
    actions.extend((!is_beyond_f).then_some(Action::Heal { at: units(heal_after) }));
    let engine = engine(sampler, validators, time_unit);
    let mut scenario = Scenario {
        name: format!("swarm-pbft-{seed}"),
        about: "Generated from a seed of the swarm.".to_string(),
        seed,
        peers,
        // If messages are encoded and decoded, each receiver must verify each signature itself,
        // which is slow.
        codec: sampler.one_in(20),
        real_signatures: false,
        confirmations: 1,
        absent: PeerSelection::of(absent),
        topology: Topology::Complete {},
        links: Links { upload: upload(sampler), ..links(sampler, time_unit) },
        gossip: gossip(sampler),
        limits: LimitsConfig { payments: sampler.one_of(&[60, 200, 50_000]), ..limits(sampler) },
        disk: DiskConfig {
            sync: Span::from_millis(if sampler.one_in(2) {
                0
            } else {
                sampler.one_of(&[1, 5, 20, 100])
            }),
        },
        churn,
        adversaries,
        load: load(sampler, time_unit),
        actions,
        stop: StopConfig { blocks: None, time: units(heal_after + 10) },
        checks: [Check::Oracles].into(),
        chain: ChainConfig {
            engine,
            retarget: Retarget::Off,
            block_bytes_max: sampler.one_of(&[4_000, 10_000, 1_000_000]),
            ..chain(sampler, time_unit)
        },
        ..bare()
    };
    lengthen_payments(&mut severe_sampler, &mut scenario);
    (scenario, faulty)
}

pub(super) fn fault_config(peers: u32, time_unit: Span, heal_after: u64) -> FaultConfig {
    // A validator votes for a proposal only when it is at most ten seconds ahead of its clock.
    // These offsets and drifts together stay below that. Severe faults have larger ones.
    let offsets = [0, 200, 1_000].map(Span::from_millis).to_vec();
    let drifts = &[0, 0, 100, -100, 5_000, -5_000];
    FaultConfig {
        peers,
        time_unit,
        heal_after,
        kinds: &COMMON_FAULTS,
        offsets,
        drifts,
        behaviours: &BEHAVIOURS,
        wipeable: None,
        is_paced: false,
        forgeries: &[Forgery::Greeting, Forgery::Seal],
    }
}

/// Chooses at most f faulty validators. Returns the adversaries, and the validators whose disks may
/// be wiped.
fn faulty_validators(
    sampler: &mut Sampler,
    validators: u32,
) -> (Vec<AdversaryConfig>, Vec<PeerId>) {
    let mut faulty_max = sampler.random_peers(validators, faulty_max(validators as usize) as u32);
    let adversary_count = sampler.within(0..=faulty_max.len() as u64) as usize;
    let wipeable = faulty_max.split_off(adversary_count);
    // Adversaries of one kind can do more harm than a mixture.
    let common_behaviour = sampler.one_in(2).then(|| sampler.one_of(&ADVERSARIES));
    let adversary = |validator: PeerId| {
        let behaviour = common_behaviour.unwrap_or_else(|| sampler.one_of(&ADVERSARIES));
        AdversaryConfig { peers: PeerSelection::of([validator]), behaviour }
    };
    (faulty_max.into_iter().map(adversary).collect(), wipeable)
}

/// Chooses up to f validators whose disks may be wiped, and one adversary.
fn beyond_f(sampler: &mut Sampler, validators: u32) -> (Vec<AdversaryConfig>, Vec<PeerId>) {
    let wipeable = sampler.random_peers(validators, faulty_max(validators as usize) as u32);
    let others: Vec<PeerId> =
        (0..validators).map(PeerId).filter(|peer| !wipeable.contains(peer)).collect();
    let peers = PeerSelection::of([sampler.one_of(&others)]);
    let behaviour = sampler.one_of(&ADVERSARIES);
    (vec![AdversaryConfig { peers, behaviour }], wipeable)
}

const ADVERSARIES: [ValidatorBehaviour; 11] = [
    ValidatorBehaviour::Colluder,
    ValidatorBehaviour::EquivocatingPrimary,
    ValidatorBehaviour::EquivocatingVoter,
    ValidatorBehaviour::Equivocator,
    ValidatorBehaviour::Forger,
    ValidatorBehaviour::LyingChanger,
    ValidatorBehaviour::LyingDonor,
    ValidatorBehaviour::Replayer,
    ValidatorBehaviour::Selective,
    ValidatorBehaviour::Silent,
    ValidatorBehaviour::Slow,
];

fn engine(sampler: &mut Sampler, validators: u32, view_timeout: Span) -> EngineConfig {
    let checkpoint_interval = sampler.one_of(&[1, 2, 5, 10, 128]);
    EngineConfig::Pbft {
        validators,
        view_timeout,
        batch_delay: Span::from_millis(sampler.one_of(&[2, 10, 50])),
        batch_max: sampler.one_of(&[1, 3, 1_000]),
        checkpoint_interval,
        watermark_window: checkpoint_interval * sampler.one_of(&[2, 2, 8]),
    }
}

fn upload(sampler: &mut Sampler) -> Option<Rate> {
    let rate = sampler.one_of(&["2 Mbit/s", "20 Mbit/s"]);
    sampler.one_in(4).then(|| rate.parse().expect("the rate is valid"))
}
