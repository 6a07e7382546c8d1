//! A merchant whose connections all lead to the attacker (Heilman et al. 2015, section 1.1).

use super::double_spend::when_behind;
use super::stage::{End, Stage};
use super::{Family, Needs, Script, Spend, Strategy, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "eclipse",
    about: "Control all connections of the merchant's node and show it a separate branch (Heilman \
            et al. 2015)",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::ECLIPSE],
    script: Script::DoubleSpend {
        needs: |target, _| {
            target.require_work(STRATEGY.name)?;
            Ok(Needs::blocks(
                "An attacker needs all of the merchant's connections, and time. Any hash rate \
                 will do.",
            ))
        },
        steps: |stage| Box::pin(steps(stage)),
        gives_up: when_behind,
        theory: |_, _| None,
    },
};

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    let others = stage.others();
    stage.partition(&[&[&[stage.merchant], &stage.attackers[..]].concat(), &others]).await;
    stage.tell("all of the merchant's connections lead to the attacker").await;
    stage.submit(&[stage.merchant], Spend::Payment).await;
    stage.submit(&others, Spend::Conflicting).await;
    let is_delivered = stage.wait_for_delivery(stage.witness()).await;
    if is_delivered {
        // Each further block would defend the payment that the attacker wants to reverse.
        stage.pause_mining(true).await;
        stage.tell("the attacker stops mining, and waits until the others are ahead").await;
    }
    let is_completed = is_delivered && stage.wait_for_heavier_branch(stage.witness()).await;
    stage.count_blocks().await;
    let branches = stage.compare_branches(stage.witness()).await;
    stage.heal().await;
    stage.tell("the merchant's node is connected to the others again").await;
    if is_completed {
        stage.tell(format!("they have the heavier branch: {branches}")).await;
    }
    Ok(End::completed_if(is_completed))
}
