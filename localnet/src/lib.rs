//! Networks of real `synod` nodes: create them, supervise their processes, submit transactions,
//! attack them, inject faults and measure them.
//!
//! The files of a network are in one directory ([`create`]). [`Network`](network::Network) opens
//! this directory, starts and stops the nodes, and provides clients for their HTTP APIs. The other
//! modules build on it. This crate neither prints nor asks questions: it reports progress to
//! callbacks, and returns results and errors as values.

#![deny(clippy::print_stderr, clippy::print_stdout)]

pub mod attack;
pub mod balances;
pub mod behaviours;
pub mod bench;
pub mod block_tree;
mod conflicts;
pub mod connectivity;
pub mod content;
pub mod create;
mod deployment;
mod election;
pub mod episode;
mod error;
pub mod faults;
pub mod files;
pub mod ids;
pub mod invitation;
pub mod join;
pub mod lifecycle;
pub mod load;
pub mod lock;
pub mod logs;
pub mod machines;
pub mod manifest;
pub mod measure;
pub mod merchant;
pub mod network;
pub mod overlays;
pub mod payments;
pub mod play;
pub mod ports;
pub mod process;
pub mod reach;
pub mod reservations;
pub mod scenario;
pub mod settings;
pub mod snapshots;
mod spending;
pub mod stake;
mod standalone;
pub mod status;
#[cfg(test)]
mod testing;
pub mod transaction_file;
pub mod transaction_proof;
pub mod transaction_report;
pub mod transactions;
pub mod utxos;
pub mod waiting;
pub mod wallets;
pub mod witness;

pub use error::LocalnetError;
