//! Engines and their rules as trait objects. Otherwise every crate that uses replicas would be
//! generic over the engine, although the engine is just a name in the genesis.

use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::time::Duration;

use synod_ledger::{Block, BlockId, BlockTree, Header, SealReader, SharedHeader, U256};
use synod_machine::{Bytes, Reject, Time};

use super::{ChainEvent, Context, Engine};
use crate::behaviour::Behaviour;
use crate::description::{Description, EngineState};
use crate::rule::{ErasedRule, HeaderError};
use crate::validators::{PlannedQuorum, ValidatorId};

/// The methods of [`Engine`], with the replica's own messages and timers.
pub(crate) trait ErasedEngine: Any + Debug + Send + Sync {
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
    /// The validator that takes transactions now ([`Context::set_leader`]).
    fn payee(&self, tip: &SharedHeader) -> Option<ValidatorId>;
    /// The valid proposals for the next height.
    fn proposals(&self) -> Vec<&Block>;
    fn state(&self, tip: &SharedHeader) -> EngineState;
    fn status(&self) -> Option<String>;
}

/// The rule of the engine `E`, as an [`ErasedRule`].
#[derive(Debug)]
pub(crate) struct RuleOf<E: Engine>(pub(crate) E::Rule);

impl<E: Engine<Rule: Debug + Send + Sync>> ErasedRule for RuleOf<E> {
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

    fn inner(&self) -> &dyn Any {
        &self.0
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

    fn seal_reader(&self) -> Option<SealReader> {
        E::SEAL_READER
    }

    fn seed_after(&self, tree: &BlockTree, parent: &BlockId) -> Bytes<32> {
        E::seed_after(&self.0, tree, parent)
    }

    fn shows_weight(&self, header: &SharedHeader) -> bool {
        E::shows_weight(&self.0, header)
    }

    fn signatures_in(&self, header: &SharedHeader) -> usize {
        E::signatures_in(&self.0, header)
    }

    fn slot_proposer(&self, first: &Header, time: Time) -> Option<ValidatorId> {
        E::slot_proposer(&self.0, first, time)
    }

    fn spreads_payments(&self) -> bool {
        E::SPREADS_PAYMENTS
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
