//! A block with the conflicting transaction, mined before the merchant is paid (Finney 2011).

use super::double_spend::at_limit;
use super::stage::{End, Stage};
use super::{Family, Needs, Script, Spend, Strategy, Timeout};

pub(super) static STRATEGY: Strategy = Strategy {
    name: "finney",
    about: "Mine a block with the conflicting transaction before paying the merchant (Hal Finney, \
            2011); not with --sim",
    family: Family::DoubleSpend,
    confirmations: Some(0),
    models: &[],
    script: Script::DoubleSpend {
        needs: |target, _| {
            target.require_work(STRATEGY.name)?;
            Ok(Needs::blocks(
                "An attacker needs one block of its own, and a merchant that waits for none \
                 (`--confirmations 0`). If the merchant waits, the attacker must keep its lead, \
                 as in a 51 % attack.",
            ))
        },
        steps: |stage| Box::pin(steps(stage)),
        gives_up: at_limit,
        theory: |_, _| None,
    },
};

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    stage.hide_attacker().await;
    stage.submit(&stage.attackers, Spend::Conflicting).await;
    stage.tell("the attacker mines a private block with the conflicting transaction").await;
    loop {
        let secret = stage.look_at_attacker().await;
        let public = stage.look(stage.witness()).await;
        if secret.weight > public.weight && secret.rival.is_confirmed() {
            break;
        }
        // To mine on the others' block, the attacker must reconnect, which reveals the conflicting
        // transaction.
        if public.weight > secret.weight || stage.is_out_of_time() {
            return Ok(End::NotStarted);
        }
        stage.wait().await;
    }
    stage.pay_merchant().await;
    if !stage.wait_for_delivery(stage.attackers[0]).await {
        stage.count_blocks().await;
        return Ok(End::GaveUp);
    }
    stage.publish_branch().await;
    Ok(End::Completed)
}
