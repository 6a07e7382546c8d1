//! Which adversaries are twins: two honest nodes that have the key of one validator.

use std::collections::BTreeMap;

use synod_consensus::adversary::Behaviour;
use synod_machine::PeerId;

/// The name of the twins' behaviour.
pub const TWINS: &str = "twins";

pub(crate) fn twins_in(
    adversaries: &BTreeMap<PeerId, Behaviour>,
) -> impl Iterator<Item = PeerId> + '_ {
    adversaries.iter().filter(|(_, it)| **it == Behaviour::Other(TWINS)).map(|(peer, _)| *peer)
}
