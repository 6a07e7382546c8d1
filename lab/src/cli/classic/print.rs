//! The texts of `synod classic`.

use serde_json::{Value, json};
use synod_classics::diagram::Diagram;
use synod_classics::history::{Answer, History, Times};
use synod_classics::{
    Classic, CostTable, Effort, Part, PartVerdict, Report, Setup, Sweep, Verdict, by_subject,
};
use synod_text::{decimals_for_three_digits, wrap};

/// The width of the labels in a run's text, and of the names in lists.
const LABEL: usize = 9;
const NAME: usize = 26;

pub(super) fn list() -> String {
    let subject = |(subject, classics): (&str, Vec<&Classic>)| {
        let lines: Vec<String> =
            classics.iter().map(|it| labelled(&format!("  {}", it.name), NAME, it.claim)).collect();
        format!("{subject}\n{}\n\n", lines.join("\n"))
    };
    by_subject().map(subject).collect::<String>() + "`synod classic NAME` runs one."
}

pub(super) fn list_json() -> Value {
    let describe = |subject: &str, classic: &Classic| {
        let params: Vec<Value> =
            classic.params.iter().map(|it| json!({ "name": it.name, "about": it.about })).collect();
        let Classic { name, source, file, claim, moments, broken_by, cure, .. } = classic;
        json!({
            "name": name, "subject": subject, "source": source, "file": file, "claim": claim,
            "assumes": classic.assumptions(),
            "moments": moments, "params": params, "broken_by": broken_by,
            "cure": Some(cure).filter(|cure| !cure.is_empty()),
        })
    };
    let all = by_subject().flat_map(|(subject, classics)| {
        classics.into_iter().map(move |classic| describe(subject, classic))
    });
    json!({ "classics": all.collect::<Vec<_>>() })
}

/// One run, with all that was claimed and seen. `is_other_run` says that it is a failing seed in
/// place of the run that the options describe.
pub(super) fn run(
    setup: &Setup,
    report: &Report,
    diagram: &Diagram,
    command: &str,
    effort: Effort,
    is_other_run: bool,
) -> String {
    let classic = setup.classic;
    let line = |label: &str, text: &str| labelled(label, LABEL, text);
    let source = format!("{}; {}", classic.source, classic.file);
    let mut lines = Vec::from_iter((!classic.source.is_empty()).then(|| line("Source", &source)));
    lines.push(line("Claim", classic.claim));
    lines.push(line("Assumes", &setup.assumptions()));
    lines.extend(effort.must_fail.then(|| line("Break", classic.broken_by)));
    // A command stays on one line, so that it can be copied.
    lines.push(format!("{:LABEL$}{command}", "Run"));
    lines.extend(
        is_other_run.then(|| line("", "This is a seed that fails; --seed N draws another.")),
    );
    lines.push(String::new());
    lines.push(drawing(diagram, "A message is drawn when it arrives."));
    lines.extend([String::new(), line("Seen", &report.seen)]);
    lines.extend(findings(report));
    lines.extend(report.costs.iter().map(cost));
    lines.push(line("Verdict", &(verdict(report) + &remark(report))));
    let mut tries: Vec<String> = classic
        .params
        .iter()
        .map(|param| format!("--set {}=… ({})", param.name, param.about))
        .collect();
    tries.extend(
        (!classic.moments.is_empty())
            .then(|| format!("--crash NODE@MOMENT ({})", classic.moments.join(", "))),
    );
    tries.extend(
        (!effort.must_fail && classic.can_break())
            .then(|| format!("--break ({})", classic.broken_by)),
    );
    tries.extend(
        (report.verdict == Verdict::FailsAsItMust && !classic.cure.is_empty())
            .then(|| format!("--break {} (the cure)", classic.cure)),
    );
    lines.extend(
        tries
            .iter()
            .enumerate()
            .map(|(index, text)| line(if index == 0 { "Try" } else { "" }, text)),
    );
    lines.join("\n")
}

/// What the seeds have shown of the claim, of its safety and of its liveness.
fn findings(report: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    let mut shown = vec![&report.options];
    let mut add = |label: &str, text: String, failure| {
        lines.push(labelled(label, LABEL, &text));
        let failure: &Option<(String, String)> = failure;
        if let Some((options, seen)) = failure.as_ref().filter(|(it, _)| !shown.contains(&it)) {
            lines.push(labelled("", LABEL, &format!("for example, {seen}:")));
            lines.push(format!("{:LABEL$}synod classic {} {options}", "", report.name));
            shown.push(options);
        }
    };
    let Sweep { runs, random_faults, first_failure, .. } = &report.seeds;
    let parts = [("Safety", &report.safety), ("Liveness", &report.progress)];
    if *runs > 0 {
        let faults = match (random_faults, report.excluded) {
            (false, _) => "like this run",
            (true, None) => "with random faults that the claim allows",
            (true, Some(_)) => "with random faults",
        };
        // The parts have their own examples.
        let has_parts = parts.iter().all(|(_, part)| part.is_some());
        let failure = if has_parts { &None } else { first_failure };
        add("Seeds", format!("{runs} {faults}: {}", sweep(&report.seeds)), failure);
    }
    for (label, part) in parts {
        if let Some(part) = part {
            add(label, format!("{}: {}", part.claim, part_verdict(part)), &part.first_failure);
        }
    }
    lines
}

fn part_verdict(part: &Part) -> String {
    let runs = match part.failed {
        0 => "the run above".to_owned(),
        failed => format!("{failed} of the seeds"),
    };
    match part.verdict {
        PartVerdict::Holds => "holds".to_owned(),
        PartVerdict::Fails if part.promised => format!("fails in {runs}"),
        PartVerdict::Fails => format!("not in {runs}, and the claim does not promise it"),
        _ => "not tried".to_owned(),
    }
}

/// What a reader must know beside the verdict.
fn remark(report: &Report) -> String {
    let is = |part: &Option<Part>, verdict| part.as_ref().is_some_and(|it| it.verdict == verdict);
    let only_stops =
        is(&report.safety, PartVerdict::Holds) && is(&report.progress, PartVerdict::Fails);
    let mut remarks = Vec::new();
    remarks.extend(report.cured.then(|| "your options cure the broken case".to_owned()));
    let all_stop = report.progress.as_ref().is_some_and(|it| it.failed == report.seeds.runs);
    let which = if all_stop { "only stops" } else { "some runs only stop" };
    remarks.extend(only_stops.then(|| format!("it stays safe, and {which}")));
    if report.verdict == Verdict::NotTried && report.seeds.cut_off == 0 {
        remarks.push("no run has put the claim to the test".to_owned());
    }
    remarks.extend(report.excluded.map(|what| match report.verdict {
        Verdict::Holds => format!("but only in these runs, for the claim does not cover {what}"),
        _ => format!("the claim does not cover {what}"),
    }));
    remarks.iter().map(|remark| format!("; {remark}")).collect()
}

/// The result of one among all.
pub(super) fn line(classic: &Classic, report: &Report, is_broken: bool) -> String {
    let mut parts = vec![format!("Claim: {}.", classic.claim)];
    parts.extend(is_broken.then(|| format!("Break: {}.", classic.broken_by)));
    parts.push(format!("Seen: {}.", report.seen));
    parts.extend(
        (report.seeds.runs > 0)
            .then(|| format!("{} seeds: {}.", report.seeds.runs, sweep(&report.seeds))),
    );
    parts.extend(report.costs.iter().filter_map(|table| {
        let row = table.rows.iter().find(|row| !row.holds).or(table.rows.last())?;
        Some(format!(
            "With {} {}: {} {}, by its formula {}.",
            table.axis,
            row.at,
            figure(row.mean),
            table.figure,
            figure(row.theory)
        ))
    }));
    format!("{}: {}\n{}", classic.name, verdict(report), labelled("", 2, &parts.join(" ")))
}

/// The diagram of a history, and the answers of the checkers.
pub(super) fn history(history: &History, diagram: &Diagram, answers: &[(&str, Answer)]) -> String {
    let times = match history.times() {
        Times::Columns => " Time runs along the lines of the file, and is counted in columns.",
        Times::Unknown => {
            " The operations have no times; space the operations out to give them some."
        }
        _ => "",
    };
    let mut legend = format!("An arrow leads from a write to a read that sees it.{times}");
    if history.origin() > 0 {
        legend += &format!(" Times count from {}.", history.origin());
    }
    let mut lines = vec![drawing(diagram, &legend), String::new()];
    lines.push(labelled("operations", NAME, &history.operations().len().to_string()));
    lines.extend(answers.iter().map(|(property, it)| labelled(property, NAME, &it.to_string())));
    lines.join("\n")
}

/// A diagram, how to read it, and what it leaves out.
fn drawing(diagram: &Diagram, legend: &str) -> String {
    let mut legend = legend.to_owned();
    if diagram.omitted > 0 {
        legend += &format!(" --full draws {} more steps.", diagram.omitted);
    }
    if diagram.names.len() > diagram.lanes() {
        legend += &format!(" Only the first {} nodes have a line.", diagram.lanes());
    }
    format!("{}\n{}", diagram.text(width()), labelled("", LABEL, &legend))
}

fn verdict(report: &Report) -> String {
    let words = report.verdict.words();
    let is_decided_early = report.interrupted && report.verdict != Verdict::Interrupted;
    if is_decided_early { format!("{words} (interrupted)") } else { words.to_owned() }
}

fn sweep(Sweep { runs, failed, idle, cut_off, .. }: &Sweep) -> String {
    match (failed, idle) {
        (0, _) if *cut_off > 0 => "the last has too many events, and was cut off".to_owned(),
        (0, 0) => "it holds in all".to_owned(),
        (0, idle) if idle == runs => "too little happens in them to test it".to_owned(),
        (0, idle) => format!("it holds in all, though in {idle} too little happens to test it"),
        (failed, _) => format!("it fails in {failed}"),
    }
}

fn cost(table: &CostTable) -> String {
    let heading = format!(
        "{:LABEL$}{:>8}{:>16}{:>10}   {}",
        "",
        table.axis,
        "measured",
        "formula",
        table.against.unwrap_or_default()
    );
    let mut lines =
        vec![labelled("Cost", LABEL, &format!("{}: {}", table.figure, table.formula)), heading];
    for row in &table.rows {
        let error =
            if row.error > 1e-9 { format!(" ± {}", figure(row.error)) } else { String::new() };
        let measured = figure(row.mean) + &error;
        let theory = figure(row.theory);
        let other = row.against.map(figure).unwrap_or_default();
        let remark = if row.holds { "" } else { " differs" };
        lines.push(format!(
            "{:LABEL$}{:>8}{measured:>16}{theory:>10}   {other}{remark}",
            "", row.at
        ));
    }
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

/// A whole number, or three digits.
fn figure(value: f64) -> String {
    let is_whole = (value - value.round()).abs() < 1e-9;
    format!("{value:.*}", if is_whole { 0 } else { decimals_for_three_digits(value).min(4) })
}

/// A text that is wrapped to the right of its label.
fn labelled(label: &str, indent: usize, text: &str) -> String {
    let lines = wrap(text, width().saturating_sub(indent).max(20));
    format!("{label:indent$}{}", lines.join(&format!("\n{:indent$}", "")))
}

fn width() -> usize {
    console::Term::stdout().size_checked().map_or(80, |(_, columns)| usize::from(columns).min(120))
}
