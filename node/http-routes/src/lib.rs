//! The handlers, one per route and method.

pub(super) mod chain;
pub(super) mod discovery;
pub(super) mod faults;
pub(super) mod ids;
pub(super) mod node;
pub(super) mod play;
pub(super) mod transactions;
