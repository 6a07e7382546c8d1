//! Protocols in child processes, in simulated networks. These tests need `python3` and `node`, so
//! `scripts/suites/clients` runs them, and `scripts/test` does not.

mod child_examples;
mod child_lies;
#[path = "../common/mod.rs"]
mod common;
