//! What an engine tells the host.

use alloc::string::String;
use alloc::sync::Arc;
use core::any::Any;

use synod_ledger::BlockId;

use crate::description::EngineState;
use crate::validators::ValidatorId;

/// An event of an engine.
#[derive(Clone, Debug)]
pub enum EngineEvent {
    /// Something has happened that the engine [counts](crate::engine::Context::count).
    Count(&'static str),
    /// The validator has [executed](crate::engine::Context::execute) a block, which has no
    /// certificate yet.
    Decided(BlockId),
    /// A validator [reports](crate::engine::Context::report) a fact to the
    /// [`Oracle`](crate::engine::Oracle).
    Fact(ValidatorId, Arc<dyn Any + Send + Sync>),
    /// This validator has lost its records or cannot read them. It follows the chain but signs
    /// nothing, because it could contradict what it has signed before.
    Retired,
    /// The round or its leader has changed.
    Round(EngineState),
    /// The number of signatures that this step has checked together, in certificates and blocks.
    SignatureBatch(u32),
    /// The single signatures of this step. They take time on a simulated processor.
    Signatures {
        /// Those that the engine has made.
        made: u32,
        /// Those that it has checked.
        checked: u32,
    },
    /// The number of aggregate certificates that this step has checked, in a simulation with them.
    AggregateChecks(u32),
    /// A line that the engine has [noted](crate::engine::Context::note).
    Note(String),
    /// The validator has [found](crate::engine::Context::report_conflict) conflicting commits.
    Conflict(String),
    /// Something of which the engine [warns](crate::engine::Context::warn).
    Warning(String),
}
