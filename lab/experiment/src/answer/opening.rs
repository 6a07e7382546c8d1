//! What every report opens with: one or two sentences, and the table on which they rest.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::Makers;
use synod_scenario::metrics::AttackMetric;
use synod_scenario::metrics::ChainMetric::{self, MessagesPerPayment};
use synod_text::list;

use super::capacity::Capacities;
use super::contest::{Contest, Ranked};
use super::costs::{self, Costs};
use super::engines::{Promise, awaited};
use super::lineup::{Lineup, Member};
use super::table::{Column, Entry, Table};
use super::thresholds::about_runs;
use super::{Answer, conditions};
use crate::Experiment;
use crate::format::{self, title};
use crate::grid::GridCell;
use crate::summary::{Axis, Better, Estimate, Metric, Summary};

/// The answer in short.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Opening {
    /// One or two sentences that answer the question.
    pub sentences: Vec<String>,
    /// The setting of the main figure and the table, in short phrases.
    #[serde(default)]
    pub setting: Vec<String>,
    /// What a reader must know to compare the cases, such as what their latencies wait for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
    /// The fixed and marginal costs, if the experiment has `fit-costs` and several loads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub costs: Option<Costs>,
    /// The competing values in the reference setting. `None` if no values compete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<Table>,
    /// The notes of that table which say how to run the experiment, and so do not belong on paper.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub advice: Vec<String>,
    /// The order of the competing values in the reference setting, for each headline metric. Empty
    /// if no values compete.
    pub rankings: Vec<Ranking>,
    /// The conditions under which these figures were measured.
    pub conditions: String,
    /// The notes that change the answer of these runs.
    pub cautions: Vec<String>,
}

/// The order of the competing values in one metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Ranking {
    /// The name of the metric.
    pub metric: String,
    /// The labels on the compared axis with their estimates, the best mean first.
    pub rivals: Vec<(String, Estimate)>,
    /// The number of rivals that come before the first one that is beaten. 0 if none is beaten.
    pub ahead: usize,
}

impl Opening {
    /// The tables of the fixed and the marginal costs.
    pub fn cost_tables(&self) -> &[Table] {
        self.costs.as_ref().map_or(&[], |costs| &costs.tables)
    }
}

impl Answer {
    /// The paragraphs of the verdict and the notes that the opening does not have.
    pub fn details(&self) -> Vec<String> {
        let Opening { sentences, cautions, .. } = &self.opening;
        let left_out = (!self.left_out.is_empty())
            .then(|| format!("Left out (add --full): {}.", self.left_out.join("; ")));
        let paragraphs = self.verdict.iter().chain(&self.notes);
        let is_new = |text: &&String| !sentences.contains(text) && !cautions.contains(text);
        paragraphs.filter(is_new).cloned().chain(left_out).collect()
    }
}

/// The opening of an experiment without a winner: its first findings, and what it covered.
pub(super) fn of_findings(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[GridCell],
    findings: &[String],
) -> Opening {
    let measured = cells.iter().zip(&summary.cells).filter(|(_, results)| results.runs > 0);
    let cells: Vec<&GridCell> = measured.map(|(cell, _)| cell).collect();
    let peers = conditions::peers(summary, &cells);
    let is_whole = |axis: &usize| skipped_values(summary, *axis).is_empty();
    // An axis on which all measured cells agree is among what they share.
    let varies = |axis: &usize| cells.iter().any(|it| it.values[*axis] != cells[0].values[*axis]);
    let axes = (0..summary.axes.len()).filter(varies).filter(is_whole).map(|it| &summary.axes[it]);
    let spans = axes.filter(|axis| peers.is_none() || axis.name != "peers").map(format::span);
    let covered: Vec<String> = peers.iter().cloned().chain(spans).collect();
    let scope = match (cells.len(), summary.cells.len()) {
        (0, _) => Some("No run has a result.".to_owned()),
        (measured, all) if measured < all => {
            Some(format!("There are results for only {measured} of the {all} cells."))
        }
        _ if findings.is_empty() && !experiment.headline.is_empty() => {
            Some("No run could measure any of the headline metrics.".to_owned())
        }
        _ => None,
    };
    let count = if scope.is_some() { 1 } else { 2 };
    let mut setting = covered;
    setting.extend(
        conditions::shared(summary, experiment, &cells).into_iter().skip(peers.iter().len()),
    );
    Opening {
        sentences: findings.iter().take(count).cloned().chain(scope).collect(),
        setting,
        conditions: conditions::in_full(summary, experiment, &cells, None),
        ..Opening::default()
    }
}

/// A sentence for each axis of which `skip` has taken some values out of every cell.
pub(super) fn skip_cautions(summary: &Summary) -> Vec<String> {
    let mut cautions = Vec::new();
    for (index, axis) in summary.axes.iter().enumerate() {
        let skipped = skipped_values(summary, index);
        if !skipped.is_empty() {
            cautions.push(format!(
                "Not run, because the experiment's `skip` excludes it in this setting: {} {}.",
                axis.name,
                list(&skipped, "and")
            ));
        }
    }
    cautions
}

fn skipped_values(summary: &Summary, axis: usize) -> Vec<String> {
    let present = summary.cells.iter().map(|cell| &cell.values[axis]).collect::<BTreeSet<_>>();
    summary.axes[axis].values.iter().filter(|value| !present.contains(value)).cloned().collect()
}

/// Tells the result of a contest from the reference setting.
pub(super) struct ContestOpening<'a> {
    pub(super) summary: &'a Summary,
    pub(super) contest: &'a Contest<'a>,
    pub(super) lineup: &'a Lineup<'a>,
    pub(super) reference: &'a [String],
}

impl<'a> ContestOpening<'a> {
    /// The opening, or `None` if no two rivals have a metric in which one can be better.
    pub(super) fn tell(&self, headline: &[&Metric], experiment: &Experiment) -> Option<Opening> {
        let mut metrics = self.contest.metrics.clone();
        metrics.retain(|it| it.better != Better::Neither && self.ranked(it).len() > 1);
        let first = *metrics.first()?;
        let axis = self.contest.axis;
        let cells = Vec::from_iter(self.lineup.members.iter().map(|member| member.cell));
        let is_capacity = format::is_capacity(first);
        let setting =
            match conditions::in_short(self.summary, experiment, &cells, axis, is_capacity) {
                setting if setting.is_empty() => "In these runs".to_owned(),
                setting => format!("With {setting}"),
            };
        let rivals = self.rivals(first);
        let mut table = self.table(headline, setting.clone());
        if headline.iter().any(|metric| format::is_capacity(metric)) {
            table.notes.splice(..0, Capacities::new(self.lineup, self.contest).notes());
            table.notes.extend(costs::routes(self.lineup));
        }
        let lacks_runs = !table.has_letters() && self.contest.has_too_few_runs(self.reference);
        let more_runs = lacks_runs.then(|| "For more runs, raise --repetitions.".to_owned());
        let advice = Vec::from_iter(self.runs_needed(first, &rivals).or(more_runs));
        table.notes.extend(self.undecided(first, &rivals));
        table.notes.extend_from_slice(&advice);
        if experiment.cost_axis().is_some() {
            let note = "Messages and bytes per transaction are those of all nodes. They include \
                        the fixed cost, so they hold only at this load.";
            table.notes.insert(0, note.to_owned());
        }
        let finding = self.of_featured(first).unwrap_or_else(|| self.finding(first, &rivals));
        Some(Opening {
            sentences: vec![format!("{finding}.")],
            setting: conditions::shared(self.summary, experiment, &cells),
            remark: if headline.iter().any(|it| it.is_latency()) {
                self.waits()
            } else {
                self.without_share()
            },
            costs: None,
            table: Some(table),
            advice,
            rankings: metrics.iter().map(|metric| self.ranking(metric)).collect(),
            conditions: conditions::in_full(self.summary, experiment, &cells, Some(axis)),
            cautions: Vec::new(),
        })
    }

    fn table(&self, headline: &[&Metric], caption: String) -> Table {
        let members = &self.lineup.members;
        let mut columns = Vec::from_iter(headline.iter().map(|metric| Column::of_metric(metric)));
        let has_messages = headline.iter().any(|it| it.id == Some(MessagesPerPayment.into()));
        let has_latency = headline.iter().any(|metric| metric.is_latency());
        if members.iter().any(|member| member.engine.is_some()) {
            columns.splice(..0, ["tolerates", "finality"].map(Column::text));
            columns.extend(has_latency.then(|| Column::text("latency waits for")));
            columns.extend(has_messages.then(|| Column::text("messages for a block")));
        }
        let mut table = self.lineup.table("answer", caption, columns, |member| {
            let figures = headline.iter().map(|it| Entry::figure(self.summary, member.index, it));
            let Some(engine) = &member.engine else { return figures.collect() };
            let promise =
                [&*engine.promise.faults, engine.promise.finality.name()].map(Entry::text);
            let formula = has_messages.then(|| Entry::text(engine.messages));
            let wait = has_latency.then(|| Entry::text(&awaited(member.cell).unwrap_or_default()));
            promise.into_iter().chain(figures).chain(wait).chain(formula).collect()
        });
        for (row, member) in table.rows.iter_mut().zip(members) {
            row.family = member.engine.as_ref().map(|engine| engine.family.name().to_owned());
        }
        if table.has_letters() {
            let note = "Values in a column that share a letter do not differ significantly. Runs \
                        are compared seed by seed, so close values can differ.";
            table.notes.push(note.to_owned());
        } else if self.contest.has_too_few_runs(self.reference) {
            let note = "These runs are too few to test the differences, so no letters mark them.";
            table.notes.push(note.to_owned());
        }
        if has_messages && table.has_families() {
            let note = "The formulas count only the consensus of n validators. The measured \
                        messages are all traffic, and per transaction instead of per block.";
            table.notes.push(note.to_owned());
        }
        table.notes.extend(self.membership());
        table
    }

    /// The figures of the featured values. `None` if none has this metric.
    fn of_featured(&self, metric: &Metric) -> Option<String> {
        let clause = |member: &Member<'_>| {
            let figure = self.summary.cells[member.index].figures.get(&metric.name)?;
            Some(format!("{} with {}", format::in_short(metric, figure), member.label))
        };
        let clauses = Vec::from_iter(self.lineup.featured().filter_map(clause));
        // The featured shares alone would suggest that no case is worse.
        let mut all = self.ranked(metric);
        all.reverse();
        all.truncate(all.iter().take_while(|(_, it)| it.mean == all[0].1.mean).count());
        let is_featured = all.iter().any(|(label, _)| self.summary.answer.featured.contains(label));
        let worst = (format::is_share(metric) && !is_featured)
            .then(|| format!("; it is worst with {}", self.with_figure(metric, &all)));
        let (subject, worst) = (subject(metric), worst.unwrap_or_default());
        (!clauses.is_empty()).then(|| format!("{subject} is {}{worst}", list(&clauses, "and")))
    }

    /// What the latencies of those members wait for whose blocks are not final at once.
    fn waits(&self) -> Option<String> {
        let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
        let is_late = |it: &&Member<'_>| {
            it.cell.scenario().is_some_and(|it| !it.chain.engine.about().is_final())
        };
        for member in self.lineup.members.iter().filter(is_late) {
            let Some(wait) = awaited(member.cell) else { continue };
            match groups.iter_mut().find(|(known, _)| *known == wait) {
                Some((_, labels)) => labels.push(member.label),
                None => groups.push((wait, vec![member.label])),
            }
        }
        let clause = |(wait, labels): &(String, Vec<&str>)| match labels.len() {
            count if count == self.lineup.members.len() => format!("for {wait}"),
            _ => format!("with {} for {wait}", format::rivals(self.axis(), labels)),
        };
        let clauses = Vec::from_iter(groups.iter().map(clause));
        (!clauses.is_empty()).then(|| format!("A client waits {}.", clauses.join(", and ")))
    }

    /// Who may make blocks, if the engines differ in that. It is what work and stake pay for.
    fn membership(&self) -> Option<String> {
        let makers = |member: &Member<'_>| member.engine.as_ref().map(|engine| engine.makers);
        let members = &self.lineup.members;
        let clause = |(open, who): (Makers, &str)| {
            let engines = members.iter().filter(|member| makers(member) == Some(open));
            let names = Vec::from_iter(engines.map(|member| member.label));
            (!names.is_empty()).then(|| format!("with {}, {who}", list(&names, "and")))
        };
        let open = [
            (Makers::Miners, "anybody, without permission or coins"),
            (Makers::Stakers, "any owner of stake"),
        ];
        let mut clauses = Vec::from_iter(open.into_iter().filter_map(clause));
        if clauses.is_empty() {
            return None;
        }
        if members.iter().any(|member| makers(member) == Some(Makers::Validators)) {
            clauses.push("otherwise only a fixed set of known validators".to_owned());
        }
        Some(format!("Who may make blocks: {}.", clauses.join("; ")))
    }

    /// The largest group that promises the same, the best first. Of two such groups, it is the one
    /// with the best mean.
    fn rivals(&self, metric: &Metric) -> Vec<Ranked<'a>> {
        let ranked = self.ranked(metric);
        let group = |(one, _): &Ranked<'a>| -> Vec<Ranked<'a>> {
            ranked
                .iter()
                .copied()
                .filter(|(other, _)| self.promise(one) == self.promise(other))
                .collect()
        };
        ranked.iter().rev().map(group).max_by_key(Vec::len).unwrap_or_default()
    }

    fn promise(&self, label: &str) -> Option<&'a Promise> {
        let member = self.lineup.members.iter().find(|member| member.label == label)?;
        member.engine.as_ref().map(|engine| &engine.promise)
    }

    /// Where the metric is best and where it is worst. `rivals` have the same guarantees.
    fn finding(&self, metric: &Metric, rivals: &[Ranked<'a>]) -> String {
        let mut all = self.ranked(metric);
        let subject = subject(metric);
        let capacities =
            format::is_capacity(metric).then(|| Capacities::new(self.lineup, self.contest));
        if let Some((alike, cause)) = capacities.as_ref().and_then(|it| it.shared(&all)) {
            let figure = format::in_short(metric, all[0].1);
            return format!(
                "{subject} is highest with {alike} ({figure}), limited alike by {cause}"
            );
        }
        let best = self.leading(metric, &all).to_vec();
        if best.len() == all.len() {
            let figure = span(metric, &all);
            let names = self.some_names(&all);
            return format!(
                "{subject} is {figure} with {names}, which these runs do not tell apart"
            );
        }
        let best_text = self.with_figure(metric, &best);
        all.drain(..best.len());
        all.reverse();
        let worst_text = self.with_figure(metric, self.leading(metric, &all));
        let [first, last] = if metric.better == Better::More {
            ["highest", "lowest"]
        } else {
            ["lowest", "highest"]
        };
        let has_other_promises = rivals.len() < all.len() + best.len();
        let caveat = match (self.is_like(metric, best[0], all[0]), has_other_promises) {
            (true, true) => ", but their guarantees differ, and these runs do not tell them apart",
            (true, false) => ", but these runs do not tell them apart",
            (false, true) => ", but their guarantees differ",
            (false, false) => "",
        };
        let limit = capacities.and_then(|it| it.common_limit(rivals)).unwrap_or_default();
        format!("{subject} is {first} with {best_text} and {last} with {worst_text}{caveat}{limit}")
    }

    /// The first of these rivals, and those that are like it.
    fn leading<'b>(&self, metric: &Metric, ranked: &'b [Ranked<'a>]) -> &'b [Ranked<'a>] {
        // A wide interval must not hide who is far from the first.
        let is_close = |one: f64, other: f64| one.max(other) <= 2.0 * one.min(other);
        let alike = ranked[1..].iter().take_while(|other| {
            is_close(ranked[0].1.mean, other.1.mean) && self.is_like(metric, ranked[0], **other)
        });
        &ranked[..=alike.count()]
    }

    /// Whether no test tells two rivals apart, and their intervals or means nearly meet.
    fn is_like(
        &self,
        metric: &Metric,
        (first, one): Ranked<'a>,
        (second, other): Ranked<'a>,
    ) -> bool {
        let is_near = (other.mean - one.mean).abs() <= NEAR * one.mean.abs();
        let overlap = other.low <= one.high && one.low <= other.high;
        (is_near || overlap) && !self.contest.differ(metric, self.reference, first, second)
    }

    /// Some rivals with their figures: `pow and pos (28 s to 31 s)`.
    fn with_figure(&self, metric: &Metric, rivals: &[Ranked<'a>]) -> String {
        format!("{} ({})", self.some_names(rivals), span(metric, rivals))
    }

    /// The names of a few rivals, or the first of many.
    fn some_names(&self, rivals: &[Ranked<'a>]) -> String {
        let labels = Vec::from_iter(rivals.iter().map(|(label, _)| *label));
        match labels.len() {
            ..=NAMED_MAX => self.names(&labels),
            count => format!("{} and {} others", self.names(&labels[..1]), count - 1),
        }
    }

    /// Under which members a merchant can be cheated without any share.
    fn without_share(&self) -> Option<String> {
        let needs_none = |it: &&Member<'_>| {
            self.summary.cells[it.index]
                .figure(AttackMetric::AttackerNeeds)
                .is_some_and(|it| it.mean == 0.0)
        };
        let labels =
            Vec::from_iter(self.lineup.members.iter().filter(needs_none).map(|it| it.label));
        (!labels.is_empty()).then(|| {
            let names = format::rivals(self.axis(), &labels);
            format!("With {names}, a partition suffices, because this merchant does not wait for finality.")
        })
    }

    /// The rivals that these runs do not tell from the best. Single runs have no test, so they
    /// would name every rival, however far it is behind.
    fn undecided(&self, metric: &Metric, rivals: &[Ranked<'a>]) -> Option<String> {
        if self.summary.cells.iter().all(|cell| cell.runs < 2) {
            return None;
        }
        let alike = self.alike(metric, rivals);
        (!alike.is_empty()).then(|| {
            let (best, alike) = (self.names(&[rivals[0].0]), self.names(&alike));
            format!("In {}, these runs do not tell {best} from {alike}.", title(metric))
        })
    }

    /// How many runs would tell the best rival from the first one that they leave open.
    fn runs_needed(&self, metric: &Metric, rivals: &[Ranked<'a>]) -> Option<String> {
        let best = rivals[0].0;
        self.alike(metric, rivals).into_iter().find_map(|rival| {
            let runs = about_runs(self.contest.runs_needed(metric, self.reference, best, rival)?);
            let [best, rival] = [best, rival].map(|label| self.names(&[label]));
            Some(format!("To tell {best} from {rival} would take {runs} (--repetitions)."))
        })
    }

    /// The other rivals that do not differ significantly from the first.
    fn alike(&self, metric: &Metric, rivals: &[Ranked<'a>]) -> Vec<&'a String> {
        let others = rivals[1..].iter().map(|(label, _)| *label);
        others.filter(|it| !self.contest.differ(metric, self.reference, rivals[0].0, it)).collect()
    }

    fn ranking(&self, metric: &Metric) -> Ranking {
        let ranked = self.ranked(metric);
        let is_beaten = |rank: &usize| {
            let mut better = ranked[..*rank].iter();
            better.any(|it| self.contest.differ(metric, self.reference, it.0, ranked[*rank].0))
        };
        Ranking {
            metric: metric.name.clone(),
            rivals: ranked.iter().map(|(label, figure)| ((*label).clone(), **figure)).collect(),
            ahead: (0..ranked.len()).find(is_beaten).unwrap_or(0),
        }
    }

    fn ranked(&self, metric: &Metric) -> Vec<Ranked<'a>> {
        self.contest.ranking(metric, self.reference)
    }

    fn names(&self, rivals: &[&String]) -> String {
        format::rivals(self.axis(), rivals)
    }

    fn axis(&self) -> &Axis {
        &self.summary.axes[self.contest.axis]
    }
}

/// The figure that some rivals share, or their lowest and their highest.
fn span(metric: &Metric, rivals: &[Ranked<'_>]) -> String {
    let mut ends = [rivals[0].1, rivals[rivals.len() - 1].1];
    if ends[0].mean > ends[1].mean {
        ends.reverse();
    }
    match ends.map(|it| format::in_short(metric, it)) {
        [low, high] if low == high => low,
        _ if format::is_capacity(metric) => {
            format::in_short(metric, &Estimate { low: ends[0].low, ..*ends[1] })
        }
        texts => texts.join(" to "),
    }
}

/// A metric at the beginning of a sentence, in the singular.
pub(super) fn subject(metric: &Metric) -> String {
    if metric.id == Some(ChainMetric::BytesPerPeerSecond.into()) {
        return "A node's traffic".to_owned();
    }
    let title = title(metric);
    let is_count = title.split(' ').take(2).any(|word| COUNTED.contains(&word));
    if is_count { format!("The number of {title}") } else { format!("The {title}") }
}

/// The plurals with which titles of metrics begin.
const COUNTED: [&str; 8] =
    ["blocks", "bytes", "cores", "hashes", "hops", "messages", "signatures", "transactions"];
/// Means that differ by at most this share are named together, unless a test tells them apart.
const NEAR: f64 = 0.02;

/// A sentence counts more rivals than these, and leaves their names to the table.
const NAMED_MAX: usize = 3;
