//! One run of selfish mining: the pool's replica, the two honest replicas, and the order in which
//! they receive blocks.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_consensus::Chain;
use synod_consensus::adversary::{SelfishAction, SelfishMining};
use synod_ledger::Block;
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::trial::Race;

use super::{POOL, with_rewards};
use crate::Case;
use crate::case::{PARTS, parts};
use crate::direct_replica::{BLOCKS_MAX, DirectReplica, race};
use crate::tally::Tally;

/// Simulates until the case's blocks are found and all replicas are on one chain. Returns `None` if
/// `is_over` was set.
pub(super) fn mine(
    chain: &Arc<Chain>,
    case: &Case,
    seed: u64,
    is_over: &AtomicBool,
) -> Option<Tally> {
    let mut run = Run::new(chain, case, seed);
    while run.mined.attacker_blocks + run.mined.honest_blocks < case.blocks
        || !run.selfish.has_no_branch()
    {
        if is_over.load(Ordering::Relaxed) {
            return None;
        }
        run.tick();
    }
    Some(with_rewards(run.mined, &run.far))
}

struct Run {
    race: Race,
    /// Selects the honest replica that finds the next block while the two have different tips.
    split: Rng,
    gamma: u64,
    now: Time,
    pool: DirectReplica,
    /// The honest replica that receives the pool's blocks before competing honest blocks.
    near: DirectReplica,
    /// The honest replica that receives honest blocks before the pool's competing blocks.
    far: DirectReplica,
    selfish: SelfishMining,
    /// The pool's unpublished blocks.
    withheld: VecDeque<Block>,
    mined: Tally,
}

const NEAR: PeerId = PeerId(1);
const FAR: PeerId = PeerId(2);

impl Run {
    fn new(chain: &Arc<Chain>, case: &Case, seed: u64) -> Self {
        Self {
            race: race(chain, seed, &[case.attacker(), PARTS - case.attacker()]),
            split: Rng::new(seed, 0, "split"),
            gamma: parts(case.gamma),
            now: Time::ZERO,
            pool: DirectReplica::new(chain, POOL),
            near: DirectReplica::new(chain, NEAR),
            far: DirectReplica::new(chain, FAR),
            selfish: SelfishMining::default(),
            withheld: VecDeque::new(),
            mined: Tally::default(),
        }
    }

    /// Mines and delivers the next block.
    fn tick(&mut self) {
        assert!(
            self.pool.height() < BLOCKS_MAX as u64,
            "the branch exceeds the maximum chain length"
        );
        self.now = self.now + self.race.wait();
        let nonce = self.race.draw_nonce();
        match self.race.winner() {
            POOL => self.pool_finds(nonce),
            _ => self.others_find(nonce),
        }
        self.check();
    }

    fn pool_finds(&mut self, nonce: u64) {
        self.mined.attacker_blocks += 1;
        self.mined.ties.pool += u64::from(self.selfish.is_tie());
        self.withheld.push_back(self.pool.mine(self.now, nonce));
        let action = self.selfish.on_own_block();
        for block in self.release(action) {
            self.near.receive_block(self.now, POOL, &block);
            self.far.receive_block(self.now, POOL, &block);
        }
    }

    fn others_find(&mut self, nonce: u64) {
        self.mined.honest_blocks += 1;
        let is_near = self.near.tip() != self.far.tip() && self.split.below(PARTS) < self.gamma;
        if self.selfish.is_tie() {
            let ties = &mut self.mined.ties;
            *(if is_near { &mut ties.others_on_pool } else { &mut ties.others_on_others }) += 1;
        }
        let finder = if is_near { &mut self.near } else { &mut self.far };
        let block = finder.mine(self.now, nonce);
        let from = finder.own;
        self.pool.receive_block(self.now, from, &block);
        let action = self.selfish.on_others_block();
        let answer = self.release(action);
        // The replica that found the block receives it again and ignores it.
        answer.iter().for_each(|answer| self.near.receive_block(self.now, POOL, answer));
        self.near.receive_block(self.now, from, &block);
        self.far.receive_block(self.now, from, &block);
        answer.iter().for_each(|answer| self.far.receive_block(self.now, POOL, answer));
    }

    /// Takes the blocks that the pool now publishes out of `withheld` and returns them.
    fn release(&mut self, action: SelfishAction) -> Vec<Block> {
        match action {
            SelfishAction::Adopt => {
                assert!(
                    self.withheld.is_empty(),
                    "the pool must publish its branch before it gives up"
                );
                Vec::new()
            }
            SelfishAction::Hold => Vec::new(),
            SelfishAction::PublishAll => self.withheld.drain(..).collect(),
            SelfishAction::PublishFirst => self.withheld.pop_front().into_iter().collect(),
        }
    }

    /// Checks that the replicas' chains agree with the state of the pool's algorithm.
    fn check(&self) {
        let lead = self.pool.height() - self.far.height();
        assert_eq!(
            lead,
            self.selfish.lead(),
            "the pool's chain must have the lead that its algorithm assumes"
        );
        assert_eq!(
            self.near.height(),
            self.far.height(),
            "both honest replicas must have all public blocks"
        );
        if self.selfish.has_no_branch() {
            assert_eq!(
                self.pool.tip(),
                self.far.tip(),
                "the pool must adopt the public chain if it has no branch"
            );
            assert_eq!(
                self.near.tip(),
                self.far.tip(),
                "honest replicas must agree if the pool has no branch"
            );
        }
        if self.selfish.is_tie() {
            assert_eq!(
                self.near.tip(),
                self.pool.tip(),
                "`near` must have received the pool's block first"
            );
            assert_ne!(
                self.far.tip(),
                self.pool.tip(),
                "`far` must have received the honest block first"
            );
        }
    }
}
