//! What a [`Context`](super::Context) collects for a plugin engine.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;

use synod_ledger::{Block, BlockId, ConnectedBlock};
use synod_machine::Time;

use crate::interface::EngineEvent;
use crate::validators::{ValidatorId, ValidatorIdentity};

/// What the context of a plugin engine knows and collects besides that of a built-in one.
#[derive(Debug, Default)]
pub(crate) struct PluginState {
    pub(crate) identity: Option<ValidatorIdentity>,
    pub(crate) leader: Option<ValidatorId>,
    /// The block that the engine has [preferred](super::Context::prefer) in the current event.
    pub(crate) head: Option<BlockId>,
    /// The encoded records to save, by their numbers. `None` deletes one.
    pub(crate) records: Vec<(u64, Option<Vec<u8>>)>,
    pub(crate) outputs: Vec<Output>,
    /// The latest valid proposals.
    pub(crate) validated: VecDeque<ValidProposal>,
    /// The first [conflict](super::Context::report_conflict) since the start.
    pub(crate) conflict: Option<String>,
}

#[derive(Debug)]
pub(crate) struct ValidProposal {
    pub(crate) block: Block,
    /// A block keeps the result of connecting it only while a node holds it too.
    pub(crate) _connected: Arc<ConnectedBlock>,
}

/// What else an engine wants done. A context is not generic over the engine, so messages and timers
/// are boxed.
#[derive(Debug)]
pub(crate) enum Output {
    Emit(EngineEvent),
    /// To one validator, or to all.
    Send(Option<ValidatorId>, Box<dyn Any + Send + Sync>),
    Timer(Box<dyn Any + Send + Sync>, Option<Time>),
}
