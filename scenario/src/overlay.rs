//! Simulated overlay networks: Chord, Kademlia, and searches in unstructured networks. They run the
//! same protocol code as real nodes. Nodes join through the protocol, and oracles that see all
//! peers check the result.

pub mod chord;
mod churn;
pub mod compare;
pub mod kademlia;
mod purpose;
pub mod search;
mod swarm;

pub use crate::compat::overlay::*;
pub use swarm::{Overlay, OverlayRun, OverlayVerdict, replay_command};
