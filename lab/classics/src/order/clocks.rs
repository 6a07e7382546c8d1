//! What the logical clocks share. They stamp the simulator's trace of any run, as if each message
//! had carried the clock of its sender. Their claims are checked against the happened-before
//! relation, which is computed from the trace without clocks.

use std::fmt::Display;

use synod_sim::{TraceEvent, TraceEventKind};

use super::figure::{CUT, EVENTS, Figure, MESSAGES};
use crate::diagram::{Diagram, LANES_MAX, StoryLine};
use crate::host::Outcome;
use crate::prelude::*;

/// A run that clocks can stamp.
#[derive(Debug)]
pub struct Subject {
    /// The names of its nodes.
    pub names: Vec<String>,
    /// The trace of its first nodes, as many as a diagram has lines.
    pub trace: Vec<TraceEvent>,
}

/// Later events are not stamped, because all pairs are compared.
pub const EVENTS_MAX: usize = 2_000;

/// The usual fields of a classic of clocks.
pub(super) const CLOCKS: Classic = Classic {
    is_clock: true,
    params: &[
        Param {
            name: TELEPHONE,
            about: "off, or on: some messages go outside the system",
            values: Values::Words(&["off", "on"]),
        },
        EVENTS,
        MESSAGES,
        CUT,
    ],
    check: |setup| Figure::read(setup).map(drop),
    excluded: |setup| has_telephone(setup).then_some("messages without a clock"),
    model: Model { links: Links::Lossy, ..Model::ASYNCHRONOUS },
    nodes: 3,
    sizes: 2..=LANES_MAX,
    broken: "--set telephone=on",
    broken_by: "a telephone call, which carries no clock (the anomalous behaviour of Lamport 1978)",
    cure: "--set telephone=off",
    ..Classic::USUAL
};

const TELEPHONE: &str = "telephone";

/// Whether some messages go outside the system, and so carry no clock.
pub(super) fn has_telephone(setup: &Setup) -> bool {
    setup.is(TELEPHONE, "on")
}

pub(super) trait Clock: Clone + Display {
    fn new(nodes: usize) -> Self;

    /// An event at `me`.
    fn tick(&mut self, me: Id);

    /// A message from `from` arrives at `me`. A tick follows.
    fn merge(&mut self, me: Id, from: Id, carried: &Self);

    fn judge(events: &[Stamped<Self>]) -> Finding;
}

/// An event, such as the sending or the receipt of a message.
pub(super) struct Stamped<C> {
    pub(super) node: Id,
    pub(super) clock: C,
    /// The event in words.
    pub(super) name: String,
    /// For each earlier event of the trace, whether it happened before this one.
    pub(super) past: Vec<bool>,
}

/// Two events, in the order of the trace.
pub(super) struct Pair<'a, C> {
    pub(super) earlier: &'a Stamped<C>,
    pub(super) later: &'a Stamped<C>,
    /// Whether `earlier` happened before `later`. If not, they are concurrent.
    pub(super) is_before: bool,
}

/// All pairs of events.
pub(super) fn pairs<C>(events: &[Stamped<C>]) -> impl Iterator<Item = Pair<'_, C>> {
    events.iter().flat_map(move |later| {
        let others = events.iter().zip(&later.past);
        others.map(move |(earlier, &is_before)| Pair { earlier, later, is_before })
    })
}

pub(super) fn stamp<C: Clock>(setup: &Setup) -> Outcome {
    let figure = Figure::read(setup).expect("the lists were checked");
    if figure.events.is_empty() { stamp_run::<C>(setup) } else { stamp_figure::<C>(&figure) }
}

fn stamp_figure<C: Clock>(figure: &Figure) -> Outcome {
    let mut diagram = Diagram::of_example(figure.processes.clone());
    let mut events = Vec::<Stamped<C>>::new();
    for (index, event) in figure.events.iter().enumerate() {
        let mut stamped = next(&events, figure.processes.len(), event.node, event.sending, true);
        stamped.name = format!("{} at {}", event.name, stamped.clock);
        let receipt =
            event.sending.map(|it| format!(", receiving from {}", figure.events[it].name));
        let cut = if figure.ends_cut(index) { "; the cut follows" } else { "" };
        let text = format!("has {}{}{cut}", stamped.name, receipt.unwrap_or_default());
        diagram.add_story((index + 1) as f64, event.node, text);
        if let Some(sending) = event.sending {
            diagram.add_arrow_from(events[sending].node, (sending + 1) as f64);
        }
        events.push(stamped);
    }
    let mut finding = C::judge(&events);
    if let (Ok(seen), Some(cut)) = (&mut finding, figure.judge_cut()) {
        seen.text += &format!("; {cut}");
    }
    Outcome { finding, diagram, trace: Vec::new() }
}

/// Stamps the next event of a node, and leaves its name empty. It may receive the message of an
/// earlier event.
fn next<C: Clock>(
    events: &[Stamped<C>],
    nodes: usize,
    me: Id,
    sending: Option<usize>,
    carries_clock: bool,
) -> Stamped<C> {
    let previous = events.iter().rposition(|earlier| earlier.node == me);
    // Lamport's definition: the order within a process, messages, and what follows from these by
    // transitivity.
    let mut past = vec![false; events.len()];
    for cause in previous.into_iter().chain(sending) {
        for (own, inherited) in past.iter_mut().zip(&events[cause].past) {
            *own |= inherited;
        }
        past[cause] = true;
    }
    let mut clock = previous.map_or_else(|| C::new(nodes), |it| events[it].clock.clone());
    if let Some(sending) = sending.filter(|_| carries_clock) {
        clock.merge(me, events[sending].node, &events[sending].clock);
    }
    clock.tick(me);
    Stamped { node: me, clock, name: String::new(), past }
}

fn stamp_run<C: Clock>(setup: &Setup) -> Outcome {
    let (names, mut trace) = match &setup.subject {
        Some(subject) => (subject.names.clone(), subject.trace.clone()),
        None => {
            let Outcome { diagram, trace, .. } =
                simulate::<Chatter>(&Setup { is_traced: true, ..setup.clone() });
            (diagram.names, trace)
        }
    };
    trace.retain(|event| {
        matches!(event.what, TraceEventKind::Message { .. } | TraceEventKind::Sent { .. })
    });
    trace.truncate(EVENTS_MAX);
    let mut events = Vec::<Stamped<C>>::new();
    let mut story = Vec::new();
    for (index, event) in trace.iter().enumerate() {
        let me = event.peer.0 as Id;
        let is_receipt = matches!(event.what, TraceEventKind::Message { .. });
        let sending = event
            .cause
            .filter(|_| is_receipt)
            .and_then(|step| trace.binary_search_by_key(&step, |it| it.step).ok());
        let nodes = names.len().min(LANES_MAX);
        let stamped = next(&events, nodes, me, sending, !is_telephone_call(event));
        let clock = &stamped.clock;
        let text = format!("{} at {clock}", if is_receipt { "receives it" } else { "sends" });
        let name = format!(
            "{} {} at {clock}",
            names[me],
            if is_receipt { "receiving" } else { "sending" }
        );
        story.push(StoryLine { events_before: index + 1, at: event.at, node: Some(me), text });
        events.push(Stamped { name, ..stamped });
    }
    let finding = if events.is_empty() {
        Ok(Seen::idle("the run has no messages"))
    } else {
        C::judge(&events)
    };
    Outcome { finding, diagram: Diagram::new(names, &trace, &story, &[]), trace }
}

/// A trace keeps only the `Debug` text of a message.
fn is_telephone_call(event: &TraceEvent) -> bool {
    event.text == format!("{:?}", Message::Telephone)
}

/// The run that is stamped by default: each node sends three messages, at random times.
struct Chatter;

#[derive(Clone, Debug)]
enum Message {
    Letter,
    Telephone,
}

impl Process for Chatter {
    type Message = Message;
    type Timer = usize;
    type Fact = ();

    fn start(cx: &mut Context<'_, Self>) -> Self {
        for timer in 0..3 {
            cx.set_within(timer, ms(0), ms(100));
        }
        Self
    }

    fn on_message(&mut self, _: Id, _: Message, _: &mut Context<'_, Self>) {}

    fn on_timer(&mut self, timer: usize, cx: &mut Context<'_, Self>) {
        let to = cx.any_other();
        let is_call = timer == 0 && has_telephone(cx.setup);
        cx.send(to, if is_call { Message::Telephone } else { Message::Letter });
    }

    /// The clock is the judge.
    fn judge(_: &Run<Self>) -> Finding {
        Ok(Seen::idle(""))
    }
}
