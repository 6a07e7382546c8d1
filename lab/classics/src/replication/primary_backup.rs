//! Primary and backup (Alsberg and Day 1976; Budhiraja, Marzullo, Schneider and Toueg, "The
//! Primary-Backup Approach", 1993).
//!
//! Clients ask one replica, the primary. It sends its state to the backups after each write, and
//! answers only when all that are alive have acknowledged it. So whichever backup takes over has
//! every write that a client knows of. It first sends its own state to the others, because the last
//! update may have reached only some. All rests on there being one primary at a time, which takes a
//! failure detector that is never wrong.

use std::collections::VecDeque;

use super::service::{Cx, LINEARIZABLE, Replica, Request, Service, Store, Value, replicas};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "primary-backup",
    source: "Budhiraja, Marzullo, Schneider and Toueg 1993",
    file: file!(),
    claim: "the replicas behave as one linearizable store, while primaries crash",
    moments: &["after-update"],
    quiet: &["ack"],
    shown: "--crash p3@70ms",
    broken: "--partition alice,p3@10ms",
    broken_by: "a partition, which leaves a primary on each side",
    run: simulate::<Service<Server>>,
    ..LINEARIZABLE
};

struct Server {
    store: Store,
    /// The first is the primary.
    alive: Vec<Id>,
    /// As the primary: the number of its last update, and of the last that each backup has
    /// acknowledged.
    updates: usize,
    acknowledged: BTreeMap<Id, usize>,
    /// The replies that wait for an update to be everywhere.
    waiting: VecDeque<Reply>,
}

struct Reply {
    /// The number of the update that all backups must have first.
    after: usize,
    request: Request,
    value: Option<Value>,
}

#[derive(Clone, Debug)]
enum Message {
    Update(usize, Store),
    Ack(usize),
}

impl Replica for Server {
    type Message = Message;

    fn start(cx: &mut Cx<'_, Self>) -> Self {
        Self {
            store: Store::default(),
            alive: replicas(cx.setup),
            updates: 0,
            acknowledged: BTreeMap::new(),
            waiting: VecDeque::new(),
        }
    }

    fn contact(_: Request, alive: &[Id], _: &mut Cx<'_, Self>) -> Id {
        alive[0]
    }

    fn on_request(&mut self, request: Request, cx: &mut Cx<'_, Self>) {
        if self.alive[0] == cx.me {
            let value = request.apply(&mut self.store);
            if request.write.is_some() {
                self.update_backups(cx);
            }
            self.waiting.push_back(Reply { after: self.updates, request, value });
            self.reply(cx);
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Cx<'_, Self>) {
        match message {
            Message::Update(number, store) => {
                self.store = store;
                cx.send(from, Message::Ack(number));
            }
            Message::Ack(number) => {
                self.acknowledged.insert(from, number);
                self.reply(cx);
            }
        }
    }

    fn on_change(&mut self, alive: &[Id], cx: &mut Cx<'_, Self>) {
        let primary = std::mem::replace(&mut self.alive, alive.to_vec())[0];
        if primary != cx.me && alive[0] == cx.me {
            cx.say("takes over as the primary");
            self.update_backups(cx);
        }
        self.reply(cx);
    }

    fn show(&self, card: &mut Card<'_>) {
        card.role(if self.alive.first() == Some(&card.me) { "primary" } else { "backup" });
        super::service::show_store(&self.store, card);
    }
}

impl Server {
    fn update_backups(&mut self, cx: &mut Cx<'_, Self>) {
        self.updates += 1;
        cx.send_to(
            self.alive[1..].iter().copied(),
            Message::Update(self.updates, self.store.clone()),
        );
        cx.moment("after-update");
    }

    fn reply(&mut self, cx: &mut Cx<'_, Self>) {
        let everywhere = self.alive[1..]
            .iter()
            .map(|backup| self.acknowledged.get(backup).copied().unwrap_or(0))
            .min();
        let is_due = |reply: &Reply| everywhere.is_none_or(|all| reply.after <= all);
        while let Some(&Reply { request, value, .. }) =
            self.waiting.front().filter(|reply| is_due(reply))
        {
            self.waiting.pop_front();
            request.reply(value, cx);
        }
    }
}
