//! CRAQ: chain replication with apportioned queries (Terrace and Freedman, "Object Storage on
//! CRAQ", 2009, section 2.3). Writes and crashes are those of `chain_replication.rs`.
//!
//! Any replica answers reads. If the tail has acknowledged its latest version of the key, that
//! version is *clean*: no newer one can be committed, because it would have passed through here. If
//! it is *dirty*, the replica asks the tail which version is committed, and answers with that one.
//! So reads spread over all replicas, and are still linearizable.

use super::chain_replication::{self, Link};
use super::service::{Cx, LINEARIZABLE, Replica, Request, SCRIPT, Service, linearizable};
use crate::history::History;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "craq",
    source: "Terrace and Freedman 2009, section 2.3",
    file: file!(),
    claim: "reads from any replica of a chain are linearizable, if it asks the tail about dirty \
            keys",
    excluded: |setup| setup.is("dirty", "answer").then_some("answers from dirty keys"),
    params: &[
        Param {
            name: "dirty",
            about: "what a replica does with a dirty key: ask, or answer",
            values: Values::Words(&["ask", "answer"]),
        },
        SCRIPT,
    ],
    moments: &["before-passing-on"],
    broken: "--set dirty=answer --pause p4@10ms+200ms",
    broken_by: "replicas answer with dirty versions, which others do not have yet",
    cure: "--set dirty=ask",
    run: simulate::<Service<Node>>,
    ..LINEARIZABLE
};

struct Node {
    link: Link,
    clean_reads: usize,
    dirty_reads: usize,
}

#[derive(Clone)]
enum Message {
    Chain(chain_replication::Message),
    WhichVersion(Request),
    Committed(usize, Request),
}

impl Replica for Node {
    type Message = Message;

    fn start(cx: &mut Cx<'_, Self>) -> Self {
        Self { link: Link::new(cx.setup), clean_reads: 0, dirty_reads: 0 }
    }

    fn contact(request: Request, alive: &[Id], cx: &mut Cx<'_, Self>) -> Id {
        alive[if request.write.is_some() { 0 } else { cx.below(alive.len()) }]
    }

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        let Link { chain, history, acknowledged } = &self.link;
        let is_dirty = history[*acknowledged..].iter().any(|write| write.key == request.key);
        if request.write.is_some() {
            self.link.write(request, cx);
        } else if is_dirty && !cx.setup.is("dirty", "answer") {
            self.dirty_reads += 1;
            cx.say(format!("has a dirty {}, and asks the tail", request.key));
            cx.send(chain[chain.len() - 1], Message::WhichVersion(request));
        } else {
            self.clean_reads += 1;
            self.link.read(request, history.len(), cx);
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Cx<'_, Self>) {
        match message {
            Message::Chain(message) => self.link.pass(message, cx),
            Message::WhichVersion(request) => {
                cx.send(from, Message::Committed(self.link.history.len(), request))
            }
            Message::Committed(version, request) => self.link.read(request, version, cx),
        }
    }

    fn on_change(&mut self, alive: &[Id], cx: &mut Cx<'_, Self>) {
        self.link.mend(alive, cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        self.link.show(card);
    }

    fn judge(history: &History, run: &Run<Service<Self>>) -> Finding {
        let sum = |of: fn(&Self) -> usize| {
            run.correct().flat_map(|(_, node)| &node.replica).map(of).sum()
        };
        let seen = linearizable(history)?;
        let clean = sum(|it| it.clean_reads);
        let dirty: usize = sum(|it| it.dirty_reads);
        Ok(Seen {
            text: format!(
                "{}; {} were clean, and {dirty} needed the tail",
                seen.text,
                count(clean, "read")
            ),
            ..seen
        })
    }
}

impl From<chain_replication::Message> for Message {
    fn from(message: chain_replication::Message) -> Self {
        Self::Chain(message)
    }
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Chain(message) => message.fmt(f),
            Self::WhichVersion(_) => f.write_str("which version?"),
            Self::Committed(version, _) => write!(f, "version {version} is committed"),
        }
    }
}
