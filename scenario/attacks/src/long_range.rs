//! A long-range attack on proof of stake (Buterin 2014; Deirmentzoglou, Papakyriakopoulos and
//! Patsakis 2019): keys that have sold their stake sign another history.
//!
//! The attacker has a share of the genesis's stake. It unlocks it, waits out the unbonding, and
//! sells the coins to a merchant, who does not stake them. Now it has nothing left to lose. It
//! mints a branch from the genesis on, in which it has never sold, and shows that to a new node.
//! The node then meets the honest chain.
//!
//! While the honest stakes make H blocks, the old keys win as often as the attacker of Rosenfeld's
//! race finds blocks. The node stays on their branch if that has at least H blocks, unless it
//! trusts a recent block of the honest chain.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_ledger::{Amount, OutputKind, PaymentBuilder, Tx};
use synod_machine::{PeerId, Time};
use synod_scenario::keys::{key, signer};
use synod_scenario::theory::{self, DuelParams};

use super::case::{Case, Parameter};
use super::double_spend::seed_of;
use super::grid::Axis;
use super::model::{ATTACKER_BLOCKS, Measure, Model, Prepared, Runs};
use super::stake::{self, CONFIRMATIONS_MAX, MERCHANT, SECRET, SHARE_MIN};
use super::tally::Tally;
use crate::direct_replica::{DirectReplica, exchange_chains};

pub(crate) static MODEL: Model = Model {
    name: "long-range",
    about: "Keys with SHARE of the genesis's stake unlock it and sell the coins, which are not \
            staked again. They then sign another history without the sale, and show it to a new \
            node. No stake is left to slash. The attack succeeds if the node keeps that history \
            after it has met the honest one. THEORY is the chance that it is at least as long. A \
            node that trusts a recent block stores no history without it. To give a new node such \
            a block, set `trusted_block` under [network] in its node.toml.",
    makers: Makers::Stakers,
    measure: Measure::Success,
    parameters: &[
        Parameter::SHARE.within(SHARE_MIN, 1.0 - SHARE_MIN),
        Parameter::TRUSTED_BLOCK,
        Parameter::CONFIRMATIONS.within(1.0, CONFIRMATIONS_MAX as f64),
    ],
    figures: &[ATTACKER_BLOCKS],
    axes: || {
        vec![
            Axis::TrustedBlock(vec![false, true]),
            Axis::Confirmations(vec![6]),
            Axis::Share(vec![0.4, 0.5, 0.7]),
        ]
    },
    runs: Runs::Between(200, 2_000),
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |&case| {
        // The attacker wins a tie, as if it had one more block, and makes none after the last one.
        let confirmations = UNBONDING + case.confirmations;
        let race = DuelParams { confirmations, in_hand: 1, behind_max: 0, ..case.duel() };
        let expected = if case.has_trusted_block { 0.0 } else { theory::success(&race) };
        Prepared::new(Some(expected), move |run| {
            let seed = seed_of(&case, run, "long-range");
            Some(play(&stake::chain(&case, UNBONDING, Amount(Amount::COIN), seed), &case))
        })
    },
};

/// The number of blocks until unlocked stake can be spent. It is short, so that runs are.
const UNBONDING: u64 = 24;
const NEW_PEER: PeerId = PeerId(2);
const FEE: Amount = Amount(1);

fn play(chain: &Arc<Chain>, case: &Case) -> Tally {
    let staker = |own| DirectReplica::new_staker(chain, own, signer(own), Time::ZERO);
    let mut honest = staker(MERCHANT);
    honest.submit(Time::ZERO, &spend_stake(&honest));
    let now = honest.mint_up_to(UNBONDING);
    let sale = spend_stake(&honest);
    honest.submit(now, &sale);
    let now = honest.mint_up_to(UNBONDING + case.confirmations);
    assert!(honest.has_confirmed(&sale), "the sale must have its confirmations");

    // Signing takes no time, so the old keys can make up all that they would have won until now.
    let mut forger = staker(SECRET);
    while let Some(due) = forger.next_deadline().filter(|due| *due <= now) {
        forger.fire(due);
    }

    let trusted = case.has_trusted_block.then(|| honest.tip());
    let mut new_peer =
        DirectReplica::joining(&chain.clone().with_trusted_block(trusted), NEW_PEER, now);
    exchange_chains(now, &mut new_peer, &mut forger);
    new_peer.disconnect(now, SECRET);
    exchange_chains(now, &mut new_peer, &mut honest);
    let is_deceived = !new_peer.has_confirmed(&sale);
    let followed = if is_deceived { &forger } else { &honest };
    assert_eq!(new_peer.tip(), followed.tip(), "the new node must follow one of the two chains");
    Tally::of_race(is_deceived.then_some(honest.height()), forger.height())
}

/// Unlocks the attacker's stake or, if that is done, pays its coins to the merchant.
fn spend_stake(replica: &DirectReplica) -> Tx {
    let replica = replica.replica();
    let owner = signer(SECRET);
    let coins = replica.state().coins_of(&owner.address());
    let mut builder = PaymentBuilder::new(replica.chain().rules().chain).fee(FEE);
    for (outpoint, coin) in coins {
        builder = builder.spend(outpoint, coin, &owner);
        builder = match coin.output.kind {
            OutputKind::Plain => builder,
            OutputKind::Stake => builder.unlock(owner.address(), coin.output.amount),
            OutputKind::Unbonding => builder.pay(key(1).address(), coin.output.amount),
        };
    }
    builder.build(owner.address()).expect("the attacker's cash covers the fee")
}

#[cfg(test)]
mod tests {
    use super::super::Study;
    use super::*;
    use synod_scenario::Watch;

    #[test]
    fn old_keys_with_most_stake_deceive_a_new_peer_unless_it_trusts_a_recent_block() {
        let study = Study::new(&MODEL, Case::default(), 10..=10, 1)
            .over(&[false, true], |case, trusts| case.has_trusted_block = trusts)
            .over(&[0.2, 0.8], |case, share| case.share = share);
        let findings = study.run(2, &mut |_| Watch::GoOn).expect("the cases are valid");
        let successes: Vec<f64> = findings.cells.iter().map(|cell| cell.value).collect();
        assert_eq!(successes, [0.0, 1.0, 0.0, 0.0]);
    }
}
