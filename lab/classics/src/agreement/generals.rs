//! What the two algorithms of the Byzantine generals share: orders, rounds, the lies that a user
//! has chosen, and the conditions IC1 and IC2.

use std::collections::BTreeSet;

use crate::prelude::*;

/// The usual fields of the two.
pub(super) const GENERALS: Classic = Classic {
    safety: "loyal lieutenants obey the same order (IC1), and that of a loyal commander (IC2)",
    progress: "every loyal lieutenant decides",
    has_traitors: true,
    roles: &["commander"],
    ..Classic::USUAL
};

pub(super) const ORDER: Param = Param {
    name: "order",
    about: "the commander's order: attack or retreat; by default, attack if the seed is odd",
    values: Values::Words(&["attack", "retreat"]),
};

pub(super) const LIES: Param = Param {
    name: "lies",
    about: "what traitors tell whom, such as p3:p1:retreat,p3:p2:nothing; they tell the others \
            the truth",
    values: Values::List(List {
        is_fault: true,
        read: |setup| {
            let liars: Vec<Id> = lies(setup)?.iter().map(|lie| lie.from).collect();
            let traitors = &mut setup.faults.traitors;
            traitors.extend(liars);
            traitors.sort();
            traitors.dedup();
            Ok(())
        },
        ..List::USUAL
    }),
};

/// What a traitor tells one lieutenant, whatever it has heard.
pub(super) struct Lie {
    pub(super) from: Id,
    pub(super) to: Id,
    /// `None` if it stays silent.
    pub(super) order: Option<Order>,
}

/// The lies that the user has chosen. Without any, traitors lie at random.
pub(super) fn lies(setup: &Setup) -> Result<Vec<Lie>, Mistake> {
    let mut links = BTreeSet::new();
    setup.items(LIES.name, |item| {
        let [from, to, order] = item.split(':').collect::<Vec<_>>()[..] else {
            return Err("TRAITOR:LIEUTENANT:ORDER, such as p3:p1:retreat".into());
        };
        let from = setup.node(from)?;
        let to = setup.node(to)?;
        ensure(to != COMMANDER && to != from, || "another lieutenant as the receiver".into())?;
        ensure(links.insert((from, to)), || "one lie of a traitor for each receiver".into())?;
        let order = match order {
            "attack" => Some(Order::Attack),
            "retreat" => Some(Order::Retreat),
            "nothing" => None,
            _ => return Err("attack, retreat or nothing as the order".into()),
        };
        Ok(Lie { from, to, order })
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Order {
    Attack,
    /// Also the default, if an order is missing or there is no majority.
    Retreat,
}

pub(super) const COMMANDER: Id = 0;
/// Assumption A3: after this time, the absence of a message is certain.
pub(super) const ROUND: Duration = DELAY_MAX.saturating_add(ms(5));

impl Order {
    /// What the commander orders if it is loyal.
    pub(super) fn of_commander(setup: &Setup) -> Self {
        let is_usual = !setup.is(ORDER.name, "retreat") && setup.seed % 2 == 1;
        if is_usual || setup.is(ORDER.name, "attack") { Self::Attack } else { Self::Retreat }
    }

    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Attack => "attack",
            Self::Retreat => "retreat",
        }
    }
}

/// Each lieutenant reports the order that it obeys.
pub(super) fn judge<P: Process<Fact = Order>>(run: &Run<P>, rounds: usize) -> Finding {
    let loyal: Vec<_> =
        run.facts.iter().filter(|report| !run.setup.is_traitor(report.by)).collect();
    let is_undecided = |id: &Id| *id != COMMANDER && loyal.iter().all(|report| report.by != *id);
    let undecided = run.alive().find(is_undecided);
    let stuck = undecided.map(|id| Seen::stuck(format!("loyal {} never decides", run.name(id))));
    let Some(&&Reported { by: first, fact: order, .. }) = loyal.first() else {
        return Ok(stuck.unwrap_or_else(|| Seen::idle("no loyal lieutenant is left")));
    };
    if let Some(differing) = loyal.iter().find(|report| report.fact != order) {
        let first = run.name(first);
        let other = run.name(differing.by);
        return Err(format!(
            "they disagree (against IC1): loyal {first} obeys {}, and loyal {other} {}",
            order.word(),
            differing.fact.word()
        ));
    }
    let given = Order::of_commander(&run.setup);
    ensure(run.setup.is_traitor(COMMANDER) || order == given, || {
        format!(
            "they disobey (against IC2): the loyal commander orders {}, but loyal {} obeys {}",
            given.word(),
            run.name(first),
            order.word()
        )
    })?;
    if let Some(stuck) = stuck {
        return Ok(stuck);
    }
    let rounds_text = count(rounds, "round");
    let traitors = count(run.setup.faults.traitors.len(), "traitor");
    let seen = Seen::new(format!(
        "all loyal lieutenants {} after {rounds_text}, with {traitors} among {}",
        order.word(),
        run.n
    ));
    Ok(seen.with("messages", run.messages() as f64).with("rounds", rounds as f64))
}
