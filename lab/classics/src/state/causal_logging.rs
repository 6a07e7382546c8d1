//! Causal message logging (Alvisi and Marzullo, "Message Logging: Pessimistic, Optimistic, Causal,
//! and Optimal", 1998; Elnozahy et al. 2002, section 4.4).
//!
//! A determinant says which message a node has delivered as its first, second, and so on. A node
//! that depends on a delivery whose determinant is lost is an orphan. Pessimistic logging prevents
//! that by waiting for the disk. Here determinants stay in memory, and ride on the application's
//! messages until f + 1 nodes hold them. So whoever depends on a delivery has its determinant, or
//! else so many have it that f crashes leave a copy.
//!
//! After a crash, a node collects its determinants from the others, and replays its deliveries.
//! The senders' logs, from which it would get the messages' contents and those that it has missed,
//! are left out.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "causal-logging",
    source: "Alvisi and Marzullo 1998; Elnozahy et al. 2002, section 4.4",
    file: file!(),
    claim: "if f + 1 nodes keep each determinant in memory, f crashes leave no orphans, and nobody \
            waits for a disk",
    model: Model {
        failures: Failures::Recover(Tolerated::Three),
        fault_window: ms(100),
        ..Model::SYNCHRONOUS
    },
    excluded: |setup| {
        let crashes: usize = setup.faults.crashes.iter().map(|crash| crash.nodes.len()).sum();
        (crashes > f(setup)).then_some("more than f crashes")
    },
    params: &[
        Param { name: "f", about: "the crashes to prepare for; 2", values: Values::Numbers(1..=3) },
        Param {
            name: "route",
            about: "the nodes that pass work on, each to the next: random, or a list such as \
                    p3,p0,p1",
            values: Values::List(List {
                words: &["random"],
                read: |setup| route(setup).map(drop),
                ..List::USUAL
            }),
        },
    ],
    sizes: 4..=10,
    always: "--set route=random",
    quiet: &["ask"],
    shown: "--set route=p3,p0,p1,p2,p3 --crash p0,p1@70ms+20ms",
    broken: "--set f=1 --set route=p3,p0,p1,p2,p3 --crash p0,p1@70ms+20ms",
    broken_by: "two nodes crash, and only these two hold a determinant on which others depend",
    cure: "--set f=2",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The messages of a random route. Each of the first two nodes starts one.
const HOPS: usize = 8;
/// The time for a question and its answers, and for what is under way to arrive.
const ROUND: Duration = DELAY_MAX.saturating_mul(3);

/// A message of the application, by its number from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Work(usize);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Determinant {
    receiver: Id,
    /// The receive sequence number, from 1.
    position: usize,
    work: Work,
}

/// Determinants, each with the nodes that are known to hold it.
#[derive(Clone, Default)]
struct Log(BTreeMap<Determinant, BTreeSet<Id>>);

#[derive(Default)]
struct Node {
    /// The state of the application: the messages in the order of their delivery.
    delivered: Vec<Work>,
    log: Log,
    is_recovering: bool,
}

#[derive(Clone, Debug)]
enum Message {
    Work(Work, Log),
    Ask,
    Answer(Log),
}

enum Fact {
    Sent(Work),
    Delivered(Work),
    Replayed(Vec<Work>),
}

impl Process for Node {
    type Message = Message;
    /// So many rounds of a recovery are over.
    type Timer = usize;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let node = Self { is_recovering: cx.now > Time::ZERO, ..Self::default() };
        match route(cx.setup).expect("the list was checked").first() {
            _ if node.is_recovering => cx.set(0, ROUND),
            Some(first) if *first == cx.me => node.send(Work(1), cx),
            None if cx.me < 2 => node.send(Work(1 + cx.me * HOPS), cx),
            Some(_) | None => {}
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Work(..) if self.is_recovering => {}
            Message::Work(work, piggybacked) => {
                self.delivered.push(work);
                let own = Determinant { receiver: cx.me, position: self.delivered.len(), work };
                self.log.0.insert(own, BTreeSet::from([cx.me]));
                self.keep(piggybacked, cx.me);
                cx.say(format!("delivers {work:?}, and notes {own:?}"));
                cx.report(Fact::Delivered(work));
                self.send(Work(work.0 + 1), cx);
            }
            Message::Ask => cx.send(from, Message::Answer(self.log.clone())),
            Message::Answer(log) => self.keep(log, cx.me),
        }
    }

    /// A node that crashes may have passed a determinant to one that has just answered. So the
    /// question is asked f times, of which at least one meets no further crash.
    fn on_timer(&mut self, rounds: usize, cx: &mut Context<'_, Self>) {
        if rounds < f(cx.setup) {
            cx.say("asks all for their determinants");
            cx.broadcast(Message::Ask);
            return cx.set(rounds + 1, ROUND);
        }
        for determinant in self.log.0.keys().filter(|it| it.receiver == cx.me) {
            if determinant.position == self.delivered.len() + 1 {
                self.delivered.push(determinant.work);
            }
        }
        self.is_recovering = false;
        cx.say(format!("replays {}", listed(&self.delivered)));
        cx.report(Fact::Replayed(self.delivered.clone()));
    }

    fn show(&self, card: &mut Card<'_>) {
        if self.is_recovering {
            card.role("recovering");
        }
        card.value("delivered", listed(&self.delivered));
        card.value("holds", count(self.log.0.len(), "determinant"));
    }

    fn judge(run: &Run<Self>) -> Finding {
        // The deliveries of each node, and for each message the deliveries on which it depends.
        let mut delivered = vec![Vec::<Work>::new(); run.n];
        let mut causes = BTreeMap::<Work, BTreeSet<Work>>::new();
        let past =
            |delivered: &[Work], causes: &BTreeMap<Work, BTreeSet<Work>>| -> BTreeSet<Work> {
                delivered
                    .iter()
                    .flat_map(|work| &causes[work])
                    .chain(delivered)
                    .copied()
                    .collect::<BTreeSet<_>>()
            };
        let mut lost = BTreeMap::new();
        let mut replays = Vec::new();
        for Reported { by, fact, .. } in &run.facts {
            match fact {
                Fact::Sent(work) => _ = causes.insert(*work, past(&delivered[*by], &causes)),
                Fact::Delivered(work) => delivered[*by].push(*work),
                Fact::Replayed(replayed) => {
                    let before = std::mem::replace(&mut delivered[*by], replayed.clone());
                    let forgotten = before.iter().filter(|work| !replayed.contains(work));
                    lost.extend(forgotten.map(|work| (*work, *by)));
                    if !replayed.is_empty() {
                        replays.push(format!("{} replays {}", run.name(*by), listed(replayed)));
                    }
                }
            }
        }
        // A node that stays down could replay only what the survivors hold.
        let held: BTreeSet<Work> =
            run.correct().flat_map(|(_, node)| node.log.0.keys()).map(|it| it.work).collect();
        for down in (0..run.n).filter(|node| run.alive().all(|it| it != *node)) {
            let (kept, forgotten): (Vec<Work>, Vec<Work>) =
                delivered[down].iter().partition(|work| held.contains(*work));
            lost.extend(forgotten.into_iter().map(|work| (work, down)));
            if !kept.is_empty() {
                replays.push(format!("{} could replay {}", run.name(down), listed(kept)));
            }
        }
        for node in run.alive() {
            let past = past(&delivered[node], &causes);
            if let Some((work, receiver)) = lost.iter().find(|(work, _)| past.contains(work)) {
                return Err(format!(
                    "{} is an orphan: it depends on the delivery of {work:?} at {}, of which no \
                     determinant is left",
                    run.name(node),
                    run.name(*receiver)
                ));
            }
        }
        Ok(if replays.is_empty() {
            Seen::idle("nobody has had anything to replay")
        } else {
            Seen::new(replays.join("; ") + "; nobody is an orphan")
        })
    }
}

impl Node {
    /// Sends the next message of the route, if there is one, with the determinants that are not yet
    /// known to be safe.
    fn send(&self, work: Work, cx: &mut Context<'_, Self>) {
        let route = route(cx.setup).expect("the list was checked");
        let has_next = self.delivered.is_empty() || work.0 % HOPS != 1;
        let to = match route.get(work.0) {
            Some(to) => *to,
            None if route.is_empty() && has_next => cx.any_other(),
            None => return,
        };
        let mut piggybacked = self.log.clone();
        piggybacked.0.retain(|_, holders| holders.len() <= f(cx.setup));
        cx.report(Fact::Sent(work));
        cx.send(to, Message::Work(work, piggybacked));
    }

    fn keep(&mut self, Log(determinants): Log, me: Id) {
        for (determinant, holders) in determinants {
            self.log.0.entry(determinant).or_default().extend(holders.into_iter().chain([me]));
        }
    }
}

fn f(setup: &Setup) -> usize {
    setup.number("f").unwrap_or(2)
}

fn route(setup: &Setup) -> Result<Vec<Id>, Mistake> {
    let route = setup.items("route", |name| setup.node(name))?;
    let is_passed_on = route.len() != 1 && route.windows(2).all(|pair| pair[0] != pair[1]);
    setup.require("route", is_passed_on, || "two nodes or more, and none twice in a row".into())?;
    Ok(route)
}

fn listed<T: std::fmt::Debug>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| format!("{item:?}")).collect();
    if items.is_empty() { "nothing".to_owned() } else { items.join(", ") }
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "m{}", self.0)
    }
}

impl std::fmt::Debug for Determinant {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "p{}#{}={:?}", self.receiver, self.position, self.work)
    }
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "with {}", listed(self.0.keys()))
    }
}
