//! The space-time diagram of a run: the simulator's trace, with the story that the nodes tell.

mod recording;
mod svg;
mod terminal;

use std::collections::BTreeSet;

use serde::Serialize;
use synod_machine::{PeerId, Time};
use synod_sim::trace::LossCause;
use synod_sim::{TraceEvent, TraceEventKind};

pub(crate) use self::recording::{CardChange, ZoneChange};
use crate::words;

/// The number of nodes that have a line in a diagram. Messages to and from the others are left out.
pub const LANES_MAX: usize = 10;

/// What has happened in a run, in order.
#[derive(Clone, Debug, Default)]
pub struct Diagram {
    /// The names of all nodes.
    pub names: Vec<String>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The number of steps that were [left out](Self::shortened).
    pub omitted: usize,
    /// Whether the times are numbers from a user's example, and not milliseconds.
    has_plain_times: bool,
    /// For the live page: the Byzantine nodes, the zones of an overlay, and the nodes' states.
    pub(crate) traitors: Vec<usize>,
    pub(crate) zones: Vec<ZoneChange>,
    pub(crate) cards: Vec<CardChange>,
}

/// A row of a diagram.
#[derive(Clone, Debug, Serialize)]
pub struct Step {
    /// The true time, in milliseconds.
    pub time_ms: f64,
    /// The node at which it happens, unless it concerns the network.
    pub node: Option<usize>,
    /// What happens.
    #[serde(flatten)]
    pub kind: StepKind,
    /// The message, or the line of the story.
    pub text: String,
    /// Whether it is a message of little interest, which a shortened diagram leaves out.
    #[serde(skip)]
    is_quiet: bool,
}

/// What happens in a [`Step`].
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum StepKind {
    /// The node crashes.
    Crash,
    /// A message to the node is lost.
    Lost {
        /// The sender.
        from: usize,
    },
    /// A message arrives at the node.
    Message {
        /// The sender.
        from: usize,
        /// When it was sent.
        sent_ms: f64,
    },
    /// The node starts again.
    Restart,
    /// A line of the story.
    Story,
}

/// A line of the story.
#[derive(Debug)]
pub(crate) struct StoryLine {
    /// The number of the trace's events that come before it.
    pub(crate) events_before: usize,
    pub(crate) at: Time,
    pub(crate) node: Option<usize>,
    pub(crate) text: String,
}

impl Diagram {
    /// Merges a trace and a story, both in their order. `quiet` has the names of messages that are
    /// of little interest.
    pub(crate) fn new(
        names: Vec<String>,
        trace: &[TraceEvent],
        story: &[StoryLine],
        quiet: &[&str],
    ) -> Self {
        let mut diagram = Self { names, ..Self::default() };
        let mut story = story.iter().peekable();
        let mut crashed = BTreeSet::new();
        for (index, event) in trace.iter().enumerate() {
            while let Some(line) = story.next_if(|line| line.events_before <= index) {
                diagram.steps.push(Step::of_story(line));
            }
            if let Some(step) = Step::of_event(event, &crashed, quiet)
                && step.fits_in(diagram.lanes())
            {
                diagram.steps.push(step);
            }
            if matches!(event.what, TraceEventKind::Crash) {
                crashed.insert(event.peer);
            }
        }
        diagram.steps.extend(story.map(Step::of_story));
        diagram
    }

    /// A diagram of an example that is not simulated, without steps so far.
    pub(crate) fn of_example(names: Vec<String>) -> Self {
        Self { names, has_plain_times: true, ..Self::default() }
    }

    /// Adds a line of the story to such a diagram.
    pub(crate) fn add_story(&mut self, time: f64, node: usize, text: String) {
        self.steps.push(Step::new(time, Some(node), StepKind::Story, text));
    }

    /// Makes its last step the end of an arrow, which leaves a node at an earlier time.
    pub(crate) fn add_arrow_from(&mut self, from: usize, time: f64) {
        let Some(last) = self.steps.pop() else { return };
        let kind = StepKind::Message { from, sent_ms: time };
        let arrow = Step { kind, text: self.caption(&last), ..last };
        self.steps.push(if arrow.fits_in(self.lanes()) { arrow } else { last });
    }

    /// The diagram with at most `rows` steps: the story's beginning and end, and the first messages
    /// of interest. A mark stands where either has a gap.
    pub fn shortened(&self, rows: usize) -> Self {
        let steps_of_interest = || self.steps.iter().filter(|step| !step.is_quiet);
        let lines = steps_of_interest().filter(|step| !step.is_message()).count();
        let messages = steps_of_interest().filter(|step| step.is_message()).count();
        // The story comes first, but leaves up to a third of the rows to messages.
        let lines_kept = lines.min(rows - messages.min(rows / 3));
        let messages_kept = rows - lines_kept;
        let last_lines_kept = lines_kept / 3;
        let line_gap = lines_kept - last_lines_kept..lines - last_lines_kept;

        let mut steps = Vec::new();
        let mut line_index = 0;
        let mut message_index = 0;
        for step in steps_of_interest() {
            let mark = |text| Step::new(step.time_ms, None, StepKind::Story, text);
            if step.is_message() {
                if message_index < messages_kept {
                    steps.push(step.clone());
                } else if message_index == messages_kept {
                    steps.push(mark("⋮ later messages left out".to_owned()));
                }
                message_index += 1;
            } else {
                if !line_gap.contains(&line_index) {
                    steps.push(step.clone());
                } else if line_index == line_gap.start {
                    steps
                        .push(mark(format!("⋮ {} left out", words::count(line_gap.len(), "line"))));
                }
                line_index += 1;
            }
        }
        let kept = lines_kept + messages.min(messages_kept);
        Self {
            names: self.names.clone(),
            steps,
            omitted: self.omitted + self.steps.len() - kept,
            has_plain_times: self.has_plain_times,
            ..Self::default()
        }
    }

    /// The number of nodes that have a line.
    pub fn lanes(&self) -> usize {
        self.names.len().min(LANES_MAX)
    }

    /// The time of a step, with as many digits as tell steps apart.
    fn clock(&self, step: &Step) -> String {
        if self.has_plain_times {
            step.time_ms.to_string()
        } else if step.time_ms < 9_999.9 {
            format!("{:.1} ms", step.time_ms)
        } else {
            format!("{:.2} s", step.time_ms / 1e3)
        }
    }

    /// The time of the step in this row, unless the row above shows the same.
    fn changed_clock(&self, row: usize) -> Option<String> {
        let clock = self.clock(&self.steps[row]);
        let is_repeated = row > 0 && self.clock(&self.steps[row - 1]) == clock;
        (!is_repeated).then_some(clock)
    }

    /// A step in words.
    pub fn caption(&self, step: &Step) -> String {
        match step.node {
            Some(node) if !step.is_message() => format!("{} {}", self.names[node], step.text),
            Some(_) | None => step.text.clone(),
        }
    }
}

impl Step {
    /// The sender, if the step is a message.
    pub const fn sender(&self) -> Option<usize> {
        match self.kind {
            StepKind::Lost { from } | StepKind::Message { from, .. } => Some(from),
            StepKind::Crash | StepKind::Restart | StepKind::Story => None,
        }
    }

    const fn new(time_ms: f64, node: Option<usize>, kind: StepKind, text: String) -> Self {
        Self { time_ms, node, kind, text, is_quiet: false }
    }

    fn of_story(line: &StoryLine) -> Self {
        Self::new(millis(line.at), line.node, StepKind::Story, line.text.clone())
    }

    /// `None` if diagrams do not show such events. `crashed` has the nodes that crashed before it.
    fn of_event(event: &TraceEvent, crashed: &BTreeSet<PeerId>, quiet: &[&str]) -> Option<Self> {
        let step = |node: PeerId, kind: StepKind, text: String| {
            Self::new(millis(event.at), Some(node.0 as usize), kind, text)
        };
        let message = |to: PeerId, kind: StepKind, suffix: &str| {
            let text = words::message(&event.text);
            let name = text.split('(').next().unwrap_or_default();
            Self { is_quiet: quiet.contains(&name), ..step(to, kind, format!("{text}{suffix}")) }
        };
        let has_crashed = crashed.contains(&event.peer);
        match event.what {
            TraceEventKind::Crash => {
                let text = if has_crashed { "crashes again" } else { "crashes" };
                Some(step(event.peer, StepKind::Crash, text.to_owned()))
            }
            TraceEventKind::Lost { from, to, to_what: cause, .. } => {
                let is_down = matches!(cause, LossCause::Down | LossCause::Closed);
                let suffix = if is_down { ", lost in the crash" } else { ", lost" };
                Some(message(to, StepKind::Lost { from: from.0 as usize }, suffix))
            }
            TraceEventKind::Message { from, sent, .. } => {
                let sent_ms = millis(sent.unwrap_or(event.at));
                Some(message(event.peer, StepKind::Message { from: from.0 as usize, sent_ms }, ""))
            }
            TraceEventKind::Start if has_crashed => {
                Some(step(event.peer, StepKind::Restart, "returns".to_owned()))
            }
            _ => None,
        }
    }

    /// Whether it is a message, which may be lost.
    const fn is_message(&self) -> bool {
        self.sender().is_some()
    }

    /// Whether its node and its sender are among the first `lanes` nodes.
    fn fits_in(&self, lanes: usize) -> bool {
        [self.node, self.sender()].into_iter().flatten().all(|node| node < lanes)
    }
}

fn millis(time: Time) -> f64 {
    time.0 as f64 / 1e6
}
