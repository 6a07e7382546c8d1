//! What each run of an experiment leaves: its [`RunRecord`], its [`timeline`], and the file that
//! stores them.
//!
//! Records list every transaction, so this crate is built for speed, unlike those that plan runs
//! and report on them.

mod definition;
pub mod engine_styles;
mod nodes;
mod payments;
mod record;
mod saved;
pub mod timeline;

pub use definition::{RunDefinition, digest, file_digest};
pub use nodes::nodes_csv;
pub use payments::{ClientRecord, payments_csv};
pub use record::{RunCost, RunFailure, RunOutcome, RunRecord, SentMessages};
pub use saved::SavedRun;
