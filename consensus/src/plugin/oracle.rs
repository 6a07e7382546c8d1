//! What a plugin engine tells its host, and the judge of its own safety properties.

use alloc::string::String;
use alloc::sync::Arc;
use core::any::Any;

use synod_ledger::BlockId;

use crate::engine::EngineState;
use crate::pbft::ValidatorId;

/// An event of an engine.
#[derive(Clone, Debug)]
pub enum EngineEvent {
    /// Something has happened that the engine [counts](crate::engine::Context::count).
    Count(&'static str),
    /// The validator has [executed](crate::engine::Context::execute) a block, which has no
    /// certificate yet.
    Decided(BlockId),
    /// A validator [reports](crate::engine::Context::report) a fact to the [`Oracle`].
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

/// The judge of an engine's own safety properties. One oracle hears all honest validators of a
/// simulated network, through their crashes and restarts. The swarm checks the properties of every
/// chain itself.
pub trait Oracle: Send {
    /// Takes a fact, which has the type that the engine has reported. The error names the property
    /// that is violated.
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String>;
}
