//! The choice of superpeers. There is no vote: each peer decides for itself, based on what it
//! observes.
//!
//! - *Promotion*: a leaf that finds no superpeer becomes one after a delay. So does a leaf that has
//!   too few, because all others are full. The delay is shorter for more capable peers and for
//!   those that have been online longer, so the best candidates are promoted first.
//! - *Demotion*: a superpeer with few leaves becomes a leaf if neighbours with more capacity have
//!   room for it and all its leaves. A superpeer with too little capacity does so with any number
//!   of leaves. The most capable superpeer of a neighbourhood therefore always stays, even if all
//!   decide at the same time. `consolidation.rs` takes the leaves from those that are not needed.
//! - *No oscillation*: a superpeer keeps its role for a minimum time, and is only demoted if there
//!   is room elsewhere. A leaf is only promoted if it finds none.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Out, Time};

use super::superpeer_role::SuperpeerState;
use super::{Message, NODES_MAX, Role, Superpeer, Timer};
use crate::overlay::Node;

/// When a peer is promoted to superpeer or demoted to leaf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionRule {
    /// The minimum capacity of a regular superpeer. A peer with less is one only if there is no
    /// other.
    pub capacity_min: u32,
    /// A leaf that finds no superpeer is promoted after one to two times this delay. With a low
    /// capacity or a short uptime, it waits several times as long.
    pub claim_wait: Duration,
    /// A superpeer with fewer leaves than this may be demoted.
    pub leaves_low: u16,
    /// The minimum time for which a promoted peer stays a superpeer.
    pub role_min: Duration,
    /// The uptime below which a leaf waits longer for its promotion.
    pub uptime_min: Duration,
}

impl ElectionRule {
    /// The default rule.
    pub const DEFAULT: Self = Self {
        // In kilobytes a second. LimeWire's ultrapeers needed 15 downstream and 10 upstream.
        capacity_min: 32,
        // Four requests for superpeers at the default heartbeat.
        claim_wait: Duration::from_secs(5),
        leaves_low: 5, // A sixth of the default `leaves_max`.
        // Four times as long as it takes to notice a failed superpeer.
        role_min: Duration::from_secs(120),
        // LimeWire required an hour, which is too long for a test network.
        uptime_min: Duration::from_secs(600),
    };
}

/// A leaf that has a superpeer waits longer for its promotion, by this many times `claim_wait`.
const ATTACHED_EXTRA_WAITS: u32 = 7;
/// A leaf with a short uptime waits longer for its promotion, by this many times `claim_wait`.
const YOUNG_EXTRA_WAITS: u32 = 3;
/// A leaf with a low capacity waits longer for its promotion, by this many times `claim_wait`.
const WEAK_EXTRA_WAITS: u32 = 12;

impl Superpeer {
    /// Whether this leaf becomes a superpeer now. The delay is drawn when the leaf first finds
    /// itself without a superpeer, but not in the first `claim_wait` of its role.
    pub(super) fn should_promote(&mut self, now: Time) -> bool {
        let rule = self.params.election;
        let Role::Leaf(attachments) = &self.role else { return false };
        let accepted = attachments.iter().filter(|attachment| attachment.is_accepted).count();
        let lacks_room = accepted < self.params.redundancy
            && self.found_full_at.is_some_and(|at| now.since(at) < 2 * self.params.beat);
        if (accepted > 0 && !lacks_room) || now.since(self.role_since) < rule.claim_wait {
            self.promote_at = None;
            return false;
        }
        let is_weak = self.params.capacity < rule.capacity_min;
        let is_young = now.since(self.started_at) < rule.uptime_min;
        let factor = 1
            + if accepted > 0 { ATTACHED_EXTRA_WAITS } else { 0 }
            + if is_weak { WEAK_EXTRA_WAITS } else { 0 }
            + if is_young { YOUNG_EXTRA_WAITS } else { 0 };
        let wait = rule.claim_wait * factor;
        let rng = &mut self.params.rng;
        let at = *self
            .promote_at
            .get_or_insert_with(|| now + wait + Duration::from_nanos(rng.below(nanos(wait))));
        now >= at
    }

    /// Whether this superpeer becomes a leaf now.
    pub(super) fn should_demote(&self, now: Time) -> bool {
        let rule = self.params.election;
        let Role::Superpeer(superpeer) = &self.role else { return false };
        let leaves = superpeer.leaves(self.params.own.peer).count();
        let is_weak = self.params.capacity < rule.capacity_min;
        let is_needed = leaves >= usize::from(rule.leaves_low) && !is_weak;
        let hosts = superpeer.room_above(self.params.own, self.params.capacity);
        // Its leaves need their redundancy, and so will this peer. Else one would step up again.
        let hosts_min = self.params.redundancy.min(self.params.degree);
        let has_room =
            hosts.len() >= hosts_min && hosts.iter().sum::<usize>() >= leaves + hosts_min;
        !is_needed && has_room && now.since(self.role_since) >= rule.role_min
    }

    pub(super) fn promote(&mut self, now: Time, out: &mut Out<Self>) {
        self.resign(out);
        self.role = Role::Superpeer(Box::default());
        self.promote_at = None;
        self.role_since = now;
        self.start_superpeer(now, out);
    }

    pub(super) fn demote(&mut self, now: Time, out: &mut Out<Self>) {
        let hosts = self.resign(out);
        self.role = Role::Leaf(Vec::new());
        self.role_since = now;
        self.add_known_superpeers(&hosts);
        self.maintain_attachments(now, out);
    }

    /// Gives up this peer's role and ends its searches, before it ends for good.
    pub(crate) fn leave(&mut self, out: &mut Out<Self>) {
        self.resign(out);
        for query in self.searches.queries_by_state(|_| true) {
            self.stop(query, out);
        }
    }

    /// Tells the others that this peer gives up its role. A superpeer sends its leaves to the
    /// neighbours with the most room, and returns these.
    fn resign(&self, out: &mut Out<Self>) -> Vec<Node> {
        match &self.role {
            Role::Leaf(attachments) => {
                let to = attachments.iter().map(|attachment| attachment.node.peer).collect();
                out.broadcast(to, Message::Leave);
                Vec::new()
            }
            Role::Superpeer(superpeer) => {
                let mut hosts = superpeer.neighbours_by_room();
                out.broadcast(hosts.iter().map(|node| node.peer).collect(), Message::Leave);
                hosts.truncate(NODES_MAX);
                let leaves = superpeer.leaves(self.params.own.peer).collect();
                out.broadcast(leaves, Message::Refused(hosts.clone()));
                hosts
            }
        }
    }

    /// Registers this peer's own items, and connects to other superpeers.
    fn start_superpeer(&mut self, now: Time, out: &mut Out<Self>) {
        let mut superpeer = Box::new(SuperpeerState::default());
        let items = self.shared.0.clone();
        superpeer
            .catalogue
            .register(now, self.params.own, true, items)
            .expect("shared items have the same limit");
        self.role = Role::Superpeer(superpeer);
        self.link_missing(now, out);
        out.set(Timer::Beat, self.heartbeats.next_tick(now));
    }
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX).max(1)
}
