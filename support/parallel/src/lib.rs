//! An ordered parallel map that can be stopped.
//!
//! [`ParallelMap`] runs independent items on several threads and reports their results in the order
//! of the items. The results are therefore the same for any number of threads, and an early stop
//! yields the first of them.
//!
//! Threads and channels see only the numbers of the items. So they are compiled once, and not for
//! each caller.

use std::collections::{BTreeSet, VecDeque};
use std::iter::Enumerate;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// How items are spread over threads, and in which order their results are reported.
#[derive(Clone, Copy, Debug)]
pub struct ParallelMap {
    threads_max: usize,
    thread_name: Option<&'static str>,
    is_ordered: bool,
}

impl ParallelMap {
    /// A map on at most this many threads, and on one at least.
    pub const fn new(threads_max: usize) -> Self {
        Self { threads_max, thread_name: None, is_ordered: true }
    }

    /// Gives the threads a name, by which a panic hook can tell them from others.
    #[must_use]
    pub const fn named(self, name: &'static str) -> Self {
        Self { thread_name: Some(name), ..self }
    }

    /// Reports each result as soon as it is ready. A thread then takes its next item only when its
    /// last result is about to be reported, so no results pile up in memory.
    #[must_use]
    pub const fn unordered(self) -> Self {
        Self { is_ordered: false, ..self }
    }

    /// Runs `work` for each item, and passes the results to `on_result` on the caller's thread.
    /// While no result is due, `on_result` gets `None` every 50 ms, so that it can stop long work.
    /// Returns when all threads have ended.
    ///
    /// If `on_result` breaks, all further results are discarded, and this function breaks, too. The
    /// flag that `work` receives is then set, so that it can give up.
    ///
    /// If `work` gives up by returning `None`, or sets the flag itself, no further item is begun.
    /// The results before the first missing one are still reported.
    ///
    /// # Panics
    ///
    /// If `work` panics, with the same payload, or if the system cannot start any thread.
    pub fn run<T, R: Send>(
        self,
        items: impl Iterator<Item = T> + Send,
        work: impl Fn(T, &AtomicBool) -> Option<R> + Sync,
        mut on_result: impl FnMut(Option<R>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let queue = Queue::new(items, work);
        self.serve_scoped(&queue, &mut |due| on_result(due.map(|index| queue.take_result(index))))
    }

    /// Like [`run`](Self::run), but returns at once when `on_result` breaks. Work that does not
    /// look at its flag goes on in the background, until it or the process ends.
    pub fn run_detached<T, R: Send + 'static>(
        self,
        items: impl Iterator<Item = T> + Send + 'static,
        work: impl Fn(T, &AtomicBool) -> Option<R> + Send + Sync + 'static,
        mut on_result: impl FnMut(Option<R>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let queue = Arc::new(Queue::new(items, work));
        let mut on_due = |due: Option<usize>| on_result(due.map(|index| queue.take_result(index)));
        self.serve_detached(queue.clone(), &mut on_due)
    }

    fn serve_scoped(self, tasks: &(dyn Tasks + Sync), on_due: OnDue<'_>) -> ControlFlow<()> {
        let is_stopped = &AtomicBool::new(false);
        thread::scope(|scope| {
            let results = self.start(tasks, &|builder, sender| {
                builder.spawn_scoped(scope, move || serve(tasks, is_stopped, sender)).is_ok()
            });
            self.report(results, is_stopped, on_due)
        })
    }

    fn serve_detached(
        self,
        tasks: Arc<dyn Tasks + Send + Sync>,
        on_due: OnDue<'_>,
    ) -> ControlFlow<()> {
        let is_stopped = Arc::new(AtomicBool::new(false));
        let results = self.start(&*tasks, &|builder, sender| {
            let tasks = Arc::clone(&tasks);
            let is_stopped = Arc::clone(&is_stopped);
            builder.spawn(move || serve(&*tasks, &is_stopped, sender)).is_ok()
        });
        self.report(results, &is_stopped, on_due)
    }

    /// Starts the threads with `spawn`, which says whether it could. There are no more threads than
    /// items. If the system refuses a thread, those that did start do all the work.
    fn start(
        self,
        tasks: &dyn Tasks,
        spawn: &dyn Fn(thread::Builder, SyncSender<Finished>) -> bool,
    ) -> Receiver<Finished> {
        let (sender, receiver) = mpsc::sync_channel(if self.is_ordered { UNREAD_MAX } else { 0 });
        let builder = || match self.thread_name {
            Some(name) => thread::Builder::new().name(name.to_owned()),
            None => thread::Builder::new(),
        };
        let threads = self.threads_max.min(tasks.items_max()).max(1);
        let started = (0..threads).take_while(|_| spawn(builder(), sender.clone())).count();
        assert!(started > 0, "the system can start a thread");
        receiver
    }

    /// Tells `on_due` of each result, until it breaks or all threads have ended.
    fn report(
        self,
        results: Receiver<Finished>,
        is_stopped: &AtomicBool,
        on_due: OnDue<'_>,
    ) -> ControlFlow<()> {
        let _stop = SetOnDrop(is_stopped);
        let mut early = BTreeSet::new();
        let mut next_index = 0;
        loop {
            let deadline = Instant::now() + SILENCE_MAX;
            let mut due = early.take(&next_index);
            while due.is_none() && Instant::now() < deadline {
                match results.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                    Ok(Err(panic)) => resume_unwind(panic),
                    Ok(Ok(index)) if index == next_index || !self.is_ordered => due = Some(index),
                    Ok(Ok(index)) => _ = early.insert(index),
                    Err(RecvTimeoutError::Timeout) => break,
                    Err(RecvTimeoutError::Disconnected) => return ControlFlow::Continue(()),
                }
            }
            next_index += usize::from(due.is_some());
            on_due(due)?;
        }
    }
}

/// The number of results that threads may send ahead while `on_result` is busy.
const UNREAD_MAX: usize = 256;
/// The longest time between two calls of `on_result`.
const SILENCE_MAX: Duration = Duration::from_millis(50);

/// Receives the number of the item whose result is due, if there is one.
type OnDue<'a> = &'a mut dyn FnMut(Option<usize>) -> ControlFlow<()>;

/// The number of an item that has its result, or the panic of its work.
type Finished = thread::Result<usize>;

/// Works on items and sends their numbers, until none is left or the map is stopped.
fn serve(tasks: &dyn Tasks, is_stopped: &AtomicBool, results: SyncSender<Finished>) {
    while !is_stopped.load(Ordering::Relaxed) {
        let outcome = catch_unwind(AssertUnwindSafe(|| tasks.run_next(is_stopped)));
        let Some(finished) = outcome.transpose() else { return };
        if results.send(finished).is_err() {
            return;
        }
    }
}

/// A [`Queue`] of any type.
trait Tasks {
    /// An upper bound of the number of items.
    fn items_max(&self) -> usize;

    /// Works on the next item, stores its result, and returns its number. Returns `None` if no item
    /// is left, or if the work gave up, which sets the flag.
    fn run_next(&self, is_stopped: &AtomicBool) -> Option<usize>;
}

/// The items that no thread has taken yet, and the results that were not reported yet.
struct Queue<I, W, R> {
    items: Mutex<Enumerate<I>>,
    work: W,
    /// With the numbers of their items, in the order in which they were finished. The one that is
    /// due is therefore usually near the front.
    results: Mutex<VecDeque<(usize, R)>>,
}

impl<I: Iterator, W, R> Queue<I, W, R> {
    fn new(items: I, work: W) -> Self {
        Self { items: Mutex::new(items.enumerate()), work, results: Mutex::default() }
    }

    fn take_result(&self, index: usize) -> R {
        let mut results = lock(&self.results);
        let position = results.iter().position(|(finished, _)| *finished == index);
        position.and_then(|it| results.remove(it)).expect("a finished item has a result").1
    }
}

impl<I: Iterator, W: Fn(I::Item, &AtomicBool) -> Option<R>, R> Tasks for Queue<I, W, R> {
    fn items_max(&self) -> usize {
        lock(&self.items).size_hint().1.unwrap_or(usize::MAX)
    }

    fn run_next(&self, is_stopped: &AtomicBool) -> Option<usize> {
        let (index, item) = lock(&self.items).next()?;
        let Some(result) = (self.work)(item, is_stopped) else {
            is_stopped.store(true, Ordering::Relaxed);
            return None;
        };
        lock(&self.results).push_back((index, result));
        Some(index)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sets a flag when a function ends, even by a panic.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
