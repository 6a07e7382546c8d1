//! Generates the transactions of a scenario's users in both backends, with keys, UTXOs and
//! signatures.
//!
//! Each user spends the oldest UTXOs first, so most transactions spend confirmed UTXOs. The others
//! form chains of unconfirmed transactions. A configurable share of the transactions are double
//! spends: a conflicting transaction, which spends the same UTXOs, is submitted to another node.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use synod_consensus::Chain;
use synod_ledger::{
    Address, Amount, Coin, Height, OutPoint, Payment, PaymentBuilder, SecretKey, Tx, TxId,
};
use synod_machine::{PeerId, Rng};

use crate::config::ChainConfig;
use crate::keys::{PEOPLE, key};
use crate::padding;

/// The delay between the two conflicting transactions of a double spend.
pub const CONFLICT_DELAY: Duration = Duration::from_millis(1);
/// The number of random nodes that a user tries until one is online.
pub const SUBMISSION_DRAWS: usize = 8;

/// Fees differ by less than this, so that a full mempool can rank the transactions.
const FEE_SPREAD: u64 = 100;

/// A transaction and, for a double spend, the conflicting transaction.
#[derive(Debug)]
pub struct PaymentOrder {
    /// The transaction.
    pub tx: Tx,
    /// Another transaction that spends the same UTXOs, which is due [`CONFLICT_DELAY`] later.
    pub conflicting: Option<Tx>,
}

/// The users and their UTXOs.
#[derive(Debug)]
pub struct Payer {
    keys: Vec<SecretKey>,
    addresses: Vec<Address>,
    coins_of: Vec<VecDeque<(OutPoint, Coin)>>,
    /// The UTXOs of each unanswered transaction, returned to the user if the transaction is
    /// refused.
    unanswered: BTreeMap<TxId, SpentCoins>,
    // These four are the fields of the same names in `Load`.
    inputs: usize,
    outputs: usize,
    conflicts: f64,
    hot: f64,
    /// A user with fewer UTXOs lets another one pay, so that transactions keep their shape. It is 1
    /// if the scenario makes UTXOs scarce on purpose.
    inputs_min: usize,
    /// The share of the transactions that a replacement follows.
    replacements: f64,
    /// The size to which transactions are padded.
    padded_bytes: Option<u32>,
    rng: Rng,
}

/// The UTXOs that a user has put into a transaction.
#[derive(Debug)]
struct SpentCoins {
    user: usize,
    coins: Vec<(OutPoint, Coin)>,
}

impl Payer {
    pub(crate) fn new(plan: &crate::ScenarioPlan) -> Self {
        let keys = std::array::from_fn(|user| plan.simulated(key(user as u8)));
        Self::with_keys(keys, plan.seed, &plan.chain, &plan.load)
            .with_replacements(plan.load.replacements)
    }

    /// The users that have these keys, with their UTXOs in the genesis of `chain`.
    pub fn with_keys(
        keys: [SecretKey; PEOPLE as usize],
        seed: u64,
        chain: &Chain,
        load: &crate::Load,
    ) -> Self {
        let keys = Vec::from(keys);
        let addresses: Vec<Address> = keys.iter().map(SecretKey::address).collect();
        let mut coins_of = vec![VecDeque::new(); keys.len()];
        for (outpoint, coin) in chain.state().coins() {
            if let Some(user) = addresses.iter().position(|address| *address == coin.output.to) {
                coins_of[user].push_back((outpoint, coin));
            }
        }
        let rng = Rng::new(seed, 0, "payer");
        let are_scarce = coins_of[0].len() < ChainConfig::default().coins as usize;
        Self {
            keys,
            addresses,
            coins_of,
            unanswered: BTreeMap::new(),
            inputs: load.inputs,
            outputs: load.outputs,
            conflicts: load.conflicts,
            hot: load.hot,
            inputs_min: if are_scarce { 1 } else { load.inputs },
            replacements: 0.0,
            padded_bytes: None,
            rng,
        }
    }

    /// Pads the transactions to this size, if there is one, as real nodes need it.
    #[must_use]
    pub const fn padded_to(mut self, bytes: Option<u32>) -> Self {
        self.padded_bytes = bytes;
        self
    }

    /// Lets a double spend with a higher fee follow this share of the transactions.
    #[must_use]
    pub const fn with_replacements(mut self, share: f64) -> Self {
        self.replacements = share;
        self
    }

    /// The users' keys.
    pub(crate) fn keys(&self) -> &[SecretKey] {
        &self.keys
    }

    /// The address of the user that receives a node's mining rewards.
    pub(crate) fn reward_address(&self, peer: PeerId) -> Address {
        self.addresses[peer.0 as usize % self.addresses.len()]
    }

    /// Creates a transaction by a random user that has UTXOs. UTXOs that do not cover the fee and
    /// the padding are given up. Returns `None` if no user has others.
    pub fn next_payment(&mut self, chain: &Chain) -> Option<PaymentOrder> {
        let first = self.draw_payer();
        // Each attempt takes at least one UTXO.
        loop {
            let user =
                self.user_with(self.inputs_min, first).or_else(|| self.user_with(1, first))?;
            if let Some(order) = self.order(chain, user) {
                return Some(order);
            }
        }
    }

    /// The next user from `first` on who has at least `count` UTXOs.
    fn user_with(&self, count: usize, first: usize) -> Option<usize> {
        let mut users = (0..self.keys.len()).map(|step| (first + step) % self.keys.len());
        users.find(|user| self.coins_of[*user].len() >= count.max(1))
    }

    /// Takes the oldest UTXOs of a user, and spends them unless they are too small.
    fn order(&mut self, chain: &Chain, user: usize) -> Option<PaymentOrder> {
        let count = self.inputs.max(1).min(self.coins_of[user].len());
        let coins: Vec<(OutPoint, Coin)> = self.coins_of[user].drain(..count).collect();
        let draw = self.rng.next_u64() as f64 / 2_f64.powi(64);
        let fee_min = chain.rules().params.fee_min.0.max(1);
        let tx = self.payment(chain, user, &coins, fee_min)?;
        let conflicting = if draw < self.conflicts {
            self.payment(chain, user, &coins, fee_min)
        } else if draw < self.conflicts + self.replacements {
            self.payment(chain, user, &coins, fee_min.saturating_mul(2).saturating_add(FEE_SPREAD))
        } else {
            None
        };
        // It is unknown which of two conflicting transactions will be confirmed, so their outputs
        // are never spent.
        if conflicting.is_none() {
            self.unanswered.insert(tx.id(), SpentCoins { user, coins });
        }
        Some(PaymentOrder { tx, conflicting })
    }

    /// Draws the user who sends next. If this user has no UTXOs, the next user with UTXOs sends.
    fn draw_payer(&mut self) -> usize {
        if self.hot == 0.0 {
            return self.rng.below(u64::from(PEOPLE)) as usize;
        }
        let weight = |user: usize| libm::pow(user as f64 + 1.0, -self.hot);
        let total: f64 = (0..self.keys.len()).map(weight).sum();
        let drawn = (self.rng.next_u64() >> 11) as f64 / (1_u64 << 53) as f64 * total;
        let mut sum = 0.0;
        let found = (0..self.keys.len()).find(|user| {
            sum += weight(*user);
            drawn < sum
        });
        found.unwrap_or_default()
    }

    /// Records that a node accepted the transaction: its outputs can be spent.
    pub fn on_accepted(&mut self, tx: &Tx) {
        if self.unanswered.remove(&tx.id()).is_none() {
            return;
        }
        for (outpoint, output) in tx.created_outputs() {
            if let Some(user) = self.addresses.iter().position(|address| *address == output.to) {
                let coin = Coin { output, height: Height::GENESIS, coinbase: false };
                self.coins_of[user].push_back((outpoint, coin));
            }
        }
    }

    /// Records that a node refused the transaction: its UTXOs return to the user.
    pub fn on_refused(&mut self, id: &TxId) {
        if let Some(SpentCoins { user, coins }) = self.unanswered.remove(id) {
            self.coins_of[user].extend(coins);
        }
    }

    /// Creates a transaction that spends all of these UTXOs and pays equal parts to random users.
    /// The last part returns to the payer as change.
    fn payment(
        &mut self,
        chain: &Chain,
        user: usize,
        coins: &[(OutPoint, Coin)],
        fee_min: u64,
    ) -> Option<Tx> {
        let sum = Amount::checked_sum(coins.iter().map(|(_, coin)| coin.output.amount))?;
        let fee = fee_min.saturating_add(self.rng.below(FEE_SPREAD));
        let part = sum.0.checked_sub(fee)? / self.outputs as u64;
        if part == 0 {
            return None;
        }
        let mut builder = PaymentBuilder::new(chain.rules().chain).fee(Amount(fee));
        for (outpoint, coin) in coins {
            builder = builder.spend(*outpoint, *coin, &self.keys[user]);
        }
        for _ in 1..self.outputs.max(2) {
            let to = self.rng.below(u64::from(PEOPLE)) as usize;
            builder = builder.pay(self.addresses[to], Amount(part));
        }
        let tx = builder.build(self.addresses[user]).ok()?;
        let Some(bytes) = self.padded_bytes else { return Some(tx) };
        let mut payment = Payment::clone(&tx);
        padding::pad(&mut payment, bytes)?;
        let signature = self.keys[user].sign(payment.digest().0.as_slice());
        for input in &mut payment.inputs {
            input.signature = signature;
        }
        Some(payment.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Load;

    #[test]
    fn padded_payments_have_their_size_and_are_valid() {
        let chain = crate::testing::chain();
        let keys = std::array::from_fn(|user| key(user as u8));
        for bytes in [512, 513, 45_000] {
            let mut payer =
                Payer::with_keys(keys.clone(), 1, &chain, &Load::NONE).padded_to(Some(bytes));
            let tx = payer.next_payment(&chain).expect("the users have coins").tx;
            assert_eq!(tx.len(), bytes as usize);
            let fee = synod_ledger::check_payment(chain.state(), chain.rules(), &tx, Height(1));
            assert!(fee.is_ok_and(|fee| fee >= chain.rules().params.fee_min), "{bytes}");
        }
    }

    #[test]
    fn a_long_load_keeps_the_shape_of_its_transactions() {
        for (fields, inputs) in [
            ("load.inputs = 4", 4),
            ("load.inputs = 2\nload.hot = 2.0", 2),
            ("load.conflicts = 0.9", 1),
            ("load.hot = 10.0\nchain.balance = '0.1'", 1),
        ] {
            let text = format!(
                "name = 'long'\npeers = 1\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
                 stop.time = '152 s'\nload.rate = 10.0\n{fields}"
            );
            let plan = crate::Scenario::parse(&text).and_then(|it| it.draw(1, |_| unreachable!()));
            let plan = plan.expect(fields);
            let mut payer = Payer::new(&plan);
            for _ in 0..1_500 {
                let tx = payer.next_payment(&plan.chain).expect(fields).tx;
                assert_eq!((tx.inputs.len(), tx.outputs.len()), (inputs, 2), "{fields}");
                payer.on_accepted(&tx);
            }
        }
    }

    #[test]
    fn a_larger_exponent_makes_the_first_user_pay_more_often() {
        let chain = crate::testing::chain();
        let payments_of_first_user = |hot: f64| {
            let mut payer = Payer::with_keys(
                std::array::from_fn(|user| key(user as u8)),
                1,
                &chain,
                &Load { hot, ..Load::NONE },
            );
            (0..8_000).filter(|_| payer.draw_payer() == 0).count()
        };
        // The first user's share is 1 over the sum of n^-hot for n from 1 to 8, which is 8, 761/280
        // or 1.527.
        for (hot, share) in [(0.0, 0.125), (1.0, 280.0 / 761.0), (2.0, 1.0 / 1.527)] {
            let difference = payments_of_first_user(hot) as f64 / 8_000.0 - share;
            assert!(
                difference.abs() < 0.02,
                "with exponent {hot}, the share differs by {difference}"
            );
        }
    }
}
