//! Shared files, and the overlays that find them.

pub mod census;
pub mod content;
pub mod handover;
pub mod overlays;
pub mod trace;
