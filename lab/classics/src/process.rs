//! [`Process`]: a protocol as papers write it, with handlers for messages and timers.
//! [`host`](crate::host) makes a [`Protocol`](synod_machine::Protocol) of it.

use std::any::Any;
use std::fmt::Debug;
use std::time::Duration;

use synod_machine::{Bytes, Key, Out, PeerId, Rng, Time};

use crate::card::Card;
use crate::host::{Event, Node, Packet, Run};
use crate::setup::Setup;

/// The number of a node, from 0.
pub type Id = usize;

/// One node's part of a protocol, and the judge of a whole run.
pub trait Process: Sized + 'static {
    /// What nodes send each other. Diagrams show its `Debug` text.
    type Message: Any + Clone + Debug;
    /// The names of its timers. Each name has at most one deadline.
    type Timer: Copy + PartialEq;
    /// What it [tells](Context::report) the judge.
    type Fact: Any;

    /// Starts a node, also after a crash. It then knows only what it has [saved](Context::save).
    fn start(cx: &mut Context<'_, Self>) -> Self;

    /// A message has arrived.
    fn on_message(&mut self, from: Id, message: Self::Message, cx: &mut Context<'_, Self>);

    /// A timer has run out.
    fn on_timer(&mut self, _: Self::Timer, _: &mut Context<'_, Self>) {}

    /// A node has crashed, and its last messages have arrived. This is the perfect failure detector
    /// of the fail-stop model. A partition deceives it.
    fn on_down(&mut self, _: Id, _: &mut Context<'_, Self>) {}

    /// Writes its state on its card in lecture mode. A card that stays empty shows the node's last
    /// line of the story.
    fn show(&self, _: &mut Card<'_>) {}

    /// Checks the claim.
    fn judge(run: &Run<Self>) -> Finding;
}

/// What a run has shown, or how it violates the safety of the claim. A judge checks safety first,
/// and then returns [`Seen::stuck`] if the run has made no progress.
pub type Finding = Result<Seen, String>;

/// What a run has shown in which nothing forbidden has happened.
#[derive(Clone, Debug)]
pub struct Seen {
    pub(crate) text: String,
    /// Whether nothing has happened that could have violated the claim.
    pub(crate) is_idle: bool,
    /// Whether the claim fails all the same. Such a run still has figures, because costs may be
    /// measured outside the model.
    pub(crate) is_violation: bool,
    /// Whether what should happen in the end has not.
    pub(crate) is_stuck: bool,
    /// Whether the run had too many events to be judged.
    pub(crate) is_cut_off: bool,
    pub(crate) figures: Vec<(&'static str, f64)>,
}

impl Seen {
    /// The run has put the claim to the test, and it holds.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            is_idle: false,
            is_violation: false,
            is_stuck: false,
            is_cut_off: false,
            figures: Vec::new(),
        }
    }

    /// Nothing has happened that could have violated the claim.
    pub fn idle(text: impl Into<String>) -> Self {
        Self { is_idle: true, ..Self::new(text) }
    }

    /// The run is safe, but what should happen in the end has not.
    pub fn stuck(text: impl Into<String>) -> Self {
        Self { is_stuck: true, ..Self::new(text) }
    }

    /// Notes a figure for a [`Cost`](crate::classic::Cost).
    pub(crate) fn with(mut self, figure: &'static str, value: f64) -> Self {
        self.figures.push((figure, value));
        self
    }

    /// The figure that was noted under this name.
    pub(crate) fn figure(&self, name: &str) -> Option<f64> {
        self.figures.iter().find(|(noted, _)| *noted == name).map(|(_, value)| *value)
    }

    /// The finding that the claim holds, or else that this is its violation.
    pub(crate) fn holds_if(self, holds: bool) -> Finding {
        Ok(Self { is_violation: !holds, ..self })
    }
}

/// How a run violates safety, if it does.
pub(crate) fn safety_violation(finding: &Finding) -> Option<&str> {
    match finding {
        Err(violation) => Some(violation),
        Ok(seen) if seen.is_violation => Some(&seen.text),
        Ok(_) => None,
    }
}

/// How a run violates liveness, if it does.
pub(crate) fn liveness_violation(finding: &Finding) -> Option<&str> {
    match finding {
        Ok(seen) if seen.is_stuck => Some(&seen.text),
        Ok(_) | Err(_) => None,
    }
}

/// Returns the violation as an error, unless the condition holds.
pub fn ensure(holds: bool, violation: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(violation()) }
}

/// So many milliseconds.
pub const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// What a process knows and can do.
pub struct Context<'a, P: Process> {
    /// This node's number.
    pub me: Id,
    /// The number of nodes.
    pub n: usize,
    /// The time on this node's clock.
    pub now: Time,
    /// The size and the parameters of the run.
    pub setup: &'a Setup,
    pub(crate) rng: &'a mut Rng,
    /// What was on the disk when the node started.
    pub(crate) disk: &'a Option<Packet>,
    /// The timers that are set, by the numbers under which the host has them.
    pub(crate) timers: &'a mut Vec<Option<P::Timer>>,
    pub(crate) out: &'a mut Out<Node>,
}

impl<P: Process> Context<'_, P> {
    /// All nodes but this one.
    pub fn others(&self) -> impl Iterator<Item = Id> + use<P> {
        let me = self.me;
        (0..self.n).filter(move |node| *node != me)
    }

    /// The next node on a ring.
    pub const fn next(&self) -> Id {
        (self.me + 1) % self.n
    }

    /// One of the other nodes, at random.
    pub fn any_other(&mut self) -> Id {
        (self.me + 1 + self.below(self.n - 1)) % self.n
    }

    /// A random number below `bound`.
    pub fn below(&mut self, bound: usize) -> usize {
        self.rng.below(bound as u64) as usize
    }

    /// A random time up to `most`.
    pub fn up_to(&mut self, most: Duration) -> Duration {
        Duration::from_micros(self.rng.below(most.as_micros() as u64 + 1))
    }

    /// Whether this node is Byzantine.
    pub fn is_traitor(&self) -> bool {
        self.setup.is_traitor(self.me)
    }

    /// The name that a node has in diagrams and options.
    pub fn name(&self, node: Id) -> String {
        self.setup.name(node)
    }

    /// Sends a message to a node, which may be this one.
    pub fn send(&mut self, to: Id, message: impl Into<P::Message>) {
        self.out.send(PeerId(to as u32), Packet::new(message.into()));
    }

    /// Sends a message to each of these nodes.
    pub fn send_to(
        &mut self,
        receivers: impl IntoIterator<Item = Id>,
        message: impl Into<P::Message>,
    ) {
        self.out.broadcast(
            receivers.into_iter().map(|to| PeerId(to as u32)).collect(),
            Packet::new(message.into()),
        );
    }

    /// Sends a message to all other nodes.
    pub fn broadcast(&mut self, message: impl Into<P::Message>) {
        self.send_to(self.others(), message);
    }

    /// Sets a timer, in place of an earlier one of that name.
    pub fn set(&mut self, timer: P::Timer, after: Duration) {
        let number = self.timer_number(timer).unwrap_or_else(|| self.free_timer_number());
        self.timers[number] = Some(timer);
        self.out.set(number, self.now + after);
    }

    /// Sets a timer to a random time between `least` and `most`.
    pub fn set_within(&mut self, timer: P::Timer, least: Duration, most: Duration) {
        let after = least + self.up_to(most - least);
        self.set(timer, after);
    }

    /// Cancels a timer, if it is set.
    pub fn cancel(&mut self, timer: P::Timer) {
        if let Some(number) = self.timer_number(timer) {
            self.timers[number] = None;
            self.out.cancel(number);
        }
    }

    /// Writes the node's one record to its disk, before any later message leaves.
    pub fn save(&mut self, record: impl Any + Debug) {
        self.out.persist(Key::new(0, Bytes([0; 32])), Packet::new(record));
    }

    /// The record that was on the disk when the node started.
    pub fn saved<T: Any + Clone>(&self) -> Option<T> {
        self.disk.as_ref().map(Packet::open)
    }

    /// Tells a line of the story.
    pub fn say(&mut self, line: impl Into<String>) {
        if self.setup.is_traced {
            self.out.emit(Event::Say(line.into()));
        }
    }

    /// Tells the judge a fact.
    pub fn report(&mut self, fact: P::Fact) {
        self.out.emit(Event::Fact(Box::new(fact)));
    }

    /// Marks a moment. If the node crashes at it, what follows in the handler does not happen.
    pub fn moment(&mut self, name: &'static str) {
        assert!(
            self.setup.classic.moments.contains(&name),
            "the classic must list the moment {name}"
        );
        self.out.emit(Event::Moment(name));
    }

    /// The number of a timer that is set.
    fn timer_number(&self, timer: P::Timer) -> Option<usize> {
        self.timers.iter().position(|set| *set == Some(timer))
    }

    fn free_timer_number(&mut self) -> usize {
        if let Some(number) = self.timers.iter().position(Option::is_none) {
            return number;
        }
        self.timers.push(None);
        self.timers.len() - 1
    }
}
