//! Node processes outside any network's directory, for benchmarks and attacks.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use synod_consensus::PaymentRoute;
use synod_ledger::Genesis;
use synod_node::config::{
    Config, GossipKind, MineWhen, MiningConfig, NetworkConfig, OverlaysConfig, RunFile,
};
use synod_node::net::Multiaddr;

use crate::description::settings::Transport;
use crate::description::{LOOPBACK, listen_addresses};
use crate::error::LocalnetError;
use crate::folder::{configs, files};
use crate::poll::Poll;
use crate::process::{LOG_TAIL_LINES, logs, system};

/// The time limit for a node to be ready.
const READY_TIMEOUT: Duration = Duration::from_secs(300);

/// The options of a node.
#[derive(Default)]
pub(crate) struct NodeOptions {
    /// Its Byzantine behaviour, if any.
    pub(crate) adversary: Option<String>,
    /// The addresses of its bootstrap nodes.
    pub(crate) bootstrap: Vec<Multiaddr>,
    /// Whether it connects only to its bootstrap nodes, and does not speak IPFS's public protocol.
    pub(crate) bootstrap_only: bool,
    /// Whether its API accepts faults.
    pub(crate) faults: bool,
    /// The genesis file that the node shares with other nodes; `None` gives the node its own copy.
    pub(crate) genesis_file: Option<PathBuf>,
    /// The gossip protocol.
    pub(crate) gossip: GossipKind,
    /// Its mining parameters; `None` if it does not mine.
    pub(crate) mining: Option<MiningConfig>,
    /// The minimum number of neighbours. Numbers below the default have no effect.
    pub(crate) neighbours: usize,
    /// How transactions are disseminated; `None` for the engine's default.
    pub(crate) payments: Option<PaymentRoute>,
    /// The transport of its connections.
    pub(crate) transport: Transport,
}

/// Writes a node's configuration and genesis into a folder.
pub(crate) fn write_config(
    folder: &Path,
    genesis: &Genesis,
    options: NodeOptions,
) -> Result<PathBuf, LocalnetError> {
    fs::create_dir_all(folder.join("data")).map_err(|error| LocalnetError::io(folder, error))?;
    if options.genesis_file.is_none() {
        let genesis = toml::to_string(genesis).expect("a genesis can be written as TOML");
        files::write(&folder.join("genesis.toml"), genesis.as_bytes())?;
    }
    let defaults = NetworkConfig::default();
    let config = Config {
        name: folder
            .file_name()
            .map_or_else(|| "bench".into(), |name| name.to_string_lossy().into_owned()),
        data: "data".into(),
        genesis: options.genesis_file.unwrap_or_else(|| "genesis.toml".into()),
        listen: listen_addresses(options.transport, LOOPBACK, 0),
        bootstrap: options.bootstrap,
        api: ([127, 0, 0, 1], 0).into(),
        faults: options.faults,
        mining: options.mining,
        adversary: options.adversary,
        mine: MineWhen::default(),
        mine_after: Vec::new(),
        light: false,
        prune: false,
        network: NetworkConfig {
            discover: !options.bootstrap_only,
            gossip: options.gossip,
            kad_public: !options.bootstrap_only,
            payments: options.payments,
            neighbours_min: defaults.neighbours_min.max(options.neighbours),
            connections_max: defaults.connections_max.max(2 * options.neighbours),
            ..defaults
        },
        overlays: OverlaysConfig::default(),
    };
    let path = folder.join("node.toml");
    configs::save_config(&path, &config)?;
    Ok(path)
}

/// A node process that is killed when this value is dropped.
pub(crate) struct StandaloneNode {
    child: Child,
    data: PathBuf,
    log: PathBuf,
}

impl StandaloneNode {
    /// Starts the node's process, which ends when this process does.
    pub(crate) fn start(program: &Path, config: &Path) -> Result<Self, LocalnetError> {
        let folder = config.parent().unwrap_or(Path::new("."));
        let log = folder.join("node.log");
        let child = system::spawn(program, &["node"], config, &log, Some(std::process::id()));
        let child = child.map_err(|error| LocalnetError::io(program, error))?;
        Ok(Self { child, data: folder.join("data"), log })
    }

    /// Sets the data folder, for a node whose data is not beside its configuration.
    pub(crate) fn with_data(mut self, data: PathBuf) -> Self {
        self.data = data;
        self
    }

    /// Stops the node with SIGTERM, so that it can save its state. Kills the node if that takes
    /// longer than `grace`.
    pub(crate) async fn stop(mut self, grace: Duration) {
        let pid = Pid::from_raw(self.child.id().cast_signed());
        let mut is_running = || matches!(self.child.try_wait(), Ok(None));
        if is_running() && kill(pid, Signal::SIGTERM).is_ok() {
            Poll::within(grace).until(|| !is_running()).await;
        }
    }

    /// Waits until the node is ready and returns its run file. Fails as soon as the process has
    /// ended.
    pub(crate) async fn ready(&mut self) -> Result<RunFile, LocalnetError> {
        let poll = Poll::within(READY_TIMEOUT).every(Duration::from_millis(20));
        loop {
            if let Ok(Some(run)) = RunFile::read(&self.data)
                && run.pid == self.child.id()
            {
                return Ok(run);
            }
            if matches!(self.child.try_wait(), Ok(Some(_))) {
                let log = logs::tail(&self.log, 0, LOG_TAIL_LINES);
                return Err(LocalnetError::PeerStopped {
                    peer: format!("the node in {}", self.data.display()),
                    log,
                });
            }
            if !poll.again().await {
                let what = format!("the node in {} was not ready in time", self.data.display());
                return Err(LocalnetError::Check { what });
            }
        }
    }
}

/// The addresses that a node reported when it was ready.
pub(crate) fn addresses(run: &RunFile) -> Vec<Multiaddr> {
    run.listen.iter().filter_map(|address| address.parse().ok()).collect()
}

impl Drop for StandaloneNode {
    fn drop(&mut self) {
        // The process may already have ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
