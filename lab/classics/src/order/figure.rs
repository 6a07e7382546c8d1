//! [`Figure`]: a space-time diagram that a user has entered, and a cut through it.

use std::collections::{BTreeMap, BTreeSet};

use super::clocks::has_telephone;
use crate::diagram::LANES_MAX;
use crate::prelude::*;
use crate::setup::Chosen;

pub(super) const EVENTS: Param = Param {
    name: "events",
    about: "each process with its events in order, such as p1:a,b,p2:c,d,p3:e,f",
    values: Values::List(List {
        size: |items| {
            let processes = items.iter().filter_map(|item| Some(item.split_once(':')?.0));
            Some(processes.collect::<BTreeSet<_>>().len()).filter(|size| *size > 0)
        },
        read: |setup| {
            let is_calm = setup.chosen < Chosen::Faults && !has_telephone(setup);
            setup.chosen = Chosen::Events;
            setup.require("events", is_calm, || "no faults or telephone beside the events".into())
        },
        ..List::USUAL
    }),
};
pub(super) const MESSAGES: Param = Param {
    name: "messages",
    about: "which of these events sends to which, such as b:c,d:f",
    values: Values::List(List::USUAL),
};
pub(super) const CUT: Param = Param {
    name: "cut",
    about: "a cut to be judged, by the last event of each process in it, such as a,c,e",
    values: Values::List(List::USUAL),
};

pub(super) struct Figure {
    pub(super) processes: Vec<String>,
    /// Causes come before their effects.
    pub(super) events: Vec<Event>,
    /// For each process, the index of its last event in the cut. Empty without a cut.
    cut: BTreeMap<Id, usize>,
}

#[derive(Clone)]
pub(super) struct Event {
    pub(super) name: String,
    pub(super) node: Id,
    /// For a receipt, the index of the event that has sent the message.
    pub(super) sending: Option<usize>,
}

impl Figure {
    /// The figure that the parameters describe. It has no events if they describe none.
    pub(super) fn read(setup: &Setup) -> Result<Self, Mistake> {
        let mut figure = Self { processes: Vec::new(), events: Vec::new(), cut: BTreeMap::new() };
        setup.items(EVENTS.name, |item| figure.add_event(item))?;
        setup.items(MESSAGES.name, |item| figure.add_message(item))?;
        figure.sort();
        setup.items(CUT.name, |name| {
            let last = figure.find(name)?;
            let earlier = figure.cut.insert(figure.events[last].node, last);
            ensure(earlier.is_none(), || "at most one event of each process".into())
        })?;
        Ok(figure)
    }

    /// Whether the cut is consistent (Mattern 1989): it has the sending of each receipt in it.
    pub(super) fn judge_cut(&self) -> Option<String> {
        let has = |index: usize| self.cut.get(&self.events[index].node) >= Some(&index);
        let name = |index: usize| &self.events[index].name;
        let messages =
            || (0..self.events.len()).filter_map(|to| Some((self.events[to].sending?, to)));
        if let Some((from, to)) = messages().find(|(from, to)| has(*to) && !has(*from)) {
            return Some(format!(
                "the cut is inconsistent: it has the receipt {}, but not the sending {}",
                name(to),
                name(from)
            ));
        }
        let crossing = messages().filter(|(from, to)| has(*from) && !has(*to));
        let crossing: Vec<_> =
            crossing.map(|(from, to)| format!("{} → {}", name(from), name(to))).collect();
        let under_way =
            if crossing.is_empty() { "nothing".to_owned() } else { crossing.join(", ") };
        (!self.cut.is_empty()).then(|| format!("the cut is consistent, with {under_way} under way"))
    }

    /// Whether the cut passes just after this event.
    pub(super) fn ends_cut(&self, index: usize) -> bool {
        self.cut.get(&self.events[index].node) == Some(&index)
    }

    /// Reads `PROCESS:EVENT`, or a further `EVENT` of the last process.
    fn add_event(&mut self, item: &str) -> Result<(), String> {
        let expected = "a process and its first event, such as p1:a, and then its other events";
        let (node, name) = match item.split(':').collect::<Vec<_>>()[..] {
            [name] => (self.events.last().ok_or(expected)?.node, name),
            [process, name] if !process.is_empty() && !name.is_empty() => {
                let known = self.processes.iter().position(|known| known == process);
                self.processes.extend(known.is_none().then(|| process.to_owned()));
                (known.unwrap_or(self.processes.len() - 1), name)
            }
            _ => return Err(expected.into()),
        };
        assert!(node < LANES_MAX, "the size was checked");
        ensure(self.find(name).is_err(), || "another name for each event".into())?;
        self.events.push(Event { name: name.to_owned(), node, sending: None });
        Ok(())
    }

    /// Reads `SENDING:RECEIPT`.
    fn add_message(&mut self, item: &str) -> Result<(), String> {
        let (from, to) = item.split_once(':').ok_or("two events, such as b:c")?;
        let from = self.find(from)?;
        let to = self.find(to)?;
        ensure(self.events[from].node != self.events[to].node, || {
            "events of two processes".into()
        })?;
        let earlier = self.events[to].sending.replace(from);
        ensure(earlier.is_none(), || "at most one message for each receipt".into())?;
        ensure(self.causal_order().len() == self.events.len(), || {
            "no message that arrives before it is sent".into()
        })
    }

    fn find(&self, name: &str) -> Result<usize, String> {
        let index = self.events.iter().position(|event| event.name == name);
        index.ok_or_else(|| format!("`{name}` among the `events`"))
    }

    /// The indices of the events, each after its causes. Those on a cycle are missing.
    fn causal_order(&self) -> Vec<usize> {
        let mut is_placed = vec![false; self.events.len()];
        let mut order = Vec::new();
        loop {
            let placed = order.len();
            let mut waiting = BTreeSet::new();
            for (index, event) in self.events.iter().enumerate() {
                if is_placed[index] || waiting.contains(&event.node) {
                    continue;
                }
                if event.sending.is_none_or(|sending| is_placed[sending]) {
                    is_placed[index] = true;
                    order.push(index);
                } else {
                    waiting.insert(event.node);
                }
            }
            if order.len() == placed {
                return order;
            }
        }
    }

    fn sort(&mut self) {
        let order = self.causal_order();
        let place = |old: usize| order.iter().position(|index| *index == old);
        let events = order.iter().map(|old| &self.events[*old]);
        self.events =
            events.map(|it| Event { sending: it.sending.and_then(place), ..it.clone() }).collect();
    }
}
