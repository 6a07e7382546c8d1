//! Compares the values of one axis: who wins in which setting, by how much, and where the order
//! turns.
//!
//! Cells that differ only on this axis have the same seeds, and with them the same topologies,
//! links and payments. Their differences are therefore taken run by run. Positive metrics are
//! tested by the logarithms of their ratios, since a large value also varies much. All tests of an
//! experiment share its `doubt` (Holm 1979).

use std::collections::{BTreeMap, BTreeSet};

use synod_scenario::stats;

use super::{Difference, Lookup, ascending, with_label};
use crate::summarise::Runs;
use crate::summary::{Better, Estimate, Metric, Summary};
use crate::words::{self, Group, capitalised, number, title};

/// The values of an axis, compared in each setting of the other axes.
pub(super) struct Contest<'a> {
    summary: &'a Summary,
    lookup: Lookup<'a>,
    runs: &'a Runs<'a>,
    axis: usize,
    /// The labels of each setting, with an empty one on the compared axis.
    settings: Vec<Vec<String>>,
    differences: BTreeMap<Pairing, Estimate>,
    /// The pairs that differ by more than chance explains, and whether the first cell has the
    /// greater values.
    is_greater: BTreeMap<Pairing, bool>,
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
        let mut samples = BTreeMap::new();
        for (metric, setting) in
            metrics.iter().flat_map(|metric| settings.iter().map(move |it| (metric, it)))
        {
            for (index, one) in rivals.iter().enumerate() {
                for other in &rivals[..index] {
                    let [one, other] = [one, other].map(|rival| with_label(setting, axis, rival));
                    let values = pairs(runs, metric, &one, &other);
                    samples.extend(
                        (values.len() > 1).then(|| ((metric.name.clone(), one, other), values)),
                    );
                }
            }
        }
        let contrasts: Vec<Vec<f64>> =
            samples.values().map(|it| log_ratios(it).unwrap_or_else(|| gaps(it))).collect();
        let p_values: Vec<f64> = contrasts.iter().map(|contrast| stats::paired(contrast)).collect();
        let tested = samples.keys().zip(&contrasts).zip(stats::holm(&p_values, summary.doubt));
        let significant =
            tested.filter_map(|(pair, is_significant)| is_significant.then_some(pair));
        let is_greater = significant
            .map(|(key, contrast)| (key.clone(), contrast.iter().sum::<f64>() > 0.0))
            .collect();
        let doubt = summary.doubt / samples.len().max(1) as f64;
        let differences = samples
            .into_iter()
            .map(|(key, it)| (key, crate::estimate(&gaps(&it), doubt)))
            .collect();
        Self {
            summary,
            lookup: Lookup::new(summary),
            runs,
            axis,
            settings,
            differences,
            is_greater,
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
        sentences.extend(self.turns(metric, reference));
        sentences.extend(self.needs_more_runs(metric).then(|| {
            "Some means differ threefold or more, but the runs are too few to exclude chance: add \
             --repetitions."
                .to_owned()
        }));
        Some(sentences.join(" "))
    }

    /// Whether a rival that is far behind in some setting has not been beaten.
    fn needs_more_runs(&self, metric: &Metric) -> bool {
        self.settings.iter().any(|setting| {
            let ranking = self.ranking(metric, setting);
            ranking.iter().skip(1).any(|(rival, figure)| {
                let (best, best_figure) = ranking[0];
                let is_far = (figure.mean / best_figure.mean).ln().abs() >= 3_f64.ln();
                is_far && !self.beats(metric, setting, best, rival)
            })
        })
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

    /// The rivals that have the metric in a setting, and that no other beats there.
    fn unbeaten(&self, metric: &Metric, setting: &[String]) -> Vec<&'a String> {
        let ranking = self.ranking(metric, setting);
        let is_beaten = |rival: &String| {
            ranking.iter().any(|(other, _)| self.beats(metric, setting, other, rival))
        };
        let rivals = self.summary.axes[self.axis].values.iter();
        rivals.filter(|it| ranking.iter().any(|(rival, _)| rival == it) && !is_beaten(it)).collect()
    }

    /// In how many settings each rival is among the best.
    fn tally(&self, metric: &Metric) -> String {
        let leaders: Vec<_> =
            self.settings.iter().flat_map(|setting| self.unbeaten(metric, setting)).collect();
        let count = |rival: &'a String| (leaders.iter().filter(|it| **it == rival).count(), rival);
        let mut counts: Vec<_> =
            self.summary.axes[self.axis].values.iter().map(count).filter(|it| it.0 > 0).collect();
        counts.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
        let describe = |(index, (count, rival)): (usize, (usize, &String))| match index {
            0 => format!(
                "{rival} is best or shares the lead in {count} of {} settings",
                self.settings.len()
            ),
            _ => format!("{rival} in {count}"),
        };
        words::list(&counts.into_iter().enumerate().map(describe).collect::<Vec<_>>(), "and")
    }

    fn winners(&self, metric: &Metric) -> Option<String> {
        let winners_in = |setting: &'_ [String]| {
            let rivals = self.ranking(metric, setting).len();
            let unbeaten = self.unbeaten(metric, setting);
            (rivals > 1).then(|| match unbeaten.len() {
                1 => format!("{} is best", unbeaten[0]),
                count if count == rivals => "none is clearly best".to_owned(),
                _ => format!("{} share the lead", words::list(&unbeaten, "and")),
            })
        };
        let cells: Vec<_> =
            self.settings.iter().filter_map(|it| Some((&it[..], winners_in(it)?))).collect();
        let everywhere = if cells.len() > 1 {
            format!(" in all {} settings", cells.len())
        } else {
            String::new()
        };
        let describe = |Group { value: text, place }: Group<String>| match place.is_empty() {
            true => format!("{text}{everywhere}"),
            false => format!("{text} {place}"),
        };
        let groups: Vec<String> =
            words::group(&self.summary.axes, &cells).into_iter().map(describe).collect();
        let text = if self.is_crowded() && groups.len() > 2 {
            self.tally(metric)
        } else {
            groups.join("; ")
        };
        (!groups.is_empty()).then(|| format!("{}: {text}.", capitalised(&title(metric))))
    }

    /// The estimate of each rival in a setting, and its ratio to the best.
    fn figures(&self, metric: &Metric, setting: &[String]) -> Option<String> {
        let ranking = self.ranking(metric, setting);
        let (best, _) = *ranking.first()?;
        let describe = |(rival, figure): &(&String, &Estimate)| {
            let mut text = format!("{rival} has {}", words::estimate(metric, figure));
            let pairs =
                pairs(self.runs, metric, &self.cell(setting, rival), &self.cell(setting, best));
            let is_clear = self.beats(metric, setting, best, rival) && !words::is_share(metric);
            if let Some(logs) = log_ratios(&pairs).filter(|_| is_clear) {
                let log = crate::estimate(&logs, self.summary.doubt);
                let [ratio, low, high] =
                    [log.mean, log.low, log.high].map(|log| two_digits(log.exp()));
                text += &if low == high || self.is_crowded() {
                    format!(" ({ratio} times as much)")
                } else {
                    format!(" ({ratio} times as much, with an interval of {low} to {high})")
                };
            }
            text
        };
        let figures = words::list(&ranking.iter().map(describe).collect::<Vec<_>>(), "and");
        let others: Vec<usize> =
            self.summary.varied_axes().into_iter().filter(|axis| *axis != self.axis).collect();
        Some(match words::place(&self.summary.axes, setting, &others) {
            place if place.is_empty() => format!("In figures, {figures}."),
            place => format!("With {place}, {figures}."),
        })
    }

    /// For each pair of rivals whose order turns along the last numeric axis, where it does.
    fn turns(&self, metric: &Metric, reference: &[String]) -> Vec<String> {
        let mut others: Vec<usize> =
            self.summary.varied_axes().into_iter().filter(|axis| *axis != self.axis).collect();
        let numeric =
            others.iter().rev().find_map(|&axis| Some((axis, ascending(self.summary, axis)?)));
        let Some((along, points)) = numeric else { return Vec::new() };
        others.retain(|axis| *axis != along);
        let mut seen = BTreeSet::new();
        let mut lines: Vec<_> =
            self.settings.iter().filter(|it| seen.insert(with_label(it, along, ""))).collect();
        lines.retain(|line| {
            !self.is_crowded() || others.iter().all(|axis| line[*axis] == reference[*axis])
        });
        let rivals = &self.summary.axes[self.axis].values;
        // Rivals that are overtaken at the same places share a sentence.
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
        let sentence = |(one, overtaken, turns): &(&String, Vec<&String>, String)| {
            format!("The order turns: {one} overtakes {} {turns}.", words::list(overtaken, "and"))
        };
        found.iter().take(TURNS_MAX).map(sentence).collect()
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

/// Further turns are left to the tables.
const TURNS_MAX: usize = 4;
/// With more rivals, wins are counted, and turns are told for the reference setting only.
const DETAILED_RIVALS_MAX: usize = 5;

/// A factor that makes smaller values better.
const fn sign(metric: &Metric) -> f64 {
    match metric.better {
        Better::Less | Better::Neither => 1.0,
        Better::More => -1.0,
    }
}

/// The values of a metric in two cells, for each seed that has it in both.
fn pairs(runs: &Runs<'_>, metric: &Metric, one: &[String], other: &[String]) -> Vec<(f64, f64)> {
    let by_seed = |labels: &[String]| -> BTreeMap<u64, f64> {
        let records = runs.get(labels).into_iter().flatten();
        records
            .filter_map(|record| Some((record.seed, *record.figures.get(&metric.name)?)))
            .collect()
    };
    let others = by_seed(other);
    by_seed(one)
        .into_iter()
        .filter_map(|(seed, value)| Some((value, *others.get(&seed)?)))
        .collect()
}

/// The differences within pairs.
fn gaps(pairs: &[(f64, f64)]) -> Vec<f64> {
    pairs.iter().map(|(one, other)| one - other).collect()
}

/// The logarithms of the ratios within pairs, if all values are positive.
fn log_ratios(pairs: &[(f64, f64)]) -> Option<Vec<f64>> {
    pairs
        .iter()
        .map(|&(one, other)| (one > 0.0 && other > 0.0).then(|| (one / other).ln()))
        .collect()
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

fn two_digits(value: f64) -> String {
    let digits = if (0.8..1.25).contains(&value) { 2 } else { 1 };
    number(format!("{value:.digits$e}").parse().unwrap_or(value))
}
