//! What the runs of an experiment show, as typed values: differences, crossovers, thresholds, the
//! claims that hold, and cautions. Nothing here is put into words.

pub(crate) mod capacity;
pub(crate) mod cautions;
pub(crate) mod claims;
mod contest;
pub(crate) mod costs;
mod figures;
mod letters;
pub(crate) mod lineup;
pub(crate) mod published;
mod setting;
pub(crate) mod thresholds;

use std::collections::BTreeMap;

use synod_records::RunRecord;
use synod_scenario::metrics::ChainMetric;

use self::capacity::Cause;
use self::cautions::Caution;
use self::claims::HeldClaim;
use self::contest::Contest;
use self::costs::Traffic;
use self::lineup::Lineup;
use self::thresholds::Threshold;
use crate::estimates::Runs;
use crate::folder::Manifest;
use crate::grid::GridCell;
use crate::summary::{Difference, Estimate, Metric, Ranking, Reproduction, Summary};
use crate::{Experiment, format};

/// What an experiment's runs show.
pub(crate) struct Findings<'a> {
    /// The headline metrics that any run has.
    pub(crate) headline: Vec<&'a Metric>,
    pub(crate) compared: Option<usize>,
    pub(crate) reference: Vec<String>,
    pub(crate) featured: Vec<String>,
    /// The cells of the first table.
    pub(crate) rows: Lineup<'a>,
    /// The cells that differ from the reference only on the compared axis.
    pub(crate) lineup: Lineup<'a>,
    pub(crate) letters: Vec<BTreeMap<String, String>>,
    pub(crate) differences: Vec<Difference>,
    pub(crate) rankings: Vec<Ranking>,
    pub(crate) claims: Vec<HeldClaim<'a>>,
    pub(crate) cautions: Vec<Caution<'a>>,
    /// What has limited the capacity of each cell.
    pub(crate) causes: Vec<Option<Cause>>,
    pub(crate) traffic: Option<Traffic>,
    pub(crate) thresholds: Vec<Threshold<'a>>,
    pub(crate) published: Vec<Reproduction>,
    pub(crate) panels: Vec<String>,
    pub(crate) plots: Vec<(String, String)>,
}

/// What findings are drawn from.
#[derive(Clone, Copy)]
pub(crate) struct Evidence<'a> {
    pub(crate) summary: &'a Summary,
    pub(crate) experiment: &'a Experiment,
    pub(crate) manifest: &'a Manifest,
    /// All cells of the grid, in the order of the summary's.
    pub(crate) cells: &'a [GridCell],
    pub(crate) runs: &'a Runs<'a>,
}

impl<'a> Findings<'a> {
    pub(crate) fn of(evidence: Evidence<'a>) -> Self {
        let Evidence { summary, experiment, manifest, cells, runs } = evidence;
        let names = experiment.headline_among(&manifest.metrics);
        let headline = Vec::from_iter(names.iter().filter_map(|name| summary.metric(name)));
        let compared = setting::compared_axis(summary, experiment);
        let reference = setting::reference(summary, experiment, compared, &names);
        let featured = setting::featured(summary, experiment, compared);
        let lineup_along = |axes| Lineup::new(evidence, axes, &reference, &featured);
        let lineup = lineup_along(Vec::from_iter(compared));
        let rows =
            lineup_along(setting::row_axes(summary, experiment, compared, &manifest.origin.named));

        let mut tested = headline.clone();
        tested.retain(|metric| format::assumption(metric).is_none());
        let contest = compared.map(|axis| Contest::new(summary, axis, tested, runs, &reference));
        let published = published::compare(summary, experiment);
        let traffic = Traffic::of(evidence, &lineup, &featured);
        let judge = claims::Judge {
            evidence,
            reference: &reference,
            compared,
            contest: contest.as_ref(),
            crossovers: traffic.as_ref().map_or(&[], |traffic| &traffic.crossovers),
            published: &published,
        };
        let claims = judge.held_claims();

        let plots = figures::plots(summary, experiment, &headline, compared);
        let panels = figures::panels(summary, experiment, &names, compared, &plots);
        let (zeros, panels): (Vec<_>, _) = panels.into_iter().partition(|it| rows.is_zero(it));
        let mut cautions = cautions::of(evidence, &names);
        cautions.extend(zeros.iter().filter_map(|name| Caution::of_zero(&rows, name)));
        Self {
            headline,
            compared,
            rows,
            lineup,
            letters: contest.as_ref().map(Contest::letters).unwrap_or_default(),
            rankings: contest.as_ref().map(|it| it.rankings(&reference)).unwrap_or_default(),
            differences: contest.map(Contest::into_differences).unwrap_or_default(),
            claims,
            cautions,
            causes: (0..cells.len()).map(|cell| Cause::of_most(evidence.records(cell))).collect(),
            traffic,
            thresholds: thresholds::of(evidence),
            published,
            panels,
            plots,
            reference,
            featured,
        }
    }
}

impl<'a> Evidence<'a> {
    /// The records of the cell with this index.
    fn records(&self, cell: usize) -> &'a [&'a RunRecord] {
        self.runs.get(&self.cells[cell].values[..]).map_or(&[], Vec::as_slice)
    }

    /// The mean of a metric in the cell with this index.
    fn mean(&self, cell: usize, metric: ChainMetric) -> Option<f64> {
        self.summary.cells[cell].figure(metric).map(|figure| figure.mean)
    }
}

/// The estimates of a summary, by cell and metric.
struct Lookup<'a>(BTreeMap<&'a [String], &'a BTreeMap<String, Estimate>>);

impl<'a> Lookup<'a> {
    fn new(summary: &'a Summary) -> Self {
        Self(summary.cells.iter().map(|cell| (&cell.values[..], &cell.figures)).collect())
    }

    fn get(&self, labels: &[String], metric: &str) -> Option<&'a Estimate> {
        self.0.get(labels)?.get(metric)
    }
}

/// A cell that loses a larger share of its transactions has not carried its load.
pub(crate) const LOSS_MAX: f64 = 0.05;
