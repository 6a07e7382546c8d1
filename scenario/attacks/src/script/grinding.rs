//! Grinding: a staker tries many variants of each block, and publishes the one after which its
//! stake wins again first (Bentov, Gabizon and Mizrahi 2016, section 2). On a chain whose stakes
//! draw from the parent's id, it soon makes almost all blocks. A seed for an epoch prevents that.

use synod_ledger::Lottery;
use synod_peer::Behaviour;
use synod_scenario::stats::probability;

use super::rewards::{SIGNIFICANCE, needs_stake};
use super::stage::Stage;
use super::{Family, Rewards, Script, Strategy, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "grinding",
    about: "Choose each block such that the attacker wins the next one, too",
    family: Family::Grinding,
    confirmations: None,
    models: &[Model::GRINDING],
    script: Script::Rewards { needs: needs_stake, steps: |stage| Box::pin(steps(stage)) },
};

async fn steps(stage: &mut Stage) -> Result<Rewards, Timeout> {
    let stake = stage.turn_staker(Behaviour::Grind, "tries variants of its blocks").await;
    let first_height = stage.look(stage.merchant).await.height;
    stage.sleep(stage.attack.params.duration).await;
    let is_complete = !stage.is_called_off();

    let counted = Rewards::of(&stage.owners(first_height).await);
    let Rewards { own_blocks, blocks, .. } = counted;
    stage.tell(format!("it made {own_blocks} of {blocks} blocks")).await;
    let seed = match stage.attack.target.chain.genesis().lottery() {
        Lottery::Epoch => "one seed for each epoch, in which a block decides one bit",
        Lottery::Parent => "the parent's id, which the parent's producer can choose",
    };
    Ok(Rewards {
        interval: (blocks > 0).then(|| probability(own_blocks, blocks, SIGNIFICANCE)),
        stake: Some(stake),
        remark: format!("The stakes draw from {seed}."),
        is_complete,
        ..counted
    })
}
