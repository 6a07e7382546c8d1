//! Lookups in libp2p's Kademlia, on the driver's behalf.

use std::collections::{BTreeSet, HashMap};

use libp2p::core::Endpoint;
use libp2p::kad::store::RecordStore as _;
use libp2p::swarm::{ConnectionId, NetworkBehaviour as _};
use libp2p::{PeerId, kad};
use synod_machine::Bytes;
use tokio::time::Instant;

use super::NetEvent;
use super::provide::record_key;
use super::task::Task;

/// The driver's lookups in progress, by libp2p's id of the lookup.
#[derive(Default)]
pub(super) struct Lookups {
    /// The driver's ids of lookups for the closest peers.
    pub(super) closest: HashMap<kad::QueryId, u64>,
    providers: HashMap<kad::QueryId, Search>,
}

/// A search for providers.
struct Search {
    /// The driver's id of the search.
    query: u64,
    key: kad::RecordKey,
    found: BTreeSet<PeerId>,
    is_complete: bool,
}

impl Task {
    pub(super) fn on_find_closest(&mut self, query: u64, key: &Bytes<32>) {
        let id = self.swarm.behaviour_mut().kad.get_closest_peers(key.0.to_vec());
        self.lookups.closest.insert(id, query);
    }

    pub(super) fn on_find_providers(&mut self, query: u64, key: &Bytes<32>, is_complete: bool) {
        self.publishers.each(|it| it.on_search(Instant::now()));
        let id = self.swarm.behaviour_mut().kad.get_providers(record_key(key));
        self.lookups.providers.insert(
            id,
            Search { query, key: record_key(key), found: BTreeSet::new(), is_complete },
        );
    }

    pub(super) fn on_closest(
        &mut self,
        query: u64,
        result: &kad::GetClosestPeersResult,
        stats: &kad::QueryStats,
    ) {
        let found = match result {
            Ok(found) => &found.peers,
            Err(kad::GetClosestPeersError::Timeout { peers, .. }) => peers,
        };
        let peers = found.iter().map(|info| info.peer_id).collect();
        self.event_queue.push(NetEvent::Closest { query, peers, requests: stats.num_requests() });
    }

    pub(super) fn on_provider_result(
        &mut self,
        id: kad::QueryId,
        result: kad::GetProvidersResult,
        stats: &kad::QueryStats,
        is_last: bool,
    ) {
        let Some(search) = self.lookups.providers.get_mut(&id) else { return };
        let key = search.key.clone();
        let new: Vec<PeerId> = match result {
            Ok(kad::GetProvidersOk::FoundProviders { providers, .. }) => providers
                .into_iter()
                .filter(|peer| *peer != self.local && search.found.insert(*peer))
                .collect(),
            Ok(kad::GetProvidersOk::FinishedWithNoAdditionalRecord { .. }) | Err(_) => Vec::new(),
        };
        let is_over = is_last || !search.is_complete && !new.is_empty();
        for peer in new {
            // libp2p tells the addresses in a record only to a dial, and only while the lookup
            // runs.
            let kad = &mut self.swarm.behaviour_mut().kad;
            let dial = ConnectionId::new_unchecked(0);
            let addresses =
                kad.handle_pending_outbound_connection(dial, Some(peer), &[], Endpoint::Dialer);
            let stored = kad
                .store_mut()
                .providers(&key)
                .into_iter()
                .filter(|record| record.provider == peer);
            let addresses = addresses
                .unwrap_or_default()
                .into_iter()
                .chain(stored.flat_map(|record| record.addresses))
                .collect();
            self.report_hearsay(peer, addresses);
        }
        if !is_over {
            return;
        }
        let Some(Search { query, found, .. }) = self.lookups.providers.remove(&id) else { return };
        if !is_last && let Some(mut running_query) = self.swarm.behaviour_mut().kad.query_mut(&id) {
            running_query.finish();
        }
        let peers = found.into_iter().collect();
        self.event_queue.push(NetEvent::Providers {
            query,
            peers,
            requests: stats.num_requests(),
            failures: stats.num_failures(),
        });
    }
}
