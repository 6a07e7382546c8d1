//! The host's searches. Each is passed to the component for its search mode.
//!
//! A search in a distributed hash table has two steps: it reads provider records, and then asks the
//! providers for matching items. While it has too few hits, it repeats both with the next page of
//! records.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::registry::tag_of;
use synod_machine::{Input, Out, Time};

use super::publish::search_key;
use super::{ContentRouting, Dht, Event, SearchMode};
use crate::content::HOLDERS_MAX;
use crate::overlay::provider::{provider_expiry, provider_of};
use crate::overlay::{Cost, ENTRIES_MAX, Entry, Failure, Id, Node, QueryId, Read};
use crate::search::flood::Strategy;
use crate::search::{self, Hit, Question};
use crate::{Contact, chord, kademlia};

/// The maximum number of open searches. Further ones fail with [`Failure::Busy`].
const SEARCHES_MAX: usize = 256;
/// The time after which a search reads no further pages of provider records.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(10);
/// The default time to live of a flooded question, in hops.
const TTL_DEFAULT: u8 = 7; // As in Gnutella 0.4.

/// The open searches.
#[derive(Debug, Default)]
pub(super) struct Searches(BTreeMap<QueryId, Search>);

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
    /// The publishers of the records that were read.
    publishers: BTreeSet<Id>,
    /// The providers that have not been asked yet.
    providers: Vec<Node>,
}

impl Searches {
    pub(super) fn check(&self) {
        assert!(self.0.len() <= SEARCHES_MAX, "at most {SEARCHES_MAX} searches may be open");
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
        let or_default = |ttl: u8| if ttl == 0 { TTL_DEFAULT } else { ttl };
        match mode {
            SearchMode::Flood { ttl } if self.flood.is_some() => {
                let options = Strategy::flood(or_default(ttl));
                let find = search::Command::Find { query, question, wanted, options };
                self.step_flood(now, Input::Command(find), out);
            }
            SearchMode::Index if self.index.is_some() => {
                let find = search::Command::Find { query, question, wanted, options: () };
                self.step_index(now, Input::Command(find), out);
            }
            SearchMode::Other(name) if self.added().any(|enabled| enabled == name) => {
                let find = search::Command::Find { query, question, wanted, options: () };
                self.step_added(now, tag_of(name), Input::Command(find), out);
            }
            SearchMode::Superpeer { ttl } if self.superpeer.is_some() => {
                let find =
                    search::Command::Find { query, question, wanted, options: or_default(ttl) };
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
                let style = chord::LookupStyle::Iterative;
                self.step_chord(
                    now,
                    Input::Command(chord::Command::Lookup { query, key, style }),
                    out,
                );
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
        if self.searches.0.len() >= SEARCHES_MAX || self.searches.0.contains_key(&query) {
            out.emit(Event::Found { query, result: Err(Failure::Busy), cost: Cost::default() });
            return None;
        }
        let own = self.content.items().filter(|item| question.is_answered_by(item));
        let hits: Vec<Hit> = own.map(|item| Hit { item: item.clone(), holder: self.own }).collect();
        Some(self.searches.0.entry(query).or_insert(Search {
            question: question.clone(),
            wanted: hits.len() + usize::from(wanted.max(1)),
            hits,
            cost: Cost::default(),
            failure: Failure::NotFound,
            ends_at: now + SEARCH_TIME_MAX,
            read: None,
            publishers: [self.own.id].into(),
            providers: Vec::new(),
        }))
    }

    /// Ends a search with its hits, or with the failure if there are none.
    fn end_search(&mut self, query: QueryId, failure: Failure, out: &mut Out<Self>) {
        let Some(Search { hits, cost, .. }) = self.searches.0.remove(&query) else { return };
        let result = if hits.is_empty() { Err(failure) } else { Ok(hits) };
        out.emit(Event::Found { query, result, cost });
    }

    /// Handles an event of the flooding search, the superpeers or the index.
    pub(super) fn on_search(&mut self, event: search::Event, out: &mut Out<Self>) {
        match event {
            search::Event::Ended { query, cost, result } => {
                if let Some(search) = self.searches.0.get_mut(&query) {
                    search.cost = cost;
                }
                self.end_search(query, result.err().unwrap_or(Failure::NotFound), out);
            }
            search::Event::Hit { query, hit, .. } => {
                if let Some(search) = self.searches.0.get_mut(&query) {
                    search.hits.push(hit);
                }
            }
        }
    }

    /// Asks the next providers or reads the next page of records, unless the search has enough
    /// hits.
    fn continue_search(&mut self, now: Time, query: QueryId, out: &mut Out<Self>) {
        let Some(search) = self.searches.0.get_mut(&query) else { return };
        let missing = search.wanted.saturating_sub(search.hits.len());
        let providers: Vec<Node> =
            search.providers.drain(..search.providers.len().min(HOLDERS_MAX)).collect();
        let question = search.question.clone();
        let failure = search.failure;
        match search.read {
            _ if missing == 0 => self.end_search(query, failure, out),
            _ if !providers.is_empty() => {
                self.with_content(now, out, |content, out| {
                    content.ask(now, query, question, providers, missing, out)
                });
            }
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
        let Some(search) = self.searches.0.get_mut(&query) else { return };
        let Some((table, read)) = search.read.take() else { return };
        search.cost.add(cost);
        if search.publishers.len() == 1 {
            search.cost.hops = cost.hops;
        }
        let entries = match result {
            Ok(entries) => entries,
            Err(failure) => return self.end_search(query, failure, out),
        };
        if read.quorum.needed() < read.quorum.replicas() && !read.is_complete {
            // The replicas that answered first may have restarted or be hostile, and have only some
            // of the records.
            search.read = Some((table, Read { is_complete: true, ..read }));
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
        let Some(search) = self.searches.0.get_mut(&query) else { return };
        search.providers = providers;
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
        let Some(search) = self.searches.0.get_mut(&query) else { return };
        search.cost.add(cost);
        search.failure = result.as_ref().err().copied().unwrap_or(Failure::NotFound);
        search.hits.extend(result.unwrap_or_default());
        self.continue_search(now, query, out);
    }
}
