//! Chandy and Lamport's snapshot ("Distributed Snapshots: Determining Global States of Distributed
//! Systems", 1985, section 3.2).
//!
//! Banks send each other money, and nobody stops them. One bank records its balance and sends a
//! marker on each of its links. The first marker that a bank gets makes it do the same. Money that
//! arrives after a bank has recorded, but before the marker on that link, was under way, and is
//! recorded as the link's state. Links keep order, so the marker separates the money that its
//! sender has counted from the money that it has not. The recorded state may never have existed at
//! any one time, but it could have.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "snapshot",
    source: "Chandy and Lamport 1985, section 3",
    file: file!(),
    claim: "a snapshot of money under way has all of it: nothing lost, nothing twice",
    safety: "a finished snapshot has all money exactly once",
    progress: "the snapshot ends",
    model: Model::ORDERED,
    params: &[
        STEPS,
        Param {
            name: "balances",
            about: "what the banks have at first, such as 500,200; 100 each",
            values: Values::List(List {
                read: |setup| balances(setup).map(drop),
                ..List::OF_NODES
            }),
        },
    ],
    nodes: 3,
    sizes: 2..=32,
    broken: "--reorder --delay 1ms..40ms",
    broken_by: "money and markers overtake each other",
    costs: &[Cost {
        figure: "markers",
        formula: "n(n − 1), one on each link",
        theory: |n| n * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Bank<Balance>>,
    ..Classic::USUAL
};

pub(super) const STEPS: Param = Param {
    name: "steps",
    about: "what the banks do, 2 ms apart, such as p1:p0:20,p0:snapshot,p0:p1:5",
    values: Values::List(List {
        read: |setup| {
            let has_snapshot = steps(setup)?.iter().any(|(_, step)| matches!(step, Step::Snapshot));
            setup.require("steps", has_snapshot, || "a step such as p0:snapshot".into())
        },
        ..List::USUAL
    }),
};
/// Less than a message takes, so that the messages of successive steps cross.
const STEP_TIME: Duration = ms(2);
const AMOUNT_MAX: usize = 1_000_000;

/// What a bank does of its own accord.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Step {
    Pay { to: Id, amount: u64 },
    Snapshot,
}

/// The steps that the user has chosen, each with its bank.
fn steps(setup: &Setup) -> Result<Vec<(Id, Step)>, Mistake> {
    setup.items("steps", |item| match item.split(':').collect::<Vec<_>>()[..] {
        [bank, "snapshot"] => Ok((setup.node(bank)?, Step::Snapshot)),
        [from, to, amount] => {
            let from = setup.node(from)?;
            let to = setup.node(to)?;
            ensure(from != to, || "a payment to another bank".into())?;
            Ok((from, Step::Pay { to, amount: list::number(amount, AMOUNT_MAX)? as u64 }))
        }
        _ => Err("FROM:TO:AMOUNT, or BANK:snapshot".into()),
    })
}

fn balances(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    setup.items("balances", |balance| list::number(balance, AMOUNT_MAX))
}

/// What a bank has.
pub(super) trait Money: Clone + Debug + 'static {
    type Transfer: Clone + Debug;

    fn new(me: Id, setup: &Setup) -> Self;

    /// Takes out some money for another bank, if there is enough.
    fn pay(&mut self, to: Id, amount: u64) -> Option<Self::Transfer>;

    fn receive(&mut self, transfer: &Self::Transfer);

    /// Checks a snapshot.
    fn audit(
        banks: &[&Self],
        under_way: &[&Self::Transfer],
        setup: &Setup,
    ) -> Result<String, String>;
}

pub(super) struct Bank<M: Money> {
    money: M,
    recorded: Option<M>,
    /// The links on which the marker has not come yet, by their sender.
    open: BTreeSet<Id>,
    under_way: Vec<M::Transfer>,
}

#[derive(Clone, Debug)]
pub(super) enum Message<T> {
    Pay(T),
    Marker,
}

pub(super) enum Fact<M: Money> {
    /// A bank has all its markers, and has recorded this. A later crash does not undo that.
    Done { money: M, under_way: Vec<M::Transfer> },
    /// A marker has arrived.
    Marker,
}

impl<M: Money> Process for Bank<M> {
    type Message = Message<M::Transfer>;
    /// A step, with a number that tells it from equal ones.
    type Timer = (usize, Step);
    type Fact = Fact<M>;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let steps = steps(cx.setup).expect("the list was checked");
        for (number, &(bank, step)) in steps.iter().enumerate() {
            if bank == cx.me {
                cx.set((number, step), STEP_TIME * number as u32);
            }
        }
        if steps.is_empty() {
            for number in 0..4 {
                let step = Step::Pay { to: cx.any_other(), amount: 1 + cx.below(20) as u64 };
                cx.set_within((number, step), ms(0), ms(40));
            }
            if cx.me == 0 {
                cx.set((0, Step::Snapshot), ms(15));
            }
        }
        Self {
            money: M::new(cx.me, cx.setup),
            recorded: None,
            open: cx.others().collect(),
            under_way: Vec::new(),
        }
    }

    fn on_timer(&mut self, (_, step): (usize, Step), cx: &mut Context<'_, Self>) {
        match step {
            Step::Pay { to, amount } => match self.money.pay(to, amount) {
                Some(transfer) => cx.send(to, Message::Pay(transfer)),
                None => cx.say(format!("cannot pay {amount}")),
            },
            Step::Snapshot => self.record(cx),
        }
    }

    fn on_message(&mut self, from: Id, message: Self::Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Pay(transfer) => {
                self.money.receive(&transfer);
                if self.recorded.is_some() && self.open.contains(&from) {
                    cx.say(format!("records {transfer:?} as under way from {}", cx.name(from)));
                    self.under_way.push(transfer);
                }
            }
            // The marker-receiving rule.
            Message::Marker => {
                cx.report(Fact::Marker);
                self.open.remove(&from);
                self.record(cx);
                if let Some(money) = self.recorded.clone().filter(|_| self.open.is_empty()) {
                    cx.report(Fact::Done { money, under_way: self.under_way.clone() });
                }
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("has", format!("{:?}", self.money));
        card.list("recorded", self.recorded.iter().map(|money| format!("{money:?}")));
        if self.recorded.is_some() {
            card.nodes("markers missing", &self.open);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut done = BTreeMap::new();
        let mut markers = 0.0;
        for Reported { by, fact, .. } in &run.facts {
            match fact {
                Fact::Done { money, under_way } => _ = done.insert(by, (money, under_way)),
                Fact::Marker => markers += 1.0,
            }
        }
        if done.len() < run.n {
            return Ok(Seen::stuck("the snapshot never ends"));
        }
        let banks: Vec<_> = done.values().map(|(money, _)| *money).collect();
        let under_way: Vec<_> = done.values().flat_map(|(_, under_way)| *under_way).collect();
        Ok(Seen::new(M::audit(&banks, &under_way, &run.setup)?).with("markers", markers))
    }
}

impl<M: Money> Bank<M> {
    /// The marker-sending rule.
    fn record(&mut self, cx: &mut Context<'_, Self>) {
        if self.recorded.is_none() {
            cx.say(format!("records that it has {:?}", self.money));
            self.recorded = Some(self.money.clone());
            cx.broadcast(Message::Marker);
        }
    }
}

#[derive(Clone)]
struct Balance(u64);

const OPENING_BALANCE: u64 = 100;

impl Money for Balance {
    type Transfer = u64;

    fn new(me: Id, setup: &Setup) -> Self {
        let listed = balances(setup).expect("the list was checked");
        Self(listed.get(me).map_or(OPENING_BALANCE, |balance| *balance as u64))
    }

    fn pay(&mut self, _: Id, amount: u64) -> Option<u64> {
        self.0 = self.0.checked_sub(amount)?;
        Some(amount)
    }

    fn receive(&mut self, amount: &u64) {
        self.0 += amount;
    }

    fn audit(banks: &[&Self], under_way: &[&u64], setup: &Setup) -> Result<String, String> {
        let held: u64 = banks.iter().map(|bank| bank.0).sum();
        let moving: u64 = under_way.iter().copied().sum();
        let text = format!("{held} in banks and {moving} under way");
        let total: u64 = (0..banks.len()).map(|bank| Self::new(bank, setup).0).sum();
        if held + moving == total {
            Ok(format!("{text} are all {total}"))
        } else {
            Err(format!("{text}, but there are {total}"))
        }
    }
}

impl Debug for Balance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}
