//! Operations: lookups with their purpose, and what happens when a lookup ends.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use synod_machine::{Out, Time};

use super::lookup::{Lookup, Next};
use super::message::{Message, StoredEntry};
use super::region::Region;
use super::{Defences, Event, Kademlia, RequestKind};
use crate::overlay::store::combine_pages;
use crate::overlay::{Cost, ENTRIES_MAX, Entry, Failure, Id, Node, QueryId, Quorum, Read};

/// The entries that one replica returned to a read.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    node: Id,
    entries: Vec<StoredEntry>,
}

/// What a lookup is for.
#[derive(Clone, Debug)]
pub(super) enum LookupPurpose {
    /// Reads entries for the host.
    Get { query: QueryId, read: Box<Read>, replies: Vec<Reply> },
    /// Joins the overlay.
    Join,
    /// Finds the closest nodes for the host.
    Lookup { query: QueryId },
    /// Finds the replicas of a value that the host publishes.
    Put { query: QueryId, quorum: Quorum, entry: StoredEntry },
    /// Refreshes a bucket.
    Refresh,
    /// Finds the nodes that must store these entries now.
    Republish { entries: Vec<StoredEntry> },
    /// Finds the nodes closest to a random id, to estimate the network's size.
    Sample,
    /// The lookup has ended. Waits until the `needed` replicas have confirmed the value; `pending`
    /// have not answered yet.
    Store { query: QueryId, needed: u8, confirmed: u8, pending: u8 },
}

/// A lookup and its purpose.
#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) id: u32,
    pub(super) purpose: LookupPurpose,
    pub(super) lookup: Lookup,
    /// The region, if a read or write has gone on into it.
    region: Option<Box<Region>>,
}

/// The width of a lookup for provider records or for this node's neighbours.
const NARROW_WIDTH: u8 = 8;

impl Kademlia {
    /// Starts a lookup with these nodes, which are sorted by their distance to the target.
    pub(super) fn start_lookup(
        &mut self,
        now: Time,
        target: Id,
        purpose: LookupPurpose,
        nodes: &[Node],
        out: &mut Out<Self>,
    ) {
        self.table.postpone_refresh(target, now + self.bucket_params.refresh);
        let width = self.lookup_width(target, &purpose).min(self.bucket_params.k);
        let lookup = Lookup::new(target, nodes, self.config.alpha, width);
        self.start_operation(now, purpose, lookup, None, out);
    }

    /// Runs a lookup under a new id, so that it gets no late answers to an earlier one.
    pub(super) fn start_operation(
        &mut self,
        now: Time,
        purpose: LookupPurpose,
        lookup: Lookup,
        region: Option<Box<Region>>,
        out: &mut Out<Self>,
    ) {
        self.last_operation = self.last_operation.wrapping_add(1);
        let id = self.last_operation;
        self.operations.push(Operation { id, purpose, lookup, region });
        self.continue_lookup(now, id, out);
    }

    /// Returns the number of closest nodes that must have answered before a lookup ends. The paper
    /// has k. This takes fewer: each node that is asked costs a connection,
    /// and a record has few replicas. The defences against Sybils need all k.
    fn lookup_width(&self, target: Id, purpose: &LookupPurpose) -> u8 {
        match purpose {
            LookupPurpose::Get { .. } | LookupPurpose::Put { .. }
                if self.defences() != Defences::default() =>
            {
                self.bucket_params.k
            }
            LookupPurpose::Get { read, .. } => read.quorum.replicas().max(NARROW_WIDTH),
            LookupPurpose::Lookup { .. } | LookupPurpose::Sample => self.bucket_params.k,
            LookupPurpose::Put { quorum, .. } => quorum.replicas().max(NARROW_WIDTH),
            LookupPurpose::Refresh if target != self.table.neighbourhood() => self.config.alpha,
            LookupPurpose::Join
            | LookupPurpose::Refresh
            | LookupPurpose::Republish { .. }
            | LookupPurpose::Store { .. } => NARROW_WIDTH,
        }
    }

    /// Looks up this node's neighbours, unless a bucket is being refreshed.
    pub(crate) fn refresh_neighbourhood(&mut self, now: Time, out: &mut Out<Self>) {
        if !core::mem::replace(&mut self.is_refreshing, true) {
            let target = self.table.neighbourhood();
            self.start_lookup(
                now,
                target,
                LookupPurpose::Refresh,
                &self.starting_nodes(target),
                out,
            );
        }
    }

    /// Returns the contacts to start a lookup with: the k closest ones without failures, or if
    /// there are none, the k closest.
    pub(super) fn starting_nodes(&self, target: Id) -> Vec<Node> {
        let k = usize::from(self.bucket_params.k);
        let responsive = self.table.closest(target, k, |contact| contact.failures == 0);
        if responsive.is_empty() { self.table.closest(target, k, |_| true) } else { responsive }
    }

    pub(super) fn operation(&mut self, id: u32) -> Option<&mut Operation> {
        self.operations.iter_mut().find(|operation| operation.id == id)
    }

    /// Queries the next nodes of a lookup, or ends the lookup if there are none.
    pub(super) fn continue_lookup(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let own = self.node;
        loop {
            let Some(operation) = self.operation(id) else { return };
            let next = operation.lookup.next();
            let target = operation.lookup.target();
            let page = if let LookupPurpose::Get { read, .. } = &operation.purpose
                && !operation.region.as_deref().is_some_and(Region::is_exploring)
            {
                Some(read.after)
            } else {
                None
            };
            match next {
                Next::Done => return self.on_lookup_ended(now, id, out),
                Next::Query(node) if page.is_some() => {
                    let message = |request| match page.flatten() {
                        Some(after) => Message::FindValueAfter {
                            request,
                            node: own,
                            key: target,
                            after: after.into(),
                        },
                        None => Message::FindValue { request, node: own, key: target },
                    };
                    self.send_request(now, node, RequestKind::FindValue(id), message, out);
                }
                Next::Query(node) => {
                    let message = |request| Message::FindNode { request, node: own, target };
                    self.send_request(now, node, RequestKind::FindNode(id), message, out);
                }
                Next::Wait => return,
            }
        }
    }

    fn remove_operation(&mut self, id: u32) -> Option<Operation> {
        let index = self.operations.iter().position(|operation| operation.id == id)?;
        let operation = self.operations.swap_remove(index);
        if self.operations.is_empty() {
            // An idle node needs no memory for operations.
            self.operations = Vec::new();
        }
        Some(operation)
    }

    fn on_lookup_ended(&mut self, now: Time, id: u32, out: &mut Out<Self>) {
        let Some(Operation { purpose, lookup, region, .. }) = self.remove_operation(id) else {
            return;
        };
        if let Some(region) = region {
            return self.on_region_lookup_ended(now, purpose, region, &lookup, out);
        }
        let is_for_records =
            matches!(purpose, LookupPurpose::Get { .. } | LookupPurpose::Put { .. });
        if !is_for_records || lookup_result(&lookup).is_err() {
            return self.finish_operation(now, purpose, lookup, out);
        }
        let Defences { detection, regions } = self.defences();
        if detection {
            let closest = self.closest_nodes(&lookup, usize::from(self.bucket_params.k));
            self.inspect(now, lookup.target(), &closest);
        }
        let reached = match &purpose {
            LookupPurpose::Get { read, replies, .. } if regions && !has_enough(read, replies) => {
                replies.iter().map(|reply| reply.node).collect()
            }
            LookupPurpose::Put { quorum, .. } if regions => {
                let replicas = self.closest_nodes(&lookup, usize::from(quorum.replicas()));
                replicas.iter().map(|node| node.id).collect()
            }
            _ => return self.finish_operation(now, purpose, lookup, out),
        };
        self.enter_region(now, purpose, lookup, reached, out);
    }

    /// Does what a lookup was for.
    pub(super) fn finish_operation(
        &mut self,
        now: Time,
        purpose: LookupPurpose,
        lookup: Lookup,
        out: &mut Out<Self>,
    ) {
        let cost = lookup.cost();
        let result = lookup_result(&lookup);
        match purpose {
            LookupPurpose::Get { query, read, replies } => {
                let result = result
                    .and_then(|()| self.finish_read(now, &lookup, read.quorum, &replies, out));
                out.emit(Event::Got { query, result, cost });
            }
            LookupPurpose::Join => self.on_joined(now, result, cost, out),
            LookupPurpose::Lookup { query } => {
                let result =
                    result.map(|()| self.closest_nodes(&lookup, usize::from(self.bucket_params.k)));
                out.emit(Event::Found { query, result, cost });
            }
            LookupPurpose::Put { query, quorum, entry } => match result {
                Ok(()) => self.write(now, query, quorum, entry, lookup, out),
                Err(failure) => out.emit(Event::Stored { query, result: Err(failure), cost }),
            },
            LookupPurpose::Refresh => {
                self.is_refreshing = false;
                self.refresh(now, out);
            }
            LookupPurpose::Republish { entries } => {
                let nodes = self.closest_nodes(&lookup, usize::from(Quorum::REPLICAS_MAX));
                for entry in entries {
                    let replicas = nodes.iter().take(usize::from(entry.replicas));
                    replicas
                        .for_each(|&node| self.replicate(now, node, lookup.target(), &entry, out));
                }
                self.republish_lookups -= 1;
                self.republish(now, out);
            }
            LookupPurpose::Sample => {
                let k = usize::from(self.bucket_params.k);
                let closest = result.ok().map(|()| self.closest_nodes(&lookup, k));
                self.on_sampled(now, lookup.target(), closest, out);
            }
            LookupPurpose::Store { .. } => {
                unreachable!("a write that stores its value must not run a lookup")
            }
        }
    }

    /// Returns the closest nodes that answered a lookup, including this node if it is one of them.
    pub(super) fn closest_nodes(&self, lookup: &Lookup, count: usize) -> Vec<Node> {
        let mut closest: Vec<Node> = lookup.answered().take(count).collect();
        let own = self.node;
        let target = lookup.target();
        let index = closest.partition_point(|node| node.id.xor(target) < own.id.xor(target));
        closest.insert(index, own);
        closest.truncate(count);
        closest
    }

    /// Starts a read. The entries that this node stores itself are the first reply.
    pub(crate) fn read(&mut self, now: Time, query: QueryId, read: Read, out: &mut Out<Self>) {
        if let Some(failure) = self.refusal() {
            return out.emit(Event::Got { query, result: Err(failure), cost: Cost::default() });
        }
        let entries: Vec<StoredEntry> =
            self.stored_entries(now, read.key, read.after).take(ENTRIES_MAX).collect();
        if ends_early(&read) && !entries.is_empty() && !self.defences().detection {
            return out.emit(Event::Got {
                query,
                result: for_host(entries),
                cost: Cost::default(),
            });
        }
        let replies = vec![Reply { node: self.node.id, entries }];
        let nodes = self.starting_nodes(read.key);
        self.start_lookup(
            now,
            read.key,
            LookupPurpose::Get { query, read: read.into(), replies },
            &nodes,
            out,
        );
    }

    /// Handles the entries in an answer to `FindValue`. The nodes in the answer belong to the
    /// lookup already.
    ///
    /// If one replica is enough, the read ends with the first entries. They are then stored on the
    /// closest node that answered without them (section 2.3). A read that must inspect the closest
    /// nodes goes on until it has found them.
    pub(super) fn on_reply(
        &mut self,
        now: Time,
        id: u32,
        from: Node,
        entries: Vec<StoredEntry>,
        out: &mut Out<Self>,
    ) {
        let detection = self.defences().detection;
        let Some(operation) = self.operation(id) else { return };
        let must_inspect = detection && operation.region.is_none();
        let LookupPurpose::Get { query, read, replies } = &mut operation.purpose else { return };
        let query = *query;
        if !ends_early(read) || entries.is_empty() || must_inspect {
            replies.push(Reply { node: from.id, entries });
            return;
        }
        let Some(Operation { lookup, region, .. }) = self.remove_operation(id) else { return };
        let key = lookup.target();
        let mut cost = Cost { hops: lookup.hops_to(from.id), ..lookup.cost() };
        if let Some(before) = region.as_deref().map(Region::cost) {
            cost.add(before);
            cost.hops += before.hops;
        }
        let closest_without = lookup.answered().find(|node| node.id != from.id);
        if let Some(node) = closest_without {
            entries.iter().for_each(|entry| self.replicate(now, node, key, entry, out));
        }
        out.emit(Event::Got { query, result: for_host(entries), cost });
    }

    /// Ends a read after its lookup. Returns the latest entry of each publisher, and sends it to
    /// the replicas that lack it (read repair).
    fn finish_read(
        &mut self,
        now: Time,
        lookup: &Lookup,
        quorum: Quorum,
        replies: &[Reply],
        out: &mut Out<Self>,
    ) -> Result<Vec<Entry>, Failure> {
        let nodes = self.closest_nodes(lookup, usize::from(quorum.replicas()));
        if nodes.len() < usize::from(quorum.needed()) {
            return Err(Failure::TooFew { got: nodes.len() as u8, expected: quorum.needed() });
        }
        let latest = combine_pages(
            replies.iter().flat_map(|reply| reply.entries.clone()).collect(),
            |stored| &stored.entry,
        );
        for node in nodes {
            let replied = replies
                .iter()
                .find(|reply| reply.node == node.id)
                .map_or(&[][..], |reply| &reply.entries);
            let missing =
                latest.iter().filter(|stored| !replied.iter().any(|old| old.entry == stored.entry));
            missing.for_each(|entry| self.replicate(now, node, lookup.target(), entry, out));
        }
        for_host(latest)
    }

    /// Stores a value on its replicas.
    fn write(
        &mut self,
        now: Time,
        query: QueryId,
        quorum: Quorum,
        entry: StoredEntry,
        mut lookup: Lookup,
        out: &mut Out<Self>,
    ) {
        let key = lookup.target();
        let nodes = self.closest_nodes(&lookup, usize::from(quorum.replicas()));
        self.last_operation = self.last_operation.wrapping_add(1);
        let id = self.last_operation;
        let own = self.node;
        let mut pending = 0;
        let mut confirmed = 0;
        for &node in nodes.iter().filter(|node| node.id != own.id) {
            let message =
                |request| Message::Store { request, node: own, key, held: entry.clone().into() };
            self.send_request(now, node, RequestKind::Store(id), message, out);
            pending += 1;
        }
        if usize::from(pending) < nodes.len() {
            // This node is one of the replicas.
            confirmed = u8::from(self.store_entry(now, self.node.peer, key, &entry, out));
        }
        lookup.add_messages(u32::from(pending));
        let purpose = LookupPurpose::Store { query, needed: quorum.needed(), confirmed, pending };
        self.operations.push(Operation { id, purpose, lookup, region: None });
        self.check_write(id, out);
    }

    /// A replica has stored or refused a value, or has not answered.
    pub(super) fn on_write_answered(
        &mut self,
        id: u32,
        is_stored: bool,
        timed_out: bool,
        out: &mut Out<Self>,
    ) {
        let Some(operation) = self.operation(id) else { return };
        let LookupPurpose::Store { confirmed, pending, .. } = &mut operation.purpose else {
            return;
        };
        *pending -= 1;
        *confirmed += u8::from(is_stored);
        if timed_out {
            operation.lookup.add_timeout();
        }
        self.check_write(id, out);
    }

    /// Ends a write if enough replicas have confirmed it, or too few are left to do so.
    fn check_write(&mut self, id: u32, out: &mut Out<Self>) {
        let Some(operation) = self.operation(id) else { return };
        let LookupPurpose::Store { query, needed, confirmed, pending } = operation.purpose else {
            return;
        };
        let result = if confirmed >= needed {
            Ok(confirmed)
        } else if confirmed + pending < needed {
            Err(Failure::TooFew { got: confirmed, expected: needed })
        } else {
            return;
        };
        let cost = operation.lookup.cost();
        self.remove_operation(id);
        out.emit(Event::Stored { query, result, cost });
    }
}

/// Whether a read ends with the first entries that it finds.
const fn ends_early(read: &Read) -> bool {
    read.quorum.needed() == 1 && !read.is_complete
}

/// Whether a read has found what it would have ended early with.
fn has_enough(read: &Read, replies: &[Reply]) -> bool {
    ends_early(read) && replies.iter().any(|reply| !reply.entries.is_empty())
}

/// Returns an error if a lookup has failed.
fn lookup_result(lookup: &Lookup) -> Result<(), Failure> {
    if lookup.is_lost() {
        return Err(Failure::Lost);
    }
    // A lookup on a node without contacts succeeds: this node itself is the closest.
    if lookup.cost().asked > 0 && lookup.answered().next().is_none() {
        return Err(Failure::Silence);
    }
    Ok(())
}

/// Returns the entries for the host. A read without any has failed.
fn for_host(entries: Vec<StoredEntry>) -> Result<Vec<Entry>, Failure> {
    let entries: Vec<Entry> = entries.into_iter().map(|stored| stored.entry).collect();
    if entries.is_empty() { Err(Failure::NotFound) } else { Ok(entries) }
}
