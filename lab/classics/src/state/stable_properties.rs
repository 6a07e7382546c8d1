//! The detection of stable properties (Chandy and Lamport, "Distributed Snapshots: Determining
//! Global States of Distributed Systems", 1985, section 5).
//!
//! A property is stable if it stays true once it is true: a deadlock, the end of a computation, the
//! loss of a token. A monitor takes snapshots, as in `snapshot.rs`, until one has the property. The
//! recorded state may never have existed, but the present one is reachable from it, so the property
//! holds now. Polling the nodes one after another is not enough. The answers are from different
//! times and lack the messages under way, so they can show a deadlock that never was.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "stable-properties",
    source: "Chandy and Lamport 1985, section 5",
    file: file!(),
    claim: "snapshots detect a deadlock, termination and a lost token, and never too early",
    safety: "what the monitor announces is true",
    progress: "what has become true is announced",
    model: Model::ORDERED,
    excluded: |setup| is_polling(setup).then_some("polling"),
    params: &[
        Param {
            name: "property",
            about: "deadlock, termination or lost-token; by default, the seeds take turns",
            values: Values::Words(&["deadlock", "termination", "lost-token"]),
        },
        Param {
            name: "detector",
            about: "snapshot, or polling: the monitor asks one node after another",
            values: Values::Words(&["snapshot", "polling"]),
        },
    ],
    roles: &["monitor"],
    sizes: 3..=10,
    quiet: &["marker", "poll", "report"],
    broken: "--set detector=polling",
    broken_by: "states are polled one after another, so they do not fit together",
    cure: "--set detector=snapshot",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const MONITOR: Id = 0;
/// The token is lost after so many passes, and work is handed on so often.
const PASSES: usize = 4;
/// The longest time for which a node works, or rests between two calls.
const WORK_MAX: Duration = ms(80);
/// The time from one detection to the next.
const INTERVAL: Duration = ms(30);

#[derive(Clone, Copy, PartialEq)]
enum Property {
    /// Nodes call each other, and answer no call while they wait for a reply themselves.
    Deadlock,
    /// A token goes round a ring, until a node drops it.
    LostToken,
    /// Nodes hand work to others, and become idle.
    Termination,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum State {
    #[default]
    Idle,
    /// It works or has the token, and so many passes are left.
    Busy(usize),
    Waits(Id),
}

/// A node's part of a global state.
#[derive(Clone, Copy, Debug, Default)]
struct Local {
    state: State,
    /// The messages under way to it that will let it go on: replies, work and the token.
    under_way: usize,
}

#[derive(Default)]
struct Node {
    state: State,
    /// The nodes that wait for its reply.
    callers: Vec<Id>,
    /// During a snapshot: what it has recorded, and the links on which no marker has come yet.
    recorded: Local,
    open: BTreeSet<Id>,
    /// At the monitor: the reports of this detection.
    reports: BTreeMap<Id, Local>,
}

#[derive(Clone, Debug)]
enum Message {
    Call,
    Reply,
    Token { left: usize },
    Work { left: usize },
    Marker,
    Poll,
    Report(Local),
}

enum Fact {
    Became(State),
    /// A message that counts as under way has left for this node, or has arrived.
    Sent(Id),
    Arrived,
    Announced(String),
}

impl Process for Node {
    type Message = Message;
    /// The monitor begins a detection, or another node takes its next step.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut node = Self::default();
        match Property::of(cx.setup) {
            _ if cx.me == MONITOR => cx.set((), INTERVAL),
            Property::Deadlock => node.enter(State::Idle, cx),
            Property::LostToken | Property::Termination if cx.me == 1 => {
                node.enter(State::Busy(PASSES), cx);
            }
            Property::LostToken | Property::Termination => {}
        }
        node
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        match cx.me {
            MONITOR if is_polling(cx.setup) => cx.send(1, Message::Poll),
            MONITOR => {
                cx.say("begins a snapshot, and sends markers");
                cx.broadcast(Message::Marker);
            }
            _ => self.step(cx),
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        if matches!(message, Message::Reply | Message::Token { .. } | Message::Work { .. }) {
            cx.report(Fact::Arrived);
            if self.open.contains(&from) {
                cx.say(format!("records this message of {} as under way", cx.name(from)));
                self.recorded.under_way += 1;
            }
        }
        match message {
            Message::Call if self.state == State::Idle => wake(from, Message::Reply, cx),
            Message::Call => self.callers.push(from),
            Message::Reply => {
                self.callers.drain(..).for_each(|caller| wake(caller, Message::Reply, cx));
                self.enter(State::Idle, cx);
            }
            Message::Token { left } | Message::Work { left } => self.enter(State::Busy(left), cx),
            Message::Marker => {
                if self.open.is_empty() {
                    let state = describe(self.state, cx.setup);
                    cx.say(format!("gets a marker, and records that it {state}"));
                    self.recorded = Local { state: self.state, under_way: 0 };
                    self.open = cx.others().collect::<BTreeSet<_>>();
                    cx.send_to(cx.others().skip(1), Message::Marker);
                }
                self.open.remove(&from);
                if self.open.is_empty() {
                    cx.send(MONITOR, Message::Report(self.recorded));
                }
            }
            Message::Poll => {
                cx.say(format!("answers that it {}", describe(self.state, cx.setup)));
                cx.send(MONITOR, Message::Report(Local { state: self.state, under_way: 0 }));
            }
            Message::Report(local) => self.on_report(from, local, cx),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == MONITOR {
            card.nodes("has reports of", self.reports.keys());
        } else {
            card.role(describe(self.state, card.setup));
            card.nodes("awaits markers of", &self.open);
        }
    }

    /// Follows the true global state, which no node can see.
    fn judge(run: &Run<Self>) -> Finding {
        let mut truth: BTreeMap<Id, Local> = (1..run.n).map(|id| (id, Local::default())).collect();
        for Reported { at, by, fact } in &run.facts {
            match fact {
                Fact::Became(state) => truth.entry(*by).or_default().state = *state,
                Fact::Sent(to) => truth.entry(*to).or_default().under_way += 1,
                Fact::Arrived => truth.entry(*by).or_default().under_way -= 1,
                Fact::Announced(what) => {
                    let text =
                        format!("at {} the monitor announces {what}", span(at.since(Time::ZERO)));
                    ensure(find(&truth, &run.setup).contains(what), || {
                        format!("{text}; but in truth {}", summary(&truth, &run.setup))
                    })?;
                    return Ok(Seen::new(format!("{text}, which is true")));
                }
            }
        }
        Ok(match find(&truth, &run.setup).first() {
            Some(what) => Seen::stuck(format!("the monitor never announces {what}")),
            None => Seen::idle("the property never comes true"),
        })
    }
}

impl Node {
    /// The computation that the monitor watches.
    fn step(&mut self, cx: &mut Context<'_, Self>) {
        let workers = cx.n - 1;
        let other = 1 + (cx.me + cx.below(workers - 1)) % workers;
        let State::Busy(passes) = self.state else {
            cx.say(format!("calls {}, and waits", cx.name(other)));
            cx.send(other, Message::Call);
            return self.enter(State::Waits(other), cx);
        };
        match (Property::of(cx.setup), passes.checked_sub(1)) {
            (Property::LostToken, Some(left)) => {
                wake(1 + cx.me % workers, Message::Token { left }, cx)
            }
            (Property::LostToken, None) => cx.say("loses the token"),
            (Property::Deadlock | Property::Termination, Some(left)) => {
                (0..=cx.below(2)).for_each(|_| wake(other, Message::Work { left }, cx));
            }
            (Property::Deadlock | Property::Termination, None) => cx.say("finishes its work"),
        }
        self.enter(State::Idle, cx);
    }

    fn enter(&mut self, state: State, cx: &mut Context<'_, Self>) {
        self.state = state;
        cx.report(Fact::Became(state));
        let will_call = state == State::Idle && Property::of(cx.setup) == Property::Deadlock;
        if will_call || matches!(state, State::Busy(_)) {
            cx.set_within((), ms(1), WORK_MAX);
        }
    }

    fn on_report(&mut self, from: Id, local: Local, cx: &mut Context<'_, Self>) {
        self.reports.insert(from, local);
        if self.reports.len() < cx.n - 1 {
            if is_polling(cx.setup) && from + 1 < cx.n {
                cx.send(from + 1, Message::Poll);
            }
            return;
        }
        let reports = std::mem::take(&mut self.reports);
        cx.say(format!("sees that {}", summary(&reports, cx.setup)));
        let Some(what) = find(&reports, cx.setup).into_iter().next() else {
            return cx.set((), INTERVAL);
        };
        cx.say(format!("announces {what}"));
        cx.report(Fact::Announced(what));
    }
}

impl Property {
    fn of(setup: &Setup) -> Self {
        setup.choice("property", [Self::Deadlock, Self::Termination, Self::LostToken])
    }
}

/// The property in words, if this global state has it. A deadlock is listed from each of its nodes.
fn find(global: &BTreeMap<Id, Local>, setup: &Setup) -> Vec<String> {
    let is_quiet = global.values().all(|it| it.state == State::Idle && it.under_way == 0);
    // A node whose reply is under way waits for nobody.
    let awaited = |node: &Id| match global[node] {
        Local { state: State::Waits(other), under_way: 0 } => Some(other),
        Local { .. } => None,
    };
    let cycle = |first: &Id| {
        let path: Vec<Id> =
            std::iter::successors(Some(*first), awaited).take(setup.nodes).collect();
        let end = path.iter().skip(1).position(|node| node == first)? + 1;
        Some(format!("the deadlock {}", setup.names(path[..=end].iter().copied(), " → ")))
    };
    match Property::of(setup) {
        Property::Deadlock => global.keys().filter_map(cycle).collect(),
        Property::LostToken => Vec::from_iter(is_quiet.then(|| "the loss of the token".to_owned())),
        Property::Termination => Vec::from_iter(is_quiet.then(|| "termination".to_owned())),
    }
}

/// A global state in words, without its idle nodes.
fn summary(global: &BTreeMap<Id, Local>, setup: &Setup) -> String {
    let (message, nothing) = match Property::of(setup) {
        Property::Deadlock => ("a reply", "nobody waits"),
        Property::LostToken => ("the token", "nobody has the token"),
        Property::Termination => ("work", "all are idle"),
    };
    let mut parts = Vec::new();
    for (node, Local { state, under_way }) in global {
        let name = setup.name(*node);
        parts
            .extend((*state != State::Idle).then(|| format!("{name} {}", describe(*state, setup))));
        parts.extend((*under_way > 0).then(|| format!("{message} is under way to {name}")));
    }
    if parts.is_empty() { nothing.to_owned() } else { parts.join(", ") }
}

fn describe(state: State, setup: &Setup) -> String {
    match state {
        State::Idle => "is idle".to_owned(),
        State::Busy(_) if Property::of(setup) == Property::LostToken => "has the token".to_owned(),
        State::Busy(_) => "works".to_owned(),
        State::Waits(other) => format!("waits for {}", setup.name(other)),
    }
}

/// Sends a message that lets its receiver go on.
fn wake(to: Id, message: Message, cx: &mut Context<'_, Node>) {
    cx.report(Fact::Sent(to));
    cx.send(to, message);
}

fn is_polling(setup: &Setup) -> bool {
    setup.is("detector", "polling")
}
