//! [`Classic`]: what is claimed of a protocol, under which assumptions, and how to see it.

use std::ops::RangeInclusive;
use std::time::Duration;

use synod_machine::Rng;

use crate::host::Outcome;
use crate::model::Model;
use crate::process::Id;
use crate::setup::{List, Mistake, Setup};

/// The description of a classic protocol.
#[derive(Debug)]
pub struct Classic {
    /// Its name on the command line.
    pub name: &'static str,
    /// The paper.
    pub source: &'static str,
    /// The file that has the protocol.
    pub file: &'static str,
    /// What each run checks.
    pub claim: &'static str,
    /// The part of the claim that says what never happens. A judge's error violates it. Empty if
    /// the claim is not about safety, or if it has no separate part about liveness.
    pub(crate) safety: &'static str,
    /// What should happen in the end. A run in which it does not is stuck.
    pub(crate) progress: &'static str,
    /// Whether a stuck run violates the claim. If not, the claim is about safety alone, and so
    /// also covers faults that never end.
    pub(crate) promises_progress: bool,
    /// The names of the moments at which a fault can strike.
    pub moments: &'static [&'static str],
    /// What `--set` can change.
    pub params: &'static [Param],
    /// Why the claim must fail with `--break`.
    pub broken_by: &'static str,
    /// The options of that case.
    pub(crate) broken: &'static str,
    /// The options that make the claim hold in that case. Empty if only other faults do.
    pub cure: &'static str,
    /// The options of the run that is shown by default.
    pub(crate) shown: &'static str,
    pub(crate) model: Model,
    /// The model that replaces it, if the parameters make the protocol bear more.
    pub(crate) wider_model: fn(&Setup) -> Option<Model>,
    /// Draws faults of the model that put a bound on the parameters to the test, as options. Random
    /// faults seldom meet such a case, so a share of the seeds has these instead.
    pub(crate) worst_faults: Option<fn(&Setup, &mut Rng) -> String>,
    /// The options of all runs.
    pub(crate) always: &'static str,
    /// Whether the claim is about the one schedule that `always` fixes. Seeds then draw no faults.
    pub(crate) has_one_schedule: bool,
    /// Whether it is a logical clock.
    pub(crate) is_clock: bool,
    /// Whether the process knows how to act as a Byzantine node.
    pub(crate) has_traitors: bool,
    /// Names what the model excludes among the parameters, if they have any such values.
    pub(crate) excluded: fn(&Setup) -> Option<&'static str>,
    /// Refuses parameters that contradict the size or each other, with [`Setup::require`].
    pub(crate) check: fn(&Setup) -> Result<(), Mistake>,
    /// The names of the first nodes. The others are called by their number.
    pub(crate) roles: &'static [&'static str],
    /// The name of a node, if the parameters give it one. They may not have been checked yet.
    pub(crate) name_of: fn(&Setup, Id) -> Option<String>,
    pub(crate) nodes: usize,
    pub(crate) sizes: RangeInclusive<usize>,
    /// A run ends when nothing is left to do, but at this time at the latest.
    pub(crate) until: Duration,
    /// The kinds of messages that diagrams leave out, unless all are asked for.
    pub(crate) quiet: &'static [&'static str],
    pub(crate) costs: &'static [Cost],
    pub(crate) run: fn(&Setup) -> Outcome,
}

impl Classic {
    /// The usual values of the fields.
    pub(crate) const USUAL: Self = Self {
        name: "",
        source: "",
        file: "",
        claim: "",
        safety: "",
        progress: "",
        promises_progress: true,
        moments: &[],
        params: &[],
        broken_by: "",
        broken: "",
        cure: "",
        shown: "",
        model: Model::ASYNCHRONOUS,
        wider_model: |_| None,
        worst_faults: None,
        always: "",
        has_one_schedule: false,
        is_clock: false,
        has_traitors: false,
        excluded: |_| None,
        check: |_| Ok(()),
        roles: &[],
        name_of: |_, _| None,
        nodes: 4,
        sizes: 2..=100,
        until: Duration::from_secs(120),
        quiet: &[],
        costs: &[],
        run: |_| unreachable!("each classic names its process"),
    };

    /// What the claim assumes, in words.
    pub fn assumptions(&self) -> String {
        self.assumptions_in(&self.model)
    }

    pub(crate) fn assumptions_in(&self, model: &Model) -> String {
        if self.has_one_schedule {
            format!("no faults, and {}", self.always)
        } else {
            model.describe(self)
        }
    }

    /// Whether it is a logical clock, which can stamp any [run](Setup::subject).
    pub const fn can_stamp(&self) -> bool {
        self.is_clock
    }

    /// Whether it has a case that must fail.
    pub const fn can_break(&self) -> bool {
        !self.broken.is_empty()
    }

    /// Whether it has a claim about cost.
    pub const fn has_costs(&self) -> bool {
        !self.costs.is_empty()
    }

    pub(crate) fn param(&self, name: &str) -> Option<&'static Param> {
        self.params.iter().find(|param| param.name == name)
    }
}

/// A parameter of a protocol.
#[derive(Debug)]
pub struct Param {
    /// Its name.
    pub name: &'static str,
    /// What it means, and its default.
    pub about: &'static str,
    pub(crate) values: Values,
}

impl Param {
    pub(crate) const fn list(&self) -> Option<&List> {
        match &self.values {
            Values::List(list) => Some(list),
            Values::Numbers(_) | Values::Words(_) => None,
        }
    }
}

#[derive(Debug)]
pub(crate) enum Values {
    /// An example of the user's own.
    List(List),
    Numbers(RangeInclusive<usize>),
    /// The first is the default.
    Words(&'static [&'static str]),
}

/// A claim about a figure of the runs, as a function of their size.
#[derive(Debug)]
pub(crate) struct Cost {
    /// The name under which the judge [notes](crate::process::Seen::with) the figure.
    pub(crate) figure: &'static str,
    pub(crate) formula: &'static str,
    pub(crate) theory: fn(f64) -> f64,
    pub(crate) bound: Bound,
    pub(crate) axis: Axis,
    pub(crate) values: &'static [usize],
    /// Another figure, against which this one is a curve.
    pub(crate) against: Option<&'static str>,
    pub(crate) options: &'static str,
    pub(crate) seeds: u64,
}

impl Cost {
    /// A count that is the same in each run.
    pub(crate) const EXACT: Self = Self {
        figure: "messages",
        formula: "",
        theory: |n| n,
        bound: Bound::Exactly,
        axis: Axis::Nodes,
        values: &[4, 8, 16, 32],
        against: None,
        options: "",
        seeds: 3,
    };
}

/// What varies between the runs of a [`Cost`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum Axis {
    Nodes,
    /// The [`Param`] with this name.
    Param(&'static str),
}

impl Axis {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Param(name) => name,
        }
    }
}

/// How a measured mean must stand to its formula.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Bound {
    /// Its interval comes this near, as a share of the formula's value.
    About(f64),
    AtMost,
    Exactly,
}
