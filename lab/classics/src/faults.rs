//! [`Faults`]: what goes wrong in a run. The simulator carries it out, except for Byzantine
//! behaviour, which each protocol implements itself.

use std::time::Duration;

use crate::model::{DRIFT_MAX, Links, Model, Timing};
use crate::process::{Id, ms};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Faults {
    pub(crate) crashes: Vec<Episode>,
    pub(crate) pauses: Vec<Episode>,
    /// Each cuts its nodes off from all others.
    pub(crate) partitions: Vec<Episode>,
    /// These nodes fail to send half of their messages.
    pub(crate) omitters: Vec<Id>,
    pub(crate) traitors: Vec<Id>,
    pub(crate) loss: f64,
    pub(crate) delay: Delay,
    pub(crate) reorder: bool,
    /// These messages arrive in this order.
    pub(crate) arrivals: Vec<Arrival>,
    /// Whether a crash erases the disk.
    pub(crate) amnesia: bool,
    /// Each clock runs fast or slow by up to this share.
    pub(crate) drift: f64,
}

/// A message in an order of arrivals: the next one on a link, or the next one of a kind.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Arrival {
    pub(crate) from: Id,
    pub(crate) to: Id,
    /// The first word of the message in a diagram.
    pub(crate) kind: Option<String>,
}

/// The bounds of the time that a message takes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Delay {
    pub(crate) min: Duration,
    pub(crate) max: Duration,
}

/// What happens to the nodes of an [`Episode`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum FaultKind {
    Crash,
    Partition,
    Pause,
}

/// A fault that strikes some nodes for some time, or for good.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Episode {
    pub(crate) nodes: Vec<Id>,
    pub(crate) begins: When,
    pub(crate) lasts: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum When {
    At(Duration),
    /// When one of the episode's nodes, or a node with a role, first reaches this moment.
    Moment(&'static str),
}

impl Faults {
    /// A calm network of this model.
    pub(crate) fn none(model: &Model) -> Self {
        Self {
            crashes: Vec::new(),
            pauses: Vec::new(),
            partitions: Vec::new(),
            omitters: Vec::new(),
            traitors: Vec::new(),
            loss: 0.0,
            delay: Delay { min: ms(5), max: ms(15) },
            reorder: model.links != Links::Ordered,
            arrivals: Vec::new(),
            amnesia: false,
            drift: if model.timing == Timing::Drifting { DRIFT_MAX } else { 0.0 },
        }
    }

    /// The crashes, then the pauses, then the partitions. Faults that are due at the same time
    /// begin in this order.
    pub(crate) fn episodes(&self) -> impl Iterator<Item = (FaultKind, &Episode)> {
        let crashes = self.crashes.iter().map(|episode| (FaultKind::Crash, episode));
        let pauses = self.pauses.iter().map(|episode| (FaultKind::Pause, episode));
        let partitions = self.partitions.iter().map(|episode| (FaultKind::Partition, episode));
        crashes.chain(pauses).chain(partitions)
    }
}

impl FaultKind {
    /// The name of its option.
    pub(crate) const fn option(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Partition => "partition",
            Self::Pause => "pause",
        }
    }
}

impl Episode {
    /// The time at which it begins, unless it waits for a moment.
    pub(crate) const fn time(&self) -> Option<Duration> {
        match self.begins {
            When::At(time) => Some(time),
            When::Moment(_) => None,
        }
    }

    pub(crate) const fn ends(&self) -> bool {
        self.lasts.is_some()
    }
}
