//! Networks of real `synod` nodes: create them, supervise their processes, submit transactions,
//! attack them, inject faults and measure them.
//!
//! The files of a network are in one directory (`setup`). [`Network`](crate::network::Network)
//! opens this directory, starts and stops the nodes, and provides clients for their HTTP APIs. The
//! other modules build on it. This crate neither prints nor asks questions: it reports progress to
//! callbacks, and returns results and errors as values.
//!
//! It is built for size. Code that runs for each transaction of a load belongs in [`synod_load`].

#![deny(clippy::print_stderr, clippy::print_stdout)]

pub mod attack;
pub mod bench;
pub mod control;
pub mod description;
mod error;
pub mod explorer;
pub mod export;
pub mod folder;
pub mod join;
pub mod load;
pub mod measure;
pub mod membership;
pub mod mine;
pub mod network;
pub mod pay;
pub mod poll;
pub mod process;
pub mod query;
pub mod reset;
pub mod scenario;
pub mod search;
pub mod snapshot;
pub mod supervisor;
pub mod switch;
#[cfg(test)]
mod testing;

pub use self::error::LocalnetError;
