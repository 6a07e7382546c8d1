//! Broadcast over the routing table of a distributed hash table. Each copy of an item names a
//! [`Span`] of identifiers. Its receiver divides the span among the nodes that it knows there, so
//! the copies travel down a tree that nobody has to build or maintain.
//!
//! - On Chord (El-Ansary, Alima, Brand and Haridi 2003, "Efficient broadcast in structured P2P
//!   networks"), each finger gets the arc up to the next finger. If all successors are right, an
//!   item takes exactly N − 1 messages and O(log N) hops.
//! - Kadcast (Rohrer and Tschorsch 2019, "Kadcast: a structured approach to broadcast in blockchain
//!   networks") gives each bucket to β of its contacts. With β = 1, and a contact in each bucket
//!   that can have one, an item takes N − 1 messages. The paper's error-correcting code is left
//!   out, because these messages travel on connections.
//!
//! A node that fails takes its span with it, unless β is above 1. Nothing is repeated: the host
//! must catch up by other means.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{CompactRng, PeerId, Rng, Time};

use crate::content_routing::Dht;
use crate::gossip::{
    ACCEPTED, Command, Event, GossipItem, ItemId, PENDING_MAX, ValidationQueue, shuffle_front,
};
use crate::kademlia::{Bucket, BucketContact};
use crate::overlay::{Id, Node};
use crate::{Chord, ContentRouting, Kademlia};

/// The parameters of a broadcast.
#[derive(Clone, Debug)]
pub struct Params {
    /// The DHT. The peer must take part in it.
    pub table: Dht,
    /// With Kademlia, the number of contacts of each bucket that get an item.
    pub beta: u8,
    /// The source of all random choices.
    pub rng: Rng,
}

impl Params {
    /// The defaults for a DHT.
    pub const fn new(table: Dht, rng: Rng) -> Self {
        // With β = 3, the paper's evaluation reaches nearly all nodes when many have failed.
        Self { table, beta: 3, rng }
    }
}

/// The identifiers for which the receiver of an item is responsible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Span {
    /// Those after the receiver on Chord's ring, and before this one: the paper's *limit*.
    Before(Id),
    /// Those at a distance below 2^n in Kademlia's tree: the paper's *height*.
    Subtree(u16),
}

/// An item that this node must pass on.
#[derive(Clone, Debug, PartialEq)]
pub struct Duty<T> {
    /// The item.
    pub item: T,
    /// `None` stands for all nodes.
    pub span: Option<Span>,
}

/// A broadcast at one node. Unlike the other gossip protocols, it needs a routing table, which its
/// owner lends to [`children`](Self::children).
#[derive(Debug)]
pub struct Broadcast<T: GossipItem> {
    validation: ValidationQueue<T>,
    /// The spans of the items that wait for a verdict, the oldest first.
    spans: VecDeque<(ItemId, Span)>,
    table: Dht,
    beta: u8,
    rng: CompactRng,
}

impl<T: GossipItem> Broadcast<T> {
    /// A node that has seen no item.
    ///
    /// # Panics
    ///
    /// If β is 0.
    pub fn new(mut params: Params) -> Self {
        assert!(params.beta > 0, "`beta` must be at least 1");
        Self {
            validation: ValidationQueue::new(&mut params.rng),
            spans: VecDeque::new(),
            table: params.table,
            beta: params.beta,
            rng: params.rng.to_compact(),
        }
    }

    /// Takes in an item. Returns the event for the host, or `None` for a duplicate.
    pub fn receive(&mut self, now: Time, from: PeerId, item: T, span: Span) -> Option<Event<T>> {
        let id = item.fingerprint();
        let arrived = self.validation.receive(now, from, item)?;
        if self.spans.len() >= PENDING_MAX {
            self.spans.pop_front();
        }
        self.spans.push_back((id, span));
        Some(arrived)
    }

    /// Handles a command of the host. Returns the item that must be passed on, if any.
    pub fn command(&mut self, now: Time, command: Command<T>) -> Option<Duty<T>> {
        match command {
            Command::Publish(item) => {
                let is_new = self.validation.publish(now, item.fingerprint(), ACCEPTED);
                is_new.then_some(Duty { item, span: None })
            }
            Command::Verdict { id, verdict } => {
                let index = self.spans.iter().rposition(|(pending, _)| *pending == id)?;
                let (_, span) = self.spans.remove(index)?;
                let (_, item) = self.validation.resolve(now, id, verdict, ACCEPTED)?;
                Some(Duty { item, span: Some(span) })
            }
        }
    }

    /// Divides a span among the nodes of the routing table. A span of the other DHT has none.
    pub fn children(&mut self, span: Option<Span>, tables: &ContentRouting) -> Vec<(PeerId, Span)> {
        let children = match (self.table, span) {
            (Dht::Chord, None) => tables.chord().map(|chord| arcs(chord, chord.node().id)),
            (Dht::Chord, Some(Span::Before(limit))) => tables.chord().map(|it| arcs(it, limit)),
            (Dht::Kademlia, None) => tables.kademlia().map(|it| self.subtrees(it, Id::BITS)),
            (Dht::Kademlia, Some(Span::Subtree(height))) => {
                tables.kademlia().map(|kademlia| self.subtrees(kademlia, height.into()))
            }
            (Dht::Chord, Some(Span::Subtree(_))) | (Dht::Kademlia, Some(Span::Before(_))) => None,
        };
        children.unwrap_or_default()
    }

    /// Asserts that the items that wait for a verdict are bounded.
    pub fn check(&self) {
        self.validation.check();
        assert!(self.spans.len() <= PENDING_MAX, "at most {PENDING_MAX} items may be pending");
    }

    fn subtrees(&mut self, kademlia: &Kademlia, height: u32) -> Vec<(PeerId, Span)> {
        let contacts = kademlia.buckets().flat_map(Bucket::contacts).copied();
        let beta = usize::from(self.beta);
        self.rng.draw(|rng| delegates(kademlia.node().id, contacts, height, beta, rng))
    }
}

fn arcs(chord: &Chord, limit: Id) -> Vec<(PeerId, Span)> {
    let fingers = chord.successors().iter().take(1).chain(chord.fingers()).copied();
    divide_arc(chord.node().id, fingers, limit)
}

/// El-Ansary et al., figures 3 and 4. If `limit` is `own`, the arc is the whole ring.
fn divide_arc(own: Id, fingers: impl Iterator<Item = Node>, limit: Id) -> Vec<(PeerId, Span)> {
    let mut inside: Vec<Node> = fingers.filter(|node| node.id.is_between(own, limit)).collect();
    inside.sort_unstable_by_key(|node| own.clockwise(node.id));
    inside.dedup_by_key(|node| node.id);
    let limits = inside.iter().skip(1).map(|next| next.id).chain([limit]);
    let mut arcs: Vec<_> =
        inside.iter().zip(limits).map(|(node, limit)| (node.peer, Span::Before(limit))).collect();
    // The longest arc needs the most hops, so it is served first.
    arcs.reverse();
    arcs
}

/// Kadcast, algorithm 1. Contacts that have failed to answer are taken only if a bucket has too few
/// others.
fn delegates(
    own: Id,
    contacts: impl Iterator<Item = BucketContact>,
    height: u32,
    beta: usize,
    rng: &mut Rng,
) -> Vec<(PeerId, Span)> {
    let mut buckets: BTreeMap<u32, Vec<BucketContact>> = BTreeMap::new();
    for contact in contacts {
        if let Some(index) = own.xor(contact.id).log2().filter(|index| *index < height) {
            buckets.entry(index).or_default().push(contact);
        }
    }
    let mut delegates = Vec::new();
    for (index, mut bucket) in buckets.into_iter().rev() {
        bucket.sort_by_key(|contact| contact.failures);
        let responsive = bucket.partition_point(|contact| contact.failures == 0);
        shuffle_front(rng, &mut bucket[..responsive], beta);
        let span = Span::Subtree(index as u16);
        delegates.extend(bucket.iter().take(beta).map(|contact| (contact.peer, span)));
    }
    delegates
}

#[cfg(test)]
mod tests;
