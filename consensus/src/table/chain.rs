//! Makes a [`Chain`] with the engine that its genesis names.

use alloc::string::String;
use alloc::sync::Arc;

use synod_ledger::{Genesis, GenesisError};

use super::{EngineError, EngineType};
use crate::behaviour::Behaviour;
use crate::chain::{BlockRelay, Chain};
use crate::rule::Rule;

/// Why a genesis cannot start a chain.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ChainError {
    /// The genesis is invalid.
    #[error(transparent)]
    Genesis(#[from] GenesisError),
    /// The genesis replaces proof of work by declared seals, which anybody can make.
    #[error(
        "the genesis allows declared seals instead of proof of work; only simulated chains may do \
         that"
    )]
    Declared,
    /// The program lacks the engine, or the engine refuses its parameters.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// A parameter cannot work in an era with blocks on demand.
    #[error("the engine {engine}: `{param}` has no effect with blocks on demand; leave it out")]
    OnDemand {
        /// The engine's name.
        engine: &'static str,
        /// The parameter's name.
        param: String,
    },
}

impl Chain {
    /// Checks a genesis for a real network, and derives the chain's rules and initial state.
    pub fn real(genesis: Genesis) -> Result<Arc<Self>, ChainError> {
        if genesis.engine.has_declared_work() {
            return Err(ChainError::Declared);
        }
        let rule = rule_of(&genesis)?;
        Ok(Arc::new(Self::new(genesis, rule, false)))
    }

    /// Checks a genesis for a simulation, and derives the chain's rules and initial state. In a
    /// simulation, blocks may declare their proof of work instead of containing it.
    pub fn simulated(genesis: Genesis) -> Result<Arc<Self>, ChainError> {
        let rule = rule_of(&genesis)?;
        Ok(Arc::new(Self::new(genesis, rule, true)))
    }

    /// Like [`Chain::simulated`], for a network that passes blocks on in this way.
    pub fn simulated_with_relay(
        genesis: Genesis,
        relay: BlockRelay,
    ) -> Result<Arc<Self>, ChainError> {
        Ok(Self::simulated(genesis)?.with_relay(relay))
    }

    /// The engine of the current era.
    pub fn engine(&self) -> &'static EngineType {
        EngineType::find(self.about().name).expect("the table has made the chain")
    }

    /// The behaviour of a validator that is the adversary with this name, if the engine has it.
    pub fn adversary(&self, name: &str) -> Option<Behaviour> {
        let known = self.engine().adversaries().iter().find(|known| **known == name)?;
        match self.view_timeout() {
            Some(view_timeout) => Behaviour::named(known, view_timeout),
            None => Some(Behaviour::Other(known)),
        }
    }

    /// The [stake](Self::stakes) that has to agree on a block.
    pub fn quorum_stake(&self) -> u64 {
        let implied = self.about().faults.quorum(self.stakes().total() as usize);
        self.stated_quorum_stake().unwrap_or(implied as u64)
    }

    /// The [quorum](Self::quorum_stake), if the engine [states](crate::engine::Engine::quorum) it.
    pub fn stated_quorum_stake(&self) -> Option<u64> {
        self.engine().quorum(self.stakes().total() as usize).map(|quorum| quorum as u64)
    }

    /// The [stake](Self::stakes) that may be faulty.
    pub fn faulty_stake_max(&self) -> u64 {
        self.engine().faulty_max(self.stakes().total() as usize) as u64
    }
}

/// Checks a genesis, and returns the rule of its current era.
fn rule_of(genesis: &Genesis) -> Result<Rule, ChainError> {
    genesis.check()?;
    let rule = EngineType::named(genesis.engine.as_str())?.rule(genesis)?;
    if let Some(limits) = &rule.seal_limits {
        limits.check_room(genesis.ledger.block_bytes_max)?;
    }
    if genesis.is_on_demand()
        && let Some(name) = rule.erased.empty_blocks_param()
    {
        return Err(ChainError::OnDemand { engine: rule.about.name, param: name.into() });
    }
    Ok(rule)
}
