//! Recursive lookups: each node on the path forwards the lookup, and the last one answers the node
//! that started it.
//!
//! A recursive lookup ends like an iterative one: this node checks that the owner is alive. If the
//! owner has failed, the lookup continues iteratively.

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Reject, Rng, Time};

use super::Chord;
use super::RequestKind;
use super::lookup::{LookupPurpose, replicas_fault};
use super::message::{HOPS_MAX, Message};
use super::ring::NextHop;
use crate::overlay::{Failure, Id, Node, Quorum};

/// How often a recursive lookup is attempted.
const ATTEMPTS_MAX: u8 = 3;
/// The timeout of a recursive lookup, as a multiple of the timeout of a single request.
const TIMEOUT_FACTOR: u32 = 4;

/// The fields of [`Message::Route`].
pub(super) struct Route {
    pub(super) token: u64,
    pub(super) origin: Node,
    pub(super) key: Id,
    pub(super) count: u8,
    pub(super) hops: u8,
}

/// The fields of [`Message::Routed`].
pub(super) struct Routed {
    pub(super) token: u64,
    pub(super) hops: u8,
    pub(super) node: Node,
    pub(super) more: Vec<Node>,
}

impl Chord {
    /// Starts an attempt of a recursive lookup. Each attempt takes another first hop.
    pub(super) fn send_route(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let Some(index) = self.lookup_index(id) else { return };
        let lookup = &mut self.lookups[index];
        let hop = self.ring.next_hop(lookup.key, lookup.count, &lookup.avoid);
        let NextHop::Forward(node) = hop else {
            let replicas = self.ring.replicas(hop, lookup.count, &lookup.avoid);
            return self.on_path_end(now, id, replicas.ok_or(Failure::Silence), out);
        };
        let token = self.config.rng.draw(Rng::next_u64);
        lookup.avoid.push(node.id);
        lookup.cost.messages += 1;
        lookup.cost.asked += 1;
        let origin = self.ring.own;
        let key = lookup.key;
        let count = lookup.count;
        self.requests.add(
            node,
            RequestKind::Route(id, token),
            0,
            now + self.request_timeout * TIMEOUT_FACTOR,
        );
        self.set_expire_timer(out);
        out.send(node.peer, Message::Route { token, origin, key, count, hops: 0 });
    }

    pub(super) fn on_route(&mut self, from: PeerId, route: Route, out: &mut Out<Self>) {
        let Route { token, origin, key, count, hops } = route;
        if hops >= HOPS_MAX {
            return out.reject(from, Reject::QueryHops);
        }
        if count == 0 || count > Quorum::REPLICAS_MAX {
            return out.reject(from, Reject::QueryList);
        }
        if hops == 0 && origin.peer != from || self.ring.is_inconsistent(&origin) {
            return out.reject(from, Reject::NodeForeign);
        }
        if !self.is_member() {
            // The lookup times out at its origin, which tries another path.
            return;
        }
        let hops = hops + 1;
        let hop = self.ring.next_hop(key, count, &[]);
        if let NextHop::Forward(node) = hop {
            // The next node would blame this one for a path that is too long.
            if hops < HOPS_MAX {
                out.send(node.peer, Message::Route { token, origin, key, count, hops });
            }
            return;
        }
        if let Some((node, more)) = self.ring.replicas(hop, count, &[]) {
            out.send(origin.peer, Message::Routed { token, hops, node, more });
        }
    }

    pub(super) fn on_routed(
        &mut self,
        now: Time,
        from: PeerId,
        routed: Routed,
        out: &mut Out<Self>,
    ) {
        let Routed { token, hops, node, more } = routed;
        let is_answered = |kind| matches!(kind, RequestKind::Route(_, sent) if sent == token);
        let Some(request) = self.requests.remove(|request| is_answered(request.kind)) else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::Route(id, _) = request.kind else { return };
        let Some(lookup) = self.lookups.iter_mut().find(|lookup| lookup.id == id) else { return };
        let reason =
            replicas_fault(&node, &more, lookup.count, |node| self.ring.is_inconsistent(node));
        let reason = reason.or((hops == 0 || hops > HOPS_MAX).then_some(Reject::QueryHops));
        if let Some(reason) = reason {
            out.reject(from, reason);
            return self.on_route_failed(now, id, out);
        }
        lookup.cost.hops = u32::from(hops);
        // All nodes on the path but the last one forwarded the lookup.
        lookup.cost.messages += u32::from(hops) - 1;
        lookup.cost.asked += u32::from(hops) - 1;
        // The first hops of failed attempts were avoided only to try other paths.
        lookup.avoid.clear();
        self.on_path_end(now, id, Ok((node, Vec::new())), out);
    }

    /// An attempt timed out or its answer was invalid: tries again.
    pub(super) fn on_route_failed(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let Some(lookup) = self.lookup(id) else { return };
        lookup.cost.timeouts += 1;
        let LookupPurpose::Recursive(_, attempts) = &mut lookup.purpose else { return };
        *attempts += 1;
        if *attempts >= ATTEMPTS_MAX {
            return self.on_path_end(now, id, Err(Failure::Silence), out);
        }
        self.send_route(now, id, out);
    }
}
