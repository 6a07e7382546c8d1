//! [`Oracle`]: the judge of an engine's own safety properties.

use alloc::string::String;
use core::any::Any;

use crate::validators::ValidatorId;

/// The judge of an engine's own safety properties. One oracle hears all honest validators of a
/// simulated network, through their crashes and restarts. The swarm checks the properties of every
/// chain itself.
pub trait Oracle: Send {
    /// Takes a fact, which has the type that the engine has reported. The error names the property
    /// that is violated.
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String>;
}
