//! A node: one [`synod_peer::Peer`] with a libp2p network, a disk, a miner and an HTTP API.
//!
//! The [`driver`] owns the peer and runs on the protocol thread; everything else communicates with
//! it through channels.
//!
//! This crate has the code that decides a node's speed. The rest is in the crates of its folder:
//! `config`, `api-types` and `http-client`, which it re-exports, and above it `http-routes` and
//! `startup`, which runs a whole node.

pub mod api;
pub mod content_requests;
pub mod damage_report;
pub mod driver;
mod emulation;
pub mod handle;
pub mod ledger_items;
pub mod metrics;
pub mod miner;
pub mod net;
mod observers;
pub mod play;
pub mod reload;
pub mod store;
#[doc(hidden)]
pub mod testing;

pub use emulation::Emulation;
pub use synod_node_api_types::fault_files;
pub use synod_node_config as config;
