//! Helpers for the tests of an added engine or overlay. They panic if something is wrong, as
//! assertions do.

mod conformance;
mod network;

pub use synod_scenario::check::{measured, overlay_swarm, run, swarm, twins, twins_with_stakes};

pub use self::conformance::{Conformance, Feature, conformance};
