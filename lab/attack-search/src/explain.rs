//! Tells an attack in sentences. They say only what its runs show, whatever the protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use synod_consensus::engine::BlockRoute;
use synod_machine::Time;
use synod_scenario::config::{Move, MoveKind};
use synod_scenario::history::{Decision, RoundStart};
use synod_text::{capitalised, list};

use crate::Goal;
use crate::attempt::Attempt;
use crate::run::{Run, window};
use crate::target::{Habits, Target};

/// The `about` of a scenario that the search has found.
pub(crate) fn summary(target: &Target) -> String {
    let (goal, engine) = (target.goal.name(), target.chain.about().name);
    format!("Found by `synod attack search` with the goal `{goal}` against {engine}.")
}

/// Who is faulty, and who is not.
pub(crate) fn cast(target: &Target, attempt: &Attempt) -> Vec<String> {
    let faulty = &attempt.faulty;
    let mut all = Vec::new();
    if attempt.has_twins {
        for (original, copy) in faulty.iter().zip(attempt.copies(target.network.peers)) {
            all.push(format!(
                "p{original} is Byzantine: it runs twice with one key, as p{original} and \
                 p{copy}, and so can propose and vote twice."
            ));
        }
    } else if !faulty.is_empty() {
        let kind = if target.is_byzantine { "Byzantine" } else { "faulty" };
        let verb = if faulty.len() == 1 { "is" } else { "are" };
        all.push(format!("{} {verb} {kind}.", nodes(faulty.iter().copied())));
    }
    if attempt.has_twins && attempt.moves.is_empty() {
        all.push("The twins need no move. Who hears which of them first is chance.".to_owned());
    }
    if target.goal == Goal::Liveness && attempt.moves.iter().any(|step| !step.repeats()) {
        all.push("Commits must go on after these moves, despite those that last.".to_owned());
    }
    if target.goal == Goal::Safety && !attempt.moves.is_empty() {
        all.push(
            match faulty.is_empty() {
                true => {
                    "All validators are honest: the moves are accidents that safety must survive."
                }
                false => {
                    "The others are honest: what happens to them is an accident of the network."
                }
            }
            .to_owned(),
        );
    }
    all
}

/// One sentence for each move, with the rounds that its nodes lead.
pub(crate) fn moves(attempt: &Attempt, run: &Run) -> Vec<String> {
    let tell = |(index, step): (usize, &Move)| {
        let sentence = step.to_string();
        let notes = [leading(step, run), stall(index, step, run)].into_iter().flatten();
        match Vec::from_iter(notes).join("; ") {
            notes if notes.is_empty() => sentence,
            notes => format!("{} ({notes}).", sentence.trim_end_matches('.')),
        }
    };
    attempt.moves.iter().enumerate().map(tell).collect()
}

/// When the nodes of a move lead: in its rounds, or in the next one if it can hit that.
fn leading(step: &Move, run: &Run) -> Option<String> {
    let is_own = |round: &RoundStart| round.leader.is_some_and(|it| step.peers.contains(&it));
    if let Some(leader) = step.leader {
        let next = next_leader(run, leader).filter(|it| step.peers.contains(it))?;
        return Some(format!("p{next} is the next leader"));
    }
    let rounds = step.round..step.round + step.rounds + u64::from(!step.by_sender);
    let is_near = |round: &&RoundStart| step.repeats() || rounds.contains(&round.number);
    let near = Vec::from_iter(run.rounds.iter().filter(is_near).filter(|it| it.leader.is_some()));
    let leader = near.iter().find(|round| is_own(round))?.leader?;
    let led =
        Vec::from_iter(near.iter().filter(|it| it.leader == Some(leader)).map(|it| it.number));
    match step.repeats() {
        true => (led.len() == near.len()).then(|| format!("p{leader} is the leader")),
        false => Some(format!("p{leader} leads {}", round_list(&led))),
    }
}

/// The validator that leads after this one, if it is always the same.
fn next_leader(run: &Run, leader: u32) -> Option<u32> {
    let turns = run.rounds.windows(2).filter(|pair| pair[0].leader == Some(leader));
    let mut next = turns.filter_map(|pair| pair[1].leader).collect::<BTreeSet<_>>();
    next.remove(&leader);
    next.first().copied().filter(|_| next.len() == 1)
}

/// Says if a move has ended before its last round.
fn stall(index: usize, step: &Move, run: &Run) -> Option<String> {
    let end = run.changes.iter().find(|change| change.index == index && !change.begins)?;
    let is_early = !step.repeats() && end.round < step.round + step.rounds;
    is_early.then(|| format!("it ends in round {}, after all have waited for long", end.round))
}

/// The two decisions of a fork, and the rounds that have failed before.
pub(crate) fn fork(target: &Target, habits: &Habits, attempt: &Attempt, run: &Run) -> Vec<String> {
    let fork = run.fork.expect("the run has forked");
    let mut all = Vec::new();
    let usual = median(lengths(&habits.run).map(|(_, length)| length).collect());
    let is_slow =
        |length: f64| length > 3.0 * usual && length > timeout(target).as_secs_f64() / 3.0;
    let slow = lengths(run).filter(|(round, length)| round.number > 1 && is_slow(*length));
    let slow = Vec::from_iter(slow.map(|(round, _)| round.number));
    if !slow.is_empty() {
        let rounds = capitalised(&round_list(&slow));
        let verb = if slow.len() == 1 { "lasts" } else { "last" };
        all.push(format!("{rounds} {verb} about as long as a timeout, or longer."));
    }
    let (first, second) = (decision(fork.first, run), decision(fork.second, run));
    all.push(format!("{first} final at height {}.", fork.height));
    all.push(format!("{second} final at the same height."));
    if !run.has_plain_fork() {
        let reason = "the nodes have ordered different proposals before it";
        all.push(format!("The two blocks come from one proposal, and differ because {reason}."));
    }
    if let Some(failure) = run.failure.as_ref().filter(|it| !it.is_assertion) {
        all.push(format!("The engine's own oracle says: {}.", failure.reason));
    }
    all.extend(meaning_of_rounds(target, attempt));
    all
}

/// The beginning of a sentence, such as "In round 6, p2 makes p1's block of round 3".
fn decision(decision: Decision, run: &Run) -> String {
    // The time in a header may be rounded.
    let made_at = decision.made_at + Duration::from_millis(1);
    let mut recent = run.rounds.iter().rev().filter(|round| round.at <= made_at).take(2);
    let block = match (decision.maker, recent.find(|round| round.leader == decision.maker)) {
        (Some(maker), Some(round)) => format!("p{maker}'s block of round {}", round.number),
        (Some(maker), None) => format!("a block of p{maker}"),
        (None, _) => "a block".to_owned(),
    };
    let (round, node) = (run.round_at(decision.at), decision.node);
    let id: String = decision.block.to_string().chars().take(8).collect();
    format!("In round {round}, p{node} makes {block} ({id})")
}

/// How a run under an attack differs from the `usual` one.
pub(crate) fn damage(target: &Target, attempt: &Attempt, usual: &Run, run: &Run) -> Vec<String> {
    let mut all = slow_rounds(target, usual, run);
    let leaders = run.rounds.iter().filter_map(|round| round.leader).collect::<BTreeSet<_>>();
    let is_stalled = !run.has_blocks();
    if is_stalled {
        all.push("No block is committed any more.".to_owned());
    } else if let [leader] = Vec::from_iter(leaders)[..]
        && attempt.faulty.contains(&leader)
    {
        all.push(format!("p{leader} stays the leader: the others never replace it."));
    }
    let share = |run: &Run, maker: u32| 1.0 - run.share_without(&[maker], 0.0, 1.0);
    let show = |share: f64| Goal::Fairness.show(share);
    for maker in (0..target.validators).filter(|_| !is_stalled) {
        let (before, after) = (share(usual, maker), share(run, maker));
        let has_gained = target.goal == Goal::Fairness && attempt.faulty.contains(&maker);
        if after < before / 4.0 || has_gained && after > before {
            let next = next_leader(usual, maker).filter(|it| attempt.faulty.contains(it));
            let who = next.map_or(format!("p{maker}"), |next| {
                format!("p{maker}, which leads just before p{next},")
            });
            all.push(format!(
                "{who} makes {} of the blocks instead of {}.",
                show(after),
                show(before)
            ));
        }
    }
    for (name, count) in &run.counts {
        let before = usual.counts.get(name).copied().unwrap_or(0);
        if *count > 2 * before + 2 {
            all.push(format!("The validators count {count} {name} instead of {before}."));
        }
    }
    all.extend(timeout_parameters(target));
    all.extend(meaning_of_rounds(target, attempt));
    all
}

/// The leaders whose rounds take much longer than usual, those with similar times together.
fn slow_rounds(target: &Target, usual: &Run, run: &Run) -> Vec<String> {
    let mean = |lengths: &[f64]| lengths.iter().sum::<f64>() / lengths.len().max(1) as f64;
    let before = mean(&Vec::from_iter(lengths(usual).skip(1).map(|(_, length)| length)));
    let from = window(Time(target.network.stop.time.nanos())).start;
    let mut by_leader: BTreeMap<u32, Vec<f64>> = BTreeMap::new();
    for (round, length) in lengths(run).filter(|(round, _)| round.at >= from) {
        if let Some(leader) = round.leader {
            by_leader.entry(leader).or_default().push(length);
        }
    }
    let mut slow = Vec::from_iter(by_leader.iter().map(|(leader, it)| (mean(it), *leader)));
    slow.retain(|(length, _)| *length > 1.5 * before);
    slow.sort_by(|one, other| other.0.total_cmp(&one.0));
    let tell = |group: &[(f64, u32)]| {
        let leaders = group.iter().map(|(_, leader)| *leader).collect::<BTreeSet<_>>();
        let verb = if leaders.len() == 1 { "leads" } else { "lead" };
        let length = seconds(mean(&Vec::from_iter(group.iter().map(|(length, _)| *length))));
        let leaders = nodes(leaders.into_iter());
        format!("The rounds that {leaders} {verb} take {length} instead of {}.", seconds(before))
    };
    slow.chunk_by(|one, other| one.0 < 1.2 * other.0).map(tell).collect()
}

pub(crate) fn without_move(goal: Goal, index: usize, value: f64) -> String {
    format!("Without move {}, the {} is {}.", index + 1, goal.figure(), goal.show(value))
}

/// The engine's parameters that have `timeout` in their names.
fn timeout_parameters(target: &Target) -> Option<String> {
    fn collect(value: &Value, found: &mut Vec<String>) {
        for (name, inner) in value.as_object().into_iter().flatten() {
            if name.contains("timeout") && inner.is_number() {
                found.push(format!("`{name}` = {inner}"));
            }
            collect(inner, found);
        }
    }
    let mut found = Vec::new();
    collect(&serde_json::to_value(&target.chain.genesis().engine).ok()?, &mut found);
    (!found.is_empty()).then(|| format!("The engine runs with {}.", list(&found, "and")))
}

/// Says what a round is, if the moves count rounds and these are not the engine's own.
fn meaning_of_rounds(target: &Target, attempt: &Attempt) -> Option<String> {
    let counts = |step: &Move| {
        step.leader.is_none() && step.every != Some(1) || step.kind == MoveKind::Restart
    };
    let is_own = target.chain.about().block_route() == BlockRoute::Derived;
    (!is_own && attempt.moves.iter().any(counts)).then(|| {
        "Here each new block, and each new view or round of the engine, counts as a round."
            .to_owned()
    })
}

pub(crate) fn timeout(target: &Target) -> Duration {
    target.chain.rule().leader_timeout().unwrap_or(target.chain.block_time())
}

/// The rounds that have ended, with their lengths in seconds.
fn lengths(run: &Run) -> impl Iterator<Item = (RoundStart, f64)> {
    run.rounds.windows(2).map(|pair| (pair[0], pair[1].at.since(pair[0].at).as_secs_f64()))
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(0.0)
}

pub(crate) fn seconds(value: f64) -> String {
    if value < 10.0 { format!("{value:.2} s") } else { format!("{value:.1} s") }
}

/// Ascending numbers, as in "rounds 2, 3 and 5 to 9".
fn round_list(numbers: &[u64]) -> String {
    let mut parts = Vec::new();
    for row in numbers.chunk_by(|one, next| one + 1 == *next) {
        match row {
            [first, _, .., last] => parts.push(format!("{first} to {last}")),
            _ => parts.extend(row.iter().map(u64::to_string)),
        }
    }
    format!("{} {}", if numbers.len() == 1 { "round" } else { "rounds" }, list(&parts, "and"))
}

fn nodes(numbers: impl Iterator<Item = u32>) -> String {
    list(&Vec::from_iter(numbers.map(|number| format!("p{number}"))), "and")
}
