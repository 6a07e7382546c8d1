//! What the owner does to a running network: faults, blocks on demand, and the journal of both.

pub mod episode;
pub mod faults;
pub mod play;
