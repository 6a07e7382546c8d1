//! Puts findings into words and tables. Each kind of finding has one fixed template, and nothing
//! is decided here. The only free sentences of a report are the claims of its experiment.

mod assumptions;
mod bill;
mod cautions;
mod chains;
mod conditions;
mod costs;
mod energy;
mod engines;
mod leaders;
mod published;
mod tables;
mod thresholds;

pub use self::conditions::describe_network;
pub use self::published::published_tables;
use crate::attack::{AttackKind, confirmations_needed};
use crate::findings::claims::{HeldClaim, Piece};
use crate::findings::{Evidence, Findings};
use crate::format;
use crate::grid::{GridCell, Workload};
use crate::summary::{Answer, Opening, Platform, Table};

/// The answer of an experiment.
pub(crate) fn answer(evidence: Evidence<'_>, findings: Findings<'_>) -> Answer {
    let Evidence { summary, experiment, manifest, cells, .. } = evidence;
    let sentences = Vec::from_iter(findings.claims.iter().map(|it| claim(it, &findings)));
    let (cautions, mut notes) = cautions::sentences(evidence, &findings);
    // Without faults, it is enough that the assumptions have these settings.
    if cells.iter().filter_map(GridCell::scenario).any(assumptions::has_faults) {
        notes.extend(leaders::sentences(summary, cells));
    }
    let mut verdict = sentences.clone();
    verdict.extend(published::tally(&findings.published));
    verdict.extend(findings.thresholds.iter().filter_map(|it| thresholds::sentence(it, &findings)));
    verdict.extend(attack_advice(cells));

    let mut tables = Vec::from_iter(Table::of_backends(summary));
    tables.extend(findings.thresholds.iter().filter_map(|it| thresholds::table(it, summary)));
    tables.extend(tables::growth(&findings));
    tables.extend(energy::table(evidence, &findings));
    let rows = findings.rows.cells();
    let contested = if findings.rows.axes.len() == 1 { findings.compared } else { None };
    let opening = Opening {
        sentences,
        setting: conditions::shared(summary, experiment, &rows),
        remark: Some(experiment.reading.clone()).filter(|reading| !reading.is_empty()),
        costs: findings.traffic.as_ref().map(|traffic| costs::of(traffic, &findings)),
        table: findings.compared.map(|_| tables::first(evidence, &findings)),
        year: bill::table(&findings.rows),
        rankings: findings.rankings,
        conditions: conditions::in_full(summary, experiment, &rows, contested),
        cautions: cautions.clone(),
    };
    let name_of = |axis: &usize| summary.axes[*axis].name.clone();
    let real = if summary.place == Platform::Real { " --real" } else { "" };
    let command = Some(manifest.origin.command.clone()).filter(|command| !command.is_empty());
    let question =
        if experiment.question.is_empty() { &experiment.name } else { &experiment.question };
    let mut answer = Answer {
        question: question.clone(),
        opening,
        compared: findings.compared.as_ref().map(name_of),
        featured: findings.featured,
        chains: Vec::new(),
        headline: findings.headline.iter().map(|metric| metric.name.clone()).collect(),
        rows: findings.rows.axes.iter().map(name_of).collect(),
        reference: findings.reference,
        verdict,
        notes: [cautions, notes].concat(),
        differences: findings.differences,
        letters: findings.letters,
        tables,
        published: findings.published,
        panels: findings.panels,
        plots: findings.plots,
        assumptions: assumptions::of(evidence),
        left_out: manifest.origin.left_out.clone(),
        command: command.unwrap_or_else(|| format!("synod run experiment.toml{real}")),
    };
    chains::open_with(&mut answer, evidence);
    answer
}

/// A claim with its values. If the first table has rows of other settings, it names its own.
fn claim(claim: &HeldClaim<'_>, findings: &Findings<'_>) -> String {
    let words = claim.pieces.iter().map(|piece| match piece {
        Piece::Load(load) => format::payments_per_second(&format::two_digits(*load)),
        Piece::Points { met, all } => format!("{met} of {all}"),
        Piece::Ratio(ratio) => format::two_digits(*ratio),
        Piece::Text(text) => text.clone(),
        Piece::Value(metric, figure) => format::in_short(metric, figure),
    });
    let sentence = String::from_iter(words);
    let mut axes = claim.held_axes.clone();
    axes.retain(|axis| findings.rows.axes.contains(axis));
    if axes.is_empty() {
        return sentence;
    }
    let place = format::place(&findings.rows.summary.axes, &findings.reference, &axes);
    format!("With {place}: {sentence}")
}

/// The confirmations that a merchant needs against each share of the hash rate in the grid, at each
/// delay.
fn attack_advice(cells: &[GridCell]) -> Vec<String> {
    let mut cases = Vec::new();
    for cell in cells {
        if let Workload::Attack(attack) = &cell.workload
            && attack.kind == AttackKind::Majority
            && !cases.contains(&(attack.share, attack.delay))
        {
            cases.push((attack.share, attack.delay));
        }
    }
    cases
        .into_iter()
        .take(ADVICE_MAX)
        .map(|(share, delay)| confirmations_needed(share, delay))
        .collect()
}

/// More cases get no advice.
const ADVICE_MAX: usize = 26;
