//! A chain's genesis with everything derived from it. All replicas of a process share one
//! [`Chain`].

mod eras;
mod params;
mod relay;
mod selections;

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use serde::Serialize;
use synod_ledger::{
    Block, BlockId, BlockNode, BlockTree, Bundling, ChainId, Genesis, Payload, PublicKey, Rules,
    SharedHeader, State, U256,
};
use synod_machine::Time;

pub use self::params::{Limits, Params};
pub use self::relay::{BlockRelay, NoLeader, PaymentRoute, RelayMode};
pub(crate) use self::selections::{Selected, Selections};
use crate::about::{About, Makers};
use crate::behaviour::Lie;
use crate::rule::Rule;
use crate::validators::{PlannedQuorum, Stakes, ValidatorId, signers};

/// The genesis, rules and initial state of a chain. If the chain has several eras, its engine and
/// its validators are those of the last one.
#[derive(Clone, Debug)]
pub struct Chain {
    genesis: Genesis,
    rules: Rules,
    block: Block,
    pub(crate) era_id: ChainId,
    era_blocks: Vec<Block>,
    state: State,
    rule: Rule,
    relay: BlockRelay,
    payment_route: PaymentRoute,
    bundling: Bundling,
    trusted_block: Option<BlockId>,
    replaces_by_fee: bool,
    has_finality: bool,
    is_simulated: bool,
    lies: Vec<Lie>,
    selections: Arc<Selections>,
}

impl Chain {
    /// The chain of a valid genesis, whose engine has this rule.
    pub(crate) fn new(genesis: Genesis, rule: Rule, is_simulated: bool) -> Self {
        let block = genesis.block();
        let first = block.shared_header();
        Self {
            state: State::after_genesis_block(&genesis, &block),
            rules: genesis.rules(),
            era_id: genesis.era().map_or(first.chain, |era| era.id()),
            era_blocks: genesis.eras().iter().map(|era| era.block().clone()).collect(),
            payment_route: match rule.request_interval() {
                Some(_) => PaymentRoute::Leader,
                None => PaymentRoute::Gossip,
            },
            has_finality: rule
                .finalized(&BlockTree::new(first.clone(), U256::ZERO), first)
                .is_some(),
            bundling: Bundling::NONE,
            trusted_block: None,
            replaces_by_fee: false,
            is_simulated,
            lies: Vec::new(),
            selections: Arc::default(),
            genesis,
            block,
            rule,
            relay: BlockRelay::default(),
        }
    }

    /// The same chain for a network that disseminates its transactions in this way. `None` keeps
    /// the way, which is at first the engine's own.
    pub fn with_payment_route(
        self: Arc<Self>,
        route: Option<PaymentRoute>,
    ) -> Result<Arc<Self>, NoLeader> {
        match route {
            None => Ok(self),
            Some(PaymentRoute::Leader) if self.rule.leader_timeout().is_none() => {
                Err(NoLeader { engine: self.about().name })
            }
            Some(payment_route) => {
                Ok(Arc::new(Self { payment_route, ..Arc::unwrap_or_clone(self) }))
            }
        }
    }

    /// The same chain for a network that passes blocks on in this way.
    pub fn with_relay(self: Arc<Self>, relay: BlockRelay) -> Arc<Self> {
        Arc::new(Self { relay, ..Arc::unwrap_or_clone(self) })
    }

    /// The same chain for a simulation in which each [`Tx`](synod_ledger::Tx) stands for
    /// a bundle of transactions.
    ///
    /// # Panics
    ///
    /// If the chain is [real](Self::real).
    pub fn with_bundling(self: Arc<Self>, bundling: Bundling) -> Arc<Self> {
        assert!(self.is_simulated, "real nodes have no bundles");
        Arc::new(Self { bundling, ..Arc::unwrap_or_clone(self) })
    }

    /// The same chain for a simulation in which validators tell these lies.
    pub fn with_lies(self: Arc<Self>, lies: Vec<Lie>) -> Arc<Self> {
        Arc::new(Self { lies, ..Arc::unwrap_or_clone(self) })
    }

    /// See [`Self::with_lies`].
    pub fn lies(&self) -> &[Lie] {
        &self.lies
    }

    /// The same chain for a new peer that follows only branches with this block, however heavy
    /// others are. A recent block protects it from keys that had stake long ago (Buterin 2014,
    /// "Proof of stake: how I learned to love weak subjectivity").
    pub fn with_trusted_block(self: Arc<Self>, block: Option<BlockId>) -> Arc<Self> {
        match block {
            None => self,
            Some(_) => Arc::new(Self { trusted_block: block, ..Arc::unwrap_or_clone(self) }),
        }
    }

    /// The same chain for a node that lets a transaction replace others by a higher fee. That is a
    /// policy of the node, and its peers may have another.
    pub fn with_replace_by_fee(self: Arc<Self>, replaces_by_fee: bool) -> Arc<Self> {
        if replaces_by_fee == self.replaces_by_fee {
            return self;
        }
        Arc::new(Self { replaces_by_fee, ..Arc::unwrap_or_clone(self) })
    }

    /// See [`Self::with_replace_by_fee`].
    pub const fn replaces_by_fee(&self) -> bool {
        self.replaces_by_fee
    }

    /// Whether a transaction stays in the mempool until a block's maker chooses it. An engine that
    /// spreads transactions itself takes them at once, unless they wait for a block on demand.
    pub fn can_replace(&self) -> bool {
        !self.spreads_payments() || self.genesis.is_on_demand()
    }

    pub(crate) fn spreads_payments(&self) -> bool {
        self.rule.erased.spreads_payments()
    }

    /// The blocks that every followed branch must have: the era block, and the user's choice.
    pub(crate) fn trusted_blocks(&self) -> impl Iterator<Item = BlockId> + use<> {
        self.era_blocks.last().map(Block::id).into_iter().chain(self.trusted_block)
    }

    /// How transactions reach those who make blocks.
    pub const fn payment_route(&self) -> PaymentRoute {
        self.payment_route
    }

    /// What each transaction stands for. An engine that limits its proposals by a rule of its own
    /// asks this for their lengths and their numbers of transactions.
    pub const fn bundling(&self) -> Bundling {
        self.bundling
    }

    /// What the engine's seals in a value add to its payload.
    pub fn payload_in_seals(&self, value: &impl Serialize) -> Payload {
        self.bundling.payload_in_seals(value, self.rule.erased.seal_reader())
    }

    /// Whether the engine makes blocks final, at once or later.
    pub const fn has_finality(&self) -> bool {
        self.has_finality
    }

    /// Whether the engine [chooses the head](crate::engine::Engine::CHOOSES_HEAD), so that the
    /// heaviest chain need not be the best.
    pub const fn chooses_head(&self) -> bool {
        self.rule.chooses_head
    }

    /// The last final block of the chain that ends with `tip`, which must be in a peer's `tree`.
    /// `None` if no block is final: the engine makes none, and the chain is in its first era.
    pub fn last_final<'a>(&self, tree: &'a BlockTree, tip: &BlockId) -> Option<&'a BlockNode> {
        let has_final_blocks = self.has_finality || !self.era_blocks.is_empty();
        has_final_blocks.then(|| tree.common_ancestor(&tree.last_final().id(), tip))
    }

    /// The validator that has this key.
    pub fn validator(&self, key: &PublicKey) -> Option<ValidatorId> {
        let validators = self.genesis.engine.validators();
        validators.iter().position(|known| known.key == *key).map(|index| ValidatorId(index as u8))
    }

    /// The validator that has made a block, as its reward shows. `None` if it has no reward, or
    /// is from before the current engine.
    pub fn maker(&self, block: &Block) -> Option<ValidatorId> {
        if self.is_inherited(block.shared_header()) {
            return None;
        }
        let to = block.coinbase().outputs.first()?.to;
        let validators = self.genesis.engine.validators();
        let index = validators.iter().position(|validator| validator.key.address() == to)?;
        Some(ValidatorId(index as u8))
    }

    /// Whether the chain runs in the simulator, whose processors need to know a replica's costs.
    pub(crate) const fn is_simulated(&self) -> bool {
        self.is_simulated
    }

    /// What the validators of a simulation share. A real node has only one.
    pub(crate) fn selections(&self) -> Option<&Selections> {
        self.is_simulated.then_some(&self.selections)
    }

    /// How peers pass blocks on.
    pub const fn relay(&self) -> BlockRelay {
        self.relay
    }

    /// The genesis.
    pub const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// The ledger's rules for blocks and transactions.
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

    /// The clock with which the times of blocks are compared. Blocks on demand are never
    /// from the future, because the chain's time moves by them.
    pub(crate) const fn block_clock(&self, now: Time) -> Time {
        if self.genesis.is_on_demand() { Time::MAX } else { now }
    }

    /// The description of the chain's engine.
    pub const fn about(&self) -> &'static About {
        self.rule.about()
    }

    /// Who makes the blocks.
    pub const fn makers(&self) -> Makers {
        self.rule.makers
    }

    /// The name of a parameter that is set and makes blocks without transactions.
    pub fn empty_blocks_param(&self) -> Option<&'static str> {
        self.rule.erased.empty_blocks_param()
    }

    /// The stakes of the validators that the genesis names.
    pub fn stakes(&self) -> Stakes {
        self.rule.stakes.clone()
    }

    /// See [`Engine::has_enough_leaders`](crate::engine::Engine::has_enough_leaders).
    pub fn has_enough_leaders(&self, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        self.rule.erased.has_enough_leaders(is_live)
    }

    /// See [`Engine::planned_quorums`](crate::engine::Engine::planned_quorums).
    pub fn planned_quorums(&self) -> Vec<PlannedQuorum> {
        self.rule.erased.planned_quorums()
    }

    /// See [`Engine::slot_proposer`](crate::engine::Engine::slot_proposer).
    pub(crate) fn slot_proposer(&self, time: Time) -> Option<ValidatorId> {
        self.rule.erased.slot_proposer(self.era_block().header(), time)
    }

    /// Whether the proposer of a header's slot has signed it. Its parent may be unknown.
    pub(crate) fn is_signed_by_slot_proposer(&self, header: &SharedHeader) -> bool {
        let signers =
            self.rule.seal_limits.as_ref().and_then(|limits| signers(&limits.validators, header));
        signers.zip(self.slot_proposer(header.time)).is_some_and(|(all, one)| all == [one])
    }

    /// See [`Engine::partition_time_max`](crate::engine::Engine::partition_time_max).
    pub fn partition_time_max(&self) -> Option<Duration> {
        self.rule.erased.partition_time_max()
    }

    /// See [`Adversary::honest_stale_rate`](crate::engine::Adversary::honest_stale_rate).
    pub fn honest_stale_rate(&self, adversary: &str, faulty: usize) -> Option<f64> {
        self.rule.erased.honest_stale_rate(adversary, faulty)
    }

    /// Whether the genesis names validators.
    pub(crate) fn has_validators(&self) -> bool {
        !self.genesis.engine.validators().is_empty()
    }

    /// The intended time from one block to the next.
    pub const fn block_time(&self) -> Duration {
        self.rule.block_time()
    }
}
