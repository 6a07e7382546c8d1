//! Simulates double spends on a proof-of-stake chain, with or without Slasher: the attacker mints a
//! private branch. Success rates are compared with theory.
//!
//! The race has the same payments and ends under the same conditions as with proof of work
//! ([`crate::private_mining`]). Each second, a wallet has one attempt on each tip that it knows,
//! with a success probability proportional to its stake. Blocks therefore arrive as with proof of
//! work, but minting on one branch does not slow down another. The attacker has two options:
//!
//! - *Secret:* it mints only on its own branch. The next block of either branch is the attacker's
//!   with a probability equal to its share q of the stake, as in Rosenfeld's race if the attacker
//!   gives up at some deficit ([`theory::success`]). It signs one header per height, which is not
//!   an offence.
//! - *Both:* it also mints on the public branch, where it earns rewards if the attack fails. This
//!   is the nothing-at-stake problem. The public branch then grows at the rate of the total stake
//!   and the private one at q times that rate, so the next block is on the private branch with the
//!   probability q/(1 + q), as in a race with a smaller share. Two signed headers for the same
//!   height are an offence, which becomes visible when the attacker publishes the private branch.
//!
//! Each run has its own chain, because the genesis determines which wallet wins in which second.
//! Difficulty adjustment is off, and all stakes together win once per [`BLOCK_TIME`] on average.
//! After the attacker publishes, the merchant's wallet mints the next block, which includes any
//! evidence, and the run ends.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use synod_consensus::Chain;
use synod_ledger::{Amount, Balance, Block, Engine, Genesis, PosParams, Retarget};
use synod_machine::{PeerId, Time};

use super::case::{Case, PARTS, Parameter};
use super::double_spend::seed_of;
use super::model::{FORFEITED_BLOCKS, Measure, Model, Prepared};
use super::tally::Tally;
use super::{Finding, Findings, GridProgress, Study, theory};
use crate::Watch;
pub use crate::compat::attack_stake::*;
use crate::direct_replica::{BLOCKS_MAX, DirectReplica, LEDGER};
use crate::payer::{balances, signer};
use crate::private_mining::{DuelParams, DuelSetup};
use crate::stats::Interval;

pub(super) const MODEL: Model = Model {
    name: "stake",
    about: "The attacker mints a secret branch, or on both BRANCHES. THEORY is Rosenfeld's model \
            for the rates at which the two branches grow. SLASHED is the share of the runs after \
            which its stake is gone.",
    measure: Measure::Success,
    parameters: &[
        Parameter::CONFIRMATIONS.within(1.0, CONFIRMATIONS_MAX as f64),
        Parameter::SHARE.within(SHARE_MIN, 1.0 - SHARE_MIN),
        Parameter::BRANCHES,
        Parameter::SLASHER,
        Parameter::GIVE_UP.within(1.0, BEHIND_MAX as f64),
    ],
    figures: &[
        ("slashed", |_, tally| Some(tally.mean(tally.culprits))),
        ("paid_blocks", |_, tally| Some(tally.mean(tally.attacker_blocks_paid))),
        FORFEITED_BLOCKS,
    ],
    prepare: |&case| {
        let honest = match case.branches {
            Branches::Both => PARTS,
            Branches::Secret => PARTS - case.attacker(),
        };
        let expected = theory::success(&DuelParams { honest, ..case.duel() });
        Prepared::new(Some(expected), move |run| Some(play(&case, seed_of(&case, run, "stake"))))
    },
};

/// The branches on which the attacker mints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Branches {
    /// On its private branch and on the public branch.
    Both,
    /// Only on its private branch.
    Secret,
}

impl Branches {
    /// Returns the name of the option.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Both => "both",
            Self::Secret => "secret",
        }
    }
}

/// The parameters of the simulation. All combinations of the lists are simulated.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakeAttackGrid {
    /// The attacker's shares of the total stake, from 0.01 to 0.99. They are rounded to millionths.
    pub shares: Vec<f64>,
    /// Numbers of confirmations after which the merchant delivers, from 1 (the block with the
    /// payment) to [`CONFIRMATIONS_MAX`].
    pub confirmations: Vec<u64>,
    /// The branches on which the attacker mints.
    pub branches: Vec<Branches>,
    /// Whether Slasher is on, which destroys the stake of a wallet that signs two headers of the
    /// same height.
    pub slashers: Vec<bool>,
    /// After delivery, the attacker gives up when its branch is this many blocks behind: from 1 to
    /// [`BEHIND_MAX`].
    pub behind_max: u64,
    /// The minimum number of runs per cell; above 0.
    pub runs_min: u64,
    /// The maximum number of runs per cell, up to [`RUNS_MAX`]. A cell gets as many runs as are
    /// needed to expect [`SUCCESSES_MIN`](super::SUCCESSES_MIN) successes, but at least `runs_min`.
    /// If it would need more than the maximum, it gets `runs_min` runs and is marked as untested.
    pub runs_max: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

/// The minimum share of either side. A wallet computes a hash for every second of virtual time, so
/// smaller shares would take too long.
pub(super) const SHARE_MIN: f64 = 0.01;

impl Default for StakeAttackGrid {
    fn default() -> Self {
        Self {
            // Two minorities and a majority.
            shares: vec![0.3, 0.4, 0.6],
            confirmations: vec![1, 3, 6],
            branches: vec![Branches::Secret, Branches::Both],
            slashers: vec![true, false],
            // As for proof of work.
            behind_max: 10,
            runs_min: 500,
            runs_max: 5_000,
            seed: 1,
        }
    }
}

/// The maximum number of confirmations. The evidence against the attacker must be included before
/// its stake can be unlocked.
pub const CONFIRMATIONS_MAX: u64 = 50;
/// The maximum of `behind_max`.
pub const BEHIND_MAX: u64 = 50;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;
/// The mean time between blocks if all stakes mint. Two wallets win in the same second about once
/// in 300 blocks.
pub const BLOCK_TIME: Duration = Duration::from_secs(300);

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum StakeAttackGridError {
    /// `behind_max` is out of range.
    #[error(
        "invalid deficit of {got} blocks at which the attacker gives up: expected 1 to \
         {BEHIND_MAX}"
    )]
    Behind {
        /// The rejected value.
        got: u64,
    },
    /// A number of confirmations is out of range.
    #[error("invalid number of confirmations {got}: expected 1 to {CONFIRMATIONS_MAX}")]
    Confirmations {
        /// The rejected value.
        got: u64,
    },
    /// A list of parameters is empty.
    #[error(
        "empty grid: expected at least one share, one number of confirmations, one choice of \
         branches and one Slasher setting"
    )]
    Empty,
    /// The minimum or maximum number of runs is out of range, or the minimum exceeds the maximum.
    #[error(
        "invalid number of runs per cell, {min} to {max}: expected 1 to {RUNS_MAX}, with the \
         minimum first"
    )]
    Runs {
        /// The minimum.
        min: u64,
        /// The maximum.
        max: u64,
    },
    /// A share is out of range.
    #[error(
        "invalid attacker's share of the stake, {got}: expected 0.01 to 0.99, because a smaller \
         stake takes days of virtual time to mint a block"
    )]
    Share {
        /// The rejected value.
        got: f64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakeAttackGridReport {
    /// The simulated grid.
    pub grid: StakeAttackGrid,
    /// The cells, ordered by share, then confirmations, branches and Slasher.
    pub cells: Vec<StakeAttackCell>,
    /// The total number of runs.
    pub runs: u64,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// The number of cells with enough expected successes to test.
    pub cells_tested: u64,
    /// Whether all tested cells agree with theory, at 99 per cent confidence for all of them
    /// together. False if no cell was tested.
    pub is_as_expected: bool,
}

/// The results for one combination of parameters.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct StakeAttackCell {
    /// The attacker's share of the total stake.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The branches on which the attacker minted.
    pub branches: Branches,
    /// Whether Slasher was on.
    pub slasher: bool,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs in which the merchant's replica reverted the payment and confirmed the
    /// conflicting one.
    pub successes: u64,
    /// The success rate; 0 without runs.
    pub success: f64,
    /// The 99 per cent confidence interval of the probability, for this cell alone (Clopper and
    /// Pearson).
    pub interval: Interval,
    /// The confidence interval at 99 per cent for all tested cells together (Bonferroni).
    pub interval_together: Interval,
    /// The theoretical success probability.
    pub expected: f64,
    /// Whether fewer than [`SUCCESSES_MIN`](super::SUCCESSES_MIN) successes were expected. Such a
    /// cell is not compared with theory.
    pub is_untested: bool,
    /// The number of runs after which the attacker had lost its stake. All of them are successes.
    pub stakes_lost: u64,
    /// The mean number of blocks per run that pay the attacker in the merchant's final chain.
    pub blocks_paid_mean: f64,
}

impl StakeAttackCell {
    /// Whether the theoretical probability lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }
}

impl StakeAttackGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<StakeAttackGridReport, StakeAttackGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, StakeAttackGridError> {
        self.check()?;
        let case = Case { give_up: self.behind_max, ..Case::default() };
        Ok(Study::new(&MODEL, case, self.runs_min..=self.runs_max, self.seed)
            .over(&self.shares, |case, share| case.share = share)
            .over(&self.confirmations, |case, count| case.confirmations = count)
            .over(&self.branches, |case, branches| case.branches = branches)
            .over(&self.slashers, |case, slasher| case.slasher = slasher))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> StakeAttackGridReport {
        StakeAttackGridReport {
            grid: self.clone(),
            cells: findings.cells.iter().map(cell).collect(),
            runs: findings.runs(),
            is_complete: findings.is_complete,
            cells_tested: findings.cells_tested(),
            is_as_expected: findings.is_as_expected(),
        }
    }

    fn check(&self) -> Result<(), StakeAttackGridError> {
        let Self { shares, confirmations, branches, slashers, behind_max, .. } = self;
        if shares.is_empty()
            || confirmations.is_empty()
            || branches.is_empty()
            || slashers.is_empty()
        {
            return Err(StakeAttackGridError::Empty);
        }
        if let Some(&got) =
            shares.iter().find(|share| !(SHARE_MIN..=1.0 - SHARE_MIN).contains(*share))
        {
            return Err(StakeAttackGridError::Share { got });
        }
        if let Some(&got) =
            confirmations.iter().find(|number| !(1..=CONFIRMATIONS_MAX).contains(*number))
        {
            return Err(StakeAttackGridError::Confirmations { got });
        }
        if !(1..=BEHIND_MAX).contains(behind_max) {
            return Err(StakeAttackGridError::Behind { got: *behind_max });
        }
        if self.runs_min == 0 || self.runs_min > self.runs_max || self.runs_max > RUNS_MAX {
            return Err(StakeAttackGridError::Runs { min: self.runs_min, max: self.runs_max });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> StakeAttackCell {
    let Finding { case, tally, .. } = found;
    StakeAttackCell {
        share: case.rounded_share(),
        confirmations: case.confirmations,
        branches: case.branches,
        slasher: case.slasher,
        runs: found.runs,
        successes: tally.successes(),
        success: found.value,
        interval: found.interval,
        interval_together: found.interval_together,
        expected: found.expected.expect("a race always has a theory"),
        is_untested: found.is_untested,
        stakes_lost: tally.culprits,
        blocks_paid_mean: tally.mean(tally.attacker_blocks_paid),
    }
}

pub(super) const MERCHANT: PeerId = PeerId(0);
/// The attacker's replica with the private branch.
pub(super) const SECRET: PeerId = PeerId(1);
/// The attacker's replica that mints on the public branch, with the same wallet.
const PUBLIC: PeerId = PeerId(2);
/// The default of a scenario.
const UNBONDING: u64 = 100;

/// Creates a chain on which the merchant's side and the attacker own the total stake. Each has
/// `cash` beside it.
pub(super) fn chain(case: &Case, unbonding: u64, cash: Amount, seed: u64) -> Arc<Chain> {
    let stake = |own: PeerId, parts: u64| {
        let amount = Amount(parts * STAKE_PER_PART);
        Balance {
            name: format!("peer{}", own.0),
            address: signer(own).address(),
            amount: Amount(amount.0 + cash.0),
            stake: amount,
            coins: 1,
        }
    };
    let stakes = [stake(MERCHANT, PARTS - case.attacker()), stake(SECRET, case.attacker())];
    let pos = PosParams {
        difficulty: PARTS * STAKE_PER_PART * BLOCK_TIME.as_secs(),
        block_time_ms: BLOCK_TIME.as_millis() as u64,
        retarget: Retarget::Off,
        unbonding,
        slasher: case.slasher,
        // The defaults of a scenario.
        stake_depth: 10,
        future_max_ms: 10_000,
        finder_share: 10,
    };
    let balances = [balances(1, Amount(100 * Amount::COIN)), stakes.into()].concat();
    let genesis = Genesis {
        name: format!("stake {seed}"),
        time_unix_ms: 0,
        engine: Engine::Pos(pos),
        ledger: LEDGER,
        balances,
    };
    Chain::simulated(genesis).expect("the genesis is valid")
}

/// The stake that corresponds to a share of 1 / [`PARTS`], in the smallest currency unit.
const STAKE_PER_PART: u64 = 1_000_000;

fn play(case: &Case, seed: u64) -> Tally {
    let setup = DuelSetup::on(chain(case, UNBONDING, Amount::ZERO, seed));
    let new_staker = |own: PeerId, key: PeerId, now: Time| {
        DirectReplica::new_staker(&setup.chain, own, signer(key), now)
    };
    let mut secret = new_staker(SECRET, SECRET, Time::ZERO);
    secret.submit(Time::ZERO, &setup.conflicting_payment);
    let mut now = secret.mint_up_to(case.in_hand);
    let mut merchant = new_staker(MERCHANT, MERCHANT, now);
    merchant.submit(now, &setup.payment);
    let mut public = match case.branches {
        Branches::Both => Some(new_staker(PUBLIC, SECRET, now)),
        Branches::Secret => None,
    };
    loop {
        let public_height = merchant.height();
        let secret_height = secret.height();
        assert!(
            public_height.max(secret_height) < BLOCKS_MAX as u64,
            "the race exceeds the maximum chain length"
        );
        if public_height >= case.confirmations {
            if secret_height > public_height {
                break;
            }
            if public_height - secret_height >= case.give_up {
                return tally(&merchant, &secret, false);
            }
        }
        now = advance(&mut merchant, &mut secret, public.as_mut());
    }
    let is_reversed = setup.publish_branch(now, &mut secret, &mut merchant);
    // The next block includes the evidence.
    merchant.mint_up_to(merchant.height() + 1);
    tally(&merchant, &secret, is_reversed)
}

fn tally(merchant: &DirectReplica, secret: &DirectReplica, is_reversed: bool) -> Tally {
    let attacker = signer(SECRET).address();
    Tally {
        culprits: merchant.replica().state().last_slashed_at(&attacker).is_some().into(),
        attacker_blocks_paid: merchant.miners().filter(|miner| *miner == attacker).count() as u64,
        ..Tally::of_race(is_reversed.then_some(merchant.depth), secret.height())
    }
}

/// Advances to the next deadline and lets the wallets mint. Blocks of the public branch arrive
/// immediately. Returns the new time.
fn advance(
    merchant: &mut DirectReplica,
    secret: &mut DirectReplica,
    public: Option<&mut DirectReplica>,
) -> Time {
    const HAS_DEADLINE: &str = "a wallet with a stake always has a deadline";
    let [merchant_due, secret_due] =
        [&*merchant, &*secret].map(|replica| replica.next_deadline().expect(HAS_DEADLINE));
    let public_due = public.as_ref().map(|replica| replica.next_deadline().expect(HAS_DEADLINE));
    let now = public_due
        .into_iter()
        .chain([merchant_due, secret_due])
        .min()
        .expect("two wallets have deadlines");
    let deliver = |block: Option<Block>, from: PeerId, to: &mut DirectReplica| {
        if let Some(block) = block {
            to.receive_block(now, from, &block);
        }
    };
    let minted = merchant.fire(now);
    if let Some(public) = public {
        deliver(minted, MERCHANT, public);
        deliver(public.fire(now), PUBLIC, merchant);
    }
    secret.fire(now);
    now
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small() -> StakeAttackGrid {
        StakeAttackGrid {
            shares: vec![0.4, 0.6],
            confirmations: vec![2],
            runs_min: 100,
            runs_max: 1_000,
            ..StakeAttackGrid::default()
        }
    }

    fn run(grid: &StakeAttackGrid, threads: usize) -> StakeAttackGridReport {
        grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
    }

    #[test]
    fn minting_on_both_branches_succeeds_less_often_and_costs_the_stake_under_slasher() {
        let report = run(&small(), 2);
        assert!(
            report.is_complete && report.is_as_expected && report.cells_tested == 8,
            "{report:#?}"
        );
        for cells in report.cells.chunks(4) {
            let [secret, secret_no_slasher, both, both_no_slasher] = cells else {
                panic!("expected four cells per share")
            };
            assert_eq!((secret.branches, secret.slasher), (Branches::Secret, true));
            assert_eq!(
                (both_no_slasher.branches, both_no_slasher.slasher),
                (Branches::Both, false)
            );
            assert_eq!(
                (secret.stakes_lost, secret_no_slasher.stakes_lost, both_no_slasher.stakes_lost),
                (0, 0, 0)
            );
            assert!(
                both.stakes_lost > both.successes / 2 && both.stakes_lost <= both.successes,
                "{both:?}"
            );
            assert!(both.expected < secret.expected && both.success < secret.success, "{both:?}");
        }
    }

    #[test]
    fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
        let grid = StakeAttackGrid { shares: vec![0.6], runs_min: 70, ..small() };
        let report = run(&grid, 1);
        assert_eq!(run(&grid, 3), report);
        assert_ne!(run(&StakeAttackGrid { seed: 2, ..grid }, 3).cells, report.cells);
    }

    #[test]
    fn an_invalid_grid_is_rejected_with_the_reason() {
        let refused =
            |grid: StakeAttackGrid| grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid");
        for got in [-0.1, 0.0, 1.0] {
            assert_eq!(
                refused(StakeAttackGrid { shares: vec![got], ..small() }),
                StakeAttackGridError::Share { got }
            );
        }
        for got in [0, CONFIRMATIONS_MAX + 1] {
            assert_eq!(
                refused(StakeAttackGrid { confirmations: vec![got], ..small() }),
                StakeAttackGridError::Confirmations { got }
            );
        }
        for got in [0, BEHIND_MAX + 1] {
            assert_eq!(
                refused(StakeAttackGrid { behind_max: got, ..small() }),
                StakeAttackGridError::Behind { got }
            );
        }
        for (min, max) in [(0, 1), (2, 1), (1, RUNS_MAX + 1)] {
            assert_eq!(
                refused(StakeAttackGrid { runs_min: min, runs_max: max, ..small() }),
                StakeAttackGridError::Runs { min, max }
            );
        }
        assert_eq!(
            refused(StakeAttackGrid { slashers: vec![], ..small() }),
            StakeAttackGridError::Empty
        );
    }

    #[test]
    fn the_json_field_names_of_a_report_are_stable() {
        let report =
            run(&StakeAttackGrid { shares: vec![0.6], runs_min: 10, runs_max: 10, ..small() }, 2);
        let report = serde_json::to_value(report).expect("a report can be serialised");
        let names = |value: &serde_json::Value| {
            value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>()
        };
        assert_eq!(
            names(&report),
            ["cells", "cells_tested", "grid", "is_as_expected", "is_complete", "runs"]
        );
        assert_eq!(
            names(&report["grid"]),
            [
                "behind_max",
                "branches",
                "confirmations",
                "runs_max",
                "runs_min",
                "seed",
                "shares",
                "slashers"
            ]
        );
        assert_eq!(
            names(&report["cells"][0]),
            [
                "blocks_paid_mean",
                "branches",
                "confirmations",
                "expected",
                "interval",
                "interval_together",
                "is_untested",
                "runs",
                "share",
                "slasher",
                "stakes_lost",
                "success",
                "successes"
            ]
        );
        assert_eq!(
            (&report["cells"][0]["branches"], &report["cells"][0]["slasher"]),
            (&"secret".into(), &true.into())
        );
    }
}
