//! Stops the machines of a network, and fetches the nodes' stores and logs back into the network's
//! directory. This needs no manifest, and can be interrupted and repeated.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde::Serialize;

use crate::control::down::StoppedPeers;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::process::machines::{
    self, Deadline, Keep, Launcher, Machine, Request, Roster, Session, in_parallel,
};

/// The nodes whose stores and logs a machine has not returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Uncollected {
    /// The machine's name.
    pub machine: String,
    /// The nodes' names.
    pub peers: Vec<String>,
    /// Why they were not collected.
    pub reason: String,
}

/// Stops the machines of the network in `dir`, if it has any, and fetches their nodes' files.
pub(crate) fn collect(
    dir: &Path,
    program: &Path,
    keep: Keep,
) -> Result<StoppedPeers, LocalnetError> {
    let mut all = StoppedPeers::default();
    let Some(roster) = Roster::load(dir)? else { return Ok(all) };
    if roster.job.is_some() || !machines::away(dir)?.is_empty() {
        roster.check_original(dir)?;
    }
    // An `up` that waits for a queued job holds the lock. Cancel the job first, so that `up` exits.
    let is_queued = roster.machines.iter().all(|machine| machine.host.is_some());
    if let Some(job) = roster.job.as_ref().filter(|_| is_queued) {
        machines::cancel(&roster, job)?;
    }
    let _lock = Roster::lock(dir)?;
    let mut roster = Roster::load(dir)?.unwrap_or(roster);
    let away = machines::away(dir)?;
    let results = in_parallel(&roster.machines, |machine| {
        let mut stopped = StoppedPeers::default();
        let holds_peers = away.contains_key(&machine.name);
        let reach = || reach(machine, holds_peers, &roster, (dir, program));
        let mut finish = |mut session: Session| {
            stopped.add(session.ask(&Request::Stop)?);
            fetch(dir, &mut session, keep).map(|()| session.end())
        };
        // Retry once: the first supervisor may have been about to exit.
        let result = reach().and_then(|session| {
            finish(session).or_else(|error| reach().and_then(finish).or(Err(error)))
        });
        (stopped, result)
    });
    let mut reasons = BTreeMap::new();
    for (machine, (stopped, result)) in roster.machines.iter().zip(results) {
        all.add(stopped);
        let reason = result.map_or_else(|error| error.reason(), |()| LOST.to_owned());
        reasons.insert(machine.name.clone(), reason);
    }
    if let Some(job) = roster.job.take() {
        // Ignore errors: a job that has started also ends when its supervisors exit.
        let _ = machines::cancel(&roster, &job);
    }
    all.uncollected = settle(dir, &reasons)?;
    let holds_peers = |name: &str| all.uncollected.iter().any(|it| it.machine == name);
    roster.machines.retain(|machine| machine.host.is_some() && holds_peers(&machine.name));
    all.collected = away.into_keys().filter(|machine| !holds_peers(machine)).collect();
    roster.save(dir).map(|()| all)
}

/// Fetches the files of the nodes that were sent to a machine, and lets the machine delete its
/// copies. None of the nodes may be running.
pub(super) fn fetch(dir: &Path, session: &mut Session, keep: Keep) -> Result<(), LocalnetError> {
    let machine = session.machine.clone();
    let held: Vec<String> = session.ask(&Request::Held)?;
    let mut sent = machines::away(dir)?.remove(&machine).unwrap_or_default();
    sent.retain(|peer| held.contains(peer));
    let mut collected = Vec::new();
    for peer in sent {
        let folder = dir.join(&peer);
        // Always download: an archive returned earlier may be damaged or out of date.
        if machines::take_back(&folder, &machine, keep, |file| session.download(&peer, keep, file))?
        {
            machines::settle(&folder, &machine)?;
            collected.push(peer);
        }
    }
    session.ask(&Request::Discard(collected))
}

/// Unpacks the archives that supervisors have returned on their own, and lists the nodes whose
/// files are still on other machines.
pub(super) fn settle(
    dir: &Path,
    reasons: &BTreeMap<String, String>,
) -> Result<Vec<Uncollected>, LocalnetError> {
    for (machine, peers) in machines::away(dir)? {
        peers.iter().try_for_each(|peer| machines::settle(&dir.join(peer), &machine))?;
    }
    let uncollected = machines::away(dir)?.into_iter().map(|(machine, peers)| {
        let reason = reasons.get(&machine).map_or("it is not among the machines", String::as_str);
        Uncollected { reason: reason.to_owned(), machine, peers }
    });
    Ok(uncollected.collect())
}

/// Opens a session with a machine's supervisor, which then exits when the session ends. If the
/// supervisor has already exited and left nodes behind, starts a new one over SSH.
fn reach(
    machine: &Machine,
    holds_peers: bool,
    roster: &Roster,
    (dir, program): (&Path, &Path),
) -> Result<Session, LocalnetError> {
    let hold = || Session::hold(&machine.name, machine.supervisor, &roster.key);
    hold().or_else(|error| {
        if !holds_peers {
            return Err(error);
        }
        let host = machine.approved_host()?.ok_or(error)?;
        let never = AtomicBool::new(false);
        let deadline = Deadline::new(LAUNCH_TIME_MAX, &never);
        let launcher = Launcher::new(dir, roster, program, std::slice::from_ref(host))?;
        let launched = launcher.launch(host, &deadline);
        // The old supervisor may have been unreachable only for a moment.
        launched.or_else(|error| hold().or(Err(error)))
    })
}

/// Gives up the files on these machines. Their nodes revert to the files that were sent there.
pub(super) fn abandon(dir: &Path, machines: &[String]) -> Result<(), LocalnetError> {
    for Uncollected { machine, peers, .. } in settle(dir, &BTreeMap::new())? {
        if machines.contains(&machine) {
            peers.iter().try_for_each(|peer| machines::abandon(&dir.join(peer), &machine))?;
        }
    }
    Ok(())
}

/// Copies the current files of all nodes from their machines into folders in `dir`.
pub(crate) fn download_peers(network: &Network, dir: &Path) -> Result<(), LocalnetError> {
    let results = in_parallel(network.by_machine(&network.indices()), |(machine, indices)| {
        let mut session = network.machines().session(machine)?;
        let path = dir.join(format!("{machine}.tar"));
        indices.into_iter().map(|index| &network.nodes()[index].name).try_for_each(|peer| {
            machines::create(&path, |file| session.download(peer, Keep::All, file))?;
            machines::unpack(&path, &dir.join(peer), dir)
        })
    });
    results.into_iter().collect()
}

/// The reason reported for a machine that answers, but lacks nodes that were sent to it.
pub(super) const LOST: &str = "it no longer has their files";
/// The time limit for logging in and copying the program again.
const LAUNCH_TIME_MAX: Duration = Duration::from_secs(60);
