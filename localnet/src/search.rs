//! Shared files, and the overlays that find them.

pub mod content;
pub mod handover;
pub mod overlays;
