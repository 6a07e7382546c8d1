//! Two conflicting transactions that are sent at once (Karame, Androulaki and Čapkun 2012).

use super::double_spend::at_limit;
use super::stage::{End, Stage};
use super::{Family, Needs, Script, Spend, Strategy, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "race",
    about: "Send the payment to the merchant's node and, at the same time, the conflicting one to \
            all others (Karame et al. 2012)",
    family: Family::DoubleSpend,
    confirmations: Some(0),
    models: &[Model::RACE],
    script: Script::DoubleSpend {
        needs: |target, params| {
            target.require_work(STRATEGY.name)?;
            let text = "An attacker needs a link to each node, and a merchant that waits for no \
                        block. It needs no hash rate, but any that it has improves its chances.";
            Ok(Needs { makes_blocks: params.share > 0.0, ..Needs::blocks(text) })
        },
        steps: |stage| Box::pin(steps(stage)),
        gives_up: at_limit,
        theory: |_, _| None,
    },
};

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    let others = stage.others();
    let conflicting = others.iter().chain(&stage.attackers).map(|node| (*node, Spend::Conflicting));
    let submissions = [(stage.merchant, Spend::Payment)].into_iter().chain(conflicting).collect();
    let accepted = stage.submit_each(submissions).await;
    let count = accepted[1..=others.len()].iter().filter(|is_accepted| **is_accepted).count();
    stage
        .tell(format!(
            "the attacker sends the payment to the merchant's node and the conflicting one to \
             {count} others"
        ))
        .await;
    if !accepted[0] {
        stage.tell("the merchant's node already has the conflicting transaction").await;
        return Ok(End::GaveUp);
    }
    let is_delivered = stage.wait_for_delivery(stage.witness()).await;
    stage.count_blocks().await;
    Ok(End::completed_if(is_delivered))
}
