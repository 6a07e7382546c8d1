//! Protocols that keep copies of data, and data types whose copies merge.

mod active_replication;
mod chain_replication;
mod craq;
mod crdt;
mod crdt_counter;
mod crdt_register;
mod crdt_set;
mod local_reads;
mod primary_backup;
mod quorums;
mod read_repair;
mod service;

pub(crate) const ALL: &[&crate::Classic] = &[
    &primary_backup::CLASSIC,
    &active_replication::CLASSIC,
    &chain_replication::CLASSIC,
    &craq::CLASSIC,
    &quorums::CLASSIC,
    &read_repair::CLASSIC,
    &local_reads::CLASSIC,
    &crdt_counter::CLASSIC,
    &crdt_set::CLASSIC,
    &crdt_register::CLASSIC,
];
