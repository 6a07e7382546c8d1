//! The outside world of a classic: it injects the faults of a [`Setup`], and collects facts and the
//! story.

use std::any::Any;
use std::rc::Rc;
use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Distribution, Graph, Links, Span};
use synod_sim::{
    CutId, Direction, Experiment, NetOf, RunStatus, TraceEvent, TraceFilter, UnsyncedWrites, World,
};

use super::arrivals::{Gate, Waiting};
use super::node::{Command, Erased, Event, Host, Node};
use super::{Crash, Reported};
use crate::diagram::{Diagram, LANES_MAX, Line, ZoneChange};
use crate::faults::{Delay, Episode, Faults, When};
use crate::model::Timing;
use crate::process::Id;
use crate::setup::Setup;

pub(super) struct Stage {
    setup: Rc<Setup>,
    create: fn() -> Box<dyn Erased>,
    /// The faults that wait for their moment.
    waiting: Vec<(Fault, Episode)>,
    /// A node is in here once for each of its pauses.
    paused: Vec<Id>,
    gate: Gate,
    story: Vec<Line>,
    zones: Vec<ZoneChange>,
    pub(super) facts: Vec<Reported<Box<dyn Any>>>,
    pub(super) crashes: Vec<Crash>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Crash,
    Partition,
    Pause,
}

#[derive(Debug)]
pub(super) enum Alarm {
    Begin(Fault, Episode),
    Heal(CutId),
    /// The failure detectors of the first nodes notice that the second ones are gone.
    Notice(Vec<Id>, Vec<Id>),
    Resume(Id),
}

/// Ends a run in which a fault makes messages multiply. The largest run that a classic means to
/// make has a fifth of it.
const EVENTS_MAX: u64 = 20_000_000;
/// The maximum difference between clocks at the start, if the model lets them differ.
const OFFSET_MAX_NS: u64 = 500_000_000;

impl Stage {
    /// Also returns whether the run was cut off.
    pub(super) fn run(setup: &Setup, create: fn() -> Box<dyn Erased>) -> (World<Self>, bool) {
        let Faults { crashes, pauses, partitions, omitters, drift, .. } = &setup.faults;
        let kinds =
            [(Fault::Crash, crashes), (Fault::Pause, pauses), (Fault::Partition, partitions)];
        let waiting: Vec<_> = kinds
            .iter()
            .flat_map(|(fault, all)| all.iter().map(|it| (*fault, it.clone())))
            .collect();

        let stage = Self {
            setup: Rc::new(setup.clone()),
            create,
            waiting: waiting.clone(),
            paused: Vec::new(),
            gate: Gate::default(),
            story: Vec::new(),
            zones: Vec::new(),
            facts: Vec::new(),
            crashes: Vec::new(),
        };
        let mut world = World::new(network(setup), stage);
        if setup.is_traced {
            world.record(TraceFilter {
                peers: (0..setup.nodes.min(LANES_MAX)).map(peer).collect(),
                ..Default::default()
            });
        }
        let net = world.net_mut();
        let rng = &mut Rng::new(setup.seed, 0, "clocks");
        let has_offsets = setup.classic.model.timing == Timing::Drifting;
        for node in (0..setup.nodes).map(peer) {
            let ppm = (drift * 1e6) as u64;
            // A node that never fails is the reference of time.
            if (ppm > 0 || has_offsets) && node.0 as usize >= setup.classic.model.spared {
                let ahead_ns = if has_offsets { rng.below(OFFSET_MAX_NS) } else { 0 };
                net.adjust_clock(node, ahead_ns as i64, rng.below(2 * ppm + 1) as i64 - ppm as i64);
            }
            net.start(Time::ZERO, node);
        }
        omitters.iter().for_each(|node| net.omit(peer(*node), 0.5, 0.0));
        for (fault, episode) in waiting {
            if let When::At(at) = episode.begins {
                net.alarm(Time::ZERO + at, Alarm::Begin(fault, episode));
            }
        }
        let is_cut_off = world.run(Time::ZERO + setup.horizon(), EVENTS_MAX) == RunStatus::Paused;
        (world, is_cut_off)
    }

    pub(super) fn draw(world: &World<Self>) -> (Diagram, Vec<TraceEvent>) {
        let Some(recorder) = world.recorder() else { return Default::default() };
        let Self { setup, gate, story, zones, .. } = world.experiment();
        let names = (0..setup.nodes).map(|node| setup.name(node)).collect();
        let mut trace = recorder.events().to_vec();
        gate.correct(&mut trace);
        let mut diagram = Diagram::new(names, &trace, story, setup.classic.quiet);
        diagram.traitors = (0..setup.nodes).filter(|node| setup.is_traitor(*node)).collect();
        diagram.zones.clone_from(zones);
        (diagram, trace)
    }

    /// Why the run has not had the order of arrivals that was asked for, if it has not.
    pub(super) fn broken_order(&self) -> Option<String> {
        let (arrival, is_behind) = self.gate.missing(&self.setup.faults)?;
        let reason = if is_behind {
            "would overtake a message on its link, which takes --reorder"
        } else {
            "does not come while the later ones wait"
        };
        let message = self.setup.arrival_text(arrival);
        Some(format!("the order of arrivals cannot be kept: {message} {reason}"))
    }

    fn begin(
        &mut self,
        net: &mut NetOf<Self>,
        fault: Fault,
        Episode { mut nodes, lasts, .. }: Episode,
    ) {
        let now = net.now();
        let end = lasts.map(|lasts| net.now() + lasts);
        let noticed = now + self.setup.faults.delay.max + Duration::from_nanos(1);
        let others: Vec<Id> = (0..self.setup.nodes).filter(|node| !nodes.contains(node)).collect();
        match fault {
            Fault::Crash => {
                nodes.retain(|node| net.is_up(peer(*node)));
                for &node in &nodes {
                    net.crash(peer(node), UnsyncedWrites::Kept);
                    self.crashes.push(Crash { at: now, node });
                    if self.setup.faults.amnesia {
                        net.wipe(peer(node));
                        self.tell(net, Some(node), "loses its disk".to_owned());
                    }
                    end.into_iter().for_each(|end| net.start(end, peer(node)));
                }
                net.alarm(noticed, Alarm::Notice(others, nodes));
            }
            Fault::Partition => {
                let cut = net.cut(
                    &nodes.iter().copied().map(peer).collect::<Vec<_>>(),
                    Direction::Both,
                    None,
                );
                self.tell(
                    net,
                    None,
                    format!("a partition cuts off {}", self.setup.names(nodes.clone(), ", ")),
                );
                end.into_iter().for_each(|end| net.alarm(end, Alarm::Heal(cut)));
                net.alarm(noticed, Alarm::Notice(others.clone(), nodes.clone()));
                net.alarm(noticed, Alarm::Notice(nodes, others));
            }
            Fault::Pause => {
                for node in nodes {
                    net.pause(peer(node));
                    self.paused.push(node);
                    self.tell(net, Some(node), "pauses".to_owned());
                    end.into_iter().for_each(|end| net.alarm(end, Alarm::Resume(node)));
                }
            }
        }
    }

    fn tell(&mut self, net: &NetOf<Self>, node: Option<Id>, text: String) {
        self.story.extend(net.recorder().map(|trace| Line {
            after: trace.events().len(),
            at: net.now(),
            node,
            text,
        }));
    }
}

impl Experiment for Stage {
    type Protocol = Host;
    type Alarm = Alarm;

    fn params(&mut self, net: &NetOf<Self>, PeerId(me): PeerId) -> (Node, Box<dyn Erased>) {
        let rng = Rng::new(self.setup.seed, net.stats().starts, "process");
        (Node { me: me as Id, setup: self.setup.clone(), rng, disk: None }, (self.create)())
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        net.command(net.now(), peer, Command::Begin);
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Alarm) {
        match alarm {
            Alarm::Begin(fault, episode) => self.begin(net, fault, episode),
            Alarm::Heal(cut) => {
                net.heal(cut);
                self.tell(net, None, "the partition heals".to_owned());
            }
            Alarm::Notice(watchers, gone) => {
                for watcher in watchers {
                    gone.iter().for_each(|node| {
                        net.command(net.now(), peer(watcher), Command::Down(*node))
                    });
                }
            }
            Alarm::Resume(node) => {
                self.paused
                    .iter()
                    .position(|it| *it == node)
                    .map(|index| self.paused.swap_remove(index));
                if !self.paused.contains(&node) {
                    net.resume(peer(node));
                    self.tell(net, Some(node), "goes on".to_owned());
                }
            }
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, PeerId(node): PeerId, event: Event) {
        let node = node as Id;
        match event {
            Event::Fact(fact) => self.facts.push(Reported { at: net.now(), by: node, fact }),
            Event::Moment(name) => {
                let has_role = node < self.setup.classic.roles.len();
                let is_due = |(_, it): &mut (Fault, Episode)| {
                    it.begins == When::Moment(name) && (has_role || it.nodes.contains(&node))
                };
                let due: Vec<_> = self.waiting.extract_if(.., is_due).collect();
                due.into_iter().for_each(|(fault, episode)| self.begin(net, fault, episode));
            }
            Event::Passed(reached) => {
                current_event(net, node).into_iter().for_each(|it| self.gate.note(reached, it));
            }
            Event::Reached(from, message) => {
                let new = Waiting { from, to: node, message, traced: current_event(net, node) };
                for message in self.gate.admit(new, &self.setup.faults) {
                    net.command(net.now(), peer(message.to), Command::Pass(message));
                }
            }
            Event::Say(text) => self.tell(net, Some(node), text),
            Event::Zones(zones) => self.zones.push(ZoneChange { at: net.now(), node, zones }),
        }
    }
}

/// The index in the trace of the step that a node has just begun, if that is recorded.
fn current_event(net: &NetOf<Stage>, node: Id) -> Option<usize> {
    let events = net.recorder()?.events();
    let last = events.last()?;
    (last.peer == peer(node) && last.at == net.now()).then(|| events.len() - 1)
}

/// The simulator keeps the order of messages on links, and lets peers without a link send
/// datagrams.
fn network(setup: &Setup) -> synod_sim::Setup {
    let Faults { delay: Delay { min: least, max: most }, loss, reorder, .. } = &setup.faults;
    let nodes = setup.nodes as u32;
    let span = |time: Duration| Span::from_nanos(time.as_nanos() as u64);
    let jitter = (most > least)
        .then(|| Distribution::Uniform { least: Span::from_nanos(0), most: span(*most - *least) });
    let links = Links {
        delay: Some(Distribution::constant(span(*least))),
        jitter,
        loss: *loss,
        ..Links::default()
    };
    let links = links
        .compile(setup.seed, |_| unreachable!("no file is named"))
        .expect("the options were checked");
    let pairs = (0..if *reorder { 0 } else { nodes })
        .flat_map(|one| (0..one).map(move |other| (one, other)));
    let graph = Graph::empty(nodes).with_links(pairs).expect("the nodes exist");
    synod_sim::Setup { seed: setup.seed, graph, links, disk_sync: Duration::ZERO, codec: false }
}

const fn peer(node: Id) -> PeerId {
    PeerId(node as u32)
}
