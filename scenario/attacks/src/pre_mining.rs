//! A double spend by an attacker that always mines on a secret branch (Sompolinsky and Zohar 2016,
//! "Bitcoin's security model revisited").
//!
//! Whenever its branch falls behind, it begins a new one on the honest tip. It pays at a moment
//! that it cannot choose, with the lead that it happens to have. From then on it races as in
//! [`crate::private_mining`], except that the share γ of the honest miners joins it in a tie.

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::theory::{self, BEHIND_MAX};

use super::case::{Case, PARTS, Parameter, parts};
use super::double_spend::{BLOCKS_MAX, seed_of};
use super::grid::Axis;
use super::model::{ATTACKER_BLOCKS, FORFEITED_BLOCKS, Measure, Model, Prepared, Runs};
use super::tally::Tally;
use crate::direct_replica::{DirectReplica, race};
use crate::private_mining::DuelSetup;

pub(crate) static MODEL: Model = Model {
    name: "pre-mining",
    about: "The attacker always mines in secret, and pays at a moment that it cannot choose, with \
            the lead that it has then. In a tie, the share GAMMA of the honest miners joins it. \
            THEORY is the closed form for this attacker, and ROSENFELD that for one with a single \
            block in hand. An attacker that can choose the moment always wins: it waits until its \
            lead covers the confirmations, for CHOOSER WAITS block times on average.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[
        Parameter::CONFIRMATIONS.within(1.0, BLOCKS_MAX as f64),
        // From one half on, the lead grows without end.
        Parameter::SHARE.within(0.0, 0.49),
        Parameter::GAMMA,
        Parameter::GIVE_UP.within(1.0, BEHIND_MAX as f64),
    ],
    figures: &[
        ("rosenfeld", |case, _| Some(theory::rosenfeld(case.share, case.confirmations))),
        ATTACKER_BLOCKS,
        FORFEITED_BLOCKS,
        ("chooser_waits", |case, _| {
            let lead = case.confirmations + u64::from(case.gamma < 1.0);
            Some(theory::time_to_lead(case.share, lead)).filter(|time| time.is_finite())
        }),
    ],
    axes: || {
        vec![
            Axis::Share(vec![0.1, 0.2, 0.3]),
            Axis::Gamma(vec![1.0]),
            Axis::Confirmations(vec![1, 3, 6]),
            Axis::GiveUp(vec![Case::default().give_up]),
        ]
    },
    runs: Runs::Between(2_000, 100_000),
    has_safe_confirmations: true,
    depths: None,
    tests_depths: false,
    prepare: |&case| {
        let setup = DuelSetup::new();
        let share = case.rounded_share();
        let expected =
            theory::pre_mining(share, case.confirmations, case.gamma, Some(case.give_up));
        Prepared::new(Some(expected), move |run| {
            Some(play(&setup, &case, seed_of(&case, run, "pre-mining")))
        })
    },
};

const MERCHANT: PeerId = PeerId(0);
const ATTACKER: PeerId = PeerId(1);
/// The honest miners that receive the attacker's branch first.
const FOLLOWER: PeerId = PeerId(2);

fn play(setup: &DuelSetup, case: &Case, seed: u64) -> Tally {
    let [mut merchant, mut attacker] =
        [MERCHANT, ATTACKER].map(|own| DirectReplica::new(&setup.chain, own));
    let mut race = race(&setup.chain, seed, &[PARTS - case.attacker(), case.attacker()]);
    let mut rng = Rng::new(seed, 0, "ties and lead");
    let mut now = Time::ZERO;
    let mut branch = Vec::new();
    attacker.submit(now, &setup.conflicting_payment);
    for _ in 0..lead_at_payment(case, &mut rng) {
        now = now + race.wait();
        branch.push(attacker.mine(now, race.draw_nonce()));
    }
    merchant.submit(now, &setup.payment);
    loop {
        let is_delivered = merchant.height() >= case.confirmations;
        if is_delivered && attacker.height() > merchant.height() {
            let is_reversed = setup.publish_branch(now, &mut attacker, &mut merchant);
            return Tally::of_race(is_reversed.then_some(merchant.depth), branch.len() as u64);
        }
        if is_delivered && merchant.height() - attacker.height() >= case.give_up {
            return Tally::of_race(None, branch.len() as u64);
        }
        now = now + race.wait();
        let nonce = race.draw_nonce();
        let is_tie = is_delivered && attacker.height() == merchant.height();
        if race.winner() == ATTACKER {
            branch.push(attacker.mine(now, nonce));
        } else if is_tie && rng.below(PARTS) < parts(case.gamma) {
            let mut follower = DirectReplica::new(&setup.chain, FOLLOWER);
            branch.iter().for_each(|block| follower.receive_block(now, ATTACKER, block));
            attacker.receive_block(now, FOLLOWER, &follower.mine(now, nonce));
        } else {
            merchant.mine(now, nonce);
        }
    }
}

/// Draws who finds each block before the payment, for so long that the beginning no longer matters.
/// Only the lead is kept, because the blocks that both branches have decide nothing.
fn lead_at_payment(case: &Case, rng: &mut Rng) -> u64 {
    // The memory of a reflected walk fades by this much with each step.
    let fading = ((1.0 - case.share).sqrt() - case.share.sqrt()).powi(2);
    let blocks = (20.0 / fading) as u64;
    (0..blocks).fold(0, |lead, _| {
        if rng.below(PARTS) < case.attacker() { lead + 1 } else { lead.saturating_sub(1) }
    })
}

#[cfg(test)]
mod tests {
    use super::super::{Finding, Study};
    use super::*;
    use synod_scenario::Watch;

    fn finding(share: f64, confirmations: u64, gamma: f64, runs: u64) -> Finding {
        let case = Case { share, confirmations, gamma, ..Case::default() };
        let findings = Study::new(&MODEL, case, runs..=runs, 1).run(2, &mut |_| Watch::GoOn);
        findings.expect("the case is valid").cells.remove(0)
    }

    #[test]
    fn replicas_agree_with_the_reference_and_not_with_rosenfeld() {
        let found = finding(0.1, 3, 1.0, 6_000);
        assert!(found.interval.contains(0.02891), "{found:?}");
        assert!(!found.interval.contains(theory::rosenfeld(0.1, 3)), "{found:?}");
    }

    #[test]
    fn each_share_of_the_ties_has_its_own_chance() {
        let [none, half, all] = [0.0, 0.5, 1.0].map(|gamma| finding(0.2, 1, gamma, 1_500));
        for found in [&none, &half, &all] {
            assert!(found.is_as_expected && !found.is_untested, "{found:?}");
        }
        assert!(none.interval.high < half.interval.low && half.interval.high < all.interval.low);
    }
}
