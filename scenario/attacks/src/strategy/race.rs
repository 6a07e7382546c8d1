//! A race of two conflicting transactions (Karame, Androulaki and Capkun 2012, "Double-spending
//! fast payments in Bitcoin", section 3). The merchant's node receives the payment and, at the same
//! time, all others receive the conflicting one.
//!
//! There is no secret mining: the attacker mines on the public chain and includes the conflicting
//! transaction. Each node receives the others' blocks after the delay and, of two branches with
//! equal work, follows the one that it received first. Once all nodes are on one branch and no
//! block is in transit, the outcome is final. The run ends then or, if that branch has the payment,
//! when the merchant has delivered. Without a delay, there is only one branch, and a merchant that
//! waits for a confirmation cannot be deceived. With a delay, a confirmed payment is reversed if
//! the other nodes' branch happens to overtake the merchant's.

use std::collections::VecDeque;
use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Time};
use synod_scenario::trial::Race;

use super::{
    AttackOutcome, AttackParams, CONFIRMATIONS, DELAY_MAX, FIGURES, MERCHANT_SHARE, PARTS, RUNS,
    SHARES,
};
use crate::direct_replica::{BLOCK_TIME, BLOCKS_MAX, BlockInTransit, DirectReplica, race};
use crate::private_mining::DuelSetup;
use crate::{Axis, Measure, Model, Parameter};

pub(crate) static MODEL: Model = Model {
    name: "race",
    about: "The merchant's node gets the payment, and all others get the conflicting one. There is \
            no closed form with a delay. MAJORITY THEORY is the chance of a secret branch.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[
        CONFIRMATIONS,
        Parameter::SHARE,
        Parameter::MERCHANT_SHARE,
        Parameter::DELAY.within(0.0, DELAY_MAX),
    ],
    figures: FIGURES,
    axes: || {
        vec![
            Axis::Share(SHARES.into()),
            Axis::MerchantShare(vec![MERCHANT_SHARE]),
            Axis::Confirmations(vec![0, 1, 2, 6]),
            // No delay; Bitcoin's delay by Decker and Wattenhofer 2013, 12.6 s of ten minutes; and
            // half a block time.
            Axis::Delay(vec![0.0, 0.021, 0.5]),
        ]
    },
    runs: RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |case| {
        let params = AttackParams::of(case);
        // The next block decides, so only a merchant that waits for none can lose.
        let elsewhere = (params.others + params.attacker) as f64 / PARTS as f64;
        let expected = if case.confirmations == 0 { elsewhere } else { 0.0 };
        let expected = (case.delay == 0.0).then_some(expected);
        params.prepare(MODEL.name, expected, run)
    },
};

/// The index of the merchant's node.
const MERCHANT: usize = 0;
/// The number of other honest nodes, which have equal hash power. With the merchant's node, there
/// are five honest nodes, as many as `synod up` starts.
const OTHERS: u64 = 4;
/// The index of the attacker's node.
const ATTACKER: usize = 1 + OTHERS as usize;

/// Simulates one attack.
fn run(setup: &DuelSetup, seed: u64, params: &AttackParams) -> AttackOutcome {
    let mut mesh = Mesh::new(setup, seed, params);
    let mut is_delivered = params.confirmations == 0;
    loop {
        mesh.step();
        // The first block of each branch contains one of the two transactions.
        let merchant = &mesh.peers[MERCHANT];
        let has_payment = merchant.has_confirmed(&setup.payment);
        is_delivered |= merchant.height() >= params.confirmations && has_payment;
        if mesh.is_agreed() && (is_delivered || !has_payment) {
            let is_undone = merchant.has_confirmed(&setup.conflicting_payment);
            assert!(
                is_undone != has_payment,
                "exactly one of the two transactions must be confirmed"
            );
            let attacker_blocks = mesh.attacker_blocks;
            return AttackOutcome {
                is_delivered,
                is_undone,
                depth: merchant.depth,
                attacker_blocks,
                attacker_blocks_paid: merchant.blocks_of(PeerId(ATTACKER as u32)),
            };
        }
    }
}

/// Fully connected nodes that receive each other's blocks after a delay.
struct Mesh {
    peers: Vec<DirectReplica>,
    race: Race,
    delay: Duration,
    now: Time,
    /// The time at which the next block is found.
    tick: Time,
    /// Blocks that the other nodes have not received yet.
    in_transit: VecDeque<BlockInTransit>,
    /// The number of blocks that the attacker found.
    attacker_blocks: u64,
}

impl Mesh {
    fn new(setup: &DuelSetup, seed: u64, params: &AttackParams) -> Self {
        let each = params.others / OTHERS;
        let rest = params.others - each * (OTHERS - 1);
        let mut race =
            race(&setup.chain, seed, &[params.merchant, rest, each, each, each, params.attacker]);
        let now = Time::ZERO;
        let tick = now + race.wait();
        let mut peers: Vec<DirectReplica> = (0..=ATTACKER)
            .map(|index| DirectReplica::new(&setup.chain, PeerId(index as u32)))
            .collect();
        for (index, peer) in peers.iter_mut().enumerate() {
            peer.submit(
                now,
                if index == MERCHANT { &setup.payment } else { &setup.conflicting_payment },
            );
        }
        let delay = BLOCK_TIME.mul_f64(params.delay);
        Self { peers, race, delay, now, tick, in_transit: VecDeque::new(), attacker_blocks: 0 }
    }

    /// Delivers the oldest block in transit or mines the next one, whichever happens first.
    fn step(&mut self) {
        if self.in_transit.front().is_some_and(|next| next.arrives_at <= self.tick)
            && let Some(BlockInTransit { arrives_at, finder, block }) = self.in_transit.pop_front()
        {
            self.now = arrives_at;
            let from = self.peers[finder].own;
            for peer in self.peers.iter_mut().filter(|peer| peer.own != from) {
                peer.receive_block(arrives_at, from, &block);
            }
            return;
        }
        self.now = self.tick;
        self.tick = self.now + self.race.wait();
        let nonce = self.race.draw_nonce();
        let finder = self.race.winner().0 as usize;
        self.attacker_blocks += u64::from(finder == ATTACKER);
        let block = self.peers[finder].mine(self.now, nonce);
        assert!(
            block.height().0 < BLOCKS_MAX as u64,
            "the race exceeded the maximum length of a branch"
        );
        self.in_transit.push_back(BlockInTransit {
            arrives_at: self.now + self.delay,
            finder,
            block,
        });
    }

    /// Whether all nodes have the same tip, above the genesis, and no block is in transit.
    fn is_agreed(&self) -> bool {
        let tip = self.peers[MERCHANT].tip();
        self.in_transit.is_empty()
            && self.peers[MERCHANT].height() > 0
            && self.peers.iter().all(|peer| peer.tip() == tip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a number of attacks. Returns in how many the merchant delivered, and how many
    /// succeeded.
    fn count(params: &AttackParams, attacks: u64) -> (usize, usize) {
        let setup = DuelSetup::new();
        let outcomes: Vec<AttackOutcome> =
            (0..attacks).map(|seed| run(&setup, seed, params)).collect();
        let successes =
            outcomes.iter().filter(|outcome| outcome.is_delivered && outcome.is_undone).count();
        (outcomes.iter().filter(|outcome| outcome.is_delivered).count(), successes)
    }

    #[test]
    fn the_payment_stays_confirmed_only_if_the_merchants_peer_finds_blocks() {
        assert_eq!(count(&AttackParams::new(0.0, 1.0, 0, 0.0, 0.5), 50), (50, 0));
        assert_eq!(count(&AttackParams::new(0.0, 0.0, 0, 0.0, 0.5), 50), (50, 50));
        assert_eq!(count(&AttackParams::new(0.0, 1.0, 6, 0.0, 0.5), 50), (50, 0));
        assert_eq!(
            count(&AttackParams::new(0.1, 0.0, 1, 0.0, 0.5), 50),
            (0, 0),
            "a merchant that waits for a confirmation must not deliver"
        );
    }

    #[test]
    fn a_payment_with_one_confirmation_is_reverted_only_if_blocks_are_delayed() {
        let (delivered, successes) = count(&AttackParams::new(0.1, 0.2, 1, 0.0, 0.0), 200);
        assert!(delivered > 0 && successes == 0, "{delivered} {successes}");
        let (delivered, successes) = count(&AttackParams::new(0.1, 0.2, 1, 0.0, 0.5), 200);
        assert!(0 < successes && successes < delivered, "{delivered} {successes}");
    }
}
