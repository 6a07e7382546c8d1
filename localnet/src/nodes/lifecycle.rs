//! Starting and stopping a network as a whole.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_collections::SharedSort;
use synod_node::config::RunFile;

use crate::control::{episode, faults};
use crate::description::{Description, is_peer_name};
use crate::error::LocalnetError;
use crate::machines::{self, Keep, Placement, Uncollected};
use crate::nodes::connectivity::{self, Connectivity};
use crate::nodes::election;
use crate::nodes::network::{
    self, ChangeLock, Network, POLL, PeerState, STOP_GRACE, change, inspect, reconfigure,
};
use crate::nodes::process::{self, PeerProcess};
use crate::scenario::{self, RealScenario};
use crate::setup::lock::NetworkLock;
use crate::setup::settings::{self, Settings};
use crate::setup::{create, files, snapshots};

/// The progress of starting a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartProgress {
    /// Nodes are connecting to each other.
    Connecting(Connectivity),
    /// Processes are starting.
    Starting {
        /// The number of nodes whose API answers.
        ready: usize,
    },
}

/// A network that is locked and can be started.
#[derive(Debug)]
pub struct PreparedNetwork {
    /// The network.
    pub network: Network,
    /// Its lock.
    pub lock: NetworkLock,
    /// Keeps changes out. It is to be dropped when the nodes have started.
    pub changes: ChangeLock,
    /// Whether it was created.
    pub created: bool,
    /// The names of the nodes that have new ports, because other programs use their old ones.
    pub new_ports: Vec<String>,
}

/// The nodes that [`stop_all`] stopped, by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoppedPeers {
    /// All nodes that were running.
    pub stopped: Vec<String>,
    /// Those that did not exit in time and were killed.
    pub killed: Vec<String>,
    /// The machines that have returned the stores and logs of their peers.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub collected: Vec<String>,
    /// What failed machines still hold.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty")]
    pub uncollected: Vec<Uncollected>,
}

impl StoppedPeers {
    /// Adds the stopped and killed nodes of another machine, in the order of their numbers.
    pub(crate) fn add(&mut self, other: Self) {
        for (names, more) in [(&mut self.stopped, other.stopped), (&mut self.killed, other.killed)]
        {
            names.extend(more);
            names.shared_sort_by_key(|name| (name.len(), name.clone()));
        }
    }
}

/// Opens and locks the network in `dir`, or creates one if there is none.
///
/// `choose` receives the settings of the existing network, if there is one, and returns those
/// to use from now on. An existing network must not be running, and settings that determine its
/// chain cannot change. They must fit `placement`, to which [`place`](crate::machines::place) then brings
/// the nodes.
pub async fn prepare(
    dir: &Path,
    program: &Path,
    placement: &Placement,
    choose: impl Fn(Option<&Settings>) -> Settings,
) -> Result<PreparedNetwork, LocalnetError> {
    let choose_checked = |network: &Network| {
        let current = reconfigure::description_with_params(network)?;
        let chosen = settings::without_first_stakes(network, choose(Some(&current.settings())));
        let new = current.with_chosen(chosen)?;
        placement.check(&new).map(|()| new)
    };
    let existing = match Network::open(dir, program) {
        Err(LocalnetError::NoNetwork { .. }) => {
            let description = choose(None).describe()?;
            placement.check(&description)?;
            check_open_files(description.nodes.count(), process::raise_open_files())?;
            match create_locked(dir, &description) {
                // Another command has just created it.
                Err(LocalnetError::NetworkExists { .. }) => Network::open(dir, program)?,
                created => return open_created(dir, program, created?),
            }
        }
        opened => opened?,
    };
    // A wrong setting is reported even if the network is running.
    if !existing.has_pending_change() {
        choose_checked(&existing)?;
    }
    check_open_files(existing.nodes().count(), process::raise_open_files())?;
    let mut lock = lock_soon(&existing).await?;
    let changes = ChangeLock::for_start(existing.dir())?;
    // Another command may have changed it before it was locked.
    let mut network = Network::open(dir, program)?;
    if lock.is_abandoned() {
        stop_all(&mut network).await?;
        stop_unrecorded(&network).await?;
        lock.set_stopped();
    }
    let running = network.running_count();
    if running > 0 {
        return Err(LocalnetError::AlreadyRunning { running, total: network.nodes().count() });
    }
    // No node runs, but a scenario may still be played, and faults may be left.
    self::stop_all(&mut network).await?;
    self::stop_unrecorded(&network).await?;
    change::complete_change(&mut network)?;
    // That change may have added a node with faults.
    faults::forget_faults(&network);
    snapshots::complete_return(&network)?;
    network::check_files(&network, &network.indices())?;
    reconfigure::correct_settings(&mut network)?;
    reconfigure::follow_ports(&network)?;
    let chosen = choose_checked(&network)?;
    reconfigure::reconfigure(&mut network, chosen)?;
    reconfigure::wait_for_ports(&network, &network.indices()).await;
    let new_ports = reconfigure::replace_used_ports(&mut network)?;
    Ok(PreparedNetwork { network, lock, changes, created: false, new_ports })
}

/// Creates and locks the network of a scenario in `dir`, which must be new or empty.
pub fn prepare_scenario(
    dir: &Path,
    program: &Path,
    placement: &Placement,
    real_scenario: &RealScenario,
) -> Result<PreparedNetwork, LocalnetError> {
    let description = real_scenario.description();
    description.check()?;
    placement.check(&description)?;
    if !placement.is_here() {
        for engine in real_scenario.scenario().engines() {
            machines::check_engine_travels(engine.name)?;
        }
    }
    check_open_files(description.nodes.count(), process::raise_open_files())?;
    let lock = create::create_from_scenario(&with_parents(dir)?, real_scenario)?;
    open_created(dir, program, lock)
}

fn open_created(
    dir: &Path,
    program: &Path,
    lock: NetworkLock,
) -> Result<PreparedNetwork, LocalnetError> {
    let changes = ChangeLock::for_start(dir)?;
    let network = Network::open(dir, program)?;
    Ok(PreparedNetwork { network, lock, changes, created: true, new_ports: Vec::new() })
}

/// Like [`lock`](Self::lock), but waits for a `synod up` that has stopped its peers and is
/// about to end.
async fn lock_soon(network: &Network) -> Result<NetworkLock, LocalnetError> {
    let deadline = Instant::now() + LOCK_GRACE;
    loop {
        match network.lock() {
            Err(LocalnetError::Busy { .. }) if Instant::now() < deadline => {
                tokio::time::sleep(POLL).await
            }
            locked => return locked,
        }
    }
}

/// Creates the files of a network in `dir`, and the parents of `dir`.
pub(crate) fn create_locked(
    dir: &Path,
    description: &Description,
) -> Result<NetworkLock, LocalnetError> {
    create::create(&with_parents(dir)?, description)
}

/// Starts all nodes and waits until they are connected, agree on a tip and have elected a
/// leader. `limit` applies to each step. The nodes end with this process if `attached`.
///
/// After [`LocalnetError::StoresDamaged`], the other nodes have started as usual.
pub async fn start_all(
    network: &mut Network,
    attached: bool,
    limit: Duration,
    on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    start_peers(network, &network.indices(), attached, limit, on_progress).await?;
    election::wait_for_leader(network, limit).await
}

/// Like [`start_all`], for some nodes in this order. It waits for no leader,
/// because the first election is a part of a scenario, as it is in the simulator.
pub async fn start_peers(
    network: &mut Network,
    indices: &[usize],
    attached: bool,
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    episode::begin_episode(network)?;
    if !network.description().has_scenario {
        network.start_each(indices, attached).await?;
    } else {
        start_in_turn(network, indices, attached, limit, &mut on_progress).await?;
    }
    let mut others = indices.to_vec();
    let mut damaged = Vec::new();
    let mut timeout = None;
    while !others.is_empty() && timeout.is_none() {
        match wait_ready_and_connected(network, &others, limit, &mut on_progress).await {
            Ok(()) => break,
            Err(LocalnetError::StoresDamaged { peers, .. }) => damaged.extend(peers),
            // The others may be waiting for a damaged one.
            Err(error @ LocalnetError::TimedOut { .. }) if !damaged.is_empty() => {
                timeout = Some(Box::new(error));
            }
            Err(error) => return Err(error),
        }
        others.retain(|index| damaged.iter().all(|it| it.name != network.nodes()[*index].name));
    }
    if damaged.is_empty() {
        return Ok(());
    }
    Err(LocalnetError::StoresDamaged { peers: damaged, running: network.running_count(), timeout })
}

/// The mesh of a scenario's gossip grows node by node, as it does in the simulator.
async fn start_in_turn(
    network: &mut Network,
    indices: &[usize],
    attached: bool,
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    let mut ready = Vec::new();
    for &index in indices {
        network.start_each(&[index], attached).await?;
        on_progress(StartProgress::Starting { ready: ready.len() });
        match network::wait_ready(network, &[index], limit, |_| {}).await {
            // The wait for all nodes finds it again.
            Err(LocalnetError::StoresDamaged { .. }) => continue,
            result => result?,
        }
        connectivity::wait_linked(network, index, &ready, limit).await?;
        ready.push(index);
    }
    Ok(())
}

async fn wait_ready_and_connected(
    network: &mut Network,
    indices: &[usize],
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    network::wait_ready(network, indices, limit, |ready| {
        on_progress(StartProgress::Starting { ready })
    })
    .await?;
    let on_connecting = |now| on_progress(StartProgress::Connecting(now));
    tokio::select! {
        connected = connectivity::wait_connected(network, indices, limit, on_connecting) => connected?,
        stopped = wait_any_stopped(network, indices) => return Err(inspect::stopped_error(network, stopped)),
    }
    episode::note_connected(network, indices)
}

/// Waits until one of these nodes has no process, and returns its index.
pub(crate) async fn wait_any_stopped(network: &Network, indices: &[usize]) -> usize {
    loop {
        tokio::time::sleep(STOPPED_CHECK_INTERVAL).await;
        if let Some(index) = indices.iter().find(|it| network.state(**it) == PeerState::Stopped) {
            return *index;
        }
    }
}

/// Stops all nodes that run, and ends their faults. Those that were killed no longer await
/// their restart. Other machines return their peers' files, and end.
pub async fn stop_all(network: &mut Network) -> Result<StoppedPeers, LocalnetError> {
    stop_keeping(network, Keep::All).await
}

async fn stop_keeping(network: &mut Network, keep: Keep) -> Result<StoppedPeers, LocalnetError> {
    episode::end_episode(network);
    stop_processes(scenario::scenario_player(network).into_iter().collect()).await?;
    let mut stopped = collect(network.dir(), network.program(), keep).await?;
    let own = network.own(&network.indices());
    let mut running = own.clone();
    running.retain(|index| network.state(*index).pid().is_some());
    let killed = network.stop(&running, STOP_GRACE).await?;
    for index in own {
        if network.state(index) == PeerState::Stopped {
            // The nodes have stopped, even if their folders are damaged.
            let _ = RunFile::remove(&network.data_path(index));
        }
    }
    faults::forget_faults(network);
    let names = |indices: &[usize]| {
        indices.iter().map(|index| network.nodes()[*index].name.clone()).collect()
    };
    stopped.add(StoppedPeers {
        stopped: names(&running),
        killed: names(&killed),
        ..Default::default()
    });
    Ok(stopped)
}

/// Stops the nodes that are found only by their command lines. A command may have been killed
/// before it noted a process id, or the node's folder is damaged.
pub(crate) async fn stop_unrecorded(network: &Network) -> Result<(), LocalnetError> {
    let mut remaining = process::find_peers(network.dir());
    remaining.retain(|process| network.nodes().find(&process.name()).is_some());
    stop_processes(remaining).await.map(drop)
}

/// Stops all nodes of the network in `dir`, even if its files are damaged or gone: then their
/// processes are found by their command lines.
pub async fn stop_in(dir: &Path, program: &Path) -> Result<StoppedPeers, LocalnetError> {
    let _changes = change::hold_off_changes(dir).await;
    let mut opened = Network::open(dir, program);
    let mut stopped = match &mut opened {
        Ok(network) => stop_all(network).await?,
        Err(_) => collect(dir, program, Keep::All).await?,
    };
    let mut remaining = process::find_peers(&resolve(dir)?);
    // Nodes with other names joined the network on their own.
    remaining.retain(|process| match &opened {
        Ok(network) => network.find(&process.name()).is_ok(),
        Err(_) => is_peer_name(&process.name()),
    });
    let killed = stop_processes(remaining.clone()).await?;
    add_names(&mut stopped.stopped, &remaining);
    add_names(&mut stopped.killed, &killed);
    match opened {
        Err(error) if stopped.stopped.is_empty() => Err(error),
        Ok(_) | Err(_) => Ok(stopped),
    }
}

/// Runs `work` and stops all nodes afterwards, even if `work` failed. Returns the first error.
/// If the future is dropped, the nodes are killed. Other machines return only the logs.
pub async fn stop_after<T>(
    network: Network,
    work: impl AsyncFnOnce(&mut Network) -> Result<T, LocalnetError>,
) -> Result<T, LocalnetError> {
    let mut temporary = TemporaryNetwork(network);
    let result = work(&mut temporary.0).await;
    let stopped = stop_keeping(&mut temporary.0, Keep::Logs).await;
    let result = result?;
    match stopped?.uncollected.first() {
        Some(Uncollected { machine, peers, reason }) => {
            let reason = format!("it failed with {}: {reason}", peers.join(", "));
            Err(LocalnetError::machine(machine, reason))
        }
        None => Ok(result),
    }
}

/// A network whose nodes are killed when this value is dropped.
struct TemporaryNetwork(Network);

impl Drop for TemporaryNetwork {
    fn drop(&mut self) {
        if self.0.spans_machines() && !self.0.within_reach(&self.0.indices()).is_empty() {
            // Otherwise the machines end when the network is dropped, but keep their files.
            let _ = machines::collect(self.0.dir(), self.0.program(), Keep::Logs);
        }
        let mut killed = self.0.own(&self.0.indices());
        killed.retain(|index| self.0.state(*index).pid().is_some());
        // A node that cannot be killed ends soon after this process, to which it is attached.
        let _ = self.0.signal(&killed, Signal::SIGKILL);
        let deadline = Instant::now() + STOP_GRACE;
        while !killed.is_empty() && Instant::now() < deadline {
            std::thread::sleep(POLL);
            killed.retain(|index| !self.0.has_ended(*index));
        }
    }
}

/// The time that a command which has stopped all nodes gets to release the lock.
const LOCK_GRACE: Duration = Duration::from_secs(3);
/// The interval at which the nodes' processes are checked while the nodes connect to each other.
const STOPPED_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Adds the node of each process once. A child that a node has just forked has its command line.
fn add_names(names: &mut Vec<String>, processes: &[PeerProcess]) {
    for name in processes.iter().map(PeerProcess::name) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
}

/// Collects the machines of a network on another thread, so that a signal is heard meanwhile.
async fn collect(dir: &Path, program: &Path, keep: Keep) -> Result<StoppedPeers, LocalnetError> {
    let [dir, program] = [dir, program].map(Path::to_owned);
    let collecting = tokio::task::spawn_blocking(move || machines::collect(&dir, &program, keep));
    collecting.await.expect("collecting does not panic")
}

/// Checks that a command may open enough files: two connections to each of `nodes` nodes, and a few
/// others.
pub(crate) fn check_open_files(nodes: usize, allowed: u64) -> Result<(), LocalnetError> {
    let expected = 2 * nodes + 64;
    if allowed < expected as u64 {
        Err(LocalnetError::OpenFiles { expected, got: allowed })
    } else {
        Ok(())
    }
}

/// Creates the parents of `dir`, and returns its absolute path.
fn with_parents(dir: &Path) -> Result<PathBuf, LocalnetError> {
    let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
    absolute.parent().map_or(Ok(()), files::create_dir)?;
    Ok(absolute)
}

/// The absolute path of `dir` without symbolic links. The directory need not exist any more.
fn resolve(dir: &Path) -> Result<PathBuf, LocalnetError> {
    let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
    let found =
        absolute.ancestors().find_map(|ancestor| Some((ancestor, ancestor.canonicalize().ok()?)));
    let Some((ancestor, canonical)) = found else { return Ok(absolute) };
    let rest = absolute.strip_prefix(ancestor).expect("an ancestor is a prefix");
    Ok(if rest.as_os_str().is_empty() { canonical } else { canonical.join(rest) })
}

/// Stops processes with SIGTERM, and those that still run after [`STOP_GRACE`] with SIGKILL.
/// Returns the latter.
pub(crate) async fn stop_processes(
    processes: Vec<PeerProcess>,
) -> Result<Vec<PeerProcess>, LocalnetError> {
    // A paused process handles SIGTERM only after it is resumed.
    let killed = signal_until_ended(processes, &[Signal::SIGTERM, Signal::SIGCONT]).await?;
    let remaining = signal_until_ended(killed.clone(), &[Signal::SIGKILL]).await?;
    match remaining.first() {
        None => Ok(killed),
        Some(process) => {
            let what = format!("killing {}", process.name());
            Err(LocalnetError::TimedOut { what, limit: STOP_GRACE, log: Vec::new() })
        }
    }
}

/// Sends `signals` to the processes. Returns those that have not ended after [`STOP_GRACE`].
async fn signal_until_ended(
    mut processes: Vec<PeerProcess>,
    signals: &[Signal],
) -> Result<Vec<PeerProcess>, LocalnetError> {
    for PeerProcess { pid, config } in &processes {
        for &signal in signals {
            process::send(*pid, config, signal)
                .map_err(|error| LocalnetError::io(config, error))?;
        }
    }
    let deadline = Instant::now() + STOP_GRACE;
    loop {
        processes.retain(|process| process::activity(process.pid, &process.config).is_some());
        if processes.is_empty() || Instant::now() >= deadline {
            return Ok(processes);
        }
        tokio::time::sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::testing::waiting_program;

    #[test]
    fn too_low_a_limit_on_open_files_is_named() {
        check_open_files(300, 1_024).expect("664 files are enough");
        let error = check_open_files(500, 1_024).expect_err("1,064 files are needed").to_string();
        assert!(
            error.contains("needs up to 1064 open files, but only 1024 are allowed"),
            "{error}"
        );
    }

    async fn prepared(
        dir: &Path,
        choose: impl Fn(Option<&Settings>) -> Settings,
    ) -> PreparedNetwork {
        prepare(dir, Path::new("unused"), &Placement::Here, choose)
            .await
            .expect("the settings are valid")
    }

    fn two_peers(current: Option<&Settings>) -> Settings {
        assert_eq!(current, None);
        Settings { nodes: 2, ..Settings::default() }
    }

    #[tokio::test]
    async fn an_existing_network_is_opened_and_keeps_its_number_of_peers() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let program = Path::new("unused");
        let PreparedNetwork { network, created, .. } = prepared(&dir, two_peers).await;
        assert!(created);
        let faster = |current: Option<&Settings>| Settings {
            hash_rate: 7,
            ..current.expect("the network exists").clone()
        };
        let again = prepared(&dir, faster).await;
        assert!(!again.created);
        assert_eq!(again.network.description().chain.id, network.description().chain.id);
        assert_eq!(again.network.description().deployment.hash_rate, 7);
        // Another command is refused before it changes anything, and a wrong setting is named
        // first.
        let error = prepare(&dir, program, &Placement::Here, faster)
            .await
            .expect_err("the network is locked");
        assert!(matches!(error, LocalnetError::Busy { .. }), "{error}");
        let larger = |current: Option<&Settings>| Settings {
            nodes: 3,
            ..current.expect("the network exists").clone()
        };
        let error = prepare(&dir, program, &Placement::Here, larger)
            .await
            .expect_err("the number of peers is fixed");
        assert_eq!(error.code(), "contradiction");
    }

    #[tokio::test]
    async fn peers_are_stopped_after_their_directory_was_renamed_removed_or_damaged() {
        let base = tempfile::tempdir().expect("a directory");
        let program = waiting_program(base.path());
        let settings = Settings { nodes: 2, ..Settings::default() };
        let dir = base.path().join("net");
        let renamed = base.path().join("renamed");
        let change: [(&str, &dyn Fn()); 4] = [
            ("lose the process ids", &|| {
                fs::remove_file(dir.join("peer1/node.pid")).expect("the peer was started")
            }),
            ("damage", &|| fs::write(dir.join("net.toml"), "schema = ").expect("a writable file")),
            ("remove", &|| fs::remove_dir_all(&dir).expect("the directory exists")),
            ("rename", &|| fs::rename(&dir, &renamed).expect("the directory exists")),
        ];
        for (name, change) in change {
            let mut network =
                Network::create(&dir, &settings, &program).expect("the directory is new");
            network.start(0, false).expect("the peer is stopped");
            let pid = network.state(0).pid().expect("the peer runs");
            drop(network);
            change();
            let dir_now = if renamed.exists() { &renamed } else { &dir };
            let stopped = stop_in(dir_now, &program).await.expect(name);
            assert_eq!(
                (stopped.stopped, stopped.killed),
                (vec!["peer1".to_owned()], vec![]),
                "{name}"
            );
            assert_eq!(process::activity(pid, &dir.join("peer1/node.toml")), None, "{name}");
            let _ = fs::remove_dir_all(&dir); // One change has removed it already.
        }
        let error = self::stop_in(&dir, &program).await.expect_err("nothing is left");
        assert_eq!(error.code(), "no_network");
    }

    #[tokio::test]
    async fn a_node_with_two_processes_is_stopped_whole_and_named_once() {
        let base = tempfile::tempdir().expect("a directory");
        let program = waiting_program(base.path());
        let dir = base.path().join("net");
        let [config, log] = [dir.join("peer1/node.toml"), base.path().join("log")];
        let children = [(); 2]
            .map(|()| process::spawn(&program, &["node"], &config, &log, None).expect("it starts"));
        let stopped = stop_in(&dir, &program).await.expect("the node is found");
        assert_eq!(stopped.stopped, ["peer1"]);
        for child in children {
            assert_eq!(process::activity(child.id(), &config), None);
        }
    }
}
