//! The settings that a devnet and its scenario give a real node.

use std::collections::{BTreeMap, BTreeSet};

use crate::net;

/// What makes a node a peer of a devnet, beyond its configuration. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct Emulation {
    /// Its links.
    pub routes: net::Routes,
    /// The names of the devnet's present and removed nodes, by their peer ids.
    pub names: BTreeMap<String, String>,
    /// The nodes that have left the devnet, which it does not dial.
    pub removed: BTreeSet<net::PeerId>,
    /// Its place in the devnet's topology.
    pub topology: FixedLinks,
    /// The parameters of the configured gossip.
    pub gossip: Option<synod_peer::Gossip>,
    /// The limits of its replica.
    pub limits: Option<synod_consensus::Limits>,
    /// How it passes blocks on.
    pub relay: synod_consensus::BlockRelay,
}

/// The links that a devnet's topology gives a node. Both sets are empty without a topology.
/// External nodes are in neither, and each connection to one is a link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FixedLinks {
    /// The nodes to which it stays connected.
    pub neighbours: BTreeSet<net::PeerId>,
    /// The devnet's other nodes. Overlays may connect to them, but the chain's protocols and
    /// gossip do not learn of these connections.
    pub unlinked: BTreeSet<net::PeerId>,
}
