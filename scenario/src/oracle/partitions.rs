//! When an engine may finalise both sides of a partition.

use synod_consensus::Replica;
use synod_ledger::SharedHeader;
use synod_machine::Time;

/// Whether the branch that begins with `first` is old enough to become final beside another.
pub(crate) fn has_outlasted_partition(now: Time, replica: &Replica, first: &SharedHeader) -> bool {
    let common = replica.tree().get(&first.parent).expect("the parent is in the tree").header();
    let time_max = replica.chain().partition_time_max();
    time_max.is_some_and(|time_max| now.since(common.time) >= time_max)
}
