//! Simulated searches: flooding, superpeers and an index server, with the same peers, content and
//! queries.
//!
//! [`SearchExperiment`] hosts the peers: it shares their items, sends queries, injects faults and
//! records results. [`Content`] distributes items among peers. [`run()`] measures a network, and
//! [`run_seed()`] tests a random one.

mod added;
mod content;
mod expected;
mod experiment;
mod measure;
mod swarm;

pub(super) use added::SimulatedOverlay;
pub use content::{Content, Zipf};
pub(super) use experiment::SearchWorld;
pub use experiment::{
    ReceivedHit, SearchAction, SearchExperiment, SearchProtocol, SearchRecord, node, world,
};
pub(super) use measure::{SEARCH_MESSAGE_KINDS, default_links, settled_at};
pub use measure::{SearchConfig, SearchFigures, run};
pub(super) use swarm::run_added_seed;
pub use swarm::{SearchKind, SearchRun, failure, run_seed};

pub use super::OverlayVerdict;
pub use crate::compat::overlay_search::*;
