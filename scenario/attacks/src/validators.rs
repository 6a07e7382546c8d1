//! The default double spend against an engine with validators, as a model. Each run is a whole
//! simulated network, against which the [`script`](super::script) is played.

use std::sync::atomic::Ordering;
use std::time::Duration;

use synod_consensus::engine::{self, Makers};
use synod_ledger::OTHER_VALIDATORS_MAX;
use synod_scenario::Scenario;

use super::StudyError;
use super::case::{Case, Parameter};
use super::double_spend::seed_of;
use super::grid::Axis;
use super::model::{Measure, Model, Prepared, Runs};
use super::script::{Attack, Outcome, Params, Strategy, colluders_needed, simulated};
use super::tally::Tally;

pub(crate) static MODEL: Model = Model {
    name: "validators",
    about: "Where blocks are final at once, SHARE of the validators run twice, on both sides of a \
            partition. Elsewhere the merchant waits for confirmations, and a partition suffices.",
    makers: Makers::Validators,
    measure: Measure::Success,
    parameters: &[
        Parameter::SHARE.within(0.0, 0.5),
        Parameter::CONFIRMATIONS.within(1.0, 100.0),
        Parameter::VALIDATORS.within(4.0, OTHER_VALIDATORS_MAX as f64),
    ],
    figures: &[
        ("attacker_needs", |case, _| {
            let (_, attack) = set_up(case).ok()?;
            let needed = attack.forks_final_blocks().then(|| colluders_needed(&attack.target));
            Some(needed.flatten().unwrap_or(0) as f64 / case.validators as f64)
        }),
        ("merchant_wait", |_, tally| {
            (tally.delivered > 0)
                .then(|| tally.merchant_wait.as_secs_f64() / tally.delivered as f64)
        }),
        ("culprits", |_, tally| Some(tally.mean(tally.culprits))),
    ],
    // On both sides of a third.
    axes: || vec![Axis::Share(vec![0.3, 0.4]), Axis::Confirmations(vec![2])],
    runs: Runs::Exactly(100),
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |&case| {
        let (scenario, attack) = set_up(&case).expect("the case was checked");
        Prepared::new(attack.expected(), move |run| {
            let seed = seed_of(&case, run, "validators");
            let is_stopped = || run.is_over.load(Ordering::Relaxed);
            let ended = match simulated::play(&scenario, &attack, seed, &is_stopped) {
                Ok(ended) => ended?,
                Err(reason) => {
                    panic!("the attack with seed {seed} has broken its network: {reason}")
                }
            };
            let depth = (ended.outcome == Outcome::Undone).then_some(ended.reorganisation);
            Some(Tally {
                delivered: ended.merchant_wait.is_some().into(),
                merchant_wait: ended.merchant_wait.unwrap_or_default(),
                culprits: ended.culprits.len() as u64,
                ..Tally::of_race(depth, 0)
            })
        })
    },
};

/// The block time at which the merchants of all engines are compared.
pub const COMPARED_BLOCK_TIME: Duration = Duration::from_secs(10);

pub(crate) fn check(case: &Case) -> Result<(), StudyError> {
    let got = case.engine.map(|engine| engine.name.to_owned()).unwrap_or_default();
    set_up(case).map(drop).map_err(|expected| StudyError { field: "engine", expected, got })
}

/// Fails with what was expected of the engine.
fn set_up(case: &Case) -> Result<(Scenario, Attack), String> {
    let engine =
        case.engine.or(engine::find("pbft")).filter(|it| it.makers() == Makers::Validators);
    let engine = engine.ok_or("one with validators")?;
    let count = case.validators as usize;
    let unfit =
        |reason: String| format!("one that can be attacked with {count} validators: {reason}");
    let scenario = simulated::validators(engine, count, COMPARED_BLOCK_TIME);
    let scenario = scenario.map_err(|error| unfit(error.to_string()))?;
    let target = simulated::target(&scenario, count - 1).map_err(|it| unfit(it.to_string()))?;
    let params = Params {
        confirmations: case.confirmations,
        give_up: case.give_up,
        colluders: Some(case.colluders() as usize),
        finality_wait_min: simulated::FINALITY_WAIT_MIN,
        limit: Duration::from_secs(86_400),
        ..Params::of(&target.chain)
    };
    let attack = Attack::new(Strategy::default_for(&target.chain), target, params);
    Ok((scenario, attack.map_err(unfit)?))
}
