//! Manages the processes of a network's nodes: starts, finds, stops and kills them.
//!
//! Separate `synod` commands share only the network's directory. They find a node's process by the
//! run file, which the node writes when it is ready, or by the file with its process id, which
//! [`Network::start`] writes. For a node on [another machine](crate::machines), its supervisor does
//! the same there.

mod change;
mod inspect;
mod reconfigure;
mod reload;
mod watch;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_consensus::Chain;
use synod_node::api::TOKEN_FILE;
use synod_node::api::client::Client;
use synod_node::config::{Config, RunFile, load_genesis};
use synod_scenario::config::{Action, Tail};
use synod_sim::model::Span;

use crate::control::episode::now_unix_ms;
use crate::control::faults::selection;
use crate::description::{Description, Nodes, Validators};
use crate::error::LocalnetError;
use crate::machines::{Machines, Placement, Request};
use crate::nodes::process::{self, Activity};
use crate::setup::create::{self, CONFIG, DATA, GENESIS, IDENTITY_FILE, LOG};
use crate::setup::lock::{self, NetworkLock};
use crate::setup::manifest::MANIFEST;
use crate::setup::settings::Settings;

pub use self::change::ChangeLock;
pub(crate) use self::change::{ATTACK_LOCK, PENDING};
pub use self::inspect::FollowedLog;
pub use self::reload::StaleNode;
pub use self::watch::ChangeWatch;

/// The state of a node's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerState {
    /// Stopped by SIGSTOP.
    Paused {
        /// The process id.
        pid: u32,
    },
    /// Ready: its API answers.
    Ready(RunFile),
    /// Started, but not ready yet.
    Starting {
        /// The process id.
        pid: u32,
    },
    /// There is no process.
    Stopped,
}

impl PeerState {
    /// The process id, if there is a process.
    pub const fn pid(&self) -> Option<u32> {
        match self {
            Self::Paused { pid } | Self::Starting { pid } => Some(*pid),
            Self::Ready(run) => Some(run.pid),
            Self::Stopped => None,
        }
    }

    /// Whether there is a process that is not paused.
    pub(crate) const fn is_active(&self) -> bool {
        matches!(self, Self::Ready(_) | Self::Starting { .. })
    }

    /// Its name in tables and JSON.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Paused { .. } => "paused",
            Self::Ready(_) => "ready",
            Self::Starting { .. } => "starting",
            Self::Stopped => "stopped",
        }
    }
}

/// A network in a directory.
#[derive(Debug)]
pub struct Network {
    dir: PathBuf,
    description: Description,
    /// That of the file from which the description was last read.
    version: Option<watch::Version>,
    /// A warning for each setting in `net.toml` that the network does not have.
    ignored_settings: Vec<String>,
    program: PathBuf,
    /// The child processes by node index. They must be waited for when they end.
    children: BTreeMap<usize, Child>,
    /// The sizes of the nodes' logs when this process started the nodes, by node index.
    log_starts: BTreeMap<usize, u64>,
    /// Whether this process has started nodes that end with it. Those that actions start do so,
    /// too.
    pub(crate) is_attached: bool,
    /// Whether the pending manifest undoes a change of this process, and is for after its end.
    is_changed_for_now: bool,
    /// The supervisors of its peers, if it spans machines.
    pub(crate) machines: Machines,
    /// In a supervisor: the machine whose nodes it runs.
    pub(crate) share_of: Option<String>,
    /// The token of the nodes' APIs, if they listen beyond loopback.
    token: Option<String>,
}

impl Network {
    /// Creates a network in `dir`. `program` is the `synod` program that runs its peers.
    pub fn create(dir: &Path, settings: &Settings, program: &Path) -> Result<Self, LocalnetError> {
        let description = settings.describe()?;
        Placement::Here.check(&description)?;
        Self::create_locked(dir, &description)?;
        Self::open(dir, program)
    }

    /// Opens the network in `dir`.
    pub fn open(dir: &Path, program: &Path) -> Result<Self, LocalnetError> {
        let missing = || LocalnetError::NoNetwork { dir: dir.to_owned() };
        // Use the canonical path, because processes are recognised by it.
        let canonical = match fs::canonicalize(dir) {
            Ok(canonical) => canonical,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(missing()),
            Err(error) => return Err(LocalnetError::io(dir, error)),
        };
        let version = watch::Version::of(&canonical);
        let (description, ignored_settings) =
            Description::load_with_warnings(&canonical.join(MANIFEST))?.ok_or_else(missing)?;
        Ok(Self {
            ignored_settings,
            machines: Machines::of(&canonical),
            share_of: None,
            // Without it, the nodes say that it is missing.
            token: crate::setup::files::read(&canonical.join(TOKEN_FILE)).ok(),
            dir: canonical,
            description,
            version,
            program: program.to_owned(),
            children: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            is_attached: false,
            is_changed_for_now: false,
        })
    }

    /// Opens a machine's share of a network, for its supervisor.
    pub(crate) fn open_share(
        dir: &Path,
        program: &Path,
        machine: &str,
    ) -> Result<Self, LocalnetError> {
        let share_of = Some(machine.to_owned());
        Ok(Self { share_of, is_attached: true, ..Self::open(dir, program)? })
    }

    /// Reads the manifest and the token again.
    pub(crate) fn reload(&mut self) -> Result<(), LocalnetError> {
        let Self { description, version, token, .. } = Self::open(&self.dir, &self.program)?;
        self.description = description;
        self.version = version;
        self.token = token;
        Ok(())
    }

    /// The absolute path of its directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The `synod` program that runs its peers.
    pub(crate) fn program(&self) -> &Path {
        &self.program
    }

    /// Its description.
    pub const fn description(&self) -> &Description {
        &self.description
    }

    /// A warning for each setting in `net.toml` that the network does not have. The
    /// [description](Self::description) has the true values.
    pub fn ignored_settings(&self) -> &[String] {
        &self.ignored_settings
    }

    /// Its nodes.
    pub const fn nodes(&self) -> &Nodes {
        &self.description.nodes
    }

    /// Which of its nodes are validators.
    pub const fn validators(&self) -> &Validators {
        &self.description.validators
    }

    /// The indices of its nodes. Those of removed nodes are missing.
    pub fn indices(&self) -> Vec<usize> {
        self.nodes().indices()
    }

    /// Those of these nodes whose processes and files this process manages itself.
    pub(crate) fn own(&self, indices: &[usize]) -> Vec<usize> {
        let is_own = |&index: &usize| match self.nodes().get(index).map(|entry| &entry.place) {
            // A node whose key the machine has lost would make a new one.
            Some(Some(place)) => {
                Some(&place.machine) == self.share_of.as_ref()
                    && self.data_path(index).join(IDENTITY_FILE).exists()
            }
            Some(None) => true,
            None => false,
        };
        indices.iter().copied().filter(is_own).collect()
    }

    /// Its nodes' names, in the order of [`indices`](Self::indices).
    pub fn names(&self) -> Vec<&str> {
        self.nodes().values().map(|entry| entry.name.as_str()).collect()
    }

    /// The index of the node called `name`.
    pub fn find(&self, name: &str) -> Result<usize, LocalnetError> {
        self.nodes().find(name).ok_or_else(|| {
            let peer = name.to_owned();
            let known = self.names().join(", ");
            if self.nodes().removed().any(|(_, node)| node.name == name) {
                LocalnetError::RemovedPeer { peer, known }
            } else {
                LocalnetError::UnknownPeer { peer, known }
            }
        })
    }

    /// A client of a node's API, whether the node runs or not.
    pub fn client(&self, index: usize) -> Client {
        self.authorize(Client::new(&self.nodes()[index].api_address()))
    }

    /// Like [`client`](Self::client), with another time limit for its requests.
    pub(crate) fn client_with_timeout(&self, index: usize, timeout: Duration) -> Client {
        self.authorize(Client::with_timeout(&self.nodes()[index].api_address(), timeout))
    }

    /// A node's configuration file.
    pub fn config_path(&self, index: usize) -> PathBuf {
        self.peer_dir(index).join(CONFIG)
    }

    /// A node's log.
    pub fn log_path(&self, index: usize) -> PathBuf {
        self.peer_dir(index).join(LOG)
    }

    /// A node's data folder.
    pub fn data_path(&self, index: usize) -> PathBuf {
        self.peer_dir(index).join(DATA)
    }

    /// The genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.dir.join(GENESIS)
    }

    /// The chain that its genesis begins.
    pub fn chain(&self) -> Result<Arc<Chain>, LocalnetError> {
        Chain::real(load_genesis(&self.genesis_path())?)
            .map_err(|error| LocalnetError::Genesis { reason: error.to_string() })
    }

    /// The state of a node's process.
    pub fn state(&self, index: usize) -> PeerState {
        if let Some(machine) = self.machine_of(index) {
            return self.state_on(machine, index);
        }
        let config = self.config_path(index);
        let run = create::run_file(&self.data_path(index));
        if let Some(run) = run {
            match process::activity(run.pid, &config) {
                Some(Activity::Paused) => return PeerState::Paused { pid: run.pid },
                Some(Activity::Running) => return PeerState::Ready(run),
                None => {}
            }
        }
        let stored_pid =
            fs::read_to_string(self.pid_path(index)).ok().and_then(|text| text.trim().parse().ok());
        // If the directory is gone, this process still knows its children.
        for pid in stored_pid.into_iter().chain(self.children.get(&index).map(Child::id)) {
            match process::activity(pid, &config) {
                Some(Activity::Paused) => return PeerState::Paused { pid },
                Some(Activity::Running) => return PeerState::Starting { pid },
                None => {}
            }
        }
        PeerState::Stopped
    }

    /// The number of nodes with a process.
    pub fn running_count(&self) -> usize {
        self.nodes().iter().filter(|(index, _)| self.state(*index) != PeerState::Stopped).count()
    }

    /// Whether a node runs, or a process that watches or starts nodes.
    pub(crate) fn is_up(&self) -> bool {
        self.running_count() > 0
            || lock::supervisor(&self.dir).is_some()
            || self.scenario_player().is_some()
    }

    /// Whether the network is not over, even if no node runs. A scenario's actions may start nodes
    /// again. In a devnet, `fault restart` and `snapshot revert` bring back those
    /// that were killed.
    pub fn awaits_restart(&self) -> bool {
        let was_killed = |index| {
            self.state(index) == PeerState::Stopped
                && create::run_file(&self.data_path(index)).is_some()
        };
        self.scenario_player().is_some()
            || self.description.is_play() && self.indices().into_iter().any(was_killed)
    }

    /// Locks the directory against other commands that start or change the network, until the lock
    /// is dropped.
    pub fn lock(&self) -> Result<NetworkLock, LocalnetError> {
        let lock =
            NetworkLock::acquire(&self.dir).map_err(|error| LocalnetError::io(&self.dir, error))?;
        lock.ok_or_else(|| match self.running_count() {
            0 => LocalnetError::Busy { dir: self.dir.clone() },
            running => LocalnetError::AlreadyRunning { running, total: self.nodes().count() },
        })
    }

    /// Checks the genesis and the nodes' configurations, so that errors are reported before any
    /// process starts.
    pub fn check_files(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        self.description.check_protocol()?;
        self.check_configs(indices)
    }

    /// Like [`check_files`](Self::check_files), but the code of a user's protocol may have changed.
    pub(crate) fn check_configs(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        let chain_id = load_genesis(&self.genesis_path())?.chain_id().to_string();
        if chain_id != self.description.chain.id {
            let expected = self.description.chain.id.clone();
            return Err(LocalnetError::Contradiction {
                is_switched: false,
                is_ignored: false,
                option: FOREIGN_GENESIS.to_owned(),
                expected,
                got: chain_id,
            });
        }
        for &index in indices {
            let path = self.config_path(index);
            let data = Config::load(&path)?.data;
            // With another folder, the node would get a new key, and no command would find it.
            let usual = self.data_path(index);
            let is_alias =
                || data.canonicalize().is_ok_and(|it| usual.canonicalize().ok() == Some(it));
            if data != usual && !is_alias() {
                let reason = format!(
                    "`data` must be \"{DATA}\" in a node of a network; to keep its files \
                     elsewhere, move that folder and leave a symbolic link"
                );
                return Err(LocalnetError::Toml { path, reason });
            }
        }
        Ok(())
    }

    /// Starts a node's process. It ends with this process if `attached`, and otherwise with the
    /// `synod up` in the foreground that supervises the network, if there is one.
    pub fn start(&mut self, index: usize, attached: bool) -> Result<(), LocalnetError> {
        if let Some(machine) = self.machine_of(index) {
            return self.machines.ask(machine, &Request::Start(vec![index]));
        }
        self.description.check_protocol()?;
        // Two commands that start the same node at once would not see each other's process.
        let _lock = self.lock_node(index)?;
        self.complete_return()?;
        if self.state(index) != PeerState::Stopped {
            return Err(LocalnetError::Running { peer: self.nodes()[index].name.clone() });
        }
        self.discard_old_store(index)?;
        let data = self.data_path(index);
        // Remove the run file of a killed process, because a run file means that the node is ready.
        RunFile::remove(&data).map_err(|error| LocalnetError::io(&data, error))?;
        let config = self.config_path(index);
        let log = self.log_path(index);
        self.log_starts.insert(index, fs::metadata(&log).map_or(0, |metadata| metadata.len()));
        self.is_attached |= attached;
        let supervisor =
            if attached { Some(std::process::id()) } else { lock::supervisor(&self.dir) };
        let child = process::spawn(&self.program, &["node"], &config, &log, supervisor);
        let child = child.map_err(|error| LocalnetError::io(&self.program, error))?;
        let pid = child.id();
        self.children.insert(index, child);
        synod_crash::point("start/spawned");
        crate::setup::files::write(&self.pid_path(index), format!("{pid}\n").as_bytes())
    }

    /// Keeps other commands from starting a node, until the returned folder is closed.
    pub(crate) fn lock_node(&self, index: usize) -> Result<File, LocalnetError> {
        let folder = self.peer_dir(index);
        let locked = File::open(&folder).and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| LocalnetError::io(&folder, error))
    }

    /// Like [`start`](Self::start) for several nodes. Machines start theirs at the same time.
    pub(crate) async fn start_each(
        &mut self,
        indices: &[usize],
        attached: bool,
    ) -> Result<(), LocalnetError> {
        self.ask_each::<()>(indices, Request::Start)?;
        for index in self.own(indices) {
            self.start(index, attached)?;
            synod_crash::point("start/node-started");
            // Starting many processes takes a while, in which the caller wants to hear signals.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Collects the exit status of nodes that have ended, so that no zombie processes remain.
    pub fn reap(&mut self) {
        self.children.retain(|_, child| !matches!(child.try_wait(), Ok(Some(_))));
    }

    /// Reaps ended child processes. Returns whether the node with index `index` has ended.
    pub fn has_ended(&mut self, index: usize) -> bool {
        self.reap();
        !self.children.contains_key(&index) && self.state(index) == PeerState::Stopped
    }

    /// Waits until the nodes are ready. `on_ready` is called at each check with the number of ready
    /// nodes.
    pub async fn wait_ready(
        &mut self,
        indices: &[usize],
        limit: Duration,
        mut on_ready: impl FnMut(usize),
    ) -> Result<(), LocalnetError> {
        let deadline = Instant::now() + limit;
        let mut unready = indices.to_vec();
        loop {
            unready.retain(|index| !matches!(self.state(*index), PeerState::Ready(_)));
            on_ready(indices.len() - unready.len());
            let Some(&first) = unready.first() else { return Ok(()) };
            for &index in &unready {
                if self.has_ended(index) {
                    return Err(self.stopped_error(index));
                }
            }
            if Instant::now() >= deadline {
                let what = format!("starting {}", self.nodes()[first].name);
                return Err(LocalnetError::TimedOut { what, limit, log: self.log_tail(first) });
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Sends a signal to those of these nodes that have a process, even if it fails for one.
    pub fn signal(&self, indices: &[usize], signal: Signal) -> Result<(), LocalnetError> {
        let request = |peers| Request::Signal(peers, signal as i32);
        let mut result = self.ask_each::<()>(&self.within_reach(indices), request).map(drop);
        for index in self.own(indices) {
            let Some(pid) = self.state(index).pid() else { continue };
            let config = self.config_path(index);
            let sent = process::send(pid, &config, signal).map(drop);
            result = result.and(sent.map_err(|error| LocalnetError::io(&config, error)));
        }
        result
    }

    /// Stops nodes with SIGTERM. Those that still run after `grace` are killed with SIGKILL;
    /// returns their indices.
    pub async fn stop(
        &mut self,
        indices: &[usize],
        grace: Duration,
    ) -> Result<Vec<usize>, LocalnetError> {
        self.signal(indices, Signal::SIGTERM)?;
        // A paused process handles SIGTERM only after it is resumed.
        self.signal(indices, Signal::SIGCONT)?;
        let killed = self.wait_ended(indices, grace).await;
        self.kill_all(&killed).await.map(|()| killed)
    }

    /// Kills a node with SIGKILL and waits until it is gone.
    pub async fn kill(&mut self, index: usize) -> Result<(), LocalnetError> {
        if self.state(index) == PeerState::Stopped {
            return Err(LocalnetError::NotRunning { peer: self.nodes()[index].name.clone() });
        }
        self.kill_all(&[index]).await
    }

    /// Kills those of these nodes that run, all at once, and waits until they are gone.
    pub(crate) async fn kill_all(&mut self, indices: &[usize]) -> Result<(), LocalnetError> {
        self.signal(indices, Signal::SIGKILL)?;
        match self.wait_ended(indices, KILL_TIMEOUT).await.first() {
            None => Ok(()),
            Some(&index) => {
                let what = format!("killing {}", self.nodes()[index].name);
                Err(LocalnetError::TimedOut { what, limit: KILL_TIMEOUT, log: Vec::new() })
            }
        }
    }

    /// Restarts nodes and waits until they are ready. Nodes that are not running are started too.
    pub async fn restart(
        &mut self,
        indices: &[usize],
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        self.complete_abandoned_change().await?;
        // That change may have removed some of them.
        let indices =
            &Vec::from_iter(indices.iter().copied().filter(|it| self.nodes().contains(*it)));
        self.check_files(indices)?;
        self.renew_machines(indices, limit).await?;
        self.note_restart_begun(indices)?;
        self.stop(indices, STOP_GRACE).await?;
        self.wait_for_ports(indices).await;
        self.note(now_unix_ms(), &Action::Start { at: Span::ZERO, peers: selection(indices) })?;
        self.start_each(indices, false).await?;
        self.wait_ready(indices, limit, |_| {}).await?;
        self.restore_faults(indices).await
    }

    /// Notes in the episode that those of these nodes that run are about to be stopped.
    pub(crate) fn note_restart_begun(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        let mut running = indices.to_vec();
        running.retain(|index| self.state(*index) != PeerState::Stopped);
        let crash = Action::Crash { at: Span::ZERO, peers: selection(&running), tail: Tail::Kept };
        if running.is_empty() { Ok(()) } else { self.note(now_unix_ms(), &crash) }
    }

    /// Waits until the processes of `indices` have ended, at most for `limit`. Returns the indices
    /// of the nodes that still run.
    async fn wait_ended(&mut self, indices: &[usize], limit: Duration) -> Vec<usize> {
        let deadline = Instant::now() + limit;
        let mut remaining = indices.to_vec();
        loop {
            remaining.retain(|index| !self.has_ended(*index));
            if remaining.is_empty() || Instant::now() >= deadline {
                return remaining;
            }
            tokio::time::sleep(POLL).await;
        }
    }

    fn authorize(&self, client: Client) -> Client {
        match &self.token {
            Some(token) => client.with_token(token),
            None => client,
        }
    }

    fn peer_dir(&self, index: usize) -> PathBuf {
        self.dir.join(&self.nodes()[index].name)
    }

    fn pid_path(&self, index: usize) -> PathBuf {
        self.peer_dir(index).join("node.pid")
    }
}

/// What a [`LocalnetError::Contradiction`] names if the genesis file is another chain's.
pub const FOREIGN_GENESIS: &str = "genesis.toml of chain";

/// The time that nodes get to close their stores and exit. On an idle machine they need
/// milliseconds.
pub const STOP_GRACE: Duration = Duration::from_secs(10);
/// The maximum time for a killed process to disappear.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between checks of files and processes.
pub(crate) const POLL: Duration = Duration::from_millis(50);
/// The number of log lines in an error.
pub(crate) const LOG_TAIL_LINES: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::waiting_program;

    fn network(program: &str) -> (tempfile::TempDir, Network) {
        let base = tempfile::tempdir().expect("the directory can be created");
        let settings = Settings { nodes: 2, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, Path::new(program));
        (base, network.expect("the settings are valid"))
    }

    #[test]
    fn damaged_files_are_detected_before_any_peer_starts() {
        let (_base, network) = network("unused");
        network.check_files(&[0, 1]).expect("the files are unchanged");
        let config = fs::read_to_string(network.config_path(1)).expect("the file exists");
        let moved = config.replace("data = \"data\"", "data = \"other\"");
        fs::write(network.config_path(1), moved).expect("the file can be written");
        let error = network.check_files(&[1]).expect_err("no command would find the peer");
        assert!(error.to_string().contains("`data` must be \"data\""), "{error}");
        fs::write(network.config_path(1), "x = 1").expect("the file can be written");
        network.check_files(&[0]).expect("only the other peer's file is damaged");
        let error = network.check_files(&[0, 1]).expect_err("a configuration is damaged");
        assert_eq!(error.code(), "config_invalid", "{error}");
        fs::write(network.genesis_path(), "x = 1").expect("the file can be written");
        let error = network.check_files(&[0]).expect_err("the genesis is damaged");
        assert_eq!(error.code(), "config_invalid", "{error}");
    }

    #[tokio::test]
    async fn another_command_can_find_and_pause_a_started_peer() {
        let (base, mut network) = network("unused");
        network.program = waiting_program(base.path());
        network.start(0, false).expect("the peer is stopped");
        let other = Network::open(&base.path().join("net"), Path::new("unused"))
            .expect("the network exists");
        let state = other.state(0);
        assert!(matches!(state, PeerState::Starting { .. }), "{state:?}");
        assert_eq!(other.state(1), PeerState::Stopped);
        assert!(matches!(network.start(0, false), Err(LocalnetError::Running { .. })));
        other.signal(&[0], Signal::SIGSTOP).expect("the peer can be signalled");
        while !matches!(other.state(0), PeerState::Paused { .. }) {
            tokio::task::yield_now().await;
        }
        other.signal(&[1], Signal::SIGSTOP).expect("a missing process is not an error");
        network.kill(0).await.expect("the peer runs");
        assert_eq!(other.state(0), PeerState::Stopped);
        assert!(matches!(network.kill(0).await, Err(LocalnetError::NotRunning { .. })));
    }

    #[tokio::test]
    async fn the_error_for_a_peer_that_ends_at_once_contains_its_log() {
        let (_base, mut network) = network("/usr/bin/false");
        network.start(1, false).expect("the peer is stopped");
        fs::write(network.log_path(1), "port in use\n").expect("the file can be written");
        let error = network
            .wait_ready(&[1], Duration::from_secs(60), |_| {})
            .await
            .expect_err("the peer ended");
        assert_eq!(error.to_string(), "peer2 stopped; its log ends with:\n  port in use");
    }

    #[tokio::test]
    async fn waiting_for_a_peer_that_is_never_ready_times_out() {
        let (base, mut network) = network("unused");
        network.program = waiting_program(base.path());
        network.start(0, false).expect("the peer is stopped");
        let error = network
            .wait_ready(&[0], Duration::ZERO, |_| {})
            .await
            .expect_err("the peer is never ready");
        assert!(matches!(error, LocalnetError::TimedOut { .. }), "{error}");
        assert_eq!(
            network.stop(&[0, 1], STOP_GRACE).await.expect("the peers can be stopped"),
            Vec::<usize>::new()
        );
    }

    #[test]
    fn only_one_command_holds_the_lock() {
        let (base, network) = network("unused");
        let lock = network.lock().expect("the lock is free");
        let other = Network::open(&base.path().join("net"), Path::new("unused"))
            .expect("the network exists");
        assert!(matches!(other.lock(), Err(LocalnetError::Busy { .. })));
        drop(lock);
        other.lock().expect("the lock is free again");
    }
}
