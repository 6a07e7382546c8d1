//! The settings that a scenario gives a real node.

use crate::net;

/// What makes a node a peer of a scenario, beyond its configuration. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct Emulation {
    /// Its links.
    pub routes: net::Routes,
    /// The parameters of the configured gossip.
    pub gossip: Option<synod_peer::Gossip>,
    /// The limits of its replica.
    pub limits: Option<synod_consensus::Limits>,
}
