//! Threads that compute for a command, which can stop waiting for them.
//!
//! Work that asks [`watch`] ends early after a signal, with the results so far. But not all work
//! can ask, such as setting up 100,000 peers. So [`GRACE`] after the signal the command goes on
//! without the workers that have not noticed it. They end with the process.

use std::cell::OnceCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use synod_localnet::LocalnetError;
use synod_scenario::Watch;

use super::{Activity, is_interrupted, set_activity, since_signal};
use crate::error::CommandError;

/// Runs `work` on a worker and returns its result, or [`LocalnetError::Interrupted`] if a signal
/// came before its start or the worker was left behind.
pub(in crate::cli) fn compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, CommandError> {
    set_activity(Activity::Computing);
    let mut result = None;
    if !is_interrupted() {
        let (sender, receiver) = mpsc::channel();
        // The receiver is gone if this worker was left behind.
        let worker = thread::spawn(move || drop(sender.send(work())));
        receive(&receiver, vec![worker], |value| result = Some(value));
    }
    result.ok_or_else(|| LocalnetError::Interrupted.into())
}

/// Runs `work` on each of `count` workers with the name `name`, and passes all that they send to
/// `on_result`. Returns when each has ended or was left behind.
pub(in crate::cli) fn collect<T: Send + 'static>(
    name: &str,
    count: usize,
    work: impl Fn(&Sender<T>) + Send + Sync + 'static,
    on_result: impl FnMut(T),
) {
    set_activity(Activity::Computing);
    let work = Arc::new(work);
    let (sender, receiver) = mpsc::channel();
    let start = |_| {
        let sender = sender.clone();
        let work = Arc::clone(&work);
        thread::Builder::new().name(name.to_owned()).spawn(move || work(&sender)).ok()
    };
    // If the system refuses a thread, those that did start do all the work.
    let workers: Vec<_> = (0..count.max(1)).map_while(start).collect();
    assert!(!workers.is_empty(), "the system can start a thread");
    drop(sender);
    receive(&receiver, workers, on_result);
}

/// Tells a worker whether to stop. Once it is told so, the command waits until it has ended, so
/// that it can deliver its results and complete its files.
pub(in crate::cli) fn watch() -> Watch {
    thread_local! {
        static UNTIL_THREAD_ENDS: OnceCell<Awaited> = const { OnceCell::new() };
    }
    if !is_interrupted() {
        return Watch::GoOn;
    }
    UNTIL_THREAD_ENDS.with(|awaited| _ = awaited.get_or_init(Awaited::begin));
    Watch::Stop
}

/// Work that must not be cut off. While such a value exists, no worker is left behind.
pub(in crate::cli) struct Awaited(());

static AWAITED_COUNT: AtomicUsize = AtomicUsize::new(0);

impl Awaited {
    pub(in crate::cli) fn begin() -> Self {
        AWAITED_COUNT.fetch_add(1, Ordering::SeqCst);
        Self(())
    }
}

impl Drop for Awaited {
    fn drop(&mut self) {
        AWAITED_COUNT.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Passes on the results of workers, and the panic of any of them.
fn receive<T>(
    results: &mpsc::Receiver<T>,
    workers: Vec<JoinHandle<()>>,
    mut on_result: impl FnMut(T),
) {
    loop {
        let is_late = since_signal().is_some_and(|since| since >= GRACE);
        if is_late && AWAITED_COUNT.load(Ordering::SeqCst) == 0 {
            results.try_iter().for_each(on_result);
            return;
        }
        match results.recv_timeout(POLL) {
            Ok(result) => on_result(result),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    for worker in workers {
        worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }
}

/// How long after a signal the command waits for workers that have not noticed it.
const GRACE: Duration = Duration::from_secs(1);
/// The interval at which the command looks for a signal while no result arrives.
const POLL: Duration = Duration::from_millis(50);
