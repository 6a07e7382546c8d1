//! The reserved ids that stand for the leader and its followers until an action is due.

use synod_machine::PeerId;

pub(crate) const LEADER: PeerId = PeerId(u32::MAX);

/// The first of the ids that stand for followers.
pub(crate) const FOLLOWER_FIRST: PeerId = PeerId(u32::MAX - 2 * FOLLOWERS_MAX);

pub(crate) const FOLLOWERS_MAX: u32 = 1 << 20;

/// Whether an id stands for a role.
pub(crate) const fn is_role(peer: PeerId) -> bool {
    peer.0 == LEADER.0 || peer.0.wrapping_sub(FOLLOWER_FIRST.0) < FOLLOWERS_MAX
}
