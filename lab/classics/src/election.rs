//! Protocols that elect a leader.

mod bully;
mod chang_roberts;
mod lease_election;
mod raft_election;
pub(crate) mod ring;

pub(crate) const ALL: &[&crate::Classic] =
    &[&chang_roberts::CLASSIC, &bully::CLASSIC, &raft_election::CLASSIC, &lease_election::CLASSIC];
