//! Swarm tests of overlays and searches: each seed generates a small network with faults, which is
//! checked by oracles that see all peers.

mod chord;
mod content_routing;
mod kademlia;
mod search;
