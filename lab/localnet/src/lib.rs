//! Networks of real `synod` nodes: create them, supervise their processes, submit transactions,
//! attack them, inject faults and measure them.
//!
//! The modules are layers, and each imports only those that are named before it:
//!
//! 1. `error` and `poll`: errors, and waiting for a state.
//! 2. [`description`]: what a network consists of, as plain values.
//! 3. [`folder`]: the files in its directory.
//! 4. [`process`]: its nodes' processes, here or on other machines.
//! 5. [`network`]: a folder together with its processes.
//! 6. [`query`]: asks the nodes for their state, and opens the stores of stopped nodes.
//! 7. [`control`]: the steps that operations share.
//! 8. The operations, each for a family of commands: [`pay`], [`search`], [`mine`], [`explorer`],
//!    [`load`], [`switch`], [`membership`], [`snapshot`], [`reset`] and [`join`].
//! 9. The runs, which consist of many operations: [`export`], [`scenario`], [`measure`],
//!    [`attack`], [`bench`](mod@bench) and [`supervisor`].
//!
//! This crate neither prints nor asks questions: it reports progress to callbacks, and returns
//! results and errors as values.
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
mod poll;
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
