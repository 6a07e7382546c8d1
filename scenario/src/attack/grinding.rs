//! Simulates a wallet that grinds the lottery of a proof-of-stake chain, and measures which share
//! of the blocks it makes.
//!
//! The attacker extends all of its branches in secret, tries many variants of each block, and
//! publishes a branch as soon as it is longer than the public one. Blocks are empty headers without
//! signatures, but draws, seeds and the block tree are those of real replicas. Messages take no
//! time, so honest wallets lose no blocks to each other.
//!
//! With [`Lottery::Parent`], each variant is another ticket for the next block. With
//! [`Lottery::Epoch`], a block decides one bit of a later seed. The simulation measures what these
//! choices gain, and nothing else: the attacker withholds no blocks, although it knows who wins in
//! this epoch and the next, and it starts no branch deep below the tip.
//!
//! For comparison, the results have the bound q/(1 − q) for a share q of the stake, at which each
//! of the attacker's blocks replaces an honest one. That is what the proof of Snow White allows
//! (Daian, Pass and Shi 2019).

use std::sync::atomic::{AtomicBool, Ordering};

use std::cmp::Reverse;

use serde::Serialize;
use synod_consensus::PosRule;
use synod_ledger::{
    Address, Amount, BlockTree, Header, Lottery, PosParams, PublicKey, Retarget, RulesVersion,
    Seal, SecretKey, SharedHeader, Signature, U256,
};
use synod_machine::{Bytes, PeerId, Rng, Time};

use super::case::{Case, PARTS, Parameter};
use super::model::{Measure, Model, Prepared};
use super::selfish::{MAIN_BLOCKS, main_blocks};
use super::tally::Tally;
use super::{Finding, Findings, GridProgress, Study};
use crate::Watch;
use crate::direct_replica::chain;
use crate::payer::signer;
use crate::stats::{Counts, Interval};

pub(super) const MODEL: Model = Model {
    name: "grinding",
    about: "A staker extends all its branches, and tries VARIANTS of each block. With a seed for \
            each epoch, THEORY is the bound q/(1 − q) on its share of the blocks.",
    measure: Measure::BoundedRevenue,
    parameters: &[
        Parameter::SHARE.within(0.0, SHARE_MAX),
        Parameter::LOTTERY,
        Parameter::VARIANTS.within(1.0, VARIANTS_MAX as f64),
        Parameter::BLOCKS.within(1.0, BLOCKS_MAX as f64),
    ],
    figures: &[MAIN_BLOCKS],
    prepare: |&case| {
        let share = case.rounded_share();
        let bound = (case.lottery == Lottery::Epoch).then(|| share / (1.0 - share));
        Prepared::new(bound, move |run| {
            let rng = Rng::new(run.seed, run.number, "grinding");
            let own = Race::new(case, rng).run(case.blocks, run.is_over)?;
            let chains = vec![Counts::new(own, case.blocks)];
            Some(Tally { attacker_blocks_paid: own, chains, ..Tally::default() })
        })
    },
};

/// The parameters of the simulation. All combinations of the lists are simulated.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GrindingGrid {
    /// The attacker's shares of the total stake, from 0 to [`SHARE_MAX`]. They are rounded to
    /// millionths.
    pub shares: Vec<f64>,
    /// From which seeds stakes draw.
    pub lotteries: Vec<Lottery>,
    /// The numbers of variants that the attacker tries for each block, from 1 to [`VARIANTS_MAX`].
    pub variants: Vec<u64>,
    /// The number of independent runs per cell, from 2 to [`RUNS_MAX`].
    pub runs: u64,
    /// The length of the public chain at the end of a run, from 1 to [`BLOCKS_MAX`].
    pub blocks: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

impl Default for GrindingGrid {
    fn default() -> Self {
        Self {
            shares: vec![0.1, 0.25, 0.35],
            lotteries: vec![Lottery::Epoch, Lottery::Parent],
            variants: vec![1, 1_000],
            runs: 20,
            blocks: 640,
            seed: 1,
        }
    }
}

/// The maximum share of the stake. With one half or more, an attacker needs no grinding.
pub const SHARE_MAX: f64 = 0.49;
/// The maximum number of variants of a block.
pub const VARIANTS_MAX: u64 = 10_000;
/// The maximum length of a run's chain.
pub const BLOCKS_MAX: u64 = 20_000;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum GrindingGridError {
    /// The number of blocks per run is out of range.
    #[error("invalid number of blocks per run, {got}: expected 1 to {BLOCKS_MAX}")]
    Blocks {
        /// The rejected value.
        got: u64,
    },
    /// A list of parameters is empty.
    #[error("empty grid: expected at least one share, one lottery and one number of variants")]
    Empty,
    /// The number of runs per cell is out of range.
    #[error("invalid number of runs per cell, {got}: expected 2 to {RUNS_MAX}")]
    Runs {
        /// The rejected value.
        got: u64,
    },
    /// A share is out of range.
    #[error("invalid attacker's share of the stake, {got}: expected 0 to {SHARE_MAX}")]
    Share {
        /// The rejected value.
        got: f64,
    },
    /// A number of variants is out of range.
    #[error("invalid number of variants, {got}: expected 1 to {VARIANTS_MAX}")]
    Variants {
        /// The rejected value.
        got: u64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GrindingGridReport {
    /// The simulated grid.
    pub grid: GrindingGrid,
    /// The cells, ordered by lottery, then variants, then share.
    pub cells: Vec<GrindingCell>,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// Whether no cell with [`Lottery::Epoch`] exceeds its bound, at 99 per cent confidence for
    /// each. False if there is no such cell, or if one is untested.
    pub is_as_expected: bool,
}

/// The results for one lottery, one number of variants and one share.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GrindingCell {
    /// From which seeds stakes draw.
    pub lottery: Lottery,
    /// The number of variants that the attacker tries for each block.
    pub variants: u64,
    /// The attacker's share of the total stake.
    pub share: f64,
    /// The number of completed runs.
    pub runs: u64,
    /// The number of the attacker's blocks in the public chains.
    pub own: u64,
    /// The number of all blocks in the public chains.
    pub blocks: u64,
    /// The attacker's share of the blocks; 0 without blocks.
    pub revenue: f64,
    /// The 99 per cent confidence interval of that share.
    pub interval: Interval,
    /// The share at which each of the attacker's blocks replaces an honest one, q/(1 − q). There is
    /// no bound for [`Lottery::Parent`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bound: Option<f64>,
}

impl GrindingCell {
    /// Whether the share of the blocks does not exceed the bound.
    pub fn is_as_expected(&self) -> bool {
        self.bound.is_none_or(|bound| self.interval.low <= bound)
    }

    /// Whether there is no bound, or the runs are too few or too short to test it.
    pub fn is_untested(&self) -> bool {
        self.bound.is_none_or(|bound| self.interval.is_too_wide_to_test(bound))
    }
}

impl GrindingGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        watch: &mut dyn FnMut(GridProgress) -> Watch,
    ) -> Result<GrindingGridReport, GrindingGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, GrindingGridError> {
        self.check()?;
        let case = Case { blocks: self.blocks, ..Case::default() };
        Ok(Study::new(&MODEL, case, self.runs..=self.runs, self.seed)
            .over(&self.lotteries, |case, lottery| case.lottery = lottery)
            .over(&self.variants, |case, variants| case.variants = variants)
            .over(&self.shares, |case, share| case.share = share))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> GrindingGridReport {
        let bounded = findings.cells.iter().filter(|found| found.expected.is_some()).count();
        GrindingGridReport {
            grid: self.clone(),
            cells: findings.cells.iter().map(cell).collect(),
            is_complete: findings.is_complete,
            is_as_expected: findings.is_as_expected() && findings.cells_tested() == bounded as u64,
        }
    }

    fn check(&self) -> Result<(), GrindingGridError> {
        if self.shares.is_empty() || self.lotteries.is_empty() || self.variants.is_empty() {
            return Err(GrindingGridError::Empty);
        }
        if let Some(&got) = self.shares.iter().find(|share| !(0.0..=SHARE_MAX).contains(*share)) {
            return Err(GrindingGridError::Share { got });
        }
        if let Some(&got) =
            self.variants.iter().find(|variants| !(1..=VARIANTS_MAX).contains(*variants))
        {
            return Err(GrindingGridError::Variants { got });
        }
        if !(1..=BLOCKS_MAX).contains(&self.blocks) {
            return Err(GrindingGridError::Blocks { got: self.blocks });
        }
        if !(2..=RUNS_MAX).contains(&self.runs) {
            return Err(GrindingGridError::Runs { got: self.runs });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> GrindingCell {
    GrindingCell {
        lottery: found.case.lottery,
        variants: found.case.variants,
        share: found.case.rounded_share(),
        runs: found.runs,
        own: found.tally.attacker_blocks_paid,
        blocks: main_blocks(&found.tally),
        revenue: found.value,
        interval: found.interval,
        bound: found.expected,
    }
}

/// The total stake.
const STAKE: u64 = PARTS;
/// The number of honest wallets. They share the rest of the stake equally.
const HONEST: u32 = 10;
/// The mean number of seconds from one honest network's block to the next.
const BLOCK_SECS: u64 = 10;
/// The depth below the public tip from which the attacker still extends blocks.
const DEPTH: u64 = 6;
/// The maximum number of branches that the attacker extends. The highest are kept.
const BRANCHES_MAX: usize = 1_000;

/// A wallet with its stake.
struct Wallet {
    key: PublicKey,
    address: Address,
    stake: Amount,
}

/// A block that the attacker extends, and the seed for its children.
struct Tip {
    header: SharedHeader,
    seed: Bytes<32>,
}

/// One run: a public chain that the attacker competes with.
struct Race {
    case: Case,
    pos: PosRule,
    tree: BlockTree,
    attacker: Wallet,
    honest: Vec<Wallet>,
    /// The last block of the public chain.
    public: SharedHeader,
    /// The attacker's own branches and the last public blocks.
    tips: Vec<Tip>,
    rng: Rng,
}

impl Race {
    fn new(case: Case, mut rng: Rng) -> Self {
        let params = PosParams {
            difficulty: STAKE * BLOCK_SECS,
            block_time_ms: BLOCK_SECS * 1_000,
            retarget: Retarget::Off,
            // As in new networks.
            stake_depth: 192,
            unbonding: 256,
            future_max_ms: 500,
            slasher: false,
            finder_share: 0,
        };
        // The runs differ in the id of the genesis, from which the first seed comes.
        let root = Bytes(core::array::from_fn(|_| rng.next_u64() as u8));
        let genesis =
            SharedHeader::from(Header { root, ..chain("grinding").block().header().clone() });
        let tree = BlockTree::new(genesis.clone(), U256::ZERO);
        let pos = PosRule::with_version(params, RulesVersion::NEWEST).with_lottery(case.lottery);
        let wallet = |secret: SecretKey, stake| Wallet {
            key: secret.public(),
            address: secret.address(),
            stake,
        };
        let honest_stake = Amount((STAKE - case.attacker()) / u64::from(HONEST));
        let mut race = Self {
            case,
            attacker: wallet(signer(PeerId(0)), Amount(case.attacker())),
            honest: (1..=HONEST).map(|user| wallet(signer(PeerId(user)), honest_stake)).collect(),
            public: genesis.clone(),
            tips: Vec::new(),
            pos,
            tree,
            rng,
        };
        race.add_tip(genesis);
        race
    }

    /// Runs until the public chain has this length. Returns the number of the attacker's blocks in
    /// it, or `None` if `is_over` was set.
    fn run(mut self, blocks: u64, is_over: &AtomicBool) -> Option<u64> {
        let mut second = 1;
        while self.public.height.0 < blocks {
            if is_over.load(Ordering::Relaxed) {
                return None;
            }
            self.grind(second);
            self.publish(second);
            self.mint_honestly(second);
            second += 1;
        }
        let chain =
            self.tree.ancestry(&self.public.id()).skip((self.public.height.0 - blocks) as usize);
        let own = chain.filter(
            |header| matches!(header.seal, Seal::Stake { key, .. } if key == self.attacker.key),
        );
        Some(own.count() as u64)
    }

    fn has_won(&self, wallet: &Wallet, seed: &Bytes<32>, second: u64) -> bool {
        let difficulty = self.pos.params().difficulty;
        self.pos
            .next_win(seed, &wallet.address, wallet.stake, difficulty, second..second + 1)
            .is_some()
    }

    /// A child of `parent`. Different values of `variant` give different blocks.
    fn child(
        &self,
        parent: &SharedHeader,
        key: PublicKey,
        second: u64,
        variant: u64,
    ) -> SharedHeader {
        let mut root = Bytes::ZERO;
        root.0[..8].copy_from_slice(&variant.to_le_bytes());
        let seal = Seal::Stake {
            key,
            difficulty: self.pos.params().difficulty,
            signature: Signature::NONE,
        };
        let height = parent.height.next();
        let time = Time::from_secs(second);
        SharedHeader::from(Header {
            parent: parent.id(),
            height,
            time,
            root,
            seal,
            ..Header::clone(parent)
        })
    }

    fn insert(&mut self, header: &SharedHeader) {
        if !self.tree.contains(&header.id()) {
            self.tree.insert(header.clone(), U256::from(1)).expect("the parent is in the tree");
        }
    }

    /// Adds a block that the attacker may extend. Most variants are never extended, so the tree
    /// gets them only if it is needed for the seed.
    fn add_tip(&mut self, header: SharedHeader) {
        let seed = match self.case.lottery {
            Lottery::Parent => header.id().0,
            Lottery::Epoch => {
                self.insert(&header);
                self.pos.seed_after(&self.tree, &header.id())
            }
        };
        self.tips.push(Tip { header, seed });
    }

    /// The attacker extends the branches on which it wins this second, the highest first, with all
    /// useful variants of a block.
    fn grind(&mut self, second: u64) {
        let is_winner = |tip: &&Tip| {
            tip.header.time < Time::from_secs(second)
                && self.has_won(&self.attacker, &tip.seed, second)
        };
        let parents: Vec<SharedHeader> =
            self.tips.iter().filter(is_winner).map(|tip| tip.header.clone()).collect();
        let tips_before = self.tips.len();
        for parent in parents {
            if self.tips.len() >= tips_before + BRANCHES_MAX {
                break;
            }
            self.insert(&parent);
            let mut variants = (0..self.case.variants)
                .map(|variant| self.child(&parent, self.attacker.key, second, variant));
            let useful: Vec<SharedHeader> = match self.case.lottery {
                Lottery::Parent => variants.collect(),
                // Two variants that add the same bit to the seed have the same future.
                Lottery::Epoch => {
                    let bit = |block: &SharedHeader| block.id().0.0[0] & 1;
                    let first = variants.next().expect("there is at least one variant");
                    let other = variants.find(|block| bit(block) != bit(&first));
                    core::iter::once(first).chain(other).collect()
                }
            };
            useful.into_iter().for_each(|block| self.add_tip(block));
        }
        let lowest = self.public.height.0.saturating_sub(DEPTH);
        self.tips.retain(|tip| tip.header.height.0 >= lowest);
        self.tips.sort_by_key(|tip| Reverse(tip.header.height));
        self.tips.truncate(BRANCHES_MAX);
    }

    /// The attacker publishes its longest branch if it is longer than the public one.
    fn publish(&mut self, second: u64) {
        let Some(longest) = self.tips.iter().map(|tip| tip.header.height).max() else { return };
        if longest <= self.public.height {
            return;
        }
        let candidates = self.tips.iter().filter(|tip| tip.header.height == longest);
        let best = candidates.max_by_key(|tip| self.wins_in_decided_epoch(&tip.header, second));
        self.public = best.expect("there is a longest branch").header.clone();
        self.insert(&self.public.clone());
    }

    /// If a block is the last of an epoch, the number of the attacker's wins in the epoch that will
    /// draw from its seed.
    fn wins_in_decided_epoch(&self, header: &SharedHeader, second: u64) -> usize {
        let epoch_blocks = self.pos.epoch_blocks();
        if self.case.lottery == Lottery::Parent || !header.height.0.is_multiple_of(epoch_blocks) {
            return 0;
        }
        let seed = self.pos.seed_of_epoch(&self.tree, header);
        let epoch_secs = epoch_blocks * BLOCK_SECS;
        let seconds = second + epoch_secs..second + 2 * epoch_secs;
        seconds.filter(|second| self.has_won(&self.attacker, &seed, *second)).count()
    }

    /// The first honest wallet that wins this second makes the next public block. Which is first
    /// depends on the run.
    fn mint_honestly(&mut self, second: u64) {
        if self.public.time >= Time::from_secs(second) {
            return;
        }
        let seed = self.pos.seed_after(&self.tree, &self.public.id());
        let winners = self.honest.iter().filter(|wallet| self.has_won(wallet, &seed, second));
        let winners: Vec<PublicKey> = winners.map(|wallet| wallet.key).collect();
        if winners.is_empty() {
            return;
        }
        let first = winners[self.rng.below(winners.len() as u64) as usize];
        let parent = self.public.clone();
        let variant = self.rng.next_u64();
        self.public = self.child(&parent, first, second, variant);
        self.insert(&self.public.clone());
        self.add_tip(self.public.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revenue(lottery: Lottery, variants: u64, share: f64) -> GrindingCell {
        let grid = GrindingGrid {
            shares: vec![share],
            lotteries: vec![lottery],
            variants: vec![variants],
            runs: 4,
            blocks: 300,
            seed: 7,
        };
        grid.run(2, &mut |_| Watch::GoOn).expect("a valid grid").cells.remove(0)
    }

    #[test]
    fn variants_win_a_chain_that_draws_from_the_parent_and_nothing_in_epochs() {
        let ground = revenue(Lottery::Parent, 1_000, 0.1);
        assert!(ground.revenue > 0.9, "{ground:?}");
        let epoch = revenue(Lottery::Epoch, 1_000, 0.1);
        assert!(epoch.revenue < 0.15 && epoch.is_as_expected(), "{epoch:?}");
    }
}
