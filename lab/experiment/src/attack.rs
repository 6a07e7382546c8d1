//! The attack workload: a run tries an attack many times with real replicas, and records how it
//! went beside what theory predicts.

use std::sync::atomic::{AtomicBool, Ordering};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_attacks::{COMPARED_BLOCK_TIME, Case, Finding, Measure, Model, Study};
use synod_consensus::engine;
use synod_scenario::config::Lottery;
use synod_scenario::metrics::{AttackMetric, Figures};
use synod_scenario::theory::{self, Wait};
use synod_scenario::{ScenarioError, Watch};
use synod_text::{counted, percent};

use crate::error::field_error;

/// The section `[attack]`. The fields mean what the options of `synod attack` mean. A field that
/// the kind has no use for gets a warning.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct AttackConfig {
    /// The attack.
    pub kind: AttackKind,
    /// The attacker's share of the hash rate, the stake or the validators, or that of one side of a
    /// partition.
    pub share: f64,
    /// The confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The number of attempts in a run. For selfish mining and grinding, the number of blocks.
    pub tries: u64,
    /// How many blocks behind the attacker gives up.
    pub give_up: u64,
    /// The delay of honest blocks, in block times.
    pub delay: f64,
    /// The duration of an eclipse or a partition, in block times.
    pub span: f64,
    /// The share of the honest hash rate that is on the merchant's side.
    pub merchant_share: f64,
    /// The share of honest miners that mine on the attacker's block in a tie. By default 0, and 1
    /// for pre-mining.
    pub gamma: Option<f64>,
    /// Whether stakes that sign two blocks are slashed. No kind of experiment signs two; see
    /// `synod attack double-spend --sim --stake`.
    pub slasher: bool,
    /// From which seed stakes draw.
    pub lottery: Lottery,
    /// The variants of each block that a grinding attacker tries.
    pub variants: u64,
    /// Whether the new node of a long-range attack knows a recent block.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub trusted_block: bool,
    /// The engine whose validators are attacked; by default pBFT.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
    /// The number of validators of `engine`; by default 10.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validators: Option<u64>,
}

/// An attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AttackKind {
    /// A double spend against a merchant who is cut off from the honest miners.
    Eclipse,
    /// A staker chooses among blocks to win later draws.
    Grinding,
    /// Keys that have sold their stake sign another history.
    LongRange,
    /// A double spend with a secret branch of work.
    Majority,
    /// A miner withholds blocks by the best policy.
    OptimalSelfishMining,
    /// Two sides mine apart, and one loses its blocks.
    Partition,
    /// A double spend with a secret branch that was begun long before.
    PreMining,
    /// Two conflicting transactions race.
    Race,
    /// A miner withholds blocks.
    SelfishMining,
    /// A double spend with a secret branch of stake.
    Stake,
    /// The default double spend against an engine with validators.
    Validators,
    /// A double spend with a block that only the merchant sees.
    Vector76,
}

impl Default for AttackConfig {
    fn default() -> Self {
        Self {
            kind: AttackKind::Majority,
            share: 0.1,
            confirmations: 6,
            tries: 1_000,
            // With 30 % of the hash rate, one attacker in twenty million would catch up from there.
            give_up: 20,
            delay: 0.0,
            span: 10.0,
            merchant_share: 0.0,
            gamma: None,
            slasher: true,
            lottery: Lottery::Epoch,
            variants: 1,
            trusted_block: false,
            engine: None,
            validators: None,
        }
    }
}

impl AttackConfig {
    /// The name of the engine that is attacked.
    pub(crate) fn attacked_engine(&self) -> &str {
        use AttackKind as Kind;
        match self.kind {
            Kind::Grinding | Kind::LongRange | Kind::Stake => "pos",
            Kind::Validators => self.engine.as_deref().unwrap_or("pbft"),
            Kind::Eclipse
            | Kind::Majority
            | Kind::OptimalSelfishMining
            | Kind::Partition
            | Kind::PreMining
            | Kind::Race
            | Kind::SelfishMining
            | Kind::Vector76 => "pow",
        }
    }

    /// Checks the fields that the attack uses, and fills in the default that depends on its kind.
    pub(crate) fn checked(self) -> Result<Self, ScenarioError> {
        if !(1..=TRIES_MAX).contains(&self.tries) {
            return Err(field_error("tries", &format!("1 to {TRIES_MAX}"), self.tries));
        }
        if let Some(name) = self.engine.as_ref().filter(|name| engine::find(name).is_none()) {
            return Err(field_error("engine", "an engine of this program", name));
        }
        if self.engine.is_some() && self.kind != AttackKind::Validators {
            return Err(field_error(
                "kind",
                "`validators`, for an attack with an `engine`",
                "another",
            ));
        }
        let gamma = self.gamma.unwrap_or(f64::from(self.kind == AttackKind::PreMining));
        let config = Self { gamma: Some(gamma), ..self };
        config.study(0).check().map_err(|error| match error.field {
            "alpha" => field_error("share", &error.expected, error.got),
            "blocks" => field_error("tries", &format!("twice {}", error.expected), config.tries),
            field => field_error(&field.replace('_', "-"), &error.expected, error.got),
        })?;
        Ok(config)
    }

    pub(crate) const fn model(&self) -> &'static Model {
        match self.kind {
            AttackKind::Eclipse => Model::ECLIPSE,
            AttackKind::Grinding => Model::GRINDING,
            AttackKind::LongRange => Model::LONG_RANGE,
            AttackKind::Majority => Model::MAJORITY,
            AttackKind::OptimalSelfishMining => Model::OPTIMAL_SELFISH_MINING,
            AttackKind::Partition => Model::PARTITION,
            AttackKind::PreMining => Model::PRE_MINING,
            AttackKind::Race => Model::RACE,
            AttackKind::SelfishMining => Model::SELFISH_MINING,
            AttackKind::Stake => Model::STAKE,
            AttackKind::Validators => Model::VALIDATORS,
            AttackKind::Vector76 => Model::VECTOR76,
        }
    }

    /// Whether a field of this section has an effect on this attack.
    pub(crate) fn uses(&self, field: &str) -> bool {
        let has_validators = self.kind == AttackKind::Validators;
        let reads = |name: &str| self.model().parameters.iter().any(|it| it.name == name);
        match field {
            "confirmations" | "give-up" if has_validators => !self.has_twins(),
            "share" if has_validators => self.has_twins(),
            "engine" | "kind" | "share" | "tries" => true,
            // Here a staker mints on one branch only, which is no offence.
            "slasher" => false,
            "trusted-block" => reads("has_trusted_block"),
            _ => reads(&field.replace('-', "_")),
        }
    }

    /// Whether the attacker has validators, which run twice.
    fn has_twins(&self) -> bool {
        engine::find(self.attacked_engine()).is_some_and(|engine| engine.is_final())
    }

    /// Says so if the attacker's share is no whole number of validators.
    pub(crate) fn rounding_warning(&self) -> Option<String> {
        let case = self.study(0).cases[0];
        let (colluders, validators) =
            (self.has_twins().then(|| case.colluders())?, case.validators);
        let share = percent(colluders as f64 / validators as f64);
        (share != percent(self.share)).then(|| {
            format!(
                "`attack.share = {}` gives the attacker {colluders} of {validators} validators, \
                 which is {share}",
                self.share
            )
        })
    }

    /// Whether `tries` counts blocks instead of attempts.
    pub(crate) fn counts_blocks(&self) -> bool {
        self.model().measure != Measure::Success
    }

    /// The number of tries with their unit.
    pub(crate) fn tries_text(&self) -> String {
        let unit = if self.counts_blocks() { "block" } else { "attempt" };
        counted(self.tries, unit)
    }

    fn study(&self, seed: u64) -> Study {
        let mut case = Case::default();
        case.share = self.share;
        case.confirmations = self.confirmations;
        case.give_up = self.give_up;
        case.delay = self.delay;
        case.span = self.span;
        case.merchant_share = self.merchant_share;
        case.gamma = self.gamma.unwrap_or_default();
        case.slasher = self.slasher;
        case.lottery = self.lottery.into();
        case.variants = self.variants;
        case.has_trusted_block = self.trusted_block;
        case.engine = self.engine.as_deref().and_then(engine::find);
        case.validators = self.validators.unwrap_or(case.validators);
        // The interval of a revenue needs two chains.
        case.blocks = self.tries / 2;
        let runs = if self.counts_blocks() { 2 } else { self.tries };
        Study::new(self.model(), case, runs..=runs, seed)
    }

    /// Runs the attack in the simulator. Returns `None` if `stop` became true.
    pub(crate) fn measure(&self, seed: u64, stop: &AtomicBool) -> Result<Option<Figures>, String> {
        let mut watch = |_| if stop.load(Ordering::Relaxed) { Watch::Stop } else { Watch::GoOn };
        let findings = self.study(seed).run(1, &mut watch).map_err(|error| error.to_string())?;
        let mut figures: Figures = AttackMetric::ALL.iter().map(|it| (*it, Err(NONE))).collect();
        for (metric, value) in self.figures(&findings.cells[0]) {
            figures.set(metric, value.ok_or(NONE));
        }
        Ok((!stop.load(Ordering::Relaxed)).then_some(figures))
    }

    /// The metrics, each with its value if the attack has one.
    fn figures(&self, found: &Finding) -> Vec<(AttackMetric, Option<f64>)> {
        use AttackMetric as M;
        let own = |metric: M| (metric, found.figure(metric.spec().name));
        if self.counts_blocks() {
            return vec![
                (M::RevenueShare, Some(found.value)),
                (M::RevenueTheory, found.expected),
                (M::AttackBlocks, found.figure("main_blocks")),
            ];
        }
        let tries = (M::AttackTries, Some(self.tries as f64));
        if self.kind == AttackKind::Partition {
            return vec![tries, own(M::DepthMean), own(M::DepthTheory)];
        }
        let mut figures = vec![
            tries,
            (M::AttackSuccess, Some(found.value)),
            (M::SuccessTheory, found.expected),
            (M::SuccessRosenfeld, found.figure("rosenfeld")),
            (M::SuccessNakamoto, found.figure("nakamoto")),
        ];
        let metrics =
            [M::AttackerBlocks, M::AttackerNeeds, M::Culprits, M::ForfeitedBlocks, M::MerchantWait];
        figures.extend(metrics.map(own));
        if matches!(self.kind, AttackKind::Majority | AttackKind::PreMining | AttackKind::Stake) {
            let delay = if self.uses("delay") { self.delay } else { 0.0 };
            // The attacker's blocks and the stale ones are missing from the merchant's chain.
            let block_times =
                self.confirmations as f64 / (1.0 - self.share) + self.confirmations as f64 * delay;
            let share = theory::share_with_delay(self.share, delay);
            let ahead = theory::pre_mining(share, self.confirmations, 1.0, None);
            figures.extend([
                (M::AttackerNeeds, Some(0.5)),
                (M::MerchantWait, Some(block_times * COMPARED_BLOCK_TIME.as_secs_f64())),
                (M::SuccessPreMining, Some(ahead)),
            ]);
        }
        figures
    }
}

const NONE: &str = "this attack has no such figure";
/// More attempts belong in further runs, which can be made in parallel.
const TRIES_MAX: u64 = 1_000_000;

/// How many confirmations keep the success of a double spend with this share of the hash rate below
/// 1 % and 0.1 %, if honest blocks take `delay` block times to arrive.
pub fn confirmations_needed(share: f64, delay: f64) -> String {
    let mut against = format!("Against {} of the hash rate", percent(share));
    if delay > 0.0 {
        against += &format!(" and the forks of a delay of {}", counted(delay, "block time"));
    }
    let share = theory::share_with_delay(share, delay);
    let needed = |risk: f64| {
        let [rosenfeld, nakamoto] =
            [Wait::Raced, Wait::Held].map(|wait| theory::confirmations(wait, share, risk));
        Some(format!(
            "below {} from {} confirmations (Nakamoto: {})",
            percent(risk),
            rosenfeld?,
            nakamoto?
        ))
    };
    match [0.01, 0.001].map(needed) {
        [Some(one), Some(other)] => {
            let ahead = [0.01, 0.001].map(|it| theory::confirmations_against_pre_mining(share, it));
            let ahead = match ahead {
                [Some(one), Some(other)] => format!(
                    " Against an attacker that mines ahead and wins ties, it takes {one} and \
                     {other}."
                ),
                [_, None] | [None, _] => String::new(),
            };
            format!("{against}, by Rosenfeld, success is {one} and {other}.{ahead}")
        }
        [_, None] | [None, _] => {
            format!("{against}, no practical number of confirmations is safe.")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_allows_for_the_forks_of_a_delay() {
        for (share, delay, expected) in
            [(0.25, 0.0, "from 20 "), (0.25, 1.0, "from 76 "), (0.4, 1.0, "no practical number")]
        {
            let advice = confirmations_needed(share, delay);
            assert!(advice.contains(expected), "{advice}");
        }
    }
}
