//! Leases in memcache (Nishtala et al., "Scaling Memcache at Facebook", 2013, section 3.2.1).
//!
//! A reader that misses the cache asks the database, and then sets the value in the cache. A writer
//! updates the database, and then deletes the value from the cache. Two things go wrong with that.
//! A slow reader sets an old value after the delete, and it stays there: a *stale set*. And all
//! readers that miss at once ask the database: a *thundering herd*.
//!
//! So a miss comes with a token, which a set must show and a delete makes void. The cache gives out
//! one token in ten seconds, and tells other readers to wait. The paper does not say whether a
//! delete ends these ten seconds. Here it does. There is one key, whose values count up.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "memcache-leases",
    source: "Nishtala et al. 2013, section 3.2.1",
    file: file!(),
    claim: "with leases, no old value is set after its delete, and one reader refills the cache \
            for all",
    safety: "no set is stale, and one reader in a lease's time asks the database after a delete",
    progress: "every reader gets a value",
    model: Model {
        failures: Failures::Stop(Tolerated::AllButOne),
        spared: FIRST_READER,
        fault_window: ms(100),
        ..Model::ASYNCHRONOUS
    },
    excluded: |setup| {
        (setup.is("tokens", "off").then_some("a cache without tokens"))
            .or((setup.faults.drift > 0.0).then_some("such clocks"))
    },
    roles: &["cache", "database", "writer"],
    nodes: 6,
    sizes: 5..=100,
    // Each reader that crashes with the token holds the others up for a lease.
    until: ms(1_500_000),
    moments: &["before-set"],
    params: &[
        Param { name: "tokens", about: "on, or off", values: Values::Words(&["on", "off"]) },
        Param {
            name: "lease",
            about: "the milliseconds until the cache gives out another token; 10000",
            values: Values::Numbers(1..=10_000),
        },
        Param { name: "writes", about: "the number of writes; 1", values: Values::Numbers(0..=20) },
        Param {
            name: "write-at",
            about: "the milliseconds before each write; 25",
            values: Values::Numbers(0..=1_000),
        },
    ],
    shown: "--delay 10ms --pause p3@before-set+150ms",
    broken: "--set tokens=off --delay 10ms --pause p3@before-set+150ms",
    broken_by: "there are no tokens, so all readers ask the database, and the slowest sets last",
    cure: "--set tokens=on",
    costs: &[
        Cost {
            figure: "queries with leases",
            formula: "1",
            theory: |_| 1.0,
            values: &[8, 16, 32, 64],
            options: "--set writes=0 --delay 10ms",
            ..Cost::EXACT
        },
        Cost {
            figure: "queries without leases",
            formula: "n − 3, one for each reader",
            theory: |n| n - 3.0,
            values: &[8, 16, 32, 64],
            options: "--set writes=0 --delay 10ms --set tokens=off",
            ..Cost::EXACT
        },
    ],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CACHE: Id = 0;
const DATABASE: Id = 1;
const WRITER: Id = 2;
const FIRST_READER: Id = 3;

type Value = usize;

#[derive(Clone, Copy, PartialEq)]
struct Token(u64);

#[derive(Default)]
struct Node {
    /// What the cache holds, or what a reader has got.
    value: Option<Value>,
    /// The valid token and when the cache gave it out, or a reader's token and when it got it.
    lease: Option<(Token, Time)>,
    /// The number of tokens that the cache has given out.
    tokens: u64,
    /// The number of writes that the database has done, or that the writer has begun.
    writes: usize,
    /// How often a reader was told to wait.
    waits: u32,
}

#[derive(Clone, Debug)]
enum Message {
    Get,
    Hit(Value),
    Miss(Token),
    Wait,
    Query,
    Row(Value),
    Set(Value, Token),
    Update(Value),
    Updated,
    Delete,
    Deleted,
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Get,
    Set,
    Write,
}

#[derive(PartialEq)]
enum Fact {
    /// The cache has told a reader to wait, or has refused a set.
    Contended,
    Deleted,
    Got,
    Queried,
    Stored(Value),
    Updated(Value),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let node = Self { writes: cx.saved().unwrap_or_default(), ..Self::default() };
        match cx.me {
            CACHE | DATABASE => {}
            WRITER => node.plan_write(cx),
            FIRST_READER => cx.send(CACHE, Message::Get),
            _ => cx.set_within(Timer::Get, ms(1), ms(10)),
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Get => self.on_get(from, cx),
            Message::Hit(value) => {
                self.value = Some(value);
                cx.report(Fact::Got);
            }
            Message::Miss(token) => {
                self.lease = Some((token, cx.now));
                cx.send(DATABASE, Message::Query);
            }
            Message::Wait => {
                cx.set(Timer::Get, ms(40 << self.waits.min(6)));
                self.waits += 1;
            }
            Message::Query => {
                cx.report(Fact::Queried);
                cx.send(from, Message::Row(self.writes + 1));
            }
            Message::Row(value) => {
                self.value = Some(value);
                cx.report(Fact::Got);
                cx.set_within(Timer::Set, ms(1), ms(20));
                cx.moment("before-set");
            }
            Message::Set(value, token) => self.on_set(value, token, cx),
            Message::Update(value) => {
                self.writes = value - 1;
                cx.save(self.writes);
                cx.report(Fact::Updated(value));
                cx.send(from, Message::Updated);
            }
            Message::Updated => cx.send(CACHE, Message::Delete),
            Message::Delete => {
                self.value = None;
                if let Some((token, _)) = self.lease.take() {
                    cx.say(format!("makes {token:?} void"));
                }
                cx.report(Fact::Deleted);
                cx.send(from, Message::Deleted);
            }
            Message::Deleted => self.plan_write(cx),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Get => cx.send(CACHE, Message::Get),
            Timer::Set => {
                if let Some((value, (token, _))) = self.value.zip(self.lease) {
                    cx.send(CACHE, Message::Set(value, token));
                }
            }
            Timer::Write => {
                self.writes += 1;
                cx.save(self.writes);
                cx.send(DATABASE, Message::Update(self.writes + 1));
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if [DATABASE, WRITER].contains(&card.me) {
            card.value("writes", self.writes);
        } else {
            card.list("value", self.value);
            card.list("lease", self.lease.map(|(token, _)| format!("{token:?}")));
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let all = |fact: Fact| run.facts.iter().filter(move |it| it.fact == fact);
        let queries = all(Fact::Queried).count();
        let deletes = all(Fact::Deleted).count();
        let last_query = all(Fact::Queried).next_back().map_or(Time::ZERO, |it| it.at);
        let expiries = last_query.since(Time::ZERO).div_duration_f64(lease(&run.setup)) as usize;
        let is_herd = queries > 1 + deletes + expiries;
        let stale = stale_set(run);
        let text = format!(
            "{}; {} of {} asked the database, with {}{}",
            stale.as_deref().unwrap_or("no set is stale"),
            queries,
            count(run.n - FIRST_READER, "reader"),
            count(deletes, "delete"),
            if is_herd { ": a thundering herd" } else { "" }
        );
        let holds = stale.is_none() && !is_herd;
        let mut readers = run.correct().map(|(node, _)| node).filter(|node| *node >= FIRST_READER);
        let unserved = readers.find(|reader| all(Fact::Got).all(|it| it.by != *reader));
        if let Some(reader) = unserved.filter(|_| holds) {
            return Ok(Seen::stuck(format!("{} never gets a value", run.name(reader))));
        }
        let is_idle = holds && all(Fact::Contended).next().is_none();
        let figure = if run.setup.is("tokens", "off") {
            "queries without leases"
        } else {
            "queries with leases"
        };
        let seen = if is_idle { Seen::idle(text) } else { Seen::new(text) };
        seen.with(figure, queries as f64).holds_if(holds)
    }
}

impl Node {
    fn on_get(&mut self, reader: Id, cx: &mut Context<'_, Self>) {
        if let Some(value) = self.value {
            cx.send(reader, Message::Hit(value));
        } else if cx.setup.is("tokens", "off") {
            cx.send(reader, Message::Miss(Token::NONE));
        } else if self.lease.is_some_and(|(_, given)| cx.now.since(given) < lease(cx.setup)) {
            cx.report(Fact::Contended);
            cx.send(reader, Message::Wait);
        } else {
            self.tokens += 1;
            self.lease = Some((Token(self.tokens), cx.now));
            cx.send(reader, Message::Miss(Token(self.tokens)));
        }
    }

    fn on_set(&mut self, value: Value, token: Token, cx: &mut Context<'_, Self>) {
        if self.lease.take_if(|(valid, _)| *valid == token).is_some() || token == Token::NONE {
            self.value = Some(value);
            cx.say(format!("holds {value}"));
            cx.report(Fact::Stored(value));
        } else {
            cx.say(format!("refuses {value}, because {token:?} is void"));
            cx.report(Fact::Contended);
        }
    }

    fn plan_write(&self, cx: &mut Context<'_, Self>) {
        if self.writes < cx.setup.number("writes").unwrap_or(1) {
            cx.set(Timer::Write, ms(cx.setup.number("write-at").unwrap_or(25) as u64));
        }
    }
}

fn lease(setup: &Setup) -> Duration {
    ms(setup.number("lease").unwrap_or(10_000) as u64)
}

/// The first set of a value that the database had replaced before the last delete.
fn stale_set(run: &Run<Node>) -> Option<String> {
    let mut current = 1;
    let mut current_at_delete = 1;
    for Reported { fact, .. } in &run.facts {
        match *fact {
            Fact::Deleted => current_at_delete = current,
            Fact::Stored(value) if value < current_at_delete => {
                return Some(format!(
                    "a stale set: after the delete, the cache takes {value}, although the \
                     database has {current}"
                ));
            }
            Fact::Updated(value) => current = value,
            Fact::Contended | Fact::Got | Fact::Queried | Fact::Stored(_) => {}
        }
    }
    None
}

impl Token {
    /// What a cache without leases gives out.
    const NONE: Self = Self(0);
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if *self == Self::NONE { f.write_str("no token") } else { write!(f, "token {}", self.0) }
    }
}
