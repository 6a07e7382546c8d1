//! The attack workload: a run tries an attack many times with real replicas, and records how it
//! went beside what theory predicts.

use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use synod_scenario::attack::depth::PartitionGrid;
use synod_scenario::attack::double_spend::DoubleSpendGrid;
use synod_scenario::attack::grinding::GrindingGrid;
use synod_scenario::attack::selfish::SelfishMiningGrid;
use synod_scenario::attack::stake::{Branches, StakeAttackGrid};
use synod_scenario::attack::strategy::{Strategy, StrategyGrid};
use synod_scenario::attack::{GridProgress, theory};
use synod_scenario::config::Lottery;
use synod_scenario::private_mining::Wait;
use synod_scenario::{ScenarioError, Watch};

use crate::grid::field_error;
use crate::record::Figures;
use crate::summary::{Better, MetricSpec};
use crate::words::percent;

/// The section `[attack]`. The fields mean what the options of `synod attack` mean; a kind ignores
/// those that it has no use for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct AttackConfig {
    /// The attack.
    pub kind: AttackKind,
    /// The attacker's share of the hash rate or stake, or that of one side of a partition.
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
    /// The share of honest miners that mine on a selfish miner's block in a tie.
    pub gamma: f64,
    /// Whether stakes that sign two blocks are slashed.
    pub slasher: bool,
    /// From which seed stakes draw.
    pub lottery: Lottery,
    /// The variants of each block that a grinding attacker tries.
    pub variants: u64,
}

/// An attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AttackKind {
    /// A double spend against a merchant who is cut off from the honest miners.
    Eclipse,
    /// A staker chooses among blocks to win later draws.
    Grinding,
    /// A double spend with a secret branch of work.
    Majority,
    /// Two sides mine apart, and one loses its blocks.
    Partition,
    /// Two conflicting payments race.
    Race,
    /// A miner withholds blocks.
    SelfishMining,
    /// A double spend with a secret branch of stake.
    Stake,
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
            gamma: 0.0,
            slasher: true,
            lottery: Lottery::Epoch,
            variants: 1,
        }
    }
}

/// The metrics of attacks.
pub(crate) const METRICS: [MetricSpec; 11] = [
    MetricSpec {
        name: "attack_success",
        unit: "",
        better: Better::Less,
        about: "the share of the attempts that took back a payment after its delivery",
    },
    MetricSpec {
        name: "success_theory",
        unit: "",
        better: Better::Neither,
        about: "its probability in theory, with this delay and this limit to the attacker's \
                patience",
    },
    MetricSpec {
        name: "success_rosenfeld",
        unit: "",
        better: Better::Neither,
        about: "its probability by Rosenfeld 2014: an attacker that never gives up, and no delay",
    },
    MetricSpec {
        name: "success_nakamoto",
        unit: "",
        better: Better::Neither,
        about: "its probability by Nakamoto 2008, who lets honest blocks come at fixed times",
    },
    MetricSpec {
        name: "attacker_blocks",
        unit: "",
        better: Better::Neither,
        about: "blocks that the attacker finds in an attempt",
    },
    MetricSpec {
        name: "revenue_share",
        unit: "",
        better: Better::Less,
        about: "the attacker's share of the blocks of the chain",
    },
    MetricSpec {
        name: "revenue_theory",
        unit: "",
        better: Better::Neither,
        about: "that share by Eyal and Sirer 2014, or its bound for a grinding attacker",
    },
    MetricSpec {
        name: "depth_mean",
        unit: "blocks",
        better: Better::Less,
        about: "the mean number of blocks that are taken back after a partition",
    },
    MetricSpec {
        name: "depth_theory",
        unit: "blocks",
        better: Better::Neither,
        about: "that number in theory",
    },
    MetricSpec {
        name: "attack_tries",
        unit: "",
        better: Better::Neither,
        about: "the number of attempts",
    },
    MetricSpec {
        name: "attack_blocks",
        unit: "",
        better: Better::Neither,
        about: "the blocks of the chain, of which the attacker's revenue is a share",
    },
];

/// A metric's name, and its value if the attack has one.
type NamedFigure = (&'static str, Option<f64>);
type AttackResult = Result<Vec<NamedFigure>, Box<dyn std::error::Error>>;
type Watcher<'a> = &'a mut dyn FnMut(GridProgress) -> Watch;

impl AttackConfig {
    /// Checks the fields that the attack uses, by starting it.
    pub(crate) fn check(&self) -> Result<(), ScenarioError> {
        if !(1..=TRIES_MAX).contains(&self.tries) {
            return Err(field_error("tries", &format!("1 to {TRIES_MAX}"), self.tries));
        }
        let once =
            Self { tries: if self.counts_blocks() { self.tries } else { 1 }, ..self.clone() };
        let checked = once.measure(0, &AtomicBool::new(true));
        checked.map(|_| ()).map_err(|message| ScenarioError::Syntax { message, place: None })
    }

    /// Whether `tries` counts blocks instead of attempts.
    pub(crate) const fn counts_blocks(&self) -> bool {
        matches!(self.kind, AttackKind::Grinding | AttackKind::SelfishMining)
    }

    /// Runs the attack in the simulator. Returns `None` if `stop` became true.
    pub(crate) fn measure(&self, seed: u64, stop: &AtomicBool) -> Result<Option<Figures>, String> {
        let mut watch = |_| if stop.load(Ordering::Relaxed) { Watch::Stop } else { Watch::GoOn };
        let figures = self.figures(seed, &mut watch).map_err(|error| error.to_string())?;
        let figures =
            figures.into_iter().filter_map(|(name, figure)| Some((name.to_owned(), figure?)));
        let tries = (!self.counts_blocks()).then(|| ("attack_tries".to_owned(), self.tries as f64));
        Ok((!stop.load(Ordering::Relaxed)).then(|| figures.chain(tries).collect()))
    }

    fn figures(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        match self.kind {
            AttackKind::Eclipse => self.run_strategy(Strategy::Eclipse, seed, watch),
            AttackKind::Grinding => self.run_grinding(seed, watch),
            AttackKind::Majority => self.run_majority(seed, watch),
            AttackKind::Partition => self.run_partition(seed, watch),
            AttackKind::Race => self.run_strategy(Strategy::Race, seed, watch),
            AttackKind::SelfishMining => self.run_selfish_mining(seed, watch),
            AttackKind::Stake => self.run_stake(seed, watch),
            AttackKind::Vector76 => self.run_strategy(Strategy::Vector76, seed, watch),
        }
    }

    fn run_grinding(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let grid = GrindingGrid {
            shares: vec![self.share],
            lotteries: vec![self.lottery.into()],
            variants: vec![self.variants],
            runs: 2,
            blocks: self.tries / 2,
            seed,
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![
            ("revenue_share", Some(cell.revenue)),
            ("revenue_theory", cell.bound),
            ("attack_blocks", Some(cell.blocks as f64)),
        ])
    }

    fn run_majority(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let grid = DoubleSpendGrid {
            shares: vec![self.share],
            confirmations: vec![self.confirmations],
            delays: vec![self.delay],
            behind_max: self.give_up,
            runs_min: self.tries,
            runs_max: self.tries,
            seed,
            ..Default::default()
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![
            ("attack_success", Some(cell.success)),
            ("success_theory", Some(cell.expected)),
            ("success_rosenfeld", Some(theory::rosenfeld(self.share, self.confirmations))),
            ("success_nakamoto", Some(theory::nakamoto(self.share, self.confirmations))),
            ("attacker_blocks", Some(cell.attacker_blocks_mean)),
        ])
    }

    fn run_partition(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let grid = PartitionGrid {
            shares: vec![self.share],
            spans: vec![self.span],
            runs: self.tries,
            seed,
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![("depth_mean", Some(cell.depth_mean)), ("depth_theory", Some(cell.expected_mean))])
    }

    fn run_selfish_mining(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let grid = SelfishMiningGrid {
            alphas: vec![self.share],
            gammas: vec![self.gamma],
            runs: 2,
            blocks: self.tries / 2,
            seed,
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![
            ("revenue_share", Some(cell.revenue)),
            ("revenue_theory", Some(cell.expected)),
            ("attack_blocks", Some((cell.pool_main + cell.others_main) as f64)),
        ])
    }

    fn run_stake(&self, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let grid = StakeAttackGrid {
            shares: vec![self.share],
            confirmations: vec![self.confirmations],
            branches: vec![Branches::Secret],
            slashers: vec![self.slasher],
            behind_max: self.give_up,
            runs_min: self.tries,
            runs_max: self.tries,
            seed,
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![("attack_success", Some(cell.success)), ("success_theory", Some(cell.expected))])
    }

    fn run_strategy(&self, strategy: Strategy, seed: u64, watch: Watcher<'_>) -> AttackResult {
        let span = if strategy == Strategy::Eclipse { self.span } else { 0.0 };
        let grid = StrategyGrid {
            strategy,
            shares: vec![self.share],
            merchant_shares: vec![self.merchant_share],
            confirmations: vec![self.confirmations],
            spans: vec![span],
            delays: vec![self.delay],
            runs_min: self.tries,
            runs_max: self.tries,
            seed,
        };
        let cell = grid.run(1, watch)?.cells.remove(0);
        Ok(vec![
            ("attack_success", Some(cell.success)),
            ("success_theory", cell.expected),
            ("attacker_blocks", Some(cell.attacker_blocks_mean)),
        ])
    }
}

/// More attempts belong in further runs, which can be made in parallel.
const TRIES_MAX: u64 = 1_000_000;

/// How many confirmations keep the success of a double spend with this share of the hash rate below
/// 1 % and 0.1 %.
pub fn confirmations_needed(share: f64) -> String {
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
    let against = format!("Against {} of the hash rate", percent(share));
    match [0.01, 0.001].map(needed) {
        [Some(one), Some(other)] => {
            format!("{against}, by Rosenfeld, success is {one} and {other}.")
        }
        [_, None] | [None, _] => {
            format!("{against}, no practical number of confirmations is safe.")
        }
    }
}
