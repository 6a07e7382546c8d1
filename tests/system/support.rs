//! Helpers for tests: networks in temporary folders, and functions that wait until a peer reaches a
//! state.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::process::{Child, Command, Output};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use futures::future::join_all;
use nix::sys::signal::Signal;
use serde_json::Value;
use synod_ledger::{BlockId, TxId};
use synod_localnet::control::restart;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::Settings;
use synod_localnet::network::Network;
use synod_localnet::query::processes;
use synod_node::api::client::Client;
use synod_node::api::types::{Status, TransactionStatus};
use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};
use tempfile::TempDir;

/// The longest that a test waits for a state. Generous, because other tests may keep the machine
/// busy.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);
/// The time between two polls of a state.
const POLL: Duration = Duration::from_millis(50);

/// Returns the path of the `synod` program under test: the one that was built, unless
/// `SYNOD_TEST_PROGRAM` names another.
pub(crate) fn program() -> &'static Path {
    static OTHER: LazyLock<Option<OsString>> =
        LazyLock::new(|| std::env::var_os("SYNOD_TEST_PROGRAM"));
    OTHER.as_ref().map_or(Path::new(env!("CARGO_BIN_EXE_synod")), Path::new)
}

/// A process that is killed when this value is dropped, also by a test that fails.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A network of `synod` processes, which are killed when the value is dropped.
pub(crate) struct Net {
    pub(crate) network: Network,
    pub(crate) folder: TempDir,
}

impl Net {
    /// Creates a network of `nodes` peers without starting them.
    pub(crate) fn create(nodes: usize, configure: impl FnOnce(&mut Settings)) -> Self {
        let folder = tempfile::tempdir().expect("the folder can be created");
        let block_time = Duration::from_secs(1);
        let mut settings = Settings { nodes, block_time, ..Settings::default() };
        configure(&mut settings);
        let dir = folder.path().join("net");
        let network = Network::create(&dir, &settings, program()).expect("the settings are valid");
        Self { network, folder }
    }

    /// Creates and starts a network, and waits until each peer has at least three connections. In
    /// networks of up to three peers, waits until all are connected to each other.
    pub(crate) async fn up(nodes: usize, configure: impl FnOnce(&mut Settings)) -> Self {
        let mut net = Self::create(nodes, configure);
        let indices: Vec<usize> = (0..nodes).collect();
        net.start(&indices).await;
        let connections_min = (nodes as u64 - 1).min(3);
        wait("peers to find each other", async || {
            let statuses = net.statuses().await;
            statuses
                .iter()
                .all(|status| status.as_ref().is_some_and(|status| status.peers >= connections_min))
        })
        .await;
        net
    }

    pub(crate) async fn start(&mut self, indices: &[usize]) {
        let indices = &Vec::from_iter(indices.iter().copied().map(NodeId));
        for &index in indices {
            self.network.start(index, true).expect("the process can be started");
        }
        restart::wait_ready(&mut self.network, indices, PATIENCE, |_| {})
            .await
            .expect("the peers become ready");
    }

    pub(crate) fn client(&self, index: usize) -> Client {
        self.network.client(NodeId(index))
    }

    pub(crate) fn clients(&self) -> Vec<Client> {
        self.network.indices().into_iter().map(|index| self.network.client(index)).collect()
    }

    /// Returns the status of each peer, `None` for those that do not answer.
    pub(crate) async fn statuses(&self) -> Vec<Option<Status>> {
        let clients = self.clients();
        join_all(clients.iter().map(async |client| client.status().await.ok())).await
    }

    pub(crate) async fn status(&self, index: usize) -> Status {
        self.client(index).status().await.expect("the peer answers")
    }

    /// Waits until all peers have had the same tip at `height` or above, and returns the first
    /// peer's status with that tip.
    ///
    /// They need not have it at the same moment: on a busy machine, the next block may be made
    /// before the last one has reached everybody.
    pub(crate) async fn wait_same_tip(&self, height: u64) -> Status {
        let peers = self.network.nodes().count();
        let mut seen: BTreeMap<BlockId, BTreeMap<usize, Status>> = BTreeMap::new();
        let mut common = None;
        wait("all peers to have the same tip", async || {
            for (index, status) in self.statuses().await.into_iter().enumerate() {
                if let Some(status) = status.filter(|status| status.height.0 >= height) {
                    seen.entry(status.tip).or_default().insert(index, status);
                }
            }
            common = seen.values().find(|at| at.len() == peers).map(|at| at[&0].clone());
            common.is_some()
        })
        .await;
        common.expect("the peers have just answered")
    }

    /// Waits until the payment has at least `confirmations` at every peer. With 0, a pending
    /// payment suffices.
    pub(crate) async fn wait_confirmed(&self, id: TxId, confirmations: u64) {
        for client in self.clients() {
            wait(&format!("payment {id} to have {confirmations} confirmations"), async || {
                let Ok(info) = client.transaction(id).await else { return false };
                info.confirmations >= confirmations && info.status != TransactionStatus::Conflicted
            })
            .await;
        }
    }

    /// Runs `synod` on this network and returns its output.
    pub(crate) fn synod(&self, args: &[&str]) -> Output {
        synod_in(self.network.dir(), args)
    }

    /// Runs `synod --json` on this network and returns the JSON value that it prints. Panics if the
    /// command fails.
    pub(crate) fn synod_json(&self, args: &[&str]) -> Value {
        let output = self.synod(&[args, &["--json"]].concat());
        json(args, &output)
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        for index in self.network.indices() {
            // The peer may have ended already.
            let _ = self.network.signal(&[index], nix::sys::signal::Signal::SIGKILL);
        }
        if std::thread::panicking() {
            for index in self.network.indices() {
                let log = processes::log_tail(&self.network, index).join("\n  ");
                eprintln!("{}:\n  {log}", self.network.nodes()[index].name);
            }
        }
    }
}

/// Runs `synod` on the network in `dir` and returns its output.
pub(crate) fn synod_in(dir: &Path, args: &[&str]) -> Output {
    let mut command = Command::new(program());
    command.args(args).env("SYNOD_DIR", dir).env("NO_COLOR", "1");
    command.output().expect("the program can be started")
}

/// Parses the JSON that a command printed. Panics if the command failed.
pub(crate) fn json(args: &[&str], output: &Output) -> Value {
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{args:?} failed: {text}\n{errors}");
    serde_json::from_str(&text)
        .unwrap_or_else(|error| panic!("{args:?} printed invalid JSON ({error}): {text}"))
}

/// Polls until `is_reached` returns true. Panics after [`PATIENCE`], naming the `state` that was
/// not reached.
pub(crate) async fn wait(state: &str, mut is_reached: impl AsyncFnMut() -> bool) {
    let begin = Instant::now();
    while !is_reached().await {
        assert!(begin.elapsed() < PATIENCE, "timed out after {PATIENCE:?} waiting for {state}");
        tokio::time::sleep(POLL).await;
    }
}

/// Returns the sum of a peer's metrics whose names start with `name` and whose lines contain
/// `label`.
pub(crate) async fn metric(api_url: &str, name: &str, label: &str) -> f64 {
    let page = Client::new(api_url).metrics().await.expect("the peer answers");
    metric_on(&page, name, label)
}

/// Like [`metric`], on a page of metrics that was fetched already.
pub(crate) fn metric_on(page: &str, name: &str, label: &str) -> f64 {
    let lines = page.lines().filter(|line| line.starts_with(name) && line.contains(label));
    lines.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

impl Net {
    /// Returns the address of a peer's HTTP API.
    pub(crate) fn api_address(&self, index: usize) -> String {
        format!("127.0.0.1:{}", self.network.nodes()[NodeId(index)].api_port)
    }
}

/// The processes of this machine, with the details of `kind`.
pub(crate) fn processes(kind: ProcessRefreshKind) -> System {
    let mut system = System::new();
    system.refresh_processes_specifics(ProcessesToUpdate::All, true, kind.without_tasks());
    system
}

/// Whether a process handles SIGINT and SIGTERM.
///
/// Known on Linux only. See proc(5): in the mask `SigCgt`, signal number n is bit n - 1.
pub(crate) fn is_listening(pid: u32) -> Option<bool> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:"))?;
    let mask = u64::from_str_radix(mask.trim(), 16).expect("the mask is hexadecimal");
    Some(
        [Signal::SIGINT, Signal::SIGTERM]
            .iter()
            .all(|signal| mask >> (*signal as u64 - 1) & 1 == 1),
    )
}
