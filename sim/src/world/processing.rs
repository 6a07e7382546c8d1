//! The steps of nodes whose work is counted or takes time. [`crate::processors`] has the model.

use std::time::Duration;

use synod_machine::{Input, PeerId};

use super::World;
use crate::net::Action;
use crate::peer_state::DelayedInput;
use crate::processors::{Job, Processors};
use crate::{Experiment, Work};

impl<E: Experiment> World<E> {
    /// Queues an input for a node's processor, or handles it at once if the node's work is only
    /// counted.
    #[inline(never)]
    pub(super) fn step_on_processor(
        &mut self,
        peer: u32,
        input: Input<E::Protocol>,
        bytes: Option<u32>,
    ) {
        if !self.processors().is_timed(peer) {
            if self.work_on(peer, input, bytes, bytes).is_some() {
                self.process_effects(peer);
                self.net.schedule_timer_check(peer);
            }
        } else if self.net.is_up(PeerId(peer)) {
            let origin = self.net.recorder.as_mut().and_then(|recorder| recorder.take_delivered());
            self.queue_input(peer, DelayedInput { input, bytes, origin, has_passed_worker: false });
        }
    }

    /// Queues an input for the thread of a node's protocol.
    pub(super) fn queue_for_thread(&mut self, peer: u32, delayed: DelayedInput<E::Protocol>) {
        self.processors().threads[peer as usize].inbox.push_back(delayed);
        self.wake(peer);
    }

    /// Lets a node handle its timers as soon as it has a core.
    pub(super) fn queue_timers(&mut self, peer: u32) {
        self.processors().threads[peer as usize].is_timer_due = true;
        self.wake(peer);
    }

    /// Releases the effects of a node's step, and passes its core on.
    pub(super) fn finish_work(&mut self, peer: u32) {
        let effects = std::mem::take(&mut self.processors().threads[peer as usize].effects);
        effects.into_iter().for_each(|effect| self.out.add(effect));
        self.process_effects(peer);
        self.pass_core_on(Job::Step(peer));
    }

    /// Gives the core of a job that is done to the one that has waited longest.
    pub(super) fn pass_core_on(&mut self, job: Job) {
        match self.processors().release(job) {
            Some(Job::Commit(peer)) => self.begin_commit(peer),
            Some(Job::Step(peer)) => self.begin_work(peer),
            None => {}
        }
    }

    /// Begins a disk sync, after its commit if that takes time.
    pub(super) fn commit_and_sync(&mut self, peer: u32) {
        self.net.peer_states[peer as usize].meter.syncs += 1;
        if !self.commits_on_processor(peer) {
            self.net.schedule(self.net.now + self.net.disk_sync, peer, Action::SyncDone(peer));
        } else if self.processors().acquire(Job::Commit(peer)) {
            self.begin_commit(peer);
        }
    }

    fn commits_on_processor(&self, peer: u32) -> bool {
        !self.net.disk_sync.is_zero()
            && self.net.processors.as_ref().is_some_and(|all| all.is_timed(peer))
    }

    fn begin_commit(&mut self, peer: u32) {
        let records = self.net.peer_states[peer as usize].faults_mut().outbox.covered_writes();
        let now = self.net.now;
        let end = now + self.processors().spend_on_commit(peer, records);
        self.processors().threads[peer as usize].commit_meter.add(now, end);
        self.net.schedule(end, peer, Action::CommitDone(peer));
        self.net.schedule(end + self.net.disk_sync, peer, Action::SyncDone(peer));
    }

    /// Adds the work for the effects in `self.out` to `work`, and counts it. Returns the time of
    /// the step.
    pub(super) fn count_work(&mut self, peer: u32, mut work: Work) -> Duration {
        let protocol = self.net.protocol(PeerId(peer)).expect("the node has just made a step");
        let mut seen = Work::default();
        for effect in self.out.iter() {
            work += E::effect_work(protocol, effect);
            seen.count(effect);
        }
        if self.commits_on_processor(peer) {
            seen.records = 0;
        }
        work += seen;
        self.processors().spend(peer, &work)
    }

    fn wake(&mut self, peer: u32) {
        if self.processors().acquire(Job::Step(peer)) {
            self.begin_work(peer);
        }
    }

    /// Makes the next step of a node that has got a core: for a timer, or else for its oldest
    /// input.
    fn begin_work(&mut self, peer: u32) {
        let is_timer_due =
            std::mem::take(&mut self.processors().threads[peer as usize].is_timer_due);
        let time = if is_timer_due && self.handle_timer(peer) {
            Some(self.count_work(peer, Work::default()))
        } else {
            let next = self.processors().threads[peer as usize].inbox.pop_front();
            next.and_then(|delayed| self.work_on_delayed(peer, delayed))
        };
        let now = self.net.now;
        let end = now + time.unwrap_or_default();
        let effects = self.out.drain().collect();
        let thread = &mut self.processors().threads[peer as usize];
        thread.effects = effects;
        thread.step_meter.add(now, end);
        self.net.schedule_timer_check(peer);
        self.net.schedule(end, peer, Action::WorkDone(peer));
    }

    /// Like [`work_on`](Self::work_on), for an input that has waited.
    fn work_on_delayed(
        &mut self,
        peer: u32,
        delayed: DelayedInput<E::Protocol>,
    ) -> Option<Duration> {
        let state = &mut self.net.peer_states[peer as usize];
        if state.is_paused() {
            state.faults_mut().delayed_inputs.push_back(delayed);
            return None;
        }
        let DelayedInput { input, bytes, origin, has_passed_worker } = delayed;
        if let Some(recorder) = &mut self.net.recorder {
            recorder.restore_delivered(origin);
        }
        self.work_on(peer, input, bytes, bytes.filter(|_| !has_passed_worker))
    }

    /// Passes an input to a node and counts the work. Returns its time, or `None` if the node is
    /// down or paused. `unhashed` is the length of a message that no worker has hashed.
    fn work_on(
        &mut self,
        peer: u32,
        input: Input<E::Protocol>,
        bytes: Option<u32>,
        unhashed: Option<u32>,
    ) -> Option<Duration> {
        let mut work = E::input_work(self.net.protocol(PeerId(peer))?, &input);
        work.messages += u64::from(bytes.is_some());
        work.bytes += unhashed.map_or(0, u64::from);
        self.handle_input(peer, input, bytes).then(|| self.count_work(peer, work))
    }

    pub(super) fn processors(&mut self) -> &mut Processors<E::Protocol> {
        self.net.processors.as_mut().expect("the work of nodes is counted")
    }
}
