//! The answers to this node's requests, and the requests that get none.

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Reject, Time};

use super::operation::LookupPurpose;
use super::{Kademlia, NODES_MAX, Request, RequestKind, StoredEntry, Timer};
use crate::overlay::{Id, Node, Quorum, Read};

impl Kademlia {
    /// Removes the request that `from` answers, if `is_expected` accepts its kind.
    pub(super) fn take_request(
        &mut self,
        number: u32,
        from: PeerId,
        is_expected: impl Fn(RequestKind) -> bool,
    ) -> Option<Request> {
        let request = self.requests.take(number, from, is_expected)?;
        if self.requests.all().is_empty() {
            // An idle node needs no memory for requests.
            self.requests.clear();
        }
        Some(request)
    }

    /// Whether a page of entries from a peer is invalid.
    pub(super) fn has_fault(&self, key: Id, after: Option<Id>, page: &[StoredEntry]) -> bool {
        page.iter().any(|stored| !(1..=Quorum::REPLICAS_MAX).contains(&stored.replicas))
            || self.store.fault(key, after, page.iter().map(|stored| &stored.entry)).is_some()
    }

    pub(super) fn on_nodes(
        &mut self,
        now: Time,
        from: PeerId,
        request: u32,
        nodes: &[Node],
        out: &mut Out<Self>,
    ) {
        let Some(request) =
            self.take_request(request, from, |kind| matches!(kind, RequestKind::FindNode(_)))
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        if let RequestKind::FindNode(id) = request.kind
            && self.add_nodes(now, &request, id, nodes, out)
        {
            self.continue_lookup(now, id, out);
        }
    }

    pub(super) fn on_values(
        &mut self,
        now: Time,
        from: PeerId,
        request: u32,
        values: Vec<StoredEntry>,
        nodes: &[Node],
        out: &mut Out<Self>,
    ) {
        let Some(request) =
            self.take_request(request, from, |kind| matches!(kind, RequestKind::FindValue(_)))
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::FindValue(id) = request.kind else { return };
        if let Some(LookupPurpose::Get { read, .. }) =
            self.operation(id).map(|operation| &operation.purpose)
            && let Read { key, after, .. } = **read
            && self.has_fault(key, after, &values)
        {
            out.reject(from, Reject::ValueForm);
            return self.on_request_failed(now, &request, false, out);
        }
        if self.add_nodes(now, &request, id, nodes, out) {
            self.on_reply(now, id, request.node, values, out);
            self.continue_lookup(now, id, out);
        }
    }

    /// Adds the nodes of an answer to the lookup that sent the request. Returns false if that
    /// lookup has ended or the nodes are invalid.
    fn add_nodes(
        &mut self,
        now: Time,
        request: &Request,
        id: u32,
        nodes: &[Node],
        out: &mut Out<Self>,
    ) -> bool {
        let own = self.node;
        let Some(operation) = self.operations.iter_mut().find(|operation| operation.id == id)
        else {
            self.on_contact_seen(now, request.node, out);
            return false;
        };
        let target = operation.lookup.target();
        let is_other =
            |node: &Node| node.id != own.id && node.peer != own.peer && node.id != request.node.id;
        let is_sorted = nodes.is_sorted_by(|a, b| a.id.is_closer(b.id, target));
        if nodes.len() > NODES_MAX || !is_sorted || !nodes.iter().all(is_other) {
            out.reject(request.node.peer, Reject::QueryList);
            self.on_request_failed(now, request, false, out);
            return false;
        }
        operation.lookup.on_answered(request.node.id, nodes);
        self.on_contact_seen(now, request.node, out);
        true
    }

    pub(super) fn on_stored(
        &mut self,
        now: Time,
        from: PeerId,
        request: u32,
        is_kept: bool,
        out: &mut Out<Self>,
    ) {
        let is_store = |kind| matches!(kind, RequestKind::Replicate | RequestKind::Store(_));
        let Some(request) = self.take_request(request, from, is_store) else {
            return out.reject(from, Reject::Unsolicited);
        };
        self.on_contact_seen(now, request.node, out);
        if let RequestKind::Store(id) = request.kind {
            self.on_write_answered(id, is_kept, false, out);
        }
    }

    /// A request has failed: it timed out, its receiver cannot be reached, or the answer was
    /// invalid.
    fn on_request_failed(
        &mut self,
        now: Time,
        request: &Request,
        timed_out: bool,
        out: &mut Out<Self>,
    ) {
        if let Some(contact) = self.table.on_failed(request.node, &self.bucket_params) {
            self.ping(now, contact, out);
        }
        match request.kind {
            RequestKind::FindNode(id) | RequestKind::FindValue(id) => {
                if let Some(operation) = self.operation(id) {
                    operation.lookup.on_failed(request.node.id, timed_out);
                    self.continue_lookup(now, id, out);
                }
            }
            RequestKind::Ping | RequestKind::Replicate => {}
            RequestKind::Store(id) => self.on_write_answered(id, false, timed_out, out),
        }
    }

    pub(super) fn on_request_timer(&mut self, now: Time, out: &mut Out<Self>) {
        // `timer_at` is cleared at the end, so that new requests do not set the timer as well.
        while let Some(request) = self.requests.pop_expired(now) {
            self.on_request_failed(now, &request, true, out);
        }
        self.requests.timer_at = None;
        if let Some(at) = self.requests.timer_to_set() {
            out.set(Timer::Request, at);
        }
    }

    /// A peer cannot be reached: all requests to it have failed.
    pub(super) fn on_peer_down(&mut self, now: Time, peer: PeerId, out: &mut Out<Self>) {
        // The loop is bounded, because a failure can cause a new request to the same peer.
        for _ in 0..self.requests.all().len() {
            let Some(request) = self.requests.pop_to(peer) else { return };
            self.on_request_failed(now, &request, false, out);
        }
    }
}
