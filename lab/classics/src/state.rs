//! Protocols that record a global state, and that recover one after a crash.

mod causal_logging;
mod coordinated_checkpoints;
mod domino;
mod induced_checkpoints;
mod ledger_snapshot;
mod message_logging;
mod optimistic_logging;
mod snapshot;
mod stable_properties;

pub(crate) const ALL: &[&crate::Classic] = &[
    &snapshot::CLASSIC,
    &ledger_snapshot::CLASSIC,
    &stable_properties::CLASSIC,
    &domino::CLASSIC,
    &coordinated_checkpoints::CLASSIC,
    &induced_checkpoints::CLASSIC,
    &message_logging::CLASSIC,
    &optimistic_logging::CLASSIC,
    &causal_logging::CLASSIC,
];
