//! The outside world of a classic: it injects the faults of a [`Setup`], and collects facts and the
//! story.

use std::any::Any;
use std::rc::Rc;
use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Distribution, Graph, Links, Span};
use synod_sim::{
    CutId, Direction, Experiment, NetOf, TraceEvent, TraceFilter, UnsyncedWrites, World,
};

use super::arrival_order::{ArrivalOrder, HeldMessage};
use super::node::{AnyProcess, Command, Event, Node};
use super::{Crash, Packet, Reported};
use crate::diagram::{CardChange, Diagram, LANES_MAX, StoryLine, ZoneChange};
use crate::faults::{Episode, FaultKind, Faults, When};
use crate::model::Timing;
use crate::process::Id;
use crate::setup::Setup;

/// The simulator's [`Experiment`] for all classics.
pub(super) struct Environment {
    setup: Rc<Setup>,
    new_process: fn() -> Box<dyn AnyProcess>,
    /// The faults that wait for a node to reach their moment.
    pending_faults: Vec<(FaultKind, Episode)>,
    /// For each node, the number of its pauses that have not ended.
    open_pauses: Vec<usize>,
    arrival_order: ArrivalOrder,
    story: Vec<StoryLine>,
    zones: Vec<ZoneChange>,
    cards: Vec<CardChange>,
    pub(super) facts: Vec<Reported<Box<dyn Any>>>,
    pub(super) crashes: Vec<Crash>,
}

#[derive(Debug)]
pub(super) enum Alarm {
    /// A fault begins.
    Begin(FaultKind, Episode),
    /// The failure detectors of the watchers notice that some nodes are gone.
    Detect { watchers: Vec<Id>, gone: Vec<Id> },
    /// A partition ends.
    Heal(CutId),
    /// A pause ends.
    Resume(Id),
}

impl Environment {
    /// A world at time 0, in which the starts of the nodes and the faults are scheduled.
    pub(super) fn world(setup: &Setup, new_process: fn() -> Box<dyn AnyProcess>) -> World<Self> {
        let at_moments = setup.faults.episodes().filter(|(_, episode)| episode.time().is_none());
        let environment = Self {
            setup: Rc::new(setup.clone()),
            new_process,
            pending_faults: at_moments.map(|(kind, episode)| (kind, episode.clone())).collect(),
            open_pauses: vec![0; setup.nodes],
            arrival_order: ArrivalOrder::new(&setup.faults),
            story: Vec::new(),
            zones: Vec::new(),
            cards: Vec::new(),
            facts: Vec::new(),
            crashes: Vec::new(),
        };
        let mut world = World::new(network(setup), environment);
        if setup.is_traced {
            let peers = (0..setup.nodes.min(LANES_MAX)).map(peer).collect();
            world.record(TraceFilter { peers, ..Default::default() });
        }
        start_nodes(world.net_mut(), setup);
        schedule_faults(world.net_mut(), &setup.faults);
        world
    }

    /// Both are empty unless the run was traced.
    pub(super) fn diagram_and_trace(world: &World<Self>) -> (Diagram, Vec<TraceEvent>) {
        let Some(recorder) = world.recorder() else { return Default::default() };
        let Self { setup, arrival_order, story, zones, cards, .. } = world.experiment();
        let mut trace = recorder.events().to_vec();
        arrival_order.correct(&mut trace);
        let names = (0..setup.nodes).map(|node| setup.name(node)).collect();
        let mut diagram = Diagram::new(names, &trace, story, setup.classic.quiet);
        diagram.traitors = (0..setup.nodes).filter(|&node| setup.is_traitor(node)).collect();
        diagram.zones.clone_from(zones);
        diagram.cards.clone_from(cards);
        (diagram, trace)
    }

    /// Why the run has not had the order of arrivals that was asked for, if it has not.
    pub(super) fn broken_order(&self) -> Option<String> {
        let message = self.setup.arrival_text(self.arrival_order.awaited()?);
        let reason = if self.arrival_order.is_awaited_blocked() {
            "would overtake a message on its link, which needs --reorder"
        } else {
            "does not come while the later ones wait"
        };
        Some(format!("the order of arrivals cannot be kept: {message} {reason}"))
    }

    fn begin_fault(&mut self, net: &mut NetOf<Self>, kind: FaultKind, episode: &Episode) {
        let end = episode.lasts.map(|lasts| net.now() + lasts);
        match kind {
            FaultKind::Crash => self.crash(net, &episode.nodes, end),
            FaultKind::Partition => self.partition(net, &episode.nodes, end),
            FaultKind::Pause => self.pause(net, &episode.nodes, end),
        }
    }

    /// Crashes those of the nodes that are up, and restarts them at `end`.
    fn crash(&mut self, net: &mut NetOf<Self>, nodes: &[Id], end: Option<Time>) {
        let crashing: Vec<Id> =
            nodes.iter().copied().filter(|&node| net.is_up(peer(node))).collect();
        for &node in &crashing {
            net.crash(peer(node), UnsyncedWrites::Kept);
            self.crashes.push(Crash { at: net.now(), node });
            if self.setup.faults.amnesia {
                net.wipe(peer(node));
                self.add_to_story(net, Some(node), "loses its disk");
            }
            if let Some(end) = end {
                net.start(end, peer(node));
            }
        }
        self.schedule_detection(net, self.others(nodes), crashing);
    }

    /// Cuts the nodes off from all others. Each side takes the other for crashed.
    fn partition(&mut self, net: &mut NetOf<Self>, nodes: &[Id], end: Option<Time>) {
        let peers: Vec<PeerId> = nodes.iter().copied().map(peer).collect();
        let cut = net.cut(&peers, Direction::Both, None);
        let names = self.setup.names(nodes.iter().copied(), ", ");
        self.add_to_story(net, None, format!("a partition cuts off {names}"));
        if let Some(end) = end {
            net.alarm(end, Alarm::Heal(cut));
        }
        self.schedule_detection(net, self.others(nodes), nodes.to_vec());
        self.schedule_detection(net, nodes.to_vec(), self.others(nodes));
    }

    fn pause(&mut self, net: &mut NetOf<Self>, nodes: &[Id], end: Option<Time>) {
        for &node in nodes {
            net.pause(peer(node));
            self.open_pauses[node] += 1;
            self.add_to_story(net, Some(node), "pauses");
            if let Some(end) = end {
                net.alarm(end, Alarm::Resume(node));
            }
        }
    }

    /// Ends one pause. Pauses may overlap, so the node goes on only after its last one.
    fn end_pause(&mut self, net: &mut NetOf<Self>, node: Id) {
        self.open_pauses[node] -= 1;
        if self.open_pauses[node] == 0 {
            net.resume(peer(node));
            self.add_to_story(net, Some(node), "goes on");
        }
    }

    /// The failure detector is perfect, so it waits until the last messages have arrived.
    fn schedule_detection(&self, net: &mut NetOf<Self>, watchers: Vec<Id>, gone: Vec<Id>) {
        let at = net.now() + self.setup.faults.delay.max + Duration::from_nanos(1);
        net.alarm(at, Alarm::Detect { watchers, gone });
    }

    /// Begins the faults that wait for this moment. A node with a role sets off all of them, and
    /// another node only its own.
    fn on_moment(&mut self, net: &mut NetOf<Self>, node: Id, moment: &'static str) {
        let has_role = node < self.setup.classic.roles.len();
        let is_due = |(_, episode): &mut (FaultKind, Episode)| {
            episode.begins == When::Moment(moment) && (has_role || episode.nodes.contains(&node))
        };
        let due: Vec<_> = self.pending_faults.extract_if(.., is_due).collect();
        for (kind, episode) in due {
            self.begin_fault(net, kind, &episode);
        }
    }

    fn on_held(&mut self, net: &mut NetOf<Self>, from: Id, to: Id, message: Packet) {
        let held = HeldMessage { from, to, message, reached_index: trace_index(net, to) };
        for due in self.arrival_order.admit(held) {
            net.command(net.now(), peer(due.to), Command::Deliver(due));
        }
    }

    /// Has no effect unless the run is traced.
    fn add_to_story(&mut self, net: &NetOf<Self>, node: Option<Id>, text: impl Into<String>) {
        let Some(recorder) = net.recorder() else { return };
        let events_before = recorder.events().len();
        self.story.push(StoryLine { events_before, at: net.now(), node, text: text.into() });
    }

    /// All nodes but these.
    fn others(&self, nodes: &[Id]) -> Vec<Id> {
        (0..self.setup.nodes).filter(|node| !nodes.contains(node)).collect()
    }
}

impl Experiment for Environment {
    type Protocol = Node;
    type Alarm = Alarm;

    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> Node {
        // Each start has its own stream, so a node does not repeat its draws after a crash.
        let rng = Rng::new(self.setup.seed, net.stats().starts, "process");
        Node::new(peer.0 as Id, Rc::clone(&self.setup), rng, (self.new_process)())
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        net.command(net.now(), peer, Command::Start);
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Alarm) {
        match alarm {
            Alarm::Begin(kind, episode) => self.begin_fault(net, kind, &episode),
            Alarm::Detect { watchers, gone } => {
                for watcher in watchers {
                    for &node in &gone {
                        net.command(net.now(), peer(watcher), Command::Down(node));
                    }
                }
            }
            Alarm::Heal(cut) => {
                net.heal(cut);
                self.add_to_story(net, None, "the partition heals");
            }
            Alarm::Resume(node) => self.end_pause(net, node),
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        let node = peer.0 as Id;
        match event {
            Event::Delivered { reached_index } => {
                if let Some(delivered_index) = trace_index(net, node) {
                    self.arrival_order.note_delivery(reached_index, delivered_index);
                }
            }
            Event::Fact(fact) => self.facts.push(Reported { at: net.now(), by: node, fact }),
            Event::Held { from, message } => self.on_held(net, from, node, message),
            Event::Moment(moment) => self.on_moment(net, node, moment),
            Event::Say(text) => self.add_to_story(net, Some(node), text),
            Event::Shown(state) => self.cards.push(CardChange { at: net.now(), node, state }),
            Event::Zones(zones) => self.zones.push(ZoneChange { at: net.now(), node, zones }),
        }
    }
}

/// The simulator's id of a node.
pub(super) const fn peer(node: Id) -> PeerId {
    PeerId(node as u32)
}

fn network(setup: &Setup) -> synod_sim::Setup {
    let Faults { delay, loss, reorder, .. } = setup.faults;
    let span = |time: Duration| Span::from_nanos(time.as_nanos() as u64);
    let jitter = (delay.max > delay.min).then(|| Distribution::Uniform {
        least: Span::from_nanos(0),
        most: span(delay.max - delay.min),
    });
    let delay = Some(Distribution::constant(span(delay.min)));
    let links = Links { delay, jitter, loss, ..Links::default() }
        .compile(setup.seed)
        .expect("the options were checked");

    // The simulator keeps the order of messages on links. Nodes without a link send datagrams.
    let nodes = setup.nodes as u32;
    let graph = if reorder {
        Graph::empty(nodes)
    } else {
        let all_pairs = (0..nodes).flat_map(|one| (0..one).map(move |other| (one, other)));
        Graph::empty(nodes).with_links(all_pairs).expect("the nodes exist")
    };
    synod_sim::Setup { seed: setup.seed, graph, links, disk_sync: Duration::ZERO, codec: false }
}

/// Starts all nodes, with clocks that are as wrong as the setup allows.
fn start_nodes(net: &mut NetOf<Environment>, setup: &Setup) {
    let model = &setup.classic.model;
    let has_offsets = model.timing == Timing::Drifting;
    let drift_ppm_max = (setup.faults.drift * 1e6) as u64;
    let mut rng = Rng::new(setup.seed, 0, "clocks");
    for node in 0..setup.nodes {
        // A node that never fails is the reference of time.
        let is_reference = node < model.spared;
        if !is_reference && (has_offsets || drift_ppm_max > 0) {
            let ahead_ns = if has_offsets { rng.below(OFFSET_NS_MAX) } else { 0 };
            let drift_ppm = rng.below(2 * drift_ppm_max + 1) as i64 - drift_ppm_max as i64;
            net.adjust_clock(peer(node), ahead_ns as i64, drift_ppm);
        }
        net.start(Time::ZERO, peer(node));
    }
}

/// The maximum difference between clocks at the start, if the model lets them differ.
const OFFSET_NS_MAX: u64 = 500_000_000;

/// Schedules the faults that do not wait for a moment.
fn schedule_faults(net: &mut NetOf<Environment>, faults: &Faults) {
    for &node in &faults.omitters {
        net.omit(peer(node), OMITTED_SHARE, 0.0);
    }
    for (kind, episode) in faults.episodes() {
        if let Some(time) = episode.time() {
            net.alarm(Time::ZERO + time, Alarm::Begin(kind, episode.clone()));
        }
    }
}

/// The share of its messages that a node with omission faults fails to send.
const OMITTED_SHARE: f64 = 0.5;

/// The index in the trace of the step that a node has just begun, if that is recorded.
fn trace_index(net: &NetOf<Environment>, node: Id) -> Option<usize> {
    let events = net.recorder()?.events();
    let last = events.last()?;
    (last.peer == peer(node) && last.at == net.now()).then(|| events.len() - 1)
}
