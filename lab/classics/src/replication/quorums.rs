//! Quorums of N, R and W (Gifford, "Weighted Voting for Replicated Data", 1979; the letters are
//! Dynamo's).
//!
//! Any replica coordinates a request. It asks all N replicas for their versions, and waits for R. A
//! read returns the newest. A write takes the next version, sends it to all, and waits for W. If
//! R + W > N, every read meets a replica that has the last finished write, so no read is stale.
//! Lore calls that strong consistency, but it is not linearizable: while a write is under way, one
//! read can see it and a later read miss it. `read_repair.rs` mends that.
//!
//! Gifford's votes are cast within transactions that hold locks. This is the variant without locks,
//! which today's stores use.

use super::service::{
    CLIENTS, Cx, Key, LINEARIZABLE, Replica, Request, SCRIPT, Service, Value, replicas,
};
use crate::history::{Answer, History, Operation};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "quorums",
    source: "Gifford 1979",
    file: file!(),
    claim: "if R + W > N, no read returns a value that a finished write has replaced",
    safety: "no read is stale",
    model: Model { spared: CLIENTS, ..Model::HARSH },
    excluded: |setup| {
        (size("r", setup) + size("w", setup) <= replicas(setup).len()).then_some("R + W ≤ N")
    },
    worst_faults: Some(|setup, rng| {
        let change = ms(50 + rng.below(250));
        crate::model::two_sides(setup, CLIENTS..setup.nodes, size("w", setup), change, rng)
    }),
    check: |setup| {
        let n = replicas(setup).len();
        ["r", "w"].into_iter().try_for_each(|quorum| {
            setup.require(quorum, size(quorum, setup) <= n, || {
                format!("at most the N = {n} replicas; --nodes counts them and {CLIENTS} clients")
            })
        })
    },
    params: &[R, W, SCRIPT],
    quiet: &["query", "version", "store", "stored"],
    broken: "--set r=1 --set w=1 --partition p5@1ms+1s",
    broken_by: "R + W ≤ N, so a read can miss all replicas that have the last write",
    cure: "--set r=2 --set w=2",
    run: simulate::<Service<Node>>,
    ..LINEARIZABLE
};

pub(super) const R: Param = Param {
    name: "r",
    about: "the replicas that a read waits for; a majority",
    values: Values::Numbers(1..=50),
};
pub(super) const W: Param = Param {
    name: "w",
    about: "the replicas that a write waits for; a majority",
    values: Values::Numbers(1..=50),
};

/// A count, and the value, which breaks ties.
type Version = Option<(usize, Value)>;
/// A client, and the number of its request.
type Ticket = (Id, usize);

pub(super) struct Node {
    /// They are on the disk.
    versions: BTreeMap<Key, Version>,
    coordinated: BTreeMap<Ticket, Coordinated>,
}

struct Coordinated {
    request: Request,
    newest: Version,
    answers: usize,
    stored: usize,
}

#[derive(Clone, Debug)]
pub(super) enum Message {
    Query(Ticket, Key),
    Version(Ticket, Version),
    Store(Ticket, Key, Version),
    Stored(Ticket),
}

fn size(quorum: &str, setup: &Setup) -> usize {
    setup.number(quorum).unwrap_or(replicas(setup).len() / 2 + 1)
}

impl Replica for Node {
    type Message = Message;

    fn start(cx: &mut Cx<'_, Self>) -> Self {
        Self { versions: cx.saved().unwrap_or_default(), coordinated: BTreeMap::new() }
    }

    fn contact(_: Request, _: &[Id], cx: &mut Cx<'_, Self>) -> Id {
        CLIENTS + cx.below(cx.n - CLIENTS)
    }

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        let ticket = (request.client, request.number);
        self.coordinated
            .insert(ticket, Coordinated { request, newest: None, answers: 0, stored: 0 });
        cx.send_to(replicas(cx.setup), Message::Query(ticket, request.key));
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Cx<'_, Self>) {
        match message {
            Message::Query(ticket, key) => {
                cx.send(from, Message::Version(ticket, self.versions.get(&key).copied().flatten()))
            }
            Message::Version(ticket, version) => {
                let Some(open) =
                    self.coordinated.get_mut(&ticket).filter(|it| it.answers < size("r", cx.setup))
                else {
                    return;
                };
                open.newest = open.newest.max(version);
                open.answers += 1;
                if open.answers == size("r", cx.setup) {
                    open.on_read_quorum(ticket, cx);
                }
            }
            Message::Store(ticket, key, version) => {
                let own = self.versions.entry(key).or_default();
                if let Some((count, value)) = version.filter(|_| version > *own) {
                    *own = version;
                    cx.save(self.versions.clone());
                    cx.say(format!("stores {key} = {value}, version {count}"));
                }
                cx.send(from, Message::Stored(ticket));
            }
            Message::Stored(ticket) => {
                let Some(open) = self.coordinated.get_mut(&ticket) else { return };
                open.stored += 1;
                if open.stored == size("w", cx.setup)
                    && (open.request.write.is_some() || cx.setup.is("repair", "blocking"))
                {
                    open.request.reply(open.newest.map(|(_, value)| value), cx);
                }
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let stored = self.versions.iter().filter_map(|(key, version)| {
            version.map(|(number, value)| format!("{key} = {value} (version {number})"))
        });
        card.list("store", stored);
    }

    fn judge(history: &History, run: &Run<Service<Self>>) -> Finding {
        let writes: Vec<&Operation> =
            history.operations().iter().filter(|it| it.is_write).collect();
        let reads: Vec<&Operation> =
            history.operations().iter().filter(|it| !it.is_write).collect();
        for read in &reads {
            let of_key = || writes.iter().filter(|write| write.key == read.key);
            let seen_end = of_key()
                .find(|write| write.value == read.value)
                .map_or(f64::MIN, |write| write.end);
            if let Some(newer) =
                of_key().find(|write| seen_end < write.begin && write.end < read.begin)
            {
                return Err(format!(
                    "a stale read: {read}, although {newer} and has finished at {}",
                    newer.end
                ));
            }
        }
        let n = replicas(&run.setup).len();
        let r = size("r", &run.setup);
        let w = size("w", &run.setup);
        let but = if history.linearizable() == Answer::Yes {
            ""
        } else {
            "; but the history is not linearizable"
        };
        let text = format!(
            "none of {} is stale, with N = {n}, R = {r} and W = {w}{but}",
            count(reads.len(), "read")
        );
        Ok(if reads.is_empty() { Seen::idle(text) } else { Seen::new(text) })
    }
}

impl Coordinated {
    fn on_read_quorum(&mut self, ticket: Ticket, cx: &mut Cx<'_, Node>) {
        let Request { key, write, .. } = self.request;
        if let Some(value) = write {
            self.newest = Some((self.newest.map_or(1, |(count, _)| count + 1), value));
        } else if !cx.setup.is("repair", "blocking") {
            self.request.reply(self.newest.map(|(_, value)| value), cx);
        }
        if write.is_some() || cx.setup.params.contains_key("repair") {
            cx.send_to(replicas(cx.setup), Message::Store(ticket, key, self.newest));
        }
    }
}
