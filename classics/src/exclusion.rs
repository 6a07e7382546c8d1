//! Protocols for mutual exclusion, and what they share: nodes that want to enter, and the judge.

mod central_mutex;
mod lamport_mutex;
mod ricart_agrawala;
mod token_ring;

use crate::prelude::*;

pub(crate) const ALL: &[&Classic] = &[
    &central_mutex::CLASSIC,
    &token_ring::CLASSIC,
    &lamport_mutex::CLASSIC,
    &ricart_agrawala::CLASSIC,
];

const PER_ENTRY: Cost = Cost { figure: "messages an entry", ..Cost::EXACT };
/// The time that a node spends inside.
const STAY: Duration = ms(20);

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Want,
    Leave,
}

#[derive(Clone, Copy, PartialEq)]
enum Fact {
    Wants,
    Enters,
    Leaves,
}

/// The node will want to enter once, at about the same time as the others.
fn want_soon<P: Process<Timer = Timer>>(cx: &mut Context<'_, P>) {
    cx.set_within(Timer::Want, ms(0), ms(15));
}

fn want<P: Process<Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("wants to enter");
    cx.report(Fact::Wants);
}

fn enter<P: Process<Timer = Timer, Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("enters the critical section");
    cx.report(Fact::Enters);
    cx.set(Timer::Leave, STAY);
}

fn leave<P: Process<Fact = Fact>>(cx: &mut Context<'_, P>) {
    cx.say("leaves");
    cx.report(Fact::Leaves);
}

/// Never two inside, and everybody that is alive gets in.
fn judge<P: Process<Fact = Fact>>(run: &Run<P>) -> Finding {
    let mut inside = None;
    let mut waiting = BTreeSet::new();
    let mut entries = Vec::new();
    for &Reported { at, by, fact } in &run.facts {
        match fact {
            Fact::Wants => _ = waiting.insert(by),
            Fact::Enters => {
                let has_crashed = |(other, since): &(Id, Time)| {
                    run.crashes()
                        .iter()
                        .any(|crash| crash.node == *other && (*since..=at).contains(&crash.at))
                };
                if let Some((other, _)) =
                    inside.replace((by, at)).filter(|other| !has_crashed(other))
                {
                    return Err(format!(
                        "{} enters while {} is inside",
                        run.name(by),
                        run.name(other)
                    ));
                }
                waiting.remove(&by);
                entries.push(by);
            }
            Fact::Leaves => inside = None,
        }
    }
    if let Some((starved, _)) = run.correct().find(|(node, _)| waiting.contains(node)) {
        return Err(format!(
            "{} waits for ever, after {} got in",
            run.name(starved),
            count(entries.len(), "node")
        ));
    }
    if entries.is_empty() {
        return Ok(Seen::idle("nobody has wanted to enter"));
    }
    let each = run.messages() as f64 / entries.len() as f64;
    let text = format!(
        "{} got in, one at a time, for {each:.1} messages each",
        count(entries.len(), "node")
    );
    Ok(Seen::new(text).with(PER_ENTRY.figure, each))
}
