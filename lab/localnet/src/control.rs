//! Steps shared by the operations: injecting faults, writing the journal, committing a change,
//! starting and stopping nodes, and copying transactions between nodes.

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
