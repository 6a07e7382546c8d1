//! One node in the simulator: a [`Protocol`] that passes its inputs to a [`Process`] of any type.

use std::any::Any;
use std::rc::Rc;

use synod_machine::{Input, Key, Out, Protocol, Rng, Time};

use super::Packet;
use super::arrivals::Waiting;
use crate::process::{Context, Id, Process};
use crate::setup::Setup;

/// A node of any classic.
pub(crate) struct Host {
    node: Node,
    pub(super) process: Box<dyn Erased>,
}

/// What a node has besides its process.
pub(crate) struct Node {
    pub(super) me: Id,
    pub(super) setup: Rc<Setup>,
    pub(super) rng: Rng,
    pub(super) disk: Option<Packet>,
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

pub(super) struct Typed<P: Process> {
    pub(super) process: Option<P>,
    pub(super) timers: Vec<Option<P::Timer>>,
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
