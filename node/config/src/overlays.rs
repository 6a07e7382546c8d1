//! The section `[overlays]`: the DHTs and searches that a node takes part in.

use std::collections::BTreeSet;
use std::time::Duration;

use multiaddr::{Multiaddr, Protocol};
use serde::{Deserialize, Serialize};
use synod_dht::OverlayKind;
use synod_dht::content_routing::Wiring;
use synod_dht::overlay::Quorum;
use synod_dht::search::index::SERVERS_MAX;

use super::{GossipKind, OverlayParams};

/// A defence of this project's Kademlia against Sybils (Sridhar et al. 2024).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defence {
    /// Raises an alarm if the nodes that are closest to a key are closer than random ids would be.
    Detection,
    /// Stores and asks in the whole region around a key.
    Regions,
}

impl Defence {
    /// Both defences.
    pub const ALL: [Self; 2] = [Self::Detection, Self::Regions];

    /// The name in configurations.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Detection => "detection",
            Self::Regions => "regions",
        }
    }
}

/// The section `[overlays]`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OverlaysConfig {
    /// Its capacity as a superpeer, in kilobytes per second.
    pub capacity: u32,
    /// The defences of `kademlia-lab` against Sybils.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub defences: Vec<Defence>,
    /// The DHTs that it takes part in.
    #[serde(deserialize_with = "OverlayKind::dhts")]
    pub dht: Vec<OverlayKind>,
    /// The addresses of the central index's servers, each with `/p2p/<peer id>`. A node that is
    /// listed is a server.
    pub index: Vec<Multiaddr>,
    /// Whether it shares its part of the ledger's blocks and transactions.
    pub ledger: bool,
    /// The number of nodes that store a provider record in `chord` and `kademlia-lab`, from 1 to
    /// 20; 5 by default. All nodes of a network must have the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u8>,
    /// The interval of the overlays' maintenance, in milliseconds: Chord's rounds, half a heartbeat
    /// of superpeers, and so on. All nodes of a network must have the same.
    pub round_ms: u64,
    /// The searches that it takes part in.
    #[serde(deserialize_with = "OverlayKind::searches")]
    pub search: Vec<OverlayKind>,
    /// The other parameters.
    #[serde(skip_serializing_if = "OverlayParams::is_default")]
    pub params: OverlayParams,
}

impl Default for OverlaysConfig {
    fn default() -> Self {
        Self {
            capacity: 1_000,      // A household's uplink of 8 Mbit/s.
            defences: Vec::new(), // They cost lookups.
            dht: Vec::new(),
            index: Vec::new(),
            ledger: true, // Makes blocks and transactions available to light clients.
            replicas: None,
            // In Chord's paper it is 30 s, but the user of a testbed waits for the repair.
            round_ms: 1_000,
            search: Vec::new(),
            params: OverlayParams::default(),
        }
    }
}

impl OverlaysConfig {
    /// Whether the node takes part in any overlay.
    pub const fn is_on(&self) -> bool {
        !self.dht.is_empty() || !self.search.is_empty()
    }

    /// These overlays, and the DHT that the gossip needs. If that is the only overlay, the ledger
    /// is not shared in it.
    pub fn with_table_of(mut self, gossip: GossipKind) -> Self {
        if let Some(table) = gossip.table().filter(|table| !self.dht.contains(table)) {
            self.ledger &= self.is_on();
            self.dht.push(table);
        }
        self
    }

    /// The number of nodes that store a provider record.
    pub fn replica_count(&self) -> u8 {
        self.replicas.unwrap_or_else(|| Wiring::default().replicas)
    }

    /// The interval of the overlays' maintenance.
    pub const fn round(&self) -> Duration {
        Duration::from_millis(self.round_ms)
    }

    /// The overlays with their parameters. An index has no servers yet.
    pub fn wiring(&self) -> Wiring {
        let mut wiring = Wiring::default();
        for kind in BTreeSet::from_iter(self.dht.iter().chain(&self.search)) {
            wiring.join(*kind);
        }
        wiring.round = self.round();
        wiring.replicas = self.replica_count();
        wiring.defences.detection = self.defences.contains(&Defence::Detection);
        wiring.defences.regions = self.defences.contains(&Defence::Regions);
        self.params.apply_to(&mut wiring);
        wiring
    }

    /// The keys that lead to the first invalid value, and the reason why it is invalid.
    pub(super) fn find_error(
        &self,
        gossip: GossipKind,
    ) -> Option<(&'static [&'static str], String)> {
        let has_peer_id =
            |address: &Multiaddr| matches!(address.iter().last(), Some(Protocol::P2p(_)));
        if let Some(address) = self.index.iter().find(|address| !has_peer_id(address)) {
            let message = format!("{address} has no peer id; write ADDRESS/p2p/PEER_ID");
            return Some((&["overlays", "index"], message));
        }
        if self.index.len() > SERVERS_MAX {
            let message =
                format!("expected up to {SERVERS_MAX} index servers, got {}", self.index.len());
            return Some((&["overlays", "index"], message));
        }
        if !(100..=60_000).contains(&self.round_ms) {
            return Some((
                &["overlays", "round_ms"],
                format!("expected 100 to 60000, got {}", self.round_ms),
            ));
        }
        if !(1..=Quorum::REPLICAS_MAX).contains(&self.replica_count()) {
            let message =
                format!("expected 1 to {}, got {}", Quorum::REPLICAS_MAX, self.replica_count());
            return Some((&["overlays", "replicas"], message));
        }
        if !self.defences.is_empty() && !self.dht.contains(&OverlayKind::KademliaLab) {
            let message = "only kademlia-lab has defences; add it to overlays.dht".into();
            return Some((&["overlays", "defences"], message));
        }
        if self.search.contains(&OverlayKind::Index) && self.index.is_empty() {
            let message = "the index needs a server; write its address in overlays.index".into();
            return Some((&["overlays", "search"], message));
        }
        let message = self.params.find_error(&self.clone().with_table_of(gossip).wiring())?;
        Some((&["overlays", "params"], message))
    }
}
