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
use synod_consensus::engine::Makers;
use synod_ledger::{Amount, Balance, Block, Engine, Genesis, PosParams, Retarget, RulesVersion};
use synod_machine::{PeerId, Time};
use synod_scenario::keys::{balances, signer};
use synod_scenario::theory::{self, DuelParams};

use super::case::{Case, PARTS, Parameter};
use super::double_spend::seed_of;
use super::grid::Axis;
use super::model::{FORFEITED_BLOCKS, Measure, Model, Prepared, Runs};
use super::tally::Tally;
use crate::direct_replica::{BLOCKS_MAX, DirectReplica, LEDGER};
use crate::private_mining::DuelSetup;

pub(crate) static MODEL: Model = Model {
    name: "stake",
    about: "The attacker mints a secret branch, or on both BRANCHES. THEORY is Rosenfeld's model \
            for the rates at which the two branches grow. SLASHED is the share of the runs after \
            which its stake is gone.",
    makers: Makers::Stakers,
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
    axes: || {
        vec![
            // Two minorities and a majority.
            Axis::Share(vec![0.3, 0.4, 0.6]),
            Axis::Confirmations(vec![1, 3, 6]),
            Axis::Branches(vec![Branches::Secret, Branches::Both]),
            Axis::Slasher(vec![true, false]),
            Axis::GiveUp(vec![Case::default().give_up]),
        ]
    },
    runs: Runs::Between(500, 5_000),
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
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

/// The minimum share of either side. A wallet computes a hash for every second of virtual time, so
/// smaller shares would take too long.
pub(crate) const SHARE_MIN: f64 = 0.01;

/// The maximum number of confirmations. The evidence against the attacker must be included before
/// its stake can be unlocked.
pub const CONFIRMATIONS_MAX: u64 = 50;
/// The maximum of [`Case::give_up`].
pub const BEHIND_MAX: u64 = 50;
/// The mean time between blocks if all stakes mint. Two wallets win in the same second about once
/// in 300 blocks.
pub const BLOCK_TIME: Duration = Duration::from_secs(300);

pub(crate) const MERCHANT: PeerId = PeerId(0);
/// The attacker's replica with the private branch.
pub(crate) const SECRET: PeerId = PeerId(1);
/// The attacker's replica that mints on the public branch, with the same wallet.
const PUBLIC: PeerId = PeerId(2);
/// The default of a scenario.
const UNBONDING: u64 = 100;

/// Creates a chain on which the merchant's side and the attacker own the total stake. Each has
/// `cash` beside it.
pub(crate) fn chain(case: &Case, unbonding: u64, cash: Amount, seed: u64) -> Arc<Chain> {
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
    let engine = Engine::Pos(pos);
    let ledger = LEDGER;
    let genesis =
        Genesis::new(RulesVersion::FIRST, format!("stake {seed}"), 0, engine, ledger, balances);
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
                return tally(case, &merchant, &secret, false);
            }
        }
        now = advance(&mut merchant, &mut secret, public.as_mut());
    }
    let attacker = signer(SECRET).address();
    let replaced = merchant.miners().filter(|miner| *miner == attacker).count() as u64;
    let is_reversed = setup.publish_branch(now, &mut secret, &mut merchant);
    // The next block includes the evidence.
    merchant.mint_up_to(merchant.height() + 1);
    Tally { attacker_blocks_lost: replaced, ..tally(case, &merchant, &secret, is_reversed) }
}

fn tally(
    case: &Case,
    merchant: &DirectReplica,
    secret: &DirectReplica,
    is_reversed: bool,
) -> Tally {
    let attacker = signer(SECRET).address();
    let state = merchant.replica().state();
    Tally {
        culprits: state.last_slashed_at(&attacker).is_some().into(),
        slashed: (case.attacker() * STAKE_PER_PART).saturating_sub(state.stake_of(&attacker).0),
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
