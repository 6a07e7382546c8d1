//! The queue of a node's [`Worker`].

use std::collections::VecDeque;
use std::time::Duration;

use synod_machine::{Input, PeerId, Protocol, Time};

use crate::busy::Meter;
use crate::model::Worker;
use crate::peer_state::DelayedInput;

/// A worker handles one input at a time, in the order of their arrival.
pub(crate) struct WorkerQueue<P: Protocol> {
    pub(crate) times: Worker,
    /// The inputs that wait, each with the time that it takes.
    pub(crate) waiting: VecDeque<(DelayedInput<P>, Duration)>,
    is_busy: bool,
    /// The input that it is busy with, unless that was dropped.
    current: Option<DelayedInput<P>>,
    pub(super) meter: Meter,
}

impl<P: Protocol> WorkerQueue<P> {
    pub(super) fn new(times: Worker) -> Self {
        let waiting = VecDeque::new();
        Self { times, waiting, is_busy: false, current: None, meter: Meter::default() }
    }

    /// Begins with the oldest input and returns its time, unless the worker is busy or none waits.
    pub(super) fn begin(&mut self, now: Time) -> Option<Duration> {
        if self.is_busy {
            return None;
        }
        let (input, time) = self.waiting.pop_front()?;
        self.is_busy = true;
        self.current = Some(input);
        self.meter.add(now, now + time);
        Some(time)
    }

    /// Ends the work on the current input, and returns it.
    pub(crate) fn finish(&mut self) -> Option<DelayedInput<P>> {
        self.is_busy = false;
        self.current.take().map(|input| DelayedInput { has_passed_worker: true, ..input })
    }

    pub(crate) fn drop_messages_from(&mut self, sender: PeerId) {
        let is_dropped = |delayed: &DelayedInput<P>| {
            let Input::Message { from, .. } = &delayed.input else { return false };
            *from == sender
        };
        self.waiting.retain(|(delayed, _)| !is_dropped(delayed));
        self.current.take_if(|delayed| is_dropped(delayed));
    }

    /// Drops all inputs, after a crash.
    pub(super) fn clear(&mut self, now: Time) {
        self.waiting.clear();
        self.is_busy = false;
        self.current = None;
        self.meter.stop(now);
    }
}
