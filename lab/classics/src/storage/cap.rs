//! The CAP theorem (Gilbert and Lynch, "Brewer's Conjecture and the Feasibility of Consistent,
//! Available, Partition-Tolerant Web Services", 2002, Theorem 1).
//!
//! A write ends on one side of a partition, and then a read begins on the other. The reader cannot
//! tell that run from one without the write. If it answers, it is wrong in one of them. If it
//! waits, it is not available.
//!
//! Each operation here goes to two registers, which choose differently. As in the paper's central
//! algorithm, p0 keeps both, and the others ask it. For x they wait as long as it takes. For y they
//! wait a while, and then answer from their own copy. No run proves the theorem, but these show
//! what each choice costs.

use std::fmt::{self, Debug};

use synod_machine::Rng;

use super::script::{self, SCRIPT, Step};
use crate::history::{Answer, History, Operation};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "cap",
    source: "Gilbert and Lynch 2002, Theorem 1",
    file: file!(),
    claim: "in a partition, a register can stay linearizable, as x does, or answer every request, \
            as y does",
    safety: "a register that must be linearizable is so",
    progress: "a register that must be available answers every request",
    model: Model { links: Links::Lossy, fault_window: ms(400), ..Model::ASYNCHRONOUS },
    excluded: |setup| setup.is("demand", "both").then_some("both at once"),
    check: |setup| script::listed("ops", setup).map(drop),
    nodes: 2,
    sizes: 2..=20,
    until: ms(5_000),
    params: &[
        Param {
            name: "ops",
            about: "the operations, 60 ms apart: random, or a list such as write:p0,read:p1",
            values: Values::List(SCRIPT),
        },
        Param {
            name: "patience",
            about: "the milliseconds after which y answers from its own copy; 100",
            values: Values::Numbers(1..=1_000),
        },
        Param {
            name: "demand",
            about: "either property of each register, or both",
            values: Values::Words(&["either", "both"]),
        },
    ],
    always: "--set ops=random",
    shown: "--set ops=write:p0,read:p1,write:p0,read:p1 --partition p1@100ms+600ms",
    broken: "--set demand=both --set ops=write:p0,read:p1,write:p0,read:p1 \
             --partition p1@100ms+forever",
    broken_by: "both are demanded, but a node that is cut off must either wait or guess",
    cure: "--set demand=either",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CENTRE: Id = 0;
/// The time from one operation's beginning to the next.
const INTERVAL: Duration = ms(60);
const CONSISTENT: char = 'x';
const AVAILABLE: char = 'y';

type Value = usize;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    number: usize,
    register: char,
    /// `None` for a read.
    write: Option<Value>,
}

#[derive(Default)]
struct Node {
    copies: BTreeMap<char, Value>,
    /// The requests that wait for the centre, each with the time that it waits before it acts.
    open: BTreeMap<Request, Duration>,
    /// What the centre has answered, so that it does no request twice.
    replies: BTreeMap<Request, Option<Value>>,
}

#[derive(Clone)]
enum Message {
    Request(Request),
    Reply(Request, Option<Value>),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Begin(usize, Step),
    Silence(Request),
}

enum Fact {
    Invoked(Request),
    Returned(Request, Option<Value>),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let rng = &mut Rng::new(cx.setup.seed, 0, "operations");
        for (number, step) in script::steps("ops", 8, cx.setup, rng).into_iter().enumerate() {
            let begins = Time::ZERO + INTERVAL * number as u32;
            if step.at == cx.me && begins >= cx.now {
                cx.set(Timer::Begin(number, step), begins.since(cx.now));
            }
        }
        Self::default()
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Begin(number, step) => {
                for register in [CONSISTENT, AVAILABLE] {
                    let write = step.is_write.then_some(number + 1);
                    let request = Request { number, register, write };
                    cx.report(Fact::Invoked(request));
                    if cx.me == CENTRE {
                        request.finish(self.apply(request), "", cx);
                    } else {
                        self.ask(request, patience(cx.setup), cx);
                    }
                }
            }
            Timer::Silence(request) => match self.open.remove(&request) {
                Some(waited) if request.register == CONSISTENT => self.ask(request, 2 * waited, cx),
                Some(_) => request.finish(self.apply(request), " in its own copy", cx),
                None => {}
            },
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Request(request) => {
                let value = self.replies.get(&request).copied();
                let value = value.unwrap_or_else(|| self.apply(request));
                self.replies.insert(request, value);
                cx.send(from, Message::Reply(request, value));
            }
            Message::Reply(request, value) => {
                if self.open.remove(&request).is_some() {
                    self.copies.extend(value.map(|value| (request.register, value)));
                    request.finish(value, "", cx);
                }
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("copies", self.copies.iter().map(|(key, value)| format!("{key} = {value}")));
        card.value("waiting", self.open.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let [x, y] = [CONSISTENT, AVAILABLE].map(|register| operations(run, register));
        let [x_wrong, y_wrong] = [&x, &y].map(|it| inconsistency(it));
        let [x_waits, y_waits] = [&x, &y].map(|it| unavailability(it, &run.setup));
        if let Some(reason) = x_wrong {
            return Err(format!("x {reason}"));
        }
        if let Some(reason) = y_waits {
            return Ok(Seen::stuck(reason));
        }
        let text = format!(
            "x is linearizable, {}; y always answers, {}",
            x_waits
                .as_ref()
                .map_or("and answers in time".to_owned(), |reason| format!("but {reason}")),
            y_wrong
                .as_ref()
                .map_or("and is linearizable".to_owned(), |reason| format!("but {reason}")),
        );
        let needs_both = run.setup.is("demand", "both");
        Ok(Seen {
            is_idle: x_waits.is_none() && y_wrong.is_none(),
            is_stuck: needs_both && x_waits.is_some(),
            is_violation: needs_both && y_wrong.is_some(),
            ..Seen::new(text)
        })
    }
}

impl Node {
    fn apply(&mut self, Request { register, write, .. }: Request) -> Option<Value> {
        self.copies.extend(write.map(|value| (register, value)));
        self.copies.get(&register).copied()
    }

    fn ask(&mut self, request: Request, wait: Duration, cx: &mut Context<'_, Self>) {
        self.open.insert(request, wait);
        cx.send(CENTRE, Message::Request(request));
        cx.set(Timer::Silence(request), wait);
    }
}

impl Request {
    fn finish(self, value: Option<Value>, place: &str, cx: &mut Context<'_, Node>) {
        let verb = if self.write.is_some() { "written" } else { "read" };
        cx.say(format!("has {verb} {} = {}{place}", self.register, shown(value)));
        cx.report(Fact::Returned(self, value));
    }
}

fn patience(setup: &Setup) -> Duration {
    ms(setup.number("patience").unwrap_or(100) as u64)
}

/// The operations on a register, with times in milliseconds.
fn operations(run: &Run<Node>, register: char) -> Vec<Operation> {
    let mut operations = BTreeMap::new();
    for Reported { at, by, fact } in &run.facts {
        let millis = (at.0 / 1_000) as f64 / 1e3;
        match *fact {
            Fact::Invoked(request) if request.register == register => {
                let operation = Operation {
                    process: run.name(*by),
                    is_write: request.write.is_some(),
                    key: register.to_string(),
                    value: request.write.map(|it| it.to_string()),
                    begin: millis,
                    end: f64::INFINITY,
                };
                operations.insert(request, operation);
            }
            Fact::Invoked(_) => {}
            Fact::Returned(request, value) => {
                if let Some(operation) = operations.get_mut(&request) {
                    operation.value = value.map(|it| it.to_string());
                    operation.end = millis;
                }
            }
        }
    }
    operations.into_values().collect()
}

fn inconsistency(operations: &[Operation]) -> Option<String> {
    let counted = operations.iter().filter(|it| it.is_write || it.end.is_finite());
    match History::new(counted.cloned().collect()).linearizable() {
        Answer::Yes => None,
        Answer::No(reason) | Answer::Undecided(reason) => {
            Some(format!("is not linearizable: {reason}"))
        }
    }
}

/// The paper asks only for an answer at some time, even if the partition never heals. A finite run
/// needs a bound: the patience on the slowest clock, and all pauses.
fn unavailability(operations: &[Operation], setup: &Setup) -> Option<String> {
    let pauses: Duration = setup.faults.pauses.iter().filter_map(|pause| pause.lasts).sum();
    let bound_ms = (2 * patience(setup) + pauses + ms(1)).as_secs_f64() * 1e3;
    let late = operations.iter().find(|it| it.end - it.begin > bound_ms)?;
    let verb = if late.is_write { "write" } else { "read" };
    let wait = Duration::try_from_secs_f64((late.end - late.begin) / 1e3);
    let wait = wait.map_or("to the end".to_owned(), |wait| format!("for {}", span(wait)));
    Some(format!("{}'s {verb} of {} waits {wait}", late.process, late.key))
}

fn shown(value: Option<Value>) -> String {
    value.map_or("nothing".into(), |value| value.to_string())
}

impl Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Request(Request { register, write: None, .. }) => write!(f, "read {register}"),
            Self::Request(Request { register, write, .. }) => {
                write!(f, "write {register} = {}", shown(write))
            }
            Self::Reply(request, value) => write!(f, "{} is {}", request.register, shown(value)),
        }
    }
}
