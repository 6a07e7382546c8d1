//! Deprecated names of this crate's items, for programs written against an earlier release.

use std::io;

use synod_machine::{PeerId, Protocol, Rng, Time};

use crate::model::{
    ChurnEvent, ChurnModel, ChurnProcess, CounterRng, Distribution, Graph, LatencyKind, LinkEnd,
    LinkModel, QuantileTable,
};
use crate::trace::{LossCause, TRACED_PEERS_MAX, chrome_trace, shiviz_log};
use crate::{
    Net, NetStats, PeerTraffic, RunStatus, TraceEvent, TraceEventKind, TraceFilter, TraceRecorder,
    UnsyncedWrites,
};

/// Names at the root of the crate.
pub(crate) mod root {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{Filter, Happening, Passed, Recorder, Status, Tail, Tally, What};
}

/// Names in [`model`](crate::model).
pub(crate) mod model {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{Draw, End, LatencyIs, Quantiles, Schedule, Turn};
}

/// Names in [`trace`](crate::trace).
pub(crate) mod trace {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{Filter, Happening, Loss, PEERS_MAX, Recorder, What, chrome, shiviz};
}

/// The old name of [`CounterRng`].
#[deprecated(note = "renamed to `CounterRng`")]
#[doc(hidden)]
pub type Draw = CounterRng;

/// The old name of [`LinkEnd`].
#[deprecated(note = "renamed to `LinkEnd`")]
#[doc(hidden)]
pub type End = LinkEnd;

/// The old name of [`TraceFilter`].
#[deprecated(note = "renamed to `TraceFilter`")]
#[doc(hidden)]
pub type Filter = TraceFilter;

/// The old name of [`TraceEvent`].
#[deprecated(note = "renamed to `TraceEvent`")]
#[doc(hidden)]
pub type Happening = TraceEvent;

/// The old name of [`LatencyKind`].
#[deprecated(note = "renamed to `LatencyKind`")]
#[doc(hidden)]
pub type LatencyIs = LatencyKind;

/// The old name of [`LossCause`].
#[deprecated(note = "renamed to `LossCause`")]
#[doc(hidden)]
pub type Loss = LossCause;

/// The old name of [`PeerTraffic`].
#[deprecated(note = "renamed to `PeerTraffic`")]
#[doc(hidden)]
pub type Passed = PeerTraffic;

/// The old name of [`TRACED_PEERS_MAX`].
#[deprecated(note = "renamed to `TRACED_PEERS_MAX`")]
#[doc(hidden)]
pub const PEERS_MAX: usize = TRACED_PEERS_MAX;

/// The old name of [`QuantileTable`].
#[deprecated(note = "renamed to `QuantileTable`")]
#[doc(hidden)]
pub type Quantiles = QuantileTable;

/// The old name of [`TraceRecorder`].
#[deprecated(note = "renamed to `TraceRecorder`")]
#[doc(hidden)]
pub type Recorder = TraceRecorder;

/// The old name of [`ChurnProcess`].
#[deprecated(note = "renamed to `ChurnProcess`")]
#[doc(hidden)]
pub type Schedule = ChurnProcess;

/// The old name of [`RunStatus`].
#[deprecated(note = "renamed to `RunStatus`")]
#[doc(hidden)]
pub type Status = RunStatus;

/// The old name of [`UnsyncedWrites`].
#[deprecated(note = "renamed to `UnsyncedWrites`")]
#[doc(hidden)]
pub type Tail = UnsyncedWrites;

/// The old name of [`NetStats`].
#[deprecated(note = "renamed to `NetStats`")]
#[doc(hidden)]
pub type Tally = NetStats;

/// The old name of [`ChurnEvent`].
#[deprecated(note = "renamed to `ChurnEvent`")]
#[doc(hidden)]
pub type Turn = ChurnEvent;

/// The old name of [`TraceEventKind`].
#[deprecated(note = "renamed to `TraceEventKind`")]
#[doc(hidden)]
pub type What = TraceEventKind;

/// The old name of [`chrome_trace`].
#[deprecated(note = "renamed to `chrome_trace`")]
#[doc(hidden)]
pub fn chrome(
    recorder: &TraceRecorder,
    names: impl Fn(PeerId) -> String,
    to: impl io::Write,
) -> io::Result<()> {
    chrome_trace(recorder, names, to)
}

/// The old name of [`shiviz_log`].
#[deprecated(note = "renamed to `shiviz_log`")]
#[doc(hidden)]
pub fn shiviz(recorder: &TraceRecorder, names: impl Fn(PeerId) -> String) -> String {
    shiviz_log(recorder, names)
}

impl ChurnModel {
    /// The old name of [`process`](Self::process).
    #[deprecated(note = "renamed to `process`")]
    #[doc(hidden)]
    pub fn schedule(&self, start: Time, rng: Rng) -> ChurnProcess {
        self.process(start, rng)
    }
}

impl ChurnProcess {
    /// The old name of [`starts_online`](Self::starts_online).
    #[deprecated(note = "renamed to `starts_online`")]
    #[doc(hidden)]
    pub const fn is_up_first(&self) -> bool {
        self.starts_online()
    }
}

impl Distribution {
    /// The old name of [`length_biased_quantile_secs`](Self::length_biased_quantile_secs).
    #[deprecated(note = "renamed to `length_biased_quantile_secs`")]
    #[doc(hidden)]
    pub fn quantile_of_met_secs(&self, p: f64) -> f64 {
        self.length_biased_quantile_secs(p)
    }
}

impl Graph {
    /// The old name of [`peer_count`](Self::peer_count).
    #[deprecated(note = "renamed to `peer_count`")]
    #[doc(hidden)]
    pub const fn peers(&self) -> u32 {
        self.peer_count()
    }

    /// The old name of [`link_count`](Self::link_count).
    #[deprecated(note = "renamed to `link_count`")]
    #[doc(hidden)]
    pub const fn links(&self) -> u64 {
        self.link_count()
    }
}

impl LinkModel {
    /// The old name of [`assign_regions`](Self::assign_regions).
    #[deprecated(note = "renamed to `assign_regions`")]
    #[doc(hidden)]
    pub fn assign(&self, peers: u32, rng: &mut Rng) -> Vec<u8> {
        self.assign_regions(peers, rng)
    }

    /// The old name of [`base_latency`](Self::base_latency).
    #[deprecated(note = "renamed to `base_latency`")]
    #[doc(hidden)]
    pub fn base(&self, one: LinkEnd, other: LinkEnd) -> u64 {
        self.base_latency(one, other)
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// The old name of [`traffic`](Self::traffic).
    #[deprecated(note = "renamed to `traffic`")]
    #[doc(hidden)]
    pub fn passed(&self, peer: PeerId) -> PeerTraffic {
        self.traffic(peer)
    }

    /// The old name of [`reset_clock`](Self::reset_clock).
    #[deprecated(note = "renamed to `reset_clock`")]
    #[doc(hidden)]
    pub fn set_clock_true(&mut self, peer: PeerId) {
        self.reset_clock(peer);
    }

    /// The old name of [`stats`](Self::stats).
    #[deprecated(note = "renamed to `stats`")]
    #[doc(hidden)]
    pub const fn tally(&self) -> &NetStats {
        self.stats()
    }
}

impl QuantileTable {
    /// The old name of [`distribution`](Self::distribution).
    #[deprecated(note = "renamed to `distribution`")]
    #[doc(hidden)]
    pub const fn law(&self) -> &Distribution {
        self.distribution()
    }
}

impl TraceRecorder {
    /// The old name of [`event`](Self::event).
    #[deprecated(note = "renamed to `event`")]
    #[doc(hidden)]
    pub fn happening(&self, step: u64) -> Option<&TraceEvent> {
        self.event(step)
    }

    /// The old name of [`events`](Self::events).
    #[deprecated(note = "renamed to `events`")]
    #[doc(hidden)]
    pub fn happenings(&self) -> &[TraceEvent] {
        self.events()
    }
}
