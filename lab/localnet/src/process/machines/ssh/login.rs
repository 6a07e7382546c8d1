//! How `ssh` logs in: with which options, how many at a time, and when it tries again.

use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, SemaphorePermit};

/// A permit to begin a login. It is dropped when the remote side has answered.
pub(super) type Turn = SemaphorePermit<'static>;

/// The attempts to log in to one host.
pub(super) struct Login {
    options: Vec<&'static str>,
    /// The `ConnectTimeout` options for this attempt and for later ones.
    timeouts: &'static [&'static str],
    first_dropped_at: Option<Instant>,
    next_at: Instant,
    pause: Duration,
}

impl Login {
    pub(super) fn new() -> Self {
        Self {
            options: OPTIONS.to_vec(),
            timeouts: &TIMEOUTS,
            first_dropped_at: None,
            next_at: Instant::now(),
            pause: PAUSE_MIN,
        }
    }

    /// The first arguments of `ssh`.
    pub(super) fn arguments(&self) -> impl Iterator<Item = &'static str> {
        let options = self.options.iter().chain(self.timeouts.first());
        ["-T"].into_iter().chain(options.flat_map(|option| ["-o", *option]))
    }

    /// A turn, if the next attempt is due and few enough logins are under way.
    pub(super) fn turn(&self, now: Instant) -> Option<Turn> {
        if now < self.next_at { None } else { TURNS.try_acquire().ok() }
    }

    /// Prepares another attempt, and returns whether a retry can succeed. `ssh` has one exit code
    /// for all its errors, so only its output, `printed`, tells them apart.
    pub(super) fn retry(&mut self, printed: &str, now: Instant) -> bool {
        let printed = printed.to_lowercase();
        // Drop an option that `ssh` is too old to know. The user's configuration cannot have it
        // either, so there is nothing to override.
        let is_unknown = |option: &&str| {
            let name = option.split('=').next().unwrap_or_default().to_lowercase();
            printed.contains(&format!("bad configuration option: {name}"))
        };
        if let Some(unknown) = self.options.iter().position(is_unknown) {
            self.options.remove(unknown);
            return true;
        }
        let has_any = |phrases: &[&str]| phrases.iter().any(|phrase| printed.contains(phrase));
        if has_any(&LASTING) {
            return false;
        }
        if printed.contains(TIMED_OUT) {
            self.timeouts = self.timeouts.get(1..).unwrap_or_default();
            return !self.timeouts.is_empty();
        }
        if !has_any(&DROPPED) || now > *self.first_dropped_at.get_or_insert(now) + RETRY_TIME_MAX {
            return false;
        }
        // Add jitter, so that logins that were dropped together do not retry together.
        let share = f64::from(getrandom::u32().unwrap_or_default()) / f64::from(u32::MAX);
        self.next_at = now + self.pause.mul_f64(0.5 + share);
        self.pause = (2 * self.pause).min(PAUSE_MAX);
        true
    }
}

/// Options that override a user's settings for interactive sessions, much as `scp` does.
const OPTIONS: [&str; 11] = [
    // Many hosts at once cannot share a terminal to ask for passwords.
    "BatchMode=yes",
    "ClearAllForwardings=yes",
    // Use an existing control master, but start none: a new master would be ended while other
    // logins still need it.
    "ControlMaster=no",
    "ForkAfterAuthentication=no",
    // `ClearAllForwardings` clears only ports and tunnels.
    "ForwardAgent=no",
    "ForwardX11=no",
    "LogLevel=INFO",
    "PermitLocalCommand=no",
    "RemoteCommand=none",
    "SessionType=default",
    "StdinNull=no",
];

/// The timeouts of successive attempts. They grow because connecting includes the whole login to a
/// jump host, which may be slow.
const TIMEOUTS: [&str; 3] = ["ConnectTimeout=10", "ConnectTimeout=30", "ConnectTimeout=60"];

/// Limits concurrent logins. All hosts may be behind one jump host, whose sshd starts to drop
/// connections at ten unfinished logins (`MaxStartups`). Two are left for other users.
static TURNS: Semaphore = Semaphore::const_new(8);

/// What OpenSSH prints if it has a connection, but no greeting in time.
const TIMED_OUT: &str = "timed out during banner exchange";
/// What OpenSSH prints if a server drops the connection.
const DROPPED: [&str; 3] =
    ["exchange_identification", "connection closed by", "connection reset by"];
/// Permanent errors, which a jump host's `ssh` prints before a `DROPPED` message. They are not
/// retried, because servers ban clients that repeat a refused key.
const LASTING: [&str; 6] = [
    "authentication failures",
    "connect to host",
    "could not resolve",
    "host key verification failed",
    "open failed",
    "permission denied",
];

const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// How long dropped logins are retried: a quarter of the time that `up` waits by default.
const RETRY_TIME_MAX: Duration = Duration::from_secs(30);

#[cfg(test)]
mod tests {
    use super::*;

    const CLOSED: &str = "kex_exchange_identification: Connection closed by remote host";

    #[test]
    fn only_a_dropped_connection_is_tried_again() {
        for (printed, expected) in [
            (CLOSED.to_owned(), true),
            ("ssh: connect to host rack1 port 22: No route to host".to_owned(), false),
            (format!("ada@gate: Permission denied (publickey).; {CLOSED}"), false),
            (format!("channel 0: open failed: connect failed; {CLOSED}"), false),
        ] {
            assert_eq!(Login::new().retry(&printed, Instant::now()), expected, "{printed}");
        }
    }

    #[test]
    fn attempts_pause_and_end() {
        let now = Instant::now();
        let mut login = Login::new();
        assert!(login.retry(CLOSED, now));
        assert!(login.retry(CLOSED, now + RETRY_TIME_MAX));
        assert!(login.turn(now + RETRY_TIME_MAX).is_none());
        assert!(!login.retry(CLOSED, now + RETRY_TIME_MAX + PAUSE_MIN));
    }

    #[test]
    fn a_slow_login_gets_more_time_twice() {
        let mut login = Login::new();
        for (seconds, is_retried) in [(10, true), (30, true), (60, false)] {
            assert_eq!(login.arguments().last(), Some(&*format!("ConnectTimeout={seconds}")));
            let printed = "Connection timed out during banner exchange";
            assert_eq!(login.retry(printed, Instant::now()), is_retried);
        }
    }

    #[test]
    fn an_option_that_an_old_ssh_lacks_is_left_out() {
        let printed = "command-line: line 0: Bad configuration option: sessiontype";
        let mut login = Login::new();
        assert!(login.retry(printed, Instant::now()));
        assert!(login.arguments().all(|it| it != "SessionType=default"));
        assert!(!login.retry(printed, Instant::now()));
    }
}
