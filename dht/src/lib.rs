//! Overlay networks: how peers find each other, spread data to all peers, and look up content.
//!
//! [`neighbours`] keeps a minimum number of connections open. Over these connections, [`mesh`],
//! [`flood`] and [`plumtree`] gossip items to all peers. [`rumour`] gossips over a partial view of
//! the network: a few peers, which change as peers exchange parts of their views. [`broadcast`]
//! sends items down the routing table of a distributed hash table. [`averaging`] computes the mean
//! of one number per peer.
//!
//! [`chord`] and [`kademlia`] are distributed hash tables (DHTs), which find nodes and values by
//! identifier. [`search`] finds shared items by name or keyword. [`content_routing`] combines these
//! overlays to find content, and [`content`] transfers it. [`overlay`] defines the types that these
//! modules share: identifiers, nodes, stored entries, and the cost and failure of a request.

#![no_std]

extern crate alloc;

pub mod averaging;
pub mod broadcast;
pub mod chord;
pub mod content;
pub mod content_routing;
pub mod flood;
pub mod gossip;
pub mod kademlia;
mod kind;
pub mod mesh;
pub mod neighbours;
pub mod overlay;
mod partial_view;
pub mod plugin;
pub mod plumtree;
pub mod rumour;
pub mod search;
#[cfg(test)]
mod testing;

pub use averaging::Averaging;
pub use chord::Chord;
pub use content::ContentExchange;
pub use content_routing::ContentRouting;
pub use flood::Flood;
pub use gossip::GossipItem;
pub use kademlia::Kademlia;
pub use kind::OverlayKind;
pub use mesh::Mesh;
pub use neighbours::{Contact, Identity, Neighbours};
pub use overlay::{Id, Node};
pub use plumtree::Plumtree;
pub use rumour::Rumour;
