//! The naive ticket protocol (Wattenhofer, "Blockchain Science", the chapter "Fault-Tolerance &
//! Paxos").
//!
//! A ticket is a lock that expires when the server issues the next one, so a client that crashes
//! blocks nobody. A client gets tickets from a majority, stores its command with them, and then
//! tells all servers to execute what they have stored. But if it is slow before that last step,
//! another client overwrites the command on some servers, and they execute different ones.
//!
//! So the claim holds only while each client is done before the next begins. `paxos.rs` mends this:
//! with its ticket, a server tells what it has stored, and the later client adopts that.

use super::commands::{
    ADD, Command, Fact, PROGRESS, Replica, SAFETY, TIMES, X, check_order, describe, unfinished,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "naive-tickets",
    source: "Wattenhofer, Blockchain Science, \"Naive Ticket Protocol\"",
    file: file!(),
    claim: "with a majority's tickets a crash blocks nobody, and servers execute one order, if \
            each client is done before the next begins",
    safety: SAFETY,
    progress: PROGRESS,
    model: Model { failures: Failures::Stop(Tolerated::One), ..Model::SYNCHRONOUS },
    excluded: |setup| (lag(setup) < TURN).then_some("clients that overlap"),
    worst_faults: Some(|_, _| "--delay 2ms..20ms".to_owned()),
    params: &[
        X,
        ADD,
        TIMES,
        Param {
            name: "lag",
            about: "the milliseconds by which bob begins after alice; 110",
            values: Values::Numbers(0..=10_000),
        },
    ],
    roles: &["alice", "bob"],
    nodes: 5,
    sizes: 5..=100,
    until: Duration::from_secs(15),
    moments: &["with-tickets", "before-execute"],
    shown: "--crash alice@with-tickets",
    broken: "--pause alice@before-execute+88ms",
    broken_by: "alice is slow to say \"execute\", and meanwhile bob overwrites her command",
    costs: &[Cost {
        figure: "messages a command",
        formula: "5s, with s = n − 2 servers",
        theory: |n| 5.0 * (n - 2.0),
        values: &[5, 8, 16, 32],
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENTS: usize = 2;
/// A client waits so long for the answers of a phase.
const PHASE: Duration = ms(45);
/// The time from a client's start until its command is executed.
const TURN: Duration = PHASE.saturating_mul(2).saturating_add(DELAY_MAX);

#[derive(Default)]
struct Node {
    replica: Replica,
    /// The last ticket that this server has issued. Only that one is valid.
    ticket: usize,
    stored: Option<Command>,
    /// This client's tickets, by server, and the servers that have stored its command.
    tickets: BTreeMap<Id, usize>,
    stored_by: BTreeSet<Id>,
    attempts: u32,
}

#[derive(Clone, Debug)]
enum Message {
    GetTicket,
    Ticket(usize),
    Store { command: Command, ticket: usize },
    Stored,
    ExecuteStored,
}

/// The phase that a client begins.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Ask,
    Store,
    Execute,
}

impl Process for Node {
    type Message = Message;
    type Timer = Phase;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me < CLIENTS {
            cx.set(Phase::Ask, lag(cx.setup) * cx.me as u32);
        }
        Self::default()
    }

    fn on_timer(&mut self, phase: Phase, cx: &mut Context<'_, Self>) {
        let command = Command::of(cx.me, cx.setup);
        match phase {
            // Line 1.
            Phase::Ask => {
                if self.attempts == 0 {
                    cx.report(Fact::Submitted(command));
                }
                self.attempts += 1;
                self.tickets.clear();
                self.stored_by.clear();
                cx.send_to(CLIENTS..cx.n, Message::GetTicket);
                cx.set(Phase::Store, PHASE);
            }
            // Lines 2 and 3.
            Phase::Store if self.tickets.len() >= majority(cx.n) => {
                cx.say("has the tickets of a majority");
                cx.moment("with-tickets");
                for (&server, &ticket) in &self.tickets {
                    cx.send(server, Message::Store { command, ticket });
                }
                cx.set(Phase::Execute, PHASE);
            }
            // Lines 8 and 9.
            Phase::Execute if self.stored_by.len() >= majority(cx.n) => {
                cx.send_to(CLIENTS..cx.n, Message::ExecuteStored);
                cx.report(Fact::Completed(command));
            }
            // Lines 6 and 11.
            Phase::Store | Phase::Execute => {
                cx.say("has no majority, and will begin again");
                cx.set_within(Phase::Ask, TURN, TURN * (1 + self.attempts));
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::GetTicket => {
                self.ticket += 1;
                cx.send(from, Message::Ticket(self.ticket));
            }
            Message::Ticket(ticket) => _ = self.tickets.insert(from, ticket),
            // Line 4.
            Message::Store { command, ticket } if ticket == self.ticket => {
                if let Some(old) = self.stored.replace(command).filter(|old| *old != command) {
                    cx.say(format!("overwrites {old:?} with {command:?}"));
                }
                cx.send(from, Message::Stored);
            }
            Message::Store { ticket, .. } => {
                cx.say(format!("refuses: ticket {ticket} has expired"))
            }
            Message::Stored => {
                if self.stored_by.insert(from) && self.stored_by.len() == majority(cx.n) {
                    cx.moment("before-execute");
                }
            }
            Message::ExecuteStored => {
                if let Some(command) = self.stored.take() {
                    self.replica.execute(command, cx);
                }
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me < CLIENTS {
            card.role("client");
            return card.nodes("tickets from", self.tickets.keys());
        }
        self.replica.show(card);
        card.value("ticket", self.ticket);
        card.list("stored", self.stored.map(|command| format!("{command:?}")));
    }

    fn judge(run: &Run<Self>) -> Finding {
        let order = check_order(run)?;

        if let Some(undone) = unfinished(run, |node| node >= CLIENTS) {
            return Ok(Seen::stuck(undone));
        }
        let text = format!("all servers that are up execute {}", describe(&order, &run.setup));
        let end = run.facts.last().map_or(Time::ZERO, |report| report.at);
        let seen = match run.crashes().iter().find(|crash| crash.at < end) {
            Some(crash) => Seen::new(format!("{} crashes, and {text}", run.name(crash.node))),
            None => Seen::idle(text),
        };
        Ok(seen.with("messages a command", run.messages() as f64 / order.len() as f64))
    }
}

fn lag(setup: &Setup) -> Duration {
    setup.number("lag").map_or(TURN, |millis| ms(millis as u64))
}

const fn majority(nodes: usize) -> usize {
    (nodes - CLIENTS) / 2 + 1
}
