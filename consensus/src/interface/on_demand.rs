//! The commands for a chain with blocks on demand.

use synod_ledger::Block;
use synod_machine::Time;

/// What the host of a devnet can do. The commands have no effect on other chains.
#[derive(Clone, Debug)]
pub enum OnDemandCommand {
    /// Adds a [drafted](crate::Replica::draft) block and gossips it.
    AddBlock(Block),
    /// Where blocks are final at once: lets the transactions of this node's user wait, as after the
    /// start, or sends them to the validators.
    HoldPayments(bool),
    /// Sets the earliest time of the next block. It is remembered over restarts.
    SetTime(Time),
}
