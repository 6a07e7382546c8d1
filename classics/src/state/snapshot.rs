//! Chandy and Lamport's snapshot ("Distributed Snapshots: Determining Global States of Distributed
//! Systems", 1985, section 3.2).
//!
//! Banks send each other money, and nobody stops them. One bank records its balance and sends a
//! marker on each of its links. The first marker that a bank gets makes it do the same. Money that
//! arrives after a bank has recorded, but before the marker on that link, was under way, and is
//! recorded as the link's state. Links keep order, so the marker separates the money that its
//! sender has counted from the money that it has not. The recorded state may never have existed at
//! any one time, but it could have.

use std::fmt::Debug;

use synod_machine::Rng;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "snapshot",
    source: "Chandy and Lamport 1985, section 3",
    file: file!(),
    claim: "a snapshot of money under way has all of it: nothing lost, nothing twice",
    model: Model::ORDERED,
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

/// What a bank has.
pub(super) trait Money: Clone + Debug + 'static {
    type Transfer: Clone + Debug;

    fn new(me: Id, banks: usize) -> Self;

    /// Takes out some money for another bank.
    fn pay(&mut self, to: Id, rng: &mut Rng) -> Option<Self::Transfer>;

    fn receive(&mut self, transfer: &Self::Transfer);

    /// Checks a snapshot.
    fn audit(banks: &[&Self], under_way: &[&Self::Transfer]) -> Result<String, String>;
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

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Timer {
    Pay(usize),
    Snapshot,
}

impl<M: Money> Process for Bank<M> {
    type Message = Message<M::Transfer>;
    type Timer = Timer;
    /// A marker has arrived.
    type Fact = ();

    fn start(cx: &mut Context<'_, Self>) -> Self {
        (0..4).for_each(|payment| cx.set_within(Timer::Pay(payment), ms(0), ms(40)));
        if cx.me == 0 {
            cx.set(Timer::Snapshot, ms(15));
        }
        Self {
            money: M::new(cx.me, cx.n),
            recorded: None,
            open: cx.others().collect(),
            under_way: Vec::new(),
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        let to = cx.any_other();
        match timer {
            Timer::Pay(_) => {
                self.money.pay(to, cx.rng).into_iter().for_each(|it| cx.send(to, Message::Pay(it)))
            }
            Timer::Snapshot => self.record(cx),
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
                cx.report(());
                self.open.remove(&from);
                self.record(cx);
            }
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let done = || run.correct().map(|(_, bank)| bank).filter(|bank| bank.open.is_empty());
        ensure(done().count() == run.n, || "the snapshot never ends".into())?;
        let banks: Vec<_> = done().flat_map(|bank| &bank.recorded).collect();
        let under_way: Vec<_> = done().flat_map(|bank| &bank.under_way).collect();
        Ok(Seen::new(M::audit(&banks, &under_way)?).with("markers", run.facts.len() as f64))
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

    fn new(_: Id, _: usize) -> Self {
        Self(OPENING_BALANCE)
    }

    fn pay(&mut self, _: Id, rng: &mut Rng) -> Option<u64> {
        let amount = 1 + rng.below(20);
        self.0 = self.0.checked_sub(amount)?;
        Some(amount)
    }

    fn receive(&mut self, amount: &u64) {
        self.0 += amount;
    }

    fn audit(banks: &[&Self], under_way: &[&u64]) -> Result<String, String> {
        let held: u64 = banks.iter().map(|bank| bank.0).sum();
        let moving: u64 = under_way.iter().copied().sum();
        let text = format!("{held} in banks and {moving} under way");
        let total = OPENING_BALANCE * banks.len() as u64;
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
