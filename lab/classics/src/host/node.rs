//! One node in the simulator: a [`Protocol`] that passes its inputs to a [`Process`] of any type.

use std::any::Any;
use std::rc::Rc;

use synod_machine::{Input, Key, Out, Protocol, Rng, Time};

use super::Packet;
use super::arrival_order::HeldMessage;
use crate::card::{Card, ShownState};
use crate::diagram::LANES_MAX;
use crate::process::{Context, Id, Process};
use crate::setup::Setup;

/// A node of any classic.
pub(crate) struct Node {
    resources: Resources,
    process: Box<dyn AnyProcess>,
    /// What its card shows, if the run is traced.
    shown: ShownState,
}

/// What a node lends to its process in a [`Context`].
pub(super) struct Resources {
    me: Id,
    setup: Rc<Setup>,
    rng: Rng,
    /// The record that was on the disk when the node started.
    disk: Option<Packet>,
}

/// What the environment tells a node.
#[derive(Debug)]
pub(crate) enum Command {
    /// A held message has its turn in the order of arrivals.
    Deliver(HeldMessage),
    /// See [`Process::on_down`].
    Down(Id),
    /// Starts the process. All nodes are up by then, so its first messages can arrive.
    Start,
}

/// What a node tells the environment.
#[derive(Debug)]
pub(crate) enum Event {
    /// A held message was delivered. It had reached the node at this index of the trace.
    Delivered { reached_index: usize },
    /// See [`Context::report`].
    Fact(Box<dyn Any>),
    /// A message must wait for its turn in the order of arrivals.
    Held { from: Id, message: Packet },
    /// See [`Context::moment`].
    Moment(&'static str),
    /// See [`Context::say`].
    Say(String),
    /// The node's card has changed. See [`Process::show`].
    Shown(ShownState),
    /// The first bits of the keys that the node answers for from now on.
    Zones(Vec<String>),
}

impl Node {
    pub(super) fn new(me: Id, setup: Rc<Setup>, rng: Rng, process: Box<dyn AnyProcess>) -> Self {
        Self {
            resources: Resources { me, setup, rng, disk: None },
            process,
            shown: ShownState::default(),
        }
    }

    /// The state of the process, unless it has not started.
    pub(super) fn process<P: Process>(&self) -> Option<&P> {
        let process: &dyn Any = &*self.process;
        process.downcast_ref::<TypedProcess<P>>()?.state.as_ref()
    }
}

impl Protocol for Node {
    /// The node, without its disk.
    type Params = Self;
    type Message = Packet;
    type Timer = usize;
    type Command = Command;
    type Event = Event;
    type Record = Packet;

    fn restore(mut node: Self, mut disk: impl Iterator<Item = (Key, Packet)>) -> Self {
        node.resources.disk = disk.next().map(|(_, record)| record);
        node
    }

    /// The process waits for [`Command::Start`].
    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        // Processes know nothing of connections, which therefore do not start them either.
        if matches!(input, Input::PeerDown(_) | Input::PeerUp(_)) {
            return;
        }
        self.process.handle(&mut self.resources, now, input, out);
        let Resources { me, ref setup, .. } = self.resources;
        if setup.is_traced && me < LANES_MAX {
            let mut card = Card { me, setup, state: ShownState::default() };
            self.process.show(&mut card);
            if card.state != self.shown {
                self.shown = card.state.clone();
                out.emit(Event::Shown(card.state));
            }
        }
    }
}

/// A [`TypedProcess`] without its type parameter.
pub(super) trait AnyProcess: Any {
    fn handle(&mut self, node: &mut Resources, now: Time, input: Input<Node>, out: &mut Out<Node>);
    fn show(&self, card: &mut Card<'_>);
}

/// A process with its timers.
pub(super) struct TypedProcess<P: Process> {
    /// `None` before the first input.
    state: Option<P>,
    /// The timers that are set, by the numbers that they have in the simulator.
    timers: Vec<Option<P::Timer>>,
}

impl<P: Process> TypedProcess<P> {
    pub(super) fn new() -> Self {
        Self { state: None, timers: Vec::new() }
    }
}

impl<P: Process> AnyProcess for TypedProcess<P> {
    fn handle(&mut self, node: &mut Resources, now: Time, input: Input<Node>, out: &mut Out<Node>) {
        let cx = &mut Context {
            me: node.me,
            n: node.setup.nodes,
            now,
            setup: &node.setup,
            rng: &mut node.rng,
            disk: &node.disk,
            timers: &mut self.timers,
            out,
        };
        let process = self.state.get_or_insert_with(|| P::start(cx));
        match call_for(input, cx.setup, cx.out) {
            Some(Call::Down(node)) => process.on_down(node, cx),
            Some(Call::Message(from, message)) => process.on_message(from, message.open(), cx),
            Some(Call::Timer(number)) => {
                if let Some(timer) = cx.timers[number].take() {
                    process.on_timer(timer, cx);
                }
            }
            None => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if let Some(process) = &self.state {
            process.show(card);
        }
    }
}

/// A handler of a [`Process`], with its arguments.
enum Call {
    Down(Id),
    Message(Id, Packet),
    Timer(usize),
}

/// The handler that an input is for. A message that must wait for its turn goes to the environment.
fn call_for(input: Input<Node>, setup: &Setup, out: &mut Out<Node>) -> Option<Call> {
    match input {
        Input::Command(Command::Deliver(held)) => {
            if let Some(reached_index) = held.reached_index {
                out.emit(Event::Delivered { reached_index });
            }
            Some(Call::Message(held.from, held.message))
        }
        Input::Command(Command::Down(node)) => Some(Call::Down(node)),
        Input::Message { from, message } if setup.faults.arrivals.is_empty() => {
            Some(Call::Message(from.0 as Id, message))
        }
        Input::Message { from, message } => {
            out.emit(Event::Held { from: from.0 as Id, message });
            None
        }
        Input::Timer(number) => Some(Call::Timer(number)),
        Input::Command(Command::Start) | Input::PeerDown(_) | Input::PeerUp(_) => None,
    }
}
