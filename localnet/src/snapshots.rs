//! Snapshots of a network to play with: the state of all peers, to which the network can go back while it runs, or from
//! which another network begins.
//!
//! To save it, all peers are suspended while their stores are copied. What a suspended process has written is what a crash
//! would leave, and a store opens after any crash. To go back, the stores are replaced and the peers restart. An interrupted
//! return is completed by the next command that starts the network.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_consensus::Record as ReplicaRecord;
use synod_ledger::{BlockId, Height, TxId};
use synod_machine::Bytes;
use synod_node::api::client::ClientError;
use synod_node::api::types::{BlockInfo, BlockRef, ChainQuery, TreeQuery};
use synod_node::api::{DROPPED, HISTORY_FILE};
use synod_node::config::load_genesis;
use synod_node::net::public_key_of;
use synod_node::store::{Store, StoreError, StoreIdentity};
use synod_peer::Record;

use crate::create::{self, GENESIS, node_config, save_config};
use crate::error::LocalnetError;
use crate::lock::NetworkLock;
use crate::manifest::{MANIFEST, Manifest};
use crate::network::{Network, POLL, PeerState};
use crate::reach::ReachablePeer;
use crate::reservations::Reservations;
use crate::{files, ports, wallets};

/// The folder of the snapshots in a network's directory.
const FOLDER: &str = "snapshots";
/// The name of a peer's store in its data folder.
const STORE: &str = "store.redb";
/// The file of a snapshot that describes it.
const ABOUT: &str = "snapshot.json";
/// The file with the name of the snapshot to which the network is returning.
const RETURNING: &str = ".returning";

/// A saved state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its name.
    pub name: String,
    /// The height of the main chain.
    pub height: Height,
    /// The last block.
    pub tip: BlockId,
}

/// The file that describes a snapshot.
#[derive(Serialize, Deserialize)]
struct About {
    #[serde(flatten)]
    snapshot: Snapshot,
    /// The last blocks of the main chain, the newest first. They tell where the present chain has left it.
    blocks: Vec<BlockId>,
}

/// The result of [`Network::return_to`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Returned {
    /// The state to which the network has returned.
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// The payments that peers had accepted since, and that no longer exist.
    pub dropped: Vec<TxId>,
}

impl Network {
    /// The saved states, by name.
    pub fn snapshots(&self) -> Result<Vec<Snapshot>, LocalnetError> {
        let folder = self.dir().join(FOLDER);
        let entries = match fs::read_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(|error| LocalnetError::io(&folder, error))?,
        };
        let mut snapshots = Vec::new();
        for entry in entries {
            let path = entry.map_err(|error| LocalnetError::io(&folder, error))?.path();
            if !path.join(ABOUT).exists() || is_hidden(&path) {
                continue; // The copy was interrupted.
            }
            snapshots.push(read_about(&path)?.snapshot);
        }
        snapshots.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        Ok(snapshots)
    }

    /// Saves the state of all peers.
    pub async fn save_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        self.check_play()?;
        wallets::check_name(name)?; // The name of a folder, too.
        let path = self.dir().join(FOLDER).join(name);
        if path.exists() {
            return Err(LocalnetError::SnapshotExists { name: name.to_owned() });
        }
        let draft = path.with_file_name(format!(".{name}"));
        let _lock = self.lock_snapshots().await?;
        remove_folder(&draft)?;
        files::create_dir(&draft)?;
        let peer = self.reach_any().await?;
        let status = &peer.status;
        let snapshot = Snapshot { name: name.to_owned(), height: status.height, tip: status.tip };
        let (mut blocks, mut before) = (Vec::new(), None);
        while blocks.len() < KNOWN_BLOCKS_MAX && before != Some(0) {
            let page = peer.client.chain(ChainQuery { before, limit: Some(200) }).await;
            let page = page.map_err(|error| peer.error(error))?;
            before = Some(page.last().map_or(0, |block| block.height.0));
            blocks.extend(page.iter().map(|block| block.id));
        }
        self.while_suspended(|| {
            for (index, entry) in self.peers().iter().enumerate() {
                copy(&self.data_path(index).join(STORE), &draft.join(format!("{}.redb", entry.name)))?;
            }
            Ok(())
        })
        .await?;
        let about = About { snapshot: snapshot.clone(), blocks };
        let about = serde_json::to_string_pretty(&about).expect("a snapshot can be written as JSON");
        files::write(&draft.join(ABOUT), about.as_bytes())?;
        fs::rename(&draft, &path).map_err(|error| LocalnetError::io(&path, error))?;
        Ok(snapshot)
    }

    /// Removes a saved state.
    pub fn remove_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        if self.running_count() == 0 {
            self.complete_return()?; // It may need this snapshot.
        }
        let snapshot = self.find_snapshot(name)?;
        remove_folder(&self.dir().join(FOLDER).join(name))?;
        Ok(snapshot)
    }

    /// Brings all peers back to a saved state, with the chain's time. Accepted payments may be lost, and are listed.
    pub async fn return_to(&mut self, name: &str, limit: Duration) -> Result<Returned, LocalnetError> {
        self.check_play()?;
        let snapshot = self.find_snapshot(name)?;
        let _lock = self.lock_snapshots().await?;
        let running: Vec<usize> =
            self.indices().into_iter().filter(|index| self.state(*index) != PeerState::Stopped).collect();
        let blocks = if running.is_empty() {
            Vec::new()
        } else {
            blocks_since(&self.reach_any().await?, &read_about(&self.dir().join(FOLDER).join(name))?).await?
        };
        let mut payments: BTreeSet<TxId> =
            blocks.iter().flat_map(|block| block.transactions.iter().map(|tx| tx.id)).collect();
        for &index in &running {
            self.kill(index).await?;
        }
        for index in self.indices() {
            payments.extend(self.acknowledged(index)?);
            let folder = self.data_path(index).join(DROPPED);
            files::create_dir(&folder)?;
            for block in &blocks {
                let text = serde_json::to_vec(block).expect("a block can be written as JSON");
                files::write(&folder.join(block.summary.id.to_string()), &text)?;
            }
        }
        files::write(&self.dir().join(FOLDER).join(RETURNING), name.as_bytes())?;
        self.complete_return()?;
        if running.is_empty() {
            return Ok(Returned { snapshot, dropped: Vec::new() });
        }
        self.wait_for_ports(&running).await;
        for &index in &running {
            self.start(index, false)?;
        }
        self.wait_ready(&running, limit, |_| {}).await?;
        self.wait_connected(&running, limit, |_| {}).await?;
        let peers: Vec<ReachablePeer> = self.reach_all().await?.into_iter().flatten().collect();
        let mut dropped = Vec::new();
        for id in payments {
            let mut is_known = false;
            for peer in &peers {
                is_known |= match peer.client.transaction(id).await {
                    Err(ClientError::Api(error)) if error.code == "unknown_transaction" => false,
                    answer => answer.map(|_| true).map_err(|error| peer.error(error))?,
                };
            }
            if !is_known {
                dropped.push(id);
            }
        }
        Ok(Returned { snapshot, dropped })
    }

    /// Replaces the stores by those of the snapshot to which the network is returning, if it is. No peer may run.
    pub(crate) fn complete_return(&self) -> Result<(), LocalnetError> {
        let marker = self.dir().join(FOLDER).join(RETURNING);
        if !marker.exists() {
            return Ok(());
        }
        let name = files::read(&marker)?;
        let folder = self.dir().join(FOLDER).join(&name);
        if !folder.join(ABOUT).exists() {
            let what =
                format!("the network was returning to the snapshot {name}, which is gone; remove {}", marker.display());
            return Err(LocalnetError::Check { what });
        }
        for (index, entry) in self.peers().iter().enumerate() {
            let data = self.data_path(index);
            let draft = data.join("store.draft");
            copy(&folder.join(format!("{}.redb", entry.name)), &draft)?;
            remove_file(&data.join(HISTORY_FILE))?;
            fs::rename(&draft, data.join(STORE)).map_err(|error| LocalnetError::io(&data, error))?;
        }
        // Coins that were being spent are free again.
        remove_file(&Reservations::of(self.dir()).path())?;
        remove_file(&marker)
    }

    /// Creates a network in `dir` from the state of another one, with the same keys and other ports. `from` is the
    /// directory of a network, or that of one of its snapshots.
    pub async fn copy(from: &Path, dir: &Path, program: &Path) -> Result<NetworkLock, LocalnetError> {
        let from = &from.canonicalize().map_err(|error| LocalnetError::io(from, error))?;
        let snapshot = Some(from).filter(|from| from.join(ABOUT).exists());
        let origin = snapshot.and_then(|path| path.parent()?.parent()).unwrap_or(from);
        let origin = Self::open(origin, program)?;
        origin.check_play()?;
        let fill = |draft: &Path| {
            for name in [GENESIS, wallets::FOLDER] {
                copy(&origin.dir().join(name), &draft.join(name))?;
            }
            remove_file(Reservations::of(draft).path())?;
            let mut manifest: Manifest = origin.manifest().clone();
            let ports = ports::free(2 * manifest.peers.len(), &manifest.ports().collect())?;
            for (entry, pair) in manifest.peers.iter_mut().zip(ports.chunks_exact(2)) {
                (entry.port, entry.api_port) = (pair[0], pair[1]);
            }
            for (index, entry) in manifest.peers.iter().enumerate() {
                let (data, new) = (origin.data_path(index), draft.join(&entry.name).join(create::DATA));
                files::create_dir(&new)?;
                for file in fs::read_dir(&data).map_err(|error| LocalnetError::io(&data, error))? {
                    let file = file.map_err(|error| LocalnetError::io(&data, error))?.file_name();
                    let is_key = file.to_string_lossy().starts_with("identity.");
                    if is_key || file == STORE && snapshot.is_none() {
                        copy(&data.join(&file), &new.join(&file))?;
                    }
                }
                if let Some(snapshot) = snapshot {
                    copy(&snapshot.join(format!("{}.redb", entry.name)), &new.join(STORE))?;
                }
                save_config(&draft.join(&entry.name).join(create::CONFIG), &node_config(&manifest, index))?;
            }
            manifest.save(&draft.join(MANIFEST))
        };
        let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
        absolute.parent().map_or(Ok(()), files::create_dir)?;
        let mut lock = None;
        let _lock = origin.lock_snapshots().await?;
        origin
            .while_suspended(|| {
                lock = Some(create::create_with(&absolute, fill)?);
                Ok(())
            })
            .await?;
        Ok(lock.expect("the network was created"))
    }

    /// Checks that this is a network to play with.
    pub fn check_play(&self) -> Result<(), LocalnetError> {
        if self.manifest().settings.play.is_some() { Ok(()) } else { Err(LocalnetError::NoPlay) }
    }

    fn find_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        let snapshots = self.snapshots()?;
        if let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.name == name) {
            return Ok(snapshot.clone());
        }
        let known: Vec<&str> = snapshots.iter().map(|snapshot| snapshot.name.as_str()).collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        Err(LocalnetError::UnknownSnapshot { name: name.to_owned(), known })
    }

    /// The payments that a peer has on its disk because its user submitted them. The peer must be stopped.
    fn acknowledged(&self, index: usize) -> Result<Vec<TxId>, LocalnetError> {
        let path = self.data_path(index).join(STORE);
        if !path.exists() {
            return Ok(Vec::new());
        }
        let genesis = load_genesis(&self.genesis_path())?;
        let peer = create::load_identity(&self.data_path(index))?.peer();
        let peer = Bytes(public_key_of(&peer).expect("a peer of a network has an ed25519 key"));
        let owner = StoreIdentity { chain: genesis.name.clone(), genesis: genesis.digest(), peer };
        let failed = |error: StoreError| LocalnetError::Check { what: format!("{}: {error}", path.display()) };
        let store = Store::open(&path, &owner).map_err(failed)?;
        let mut payments = Vec::new();
        for record in store.hot::<Record>().map_err(failed)? {
            if let (_, Record::Replica(ReplicaRecord::Payment(tx))) = record.map_err(failed)? {
                payments.push(tx.id());
            }
        }
        Ok(payments)
    }

    /// Keeps other commands from suspending peers, or from reading suspended ones.
    async fn lock_snapshots(&self) -> Result<File, LocalnetError> {
        let folder = self.dir().join(FOLDER);
        files::create_dir(&folder)?;
        let failed = |error| LocalnetError::io(&folder, error);
        let file =
            File::options().create(true).truncate(false).write(true).open(folder.join(".lock")).map_err(failed)?;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(file),
                Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL / 10).await,
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
        }
    }

    /// Runs `work` while no peer writes to its disk.
    async fn while_suspended(&self, work: impl FnOnce() -> Result<(), LocalnetError>) -> Result<(), LocalnetError> {
        let is_active = |index: &usize| !matches!(self.state(*index), PeerState::Stopped | PeerState::Paused { .. });
        let suspended = Suspended { network: self, indices: self.indices().into_iter().filter(is_active).collect() };
        for &index in &suspended.indices {
            self.signal(index, Signal::SIGSTOP)?;
        }
        let deadline = Instant::now() + SUSPEND_TIME_MAX;
        while suspended.indices.iter().any(is_active) {
            if Instant::now() > deadline {
                let what = "suspending the peers".to_owned();
                return Err(LocalnetError::TimedOut { what, limit: SUSPEND_TIME_MAX, log: Vec::new() });
            }
            tokio::time::sleep(POLL / 10).await;
        }
        work()
    }
}

/// Suspended peers, which go on when this is dropped, whatever happens.
struct Suspended<'a> {
    network: &'a Network,
    indices: Vec<usize>,
}

impl Drop for Suspended<'_> {
    fn drop(&mut self) {
        for &index in &self.indices {
            // The peer may have ended.
            let _ = self.network.signal(index, Signal::SIGCONT);
        }
    }
}

/// The number of block ids in a snapshot. Further back, a present chain is taken for another one.
const KNOWN_BLOCKS_MAX: usize = 1_000;
/// How long the system may take to suspend a process.
const SUSPEND_TIME_MAX: Duration = Duration::from_secs(10);

/// The blocks above those that the snapshot has, on all branches, the newest first.
async fn blocks_since(peer: &ReachablePeer, about: &About) -> Result<Vec<BlockInfo>, LocalnetError> {
    let mut common = Height(0);
    for id in &about.blocks {
        match peer.client.block(BlockRef::Id(*id)).await {
            Ok(block) if block.active => {
                common = block.summary.height;
                break;
            }
            Ok(_) => {}
            Err(ClientError::Api(error)) if error.code == "unknown_block" => {}
            Err(error) => return Err(peer.error(error)),
        }
    }
    let depth = u32::try_from(peer.status.height.0 - common.0.min(peer.status.height.0)).unwrap_or(u32::MAX);
    let nodes = peer.client.tree(TreeQuery { depth: Some(depth.saturating_add(1)) }).await;
    let mut blocks = Vec::new();
    for node in nodes.map_err(|error| peer.error(error))? {
        if node.height <= common || about.blocks.contains(&node.id) {
            continue;
        }
        // Of some branches, a peer has the headers only.
        if let Ok(block) = peer.client.block(BlockRef::Id(node.id)).await {
            blocks.push(block);
        }
    }
    Ok(blocks)
}

fn read_about(folder: &Path) -> Result<About, LocalnetError> {
    let path = folder.join(ABOUT);
    serde_json::from_str(&files::read(&path)?).map_err(|error| LocalnetError::io(&path, error.into()))
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'))
}

/// Copies a file or a folder of files. A file that does not exist is left out.
fn copy(from: &Path, to: &Path) -> Result<(), LocalnetError> {
    let copy_all = || -> io::Result<()> {
        if !from.is_dir() {
            return match fs::copy(from, to) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                copied => copied.map(drop),
            };
        }
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
        Ok(())
    };
    copy_all().map_err(|error| LocalnetError::io(from, error))
}

fn remove_file(path: &Path) -> Result<(), LocalnetError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(LocalnetError::io(path, error)),
        _ => Ok(()),
    }
}

fn remove_folder(path: &Path) -> Result<(), LocalnetError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(LocalnetError::io(path, error)),
        _ => Ok(()),
    }
}
