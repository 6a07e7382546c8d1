//! Optimistic message logging (Strom and Yemini, "Optimistic Recovery in Distributed Systems",
//! 1985; Elnozahy et al. 2002, section 4.3).
//!
//! Unlike in `message_logging.rs`, a node handles a message at once and logs it later. Each message
//! begins a state *interval*, and a crash loses those that are not logged. Messages carry the
//! intervals on which they depend. A node that returns announces how far it has got back, and those
//! that depend on a later interval are *orphans* and roll back. Output cannot be rolled back, so it
//! waits until all intervals on which it depends are logged.
//!
//! Here each input goes once round a ring: a node adds it to its total, and passes the total on.
//! The last total is the output. Unlike in the paper, work that a crash loses is not sent again,
//! and a dependency vector has an entry for each incarnation, so no message has to wait.

use std::fmt::{self, Debug};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "optimistic-logging",
    source: "Strom and Yemini 1985; Elnozahy et al. 2002, section 4.3",
    file: file!(),
    claim: "nodes that depend on a lost state roll back, and no output is ever undone",
    safety: "no output is undone or repeated, and no orphan stays",
    progress: "each output that is not undone leaves",
    model: Model {
        failures: Failures::Recover(Tolerated::One),
        fault_window: ms(150),
        ..Model::ASYNCHRONOUS
    },
    excluded: |setup| setup.is("output", "early").then_some("output that does not wait"),
    params: &[
        Param {
            name: "inputs",
            about: "the numbers that reach the nodes in turn, one every 60 ms; 5,3,4",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "flush",
            about: "the milliseconds after which a message is logged; 50",
            values: Values::Numbers(0..=10_000),
        },
        Param {
            name: "output",
            about: "stable: when all that it depends on is logged; or early",
            values: Values::Words(&["stable", "early"]),
        },
    ],
    check: |setup| {
        setup.require("inputs", listed(setup)?.len() <= 20, || "at most 20 inputs".into())
    },
    nodes: 3,
    sizes: 2..=20,
    moments: &["before-log"],
    quiet: &["logged"],
    shown: "--delay 10ms --crash p0@25ms+10ms",
    broken: "--delay 10ms --crash p0@25ms+10ms --set output=early",
    broken_by: "output does not wait for the logs",
    cure: "--set output=stable",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The time between inputs. They reach the nodes in turn.
const INPUT_INTERVAL: Duration = ms(60);

#[derive(Default)]
struct Node {
    /// As it is in memory. The disk has it as it was at the last flush.
    log: Log,
    /// By node and incarnation, the last interval that is known to be logged.
    logged: Vector,
    is_flush_due: bool,
}

#[derive(Clone, Debug, Default)]
struct Log {
    /// The number of this node's rollbacks.
    incarnation: usize,
    /// What has begun each interval, and in which incarnation.
    entries: Vec<(usize, Work)>,
    /// The number of intervals whose output, if any, has left.
    released: usize,
    /// The last interval that is left after each rollback that this node knows of.
    rollbacks: Vec<Interval>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Interval {
    node: Id,
    incarnation: usize,
    index: usize,
}

/// The highest index for each node and incarnation.
#[derive(Clone, Default)]
struct Vector(BTreeMap<(Id, usize), usize>);

#[derive(Clone)]
struct Work {
    value: u64,
    /// The number of nodes that are still to get it.
    hops: usize,
    depends_on: Vector,
    /// For the judge alone. An input has none.
    sent_in: Option<Interval>,
}

#[derive(Clone, Debug)]
enum Message {
    Add(Work),
    Logged(Vector),
    RolledBackTo(Interval),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Flush,
    Input(usize),
}

enum Fact {
    Began(Step),
    Output {
        interval: Interval,
        total: u64,
    },
    /// Only so many of the node's intervals are left.
    Kept(usize),
}

/// An interval, and the one whose message has begun it.
#[derive(Clone, Copy)]
struct Step {
    interval: Interval,
    cause: Option<Interval>,
    has_output: bool,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let saved: Option<Log> = cx.saved();
        let has_crashed = saved.is_some();
        let mut node = Self { log: saved.unwrap_or_default(), ..Self::default() };
        if has_crashed {
            node.roll_back(node.log.entries.len(), cx);
        } else {
            cx.report(Fact::Kept(0));
            cx.save(node.log.clone());
        }
        for number in (cx.me..inputs(cx.setup).len()).step_by(cx.n) {
            let at = Time::ZERO + INPUT_INTERVAL * number as u32;
            if at > cx.now || !has_crashed {
                cx.set(Timer::Input(number), at.since(cx.now));
            }
        }
        node
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Flush => self.flush(cx),
            Timer::Input(number) => {
                let value = inputs(cx.setup)[number] as u64;
                cx.say(format!("gets the input {value}"));
                let depends_on = Vector::default();
                self.deliver(Work { value, hops: cx.n - 1, depends_on, sent_in: None }, cx);
            }
        }
        self.release_output(cx);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Add(work) => self.deliver(work, cx),
            Message::Logged(vector) => self.logged.merge(&vector),
            Message::RolledBackTo(last) => {
                self.log.rollbacks.push(last);
                // The sender may have lost what it knew of the logs.
                cx.send(from, Message::Logged(self.logged.clone()));
                let is_orphan = |(_, work): &(usize, Work)| self.log.is_orphan(work);
                if let Some(kept) = self.log.entries.iter().position(is_orphan) {
                    cx.say(format!(
                        "is an orphan: it depends on what {} has undone",
                        cx.name(from)
                    ));
                    self.roll_back(kept, cx);
                }
            }
        }
        self.release_output(cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("interval", self.log.entries.len());
        card.value("incarnation", self.log.incarnation);
    }

    fn judge(run: &Run<Self>) -> Finding {
        // Each node's intervals that are not undone.
        let mut live: Vec<Vec<Step>> = vec![Vec::new(); run.n];
        let mut outputs = BTreeMap::new();
        let mut undone = 0;
        for &Reported { by, ref fact, .. } in &run.facts {
            match *fact {
                Fact::Began(step) => live[by].push(step),
                Fact::Output { interval, total } => {
                    ensure(outputs.insert(interval, total).is_none(), || {
                        format!("{} outputs {total} twice", run.name(by))
                    })?;
                }
                Fact::Kept(kept) => {
                    undone += live[by].len().saturating_sub(kept);
                    live[by].truncate(kept);
                }
            }
        }
        let is_live = |it: &Interval| live[it.node].iter().any(|step| step.interval == *it);
        if let Some((interval, total)) = outputs.iter().find(|(interval, _)| !is_live(interval)) {
            let node = run.name(interval.node);
            return Err(format!("{node} has output {total} from a state that is then undone"));
        }
        for Step { interval, cause, .. } in live.iter().flatten() {
            if let Some(cause) = cause.filter(|cause| !is_live(cause)) {
                return Err(format!("an orphan stays: {interval:?} depends on the lost {cause:?}"));
            }
        }
        let mut due = live.iter().flatten().filter(|step| step.has_output);
        if let Some(step) = due.find(|step| !outputs.contains_key(&step.interval)) {
            return Ok(Seen::stuck(format!("the output of {:?} never leaves", step.interval)));
        }
        Ok(if undone == 0 {
            Seen::idle("no interval is lost")
        } else {
            Seen::new(format!(
                "the crash undoes {}, leaves no orphan, and spares {}",
                count(undone, "interval"),
                count(outputs.len(), "output")
            ))
        })
    }
}

impl Node {
    fn deliver(&mut self, work: Work, cx: &mut Context<'_, Self>) {
        if self.log.is_orphan(&work) {
            return cx.say(format!("discards {}, which depends on a lost interval", work.value));
        }
        let Work { hops, sent_in: cause, .. } = work;
        self.log.entries.push((self.log.incarnation, work));
        let index = self.log.entries.len();
        let interval = self.log.interval(cx.me, index);
        let (value, depends_on) = self.log.replay(cx.me, index);
        cx.report(Fact::Began(Step { interval, cause, has_output: hops == 0 }));
        if hops > 0 {
            let work = Work { value, hops: hops - 1, depends_on, sent_in: Some(interval) };
            cx.send(cx.next(), Message::Add(work));
        } else if !cx.setup.is("output", "early") {
            cx.say(format!("holds back the output {value}, which depends on {depends_on:?}"));
        }
        if !std::mem::replace(&mut self.is_flush_due, true) {
            cx.set(Timer::Flush, ms(cx.setup.number("flush").unwrap_or(50) as u64));
        }
        cx.moment("before-log");
    }

    /// Writes the log to the disk, and tells all how far it goes.
    fn flush(&mut self, cx: &mut Context<'_, Self>) {
        cx.save(self.log.clone());
        cx.cancel(Timer::Flush);
        if std::mem::take(&mut self.is_flush_due) {
            cx.say(format!("logs up to interval {}", self.log.entries.len()));
        }
        for index in 1..=self.log.entries.len() {
            self.logged.raise(self.log.interval(cx.me, index));
        }
        cx.broadcast(Message::Logged(self.logged.clone()));
    }

    /// Begins a new incarnation after so many intervals. Undone messages that are no orphans are
    /// delivered again.
    fn roll_back(&mut self, kept: usize, cx: &mut Context<'_, Self>) {
        let undone = self.log.entries.split_off(kept);
        let last = Interval { node: cx.me, incarnation: self.log.incarnation, index: kept };
        self.log.rollbacks.push(last);
        self.log.incarnation += 1;
        self.log.released = self.log.released.min(kept);
        let (total, _) = self.log.replay(cx.me, kept);
        cx.say(format!("goes back to interval {kept}, with the total {total}"));
        cx.report(Fact::Kept(kept));
        self.is_flush_due &= kept > 0;
        self.flush(cx);
        cx.broadcast(Message::RolledBackTo(last));
        undone.into_iter().for_each(|(_, work)| self.deliver(work, cx));
    }

    fn release_output(&mut self, cx: &mut Context<'_, Self>) {
        let is_early = cx.setup.is("output", "early");
        for index in self.log.released + 1..=self.log.entries.len() {
            if self.log.entries[index - 1].1.hops > 0 {
                continue;
            }
            let (total, depends_on) = self.log.replay(cx.me, index);
            if !is_early && !self.logged.covers(&depends_on) {
                return;
            }
            self.log.released = index;
            if !is_early {
                // The disk must know, or a recovery would repeat the output.
                self.flush(cx);
            }
            let reason = if is_early { "" } else { ": all that it depends on is logged" };
            cx.say(format!("outputs {total}{reason}"));
            cx.report(Fact::Output { interval: self.log.interval(cx.me, index), total });
        }
    }
}

impl Log {
    fn interval(&self, node: Id, index: usize) -> Interval {
        Interval { node, incarnation: self.entries[index - 1].0, index }
    }

    /// The total after so many intervals, and what it depends on.
    fn replay(&self, node: Id, intervals: usize) -> (u64, Vector) {
        let mut total: u64 = 0;
        let mut depends_on = Vector::default();
        for (index, (_, work)) in (1..=intervals).zip(&self.entries) {
            total = total.wrapping_add(work.value);
            depends_on.merge(&work.depends_on);
            depends_on.raise(self.interval(node, index));
        }
        (total, depends_on)
    }

    fn is_orphan(&self, work: &Work) -> bool {
        work.depends_on.intervals().any(|it| {
            self.rollbacks.iter().any(|last| {
                it.node == last.node && it.incarnation <= last.incarnation && it.index > last.index
            })
        })
    }
}

impl Vector {
    fn intervals(&self) -> impl Iterator<Item = Interval> {
        self.0.iter().map(|(&(node, incarnation), &index)| Interval { node, incarnation, index })
    }

    fn raise(&mut self, Interval { node, incarnation, index }: Interval) {
        let highest = self.0.entry((node, incarnation)).or_default();
        *highest = index.max(*highest);
    }

    fn merge(&mut self, other: &Self) {
        other.intervals().for_each(|interval| self.raise(interval));
    }

    fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|(key, index)| self.0.get(key) >= Some(index))
    }
}

fn inputs(setup: &Setup) -> Vec<usize> {
    let listed = listed(setup).expect("they were checked when they were set");
    if listed.is_empty() { vec![5, 3, 4] } else { listed }
}

fn listed(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    setup.items("inputs", |item| list::number(item, 1_000))
}

/// Interval 3 of p1 is `p1#3`, with a prime for each rollback before it: `p1'#3`.
impl Debug for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}{}#{}", self.node, "'".repeat(self.incarnation), self.index)
    }
}

impl Debug for Vector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.intervals()).finish()
    }
}

impl Debug for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, after {:?}", self.value, self.depends_on)
    }
}
