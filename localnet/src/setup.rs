//! The directory of a network: its settings, its creation, its lock, and its snapshots.

pub mod behaviours;
pub mod create;
pub mod files;
pub mod invitation;
pub mod join;
pub mod lock;
pub mod manifest;
pub mod miner;
pub mod ports;
pub mod reset;
pub mod settings;
pub mod snapshots;
