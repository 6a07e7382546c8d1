//! Engines that a program adds. The rest of the code is not generic over them: it has them by name
//! from a table ([`registry`]), and calls them through [`ErasedRule`] and [`ErasedEngine`], with
//! encoded messages and records.
//!
//! [`host`] stands between a replica and such an engine, and does what every engine would otherwise
//! do for itself.

mod adversary;
mod builder;
mod config;
mod context;
mod given;
mod host;
pub(crate) mod registry;
#[cfg(test)]
mod tests;
mod variant;
mod verified;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_ledger::{
    BLOCK_BYTES_MAX, Block, BlockId, BlockTree, GenesisError, Header, OtherParams, Seal,
    SharedHeader, U256, VALIDATORS_MAX,
};
use synod_machine::{Key, Reject, Time, wire};

pub use self::builder::{Executed, Selection, Stamp};
pub use self::config::Config;
use self::host::Host;
pub use self::registry::{
    EngineError, EngineType, added, register, register_fallback, register_variant,
};
pub use self::variant::Variant;
pub use self::verified::Verified;
use crate::behaviour::Behaviour;
use crate::chain::Params;
use crate::contract::{ChainEvent, Context, Engine};
use crate::description::{Description, EngineState};
use crate::parameters::Parameters;
use crate::record::Record;
use crate::rule::{FUTURE_MIN, HeaderError, check_successor};
use crate::validators::{PlannedQuorum, Stakes, ValidatorId};

/// The usual limit for the seal of a plugin engine, with its signatures. Large quorums
/// [raise it](OtherRule::seal_bytes_max).
pub const SEAL_BYTES_MAX: usize = Seal::OTHER_BYTES_MAX;
/// The signatures that fit into such a seal, beside a DAG's frontier of 128 validators.
const USUAL_VOTES_MAX: usize = 94;

/// An engine that a program can add. Every engine whose types fit is one.
pub trait Addable:
    Engine<
        Rule = Config<Self::Params>,
        Message: Serialize + DeserializeOwned + Clone + Debug + Send + Sync,
        Timer: Copy + Ord + Debug + Send + Sync,
        Record: Serialize + DeserializeOwned,
    >
{
    /// Its parameters.
    type Params: Parameters;
}

impl<E, P: Parameters> Addable for E
where
    E: Engine<Rule = Config<P>>,
    E::Message: Serialize + DeserializeOwned + Clone + Debug + Send + Sync,
    E::Timer: Copy + Ord + Debug + Send + Sync,
    E::Record: Serialize + DeserializeOwned,
{
    type Params = P;
}

/// What a plugin engine has put into a header ([`Context::propose`]). `None` for the genesis, for
/// the first block of an era, and for another type.
pub fn seal_of<S: Serialize + DeserializeOwned>(header: &Header) -> Option<S> {
    let Seal::Other { data, .. } = &header.seal else { return None };
    wire::decode_value(data).ok()
}

/// The rule of a plugin engine, with the parameters of a chain.
#[derive(Clone, Debug)]
pub struct OtherRule {
    engine: &'static EngineType,
    block_time: Duration,
    early_max: Duration,
    /// See [`Stakes::quorum_votes_max`].
    votes_max: usize,
    seal_bytes_max: usize,
    pub(crate) erased: Arc<dyn ErasedRule>,
}

impl OtherRule {
    pub(crate) fn new(params: &OtherParams) -> Result<Self, EngineError> {
        let engine = EngineType::named(&params.name)?;
        let erased = engine.rule(params)?;
        let early_max_ms = config::early_max_ms(&params.params).expect("the rule has checked it");
        let votes_max = erased.stakes().quorum_votes_max();
        // The limit decides which blocks are valid, so it stays wherever it is enough.
        let is_usual = params.validators.len() <= VALIDATORS_MAX
            && (votes_max <= USUAL_VOTES_MAX || !engine.about().is_final());
        let seal_bytes_max =
            if is_usual { SEAL_BYTES_MAX } else { Seal::other_bytes_for(votes_max) };
        Ok(Self {
            engine,
            block_time: Duration::from_millis(params.block_time_ms),
            early_max: early_max_ms.map_or(FUTURE_MIN, Duration::from_millis),
            votes_max,
            seal_bytes_max,
            erased,
        })
    }

    /// The engine.
    pub const fn engine(&self) -> &'static EngineType {
        self.engine
    }

    /// The validators' stakes.
    pub fn stakes(&self) -> &Stakes {
        self.erased.stakes()
    }

    /// See [`Engine::has_enough_leaders`].
    pub fn has_enough_leaders(&self, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        self.erased.has_enough_leaders(is_live)
    }

    /// See [`Adversary::honest_stale_rate`].
    pub fn honest_stale_rate(&self, adversary: &str, faulty: usize) -> Option<f64> {
        self.erased.honest_stale_rate(adversary, faulty)
    }

    /// See [`Engine::empty_blocks_param`].
    pub fn empty_blocks_param(&self) -> Option<&'static str> {
        self.erased.empty_blocks_param()
    }

    /// See [`Engine::partition_time_max`].
    pub fn partition_time_max(&self) -> Option<Duration> {
        self.erased.partition_time_max()
    }

    /// The longest seal on this chain, with its signatures: [`SEAL_BYTES_MAX`], or what a quorum of
    /// the lightest validators needs.
    pub const fn seal_bytes_max(&self) -> usize {
        self.seal_bytes_max
    }

    /// Checks that nodes accept a full block with the longest seal. The ledger cannot, because it
    /// knows no quorums of plugins.
    pub(crate) const fn check_room(&self, block_bytes_max: u32) -> Result<(), GenesisError> {
        let got = block_bytes_max as usize + self.seal_bytes_max;
        if got > BLOCK_BYTES_MAX {
            return Err(GenesisError::CertificateBytes { expected: BLOCK_BYTES_MAX, got });
        }
        Ok(())
    }

    pub(crate) const fn block_time(&self) -> Duration {
        self.block_time
    }

    /// See [`Rule::early_max`](crate::Rule::early_max).
    pub(crate) fn early_max(&self) -> Option<Duration> {
        (!self.engine.about().is_final()).then_some(self.early_max)
    }

    /// Checks what all plugin engines require of a header, and then what this one does.
    pub(crate) fn check(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        self.check_without_engine(tree, header)?;
        if let Some(latest) = self.early_max().map(|early_max| now + early_max)
            && header.time > latest
        {
            return Err(HeaderError::Future { expected: latest, got: header.time });
        }
        self.erased.check_header(tree, header, now)
    }

    fn check_without_engine(&self, tree: &BlockTree, header: &Header) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        check_successor(parent, header)?;
        if header.time < self.erased.earliest_time(tree, &header.parent) {
            return Err(HeaderError::Past { expected: parent.time, got: header.time });
        }
        let is_valid = matches!(header.seal, Seal::Other { .. })
            && wire::encoded_len(&header.seal) <= self.seal_bytes_max;
        if is_valid { Ok(()) } else { Err(HeaderError::Seal) }
    }
}

/// The functions of [`Engine`] that take its rule.
pub(crate) trait ErasedRule: Debug + Send + Sync {
    fn check_header(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError>;
    fn earliest_time(&self, tree: &BlockTree, parent: &BlockId) -> Time;
    fn failover_time(&self, faulty: u32, disturbed: Duration) -> Option<Duration>;
    fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId>;
    fn has_enough_leaders(&self, is_live: &dyn Fn(ValidatorId) -> bool) -> bool;
    fn honest_stale_rate(&self, adversary: &str, faulty: usize) -> Option<f64>;
    fn leader_timeout(&self) -> Option<Duration>;
    fn partition_time_max(&self) -> Option<Duration>;
    fn planned_quorums(&self) -> Vec<PlannedQuorum>;
    fn empty_blocks_param(&self) -> Option<&'static str>;
    fn request_interval(&self) -> Option<Duration>;
    fn restore(
        &self,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine>;
    fn shows_weight(&self, header: &SharedHeader) -> bool;
    fn signatures_in(&self, header: &SharedHeader) -> usize;
    fn signers(&self, header: &SharedHeader) -> Option<Vec<ValidatorId>>;
    fn slot_proposer(&self, first: &Header, time: Time) -> Option<ValidatorId>;
    fn spreads_payments(&self) -> bool;
    fn stakes(&self) -> &Stakes;
    fn time_to_finality(&self) -> Option<Duration>;
    fn voters_decide(&self) -> bool;
    fn votes_per_block(&self) -> Option<f64>;
    fn weight(&self, header: &SharedHeader) -> U256;
}

/// The methods of [`Engine`], with the replica's own messages and timers.
pub(crate) trait ErasedEngine: Debug + Send + Sync {
    fn check(&self);
    fn check_new_header(&mut self, header: &Header, cx: &mut Context<'_>) -> Result<(), Reject>;
    /// See [`Context::report_conflict`].
    fn conflict(&self) -> Option<&str>;
    fn decided(&self) -> Vec<&Block>;
    fn describe(&self, description: &mut Description);
    fn is_worth_taking(&mut self, header: &SharedHeader, cx: &mut Context<'_>) -> bool;
    /// Replaces the adversary. `names` are those of all that the engine has.
    fn misbehave(&mut self, behaviour: Behaviour, names: &[&str]);
    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>);
    /// See [`Context::set_leader`].
    fn payee(&self) -> Option<ValidatorId>;
    /// The valid proposals for the next height.
    fn proposals(&self) -> Vec<&Block>;
    fn state(&self, tip: &SharedHeader) -> EngineState;
    fn status(&self) -> Option<String>;
}

#[derive(Debug)]
struct RuleOf<E: Addable>(Config<E::Params>);

impl<E: Addable> ErasedRule for RuleOf<E> {
    fn check_header(
        &self,
        tree: &BlockTree,
        header: &SharedHeader,
        now: Time,
    ) -> Result<(), HeaderError> {
        E::check_header(&self.0, tree, header, now)
    }

    fn earliest_time(&self, tree: &BlockTree, parent: &BlockId) -> Time {
        E::earliest_time(&self.0, tree, parent)
    }

    fn failover_time(&self, faulty: u32, disturbed: Duration) -> Option<Duration> {
        E::failover_time(&self.0, faulty, disturbed)
    }

    fn planned_quorums(&self) -> Vec<PlannedQuorum> {
        E::planned_quorums(&self.0)
    }

    fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        E::finalized(&self.0, tree, header)
    }

    fn has_enough_leaders(&self, is_live: &dyn Fn(ValidatorId) -> bool) -> bool {
        E::has_enough_leaders(&self.0, is_live)
    }

    fn honest_stale_rate(&self, adversary: &str, faulty: usize) -> Option<f64> {
        let (_, adversary) = E::adversaries().into_iter().find(|(name, _)| *name == adversary)?;
        adversary.honest_stale_rate(&self.0, faulty)
    }

    fn leader_timeout(&self) -> Option<Duration> {
        E::leader_timeout(&self.0)
    }

    fn partition_time_max(&self) -> Option<Duration> {
        E::partition_time_max(&self.0)
    }

    fn empty_blocks_param(&self) -> Option<&'static str> {
        E::empty_blocks_param(&self.0)
    }

    fn request_interval(&self) -> Option<Duration> {
        E::request_interval(&self.0)
    }

    fn restore(
        &self,
        params: &Params,
        tree: &BlockTree,
        disk: Vec<(Key, Record)>,
    ) -> Box<dyn ErasedEngine> {
        Box::new(Host::<E>::restore(&self.0, params, tree, &disk))
    }

    fn shows_weight(&self, header: &SharedHeader) -> bool {
        E::shows_weight(&self.0, header)
    }

    fn signatures_in(&self, header: &SharedHeader) -> usize {
        E::signatures_in(&self.0, header)
    }

    fn signers(&self, header: &SharedHeader) -> Option<Vec<ValidatorId>> {
        self.0.signers(header)
    }

    fn slot_proposer(&self, first: &Header, time: Time) -> Option<ValidatorId> {
        E::slot_proposer(&self.0, first, time)
    }

    fn spreads_payments(&self) -> bool {
        E::SPREADS_PAYMENTS
    }

    fn stakes(&self) -> &Stakes {
        &self.0.stakes
    }

    fn time_to_finality(&self) -> Option<Duration> {
        E::time_to_finality(&self.0)
    }

    fn voters_decide(&self) -> bool {
        E::VOTERS_DECIDE && E::ABOUT.is_final()
    }

    fn votes_per_block(&self) -> Option<f64> {
        E::votes_per_block(&self.0)
    }

    fn weight(&self, header: &SharedHeader) -> U256 {
        E::weight(&self.0, header)
    }
}
