//! Concurrency control: two-phase locking (Eswaran, Gray, Lorie and Traiger 1976), optimistic
//! validation (Kung and Robinson 1981, section 4), and snapshot isolation (Berenson et al., "A
//! Critique of ANSI SQL Isolation Levels", 1995, section 4.2).
//!
//! A history is serializable if its transactions could have run one after another. With locking, a
//! transaction waits for those that it conflicts with, and keeps its locks until it commits. With
//! validation nobody waits, but a transaction aborts if another has overwritten what it has read.
//! Snapshot isolation only aborts it if another has overwritten what it *writes*, and so allows
//! write skew: Alice and Bob each read that both are on call (x and y), and each signs off.
//!
//! Each client runs one transaction, and begins it again if it aborts.

use synod_machine::Rng;

use super::script;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "concurrency-control",
    source: "Eswaran et al. 1976; Kung and Robinson 1981; Berenson et al. 1995",
    file: file!(),
    claim: "two-phase locking and optimistic validation give serializable histories",
    safety: "the committed transactions have a serial order",
    progress: "every transaction commits in the end",
    excluded: |setup| match Method::of(setup) {
        Method::Locking | Method::Optimistic => None,
        Method::None => Some("transactions without any control"),
        Method::Snapshot => Some("snapshot isolation"),
    },
    params: &[
        Param {
            name: "method",
            about: "locking, optimistic, snapshot or none; by default, the seeds take turns with \
                    the first two",
            values: Values::Words(&["locking", "optimistic", "snapshot", "none"]),
        },
        Param {
            name: "operations",
            about: "what the clients ask for, 50 ms apart, such as \
                    alice:read:x,bob:write:x,bob:commit,alice:write:x",
            values: Values::List(List { read: |setup| listed(setup).map(drop), ..List::USUAL }),
        },
    ],
    roles: &["database", "alice", "bob"],
    nodes: 3,
    sizes: 3..=12,
    quiet: &["done"],
    broken: "--set method=snapshot",
    broken_by: "snapshot isolation checks only what is written, and so allows write skew",
    cure: "--set method=optimistic",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const DATABASE: Id = 0;
/// The time between two operations of a user's list.
const STEP: Duration = ms(50);

#[derive(Clone, Copy, PartialEq)]
enum Method {
    Locking,
    None,
    Optimistic,
    Snapshot,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key(char);

#[derive(Clone, Copy, PartialEq)]
enum Operation {
    Read(Key),
    Write(Key),
    Commit,
}

/// A transaction at the database. With locking, its reads are its shared locks, and its writes its
/// exclusive ones. Writes take effect when it commits.
#[derive(Clone, Default)]
struct Transaction {
    client: Id,
    /// The number of commits before it began.
    began: usize,
    /// Each key that it has read, with the number of commits that the read could see.
    reads: BTreeSet<(Key, usize)>,
    writes: BTreeSet<Key>,
}

#[derive(Default)]
struct Node {
    /// At the database: the transactions by their client, and the operations that wait for a lock.
    active: BTreeMap<Id, Transaction>,
    waiting: BTreeMap<Id, Operation>,
    committed: Vec<Transaction>,
    /// At a client: its operations with their earliest times, and how many of them are done.
    script: Vec<(Duration, Operation)>,
    done: usize,
    aborts: u32,
}

#[derive(Clone)]
enum Message {
    Ask(Operation),
    Done,
    Aborted,
}

enum Fact {
    Aborted,
    Committed(Transaction),
    Waited,
}

impl Process for Node {
    type Message = Message;
    /// A client asks for its next operation.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == DATABASE {
            cx.say(format!("uses {}", Method::of(cx.setup).words()));
        }
        let node = Self { script: script_of(cx.me, cx.setup), ..Self::default() };
        node.schedule(cx);
        node
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if let Some((_, operation)) = self.script.get(self.done) {
            cx.send(DATABASE, Message::Ask(*operation));
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Ask(operation) => self.on_ask(from, operation, cx),
            Message::Done => {
                self.done += 1;
                self.schedule(cx);
            }
            // A random pause, which grows, keeps transactions from aborting each other for ever.
            Message::Aborted => {
                self.done = 0;
                self.aborts += 1;
                cx.set_within((), ms(0), cx.setup.faults.delay.max * 8 * self.aborts);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == DATABASE {
            card.nodes("committed", self.committed.iter().map(|it| &it.client));
            card.nodes("active", self.active.keys());
            card.nodes("waiting", self.waiting.keys());
        } else if let Some((_, operation)) = self.script.get(self.done) {
            card.value("is at", format!("{:?}", Message::Ask(*operation)));
            card.value("aborts", self.aborts);
        } else {
            card.role("done");
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut history = Vec::new();
        let mut waits = 0;
        let mut aborts = 0;
        for Reported { fact, .. } in &run.facts {
            match fact {
                Fact::Aborted => aborts += 1,
                Fact::Committed(transaction) => history.push(transaction),
                Fact::Waited => waits += 1,
            }
        }
        let order = serial_order(&history, &run.setup)?;
        if let Some((client, _)) = run.correct().find(|(_, node)| node.done < node.script.len()) {
            return Ok(Seen::stuck(format!("{} never commits", run.name(client))));
        }
        let text = format!(
            "with {}, the history equals the serial order {}, after {} and {}",
            Method::of(&run.setup).words(),
            run.setup.names(order, ", "),
            count(waits, "wait"),
            count(aborts, "abort")
        );
        Ok(if history.len() < 2 { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Node {
    fn schedule(&self, cx: &mut Context<'_, Self>) {
        if let Some((earliest, _)) = self.script.get(self.done) {
            cx.set((), (Time::ZERO + *earliest).since(cx.now));
        }
    }

    fn on_ask(&mut self, client: Id, operation: Operation, cx: &mut Context<'_, Self>) {
        let began = self.committed.len();
        self.active.entry(client).or_insert(Transaction { client, began, ..Default::default() });
        self.waiting.insert(client, operation);
        let holders = self.holders(client, cx.setup);
        if self.is_deadlocked(client, cx.setup) {
            self.abort(client, "its wait for the lock would be a deadlock", cx);
        } else if !holders.is_empty() {
            let holders = cx.setup.names(holders, ", ");
            cx.say(format!("lets {} wait for the lock of {holders}", cx.name(client)));
            cx.report(Fact::Waited);
        }
        while let Some(&next) =
            self.waiting.keys().find(|it| self.holders(**it, cx.setup).is_empty())
        {
            self.execute(next, cx);
        }
    }

    /// The others whose locks conflict with the operation that this client waits for.
    fn holders(&self, client: Id, setup: &Setup) -> Vec<Id> {
        let conflicts = |other: &&Transaction| match self.waiting.get(&client) {
            _ if other.client == client || Method::of(setup) != Method::Locking => false,
            Some(Operation::Read(key)) => other.writes.contains(key),
            Some(Operation::Write(key)) => other.writes.contains(key) || other.has_read(*key),
            Some(Operation::Commit) | None => false,
        };
        self.active.values().filter(conflicts).map(|other| other.client).collect()
    }

    /// Whether this client waits for itself, through others.
    fn is_deadlocked(&self, client: Id, setup: &Setup) -> bool {
        let mut reached = BTreeSet::new();
        let mut next = self.holders(client, setup);
        while let Some(other) = next.pop() {
            if reached.insert(other) {
                next.extend(self.holders(other, setup));
            }
        }
        reached.contains(&client)
    }

    fn execute(&mut self, client: Id, cx: &mut Context<'_, Self>) {
        let method = Method::of(cx.setup);
        let operation = self.waiting.remove(&client).expect("the client waits");
        let transaction = self.active.get_mut(&client).expect("it has begun");
        match operation {
            Operation::Read(key) if transaction.writes.contains(&key) => {}
            Operation::Read(key) => {
                let visible = if method == Method::Snapshot {
                    transaction.began
                } else {
                    self.committed.len()
                };
                transaction.reads.insert((key, visible));
                let writer = self.committed[..visible].iter().rfind(|it| it.writes.contains(&key));
                let version = writer.map_or("the initial".into(), |it| cx.name(it.client) + "'s");
                cx.say(format!("gives {} {version} {}", cx.name(client), key.0));
            }
            Operation::Write(key) => _ = transaction.writes.insert(key),
            Operation::Commit => {
                for other in &self.committed[transaction.began..] {
                    let conflict = other.writes.iter().find(|key| match method {
                        Method::Locking | Method::None => false,
                        Method::Optimistic => transaction.has_read(**key),
                        // The first committer wins.
                        Method::Snapshot => transaction.writes.contains(key),
                    });
                    if let Some(Key(key)) = conflict {
                        let reason =
                            format!("{} has written {key} meanwhile", cx.name(other.client));
                        return self.abort(client, &reason, cx);
                    }
                }
                cx.say(format!("commits {}", cx.name(client)));
                cx.report(Fact::Committed(transaction.clone()));
                self.committed.extend(self.active.remove(&client));
            }
        }
        cx.send(client, Message::Done);
    }

    fn abort(&mut self, client: Id, reason: &str, cx: &mut Context<'_, Self>) {
        self.active.remove(&client);
        self.waiting.remove(&client);
        cx.say(format!("aborts {}: {reason}", cx.name(client)));
        cx.report(Fact::Aborted);
        cx.send(client, Message::Aborted);
    }
}

impl Transaction {
    fn has_read(&self, key: Key) -> bool {
        self.reads.iter().any(|(read, _)| *read == key)
    }
}

/// The clients in an order that keeps all conflicts of the committed transactions. The error names
/// a cycle of conflicts.
fn serial_order(history: &[&Transaction], setup: &Setup) -> Result<Vec<Id>, String> {
    // Why one transaction must come before another, if it must.
    let conflict = |one: usize, other: usize| {
        let [first, second] = [history[one], history[other]];
        let [name, other_name] = [first, second].map(|it| setup.name(it.client));
        let missed = first.reads.iter().find(|it| second.writes.contains(&it.0) && it.1 <= other);
        let seen = second.reads.iter().find(|it| first.writes.contains(&it.0) && it.1 > one);
        let both = first.writes.intersection(&second.writes).next().filter(|_| one < other);
        (missed.map(|(key, _)| format!("{name} reads {} without {other_name}'s write", key.0)))
            .or(seen
                .map(|(key, _)| format!("{name} writes {} before {other_name} reads it", key.0)))
            .or(both.map(|key| format!("{name} writes {} before {other_name} does", key.0)))
    };
    let earlier = |later: usize, left: &[usize]| {
        left.iter().find_map(|&one| Some((one, conflict(one, later).filter(|_| one != later)?)))
    };
    let mut left: Vec<usize> = (0..history.len()).collect();
    let mut order = Vec::new();
    while let Some(index) = left.iter().position(|&next| earlier(next, &left).is_none()) {
        order.push(history[left.remove(index)].client);
    }
    // Each that is left has another before it, so going backwards leads into a cycle.
    let Some(mut current) = left.first().copied() else { return Ok(order) };
    let mut path: Vec<(usize, String)> = Vec::new();
    while path.iter().all(|(passed, _)| *passed != current) {
        let (before, reason) = earlier(current, &left).expect("it is left");
        path.push((current, reason));
        current = before;
    }
    let cycle = path.into_iter().skip_while(|(passed, _)| *passed != current);
    let reasons: Vec<String> = cycle.map(|(_, reason)| reason).collect();
    let name = if Method::of(setup) == Method::Snapshot { "write skew" } else { "a cycle" };
    Err(format!("{name}: {}, so no serial order fits", reasons.join(", and ")))
}

impl Method {
    fn of(setup: &Setup) -> Self {
        if setup.is("method", "snapshot") {
            Self::Snapshot
        } else if setup.is("method", "none") {
            Self::None
        } else {
            setup.choice("method", [Self::Locking, Self::Optimistic])
        }
    }

    const fn words(self) -> &'static str {
        match self {
            Self::Locking => "two-phase locking",
            Self::None => "no concurrency control",
            Self::Optimistic => "optimistic validation",
            Self::Snapshot => "snapshot isolation",
        }
    }
}

/// A client's operations, each with its earliest time. Unless the user lists them, Alice and Bob
/// sign off, and the others do three random things.
fn script_of(client: Id, setup: &Setup) -> Vec<(Duration, Operation)> {
    use Operation::{Commit, Read, Write};
    let listed = listed(setup).expect("the list was checked");
    let mut script: Vec<_> = if listed.is_empty() {
        let [x, y, z] = ['x', 'y', 'z'].map(Key);
        let mut rng = Rng::new(setup.seed, client as u64, "operations");
        let begins = ms(rng.below(20));
        let mut random = || [Read, Write][rng.below(2) as usize]([x, y, z][rng.below(3) as usize]);
        let operations = match client {
            DATABASE => Vec::new(),
            1 => vec![Read(x), Read(y), Write(x)],
            2 => vec![Read(x), Read(y), Write(y)],
            _ => vec![random(), random(), random()],
        };
        operations.into_iter().map(|operation| (begins, operation)).collect()
    } else {
        let own = listed.iter().zip(0..).filter(|((asker, _), _)| *asker == client);
        own.map(|((_, operation), place)| (STEP * place, *operation)).collect()
    };
    // A transaction without a listed commit ends after the list.
    if script.last().is_some_and(|(_, last)| *last != Commit) {
        script.push((STEP * listed.len() as u32, Commit));
    }
    script
}

fn listed(setup: &Setup) -> Result<Vec<(Id, Operation)>, Mistake> {
    let expected = "CLIENT:read:KEY, CLIENT:write:KEY or CLIENT:commit, with one letter as the key";
    let operations = script::operations("operations", setup, |item| {
        let key = |text: &str| text.parse().map(Key).map_err(|_| expected);
        let (client, operation) = match item.split(':').collect::<Vec<_>>()[..] {
            [client, "read" | "r", text] => (client, Operation::Read(key(text)?)),
            [client, "write" | "w", text] => (client, Operation::Write(key(text)?)),
            [client, "commit" | "c"] => (client, Operation::Commit),
            _ => return Err(expected.into()),
        };
        let client = setup.node(client)?;
        ensure(client != DATABASE, || "a client, not the database".into())?;
        Ok((client, operation))
    })?;
    let mut committed = BTreeSet::new();
    for (client, operation) in &operations {
        setup.require("operations", !committed.contains(client), || {
            format!("nothing of {} after its commit; --nodes adds clients", setup.name(*client))
        })?;
        committed.extend((*operation == Operation::Commit).then_some(*client));
    }
    Ok(operations)
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Ask(Operation::Read(Key(key))) => write!(f, "read({key})"),
            Self::Ask(Operation::Write(Key(key))) => write!(f, "write({key})"),
            Self::Ask(Operation::Commit) => f.write_str("commit"),
            Self::Done => f.write_str("done"),
            Self::Aborted => f.write_str("aborted"),
        }
    }
}
