//! Nothing at stake: a staker produces blocks on every branch, because this costs nothing (Buterin
//! 2014, "Slasher"). On a chain with slashing, two headers that the staker signed at the same
//! height are evidence against it, and it loses its stake.

use std::time::Duration;

use synod_peer::Behaviour;

use super::rewards::needs_stake;
use super::stage::Stage;
use super::{Family, Rewards, Script, Strategy, Timeout};

pub(super) static STRATEGY: Strategy = Strategy {
    name: "nothing-at-stake",
    about: "Mint on every branch with the same stake",
    family: Family::NothingAtStake,
    confirmations: None,
    models: &[],
    script: Script::Rewards { needs: needs_stake, steps: |stage| Box::pin(steps(stage)) },
};

async fn steps(stage: &mut Stage) -> Result<Rewards, Timeout> {
    let first_height = stage.look(stage.merchant).await.height;
    let stake = stage.turn_staker(Behaviour::MultiMint, "produces blocks on every branch").await;
    let slashed_at = wait_until_slashed(stage, first_height).await;
    let is_complete = slashed_at.is_some() || !stage.is_called_off();

    let remark = match slashed_at {
        Some(height) => {
            stage.tell(format!("block {height} slashes its stake at every other node")).await;
            format!("Its stake of {} coins was slashed in block {height}.", stake.locked)
        }
        None => {
            stage.tell("its stake was not slashed").await;
            format!("It still has its stake of {} coins.", stake.locked)
        }
    };
    let counted = Rewards::of(&stage.owners(first_height).await);
    Ok(Rewards { stake: Some(stake), slashed_at, remark, is_complete, ..counted })
}

/// Waits until every honest node reports that a block above `first_height` has slashed the stake.
/// Returns that block's height, or `None` if the attack ends first.
async fn wait_until_slashed(stage: &Stage, first_height: u64) -> Option<u64> {
    let started_at = stage.now();
    while stage.now() - started_at < stage.attack.params.duration && !stage.is_called_off() {
        let stakes = stage.stake_at(&stage.watched).await;
        if stakes.iter().any(|stake| stake.slashed_at > Some(first_height)) {
            stage.stop_meter().await;
        }
        // `None` is less than every height.
        let lowest = stakes.iter().map(|stake| stake.slashed_at).min().flatten();
        if lowest > Some(first_height) {
            return lowest;
        }
        stage.sleep(LOOK_INTERVAL).await;
    }
    None
}

const LOOK_INTERVAL: Duration = Duration::from_millis(200);
