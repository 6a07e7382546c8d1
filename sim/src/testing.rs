//! Shared by the tests of the event loop and of traces: a protocol that requests the effects listed
//! in its commands and reports every input, and an experiment that logs the reports.

use std::cell::RefCell;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Input, Key, Out, PeerId, PrefetchHint, Protocol, Rng, Time, Wire};

use crate::model::{Graph, Links, Topology};
use crate::{Experiment, NetOf, Setup, UnsyncedWrites, World};

/// A message that pretends to have `size` bytes. It is sent back and forth until it has made all
/// its hops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) number: u32,
    /// How many more times its receivers will send it back.
    pub(crate) hops: u32,
    pub(crate) size: u32,
}

impl Wire for Message {
    const BYTES_MAX: usize = 32;

    fn kind(&self) -> &'static str {
        if self.hops > 0 { "ping" } else { "data" }
    }

    fn encoded_len(&self) -> usize {
        self.size as usize
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Value(pub(crate) u32);

impl Wire for Value {
    const BYTES_MAX: usize = 8;

    fn kind(&self) -> &'static str {
        "value"
    }
}

/// An effect that a command requests.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    Broadcast(Vec<u32>, Message),
    Emit(u32),
    /// Write the second number under a key that consists of copies of the first.
    Persist(u8, u32),
    Send(u32, Message),
    /// Set the timer with this name to fire after a delay.
    Set(u32, Duration),
}

/// What the protocol reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Report {
    Down(u32),
    /// Requested by [`Request::Emit`].
    Emitted(u32),
    /// The sender and the number of a message.
    Received(u32, u32),
    /// The values that were on disk at the start.
    Restored(Vec<u32>),
    /// The name of a timer and the time on the node's clock.
    TimerFired(u32, Time),
    Up(u32),
}

pub(crate) struct TestProtocol {
    restored: Vec<u32>,
    /// The calls of `prefetch`: the number of the message, and the hint.
    prefetches: RefCell<Vec<(u32, PrefetchHint)>>,
}

impl Protocol for TestProtocol {
    type Params = ();
    type Message = Message;
    type Timer = u32;
    type Command = Vec<Request>;
    type Event = Report;
    type Record = Value;

    fn restore((): (), disk: impl Iterator<Item = (Key, Value)>) -> Self {
        Self { restored: disk.map(|(_, value)| value.0).collect(), prefetches: RefCell::default() }
    }

    fn start(&mut self, _: Time, out: &mut Out<Self>) {
        out.emit(Report::Restored(self.restored.clone()));
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(requests) => {
                for request in requests {
                    Self::on_request(now, request, out);
                }
            }
            Input::Message { from, message } => {
                out.emit(Report::Received(from.0, message.number));
                if let Some(hops) = message.hops.checked_sub(1) {
                    out.send(from, Message { hops, ..message });
                }
            }
            Input::PeerDown(peer) => out.emit(Report::Down(peer.0)),
            Input::PeerUp(peer) => out.emit(Report::Up(peer.0)),
            Input::Timer(timer) => out.emit(Report::TimerFired(timer, now)),
        }
    }

    fn prefetch(&self, message: &Message, hint: PrefetchHint, _: impl FnMut(*const u8)) {
        self.prefetches.borrow_mut().push((message.number, hint));
    }
}

impl TestProtocol {
    pub(crate) fn prefetches(&self) -> Vec<(u32, PrefetchHint)> {
        self.prefetches.borrow().clone()
    }

    fn on_request(now: Time, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Broadcast(to, message) => {
                out.broadcast(to.into_iter().map(PeerId).collect(), message)
            }
            Request::Emit(number) => out.emit(Report::Emitted(number)),
            Request::Persist(name, value) => {
                out.persist(Key::new(1, Bytes([name; 32])), Value(value))
            }
            Request::Send(to, message) => out.send(PeerId(to), message),
            Request::Set(timer, delay) => out.set(timer, now + delay),
        }
    }
}

/// Logs all reports.
#[derive(Default)]
pub(crate) struct TestExperiment {
    /// The virtual time, the node, and its report.
    pub(crate) log: Vec<(Time, u32, Report)>,
    /// Crash the node that emits this number, in the middle of its step.
    pub(crate) crash_on_emit: Option<(u32, UnsyncedWrites)>,
    /// Pause the node whose timer with this name fires.
    pub(crate) pause_on_timer: Option<u32>,
}

impl Experiment for TestExperiment {
    type Protocol = TestProtocol;
    type Alarm = ();

    fn params(&mut self, _: &NetOf<Self>, _: PeerId) {}

    fn on_alarm(&mut self, _: &mut NetOf<Self>, (): ()) {}

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, report: Report) {
        if let (&Report::Emitted(emitted), Some((number, unsynced))) = (&report, self.crash_on_emit)
            && emitted == number
        {
            net.crash(peer, unsynced);
        }
        if matches!(&report, Report::TimerFired(timer, _) if self.pause_on_timer == Some(*timer)) {
            net.pause(peer);
        }
        self.log.push((net.now(), peer.0, report));
    }

    /// A message has a transaction for each thousand bytes, and a command one for each record.
    fn carried_transactions(&self, input: &Input<TestProtocol>) -> u64 {
        match input {
            Input::Command(requests) => {
                requests.iter().filter(|it| matches!(it, Request::Persist(..))).count() as u64
            }
            Input::Message { message, .. } => u64::from(message.size / 1_000),
            Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => 0,
        }
    }

    fn command_bytes(&self, _: &Vec<Request>) -> u64 {
        500
    }
}

/// A setup without disk syncs. `links` has the form of the `links` section of a scenario.
pub(crate) fn setup(seed: u64, graph: Graph, links: &str) -> Setup {
    let links: Links = toml::from_str(links).expect("the links parse");
    let links = links.compile(seed);
    let links = links.expect("the links are valid");
    Setup { seed, graph, links, disk_sync: Duration::ZERO, codec: false }
}

pub(crate) fn complete_graph(peers: u32) -> Graph {
    let mut rng = Rng::new(0, 0, "complete");
    Topology::Complete {}.build(peers, &mut rng).expect("the topology is valid")
}

/// A world at [`STARTED`]: all nodes are up and connected.
pub(crate) fn world(setup: Setup) -> World<TestExperiment> {
    let mut world = World::new(setup, TestExperiment::default());
    start_all(&mut world);
    world
}

/// Starts all nodes at time zero and runs until [`STARTED`].
pub(crate) fn start_all(world: &mut World<TestExperiment>) {
    let net = world.net_mut();
    for peer in net.peers() {
        net.start(Time::ZERO, peer);
    }
    advance(world, STARTED.since(Time::ZERO));
}

/// The time at which the tests begin to act.
pub(crate) const STARTED: Time = Time::from_secs(1);

/// A message of 100 bytes that will not be sent back.
pub(crate) const fn message(number: u32) -> Message {
    Message { number, hops: 0, size: 100 }
}

/// Makes a node request these effects, at the current time.
pub(crate) fn command(world: &mut World<TestExperiment>, peer: u32, requests: &[Request]) {
    let now = world.net().now();
    world.net_mut().command(now, PeerId(peer), requests.to_vec());
}

/// Runs the world for a duration.
pub(crate) fn advance(world: &mut World<TestExperiment>, duration: Duration) {
    let until = world.net().now() + duration;
    // Without a scheduled event the time would not advance to the end.
    world.net_mut().alarm(until, ());
    world.run(until, u64::MAX);
}

/// The reports of a node since [`STARTED`], with the milliseconds since then.
pub(crate) fn reports(world: &World<TestExperiment>, peer: u32) -> Vec<(u64, Report)> {
    let log = world.experiment().log.iter().filter(|(at, by, _)| *by == peer && *at >= STARTED);
    log.map(|(at, _, report)| ((at.0 - STARTED.0) / 1_000_000, report.clone())).collect()
}

/// The numbers of the messages that a node has received, in order.
pub(crate) fn received(world: &World<TestExperiment>, peer: u32) -> Vec<u32> {
    let numbers = world.experiment().log.iter().filter_map(|(_, by, report)| match report {
        Report::Received(_, number) if *by == peer => Some(*number),
        Report::Down(_)
        | Report::Emitted(_)
        | Report::Received(..)
        | Report::Restored(_)
        | Report::TimerFired(..)
        | Report::Up(_) => None,
    });
    numbers.collect()
}
