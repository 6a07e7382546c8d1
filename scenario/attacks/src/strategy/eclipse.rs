//! An eclipse attack: for a while, the attacker controls all of the merchant's connections
//! (Heilman, Kendler, Zohar and Goldberg 2015, "Eclipse attacks on Bitcoin's peer-to-peer network",
//! section 1.1, double spends with zero and with n confirmations).
//!
//! The merchant, the attacker and the honest miners that are isolated with the merchant know only
//! the payment and mine a branch with it. All others know only the conflicting transaction. The
//! attacker stops mining when the merchant has delivered, because every further block would make
//! this branch harder to replace. When the eclipse ends, the merchant's replica and that of the
//! other miners exchange their chains, and the branch with more work wins. A tie is not a success.

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Time};
use synod_scenario::theory;

use super::{AttackOutcome, AttackParams, CONFIRMATIONS, FIGURES, RUNS, SHARES, SPAN_MAX};
use crate::direct_replica::{BLOCK_TIME, DirectReplica, exchange_chains, race};
use crate::private_mining::DuelSetup;
use crate::{Axis, Measure, Model, Parameter};

pub(crate) static MODEL: Model = Model {
    name: "eclipse",
    about: "For SPAN block times, the merchant sees only the attacker and those miners that are \
            cut off with it. MAJORITY THEORY is the chance of a plain secret branch.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[
        Parameter::SPAN.within(0.0, SPAN_MAX),
        Parameter::SHARE,
        Parameter::MERCHANT_SHARE,
        CONFIRMATIONS,
    ],
    figures: FIGURES,
    axes: || {
        vec![
            Axis::Share(SHARES.into()),
            Axis::MerchantShare(vec![0.0]),
            Axis::Confirmations(vec![1, 3, 6]),
            // From less time than the attacker needs for one block to more than it needs for six.
            Axis::Span(vec![1.0, 2.0, 5.0, 10.0, 20.0, 40.0, 80.0, 160.0]),
        ]
    },
    runs: RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |case| {
        let params = AttackParams::of(case);
        let (share, merchant) = params.shares();
        let expected = Some(theory::eclipse(share, merchant, case.confirmations, case.span));
        params.prepare(MODEL.name, expected, run)
    },
};

const MERCHANT: PeerId = PeerId(0);
const OTHERS: PeerId = PeerId(1);
const ATTACKER: PeerId = PeerId(2);

/// Simulates one attack.
fn run(setup: &DuelSetup, seed: u64, params: &AttackParams) -> AttackOutcome {
    let [mut merchant, mut others, mut attacker] =
        [MERCHANT, OTHERS, ATTACKER].map(|id| DirectReplica::new(&setup.chain, id));
    let mut now = Time::ZERO;
    merchant.submit(now, &setup.payment);
    attacker.submit(now, &setup.payment);
    others.submit(now, &setup.conflicting_payment);
    let mut race = race(&setup.chain, seed, &[params.merchant, params.others, params.attacker]);
    let end = now + BLOCK_TIME.mul_f64(params.span);
    let mut attacker_blocks = 0;
    loop {
        let next_block_at = now + race.wait();
        // The result is certain once only the other miners still mine and their branch is the
        // longer one.
        let is_decided = params.merchant == 0
            && merchant.height() >= params.confirmations
            && others.height() > merchant.height();
        if next_block_at > end || is_decided {
            break;
        }
        now = next_block_at;
        let nonce = race.draw_nonce();
        match race.winner() {
            MERCHANT => {
                let block = merchant.mine(now, nonce);
                attacker.receive_block(now, MERCHANT, &block);
            }
            OTHERS => {
                others.mine(now, nonce);
            }
            _ if merchant.height() < params.confirmations => {
                let block = attacker.mine(now, nonce);
                merchant.receive_block(now, ATTACKER, &block);
                attacker_blocks += 1;
            }
            _ => {}
        }
    }
    assert_eq!(merchant.depth, 0, "a replica that receives a single branch must not reorganise");
    let is_delivered = merchant.height() >= params.confirmations;
    exchange_chains(end, &mut merchant, &mut others);
    let is_undone = merchant.has_confirmed(&setup.conflicting_payment);
    let attacker_blocks_paid = merchant.blocks_of(ATTACKER);
    AttackOutcome {
        is_delivered,
        is_undone,
        depth: merchant.depth,
        attacker_blocks,
        attacker_blocks_paid,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates 50 attacks and returns how many meet the condition.
    fn count(params: &AttackParams, condition: impl Fn(&AttackOutcome) -> bool) -> usize {
        let setup = DuelSetup::new();
        (0..50).filter(|seed| condition(&run(&setup, *seed, params))).count()
    }

    #[test]
    fn a_long_eclipse_reverts_the_payment() {
        let params = AttackParams::new(0.3, 0.0, 3, 100.0, 0.0);
        let outcome = run(&DuelSetup::new(), 1, &params);
        assert_eq!(
            outcome,
            AttackOutcome {
                is_delivered: true,
                is_undone: true,
                depth: 3,
                attacker_blocks: 3,
                attacker_blocks_paid: 0
            }
        );
    }

    #[test]
    fn without_hash_power_an_eclipse_succeeds_only_with_zero_confirmations() {
        let one_confirmation = AttackParams::new(0.0, 0.0, 1, 50.0, 0.0);
        assert_eq!(
            count(&one_confirmation, |outcome| outcome.is_delivered || outcome.attacker_blocks > 0),
            0
        );
        let zero_confirmations = AttackParams::new(0.0, 0.0, 0, 50.0, 0.0);
        assert_eq!(
            count(&zero_confirmations, |outcome| outcome.is_delivered && outcome.is_undone),
            50
        );
    }

    #[test]
    fn isolated_miners_confirm_the_payment_for_an_attacker_without_hash_power() {
        let minority = AttackParams::new(0.0, 0.3, 2, 40.0, 0.0);
        assert!(count(&minority, |outcome| outcome.is_delivered && outcome.is_undone) > 40);
        // With most of the hash power on the merchant's side, the other miners reorganise instead.
        let majority = AttackParams::new(0.0, 0.7, 2, 40.0, 0.0);
        assert!(count(&majority, |outcome| outcome.is_delivered && !outcome.is_undone) > 40);
    }

    #[test]
    fn a_longer_eclipse_never_prevents_delivery() {
        let setup = DuelSetup::new();
        for seed in 0..50 {
            let [short, long] = [5.0, 10.0]
                .map(|span| run(&setup, seed, &AttackParams::new(0.2, 0.0, 2, span, 0.0)));
            assert!(long.is_delivered >= short.is_delivered, "seed {seed}");
            assert!(long.attacker_blocks >= short.attacker_blocks, "seed {seed}");
        }
    }
}
