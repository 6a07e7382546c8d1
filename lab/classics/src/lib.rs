//! The classic protocols of distributed computing, each in one file that can be read beside its
//! paper.
//!
//! A file has a [`Classic`], which states the claim, the model and the case that must fail, and a
//! `Process`, which is the protocol and the judge of its claim. A [`Setup`] runs it in the
//! simulator, and [`examine()`] does so over seeds and sizes.
//!
//! A `Model` says which faults a claim allows. Seeds draw their faults from it, and a test checks
//! that the case of `--break` lies outside it. A classic with a bound on its parameters also names
//! its worst faults, and `tests/bounds.rs` checks that the seeds fail just beyond the bound.
//!
//! One `Protocol` hosts all classics, so that the event loop is compiled once. The module `own`,
//! which `synod` exports as `classic`, is all that a student's crate may use.

mod agreement;
mod card;
mod classic;
mod computing;
pub mod diagram;
mod election;
mod examine;
mod exclusion;
mod failure;
mod faults;
pub mod history;
mod host;
mod links;
mod model;
mod order;
mod overlays;
pub mod own;
mod prisoners;
mod process;
mod replication;
mod setup;
mod state;
mod storage;
#[cfg(test)]
mod tests;
mod words;

pub use classic::{Classic, Param};
pub use examine::{
    CostRow, CostTable, Effort, MustStop, Part, PartVerdict, Report, SEEDS, Sweep, Verdict, examine,
};
pub use host::Outcome;
pub use order::clocks::{EVENTS_MAX, Subject};
pub use overlays::{Can, Pastry, Tapestry};
pub use setup::{Example, ExampleError, Setup, SetupError};

/// The built-in classics, by subject.
pub const SUBJECTS: [(&str, &[&Classic]); 12] = [
    ("Links and calls", links::ALL),
    ("Agreement", agreement::ALL),
    ("Order and time", order::ALL),
    ("Mutual exclusion", exclusion::ALL),
    ("Election", election::ALL),
    ("State", state::ALL),
    ("Replication", replication::ALL),
    ("Storage systems", storage::ALL),
    ("Failure", failure::ALL),
    ("Overlays", overlays::ALL),
    ("Computing", computing::ALL),
    ("A riddle", &[&prisoners::CLASSIC]),
];

/// All classics with their subjects: those of [`SUBJECTS`], and then any that the program has
/// [added](own::register).
pub fn by_subject() -> impl Iterator<Item = (&'static str, Vec<&'static Classic>)> {
    let added = Some(Vec::from_iter(own::ADDED.iter())).filter(|added| !added.is_empty());
    let built_in = SUBJECTS.into_iter().map(|(subject, classics)| (subject, classics.to_vec()));
    built_in.chain(added.map(|added| ("Your own", added)))
}

/// All classics, in the order of [`by_subject`].
pub fn all() -> impl Iterator<Item = &'static Classic> {
    by_subject().flat_map(|(_, classics)| classics)
}

/// The classic with this name.
pub fn find(name: &str) -> Option<&'static Classic> {
    all().find(|classic| classic.name == name)
}

/// What the file of a classic needs.
mod prelude {
    pub(crate) use std::collections::{BTreeMap, BTreeSet};
    pub(crate) use std::time::Duration;

    pub(crate) use synod_machine::Time;

    pub(crate) use crate::card::Card;
    pub(crate) use crate::classic::{Axis, Bound, Classic, Cost, Param, Values};
    pub(crate) use crate::host::{Crash, Reported, Run, simulate, simulate_with};
    pub(crate) use crate::model::{DELAY_MAX, Failures, Links, Model, Timing, Tolerated};
    pub(crate) use crate::process::{Context, Finding, Id, Process, Seen, ensure, ms};
    pub(crate) use crate::setup::{List, Mistake, Setup, list};
    pub(crate) use crate::words::{count, span};
}
