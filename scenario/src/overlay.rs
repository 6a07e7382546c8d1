//! The overlays of a scenario, and searches in them. They run in the same peers as the chain, wired
//! as real nodes wire them.
//!
//! A scenario's [`OverlayPlan`] says what runs. Its host introduces the peers to each other, sends
//! the searches, and tells their messages from those of maintenance. [`SearchResults`] has the
//! figures, each beside its formula. [`compare`] is the scenario by which experiments compare
//! overlays, and [`censorship`] that of an attack by Sybils.

mod attribution;
pub mod censorship;
pub mod compare;
mod host;
mod log;
mod results;
mod searches;
mod theory;
mod truth;

pub(crate) use self::host::{OverlayHost, routing};
pub(crate) use self::log::Search;
pub use self::log::{DueSearch, SearchLog};
pub use self::results::{OverlayCounts, SearchResults, Superpeers};
pub use self::theory::SearchTheory;
pub use self::truth::Ring;
