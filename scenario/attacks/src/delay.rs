//! A double spend against honest miners that receive each other's blocks after a delay. Some honest
//! blocks therefore become stale, while the attacker mines alone and loses none.
//!
//! The model has many small honest miners, which all receive a block at the same moment. A miner
//! could only build on a block that the others lack if it found two in a row, which is rare. A few
//! replicas represent the miners: a randomly drawn replica that has no block in transit mines the
//! next honest block. The other replicas and the merchant, which does not mine, receive the block
//! after the delay. Of competing branches with equal work, each replica follows the one that it
//! received first. The attacker receives honest blocks at once, so it knows when its branch is
//! longer.

use std::collections::VecDeque;
use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};
use synod_scenario::theory::DuelParams;
use synod_scenario::trial::Race;

use crate::direct_replica::{BLOCK_TIME, BLOCKS_MAX, BlockInTransit, DirectReplica, race};
use crate::private_mining::{DuelOutcome, DuelSetup};

/// The number of replicas that represent the honest miners. At the longest permitted delay, one
/// block time, the probability of nine or more blocks in transit is about one in a million.
const MINERS: usize = 9;

/// The result of a double spend and the number of stale honest blocks.
pub(crate) struct DelayedOutcome {
    pub(crate) outcome: DuelOutcome,
    pub(crate) stale: u64,
}

/// Simulates one double spend. `delay` is in block times.
pub(crate) fn run_double_spend(
    setup: &DuelSetup,
    seed: u64,
    params: &DuelParams,
    delay: f64,
) -> DelayedOutcome {
    let mut attack = DoubleSpend::new(setup, seed, params, BLOCK_TIME.mul_f64(delay));
    attack.begin();
    loop {
        let next_block_at = attack.now + attack.race.wait();
        while let Some(at) =
            attack.in_transit.front().map(|next| next.arrives_at).filter(|at| *at <= next_block_at)
        {
            attack.now = at;
            attack.deliver();
            if let Some(is_ahead) = attack.decision() {
                return attack.end(is_ahead);
            }
        }
        attack.now = next_block_at;
        attack.find_block();
        if let Some(is_ahead) = attack.decision() {
            return attack.end(is_ahead);
        }
    }
}

struct DoubleSpend<'a> {
    setup: &'a DuelSetup,
    params: &'a DuelParams,
    delay: Duration,
    race: Race,
    /// Selects the honest miner that finds the next block.
    finder: Rng,
    now: Time,
    attacker: DirectReplica,
    merchant: DirectReplica,
    miners: Vec<DirectReplica>,
    /// Blocks that the other miners have not received yet.
    in_transit: VecDeque<BlockInTransit>,
    /// The height of the highest honest block.
    honest_height: u64,
    /// The number of honest blocks found.
    honest_found: u64,
}

const MERCHANT: PeerId = PeerId(0);
const ATTACKER: PeerId = PeerId(1);
const FIRST_MINER: u32 = 2;

impl<'a> DoubleSpend<'a> {
    fn new(setup: &'a DuelSetup, seed: u64, params: &'a DuelParams, delay: Duration) -> Self {
        let chain = &setup.chain;
        let miner = |index: usize| DirectReplica::new(chain, PeerId(FIRST_MINER + index as u32));
        Self {
            setup,
            params,
            delay,
            race: race(chain, seed, &[params.honest, params.attacker]),
            finder: Rng::new(seed, 0, "finder"),
            now: Time::ZERO,
            attacker: DirectReplica::new(chain, ATTACKER),
            merchant: DirectReplica::new(chain, MERCHANT),
            miners: (0..MINERS).map(miner).collect(),
            in_transit: VecDeque::new(),
            honest_height: 0,
            honest_found: 0,
        }
    }

    fn begin(&mut self) {
        self.now = self.setup.mine_lead(self.params, &mut self.race, &mut self.attacker);
        for honest in self.miners.iter_mut().chain([&mut self.merchant]) {
            honest.submit(self.now, &self.setup.payment);
        }
    }

    /// Draws who finds the next block, the honest side or the attacker, and mines it.
    fn find_block(&mut self) {
        let nonce = self.race.draw_nonce();
        if self.race.winner() == ATTACKER {
            self.attacker.mine(self.now, nonce);
            return;
        }
        let is_idle = |index: &usize| self.in_transit.iter().all(|sent| sent.finder != *index);
        let idle: Vec<usize> = (0..MINERS).filter(is_idle).collect();
        let index = self
            .finder
            .pick(&idle)
            .copied()
            .unwrap_or_else(|| self.finder.below(MINERS as u64) as usize);
        let block = self.miners[index].mine(self.now, nonce);
        self.honest_height = self.honest_height.max(block.height().0);
        self.honest_found += 1;
        self.in_transit.push_back(BlockInTransit {
            arrives_at: self.now + self.delay,
            finder: index,
            block,
        });
    }

    /// Delivers the oldest block in transit to all other honest replicas.
    fn deliver(&mut self) {
        let BlockInTransit { finder, block, .. } =
            self.in_transit.pop_front().expect("a block is in transit");
        let from = self.miners[finder].own;
        let others = self.miners.iter_mut().filter(|miner| miner.own != from);
        for honest in others.chain([&mut self.merchant]) {
            honest.receive_block(self.now, from, &block);
        }
    }

    /// Returns `Some(true)` if the attacker's branch is longer than every honest one, and
    /// `Some(false)` if the attacker gives up. Returns `None` before the merchant has handed over
    /// the goods and while the race is undecided.
    fn decision(&self) -> Option<bool> {
        let honest = self.honest_height;
        let attacker = self.attacker.height();
        assert!(
            honest.max(attacker) < BLOCKS_MAX as u64,
            "the race exceeds the maximum chain length"
        );
        if self.merchant.height() < self.params.confirmations {
            return None;
        }
        if attacker > honest {
            return Some(true);
        }
        (honest - attacker >= self.params.behind_max).then_some(false)
    }

    fn end(mut self, is_ahead: bool) -> DelayedOutcome {
        let attacker = self.attacker.height();
        let is_reversed =
            is_ahead && self.setup.publish_branch(self.now, &mut self.attacker, &mut self.merchant);
        let depth = if is_reversed { self.merchant.depth } else { 0 };
        let outcome =
            DuelOutcome { is_reversed, depth, honest: self.honest_found, attacker, at: self.now };
        DelayedOutcome { outcome, stale: self.honest_found - self.honest_height }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::theory::Wait;

    const PARAMS: DuelParams = DuelParams {
        honest: 3,
        attacker: 1,
        confirmations: 3,
        in_hand: 1,
        wait: Wait::Raced,
        behind_max: 6,
    };

    /// The number of stale honest blocks in 100 double spends.
    fn stale_blocks(delay: f64) -> u64 {
        let setup = DuelSetup::new();
        (0..100).map(|seed| run_double_spend(&setup, seed, &PARAMS, delay).stale).sum()
    }

    #[test]
    fn without_a_delay_many_miners_give_the_same_result_as_one_replica() {
        let setup = DuelSetup::new();
        for seed in 0..100 {
            assert_eq!(
                run_double_spend(&setup, seed, &PARAMS, 0.0).outcome,
                setup.run(seed, &PARAMS),
                "seed {seed}"
            );
        }
    }

    #[test]
    fn only_delayed_blocks_become_stale() {
        assert_eq!(stale_blocks(0.0), 0);
        let few = stale_blocks(0.05);
        let many = stale_blocks(0.5);
        assert!(0 < few && few < many, "{few}, {many}");
    }

    #[test]
    fn an_attacker_with_a_longer_branch_reverts_the_merchants_blocks() {
        let params = DuelParams { in_hand: 60, ..PARAMS };
        let DelayedOutcome { outcome, .. } = run_double_spend(&DuelSetup::new(), 1, &params, 0.5);
        assert!(outcome.is_reversed, "{outcome:?}");
        assert_eq!(outcome.depth, 3, "the merchant's three blocks must be dropped");
    }

    #[test]
    fn an_attacker_without_hash_power_gives_up_at_the_configured_deficit() {
        let params = DuelParams { attacker: 0, ..PARAMS };
        let DelayedOutcome { outcome, stale } =
            run_double_spend(&DuelSetup::new(), 1, &params, 0.5);
        assert!(!outcome.is_reversed, "{outcome:?}");
        assert_eq!((outcome.attacker, outcome.honest - stale, outcome.depth), (1, 7, 0));
    }

    #[test]
    fn a_seed_determines_the_duel() {
        let setup = DuelSetup::new();
        let outcomes = |from: u64| {
            (from..from + 8)
                .map(|seed| run_double_spend(&setup, seed, &PARAMS, 0.3).outcome)
                .collect::<Vec<_>>()
        };
        assert_eq!(outcomes(1), outcomes(1));
        assert_ne!(outcomes(1), outcomes(100));
    }
}
