//! A secret branch that is begun long before the payment (Sompolinsky and Zohar 2016).
//!
//! Nodes stay on the block that they saw first, so here the attacker wins no tie.

use synod_scenario::theory;

use super::double_spend::when_behind;
use super::majority::pay_and_race;
use super::stage::{End, Stage};
use super::{Family, Needs, Script, Spend, Strategy, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "pre-mining",
    about: "Always mine a secret branch, and pay with the lead that it has at a given moment \
            (Sompolinsky and Zohar 2016)",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::PRE_MINING],
    script: Script::DoubleSpend {
        needs: |target, _| {
            target.require_work(STRATEGY.name)?;
            Ok(Needs::blocks(
                "An attacker needs more than half of the hash rate, or luck. A lead from before \
                 the payment counts, too.",
            ))
        },
        steps: |stage| Box::pin(steps(stage)),
        gives_up: when_behind,
        theory: |_, params| {
            let chance =
                theory::pre_mining(params.share, params.confirmations, 0.0, Some(params.give_up));
            // A larger attacker's lead would still be growing when it pays.
            (params.confirmations > 0 && params.share < 1.0 / 3.0).then_some(chance)
        },
    },
};

/// The attacker pays after this many block times, whatever its lead is then.
const BLOCK_TIMES_AHEAD: u32 = 10;

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    let pays_at = (stage.attack.target.chain.block_time() * BLOCK_TIMES_AHEAD)
        .min(stage.attack.params.limit / 2);
    stage.hide_attacker().await;
    stage.submit(&stage.attackers, Spend::Conflicting).await;
    stage.tell("the attacker mines a private branch, long before it will pay").await;
    let lead = loop {
        let secret = stage.look_at_attacker().await;
        let public = stage.look(stage.merchant).await;
        if public.weight > secret.weight || stage.is_called_off() {
            return Ok(End::NotStarted);
        }
        if stage.now() >= pays_at {
            break secret.height.saturating_sub(public.height);
        }
        stage.wait().await;
    };
    stage.tell(format!("the moment to pay has come, and the attacker's lead is {lead}")).await;
    Ok(pay_and_race(stage).await)
}
