//! Creates or opens a network, and starts it as a whole.

use std::path::Path;
use std::time::Duration;

use crate::control::down::{self, stop_all, stop_unrecorded};
use crate::control::{change, journal, reconfigure, restart};
use crate::description::NodeId;
use crate::description::settings::Settings;
use crate::error::LocalnetError;
use crate::folder::change_lock::ChangeLock;
use crate::folder::create::{self, create_locked, with_parents};
use crate::folder::lock::NetworkLock;
use crate::folder::scenario::RealScenario;
use crate::folder::{actual_settings, configs, fault_files, git, snapshots};
use crate::network::Network;
use crate::poll::Poll;
use crate::process::machines::{self, Placement};
use crate::process::{PeerState, system};
use crate::query::connectivity::{self, Connectivity};
use crate::query::{election, processes};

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
    /// The lock on the network's directory.
    pub lock: NetworkLock,
    /// Blocks changes to the network. Drop it once the nodes have started.
    pub changes: ChangeLock,
    /// Whether the network was just created.
    pub created: bool,
    /// The names of the nodes that have new ports, because other programs use their old ones.
    pub new_ports: Vec<String>,
}

/// Opens and locks the network in `dir`, or creates one if there is none.
///
/// `choose` receives the settings of the existing network, if there is one, and returns the
/// settings to use from now on. An existing network must not be running, and settings that
/// determine its chain cannot change. The settings must fit `placement`;
/// [`place`](crate::control::deploy::place) later moves the nodes there.
pub async fn prepare(
    dir: &Path,
    program: &Path,
    placement: &Placement,
    choose: impl Fn(Option<&Settings>) -> Settings,
) -> Result<PreparedNetwork, LocalnetError> {
    let choose_checked = |network: &Network| {
        let current = configs::description_with_params(network)?;
        let chosen =
            actual_settings::without_first_stakes(network, choose(Some(&current.settings())));
        let new = current.with_chosen(chosen)?;
        placement.check(&new).map(|()| new)
    };
    let existing = match Network::open(dir, program) {
        Err(LocalnetError::NoNetwork { .. }) => {
            let description = choose(None).describe()?;
            placement.check(&description)?;
            check_open_files(description.nodes.count(), system::raise_open_files())?;
            match create_locked(dir, &description) {
                // Another command has just created the network.
                Err(LocalnetError::NetworkExists { .. }) => Network::open(dir, program)?,
                created => return open_created(dir, program, created?),
            }
        }
        opened => opened?,
    };
    git::hide_network(existing.dir())?;
    // A wrong setting is reported even if the network is running.
    if !existing.has_pending_change() {
        choose_checked(&existing)?;
    }
    check_open_files(existing.nodes().count(), system::raise_open_files())?;
    let mut lock = lock_soon(&existing).await?;
    let changes = ChangeLock::for_start(existing.dir())?;
    // Reopen the network: another command may have changed it before the lock was taken.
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
    // Although no node runs, this ends any scenario and clears leftover faults.
    down::stop_all(&mut network).await?;
    down::stop_unrecorded(&network).await?;
    change::complete_change(&mut network)?;
    // The completed change may have added a node with faults.
    fault_files::forget(&network);
    snapshots::complete_revert(&network)?;
    configs::check_files(&network, &network.indices())?;
    configs::correct_settings(&mut network)?;
    configs::follow_ports(&network)?;
    let chosen = choose_checked(&network)?;
    reconfigure::reconfigure(&mut network, chosen)?;
    configs::wait_for_ports(&network, &network.indices()).await;
    reconfigure::check_fixed_ports(&network)?;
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
    check_open_files(description.nodes.count(), system::raise_open_files())?;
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

/// Like [`lock`](Network::lock), but waits for a `synod up` that has stopped its nodes and is about
/// to exit.
async fn lock_soon(network: &Network) -> Result<NetworkLock, LocalnetError> {
    let poll = Poll::within(LOCK_GRACE);
    loop {
        let locked = network.lock();
        if !matches!(locked, Err(LocalnetError::Busy { .. })) || !poll.again().await {
            return locked;
        }
    }
}

/// Starts all nodes and waits until they are connected, agree on a tip and have elected a
/// leader. `limit` applies to each step. The nodes end with this process if `attached`.
///
/// If the error is [`LocalnetError::StoresDamaged`], the undamaged nodes have started as usual.
pub async fn start_all(
    network: &mut Network,
    attached: bool,
    limit: Duration,
    on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    start_peers(network, &network.indices(), attached, limit, on_progress).await?;
    election::wait_for_leader(network, limit).await
}

/// Like [`start_all`], but starts only these nodes, in this order. Does not wait for a leader,
/// because the first election is part of a scenario, as it is in the simulator.
pub async fn start_peers(
    network: &mut Network,
    indices: &[NodeId],
    attached: bool,
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    journal::begin(network)?;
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
            // The other nodes may be waiting for a damaged node.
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

/// Starts the nodes one at a time, so that a scenario's gossip mesh grows node by node, as it does
/// in the simulator.
async fn start_in_turn(
    network: &mut Network,
    indices: &[NodeId],
    attached: bool,
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    let mut ready = Vec::new();
    for &index in indices {
        network.start_each(&[index], attached).await?;
        on_progress(StartProgress::Starting { ready: ready.len() });
        match restart::wait_ready(network, &[index], limit, |_| {}).await {
            // The later wait for all nodes reports the damaged store.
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
    indices: &[NodeId],
    limit: Duration,
    mut on_progress: impl FnMut(StartProgress),
) -> Result<(), LocalnetError> {
    restart::wait_ready(network, indices, limit, |ready| {
        on_progress(StartProgress::Starting { ready })
    })
    .await?;
    let on_connecting = |now| on_progress(StartProgress::Connecting(now));
    tokio::select! {
        connected = restart::connect(network, indices, limit, on_connecting) => connected?,
        stopped = wait_any_stopped(network, indices) => return Err(processes::stopped_error(network, stopped)),
    }
    journal::note_connected(network, indices)
}

/// Waits until one of these nodes has no process, and returns its index.
pub(crate) async fn wait_any_stopped(network: &Network, indices: &[NodeId]) -> NodeId {
    let poll = Poll::endless().every(STOPPED_CHECK_INTERVAL);
    loop {
        poll.again().await;
        if let Some(index) = indices.iter().find(|it| network.state(**it) == PeerState::Stopped) {
            return *index;
        }
    }
}

/// How long to wait for the lock while another command is exiting.
const LOCK_GRACE: Duration = Duration::from_secs(3);
/// The interval at which the nodes' processes are checked while the nodes connect to each other.
const STOPPED_CHECK_INTERVAL: Duration = Duration::from_secs(1);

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

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::control::down::stop_in;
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
            network.start(NodeId(0), false).expect("the peer is stopped");
            let pid = network.state(NodeId(0)).pid().expect("the peer runs");
            drop(network);
            change();
            let dir_now = if renamed.exists() { &renamed } else { &dir };
            let stopped = stop_in(dir_now, &program).await.expect(name);
            assert_eq!(
                (stopped.stopped, stopped.killed),
                (vec!["peer1".to_owned()], vec![]),
                "{name}"
            );
            assert_eq!(system::activity(pid, &dir.join("peer1/node.toml")), None, "{name}");
            let _ = fs::remove_dir_all(&dir); // One change has removed it already.
        }
        let error = down::stop_in(&dir, &program).await.expect_err("nothing is left");
        assert_eq!(error.code(), "no_network");
    }

    #[tokio::test]
    async fn a_node_with_two_processes_is_stopped_whole_and_named_once() {
        let base = tempfile::tempdir().expect("a directory");
        let program = waiting_program(base.path());
        let dir = base.path().join("net");
        let [config, log] = [dir.join("peer1/node.toml"), base.path().join("log")];
        let children = [(); 2]
            .map(|()| system::spawn(&program, &["node"], &config, &log, None).expect("it starts"));
        let stopped = stop_in(&dir, &program).await.expect("the node is found");
        assert_eq!(stopped.stopped, ["peer1"]);
        for child in children {
            assert_eq!(system::activity(child.id(), &config), None);
        }
    }
}
