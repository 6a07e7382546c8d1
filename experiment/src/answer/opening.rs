//! What every report opens with: three sentences, and the figures on which they rest.
//!
//! Where values compete, the first sentence says who wins in the first headline metric, by how
//! much and in which setting. The second does so for the other headline metrics, and the third says
//! whether other settings have other winners.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::contest::{Contest, all_settings, two_digits};
use super::{Answer, Lookup, conditions, with_label};
use crate::Experiment;
use crate::grid::GridCell;
use crate::summary::{Better, Estimate, Metric, Summary};
use crate::words::{self, capitalised, title};

/// The answer in short.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Opening {
    /// At most three sentences.
    pub sentences: Vec<String>,
    /// The order of the competing values in the reference setting, for each headline metric. Empty
    /// if no values compete.
    pub rankings: Vec<Ranking>,
    /// The conditions under which these figures were measured.
    pub conditions: String,
    /// The notes that limit the result.
    pub cautions: Vec<String>,
}

/// The order of the competing values in one metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Ranking {
    /// The name of the metric.
    pub metric: String,
    /// The labels on the compared axis with their estimates, the best mean first.
    pub rivals: Vec<(String, Estimate)>,
    /// The number of rivals that come before the first one that is beaten. 0 if none is beaten.
    pub ahead: usize,
}

impl Opening {
    /// How to read the mark of the rivals that are [`Ranking::ahead`].
    pub const AHEAD: &str = "best, or not shown to be worse than the best";

    /// The rankings as a table: each rival with its estimate of each metric in words, and whether
    /// it is ahead there.
    pub fn rows(&self, summary: &Summary) -> Vec<(&str, Vec<(String, bool)>)> {
        let mut seen = BTreeSet::new();
        let rivals = self.rankings.iter().flat_map(|ranking| &ranking.rivals);
        let figure = |rival: &str, ranking: &Ranking| {
            let rank = ranking.rivals.iter().position(|(label, _)| label == rival)?;
            let text = words::estimate(summary.metric(&ranking.metric)?, &ranking.rivals[rank].1);
            Some((text, rank < ranking.ahead))
        };
        let figures = |rival: &str| -> Vec<(String, bool)> {
            let figures = self.rankings.iter().map(|ranking| figure(rival, ranking));
            figures.map(|it| it.unwrap_or_else(|| ("-".to_owned(), false))).collect()
        };
        rivals.filter(|it| seen.insert(&it.0)).map(|it| (&*it.0, figures(&it.0))).collect()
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

/// The opening of an experiment without a winner: its first two findings, and what it covered.
pub(super) fn of_findings(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[GridCell],
    findings: &[String],
) -> Opening {
    let measured = cells.iter().zip(&summary.cells).filter(|(_, results)| results.runs > 0);
    let cells: Vec<&GridCell> = measured.map(|(cell, _)| cell).collect();
    let peers = conditions::peers(summary, &cells);
    let axes = summary.varied_axes().into_iter().map(|axis| &summary.axes[axis]);
    let spans = axes.filter(|axis| peers.is_none() || axis.name != "peers").map(words::span);
    let covered: Vec<String> = peers.iter().cloned().chain(spans).collect();
    let scope = match (cells.len(), summary.cells.len()) {
        (0, _) => Some("No run has a result.".to_owned()),
        (measured, all) if measured < all => {
            Some(format!("There are results for only {measured} of the {all} cells."))
        }
        _ if covered.is_empty() => None,
        _ => Some(format!("This was measured with {}.", words::list(&covered, "and"))),
    };
    Opening {
        sentences: findings.iter().take(2).cloned().chain(scope).collect(),
        conditions: conditions::in_full(summary, experiment, &cells, None),
        ..Opening::default()
    }
}

/// Tells the result of a contest from the reference setting.
pub(super) struct ContestOpening<'a> {
    pub(super) summary: &'a Summary,
    pub(super) contest: &'a Contest<'a>,
    pub(super) lookup: Lookup<'a>,
    /// The compared axis.
    pub(super) axis: usize,
    pub(super) reference: &'a [String],
}

/// A ranking, and the rivals about which the runs do not decide.
struct Outcome<'a> {
    metric: &'a Metric,
    ranking: Ranking,
    undecided: Vec<&'a String>,
}

impl Outcome<'_> {
    fn ahead(&self) -> Vec<&String> {
        self.ranking.rivals[..self.ranking.ahead].iter().map(|(rival, _)| rival).collect()
    }

    fn is_beaten(&self, rival: &String) -> bool {
        let mut behind = self.ranking.rivals[self.ranking.ahead..].iter();
        self.ranking.ahead > 0
            && behind.any(|(label, _)| label == rival)
            && !self.undecided.contains(&rival)
    }
}

impl<'a> ContestOpening<'a> {
    /// The opening, or `None` if no two rivals have a metric in which one can be better.
    pub(super) fn tell(
        &self,
        headline: &[&'a Metric],
        experiment: &Experiment,
        cells: &[GridCell],
    ) -> Option<Opening> {
        let metrics = headline.iter().filter(|metric| metric.better != Better::Neither);
        let outcomes: Vec<Outcome<'a>> = metrics
            .filter_map(|metric| self.outcome(metric, self.reference))
            .take(METRICS_MAX)
            .collect();
        let (first, others) = outcomes.split_first()?;
        let cells: Vec<&GridCell> =
            cells.iter().filter(|cell| self.differing_axes(&cell.values).is_empty()).collect();
        let setting = conditions::in_short(self.summary, experiment, &cells, self.axis);
        let others: Vec<String> = others.iter().map(|outcome| self.clause(outcome)).collect();
        let sentences = [
            Some(match setting.is_empty() {
                true => format!("In these runs, {}.", self.clause(first)),
                false => format!("With {setting}, {}.", self.clause(first)),
            }),
            (!others.is_empty()).then(|| format!("In the same runs, {}.", others.join("; "))),
            Some(self.elsewhere(&outcomes)),
        ];
        Some(Opening {
            sentences: sentences.into_iter().flatten().collect(),
            rankings: outcomes.into_iter().map(|outcome| outcome.ranking).collect(),
            conditions: conditions::in_full(self.summary, experiment, &cells, Some(self.axis)),
            cautions: Vec::new(),
        })
    }

    /// `None` if fewer than two rivals have the metric in this setting.
    fn outcome(&self, metric: &'a Metric, setting: &[String]) -> Option<Outcome<'a>> {
        let standing = self.contest.standing(metric, setting);
        let figure = |rival: &&String| {
            let figure = self.lookup.get(&with_label(setting, self.axis, rival), &metric.name)?;
            Some(((*rival).clone(), *figure))
        };
        let rivals = standing.leaders.iter().chain(&standing.undecided).chain(&standing.beaten);
        let mut rivals: Vec<(String, Estimate)> = rivals.filter_map(figure).collect();
        let sign = if metric.better == Better::More { -1.0 } else { 1.0 };
        rivals.sort_by(|one, other| (sign * one.1.mean).total_cmp(&(sign * other.1.mean)));
        let ahead = rivals.iter().position(|(rival, _)| standing.beaten.contains(&rival));
        (rivals.len() > 1).then(|| Outcome {
            metric,
            ranking: Ranking { metric: metric.name.clone(), rivals, ahead: ahead.unwrap_or(0) },
            undecided: standing.undecided,
        })
    }

    /// Who wins in a metric, and by how much.
    fn clause(&self, outcome: &Outcome<'_>) -> String {
        let Outcome { metric, ranking: Ranking { rivals, ahead, .. }, undecided } = outcome;
        let quantity = |rank: usize| words::quantity(metric, rivals[rank].1.mean);
        let of_rival =
            |rank: usize| format!("{} for {}", quantity(rank), self.names(&[&rivals[rank].0]));
        let last = rivals.len() - 1;
        if *ahead == 0 {
            let title = title(metric);
            return match quantity(0) == quantity(last) {
                true => format!("{title} is {} for all", quantity(0)),
                false => format!("{title} is undecided ({} to {})", of_rival(0), of_rival(last)),
            };
        }
        let [best, worst] = [quantity(0), quantity(ahead - 1)];
        let own = if best == worst { best } else { format!("{best} to {worst}") };
        let means = [0, ahead - 1, *ahead].map(|rank| rivals[rank].1.mean);
        let margin = margin(metric, means).map(|margin| format!(" ({margin})")).unwrap_or_default();
        let ahead_of_all = outcome.ahead();
        let (contenders, open): (Vec<&String>, Vec<&String>) =
            undecided.iter().copied().partition(|rival| ahead_of_all.contains(rival));
        let among = if contenders.is_empty() { "" } else { " (undecided among them)" };
        let open = match open.is_empty() {
            true => String::new(),
            false => format!(", undecided against {}", self.names(&open)),
        };
        format!(
            "{} with {own}{among}, ahead of {} at {}{margin}{open}",
            self.winners(outcome),
            self.names(&[&rivals[*ahead].0]),
            quantity(*ahead)
        )
    }

    /// Who is ahead in a metric. Some rival must be.
    fn winners(&self, outcome: &Outcome<'_>) -> String {
        let verb = match (outcome.ranking.ahead, outcome.undecided.is_empty()) {
            (1, true) => "wins",
            (1, false) => "leads",
            (_, true) => "share the win",
            (_, false) => "lead together",
        };
        format!("{} {verb} on {}", self.names(&outcome.ahead()), title(outcome.metric))
    }

    /// Whether the other settings have other winners, with the clearest example.
    fn elsewhere(&self, outcomes: &[Outcome<'a>]) -> String {
        let settings = self.contest.settings();
        if settings.len() < 2 {
            return "No other setting was measured.".to_owned();
        }
        let is_contested = |setting: &&Vec<String>| {
            outcomes.iter().any(|outcome| self.outcome(outcome.metric, setting).is_some())
        };
        let axes = self.summary.varied_axes().into_iter().filter(|axis| *axis != self.axis);
        let spans: Vec<String> = axes.map(|axis| words::span(&self.summary.axes[axis])).collect();
        let all = match settings.iter().filter(is_contested).count() {
            ..2 => return "No other setting has runs to compare.".to_owned(),
            count if count < settings.len() => {
                format!("the {count} of {} settings that have runs to compare", settings.len())
            }
            count => format!("{} ({})", all_settings(count), spans.join(", ")),
        };
        let upsets: Vec<(&Vec<String>, Vec<Upset<'_>>)> = settings
            .iter()
            .map(|setting| {
                (setting, outcomes.iter().filter_map(|it| self.upset(it, setting)).collect())
            })
            .collect();
        let clearest = upsets.iter().filter(|(_, upsets)| !upsets.is_empty()).min_by_key(
            |(setting, upsets)| {
                let complete = upsets.iter().filter(|upset| upset.is_complete).count();
                (
                    complete == 0,
                    self.differing_axes(setting).len(),
                    Reverse((complete, upsets.len())),
                )
            },
        );
        let Some((setting, examples)) = clearest else {
            return match outcomes.iter().any(|outcome| outcome.ranking.ahead > 0) {
                true => format!("The leaders stay unbeaten in {all}."),
                false => capitalised(&format!("{all} are without a winner.")),
            };
        };
        let is_upset = |metric: &Metric| {
            upsets.iter().flat_map(|it| &it.1).any(|it| it.outcome.metric.name == metric.name)
        };
        let steady = outcomes.iter().filter(|it| it.ranking.ahead > 0 && !is_upset(it.metric));
        let steady: Vec<String> = steady.map(|outcome| title(outcome.metric)).collect();
        let place = words::place(&self.summary.axes, setting, &self.differing_axes(setting));
        let examples: Vec<String> = examples.iter().map(|it| self.winners(&it.outcome)).collect();
        let example = format!("with {place}, {}", examples.join(", and "));
        capitalised(&match steady.is_empty() {
            true => format!("the result is not the same in {all}: {example}."),
            false => format!(
                "the leaders on {} stay unbeaten in {all}, but {example}.",
                words::list(&steady, "and")
            ),
        })
    }

    /// The outcome in another setting, if it beats a rival that is ahead in the reference setting,
    /// or has a winner where that has none.
    fn upset(&self, here: &Outcome<'a>, setting: &[String]) -> Option<Upset<'a>> {
        let outcome = self.outcome(here.metric, setting).filter(|it| it.ranking.ahead > 0)?;
        let ahead = here.ahead();
        let beaten = ahead.iter().filter(|rival| outcome.is_beaten(rival)).count();
        let is_complete = beaten > 0 && beaten == ahead.len();
        (beaten > 0 || ahead.is_empty()).then_some(Upset { outcome, is_complete })
    }

    /// The axes on which a setting differs from the reference.
    fn differing_axes(&self, setting: &[String]) -> Vec<usize> {
        let differs = |axis: &usize| *axis != self.axis && setting[*axis] != self.reference[*axis];
        (0..setting.len()).filter(differs).collect()
    }

    fn names(&self, rivals: &[&String]) -> String {
        words::rivals(&self.summary.axes[self.axis], rivals)
    }
}

/// The opening has no room for more headline metrics.
const METRICS_MAX: usize = 4;

/// An outcome that differs from that of the reference setting.
struct Upset<'a> {
    outcome: Outcome<'a>,
    /// Whether all rivals are beaten that are ahead in the reference setting.
    is_complete: bool,
}

/// How the next rival's mean compares with those of the last and the best that are ahead of it.
/// `None` for shares, whose per cents would be mistaken, and if there is no ratio.
fn margin(metric: &Metric, [best, last, next]: [f64; 3]) -> Option<String> {
    if words::is_share(metric) || best.min(last).min(next) <= 0.0 {
        return None;
    }
    let ratios = [next / last, next / best];
    let (amounts, unit) = match ratios[0] {
        2.0.. => (ratios, "times as much"),
        1.0.. => (ratios.map(|ratio| (ratio - 1.0) * 100.0), "% more"),
        _ => (ratios.map(|ratio| (1.0 - ratio) * 100.0), "% less"),
    };
    let [least, most] = amounts.map(two_digits);
    Some(if least == most {
        format!("{least} {unit}")
    } else {
        format!("{least} to {most} {unit}")
    })
}
