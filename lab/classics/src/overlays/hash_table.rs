//! A distributed hash table on any [`Routing`]: the holder of an item publishes a record at the
//! root of each of its keys, and a search goes to that root. Records have one copy, are not signed,
//! and expire unless they are published again.
//!
//! A holder repeats a record until a root has confirmed it. A root that learns of a better one, as
//! when two parts of a network merge, passes its records on.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_dht::plugin::{
    About, Bytes, Context, Event, Id, Item, Overlay, Prefix, Question, SearchId, Time,
    provider_keys, search_key,
};

/// How an overlay finds the root of a key, and keeps its tables.
pub trait Routing: Debug + Default + Send + Sync + 'static {
    const NAME: &str;
    const SUMMARY: &str;
    /// Whether the nodes on the way to the root keep a record, too.
    const LEAVES_POINTERS: bool = false;

    type Upkeep: Serialize + DeserializeOwned + Clone + Debug;

    /// `None` if this node is the root, as far as it knows.
    fn next_hop(&self, own: Id, key: Id) -> Option<Id>;

    /// The nodes in the table.
    fn neighbours(&self) -> Vec<Id>;

    /// See [`Overlay::zones`].
    fn zones(&self) -> Vec<Prefix> {
        Vec::new()
    }

    fn on_event(&mut self, event: Upkeep<Self::Upkeep>, cx: &mut Cx<'_, Self>);
}

pub(super) type Cx<'a, R> = Context<'a, HashTable<R>>;

/// What a [`Routing`] learns.
pub enum Upkeep<M> {
    Lost(Id),
    Message(Id, M),
    Met(Id),
    /// The node has started, or [`Timer::Upkeep`] is due.
    Tick,
}

#[derive(Debug, Default)]
pub struct HashTable<R> {
    pub(super) routing: R,
    records: BTreeMap<RecordId, Record>,
    interval: Duration,
    /// The keys and hashes of this node's records that no root has confirmed.
    unconfirmed: BTreeSet<(Id, Bytes<32>)>,
    /// The time until they are repeated.
    retry: Duration,
}

/// Ordered by key first, so that the records of a key are a range.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RecordId {
    key: Id,
    holder: Id,
    hash: Bytes<32>,
    /// A holder may share one content under several names.
    name: String,
}

#[derive(Debug)]
struct Record {
    item: Item,
    expires: Time,
    /// Whether this node was the root when it last looked.
    is_at_root: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message<M> {
    Find { search: SearchId, asker: Id, question: Question, hops: u8 },
    Found { search: SearchId, hits: Vec<(Id, Item)>, hops: u8 },
    Publish { key: Id, holder: Id, item: Item, hops: u8 },
    Upkeep(M),
    Published { key: Id, hash: Bytes<32> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Publish,
    Retry,
    Upkeep,
}

/// A node publishes its items again after the first interval while tables may still be forming, and
/// slows down to the second.
const PUBLISH_INTERVALS: [Duration; 2] = [Duration::from_secs(30), Duration::from_secs(600)];
/// An unconfirmed record is repeated after the first time, which doubles up to the second.
const RETRY_DELAYS: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(8)];
/// Further records are not stored.
const RECORDS_MAX: usize = 100_000;
/// The hits in an answer.
const HITS_MAX: usize = 32;

impl<R: Routing> Overlay for HashTable<R> {
    const ABOUT: About =
        About { summary: R::SUMMARY, search_messages: &["find", "found"], ..About::named(R::NAME) };

    type Message = Message<R::Upkeep>;
    type Timer = Timer;

    fn on_event(&mut self, event: Event<Self>, cx: &mut Cx<'_, R>) {
        match event {
            Event::Find(search, question) => self.on_message(
                cx.own,
                Message::Find { search, asker: cx.own, question, hops: 0 },
                cx,
            ),
            Event::Left(peer) => self.on_left(peer, cx),
            Event::Lost(peer) => self.routing.on_event(Upkeep::Lost(peer), cx),
            Event::Message(from, message) => self.on_message(from, message, cx),
            Event::Met(peer) => self.routing.on_event(Upkeep::Met(peer), cx),
            Event::Shared(item) => self.publish(&item, cx),
            Event::Start => {
                let first = PUBLISH_INTERVALS[0].mul_f64(cx.rng.below(1_000) as f64 / 1e3);
                cx.set_timer(Timer::Publish, cx.now + first);
                self.routing.on_event(Upkeep::Tick, cx);
            }
            Event::Timer(Timer::Publish) => {
                self.records.retain(|_, record| record.expires > cx.now);
                cx.items().iter().for_each(|item| self.publish(item, cx));
                self.interval =
                    (2 * self.interval).clamp(PUBLISH_INTERVALS[0], PUBLISH_INTERVALS[1]);
                cx.set_timer(Timer::Publish, cx.now + self.interval);
            }
            Event::Timer(Timer::Retry) => self.repeat_unconfirmed(cx),
            Event::Timer(Timer::Upkeep) => {
                self.routing.on_event(Upkeep::Tick, cx);
                self.hand_over(cx);
            }
            _ => {}
        }
    }

    fn neighbours(&self) -> Vec<Id> {
        self.routing.neighbours()
    }

    fn zones(&self) -> Vec<Prefix> {
        self.routing.zones()
    }
}

impl<R: Routing> HashTable<R> {
    fn on_left(&mut self, peer: Id, cx: &mut Cx<'_, R>) {
        // A pointer to it would end a search before the root, which knows the other holders.
        self.records.retain(|id, _| id.holder != peer);
        // Another known node may fit its place in the table.
        for node in self.routing.neighbours() {
            self.routing.on_event(Upkeep::Met(node), cx);
        }
        cx.set_timer(Timer::Upkeep, cx.now);
    }

    fn publish(&mut self, item: &Item, cx: &mut Cx<'_, R>) {
        if self.unconfirmed.is_empty() {
            self.retry = RETRY_DELAYS[0];
            cx.set_timer(Timer::Retry, cx.now + self.retry);
        }
        provider_keys(item).for_each(|key| self.publish_under(key, item, cx));
    }

    fn publish_under(&mut self, key: Id, item: &Item, cx: &mut Cx<'_, R>) {
        self.unconfirmed.insert((key, item.hash));
        let publish = Message::Publish { key, holder: cx.own, item: item.clone(), hops: 0 };
        self.on_message(cx.own, publish, cx);
    }

    fn repeat_unconfirmed(&mut self, cx: &mut Cx<'_, R>) {
        let unconfirmed = std::mem::take(&mut self.unconfirmed);
        for item in cx.items().iter().filter(|_| !unconfirmed.is_empty()) {
            for key in provider_keys(item).filter(|key| unconfirmed.contains(&(*key, item.hash))) {
                self.publish_under(key, item, cx);
            }
        }
        if !self.unconfirmed.is_empty() {
            self.retry = RETRY_DELAYS[1].min(2 * self.retry);
            cx.set_timer(Timer::Retry, cx.now + self.retry);
        }
    }

    /// Passes on the records whose root this node is no longer.
    fn hand_over(&mut self, cx: &mut Cx<'_, R>) {
        for (id, record) in self.records.iter_mut().filter(|(_, record)| record.is_at_root) {
            if let Some(next) = self.routing.next_hop(cx.own, id.key) {
                record.is_at_root = false;
                let item = record.item.clone();
                cx.send([next], Message::Publish { key: id.key, holder: id.holder, item, hops: 1 });
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message<R::Upkeep>, cx: &mut Cx<'_, R>) {
        // Tables that disagree can send a message in a circle.
        let next_hop = |key, hops| self.routing.next_hop(cx.own, key).filter(|_| hops < u8::MAX);
        match message {
            Message::Find { search, asker, question, hops } => {
                let key = search_key(&question);
                let first =
                    RecordId { key, holder: Id::ZERO, hash: Bytes([0; 32]), name: String::new() };
                let records = self.records.range(first..).take_while(|(id, _)| id.key == key);
                let hits = records
                    .filter(|(_, record)| question.is_answered_by(&record.item))
                    .map(|(id, record)| (id.holder, record.item.clone()));
                let hits: Vec<(Id, Item)> =
                    hits.filter(|(holder, _)| *holder != asker).take(HITS_MAX).collect();
                match next_hop(key, hops).filter(|_| hits.is_empty() || !R::LEAVES_POINTERS) {
                    Some(next) => {
                        cx.send([next], Message::Find { search, asker, question, hops: hops + 1 })
                    }
                    None if asker == cx.own => {
                        self.on_message(asker, Message::Found { search, hits, hops }, cx)
                    }
                    None => cx.send([asker], Message::Found { search, hits, hops }),
                }
            }
            Message::Found { search, hits, hops } => {
                hits.into_iter()
                    .for_each(|(holder, item)| cx.found(search, holder, item, hops.into()));
                cx.end(search);
            }
            Message::Publish { key, holder, item, hops } => {
                let next = next_hop(key, hops);
                if (next.is_none() || R::LEAVES_POINTERS) && self.records.len() < RECORDS_MAX {
                    let expires = cx.now + 3 * PUBLISH_INTERVALS[1];
                    self.records.insert(
                        RecordId { key, holder, hash: item.hash, name: item.name.as_str().into() },
                        Record { item: item.clone(), expires, is_at_root: next.is_none() },
                    );
                }
                let hash = item.hash;
                match next {
                    // While tables form, two nodes can point at each other. The holder repeats it.
                    Some(next) if next == from => {}
                    Some(next) => {
                        cx.send([next], Message::Publish { key, holder, item, hops: hops + 1 })
                    }
                    None if holder == cx.own => _ = self.unconfirmed.remove(&(key, hash)),
                    None => cx.send([holder], Message::Published { key, hash }),
                }
            }
            Message::Published { key, hash } => _ = self.unconfirmed.remove(&(key, hash)),
            Message::Upkeep(message) => self.routing.on_event(Upkeep::Message(from, message), cx),
        }
    }
}

/// The first 64 bits of an id, which are all that these overlays route by.
pub(super) fn top(id: Id) -> u64 {
    u64::from_be_bytes(*Bytes::from(id).0.first_chunk().expect("an id has 32 bytes"))
}
