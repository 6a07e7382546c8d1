//! Reads and writes with quorums (DeCandia et al. 2007, "Dynamo", section 4.5): of N replicas, R or
//! W must answer. After a read, this node sends the latest entries to the replicas that lack them
//! (read repair).

use alloc::vec::Vec;

use synod_machine::{Out, PeerId, Reject, Time};

use super::lookup::{LookupPurpose, Replicas};
use super::message::Message;
use super::{Chord, Event, RequestKind};
use crate::overlay::store::combine_pages;
use crate::overlay::{
    Cost, ENTRIES_MAX, ENTRY_BYTES_MAX, Entry, Failure, Id, Node, QueryId, Quorum, Read,
};

/// The state of a read or write.
#[derive(Debug)]
pub(super) struct QuorumState {
    query: QueryId,
    quorum: Quorum,
    /// What to read, or `None` for a write.
    read: Option<Read>,
    /// The entry to write, or the latest entries that were read.
    entries: Vec<Entry>,
    replicas: Vec<(Node, Reply)>,
    /// How often replicas were looked up.
    lookups: u8,
    /// Whether the host has received the result.
    is_answered: bool,
}

/// What is known of a replica's answer.
#[derive(Debug, PartialEq)]
enum Reply {
    /// The replica returned these entries, or has stored the written entry.
    Done(Vec<Entry>),
    /// The replica did not answer, or its answer was invalid.
    Failed,
    /// The answer is outstanding.
    Pending,
    /// The replica has no room for the entry.
    Refused,
}

/// How often replicas are looked up, including the first time, if too few of them answer.
const LOOKUPS_MAX: u8 = 3;

impl QuorumState {
    const fn new(query: QueryId, quorum: Quorum, read: Option<Read>, entries: Vec<Entry>) -> Self {
        Self { query, quorum, read, entries, replicas: Vec::new(), lookups: 0, is_answered: false }
    }

    /// Returns the replicas whose replies match.
    fn nodes(&self, is_match: impl Fn(&Reply) -> bool) -> impl Iterator<Item = Node> {
        self.replicas.iter().filter(move |(_, reply)| is_match(reply)).map(|(node, _)| *node)
    }

    /// Reports the result to the host, unless it has one already: the number of replicas that
    /// answered, or a failure.
    pub(super) fn answer(&mut self, result: Result<u8, Failure>, cost: Cost, out: &mut Out<Chord>) {
        if core::mem::replace(&mut self.is_answered, true) {
            return;
        }
        let query = self.query;
        out.emit(match self.read {
            Some(_) => Event::Got { query, result: result.map(|_| self.entries.clone()), cost },
            None => Event::Put { query, result, cost },
        });
    }
}

impl Chord {
    pub(crate) fn read(&mut self, now: Time, query: QueryId, read: Read, out: &mut Out<Self>) {
        self.start_quorum(
            now,
            read.key,
            QuorumState::new(query, read.quorum, Some(read), Vec::new()),
            out,
        );
    }

    pub(super) fn on_put(
        &mut self,
        now: Time,
        query: QueryId,
        key: Id,
        entry: Entry,
        quorum: Quorum,
        out: &mut Out<Self>,
    ) {
        self.start_quorum(now, key, QuorumState::new(query, quorum, None, [entry].into()), out);
    }

    fn start_quorum(&mut self, now: Time, key: Id, mut state: QuorumState, out: &mut Out<Self>) {
        let is_too_long = state.entries.iter().any(|entry| entry.value.len() > ENTRY_BYTES_MAX);
        let too_few = Failure::TooFew { got: 0, expected: state.quorum.needed() };
        if let Some(failure) = self.admit_request().err().or(is_too_long.then_some(too_few)) {
            return state.answer(Err(failure), Cost::default(), out);
        }
        let id = self.new_lookup(key, state.quorum.replicas(), None, LookupPurpose::Quorum(state));
        self.continue_lookup(now, id, out);
    }

    /// The lookup of the replicas, or of the nodes that replace failed ones, has ended: sends them
    /// the read or write.
    pub(super) fn on_replicas(
        &mut self,
        now: Time,
        index: usize,
        result: Result<Replicas, Failure>,
        out: &mut Out<Self>,
    ) {
        let lookup = &mut self.lookups[index];
        let id = lookup.id;
        let key = lookup.key;
        let LookupPurpose::Quorum(state) = &mut lookup.purpose else { return };
        let (owner, mut new) = match result {
            Ok(replicas) => replicas,
            Err(failure) if state.lookups == 0 => return self.end_quorum(index, failure, out),
            Err(_) => {
                // There are no replacements, so replicas are not looked up again.
                state.lookups = LOOKUPS_MAX;
                return self.check_quorum(now, id, out);
            }
        };
        state.lookups += 1;
        new.insert(0, owner);
        new.retain(|node| state.replicas.iter().all(|(known, _)| known != node));
        state.replicas.extend(new.iter().map(|node| (*node, Reply::Pending)));
        let own = self.ring.own.id;
        let remote = new.iter().filter(|node| node.id != own).count() as u32;
        lookup.cost.add(Cost { messages: remote, asked: remote, ..Cost::default() });
        let read = state.read;
        let written = state.entries.clone();
        for node in new {
            match read {
                Some(read) if node.id == own => {
                    self.set_reply(id, node, Reply::Done(self.page(now, key, read.after)))
                }
                Some(read) => self.send_request(now, node, RequestKind::Fetch(id), out, |number| {
                    match read.after {
                        Some(after) => Message::FetchAfter { number, key, after },
                        None => Message::Fetch { number, key },
                    }
                }),
                None if node.id == own => {
                    let is_stored = self.store_entries(now, node.peer, key, &written);
                    self.set_reply(id, node, write_reply(is_stored));
                }
                None => {
                    let store = |number| Message::Store { number, key, entries: written.clone() };
                    self.send_request(now, node, RequestKind::Store(id), out, store);
                }
            }
        }
        self.check_quorum(now, id, out);
    }

    fn set_reply(&mut self, id: u32, node: Node, reply: Reply) {
        let Some(LookupPurpose::Quorum(state)) = self.lookup(id).map(|lookup| &mut lookup.purpose)
        else {
            return;
        };
        if let Reply::Done(entries) = &reply {
            state.entries = combine_pages([&state.entries[..], entries].concat(), |entry| entry);
        }
        if let Some(replica) = state.replicas.iter_mut().find(|(replica, _)| *replica == node) {
            replica.1 = reply;
        }
    }

    fn page(&self, now: Time, key: Id, after: Option<Id>) -> Vec<Entry> {
        self.store.live(now, key, after).take(ENTRIES_MAX).map(|(entry, _)| entry.clone()).collect()
    }

    pub(super) fn on_fetch(
        &self,
        now: Time,
        from: PeerId,
        number: u32,
        key: Id,
        after: Option<Id>,
        out: &mut Out<Self>,
    ) {
        out.send(from, Message::Fetched { number, entries: self.page(now, key, after) });
    }

    pub(super) fn on_fetched(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        entries: Vec<Entry>,
        out: &mut Out<Self>,
    ) {
        let Some(request) =
            self.requests.take(number, from, |kind| matches!(kind, RequestKind::Fetch(_)))
        else {
            return out.reject(from, Reject::Unsolicited);
        };
        let RequestKind::Fetch(id) = request.kind else { return };
        let Some(LookupPurpose::Quorum(QuorumState { read: Some(read), .. })) =
            self.lookup(id).map(|lookup| &lookup.purpose)
        else {
            return;
        };
        let Read { key, after, .. } = *read;
        let fault = self.store.fault(key, after, entries.iter());
        fault.into_iter().for_each(|reason| out.reject(from, reason));
        self.set_reply(
            id,
            request.node,
            if fault.is_some() { Reply::Failed } else { Reply::Done(entries) },
        );
        self.check_quorum(now, id, out);
    }

    pub(super) fn on_stored(
        &mut self,
        now: Time,
        from: PeerId,
        number: u32,
        kept: bool,
        out: &mut Out<Self>,
    ) {
        let is_store = |kind| {
            matches!(kind, RequestKind::HandOver | RequestKind::ReadRepair | RequestKind::Store(_))
        };
        let Some(request) = self.requests.take(number, from, is_store) else {
            return out.reject(from, Reject::Unsolicited);
        };
        if matches!(request.kind, RequestKind::HandOver) {
            self.on_handed_over(now, out);
        } else if let RequestKind::Store(id) = request.kind {
            self.set_reply(id, request.node, write_reply(kept));
            self.check_quorum(now, id, out);
        }
    }

    pub(super) fn on_replica_failed(
        &mut self,
        now: Time,
        id: u32,
        node: Node,
        is_unanswered: bool,
        out: &mut Out<Self>,
    ) {
        if let Some(lookup) = self.lookup(id) {
            lookup.cost.timeouts += u32::from(is_unanswered);
        }
        self.set_reply(id, node, Reply::Failed);
        self.check_quorum(now, id, out);
    }

    /// Reports the result to the host as soon as the quorum is reached, and ends the lookup when no
    /// answer is outstanding.
    fn check_quorum(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let Some(index) = self.lookup_index(id) else { return };
        let lookup = &mut self.lookups[index];
        let LookupPurpose::Quorum(state) = &mut lookup.purpose else { return };
        let done = state.nodes(|reply| matches!(reply, Reply::Done(_))).count() as u8;
        let is_pending = state.nodes(|reply| *reply == Reply::Pending).next().is_some();
        let expected = state.quorum.needed();
        // A read that has found nothing waits for all replicas: one of the others may have an
        // entry.
        let waits = state
            .read
            .is_some_and(|read| state.entries.is_empty() || read.is_complete && is_pending);
        if done >= expected && !waits {
            state.answer(Ok(done), lookup.cost, out);
        }
        if is_pending {
            return;
        }
        let failed: Vec<Id> =
            state.nodes(|reply| *reply == Reply::Failed).map(|node| node.id).collect();
        let may_replace = done < expected && state.lookups < LOOKUPS_MAX && !failed.is_empty();
        if may_replace && self.replace_replicas(now, index, &failed, out) {
            return;
        }
        self.read_repair(now, index, out);
        self.end_quorum(
            index,
            if done < expected {
                Failure::TooFew { got: done, expected }
            } else {
                Failure::NotFound
            },
            out,
        );
    }

    /// Sends the latest entries to the replicas that answered without them (read repair; Dynamo,
    /// section 5).
    fn read_repair(&mut self, now: Time, index: usize, out: &mut Out<Self>) {
        let LookupPurpose::Quorum(state @ QuorumState { read: Some(Read { key, .. }), .. }) =
            &self.lookups[index].purpose
        else {
            return;
        };
        let key = *key;
        let entries = state.entries.clone();
        let outdated: Vec<Node> =
            state.nodes(|reply| matches!(reply, Reply::Done(own) if *own != entries)).collect();
        for node in outdated {
            if node.id == self.ring.own.id {
                self.store_entries(now, node.peer, key, &entries);
            } else {
                let store = |number| Message::Store { number, key, entries: entries.clone() };
                self.send_request(now, node, RequestKind::ReadRepair, out, store);
            }
        }
    }

    /// Ends a read or write. Reports the failure if the host has no result yet.
    fn end_quorum(&mut self, index: usize, failure: Failure, out: &mut Out<Self>) {
        let lookup = self.remove_lookup(index);
        if let LookupPurpose::Quorum(mut state) = lookup.purpose {
            state.answer(Err(failure), lookup.cost, out);
        }
    }
}

const fn write_reply(is_stored: bool) -> Reply {
    if is_stored { Reply::Done(Vec::new()) } else { Reply::Refused }
}
