//! Processors in virtual time: the work of a step, the queue of each peer, and the cores that peers
//! wait for.
//!
//! A peer that has a core handles one input. The effects of that step are released when its time
//! has passed, and the core goes to the peer that has waited longest. Queues have no bound, so an
//! overloaded peer falls behind and drops nothing. With a disk that syncs, a peer's commits wait
//! for cores too, beside its steps, as a node's disk thread does.

mod worker;

use std::collections::VecDeque;
use std::ops::AddAssign;
use std::time::Duration;

use synod_machine::{Effect, Protocol, Time};

use self::worker::WorkerQueue;
use crate::Net;
use crate::busy::{BusyTimes, Meter, Resource};
use crate::model::{Place, Processor};
use crate::peer_state::DelayedInput;

/// The work of a step, or of a part of it. [`Processor`] has the time of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Work {
    /// Signatures that are checked, at the price of one in a large batch.
    pub verified: u64,
    /// Signatures that are checked alone.
    pub verified_singly: u64,
    /// What further checks cost, in the unit of `verified`.
    pub unbatched: u64,
    /// Aggregate signatures that are checked.
    pub aggregates: u64,
    /// Signatures that are made.
    pub signed: u64,
    /// Transactions that are executed.
    pub executed: u64,
    /// Requests of clients.
    pub requests: u64,
    /// Bytes that have arrived.
    pub(crate) bytes: u64,
    /// Messages that are sent or received. The simulator adds those that it sees.
    pub messages: u64,
    /// Records that are written or deleted. The simulator adds those that it sees.
    pub records: u64,
    /// Transactions of the store.
    pub(crate) commits: u64,
}

impl AddAssign for Work {
    fn add_assign(&mut self, other: Self) {
        self.verified += other.verified;
        self.verified_singly += other.verified_singly;
        self.unbatched += other.unbatched;
        self.aggregates += other.aggregates;
        self.signed += other.signed;
        self.executed += other.executed;
        self.requests += other.requests;
        self.bytes += other.bytes;
        self.messages += other.messages;
        self.records += other.records;
        self.commits += other.commits;
    }
}

impl Work {
    /// Adds the messages and records of an effect.
    pub(crate) fn count<P: Protocol>(&mut self, effect: &Effect<P>) {
        match effect {
            Effect::Broadcast { to, .. } => self.messages += to.len() as u64,
            Effect::Send { .. } => self.messages += 1,
            Effect::Forget(_) | Effect::Persist { .. } => self.records += 1,
            Effect::Cancel(_) | Effect::Emit(_) | Effect::Reject { .. } | Effect::Set { .. } => {}
        }
    }

    fn nanos(&self, processor: &Processor) -> Nanos {
        let serial = (self.verified + self.unbatched) * processor.batch_verification().nanos()
            + self.verified_singly * processor.single_verification().nanos()
            + self.aggregates * processor.verify_aggregate.nanos()
            + self.signed * processor.signing().nanos()
            + self.executed * processor.execute.nanos()
            + self.bytes * processor.kilobyte.nanos() / 1_000;
        let parallel = self.messages * processor.message.nanos()
            + self.records * processor.record.nanos()
            + self.commits * processor.commit.nanos()
            + self.requests * processor.request.nanos();
        Nanos { serial, parallel }
    }
}

/// The processor time that some work takes, in nanoseconds.
struct Nanos {
    /// The part that one core must spend.
    serial: u64,
    /// The part that any core can spend.
    parallel: u64,
}

/// The processors of all peers.
pub(crate) struct Processors<P: Protocol> {
    pub(crate) threads: Vec<Thread<P>>,
    machines: Vec<Machine>,
    /// The work of all steps so far.
    done: Work,
}

/// The thread that runs a peer's protocol.
pub(crate) struct Thread<P: Protocol> {
    processor: Processor,
    /// The node's processor time so far, with that of its commits and its worker.
    pub(crate) used: Duration,
    /// An index into [`Processors::machines`]. `None` if the peer's work is counted, but takes no
    /// time.
    machine: Option<usize>,
    pub(crate) inbox: VecDeque<DelayedInput<P>>,
    pub(crate) is_timer_due: bool,
    /// Whether the peer has a core or waits for one.
    is_scheduled: bool,
    /// Whether the peer had nothing to do before its next step.
    was_idle: bool,
    /// The effects of the step that is being worked on.
    pub(crate) effects: Vec<Effect<P>>,
    pub(crate) worker: Option<Box<WorkerQueue<P>>>,
    pub(crate) step_meter: Meter,
    pub(crate) commit_meter: Meter,
}

/// What needs a core.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Job {
    /// This peer prepares a disk sync.
    Commit(u32),
    /// This peer handles an input.
    Step(u32),
}

/// Cores that one or several peers use.
struct Machine {
    idle_cores: u32,
    waiting: VecDeque<Job>,
}

impl<P: Protocol> Processors<P> {
    pub(crate) fn new(peers: usize, places: &[Place]) -> Self {
        let thread = |_| Thread {
            processor: Processor::default(),
            used: Duration::ZERO,
            machine: None,
            inbox: VecDeque::new(),
            is_timer_due: false,
            is_scheduled: false,
            was_idle: true,
            effects: Vec::new(),
            worker: None,
            step_meter: Meter::default(),
            commit_meter: Meter::default(),
        };
        let mut threads: Vec<_> = (0..peers).map(thread).collect();
        let mut machines = Vec::new();
        for (place, processor) in places.iter().filter_map(|place| Some((place, place.processor?)))
        {
            for (index, &peer) in place.peers.iter().enumerate() {
                if index == 0 || !processor.shared {
                    machines
                        .push(Machine { idle_cores: processor.cores, waiting: VecDeque::new() });
                }
                let thread = &mut threads[peer as usize];
                thread.processor = processor;
                thread.worker = processor.worker.map(|times| Box::new(WorkerQueue::new(times)));
                thread.machine = Some(machines.len() - 1);
            }
        }
        Self { threads, machines, done: Work::default() }
    }

    /// Whether the steps of this peer take time.
    pub(crate) fn is_timed(&self, peer: u32) -> bool {
        self.threads[peer as usize].machine.is_some()
    }

    /// Asks for a core, unless the job has done so. Returns whether the job can begin now.
    pub(crate) fn acquire(&mut self, job: Job) -> bool {
        let (thread, machine) = self.parts_of(job);
        if matches!(job, Job::Step(_)) && std::mem::replace(&mut thread.is_scheduled, true) {
            return false;
        }
        if machine.idle_cores == 0 {
            machine.waiting.push_back(job);
            return false;
        }
        machine.idle_cores -= 1;
        true
    }

    /// Takes the core from a job that is done. Returns the job that gets it, which may be the same
    /// peer's next step.
    pub(crate) fn release(&mut self, job: Job) -> Option<Job> {
        let (thread, machine) = self.parts_of(job);
        if matches!(job, Job::Step(_)) {
            thread.is_scheduled = thread.is_timer_due || !thread.inbox.is_empty();
            thread.was_idle = !thread.is_scheduled;
            machine.waiting.extend(thread.is_scheduled.then_some(job));
        }
        let next = machine.waiting.pop_front();
        machine.idle_cores += u32::from(next.is_none());
        next
    }

    fn parts_of(
        &mut self,
        (Job::Commit(peer) | Job::Step(peer)): Job,
    ) -> (&mut Thread<P>, &mut Machine) {
        let thread = &mut self.threads[peer as usize];
        let machine = &mut self.machines[thread.machine.expect("the peer's steps take time")];
        (thread, machine)
    }

    /// Counts the work of a commit, and returns how long it takes.
    pub(crate) fn spend_on_commit(&mut self, peer: u32, records: u64) -> Duration {
        let work = Work { records, commits: 1, ..Work::default() };
        let thread = &mut self.threads[peer as usize];
        let time = Duration::from_nanos(work.nanos(&thread.processor).parallel);
        thread.used += time;
        time
    }

    /// Counts the work of a step, and returns how long the step takes.
    pub(crate) fn spend(&mut self, peer: u32, work: &Work) -> Duration {
        let Thread { processor, was_idle, used, .. } = &mut self.threads[peer as usize];
        let Nanos { serial, parallel } = work.nanos(processor);
        let serial = serial + u64::from(*was_idle) * processor.wake.nanos();
        *used += Duration::from_nanos(serial + parallel);
        self.done += *work;
        // The other cores of a shared processor are there for the other peers.
        let cores = if processor.shared { 1 } else { u64::from(processor.cores) };
        Duration::from_nanos(serial.max((serial + parallel) / cores))
    }

    /// Lets a peer's worker begin with its oldest input, if it can. Returns when it will be done.
    pub(crate) fn begin_batch(&mut self, peer: u32, now: Time) -> Option<Time> {
        let thread = &mut self.threads[peer as usize];
        let time = thread.worker.as_mut()?.begin(now)?;
        thread.used += time;
        Some(now + time)
    }

    pub(crate) fn add_busy_times(&self, now: Time, times: &mut BusyTimes) {
        let on_cores =
            |thread: &Thread<P>| thread.step_meter.nanos(now) + thread.commit_meter.nanos(now);
        let timed = || {
            let threads = (0..).zip(&self.threads);
            threads.filter_map(|(peer, thread)| Some((peer, thread, thread.machine?)))
        };
        let mut by_machine = vec![0; self.machines.len()];
        for (_, thread, machine) in timed() {
            by_machine[machine] += on_cores(thread) / u64::from(thread.processor.cores);
        }
        for (peer, thread, machine) in timed() {
            let Processor { cores, shared, .. } = thread.processor;
            let has_one_core = cores == 1 && !shared;
            let nanos = if has_one_core { on_cores(thread) } else { thread.step_meter.nanos(now) };
            times.add(Resource::Thread, peer, 0, nanos);
            if shared {
                times.add(Resource::SharedCores, peer, 0, by_machine[machine]);
            }
            if let Some(worker) = &thread.worker {
                times.add(Resource::Worker, peer, 0, worker.meter.nanos(now));
            }
        }
    }

    /// Drops the work of a peer that has crashed. Its core is released at the usual time.
    pub(crate) fn forget(&mut self, peer: u32, now: Time) {
        let thread = &mut self.threads[peer as usize];
        if let Some(worker) = &mut thread.worker {
            worker.clear(now);
        }
        thread.inbox.clear();
        thread.effects.clear();
        thread.is_timer_due = false;
        if let Some(machine) = thread.machine {
            self.machines[machine].waiting.retain(|job| *job != Job::Commit(peer));
        }
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// From now on, also counts the work of peers without a processor. It is valued at the default
    /// times, and delays nothing.
    pub fn count_work(&mut self) {
        let peers = self.len();
        self.processors.get_or_insert_with(|| Box::new(Processors::new(peers, &[])));
    }

    /// Values the work of peers without a processor at other times than the default ones, as far as
    /// it is counted already.
    #[doc(hidden)]
    pub fn value_work_at(&mut self, times: Processor) {
        let threads = self.processors.iter_mut().flat_map(|processors| &mut processors.threads);
        threads.filter(|it| it.machine.is_none()).for_each(|thread| thread.processor = times);
    }

    /// The processor time of all peers so far, as far as it is counted.
    pub fn processor_time(&self) -> Duration {
        self.processors.iter().flat_map(|all| &all.threads).map(|thread| thread.used).sum()
    }

    /// The work of all steps so far, as far as it is counted.
    pub fn work_done(&self) -> Work {
        self.processors.as_ref().map_or_else(Work::default, |processors| processors.done)
    }
}
