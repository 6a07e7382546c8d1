//! What a switch of the consensus does to disks, and what hosts need for it.
//!
//! A disk names the era to which its engine's records belong. A peer that starts in a later era
//! deletes them, and names that era in the same step. Before a switch, a host
//! [summarises](StoreSummary) the disks and [chooses the terminal block](choose_terminal).
//!
//! | Step of a switch | Code |
//! |---|---|
//! | summarise the stores, and choose the terminal block | `consensus/src/eras` |
//! | make the next era from a request | `scenario/src/config/switch.rs` |
//! | check the era, and derive its id and its first block | `ledger/src/genesis/era.rs` |
//! | stop and restart simulated nodes | `scenario/src/trial/switch.rs` |
//! | stop and restart real nodes | `lab/localnet/src/switch.rs` |
//! | delete the old engine's records | `consensus/src/record/era.rs` |
//! | reorganise to the era's first block | `consensus/src/store/eras.rs` |
//!
//! Transactions and coinbases name the chain, but headers and votes name the era. A `Rule` must
//! never see a header of a past era, so ask the `Chain` for a header's weight and finality.
//! `docs/decisions/0044-eras.md` has the reasons.

mod stakes;
mod summary;
mod terminal;
#[cfg(test)]
mod tests;

pub use self::stakes::stakes_after;
pub use self::summary::StoreSummary;
pub use self::terminal::{Terminal, TerminalError, choose_terminal};
pub use crate::record::era::{
    ERA_KEY, UnknownEra, is_engine_record, lost_disk_records, stored_era,
};
