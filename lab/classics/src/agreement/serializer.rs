//! State replication with a serializer (Wattenhofer, "Blockchain Science", the chapter
//! "Fault-Tolerance & Paxos").
//!
//! Servers that get the clients' commands in different orders end in different states. So one
//! server, the serializer, gets all commands. It forwards them one at a time, and waits for all
//! acknowledgements before the next. This gives one order, but everything depends on one node.
//! `lock_all_servers.rs` is the next attempt.

use std::collections::VecDeque;

use super::commands::{
    ADD, Command, Fact, PROGRESS, Replica, SAFETY, TIMES, X, check_order, describe, have_competed,
    unfinished,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "serializer",
    source: "Wattenhofer, Blockchain Science, \"State Replication with a Serializer\"",
    file: file!(),
    claim: "if one server forwards the commands one at a time, all servers execute them all, in \
            one order",
    safety: SAFETY,
    progress: PROGRESS,
    model: Model { fault_window: ms(50), ..Model::ASYNCHRONOUS },
    excluded: |setup| setup.is("forward", "at-once").then_some("forwarding without waiting"),
    params: &[
        X,
        ADD,
        TIMES,
        Param {
            name: "forward",
            about: "singly, or at-once: without waiting for acknowledgements",
            values: Values::Words(&["singly", "at-once"]),
        },
    ],
    roles: &["serializer", "alice", "bob"],
    nodes: 5,
    sizes: 4..=100,
    moments: &["mid-forward"],
    broken: "--crash serializer@mid-forward",
    broken_by: "the serializer crashes, and nobody can take its place",
    costs: &[Cost {
        figure: "messages a command",
        formula: "2s, with s = n − 2 servers",
        theory: |n| 2.0 * (n - 2.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SERIALIZER: Id = 0;
/// The two clients come between the serializer and the other servers.
const FIRST_SERVER: Id = 3;

#[derive(Default)]
struct Node {
    replica: Replica,
    /// The serializer's commands that are not done, in order.
    queue: VecDeque<Request>,
}

struct Request {
    client: Id,
    command: Command,
    acks: BTreeSet<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    Request(Command),
    Execute(Command),
    Ack(Command),
    Done(Command),
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Fact;

    /// Line 1.
    fn start(cx: &mut Context<'_, Self>) -> Self {
        if !is_server(cx.me) {
            let command = Command::of(cx.me, cx.setup);
            cx.report(Fact::Submitted(command));
            cx.send(SERIALIZER, Message::Request(command));
        }
        Self::default()
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Request(command) => {
                match self.queue.front().filter(|_| !cx.setup.is("forward", "at-once")) {
                    Some(first) => {
                        cx.say(format!("holds {command:?} back until {:?} is done", first.command))
                    }
                    None => self.forward(command, cx),
                }
                self.queue.push_back(Request { client: from, command, acks: BTreeSet::new() });
            }
            Message::Execute(command) => {
                self.replica.execute(command, cx);
                cx.send(from, Message::Ack(command));
            }
            Message::Ack(command) => self.on_ack(from, command, cx),
            Message::Done(command) => cx.report(Fact::Completed(command)),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == SERIALIZER {
            card.list("queue", self.queue.iter().map(|request| format!("{:?}", request.command)));
        } else if is_server(card.me) {
            self.replica.show(card);
        } else {
            card.role("client");
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let order = check_order(run)?;
        if let Some(undone) = unfinished(run, is_server) {
            return Ok(Seen::stuck(undone));
        }
        let text = format!("all servers execute {}", describe(&order, &run.setup));
        let seen = if have_competed(run) { Seen::new(text) } else { Seen::idle(text) };
        Ok(seen.with("messages a command", run.messages() as f64 / order.len() as f64))
    }
}

impl Node {
    /// Line 2.
    fn forward(&mut self, command: Command, cx: &mut Context<'_, Self>) {
        self.replica.execute(command, cx);
        cx.send(FIRST_SERVER, Message::Execute(command));
        cx.moment("mid-forward");
        cx.send_to(FIRST_SERVER + 1..cx.n, Message::Execute(command));
    }

    /// Line 3.
    fn on_ack(&mut self, server: Id, command: Command, cx: &mut Context<'_, Self>) {
        let Some(place) = self.queue.iter().position(|it| it.command == command) else { return };
        let request = &mut self.queue[place];
        request.acks.insert(server);
        if request.acks.len() < cx.n - FIRST_SERVER {
            return;
        }
        cx.send(request.client, Message::Done(command));
        self.queue.remove(place);
        if let Some(next) = self.queue.front().filter(|_| !cx.setup.is("forward", "at-once")) {
            self.forward(next.command, cx);
        }
    }
}

fn is_server(node: Id) -> bool {
    node == SERIALIZER || node >= FIRST_SERVER
}
