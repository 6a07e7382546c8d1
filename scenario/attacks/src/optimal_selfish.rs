//! Selfish mining by the best [`policy`], with real replicas.
//!
//! Unlike Eyal and Sirer's pool, this one may go on mining while it is behind. Its replica would
//! follow the longer branch, so it gets the public blocks only when the pool adopts them.
//!
//! Two replicas stand for the honest miners, as in [`selfish`]. In a match, the one
//! that has not found the last block receives the pool's block first.

mod policy;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_ledger::Block;
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::theory;

use self::policy::{Action, Fork, Policy, State};
use super::case::{Case, PARTS, Parameter, parts};
use super::model::{Measure, Model, Prepared};
use super::selfish::{self, POOL};
use super::tally::Tally;
use crate::direct_replica::{DirectReplica, chain, race};

pub(crate) static MODEL: Model = Model {
    name: "optimal",
    about: "The pool follows the best policy of the decision process of Sapirshtein, Sompolinsky \
            and Zohar 2016. In a tie, the share GAMMA of the honest miners joins it. THEORY is the \
            revenue of the solved process, and EYAL SIRER that of their simpler strategy.",
    makers: Makers::Miners,
    measure: Measure::Revenue,
    parameters: &[
        // A larger pool often has longer branches than the process allows for.
        Parameter::ALPHA.within(0.0, 0.45),
        Parameter::GAMMA,
        Parameter::BLOCKS.within(1.0, selfish::BLOCKS_MAX as f64),
    ],
    figures: &[
        selfish::MAIN_BLOCKS,
        ("eyal_sirer", |case, _| Some(theory::selfish_revenue(case.share, case.gamma))),
    ],
    axes: selfish::axes,
    runs: selfish::RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |&case| {
        let chain = chain("selfish");
        let policy = Policy::solve(case.rounded_share(), case.gamma);
        Prepared::new(Some(policy.revenue), move |run| {
            play(&chain, &policy, &case, selfish::seed_of(&case, run), run.is_over)
        })
    },
};

/// Plays until the case's blocks are found and the pool has adopted the public chain.
fn play(
    chain: &Arc<Chain>,
    policy: &Policy,
    case: &Case,
    seed: u64,
    is_over: &AtomicBool,
) -> Option<Tally> {
    let mut race = race(chain, seed, &[case.attacker(), PARTS - case.attacker()]);
    let mut split = Rng::new(seed, 0, "split");
    let mut miners = Miners::new(chain);
    let mut tally = Tally::default();
    while !is_over.load(Ordering::Relaxed) {
        miners.now = miners.now + race.wait();
        let nonce = race.draw_nonce();
        if race.winner() == POOL {
            tally.attacker_blocks += 1;
            miners.pool_finds(nonce);
        } else {
            tally.honest_blocks += 1;
            let joins_pool = miners.fork == Fork::Active && split.below(PARTS) < parts(case.gamma);
            miners.others_find(nonce, joins_pool);
        }
        let action = policy.action(miners.state());
        miners.follow(action);
        if action == Action::Adopt && tally.attacker_blocks + tally.honest_blocks >= case.blocks {
            return Some(selfish::with_rewards(tally, &miners.far));
        }
    }
    None
}

struct Miners {
    now: Time,
    pool: DirectReplica,
    /// The honest miners that mine on the pool's branch after a match.
    near: DirectReplica,
    /// The other honest miners.
    far: DirectReplica,
    /// The height of the last common block.
    base: u64,
    /// The honest blocks above it.
    public: Vec<Block>,
    withheld: VecDeque<Block>,
    fork: Fork,
}

impl Miners {
    fn new(chain: &Arc<Chain>) -> Self {
        let [pool, near, far] =
            [POOL, PeerId(1), PeerId(2)].map(|it| DirectReplica::new(chain, it));
        Self {
            now: Time::ZERO,
            pool,
            near,
            far,
            base: 0,
            public: Vec::new(),
            withheld: VecDeque::new(),
            fork: Fork::Irrelevant,
        }
    }

    fn state(&self) -> State {
        let [own, public] = [&self.pool, &self.far].map(|it| (it.height() - self.base) as usize);
        State { own, public, fork: self.fork }
    }

    fn pool_finds(&mut self, nonce: u64) {
        self.withheld.push_back(self.pool.mine(self.now, nonce));
        if self.fork == Fork::Relevant {
            self.fork = Fork::Irrelevant;
        }
    }

    /// The finder is `far` afterwards, and `near` has not received the block yet.
    fn others_find(&mut self, nonce: u64, joins_pool: bool) {
        if joins_pool {
            std::mem::swap(&mut self.near, &mut self.far);
            self.base = self.far.height();
            self.public.clear();
        }
        self.public.push(self.far.mine(self.now, nonce));
        self.fork = Fork::Relevant;
    }

    fn follow(&mut self, action: Action) {
        if action == Action::Match {
            self.publish_up_to(self.far.height());
            self.fork = Fork::Active;
        }
        if let Some(last) = self.public.last() {
            self.near.receive_block(self.now, self.far.own, last);
        }
        match action {
            Action::Adopt => {
                self.withheld.clear();
                for block in &self.public {
                    self.pool.receive_block(self.now, self.far.own, block);
                }
                assert_eq!(self.pool.tip(), self.far.tip(), "the pool must follow a longer branch");
            }
            Action::Override => self.publish_up_to(self.far.height() + 1),
            Action::Match | Action::Wait => return,
        }
        assert_eq!(self.near.tip(), self.far.tip(), "the honest miners must agree again");
        self.base = self.far.height();
        self.public.clear();
        self.fork = Fork::Irrelevant;
    }

    fn publish_up_to(&mut self, height: u64) {
        let count = self.withheld.iter().take_while(|block| block.height().0 <= height).count();
        for block in self.withheld.drain(..count) {
            self.near.receive_block(self.now, POOL, &block);
            self.far.receive_block(self.now, POOL, &block);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Study;
    use super::*;
    use synod_scenario::Watch;

    #[test]
    fn replicas_earn_what_the_process_promises_and_more_than_eyal_and_sirer() {
        let case = Case { share: 0.4, gamma: 0.5, blocks: 1_500, ..Case::default() };
        let findings = Study::new(&MODEL, case, 20..=20, 1).run(2, &mut |_| Watch::GoOn);
        let found = findings.expect("the case is valid").cells.remove(0);
        assert!(found.interval.contains(0.5725), "{:?}", found.interval);
        assert!(!found.interval.contains(0.5256), "{:?}", found.interval);
    }
}
