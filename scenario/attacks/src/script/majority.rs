//! A secret branch that outgrows the public one (Nakamoto 2008, section 11; Rosenfeld 2014).

use synod_consensus::engine::Makers;
use synod_scenario::theory;

use super::double_spend::when_behind;
use super::stage::{End, Stage};
use super::{Family, Needs, Params, Script, Spend, Strategy, Target, Timeout};
use crate::{Case, Model};

pub(super) static STRATEGY: Strategy = Strategy {
    name: "majority",
    about: "Mine a secret branch and release it when it has more work than the public one \
            (Nakamoto 2008, section 11; Rosenfeld 2014)",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::MAJORITY, Model::STAKE],
    script: Script::DoubleSpend {
        needs,
        steps: |stage| Box::pin(steps(stage)),
        gives_up: when_behind,
        theory: |_, params| {
            let Params { share, confirmations, give_up, .. } = *params;
            let case = Case { share, confirmations, give_up, in_hand: 0, ..Case::default() };
            (confirmations > 0).then(|| theory::success(&case.duel()))
        },
    },
};

fn needs(target: &Target, _: &Params) -> Result<Needs, String> {
    let power = match target.chain.about().makers() {
        Makers::Miners => "hash rate",
        Makers::Stakers => "stake",
        _ => return Err(target.refusal(STRATEGY.name, "proof of work or proof of stake")),
    };
    Ok(Needs::blocks(format!(
        "An attacker needs more than half of the {power}, or luck. Nodes follow the heaviest \
         branch, and no block is final."
    )))
}

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    stage.hide_attacker().await;
    stage.submit(&stage.attackers, Spend::Conflicting).await;
    stage
        .tell("the attacker mines a private branch, in which it pays the same coins to itself")
        .await;
    Ok(pay_and_race(stage).await)
}

/// Pays the merchant, and publishes the secret branch after the delivery, once it is heavier.
pub(super) async fn pay_and_race(stage: &mut Stage) -> End {
    stage.pay_merchant().await;
    let attacker = stage.attackers[0];
    if stage.wait_for_delivery(attacker).await && stage.wait_for_heavier_branch(attacker).await {
        stage.publish_branch().await;
        return End::Completed;
    }
    stage.count_blocks().await;
    End::GaveUp
}
