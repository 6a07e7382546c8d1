//! What has limited the capacities, and which rivals it has limited alike.

use synod_scenario::log::Bottleneck;
use synod_scenario::metrics::ChainMetric;
use synod_sim::Resource;
use synod_text::{list, number, percent};

use super::contest::{Contest, Ranked};
use super::lineup::{Lineup, Member};
use super::place_of;
use crate::record::RunRecord;
use crate::summarise::Runs;
use crate::summary::{Axis, Estimate, Summary};
use crate::{Experiment, format};

/// The capacities of the reference setting whose causes were recorded.
pub(super) struct Capacities<'a> {
    axis: &'a Axis,
    /// The highest first.
    groups: Vec<Group<'a>>,
}

/// Rivals with the same cause, whose intervals reach that of the first.
struct Group<'a> {
    cause: Cause,
    highest: Estimate,
    labels: Vec<&'a str>,
}

/// Why the lowest rate above a capacity was not sustained.
#[derive(Clone, PartialEq, Eq)]
enum Cause {
    /// The backlog grew, although nothing that is measured was saturated.
    Backlog,
    /// These kinds of things were saturated.
    Saturated(Vec<Bottleneck>),
    /// Nothing was seen to be saturated when the search's rule refused the rate.
    Search,
}

impl<'a> Capacities<'a> {
    pub(super) fn new(lineup: &Lineup<'a>, contest: &Contest<'_>) -> Self {
        let summary = lineup.summary;
        let alone = |member: &Member<'a>| {
            Some(Group {
                cause: Cause::of_most(&records(summary, contest.runs, member.index))?,
                highest: *summary.cells[member.index].figure(ChainMetric::Knee)?,
                labels: vec![member.label],
            })
        };
        let mut rivals = Vec::from_iter(lineup.members.iter().filter_map(alone));
        rivals.sort_by(|one, other| other.highest.mean.total_cmp(&one.highest.mean));
        let mut groups: Vec<Group<'a>> = Vec::new();
        for rival in rivals {
            match groups.iter_mut().find(|group| group.is_like(&rival)) {
                Some(group) => group.labels.extend(rival.labels),
                None => groups.push(rival),
            }
        }
        Self { axis: &summary.axes[contest.axis], groups }
    }

    /// The names of the first rival and of those that are limited like it, and their cause. `None`
    /// if it is alone.
    pub(super) fn shared(&self, rivals: &[Ranked<'_>]) -> Option<(String, String)> {
        let mut labels = Vec::from_iter(rivals.iter().map(|(label, _)| label.as_str()));
        let group = self.groups.iter().find(|group| group.labels.contains(&labels[0]))?;
        labels.retain(|label| group.labels.contains(label));
        (labels.len() > 1).then(|| (format::rivals(self.axis, &labels), group.cause.words()))
    }

    /// The end of a sentence on the first rival, if its cause also limits lower ones.
    pub(super) fn common_limit(&self, rivals: &[Ranked<'_>]) -> Option<String> {
        let cause_of = |label: &str| {
            self.groups.iter().find(|group| group.labels.contains(&label)).map(|it| &it.cause)
        };
        let cause = cause_of(rivals[0].0).filter(|it| matches!(it, Cause::Saturated(_)))?;
        let mut labels = Vec::from_iter(rivals.iter().map(|(label, _)| label.as_str()));
        labels.retain(|label| cause_of(label) == Some(cause));
        (labels.len() > 1).then(|| {
            let (names, cause) = (format::rivals(self.axis, &labels), cause.words());
            format!("; {names} are limited by {cause}, and their order holds only for that limit")
        })
    }

    /// How to read the capacities, and a sentence for each cause.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = vec![
            "A capacity spans the search's last step (`knee.precision`), and with several runs \
             also their variation. The other figures are measured at a share of the highest \
             sustained rate."
                .to_owned(),
        ];
        let names = |group: &Group<'_>| {
            let alike = if group.labels.len() > 1 { " alike" } else { "" };
            format!("{}{alike}", format::rivals(self.axis, &group.labels))
        };
        for Group { cause, .. } in &self.groups {
            let groups = self.groups.iter().filter(|group| group.cause == *cause);
            let rivals = Vec::from_iter(groups.map(names)).join("; ");
            let note = format!("Limited by {}: {rivals}.", cause.words());
            if !notes.contains(&note) {
                notes.push(note);
            }
        }
        for (kind, note) in SETTINGS {
            let is_limited =
                |it: &Group<'_>| matches!(&it.cause, Cause::Saturated(all) if all.contains(&kind));
            if self.groups.iter().any(is_limited) {
                notes.push(note.to_owned());
            }
        }
        if self.groups.iter().any(|group| group.labels.len() > 1) {
            let note = "Capacities that are limited alike show that limit, and give no order.";
            notes.push(note.to_owned());
        }
        notes
    }
}

/// The limits that readers may take for the protocol's.
const SETTINGS: [(Bottleneck, &str); 3] = [
    (
        Bottleneck::Blocks,
        "The size and pace of blocks are settings of this experiment. The size does not bound what \
         an ordering protocol commits at once, so a gap to those engines ranks no protocols.",
    ),
    (
        Bottleneck::Resource(Resource::Window),
        "The largest window is the setting `links.transport.window-max`. In the built-in \
         comparisons on AWS, it is fitted to published runs.",
    ),
    (
        Bottleneck::Resource(Resource::Worker),
        "A worker's speed is the setting `processor.worker`. In the built-in comparisons on AWS, \
         it is fitted to published runs.",
    ),
];

/// Why a capacity may not be the network's own.
pub(super) fn cautions(summary: &Summary, experiment: &Experiment, runs: &Runs<'_>) -> Vec<String> {
    let Some(knee) = experiment.knee else { return Vec::new() };
    if knee.committed.is_some() {
        let caution = "With `knee.committed`, a capacity depends on the window's length.";
        return vec![caution.to_owned()];
    }
    let undecided = |at: usize| {
        records(summary, runs, at).iter().filter_map(|it| it.undecided_rate).reduce(f64::max)
    };
    let mut cautions = Vec::new();
    if let Some(place) = place_of(summary, &|at| undecided(at).is_some()) {
        let highest = (0..summary.cells.len()).filter_map(undecided).fold(0.0, f64::max);
        cautions.push(format!(
            "The capacity is a lower bound{place}: at rates of up to {} a second, the wait neither \
             settled nor reached its limit. Unless blocks or a resource are full, that bound is \
             the search's, not the protocol's.",
            number(highest)
        ));
    }
    let is_cut_short = |at: usize| {
        let cause = Cause::of_most(&records(summary, runs, at));
        cause == Some(Cause::Search) && undecided(at).is_none()
    };
    if let Some(place) = place_of(summary, &is_cut_short) {
        let limit = match knee.wait_max {
            Some(limit) => format::amount(limit.secs(), "s"),
            None => "five times that at a low load".to_owned(),
        };
        cautions.push(format!(
            "The capacity{place} is where the wait passed {limit}, before anything was seen to be \
             saturated. A longer `knee.wait-max` may find more."
        ));
    }
    cautions.extend(stale_caution(summary));
    cautions
}

/// Stale blocks carry nothing, and their share follows from the block time that was chosen.
fn stale_caution(summary: &Summary) -> Option<String> {
    let stale = |at: usize| summary.cells[at].figure(ChainMetric::StaleRate).map(|it| it.mean);
    let place = place_of(summary, &|at| stale(at).is_some_and(|it| it > STALE_SHARE_MAX))?;
    let most = (0..summary.cells.len()).filter_map(stale).reduce(f64::max)?;
    Some(format!(
        "Up to {} of the blocks were stale{place}, which lowers the capacity. A longer \
         `chain.block-time` makes fewer stale.",
        percent(most)
    ))
}

/// A smaller share costs less than half of the search's default step.
const STALE_SHARE_MAX: f64 = 0.05;

impl Group<'_> {
    /// Whether a rival with a capacity that is no higher belongs to the group.
    fn is_like(&self, lower: &Self) -> bool {
        // Neighbouring steps touch, but for rounding.
        let reaches = lower.highest.high * (1.0 + 1e-9) >= self.highest.mean;
        matches!(self.cause, Cause::Saturated(_)) && self.cause == lower.cause && reaches
    }
}

impl Cause {
    /// What most searches of a cell have found.
    fn of_most(records: &[&RunRecord]) -> Option<Self> {
        let causes = Vec::from_iter(records.iter().copied().filter_map(Self::of));
        let count = |cause: &&Self| causes.iter().filter(|other| other == cause).count();
        causes.iter().rev().max_by_key(count).cloned()
    }

    fn of(record: &RunRecord) -> Option<Self> {
        let saturation = record.knee_saturation.as_ref()?;
        let kinds = saturation.bottlenecks();
        Some(if !kinds.is_empty() {
            Self::Saturated(kinds)
        } else if saturation.carried_share.is_some() {
            Self::Backlog
        } else {
            Self::Search
        })
    }

    fn words(&self) -> String {
        match self {
            Self::Backlog => "a growing backlog, with no resource seen to be full".to_owned(),
            Self::Saturated(kinds) => {
                list(&Vec::from_iter(kinds.iter().map(ToString::to_string)), "and")
            }
            Self::Search => "the search's rule, with no resource seen to be full".to_owned(),
        }
    }
}

/// The records of the cell with this index.
fn records<'a>(summary: &Summary, runs: &Runs<'a>, cell: usize) -> Vec<&'a RunRecord> {
    runs.get(&summary.cells[cell].values[..]).cloned().unwrap_or_default()
}
