//! Tells the result of a search: what was found, how it works, and what a defence can change.

use std::collections::BTreeSet;
use std::time::Duration;

use synod_attack_search::{Attack, Diagnosis, Estimate, Findings, Goal, Rival, Violation};
use synod_consensus::engine::{ValidatorId, params_of};
use synod_experiment::wording::describe_network;
use synod_scenario::{Scenario, ScenarioPlan};
use synod_subprocess::protocols;
use synod_text::{counted, escape};

use super::SearchReport;
use crate::cli::adversaries;
use crate::quote::quote_path;
use crate::shell::{Shell, render};
use crate::units::format_duration;

/// The result in one sentence.
pub(super) fn conclusion(findings: &Findings) -> String {
    let Findings { engine, goal, .. } = findings;
    let who = attackers(findings);
    let figure = goal.figure();
    let (verb, past) = match goal {
        Goal::Latency => ("raise", "raised"),
        Goal::Fairness | Goal::Liveness | Goal::Safety | Goal::Throughput => ("lower", "lowered"),
    };
    let result = match (&findings.attack, goal) {
        (None, Goal::Safety) => format!("the search found no way for {who} to fork {engine}"),
        (None, Goal::Liveness) => format!("the search found no way for {who} to stall {engine}"),
        (None, _) => {
            format!("the search found no way for {who} to {verb} the {figure} of {engine}")
        }
        (Some(_), Goal::Safety) => format!("{who} made two conflicting blocks final in {engine}"),
        (Some(_), Goal::Liveness) => format!("{who} left {engine} in a deadlock"),
        (Some(attack), _) => {
            let from = findings.baseline.as_ref().map(|it| format!(" from {}", goal.show(it.mean)));
            let to = goal.show(attack.confirmed.as_ref().map_or(attack.value, |it| it.mean));
            format!("{who} {past} the {figure} of {engine}{} to {to}", from.unwrap_or_default())
        }
    };
    let partial = if findings.is_interrupted { " before the search was interrupted" } else { "" };
    let has_forked = findings.violation.as_ref().is_some_and(|it| it.is_fork);
    let fork = if has_forked { ", and a run forked" } else { "" };
    format!("In {}{partial}, {result}{fork}.", counted(findings.tries, "run"))
}

/// The whole report. `network` and `plan` have no attack.
pub(super) fn report(
    shell: Shell,
    report: &SearchReport,
    network: &Scenario,
    plan: &ScenarioPlan,
) -> String {
    let findings = &report.findings;
    let sizes = || report.earlier.iter().chain([findings]);
    let mut paragraphs = Vec::new();
    for size in sizes() {
        let label = (!report.earlier.is_empty()).then(|| format!("{} nodes: ", size.validators));
        paragraphs.push(label.unwrap_or_default() + &conclusion(size));
        paragraphs.extend(stalls_text(size));
    }
    match &findings.attack {
        Some(attack) => paragraphs.extend(attack_text(attack, report.file.as_deref())),
        None => paragraphs.push(nothing_found(report)),
    }
    paragraphs.extend(measurements(shell, findings));
    paragraphs.push(network_text(network, plan));
    paragraphs.extend(findings.attack.as_ref().map(|attack| defence(report, attack, plan)));
    if let Some(violation) = &findings.violation {
        paragraphs.push(violation_text(violation, findings, report.violation_file.as_deref()));
        // Beside an attack, a failed check mostly shows the same flaw again. Its replay tells it.
        if violation.is_fork || findings.attack.as_ref().is_none_or(|it| it.diagnosis.is_none()) {
            paragraphs.extend(violation.diagnosis.iter().map(ToString::to_string));
        }
        if violation.is_fork {
            paragraphs.push(verdict(findings, &violation.faulty, violation.is_tolerated, plan));
        }
    }
    paragraphs.push(format!(
        "{} in all, with those that shrink and confirm, took {}.",
        counted(sizes().map(|size| size.runs).sum::<u64>(), "run"),
        format_duration(Duration::from_secs_f64(report.wall_seconds))
    ));
    paragraphs.join("\n\n")
}

/// Those of the attack, or else those that the search had.
fn attackers(findings: &Findings) -> String {
    let count = findings.attack.as_ref().map_or(findings.faulty, |it| it.faulty.len() as u32);
    let is_liveness = findings.goal == Goal::Liveness;
    if count == 0 || (is_liveness && findings.lacks_leaders && findings.attack.is_none()) {
        return "accidents among honest validators".to_owned();
    }
    if is_liveness {
        let faulty = counted(count, "faulty validator");
        return format!("the network and {faulty} of {}", findings.validators);
    }
    let kind = if findings.is_byzantine { "Byzantine validator" } else { "faulty validator" };
    format!("{} of {}", counted(count, kind), findings.validators)
}

fn attack_text(attack: &Attack, file: Option<&str>) -> Vec<String> {
    let origin = match attack.found_at {
        0 if attack.moves.is_empty() => "The network fails without any move".to_owned(),
        0 => "No schedule did more harm than this known fault".to_owned(),
        run => format!("The attack of run {run}"),
    };
    let shrunk = match attack.moves.len() {
        _ if !attack.is_shrunk => ", not shrunk to its end".to_owned(),
        count if count < attack.moves_drawn => {
            format!(", shrunk from {} moves to {count}", attack.moves_drawn)
        }
        _ => String::new(),
    };
    let place = file.map(|file| format!(", saved in {}", escape::line(file))).unwrap_or_default();
    let story = story(&attack.cast, &attack.moves, &attack.scenario);
    let mut paragraphs = Vec::from_iter(attack.diagnosis.as_ref().and_then(Diagnosis::opening));
    paragraphs.push(listed(&format!("{origin}{shrunk}{place}:"), &story));
    if !attack.effects.is_empty() {
        paragraphs.push(listed("What happens:", &attack.effects));
    }
    paragraphs.extend(attack.diagnosis.iter().map(Diagnosis::details));
    paragraphs
}

/// Who is faulty, the numbered moves, and what the adversaries in them do.
pub(super) fn story(cast: &[String], moves: &[String], scenario: &Scenario) -> Vec<String> {
    let mut lines = cast.to_vec();
    lines.extend(moves.iter().zip(1..).map(|(sentence, number)| format!("{number}. {sentence}")));
    let engine = scenario.chain.engine.about().name;
    for name in scenario.schedule.iter().flat_map(|it| &it.behaviour).collect::<BTreeSet<_>>() {
        let does = adversaries::describe(engine, name);
        lines.extend(does.map(|does| format!("The adversary `{name}`: {does}")));
    }
    lines
}

/// The stalls that the search has met, and those that it has avoided.
fn stalls_text(findings: &Findings) -> Option<String> {
    let Findings { engine, faulty, validators, .. } = findings;
    let is_liveness = findings.goal == Goal::Liveness;
    let mut lines = Vec::new();
    if let Some(stalls) = findings.stalls {
        let advice = if is_liveness { "raise `stop.time`" } else { "use `--goal liveness`" };
        lines.push(format!(
            "{} ended in a stall: no block had become final for up to {:.0} s.\nTo see whether \
             the engine recovers in a healed network, {advice}.",
            counted(stalls.tries, "run"),
            stalls.seconds_max
        ));
    }
    if findings.lacks_leaders && (is_liveness || findings.stalls.is_some()) {
        let effect = if is_liveness { ", so fewer were faulty" } else { "" };
        lines.push(format!(
            "{engine} has too few live leaders in a row without {faulty} of {validators} \
             validators{effect}."
        ));
    }
    (!lines.is_empty()).then(|| lines.join("\n"))
}

fn nothing_found(report: &SearchReport) -> String {
    let findings = &report.findings;
    let mut text = "That proves nothing. These are few of all schedules, on one network. And \
                    the faulty validators\nsend only what the engine or one of its adversaries \
                    would send.\nUnder `--protocol` they may also change one value of a \
                    message.\nTo search further, use more `--tries`, another `--seed`, or \
                    another network."
        .to_owned();
    if findings.goal.is_property() && report.has_nodes && report.earlier.is_empty() {
        text += "\nA wrong quorum may show only where n is not 3f + 1: use `--nodes 4,5,6`.";
    }
    let too_many = findings.tolerated + 1;
    // A fork needs two honest validators.
    let is_possible = findings.faulty < too_many && too_many + 2 <= findings.validators;
    if findings.goal == Goal::Safety && is_possible {
        text += &format!(
            "\nTo see whether the search can fork this engine at all, use `--byzantine {too_many}`."
        );
    }
    text
}

/// What fresh seeds say about the attack, and about those that are written down.
fn measurements(shell: Shell, findings: &Findings) -> Option<String> {
    let goal = findings.goal;
    let confirmed = findings.attack.as_ref().and_then(|attack| attack.confirmed.as_ref());
    if findings.attack.is_some() && confirmed.is_none() {
        let text = if goal.is_property() {
            "The saved seed fails each time, but the attack is not confirmed on fresh seeds."
        } else {
            "The attack's figure is not confirmed: it is the best of many single runs, and so \
             overstates it."
        };
        return Some(text.to_owned());
    }
    if goal.is_property() {
        let verb = if goal == Goal::Safety { "fork" } else { "stall" };
        let Estimate { mean, low, high, seeds, .. } = confirmed?;
        return Some(format!(
            "The saved seed {verb}s each time. Of {seeds} fresh seeds, {:.0} {verb} too (95 % \
             interval: {} to {}).",
            mean * *seeds as f64,
            goal.show(*low),
            goal.show(*high)
        ));
    }
    let baseline = findings.baseline.as_ref()?;
    // A known fault has its row already.
    let confirmed =
        confirmed.filter(|_| findings.attack.as_ref().is_some_and(|it| it.found_at > 0));
    let mut rows = vec![("no attack".to_owned(), baseline)];
    let mut rivals = Vec::new();
    if let Some(crash) = &findings.crash {
        rows.push((format!("the worst crash: {}", nodes(crash)), &crash.estimate));
        rivals.push(("a crash".to_owned(), &crash.estimate));
    }
    if let Some(written @ Rival { name, estimate, .. }) = &findings.written {
        rows.push((format!("the worst written adversary: {name} {}", nodes(written)), estimate));
        rivals.push((format!("`{name}`"), estimate));
    }
    rows.extend(confirmed.map(|estimate| ("this attack".to_owned(), estimate)));
    let figure = format!("#{}", goal.figure().to_uppercase());
    let mut table = shell.table(&["FAULTS", &figure, "#95 % INTERVAL"]);
    for (name, Estimate { mean, low, high, .. }) in rows {
        let interval = format!("{} to {}", goal.show(*low), goal.show(*high));
        table.add_row([name, goal.show(*mean), interval]);
    }
    let mut lines = vec![render(&table), format!("Means of {} fresh seeds.", baseline.seeds)];
    if findings.violation.is_some() {
        lines.push("Runs that fork or fail a check are left out.".to_owned());
    }
    if goal == Goal::Fairness {
        lines.push("Runs without any block have no share, and are left out.".to_owned());
    }
    if let Some(attack) = confirmed {
        lines.extend(rivals.iter().map(|(name, rival)| compare(goal, attack, name, rival)));
    }
    Some(lines.join("\n"))
}

fn compare(goal: Goal, attack: &Estimate, name: &str, rival: &Estimate) -> String {
    let is_higher = attack.low > rival.high;
    let is_lower = attack.high < rival.low;
    if !is_higher && !is_lower {
        return format!("These seeds do not tell the attack from {name}.");
    }
    let harm = if is_higher == (goal == Goal::Latency) { "more" } else { "less" };
    format!("The attack does {harm} harm than {name}.")
}

fn nodes(rival: &Rival) -> String {
    Vec::from_iter(rival.faulty.iter().map(|node| format!("p{node}"))).join(", ")
}

fn network_text(network: &Scenario, plan: &ScenarioPlan) -> String {
    let mut facts = describe_network(network);
    let params = params_of(plan.chain.genesis());
    let params = Vec::from_iter(params.iter().map(|(name, value)| format!("{name}={value}")));
    if !params.is_empty() {
        facts.push(format!("Parameters: {}.", params.join(", ")));
    }
    listed("The network:", &facts)
}

/// What the reader can conclude from an attack, and try next.
fn defence(report: &SearchReport, attack: &Attack, plan: &ScenarioPlan) -> String {
    let mut lines = Vec::new();
    if !attack.is_tolerated || report.findings.goal.is_property() {
        lines.push(verdict(&report.findings, &attack.faulty, attack.is_tolerated, plan));
    }
    if let Some(file) = &report.file {
        let run = format!("synod sim run {}{}", quote_path(file), protocols::options());
        lines.push(format!("To watch it: {run} --view"));
        if report.findings.goal.is_property() {
            lines.push(format!(
                "To step back from the failure: synod sim replay {} --seed {}{} --view",
                quote_path(file),
                attack.scenario.seed,
                protocols::options()
            ));
        }
        if report.findings.goal == Goal::Latency {
            lines.push(format!("To see what a commit waits for: {run} --explain"));
        }
    }
    // Other parameters could only hide a fork or a deadlock.
    if !report.findings.goal.is_property() {
        lines.push(
            "To try a defence, search again with `--set chain.params.NAME=VALUE`;\n\
             docs/reference/parameters.md lists the names."
                .to_owned(),
        );
    }
    lines.join("\n")
}

/// Whether a fork or a deadlock by these validators breaks a promise of the engine.
fn verdict(findings: &Findings, faulty: &[u32], is_tolerated: bool, plan: &ScenarioPlan) -> String {
    let Findings { engine, tolerated, validators, .. } = findings;
    if is_tolerated {
        return format!("{engine} claims to tolerate these faults, so this is a bug in it.");
    }
    let stakes = plan.chain.stakes();
    if !stakes.are_equal() && *tolerated > 0 {
        let stake = stakes.sum(faulty.iter().map(|it| ValidatorId(*it as u8)));
        let stake_max = plan.chain.faulty_stake_max();
        let total = stakes.total();
        return format!(
            "{engine} claims to tolerate faulty validators with {stake_max}/{total} of the \
             stake.\nThese have {stake}/{total}, so it breaks no promise here."
        );
    }
    let faulty = faulty.len();
    let is_enough = |count: &usize| plan.chain.about().faulty_max(*count) >= faulty;
    let needed = (1..=plan.chain.about().validators_max()).find(is_enough);
    // No number of validators lets an engine for crashes tolerate lies.
    let needed = needed.filter(|count| stakes.are_equal() && *count > *validators as usize);
    let needed =
        needed.map(|count| format!("\nTo tolerate {faulty}, it needs {count} validators."));
    format!(
        "{engine} claims to tolerate {} of {validators}, so it breaks no promise here.{}",
        counted(*tolerated, "Byzantine validator"),
        needed.unwrap_or_default()
    )
}

fn violation_text(violation: &Violation, findings: &Findings, file: Option<&str>) -> String {
    let Violation { found_at, reason, .. } = violation;
    let what = if violation.is_assertion { "an assertion" } else { "a check of the engine" };
    let run = match found_at {
        0 => "In a run that measures".to_owned(),
        run => format!("In run {run}"),
    };
    let heading = if violation.is_fork {
        format!("{run}, the engine forked:\n{reason}")
    } else if *found_at > 0 && findings.attack.as_ref().is_some_and(|it| it.found_at == *found_at) {
        format!("In the same run, before it was shrunk, {what} failed too:\n{reason}")
    } else {
        format!("{run}, {what} failed, which need not mean a fork:\n{reason}")
    };
    let mut text = listed(&heading, &story(&violation.cast, &violation.moves, &violation.scenario));
    if let Some(file) = file {
        let seed = violation.scenario.seed;
        let options = protocols::options();
        text += &format!("\nreplay: synod sim replay {} --seed {seed}{options}", quote_path(file));
    }
    text
}

/// A heading, and each sentence on a line of its own below it.
fn listed(heading: &str, sentences: &[String]) -> String {
    let lines = sentences.iter().map(|sentence| format!("\n  {}", escape::line(sentence)));
    format!("{heading}{}", lines.collect::<String>())
}
