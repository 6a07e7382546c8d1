//! A deterministic simulator: thousands of nodes in virtual time, with links, faults, churn and
//! traces.
//!
//! It runs any [`Protocol`](synod_machine::Protocol), with the same protocol code that a node runs
//! on real sockets. The seed determines everything that happens in a run.
//!
//! [`Simulation`] runs a protocol in a few lines. Below it, a [`World`] is the event loop. It owns
//! a [`Net`], which holds the nodes and the links between them, and an [`Experiment`], the outside
//! world, which configures the nodes, handles their events and gives them commands.
//!
//! A message passes the sender's uplink, the link and the receiver's downlink, and then waits for
//! the receiver's processor, if it has one. With the transport `tcp`, connections share the links,
//! and each has a window. Links, windows and processors add up their busy times, so that a report
//! can name the bottleneck.

mod busy;
mod clock;
mod disk;
mod experiment;
pub mod model;
mod net;
mod observer;
mod peer_state;
mod processors;
mod queue;
mod simulation;
mod slab;
#[cfg(test)]
mod testing;
pub mod trace;
mod usage;
mod world;

pub use busy::{BusyShare, BusyTimes, Resource};
pub use disk::{Disk, UnsyncedWrites};
pub use experiment::{Experiment, NetOf};
pub use net::{CutId, Direction, LinkShape, Net, NetStats, PeerTraffic, Setup, Shapes};
pub use observer::NetEvent;
pub use processors::Work;
pub use simulation::{Network, Simulation};
pub use trace::{TraceEvent, TraceEventKind, TraceFilter, TraceRecorder};
pub use usage::{BusiestSeconds, PeerUsage};
pub use world::{RunStatus, World};

/// Whether the simulator was compiled with optimisation.
#[doc(hidden)]
pub const IS_OPTIMISED: bool = !matches!(env!("SYNOD_OPT_LEVEL").as_bytes(), b"0");
