//! The role of a leaf: it stays attached to enough superpeers, which know what it shares.

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Reject, Time};

use super::{Message, Role, Superpeer, Timer, is_silent};
use crate::overlay::Node;

/// The attachment of a leaf to a superpeer.
#[derive(Debug)]
pub(super) struct Attachment {
    pub(super) node: Node,
    pub(super) last_heard: Time,
    /// Whether the superpeer has accepted this leaf.
    pub(super) is_accepted: bool,
    /// Whether the superpeer has confirmed all of this leaf's items.
    pub(super) is_registered: bool,
    /// The superpeer that the leaf leaves once this one has confirmed all items.
    pub(super) replaces: Option<PeerId>,
}

/// A leaf without a superpeer looks for one this many times per heartbeat.
const SEEKS_PER_HEARTBEAT: u32 = 8;

/// On average, a leaf with enough superpeers looks for others at one in this many heartbeats, to
/// tell its superpeers of them.
const SEEK_ONE_IN: u64 = 4;

impl Superpeer {
    /// Drops silent superpeers, registers all items again with superpeers that lack some, and pings
    /// the others.
    pub(super) fn on_leaf_heartbeat(&mut self, now: Time, out: &mut Out<Self>) {
        let heartbeat = self.params.beat;
        let Role::Leaf(attachments) = &mut self.role else { return };
        let mut silent = Vec::new();
        let mut unregistered = Vec::new();
        for Attachment { node, last_heard, is_accepted, is_registered, .. } in attachments {
            if is_silent(now, *last_heard, *is_accepted, heartbeat) {
                silent.push(node.peer);
            } else if *is_accepted && *is_registered {
                out.send(node.peer, Message::Ping);
            } else if *is_accepted {
                unregistered.push(node.peer);
            }
        }
        for peer in silent {
            self.remove_superpeer(peer);
            self.forget_superpeer(peer);
            self.retry_searches(now, peer, out);
        }
        unregistered.into_iter().for_each(|peer| self.register_items(peer, out));
        if self.params.rng.below(SEEK_ONE_IN) == 0 {
            self.seek(out);
        }
        self.maintain_attachments(now, out);
    }

    /// Looks for superpeers if there are too few. Promotes the leaf to superpeer if it has found
    /// none for too long.
    pub(super) fn maintain_attachments(&mut self, now: Time, out: &mut Out<Self>) {
        self.attach(now, out);
        let Role::Leaf(attachments) = &self.role else { return };
        if attachments.len() < self.params.redundancy {
            self.seek(out);
        }
        if self.should_promote(now) {
            return self.promote(now, out);
        }
        self.set_leaf_timer(now, out);
    }

    pub(super) fn set_leaf_timer(&self, now: Time, out: &mut Out<Self>) {
        let Role::Leaf(attachments) = &self.role else { return };
        let is_attached = attachments.iter().any(|attachment| attachment.is_accepted);
        let soon = now + self.params.beat / SEEKS_PER_HEARTBEAT;
        let next = if is_attached { self.heartbeats.next_tick(now) } else { soon };
        out.set(Timer::Beat, next);
    }

    /// Attaches to the latest known superpeers until there are enough.
    pub(super) fn attach(&mut self, now: Time, out: &mut Out<Self>) {
        let Role::Leaf(attachments) = &self.role else { return };
        let missing = self.params.redundancy.saturating_sub(attachments.len());
        let is_new =
            |node: &&Node| attachments.iter().all(|attachment| attachment.node.peer != node.peer);
        let known = self.known_superpeers.iter().rev();
        let new: Vec<Node> = known.filter(is_new).take(missing).copied().collect();
        new.into_iter().for_each(|node| self.attach_to(now, node, None, out));
    }

    pub(super) fn attach_to(
        &mut self,
        now: Time,
        node: Node,
        replaces: Option<PeerId>,
        out: &mut Out<Self>,
    ) {
        let Role::Leaf(attachments) = &mut self.role else { return };
        attachments.push(Attachment {
            node,
            last_heard: now,
            is_accepted: false,
            is_registered: false,
            replaces,
        });
        self.register_items(node.peer, out);
    }

    /// Registers all shared items, which also asks the superpeer to accept this leaf.
    fn register_items(&self, to: PeerId, out: &mut Out<Self>) {
        let node = self.params.own;
        self.shared
            .pages()
            .for_each(|(is_first, items)| out.send(to, Message::Attach { node, is_first, items }));
    }

    /// A superpeer accepts this leaf or answers its ping. A sender that is not one of this leaf's
    /// superpeers is told so with `Leave`.
    pub(super) fn on_attached(
        &mut self,
        now: Time,
        from: PeerId,
        digest: u64,
        out: &mut Out<Self>,
    ) {
        let own_digest = self.shared.digest();
        let attachment = match &mut self.role {
            Role::Leaf(attachments) => {
                attachments.iter_mut().find(|attachment| attachment.node.peer == from)
            }
            Role::Superpeer(_) => None,
        };
        let Some(attachment) = attachment else {
            out.reject(from, Reject::Unsolicited);
            return out.send(from, Message::Leave);
        };
        let is_new = !attachment.is_accepted;
        attachment.last_heard = now;
        attachment.is_accepted = true;
        attachment.is_registered = digest == own_digest;
        let replaced = attachment.replaces.take_if(|_| digest == own_digest);
        if let Some(old) = replaced.filter(|old| self.remove_superpeer(*old)) {
            self.forget_superpeer(old);
            out.send(old, Message::Leave);
        }
        if is_new {
            self.promote_at = None;
            out.set(Timer::Beat, self.heartbeats.next_tick(now));
        }
    }

    /// Drops a superpeer that has not answered a query.
    pub(super) fn drop_superpeer(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        let Role::Leaf(_) = &self.role else { return };
        if self.remove_superpeer(peer) {
            self.forget_superpeer(peer);
            out.send(peer, Message::Leave);
            self.maintain_attachments(now, out);
        }
    }
}
