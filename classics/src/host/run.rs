//! [`Run`]: what a judge may know of a run.

use std::any::Any;

use synod_machine::{PeerId, Time};
use synod_sim::World;

use super::environment::Stage;
use super::node::Typed;
use crate::process::{Id, Process};
use crate::setup::Setup;

/// A run that has ended, as its judge sees it.
pub struct Run<P: Process> {
    /// The size and the parameters.
    pub setup: Setup,
    /// The number of nodes.
    pub n: usize,
    /// What the nodes have reported, in order.
    pub facts: Vec<Reported<P::Fact>>,
    pub(super) world: World<Stage>,
}

/// A fact that a node has reported to the judge.
#[non_exhaustive]
pub struct Reported<F> {
    /// The true time, whatever the node's clock shows.
    pub at: Time,
    /// The node.
    pub by: Id,
    /// What it has reported.
    pub fact: F,
}

/// The crash of a node.
#[derive(Clone, Copy)]
pub(crate) struct Crash {
    pub(crate) at: Time,
    pub(crate) node: Id,
}

impl<P: Process> Run<P> {
    /// The nodes that are up at the end and are no traitors.
    pub fn alive(&self) -> impl Iterator<Item = Id> {
        let is_up = |node: &Id| self.world.net().is_up(PeerId(*node as u32));
        (0..self.n).filter(is_up).filter(|node| !self.setup.is_traitor(*node))
    }

    /// Those of them that have taken a step, with their states. A node has not if it has been
    /// paused from the start.
    pub fn correct(&self) -> impl Iterator<Item = (Id, &P)> {
        let state = |node: Id| {
            let process: &dyn Any = &*self.world.net().protocol(PeerId(node as u32))?.process;
            Some((node, process.downcast_ref::<Typed<P>>()?.process.as_ref()?))
        };
        self.alive().filter_map(state)
    }

    /// When nodes have crashed.
    pub(crate) fn crashes(&self) -> &[Crash] {
        &self.world.experiment().crashes
    }

    /// Whether a node has crashed at this time or before.
    pub fn has_crashed(&self, node: Id, by: Time) -> bool {
        self.crashes().iter().any(|crash| crash.node == node && crash.at <= by)
    }

    /// The number of messages that were sent.
    pub fn messages(&self) -> usize {
        self.world
            .net()
            .peers()
            .map(|peer| self.world.net().traffic(peer).sent.messages as usize)
            .sum()
    }

    /// The name that a node has in diagrams and options.
    pub fn name(&self, node: Id) -> String {
        self.setup.name(node)
    }
}
