//! A conflicting transaction with a higher fee, which only some miners take.
//!
//! All nodes have the payment when the conflicting transaction arrives. Blocks spread at once, so
//! the next block decides.

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Time};

use crate::case::{PARTS, parts};
use crate::direct_replica::{DirectReplica, race};
use crate::double_spend::seed_of;
use crate::model::Prepared;
use crate::private_mining::DuelSetup;
use crate::tally::Tally;
use crate::{Axis, Case, Measure, Model, Parameter};

pub(crate) static MODEL: Model = Model {
    name: "outbid",
    about: "All nodes get the payment, and then a conflicting transaction with a higher fee. The \
            share REPLACING of the hash rate takes that. The attacker mines nothing.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[Parameter::REPLACING, super::CONFIRMATIONS],
    figures: &[],
    axes: || vec![Axis::Confirmations(vec![0, 1]), Axis::Replacing(vec![0.25, 0.5, 0.75])],
    runs: super::RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |&case| {
        let setup = DuelSetup::outbidding();
        let replacing_chain = setup.chain.clone().with_replace_by_fee(true);
        let expected = if case.confirmations == 0 { case.replacing } else { 0.0 };
        Prepared::new(Some(expected), move |run| {
            let seed = seed_of(&Case { share: case.replacing, ..case }, run, "outbid");
            let merchant = DirectReplica::new(&setup.chain, MERCHANT);
            Some(play(
                &setup,
                &case,
                seed,
                merchant,
                DirectReplica::new(&replacing_chain, REPLACING),
            ))
        })
    },
};

/// The merchant's node, which has the hash rate of all that keep the first transaction.
const MERCHANT: PeerId = PeerId(0);
const REPLACING: PeerId = PeerId(1);

fn play(
    setup: &DuelSetup,
    case: &Case,
    seed: u64,
    mut merchant: DirectReplica,
    mut replacing: DirectReplica,
) -> Tally {
    for replica in [&mut merchant, &mut replacing] {
        replica.submit(Time::ZERO, &setup.payment);
        replica.offer(Time::ZERO, &setup.conflicting_payment);
    }
    let power = parts(case.replacing);
    let mut race = race(&setup.chain, seed, &[PARTS - power, power]);
    let now = Time::ZERO + race.wait();
    let nonce = race.draw_nonce();
    if race.winner() == MERCHANT {
        merchant.mine(now, nonce);
    } else {
        merchant.receive_block(now, REPLACING, &replacing.mine(now, nonce));
    }
    let is_delivered = case.confirmations == 0 || merchant.has_confirmed(&setup.payment);
    let is_undone = is_delivered && merchant.has_confirmed(&setup.conflicting_payment);
    Tally { delivered: is_delivered.into(), ..Tally::of_race(is_undone.then_some(0), 0) }
}
