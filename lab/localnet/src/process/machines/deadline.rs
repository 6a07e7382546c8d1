//! Ends the wait for other machines, after a time or at a signal.

use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::error::LocalnetError;
use crate::poll::POLL;

/// How long a command waits for its machines.
#[derive(Debug)]
pub struct Deadline<'a> {
    since: Instant,
    limit: Duration,
    stop: &'a AtomicBool,
}

impl<'a> Deadline<'a> {
    /// Waits for `limit` from now, or until `stop` is true.
    pub fn new(limit: Duration, stop: &'a AtomicBool) -> Self {
        Self { since: Instant::now(), limit, stop }
    }

    /// Fails after the time limit or a stop. `what` describes the step that took too long.
    pub(super) fn check(&self, what: impl FnOnce() -> String) -> Result<(), LocalnetError> {
        self.check_stop()?;
        if self.since.elapsed() > self.limit {
            return Err(LocalnetError::MachinesLate { what: what(), limit: self.limit });
        }
        Ok(())
    }

    /// Runs `work`. If it is still running `GRACE` after a stop was requested, shuts down `sockets`
    /// to unblock it.
    pub(crate) fn cutting_short<T: Send>(
        &self,
        sockets: Vec<TcpStream>,
        work: impl FnOnce() -> Result<T, LocalnetError> + Send,
    ) -> Result<T, LocalnetError> {
        thread::scope(|scope| {
            let working = scope.spawn(work);
            let mut wanted_at = Instant::now();
            while !working.is_finished() {
                if self.check_stop().is_ok() {
                    wanted_at = Instant::now();
                } else if wanted_at.elapsed() > GRACE {
                    sockets.iter().for_each(|socket| _ = socket.shutdown(Shutdown::Both));
                }
                thread::sleep(POLL / 5);
            }
            self.check_stop().and(working.join().expect("the work does not panic"))
        })
    }

    pub(crate) fn check_stop(&self) -> Result<(), LocalnetError> {
        if self.stop.load(Ordering::Relaxed) { Err(LocalnetError::Interrupted) } else { Ok(()) }
    }
}

/// The time that a transfer gets to end by itself after a stop.
const GRACE: Duration = Duration::from_secs(1);
