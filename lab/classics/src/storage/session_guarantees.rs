//! Session guarantees (Terry et al., "Session Guarantees for Weakly Consistent Replicated Data",
//! 1994, sections 3 and 5).
//!
//! Servers take writes on their own, and gossip them. A client that moves between servers could see
//! time run backwards. So it keeps two version vectors, of what it has read and what it has
//! written, and a server serves it only if the server's own vector covers them:
//!
//! | | must cover what was read | must cover what was written |
//! |---|---|---|
//! | a read | monotonic reads | read your writes |
//! | a write | writes follow reads | monotonic writes |
//!
//! Otherwise the client tries the next server. The data is a board of posts, and a read returns all
//! of them. The judge looks at posts alone, never at vectors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};

use super::script::{self, SCRIPT, Step};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "session-guarantees",
    source: "Terry et al. 1994, section 5",
    file: file!(),
    claim: "a client that carries its vectors from server to server reads its writes, its reads \
            and its writes are monotonic, and its writes follow its reads",
    promises_progress: false,
    model: Model { spared: CLIENTS, ..Model::HARSH },
    excluded: |setup| {
        GUARANTEES.iter().any(|it| !is_checked(it, setup)).then_some("a client without its vectors")
    },
    check: |setup| NAMES.iter().try_for_each(|client| script::listed(client, setup).map(drop)),
    roles: &NAMES,
    sizes: 4..=12,
    until: ms(2_500),
    params: &[
        Param {
            name: "alice",
            about: "her operations: random, or a list such as write:p2,read:p3",
            values: Values::List(SCRIPT),
        },
        Param { name: "bob", about: "his operations", values: Values::List(SCRIPT) },
        Param {
            name: "without",
            about: "the check that is left out: none, all, read-your-writes, monotonic-reads, \
                    writes-follow-reads or monotonic-writes",
            values: Values::Words(&[
                "none",
                "all",
                READ_YOUR_WRITES,
                MONOTONIC_READS,
                WRITES_FOLLOW_READS,
                MONOTONIC_WRITES,
            ]),
        },
    ],
    quiet: &["gossip"],
    always: "--set alice=random --set bob=random",
    shown: "--set alice=write:p2,read:p3,write:p3 --set bob=read:p2,read:p3,write:p3",
    broken: "--set without=all --set alice=write:p2,read:p3,write:p3 \
             --set bob=read:p2,read:p3,write:p3",
    broken_by: "clients change servers without their vectors",
    cure: "--set without=none",
    run: simulate::<Node>,
    ..Classic::USUAL
};

const NAMES: [&str; 2] = ["alice", "bob"];
const CLIENTS: usize = NAMES.len();
const GOSSIP_INTERVAL: Duration = ms(200);
/// A client gives an operation up after this time. It is then no part of the session.
const PATIENCE: Duration = ms(500);

const READ_YOUR_WRITES: &str = "read-your-writes";
const MONOTONIC_READS: &str = "monotonic-reads";
const WRITES_FOLLOW_READS: &str = "writes-follow-reads";
const MONOTONIC_WRITES: &str = "monotonic-writes";
const GUARANTEES: [&str; 4] =
    [READ_YOUR_WRITES, MONOTONIC_READS, WRITES_FOLLOW_READS, MONOTONIC_WRITES];

/// For each server, the clock of its last write.
type Vector = Vec<usize>;
/// The posts by the clock and the server of their writes, which is their order everywhere.
type Board = BTreeMap<(usize, Id), Post>;

/// A client's operation, by its number from 1. A write posts this name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Post(Id, usize);

#[derive(Default)]
struct Node {
    /// A server's. It is on the disk.
    board: Board,
    /// A client's operations, and the number of those that have begun.
    steps: Vec<Step>,
    begun: usize,
    read_vector: Vector,
    write_vector: Vector,
}

#[derive(Clone)]
enum Message {
    Read(Post, Vector),
    Write(Post, Vector),
    Behind(Post, Vector),
    Posts(Post, Vec<Post>, Vector),
    Written(Post, Vector),
    Gossip(Board),
}

enum Fact {
    /// A server's posts, in their order, after a change.
    Holds(Vec<Post>),
    Read(Vec<Post>),
    Refused,
    Writes(Post),
    Wrote(Post),
}

impl Process for Node {
    type Message = Message;
    /// A server gossips, or a client begins its next operation.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me >= CLIENTS {
            cx.set_within((), GOSSIP_INTERVAL / 2, GOSSIP_INTERVAL);
            return Self { board: cx.saved().unwrap_or_default(), ..Self::default() };
        }
        cx.set((), ms(20) * cx.me as u32);
        Self {
            steps: script::steps(NAMES[cx.me], 4, cx.setup, cx.rng),
            begun: cx.saved().unwrap_or_default(),
            read_vector: vec![0; cx.n - CLIENTS],
            write_vector: vec![0; cx.n - CLIENTS],
            ..Self::default()
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if cx.me < CLIENTS {
            return self.begin_next(cx);
        }
        cx.send(next_server(cx.me, cx.n), Message::Gossip(self.board.clone()));
        cx.set((), GOSSIP_INTERVAL);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let own = self.vector(cx.n);
        let open = Post(cx.me, self.begun);
        match message {
            Message::Read(post, needed) | Message::Write(post, needed)
                if merged(&own, &needed) != own =>
            {
                cx.report(Fact::Refused);
                cx.send(from, Message::Behind(post, own));
            }
            Message::Read(post, _) => cx.send(from, Message::Posts(post, self.posts(), own)),
            Message::Write(post, _) => {
                let clock = own.iter().max().map_or(1, |latest| latest + 1);
                self.store(BTreeMap::from([((clock, cx.me), post)]), "takes", cx);
                let mut written = vec![0; own.len()];
                written[cx.me - CLIENTS] = clock;
                cx.send(from, Message::Written(post, written));
            }
            Message::Gossip(board) => self.store(board, "learns by gossip", cx),
            Message::Behind(post, _) if post == open => self.ask(next_server(from, cx.n), cx),
            Message::Posts(post, posts, vector) if post == open => {
                self.read_vector = merged(&self.read_vector, &vector);
                cx.report(Fact::Read(posts));
                self.begin_next(cx);
            }
            Message::Written(post, vector) if post == open => {
                self.write_vector = merged(&self.write_vector, &vector);
                cx.report(Fact::Wrote(post));
                self.begin_next(cx);
            }
            Message::Behind(..) | Message::Posts(..) | Message::Written(..) => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me < CLIENTS {
            card.list("read vector", &self.read_vector);
            card.list("write vector", &self.write_vector);
        } else {
            card.list("board", self.board.values().map(|post| format!("{post:?}")));
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        // What each session has read and written, with the guarantee that makes a write follow it.
        let mut sessions: [BTreeSet<(&str, Post)>; CLIENTS] = Default::default();
        let mut pasts: BTreeMap<Post, BTreeSet<(&str, Post)>> = BTreeMap::new();
        let mut violations = BTreeMap::new();
        let mut refusals = 0;
        for Reported { by, fact, .. } in &run.facts {
            match fact {
                Fact::Holds(posts) => {
                    for (place, post) in posts.iter().enumerate() {
                        let past = pasts.get(post).into_iter().flatten();
                        for (guarantee, earlier) in
                            past.filter(|it| !posts[..place].contains(&it.1))
                        {
                            violations.entry(*guarantee).or_insert_with(|| {
                                format!(
                                    "{} has {post:?} without {earlier:?} before it",
                                    run.name(*by)
                                )
                            });
                        }
                    }
                }
                Fact::Read(posts) => {
                    for (kind, missed) in sessions[*by].iter().filter(|it| !posts.contains(&it.1)) {
                        let is_own = *kind == MONOTONIC_WRITES;
                        let guarantee = if is_own { READ_YOUR_WRITES } else { MONOTONIC_READS };
                        violations.entry(guarantee).or_insert_with(|| {
                            format!("a read of {} misses {missed:?}", run.name(*by))
                        });
                    }
                    sessions[*by].extend(posts.iter().map(|post| (WRITES_FOLLOW_READS, *post)));
                }
                Fact::Refused => refusals += 1,
                Fact::Writes(post) => _ = pasts.insert(*post, sessions[*by].clone()),
                Fact::Wrote(post) => _ = sessions[*by].insert((MONOTONIC_WRITES, *post)),
            }
        }
        let violations: Vec<String> =
            violations.iter().map(|(guarantee, how)| format!("no {guarantee}: {how}")).collect();
        ensure(violations.is_empty(), || violations.join("; "))?;
        let text = format!(
            "all four guarantees hold, after {} by a server that was behind",
            count(refusals, "refusal")
        );
        Ok(if refusals == 0 { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Node {
    fn begin_next(&mut self, cx: &mut Context<'_, Self>) {
        self.begun += 1;
        cx.save(self.begun);
        let Some(&Step { is_write, at }) = self.steps.get(self.begun - 1) else {
            return cx.cancel(());
        };
        if is_write {
            cx.report(Fact::Writes(Post(cx.me, self.begun)));
        }
        self.ask(at, cx);
        cx.set((), PATIENCE);
    }

    fn ask(&self, server: Id, cx: &mut Context<'_, Self>) {
        let Some(step) = self.steps.get(self.begun - 1) else { return };
        let needed = |of_reads: &str, of_writes: &str| {
            let vectors = [(of_reads, &self.read_vector), (of_writes, &self.write_vector)];
            let checked = vectors.into_iter().filter(|(it, _)| is_checked(it, cx.setup));
            checked.fold(vec![0; cx.n - CLIENTS], |needed, (_, vector)| merged(&needed, vector))
        };
        let post = Post(cx.me, self.begun);
        let request = if step.is_write {
            Message::Write(post, needed(WRITES_FOLLOW_READS, MONOTONIC_WRITES))
        } else {
            Message::Read(post, needed(MONOTONIC_READS, READ_YOUR_WRITES))
        };
        cx.send(server, request);
    }

    fn store(&mut self, mut writes: Board, verb: &str, cx: &mut Context<'_, Self>) {
        writes.retain(|write, _| !self.board.contains_key(write));
        if !writes.is_empty() {
            self.board.extend(&writes);
            cx.save(self.board.clone());
            cx.say(format!("{verb} {:?}, and is at {:?}", writes.values(), self.vector(cx.n)));
            cx.report(Fact::Holds(self.posts()));
        }
    }

    fn posts(&self) -> Vec<Post> {
        self.board.values().copied().collect()
    }

    fn vector(&self, nodes: usize) -> Vector {
        let mut vector = vec![0; nodes - CLIENTS];
        self.board.keys().for_each(|(clock, server)| vector[server - CLIENTS] = *clock);
        vector
    }
}

fn is_checked(guarantee: &str, setup: &Setup) -> bool {
    !setup.is("without", guarantee) && !setup.is("without", "all")
}

fn merged(one: &[usize], other: &[usize]) -> Vector {
    one.iter().zip(other).map(|(one, other)| *one.max(other)).collect()
}

const fn next_server(server: Id, nodes: usize) -> Id {
    if server + 1 < nodes { server + 1 } else { CLIENTS }
}

impl Debug for Post {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", ['a', 'b'][self.0], self.1)
    }
}

impl Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(_, needed) => write!(f, "read, if you are at {needed:?}"),
            Self::Write(post, needed) => write!(f, "write {post:?}, if you are at {needed:?}"),
            Self::Behind(_, vector) => write!(f, "no, only at {vector:?}"),
            Self::Posts(_, posts, vector) => write!(f, "posts {posts:?} at {vector:?}"),
            Self::Written(post, vector) => write!(f, "{post:?} is written at {vector:?}"),
            Self::Gossip(board) => write!(f, "gossip({:?})", board.values()),
        }
    }
}
