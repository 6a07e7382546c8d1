//! The Vector76 attack: blocks are shown to the merchant alone (vector76 on bitcointalk.org, 2011,
//! "Fake bitcoins?"). It combines a race with a Finney attack and works against merchants that wait
//! for confirmations.
//!
//! The attacker secretly mines as many blocks as the merchant waits for, the first with the
//! payment, and stops. All other miners, including the merchant's node, mine a public branch with
//! the conflicting transaction. When the public branch is as long as the attacker's, the attacker
//! sends its blocks to the merchant's node, before the last public block arrives there. The
//! merchant delivers. Its node forwards the attacker's blocks, but the other miners stay on the
//! public branch, which they received first. The merchant's node now mines on the attacker's
//! branch, and the attacker mines on the public one with the other miners. The next block decides.
//! If the attacker does not have its blocks in time, or the merchant's node itself finds the last
//! public block, the attacker publishes nothing and loses only its blocks.

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Time};
use synod_scenario::theory;

use super::{
    AttackOutcome, AttackParams, BLOCKS_MAX, CONFIRMATIONS, FIGURES, MERCHANT_SHARE, RUNS, SHARES,
};
use crate::direct_replica::{DirectReplica, race};
use crate::private_mining::DuelSetup;
use crate::{Axis, Measure, Model, Parameter};

pub(crate) static MODEL: Model = Model {
    name: "vector76",
    about: "The attacker shows blocks with the payment to the merchant alone, just when the others \
            have found as many. MAJORITY THEORY is the chance of a plain secret branch.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[
        CONFIRMATIONS.within(1.0, BLOCKS_MAX as f64),
        Parameter::SHARE,
        Parameter::MERCHANT_SHARE,
    ],
    figures: FIGURES,
    axes: || {
        vec![
            Axis::Share(SHARES.into()),
            Axis::MerchantShare(vec![MERCHANT_SHARE]),
            Axis::Confirmations(vec![1, 2, 3]),
        ]
    },
    runs: RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |case| {
        let params = AttackParams::of(case);
        let (share, merchant) = params.shares();
        let expected = Some(theory::vector76(share, merchant, case.confirmations));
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
    merchant.submit(now, &setup.conflicting_payment);
    others.submit(now, &setup.conflicting_payment);
    attacker.submit(now, &setup.payment);
    let mut race = race(&setup.chain, seed, &[params.merchant, params.others, params.attacker]);
    let confirmations = params.confirmations;
    let mut secret_blocks = Vec::new();
    // The last public block, which the merchant's node has not received yet. `None` if the
    // merchant's node found it.
    let last = loop {
        now = now + race.wait();
        let nonce = race.draw_nonce();
        match race.winner() {
            MERCHANT => {
                let block = merchant.mine(now, nonce);
                others.receive_block(now, MERCHANT, &block);
                if block.height().0 == confirmations {
                    break None;
                }
            }
            OTHERS => {
                let block = others.mine(now, nonce);
                if block.height().0 == confirmations {
                    break Some(block);
                }
                merchant.receive_block(now, OTHERS, &block);
            }
            _ if (secret_blocks.len() as u64) < confirmations => {
                secret_blocks.push(attacker.mine(now, nonce))
            }
            _ => {}
        }
    };
    let attacker_blocks = secret_blocks.len() as u64;
    let Some(last) = last.filter(|_| attacker_blocks == confirmations) else {
        return AttackOutcome {
            is_delivered: false,
            is_undone: true,
            depth: 0,
            attacker_blocks,
            attacker_blocks_paid: 0,
        };
    };
    for block in &secret_blocks {
        merchant.receive_block(now, ATTACKER, block);
        others.receive_block(now, MERCHANT, block);
    }
    merchant.receive_block(now, OTHERS, &last);
    let is_delivered = merchant.has_confirmed(&setup.payment);
    assert!(
        is_delivered && merchant.height() == confirmations,
        "of two equal branches, a replica must follow the one that it received first"
    );
    assert_eq!(
        others.tip(),
        last.id(),
        "of two equal branches, a replica must follow the one that it received first"
    );
    now = now + race.wait();
    let nonce = race.draw_nonce();
    if race.winner() == MERCHANT {
        let block = merchant.mine(now, nonce);
        others.receive_block(now, MERCHANT, &block);
    } else {
        // The block is found by another honest miner or by the attacker, both on the public branch.
        let block = others.mine(now, nonce);
        merchant.receive_block(now, OTHERS, &block);
    }
    assert_eq!(merchant.tip(), others.tip(), "both replicas must follow the branch with more work");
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

    /// Simulates 100 attacks.
    fn outcomes(params: &AttackParams) -> Vec<AttackOutcome> {
        let setup = DuelSetup::new();
        (0..100).map(|seed| run(&setup, seed, params)).collect()
    }

    #[test]
    fn every_delivery_is_reverted_if_the_merchants_peer_does_not_mine() {
        for confirmations in [1, 2] {
            let outcomes = outcomes(&AttackParams::new(0.4, 0.0, confirmations, 0.0, 0.0));
            let delivered: Vec<&AttackOutcome> =
                outcomes.iter().filter(|outcome| outcome.is_delivered).collect();
            assert!(!delivered.is_empty() && delivered.len() < outcomes.len(), "{delivered:?}");
            for outcome in delivered {
                let expected = AttackOutcome {
                    is_delivered: true,
                    is_undone: true,
                    depth: confirmations,
                    attacker_blocks: confirmations,
                    attacker_blocks_paid: 0,
                };
                assert_eq!(*outcome, expected);
            }
        }
    }

    #[test]
    fn the_payment_stays_confirmed_if_the_merchants_peer_finds_the_next_block() {
        let half_at_merchant = outcomes(&AttackParams::new(0.3, 0.5, 1, 0.0, 0.0));
        assert!(half_at_merchant.iter().any(|outcome| outcome.is_delivered && !outcome.is_undone));
        let all_at_merchant = outcomes(&AttackParams::new(0.3, 1.0, 1, 0.0, 0.0));
        assert!(
            all_at_merchant.iter().all(|outcome| !outcome.is_delivered),
            "the attack must fail if no other honest miner finds a block"
        );
    }
}
