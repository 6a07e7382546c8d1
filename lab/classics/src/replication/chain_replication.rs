//! Chain replication (van Renesse and Schneider, "Chain Replication for Supporting High Throughput
//! and Availability", 2004, section 3).
//!
//! The replicas form a line. A write enters at the head, is passed down, and is answered by the
//! tail. Reads go to the tail, which has exactly the writes that all have. Each replica keeps what
//! it has passed on until the tail's acknowledgement comes back up, so that it can send it again if
//! its successor crashes. The paper's master, which tells all who has crashed, is the failure
//! detector here.

use std::collections::BTreeMap;

use super::service::{Cx, LINEARIZABLE, Replica, Request, Service, Store, replicas};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "chain-replication",
    source: "van Renesse and Schneider 2004, section 3",
    file: file!(),
    claim: "the chain is one linearizable store, while its head, its tail or others crash",
    moments: &["before-passing-on"],
    quiet: &["ack"],
    shown: "--crash p4@before-passing-on",
    broken: "--partition alice,p3@10ms",
    broken_by: "a partition, which leaves a chain on each side",
    run: simulate::<Service<Link>>,
    ..LINEARIZABLE
};

/// One replica of the chain.
pub(super) struct Link {
    pub(super) chain: Vec<Id>,
    /// The paper's Hist: all writes that have come here. A write's version is its place, from 1.
    pub(super) history: Vec<Request>,
    /// The tail has so many of them. The rest are the paper's Sent.
    pub(super) acknowledged: usize,
}

#[derive(Clone, Debug)]
pub(super) enum Message {
    Update(usize, Request),
    Ack(usize),
}

impl Replica for Link {
    type Message = Message;

    fn start(cx: &mut Cx<'_, Self>) -> Self {
        Self::new(cx.setup)
    }

    fn contact(request: Request, alive: &[Id], _: &mut Cx<'_, Self>) -> Id {
        alive[if request.write.is_some() { 0 } else { alive.len() - 1 }]
    }

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        if request.write.is_some() {
            self.write(request, cx)
        } else {
            self.read(request, self.history.len(), cx)
        }
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Cx<'_, Self>) {
        self.pass(message, cx);
    }

    fn on_change(&mut self, alive: &[Id], cx: &mut Cx<'_, Self>) {
        self.mend(alive, cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        if self.chain.first() == Some(&card.me) {
            card.role("head");
        } else if self.chain.last() == Some(&card.me) {
            card.role("tail");
        }
        card.value("writes", self.history.len());
        card.value("acknowledged", self.acknowledged);
    }
}

/// These methods also serve CRAQ, which has further messages.
impl Link {
    pub(super) fn new(setup: &Setup) -> Self {
        Self { chain: replicas(setup), history: Vec::new(), acknowledged: 0 }
    }

    /// Answers a read from the first so many writes.
    pub(super) fn read<R: Replica>(&self, request: Request, version: usize, cx: &mut Cx<'_, R>) {
        let store: Store = self
            .history
            .iter()
            .take(version)
            .filter_map(|write| Some((write.key, write.write?)))
            .collect::<BTreeMap<_, _>>();
        request.reply(store.get(&request.key).copied(), cx);
    }

    pub(super) fn write<R: Replica<Message: From<Message>>>(
        &mut self,
        request: Request,
        cx: &mut Cx<'_, R>,
    ) {
        if self.chain[0] == cx.me {
            self.pass(Message::Update(self.history.len() + 1, request), cx);
        }
    }

    pub(super) fn pass<R: Replica<Message: From<Message>>>(
        &mut self,
        message: Message,
        cx: &mut Cx<'_, R>,
    ) {
        match message {
            Message::Update(version, request) if version == self.history.len() + 1 => {
                self.history.push(request);
                cx.moment("before-passing-on");
                self.send_down(version - 1, cx);
            }
            // It was sent again after a crash.
            Message::Update(..) => {}
            Message::Ack(version) => {
                self.acknowledged = self.acknowledged.max(version).min(self.history.len());
                cx.send_to(
                    self.chain.iter().copied().rfind(|node| *node < cx.me),
                    R::Message::from(message),
                );
            }
        }
    }

    /// Section 3, "Coping with Server Failures".
    pub(super) fn mend<R: Replica<Message: From<Message>>>(
        &mut self,
        alive: &[Id],
        cx: &mut Cx<'_, R>,
    ) {
        let successor = |chain: &[Id]| chain.iter().copied().find(|node| *node > cx.me);
        let old = successor(&self.chain);
        let new = successor(alive);
        self.chain = alive.to_vec();
        if old != new {
            let open = count(self.history.len() - self.acknowledged, "write");
            cx.say(new.map_or("is the new tail".into(), |next| {
                format!("sends {open} again, to its new successor {}", cx.name(next))
            }));
            self.send_down(self.acknowledged, cx);
        }
    }

    /// Passes on the writes after this version. The tail answers them instead.
    fn send_down<R: Replica<Message: From<Message>>>(
        &mut self,
        version: usize,
        cx: &mut Cx<'_, R>,
    ) {
        let successor = self.chain.iter().copied().find(|node| *node > cx.me);
        for (index, request) in self.history.iter().enumerate().skip(version) {
            match successor {
                Some(next) => cx.send(next, R::Message::from(Message::Update(index + 1, *request))),
                None => request.reply(request.write, cx),
            }
        }
        if successor.is_none() {
            self.pass(Message::Ack(self.history.len()), cx);
        }
    }
}
