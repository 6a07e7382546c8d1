//! A double spend as a race between two proof-of-work replicas: the merchant's, which has the
//! honest hash power, and the attacker's, which mines a private branch (Nakamoto 2008, section 11;
//! Rosenfeld 2014, sections 3 to 5).
//!
//! The attacker's branch forks off below the merchant's payment and contains a conflicting
//! transaction that spends the same UTXO. The merchant delivers the goods after a number of
//! confirmations. From that moment the attacker publishes its branch as soon as it has more work.
//! The merchant's replica then synchronises and reorganises as it would with any other node. This
//! module calls such a race a duel.
//!
//! No network is simulated: the replicas are partitioned until the attacker publishes, and messages
//! then take no time.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_ledger::{Amount, Coin, OutPoint, PaymentBuilder, SecretKey, Tx};
use synod_machine::{PeerId, Time};
use synod_scenario::keys::key;
use synod_scenario::theory::{DuelParams, Wait};
use synod_scenario::trial::Race;

use crate::direct_replica::{
    BLOCK_TIME, BLOCKS_MAX, DirectReplica, LEDGER, chain, exchange_chains, race,
};

/// The result of a duel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DuelOutcome {
    /// Whether the merchant's replica reversed the payment and confirmed the conflicting one.
    pub is_reversed: bool,
    /// The number of blocks that the merchant's replica disconnected.
    pub depth: u64,
    /// The number of blocks found by the honest side.
    pub honest: u64,
    /// The number of blocks found by the attacker, including its initial lead.
    pub attacker: u64,
    /// The virtual time at the end.
    pub at: Time,
}

/// The chain, with a constant target, and the two conflicting transactions that all duels share.
#[derive(Debug)]
pub struct DuelSetup {
    pub(crate) chain: Arc<Chain>,
    /// The payment to the merchant.
    pub(crate) payment: Tx,
    /// The conflicting transaction: the buyer spends the same UTXO on itself.
    pub(crate) conflicting_payment: Tx,
}

impl DuelSetup {
    /// Creates a chain with Bitcoin's block time and two transactions that spend its first UTXO.
    pub fn new() -> Self {
        Self::on(chain("duel"))
    }

    /// Creates the two transactions on a chain whose genesis gives coins to the simulated users.
    pub(crate) fn on(chain: Arc<Chain>) -> Self {
        Self::with_conflicting_fee(chain, FEE)
    }

    /// Like [`new`](Self::new), with a conflicting transaction whose fee replaces the payment.
    pub(crate) fn outbidding() -> Self {
        Self::with_conflicting_fee(chain("duel"), Amount(2 * FEE.0))
    }

    fn with_conflicting_fee(chain: Arc<Chain>, conflicting_fee: Amount) -> Self {
        let coins = chain.state().coins();
        let buyer = key(0);
        let coin = coins.into_iter().find(|(_, coin)| coin.output.to == buyer.address());
        let coin = coin.expect("the genesis gives every user a coin");
        let payment = pay(&chain, &buyer, coin, &key(1), FEE);
        let conflicting_payment = pay(&chain, &buyer, coin, &buyer, conflicting_fee);
        Self { chain, payment, conflicting_payment }
    }

    /// Runs one duel.
    pub fn run(&self, seed: u64, params: &DuelParams) -> DuelOutcome {
        assert!(params.confirmations > 0, "`confirmations` must be at least 1");
        assert!(params.behind_max > 0, "`behind_max` must be at least 1");
        let mut duel = Duel::new(self, seed, params);
        duel.pay_merchant();
        match params.wait {
            Wait::Held => duel.mine_at_expected_times(),
            Wait::Raced => duel.race_until_confirmed(),
        }
        duel.catch_up()
    }

    /// Submits the conflicting transaction to the attacker's replica and mines the attacker's
    /// initial lead. Returns the time at which the merchant is paid.
    pub(crate) fn mine_lead(
        &self,
        params: &DuelParams,
        race: &mut Race,
        attacker: &mut DirectReplica,
    ) -> Time {
        let mut now = Time::ZERO;
        attacker.submit(now, &self.conflicting_payment);
        for _ in 0..params.in_hand {
            now = now + BLOCK_TIME;
            attacker.mine(now, race.draw_nonce());
        }
        now
    }

    /// Publishes the attacker's branch, which has more work. Returns whether the merchant's payment
    /// was reversed.
    pub(crate) fn publish_branch(
        &self,
        now: Time,
        attacker: &mut DirectReplica,
        merchant: &mut DirectReplica,
    ) -> bool {
        exchange_chains(now, attacker, merchant);
        assert_eq!(
            merchant.tip(),
            attacker.tip(),
            "the merchant must follow the branch with more work"
        );
        let is_reversed = merchant.has_confirmed(&self.conflicting_payment);
        assert!(
            is_reversed != merchant.has_confirmed(&self.payment),
            "exactly one of the payments must be confirmed"
        );
        is_reversed
    }
}

impl Default for DuelSetup {
    fn default() -> Self {
        Self::new()
    }
}

/// The minimum fee of a duel's chain.
const FEE: Amount = LEDGER.fee_min;

/// A payment of a whole UTXO, minus the fee, to one user.
fn pay(
    chain: &Chain,
    buyer: &SecretKey,
    (outpoint, coin): (OutPoint, Coin),
    to: &SecretKey,
    fee: Amount,
) -> Tx {
    let amount = Amount(coin.output.amount.0 - fee.0);
    let builder = PaymentBuilder::new(chain.rules().chain).spend(outpoint, coin, buyer).fee(fee);
    builder
        .pay(to.address(), amount)
        .build(buyer.address())
        .expect("the coin covers the amount and the fee")
}

struct Duel<'a> {
    setup: &'a DuelSetup,
    params: &'a DuelParams,
    race: Race,
    now: Time,
    merchant: DirectReplica,
    attacker: DirectReplica,
}

const MERCHANT: PeerId = PeerId(0);
const ATTACKER: PeerId = PeerId(1);

impl<'a> Duel<'a> {
    fn new(setup: &'a DuelSetup, seed: u64, params: &'a DuelParams) -> Self {
        Self {
            setup,
            params,
            race: race(&setup.chain, seed, &[params.honest, params.attacker]),
            now: Time::ZERO,
            merchant: DirectReplica::new(&setup.chain, MERCHANT),
            attacker: DirectReplica::new(&setup.chain, ATTACKER),
        }
    }

    fn pay_merchant(&mut self) {
        self.now = self.setup.mine_lead(self.params, &mut self.race, &mut self.attacker);
        self.merchant.submit(self.now, &self.setup.payment);
    }

    /// Mines the next block, on the side that wins the race.
    fn tick(&mut self) {
        self.now = self.now + self.race.wait();
        let nonce = self.race.draw_nonce();
        match self.race.winner() {
            MERCHANT => self.merchant.mine(self.now, nonce),
            _ => self.attacker.mine(self.now, nonce),
        };
    }

    fn race_until_confirmed(&mut self) {
        while self.merchant.height() < self.params.confirmations {
            self.tick();
        }
    }

    /// Mines the honest blocks at their expected times. The attacker finds a block at each tick of
    /// the common race that it wins, which is a Poisson process with the attacker's own rate. The
    /// other ticks are ignored.
    fn mine_at_expected_times(&mut self) {
        let DuelParams { honest, attacker, confirmations, .. } = *self.params;
        let interval = BLOCK_TIME.mul_f64((honest + attacker) as f64 / honest as f64);
        let started_at = self.now;
        let mut tick = started_at + self.race.wait();
        for number in 1..=confirmations {
            let due = started_at + interval * number as u32;
            while tick <= due {
                self.now = tick;
                if self.race.winner() == ATTACKER {
                    let nonce = self.race.draw_nonce();
                    self.attacker.mine(self.now, nonce);
                }
                tick = tick + self.race.wait();
            }
            self.now = due;
            self.merchant.mine(due, self.race.draw_nonce());
        }
    }

    /// Continues the race after delivery until the attacker is ahead or gives up.
    fn catch_up(mut self) -> DuelOutcome {
        assert!(
            self.merchant.has_confirmed(&self.setup.payment),
            "the payment must be confirmed when the merchant delivers"
        );
        loop {
            let honest = self.merchant.height();
            let attacker = self.attacker.height();
            assert!(
                honest.max(attacker) < BLOCKS_MAX as u64,
                "the race exceeded the maximum length of a branch"
            );
            if attacker > honest {
                let is_reversed =
                    self.setup.publish_branch(self.now, &mut self.attacker, &mut self.merchant);
                return DuelOutcome {
                    is_reversed,
                    depth: self.merchant.depth,
                    honest,
                    attacker,
                    at: self.now,
                };
            }
            if honest - attacker >= self.params.behind_max {
                return DuelOutcome {
                    is_reversed: false,
                    depth: 0,
                    honest,
                    attacker,
                    at: self.now,
                };
            }
            self.tick();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARAMS: DuelParams = DuelParams {
        honest: 1,
        attacker: 1,
        confirmations: 3,
        in_hand: 1,
        wait: Wait::Raced,
        behind_max: 20,
    };

    #[test]
    fn an_attacker_with_more_work_reverts_the_payment_and_all_later_blocks() {
        let outcome = DuelSetup::new().run(1, &DuelParams { in_hand: 60, ..PARAMS });
        assert!(outcome.is_reversed, "{outcome:?}");
        assert_eq!((outcome.honest, outcome.depth), (3, 3));
        assert!(outcome.attacker >= 60, "{outcome:?}");
    }

    #[test]
    fn an_attacker_that_falls_behind_gives_up_and_the_payment_stays() {
        for wait in [Wait::Held, Wait::Raced] {
            let outcome = DuelSetup::new().run(1, &DuelParams { attacker: 0, wait, ..PARAMS });
            assert!(!outcome.is_reversed, "{outcome:?}");
            // The attacker only has its initial lead of one block, and gives up when it is 20
            // blocks behind.
            assert_eq!((outcome.honest, outcome.attacker, outcome.depth), (21, 1, 0));
        }
    }

    #[test]
    fn held_blocks_are_found_at_their_expected_times() {
        let params = DuelParams { honest: 3, attacker: 1, in_hand: 9, wait: Wait::Held, ..PARAMS };
        let setup = DuelSetup::new();
        let mut duel = Duel::new(&setup, 1, &params);
        duel.pay_merchant();
        duel.mine_at_expected_times();
        // Nine blocks of lead, then three blocks at 600 s / (3/4).
        assert_eq!(duel.now, Time::from_secs(9 * 600 + 3 * 800));
    }

    #[test]
    fn duels_are_reproducible_from_the_seed() {
        let setup = DuelSetup::new();
        let outcomes =
            |seed: u64| (0..8).map(|number| setup.run(seed + number, &PARAMS)).collect::<Vec<_>>();
        assert_eq!(outcomes(1), outcomes(1));
        assert_ne!(outcomes(1), outcomes(100));
    }
}
