//! Passes requests for content to the overlays, and their answers back.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use synod_dht::OverlayKind;
use synod_dht::content_routing::{
    Command as DiscoveryCommand, Dht, Event as DiscoveryEvent, SearchMode, provider_keys,
    search_key,
};
use synod_dht::overlay::{Cost, Failure, QueryId};
use synod_dht::search::{Hit, Item, Question};
use synod_dht::{Id, Node};
use synod_machine::{Bytes, Time};
use synod_peer::Command;
use tokio::sync::oneshot;

use super::{Driver, DriverError};
use crate::content_requests::{
    ContentRequest, FetchResult, FindHit, FindResult, LookupResult, SearchBackend,
};
use crate::ledger_items::is_ledger_item;
use crate::net::{NetCommand, PeerId};

/// A request that the overlays have not answered yet, with the channel for the answer.
pub(super) enum PendingQuery {
    Add {
        item: Item,
        /// The item with the same hash and name that was shared before.
        replaced: Option<Item>,
        reply: oneshot::Sender<Result<(), synod_dht::content::AddError>>,
    },
    Fetch(oneshot::Sender<FetchResult>),
    Find {
        /// The DHT and the key of the provider records, if the search reads any.
        read: Option<(Dht, Id)>,
        started_at: Time,
        reply: oneshot::Sender<FindResult>,
    },
    FindInLibp2p(Libp2pSearch),
    Lookup(oneshot::Sender<LookupResult>),
}

/// A search in libp2p's Kademlia. It looks up providers and asks them, again and again while it has
/// too few hits: an answer names only some providers, and libp2p has no pages.
pub(super) struct Libp2pSearch {
    question: Question,
    wanted: u16,
    hits: Vec<Hit>,
    cost: Cost,
    asked: BTreeSet<PeerId>,
    lookups: u8,
    /// When the search starts no further lookups.
    ends_at: Instant,
    reply: oneshot::Sender<FindResult>,
}

/// The time in which a search in libp2p's Kademlia may start lookups.
const LIBP2P_SEARCH_TIME: Duration = Duration::from_secs(10);

impl Driver {
    pub(super) fn on_content_request(&mut self, request: ContentRequest) {
        self.last_ticket += 1;
        let query = QueryId(self.last_ticket);
        let (pending, command) = match request {
            ContentRequest::Add { item, bytes, reply } => {
                let command = DiscoveryCommand::Add { ticket: query.0, item: item.clone(), bytes };
                (PendingQuery::Add { replaced: self.replaced_by(&item), item, reply }, command)
            }
            ContentRequest::Fetch { item, holders, reply } => {
                let holders = self.nodes(holders);
                (PendingQuery::Fetch(reply), DiscoveryCommand::Fetch { query, item, holders })
            }
            ContentRequest::Find { backend: SearchBackend::Libp2p, question, wanted, reply } => {
                let key = search_key(&question).into();
                let hits = Vec::new();
                let cost = Cost::default();
                let asked = BTreeSet::new();
                let ends_at = Instant::now() + LIBP2P_SEARCH_TIME;
                let search = Libp2pSearch {
                    question,
                    wanted: wanted.max(1),
                    hits,
                    cost,
                    asked,
                    lookups: 0,
                    ends_at,
                    reply,
                };
                self.pending_queries.insert(query.0, PendingQuery::FindInLibp2p(search));
                return self.queue_command(NetCommand::FindProviders {
                    query: query.0,
                    key,
                    is_complete: false,
                });
            }
            ContentRequest::Find {
                backend: SearchBackend::Ours(mode),
                question,
                wanted,
                reply,
            } => {
                let read = if let SearchMode::Table(table, _) = mode {
                    Some((table, search_key(&question)))
                } else {
                    None
                };
                (
                    PendingQuery::Find { read, started_at: self.clock.now(), reply },
                    DiscoveryCommand::Find { query, mode, question, wanted },
                )
            }
            ContentRequest::Leave { reply } => return self.leave_overlays(reply),
            ContentRequest::Lookup { table: None, key, reply } => {
                self.pending_queries.insert(query.0, PendingQuery::Lookup(reply));
                return self.queue_command(NetCommand::FindClosest {
                    query: query.0,
                    key: Bytes::from(key),
                });
            }
            ContentRequest::Lookup { table: Some(table), key, reply } => {
                (PendingQuery::Lookup(reply), DiscoveryCommand::Lookup { query, table, key })
            }
            ContentRequest::Offer { items, reply } => return self.on_offer(items, reply),
            ContentRequest::Remove { hash, reply } => return self.on_remove(hash, reply),
            ContentRequest::Republish { hashes, reply } => {
                return self.on_republish(&hashes, reply);
            }
        };
        self.pending_queries.insert(query.0, pending);
        self.traffic.on_command(&command);
        self.command(Command::Discovery(command));
    }

    fn on_remove(&mut self, hash: Bytes<32>, reply: oneshot::Sender<bool>) {
        // The caller may be gone, here and below.
        let _ = reply.send(!self.shared_items(hash).is_empty());
        self.remove(hash);
    }

    /// The shared items with this content, one for each of its names.
    pub(super) fn shared_items(&self, hash: Bytes<32>) -> Vec<Item> {
        let routing = self.host.protocol().content_routing();
        routing.map_or_else(Vec::new, |it| it.content().items_of(&hash).cloned().collect())
    }

    fn replaced_by(&self, item: &Item) -> Option<Item> {
        self.shared_items(item.hash).into_iter().find(|shared| shared.name == item.name)
    }

    /// Stops sharing some content, under all its names.
    pub(super) fn remove(&mut self, hash: Bytes<32>) {
        let items = self.shared_items(hash);
        if !items.is_empty() {
            self.follow_up.push_back(Command::Discovery(DiscoveryCommand::Remove(hash)));
        }
        for item in &items {
            self.provide(item, false);
        }
    }

    /// Publishes an item's provider records in libp2p's Kademlia, or withdraws them if
    /// `is_provided` is false. Does nothing if the node does not take part in it.
    pub(super) fn provide(&mut self, item: &Item, is_provided: bool) {
        if self.parts.overlays.dht.contains(&OverlayKind::KademliaLibp2p) {
            let keys: Vec<Id> = provider_keys(item).collect();
            let is_ledger = is_ledger_item(item);
            for key in keys {
                self.queue_command(NetCommand::Provide { key: key.into(), is_provided, is_ledger });
            }
        }
    }

    /// Publishes provider records of the items on disk in libp2p's Kademlia. This project's own
    /// overlays publish theirs without being told.
    pub(super) fn provide_stored(&mut self) {
        let discovery = self.host.protocol().content_routing();
        let stored =
            discovery.map(|discovery| discovery.content().stored().cloned().collect::<Vec<Item>>());
        for item in stored.unwrap_or_default() {
            self.provide(&item, true);
        }
    }

    fn queue_command(&mut self, command: NetCommand) {
        self.peer_table.commands.push(command);
    }

    /// Converts peers to overlay nodes.
    fn nodes(&mut self, peers: Vec<PeerId>) -> Vec<Node> {
        let node = |peer| {
            let handle = self.peer_table.handle_for(peer);
            self.peer_table.node(handle)
        };
        peers.into_iter().filter_map(node).collect()
    }

    /// Handles the providers that libp2p's Kademlia has found: asks the new ones for matching
    /// items.
    pub(super) fn on_providers(
        &mut self,
        query: u64,
        mut providers: Vec<PeerId>,
        requests: u32,
        failures: u32,
    ) {
        let own = self.peer_table.own();
        let Some(PendingQuery::FindInLibp2p(search)) = self.pending_queries.get_mut(&query) else {
            return;
        };
        // libp2p counts requests, but not hops.
        search.cost.messages += requests;
        search.cost.asked += requests;
        search.cost.timeouts += failures;
        search.lookups += 1;
        // The first lookup ends early if it finds anything.
        let is_complete = search.lookups > 1 || providers.is_empty();
        providers.retain(|provider| search.asked.insert(*provider));
        if is_complete && providers.is_empty() || search.lookups == u8::MAX {
            search.ends_at = Instant::now();
        }
        let found = search.hits.iter().filter(|hit| hit.holder != own).count();
        let question = search.question.clone();
        let wanted = search.wanted.saturating_sub(found as u16);
        let whom = self.nodes(providers);
        self.command(Command::Discovery(DiscoveryCommand::AskUntil {
            query: QueryId(query),
            question,
            whom,
            wanted,
        }));
    }

    /// Answers a lookup with the peers closest to the key, which libp2p's Kademlia has found.
    pub(super) fn on_closest(&mut self, query: u64, peers: Vec<PeerId>, requests: u32) {
        if let Some(PendingQuery::Lookup(reply)) = self.pending_queries.remove(&query) {
            let cost = Cost { hops: 0, messages: requests, asked: requests, timeouts: 0 };
            let result = if peers.is_empty() { Err(Failure::Silence) } else { Ok(peers) };
            let _ = reply.send(LookupResult { result, cost });
        }
    }

    pub(super) fn on_discovery(&mut self, event: DiscoveryEvent) -> Result<(), DriverError> {
        self.traffic.on_event(&event);
        match event {
            DiscoveryEvent::Added { ticket, result } => {
                if let Some(PendingQuery::Add { item, replaced, reply }) =
                    self.pending_queries.remove(&ticket)
                {
                    if result.is_ok() {
                        self.provide(&item, true);
                        replaced.iter().for_each(|item| self.provide(item, false));
                    }
                    let _ = reply.send(result);
                }
            }
            DiscoveryEvent::Fetched { query, result, cost } => {
                if let Some(PendingQuery::Fetch(reply)) = self.pending_queries.remove(&query.0) {
                    let with_peer_id = |(bytes, node): (Vec<u8>, Node)| {
                        self.peer_table
                            .peer_id(node.peer)
                            .map(|peer| (bytes, peer))
                            .ok_or(Failure::NotFound)
                    };
                    let _ = reply.send(FetchResult { result: result.and_then(with_peer_id), cost });
                }
            }
            DiscoveryEvent::Found { query, result, cost } => self.on_found(query, result, cost),
            DiscoveryEvent::Load { ticket, source } => {
                let bytes = self.parts.handle.archive().content(&source)?;
                self.follow_up
                    .push_back(Command::Discovery(DiscoveryCommand::Loaded { ticket, bytes }));
            }
            DiscoveryEvent::LookedUp { query, result, cost } => {
                if let Some(PendingQuery::Lookup(reply)) = self.pending_queries.remove(&query.0) {
                    let peer_ids = |nodes: Vec<Node>| {
                        nodes.iter().filter_map(|node| self.peer_table.peer_id(node.peer)).collect()
                    };
                    let _ = reply.send(LookupResult { result: result.map(peer_ids), cost });
                }
            }
            DiscoveryEvent::Providers { query, contacts } => {
                let nodes = contacts
                    .iter()
                    .filter_map(|contact| self.peer_table.node_of(contact))
                    .collect();
                self.follow_up
                    .push_back(Command::Discovery(DiscoveryCommand::Providers { query, nodes }));
            }
        }
        Ok(())
    }

    fn on_found(&mut self, query: QueryId, result: Result<Vec<Hit>, Failure>, cost: Cost) {
        let mut alarm = None;
        let (result, cost, reply) = match self.pending_queries.remove(&query.0) {
            Some(PendingQuery::Find { read, started_at, reply }) => {
                if let Some((Dht::Kademlia, key)) = read {
                    alarm = self.alarm_since(started_at, key);
                }
                (result, cost, reply)
            }
            Some(PendingQuery::FindInLibp2p(mut search)) => {
                search.cost.add(cost);
                let own = self.peer_table.own();
                let failure = result.as_ref().err().copied().unwrap_or(Failure::NotFound);
                // Each answer begins with this node's own items.
                search.hits.extend(
                    result
                        .into_iter()
                        .flatten()
                        .filter(|hit| search.lookups == 1 || hit.holder != own),
                );
                let found = search.hits.iter().filter(|hit| hit.holder != own).count();
                if found < usize::from(search.wanted) && Instant::now() < search.ends_at {
                    let key = search_key(&search.question).into();
                    self.pending_queries.insert(query.0, PendingQuery::FindInLibp2p(search));
                    return self.queue_command(NetCommand::FindProviders {
                        query: query.0,
                        key,
                        is_complete: true,
                    });
                }
                (
                    if search.hits.is_empty() { Err(failure) } else { Ok(search.hits) },
                    search.cost,
                    search.reply,
                )
            }
            Some(PendingQuery::Add { .. } | PendingQuery::Fetch(_) | PendingQuery::Lookup(_))
            | None => return,
        };
        let with_peer_id = |hit: Hit| {
            Some(FindHit { peer: self.peer_table.peer_id(hit.holder.peer)?, item: hit.item })
        };
        let result = result.map(|hits| hits.into_iter().filter_map(with_peer_id).collect());
        let _ = reply.send(FindResult { result, cost, alarm });
    }

    /// Whether Kademlia's test of a key has raised an alarm, if it has made one since that time.
    fn alarm_since(&self, since: Time, key: Id) -> Option<bool> {
        let inspection = self.host.protocol().content_routing()?.kademlia()?.inspection(key)?;
        (inspection.at >= since).then_some(inspection.is_alarm)
    }
}
