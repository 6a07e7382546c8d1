//! A node: one [`synod_peer::Peer`] with a libp2p network, a disk, a miner and an HTTP API.
//!
//! [`run`] runs a whole node in the foreground. The [`driver`] owns the peer and runs on the
//! protocol thread; everything else communicates with it through channels.

pub mod api;
pub mod config;
pub mod content_requests;
pub mod damage_report;
pub mod driver;
pub mod fault_files;
pub mod handle;
pub mod ledger_items;
pub mod metrics;
pub mod miner;
pub mod net;
mod observers;
pub mod play;
mod start;
pub mod store;

pub use start::{Emulation, StartError, run};
