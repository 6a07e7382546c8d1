//! The command line of `synod`: parses arguments, calls [`synod_localnet`] and the simulator, and
//! prints results as text or JSON.
//!
//! A program of your own is this one with more engines, overlays or classics: see [`Program`], and
//! `synod new`.

// The test of the manual compiles `main.rs`, which uses this crate by its name.
#[cfg(test)]
extern crate self as synod_lab;

pub mod check;
pub mod cli;
// A part of `build.rs`, whose tests cargo would not run.
#[cfg(test)]
mod commit;
mod error;
mod exit;
// Another part of `build.rs`.
#[cfg(test)]
mod fetch_head;
mod hints;
mod numbered_file;
mod passphrase;
mod pasted;
mod program;
mod quote;
mod shell;
mod suggestions;
mod units;

pub use cli::run;
pub use error::CommandError;
pub use exit::Exit;
pub use program::Program;
pub use synod_classics::own as classic;
pub use synod_consensus::engine;
pub use synod_dht::added as overlay;
pub use synod_ordering as ordering;
