//! [`Host`]: the part that all hosts share. It runs one protocol, with its timers and counters, and
//! does no I/O.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::counters;
use crate::{Counters, Effect, Input, Out, Protocol, Reject, Time, Wire};

/// Runs one protocol: keeps its timers, counts its messages and checks its invariants after every
/// step.
///
/// The caller passes inputs to the host and carries out the effects that come back.
///
/// A host owns no buffer for effects, so that a simulator's 100,000 hosts can share one buffer. The
/// fields that every step reads come first in memory.
#[repr(C)]
pub struct Host<P: Protocol> {
    now: Time,
    timers: Timers<P::Timer>,
    protocol: P,
    /// `None` if the caller passes in counters that several hosts share.
    counters: Option<Box<Counters>>,
}

impl<P: Protocol> Host<P> {
    /// Starts the protocol at `now` and passes its first effects to `release`, in order.
    pub fn start(protocol: P, now: Time, release: impl FnMut(Effect<P>)) -> Self {
        let mut out = Out::new();
        let host = Self::start_into(protocol, now, &mut out);
        out.drain().for_each(release);
        host
    }

    /// Like [`start`](Self::start), but leaves the effects in `out`, which must be empty.
    pub fn start_into(protocol: P, now: Time, out: &mut Out<P>) -> Self {
        let mut counters = Box::<Counters>::default();
        let mut host = Self::start_with_counters(protocol, now, out, &mut counters);
        host.counters = Some(counters);
        host
    }

    /// Like [`start_into`](Self::start_into), but counts in `counters`, which several hosts may
    /// share.
    pub fn start_with_counters(
        protocol: P,
        now: Time,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) -> Self {
        let mut host = Self { protocol, now, timers: Timers::new(), counters: None };
        host.protocol.start(now, out);
        host.finish_step(out, counters);
        host
    }

    /// Lets the protocol handle one input and passes its effects to `release`, in order.
    ///
    /// `Set` and `Cancel` are not passed on, because the host keeps the timers. If `now` is earlier
    /// than in the last step, the last step's time is used, so that a protocol never sees time run
    /// backwards.
    pub fn step(&mut self, now: Time, input: Input<P>, release: impl FnMut(Effect<P>)) {
        let mut out = Out::new();
        self.step_into(now, input, &mut out);
        out.drain().for_each(release);
    }

    /// Like [`step`](Self::step), but leaves the effects in `out`, which must be empty.
    pub fn step_into(&mut self, now: Time, input: Input<P>, out: &mut Out<P>) {
        let mut counters = self.counters.take().unwrap_or_default();
        self.step_with_counters(now, input, out, &mut counters);
        self.counters = Some(counters);
    }

    /// Like [`step_into`](Self::step_into), but counts in `counters`, which several hosts may
    /// share.
    pub fn step_with_counters(
        &mut self,
        now: Time,
        input: Input<P>,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) {
        self.step_with_len(now, input, None, out, counters);
    }

    /// Like [`step_with_counters`](Self::step_with_counters), for a caller that may know the
    /// encoded length of the message, in bytes. With `None`, the host computes it.
    #[inline(never)]
    pub fn step_with_len(
        &mut self,
        now: Time,
        input: Input<P>,
        encoded_len: Option<u32>,
        out: &mut Out<P>,
        counters: &mut Counters,
    ) {
        self.now = self.now.max(now);
        counters.steps += 1;
        if let Input::Message { message, .. } = &input {
            let len =
                encoded_len.map_or_else(|| self.protocol.weighed_len(message), |len| len as usize);
            counters.traffic.count_received(message.kind(), len);
        }
        self.protocol.handle(self.now, input, out);
        self.finish_step(out, counters);
    }

    /// Runs a step for each timer that is due at `now`, earliest first.
    pub fn fire(&mut self, now: Time, mut release: impl FnMut(Effect<P>)) {
        let mut out = Out::new();
        while let Some(timer) = self.pop_due(now) {
            self.step_into(now, Input::Timer(timer), &mut out);
            out.drain().for_each(&mut release);
        }
    }

    /// Removes and returns the first timer that is due at `now`. The caller must run a step with
    /// it.
    pub fn pop_due(&mut self, now: Time) -> Option<P::Timer> {
        self.timers.pop_due(now.max(self.now))
    }

    /// The earliest deadline of all timers, if any timer is set.
    pub fn next_deadline(&self) -> Option<Time> {
        self.timers.next.map(|(at, _)| at)
    }

    /// The deadline of a timer, if it is set.
    pub fn deadline(&self, timer: P::Timer) -> Option<Time> {
        let mut timers = self.timers.next.iter().chain(&self.timers.later);
        timers.find(|(_, set)| *set == timer).map(|(at, _)| *at)
    }

    /// The time of the last step. It is later than the host's clock if that was set back.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// The protocol.
    pub const fn protocol(&self) -> &P {
        &self.protocol
    }

    /// This host's own counters. Steps that were counted in shared counters are not included.
    pub fn counters(&self) -> &Counters {
        self.counters.as_deref().unwrap_or(&counters::EMPTY)
    }

    /// The cache lines of the timers, for a host that prefetches.
    pub fn timer_memory(&self) -> impl Iterator<Item = *const u8> {
        crate::cache_lines(&self.timers.later)
    }

    /// Counts a mistake of a peer that the protocol does not see, such as bytes that do not decode
    /// to a message.
    pub fn count_reject(&mut self, reason: Reject) {
        self.counters.get_or_insert_default().count_reject(reason);
    }

    /// Checks the invariants, counts sent messages and rejects, and moves the timer effects from
    /// `out` to the timers.
    fn finish_step(&mut self, out: &mut Out<P>, counters: &mut Counters) {
        self.protocol.check();
        let Self { protocol, timers, .. } = self;
        out.retain(|effect| {
            match effect {
                Effect::Set { timer, at } => {
                    timers.set(*timer, *at);
                    return false;
                }
                Effect::Cancel(timer) => {
                    timers.cancel(*timer);
                    return false;
                }
                Effect::Broadcast { to, message } => {
                    counters.traffic.count_sent(
                        message.kind(),
                        to.len(),
                        protocol.weighed_len(message),
                    );
                }
                Effect::Send { message, .. } => {
                    counters.traffic.count_sent(message.kind(), 1, protocol.weighed_len(message))
                }
                Effect::Reject { reason, .. } => counters.count_reject(*reason),
                Effect::Emit(_) | Effect::Forget(_) | Effect::Persist { .. } => {}
            }
            true
        });
    }
}

/// Pending timers. Most hosts have at most one, so the earliest timer is stored without an
/// allocation.
struct Timers<T> {
    next: Option<(Time, T)>,
    /// The other timers, latest first.
    later: Vec<(Time, T)>,
}

impl<T: Copy + Ord> Timers<T> {
    const fn new() -> Self {
        Self { next: None, later: Vec::new() }
    }

    #[inline]
    fn set(&mut self, timer: T, at: Time) {
        self.cancel(timer);
        let mut entry = (at, timer);
        if self.next.is_none_or(|next| entry < next) {
            let Some(next) = self.next.replace(entry) else { return };
            entry = next;
        }
        let index = self.later.partition_point(|later| *later > entry);
        if self.later.len() == self.later.capacity() {
            self.later.reserve_exact(1);
        }
        self.later.insert(index, entry);
    }

    fn cancel(&mut self, timer: T) {
        if self.next.is_some_and(|(_, next)| next == timer) {
            self.next = self.later.pop();
        } else if let Some(index) = self.later.iter().position(|(_, later)| *later == timer) {
            self.later.remove(index);
        }
    }

    fn pop_due(&mut self, now: Time) -> Option<T> {
        let (_, timer) = self.next.filter(|(at, _)| *at <= now)?;
        self.next = self.later.pop();
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;
    use alloc::vec::Vec;
    use core::time::Duration;
    use std::format;
    use std::string::String;

    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::{Key, MessageCount, PeerId, Traffic};

    /// A protocol that does what its commands say and logs its inputs.
    #[derive(Debug, Default)]
    struct Scripted {
        log: Vec<String>,
        broken: bool,
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Number(u64);

    impl Wire for Number {
        const BYTES_MAX: usize = 9;

        fn kind(&self) -> &'static str {
            if self.0 == 0 { "zero" } else { "number" }
        }
    }

    #[derive(Clone, Debug)]
    enum Action {
        Break,
        Broadcast(Vec<PeerId>, u64),
        Cancel(char),
        Reject,
        Set(char, u64),
    }

    impl Protocol for Scripted {
        type Params = ();
        type Message = Number;
        type Timer = char;
        type Command = Vec<Action>;
        type Event = &'static str;
        type Record = Number;

        fn restore((): (), _: impl Iterator<Item = (Key, Number)>) -> Self {
            Self::default()
        }

        fn start(&mut self, now: Time, out: &mut Out<Self>) {
            out.set('s', now + Duration::from_secs(1));
            out.emit("started");
        }

        fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
            self.log.push(format!("{} {input:?}", now.as_millis() / 1_000));
            let Input::Command(actions) = input else { return };
            for action in actions {
                match action {
                    Action::Break => self.broken = true,
                    Action::Broadcast(to, number) => out.broadcast(to, Number(number)),
                    Action::Cancel(timer) => out.cancel(timer),
                    Action::Reject => out.reject(PeerId(1), Reject::Malformed),
                    Action::Set(timer, secs) => out.set(timer, Time::from_secs(secs)),
                }
            }
        }

        fn check(&self) {
            assert!(!self.broken, "the invariant must hold");
        }
    }

    fn host() -> Host<Scripted> {
        Host::start(Scripted::default(), Time::from_secs(10), |_| {})
    }

    /// Runs the actions in one step and returns the released effects.
    fn command(host: &mut Host<Scripted>, actions: Vec<Action>) -> Vec<String> {
        let mut released = vec![];
        host.step(Time::ZERO, Input::Command(actions), |effect| {
            released.push(format!("{effect:?}"))
        });
        host.protocol.log.clear();
        released
    }

    /// Fires the timers that are due at `secs` and returns the inputs that the protocol logged.
    fn fire(host: &mut Host<Scripted>, secs: u64) -> Vec<String> {
        host.fire(Time::from_secs(secs), |_| {});
        core::mem::take(&mut host.protocol.log)
    }

    #[test]
    fn starting_releases_effects_and_sets_timers() {
        let mut released = vec![];
        let host = Host::start(Scripted::default(), Time::from_secs(10), |effect| {
            released.push(format!("{effect:?}"))
        });
        assert_eq!(released, ["emit \"started\""]);
        assert_eq!(host.next_deadline(), Some(Time::from_secs(11)));
        assert_eq!((host.deadline('s'), host.deadline('t')), (Some(Time::from_secs(11)), None));
        assert_eq!(host.counters().steps, 0);
    }

    #[test]
    fn timers_fire_once_ordered_by_deadline_and_then_by_name() {
        let mut host = host();
        command(&mut host, vec![Action::Set('c', 13), Action::Set('b', 12), Action::Set('a', 13)]);
        assert_eq!(host.next_deadline(), Some(Time::from_secs(11)));
        assert!(fire(&mut host, 10).is_empty());
        assert_eq!(fire(&mut host, 12), ["12 timer 's'", "12 timer 'b'"]);
        assert_eq!(fire(&mut host, 20), ["20 timer 'a'", "20 timer 'c'"]);
        assert_eq!(host.next_deadline(), None);
        assert!(fire(&mut host, 99).is_empty());
    }

    #[test]
    fn setting_a_timer_again_replaces_its_deadline_and_a_cancelled_timer_never_fires() {
        let mut host = host();
        let actions = vec![
            Action::Set('s', 15),
            Action::Set('a', 12),
            Action::Set('a', 14),
            Action::Cancel('x'),
        ];
        command(&mut host, actions);
        assert_eq!(host.next_deadline(), Some(Time::from_secs(14)));
        assert!(fire(&mut host, 13).is_empty());
        command(&mut host, vec![Action::Cancel('a'), Action::Cancel('a')]);
        assert_eq!(fire(&mut host, 30), ["30 timer 's'"]);
        command(&mut host, vec![Action::Set('s', 31), Action::Cancel('s'), Action::Set('s', 32)]);
        assert_eq!(host.next_deadline(), Some(Time::from_secs(32)));
    }

    #[test]
    fn time_never_runs_backwards() {
        let mut host = host();
        host.step(Time::from_secs(20), Input::PeerUp(PeerId(1)), |_| {});
        host.step(Time::from_secs(5), Input::PeerDown(PeerId(1)), |_| {});
        assert_eq!(host.protocol().log, ["20 p1 is up", "20 p1 is down"]);
        host.protocol.log.clear();
        assert_eq!(
            fire(&mut host, 5),
            ["20 timer 's'"],
            "the timer must fire at the latest time seen"
        );
    }

    #[test]
    fn messages_are_counted_by_kind_and_a_broadcast_once_per_receiver() {
        let mut host = host();
        let all = vec![PeerId(1), PeerId(2), PeerId(3)];
        let actions = vec![
            Action::Broadcast(all, 300),
            Action::Broadcast(vec![], 5),
            Action::Broadcast(vec![PeerId(1)], 0),
            Action::Reject,
        ];
        let released = command(&mut host, actions);
        let expected = [
            "broadcast to [p1, p2, p3]: Number(300)",
            "broadcast to [p1]: Number(0)",
            "reject p1: malformed",
        ];
        assert_eq!(released, expected);
        host.step(Time::ZERO, Input::Message { from: PeerId(1), message: Number(7) }, |_| {});
        host.count_reject(Reject::Oversized);
        let counters = host.counters();
        let none = MessageCount::default();
        let one = MessageCount { messages: 1, bytes: 1 };
        let number =
            Traffic { kind: "number", sent: MessageCount { messages: 3, bytes: 9 }, received: one };
        let zero = Traffic { kind: "zero", sent: one, received: none };
        assert_eq!(counters.traffic.by_kind(), [number, zero]);
        assert_eq!(counters.traffic.of("number"), number);
        assert_eq!(
            counters.traffic.of("other"),
            Traffic { kind: "other", sent: none, received: none }
        );
        assert_eq!(
            counters.rejects,
            BTreeMap::from([(Reject::Malformed, 1), (Reject::Oversized, 1)])
        );
        assert_eq!(counters.steps, 2);
    }

    #[test]
    #[should_panic(expected = "the invariant must hold")]
    fn invariants_are_checked_before_effects_are_released() {
        let mut host = host();
        host.step(Time::ZERO, Input::Command(vec![Action::Reject, Action::Break]), |effect| {
            panic!("{effect:?} was released although the invariant is broken")
        });
    }
}
