//! The processes of a network: starts and stops them, waits for them, and finds one to ask.

pub mod connectivity;
pub(crate) mod election;
pub mod lifecycle;
pub mod logs;
pub mod network;
pub mod process;
pub mod reach;
pub(crate) mod standalone;
pub mod witness;
