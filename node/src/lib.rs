//! A node: one [`synod_peer::Peer`] with a libp2p network, a disk, a miner and an HTTP API.
//!
//! The [`driver`] owns the peer and runs on the protocol thread; everything else communicates with
//! it through channels.
//!
//! This crate has the code that decides a node's speed. The rest is in the crates of its folder:
//! `config`, `api-types` and `http-client`, which it re-exports, and above it `http-routes` and
//! `startup`, which runs a whole node.
//!
//! # Threads
//!
//! | Thread | What it owns or does | How it communicates |
//! |---|---|---|
//! | protocol | runs the `Driver`, which owns the `Peer` | sends batches of effects to the disk |
//! | disk | appends to the store's log | returns each batch once it is durable |
//! | tables | writes a full log to redb | ends when it is done |
//! | verifiers | check transactions' signatures under load | mark the valid transactions |
//! | I/O (two) | own the libp2p swarm and the HTTP API | by a bounded channel of events |
//! | miners | own the midstates and the hash-rate budget | send the nonces that they find |
//!
//! The network never waits for the protocol thread. While that thread is busy, frames stay unread
//! in their streams.
//!
//! Every commit of the log and every page of the tables has a checksum. A node that meets damage
//! stops, and leaves a report for `up` (`docs/decisions/0034-checksums.md`).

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
pub mod stop_report;
pub mod store;
pub mod testing;

pub use emulation::{Emulation, FixedLinks};
pub use synod_node_api_types::fault_files;
pub use synod_node_config as config;
