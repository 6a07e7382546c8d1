//! Gathers the leaves at as few superpeers as can hold them.
//!
//! Many peers promote themselves at the same time after a cold start, a failure or a partition.
//! Each of them makes every query dearer. So a superpeer with room invites the leaves of its less
//! capable neighbours. Leaves only move up this ranking, so the moves end, and the superpeers at
//! its bottom become empty and step down. A leaf leaves its old superpeer only when the new one has
//! all its items, so they can be found all the time.

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Time};

use super::{Message, Params, Role, Superpeer};
use crate::gossip::shuffle_front;
use crate::overlay::Node;

/// Invitations leave one in this many of a superpeer's places free, for leaves that arrive or have
/// lost their superpeer.
const SPARE_ONE_IN: u16 = 10;
/// The longest pause between invitations that bring no leaf, in heartbeats. In a small network, the
/// invited leaves may all be attached to this superpeer already.
const PAUSE_MAX: u8 = 16;

/// When a superpeer invites leaves.
#[derive(Debug, Default)]
pub(super) struct Invitations {
    /// The number of leaves at the last invitation.
    leaves: u16,
    /// The heartbeats between the last invitation and the next, and how many of them are left.
    pause: u8,
    left: u8,
}

impl Invitations {
    /// Counts a heartbeat at which the superpeer has this many leaves.
    fn is_due(&mut self, leaves: u16) -> bool {
        if core::mem::replace(&mut self.leaves, leaves) != leaves {
            self.pause = 0;
            self.left = 0;
        }
        if let Some(left) = self.left.checked_sub(1) {
            self.left = left;
            return false;
        }
        self.left = self.pause / 2;
        self.pause = (self.pause + 1).min(2 * PAUSE_MAX);
        true
    }
}

impl Superpeer {
    /// Invites as many leaves as there is room for, from the least capable neighbours first.
    pub(super) fn invite_leaves(&mut self, out: &mut Out<Self>) {
        let Params { own, capacity, leaves_max, .. } = *self.params;
        let Role::Superpeer(superpeer) = &mut self.role else { return };
        let leaves = superpeer.leaves(own.peer).count() as u16;
        let spare = (leaves_max / SPARE_ONE_IN).max(1).min(leaves_max - 1);
        let mut room = (leaves_max - spare).saturating_sub(leaves);
        if room == 0 || !superpeer.invitations.is_due(leaves) {
            return;
        }
        for (peer, free) in superpeer.neighbours_below(own, capacity) {
            let count = leaves_max.saturating_sub(free).min(room);
            if count > 0 {
                room -= count;
                out.send(peer, Message::Invite(count));
            }
        }
    }

    /// Sends random leaves to a more capable neighbour.
    pub(super) fn on_invite(&mut self, from: PeerId, count: u16, out: &mut Out<Self>) {
        let Params { own, capacity, .. } = *self.params;
        let Role::Superpeer(superpeer) = &self.role else { return };
        let Some(host) = superpeer.neighbour_above(from, own, capacity) else { return };
        let mut leaves: Vec<PeerId> = superpeer.leaves(own.peer).collect();
        shuffle_front(&mut self.params.rng, &mut leaves, count.into());
        leaves.truncate(count.into());
        out.broadcast(leaves, Message::Move(host));
    }

    /// Asks another superpeer to accept this leaf in place of the sender.
    pub(super) fn on_move(&mut self, now: Time, from: PeerId, host: Node, out: &mut Out<Self>) {
        let Role::Leaf(attachments) = &self.role else { return };
        let has = |peer| attachments.iter().any(|attachment| attachment.node.peer == peer);
        let is_moving = attachments.len() > self.params.redundancy
            || attachments.iter().any(|attachment| attachment.replaces.is_some());
        if has(from) && !has(host.peer) && host.peer != self.params.own.peer && !is_moving {
            self.attach_to(now, host, Some(from), out);
        }
    }
}
