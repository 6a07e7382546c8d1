//! [`Run`]: what a judge may know of a run.

use synod_machine::Time;
use synod_sim::World;

use super::environment::{Environment, peer};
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
    world: Box<World<Environment>>,
}

/// A fact that a node has reported to the judge.
#[non_exhaustive]
pub struct Reported<F> {
    /// The simulator's time, even if the node's clock is wrong.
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
    pub(super) fn new(setup: Setup, mut world: Box<World<Environment>>) -> Self {
        let (environment, _) = world.parts_mut();
        let mut facts = Vec::new();
        for Reported { at, by, fact } in std::mem::take(&mut environment.facts) {
            let fact = *fact.downcast().expect("all nodes are of one type");
            facts.push(Reported { at, by, fact });
        }
        Self { n: setup.nodes, setup, facts, world }
    }

    /// The nodes that are up at the end and are not Byzantine.
    pub fn alive(&self) -> impl Iterator<Item = Id> {
        let net = self.world.net();
        (0..self.n).filter(move |&node| net.is_up(peer(node)) && !self.setup.is_traitor(node))
    }

    /// Those of them that have taken a step, with their states. A node has not if it has been
    /// paused from the start.
    pub fn correct(&self) -> impl Iterator<Item = (Id, &P)> {
        let net = self.world.net();
        self.alive().filter_map(move |node| Some((node, net.protocol(peer(node))?.process()?)))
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
        let net = self.world.net();
        net.peers().map(|peer| net.traffic(peer).sent.messages as usize).sum()
    }

    /// The name that a node has in diagrams and options.
    pub fn name(&self, node: Id) -> String {
        self.setup.name(node)
    }
}
