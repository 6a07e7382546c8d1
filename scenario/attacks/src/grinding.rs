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

use std::cmp::Reverse;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_consensus::PosRule;
use synod_consensus::engine::Makers;
use synod_ledger::{
    Address, Amount, BlockTree, Header, Lottery, PosParams, PublicKey, Retarget, RulesVersion,
    Seal, SecretKey, SharedHeader, Signature, U256,
};
use synod_machine::{Bytes, PeerId, Rng, Time};
use synod_scenario::keys::signer;
use synod_scenario::stats::Counts;

use super::case::{Case, PARTS, Parameter};
use super::grid::Axis;
use super::model::{Measure, Model, Prepared, Runs};
use super::selfish::MAIN_BLOCKS;
use super::tally::Tally;
use crate::direct_replica::chain;

pub(crate) static MODEL: Model = Model {
    name: "grinding",
    about: "A staker extends all its branches, and tries VARIANTS of each block. With a seed for \
            each epoch, THEORY is the bound q/(1 − q) on its share of the blocks.",
    makers: Makers::Stakers,
    measure: Measure::BoundedRevenue,
    parameters: &[
        Parameter::SHARE.within(0.0, SHARE_MAX),
        Parameter::LOTTERY,
        Parameter::VARIANTS.within(1.0, VARIANTS_MAX as f64),
        Parameter::BLOCKS.within(1.0, BLOCKS_MAX as f64),
    ],
    figures: &[MAIN_BLOCKS],
    axes: || {
        vec![
            Axis::Lottery(vec![Lottery::Epoch, Lottery::Parent]),
            Axis::Variants(vec![1, 1_000]),
            Axis::Share(vec![0.1, 0.25, 0.35]),
            // Ten epochs.
            Axis::Blocks(vec![640]),
        ]
    },
    runs: Runs::Exactly(20),
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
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

/// The maximum share of the stake. With one half or more, an attacker needs no grinding.
pub const SHARE_MAX: f64 = 0.49;
/// The maximum number of variants of a block.
pub const VARIANTS_MAX: u64 = 10_000;
/// The maximum length of a run's chain.
pub const BLOCKS_MAX: u64 = 20_000;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;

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
        let pos = PosRule::new(params, RulesVersion::NEWEST).with_lottery(case.lottery);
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
    use super::super::{Finding, Study};
    use super::*;
    use synod_scenario::Watch;

    fn revenue(lottery: Lottery) -> Finding {
        let case = Case { share: 0.1, lottery, variants: 1_000, blocks: 300, ..Case::default() };
        let findings = Study::new(&MODEL, case, 4..=4, 7).run(2, &mut |_| Watch::GoOn);
        findings.expect("the case is valid").cells.remove(0)
    }

    #[test]
    fn variants_win_a_chain_that_draws_from_the_parent_and_nothing_in_epochs() {
        let ground = revenue(Lottery::Parent);
        assert!(ground.value > 0.9, "{ground:?}");
        let epoch = revenue(Lottery::Epoch);
        assert!(epoch.value < 0.15 && epoch.is_as_expected, "{epoch:?}");
    }
}
