//! Spanner's timestamps (Corbett et al., "Spanner: Google's Globally-Distributed Database", 2012,
//! sections 3, 4.1 and 4.2).
//!
//! TrueTime gives a server no instant, but an interval of 2ε in which the true time lies. A leader
//! stamps a transaction with the interval's latest time, which is not in the past. It then keeps
//! the commit secret until the interval's earliest time is beyond the stamp, which then is in the
//! past. Whatever begins after that, at any leader, gets a later stamp.
//!
//! A write to two groups uses two-phase commit, and has one stamp at both. A read takes no locks:
//! it has a timestamp, and each group answers with its version of that time, as soon as no write
//! can still get an earlier one.
//!
//! Alice and Bob take turns, and tell each other outside the database. A group is its leader, and
//! has one key. Writes read nothing, so locks are left out, and so is Paxos. The paper's ε is 1 to
//! 7 ms. Here it is larger, so that the clocks differ by more than the messages take.

mod operations;
mod true_time;

use std::collections::{BTreeMap, BTreeSet};

use self::operations::{Kind, Operation, operations};
use self::true_time::{ERROR_MS_MAX, Interval, Timestamp, clocks, epsilon_ms, error_us, true_time};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "spanner",
    source: "Corbett et al. 2012, sections 4.1 and 4.2",
    file: file!(),
    claim: "if no clock is off by more than ε, whatever begins after a commit gets a later \
            timestamp, in any group, and a read sees exactly the writes up to its timestamp",
    promises_progress: false,
    model: Model { spared: CLIENTS, fault_window: ms(2_000), ..Model::HARSH },
    excluded: |setup| {
        let epsilon_us = 1_000 * epsilon_ms(setup) as i64;
        let is_off = |leader| error_us(leader, setup).abs() > epsilon_us;
        let is_beyond = (CLIENTS..setup.nodes).any(is_off) || setup.faults.drift > 0.0;
        (is_beyond.then_some("an error beyond ε"))
            .or(setup.is("commit-wait", "off").then_some("commits without the wait"))
    },
    // The faster the news of a commit travels, the smaller the error that shows.
    worst_faults: Some(|_, _| "--delay 0.5ms".to_owned()),
    check: |setup| {
        let is_twice = !clocks(setup)?.is_empty() && setup.number("error").is_some();
        setup.require("clocks", !is_twice, || "either `clocks` or `error`".into())?;
        operations(setup).map(drop)
    },
    roles: &["alice", "bob"],
    sizes: 4..=50,
    params: &[
        Param {
            name: "epsilon",
            about: "the error that TrueTime admits, in milliseconds; 200",
            values: Values::Numbers(0..=ERROR_MS_MAX),
        },
        Param {
            name: "error",
            about: "the milliseconds by which p2's clock is ahead and p3's behind; epsilon",
            values: Values::Numbers(0..=ERROR_MS_MAX),
        },
        Param {
            name: "clocks",
            about: "the milliseconds by which each leader's clock is ahead, such as 150,-80",
            values: Values::List(List { size: |items| Some(CLIENTS + items.len()), ..List::USUAL }),
        },
        Param {
            name: "operations",
            about: "what alice and bob do in turn, at one or two leaders, such as \
                    write:p2:p3,read:p3:p2,read-at:500:p2",
            values: Values::List(List::USUAL),
        },
        Param { name: "commit-wait", about: "on, or off", values: Values::Words(&["on", "off"]) },
    ],
    broken: "--set commit-wait=off",
    broken_by: "there is no commit wait, so a leader with a slow clock stamps the next transaction \
                earlier; --set error=400, which is beyond ε, does that despite the wait",
    cure: "--set commit-wait=on",
    costs: &[Cost {
        figure: "commit wait in ms",
        formula: "2ε",
        theory: |epsilon| 2.0 * epsilon,
        bound: Bound::About(0.01),
        axis: Axis::Param("epsilon"),
        values: &[1, 4, 7, 50],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENTS: usize = 2;
/// A client gives its transaction up after this time plus 4ε, which is the longest commit wait.
const PATIENCE: Duration = ms(2_200);

/// A transaction, by its number from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Tx(usize);

/// What a leader has on its disk.
#[derive(Clone, Debug, Default)]
struct Group {
    versions: BTreeSet<(Timestamp, Tx)>,
    /// The writes of other coordinators, each with the least timestamp that it can get.
    prepared: BTreeMap<Tx, Timestamp>,
}

#[derive(Default)]
struct Node {
    group: Group,
    /// A leader's writes in their commit wait, and the reads that it cannot answer yet.
    waiting: BTreeMap<Tx, Timestamp>,
    reads: BTreeMap<Tx, Timestamp>,
    /// The transaction that a client waits for, and the number of answers that it still needs.
    open: Option<(Tx, usize)>,
    last_read: Option<Version>,
}

#[derive(Clone, Debug)]
enum Message {
    Commit(Tx),
    Prepare(Tx),
    Prepared(Tx, Timestamp),
    Committed(Tx, Timestamp),
    Read(Tx),
    ReadAt(Tx, Timestamp),
    Value(Tx, Version),
    YourTurn(Tx),
}

/// The write that a read sees, if there is one.
#[derive(Clone, Copy, PartialEq)]
struct Version(Option<Tx>);

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Begin,
    CommitWait(Tx),
    GiveUp,
    /// The leader's clock has passed the timestamp of this read.
    SafeTime(Tx),
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Begun,
    Stamped(Timestamp),
    /// The commit wait is over.
    Released(Timestamp),
    /// The client has learnt of the commit.
    Committed(Timestamp),
    Read(Timestamp, Version),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = (Tx, Step);

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == 0 {
            cx.set(Timer::Begin, ms(400));
        }
        Self { group: cx.saved().unwrap_or_default(), ..Self::default() }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Commit(tx) => match tx.operation(cx.setup).second {
                Some(participant) => cx.send(participant, Message::Prepare(tx)),
                None => self.stamp(tx, None, cx),
            },
            Message::Prepare(tx) => {
                let stamp = true_time(cx).latest;
                self.group.prepared.insert(tx, stamp);
                cx.save(self.group.clone());
                cx.send(from, Message::Prepared(tx, stamp));
            }
            Message::Prepared(tx, stamp) => self.stamp(tx, Some(stamp), cx),
            Message::Committed(tx, stamp) if cx.me < CLIENTS => {
                cx.report((tx, Step::Committed(stamp)));
                self.on_answer(tx, cx);
            }
            Message::Committed(tx, stamp) => self.apply(tx, stamp, cx),
            Message::Read(tx) => {
                // Section 4.2.2: the latest time is after every commit that anybody knows of.
                let Interval { earliest, latest } = true_time(cx);
                cx.say(format!(
                    "reads [{earliest:?}, {latest:?}], and stamps {tx:?} with {latest:?}"
                ));
                cx.report((tx, Step::Stamped(latest)));
                cx.send_to(tx.operation(cx.setup).second, Message::ReadAt(tx, latest));
                self.read(tx, latest, cx);
            }
            Message::ReadAt(tx, stamp) => self.read(tx, stamp, cx),
            Message::Value(tx, version) => {
                self.last_read = Some(version);
                self.on_answer(tx, cx);
            }
            Message::YourTurn(tx) => self.begin(tx, cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Begin => self.begin(Tx(1), cx),
            Timer::CommitWait(tx) => {
                let Some(stamp) = self.waiting.remove(&tx) else { return };
                let Interval { earliest, latest } = true_time(cx);
                cx.say(format!("reads [{earliest:?}, {latest:?}], so {stamp:?} has passed"));
                self.release(tx, stamp, cx);
            }
            Timer::GiveUp => {
                cx.say("gives up");
                self.pass_turn(cx);
            }
            Timer::SafeTime(_) => self.answer_reads(cx),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let listed = |(tx, stamp): (&Tx, &Timestamp)| format!("{tx:?} at {stamp:?}");
        if card.me < CLIENTS {
            card.list("waits for", self.open.map(|(tx, _)| format!("{tx:?}")));
            return card.list("has read", self.last_read.map(|it| format!("{it:?}")));
        }
        card.list("commit wait", self.waiting.iter().map(listed));
        card.list("prepared", self.group.prepared.iter().map(listed));
        card.list("has", self.group.versions.iter().map(|(stamp, tx)| listed((tx, stamp))));
    }

    fn judge(run: &Run<Self>) -> Finding {
        let when = |tx, step| run.facts.iter().find(|it| it.fact == (tx, step)).map(|it| it.at);
        let mut stamped = Vec::new();
        let mut committed = Vec::new();
        for &Reported { at, fact: (tx, step), .. } in &run.facts {
            match step {
                Step::Stamped(stamp) => stamped.push((tx, stamp)),
                Step::Committed(stamp) => committed.push((tx, stamp, at)),
                Step::Begun | Step::Read(..) | Step::Released(_) => {}
            }
        }
        let wait = |&(tx, stamp, _): &(Tx, Timestamp, Time)| {
            let times = [Step::Stamped, Step::Released].map(|step| when(tx, step(stamp)));
            (tx, times[0].zip(times[1]).map_or(Duration::ZERO, |(from, to)| to.since(from)))
        };
        let waits: BTreeMap<Tx, Duration> = committed.iter().map(wait).collect();
        let longest = waits.values().max().copied().unwrap_or_default();
        let mut saved_by_wait = 0;
        for &(first, first_stamp, ended) in &committed {
            for (second, stamp) in
                stamped.iter().filter(|it| when(it.0, Step::Begun) >= Some(ended))
            {
                ensure(first_stamp < *stamp, || {
                    format!(
                        "{second:?} begins after {first:?} has committed, but its timestamp \
                         {stamp:?} is not after {first_stamp:?}"
                    )
                })?;
                // Each wait from the first transaction on has made the second one's stamp later.
                let between = waits.iter().filter(|(tx, _)| (first..*second).contains(*tx));
                let waited: Duration = between.map(|(_, wait)| *wait).sum();
                saved_by_wait += usize::from(stamp.0 - first_stamp.0 <= waited.as_micros() as i64);
            }
        }
        let mut text = format!(
            "the timestamps of {} follow their real order; {} would not without commit waits of \
             up to {}",
            count(stamped.len(), "transaction"),
            count(saved_by_wait, "pair"),
            span(longest)
        );
        let reads = checked_reads(run)?;
        reads.iter().for_each(|read| text += &format!("; {read}"));
        let is_idle = saved_by_wait == 0 && reads.is_empty();
        let seen = if is_idle { Seen::idle(text) } else { Seen::new(text) };
        Ok(seen.with("commit wait in ms", longest.as_secs_f64() * 1e3))
    }
}

/// The reads in words. Each must see the last write to its group up to its timestamp, among all
/// that ever commit.
fn checked_reads(run: &Run<Node>) -> Result<Vec<String>, String> {
    let mut reads = Vec::new();
    for &Reported { by, fact: (tx, step), .. } in &run.facts {
        let Step::Read(time, seen) = step else { continue };
        let writes = run.facts.iter().filter_map(|Reported { fact: (write, step), .. }| {
            let Step::Released(stamp) = *step else { return None };
            let is_due = stamp <= time && write.operation(&run.setup).leaders().any(|it| it == by);
            is_due.then_some((stamp, *write))
        });
        let due = Version(writes.max().map(|(_, write)| write));
        let text = format!("{tx:?} sees {seen:?} at {}", run.name(by));
        ensure(seen == due, || format!("{text}, but the last write up to {time:?} is {due:?}"))?;
        reads.push(text);
    }
    Ok(reads)
}

impl Node {
    /// The rule "Start": the stamp is no less than `TT.now().latest`, nor than a participant's.
    fn stamp(&mut self, tx: Tx, prepared: Option<Timestamp>, cx: &mut Context<'_, Self>) {
        let Interval { earliest, latest } = true_time(cx);
        let stamp = prepared.map_or(latest, |prepared| prepared.max(latest));
        cx.say(format!("reads [{earliest:?}, {latest:?}], and stamps {tx:?} with {stamp:?}"));
        cx.report((tx, Step::Stamped(stamp)));
        if cx.setup.is("commit-wait", "off") {
            return self.release(tx, stamp, cx);
        }
        // The rule "Commit Wait": nobody sees the commit until `TT.after(stamp)`.
        self.waiting.insert(tx, stamp);
        cx.set(Timer::CommitWait(tx), earliest.until_after(stamp));
    }

    fn release(&mut self, tx: Tx, stamp: Timestamp, cx: &mut Context<'_, Self>) {
        cx.report((tx, Step::Released(stamp)));
        self.apply(tx, stamp, cx);
        let participant = tx.operation(cx.setup).second;
        cx.send_to([tx.client()].into_iter().chain(participant), Message::Committed(tx, stamp));
    }

    fn apply(&mut self, tx: Tx, stamp: Timestamp, cx: &mut Context<'_, Self>) {
        self.group.prepared.remove(&tx);
        self.group.versions.insert((stamp, tx));
        cx.save(self.group.clone());
        self.answer_reads(cx);
    }

    fn read(&mut self, tx: Tx, stamp: Timestamp, cx: &mut Context<'_, Self>) {
        self.reads.insert(tx, stamp);
        cx.set(Timer::SafeTime(tx), true_time(cx).latest.until_after(stamp));
    }

    /// Section 4.1.3: answers the reads before the safe time, below which no write can be stamped.
    fn answer_reads(&mut self, cx: &mut Context<'_, Self>) {
        let undecided = self.waiting.values().chain(self.group.prepared.values());
        let safe = undecided.copied().fold(true_time(cx).latest, Timestamp::min);
        for (tx, time) in self.reads.clone().into_iter().filter(|(_, time)| *time < safe) {
            self.reads.remove(&tx);
            let last = self.group.versions.iter().rfind(|(stamp, _)| *stamp <= time);
            let version = Version(last.map(|(_, write)| *write));
            cx.say(format!("knows all writes up to {time:?}, so {tx:?} sees {version:?}"));
            cx.report((tx, Step::Read(time, version)));
            cx.send(tx.client(), Message::Value(tx, version));
        }
    }

    fn begin(&mut self, tx: Tx, cx: &mut Context<'_, Self>) {
        let operation = tx.operation(cx.setup);
        let leaders = cx.setup.names(operation.leaders(), " and ");
        cx.report((tx, Step::Begun));
        match operation.kind {
            Kind::Read(None) => cx.send(operation.first, Message::Read(tx)),
            Kind::Read(Some(time)) => cx.send_to(operation.leaders(), Message::ReadAt(tx, time)),
            Kind::Write => cx.send(operation.first, Message::Commit(tx)),
        }
        let (verb, answers) = match operation.kind {
            Kind::Read(_) => ("reads", operation.leaders().count()),
            Kind::Write => ("writes", 1),
        };
        cx.say(format!("begins {tx:?}, which {verb} at {leaders}"));
        self.open = Some((tx, answers));
        cx.set(Timer::GiveUp, PATIENCE + ms(4 * epsilon_ms(cx.setup) as u64));
    }

    fn on_answer(&mut self, answered: Tx, cx: &mut Context<'_, Self>) {
        match self.open {
            Some((tx, 1)) if tx == answered => self.pass_turn(cx),
            Some((tx, missing)) if tx == answered => self.open = Some((tx, missing - 1)),
            Some(_) | None => {}
        }
    }

    fn pass_turn(&mut self, cx: &mut Context<'_, Self>) {
        cx.cancel(Timer::GiveUp);
        let last = operations(cx.setup).expect("the list was checked").len();
        if let Some((Tx(number), _)) = self.open.take().filter(|(tx, _)| tx.0 < last) {
            cx.send(1 - cx.me, Message::YourTurn(Tx(number + 1)));
        }
    }
}

impl Tx {
    const fn client(self) -> Id {
        (self.0 - 1) % CLIENTS
    }

    fn operation(self, setup: &Setup) -> Operation {
        operations(setup).expect("the list was checked")[self.0 - 1]
    }
}

impl std::fmt::Debug for Tx {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "t{}", self.0)
    }
}

impl std::fmt::Debug for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            Some(write) => write!(f, "the write of {write:?}"),
            None => f.write_str("nothing"),
        }
    }
}
