//! Adds nodes to a network, changes them and removes them, whether the network runs or not.
//!
//! Each operation holds [`lock_changes`](crate::control::change::lock_changes), runs all the checks
//! that it can, and then commits a new description.

pub mod add;
pub mod remove;
pub mod set;
