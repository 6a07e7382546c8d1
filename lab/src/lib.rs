//! The program `synod`, and the interface for programs of your own.
//!
//! Such a program is this one with more protocols: see [`Program`], and `synod new`. The modules
//! [`engine`], [`ordering`], [`overlay`] and [`classic`] have what each kind of protocol needs, and
//! [`check`] tests it. They list their items one by one. The crates behind them change freely.

// The test of the manual compiles `main.rs`, which uses this crate by its name.
#[cfg(test)]
extern crate self as synod_lab;

pub mod check;
pub mod classic;
mod cli;
// A part of `build.rs`, whose tests cargo would not run.
#[cfg(test)]
mod commit;
pub mod engine;
mod error;
mod exit;
// Another part of `build.rs`.
#[cfg(test)]
mod fetch_head;
mod hints;
mod numbered_file;
pub mod ordering;
pub mod overlay;
mod passphrase;
mod program;
mod quote;
mod shell;
mod suggestions;
mod units;

pub use program::Program;
