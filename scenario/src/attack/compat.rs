//! The grids of earlier releases, which had a set of types for each model, and other old names.
//! Their reports are still the form in which the command line prints these models as JSON.

#![expect(deprecated, reason = "it defines released types")]

pub(super) mod depth;
pub(super) mod double_spend;
pub(super) mod grinding;
pub(super) mod selfish;
pub(super) mod stake;
pub(super) mod strategy;

use serde::Serialize;
use serde_json::Value;
use synod_ledger::Lottery;

use self::depth::PartitionGrid;
use self::double_spend::DoubleSpendGrid;
use self::grinding::GrindingGrid;
use self::selfish::SelfishMiningGrid;
use self::stake::StakeAttackGrid;
use self::strategy::{Strategy, StrategyGrid};
use super::stake::Branches;
use super::{Axis, Case, Findings, Grid};

/// Names in [`attack`](super).
pub(super) mod root {
    use crate::attack::{GridProgress, SIGNIFICANCE};

    /// The old name of [`SIGNIFICANCE`].
    #[deprecated(note = "renamed to `SIGNIFICANCE`")]
    #[doc(hidden)]
    pub const DOUBT: f64 = SIGNIFICANCE;

    /// The old name of [`GridProgress`].
    #[deprecated(note = "renamed to `GridProgress`")]
    #[doc(hidden)]
    pub type Progress = GridProgress;
}

/// Names in [`script`](super::script).
pub(super) mod script {
    use crate::attack::script::NodeState;

    /// The old name of [`NodeState`].
    #[deprecated(note = "renamed to `NodeState`")]
    #[doc(hidden)]
    pub type Sight = NodeState;
}

/// The findings as a release has reported them, if it had a grid for their model.
pub(super) fn released_report(grid: &Grid, findings: &Findings) -> Option<Value> {
    let Lists {
        branches,
        confirmations,
        delays,
        gammas,
        lotteries,
        merchant_shares,
        shares,
        slashers,
        spans,
        variants,
    } = Lists::of(grid);
    let &Case { blocks, give_up: behind_max, in_hand, wait, .. } = findings.study.cases.first()?;
    let (runs_min, runs_max) = grid.runs.clone().into_inner();
    let (runs, seed) = (runs_min, grid.seed);
    let strategy = match grid.model.name {
        "eclipse" => Strategy::Eclipse,
        "race" => Strategy::Race,
        "vector76" => Strategy::Vector76,
        "eyal-sirer" => {
            let grid = SelfishMiningGrid { alphas: shares, gammas, runs, blocks, seed };
            return Some(as_json(&grid.report(findings)));
        }
        "grinding" => {
            let grid = GrindingGrid { shares, lotteries, variants, runs, blocks, seed };
            return Some(as_json(&grid.report(findings)));
        }
        "majority" => {
            let grid = DoubleSpendGrid {
                shares,
                confirmations,
                delays,
                in_hand,
                wait,
                behind_max,
                runs_min,
                runs_max,
                seed,
            };
            return Some(as_json(&grid.report(findings)));
        }
        "partition" => {
            return Some(as_json(&PartitionGrid { shares, spans, runs, seed }.report(findings)));
        }
        "stake" => {
            let grid = StakeAttackGrid {
                shares,
                confirmations,
                branches,
                slashers,
                behind_max,
                runs_min,
                runs_max,
                seed,
            };
            return Some(as_json(&grid.report(findings)));
        }
        _ => return None,
    };
    let grid = StrategyGrid {
        strategy,
        shares,
        merchant_shares,
        confirmations,
        spans,
        delays,
        runs_min,
        runs_max,
        seed,
    };
    Some(as_json(&grid.report(findings)))
}

fn as_json(report: &impl Serialize) -> Value {
    synod_formats::to_json_value(report).expect("all keys are strings")
}

/// A grid's axes, as the released grids list them.
#[derive(Default)]
struct Lists {
    branches: Vec<Branches>,
    confirmations: Vec<u64>,
    delays: Vec<f64>,
    gammas: Vec<f64>,
    lotteries: Vec<Lottery>,
    merchant_shares: Vec<f64>,
    shares: Vec<f64>,
    slashers: Vec<bool>,
    spans: Vec<f64>,
    variants: Vec<u64>,
}

impl Lists {
    fn of(grid: &Grid) -> Self {
        let mut lists = Self { delays: vec![0.0], spans: vec![0.0], ..Self::default() };
        for axis in grid.axes.clone() {
            match axis {
                Axis::Branches(values) => lists.branches = values,
                Axis::Confirmations(values) => lists.confirmations = values,
                Axis::Delay(values) => lists.delays = values,
                Axis::Gamma(values) => lists.gammas = values,
                Axis::Lottery(values) => lists.lotteries = values,
                Axis::MerchantShare(values) => lists.merchant_shares = values,
                Axis::Share(values) => lists.shares = values,
                Axis::Slasher(values) => lists.slashers = values,
                Axis::Span(values) => lists.spans = values,
                Axis::Variants(values) => lists.variants = values,
                // The released grids have one value of these, or none. That holds for new axes too.
                _ => {}
            }
        }
        lists
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Watch;
    use crate::attack::Model;

    #[test]
    fn the_default_grids_have_the_released_cases_and_reports() {
        let stopped = |grid: &Grid| grid.study().run(1, &mut |_| Watch::Stop).expect("it is valid");
        let of = |strategy| {
            let grid = StrategyGrid::of(strategy);
            (json!(grid), grid.study().ok())
        };
        for (model, (lists, study)) in [
            (Model::ECLIPSE, of(Strategy::Eclipse)),
            (Model::RACE, of(Strategy::Race)),
            (Model::VECTOR76, of(Strategy::Vector76)),
            (
                Model::GRINDING,
                (json!(GrindingGrid::default()), GrindingGrid::default().study().ok()),
            ),
            (
                Model::MAJORITY,
                (json!(DoubleSpendGrid::default()), DoubleSpendGrid::default().study().ok()),
            ),
            (
                Model::PARTITION,
                (json!(PartitionGrid::default()), PartitionGrid::default().study().ok()),
            ),
            (
                Model::SELFISH_MINING,
                (json!(SelfishMiningGrid::default()), SelfishMiningGrid::default().study().ok()),
            ),
            (
                Model::STAKE,
                (json!(StakeAttackGrid::default()), StakeAttackGrid::default().study().ok()),
            ),
        ] {
            let grid = Grid::of(model);
            assert_eq!(grid.study().cases, study.expect("it is valid").cases, "{}", model.name);
            assert_eq!(grid.report(&stopped(&grid))["grid"], lists, "{}", model.name);
        }
    }
}
