//! The adapter of the engines that use the replica's own messages, timers and records. It encodes
//! nothing.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::time::Duration;

use synod_ledger::{Block, Genesis, Header, SharedHeader};
use synod_machine::Reject;

use super::{ChainEvent, Context, Engine, ErasedEngine};
use crate::about::Makers;
use crate::behaviour::Behaviour;
use crate::description::{Description, EngineState};
use crate::interface::Timer;
use crate::message::Message;
use crate::parameters::Parameters;
use crate::record::Record;
use crate::validators::ValidatorId;

/// An engine whose messages, timers and records are variants of the replica's own, and whose
/// parameters are typed fields of a genesis.
pub(crate) trait BuiltIn:
    Engine<Rule: Debug + Send + Sync, Message = Message, Timer = Timer, Record = Record>
{
    /// Who makes its blocks.
    const MAKERS: Makers;
    /// The names of the ways in which its validators can misbehave.
    const ADVERSARIES: &[&str] = &[];
    /// The kinds of the messages that its papers have.
    const MESSAGE_KINDS: &[&str] = &[];

    /// Its parameters, which `--param` and scenarios set by name.
    type Params: Parameters;

    /// The rule of a valid genesis. `None` if the genesis names another engine.
    fn rule(genesis: &Genesis) -> Option<Self::Rule>;

    /// The intended time from one block to the next.
    fn block_time(rule: &Self::Rule) -> Duration;

    /// See [`Rule::early_max`](crate::Rule::early_max).
    fn early_max(rule: &Self::Rule) -> Option<Duration>;

    /// The valid proposals that wait for votes.
    fn proposals(&self) -> Vec<&Block> {
        Vec::new()
    }
}

impl<E: BuiltIn> ErasedEngine for E {
    fn check(&self) {
        Engine::check(self);
    }

    fn check_new_header(&mut self, header: &Header, cx: &mut Context<'_>) -> Result<(), Reject> {
        Engine::check_new_header(self, header, cx)
    }

    fn conflict(&self) -> Option<&str> {
        None
    }

    fn decided(&self) -> Vec<&Block> {
        Engine::decided(self)
    }

    fn describe(&self, description: &mut Description) {
        Engine::describe(self, description);
    }

    fn is_worth_taking(&mut self, header: &SharedHeader, cx: &mut Context<'_>) -> bool {
        Engine::is_worth_taking(self, header, cx)
    }

    /// A wrapper around the replica misbehaves instead.
    fn misbehave(&mut self, _: Behaviour, _: &[&str]) {}

    fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        Engine::on_event(self, event, cx);
    }

    fn payee(&self, tip: &SharedHeader) -> Option<ValidatorId> {
        Engine::state(self, tip).leader
    }

    fn proposals(&self) -> Vec<&Block> {
        BuiltIn::proposals(self)
    }

    fn state(&self, tip: &SharedHeader) -> EngineState {
        Engine::state(self, tip)
    }

    fn status(&self) -> Option<String> {
        Engine::status(self)
    }
}
