//! [`World`]: the event loop. It takes the next event, lets the node handle it, and carries out the
//! effects.

mod processing;
mod syncing;
mod working;

use std::time::Duration;

use synod_machine::{Effect, Host, Input, Out, PeerId, Protocol, Time, Wire};

use crate::disk::{CommonWrites, RecentWrites};
use crate::net::{Action, EntryKind, Setup, encode_and_decode};
use crate::peer_state::DelayedInput;
use crate::queue::Entry;
use crate::trace::{TraceFilter, TraceRecorder, message_word, name_word};
use crate::{Experiment, Net, NetEvent, NetOf, Work};

/// Why [`World::run`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStatus {
    /// No more events are scheduled.
    Idle,
    /// The maximum number of events was processed. Another call continues the run. The latest
    /// [duplicates](Experiment::flooded_id) may not be counted yet.
    Paused,
    /// The experiment called [`Net::stop`].
    Stopped,
    /// All events up to the end time were processed, and later ones are scheduled.
    Until,
}

/// An experiment and its simulated network.
pub struct World<E: Experiment> {
    net: NetOf<E>,
    experiment: E,
    out: Out<E::Protocol>,
    recent_writes: RecentWrites<<E::Protocol as Protocol>::Record>,
    common_writes: CommonWrites<<E::Protocol as Protocol>::Record>,
    /// When the time last advanced by [`STALL_TIME`].
    advanced_at: Time,
    /// The number of events until then.
    events_at_advance: u64,
    /// See [`STALL_EVENTS_MAX`].
    stall_events_max: u64,
}

/// The time that must pass within [`STALL_EVENTS_MAX`] events.
const STALL_TIME: Duration = Duration::from_millis(1);
/// A simulation whose time advances by less than [`STALL_TIME`] in this many events will never end.
/// The nodes answer each other without delay, for example. With ten million nodes, each still has a
/// hundred events in a millisecond.
const STALL_EVENTS_MAX: u64 = 1 << 30;
/// The number of events between two checks of whether the time advances.
const EVENTS_PER_CHECK: u64 = 1 << 20;
/// A node that handles more timers than this at one moment sets them to the present again and
/// again.
const TIMERS_PER_MOMENT_MAX: u64 = 1 << 20;

impl<E: Experiment> World<E> {
    /// Creates a world at time zero. All nodes are down and nothing is scheduled.
    pub fn new(setup: Setup, experiment: E) -> Self {
        Self {
            net: Net::new(setup),
            experiment,
            out: Out::new(),
            recent_writes: RecentWrites::new(),
            common_writes: CommonWrites::new(),
            advanced_at: Time::ZERO,
            events_at_advance: 0,
            stall_events_max: STALL_EVENTS_MAX,
        }
    }

    /// The network.
    pub const fn net(&self) -> &NetOf<E> {
        &self.net
    }

    /// The network, for changes between two calls of [`run`](Self::run).
    pub const fn net_mut(&mut self) -> &mut NetOf<E> {
        &mut self.net
    }

    /// The experiment.
    pub const fn experiment(&self) -> &E {
        &self.experiment
    }

    /// The experiment and the network, for changes between two calls of [`run`](Self::run).
    pub const fn parts_mut(&mut self) -> (&mut E, &mut NetOf<E>) {
        (&mut self.experiment, &mut self.net)
    }

    /// Starts to record a trace.
    ///
    /// # Panics
    ///
    /// If [`TraceFilter::check`] fails. Call it first if the filter comes from a user.
    pub fn record(&mut self, filter: TraceFilter) {
        let peers = self.net.len();
        assert_eq!(filter.check(peers), Ok(()), "the trace filter must be valid");
        self.net.deliver_duplicates();
        self.net.recorder = Some(Box::new(TraceRecorder::new(filter, peers)));
    }

    /// The trace, if [`record`](Self::record) was called.
    pub fn recorder(&self) -> Option<&TraceRecorder> {
        self.net.recorder()
    }

    /// The reason that the experiment gave to [`Net::stop`], if it stopped the run.
    pub fn stopped(&self) -> Option<&str> {
        self.net.stop_reason.as_deref()
    }

    /// Processes events up to and including the time `until`, but at most `events_max` events.
    ///
    /// # Panics
    ///
    /// If the simulation hardly advances in a billion events, or if a node fires a million timers
    /// at one moment. Such a simulation would never end.
    pub fn run(&mut self, until: Time, events_max: u64) -> RunStatus {
        let mut remaining = events_max;
        loop {
            let events = remaining.min(EVENTS_PER_CHECK);
            let status = self.run_events(until, events);
            self.check_advance();
            remaining -= events;
            if status != RunStatus::Paused || remaining == 0 {
                return status;
            }
        }
    }

    /// Lets the time pass in a network in which no event is scheduled.
    ///
    /// # Panics
    ///
    /// If an event is scheduled.
    pub fn idle_until(&mut self, until: Time) {
        assert_eq!(self.net.scheduled(), 0, "time must not pass a scheduled event");
        self.net.now = self.net.now.max(until);
    }

    fn check_advance(&mut self) {
        let events = self.net.stats.events;
        let now = self.net.now;
        if now.since(self.advanced_at) >= STALL_TIME {
            self.advanced_at = now;
            self.events_at_advance = events;
        }
        let stalled = events - self.events_at_advance;
        assert!(
            stalled <= self.stall_events_max,
            "the simulation stands still at {now}, after {stalled} events"
        );
    }

    fn run_events(&mut self, until: Time, events_max: u64) -> RunStatus {
        for _ in 0..events_max {
            if self.net.stop_reason.is_some() {
                return RunStatus::Stopped;
            }
            let Some(entry) = self.net.pop(until) else {
                self.net.count_duplicates_until(until);
                let is_idle = self.net.scheduled() == 0;
                // If later events are scheduled, the time advances to `until`. Otherwise it stays
                // the same.
                self.net.now = self.net.now.max(if is_idle { self.net.now } else { until });
                return if is_idle { RunStatus::Idle } else { RunStatus::Until };
            };
            self.net.look_ahead();
            self.process(entry);
        }
        if self.net.stop_reason.is_some() { RunStatus::Stopped } else { RunStatus::Paused }
    }

    #[inline(always)]
    fn process(&mut self, entry: Entry) {
        match EntryKind::unpack(entry.kind) {
            EntryKind::Action(index) => self.run_action(entry, index),
            EntryKind::Arrival(envelope) => self.net.arrive(entry, envelope),
            EntryKind::Delivery(envelope) => {
                if let Some((from, len)) = self.net.deliver(entry, envelope) {
                    self.step_with_message(entry.peer, from, envelope, len);
                }
            }
            EntryKind::Timer => self.fire_timers(entry),
        }
    }

    fn run_action(&mut self, entry: Entry, index: u32) {
        let first_sequence =
            self.net.peer_states.get(entry.peer as usize).map_or(0, |state| state.first_sequence);
        let is_stale = entry.sequence < first_sequence;
        match self.net.actions.remove(index) {
            Action::Alarm(alarm) => {
                self.net.digest.step(entry.at, entry.sequence, entry.peer, name_word("alarm"));
                self.experiment.on_alarm(&mut self.net, alarm);
            }
            Action::Command { peer, command } => {
                if let Some(waiting) = self.net.unstarted.get_mut(&peer) {
                    waiting.push(command);
                } else if is_stale || !self.net.is_up(PeerId(peer)) {
                    self.net.stats.commands_dropped += 1;
                } else {
                    self.step(peer, Input::Command(command), None);
                }
            }
            Action::CommitDone(peer) => self.pass_core_on(crate::processors::Job::Commit(peer)),
            Action::Connection { peer, other } => self.report_connection(peer, other),
            Action::LinkTimer(link) => self.net.on_link_timer(link),
            Action::Resume(peer) => {
                if !is_stale {
                    self.resume(peer);
                }
            }
            Action::Start(peer) => self.start(peer),
            Action::SyncDone(peer) => {
                if !is_stale {
                    self.finish_sync(peer);
                }
            }
            Action::WindowTimer(connection) => self.net.flush(connection),
            Action::WorkDone(peer) => self.finish_work(peer),
            Action::WorkerDone(peer) => {
                if !is_stale {
                    self.finish_batch(peer);
                }
            }
        }
    }

    // A processor cannot forward narrow stores to a wider load: it waits until the stores have
    // reached the cache. Copying a message right after its fields were written is therefore slow
    // (docs/decisions/0007-simulator.md). To avoid such copies, an input with a message is built
    // only where it is passed on, `release` is not inlined, and messages that have just arrived
    // have a function of their own, `step_with_message`. All other inputs, including messages that
    // were delayed by a pause, go through `step`.

    /// Lets a node handle a message that has just arrived. `bytes` is its encoded length.
    #[inline(never)]
    fn step_with_message(&mut self, peer: u32, from: PeerId, envelope: u32, bytes: u32) {
        let message = self.net.take(envelope);
        if self.net.processors.is_some() {
            return self.step_on_processor(peer, Input::Message { from, message }, Some(bytes));
        }
        let state = &mut self.net.peer_states[peer as usize];
        let Some(host) = &mut state.host else { return };
        let mut now = self.net.now;
        if let Some(faults) = &mut state.faults {
            if faults.is_paused {
                return self.delay_input(peer, Input::Message { from, message }, Some(bytes));
            }
            now = faults.clock.at(now);
        }
        self.net.digest.step(
            self.net.now,
            self.net.sequence,
            peer,
            message_word(message.kind(), from, bytes),
        );
        if let Some(recorder) = &mut self.net.recorder {
            recorder.received(self.net.now, peer, from, &message, bytes);
        }
        self.net.stats.steps += 1;
        state.traffic.received.add(1, u64::from(bytes));
        self.net.meter.on_received(peer, || message.kind());
        let input = Input::Message { from, message };
        if let Some(observer) = &mut self.net.observer {
            observer.notify(self.net.now, NetEvent::Input(PeerId(peer), &input, bytes));
        }
        host.step_with_len(now, input, Some(bytes), &mut self.out, &mut self.net.counters);
        if let Some(observer) = &mut self.net.observer {
            observer.notify(self.net.now, NetEvent::State(PeerId(peer), host.protocol()));
        }
        self.net.count_step(peer, &self.out);
        self.process_effects(peer);
        self.net.schedule_timer_check(peer);
    }

    /// Lets a node handle any other input. For a message that was delayed by a pause, `bytes` is
    /// its encoded length.
    #[inline(never)]
    fn step(&mut self, peer: u32, input: Input<E::Protocol>, bytes: Option<u32>) {
        if self.net.processors.is_some() {
            return self.step_on_processor(peer, input, bytes);
        }
        if self.handle_input(peer, input, bytes) {
            self.process_effects(peer);
            self.net.schedule_timer_check(peer);
        }
    }

    /// Passes an input to a node, and leaves the effects in `self.out`. Returns `false` if the node
    /// is down or paused.
    #[inline]
    fn handle_input(&mut self, peer: u32, input: Input<E::Protocol>, bytes: Option<u32>) -> bool {
        let state = &mut self.net.peer_states[peer as usize];
        let Some(host) = &mut state.host else { return false };
        let mut now = self.net.now;
        if let Some(faults) = &mut state.faults {
            if faults.is_paused {
                self.delay_input(peer, input, bytes);
                return false;
            }
            now = faults.clock.at(now);
        }
        self.net.digest.step(self.net.now, self.net.sequence, peer, input_word(&input, bytes));
        if let Some(recorder) = &mut self.net.recorder {
            recorder.step(self.net.now, peer, &input, bytes.unwrap_or_default());
        }
        self.net.stats.steps += 1;
        if let Some(bytes) = bytes {
            state.traffic.received.add(1, u64::from(bytes));
        }
        if let Input::Message { message, .. } = &input {
            self.net.meter.on_received(peer, || message.kind());
        }
        if let Some(observer) = &mut self.net.observer {
            observer.notify(
                self.net.now,
                NetEvent::Input(PeerId(peer), &input, bytes.unwrap_or_default()),
            );
        }
        host.step_with_len(now, input, bytes, &mut self.out, &mut self.net.counters);
        if let Some(observer) = &mut self.net.observer {
            observer.notify(self.net.now, NetEvent::State(PeerId(peer), host.protocol()));
        }
        self.net.count_step(peer, &self.out);
        true
    }

    /// Stores an input until its paused receiver resumes.
    fn delay_input(&mut self, peer: u32, input: Input<E::Protocol>, bytes: Option<u32>) {
        let origin = self.net.recorder.as_mut().and_then(|recorder| recorder.take_delivered());
        self.net.peer_states[peer as usize].faults_mut().delayed_inputs.push_back(DelayedInput {
            input,
            bytes,
            origin,
            has_passed_worker: false,
        });
    }

    /// Lets a node handle all its timers that are due.
    #[inline]
    fn fire_timers(&mut self, entry: Entry) {
        let state = &mut self.net.peer_states[entry.peer as usize];
        // Skip a check that was replaced by another one or was scheduled before the node's last
        // start.
        if state.timer_check_at != entry.at || entry.sequence < state.first_sequence {
            return;
        }
        if state.is_paused() {
            return;
        }
        state.timer_check_at = Time::MAX;
        if self.net.processors.as_ref().is_some_and(|processors| processors.is_timed(entry.peer)) {
            return self.queue_timers(entry.peer);
        }
        let mut fired = 0;
        while self.handle_timer(entry.peer) {
            fired += 1;
            assert!(
                fired < TIMERS_PER_MOMENT_MAX,
                "node {} sets timers to the present again and again",
                entry.peer
            );
            if self.net.processors.is_some() {
                self.count_work(entry.peer, Work::default());
            }
            self.process_effects(entry.peer);
        }
        self.net.schedule_timer_check(entry.peer);
    }

    /// Passes the first timer that is due to a node, and leaves the effects in `self.out`. Returns
    /// `false` if none is due, or if the node is down or paused.
    #[inline]
    fn handle_timer(&mut self, peer: u32) -> bool {
        let state = &mut self.net.peer_states[peer as usize];
        let clock = state.clock();
        let is_paused = state.is_paused();
        let Some(host) = state.host.as_mut().filter(|_| !is_paused) else { return false };
        let now = clock.at(self.net.now);
        let Some(timer) = host.pop_due(now) else { return false };
        host.step_with_counters(now, Input::Timer(timer), &mut self.out, &mut self.net.counters);
        if let Some(observer) = &mut self.net.observer {
            observer.notify(self.net.now, NetEvent::State(PeerId(peer), host.protocol()));
        }
        self.net.count_step(peer, &self.out);
        self.net.stats.steps += 1;
        self.net.digest.step(self.net.now, self.net.sequence, peer, name_word("timer"));
        if let Some(recorder) = &mut self.net.recorder {
            recorder.step::<E::Protocol>(self.net.now, peer, &Input::Timer(timer), 0);
        }
        self.net.notify(NetEvent::Input(PeerId(peer), &Input::Timer(timer), 0));
        true
    }

    fn start(&mut self, peer: u32) {
        let id = PeerId(peer);
        if self.net.is_up(id) {
            return;
        }
        let records = self.net.peer_states[peer as usize].disk.hot();
        let protocol = self.experiment.restore(&self.net, id, records);
        self.net.digest.step(self.net.now, self.net.sequence, peer, name_word("start"));
        if let Some(recorder) = &mut self.net.recorder {
            recorder.started(self.net.now, peer);
        }
        self.net.notify(NetEvent::Started(id));
        self.net.stats.starts += 1;
        let waiting = self.net.unstarted.remove(&peer);
        // What was scheduled for an earlier life of the node is stale.
        let first_sequence = if waiting.is_some() { 0 } else { self.net.queue.next_sequence() };
        let state = &mut self.net.peer_states[peer as usize];
        state.first_sequence = first_sequence;
        state.timer_check_at = Time::MAX;
        let now = state.clock().at(self.net.now);
        state.host =
            Some(Host::start_with_counters(protocol, now, &mut self.out, &mut self.net.counters));
        self.net.count_step(peer, &self.out);
        self.process_effects(peer);
        self.net.schedule_timer_check(peer);
        self.experiment.on_start(&mut self.net, id);
        if self.net.is_up(id) {
            self.net.open_all(peer);
        }
        waiting
            .into_iter()
            .flatten()
            .for_each(|command| self.net.command(self.net.now, id, command));
    }

    /// Reports to a node how its connection to `other` has changed since the last report.
    fn report_connection(&mut self, peer: u32, other: u32) {
        let state = &mut self.net.peer_states[peer as usize];
        if state.host.is_none() {
            return;
        }
        let Some(link) = state.link_mut(other) else { return };
        let last_reported = link.reported;
        let current = link.connection();
        link.reported = current;
        if last_reported == current {
            return;
        }
        if last_reported.is_some() {
            self.step(peer, Input::PeerDown(PeerId(other)), None);
            self.experiment.on_disconnected(&mut self.net, PeerId(peer), PeerId(other));
        }
        if current.is_some() {
            self.step(peer, Input::PeerUp(PeerId(other)), None);
            self.experiment.on_connected(&mut self.net, PeerId(peer), PeerId(other));
        }
    }

    fn resume(&mut self, peer: u32) {
        let Some(faults) = &mut self.net.peer_states[peer as usize].faults else { return };
        if !std::mem::take(&mut faults.is_resuming) {
            return;
        }
        faults.is_paused = false;
        let synced = std::mem::take(&mut faults.synced_effects);
        self.release_synced(peer, synced);
        let mut inputs =
            self.net.peer_states[peer as usize].faults_mut().delayed_inputs.split_off(0);
        // Inputs that still wait for the processor have arrived later.
        self.net
            .processors
            .iter_mut()
            .for_each(|processors| inputs.append(&mut processors.threads[peer as usize].inbox));
        for delayed in inputs {
            if delayed.has_passed_worker {
                self.queue_for_thread(peer, delayed);
                continue;
            }
            if let Some(recorder) = &mut self.net.recorder {
                recorder.restore_delivered(delayed.origin);
            }
            self.step(peer, delayed.input, delayed.bytes);
        }
        self.wake_worker(peer);
        self.net.peer_states[peer as usize].timer_check_at = Time::MAX;
        self.net.schedule_timer_check(peer);
    }

    /// Releases the effects of a step, or stores them until the disk has synced the writes before
    /// them.
    #[inline]
    fn process_effects(&mut self, peer: u32) {
        let mut out = std::mem::take(&mut self.out);
        if self.net.disk_sync > Duration::ZERO {
            self.release_or_sync(peer, &mut out);
        } else {
            out.reverse();
            while !out.is_empty() {
                let effect = out.take_last();
                self.release(peer, effect);
            }
        }
        self.out = out;
    }

    /// Carries out one effect, unless the node has crashed since the step.
    #[inline(never)]
    fn release(&mut self, peer: u32, effect: Effect<E::Protocol>) {
        let state = &mut self.net.peer_states[peer as usize];
        if state.host.is_none() {
            return;
        }
        if let Some(observer) = &mut self.net.observer {
            observer.notify(self.net.now, NetEvent::Effect(PeerId(peer), &effect));
        }
        match effect {
            Effect::Broadcast { to, message } => {
                self.before_send(PeerId(peer), &to, &message);
                let flooded_id = self.experiment.flooded_id(&message);
                self.net.broadcast(peer, to, message, flooded_id);
            }
            Effect::Emit(event) => self.experiment.on_event(&mut self.net, PeerId(peer), event),
            Effect::Forget(key) if E::is_common_key(&key) => {
                self.common_writes.write(&mut state.disk, key, None, E::is_same_record);
            }
            Effect::Forget(_) => state.write(effect),
            Effect::Persist { key, record } => {
                let record = if self.net.codec { encode_and_decode(&record) } else { record };
                self.experiment.on_persist(&self.net, PeerId(peer), &record);
                let state = &mut self.net.peer_states[peer as usize];
                if E::is_common_key(&key) {
                    self.common_writes.write(&mut state.disk, key, Some(record), E::is_same_record);
                } else {
                    self.recent_writes.put(&mut state.disk, key, record, E::is_same_record);
                }
            }
            Effect::Reject { peer: sender, reason } => {
                self.experiment.on_reject(&mut self.net, PeerId(peer), sender, reason);
            }
            Effect::Send { to, message } => {
                self.before_send(PeerId(peer), &[to], &message);
                self.net.transmit(peer, &[to], message, None);
            }
            Effect::Cancel(_) | Effect::Set { .. } => unreachable!("`Host` keeps the timers"),
        }
    }

    #[inline]
    fn before_send(
        &mut self,
        peer: PeerId,
        to: &[PeerId],
        message: &<E::Protocol as Protocol>::Message,
    ) {
        self.experiment.on_send(peer, to, message);
        if self.net.has_faults {
            self.net.lost_to = self.experiment.lost_to(&self.net, peer, message);
        }
    }
}

/// What an input adds to the digest of the run.
fn input_word<P: Protocol>(input: &Input<P>, bytes: Option<u32>) -> u64 {
    match input {
        Input::Command(_) => name_word("command"),
        Input::Message { from, message } => message_word(
            message.kind(),
            *from,
            bytes.unwrap_or_else(|| message.encoded_len() as u32),
        ),
        Input::PeerDown(peer) => name_word("down") ^ u64::from(peer.0) << 32,
        Input::PeerUp(peer) => name_word("up") ^ u64::from(peer.0) << 32,
        Input::Timer(_) => name_word("timer"),
    }
}

#[cfg(test)]
mod tests;
