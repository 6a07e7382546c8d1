//! Stops commands cleanly on a signal.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_localnet::LocalnetError;
use tokio::signal::unix::{SignalKind, signal};

use crate::error::CommandError;
use crate::exit::Exit;

/// Waits for SIGINT (Ctrl-C), SIGTERM, or SIGHUP (the terminal was closed).
pub(crate) async fn wait_for_signal() {
    let mut terminate = signal(SignalKind::terminate()).expect("the handler of SIGTERM can be set");
    let mut interrupt = signal(SignalKind::interrupt()).expect("the handler of SIGINT can be set");
    let hangup = async {
        // Installing a handler would undo the effect of `nohup`.
        if ignores_hangup() {
            std::future::pending::<()>().await;
        }
        signal(SignalKind::hangup()).expect("the handler of SIGHUP can be set").recv().await;
    };
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
        () = hangup => {}
    }
}

/// Whether this process ignores SIGHUP, as after `nohup`. Always false on systems other than Linux.
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    // Signal number n is bit n - 1.
    mask.is_some_and(|mask| mask & (1 << (nix::sys::signal::Signal::SIGHUP as u32 - 1)) != 0)
}

/// Runs a command. On a signal, drops the command's future and returns
/// [`LocalnetError::Interrupted`].
pub(super) async fn unless_interrupted<T>(
    command: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    tokio::select! {
        result = command => result,
        () = wait_for_signal() => Err(LocalnetError::Interrupted.into()),
    }
}

/// Runs `work` on a separate thread. The first signal sets the flag that `work` receives; a second
/// signal ends the process.
pub(super) async fn until_stopped(
    work: impl FnOnce(&AtomicBool) -> Result<Exit, CommandError> + Send + 'static,
) -> Result<Exit, CommandError> {
    let stop = Arc::new(AtomicBool::new(false));
    let stop_of_work = Arc::clone(&stop);
    let working = tokio::task::spawn_blocking(move || work(&stop_of_work));
    tokio::pin!(working);
    let result = tokio::select! {
        result = &mut working => result,
        () = wait_for_signal() => {
            stop.store(true, Ordering::Relaxed);
            tokio::select! {
                result = &mut working => result,
                () = wait_for_signal() => std::process::exit(Exit::Interrupted as i32),
            }
        }
    };
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}
