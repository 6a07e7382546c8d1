//! State replication with locks (Wattenhofer, "Blockchain Science", the chapter "Fault-Tolerance &
//! Paxos", where it is the "Two-Phase Protocol").
//!
//! A client asks all servers for their locks. With all of them, it sends its command, which also
//! gives the locks back. Otherwise it gives back those that it has, waits, and tries again. No node
//! is special any more, but now a crash of any server stops everybody, and so does that of a client
//! that holds a lock. `naive_tickets.rs` is the next attempt.

use super::commands::{
    ADD, Command, Fact, PROGRESS, Replica, SAFETY, TIMES, X, check_order, describe, have_competed,
    unfinished,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "lock-all-servers",
    source: "Wattenhofer, Blockchain Science, \"Two-Phase Protocol\"",
    file: file!(),
    claim: "if a client sends its command only with every server's lock, all servers execute all \
            commands, in one order",
    safety: SAFETY,
    progress: PROGRESS,
    model: Model { fault_window: ms(50), ..Model::ASYNCHRONOUS },
    params: &[
        X,
        ADD,
        TIMES,
        Param {
            name: "lag",
            about: "the milliseconds by which bob begins after alice; 0",
            values: Values::Numbers(0..=10_000),
        },
    ],
    roles: &["alice", "bob"],
    sizes: 4..=100,
    moments: &["with-all-locks"],
    broken: "--crash alice@with-all-locks --set lag=20",
    broken_by: "a client crashes with the locks; a server that crashes stops everybody as well",
    costs: &[Cost {
        figure: "messages a command",
        formula: "3s, with s = n − 2 servers, if the clients do not compete",
        theory: |n| 3.0 * (n - 2.0),
        options: "--set lag=100",
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const CLIENTS: usize = 2;

#[derive(Default)]
struct Node {
    replica: Replica,
    /// The client that has this server's lock.
    holder: Option<Id>,
    /// When this client has asked for the locks, and which servers have granted or refused them.
    asked_at: Time,
    granted: BTreeSet<Id>,
    refused: BTreeSet<Id>,
    /// The longest wait before the next attempt. It doubles, so that competing clients drift apart.
    backoff: Duration,
}

#[derive(Clone, Debug)]
enum Message {
    Lock,
    Granted,
    Refused,
    ExecuteAndUnlock(Command),
    Unlock,
}

impl Process for Node {
    type Message = Message;
    /// It is time for an attempt.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me < CLIENTS {
            cx.set((), ms((cx.me * cx.setup.number("lag").unwrap_or(0)) as u64));
        }
        Self::default()
    }

    /// Phase 1.
    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if self.backoff.is_zero() {
            cx.report(Fact::Submitted(Command::of(cx.me, cx.setup)));
        }
        self.asked_at = cx.now;
        cx.send_to(CLIENTS..cx.n, Message::Lock);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Lock if self.holder.is_some() => cx.send(from, Message::Refused),
            Message::Lock => {
                self.holder = Some(from);
                cx.send(from, Message::Granted);
            }
            Message::Granted => _ = self.granted.insert(from),
            Message::Refused => _ = self.refused.insert(from),
            Message::ExecuteAndUnlock(command) => {
                self.replica.execute(command, cx);
                self.holder = None;
            }
            Message::Unlock => self.holder = None,
        }
        if self.granted.len() + self.refused.len() == cx.n - CLIENTS {
            self.on_all_answers(cx);
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me < CLIENTS {
            card.role("client");
            return card.nodes("granted by", &self.granted);
        }
        self.replica.show(card);
        card.nodes("locked by", &self.holder);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let order = check_order(run)?;
        if let Some(undone) = unfinished(run, |node| node >= CLIENTS) {
            let is_down = |node: &Id| run.correct().all(|(id, _)| id != *node);
            let holder = run.correct().filter_map(|(_, server)| server.holder).find(is_down);
            let cause = holder.map(|id| format!(": {} has crashed with a lock", run.name(id)));
            return Ok(Seen::stuck(undone + &cause.unwrap_or_default()));
        }
        let text = format!("all servers execute {}", describe(&order, &run.setup));
        let seen = if have_competed(run) { Seen::new(text) } else { Seen::idle(text) };
        Ok(seen.with("messages a command", run.messages() as f64 / order.len() as f64))
    }
}

impl Node {
    /// Phase 2.
    fn on_all_answers(&mut self, cx: &mut Context<'_, Self>) {
        let granted = std::mem::take(&mut self.granted);
        if std::mem::take(&mut self.refused).is_empty() {
            let command = Command::of(cx.me, cx.setup);
            cx.say("holds all locks");
            cx.moment("with-all-locks");
            cx.send_to(granted, Message::ExecuteAndUnlock(command));
            cx.report(Fact::Completed(command));
        } else {
            cx.say(format!("has {} of {} locks, and backs off", granted.len(), cx.n - CLIENTS));
            cx.send_to(granted, Message::Unlock);
            self.backoff = 2 * self.backoff.max(cx.now.since(self.asked_at));
            cx.set_within((), ms(0), self.backoff);
        }
    }
}
