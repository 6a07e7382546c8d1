//! Stops commands on SIGINT (Ctrl-C), SIGTERM, or SIGHUP (the terminal was closed).
//!
//! One listener hears the signals for the whole command and remembers the first. What follows
//! depends on what the command does:
//!
//! - If it has nothing to clean up and no partial results, it does nothing about signals. The
//!   listener ends the process with [`Exit::Interrupted`].
//! - If it waits for nodes, it also awaits [`wait_for_signal`], and then cleans up.
//! - If it computes, it does so on [`workers`], and prints what they have finished.

pub(crate) mod workers;

use std::future::Future;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

use futures::future::{FutureExt as _, LocalBoxFuture, select_all};
use synod_localnet::LocalnetError;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

/// Installs the signal handlers and starts the listener on the current async runtime.
pub(super) fn listen(shell: Shell) {
    let handle = |kind| signal(kind).expect("the signal's handler can be set");
    let mut signals: Vec<Signal> =
        vec![handle(SignalKind::interrupt()), handle(SignalKind::terminate())];
    // Installing a handler would undo the effect of `nohup`.
    if !ignores_hangup() {
        signals.push(handle(SignalKind::hangup()));
    }
    tokio::spawn(async move {
        loop {
            select_all(signals.iter_mut().map(|signal| signal.recv().boxed())).await;
            on_signal(shell);
        }
    });
}

/// Completes when a signal has arrived, even one before this call. From this call on, no signal
/// ends the process, so that the command can clean up.
pub(crate) fn wait_for_signal() -> impl Future<Output = ()> {
    set_activity(Activity::Waiting);
    let mut first = FIRST_SIGNAL.subscribe();
    async move {
        first.wait_for(Option::is_some).await.expect("the sender is never dropped");
    }
}

/// Runs a command that cleans up when it is dropped. On a signal, drops it and returns
/// [`LocalnetError::Interrupted`].
pub(super) fn unless_interrupted<'a, T>(
    command: impl Future<Output = Result<T, CommandError>> + 'a,
) -> impl Future<Output = Result<T, CommandError>> {
    until_signal(Box::pin(command))
}

/// Like [`unless_interrupted`], but compiled once for all commands with the same result.
async fn until_signal<T>(
    command: LocalBoxFuture<'_, Result<T, CommandError>>,
) -> Result<T, CommandError> {
    tokio::select! {
        biased;
        () = wait_for_signal() => Err(LocalnetError::Interrupted.into()),
        result = command => result,
    }
}

/// Whether a signal has arrived.
pub(crate) fn is_interrupted() -> bool {
    STOP.load(Ordering::Relaxed)
}

/// The flag that the first signal sets, for libraries that take one.
pub(super) fn stop_flag() -> &'static AtomicBool {
    &STOP
}

/// What the command is doing, which decides whether a signal ends the process.
#[derive(Clone, Copy)]
enum Activity {
    /// It has workers. A second signal ends the process.
    Computing,
    /// It does not look at signals. The first ends the process.
    Heedless,
    /// It waits for a signal and then cleans up. No signal ends the process.
    Waiting,
}

static ACTIVITY: Mutex<Activity> = Mutex::new(Activity::Heedless);
static FIRST_SIGNAL: LazyLock<watch::Sender<Option<Instant>>> =
    LazyLock::new(|| watch::Sender::new(None));
static STOP: AtomicBool = AtomicBool::new(false);

fn set_activity(activity: Activity) {
    *ACTIVITY.lock().unwrap_or_else(PoisonError::into_inner) = activity;
}

/// The time since the first signal. `None` if there was none.
fn since_signal() -> Option<Duration> {
    FIRST_SIGNAL.borrow().map(|at| at.elapsed())
}

fn on_signal(shell: Shell) {
    // While this lock is held, the command cannot begin anything that it would have to clean up.
    let activity = ACTIVITY.lock().unwrap_or_else(PoisonError::into_inner);
    match (*activity, since_signal()) {
        (Activity::Heedless, _) => end_process(shell),
        (Activity::Computing, Some(since)) if since >= ECHO_TIME => end_process(shell),
        (Activity::Computing | Activity::Waiting, Some(_)) => {}
        (Activity::Computing | Activity::Waiting, None) => {
            STOP.store(true, Ordering::Relaxed);
            FIRST_SIGNAL.send_replace(Some(Instant::now()));
        }
    }
}

/// Signals within this time count as one. `timeout`, for example, signals a process and then its
/// group.
const ECHO_TIME: Duration = Duration::from_millis(500);

fn end_process(shell: Shell) -> ! {
    // To print blocks while the reader of a pipe does not read, so another thread does it.
    let (printing, printed) = mpsc::channel::<()>();
    let print = move || {
        shell.error(&LocalnetError::Interrupted.into());
        drop(printing);
    };
    // Without the message, the exit code still reports the interruption.
    let _ = std::thread::Builder::new().spawn(print);
    let _ = printed.recv_timeout(PRINT_TIME_MAX);
    std::process::exit(Exit::Interrupted as i32)
}

/// How long the error may take to be printed.
const PRINT_TIME_MAX: Duration = Duration::from_secs(1);

/// Whether this process ignores SIGHUP, as after `nohup`. Safe Rust cannot ask for that, but a
/// child inherits it, and then survives the signal.
fn ignores_hangup() -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "kill -s HUP $$"]).env_clear();
    shell.output().is_ok_and(|output| output.status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs itself again, under `nohup`.
    #[tokio::test]
    async fn nohup_is_noticed() {
        const IS_CHILD: &str = "SYNOD_TEST_NOHUP";
        if std::env::var_os(IS_CHILD).is_some() {
            assert!(ignores_hangup());
            let _handler = signal(SignalKind::hangup()).expect("the handler can be set");
            assert!(!ignores_hangup());
            return;
        }
        let mut nohup = Command::new("nohup");
        nohup.arg(std::env::current_exe().expect("the test's program is known"));
        let output = nohup.arg("nohup_is_noticed").env(IS_CHILD, "1").output().expect("nohup runs");
        assert!(String::from_utf8_lossy(&output.stdout).contains(" 1 passed"), "{output:?}");
    }
}
