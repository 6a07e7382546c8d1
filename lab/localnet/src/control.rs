//! The steps that operations share: faults, the journal, committing a change, starting and stopping
//! nodes, and handing transactions over.

pub mod change;
pub mod collect;
pub mod deploy;
pub mod down;
pub mod faults;
pub(crate) mod handover;
pub mod journal;
pub mod machines;
pub mod miner;
pub mod reconfigure;
pub mod reload;
pub mod restart;
pub mod up;
