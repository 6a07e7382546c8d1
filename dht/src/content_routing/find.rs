//! The host's searches. Each is passed to the component for its search mode.
//!
//! Only a flood hears from the holders themselves. Every other search first learns of holders, and
//! then asks a few of them at a time for matching items, until it has enough hits. A search in a
//! distributed hash table reads further pages of provider records meanwhile.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::registry::{Tag, tag_of};
use synod_machine::{Input, Out, Time};

use super::publish::search_key;
use super::{ContentRouting, Dht, Event, SearchMode, step};
use crate::content::HOLDERS_MAX;
use crate::overlay::provider::{provider_expiry, provider_of};
use crate::overlay::{Cost, ENTRIES_MAX, Entry, Failure, Id, Node, QueryId, Read};
use crate::search::flood::Strategy;
use crate::search::{self, Hit, Question};
use crate::{Contact, chord, kademlia};

/// The maximum number of open searches. Further ones fail with [`Failure::Busy`].
const SEARCHES_MAX: usize = 256;
/// The time after which a search reads no further pages of provider records. After twice this time,
/// one that has asked holders in vain asks no further ones.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(10);
/// A search asks this many holders more than it needs, so that one that has left causes no wait.
/// The number doubles whenever none of them has the item.
const SPARE_HOLDERS: usize = 2;

/// The open searches.
#[derive(Debug)]
pub(super) struct Searches {
    open: BTreeMap<QueryId, Search>,
    /// See [`Setup::strategy`](super::Setup::strategy).
    strategy: Strategy,
}

/// Who has told a component of a hit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Witness {
    Holder,
    /// Another peer, to which the holder has told it some time ago.
    ThirdParty,
}

/// A component that is still looking for holders.
#[derive(Clone, Copy, Debug)]
enum Finder {
    Added(Tag),
    /// It ends by itself: the flood at enough hits, and the index at its first answer.
    Brief,
    Superpeer,
}

#[derive(Debug)]
struct Search {
    question: Question,
    /// This peer's own items, and then those of others.
    hits: Vec<Hit>,
    /// The length of `hits` at which the search has enough.
    wanted: usize,
    cost: Cost,
    /// The reason for the result if there are no hits.
    failure: Failure,
    ends_at: Time,
    /// The current read of provider records, or the next one while providers are being asked.
    read: Option<(Dht, Read)>,
    finder: Option<Finder>,
    /// The holders that the search has heard of.
    publishers: BTreeSet<Id>,
    /// Those that have not been asked yet.
    providers: Vec<Node>,
    /// The number of holders whose answers the search waits for.
    asked: usize,
    /// See [`SPARE_HOLDERS`].
    spare: usize,
}

impl Searches {
    pub(super) const fn new(strategy: Strategy) -> Self {
        Self { open: BTreeMap::new(), strategy }
    }
}

impl ContentRouting {
    pub(super) fn on_find(
        &mut self,
        now: Time,
        query: QueryId,
        mode: SearchMode,
        question: Question,
        wanted: u16,
        out: &mut Out<Self>,
    ) {
        let has_table = |table| self.tables().any(|enabled| enabled == table);
        let is_enabled = !matches!(mode, SearchMode::Table(table, _) if !has_table(table));
        let Some(search) = self.start_search(now, query, &question, wanted, out) else { return };
        if let SearchMode::Table(table, quorum) = mode
            && is_enabled
        {
            search.read = Some((table, Read::first(search_key(&question), quorum)));
            return self.continue_search(now, query, out);
        }
        search.finder = Some(match mode {
            SearchMode::Other(name) => Finder::Added(tag_of(name)),
            SearchMode::Superpeer { .. } => Finder::Superpeer,
            SearchMode::Flood { .. } | SearchMode::Index | SearchMode::Table(..) => Finder::Brief,
        });
        // Any of the holders that a third party names may have left.
        let all = u16::MAX;
        match mode {
            SearchMode::Flood { ttl } if self.flood.is_some() => {
                let options =
                    if ttl == 0 { self.searches.strategy.clone() } else { Strategy::flood(ttl) };
                let find = search::Command::Find { query, question, wanted, options };
                self.step_flood(now, Input::Command(find), out);
            }
            SearchMode::Index if self.index.is_some() => {
                let find = search::Command::Find { query, question, wanted: all, options: () };
                self.step_index(now, Input::Command(find), out);
            }
            SearchMode::Other(name) if self.added().any(|enabled| enabled == name) => {
                let find = search::Command::Find { query, question, wanted: all, options: () };
                self.step_added(now, tag_of(name), Input::Command(find), out);
            }
            SearchMode::Superpeer { ttl } if self.superpeer.is_some() => {
                let options = if ttl == 0 { u8::MAX } else { ttl };
                let find = search::Command::Find { query, question, wanted: all, options };
                self.step_superpeer(now, Input::Command(find), out);
            }
            SearchMode::Flood { .. }
            | SearchMode::Index
            | SearchMode::Other(_)
            | SearchMode::Superpeer { .. }
            | SearchMode::Table(..) => {
                self.end_search(query, Failure::Apart, out);
            }
        }
    }

    pub(super) fn on_ask(
        &mut self,
        now: Time,
        query: QueryId,
        question: Question,
        providers: Vec<Node>,
        wanted: u16,
        out: &mut Out<Self>,
    ) {
        if self.start_search(now, query, &question, wanted, out).is_some() {
            self.on_providers(now, query, providers, out);
        }
    }

    pub(super) fn on_lookup(
        &mut self,
        now: Time,
        query: QueryId,
        table: Dht,
        key: Id,
        out: &mut Out<Self>,
    ) {
        match table {
            Dht::Chord if self.chord.is_some() => {
                self.step_chord(now, Input::Command(chord::Command::Lookup { query, key }), out);
            }
            Dht::Kademlia if self.kademlia.is_some() => {
                self.step_kademlia(
                    now,
                    Input::Command(kademlia::Command::Lookup { query, key }),
                    out,
                );
            }
            Dht::Chord | Dht::Kademlia => {
                let result = Err(Failure::Apart);
                out.emit(Event::LookedUp { query, result, cost: Cost::default() });
            }
        }
    }

    /// Starts a search with this peer's own items as the first hits. If too many searches are open,
    /// or one has the same id, this emits a failure and returns `None`.
    fn start_search(
        &mut self,
        now: Time,
        query: QueryId,
        question: &Question,
        wanted: u16,
        out: &mut Out<Self>,
    ) -> Option<&mut Search> {
        if self.searches.open.len() >= SEARCHES_MAX || self.searches.open.contains_key(&query) {
            out.emit(Event::Found { query, result: Err(Failure::Busy), cost: Cost::default() });
            return None;
        }
        let own = self.content.items().filter(|item| question.is_answered_by(item));
        let hits: Vec<Hit> = own.map(|item| Hit { item: item.clone(), holder: self.own }).collect();
        Some(self.searches.open.entry(query).or_insert(Search {
            question: question.clone(),
            wanted: hits.len() + usize::from(wanted.max(1)),
            hits,
            cost: Cost::default(),
            failure: Failure::NotFound,
            ends_at: now + SEARCH_TIME_MAX,
            read: None,
            finder: None,
            publishers: [self.own.id].into(),
            providers: Vec::new(),
            asked: 0,
            spare: SPARE_HOLDERS,
        }))
    }

    /// Ends a search with its hits, or with the failure if there are none.
    fn end_search(&mut self, query: QueryId, failure: Failure, out: &mut Out<Self>) {
        let Some(Search { hits, cost, .. }) = self.searches.open.remove(&query) else { return };
        let result = if hits.is_empty() { Err(failure) } else { Ok(hits) };
        out.emit(Event::Found { query, result, cost });
    }

    /// Handles the events of one step of a component that searches.
    pub(super) fn on_search_events(
        &mut self,
        now: Time,
        events: Vec<search::Event>,
        witness: Witness,
        out: &mut Out<Self>,
    ) {
        let mut changed = BTreeSet::new();
        for event in events {
            let (search::Event::Ended { query, .. } | search::Event::Hit { query, .. }) = event;
            let Some(search) = self.searches.open.get_mut(&query) else { continue };
            changed.insert(query);
            match event {
                search::Event::Ended { cost, result, .. } => {
                    search.finder = None;
                    search.cost.add(cost);
                    search.cost.hops = cost.hops;
                    search.failure = result.err().unwrap_or(search.failure);
                }
                search::Event::Hit { hit, .. } if witness == Witness::Holder => {
                    search.hits.push(hit)
                }
                search::Event::Hit { hit: Hit { holder, .. }, .. } => {
                    search.providers.extend(search.publishers.insert(holder.id).then_some(holder));
                }
            }
        }
        changed.into_iter().for_each(|query| self.continue_search(now, query, out));
    }

    /// Ends the part of a search that a component has, which then reports its cost.
    fn stop_finder(&mut self, now: Time, query: QueryId, finder: Finder, out: &mut Out<Self>) {
        let events = match finder {
            Finder::Added(tag) => {
                let added = self.added.iter_mut().find(|added| added.tag() == tag);
                step(added, out, |added, out| added.stop(query, out))
            }
            Finder::Brief => Vec::new(),
            Finder::Superpeer => {
                step(self.superpeer.as_deref_mut(), out, |it, out| it.stop(query, out))
            }
        };
        self.on_search_events(now, events, Witness::ThirdParty, out);
    }

    /// Asks the next holders or reads the next page of records, unless the search has enough hits
    /// or must wait.
    fn continue_search(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.open.get_mut(&query) else { return };
        let missing = search.wanted.saturating_sub(search.hits.len());
        if search.spare > SPARE_HOLDERS && now >= search.ends_at + SEARCH_TIME_MAX {
            search.providers.clear();
        }
        let room = (missing + search.spare).min(HOLDERS_MAX).saturating_sub(search.asked);
        let count = search.providers.len().min(room);
        let failure = search.failure;
        match search.read {
            _ if missing == 0 => match search.finder {
                Some(finder) => self.stop_finder(now, query, finder, out),
                None => self.end_search(query, failure, out),
            },
            _ if count > 0 => {
                // Each peer prefers other holders, so that they share the load.
                search.providers.sort_by_key(|node| node.id.xor(self.own.id));
                let providers = search.providers.drain(..count).collect();
                let question = search.question.clone();
                search.asked += count;
                self.with_content(now, out, |content, out| {
                    content.ask(now, query, question, providers, missing, out)
                });
            }
            _ if search.asked > 0 || search.finder.is_some() => {}
            _ if now >= search.ends_at => self.end_search(query, failure, out),
            Some((Dht::Chord, read)) => {
                self.with_chord(now, out, |chord, out| chord.read(now, query, read, out))
            }
            Some((Dht::Kademlia, read)) => {
                self.with_kademlia(now, out, |kademlia, out| kademlia.read(now, query, read, out))
            }
            None => self.end_search(query, failure, out),
        }
    }

    /// Handles a page of provider records. This peer's own records are ignored: its items are
    /// already among the hits.
    pub(super) fn on_got(
        &mut self,
        now: Time,
        query: QueryId,
        result: Result<Vec<Entry>, Failure>,
        cost: Cost,
        out: &mut Out<Self>,
    ) {
        let Some(search) = self.searches.open.get_mut(&query) else { return };
        let Some((table, read)) = search.read.take() else { return };
        search.cost.add(cost);
        if search.publishers.len() == 1 {
            // Chord's paper counts the hops to the key's predecessor, which has no records.
            search.cost.hops = cost.hops + u32::from(table == Dht::Chord);
        }
        let entries = match result {
            Ok(entries) => entries,
            Err(failure) => return self.end_search(query, failure, out),
        };
        let may_be_copy = table == Dht::Kademlia && read.quorum.needed() == 1;
        let all_replicas = read.quorum.widened_to(self.publisher.quorum);
        if (may_be_copy || read.quorum.needed() < all_replicas.replicas()) && !read.is_complete {
            // The nodes that answered first may have an old copy, have restarted or be hostile, and
            // have only some of the records.
            search.read = Some((table, Read { is_complete: true, quorum: all_replicas, ..read }));
        } else if let Some(last) =
            entries.get(ENTRIES_MAX - 1).filter(|last| Some(last.publisher) > read.after)
        {
            search.read = Some((table, Read { after: Some(last.publisher), ..read }));
        }
        let live = entries.iter().filter(|entry| provider_expiry(now, entry).is_some());
        let new = live.filter(|entry| search.publishers.insert(entry.publisher));
        let contacts: Vec<Contact> = new.filter_map(provider_of).collect();
        if contacts.is_empty() {
            return self.continue_search(now, query, out);
        }
        out.emit(Event::Providers { query, contacts });
    }

    pub(super) fn on_providers(
        &mut self,
        now: Time,
        query: QueryId,
        providers: Vec<Node>,
        out: &mut Out<Self>,
    ) {
        let Some(search) = self.searches.open.get_mut(&query) else { return };
        search.providers = providers;
        search.providers.retain(|node| node.id != self.own.id);
        self.continue_search(now, query, out);
    }

    pub(super) fn on_answered(
        &mut self,
        now: Time,
        query: QueryId,
        result: Result<Vec<Hit>, Failure>,
        cost: Cost,
        out: &mut Out<Self>,
    ) {
        let Some(search) = self.searches.open.get_mut(&query) else { return };
        search.cost.add(cost);
        if cost.asked == 0 {
            // Too many requests are open.
            search.asked = 0;
            search.providers.clear();
        }
        search.asked = search.asked.saturating_sub(cost.asked as usize);
        if result.is_err() {
            search.spare = HOLDERS_MAX.min(2 * search.spare);
        }
        search.failure = result.as_ref().err().copied().unwrap_or(Failure::NotFound);
        search.hits.extend(result.unwrap_or_default());
        self.continue_search(now, query, out);
    }
}
