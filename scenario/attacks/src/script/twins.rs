//! Two conflicting final blocks, made by validators that run twice (Bano et al. 2021, "Twins").
//!
//! Each copy is an honest node, so the attack needs no knowledge of the engine. With a quorum of q
//! among n validators, both sides of a partition have one if 2q − n validators are on both.
//! With unequal stakes, q and n are amounts of stake.

use std::time::Duration;

use synod_consensus::engine::Faults;
use synod_text::counted;

use super::stage::{End, Stage};
use super::words::time;
use super::{
    Attack, Family, Needs, NodeState, Params, Request, Script, Side, Spend, Split, Strategy,
    Target, Timeout, Votes, coins,
};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "twins",
    about: "Run some validators twice, one copy on each side of a partition, so that both sides \
            make a block final (Bano et al. 2021)",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::VALIDATORS],
    script: Script::DoubleSpend {
        needs,
        steps: |stage| Box::pin(steps(stage)),
        gives_up,
        theory: |target, params| {
            let count = params.colluders.or_else(|| colluders_needed(target));
            Some(f64::from(count.is_some_and(|count| can_fork(target, &colluders(target, count)))))
        },
    },
};

/// How long the nodes get to notice the fork after the partition.
const HALT_TIME_MAX: Duration = Duration::from_secs(30);

/// The stake that makes a block final.
fn quorum(target: &Target) -> u64 {
    quorum_among(target, target.chain.stakes().total())
}

/// The same if there were this much stake in all.
fn quorum_among(target: &Target, total: u64) -> u64 {
    let about = target.chain.about();
    let stated = target.chain.engine().quorum(total as usize);
    let implied = about.faults.quorum(total as usize) as u64;
    match stated {
        Some(stated) => stated as u64,
        None if about.is_final() => implied,
        // A checkpoint takes more than two thirds, which is one more than a quorum if 3 divides n.
        None => implied.max(2 * total / 3 + 1),
    }
}

/// What [`quorum`] counts.
fn unit(target: &Target) -> &'static str {
    if target.chain.stakes().are_equal() { "votes" } else { "units of stake" }
}

/// The `count` validators that the attacker takes.
fn colluders(target: &Target, count: usize) -> Vec<usize> {
    let mut colluders = target.possible_colluders();
    colluders.truncate(count);
    colluders.sort();
    colluders
}

/// Whether both sides of the partition have a quorum with these colluders.
fn is_enough(target: &Target, colluders: &[usize]) -> bool {
    let far = far_side(target, colluders);
    !far.is_empty() && target.stake_of(&far) + target.stake_of(colluders) >= quorum(target)
}

/// Whether they still have one without the validators that are idle.
fn can_fork(target: &Target, colluders: &[usize]) -> bool {
    let has_quorum = |side: &Side| {
        let mut active = [&side.honest[..], colluders].concat();
        active.retain(|peer| !target.idle.contains(peer));
        target.stake_of(&active) >= quorum(target)
    };
    let Split { sides, .. } = split_of(target, colluders, &far_side(target, colluders));
    is_enough(target, colluders) && sides.iter().all(has_quorum)
}

/// The fewest of the heaviest validators with which both sides of a partition have a quorum.
pub(crate) fn colluders_needed(target: &Target) -> Option<usize> {
    (0..target.validators()).find(|count| is_enough(target, &colluders(target, *count)))
}

fn needs(target: &Target, params: &Params) -> Result<Needs, String> {
    if !target.chain.has_finality() {
        return Err(target.refusal(STRATEGY.name, "validators that make blocks final"));
    }
    let validators = target.validators();
    let stakes = target.chain.stakes();
    if quorum(target) == stakes.total() {
        return Err(format!(
            "a final block takes the votes of all validators here, so one honest validator \
             prevents a fork; attack a network with {} validators",
            target.chain.about().small_committee().max(validators + 1)
        ));
    }
    let needed = colluders_needed(target).ok_or(
        "with these stakes, no side without the merchant's node has a quorum and an honest \
         validator; use `--peer` to choose a node with less stake",
    )?;
    let count = params.colluders.unwrap_or(needed);
    // The other side needs an honest validator that is not the merchant's node.
    let count_max = target.possible_colluders().len().saturating_sub(1);
    if count > count_max {
        return Err(format!(
            "{count} of {validators} validators leave no honest one beside the merchant's node; \
             use at most `--colluders {count_max}`, or a network with more nodes"
        ));
    }
    let colluders = colluders(target, count);
    if far_side(target, &colluders).is_empty() {
        return Err(format!(
            "the merchant's side needs the stake of every honest validator, so none can be cut \
             off; use `--colluders {needed}`"
        ));
    }
    Ok(Needs { text: explain(target, needed), makes_blocks: false, colluders })
}

/// The engine's bound, and why `needed` validators break it.
fn explain(target: &Target, needed: usize) -> String {
    let about = target.chain.about();
    let stakes = target.chain.stakes();
    let (total, validators) = (stakes.total(), target.validators());
    let faulty = target.chain.faulty_stake_max();
    let bound = match about.faults {
        Faults::Crashes => "crashes, but no Byzantine validator".to_owned(),
        Faults::Byzantine | Faults::Minority if stakes.are_equal() => {
            format!("{} among {total}", counted(faulty, "Byzantine validator"))
        }
        Faults::Byzantine | Faults::Minority => {
            format!("Byzantine validators with {faulty} of the {total} units of stake")
        }
    };
    let overlap = |total| (2 * quorum_among(target, total)).saturating_sub(total);
    let which = if stakes.are_equal() { "" } else { ", the heaviest first," };
    let mut text = format!(
        "The engine {} claims to tolerate {bound}. A block is final with {} of the {total} {}, so \
         the quorums of two conflicting blocks overlap in at least {}. An attacker needs {needed} \
         of the {validators} validators{which} to vote for both, and a partition between the other \
         {}.",
        about.name,
        quorum(target),
        unit(target),
        overlap(total),
        in_words(validators - needed),
    );
    // Among few validators, rounding makes the overlap look like a majority.
    let many = if about.faults == Faults::Byzantine { 100 } else { 99 };
    if 2 * needed >= validators && 2 * overlap(many) < many {
        text += &format!(
            " It is the overlap that counts, not a majority: among {many} validators, {} would do.",
            overlap(many)
        );
    }
    text
}

fn gives_up(attack: &Attack) -> String {
    let wait = time(finality_wait(attack));
    match patience(attack) {
        Some(patience) => format!("{} after the delivery, or after {wait} in all", time(patience)),
        None => format!("if either side has no final block after {wait}"),
    }
}

/// How long both sides get for their final blocks.
fn finality_wait(attack: &Attack) -> Duration {
    let Attack { target, params, needs, .. } = attack;
    // Each side lacks some validators. They may lead in a row, while the timeouts double.
    let far = far_side(target, &needs.colluders).len();
    let absent = far.max(target.validators() - needs.colluders.len() - far);
    let rounds = some_rounds(target).saturating_mul(2_u32.saturating_pow(absent as u32));
    let checkpoints = 8 * target.chain.rule().time_to_finality().unwrap_or_default();
    rounds.max(checkpoints).max(params.finality_wait_min).min(params.limit)
}

/// How long the other side gets after the delivery, if the colluders are too few.
fn patience(attack: &Attack) -> Option<Duration> {
    let Attack { target, params, needs, .. } = attack;
    let to_finality = target.chain.rule().time_to_finality().unwrap_or_default();
    let patience = params.patience.unwrap_or(some_rounds(target).max(to_finality));
    (!is_enough(target, &needs.colluders)).then_some(patience)
}

fn some_rounds(target: &Target) -> Duration {
    4 * target.chain.rule().leader_timeout().unwrap_or(target.chain.block_time())
}

fn in_words(count: usize) -> String {
    let words = ["zero", "one", "two", "three", "four", "five", "six", "seven", "eight", "nine"];
    words.get(count).map_or_else(|| count.to_string(), |word| (*word).to_owned())
}

/// The honest validators of the other side: all that the merchant's side can spare.
fn far_side(target: &Target, colluders: &[usize]) -> Vec<usize> {
    let stakes = target.chain.stakes();
    let mut spare = stakes.total() - quorum(target);
    if stakes.are_equal() {
        // Further colluders then strengthen both sides, in case the engine needs more votes.
        spare = spare.min((stakes.total() - colluders.len() as u64).div_ceil(2));
    }
    let mut far = target.possible_colluders();
    far.retain(|peer| {
        let left = spare.checked_sub(target.stake_of(&[*peer]));
        let left = left.filter(|_| !colluders.contains(peer));
        spare = left.unwrap_or(spare);
        left.is_some()
    });
    far.sort();
    far
}

async fn steps(stage: &mut Stage) -> Result<End, Timeout> {
    let target = stage.attack.target.clone();
    let colluders = stage.attack.needs.colluders.clone();
    let far = far_side(&target, &colluders);
    stage.ask(Request::Split(far.clone())).await;
    stage.show(|split| *split = split_of(&target, &colluders, &far));
    stage.tell(format!("a partition cuts {} off from the merchant", target.list(&far))).await;
    if !colluders.is_empty() {
        let run = if colluders.len() == 1 { "runs" } else { "each run" };
        let names = target.list(&colluders);
        stage
            .tell(format!("the attacker's {names} {run} twice with one key, a copy on each side"))
            .await;
    }
    stage.submit(&[stage.merchant], Spend::Payment).await;
    stage.submit(&far[..1], Spend::Conflicting).await;
    stage.show(|split| split.has_transactions = true);
    stage.tell("the attacker pays the merchant, and on the other side pays itself instead").await;
    let is_conflicting_final = wait_for_final_blocks(stage, far[0]).await;
    if is_conflicting_final && stage.merchant_wait.is_some() {
        stage.ask(Request::Rejoin).await;
        stage.show(|split| split.is_healed = true);
        tell_aftermath(stage, [far[0], stage.merchant]).await;
        return Ok(End::Forked);
    }
    let end = give_up(stage, &far, is_conflicting_final).await;
    stage.ask(Request::Rejoin).await;
    stage.show(|split| split.is_healed = true);
    stage.tell("the partition heals").await;
    Ok(end)
}

/// Tells which side has no final block, and why.
async fn give_up(stage: &mut Stage, far: &[usize], is_conflicting_final: bool) -> End {
    let attack = stage.attack.clone();
    let Attack { target, needs, .. } = &attack;
    let (quorum, unit) = (quorum(target), unit(target));
    let is_delivered = stage.merchant_wait.is_some();
    let votes = target.stake_of(far) + target.stake_of(&needs.colluders);
    if is_delivered && votes < quorum {
        let text = format!(
            "{} has no final block with the conflicting transaction: its side has {votes} of the \
             {quorum} {unit} that a block needs",
            target.names[far[0]],
        );
        stage.tell(text).await;
        return End::GaveUp;
    }
    let near_votes = target.chain.stakes().total() - target.stake_of(far);
    let lack = match (is_delivered, is_conflicting_final) {
        (true, _) => format!("the other side has no final block with its {votes} {unit}"),
        (false, true) => {
            format!("the merchant's side has no final block with its {near_votes} {unit}")
        }
        (false, false) => {
            format!("neither side has a final block, with {near_votes} and {votes} {unit}")
        }
    };
    let wait = finality_wait(&attack);
    stage.give_up_after(wait, &lack).await;
    let name = target.chain.about().name;
    if target.chain.engine().is_plugin() && target.chain.stated_quorum_stake().is_none() {
        stage
            .tell(format!("{name} states no quorum, so the attack has assumed {quorum} {unit}"))
            .await;
        // Each side then lacks only one validator.
        let most = target.validators().saturating_sub(2);
        let or_more = if most > needs.colluders.len() {
            format!(", or try `--colluders {most}`")
        } else {
            String::new()
        };
        stage.tell(format!("if it needs more, state its quorum in its code{or_more}")).await;
    } else {
        stage.tell(format!("{quorum} {unit} are a quorum, so {name} is slow or stuck")).await;
    }
    End::Stalled { wait }
}

/// Both sides, before anything has happened there.
fn split_of(target: &Target, colluders: &[usize], far: &[usize]) -> Split {
    let is_near = |peer: &usize| !far.contains(peer) && !colluders.contains(peer);
    let near = (0..target.validators()).filter(is_near).collect();
    let side = |honest: Vec<usize>| Side {
        votes: target.stake_of(&honest) + target.stake_of(colluders),
        honest,
        ..Side::default()
    };
    Split {
        sides: [side(near), side(far.to_vec())],
        twins: colluders.to_vec(),
        quorum: quorum(target),
        is_weighted: !target.chain.stakes().are_equal(),
        ..Split::default()
    }
}

/// Waits until the payment is final at the merchant's node, and the conflicting one at `witness`.
/// Returns whether the latter is.
async fn wait_for_final_blocks(stage: &mut Stage, witness: usize) -> bool {
    let target = stage.attack.target.clone();
    let patience = patience(&stage.attack).unwrap_or(Duration::MAX);
    // Splitting real nodes takes time, which is not the engine's.
    let deadline = stage.elapsed() + finality_wait(&stage.attack);
    let mut is_conflicting_final = false;
    loop {
        let states = stage.look_at(&[stage.merchant, witness]).await;
        let (payment, rival) = (states[0].payment, states[1].rival);
        if payment.is_final && stage.merchant_wait.is_none() {
            stage.merchant_wait = Some(stage.elapsed());
            stage.show(|split| split.sides[0].final_height = Some(payment.height));
            let text = format!(
                "the merchant, at {}, sees {} final in block {}, and delivers",
                target.names[stage.merchant],
                coins(stage.payments.price),
                payment.height
            );
            stage.tell(text).await;
        }
        if rival.is_final && !is_conflicting_final {
            is_conflicting_final = true;
            stage.show(|split| split.sides[1].final_height = Some(rival.height));
            let text = format!(
                "{} sees a final block {} on its side, in which the same coins go back to the \
                 attacker",
                target.names[witness], rival.height
            );
            stage.tell(text).await;
        }
        let is_over = |wait| is_conflicting_final || stage.elapsed() - wait > patience;
        let is_late = stage.elapsed() > deadline || stage.is_out_of_time();
        if stage.merchant_wait.is_some_and(is_over) || is_late {
            return is_conflicting_final;
        }
        stage.wait().await;
    }
}

/// Waits until a node of each side has seen the other's final block, and tells who is to blame.
async fn tell_aftermath(stage: &mut Stage, peers: [usize; 2]) {
    let target = stage.attack.target.clone();
    let since = stage.now();
    let mut states = stage.look_at(&peers).await;
    while states.iter().any(|it| it.conflict.is_none()) && stage.now() - since < HALT_TIME_MAX {
        stage.wait().await;
        states = stage.look_at(&peers).await;
    }
    let Some(votes) = states.iter().find_map(|NodeState { conflict, .. }| conflict.as_ref()) else {
        return stage.tell("the partition heals; neither side gives up its final block").await;
    };
    let halted: Vec<usize> =
        states.iter().filter(|it| it.conflict.is_some()).map(|it| it.node).collect();
    stage.show(|split| {
        let [far, near] = peers.map(|peer| halted.contains(&peer));
        split.sides[0].has_halted = near;
        split.sides[1].has_halted = far;
    });
    let verbs =
        if halted.len() == 1 { "halts for good, and keeps" } else { "halt for good, and keep" };
    stage
        .tell(format!("the partition heals; {} {verbs} both final blocks", target.list(&halted)))
        .await;
    if halted.contains(&stage.merchant) {
        stage.tell("the merchant's coins are on a halted branch, and cannot be spent").await;
    }
    if !target.chain.about().is_final() {
        let text = "synod names no culprits: the votes that made these blocks final are in later \
                    blocks, and it does not compare them";
        return stage.tell(text).await;
    }
    stage.culprits = culprits(votes);
    stage.show(|split| split.culprits.clone_from(&stage.culprits));
    let blame = match &stage.culprits[..] {
        [] if votes.iter().any(|it| target.stake_of(&it.voters) < quorum(&target)) => {
            "no misbehaviour can be proved, because the blocks do not carry all their votes".into()
        }
        [] => {
            "no misbehaviour can be proved: the blocks are from two rounds, and honest validators, \
               too, vote in both"
                .into()
        }
        all => {
            format!("the votes prove that {} signed both blocks in one round", target.list(all))
        }
    };
    stage.tell(blame).await;
}

/// Those who have voted for both blocks in one round. In different rounds, an honest validator can
/// be led to vote for both.
fn culprits(votes: &[Votes]) -> Vec<usize> {
    match votes {
        [one, other] if one.round == other.round => {
            one.voters.iter().copied().filter(|voter| other.voters.contains(voter)).collect()
        }
        _ => Vec::new(),
    }
}
