//! A partition with the merchant on the smaller side (Saad et al. 2019). It works wherever blocks
//! are not final at once.

use std::time::Duration;

use synod_consensus::engine::Makers;
use synod_text::counted;

use super::double_spend::when_behind;
use super::stage::{End, Stage};
use super::{Family, Needs, NodeState, Params, Script, Spend, Strategy, Target, Timeout};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "partition",
    about: "Split the network and send one of the two transactions to each side; the heavier side \
            wins",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::PARTITION, Model::VALIDATORS],
    script: Script::DoubleSpend {
        needs,
        steps: |stage| Box::pin(steps(stage)),
        gives_up: when_behind,
        theory: |_, _| None,
    },
};

fn needs(target: &Target, params: &Params) -> Result<Needs, String> {
    let about = target.chain.about();
    if about.makers() == Makers::Miners {
        let text = "An attacker needs a partition with the merchant on the side with less work.";
        return Ok(Needs { makes_blocks: params.share > 0.0, ..Needs::blocks(text) });
    }
    if about.makers() != Makers::Validators || about.is_final() {
        let needed = "proof of work, or validators whose blocks are not final at once";
        return Err(target.refusal(STRATEGY.name, needed));
    }
    if target.validators() < 3 {
        return Err("a partition needs a minority and a majority; attack a network with at least \
                    three validators"
            .to_owned());
    }
    if !is_minority(target, &[target.merchant]) {
        return Err("the merchant's node has half of the stake or more, so its side is never the \
                    smaller one; choose another with `--peer`"
            .to_owned());
    }
    let mut text = format!(
        "An attacker needs no validator, only a partition with the merchant on the smaller side. \
         Under {}, both sides go on making blocks, and the heavier branch wins.",
        about.name
    );
    if target.chain.has_finality() {
        text +=
            " A merchant that waits for a final block can be cheated only with `--strategy twins`.";
    }
    Ok(Needs { text, makes_blocks: false, colluders: Vec::new() })
}

fn is_minority(target: &Target, peers: &[usize]) -> bool {
    2 * target.stake_of(peers) < target.chain.stakes().total()
}

/// The merchant's side: with miners half of the nodes, rounded down, and else the first validators
/// that are a minority by stake.
fn near_side(stage: &Stage) -> Vec<usize> {
    let target = &stage.attack.target;
    let mut near = [vec![stage.merchant], stage.others()].concat();
    let count = match target.validators() {
        0 => stage.honest.len() / 2,
        _ => (1..near.len()).take_while(|count| is_minority(target, &near[..*count])).count(),
    };
    near.truncate(count.max(1));
    near
}

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    let near = near_side(stage);
    let far: Vec<usize> = stage.others().split_off(near.len() - 1);
    stage.partition(&[&near, &[&far[..], &stage.attackers].concat()]).await;
    let text = format!(
        "the network is partitioned: {} on the merchant's side, {} on the other",
        counted(near.len(), "node"),
        far.len()
    );
    stage.tell(text).await;
    stage.submit(&[stage.merchant], Spend::Payment).await;
    stage.submit(&far, Spend::Conflicting).await;
    stage
        .tell("the attacker pays the merchant, and on the other side pays the same coins to itself")
        .await;
    let has_validators = stage.attack.target.validators() > 0;
    let chain = &stage.attack.target.chain;
    let wins_by_votes = chain.chooses_head() && chain.rule().time_to_finality().is_some();
    let since = stage.elapsed();
    let wins = |other: &NodeState, merchant: &NodeState| {
        let is_lead_enough = !has_validators || other.height >= merchant.height + LEAD_MIN;
        wins_by_votes || (other.weight > merchant.weight && is_lead_enough)
    };
    let is_delivered = stage.wait_for_delivery(far[0]).await;
    if is_delivered && wins_by_votes {
        wait_for_votes(stage, since).await;
    }
    let is_completed = is_delivered && stage.wait_for_branch(far[0], wins).await;
    stage.count_blocks().await;
    let branches = stage.compare_branches(far[0]).await;
    stage.heal().await;
    stage.tell("the partition ends").await;
    if is_completed {
        let lead = if wins_by_votes { "more stake behind its" } else { "the heavier" };
        stage.tell(format!("the other side has {lead} branch: {branches}")).await;
    }
    Ok(End::completed_if(is_completed))
}

/// Where the engine chooses the head, the length of a branch says nothing. The larger side wins
/// once its validators have voted, which they do within the time to finality.
async fn wait_for_votes(stage: &mut Stage, since: Duration) {
    let to_finality = stage.attack.target.chain.rule().time_to_finality().unwrap_or_default();
    let until = since + to_finality.min(stage.attack.params.limit / 2);
    if let Some(rest) = until.checked_sub(stage.elapsed()) {
        stage.tell("the attacker waits until the other side's validators have voted").await;
        stage.sleep(rest).await;
    }
}

/// The number of blocks by which the other side's validators must be ahead. The sides need time to
/// meet again, and the merchant's may have the next slot, which would make up for one block.
const LEAD_MIN: u64 = 2;
