//! Runs a [`Process`] in the simulator. All classics are one [`Protocol`] there, so the event loop
//! is compiled once.

mod arrivals;
mod stage;

use std::any::Any;
use std::fmt::{self, Debug};
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use synod_machine::{Input, Key, Out, PeerId, Protocol, Rng, Time, Wire};
use synod_sim::{TraceEvent, World};

use self::arrivals::Waiting;
use self::stage::Stage;
use crate::diagram::Diagram;
use crate::process::{Context, Finding, Id, Process, Seen};
use crate::setup::Setup;

/// What a run has shown.
#[derive(Debug)]
pub struct Outcome {
    pub(crate) finding: Finding,
    /// Empty unless the run was [shown](Setup::show).
    pub diagram: Diagram,
    /// The simulator's trace, from which the diagram is made.
    pub trace: Vec<TraceEvent>,
}

/// Runs a process on all nodes, and lets it judge the run.
pub(crate) fn simulate<P: Process>(setup: &Setup) -> Outcome {
    simulate_with(setup, P::judge)
}

/// Like [`simulate`], for another claim about the same process.
pub(crate) fn simulate_with<P: Process>(setup: &Setup, judge: fn(&Run<P>) -> Finding) -> Outcome {
    let (mut world, is_cut_off) =
        Stage::run(setup, || Box::new(Typed::<P> { process: None, timers: Vec::new() }));
    let facts = std::mem::take(&mut world.parts_mut().0.facts).into_iter();
    let facts = facts
        .map(|Reported { at, by, fact }| {
            let fact = *fact.downcast().expect("all nodes are of one type");
            Reported { at, by, fact }
        })
        .collect();
    let (diagram, trace) = Stage::draw(&world);
    if is_cut_off {
        let seen = Seen::idle("the run has too many events, and was cut off");
        return Outcome { finding: Ok(Seen { is_cut_off, ..seen }), diagram, trace };
    }
    let is_silent = world.net().stats().delivered == 0;
    let finding = match world.experiment().broken_order() {
        // Messages that wait for ever are no fault of the protocol.
        Some(reason) => Ok(Seen::idle(reason)),
        None => judge(&Run { setup: setup.clone(), n: setup.nodes, facts, world }),
    };
    // Nodes that stop without having heard from each other have had no chance to go wrong.
    let finding =
        finding.map(|seen| Seen { is_idle: seen.is_idle || seen.is_stuck && is_silent, ..seen });
    Outcome { finding, diagram, trace }
}

/// A run that has ended, as its judge sees it.
pub struct Run<P: Process> {
    /// The size and the parameters.
    pub setup: Setup,
    /// The number of nodes.
    pub n: usize,
    /// What the nodes have reported, in order.
    pub facts: Vec<Reported<P::Fact>>,
    world: World<Stage>,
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

/// A message or record of any process. Classics count messages and not bytes, so it has no
/// encoding.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Packet {
    #[serde(skip)]
    value: Option<Rc<dyn Value>>,
}

trait Value: Any + Debug {}

impl<T: Any + Debug> Value for T {}

impl Packet {
    pub(crate) fn new(value: impl Any + Debug) -> Self {
        Self { value: Some(Rc::new(value)) }
    }

    pub(crate) fn open<T: Any + Clone>(&self) -> T {
        let value = self.value.as_deref().and_then(|value| (value as &dyn Any).downcast_ref());
        value.cloned().expect("a process reads the type that it writes")
    }
}

impl Debug for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.value.iter().try_for_each(|value| value.fmt(f))
    }
}

impl Wire for Packet {
    const BYTES_MAX: usize = 0;

    fn kind(&self) -> &'static str {
        "message"
    }
}

/// A node of any classic.
pub(crate) struct Host {
    node: Node,
    process: Box<dyn Erased>,
}

/// What a node has besides its process.
pub(crate) struct Node {
    me: Id,
    setup: Rc<Setup>,
    rng: Rng,
    disk: Option<Packet>,
}

#[derive(Debug)]
pub(crate) enum Command {
    /// All nodes are up, so the first messages can arrive.
    Begin,
    /// See [`Process::on_down`].
    Down(Id),
    /// It is this message's turn in the order of arrivals.
    Pass(Waiting),
}

#[derive(Debug)]
pub(crate) enum Event {
    Fact(Box<dyn Any>),
    Moment(&'static str),
    /// The message of this event of the trace has had its turn.
    Passed(usize),
    /// A message from this node must wait for its turn.
    Reached(Id, Packet),
    Say(String),
    /// The first bits of the keys that the node answers for from now on.
    Zones(Vec<String>),
}

impl Protocol for Host {
    type Params = (Node, Box<dyn Erased>);
    type Message = Packet;
    type Timer = usize;
    type Command = Command;
    type Event = Event;
    type Record = Packet;

    fn restore(
        (node, process): Self::Params,
        mut disk: impl Iterator<Item = (Key, Packet)>,
    ) -> Self {
        Self { node: Node { disk: disk.next().map(|(_, record)| record), ..node }, process }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.process.handle(&mut self.node, now, input, out);
    }
}

/// A process without its types.
pub(crate) trait Erased: Any {
    fn handle(&mut self, node: &mut Node, now: Time, input: Input<Host>, out: &mut Out<Host>);
}

struct Typed<P: Process> {
    process: Option<P>,
    timers: Vec<Option<P::Timer>>,
}

impl<P: Process> Erased for Typed<P> {
    fn handle(
        &mut self,
        Node { me, setup, rng, disk }: &mut Node,
        now: Time,
        input: Input<Host>,
        out: &mut Out<Host>,
    ) {
        let cx = &mut Context {
            me: *me,
            n: setup.nodes,
            now,
            setup,
            rng,
            disk,
            timers: &mut self.timers,
            out,
        };
        if matches!(input, Input::PeerDown(_) | Input::PeerUp(_)) {
            return;
        }
        let process = self.process.get_or_insert_with(|| P::start(cx));
        match input {
            Input::Command(Command::Down(node)) => process.on_down(node, cx),
            Input::Command(Command::Pass(Waiting { from, message, traced, .. })) => {
                traced.into_iter().for_each(|index| cx.out.emit(Event::Passed(index)));
                process.on_message(from, message.open(), cx)
            }
            Input::Message { from, message } if !cx.setup.faults.arrivals.is_empty() => {
                cx.out.emit(Event::Reached(from.0 as Id, message))
            }
            Input::Message { from, message } => {
                process.on_message(from.0 as Id, message.open(), cx)
            }
            Input::Timer(number) => {
                cx.timers[number].take().into_iter().for_each(|timer| process.on_timer(timer, cx))
            }
            Input::Command(Command::Begin) | Input::PeerDown(_) | Input::PeerUp(_) => {}
        }
    }
}
