//! Threads that compute for a command, which can stop waiting for them.
//!
//! Work that asks [`watch`] ends early after a signal, with the results so far. But not all work
//! can ask, such as setting up 100,000 nodes. So [`GRACE`] after the signal the command goes on
//! without the workers that have not noticed it. They end with the process.

use std::cell::OnceCell;
use std::iter;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use synod_localnet::LocalnetError;
use synod_parallel::ParallelMap;
use synod_scenario::Watch;

use super::{Activity, is_interrupted, set_activity, since_signal};
use crate::error::CommandError;

/// Runs `work` on a worker and returns its result, or [`LocalnetError::Interrupted`] if a signal
/// came before its start or the worker was left behind.
pub(in crate::cli) fn compute<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, CommandError> {
    let mut result = None;
    map(ParallelMap::new(1), iter::once(work), |work| work(), |value| result = Some(value));
    result.ok_or_else(|| LocalnetError::Interrupted.into())
}

/// Runs `work` for each item on workers, and passes the results to `on_result`. After a signal no
/// further item is begun. Returns when each worker has ended or was left behind.
pub(in crate::cli) fn map<T, R: Send + 'static>(
    workers: ParallelMap,
    items: impl Iterator<Item = T> + Send + 'static,
    work: impl Fn(T) -> R + Send + Sync + 'static,
    mut on_result: impl FnMut(R),
) {
    set_activity(Activity::Computing);
    let items = items.take_while(|_| !is_interrupted());
    // The command leaves one silence later, because an awaited worker may have sent its result and
    // ended just before the check.
    let mut may_leave = false;
    _ = workers.run_detached(
        items,
        move |item, _| Some(work(item)),
        |result| {
            let has_waited_enough = since_signal().is_some_and(|since| since >= GRACE)
                && AWAITED_COUNT.load(Ordering::SeqCst) == 0;
            match result {
                Some(result) => on_result(result),
                None if may_leave && has_waited_enough => return ControlFlow::Break(()),
                None => may_leave = has_waited_enough,
            }
            ControlFlow::Continue(())
        },
    );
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

/// How long after a signal the command waits for workers that have not noticed it.
const GRACE: Duration = Duration::from_secs(1);
