//! What limits a result. A caution about these runs stands beside the main figure; one about the
//! method is folded away with the rest of it.

use std::collections::BTreeSet;

use synod_scenario::config::SignatureScheme;
use synod_scenario::metrics::{ChainMetric, NEVER_SAFE};
use synod_scenario::real::approximations;
use synod_text::percent;

use super::{LOSS_MAX, capacity, energy, is_energy, opening, place_of, saturation};
use crate::folder::{MODELS, Results};
use crate::grid::{GridCell, Workload};
use crate::precision::RUNS_MAX;
use crate::record::CORE_WAIT_SHARE_MAX;
use crate::sample::Sample;
use crate::summarise::Runs;
use crate::summary::{Metric, Platform, Summary};
use crate::{format, window};

/// What changes the answer of these runs, such as failures and loads that were not carried.
pub(super) fn of_result(
    summary: &Summary,
    Results { experiment, manifest, .. }: &Results,
    cells: &[GridCell],
    runs: &Runs<'_>,
    headline: &[&Metric],
) -> Vec<String> {
    let mut cautions = Vec::new();
    let mut add = |is_affected: &dyn Fn(usize) -> bool, start: &str, end: &str| {
        cautions.extend(place_of(summary, is_affected).map(|place| format!("{start}{place}{end}")));
    };
    let exceeds = |at: usize, metric: ChainMetric, limit: f64| {
        summary.cells[at].figure(metric).is_some_and(|it| it.mean > limit)
    };
    add(
        &|at| exceeds(at, ChainMetric::CoreWaitShare, CORE_WAIT_SHARE_MAX),
        "The machine lacked processor time",
        ": nodes waited for a core, so their times are too long. Use fewer nodes or an idle machine.",
    );
    add(&|at| summary.cells[at].failed > 0, "Runs failed", ". The figures leave them out.");
    add(
        &|at| summary.cells[at].runs + summary.cells[at].failed < experiment.first_stage(),
        "Runs are missing",
        "; `synod run --resume` adds them.",
    );
    let is_halted = |at: usize| exceeds(at, ChainMetric::UnconfirmedShare, 1.0 - f64::EPSILON);
    add(&is_halted, "No transaction was confirmed", ".");
    let losses = [ChainMetric::UnconfirmedShare, ChainMetric::RefusedShare];
    add(
        &|at| !is_halted(at) && losses.iter().any(|loss| exceeds(at, *loss, LOSS_MAX)),
        "More than 5 % of the transactions were refused or never confirmed",
        ". Latencies leave them out.",
    );
    add(
        &|at| matches!(&cells[at].workload, Workload::Search(it) if it.is_flood_cut_short()),
        "Floods end before they reach every node",
        ", which lowers cost and success.",
    );
    add(
        &|at| experiment.precision.is_some() && summary.cells[at].runs >= RUNS_MAX,
        &format!("{RUNS_MAX} runs were too few for the precision that was asked"),
        ".",
    );
    // The search for a capacity chooses its own windows.
    let lack = |cell: &GridCell| match experiment.knee {
        Some(_) => None,
        None => window::lack(cell.scenario()?, cell.window, headline),
    };
    let lacks = Vec::from_iter(cells.iter().map(lack));
    for lack in lacks.iter().flatten().collect::<BTreeSet<_>>() {
        let is_affected = |at: usize| lacks[at].as_ref() == Some(lack);
        add(&is_affected, "The window is too short", &format!(": {lack}."));
    }
    if summary.has(ChainMetric::CpuSecondsPerPayment) && headline.iter().any(|it| is_energy(it)) {
        let prices = energy::prices(&experiment.energy);
        cautions.push(format!("Energy is assumed, not measured: {prices}."));
    }
    cautions.extend(never_safe(summary, runs, experiment.attacker.share));
    cautions.extend(of_signatures(cells, headline));
    let is_plugin =
        |at: usize| matches!(&cells[at].workload, Workload::Search(it) if it.is_plugin());
    if place_of(summary, &is_plugin).is_some_and(|place| !place.is_empty()) {
        let caution = "Plugins do not follow `replicas`. Those that come with synod keep one \
                       unsigned copy of a record, which makes them cheaper, and makes them lose \
                       more under churn.";
        cautions.push(caution.to_owned());
    }
    cautions.extend(opening::skip_cautions(summary));
    cautions.extend(repetition(summary, runs, headline));
    cautions.extend(capacity::cautions(summary, experiment, runs));
    cautions.extend(saturation::cautions(summary, runs));
    if manifest.origin.models != MODELS {
        let caution = "Another release began these runs, with other models of the network.";
        cautions.push(caution.to_owned());
    }
    cautions
}

/// Where an attacker with this share keeps up with the chain of a run.
fn never_safe(summary: &Summary, runs: &Runs<'_>, share: f64) -> Option<String> {
    let name = ChainMetric::SafetyTime.spec().name;
    let place = place_of(summary, &|at| {
        let mut records = runs.get(&summary.cells[at].values[..]).into_iter().flatten();
        records.any(|record| record.unmeasured.get(name).is_some_and(|it| it == NEVER_SAFE))
    })?;
    Some(format!(
        "Transactions are never safe{place}: in at least one run, an attacker with {} of the hash \
         rate or stake would keep up with the honest chain.",
        percent(share)
    ))
}

/// What keeps a signature scheme from having its whole effect.
fn of_signatures(cells: &[GridCell], headline: &[&Metric]) -> Vec<String> {
    let all = cells.iter().filter_map(GridCell::scenario);
    let signed = Vec::from_iter(all.filter(|it| it.chain.signatures != SignatureScheme::Ed25519));
    let has_size =
        signed.iter().any(|it| it.load.as_ref().is_some_and(|it| it.transaction_bytes.is_some()));
    let lacks_time =
        headline.iter().any(|it| it.is_latency()) && signed.iter().any(|it| it.processor.is_none());
    let cautions = [
        (has_size, "`load.transaction-bytes` fixes the size of transactions under every scheme."),
        (lacks_time, "Without `processor`, signatures take no time; `compare signatures` has one."),
    ];
    cautions.into_iter().filter(|(applies, _)| *applies).map(|(_, it)| it.to_owned()).collect()
}

/// What holds for any runs of this kind.
pub(super) fn of_method(summary: &Summary, cells: &[GridCell]) -> Vec<String> {
    let single = summary.cells.iter().all(|cell| cell.runs < 2).then(|| {
        "Single runs have no intervals, so no difference can be told from chance.".to_owned()
    });
    let mut cautions = Vec::from_iter(single);
    if summary.place == Platform::Real {
        let scenarios = cells.iter().filter_map(GridCell::scenario);
        for approximated in scenarios.flat_map(approximations).collect::<BTreeSet<_>>() {
            cautions.push(format!("Real nodes only approximate {approximated}."));
        }
    }
    cautions
}

/// Where the seed has changed nothing.
fn repetition(summary: &Summary, runs: &Runs<'_>, headline: &[&Metric]) -> Option<String> {
    let is_repeated = |at: usize, metric: &Metric| {
        let records = runs.get(&summary.cells[at].values[..]).into_iter().flatten();
        Sample::of(records.copied(), &metric.name).is_repeated
    };
    headline.iter().find_map(|metric| {
        let place = place_of(summary, &|at| is_repeated(at, metric))?;
        let what = if format::is_capacity(metric) { "search for the capacity" } else { "run" };
        Some(format!(
            "All seeds gave the same {what}{place}, so they count as one. Give the links random \
             delays to see how much it varies."
        ))
    })
}
