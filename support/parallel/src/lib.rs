//! An ordered parallel map that can be stopped.
//!
//! [`ParallelMap`] runs independent items on several threads and reports their results in the order
//! of the items. The results are therefore the same for any number of threads, and an early stop
//! yields the first of them.
//!
//! This crate is a part of synod, and its names may change.

use std::collections::BTreeMap;
use std::iter::Enumerate;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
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
        on_result: impl FnMut(Option<R>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let builders = self.builders(&items);
        let queue = Queue::new(items);
        thread::scope(|scope| {
            let (sender, receiver) = self.channel();
            start(builders, sender, |builder, sender| {
                builder.spawn_scoped(scope, || queue.serve(&work, sender)).is_ok()
            });
            self.report(receiver, &queue.is_stopped, on_result)
        })
    }

    /// Like [`run`](Self::run), but returns at once when `on_result` breaks. Work that does not
    /// look at its flag goes on in the background, until it or the process ends.
    pub fn run_detached<T, R: Send + 'static>(
        self,
        items: impl Iterator<Item = T> + Send + 'static,
        work: impl Fn(T, &AtomicBool) -> Option<R> + Send + Sync + 'static,
        on_result: impl FnMut(Option<R>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let builders = self.builders(&items);
        let queue = Arc::new(Queue::new(items));
        let work = Arc::new(work);
        let (sender, receiver) = self.channel();
        start(builders, sender, |builder, sender| {
            let queue = Arc::clone(&queue);
            let work = Arc::clone(&work);
            builder.spawn(move || queue.serve(&*work, sender)).is_ok()
        });
        self.report(receiver, &queue.is_stopped, on_result)
    }

    /// One builder for each thread. There are no more threads than items.
    fn builders<I: Iterator>(self, items: &I) -> impl Iterator<Item = thread::Builder> + use<I> {
        let items_max = items.size_hint().1.unwrap_or(usize::MAX);
        (0..self.threads_max.min(items_max).max(1)).map(move |_| match self.thread_name {
            Some(name) => thread::Builder::new().name(name.to_owned()),
            None => thread::Builder::new(),
        })
    }

    /// The channel that takes the results to the caller's thread.
    fn channel<M>(self) -> (SyncSender<M>, Receiver<M>) {
        mpsc::sync_channel(if self.is_ordered { UNREAD_MAX } else { 0 })
    }

    /// Passes the results to `on_result`, until it breaks or all threads have ended.
    fn report<R>(
        self,
        results: Receiver<Finished<R>>,
        is_stopped: &AtomicBool,
        mut on_result: impl FnMut(Option<R>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let _stop = SetOnDrop(is_stopped);
        let mut finished = BTreeMap::new();
        let mut next_index = 0;
        loop {
            let deadline = Instant::now() + SILENCE_MAX;
            while !finished.contains_key(&next_index) && Instant::now() < deadline {
                match results.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                    Ok(Finished { result: Err(panic), .. }) => resume_unwind(panic),
                    Ok(Finished { index, result: Ok(result) }) => {
                        finished.insert(if self.is_ordered { index } else { next_index }, result);
                    }
                    Err(RecvTimeoutError::Timeout) => break,
                    Err(RecvTimeoutError::Disconnected) => return ControlFlow::Continue(()),
                }
            }
            let due = finished.remove(&next_index);
            next_index += usize::from(due.is_some());
            on_result(due)?;
        }
    }
}

/// The number of results that threads may send ahead while `on_result` is busy.
const UNREAD_MAX: usize = 256;
/// The longest time between two calls of `on_result`.
const SILENCE_MAX: Duration = Duration::from_millis(50);

/// Starts the threads with `spawn`, which says whether it could. If the system refuses a thread,
/// those that did start do all the work.
fn start<M>(
    builders: impl Iterator<Item = thread::Builder>,
    sender: SyncSender<M>,
    spawn: impl Fn(thread::Builder, SyncSender<M>) -> bool,
) {
    let started = builders.map(|builder| spawn(builder, sender.clone()));
    assert!(started.take_while(|is_ok| *is_ok).count() > 0, "the system can start a thread");
}

/// The items that no thread has taken yet.
struct Queue<I> {
    items: Mutex<Enumerate<I>>,
    is_stopped: AtomicBool,
}

impl<I: Iterator> Queue<I> {
    fn new(items: I) -> Self {
        Self { items: Mutex::new(items.enumerate()), is_stopped: AtomicBool::new(false) }
    }

    /// Takes items and sends their results, until none is left or the map is stopped.
    fn serve<R>(
        &self,
        work: &impl Fn(I::Item, &AtomicBool) -> Option<R>,
        results: SyncSender<Finished<R>>,
    ) {
        while let Some((index, item)) = self.next() {
            let outcome = catch_unwind(AssertUnwindSafe(|| work(item, &self.is_stopped)));
            let Some(result) = outcome.transpose() else {
                self.is_stopped.store(true, Ordering::Relaxed);
                return;
            };
            if results.send(Finished { index, result }).is_err() {
                return;
            }
        }
    }

    fn next(&self) -> Option<(usize, I::Item)> {
        if self.is_stopped.load(Ordering::Relaxed) {
            return None;
        }
        self.items.lock().unwrap_or_else(PoisonError::into_inner).next()
    }
}

/// The result of one item, or the panic of its work.
struct Finished<R> {
    index: usize,
    result: thread::Result<R>,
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
