//! The processes of a network: starts and stops them, waits for them, and finds one to ask.

pub mod connectivity;
pub(crate) mod election;
pub mod folder;
pub mod lifecycle;
pub mod logs;
pub mod network;
pub mod process;
pub(crate) mod processes;
pub mod reach;
pub(crate) mod standalone;
pub mod witness;

pub use self::election::wait_for_leader;
