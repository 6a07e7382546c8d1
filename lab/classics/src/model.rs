//! [`Model`]: the faults under which a claim holds. Random runs draw from it, and `--break` leaves
//! it.

mod draw;
mod exclusions;

use std::time::Duration;

pub(crate) use self::draw::two_sides;
use crate::classic::Classic;
use crate::process::ms;

/// The maximum delay of a message in a synchronous network.
pub(crate) const DELAY_MAX: Duration = ms(20);
/// The minimum delay of a message in a synchronous network.
pub(crate) const DELAY_MIN: Duration = ms(2);
/// The maximum drift of a good quartz clock, as a share of the elapsed time.
pub(crate) const DRIFT_MAX: f64 = 1e-4;

/// The timing, the links and the failures of nodes that a claim allows.
#[derive(Clone, Copy, Debug)]
pub struct Model {
    pub(crate) timing: Timing,
    pub(crate) links: Links,
    pub(crate) failures: Failures,
    /// The number of roles, from the first, that never fail.
    pub(crate) spared: usize,
    /// Random faults begin within this time.
    pub(crate) fault_window: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    /// Messages and nodes may take any time.
    Asynchronous,
    /// Asynchronous within wide bounds, for protocols whose phases follow each other by the clock.
    Bounded,
    /// As `Synchronous`, but the clocks differ by up to half a second, and drift.
    Drifting,
    /// Messages take from [`DELAY_MIN`] to [`DELAY_MAX`], and no node pauses.
    Synchronous,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Links {
    /// As `Reliable`, but a node that may fail may also be cut off. Only a classic's worst faults
    /// do that.
    Cut,
    /// They may lose and reorder messages, or be cut.
    Lossy,
    /// Reliable, and first in, first out.
    Ordered,
    /// They lose nothing, but may reorder messages.
    Reliable,
}

/// How nodes may fail.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Failures {
    /// Nodes are Byzantine. Each process plays that part itself.
    Lie(Tolerated),
    /// No node fails.
    None,
    /// Nodes crash, and come back with their disks.
    Recover(Tolerated),
    /// Nodes crash for good.
    Stop(Tolerated),
}

/// How many of the nodes that are not spared may fail.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Tolerated {
    /// Any number.
    All,
    /// All but one.
    AllButOne,
    /// All but two.
    AllButTwo,
    /// Fewer than half.
    Minority,
    /// One.
    One,
    /// Fewer than a third.
    Third,
    /// Three.
    Three,
    /// Two.
    Two,
}

impl Model {
    /// Messages take any time and may overtake each other, but nothing is lost and no node fails.
    pub const ASYNCHRONOUS: Self = Self {
        timing: Timing::Asynchronous,
        links: Links::Reliable,
        failures: Failures::None,
        spared: 0,
        fault_window: ms(200),
    };
    /// As [`Self::ASYNCHRONOUS`], but a message takes 2 to 20 ms, and no node pauses.
    pub const SYNCHRONOUS: Self = Self { timing: Timing::Synchronous, ..Self::ASYNCHRONOUS };
    pub(crate) const BOUNDED: Self = Self { timing: Timing::Bounded, ..Self::ASYNCHRONOUS };
    /// As [`Self::ASYNCHRONOUS`], but each link keeps the order of its messages.
    pub const ORDERED: Self = Self { links: Links::Ordered, ..Self::ASYNCHRONOUS };
    /// The model of Paxos: links lose messages or are cut, and nodes crash and return.
    pub const HARSH: Self = Self {
        links: Links::Lossy,
        failures: Failures::Recover(Tolerated::All),
        ..Self::ASYNCHRONOUS
    };

    /// This model with other failures of nodes.
    pub const fn with(self, failures: Failures) -> Self {
        Self { failures, ..self }
    }

    const fn is_synchronous(&self) -> bool {
        matches!(self.timing, Timing::Drifting | Timing::Synchronous)
    }

    /// The model in words.
    pub(crate) fn describe(&self, classic: &Classic) -> String {
        let timing = match self.timing {
            Timing::Asynchronous => "any delays and pauses",
            Timing::Bounded => {
                "delays of up to 250 ms, pauses of up to 1 s, and clocks that keep time"
            }
            Timing::Drifting => "delays of 2 to 20 ms, and clocks that drift by at most 0.01 %",
            Timing::Synchronous => "delays of 2 to 20 ms, and clocks that keep time",
        };
        let links = match self.links {
            Links::Cut => "links may reorder, and lose nothing unless they are cut",
            Links::Lossy => "links may lose and reorder messages, or be cut",
            Links::Ordered => "links lose nothing and keep order",
            Links::Reliable => "links lose nothing, but may reorder",
        };
        let failures = match self.failures {
            Failures::Lie(tolerated) => format!("{} may be Byzantine", tolerated.words()),
            Failures::None => return format!("{timing}; {links}; no node fails"),
            Failures::Recover(tolerated) if !classic.promises_progress => {
                format!("{} may crash, for good or to return with the disk", tolerated.words())
            }
            Failures::Recover(tolerated) => {
                format!("{} may crash and return with the disk", tolerated.words())
            }
            Failures::Stop(tolerated) => format!("{} may crash for good", tolerated.words()),
        };
        let spared = if self.spared == 0 {
            String::new()
        } else {
            format!(", not {}", classic.roles[..self.spared].join(" or "))
        };
        format!("{timing}; {links}; {failures}{spared}")
    }
}

impl Tolerated {
    /// The maximum number of faulty nodes among so many.
    const fn of(self, nodes: usize) -> usize {
        match self {
            Self::All => nodes,
            Self::AllButOne => nodes.saturating_sub(1),
            Self::AllButTwo => nodes.saturating_sub(2),
            Self::Minority => nodes.saturating_sub(1) / 2,
            Self::One => 1,
            Self::Third => nodes.saturating_sub(1) / 3,
            Self::Three => 3,
            Self::Two => 2,
        }
    }

    const fn words(self) -> &'static str {
        match self {
            Self::All => "any node",
            Self::AllButOne => "all nodes but one",
            Self::AllButTwo => "all nodes but two",
            Self::Minority => "fewer than half",
            Self::One => "one node",
            Self::Third => "fewer than a third",
            Self::Three => "three nodes",
            Self::Two => "two nodes",
        }
    }
}
