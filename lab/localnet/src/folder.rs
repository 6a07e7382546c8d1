//! A network's directory: the operations that need the network's files, but not its processes.
//!
//! [`Folder`] holds the description and the paths. The submodules read and write each kind of file.

pub mod actual_settings;
pub mod change_lock;
pub mod clock;
pub mod configs;
pub mod create;
pub mod discard;
pub mod fault_files;
pub mod files;
pub(crate) mod git;
pub mod loans;
pub mod lock;
pub mod manifest;
pub mod names;
pub mod node_list;
pub mod ports;
pub mod reservations;
pub mod scenario;
pub mod snapshots;
pub mod store_task;
pub mod stores;
pub mod wallets;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::Chain;
use synod_node::api::TOKEN_FILE;
use synod_node::api::client::Client;
use synod_node::config::load_genesis;
use synod_node::fault_files::{FAULTS_FILE, RESTORED_FILE};

use self::change_lock::ChangeLock;
use self::manifest::{MANIFEST, Version};
use self::names::{CONFIG, IDENTITY_FILE, LOG, PENDING};
use crate::description::{DATA, Description, GENESIS, NodeId, Nodes, Validators};
use crate::error::LocalnetError;

/// A network's directory: its description, the paths of its files, and clients of its nodes.
#[derive(Debug)]
pub struct Folder {
    dir: PathBuf,
    pub(crate) description: Description,
    /// The version of the manifest from which the description was read.
    version: Option<Version>,
    /// A warning for each setting in `net.toml` that differs from the network's actual value.
    pub(crate) ignored_settings: Vec<String>,
    /// Whether this process has made a temporary change. The pending manifest undoes that change,
    /// and is applied only after this process has ended.
    pub(crate) is_changed_for_now: bool,
    /// The machine whose nodes this process runs, if this process is a supervisor.
    share_of: Option<String>,
    /// The token of the nodes' APIs, if they listen beyond loopback.
    token: Option<String>,
}

impl Folder {
    /// Opens the network in `dir`. A supervisor passes its machine's name as `share_of`.
    pub(crate) fn open(dir: &Path, share_of: Option<String>) -> Result<Self, LocalnetError> {
        let missing = || LocalnetError::NoNetwork { dir: dir.to_owned() };
        // Use the canonical path, because processes are recognised by it.
        let canonical = match fs::canonicalize(dir) {
            Ok(canonical) => canonical,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(missing()),
            Err(error) => return Err(LocalnetError::io(dir, error)),
        };
        let version = Version::of(&canonical);
        let (description, ignored_settings) =
            manifest::load_with_warnings(&canonical.join(MANIFEST))?.ok_or_else(missing)?;
        Ok(Self {
            // Ignore a missing token here: nodes that require it report the error.
            token: files::read(&canonical.join(TOKEN_FILE)).ok(),
            dir: canonical,
            description,
            version,
            ignored_settings,
            is_changed_for_now: false,
            share_of,
        })
    }

    /// Reads the manifest and the token again.
    pub(crate) fn reload(&mut self) -> Result<(), LocalnetError> {
        let Self { description, version, token, .. } = Self::open(&self.dir, None)?;
        self.description = description;
        self.version = version;
        self.token = token;
        Ok(())
    }

    /// The version of the manifest from which the description was read.
    pub(crate) const fn version(&self) -> Option<Version> {
        self.version
    }

    /// The machine whose nodes this process runs, if this process is a supervisor.
    pub(crate) fn share_of(&self) -> Option<&str> {
        self.share_of.as_deref()
    }

    /// The absolute path of the network's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The network's description.
    pub const fn description(&self) -> &Description {
        &self.description
    }

    /// A warning for each setting in `net.toml` that differs from the network's actual value. The
    /// [description](Self::description) has the actual values.
    pub fn ignored_settings(&self) -> &[String] {
        &self.ignored_settings
    }

    /// The network's nodes.
    pub const fn nodes(&self) -> &Nodes {
        &self.description.nodes
    }

    /// Which of the network's nodes are validators.
    pub const fn validators(&self) -> &Validators {
        &self.description.validators
    }

    /// The indices of the network's nodes, without those of removed nodes.
    pub fn indices(&self) -> Vec<NodeId> {
        self.nodes().indices()
    }

    /// The nodes' names, in the order of [`indices`](Self::indices).
    pub fn names(&self) -> Vec<&str> {
        self.nodes().values().map(|entry| entry.name.as_str()).collect()
    }

    /// The index of the node called `name`.
    pub fn find(&self, name: &str) -> Result<NodeId, LocalnetError> {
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

    /// Returns the nodes in `indices` whose processes and files this process manages directly.
    pub(crate) fn own(&self, indices: &[NodeId]) -> Vec<NodeId> {
        let is_own = |&index: &NodeId| match self.nodes().get(index).map(|entry| &entry.place) {
            // Skip a node whose key the machine has lost, because the node would create a new key.
            Some(Some(place)) => {
                Some(&place.machine) == self.share_of.as_ref()
                    && self.data_path(index).join(IDENTITY_FILE).exists()
            }
            Some(None) => true,
            None => false,
        };
        indices.iter().copied().filter(is_own).collect()
    }

    /// Whether supervisors on other machines run the nodes.
    pub fn spans_machines(&self) -> bool {
        self.machine_of(self.nodes().first()).is_some()
    }

    /// The machine that runs a node; `None` if this process runs the node itself.
    pub(crate) fn machine_of(&self, index: NodeId) -> Option<&str> {
        let place = self.nodes().get(index)?.place.as_ref();
        place.filter(|_| self.share_of.is_none()).map(|place| place.machine.as_str())
    }

    /// Groups the nodes in `indices` by machine. The map is empty unless the network spans
    /// machines.
    pub(crate) fn by_machine(&self, indices: &[NodeId]) -> BTreeMap<&str, Vec<NodeId>> {
        let mut shares: BTreeMap<&str, Vec<NodeId>> = BTreeMap::new();
        for &index in indices {
            if let Some(machine) = self.machine_of(index) {
                shares.entry(machine).or_default().push(index);
            }
        }
        shares
    }

    /// Whether the nodes take part in any overlay, including a DHT that only their gossip uses.
    pub fn has_overlays(&self) -> bool {
        let description = self.description();
        description.overlays_config().with_table_of(description.deployment.gossip).is_on()
    }

    /// A client of a node's API, whether the node runs or not.
    pub fn client(&self, index: NodeId) -> Client {
        self.authorize(Client::new(&self.nodes()[index].api_address()))
    }

    /// Like [`client`](Self::client), with another time limit for its requests.
    pub(crate) fn client_with_timeout(&self, index: NodeId, timeout: Duration) -> Client {
        self.authorize(Client::with_timeout(&self.nodes()[index].api_address(), timeout))
    }

    /// A node's configuration file.
    pub fn config_path(&self, index: NodeId) -> PathBuf {
        self.peer_dir(index).join(CONFIG)
    }

    /// A node's log.
    pub fn log_path(&self, index: NodeId) -> PathBuf {
        self.peer_dir(index).join(LOG)
    }

    /// A node's data folder.
    pub fn data_path(&self, index: NodeId) -> PathBuf {
        self.peer_dir(index).join(DATA)
    }

    /// The file with the faults that a node has, or with which it will start.
    pub(crate) fn faults_path(&self, index: NodeId) -> PathBuf {
        let restored = self.data_path(index).join(RESTORED_FILE);
        if restored.exists() { restored } else { self.data_path(index).join(FAULTS_FILE) }
    }

    /// The genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.dir.join(GENESIS)
    }

    /// Loads the chain that the network's genesis defines.
    pub fn chain(&self) -> Result<Arc<Chain>, LocalnetError> {
        Ok(Chain::real(load_genesis(&self.genesis_path())?)?)
    }

    /// Whether a command holds the [`ChangeLock`].
    pub fn is_changing(&self) -> bool {
        ChangeLock::is_held(self.dir())
    }

    /// Whether a change is committed, but not complete yet.
    pub(crate) fn has_pending_change(&self) -> bool {
        self.dir.join(PENDING).exists()
    }

    /// Whether the manifest has changed since the description was read.
    pub fn is_outdated(&self) -> bool {
        Version::of(&self.dir) != self.version
    }

    /// Reloads the description if the manifest was replaced, and returns whether it was reloaded.
    /// While the manifest is missing or damaged, the previous description is kept.
    pub fn refresh(&mut self) -> bool {
        self.is_outdated() && self.reload().is_ok()
    }

    /// Locks a node's folder, so that no other command starts the node until the returned file is
    /// closed.
    pub(crate) fn lock_node(&self, index: NodeId) -> Result<File, LocalnetError> {
        let folder = self.peer_dir(index);
        let locked = File::open(&folder).and_then(|file| file.lock().map(|()| file));
        locked.map_err(|error| LocalnetError::io(&folder, error))
    }

    pub(crate) fn peer_dir(&self, index: NodeId) -> PathBuf {
        self.dir.join(&self.nodes()[index].name)
    }

    pub(crate) fn pid_path(&self, index: NodeId) -> PathBuf {
        self.peer_dir(index).join("node.pid")
    }

    fn authorize(&self, client: Client) -> Client {
        match &self.token {
            Some(token) => client.with_token(token),
            None => client,
        }
    }
}
