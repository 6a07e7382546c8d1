//! The Byzantine generals with signed messages, SM(m) (Lamport, Shostak and Pease 1982, section 4).
//!
//! A lieutenant that sees a new order signs it and passes it on. An order counts in round k only
//! with k signatures, so one that counts in the last round has been signed by a loyal general, who
//! has shown it to all. Any number of traitors can be tolerated, but each costs a round. Signatures
//! are modelled (assumption A4): a loyal general's name gets under an order only through its own
//! handler, and traitors can sign for each other.

use std::collections::BTreeSet;

use super::generals::{self, COMMANDER, GENERALS, LIES, ORDER, Order, ROUND};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "signed-messages",
    source: "Lamport, Shostak and Pease 1982, theorem 2",
    file: file!(),
    claim: "if signatures cannot be forged, m + 1 rounds bring agreement despite up to m \
            traitors, for any m",
    model: Model { failures: Failures::Lie(Tolerated::AllButTwo), ..Model::SYNCHRONOUS },
    excluded: |setup| (m(setup) < setup.faults.traitors.len()).then_some("more than m traitors"),
    params: &[
        Param {
            name: "m",
            about: "the traitors to prepare for; by default, as many as there are",
            values: Values::Numbers(0..=100),
        },
        ORDER,
        LIES,
    ],
    check: |setup| {
        let most = setup.nodes - 2;
        setup.require("m", setup.number("m").unwrap_or(0) <= most, || {
            format!("at most {most}, because there must be m + 2 generals")
        })
    },
    sizes: 3..=100,
    shown: "--byzantine commander,last",
    broken: "--byzantine commander,p3 --set m=1",
    broken_by: "two traitors, but only two rounds",
    cure: "--set m=2",
    costs: &[Cost {
        formula: "(n − 1)², with a loyal commander",
        theory: |n| (n - 1.0).powi(2),
        options: "--set m=2",
        ..Cost::EXACT
    }],
    run: simulate::<General>,
    ..GENERALS
};

#[derive(Default)]
struct General {
    round: usize,
    /// The paper's Vᵢ.
    orders: BTreeSet<Order>,
    /// The new orders of this round.
    to_pass_on: BTreeSet<Signed>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Signed {
    order: Order,
    by: Vec<Id>,
}

fn m(setup: &Setup) -> usize {
    setup.number("m").unwrap_or(setup.faults.traitors.len())
}

impl Process for General {
    type Message = Signed;
    /// The round ends.
    type Timer = ();
    type Fact = Order;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut general = Self::default();
        if cx.is_traitor() {
            cx.say("is a traitor");
        } else if cx.me == COMMANDER {
            // Step 1.
            let order = Order::of_commander(cx.setup);
            cx.say(format!("signs the order to {}", order.word()));
            general.to_pass_on.insert(Signed { order, by: Vec::new() });
        }
        general.on_timer((), cx);
        general
    }

    /// Step 2.
    fn on_message(&mut self, _: Id, signed: Signed, cx: &mut Context<'_, Self>) {
        if signed.by.len() == self.round && self.orders.insert(signed.order) {
            if self.orders.len() == 2 && !cx.is_traitor() {
                cx.say("has both orders: the commander is a traitor");
            }
            self.to_pass_on.insert(signed);
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if self.round > m(cx.setup) {
            // Step 3: choice(V) is the one order in V, and otherwise retreat.
            let order = self
                .orders
                .first()
                .copied()
                .filter(|_| self.orders.len() == 1)
                .unwrap_or(Order::Retreat);
            if cx.me != COMMANDER && !cx.is_traitor() {
                cx.say(format!("obeys {}", order.word()));
                cx.report(order);
            }
            return;
        }
        self.round += 1;
        if cx.me == 1 {
            cx.say(format!("is in round {}, like all", self.round));
        }
        if cx.is_traitor() && cx.setup.params.contains_key(LIES.name) {
            self.tell_chosen_lies(cx);
        } else if cx.is_traitor() {
            self.to_pass_on
                .extend(forge(self.round - 1, cx).into_iter().filter(|_| cx.below(3) > 0));
        }
        for Signed { order, mut by } in std::mem::take(&mut self.to_pass_on) {
            by.push(cx.me);
            // A traitor shows an order to some only.
            let to: Vec<Id> = cx
                .others()
                .filter(|to| !by.contains(to) && (!cx.is_traitor() || cx.below(2) == 0))
                .collect();
            cx.send_to(to, Signed { order, by });
        }
        cx.set((), ROUND);
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me != COMMANDER {
            card.list("signed orders", self.orders.iter().map(|order| order.word()));
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        generals::judge(run, m(&run.setup) + 1)
    }
}

impl General {
    /// A chosen lie is told only if the traitor has the signatures for it.
    fn tell_chosen_lies(&mut self, cx: &mut Context<'_, Self>) {
        let lies = generals::lies(cx.setup).expect("the list was checked");
        let mut genuine = std::mem::take(&mut self.to_pass_on);
        if cx.me == COMMANDER && self.round == 1 {
            genuine.insert(Signed { order: Order::of_commander(cx.setup), by: Vec::new() });
        }
        let forged = forge(self.round - 1, cx).into_iter().collect::<BTreeSet<_>>();
        for signed in genuine.union(&forged) {
            let me = cx.me;
            let is_told = |to: &Id| match lies.iter().find(|lie| (lie.from, lie.to) == (me, *to)) {
                Some(lie) => lie.order == Some(signed.order),
                None => genuine.contains(signed),
            };
            let to = cx.others().filter(|to| !signed.by.contains(to)).filter(is_told);
            cx.send_to(to, Signed { order: signed.order, by: [&signed.by[..], &[me]].concat() });
        }
    }
}

/// The orders to which other traitors can give so many signatures, if the commander is one of them.
fn forge(signatures: usize, cx: &Context<'_, General>) -> Vec<Signed> {
    let by: Vec<Id> =
        cx.others().filter(|node| cx.setup.is_traitor(*node)).take(signatures).collect();
    let is_valid = by.len() == signatures && *by.first().unwrap_or(&cx.me) == COMMANDER;
    let orders = [Order::Attack, Order::Retreat].into_iter().filter(|_| is_valid);
    orders.map(|order| Signed { order, by: by.clone() }).collect()
}
