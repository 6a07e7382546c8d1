//! A conflicting transaction with a higher fee, which the miners that replace by fee prefer.

use synod_text::counted;

use super::double_spend::at_limit;
use super::stage::{End, Stage};
use super::{
    Family, Needs, NodeState, Params, PaymentStatus, Script, Spend, Strategy, Target, Timeout,
    coins,
};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "outbid",
    about: "Pay the merchant, and then send a conflicting transaction with a higher fee to the \
            miners that replace by fee",
    family: Family::DoubleSpend,
    confirmations: Some(0),
    models: &[Model::OUTBID],
    script: Script::DoubleSpend {
        needs,
        steps: |stage| Box::pin(steps(stage)),
        gives_up: at_limit,
        // The next block decides.
        theory: |target, params| {
            if params.confirmations > 0 {
                return Some(0.0);
            }
            let of_nodes = target.replacing.len() as f64 / target.names.len() as f64;
            target.replacing_share.or(target.has_equal_miners.then_some(of_nodes))
        },
    },
};

fn needs(target: &Target, _: &Params) -> Result<Needs, String> {
    target.require_work(STRATEGY.name)?;
    if target.replacing.is_empty() {
        return Err(
            "`--strategy outbid` needs miners that replace by fee; start the network with \
                    `--replace-by-fee`"
                .to_owned(),
        );
    }
    let text = format!(
        "An attacker needs a merchant that waits for no block, and a next block from a miner that \
         replaces by fee. Here, {} of {} replace: {}.",
        target.replacing.len(),
        counted(target.names.len(), "node"),
        target.list(&target.replacing)
    );
    Ok(Needs { text, makes_blocks: false, colluders: Vec::new() })
}

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    stage.submit(&stage.honest, Spend::Payment).await;
    stage.tell("the attacker sends the payment to all nodes").await;
    while stage.poll_merchant().await.payment.status == PaymentStatus::Unknown
        && !stage.is_out_of_time()
    {
        stage.wait().await;
    }
    let replacing = &stage.attack.target.replacing;
    let accepted =
        stage.submit_each(replacing.iter().map(|it| (*it, Spend::Conflicting)).collect()).await;
    let count = accepted.iter().filter(|is_accepted| **is_accepted).count();
    let order = stage.attack.order();
    let text = format!(
        "the attacker offers a fee of {} in place of {}, and {count} of {} take the conflicting \
         transaction",
        coins(order.conflicting_fee),
        order.fee,
        counted(stage.honest.len(), "node"),
    );
    stage.tell(text).await;
    // A node that replaces shows the payment as conflicted, although a block may still confirm it.
    if stage.merchant_wait.is_none() {
        let is_decided = |states: &[NodeState]| {
            states[0].payment.is_confirmed() || states[0].rival.is_confirmed()
        };
        stage
            .wait_for("a block with one of the transactions", &[stage.merchant], is_decided)
            .await?;
    }
    Ok(End::completed_if(stage.wait_for_delivery(stage.witness()).await))
}
