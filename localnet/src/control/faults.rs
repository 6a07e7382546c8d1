//! The executor of actions on real nodes: partitions, slow or lossy links, paused and killed nodes.
//!
//! A node's faults are in a file of its data folder, so they reach nodes that are down, too. A
//! running node also gets them through its API.

mod effects;
mod peer_list;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::{join_all, try_join_all};
use nix::sys::signal::Signal;
use serde::Serialize;
use synod_collections::{Collect, SharedSort};
use synod_machine::PeerId;
use synod_node::api::HISTORY_FILE;
use synod_node::api::types::Faults;
use synod_node::damage_report;
use synod_node::fault_files::{self, FAULTS_FILE};
use synod_node::store::log_paths;
use synod_scenario::config::{Action, PeerSelection};

use self::effects::Effect;
pub(crate) use self::effects::apply;
pub use self::peer_list::PeerListError;
use crate::control::episode::{self, now_unix_ms};
use crate::description::Nodes;
use crate::error::LocalnetError;
use crate::machines::Request;
use crate::nodes::folder::Folder;
use crate::nodes::network::{Network, POLL, PeerState, change, reconfigure};
use crate::setup::create::STORE;
use crate::setup::settings::Transport;
use crate::switch;

/// The faults that a node reports.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PeerFaults {
    /// The node's name.
    pub peer: String,
    /// The faults of the node and its links.
    pub faults: Faults,
    /// How far the node's time is still ahead, after its clock was healed or set back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_lead_ms: Option<u64>,
}

/// The nodes with these indices, as an action names them.
pub fn selection(indices: &[usize]) -> PeerSelection {
    PeerSelection::of(indices.iter().map(|index| PeerId(*index as u32)))
}

/// The indices of the nodes that an action lists.
pub fn indices_in(action: &Action) -> Vec<usize> {
    action.peers().iter().map(|peer| peer.0 as usize).collect()
}

/// The indices of the nodes in a list, such as `peer1,peer3` or `all`. A machine's name stands
/// for its nodes.
pub fn parse_peers(folder: &Folder, text: &str) -> Result<Vec<usize>, LocalnetError> {
    let positions = peer_list::parse_peers(&with_machines_replaced(folder, text), &folder.names());
    let positions = positions.map_err(|error| list_error(folder, error))?;
    let indices = folder.indices();
    Ok(positions.into_iter().map(|position| indices[position]).collect())
}

/// The indices of the nodes on each side of a partition, such as `peer1,peer2|peer3|rest`. If
/// the text is a single list, all nodes that are not in the list form the second side.
pub fn parse_sides(folder: &Folder, text: &str) -> Result<Vec<Vec<usize>>, LocalnetError> {
    let sides = peer_list::parse_sides(&with_machines_replaced(folder, text), &folder.names());
    let sides = sides.map_err(|error| list_error(folder, error))?;
    let mut members: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (index, side) in folder.indices().into_iter().zip(sides) {
        members.entry(side).or_default().push(index);
    }
    Ok(members.into_values().collect())
}

/// Tells a node that was removed from one that has never existed.
fn list_error(folder: &Folder, error: PeerListError) -> LocalnetError {
    if let PeerListError::Unknown { peer, .. } = &error
        && let Err(removed @ LocalnetError::RemovedPeer { .. }) = folder.find(peer)
    {
        return removed;
    }
    error.into()
}

/// Writes the names of a machine's nodes in place of its own, in a list or a partition.
fn with_machines_replaced(folder: &Folder, text: &str) -> String {
    let machines = folder.by_machine(&folder.indices());
    let replace = |word| match machines.get(str::trim(word)) {
        Some(peers) => peers.iter().map(|index| folder.nodes()[*index].name.as_str()).collect(),
        None => vec![word],
    };
    let lists = text.split('|').map(|list| Vec::from_iter(list.split(',').flat_map(replace)));
    lists.map(|list| list.join(",")).collect::<Vec<_>>().join("|")
}

/// Executes an action now, whatever its time, and adds it to the episode. Its nodes must be
/// listed, as by [`Action::draw`]. As in the simulator, it is no error to kill a node that is
/// down, or to start one that runs. A machine that has failed misses the action.
pub async fn execute(network: &mut Network, action: &Action) -> Result<(), LocalnetError> {
    if let Action::Switch(switch) = action {
        return switch::switch(network, &switch.as_ref().into(), &|_| {}).await.map(drop);
    }
    let lock = lock_for_action(network).await?;
    execute_locked(network, lock, action).await
}

/// Waits for other faults and for nodes that are being added, and reads the nodes again. Until
/// the file is dropped no node is added, so `all` and `rest` in a list leave none out.
pub async fn lock_for_action(network: &mut Network) -> Result<File, LocalnetError> {
    let lock = lock_faults(network).await?;
    // A node that was added meanwhile would bridge a partition that leaves it out.
    change::complete_abandoned_change(network).await?;
    network.refresh();
    Ok(lock)
}

/// [Executes](execute) a fault, after [`lock_for_action`].
pub async fn execute_locked(
    network: &mut Network,
    _lock: File,
    action: &Action,
) -> Result<(), LocalnetError> {
    let time_unix_ms = now_unix_ms();
    apply_everywhere(network, action).await?;
    episode::note(network, time_unix_ms, action)
}

/// Executes an action on all machines. The caller holds [`lock_faults`].
pub(crate) async fn apply_everywhere(
    network: &mut Network,
    action: &Action,
) -> Result<(), LocalnetError> {
    if network.spans_machines() {
        let named = indices_in(action);
        if network.within_reach(&named).is_empty() {
            named.first().map_or(Ok(()), |index| network.check_machine(*index))?;
        }
        let request = |_| Request::Execute(action.clone());
        network.ask_each::<()>(&network.within_reach(&network.indices()), request).map(drop)
    } else {
        effects::apply(network, action).await
    }
}

/// Checks that the links of these nodes can be delayed or limited now.
pub fn check_shapeable(network: &Network, indices: &[usize]) -> Result<(), LocalnetError> {
    // A node cannot delay or limit QUIC connections, so it closes them. In a network that uses
    // only QUIC, this would cut all links.
    if network.description().deployment.transport == Transport::Quic {
        return Err(LocalnetError::FaultsNeedTcp);
    }
    for &index in indices {
        network.check_machine(index)?;
        let peer = || network.nodes()[index].name.clone();
        match network.state(index) {
            PeerState::Ready(_) => {}
            PeerState::Paused { .. } => return Err(LocalnetError::Paused { peer: peer() }),
            PeerState::Starting { .. } | PeerState::Stopped => {
                return Err(LocalnetError::NotRunning { peer: peer() });
            }
        }
    }
    Ok(())
}

/// The faults of all running nodes.
pub async fn faults(network: &Network) -> Result<Vec<PeerFaults>, LocalnetError> {
    let requests = network.ready(&network.indices()).into_iter().map(async |index| {
        let peer = network.nodes()[index].name.clone();
        let client = network.client(index);
        match futures::try_join!(client.faults(), client.status()) {
            Ok((faults, status)) => {
                Ok(PeerFaults { peer, faults, clock_lead_ms: status.clock_lead_ms })
            }
            Err(error) => Err(LocalnetError::api(&peer, error)),
        }
    });
    try_join_all(requests).await
}

/// Gives nodes that have started from a snapshot its delays, losses and bandwidth limits. They
/// have cut their links themselves, and should be connected by now.
pub(crate) async fn restore_faults(
    network: &Network,
    indices: &[usize],
) -> Result<(), LocalnetError> {
    let has_snapshots = network.description().is_play();
    send_faults(network, if has_snapshots { indices } else { &[] }).await
}

/// Ends the faults of a network that does not run.
pub(crate) fn forget_faults(folder: &Folder) {
    for index in folder.indices() {
        // Most nodes have no such file, and a damaged folder is reported when the node starts.
        let _ = fs::remove_file(folder.data_path(index).join(FAULTS_FILE));
    }
}

/// Ends the faults that the nodes at `indices` have on their links to those in `gone`. Errors
/// are ignored, because such a fault has no effect.
pub(crate) async fn forget_links(network: &Network, indices: &[usize], gone: &[usize]) {
    let stays = |id: &String| gone.iter().all(|index| network.nodes()[*index].peer_id != *id);
    let changed = |before: Faults| {
        let mut after = before.clone();
        for list in [&mut after.cut, &mut after.lost_to, &mut after.lost_from] {
            list.retain(stays);
        }
        after.links.retain(|id, _| stays(id));
        (after != before).then_some(after)
    };
    let changes = indices.iter().map(async |&index| {
        let client = network.client(index);
        if matches!(network.state(index), PeerState::Ready(_)) {
            client.set_faults(&changed(client.faults().await.ok()?)?).await.ok().map(drop)
        } else {
            write_faults(network, index, &changed(read(&network.faults_path(index)).ok()?)?).ok()
        }
    });
    join_all(changes).await;
}

/// Suspends the processes of those of these nodes that run.
pub(crate) async fn pause(network: &Network, indices: &[usize]) -> Result<(), LocalnetError> {
    network.signal(indices, Signal::SIGSTOP)?;
    wait_paused(network, indices).await
}

/// Waits until the system has suspended the processes that were sent SIGSTOP.
pub(crate) async fn wait_paused(network: &Network, indices: &[usize]) -> Result<(), LocalnetError> {
    let deadline = Instant::now() + SUSPEND_TIME_MAX;
    while indices.iter().any(|index| network.state(*index).is_active()) {
        if Instant::now() > deadline {
            let what = "suspending the nodes".to_owned();
            let limit = SUSPEND_TIME_MAX;
            return Err(LocalnetError::TimedOut { what, limit, log: Vec::new() });
        }
        tokio::time::sleep(POLL / 10).await;
    }
    Ok(())
}

/// Lets paused nodes go on, with the faults that they have got meanwhile.
pub(crate) async fn resume(network: &Network, indices: &[usize]) -> Result<(), LocalnetError> {
    let mut paused = indices.to_vec();
    paused.retain(|index| matches!(network.state(*index), PeerState::Paused { .. }));
    network.signal(&paused, Signal::SIGCONT)?;
    send_faults(network, &paused).await
}

async fn start_stopped(network: &mut Network, indices: &[usize]) -> Result<(), LocalnetError> {
    let mut stopped = indices.to_vec();
    stopped.retain(|index| network.state(*index) == PeerState::Stopped);
    reconfigure::wait_for_ports(network, &stopped).await;
    stopped.iter().try_for_each(|index| network.start(*index, network.is_attached()))
}

/// The nodes keep their keys, by which they know that they have lost their stores.
async fn wipe(network: &mut Network, indices: &[usize]) -> Result<(), LocalnetError> {
    network.kill_all(indices).await?;
    let files_of = |index: &usize| {
        let [store, history] = [STORE, HISTORY_FILE].map(|it| network.data_path(*index).join(it));
        let logs = log_paths(&store);
        let report = network.data_path(*index).join(damage_report::FILE);
        [store, history, report].into_iter().chain(logs)
    };
    indices.iter().flat_map(files_of).try_for_each(|path| {
        synod_files::remove_file(&path).map_err(|error| LocalnetError::io(&path, error))
    })
}

/// Changes the faults of all nodes as an action says, even if one of them fails.
async fn change_faults(network: &Network, action: &Action) -> Result<(), LocalnetError> {
    let effect = Effect::new(action, network.description());
    let changes = network.own(&network.indices()).into_iter().map(async |index| {
        if !effect.concerns(index) {
            return Ok(());
        }
        wait_started(network, index).await;
        let before = read(&network.faults_path(index)).unwrap_or_default();
        let after = effect.on(index, before.clone());
        // A node that was resumed by hand may not have what its file says.
        if after == before && !effect.is_repair_of(index) {
            return Ok(());
        }
        write_faults(network, index, &after)?;
        let sent = send_faults(network, &[index]).await;
        sent.or_else(|error| self::write_faults(network, index, &before).and(Err(error)))
    });
    join_all(changes).await.into_iter().collect()
}

fn write_faults(folder: &Folder, index: usize, faults: &Faults) -> Result<(), LocalnetError> {
    let path = folder.faults_path(index);
    fault_files::write(&path, faults).map_err(|error| LocalnetError::io(&path, error))
}

/// Gives those of these nodes that run the faults in their files.
async fn send_faults(network: &Network, indices: &[usize]) -> Result<(), LocalnetError> {
    let sends = indices.iter().map(async |&index| {
        wait_started(network, index).await;
        let path = network.faults_path(index);
        if !path.exists() || !network.state(index).is_active() {
            return Ok(());
        }
        let sent = network.client(index).set_faults(&read(&path)?).await;
        sent.map(drop).map_err(|error| LocalnetError::api(&network.nodes()[index].name, error))
    });
    join_all(sends).await.into_iter().collect()
}

/// A node that is starting reads its file at some unknown moment, and has no API yet.
async fn wait_started(network: &Network, index: usize) {
    let deadline = Instant::now() + START_TIME_MAX;
    while matches!(network.state(index), PeerState::Starting { .. }) && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
    }
}

/// Keeps other commands from executing actions until the returned file is closed.
pub(crate) async fn lock_faults(network: &Network) -> Result<File, LocalnetError> {
    let path = network.dir().join(".faults.lock");
    let failed = |error| LocalnetError::io(&path, error);
    let file = File::create(&path).map_err(failed)?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL / 10).await,
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
    }
}

/// How long the system may take to suspend a process.
const SUSPEND_TIME_MAX: Duration = Duration::from_secs(10);
/// How long a fault waits for a node that is starting.
const START_TIME_MAX: Duration = Duration::from_secs(60);

/// The faults in a file of a node's data folder. Without the file, there are none.
pub(crate) fn read(path: &Path) -> Result<Faults, LocalnetError> {
    fault_files::read(path).map_err(|error| LocalnetError::io(path, error))
}

/// Whether a node has faults beside cuts, which may keep it from connecting for any time.
pub(crate) fn are_more_than_cuts(faults: &Faults) -> bool {
    let Faults { cut, notice_ms, resting, .. } = faults.clone();
    *faults != Faults { cut, notice_ms, resting, ..Faults::default() }
}

/// Those nodes in `faults` whose link to the node at `index` neither end has cut. `faults` has
/// nodes by their indices in `peers`.
pub(crate) fn linked<'a>(
    peers: &'a Nodes,
    faults: &'a BTreeMap<usize, Faults>,
    index: usize,
) -> impl Iterator<Item = usize> + 'a {
    let cuts = move |one: usize, other: usize| faults[&one].cut.contains(&peers[other].peer_id);
    let others = faults.keys().copied();
    others.filter(move |&other| other != index && !cuts(index, other) && !cuts(other, index))
}

/// Groups the nodes in `faults` by who can reach whom, directly or over others of them. The sides
/// and their nodes are in the order of `peers`.
pub(crate) fn sides(peers: &Nodes, faults: &BTreeMap<usize, Faults>) -> Vec<Vec<usize>> {
    let cuts = |one: usize, other: usize| faults[&one].cut.contains(&peers[other].peer_id);
    groups(faults.keys().copied(), |one, other| !cuts(one, other) && !cuts(other, one))
}

/// The connected components of a graph, in ascending order.
pub(crate) fn groups(
    members: impl Iterator<Item = usize>,
    are_linked: impl Fn(usize, usize) -> bool,
) -> Vec<Vec<usize>> {
    let mut rest: BTreeSet<usize> = members.collect_set();
    let mut groups = Vec::new();
    while let Some(first) = rest.pop_first() {
        let mut group = vec![first];
        let mut visited = 0;
        while let Some(&index) = group.get(visited) {
            let (linked, others): (BTreeSet<usize>, _) =
                rest.into_iter().partition(|other| are_linked(index, *other));
            group.extend(linked);
            rest = others;
            visited += 1;
        }
        group.shared_sort();
        groups.push(group);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::settings::Settings;

    #[test]
    fn a_side_ends_where_either_end_has_cut_every_way() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { nodes: 3, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let peers = network.nodes();
        let sides_with = |cuts: &[(usize, &[usize])]| {
            let faults = cuts.iter().map(|(index, cut)| {
                let cut = cut.iter().map(|other| peers[*other].peer_id.clone()).collect();
                (*index, Faults { cut, ..Faults::default() })
            });
            sides(peers, &faults.collect())
        };
        assert_eq!(sides_with(&[(0, &[1]), (1, &[0]), (2, &[])]), [[0, 1, 2]], "over the third");
        assert_eq!(sides_with(&[(0, &[1]), (1, &[0])]), [[0], [1]], "the third does not run");
        let one_sided = sides_with(&[(0, &[]), (1, &[0]), (2, &[0])]);
        assert_eq!(one_sided, [vec![0], vec![1, 2]], "one end is enough");
    }

    #[test]
    fn links_over_quic_cannot_be_shaped() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { transport: Transport::Quic, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let error = check_shapeable(&network, &[0]).expect_err("the network uses only QUIC");
        assert!(matches!(error, LocalnetError::FaultsNeedTcp), "{error}");
    }
}
