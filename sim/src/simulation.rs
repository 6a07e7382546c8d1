//! [`Simulation`]: the short way to run a protocol. For faults and everything else, [`World`] takes
//! an [`Experiment`].

use std::convert::Infallible;
use std::time::Duration;

use synod_machine::{PeerId, Protocol, Rng, Time};

use crate::model::{Distribution, Links, ModelError, Span, Topology};
use crate::{Experiment, Net, NetOf, Setup, World};

/// Nodes of one protocol that have started and are connected.
pub struct Simulation<P: Protocol> {
    world: World<Listener<P>>,
    now: Time,
}

/// The network of a [`Simulation`]. Build it with `..Network::default()`. It can name no
/// file; see [`Simulation::with_setup`].
#[derive(Clone, Debug)]
pub struct Network {
    /// The number of nodes; 100 by default.
    pub peers: u32,
    /// Who is linked to whom; by default, each node to four random ones.
    pub topology: Topology,
    /// The links; by default, each has a delay of 50 ms.
    pub links: Links,
    /// The seed of all random choices; 1 by default.
    pub seed: u64,
}

impl Default for Network {
    fn default() -> Self {
        let links = Links {
            delay: Some(Distribution::constant(Span::from_millis(50))),
            ..Links::default()
        };
        Self { peers: 100, topology: Topology::RandomRegular { degree: 4 }, links, seed: 1 }
    }
}

struct Listener<P: Protocol> {
    params: Box<dyn FnMut(PeerId) -> P::Params>,
    events: Vec<(Time, PeerId, P::Event)>,
}

impl<P: Protocol> Simulation<P> {
    /// Starts all nodes at time 0, each with its `params`, and runs until they know their
    /// neighbours. That takes the latency of the slowest link.
    pub fn start(
        network: Network,
        params: impl FnMut(PeerId) -> P::Params + 'static,
    ) -> Result<Self, ModelError> {
        let Network { peers, topology, links, seed } = network;
        let graph = topology.build(peers, &mut Rng::new(seed, 0, "topology"))?;
        let links = links.compile(seed)?;
        let setup = Setup { seed, graph, links, disk_sync: Duration::ZERO, codec: false };
        Ok(Self::with_setup(setup, params))
    }

    /// Like [`Self::start`], with a graph and links that are made already. Those of files and of
    /// `aws` come from `synod_scenario::network`.
    pub fn with_setup(setup: Setup, params: impl FnMut(PeerId) -> P::Params + 'static) -> Self {
        let mut world =
            World::new(setup, Listener { params: Box::new(params), events: Vec::new() });
        world.net().peers().for_each(|peer| world.net_mut().start(Time::ZERO, peer));
        let latencies =
            world.net().peer_states.iter().flat_map(|state| &state.links).map(|link| link.latency);
        let now = Time(latencies.max().unwrap_or_default());
        world.run(now, u64::MAX);
        Self { world, now }
    }

    /// Gives a node a command now.
    pub fn command(&mut self, peer: PeerId, command: P::Command) {
        self.world.net_mut().command(self.now, peer, command);
    }

    /// Lets this much virtual time pass. Returns the events that nodes have emitted since the last
    /// call, in order.
    pub fn run_for(&mut self, span: Duration) -> Vec<(Time, PeerId, P::Event)> {
        self.now = self.now + span;
        self.world.run(self.now, u64::MAX);
        std::mem::take(&mut self.world.parts_mut().0.events)
    }

    /// The nodes and their counters, and the means to crash and cut them.
    pub const fn net(&mut self) -> &mut Net<P, Infallible> {
        self.world.net_mut()
    }
}

impl<P: Protocol> Experiment for Listener<P> {
    type Protocol = P;
    type Alarm = Infallible;

    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> P::Params {
        (self.params)(peer)
    }

    fn on_alarm(&mut self, _: &mut NetOf<Self>, _: Infallible) {}

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: P::Event) {
        self.events.push((net.now(), peer, event));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Report, Request, TestProtocol};

    #[test]
    fn the_first_command_finds_all_peers_connected() {
        let mut simulation =
            Simulation::<TestProtocol>::start(Network::default(), |_| ()).expect("a valid network");
        simulation.command(PeerId(0), vec![Request::Emit(7)]);
        let events = simulation.run_for(Duration::from_secs(1));
        assert_eq!(
            events.iter().filter(|(.., report)| matches!(report, Report::Up(_))).count(),
            400
        );
        assert_eq!(
            events.last(),
            Some(&(Time::ZERO + Duration::from_millis(50), PeerId(0), Report::Emitted(7)))
        );
    }
}
