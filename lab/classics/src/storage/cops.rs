//! COPS (Lloyd, Freedman, Kaminsky and Andersen, "Don't Settle for Eventual: Scalable Causal
//! Consistency for Wide-Area Storage with COPS", 2011, section 4).
//!
//! Alice uses the data centre in the east, and Bob that in the west. Each spreads the keys over its
//! nodes, answers at once, and replicates later. No log puts the writes of different nodes in
//! order, so an album can arrive before its photo.
//!
//! A write therefore carries its *nearest dependencies*: the client's last write, and what it has
//! read since. The other data centre asks the nodes of these keys, and holds the write back until
//! they have them. Of concurrent writes, that with the higher Lamport timestamp wins everywhere.
//! The get transactions of COPS-GT are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};

use super::script::{self, SCRIPT};
use crate::history::{Answer, History, Operation};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "cops",
    source: "Lloyd et al. 2011, section 4",
    file: file!(),
    claim: "a write appears in a data centre only after all that it depends on, and the data \
            centres converge",
    safety: "no write appears before one that it depends on",
    progress: "both data centres end with the same values",
    excluded: |setup| setup.is("checks", "off").then_some("writes without their checks"),
    check: |setup| (0..CLIENTS).try_for_each(|client| listed(client, setup).map(drop)),
    roles: &["alice", "bob", "east-1", "west-1", "east-2", "west-2", "east-3", "west-3"],
    nodes: 6,
    sizes: 6..=8,
    moments: &["after-put"],
    params: &[
        Param {
            name: "alice",
            about: "her operations: random, or a list such as put:photo,put:album,get:comment",
            values: Values::List(SCRIPT),
        },
        Param { name: "bob", about: "his operations", values: Values::List(SCRIPT) },
        Param {
            name: "lag",
            about: "the most milliseconds that a write waits to be replicated",
            values: Values::Numbers(0..=10_000),
        },
        Param { name: "checks", about: "on, or off", values: Values::Words(&["on", "off"]) },
    ],
    always: "--set alice=random --set bob=random --set lag=150",
    shown: "--set alice=put:photo,put:album --set bob=get:album,get:photo,get:album,get:photo \
            --set lag=0 --delay 10ms --pause east-1@after-put+135ms",
    broken: "--set checks=off --set alice=put:photo,put:album --set bob=get:album,get:photo \
             --set lag=0 --delay 10ms --pause east-1@after-put+135ms",
    broken_by: "dependencies are not checked, so the album appears before its photo",
    cure: "--set checks=on",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENTS: usize = 2;
const KEYS: [&str; 3] = ["photo", "album", "comment"];
/// The number of a client's operations, if they are random.
const OPERATIONS: usize = 8;
const SITES: [&str; 2] = ["east", "west"];
const THINKING_TIME: Duration = ms(30);

/// An index into [`KEYS`].
type Key = usize;
/// No value is written twice.
type Value = usize;

#[derive(Clone, Copy)]
struct Step {
    is_put: bool,
    key: Key,
}

/// A version of a key. Of two, the greater wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    key: Key,
    clock: usize,
    site: usize,
}

#[derive(Clone)]
struct Write {
    version: Version,
    value: Value,
    nearest: BTreeSet<Version>,
}

#[derive(Default)]
struct Node {
    /// All that a storage node has written. It is on the disk.
    versions: BTreeMap<Version, Value>,
    /// Local writes that are yet to be replicated.
    outbox: BTreeMap<Version, Write>,
    /// Remote writes, each with the dependencies that are not confirmed.
    held: Vec<Write>,
    /// The checks that it cannot confirm yet, and who has asked.
    checks: Vec<(Version, Id)>,
    /// A client's nearest dependencies, and the number of its operations that have begun.
    context: BTreeSet<Version>,
    begun: usize,
}

#[derive(Clone)]
enum Message {
    Get(Key),
    Got(Key, Option<(Version, Value)>),
    PutAfter(Key, Value, BTreeSet<Version>),
    Put(Version),
    Replicate(Write),
    DepCheck(Version),
    DepMet(Version),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Next,
    Replicate(Version),
}

enum Fact {
    /// A write has come from the other data centre.
    Arrived(Value),
    Got(Key, Option<Value>),
    Puts(Key, Value),
    Visible(Value),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me >= CLIENTS {
            return Self { versions: cx.saved().unwrap_or_default(), ..Self::default() };
        }
        cx.set(Timer::Next, ms(75) * cx.me as u32);
        Self { begun: cx.saved().unwrap_or_default(), ..Self::default() }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Next => self.begin_next(cx),
            Timer::Replicate(version) => {
                let Some(write) = self.outbox.remove(&version) else { return };
                cx.send(owner(version.key, 1 - site(cx.me), cx.n), Message::Replicate(write));
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Get(key) => cx.send(from, Message::Got(key, self.latest(key))),
            Message::Got(key, found) => {
                self.context.extend(found.map(|(version, _)| version));
                cx.report(Fact::Got(key, found.map(|(_, value)| value)));
                cx.set(Timer::Next, THINKING_TIME);
            }
            Message::PutAfter(key, value, nearest) => {
                // The client has seen its dependencies in this data centre, so they need no check.
                let known = nearest.iter().chain(self.versions.keys());
                let clock = known.map(|version| version.clock + 1).max().unwrap_or(1);
                let version = Version { key, clock, site: site(cx.me) };
                self.write(version, value, cx);
                cx.send(from, Message::Put(version));
                self.outbox.insert(version, Write { version, value, nearest });
                let lag = ms(cx.setup.number("lag").unwrap_or_default() as u64);
                cx.set_within(Timer::Replicate(version), ms(0), lag);
                cx.moment("after-put");
            }
            Message::Put(version) => {
                self.context = BTreeSet::from([version]);
                cx.set(Timer::Next, THINKING_TIME);
            }
            Message::Replicate(mut write) => {
                cx.report(Fact::Arrived(write.value));
                write.nearest.retain(|_| !cx.setup.is("checks", "off"));
                for dependency in &write.nearest {
                    cx.send(
                        owner(dependency.key, site(cx.me), cx.n),
                        Message::DepCheck(*dependency),
                    );
                }
                self.held.push(write);
            }
            Message::DepCheck(version) => {
                if !self.versions.contains_key(&version) {
                    cx.say(format!("lacks {version:?}, and answers later"));
                }
                self.checks.push((version, from));
            }
            Message::DepMet(version) => {
                self.held.iter_mut().for_each(|write| write.nearest.retain(|it| *it != version));
            }
        }
        self.release(cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me < CLIENTS {
            card.list("depends on", self.context.iter().map(|version| format!("{version:?}")));
        } else {
            card.value("versions", self.versions.len());
            card.value("held back", self.held.len());
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        if let Answer::No(reason) = history(run).causal() {
            return Err(format!("not causally consistent: {reason}"));
        }
        // What each client has read or written, and each write's key and what its client had seen.
        let mut seen: [BTreeSet<Value>; CLIENTS] = Default::default();
        let mut writes: BTreeMap<Value, (Key, BTreeSet<Value>)> = BTreeMap::new();
        let mut visible: [BTreeSet<Value>; 2] = Default::default();
        let mut early = 0;
        for Reported { by, fact, .. } in &run.facts {
            let missing =
                |value: &Value| writes[value].1.difference(&visible[site(*by)]).next().copied();
            match fact {
                Fact::Arrived(value) => early += usize::from(missing(value).is_some()),
                Fact::Got(_, value) => seen[*by].extend(value),
                Fact::Puts(key, value) => {
                    writes.insert(*value, (*key, seen[*by].clone()));
                    seen[*by].insert(*value);
                }
                Fact::Visible(value) => {
                    if let Some(cause) = missing(value) {
                        let [effect, cause] =
                            [*value, cause].map(|it| format!("{} = {it}", KEYS[writes[&it].0]));
                        let site = SITES[site(*by)];
                        return Err(format!("{effect} appears in the {site} before {cause}"));
                    }
                    visible[site(*by)].insert(*value);
                }
            }
        }
        for (key, name) in KEYS.iter().enumerate() {
            let owners = run.correct().filter(|(node, _)| *node == owner(key, site(*node), run.n));
            let values = owners.map(|(_, node)| node.latest(key)).collect::<BTreeSet<_>>();
            if values.len() > 1 {
                return Ok(Seen::stuck(format!("the data centres never agree on the {name}")));
            }
        }
        let text = format!(
            "of {}, {early} arrived before a dependency, and none appeared before one",
            count(writes.len(), "write")
        );
        Ok(if early == 0 { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Node {
    fn begin_next(&mut self, cx: &mut Context<'_, Self>) {
        let mut steps = listed(cx.me, cx.setup).expect("the list was checked");
        if steps.is_empty() {
            steps = vec![Step { is_put: cx.below(2) == 0, key: cx.below(KEYS.len()) }; OPERATIONS];
        }
        let Some(&Step { is_put, key }) = steps.get(self.begun) else { return };
        self.begun += 1;
        cx.save(self.begun);
        let node = owner(key, site(cx.me), cx.n);
        if !is_put {
            return cx.send(node, Message::Get(key));
        }
        let value = 100 * (cx.me + 1) + self.begun;
        cx.report(Fact::Puts(key, value));
        cx.send(node, Message::PutAfter(key, value, self.context.clone()));
    }

    /// Writes what waits for nothing more, and confirms the checks of all that is written.
    fn release(&mut self, cx: &mut Context<'_, Self>) {
        let ready: Vec<Write> = self.held.extract_if(.., |it| it.nearest.is_empty()).collect();
        for Write { version, value, .. } in ready {
            cx.say(format!("makes {version:?} visible"));
            self.write(version, value, cx);
        }
        // A newer version would not do: it may be concurrent, and have other dependencies.
        for (version, asker) in self.checks.extract_if(.., |it| self.versions.contains_key(&it.0)) {
            cx.send(asker, Message::DepMet(version));
        }
    }

    fn write(&mut self, version: Version, value: Value, cx: &mut Context<'_, Self>) {
        self.versions.insert(version, value);
        cx.save(self.versions.clone());
        cx.report(Fact::Visible(value));
    }

    fn latest(&self, key: Key) -> Option<(Version, Value)> {
        let latest = self.versions.iter().rfind(|(version, _)| version.key == key);
        latest.map(|(version, value)| (*version, *value))
    }
}

/// The steps that the user has given a client.
fn listed(client: Id, setup: &Setup) -> Result<Vec<Step>, Mistake> {
    let step = |item: &str| {
        let (verb, name) = item.split_once(':')?;
        let key = KEYS.iter().position(|key| *key == name)?;
        ["get", "put"].contains(&verb).then_some(Step { is_put: verb == "put", key })
    };
    script::operations(setup.classic.roles[client], setup, |item| {
        step(item).ok_or_else(|| format!("get:KEY or put:KEY with one of {}", KEYS.join(", ")))
    })
}

/// The data centre of a client or a node, as an index into [`SITES`].
const fn site(node: Id) -> usize {
    node % 2
}

/// The node that keeps a key in a data centre.
const fn owner(key: Key, site: usize, nodes: usize) -> Id {
    CLIENTS + site + 2 * (key % (nodes - CLIENTS - site).div_ceil(2))
}

/// What the clients have seen. Causes need only its order, so operations take no time.
fn history(run: &Run<Node>) -> History {
    let operation = |Reported { at, by, fact }: &Reported<Fact>| {
        let (is_write, key, value) = match *fact {
            Fact::Got(key, value) => (false, key, value),
            Fact::Puts(key, value) => (true, key, Some(value)),
            Fact::Arrived(_) | Fact::Visible(_) => return None,
        };
        let millis = at.as_millis() as f64;
        let key = KEYS[key].to_owned();
        let value = value.map(|it| it.to_string());
        Some(Operation { process: run.name(*by), is_write, key, value, begin: millis, end: millis })
    };
    History::new(run.facts.iter().filter_map(operation).collect())
}

impl Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{}{}", KEYS[self.key], self.clock, &SITES[self.site][..1])
    }
}

impl Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get(key) => write!(f, "get {}", KEYS[*key]),
            Self::Got(key, None) => write!(f, "no {}", KEYS[*key]),
            Self::Got(_, Some((version, value))) => write!(f, "{version:?} = {value}"),
            Self::PutAfter(key, value, nearest) => {
                write!(f, "put {} = {value} after {nearest:?}", KEYS[*key])
            }
            Self::Put(version) => write!(f, "it is {version:?}"),
            Self::Replicate(Write { version, nearest, .. }) => {
                write!(f, "replicate {version:?} after {nearest:?}")
            }
            Self::DepCheck(version) => write!(f, "dep-check({version:?})"),
            Self::DepMet(version) => write!(f, "dep-met({version:?})"),
        }
    }
}
