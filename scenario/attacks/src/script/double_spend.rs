//! The frame of all double spends. It prepares a try, runs the strategy's steps, and finds out how
//! they have ended.

use synod_consensus::engine::Makers;
use synod_text::counted;

use super::stage::{End, Stage};
use super::strategy::Steps;
use super::words::{percent, time};
use super::{Attack, Ended, Outcome, Request, Timeout};

pub(super) async fn run(mut stage: Stage, steps: Steps<End>) -> Result<Ended, Timeout> {
    let end = loop {
        stage.join().await?;
        stage.begin().await;
        match steps(&mut stage).await? {
            End::NotStarted if stage.is_called_off() => break End::GaveUp,
            End::NotStarted if stage.now() > stage.attack.params.limit => {
                return Err(Timeout::NO_LEAD);
            }
            End::NotStarted => {
                if !stage.timeline.is_empty() {
                    stage.tell("the others were faster, so the attacker begins again").await;
                }
                stage.wait().await;
            }
            end => break end,
        }
    };
    stage.stop_meter().await;
    stage.ask(Request::Settle).await;
    let states = match end {
        End::Forked => stage.look_at(&stage.watched).await,
        End::Completed | End::GaveUp | End::NotStarted => stage.settle().await?,
        End::Stalled { wait } => {
            stage.wait_max = wait;
            if let Ok(states) = stage.settle().await {
                states
            } else {
                stage.tell(format!("{} later, the nodes have not agreed yet", time(wait))).await;
                stage.look_at(&stage.watched).await
            }
        }
    };
    let is_undone = end == End::Forked || states.iter().all(|state| state.rival.is_confirmed());
    if !is_undone {
        stage.reorganisation = 0;
    } else if let Some(depth) = stage.abandoned_depth {
        stage.reorganisation = depth;
        stage.tell("the branch that the attacker gave up has won after all").await;
    }
    let outcome = match (stage.merchant_wait, is_undone) {
        (None, _) => Outcome::Undelivered,
        (Some(_), true) => Outcome::Undone,
        (Some(_), false) if matches!(end, End::GaveUp | End::Stalled { .. }) => Outcome::GaveUp,
        (Some(_), false) => Outcome::Kept,
    };
    let forfeit = stage.forfeit().await;
    stage.complete_measurement().await;
    let share = stage.share();
    let expected = stage.expected();
    let Stage { payments, timeline, merchant_wait, reorganisation, blocks, culprits, .. } = stage;
    Ok(Ended {
        outcome,
        payments,
        timeline,
        merchant_wait,
        reorganisation,
        blocks,
        forfeit,
        sights: states,
        culprits,
        share,
        expected,
    })
}

/// See [`Attack::setting`].
pub(super) fn setting(attack: &Attack, gives_up: &str) -> String {
    let Attack { target, params, needs, .. } = attack;
    let is_twins = attack.forks_final_blocks();
    let share = percent(attack.share());
    let means = match target.chain.about().makers() {
        Makers::Miners if needs.makes_blocks => format!("{share} of the hash rate"),
        Makers::Miners => "no hash rate".to_owned(),
        Makers::Stakers => format!("{share} of the stake"),
        _ if needs.colluders.is_empty() => "no validator".to_owned(),
        _ => {
            let validators = counted(needs.colluders.len(), "validator");
            format!("{validators} with {share} of the votes")
        }
    };
    let has = if needs.makes_blocks { "is meant to have" } else { "has" };
    let delivery = match params.confirmations {
        _ if is_twins => "when its payment is final".to_owned(),
        0 => "as soon as it sees its payment".to_owned(),
        count => format!("at {}", counted(count, "confirmation")),
    };
    let (lack, theory) = match attack.expected() {
        Some(chance) if is_twins && chance == 0.0 => (", and that is not enough", String::new()),
        Some(chance) if !is_twins => (
            "",
            format!(
                " With that share and enough time, {} of such attempts succeed by theory.",
                percent(chance)
            ),
        ),
        Some(_) | None => ("", String::new()),
    };
    format!(
        "This attacker {has} {means}{lack}. The merchant delivers {delivery}. The attacker gives \
         up {gives_up}.{theory}"
    )
}

/// When an attacker gives up whose branch races another.
pub(super) fn when_behind(attack: &Attack) -> String {
    let blocks = counted(attack.params.give_up, "block");
    format!(
        "when its branch is {blocks} behind once the merchant has delivered, or {}",
        at_limit(attack)
    )
}

/// When any attacker gives up.
pub(super) fn at_limit(attack: &Attack) -> String {
    format!("after {}", time(attack.params.limit))
}
