//! The supervisor, `synod machine`: the process that runs a network's nodes on one machine.
//!
//! A command holds the supervisor by sending `Request::Hold` on a connection. The supervisor ends
//! at a signal, when such a connection closes, or if no command holds it in time. Its nodes end
//! with it, even if it is killed.

mod share;

use std::io::{self, BufRead as _, Read as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use tokio::sync::{Notify, Semaphore};

use self::share::Share;
use crate::error::LocalnetError;
use crate::poll::{POLL, Poll};
use crate::process::machines::{self, Assignment, Channel, Greeting, Key, MARK, Request};
use crate::process::system;

/// Runs a supervisor until it ends or `stop` completes. In a Slurm job, `job` is the network's
/// directory. Otherwise the assignment is read from the standard input, and the greeting is passed
/// to `print`.
pub async fn run(
    program: &Path,
    job: Option<&Path>,
    print: impl FnOnce(&str),
    stop: impl Future<Output = ()>,
) -> Result<(), LocalnetError> {
    let assignment = job.map_or_else(read_assignment, machines::assignment)?;
    let started = Supervisor::start(&assignment, program).await;
    if job.is_some_and(|dir| machines::has_greeted(dir, &assignment.machine)) {
        // The machine's first supervisor has failed, and this one only returns the nodes' files.
        return started?.share.close(&assignment).await;
    }
    let greeting: Greeting = started.as_ref().map(|it| it.address).map_err(LocalnetError::reason);
    let greeting = serde_json::to_string(&greeting).expect("a greeting can be written as JSON");
    match job {
        Some(dir) => machines::greet(dir, &assignment.machine, &greeting)?,
        None => print(&format!("{MARK}{greeting}")),
    }
    let supervisor = started?;
    let input =
        job.is_none().then(|| thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink())));
    let started_at = Instant::now();
    let is_forsaken = || {
        let is_hung_up = input.as_ref().is_some_and(thread::JoinHandle::is_finished);
        (is_hung_up || started_at.elapsed() > UNHELD_TIME_MAX)
            && !supervisor.was_held.load(Ordering::SeqCst)
    };
    let watching = async {
        let poll = Poll::endless().every(10 * POLL);
        while !is_forsaken() {
            poll.again().await;
            supervisor.share.reap();
        }
    };
    tokio::select! {
        () = stop => {}
        () = supervisor.dropped.notified() => {}
        () = watching => {}
    }
    supervisor.share.close(&assignment).await
}

struct Supervisor {
    share: Share,
    address: SocketAddr,
    key: Key,
    was_held: AtomicBool,
    /// Notified when a connection that held the supervisor closes.
    dropped: Notify,
}

impl Supervisor {
    async fn start(assignment: &Assignment, program: &Path) -> Result<Arc<Self>, LocalnetError> {
        let failed = |reason: String| LocalnetError::machine(&assignment.machine, reason);
        let ip = assignment.address.or_else(address_of_ssh);
        let ip = ip.ok_or_else(|| failed("its address is unknown; add `address=IP`".to_owned()))?;
        let listening = TcpListener::bind((ip, 0)).and_then(|it| Ok((it.local_addr()?, it)));
        let (address, listener) =
            listening.map_err(|error| failed(format!("it cannot listen at {ip}: {error}")))?;
        system::raise_open_files();
        let supervisor = Arc::new(Self {
            share: Share::open(assignment, ip, program).await?,
            address,
            key: assignment.key,
            was_held: AtomicBool::new(false),
            dropped: Notify::new(),
        });
        let accepting = Arc::clone(&supervisor);
        thread::spawn(move || accepting.accept(&listener));
        Ok(supervisor)
    }

    fn accept(self: Arc<Self>, listener: &TcpListener) {
        let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        for stream in listener.incoming() {
            let (Ok(stream), Ok(place)) = (stream, Arc::clone(&places).try_acquire_owned()) else {
                thread::sleep(POLL);
                continue;
            };
            let supervisor = Arc::clone(&self);
            // If no thread can be spawned, the connection closes, and the command reports the
            // error.
            let _ = thread::Builder::new().spawn(move || {
                supervisor.serve(stream);
                drop(place);
            });
        }
    }

    fn serve(&self, stream: TcpStream) {
        let Ok(mut channel) = Channel::accept(stream, &self.key) else { return };
        let mut holds = false;
        while let Ok(request) = channel.receive() {
            if matches!(request, Request::Hold | Request::Release) {
                holds = matches!(request, Request::Hold);
                self.was_held.store(true, Ordering::SeqCst);
            }
            let patient = channel.set_timeout(None);
            if patient.and_then(|()| self.share.answer(request, &mut channel)).is_err() {
                break;
            }
        }
        if holds {
            // Keep the connection open until the process exits, because the command waits for that
            // exit by watching the connection.
            std::mem::forget(channel);
            self.dropped.notify_one();
        }
    }
}

fn read_assignment() -> Result<Assignment, LocalnetError> {
    let mut line = String::new();
    let read = io::stdin().lock().take(ASSIGNMENT_BYTES_MAX).read_line(&mut line);
    read.ok().and_then(|_| serde_json::from_str(&line).ok()).ok_or_else(|| {
        let message = "only `synod up` runs this command; see `synod up --help`".to_owned();
        LocalnetError::InvalidRequest { message }
    })
}

/// The server's address in `SSH_CONNECTION`.
fn address_of_ssh() -> Option<IpAddr> {
    let address: IpAddr = std::env::var("SSH_CONNECTION").ok()?.split(' ').nth(2)?.parse().ok()?;
    Some(address.to_canonical())
}

/// How long a supervisor waits to be held: twice as long as NFS may hide its greeting from the
/// command.
const UNHELD_TIME_MAX: Duration = Duration::from_secs(120);
/// The limit on concurrent connections. A command has one or two at a time.
const CONNECTIONS_MAX: usize = 256;
/// The size limit of an assignment: ten times the longest one.
const ASSIGNMENT_BYTES_MAX: u64 = 4_096;
