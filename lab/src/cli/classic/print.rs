//! The texts of `synod classic`.

use serde_json::{Value, json};
use synod_classics::diagram::{Diagram, wrap};
use synod_classics::history::Answer;
use synod_classics::{Classic, CostTable, Effort, Report, SUBJECTS, Sweep, Verdict};

/// The width of the labels in a run's text, and of the names in lists.
const LABEL: usize = 9;
const NAME: usize = 26;

pub(super) fn list() -> String {
    let subject = |(subject, classics): (&str, &[&Classic])| {
        let lines: Vec<String> =
            classics.iter().map(|it| labelled(&format!("  {}", it.name), NAME, it.claim)).collect();
        format!("{subject}\n{}\n\n", lines.join("\n"))
    };
    SUBJECTS.map(subject).concat() + "`synod classic NAME` runs one."
}

pub(super) fn list_json() -> Value {
    let describe = |subject: &str, classic: &Classic| {
        let params: Vec<Value> =
            classic.params.iter().map(|it| json!({ "name": it.name, "about": it.about })).collect();
        let Classic { name, source, file, claim, moments, broken_by, .. } = classic;
        json!({
            "name": name, "subject": subject, "source": source, "file": file, "claim": claim,
            "assumes": classic.assumptions(),
            "moments": moments, "params": params, "broken_by": broken_by,
        })
    };
    let all = SUBJECTS
        .iter()
        .flat_map(|(subject, classics)| classics.iter().map(|classic| describe(subject, classic)));
    json!({ "classics": all.collect::<Vec<_>>() })
}

/// One run, with all that was claimed and seen.
pub(super) fn run(
    classic: &Classic,
    report: &Report,
    diagram: &Diagram,
    command: &str,
    effort: Effort,
) -> String {
    let line = |label: &str, text: &str| labelled(label, LABEL, text);
    let mut lines = vec![
        line("Source", &format!("{}; {}", classic.source, classic.file)),
        line("Claim", classic.claim),
    ];
    lines.push(line("Assumes", &classic.assumptions()));
    lines.extend(effort.must_fail.then(|| line("Break", classic.broken_by)));
    // A command stays on one line, so that it can be copied.
    lines.extend([format!("{:LABEL$}{command}", "Run"), String::new(), diagram.text(width())]);
    let omitted = if diagram.omitted > 0 {
        format!(" --full draws {} more steps.", diagram.omitted)
    } else {
        String::new()
    };
    lines.push(line("", &format!("A message is drawn when it arrives.{omitted}")));
    lines.extend(
        (diagram.names.len() > diagram.lanes())
            .then(|| line("", &format!("Only the first {} nodes have a line.", diagram.lanes()))),
    );
    lines.extend([String::new(), line("Seen", &report.seen)]);
    let faults = if effort.keeps_faults {
        "like this run"
    } else {
        "with random faults that the claim allows"
    };
    lines.extend((report.seeds.runs > 0).then(|| {
        line("Seeds", &format!("{} {faults}: {}", report.seeds.runs, sweep(&report.seeds)))
    }));
    if let Some((options, violation)) =
        report.seeds.first_failure.as_ref().filter(|(options, _)| *options != report.options)
    {
        lines.extend([
            line("", &format!("for example, {violation}:")),
            format!("{:LABEL$}synod classic {} {options}", "", classic.name),
        ]);
    }
    lines.extend(report.costs.iter().map(cost));
    let outside = report.excluded.map(|what| format!("; the claim does not cover {what}"));
    lines.push(line("Verdict", &format!("{}{}", verdict(report), outside.unwrap_or_default())));
    let mut tries: Vec<String> = classic
        .params
        .iter()
        .map(|param| format!("--set {}=… ({})", param.name, param.about))
        .collect();
    tries.extend(
        (!classic.moments.is_empty())
            .then(|| format!("--crash NODE@MOMENT ({})", classic.moments.join(", "))),
    );
    tries.extend((!effort.must_fail).then(|| format!("--break ({})", classic.broken_by)));
    lines.extend(
        tries
            .iter()
            .enumerate()
            .map(|(index, text)| line(if index == 0 { "Try" } else { "" }, text)),
    );
    lines.join("\n")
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

pub(super) fn answers(operations: usize, answers: &[(&str, Answer)]) -> String {
    let lines =
        answers.iter().map(|(property, answer)| labelled(property, NAME, &answer.to_string()));
    [labelled("operations", NAME, &operations.to_string())]
        .into_iter()
        .chain(lines)
        .collect::<Vec<_>>()
        .join("\n")
}

fn verdict(report: &Report) -> String {
    let words = report.verdict.words();
    let is_decided_early = report.interrupted && report.verdict != Verdict::Interrupted;
    if is_decided_early { format!("{words} (interrupted)") } else { words.to_owned() }
}

fn sweep(Sweep { failed, idle, .. }: &Sweep) -> String {
    match (failed, idle) {
        (0, 0) => "it holds in all".to_owned(),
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
    format!(
        "{value:.*}",
        if is_whole { 0 } else { (2.0 - value.log10().floor()).clamp(0.0, 4.0) as usize }
    )
}

/// A text that is wrapped to the right of its label.
fn labelled(label: &str, indent: usize, text: &str) -> String {
    let lines = wrap(text, width().saturating_sub(indent).max(20));
    format!("{label:indent$}{}", lines.join(&format!("\n{:indent$}", "")))
}

fn width() -> usize {
    console::Term::stdout().size_checked().map_or(80, |(_, columns)| usize::from(columns).min(120))
}
