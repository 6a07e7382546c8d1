//! Holds vertices back until their ancestors and batches are there, and fetches these.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{Height, Reject, Time, ValidatorId, ValidatorSet};

use crate::adapter::Timer;
use crate::batches::{Batch, BatchId, Origin};
use crate::message::Message;
use crate::records::encode_vertex;
use crate::step::Step;
use crate::vertex::{AnyVertex, SharedVertex};
use crate::{Ordering, Ref, Validator, Vertex};

/// A vertex of a round that is further ahead is ignored. Its receiver catches up by blocks, which
/// are fewer rounds apart.
const ROUNDS_AHEAD_MAX: u64 = 1_024;
/// How many vertices of one author may wait. Its latest give way to those that they need.
const WAITING_MAX: usize = 512;
/// How many further vertices of equivocators are kept on the word of one validator.
const TWINS_MAX: usize = 256;
/// How many items are fetched on the word of one validator, and so the most of a request.
pub(crate) const WANTED_MAX: usize = 256;
/// After this many requests, an item is given up until the next tick.
const ATTEMPTS_MAX: u32 = 7;
/// A missing vertex is usually on its way, and so is first requested after this part of a timeout.
const PATIENCE_PARTS: u32 = 16;

/// Something that can be fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Item {
    /// A batch.
    Batch(BatchId),
    /// A vertex.
    Vertex(Ref),
}

/// When a missing item is first requested.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Urgency {
    Now,
    /// It may be on its way.
    Patient,
}

#[derive(Debug, Default)]
pub(crate) struct Incomplete {
    waiting: BTreeMap<Ref, Waiting>,
    wanted: BTreeMap<Item, Request>,
    /// The further vertices of equivocators that are not ordered, and who has referred to each.
    twins: BTreeMap<Ref, ValidatorId>,
    /// Whether an item has found no room among the wanted ones.
    has_overflowed: bool,
    timer: Option<Time>,
}

/// A vertex that waits for its parents or batches.
#[derive(Clone, Debug)]
struct Waiting {
    vertex: SharedVertex,
    /// A validator that should have all that it needs.
    holder: ValidatorId,
    /// One item that it needs. The others are checked again only when this one is there.
    lacking: Item,
}

#[derive(Debug)]
struct Request {
    holder: ValidatorId,
    since: Time,
    due: Time,
    attempts: u32,
    /// The place among the connected validators of the last one that was asked for the holder.
    stand_in: Option<usize>,
    /// The validators that have since built on the item, and the one of them to ask next.
    witnesses: ValidatorSet,
    witness: Option<ValidatorId>,
}

impl Request {
    /// The next validator to ask instead of the holder. The first is at a random `place`.
    fn next_stand_in(&mut self, connected: &[ValidatorId], place: usize) -> Option<ValidatorId> {
        let first = self.stand_in.map_or(place, |last| last + 1);
        let mut places = (first..first + connected.len()).map(|place| place % connected.len());
        self.stand_in = places.find(|place| connected[*place] != self.holder);
        self.stand_in.map(|place| connected[place])
    }
}

impl<P: Ordering> Validator<'_, '_, P> {
    /// Checks a vertex that its author has sent, also by [`Ordering::check_vertex`]. It becomes
    /// available once its ancestors and batches are.
    pub fn receive(&mut self, from: ValidatorId, vertex: &Vertex<P::Data>) -> Result<(), Reject> {
        if vertex.author != from {
            return Err(Reject::VotePrimary);
        }
        if self.core.dag.find(&vertex.reference()).is_some() {
            return Ok(());
        }
        self.check(vertex)?;
        self.step().admit_received(from, vertex.to_shared());
        Ok(())
    }

    /// Whether a vertex is available, or so old that it is not needed. Otherwise it is fetched.
    pub fn obtain(&mut self, vertex: Ref) -> bool {
        self.obtain_from(vertex.author, vertex)
    }

    /// Like [`obtain`](Self::obtain), for a vertex that only this validator vouches for.
    pub fn obtain_from(&mut self, holder: ValidatorId, vertex: Ref) -> bool {
        let is_lacking = self.core.dag.lacks(&vertex);
        if is_lacking && self.has_work() {
            self.step().want(Item::Vertex(vertex), holder, Urgency::Patient);
        }
        !is_lacking
    }

    pub(crate) fn on_fetched(
        &mut self,
        from: ValidatorId,
        vertex: Vertex<P::Data>,
    ) -> Result<(), Reject> {
        let request = self.core.incomplete.wanted.get(&Item::Vertex(vertex.reference()));
        let Some(holder) = request.map(|request| request.holder) else { return Ok(()) };
        self.check(&vertex)?;
        self.step().admit_fetched(from, vertex.to_shared(), holder)
    }

    fn check(&mut self, vertex: &Vertex<P::Data>) -> Result<(), Reject> {
        let batches_max = self.core.policy.limits.vertex_batches_max;
        vertex.check(P::SHAPE, self.count(), batches_max, self.host)?;
        P::check_vertex(vertex, self)
    }
}

impl Step<'_, '_> {
    fn admit_received(&mut self, from: ValidatorId, vertex: SharedVertex) {
        // Further vertices of an equivocator are fetched if others refer to them.
        if !self.is_twin(vertex.reference()) {
            self.admit(vertex, from, Urgency::Patient);
        }
    }

    fn admit_fetched(
        &mut self,
        from: ValidatorId,
        vertex: SharedVertex,
        holder: ValidatorId,
    ) -> Result<(), Reject> {
        if self.is_twin(vertex.reference()) {
            let twins = &mut self.core.incomplete.twins;
            twins.retain(|twin, _| !self.core.dag.decided().covers(twin));
            if twins.values().filter(|other| **other == holder).count() >= TWINS_MAX {
                return Err(Reject::TooMany);
            }
            twins.insert(vertex.reference(), holder);
        }
        // The sender has the ancestors, too, while the holder may be faulty and never answer.
        self.admit(vertex, from, Urgency::Now);
        Ok(())
    }

    pub(crate) fn on_batch(&mut self, from: ValidatorId, batch: Batch) -> Result<(), Reject> {
        let item = Item::Batch(batch.id);
        let is_wanted = self.core.incomplete.wanted.contains_key(&item);
        let origin = if is_wanted { Origin::Fetched(from) } else { Origin::Peer(from) };
        self.core.batches.check_room(&batch, origin)?;
        let request = self.core.incomplete.wanted.remove(&item);
        let is_open = self.accept_batch(from, batch.id, is_wanted);
        self.core.has_news |= is_open;
        self.core.pacemaker.on_fruit();
        self.core.batches.insert(batch, origin, is_open);
        self.store_complete_vertices();
        if let Some(request) = request {
            self.on_wanted_batch(&request);
        }
        Ok(())
    }

    /// While an uplink delivers batches, the later ones are more likely in its queue than lost.
    fn on_wanted_batch(&mut self, done: &Request) {
        let patient_until = self.host.now + self.core.pacemaker.patience();
        let mut has_room = true;
        for (item, other) in &mut self.core.incomplete.wanted {
            if other.holder == done.holder && matches!(item, Item::Batch(_)) {
                has_room = false;
                if other.since >= done.since {
                    other.due = other.due.max(patient_until);
                }
            }
        }
        if has_room && core::mem::take(&mut self.core.incomplete.has_overflowed) {
            self.want_all_missing(if done.attempts > 0 { Urgency::Now } else { Urgency::Patient });
        }
    }

    pub(crate) fn on_fetch(&mut self, from: ValidatorId, height: Height, items: &[Item]) {
        let core = &mut *self.core;
        let held = items.iter().filter_map(|item| match item {
            Item::Batch(id) => core.batches.get(id).map(|batch| batch.id),
            Item::Vertex(_) => None,
        });
        let served = core.served.entry(from).or_default();
        let under_way = served.on_request(self.host.now, core.pacemaker.base, held);
        let mut has_all = true;
        for item in items {
            let answer = match item {
                Item::Batch(id) if under_way.contains(id) => continue,
                Item::Batch(id) => self.core.batches.get(id).cloned().map(Message::Batch),
                Item::Vertex(vertex) => self.core.dag.get(vertex).cloned().map(Message::Fetched),
            };
            match answer {
                Some(answer) => self.send(from, answer),
                None => has_all = false,
            }
        }
        if !has_all && height < self.host.tip().height() {
            self.send(from, Message::Ahead);
        }
    }

    /// Sends the requests that are due: to the holder, and every second time to the next of the
    /// others.
    pub(crate) fn on_fetch_timer(&mut self) {
        let now = self.host.now;
        let others = Vec::from_iter(self.host.connected());
        let mut wanted = core::mem::take(&mut self.core.incomplete.wanted);
        let is_given_up = |request: &Request| {
            request.attempts >= ATTEMPTS_MAX && request.due <= now && request.witness.is_none()
        };
        wanted.retain(|item, request| self.is_missing(item) && !is_given_up(request));
        let place = if others.is_empty() { 0 } else { self.core.rng.below(others.len() as u64) };
        let mut requests: BTreeMap<ValidatorId, Vec<Item>> = BTreeMap::new();
        for (item, request) in wanted.iter_mut().filter(|(_, request)| request.due <= now) {
            let asks_holder = request.attempts % 2 == 0 && others.contains(&request.holder);
            let to = match request.witness.take() {
                Some(witness) => witness,
                None if asks_holder => request.holder,
                None => request.next_stand_in(&others, place as usize).unwrap_or(request.holder),
            };
            requests.entry(to).or_default().push(*item);
            request.due = now + self.core.pacemaker.base / 4 * (1 << request.attempts);
            request.attempts = ATTEMPTS_MAX.min(request.attempts + 1);
        }
        for (to, items) in requests {
            for items in items.chunks(WANTED_MAX) {
                self.send(to, Message::Fetch(self.host.tip().height(), items.to_vec()));
            }
        }
        self.core.incomplete.timer = None;
        if let Some(due) = wanted.values().map(|request| request.due).min() {
            self.set_fetch_timer(due);
        }
        self.core.incomplete.wanted = wanted;
    }

    /// Wants again what was given up, or has found no room.
    pub(crate) fn want_all_missing(&mut self, urgency: Urgency) {
        let waiting = Vec::from_iter(self.core.incomplete.waiting.values().cloned());
        for Waiting { vertex, holder, .. } in waiting {
            needs(&*vertex).for_each(|item| self.want(item, holder, urgency));
        }
    }

    pub(crate) fn want(&mut self, item: Item, holder: ValidatorId, urgency: Urgency) {
        let wanted = &self.core.incomplete.wanted;
        if !self.is_missing(&item)
            || wanted.contains_key(&item)
            || usize::from(holder.0) >= self.core.validators
        {
            return;
        }
        if wanted.values().filter(|request| request.holder == holder).count() >= WANTED_MAX {
            self.core.incomplete.has_overflowed = true;
            return;
        }
        let since = self.host.now;
        let due = since + self.patience(item, urgency);
        self.core.incomplete.wanted.insert(
            item,
            Request {
                holder,
                since,
                due,
                attempts: 0,
                stand_in: None,
                witnesses: ValidatorSet::default(),
                witness: None,
            },
        );
        self.set_fetch_timer(due);
    }

    /// One pass is enough, because parents come first.
    pub(crate) fn store_complete_vertices(&mut self) {
        if self.core.incomplete.waiting.is_empty() {
            return;
        }
        let mut waiting = core::mem::take(&mut self.core.incomplete.waiting);
        waiting.retain(|reference, Waiting { vertex, lacking, .. }| {
            if self.has(lacking) && self.core.dag.lacks(reference) {
                match self.first_lacking(&**vertex) {
                    Some(next) => *lacking = next,
                    None => self.store(vertex.clone()),
                }
            }
            self.core.dag.lacks(reference)
        });
        self.core.incomplete.waiting = waiting;
    }

    pub(crate) fn store(&mut self, vertex: SharedVertex) {
        self.core.batches.save(vertex.batches(), &mut self.core.numbers, self.host);
        self.core.batches.refer(vertex.batches());
        let reference = vertex.reference();
        let is_first = self.core.dag.at(reference.round, reference.author).next().is_none();
        let numbers = &mut self.core.numbers;
        let number = if is_first { numbers.for_first(reference) } else { numbers.next() };
        self.host.save_encoded(number, encode_vertex(number, &*vertex));
        self.core.spreading.on_stored(reference);
        if reference.round > self.core.dag.highest_round() {
            self.on_new_round();
        }
        let handle = self.core.dag.insert(vertex.clone(), number);
        self.border.set_vertex(handle, Some(vertex));
        self.core.has_news = true;
    }

    fn admit(&mut self, vertex: SharedVertex, holder: ValidatorId, urgency: Urgency) {
        let reference = vertex.reference();
        let round = self.core.pacemaker.round().max(self.core.dag.decided().leader.round);
        if !self.core.dag.lacks(&reference) || reference.round > round + ROUNDS_AHEAD_MAX {
            return;
        }
        self.core.incomplete.wanted.remove(&Item::Vertex(reference));
        let Some(lacking) = self.first_lacking(&*vertex) else {
            self.store(vertex);
            return self.store_complete_vertices();
        };
        needs(&*vertex).for_each(|item| self.want(item, holder, urgency));
        self.add_witness(&*vertex, holder);
        let waiting = &mut self.core.incomplete.waiting;
        waiting.insert(reference, Waiting { vertex, holder, lacking });
        let mut of_author = waiting.keys().filter(|other| other.author == reference.author);
        if let Some(&latest) = of_author.nth(WAITING_MAX) {
            waiting.remove(&latest);
        }
    }

    /// A validator that has a vertex has all its history. If a part of that was requested in vain,
    /// the next request goes to this validator, and soon. Otherwise a faulty one could name an
    /// item, withhold it until the pauses between requests are long, and then give it to others.
    fn add_witness(&mut self, vertex: &dyn AnyVertex, witness: ValidatorId) {
        let soon = self.host.now + self.core.pacemaker.base / PATIENCE_PARTS;
        let Incomplete { waiting, wanted, .. } = &mut self.core.incomplete;
        if wanted.values().all(|request| request.attempts == 0) {
            return;
        }
        let mut is_sooner = false;
        let mut seen = BTreeSet::new();
        let mut open = Vec::from([vertex]);
        while let Some(next) = open.pop() {
            for item in needs(next) {
                if let Some(request) = wanted.get_mut(&item) {
                    let has_failed = request.attempts > 0 && request.holder != witness;
                    if has_failed && request.witnesses.insert(witness) {
                        request.witness = Some(witness);
                        // The answers to the first two requests may only be slow.
                        if request.attempts > 2 {
                            request.due = request.due.min(soon);
                            is_sooner = true;
                        }
                    }
                } else if let Item::Vertex(parent) = item
                    && let Some(Waiting { vertex: parent_vertex, .. }) = waiting.get(&parent)
                    && seen.insert(parent)
                {
                    open.push(&**parent_vertex);
                }
            }
        }
        if is_sooner {
            self.set_fetch_timer(soon);
        }
    }

    /// Whether a vertex of the same round and author is stored or waits.
    fn is_twin(&self, vertex: Ref) -> bool {
        let slot = Ref::all_of(vertex.round, vertex.author);
        self.core.dag.at(vertex.round, vertex.author).next().is_some()
            || self.core.incomplete.waiting.range(slot).next().is_some()
    }

    /// A batch or parent of a vertex that is not here, unless it is complete.
    fn first_lacking(&mut self, vertex: &dyn AnyVertex) -> Option<Item> {
        match vertex.batches().iter().find(|id| self.core.batches.get(id).is_none()) {
            Some(id) => Some(Item::Batch(*id)),
            None => self.core.dag.lacking_parent_of(vertex).map(Item::Vertex),
        }
    }

    fn has(&self, item: &Item) -> bool {
        match item {
            Item::Batch(id) => self.core.batches.get(id).is_some(),
            Item::Vertex(vertex) => !self.core.dag.lacks(vertex),
        }
    }

    fn is_missing(&self, item: &Item) -> bool {
        let waiting = &self.core.incomplete.waiting;
        !self.has(item) && !matches!(item, Item::Vertex(vertex) if waiting.contains_key(vertex))
    }

    fn patience(&self, item: Item, urgency: Urgency) -> Duration {
        match (urgency, item) {
            (Urgency::Now, _) => Duration::ZERO,
            (Urgency::Patient, Item::Batch(_)) => self.core.pacemaker.patience(),
            (Urgency::Patient, Item::Vertex(_)) => self.core.pacemaker.base / PATIENCE_PARTS,
        }
    }

    fn set_fetch_timer(&mut self, at: Time) {
        if self.core.incomplete.timer.is_none_or(|set| at < set) {
            self.core.incomplete.timer = Some(at);
            self.host.set_timer(Timer::Fetch, at);
        }
    }
}

fn needs(vertex: &dyn AnyVertex) -> impl Iterator<Item = Item> {
    let parents = vertex.parents().iter().copied().map(Item::Vertex);
    parents.chain(vertex.batches().iter().copied().map(Item::Batch))
}
