//! The engine of a replica. A closed enum and not a type parameter: every crate that uses replicas
//! would otherwise have to be generic over the engine, although the engine is just a name in the
//! genesis file.

use alloc::boxed::Box;
use alloc::vec::Vec;

use synod_ledger::{Block, BlockTree, Header, SharedHeader};
use synod_machine::{Key, Reject};

use crate::chain::Params;
use crate::contract::{ChainEvent, Context, Engine};
use crate::description::{Description, EngineState};
use crate::pbft_engine::PbftEngine;
use crate::plugin::ErasedEngine;
use crate::pos::PosEngine;
use crate::pow::PowEngine;
use crate::record::Record;
use crate::rule::Rule;
use crate::validators::ValidatorId;

/// Each method forwards to the method of [`Engine`] with the same name.
#[derive(Debug)]
pub(super) enum AnyEngine {
    Other(Box<dyn ErasedEngine>),
    Pbft(Box<PbftEngine>),
    Pos(Box<PosEngine>),
    Pow(PowEngine),
}

impl AnyEngine {
    pub(super) fn restore(params: &Params, tree: &BlockTree, disk: Vec<(Key, Record)>) -> Self {
        match params.chain.rule() {
            Rule::Other(rule) => Self::Other(rule.erased.restore(params, tree, disk)),
            Rule::Pbft(rule) => Self::Pbft(Box::new(PbftEngine::restore(rule, params, tree, disk))),
            Rule::Pos(rule) => Self::Pos(Box::new(PosEngine::restore(rule, params, tree, disk))),
            Rule::Pow(rule) => Self::Pow(PowEngine::restore(rule, params, tree, disk)),
        }
    }

    pub(super) const fn pbft(&self) -> Option<&PbftEngine> {
        if let Self::Pbft(engine) = self { Some(engine) } else { None }
    }

    pub(super) const fn pos(&self) -> Option<&PosEngine> {
        if let Self::Pos(engine) = self { Some(engine) } else { None }
    }

    pub(super) const fn pow(&self) -> Option<&PowEngine> {
        if let Self::Pow(engine) = self { Some(engine) } else { None }
    }

    pub(super) fn on_event(&mut self, event: ChainEvent<'_>, cx: &mut Context<'_>) {
        match self {
            Self::Other(engine) => engine.on_event(event, cx),
            Self::Pbft(engine) => engine.on_event(event, cx),
            Self::Pos(engine) => engine.on_event(event, cx),
            Self::Pow(engine) => engine.on_event(event, cx),
        }
    }

    pub(super) fn state(&self, tip: &SharedHeader) -> EngineState {
        match self {
            Self::Other(engine) => engine.state(tip),
            Self::Pbft(engine) => engine.state(tip),
            Self::Pos(_) | Self::Pow(_) => EngineState::default(),
        }
    }

    pub(super) fn describe(&self, description: &mut Description) {
        match self {
            Self::Other(engine) => engine.describe(description),
            Self::Pbft(engine) => engine.describe(description),
            Self::Pos(_) | Self::Pow(_) => {}
        }
    }

    /// The validator that takes transactions now.
    pub(super) fn payee(&self, tip: &SharedHeader) -> Option<ValidatorId> {
        if let Self::Other(engine) = self { engine.payee() } else { self.state(tip).leader }
    }

    /// The valid proposals that wait for votes.
    pub(super) fn proposals(&self) -> Vec<&Block> {
        match self {
            Self::Other(engine) => engine.proposals(),
            Self::Pbft(engine) => engine.proposals(),
            Self::Pos(_) | Self::Pow(_) => Vec::new(),
        }
    }

    pub(super) fn check(&self) {
        match self {
            Self::Other(engine) => engine.check(),
            Self::Pbft(engine) => engine.check(),
            Self::Pos(engine) => engine.check(),
            Self::Pow(engine) => engine.check(),
        }
    }

    pub(super) fn check_new_header(
        &mut self,
        header: &Header,
        cx: &mut Context<'_>,
    ) -> Result<(), Reject> {
        match self {
            Self::Other(engine) => engine.check_new_header(header, cx),
            Self::Pbft(engine) => engine.check_new_header(header, cx),
            Self::Pos(engine) => engine.check_new_header(header, cx),
            Self::Pow(engine) => engine.check_new_header(header, cx),
        }
    }

    pub(super) fn is_worth_taking(&mut self, header: &SharedHeader, cx: &mut Context<'_>) -> bool {
        match self {
            Self::Other(engine) => engine.is_worth_taking(header, cx),
            Self::Pbft(engine) => engine.is_worth_taking(header, cx),
            Self::Pos(engine) => engine.is_worth_taking(header, cx),
            Self::Pow(engine) => engine.is_worth_taking(header, cx),
        }
    }
}
