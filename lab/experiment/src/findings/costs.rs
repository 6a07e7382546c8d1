//! Splits the traffic of a node into a fixed and a marginal cost. Bytes per transaction mix the
//! two, so they say more about the load than about the protocol.

mod fit;

use std::collections::BTreeMap;

use synod_records::RunRecord;
use synod_scenario::metrics::ChainMetric;

pub(crate) use self::fit::TOLERANCE;
use self::fit::{Load, Point};
use super::lineup::{Lineup, Member};
use super::{Evidence, LOSS_MAX};
use crate::estimates::Runs;
use crate::summary::{CostLine, Crossover, with_label};

/// How the traffic of a lineup's members follows the load. The maps are by their labels.
pub(crate) struct Traffic {
    /// The axis of loads.
    pub(crate) axis: usize,
    pub(crate) lines: BTreeMap<String, CostLine>,
    /// With real nodes: the lines of the simulations of the same runs.
    pub(crate) simulated_lines: BTreeMap<String, CostLine>,
    pub(crate) crossovers: Vec<Crossover>,
    /// See [`Costs::curves`](crate::summary::Costs::curves).
    pub(crate) curves: BTreeMap<String, Vec<(f64, f64)>>,
}

impl Traffic {
    /// `None` unless the experiment asks for it, and has results at several loads.
    pub(super) fn of(
        evidence: Evidence<'_>,
        lineup: &Lineup<'_>,
        featured: &[String],
    ) -> Option<Self> {
        let axis = evidence.experiment.cost_axis().filter(|axis| !lineup.axes.contains(axis))?;
        let rates = evidence.summary.axes[axis].ascending()?;
        let runs = LoadRuns { lineup, runs: evidence.runs, axis, rates };
        let count = if featured.is_empty() { NAMED_MAX } else { featured.len() };
        let mut named = Vec::from_iter(lineup.members.iter().take(count));
        named.retain(|member| runs.loads(member, MEASURED).len() > 1);
        let members = || lineup.members.iter().map(|it| (lineup.label(it).to_owned(), it));
        let lines = |source| {
            members().filter_map(|(label, it)| Some((label, runs.line(it, source)?))).collect()
        };
        let curves = members().map(|(label, it)| (label, fit::curve(&runs.loads(it, MEASURED))));
        (!named.is_empty()).then(|| Self {
            axis,
            lines: lines(MEASURED),
            simulated_lines: lines(SIMULATED),
            crossovers: runs.crossovers(&named),
            curves: curves.collect(),
        })
    }
}

/// Without featured values, crossovers are sought among the first so many.
const NAMED_MAX: usize = 3;

/// Which figures of a run are meant.
type Source = fn(&RunRecord) -> &BTreeMap<String, f64>;
const MEASURED: Source = |record| &record.figures;
const SIMULATED: Source = |record| &record.simulated;

/// The runs of a lineup's members along the axis of loads.
struct LoadRuns<'a, 'b> {
    lineup: &'b Lineup<'a>,
    runs: &'b Runs<'b>,
    axis: usize,
    /// The labels of that axis with their rates, in ascending order.
    rates: Vec<(&'b String, f64)>,
}

impl<'a> LoadRuns<'a, '_> {
    /// The runs in which a member has carried its load.
    fn loads(&self, member: &Member<'a>, source: Source) -> Vec<Load> {
        let point = |record: &&RunRecord| {
            let figure = |id: ChainMetric| source(record).get(id.spec().name).copied();
            let losses = [ChainMetric::UnconfirmedShare, ChainMetric::RefusedShare];
            let keeps_up = record.saturation.as_ref().is_none_or(|it| it.carried_share.is_none());
            let is_carried =
                keeps_up && losses.into_iter().filter_map(figure).all(|loss| loss <= LOSS_MAX);
            let transactions = figure(ChainMetric::OfferedPerSecond)?;
            let bytes = figure(ChainMetric::BytesPerPeerSecond)?;
            is_carried.then_some((record.seed, Point { transactions, bytes }))
        };
        let load = |&(label, rate): &(&String, f64)| {
            let records = self.runs.get(&with_label(&member.cell.values, self.axis, label)[..])?;
            let by_seed = BTreeMap::from_iter(records.iter().filter_map(point));
            (!by_seed.is_empty()).then_some(Load { rate, by_seed })
        };
        self.rates.iter().filter_map(load).collect()
    }

    fn line(&self, member: &Member<'a>, source: Source) -> Option<CostLine> {
        fit::line(&self.loads(member, source), self.lineup.summary.doubt)
    }

    fn crossovers(&self, members: &[&Member<'a>]) -> Vec<Crossover> {
        let mut crossovers = Vec::new();
        for one in members {
            for other in members {
                let found =
                    fit::undercuts(&self.loads(one, MEASURED), &self.loads(other, MEASURED));
                crossovers.extend(found.into_iter().map(|(load, between)| Crossover {
                    cheaper: self.lineup.label(one).to_owned(),
                    dearer: self.lineup.label(other).to_owned(),
                    load,
                    between,
                }));
            }
        }
        crossovers
    }
}
