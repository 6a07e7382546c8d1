//! The Berkeley algorithm (Gusella and Zatti, "The Accuracy of the Clock Synchronization Achieved
//! by TEMPO in Berkeley UNIX 4.3BSD", 1989).
//!
//! No clock is trusted to be right. A master reads all clocks as Cristian does, averages the
//! largest group that lies close together, and tells each node by how much to move. A difference
//! stays true on its way, where a time would grow old. So the clocks end up as close as the master
//! could read them: two of them differ by at most the sum of two errors of reading. They agree with
//! each other, and not with the true time.

use std::collections::BTreeMap;

use super::readings::{Reading, SERVER, SYNCHRONISATION, error_bound};
use crate::model::DRIFT_MAX;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "berkeley",
    source: "Gusella and Zatti 1989",
    file: file!(),
    claim: "after one round, any two clocks differ by at most twice the master's largest error of \
            reading",
    roles: &["master"],
    nodes: 4,
    run: simulate::<Node>,
    ..SYNCHRONISATION
};

/// The paper's γ: clocks that differ by more, in milliseconds, are not averaged together.
const SPREAD_MAX: f64 = 300.0;

struct Node {
    began: Reading,
    /// The master's view: by how much each clock is ahead of its own.
    ahead: BTreeMap<Id, f64>,
    error_max: f64,
}

#[derive(Clone, Debug)]
enum Message {
    Poll,
    ItIs(Reading),
    MoveBy(Reading),
}

/// A node has moved its clock.
struct Moved {
    /// What the clock shows now.
    time: f64,
    /// The largest error of reading that the node knows of.
    error_max: f64,
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Moved;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.say(format!("has a clock that shows {:?}", Reading::from(cx.now)));
        if cx.me == SERVER {
            cx.broadcast(Message::Poll);
        }
        Self { began: cx.now.into(), ahead: BTreeMap::from([(SERVER, 0.0)]), error_max: 0.0 }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let Reading(now) = cx.now.into();
        match message {
            Message::Poll => cx.send(from, Message::ItIs(Reading(now))),
            Message::ItIs(Reading(time)) => {
                let round_trip = now - self.began.0;
                self.ahead.insert(from, time + round_trip / 2.0 - now);
                self.error_max = self.error_max.max(error_bound(round_trip));
                if self.ahead.len() == cx.n {
                    self.average(cx);
                }
            }
            Message::MoveBy(Reading(by)) => {
                cx.say(format!("moves its clock by {by:.1} ms, to {:.1}", now + by));
                cx.report(Moved { time: now + by, error_max: self.error_max });
            }
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let Some(last) = run.facts.last().filter(|_| run.facts.len() == run.n) else {
            return Ok(Seen::idle("the round has not ended"));
        };
        let offsets =
            || run.facts.iter().map(|report| report.fact.time - Reading::from(report.at).0);
        let spread = offsets().fold(f64::MIN, f64::max) - offsets().fold(f64::MAX, f64::min);
        let bound = 2.0 * (run.facts[0].fact.error_max + DRIFT_MAX * Reading::from(last.at).0);
        ensure(spread <= bound + 1e-5, || {
            format!("two clocks differ by {spread:.2} ms, where {bound:.2} ms are promised")
        })?;
        let common = offsets().sum::<f64>() / run.n as f64;
        Ok(Seen::new(format!(
            "the clocks differ by {spread:.2} ms, where {bound:.2} ms are promised; all are \
             {common:.0} ms ahead of the true time"
        )))
    }
}

impl Node {
    /// The fault-tolerant average.
    fn average(&mut self, cx: &mut Context<'_, Self>) {
        let from = |least: &f64| {
            self.ahead
                .values()
                .filter(|it| (*least..=least + SPREAD_MAX).contains(it))
                .copied()
                .collect()
        };
        let group: Vec<f64> =
            self.ahead.values().map(from).max_by_key(Vec::len).unwrap_or_default();
        let average = group.iter().sum::<f64>() / group.len() as f64;
        cx.say(format!(
            "averages {} of {} clocks: {average:.1} ms ahead of its own",
            group.len(),
            cx.n
        ));
        self.on_message(cx.me, Message::MoveBy(Reading(average)), cx);
        cx.others()
            .for_each(|node| cx.send(node, Message::MoveBy(Reading(average - self.ahead[&node]))));
    }
}
