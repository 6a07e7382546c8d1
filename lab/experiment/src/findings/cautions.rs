//! What limits a result, and in which cells.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::engine::{About, Makers};
use synod_scenario::config::SignatureScheme;
use synod_scenario::log::Saturation;
use synod_scenario::metrics::{ChainMetric, NEVER_SAFE};
use synod_scenario::real::approximations;

use super::capacity::Cause;
use super::lineup::Lineup;
use super::{Evidence, LOSS_MAX};
use crate::folder::MODELS;
use crate::grid::Workload;
use crate::precision::RUNS_MAX;
use crate::record::CORE_WAIT_SHARE_MAX;
use crate::sample::Sample;
use crate::summary::{Metric, Platform};
use crate::window;

/// A reason to read the figures of some cells with care.
pub(crate) struct Caution<'a> {
    pub(crate) kind: Kind<'a>,
    /// The indices of the cells.
    pub(crate) cells: Vec<usize>,
}

/// What a [`Caution`] is about.
#[derive(Clone, PartialEq)]
pub(crate) enum Kind<'a> {
    /// Real nodes only approximate this part of the scenario.
    Approximated(String),
    AssumedEnergy,
    /// The block delay counts from the first commit.
    BlockDelayOfCommits,
    /// The search for the capacity reached its longest wait, and nothing was saturated.
    CapacityByWait,
    /// The search for the capacity could not decide some rates.
    CapacityIsLowerBound,
    CapacityOfWindow,
    /// The traffic includes synod's own certificates of blocks.
    Endorsements,
    /// The latency follows the length of an epoch, which has this many slots by default.
    Epochs(u64),
    FailedRuns,
    FixedTransactionSize,
    FloodsCutShort,
    LackOfCores,
    LostTransactions,
    MissingRuns,
    /// An attacker with this share keeps up with the chain.
    NeverSafe(f64),
    NothingConfirmed,
    OtherModels,
    /// A bound of synod's was the limit, for this reason.
    OwnBound(String),
    PluginReplicas,
    PrecisionMissed,
    /// All seeds gave the same run.
    Repeated,
    /// What most runs found saturated.
    Saturated(String),
    /// What the window lacks.
    ShortWindow(String),
    SingleRuns,
    /// `skip` has taken these labels of an axis out of every cell.
    Skipped {
        axis: usize,
        labels: Vec<&'a String>,
    },
    StaleBlocks,
    StakeTies,
    /// The throughput is far from a load that was confirmed in the end.
    ThroughputOfWindow,
    Unmeasured {
        metrics: Vec<&'a Metric>,
        reason: &'a str,
    },
    UntimedSignatures,
    /// The metric is 0 in all rows of the first table, and has no panel.
    Zero(&'a Metric),
}

impl<'a> Caution<'a> {
    pub(super) fn of_zero(rows: &Lineup<'a>, metric: &str) -> Option<Self> {
        let cells = rows.members.iter().map(|member| member.index).collect();
        Some(Self { kind: Kind::Zero(rows.summary.metric(metric)?), cells })
    }
}

/// All cautions of an experiment with these headline metrics.
pub(super) fn of<'a>(evidence: Evidence<'a>, headline: &[String]) -> Vec<Caution<'a>> {
    let metrics = &evidence.manifest.metrics;
    let named =
        |names: &[String]| Vec::from_iter(metrics.iter().filter(|it| names.contains(&it.name)));
    let (shown, headline) =
        (named(&[headline, &evidence.experiment.show].concat()), named(headline));
    let mut cautions: Vec<Caution<'a>> = Vec::new();
    for index in 0..evidence.cells.len() {
        let cell = Cell { evidence, index, headline: &headline, shown: &shown };
        let kinds = [cell.of_runs(), cell.of_chain(), cell.of_capacity(), cell.of_metrics()];
        for kind in kinds.into_iter().flatten() {
            match cautions.iter_mut().find(|caution| caution.kind == kind) {
                Some(caution) if caution.cells.last() == Some(&index) => {}
                Some(caution) => caution.cells.push(index),
                None => cautions.push(Caution { kind, cells: vec![index] }),
            }
        }
    }
    // Only beside other overlays can the single copy of a plugin mislead.
    let is_everywhere = |caution: &Caution<'_>| caution.cells.len() == evidence.cells.len();
    cautions.retain(|caution| caution.kind != Kind::PluginReplicas || !is_everywhere(caution));
    let all = Vec::from_iter(0..evidence.cells.len());
    let of_all = of_experiment(evidence, &headline).into_iter();
    cautions.extend(of_all.map(|kind| Caution { kind, cells: all.clone() }));
    cautions
}

fn of_experiment<'a>(evidence: Evidence<'a>, headline: &[&Metric]) -> Vec<Kind<'a>> {
    let Evidence { summary, experiment, manifest, .. } = evidence;
    let has_energy = has(headline, ChainMetric::JoulesPerPayment)
        && summary.has(ChainMetric::CpuSecondsPerPayment);
    let mut kinds = those_that_apply([
        (has_energy, Kind::AssumedEnergy),
        (experiment.knee.is_some_and(|knee| knee.committed.is_some()), Kind::CapacityOfWindow),
        (manifest.origin.models != MODELS, Kind::OtherModels),
        (summary.cells.iter().all(|cell| cell.runs < 2), Kind::SingleRuns),
    ]);
    for (axis, values) in summary.axes.iter().map(|axis| &axis.values).enumerate() {
        let present = BTreeSet::from_iter(summary.cells.iter().map(|cell| &cell.values[axis]));
        let labels = Vec::from_iter(values.iter().filter(|label| !present.contains(label)));
        if !labels.is_empty() {
            kinds.push(Kind::Skipped { axis, labels });
        }
    }
    kinds
}

/// Finds the cautions of one cell.
struct Cell<'a, 'b> {
    evidence: Evidence<'a>,
    index: usize,
    headline: &'b [&'a Metric],
    /// The headline metrics, and those of `show`.
    shown: &'b [&'a Metric],
}

impl<'a> Cell<'a, '_> {
    fn of_runs(&self) -> Vec<Kind<'a>> {
        let Evidence { summary, experiment, cells, .. } = self.evidence;
        let results = &summary.cells[self.index];
        let search = match &cells[self.index].workload {
            Workload::Search(search) => Some(search),
            Workload::Attack(_) | Workload::Chain(_) => None,
        };
        let records = self.evidence.records(self.index);
        let is_repeated = |it: &&Metric| Sample::of(records.iter().copied(), &it.name).is_repeated;
        those_that_apply([
            (self.exceeds(ChainMetric::CoreWaitShare, CORE_WAIT_SHARE_MAX), Kind::LackOfCores),
            (results.failed > 0, Kind::FailedRuns),
            (results.runs + results.failed < experiment.first_stage(), Kind::MissingRuns),
            (experiment.precision.is_some() && results.runs >= RUNS_MAX, Kind::PrecisionMissed),
            (self.headline.iter().any(is_repeated), Kind::Repeated),
            (search.is_some_and(|it| it.is_flood_cut_short()), Kind::FloodsCutShort),
            (search.is_some_and(|it| it.is_plugin()), Kind::PluginReplicas),
        ])
    }

    fn of_chain(&self) -> Vec<Kind<'a>> {
        use ChainMetric as M;
        let Evidence { summary, experiment, cells, .. } = self.evidence;
        let cell = &cells[self.index];
        let Some(scenario) = cell.scenario() else { return Vec::new() };
        let about = scenario.chain.engine.about();
        let is_halted = self.exceeds(M::UnconfirmedShare, 1.0 - f64::EPSILON);
        let has_losses =
            [M::UnconfirmedShare, M::RefusedShare].map(|it| self.exceeds(it, LOSS_MAX));
        let is_signed = scenario.chain.signatures != SignatureScheme::Ed25519;
        let has_size = scenario.load.as_ref().is_some_and(|it| it.transaction_bytes.is_some());
        let is_timed =
            scenario.processor.is_some() || !self.headline.iter().any(|it| it.is_latency());
        let shows = |metric| has(self.shown, metric);
        let mut kinds = those_that_apply([
            (is_halted, Kind::NothingConfirmed),
            (!is_halted && has_losses.contains(&true), Kind::LostTransactions),
            (self.is_never_safe(), Kind::NeverSafe(experiment.attacker.share)),
            (is_signed && has_size, Kind::FixedTransactionSize),
            (is_signed && !is_timed, Kind::UntimedSignatures),
            (
                shows(M::BytesPerPayment) && self.exceeds(M::EndorsementBytes, 0.0),
                Kind::Endorsements,
            ),
            (shows(M::PaymentsPerSecond) && self.misses_load(about), Kind::ThroughputOfWindow),
            (shows(M::StaleRate) && about.makers() == Makers::Stakers, Kind::StakeTies),
            (shows(M::BlockDelayP50) && about.is_final(), Kind::BlockDelayOfCommits),
        ]);
        if shows(M::ClientLatencyP50) {
            kinds.extend(epoch_slots(about).map(Kind::Epochs));
        }
        // The search for a capacity chooses its own windows.
        if experiment.knee.is_none() {
            kinds.extend(window::lack(scenario, cell.window, self.headline).map(Kind::ShortWindow));
        }
        if summary.place == Platform::Real {
            kinds.extend(
                approximations(scenario).into_iter().map(|it| Kind::Approximated(it.to_string())),
            );
        }
        kinds
    }

    fn of_capacity(&self) -> Vec<Kind<'a>> {
        let records = self.evidence.records(self.index);
        let all = records.iter().flat_map(|it| it.knee_saturation.iter().chain(&it.saturation));
        let mut kinds = Vec::from_iter(all.filter_map(Saturation::caution).map(Kind::OwnBound));
        kinds.extend(self.saturation().map(Kind::Saturated));
        if self.evidence.experiment.knee.is_some_and(|knee| knee.committed.is_none()) {
            let is_undecided = records.iter().any(|record| record.undecided_rate.is_some());
            let is_cut_short = Cause::of_most(records) == Some(Cause::Search) && !is_undecided;
            kinds.extend(those_that_apply([
                (is_undecided, Kind::CapacityIsLowerBound),
                (is_cut_short, Kind::CapacityByWait),
                (self.exceeds(ChainMetric::StaleRate, STALE_SHARE_MAX), Kind::StaleBlocks),
            ]));
        }
        kinds
    }

    fn of_metrics(&self) -> Vec<Kind<'a>> {
        let results = &self.evidence.summary.cells[self.index];
        let mut by_reason: BTreeMap<(bool, &str), Vec<&Metric>> = BTreeMap::new();
        for &metric in self.shown {
            let is_headline = self.headline.contains(&metric);
            // The runs of early releases give no reasons.
            let is_unexplained =
                results.runs > 0 && is_headline && !results.figures.contains_key(&metric.name);
            let reason = results.unmeasured.get(&metric.name).map(String::as_str);
            let reason = reason.or(is_unexplained.then_some("the runs have not recorded it"));
            // `NeverSafe` has a sentence of its own.
            if let Some(reason) = reason.filter(|reason| *reason != NEVER_SAFE) {
                by_reason.entry((is_headline, reason)).or_default().push(metric);
            }
        }
        by_reason
            .into_iter()
            .map(|((_, reason), metrics)| Kind::Unmeasured { metrics, reason })
            .collect()
    }

    /// What limited most runs, or their capacities.
    fn saturation(&self) -> Option<String> {
        let records = self.evidence.records(self.index).iter();
        let limits =
            records.filter_map(|it| it.knee_saturation.as_ref().or(it.saturation.as_ref()));
        let alike = |one: &'a Saturation| limits.clone().filter(move |other| one.is_like(other));
        let most = limits.clone().rev().max_by_key(|one| alike(one).count())?;
        Some(most.describe_with(alike(most)))
    }

    fn is_never_safe(&self) -> bool {
        let name = ChainMetric::SafetyTime.spec().name;
        let mut records = self.evidence.records(self.index).iter();
        records.any(|record| record.unmeasured.get(name).is_some_and(|it| it == NEVER_SAFE))
    }

    /// Whether the simulated throughput is far from a load that was confirmed in the end.
    fn misses_load(&self, about: &About) -> bool {
        let mean = |metric| self.evidence.mean(self.index, metric);
        let rates = mean(ChainMetric::PaymentsPerSecond).zip(mean(ChainMetric::OfferedPerSecond));
        self.evidence.summary.place == Platform::Simulated
            && !about.is_final()
            && !self.exceeds(ChainMetric::UnconfirmedShare, LOSS_MAX)
            && rates.is_some_and(|(carried, offered)| (carried - offered).abs() > GAP_MAX * offered)
    }

    fn exceeds(&self, metric: ChainMetric, limit: f64) -> bool {
        self.evidence.mean(self.index, metric).is_some_and(|mean| mean > limit)
    }
}

fn those_that_apply<'a>(kinds: impl IntoIterator<Item = (bool, Kind<'a>)>) -> Vec<Kind<'a>> {
    kinds.into_iter().filter(|(applies, _)| *applies).map(|(_, kind)| kind).collect()
}

fn has(metrics: &[&Metric], id: ChainMetric) -> bool {
    metrics.iter().any(|metric| metric.id == Some(id.into()))
}

fn epoch_slots(about: &About) -> Option<u64> {
    about.complete_params(&BTreeMap::new()).ok()?.get("epoch_slots")?.as_u64()
}

/// A throughput that is closer to the load than this share needs no explanation.
const GAP_MAX: f64 = 0.1;
/// A smaller share of stale blocks costs less than half of the search's default step.
const STALE_SHARE_MAX: f64 = 0.05;
