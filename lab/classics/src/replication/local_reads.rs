//! Local reads (Attiya and Welch, "Sequential Consistency versus Linearizability", 1994, section
//! 3.2), before all four checkers of `history.rs`.
//!
//! Each client has its own replica, which answers reads at once. Writes go through one replica,
//! which puts them in order, and return when the client's own replica has applied them. A read can
//! miss a write that has returned elsewhere, so this is not linearizable. But all see the writes in
//! one order, and their own in time, so it is sequentially consistent. The paper proves that no
//! linearizable store can read so fast. `synod classic --history FILE` gives any other history to
//! the same checkers.

use super::service::{CLIENTS, Cx, LINEARIZABLE, Replica, Request, Service, Store, replicas};
use crate::history::{Answer, History};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "local-reads",
    source: "Attiya and Welch 1994, section 3.2",
    file: file!(),
    claim: "reads from the nearest replica are sequentially and causally consistent, but need not \
            be linearizable",
    safety: "the history is sequentially and causally consistent",
    model: Model::ORDERED,
    shown: "--delay 2ms..200ms",
    broken: "--reorder --delay 1ms..100ms",
    broken_by: "writes overtake each other, so replicas apply them in different orders",
    run: simulate::<Service<Node>>,
    ..LINEARIZABLE
};

/// The replica that puts writes in order.
const SEQUENCER: Id = CLIENTS;

struct Node(Store);

#[derive(Clone, Debug)]
enum Message {
    Order(Request),
    Apply(Request),
}

fn replica_of(client: Id, nodes: usize) -> Id {
    CLIENTS + client % (nodes - CLIENTS)
}

impl Replica for Node {
    type Message = Message;

    fn start(_: &mut Cx<'_, Self>) -> Self {
        Self(Store::new())
    }

    fn contact(request: Request, _: &[Id], cx: &mut Cx<'_, Self>) -> Id {
        replica_of(request.client, cx.n)
    }

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        match request.write {
            None => request.reply(request.apply(&mut self.0), cx),
            Some(_) if cx.me == SEQUENCER => self.on_message(cx.me, Message::Order(request), cx),
            Some(_) => cx.send(SEQUENCER, Message::Order(request)),
        }
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Cx<'_, Self>) {
        let (Message::Order(request) | Message::Apply(request)) = message;
        if let Message::Order(_) = message {
            cx.send_to(replicas(cx.setup).split_off(1), Message::Apply(request));
        }
        let value = request.apply(&mut self.0);
        if replica_of(request.client, cx.n) == cx.me {
            request.reply(value, cx);
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        super::service::show_store(&self.0, card);
    }

    fn judge(history: &History, _: &Run<Service<Self>>) -> Finding {
        let answers = history.check();
        let text = answers
            .iter()
            .map(|(property, answer)| format!("{property}? {answer}"))
            .collect::<Vec<_>>()
            .join("; ");
        if history.operations().is_empty() {
            Ok(Seen::idle("no operation has returned"))
        } else if answers[1].1 == Answer::Yes && answers[2].1 == Answer::Yes {
            Ok(Seen::new(text))
        } else {
            Err(text)
        }
    }
}
