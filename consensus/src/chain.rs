//! A chain's genesis with everything derived from it. All replicas of a process share one
//! [`Chain`].

use alloc::sync::Arc;
use core::time::Duration;

use synod_ledger::{Block, BlockId, GenesisError, Rules, State, VersionedGenesis};
use synod_machine::Time;

use crate::engine::{About, EngineError, OtherRule};
use crate::pbft::{self, Validators};
use crate::{PbftRule, PosRule, PowRule, Rule};

/// The genesis, rules and initial state of a chain.
#[derive(Debug)]
pub struct Chain {
    genesis: VersionedGenesis,
    rules: Rules,
    block: Block,
    state: State,
    rule: Rule,
    relay: BlockRelay,
}

/// How the peers of a network pass blocks on. All must use the same. Real networks use the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlockRelay {
    /// What a peer sends to its neighbours when it has a new block.
    pub mode: RelayMode,
    /// Smaller blocks are padded to this many bytes on their way, as if they had payments that are
    /// not simulated.
    pub bytes_min: u32,
}

/// What a peer sends to its neighbours when it has a new block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RelayMode {
    /// Its id. A neighbour that lacks the block requests it.
    Announce,
    /// Its header and short ids of its payments (BIP 152). A neighbour requests the payments that
    /// it lacks.
    Compact,
    /// Its header (BIP 130). A neighbour requests the block unless its own chain is longer.
    Headers,
    /// The block.
    #[default]
    Push,
}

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
}

impl Chain {
    /// Checks a genesis for a real network, and derives the chain's rules and initial state. A
    /// plain [`Genesis`](synod_ledger::Genesis) stands for the first version of the rules.
    pub fn real(genesis: impl Into<VersionedGenesis>) -> Result<Arc<Self>, ChainError> {
        let genesis = genesis.into();
        if genesis.engine.pow().is_some_and(|params| params.declared) {
            return Err(ChainError::Declared);
        }
        Self::simulated(genesis)
    }

    /// Checks a genesis for a simulation, and derives the chain's rules and initial state. In a
    /// simulation, blocks may declare their proof of work instead of containing it.
    pub fn simulated(genesis: impl Into<VersionedGenesis>) -> Result<Arc<Self>, ChainError> {
        Self::simulated_with_relay(genesis.into(), BlockRelay::default())
    }

    /// Like [`Chain::simulated`], for a network that passes blocks on in this way.
    pub fn simulated_with_relay(
        genesis: VersionedGenesis,
        relay: BlockRelay,
    ) -> Result<Arc<Self>, ChainError> {
        genesis.check()?;
        let rule = Rule::checked(&genesis.engine, genesis.version(), genesis.lottery())?;
        let block = genesis.block();
        let state = State::after_genesis_block(&genesis, &block);
        let rules = genesis.rules();
        Ok(Arc::new(Self { genesis, rules, block, state, rule, relay }))
    }

    /// How peers pass blocks on.
    pub const fn relay(&self) -> BlockRelay {
        self.relay
    }

    /// The genesis.
    pub const fn genesis(&self) -> &VersionedGenesis {
        &self.genesis
    }

    /// The ledger's rules for blocks and payments.
    pub const fn rules(&self) -> &Rules {
        &self.rules
    }

    /// The genesis block.
    pub const fn block(&self) -> &Block {
        &self.block
    }

    /// The id of the genesis block.
    pub fn id(&self) -> BlockId {
        self.block.id()
    }

    /// The ledger's state after the genesis block.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// The consensus rule for headers.
    pub const fn rule(&self) -> &Rule {
        &self.rule
    }

    /// The clock with which the times of blocks are compared. A chain to play with has no blocks
    /// from the future, because its time moves by them.
    pub(crate) const fn block_clock(&self, now: Time) -> Time {
        if self.genesis.is_play() { Time::MAX } else { now }
    }

    /// The description of the chain's engine.
    pub const fn about(&self) -> &'static About {
        self.rule.about()
    }

    /// The rule of the engine, if it is not built in.
    pub const fn other(&self) -> Option<&OtherRule> {
        if let Rule::Other(other) = &self.rule { Some(other) } else { None }
    }

    /// The proof-of-work rule, if the chain uses it.
    pub const fn pow(&self) -> Option<&PowRule> {
        if let Rule::Pow(pow) = &self.rule { Some(pow) } else { None }
    }

    /// The PBFT rule, if the chain uses it.
    pub const fn pbft(&self) -> Option<&PbftRule> {
        if let Rule::Pbft(pbft) = &self.rule { Some(pbft) } else { None }
    }

    /// What the signatures of validators are checked against, if the chain has validators.
    pub(crate) fn voting_rules(&self) -> Option<pbft::VotingRules> {
        let validators = Validators::new(self.pbft()?.validators());
        let validators = validators.expect("a valid genesis has a valid set of validators");
        Some(pbft::VotingRules { chain: self.rules.chain, genesis: self.id(), validators })
    }

    /// The proof-of-stake rule, if the chain uses it.
    pub const fn pos(&self) -> Option<&PosRule> {
        if let Rule::Pos(pos) = &self.rule { Some(pos) } else { None }
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        self.rule.block_time()
    }
}
