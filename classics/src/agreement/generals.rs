//! What the two algorithms of the Byzantine generals share: orders, rounds, and the conditions IC1
//! and IC2.

use crate::prelude::*;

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
    /// A loyal commander attacks if the seed is odd.
    pub(super) const fn of_commander(setup: &Setup) -> Self {
        if setup.seed % 2 == 1 { Self::Attack } else { Self::Retreat }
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
    let Some(&&Reported { by: first, fact: order, .. }) = loyal.first() else {
        return Ok(Seen::idle("no loyal lieutenant has decided"));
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
    let rounds_text = count(rounds, "round");
    let traitors = count(run.setup.faults.traitors.len(), "traitor");
    let seen = Seen::new(format!(
        "all loyal lieutenants {} after {rounds_text}, with {traitors} among {}",
        order.word(),
        run.n
    ));
    Ok(seen.with("messages", run.messages() as f64).with("rounds", rounds as f64))
}
