//! Parts the traffic of a node into a fixed and a marginal cost. Bytes per transaction mix the
//! two, so they say more about the load than about the protocol.

mod fit;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_consensus::PaymentRoute;
use synod_consensus::engine::{BlockRoute, Makers};
use synod_scenario::metrics::ChainMetric;
use synod_text::{list, number, percent};

pub use self::fit::CostLine;
use self::fit::{Load, MARGIN, Point, TOLERANCE};
use super::lineup::{Lineup, Member};
use super::table::{Column, Entry, Table};
use super::{LOSS_MAX, ascending, assumptions, causes, conditions, with_label};
use crate::record::RunRecord;
use crate::summarise::Runs;
use crate::summary::{Metric, Platform};
use crate::{Experiment, format};

/// How the traffic of a node follows the load, in the reference setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Costs {
    /// The lines that fit, by the label on the compared axis, which is empty without one.
    pub lines: BTreeMap<String, CostLine>,
    /// Where the values that the opening names change their order.
    pub crossovers: Vec<Crossover>,
    /// The table of the lines if there are any, and that of the loads.
    pub tables: Vec<Table>,
    /// The bytes that a node sends each second at each load, by label. The crossovers lie on the
    /// straight lines between these points.
    #[serde(skip)]
    pub curves: BTreeMap<String, Vec<(f64, f64)>>,
}

/// A load above which one value of the compared axis sends less than another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Crossover {
    /// The label that sends less above this load.
    pub cheaper: String,
    /// The label that sends less below it.
    pub dearer: String,
    /// The load in tx/s.
    pub load: f64,
    /// The measured loads between which it is interpolated.
    pub between: [f64; 2],
}

/// The costs, and a sentence if the order changes. `None` unless the experiment asks for them, and
/// has results at several loads.
pub(super) fn tell(
    lineup: &Lineup<'_>,
    experiment: &Experiment,
    runs: &Runs<'_>,
) -> Option<(Option<String>, Costs)> {
    let axis = experiment.cost_axis().filter(|axis| Some(*axis) != lineup.compared)?;
    let traffic = Traffic { lineup, runs, axis, rates: ascending(lineup.summary, axis)? };
    let mut named = Vec::from_iter(lineup.featured());
    if named.is_empty() {
        named.extend(lineup.members.iter().take(NAMED_MAX));
    }
    named.retain(|member| traffic.loads(member, MEASURED).len() > 1);
    if named.is_empty() {
        return None;
    }
    let line = |it: &Member<'_>| Some((it.label.to_owned(), traffic.line(it, MEASURED)?));
    let lines = BTreeMap::from_iter(lineup.members.iter().filter_map(line));
    let crossovers = traffic.crossovers(&named);
    let curve = |it: &Member<'_>| (it.label.to_owned(), fit::curve(&traffic.loads(it, MEASURED)));
    let curves = lineup.members.iter().map(curve).collect();
    let mut tables = Vec::from_iter((!lines.is_empty()).then(|| traffic.table_of_lines()));
    tables.push(traffic.table_of_loads(lines.len() < lineup.members.len()));
    tables[0].notes.extend(limits(lineup));
    tables[0].notes.extend(transaction_size(lineup));
    tables[0].notes.extend(causes::announcements(lineup, runs));
    tables[0].notes.extend((named.len() > 1).then(|| how_ordered(&crossovers)));
    Some((order(&crossovers), Costs { lines, crossovers, tables, curves }))
}

/// Without featured values, the sentence names at most this many.
const NAMED_MAX: usize = 3;

/// Which figures of a run are meant.
type Source = fn(&RunRecord) -> &BTreeMap<String, f64>;
const MEASURED: Source = |record| &record.figures;
const SIMULATED: Source = |record| &record.simulated;

/// The traffic of a lineup's members along the axis of loads.
struct Traffic<'a> {
    lineup: &'a Lineup<'a>,
    runs: &'a Runs<'a>,
    axis: usize,
    /// The labels of that axis with their rates, in ascending order.
    rates: Vec<(&'a String, f64)>,
}

impl Traffic<'_> {
    /// The runs in which a member has carried its load.
    fn loads(&self, member: &Member<'_>, source: Source) -> Vec<Load> {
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

    fn line(&self, member: &Member<'_>, source: Source) -> Option<CostLine> {
        fit::line(&self.loads(member, source), self.lineup.summary.doubt)
    }

    fn crossovers(&self, members: &[&Member<'_>]) -> Vec<Crossover> {
        let mut crossovers = Vec::new();
        for one in members {
            for other in members {
                let found =
                    fit::undercuts(&self.loads(one, MEASURED), &self.loads(other, MEASURED));
                crossovers.extend(found.into_iter().map(|(load, between)| Crossover {
                    cheaper: one.label.to_owned(),
                    dearer: other.label.to_owned(),
                    load,
                    between,
                }));
            }
        }
        crossovers
    }

    /// The nodes, and the labels on the axes that are held.
    fn setting(&self) -> String {
        let Lineup { summary, compared, members } = self.lineup;
        let cells = Vec::from_iter(members.iter().map(|member| member.cell));
        let mut parts = Vec::from_iter(conditions::peers(summary, &cells));
        for index in summary.varied_axes() {
            let axis = &summary.axes[index];
            if index != self.axis && Some(index) != *compared && axis.name != "peers" {
                parts.push(format::setting(axis, &[&cells[0].values[index]]));
            }
        }
        list(&parts, "and")
    }

    fn table_of_lines(&self) -> Table {
        let per_second = Metric::of(ChainMetric::BytesPerPeerSecond);
        let per_transaction = Metric::of(ChainMetric::BytesPerPayment);
        let columns = vec![
            Column::figure("fixed, each second"),
            Column::figure("for each further transaction"),
            Column::text("holds at tx/s"),
            Column::text("transactions travel"),
        ];
        let caption = format!("What a node sends, with {}", self.setting());
        let mut table = self.lineup.table("costs", caption, columns, |member| {
            let route = dissemination(member);
            let Some(line) = self.line(member, MEASURED) else {
                return ["", "", "no line fits", route].map(Entry::text).into();
            };
            let simulated = self.line(member, SIMULATED);
            let simulated = simulated.as_ref();
            vec![
                Entry::estimate(&per_second, &line.fixed, simulated.map(|it| &it.fixed)),
                Entry::estimate(&per_transaction, &line.marginal, simulated.map(|it| &it.marginal)),
                Entry::text(&format!("{} to {}", number(line.load_min), number(line.load_max))),
                Entry::text(route),
            ]
        });
        table.notes.push(format!(
            "Each row is a straight line that fits the traffic within {} at the loads of its \
             range. It says nothing outside that range: the fixed part is not the traffic of an \
             idle node. That part follows the pace of blocks or rounds, which the block time or \
             the links' delay sets. Validators that wait longer for a batch (`batch_delay_ms`) pay \
             less of it, and overtake lotteries at a lower load.",
            percent(TOLERANCE)
        ));
        table
    }

    fn table_of_loads(&self, lacks_lines: bool) -> Table {
        let summary = self.lineup.summary;
        let metric = Metric::of(ChainMetric::BytesPerPeerSecond);
        let titles = self.rates.iter().map(|(_, rate)| format::payments_per_second(&number(*rate)));
        let columns = titles.map(|title| Column::figure(&title)).collect();
        let caption = format!("What a node sends at each load, with {}", self.setting());
        let mut table = self.lineup.table("loads", caption, columns, |member| {
            let entry = |(label, _): &(&String, f64)| {
                let labels = with_label(&member.cell.values, self.axis, label);
                match summary.cells.iter().position(|cell| cell.values == labels) {
                    Some(cell) => Entry::figure(summary, cell, &metric),
                    None => Entry::text(""),
                }
            };
            self.rates.iter().map(entry).collect()
        });
        if summary.place == Platform::Real {
            let note = "A real run and its simulation have different luck with arrivals and \
                        blocks. In short windows, compare their bytes per transaction.";
            table.notes.push(note.to_owned());
        }
        if lacks_lines {
            table.notes.push(format!(
                "A fixed and a marginal cost need a line that meets the three highest loads \
                 within {}. Validators usually follow one only once they are never idle.",
                percent(TOLERANCE)
            ));
        }
        table
    }
}

/// Which rival sends less from which load on. Crossings at about the same load are told together.
fn order(crossovers: &[Crossover]) -> Option<String> {
    let first = crossovers.first()?;
    let is_like = |it: &&Crossover| {
        it.cheaper == first.cheaper && (it.load / first.load - 1.0).abs() <= MARGIN
    };
    let dearer = Vec::from_iter(crossovers.iter().filter(is_like).map(|it| &it.dearer));
    Some(format!(
        "A node sends less with {1} than with {2} only above about {0} tx/s.",
        number(if first.load < 10.0 { first.load } else { first.load.round() }),
        first.cheaper,
        list(&dearer, "or")
    ))
}

fn how_ordered(crossovers: &[Crossover]) -> String {
    let margin = percent(MARGIN);
    match crossovers {
        [] => {
            format!("Their order does not change at these loads (a gap below {margin} is a tie).")
        }
        [Crossover { between: [low, high], .. }, ..] => format!(
            "A load at which the order changes is interpolated between two measured ones, the \
             first between {} and {} tx/s.",
            number(*low),
            number(*high)
        ),
    }
}

/// What the costs leave out, and what in them is not the consensus.
fn limits(lineup: &Lineup<'_>) -> Vec<String> {
    let members = &lineup.members;
    let mut notes = vec!["These are means over all nodes. A stable leader sends more."];
    if members.iter().any(|member| dissemination(member) != dissemination(&members[0])) {
        notes.push(
            "The cost of a further transaction follows mostly from how it travels: gossip brings \
             it to a node several times. `--only chain.payments=gossip` gives all engines the same \
             dissemination.",
        );
    }
    if members.iter().filter_map(|it| it.engine.as_ref()).any(|it| it.makers == Makers::Miners) {
        notes.push(
            "Mining and locked stake are not counted. `synod compare chains` has the energy of \
             real chains.",
        );
    }
    notes.into_iter().map(str::to_owned).collect()
}

/// The size of a transaction, if all members have the same.
fn transaction_size(lineup: &Lineup<'_>) -> Option<String> {
    let loads = lineup.members.iter().filter_map(|it| it.cell.scenario()?.load.as_ref());
    let mut sizes = loads.map(assumptions::transaction_size);
    let first = sizes.next()?;
    sizes.all(|size| size == first).then(|| format!("A transaction itself has {first}."))
}

/// How transactions travel, if the members differ in that.
pub(super) fn routes(lineup: &Lineup<'_>) -> Option<String> {
    let mut labels: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for member in &lineup.members {
        labels.entry(dissemination(member)).or_default().push(member.label);
    }
    let clauses = labels.iter().map(|(route, it)| format!("{route} with {}", list(it, "and")));
    let clauses = Vec::from_iter(clauses).join("; ");
    (labels.len() > 1)
        .then(|| format!("Traffic and capacity depend on how transactions travel: {clauses}."))
}

/// How the transactions of a member travel.
fn dissemination(member: &Member<'_>) -> &'static str {
    let Some(scenario) = member.cell.scenario() else { return "" };
    let is_derived = scenario.chain.engine.about().block_route() == BlockRoute::Derived;
    match assumptions::payment_route(scenario) {
        PaymentRoute::Announce => "on request",
        PaymentRoute::Batches => "in batches",
        PaymentRoute::Leader if is_derived => "directly to all",
        PaymentRoute::Leader => "via the leader",
        _ => "by gossip",
    }
}
