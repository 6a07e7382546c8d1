//! The judge of mutual exclusion: safety, fairness and liveness.

use super::{Fact, Fairness, PER_ENTRY};
use crate::prelude::*;

/// A request, with the places of its steps among the facts of the run.
struct Request {
    node: Id,
    made: usize,
    /// Where it has reached the last of its receivers.
    arrived: usize,
    granted: Option<usize>,
    left: Option<usize>,
}

/// Checks that never two are inside, that nobody enters out of turn, and that everybody who is
/// alive and wants to enter gets in.
pub fn judge<P: Process<Fact = Fact>>(run: &Run<P>, fairness: Fairness) -> Finding {
    let requests = requests(run)?;
    let mut entries: Vec<&Request> = requests.iter().filter(|it| it.granted.is_some()).collect();
    entries.sort_by_key(|request| request.granted);
    for (index, entry) in entries.iter().enumerate() {
        let previous = index.checked_sub(1).map(|index| entries[index]);
        let comes_first = |waiting: &&&Request| match fairness {
            Fairness::Any => false,
            Fairness::FirstCome => waiting.arrived < entry.made,
            Fairness::Ring => previous.is_some_and(|previous| {
                let distance = |to: &Request| (to.node + run.n - previous.node - 1) % run.n;
                Some(waiting.made) < previous.left && distance(waiting) < distance(entry)
            }),
        };
        if let Some(passed) = entries[index + 1..].iter().find(comes_first) {
            let name = run.name(entry.node);
            return Err(format!(
                "unfair: {name} enters before {}, whose turn it is",
                run.name(passed.node)
            ));
        }
    }
    let got_in = count(entries.len(), "node");
    let waits = |node: &Id| {
        requests.iter().rfind(|it| it.node == *node).is_some_and(|last| last.granted.is_none())
    };
    if let Some(starved) = run.correct().map(|(node, _)| node).find(waits) {
        return Ok(Seen::stuck(format!(
            "{} waits for ever, after {got_in} got in",
            run.name(starved)
        )));
    }
    if entries.is_empty() {
        return Ok(Seen::idle("nobody has wanted to enter"));
    }
    let each = run.messages() as f64 / entries.len() as f64;
    let text = format!("{got_in} got in, one at a time, for {each:.1} messages each");
    Ok(Seen::new(text).with(PER_ENTRY.figure, each))
}

/// The requests of a run. The error says who was inside together, or has entered unasked.
fn requests<P: Process<Fact = Fact>>(run: &Run<P>) -> Result<Vec<Request>, String> {
    let mut requests: Vec<Request> = Vec::new();
    let mut inside: Option<(Id, Time)> = None;
    for (place, &Reported { at, by, fact }) in run.facts.iter().enumerate() {
        let node = if let Fact::Hears(of) = fact { of } else { by };
        match (fact, requests.iter_mut().rfind(|request| request.node == node)) {
            (Fact::Wants, _) => {
                let made = place;
                requests.push(Request { node, made, arrived: made, granted: None, left: None });
            }
            (Fact::Hears(_), Some(request)) => request.arrived = place,
            (Fact::Enters, request) => {
                let has_crashed = |(other, since): &(Id, Time)| {
                    run.crashes()
                        .iter()
                        .any(|it| it.node == *other && (*since..=at).contains(&it.at))
                };
                if let Some((other, _)) = inside.replace((by, at)).filter(|it| !has_crashed(it)) {
                    return Err(format!(
                        "{} enters while {} is inside",
                        run.name(by),
                        run.name(other)
                    ));
                }
                let request = request.ok_or_else(|| format!("{} enters unasked", run.name(by)))?;
                request.granted.get_or_insert(place);
            }
            (Fact::Leaves, Some(request)) => {
                inside.take_if(|(node, _)| *node == by);
                request.left = Some(place);
            }
            (Fact::Hears(_) | Fact::Leaves, None) => {}
        }
    }
    Ok(requests)
}
