//! Overlays, and other ways to spread data over many nodes. CAN, Pastry and Tapestry are also
//! search protocols that a program can add.

mod can;
mod chord;
mod consistent_hashing;
mod erasure_coding;
mod hash_table;
mod lookups;
mod lt_codes;
mod pastry;
mod prefixes;
mod scribe;
mod tapestry;
mod zones;

pub use self::can::Can;
pub use self::pastry::Pastry;
pub use self::tapestry::Tapestry;

pub(crate) const ALL: &[&crate::Classic] = &[
    &chord::CLASSIC,
    &can::CLASSIC,
    &pastry::CLASSIC,
    &tapestry::CLASSIC,
    &consistent_hashing::CLASSIC,
    &scribe::CLASSIC,
    &erasure_coding::CLASSIC,
    &lt_codes::CLASSIC,
];
