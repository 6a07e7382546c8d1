//! The nodes that one machine runs: their folder on the machine's own disk, and the handlers of
//! requests about them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::{fs, io};

use nix::sys::signal::Signal;
use tokio::runtime::Handle;

use crate::control::down::{self, StoppedPeers};
use crate::control::{faults, journal};
use crate::description::settings::Transport;
use crate::description::{NodeId, is_peer_name, peer_name};
use crate::error::LocalnetError;
use crate::folder::files::local_folder;
use crate::folder::lock::NetworkLock;
use crate::folder::{configs, files, ports, store_task};
use crate::load;
use crate::network::Network;
use crate::poll::Poll;
use crate::process::machines::{self, Assignment, Channel, Keep, Request, Roster, lock};
use crate::process::system::{find_peers, stop_processes};
use crate::process::{PeerState, STOP_GRACE};
use crate::query::processes;

pub(super) struct Share {
    machine: String,
    dir: PathBuf,
    ip: IpAddr,
    program: PathBuf,
    runtime: Handle,
    /// The `Network` that starts nodes. It is set from the first configuration until a stop.
    running: tokio::sync::Mutex<Option<Network>>,
    /// A second handle on the network for queries, which must not wait while hundreds of nodes
    /// start.
    observed: Mutex<Option<Arc<Network>>>,
    /// Keeps a second supervisor away.
    _lock: NetworkLock,
}

impl Share {
    pub(super) async fn open(
        assignment: &Assignment,
        ip: IpAddr,
        program: &Path,
    ) -> Result<Self, LocalnetError> {
        let Assignment { machine, network, .. } = assignment;
        if !machines::is_name(machine) {
            return Err(LocalnetError::machine(machine, "a folder cannot have this name"));
        }
        let dir = local_folder()?.join(format!("{network}-{machine}"));
        let failed = |error| LocalnetError::io(&dir, error);
        // The last supervisor may be about to end, and to remove the folder.
        let poll = Poll::within(STOP_GRACE);
        let mut lock = loop {
            files::create_dir(&dir)?;
            match NetworkLock::acquire(&dir).map_err(failed)? {
                Some(lock) => break lock,
                None if !poll.is_overdue() => _ = poll.again().await,
                None => {
                    return Err(LocalnetError::machine(machine, "its last supervisor still runs"));
                }
            }
        };
        lock.note_start(true).map_err(failed)?;
        let share = Self {
            machine: machine.clone(),
            dir,
            ip,
            program: program.to_owned(),
            runtime: Handle::current(),
            running: tokio::sync::Mutex::default(),
            observed: Mutex::default(),
            _lock: lock,
        };
        // Paused nodes outlive a supervisor that was killed.
        share.stop().await?;
        Ok(share)
    }

    /// Answers a request. It blocks, so it needs a thread outside the runtime.
    pub(super) fn answer(&self, request: Request, channel: &mut Channel) -> io::Result<()> {
        match request {
            Request::Configure(files) => channel.answer(self.configure(&files)),
            Request::Discard(peers) => channel.answer(self.discard(&peers)),
            Request::Execute(action) => channel
                .answer(self.change(&[], async |network| faults::apply(network, &action).await)),
            Request::FollowLog { peer, lines_max } => {
                match self.with(&[peer]).and_then(|it| processes::follow_log(&it, peer, lines_max))
                {
                    Ok(mut log) => loop {
                        channel.answer(log.new_lines())?;
                        channel.receive::<()>()?;
                    },
                    Err(error) => channel.answer(Err::<(), _>(error)),
                }
            }
            Request::Held => channel.answer(self.held()),
            Request::Hold | Request::Release => channel.answer(io::Result::Ok(())),
            Request::Load(part) => match self.with(&[]) {
                Ok(network) => load::serve(*part, &network, &self.runtime, channel),
                Err(error) => channel.answer(Err::<(), _>(error)),
            },
            Request::Log { peer, lines_max } => channel.answer(
                self.with(&[peer]).and_then(|it| processes::log_lines(&it, peer, lines_max)),
            ),
            Request::Failures(peers) => {
                channel.answer(self.with(&peers).map(|it| processes::failures(&it, &peers)))
            }
            Request::LogTail(peer) => channel.answer(
                self.change(&[peer], async |network| Ok(processes::log_tail(network, peer))),
            ),
            Request::Ports { wanted, reserved } => channel.answer(self.ports(wanted, reserved)),
            Request::Receive(peer) => {
                let received = self.receive(&peer, channel);
                channel.answer(received)
            }
            Request::Send(peer, keep) => self.send(&peer, keep, channel),
            Request::Signal(peers, number) => {
                let signal = Signal::try_from(number)?;
                channel.answer(self.with(&[]).and_then(|it| it.signal(&peers, signal)))
            }
            Request::Start(peers) => channel.answer(self.change(&peers, async |network| {
                configs::wait_for_ports(network, &peers).await;
                network.start_each(&peers, true).await
            })),
            Request::States => channel.answer(io::Result::Ok(self.states())),
            Request::Stop => channel.answer(self.runtime.block_on(self.stop())),
            Request::Store(peer, task) => channel.answer(
                self.with(&[peer]).and_then(|it| store_task::do_store_task(&it, peer, &task)),
            ),
            Request::StoreBytes(peer) => {
                channel.answer(self.with(&[peer]).map(|it| processes::store_bytes(&it, peer)))
            }
            Request::Time => channel.answer(io::Result::Ok(machines::now_ms())),
            Request::Traces(peers) => {
                channel.answer(self.with(&[]).and_then(|it| journal::traces(&it, &it.own(&peers))))
            }
            Request::Usage(peers) => {
                channel.answer(self.with(&[]).map(|it| processes::usage_of(&it, &peers)))
            }
        }
    }

    /// Collects the exit status of nodes that have ended.
    pub(super) fn reap(&self) {
        if let Ok(Some(network)) = self.running.try_lock().as_deref_mut() {
            network.reap();
        }
    }

    /// Stops the nodes. If the machine sees the network's directory, also moves the nodes' files
    /// back there, because the next job may run on other machines.
    pub(super) async fn close(&self, assignment: &Assignment) -> Result<(), LocalnetError> {
        self.stop().await?;
        // Another network may have taken the directory, with machines and nodes of the same names.
        let is_ours = |home: &&Path| {
            Roster::load(home).ok().flatten().is_some_and(|it| it.id == assignment.network)
        };
        let home = assignment.home.as_deref().filter(is_ours);
        // Keep the lock for good: a command that arrives now waits, and then finds the files in the
        // network's directory.
        std::mem::forget(self.running.lock().await);
        let returned = Vec::from_iter(self.held()?.iter().map(|peer| self.give_back(peer, home)));
        if returned.into_iter().collect::<Result<Vec<bool>, _>>()?.contains(&false) {
            return Ok(());
        }
        // Rename the folder before deleting it, so that a command that is still downloading cannot
        // take an emptied folder for a node's files.
        let removed = self.dir.with_file_name(format!(".removed-{}", std::process::id()));
        let renamed = fs::rename(&self.dir, &removed);
        renamed
            .and_then(|()| synod_files::remove_all(&removed))
            .map_err(|it| LocalnetError::io(&removed, it))
    }

    /// Writes a node's archive to the network's directory. Returns whether the archive was stored.
    fn give_back(&self, peer: &str, home: Option<&Path>) -> Result<bool, LocalnetError> {
        let folder = home.map(|home| home.join(peer));
        let Some(folder) = folder.filter(|it| machines::is_held_by(it, &self.machine)) else {
            return Ok(false);
        };
        let pack = |file: &mut fs::File| {
            let packed = machines::pack(&self.dir.join(peer), Keep::All, file);
            packed.map_err(|error| LocalnetError::io(&folder, error))
        };
        machines::take_back(&folder, &self.machine, Keep::All, pack)
    }

    async fn stop(&self) -> Result<StoppedPeers, LocalnetError> {
        let mut running = self.running.lock().await;
        let stopped = match running.take() {
            Some(mut network) => down::stop_all(&mut network).await?,
            None => StoppedPeers::default(),
        };
        stop_processes(find_peers(&self.dir)).await?;
        Ok(stopped)
    }

    /// The names of the nodes that have data here.
    fn held(&self) -> Result<Vec<String>, LocalnetError> {
        Ok(machines::peers_in(&self.dir)?.into_iter().filter(|peer| self.holds(peer)).collect())
    }

    fn holds(&self, peer: &str) -> bool {
        is_peer_name(peer) && machines::has_data(&self.dir.join(peer))
    }

    fn states(&self) -> BTreeMap<NodeId, PeerState> {
        let Ok(network) = self.with(&[]) else { return BTreeMap::new() };
        network.own(&network.indices()).into_iter().map(|it| (it, network.state(it))).collect()
    }

    /// The network for queries. Fails unless all of `peers` are on this machine.
    fn with(&self, peers: &[NodeId]) -> Result<Arc<Network>, LocalnetError> {
        let network = lock(&self.observed).clone().ok_or_else(not_running)?;
        match peers.iter().find(|peer| network.own(&[**peer]).is_empty()) {
            Some(peer) => Err(lost(&peer_name(*peer))),
            None => Ok(network),
        }
    }

    fn change<T>(
        &self,
        peers: &[NodeId],
        work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
    ) -> Result<T, LocalnetError> {
        self.with(peers)?;
        self.runtime.block_on(work(self.running.blocking_lock().as_mut().ok_or_else(not_running)?))
    }

    fn configure(&self, files: &BTreeMap<PathBuf, String>) -> Result<(), LocalnetError> {
        let mut running = self.running.blocking_lock();
        for (name, text) in files {
            let is_inside = name.components().all(|part| matches!(part, Component::Normal(_)));
            if !is_inside || name.file_name().is_none() {
                return Err(LocalnetError::Check { what: format!("{name:?} is not in the share") });
            }
            let path = self.dir.join(name);
            if fs::read(&path).ok().as_deref() != Some(text.as_bytes()) {
                path.parent().map_or(Ok(()), files::create_dir)?;
                files::write_secret(&path, text.as_bytes())?;
            }
        }
        let open = || Network::open_share(&self.dir, &self.program, &self.machine);
        let observed = Arc::new(open()?);
        self.delete_removed(&observed)?;
        *lock(&self.observed) = Some(observed);
        match &mut *running {
            Some(network) => network.reload(),
            None => open().map(|network| *running = Some(network)),
        }
    }

    /// Stops removed nodes and deletes their folders. A removed node still runs if this machine was
    /// unreachable during the removal.
    fn delete_removed(&self, network: &Network) -> Result<(), LocalnetError> {
        for (_, node) in network.nodes().removed() {
            let folder = self.dir.join(&node.name);
            if is_peer_name(&node.name) && folder.exists() {
                let mut processes = find_peers(&self.dir);
                processes.retain(|process| process.name() == node.name);
                self.runtime.block_on(stop_processes(processes))?;
                synod_files::remove_all(&folder).map_err(|it| LocalnetError::io(&folder, it))?;
            }
        }
        Ok(())
    }

    fn ports(&self, mut wanted: Vec<u16>, reserved: Vec<u16>) -> Result<Vec<u16>, LocalnetError> {
        machines::check_memory(wanted.len() / 2)?;
        let mut reserved = reserved.into_iter().collect::<BTreeSet<_>>();
        let mut taken = BTreeSet::new();
        for port in &mut wanted {
            while !taken.insert(*port)
                || ports::check_free(self.ip, *port, Transport::Both).is_err()
            {
                *port = ports::free(1, &reserved)?[0];
                reserved.insert(*port);
            }
        }
        Ok(wanted)
    }

    fn receive(&self, peer: &str, channel: &mut Channel) -> Result<(), LocalnetError> {
        if !is_peer_name(peer) {
            return Err(lost(peer));
        }
        let path = self.dir.join(format!("{peer}.tar"));
        let failed = |error| LocalnetError::io(&path, error);
        let mut file = fs::File::create(&path).map_err(failed)?;
        channel.receive_into(&mut file, u64::MAX).map_err(failed)?;
        // Set older data aside in the parent folder, because `self.dir` is deleted in the end.
        let attic = self.dir.parent().expect("a share lies in the user's folder");
        machines::unpack(&path, &self.dir.join(peer), attic)?;
        fs::remove_file(&path).and_then(|()| synod_files::sync(&self.dir)).map_err(failed)
    }

    /// Sends a node's archive, followed by a result that says whether the archive is complete.
    fn send(&self, peer: &str, keep: Keep, channel: &mut Channel) -> io::Result<()> {
        let folder = self.dir.join(peer);
        let mut packed = Ok(());
        channel.send_with(|out| {
            if self.holds(peer) {
                packed = machines::pack(&folder, keep, out);
            }
            Ok(())
        })?;
        let packed = packed.map_err(|error| LocalnetError::io(&folder, error));
        channel.answer(if self.holds(peer) { packed } else { Err(lost(peer)) })
    }

    fn discard(&self, peers: &[String]) -> io::Result<()> {
        let mut held = peers.iter().filter(|peer| self.holds(peer));
        held.try_for_each(|peer| synod_files::remove_all(&self.dir.join(peer)))
    }
}

fn lost(peer: &str) -> LocalnetError {
    LocalnetError::Check { what: format!("it does not have the files of {peer}") }
}

fn not_running() -> LocalnetError {
    LocalnetError::Check { what: "its nodes are not running".to_owned() }
}
