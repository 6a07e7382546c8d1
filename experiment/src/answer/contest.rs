//! Compares the values of one axis: who wins in which setting, by how much, and where the order
//! turns.
//!
//! Cells that differ only on this axis have the same seeds, and with them the same topologies,
//! links and payments. Their differences are therefore taken run by run. Positive metrics are
//! tested by the logarithms of their ratios, since a large value also varies much. All tests of an
//! experiment share its `doubt` (Holm 1979).

mod standing;

use std::collections::{BTreeMap, BTreeSet};

use synod_scenario::stats;

pub(super) use self::standing::{Standing, about_runs};
use super::{Difference, Lookup, ascending, with_label};
use crate::sample::{Contrast, Sample, Scale};
use crate::summarise::Runs;
use crate::summary::{Better, Estimate, Metric, Summary};
use crate::words::{self, Group, capitalised, number, title};

/// The values of an axis, compared in each setting of the other axes.
pub(super) struct Contest<'a> {
    summary: &'a Summary,
    lookup: Lookup<'a>,
    runs: &'a Runs<'a>,
    /// The labels of the cells that are not skipped.
    cells: BTreeSet<&'a [String]>,
    axis: usize,
    /// The labels of each setting, with an empty one on the compared axis.
    settings: Vec<Vec<String>>,
    differences: BTreeMap<Pairing, Estimate>,
    /// The pairs that differ by more than chance explains, and whether the first cell has the
    /// greater values.
    is_greater: BTreeMap<Pairing, bool>,
    /// The level below which one more test would be significant.
    significance: f64,
}

/// A metric and the labels of two cells.
type Pairing = (String, Vec<String>, Vec<String>);

impl<'a> Contest<'a> {
    pub(super) fn new(
        summary: &'a Summary,
        axis: usize,
        metrics: &[&Metric],
        runs: &'a Runs<'a>,
    ) -> Self {
        let mut seen = BTreeSet::new();
        let settings = summary.cells.iter().map(|cell| with_label(&cell.values, axis, ""));
        let settings: Vec<_> = settings.filter(|setting| seen.insert(setting.clone())).collect();
        let rivals = &summary.axes[axis].values;
        let mut contrasts = BTreeMap::new();
        for (metric, setting) in
            metrics.iter().flat_map(|metric| settings.iter().map(move |it| (metric, it)))
        {
            for (index, one) in rivals.iter().enumerate() {
                for other in &rivals[..index] {
                    let [one, other] = [one, other].map(|rival| with_label(setting, axis, rival));
                    let contrast = contrast(runs, metric, &one, &other);
                    let Some(p_value) = contrast.p_value() else { continue };
                    contrasts.insert((metric.name.clone(), one, other), (contrast, p_value));
                }
            }
        }
        let p_values: Vec<f64> = contrasts.values().map(|(_, p_value)| *p_value).collect();
        let are_significant = stats::holm(&p_values, summary.doubt);
        let doubt = summary.doubt / contrasts.len().max(1) as f64;
        let mut is_greater = BTreeMap::new();
        let mut differences = BTreeMap::new();
        for ((pairing, (contrast, _)), is_significant) in contrasts.into_iter().zip(are_significant)
        {
            if is_significant {
                is_greater.insert(pairing.clone(), contrast.one.mean() > contrast.other.mean());
            }
            differences.insert(pairing, contrast.difference(doubt));
        }
        let significance = summary.doubt / (differences.len() - is_greater.len()).max(1) as f64;
        Self {
            summary,
            lookup: Lookup::new(summary),
            runs,
            cells: summary.cells.iter().map(|cell| &cell.values[..]).collect(),
            axis,
            settings,
            differences,
            is_greater,
            significance,
        }
    }

    pub(super) fn into_differences(self) -> Vec<Difference> {
        let difference =
            |((metric, one, other), difference)| Difference { metric, one, other, difference };
        self.differences.into_iter().map(difference).collect()
    }

    /// Who wins in a metric, the figures in the reference setting, and where the order turns.
    pub(super) fn verdict(&self, metric: &Metric, reference: &[String]) -> Option<String> {
        let mut sentences = vec![self.winners(metric)?];
        sentences.extend(self.figures(metric, reference));
        sentences.extend(self.undecided(metric, reference));
        sentences.extend(self.unmeasured(metric));
        sentences.extend(self.turns(metric, reference));
        Some(sentences.join(" "))
    }

    /// The labels of each setting, with an empty one on the compared axis.
    pub(super) fn settings(&self) -> &[Vec<String>] {
        &self.settings
    }

    /// Where the rivals stand in a setting. Its label on the compared axis does not matter.
    pub(super) fn standing(&self, metric: &Metric, setting: &[String]) -> Standing<'a> {
        let ranking: Vec<_> = self.ranking(metric, setting).into_iter().map(|it| it.0).collect();
        let mut standing = Standing::default();
        for (rank, rival) in ranking.iter().enumerate() {
            let ahead = &ranking[..rank];
            let ties_with_best = || {
                let contrast = self.contrast(metric, setting, ranking[0], rival);
                contrast.runs() > 1 && contrast.is_tie()
            };
            let group = if ahead.iter().any(|other| self.beats(metric, setting, other, rival)) {
                &mut standing.beaten
            } else if rank == 0 || (standing.beaten.is_empty() && ties_with_best()) {
                &mut standing.leaders
            } else {
                standing.contenders += usize::from(standing.beaten.is_empty());
                &mut standing.undecided
            };
            group.push(rival);
        }
        let is_unmeasured = |rival: &&String| {
            let cell = self.cell(setting, rival);
            !ranking.contains(rival) && self.cells.contains(&cell[..])
        };
        standing.unmeasured =
            self.summary.axes[self.axis].values.iter().filter(is_unmeasured).collect();
        standing
    }

    /// The runs of each cell that would decide between two rivals if their difference is real.
    /// `None` if there is no estimate: for single runs, and for equal means.
    pub(super) fn runs_needed(
        &self,
        metric: &Metric,
        setting: &[String],
        one: &str,
        other: &str,
    ) -> Option<u64> {
        self.contrast(metric, setting, one, other).runs_needed(self.significance)
    }

    /// How many runs would decide what is open in the reference setting, or else in the first
    /// setting that is undecided.
    fn undecided(&self, metric: &Metric, reference: &[String]) -> Option<String> {
        let settings = [reference].into_iter().chain(self.settings.iter().map(Vec::as_slice));
        let (setting, standing) = settings
            .map(|setting| (setting, self.standing(metric, setting)))
            .find(|(_, standing)| !standing.is_decided())?;
        let best = standing.leaders[0];
        let runs_against = |rival: &String| match self.runs_needed(metric, setting, best, rival) {
            Some(runs) => about_runs(runs),
            None if self.contrast(metric, setting, best, rival).runs() < 2 => {
                "at least 2 runs".to_owned()
            }
            None => format!("more than {} runs", self.summary.repetitions),
        };
        let describe = |rivals: &[&String]| {
            format!("{} against {}", runs_against(rivals[0]), self.names(rivals))
        };
        let alike =
            standing.undecided.chunk_by(|one, other| runs_against(one) == runs_against(other));
        let runs = words::list(&alike.map(describe).collect::<Vec<_>>(), "and");
        let place = match self.place(setting) {
            place if place.is_empty() => place,
            place => format!(" with {place}"),
        };
        let best = self.names(&[best]);
        Some(format!("If {best} is really ahead{place}, showing it takes {runs} (--repetitions)."))
    }

    /// Names the rivals that lack the metric where others compete in it.
    fn unmeasured(&self, metric: &Metric) -> Option<String> {
        let standings = self.settings.iter().map(|setting| self.standing(metric, setting));
        let contested = standings.filter(|standing| !standing.leaders.is_empty());
        let rivals: BTreeSet<&String> = contested.flat_map(|it| it.unmeasured).collect();
        let rivals = self.names(&Vec::from_iter(rivals));
        (!rivals.is_empty()).then(|| format!("Left out where no run measured this: {rivals}."))
    }

    /// The labels of a setting on the other axes that have several values.
    fn place(&self, setting: &[String]) -> String {
        let others: Vec<usize> =
            self.summary.varied_axes().into_iter().filter(|axis| *axis != self.axis).collect();
        words::place(&self.summary.axes, setting, &others)
    }

    /// Rivals as the subject of a sentence.
    fn names(&self, rivals: &[&String]) -> String {
        words::rivals(&self.summary.axes[self.axis], rivals)
    }

    fn contrast(&self, metric: &Metric, setting: &[String], one: &str, other: &str) -> Contrast {
        contrast(self.runs, metric, &self.cell(setting, one), &self.cell(setting, other))
    }

    /// The rivals that have the metric in a setting, the best first.
    fn ranking(&self, metric: &Metric, setting: &[String]) -> Vec<(&'a String, &'a Estimate)> {
        let figure = |rival: &'a String| {
            Some((rival, self.lookup.get(&self.cell(setting, rival), &metric.name)?))
        };
        let mut ranking: Vec<_> =
            self.summary.axes[self.axis].values.iter().filter_map(figure).collect();
        ranking.sort_by(|one, other| {
            (sign(metric) * one.1.mean).total_cmp(&(sign(metric) * other.1.mean))
        });
        ranking
    }

    fn cell(&self, setting: &[String], rival: &str) -> Vec<String> {
        with_label(setting, self.axis, rival)
    }

    /// Whether one rival is better than another by more than chance explains.
    fn beats(&self, metric: &Metric, setting: &[String], one: &str, other: &str) -> bool {
        let is_greater = |one, other| {
            self.is_greater
                .get(&(metric.name.clone(), self.cell(setting, one), self.cell(setting, other)))
                .copied()
        };
        is_greater(one, other).or(is_greater(other, one).map(|it| !it))
            == Some(metric.better == Better::More)
    }

    /// Whether so many rivals compete that sentences would not end if they had every detail.
    fn is_crowded(&self) -> bool {
        self.summary.axes[self.axis].values.len() > DETAILED_RIVALS_MAX
    }

    fn winners(&self, metric: &Metric) -> Option<String> {
        let winners_in = |setting: &[String]| {
            self.standing(metric, setting).clause(&self.summary.axes[self.axis])
        };
        let cells: Vec<_> =
            self.settings.iter().filter_map(|it| Some((&it[..], winners_in(it)?))).collect();
        let everywhere = match cells.len() {
            ..2 => String::new(),
            count => format!(" in {}", all_settings(count)),
        };
        let describe = |Group { value: text, place }: Group<String>| match place.is_empty() {
            true => format!("{text}{everywhere}"),
            false => format!("{text} {place}"),
        };
        let groups: Vec<String> =
            words::group(&self.summary.axes, &cells).into_iter().map(describe).collect();
        let text = if self.is_crowded() && groups.len() > 2 {
            tally(cells.iter().map(|(_, clause)| clause))
        } else {
            groups.join("; ")
        };
        (!groups.is_empty()).then(|| format!("{}: {text}.", capitalised(&title(metric))))
    }

    /// The estimate of each rival in a setting, and its ratio to the best.
    fn figures(&self, metric: &Metric, setting: &[String]) -> Option<String> {
        let ranking = self.ranking(metric, setting);
        let (best, of_best) = *ranking.first()?;
        let describe = |(rival, figure): &(&String, &Estimate)| {
            let mut text =
                format!("{} has {}", self.names(&[rival]), words::estimate(metric, figure));
            let logs = self.contrast(metric, setting, rival, best).log_ratios();
            let is_clear = self.beats(metric, setting, best, rival) && !words::is_share(metric);
            if let Some(logs) = logs.filter(|_| is_clear) {
                let log = crate::estimate(&logs, self.summary.doubt);
                // The ratio is that of the means, as in the opening. The interval is that of the
                // ratios within pairs, which can miss it if the runs are skewed.
                let ratio = figure.mean / of_best.mean;
                let [ratio, low, high] =
                    [ratio, log.low.exp().min(ratio), log.high.exp().max(ratio)].map(two_digits);
                text += &if low == high || self.is_crowded() {
                    format!(" ({ratio} times as much)")
                } else {
                    format!(" ({ratio} times as much, with an interval of {low} to {high})")
                };
            }
            text
        };
        let figures = words::list(&ranking.iter().map(describe).collect::<Vec<_>>(), "and");
        Some(match self.place(setting) {
            place if place.is_empty() => format!("In figures, {figures}."),
            place => format!("With {place}, {figures}."),
        })
    }

    /// For each pair of rivals whose order turns along the last numeric axis, where it does.
    fn turns(&self, metric: &Metric, reference: &[String]) -> Option<String> {
        let mut others: Vec<usize> =
            self.summary.varied_axes().into_iter().filter(|axis| *axis != self.axis).collect();
        let numeric =
            others.iter().rev().find_map(|&axis| Some((axis, ascending(self.summary, axis)?)));
        let (along, points) = numeric?;
        others.retain(|axis| *axis != along);
        let mut seen = BTreeSet::new();
        let mut lines: Vec<_> =
            self.settings.iter().filter(|it| seen.insert(with_label(it, along, ""))).collect();
        lines.retain(|line| {
            !self.is_crowded() || others.iter().all(|axis| line[*axis] == reference[*axis])
        });
        let rivals = &self.summary.axes[self.axis].values;
        // Rivals that are overtaken at the same places share a clause.
        let mut found: Vec<(&String, Vec<&String>, String)> = Vec::new();
        for (one, other) in
            rivals.iter().flat_map(|one| rivals.iter().map(move |other| (one, other)))
        {
            let turn_on = |line: &&Vec<String>| {
                let turn = self.turn(metric, (one, other), line, (along, &points))?;
                let place = words::place(&self.summary.axes, line, &others);
                Some(if place.is_empty() { turn } else { format!("{turn} with {place}") })
            };
            let turns = words::list(
                &lines.iter().filter_map(turn_on).take(TURNS_MAX).collect::<Vec<_>>(),
                "and",
            );
            match found.iter_mut().find(|(known, _, places)| *known == one && *places == turns) {
                Some((_, overtaken, _)) => overtaken.push(other),
                None if turns.is_empty() => {}
                None => found.push((one, vec![other], turns)),
            }
        }
        let clause = |(one, overtaken, turns): &(&String, Vec<&String>, String)| {
            format!("{} overtakes {} {turns}", self.names(&[one]), self.names(overtaken))
        };
        let clauses: Vec<String> = found.iter().take(TURNS_MAX).map(clause).collect();
        (!clauses.is_empty()).then(|| format!("The order turns: {}.", clauses.join("; ")))
    }

    /// Where along a line `one`, which is clearly worse than `other` at some point, becomes clearly
    /// better.
    fn turn(
        &self,
        metric: &Metric,
        (one, other): (&str, &str),
        line: &[String],
        (along, points): (usize, &[(&String, f64)]),
    ) -> Option<String> {
        let setting = |index: usize| with_label(line, along, points[index].0);
        let worse = (0..points.len()).find(|at| self.beats(metric, &setting(*at), other, one))?;
        let better =
            (worse..points.len()).find(|at| self.beats(metric, &setting(*at), one, other))?;
        let worse = (worse..better).rfind(|at| self.beats(metric, &setting(*at), other, one))?;
        let ratio = |at: usize| {
            let mean =
                |rival| Some(self.lookup.get(&self.cell(&setting(at), rival), &metric.name)?.mean);
            Some((points[at].1, mean(one)? / mean(other)?))
        };
        let line: Vec<(f64, f64)> = (worse..=better).filter_map(ratio).collect();
        let axis = &self.summary.axes[along];
        let between =
            words::setting(axis, &[points[worse].0, points[better].0]).replace(" or ", " and ");
        Some(match line.windows(2).find_map(|pair| crossing(pair[0], pair[1], 1.0)) {
            Some(near) => {
                format!("between {between} (near {})", with_unit(near, axis.numbers_unit()))
            }
            None => format!("between {between}"),
        })
    }
}

/// In how many settings each clause holds, the most frequent first.
fn tally<'a>(clauses: impl ExactSizeIterator<Item = &'a String>) -> String {
    let settings = clauses.len();
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    clauses.for_each(|clause| *counts.entry(clause).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let describe = |(index, (clause, count)): (usize, &(&String, usize))| match index {
        0 => format!("{clause} in {count} of {settings} settings"),
        _ => format!("{clause} in {count}"),
    };
    let mut parts: Vec<String> =
        counts.iter().take(CLAUSES_MAX).enumerate().map(describe).collect();
    let others: usize = counts.iter().skip(CLAUSES_MAX).map(|(_, count)| count).sum();
    parts.extend((others > 0).then(|| format!("other results in {others}")));
    parts.join("; ")
}

/// Two or more settings: `both settings`, `all 12 settings`.
pub(super) fn all_settings(count: usize) -> String {
    if count == 2 { "both settings".to_owned() } else { format!("all {count} settings") }
}

/// Rarer results are only counted.
const CLAUSES_MAX: usize = 5;
/// Further turns are left to the tables.
const TURNS_MAX: usize = 4;
/// With more rivals, results are counted, and turns are told for the reference setting only.
const DETAILED_RIVALS_MAX: usize = 5;

/// A factor that makes smaller values better.
const fn sign(metric: &Metric) -> f64 {
    match metric.better.is_more() {
        Some(true) => -1.0,
        Some(false) | None => 1.0,
    }
}

/// The runs of two cells, paired by seed.
fn contrast(runs: &Runs<'_>, metric: &Metric, one: &[String], other: &[String]) -> Contrast {
    let [one, other] = [one, other]
        .map(|labels| Sample::of(runs.get(labels).into_iter().flatten().copied(), &metric.name));
    Contrast::paired(&one, &other, Scale::Ratio)
}

/// Where the straight line between two points reaches `y`: on logarithmic axes, unless a coordinate
/// has no logarithm.
pub(super) fn crossing(from: (f64, f64), to: (f64, f64), y: f64) -> Option<f64> {
    let is_log = [from.0, from.1, to.0, to.1, y].iter().all(|value| *value > 0.0);
    let scaled = |value: f64| if is_log { value.ln() } else { value };
    let share = (scaled(y) - scaled(from.1)) / (scaled(to.1) - scaled(from.1));
    let x = scaled(from.0) + share * (scaled(to.0) - scaled(from.0));
    (0.0..=1.0).contains(&share).then(|| if is_log { x.exp() } else { x })
}

/// An interpolated value of an axis. Units that the sentence has named are left out.
pub(super) fn with_unit(value: f64, unit: &str) -> String {
    match unit {
        "" | words::PAYMENTS_PER_SECOND => two_digits(value),
        unit => words::amount(two_digits(value).parse().unwrap_or(value), unit),
    }
}

pub(super) fn two_digits(value: f64) -> String {
    let digits = if (0.8..1.25).contains(&value) { 2 } else { 1 };
    number(format!("{value:.digits$e}").parse().unwrap_or(value))
}
