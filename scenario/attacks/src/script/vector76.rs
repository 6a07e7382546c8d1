//! Blocks that are shown to the merchant alone, just when the others have found as many (vector76,
//! 2011).
//!
//! That takes a link to the merchant's node that is faster than gossip, and loopback has none.
//! Instead, the node is cut off from the others once the attacker has its blocks, until the
//! merchant has delivered.

use std::time::Duration;

use synod_scenario::theory;

use super::double_spend::at_limit;
use super::stage::{End, Stage};
use super::{Family, Needs, NodeState, Params, Script, Spend, Strategy, Target, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "vector76",
    about: "When the others find a block, send a secret block with the payment to the merchant \
            alone (vector76, 2011)",
    family: Family::DoubleSpend,
    confirmations: Some(1),
    models: &[Model::VECTOR76],
    script: Script::DoubleSpend {
        needs,
        steps: |stage| Box::pin(steps(stage)),
        gives_up: at_limit,
        theory: |target, params| {
            let equal = target.has_equal_miners.then(|| 1.0 / target.names.len() as f64);
            Some(success(params.share, target.merchant_share.or(equal)?, params.confirmations))
        },
    },
};

fn needs(target: &Target, params: &Params) -> Result<Needs, String> {
    target.require_work(STRATEGY.name)?;
    if params.confirmations == 0 {
        return Err(
            "vector76 needs a merchant that waits for a block; use `--confirmations 1` or \
                    more"
                .to_owned(),
        );
    }
    Ok(Needs::blocks(
        "An attacker needs a block for each confirmation before the others have as many, and the \
         fastest link to the merchant.",
    ))
}

/// The probability of success if the merchant's node has `merchant_share` of the honest hash rate.
/// The attacker stops mining once it has its blocks, so an honest node finds the block that decides
/// between the branches.
fn success(share: f64, merchant_share: f64, confirmations: u64) -> f64 {
    if merchant_share >= 1.0 {
        return 0.0;
    }
    let merchant = (1.0 - share) * merchant_share;
    // The theory lets the attacker mine the deciding block too: it has the factor `1 - merchant`
    // for that block.
    let correction = (1.0 - merchant_share) / (1.0 - merchant);
    theory::vector76(share, merchant, confirmations) * correction
}

/// The time after which a miner's block template contains a submitted payment. Miners renew their
/// templates every half second (`REFRESH_INTERVAL` in `synod_consensus`).
const TEMPLATE_DELAY: Duration = Duration::from_millis(700);

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    stage.pause_mining(true).await;
    stage.hide_attacker().await;
    let first_height = stage.look_at_attacker().await.height;
    let height = first_height + stage.attack.params.confirmations;
    stage.submit(&stage.attackers, Spend::Payment).await;
    let submitted_at = stage.now();
    while stage.now() < submitted_at + TEMPLATE_DELAY {
        stage.wait().await;
    }
    let is_late = stage.look(stage.witness()).await.height > first_height;
    stage.submit(&stage.honest, Spend::Conflicting).await;
    if is_late {
        // The attacker cannot fetch the others' new block without revealing the payment.
        abandon(stage).await?;
        return Ok(End::NotStarted);
    }
    stage.pause_mining(false).await;
    stage
        .tell(
            "the attacker mines private blocks with the payment, all others mine with the \
             conflicting one",
        )
        .await;
    let is_sent = mine_up_to(stage, height).await && send_to_merchant(stage, height).await;
    stage.count_blocks().await;
    if !is_sent {
        if stage.is_out_of_time() {
            stage.give_up_after(stage.attack.params.limit, "too few blocks were found").await;
        } else {
            let text =
                "the attacker publishes nothing, because the others found their blocks first";
            stage.tell(text).await;
        }
        abandon(stage).await?;
        return Ok(End::GaveUp);
    }
    let is_delivered = stage.wait_for_delivery(stage.witness()).await;
    let depth = stage.depth_to(stage.witness()).await;
    stage.hide_attacker().await;
    stage
        .tell("the merchant's node is connected to the others again, and the next block decides")
        .await;
    stage.wait_for_common_tip(&stage.watched).await?;
    if stage.look(stage.merchant).await.rival.is_confirmed() {
        stage.reorganisation = depth;
    }
    Ok(End::completed_if(is_delivered))
}

/// Mines until the secret branch reaches `height`, and cuts the merchant's node off when the others
/// are one block below. Returns false if they are faster, or if the branch becomes too long.
async fn mine_up_to(stage: &mut Stage, height: u64) -> bool {
    let mut is_paused = false;
    loop {
        let secret = stage.look_at_attacker().await;
        let public = stage.look(stage.witness()).await;
        if secret.height >= height && !is_paused {
            stage.pause_mining(true).await;
            is_paused = true;
            // The miner may have found another block before it paused.
            continue;
        }
        // With a block too many, all nodes would follow the secret branch.
        if public.height >= height || secret.height > height || stage.is_out_of_time() {
            return false;
        }
        if is_paused && public.height + 1 == height && secret.payment.is_confirmed() {
            break;
        }
        stage.wait().await;
    }
    stage.partition(&[&stage.attackers, &[stage.merchant], &stage.others()]).await;
    stage
        .tell("the attacker has its blocks, and the merchant's node is isolated from the others")
        .await;
    true
}

/// Sends the secret blocks to the merchant's node when the others reach `height`. Returns false if
/// that node has found such a block itself.
async fn send_to_merchant(stage: &mut Stage, height: u64) -> bool {
    loop {
        if stage.look(stage.merchant).await.height >= height || stage.is_out_of_time() {
            return false;
        }
        if stage.look(stage.witness()).await.height >= height {
            break;
        }
        stage.wait().await;
    }
    stage.partition(&[&[&[stage.merchant], &stage.attackers[..]].concat(), &stage.others()]).await;
    stage
        .tell(
            "the others have found their block, and the attacker sends its own to the merchant's \
             node",
        )
        .await;
    true
}

/// Keeps the secret branch hidden until the others have outgrown it with the conflicting
/// transaction.
async fn abandon(stage: &Stage) -> Result<(), Timeout> {
    stage.pause_mining(true).await;
    stage.hide_attacker().await;
    let is_outgrown = |states: &[NodeState]| {
        states[1].rival.is_confirmed() && states[1].weight > states[0].weight
    };
    let awaited = "the others to have more blocks than the attacker";
    stage.wait_for(awaited, &[stage.attackers[0], stage.witness()], is_outgrown).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_confirmation_takes_one_block_of_the_attacker_and_then_two_of_the_others() {
        // The attacker has the share q of the hash power, and there are n honest nodes. The
        // probability is q (1 - 1/n)^2: neither of the two blocks is found by the merchant's node.
        for (share, peers) in [(0.4, 5), (0.6, 5), (0.1, 2)] {
            let others = 1.0 - 1.0 / peers as f64;
            assert!((success(share, 1.0 - others, 1) - share * others * others).abs() < 1e-12);
        }
    }
}
