//! The error type of this crate. Each error has a code that does not change.

pub(crate) mod node_list;
mod refusal;
mod switch;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use synod_ledger::{Amount, KeyFileError, PaymentError, TxId};
use synod_node::api::client::ClientError;
use synod_node::config::ConfigError;
use synod_subprocess::protocols::ProtocolError;
use synod_text::duration::format_duration;

use self::node_list::PeerListError;
pub(crate) use self::refusal::Refusal;
pub(crate) use self::switch::SwitchError;

/// Why an operation on a local network failed.
#[derive(Debug, thiserror::Error)]
pub enum LocalnetError {
    /// An unknown adversary, or one that this network cannot have.
    #[error("adversary: expected {expected}, got {got}")]
    Adversary {
        /// The accepted values.
        expected: String,
        /// The given value.
        got: String,
    },
    /// Nodes of this network are already running.
    #[error("this network is already running: {running} of {total} nodes")]
    AlreadyRunning {
        /// The number of running nodes.
        running: usize,
        /// The number of nodes.
        total: usize,
    },
    /// Another command is creating, starting or changing the network.
    #[error("another command is starting or changing the network in {}", dir.display())]
    Busy {
        /// The network's directory.
        dir: PathBuf,
    },
    /// A request to a node's API failed.
    #[error("{peer}: {source}")]
    Api {
        /// The node.
        peer: String,
        /// The error of the client.
        source: ClientError,
    },
    /// A check failed, for example because a node's answer is inconsistent or a process was not
    /// ready in time.
    #[error("{what}")]
    Check {
        /// The error message.
        what: String,
    },
    /// A transaction has failed after others had combined its UTXOs.
    #[error("{cause}; before that, combining small UTXOs has cost {fees} coins in fees")]
    AfterCombining {
        /// The fees of those others.
        fees: Amount,
        /// Why it has failed.
        cause: Box<Self>,
    },
    /// The wallet has enough UTXOs, but other transactions are spending them.
    #[error(
        "other transactions are spending the UTXOs of {wallet}, and their change cannot be spent \
         yet"
    )]
    CoinsInUse {
        /// The wallet.
        wallet: String,
    },
    /// A node's configuration or the genesis is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A transaction cannot be confirmed, because another transaction spent one of its UTXOs.
    #[error("transaction {id} is conflicted: another transaction spent one of its UTXOs")]
    Conflicted {
        /// The transaction.
        id: TxId,
    },
    /// An option contradicts a fixed setting of the network.
    #[error(
        "this network {} {option} = {expected}, not {got}",
        if *is_switched { "has" } else { "was created with" }
    )]
    Contradiction {
        /// Whether a switch may have changed the setting.
        is_switched: bool,
        /// Whether the network's engine ignores the setting, so that a switch would refuse it.
        is_ignored: bool,
        /// The setting's name.
        option: String,
        /// The network's value.
        expected: String,
        /// The given value.
        got: String,
    },
    /// No node shares the content.
    #[error("no reachable node shares {hash}")]
    NotShared {
        /// The content's hash.
        hash: String,
    },
    /// A requested port is in use.
    #[error("port {port} cannot be used: {reason}")]
    PortInUse {
        /// The port.
        port: u16,
        /// Why the port cannot be used.
        reason: String,
    },
    /// The command needs blocks on demand.
    #[error("{reason}")]
    NoPlay {
        /// Why timed blocks do not allow it.
        reason: &'static str,
        /// Whether the engine would not allow it with blocks on demand either.
        needs_other_engine: bool,
    },
    /// The command needs timed blocks.
    #[error("{message}")]
    NoTimedBlocks {
        /// Why, and what to do.
        message: String,
    },
    /// There is no snapshot with this name.
    #[error("there is no snapshot called {name}; there are: {known}")]
    UnknownSnapshot {
        /// The name.
        name: String,
        /// The names of the existing snapshots.
        known: String,
    },
    /// A snapshot cannot have this name.
    #[error("a snapshot cannot be called {name:?}")]
    SnapshotName {
        /// The name.
        name: String,
    },
    /// A snapshot with this name exists already.
    #[error("there is a snapshot called {name} already")]
    SnapshotExists {
        /// The name.
        name: String,
    },
    /// Fewer nodes answer than are needed.
    #[error("{wanted} nodes are needed, but only {running} answer")]
    TooFewPeers {
        /// The number of nodes needed.
        wanted: usize,
        /// The number of nodes that answer.
        running: usize,
    },
    /// The directory contains other files.
    #[error("{} is not empty and contains no network; choose another directory", dir.display())]
    ForeignDirectory {
        /// The directory.
        dir: PathBuf,
    },
    /// An invalid list of nodes, or an invalid partition.
    #[error(transparent)]
    PeerList(#[from] PeerListError),
    /// Link faults were requested, but the nodes are connected over QUIC.
    #[error(
        "delays, losses and bandwidth limits need TCP; create a network with `synod up \
         --transport tcp`"
    )]
    FaultsNeedTcp,
    /// The wallet has too few spendable UTXOs.
    #[error("{wallet} can spend {got} coins, but {expected} are needed")]
    Funds {
        /// The wallet.
        wallet: String,
        /// The amount needed, including the fee.
        expected: Amount,
        /// The spendable amount.
        got: Amount,
    },
    /// The chain has no stakes.
    #[error("the chain of {peer} uses {engine}, and stake exists only with proof of stake")]
    NoStakes {
        /// The node's name.
        peer: String,
        /// The chain's consensus.
        engine: String,
    },
    /// The wallet has too little stake.
    #[error("{wallet} has {}", match *got {
        Amount::ZERO => "no staked coins to unlock".to_owned(),
        got => format!("only {got} staked coins, so {expected} cannot be unlocked"),
    })]
    Stake {
        /// The wallet.
        wallet: String,
        /// The amount to unlock.
        expected: Amount,
        /// The locked amount.
        got: Amount,
    },
    /// The genesis cannot start a chain.
    #[error("the settings do not result in a valid genesis: {0}")]
    Chain(#[from] synod_consensus::ChainError),
    /// No valid genesis can be made from the settings.
    #[error("the settings do not result in a valid genesis: {reason}")]
    Genesis {
        /// The reason.
        reason: String,
    },
    /// Interrupted by a signal.
    #[error("interrupted")]
    Interrupted,
    /// Interrupted by a signal while waiting for an accepted transaction.
    #[error("interrupted while waiting for transaction {id}, which was sent and accepted")]
    InterruptedAfterSend {
        /// The transaction.
        id: TxId,
    },
    /// Access to a file or directory failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A wallet's key file cannot be decrypted.
    #[error("wallet {wallet}: {source}")]
    Key {
        /// The wallet.
        wallet: String,
        /// The reason.
        source: KeyFileError,
    },
    /// An invalid key file or secret key.
    #[error("{}: {reason}", path.display())]
    KeyFormat {
        /// The file.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// A machine of the network cannot be reached, or cannot carry out a request.
    #[error("machine {machine}: {reason}")]
    Machine {
        /// The machine's name.
        machine: String,
        /// The reason.
        reason: String,
    },
    /// The machines of the network did not start in time.
    #[error("{what} took longer than {}", format_duration(*limit))]
    MachinesLate {
        /// The step that timed out.
        what: String,
        /// The time limit.
        limit: Duration,
    },
    /// The directory already contains a network.
    #[error("{} already contains a network", dir.display())]
    NetworkExists {
        /// The directory.
        dir: PathBuf,
    },
    /// The directory contains no network.
    #[error("there is no network in {}", dir.display())]
    NoNetwork {
        /// The directory.
        dir: PathBuf,
    },
    /// The network was reset, so the chain that a command was following no longer exists.
    #[error("the network was reset, and its transactions are gone; run the command again")]
    WasReset,
    /// No node answers.
    #[error("no node of this network answers; the last error was: {last}")]
    NoPeerAnswers {
        /// The last error.
        last: String,
    },
    /// There are too few free ports.
    #[error("found only {got} free ports, but {expected} are needed{}", after_colon(reason))]
    NoPorts {
        /// The number needed.
        expected: usize,
        /// The number found.
        got: usize,
        /// Why the last port could not be used; may be empty.
        reason: String,
    },
    /// The system does not list its processes. That list is needed to recognise running nodes.
    #[error(
        "nodes cannot be supervised here, because this system does not list processes with their \
         command lines; networks run on macOS, and on Linux with /proc mounted"
    )]
    NoProcessList,
    /// The operating system provides no random numbers.
    #[error("the operating system provides no random numbers")]
    NoRandomness,
    /// The process's limit on open files is too low.
    #[error(
        "this network needs up to {expected} open files, but only {got} are allowed (`ulimit -Hn`)"
    )]
    OpenFiles {
        /// The number needed.
        expected: usize,
        /// The number allowed.
        got: u64,
    },
    /// The node is paused and cannot answer.
    #[error("{peer} is paused")]
    Paused {
        /// The node.
        peer: String,
    },
    /// The transaction cannot be built.
    #[error("cannot build the transaction: {0}")]
    Payment(#[from] PaymentError),
    /// A protocol of `--protocol` cannot be used.
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    /// A node's process ended unexpectedly.
    #[error("{peer} stopped{}", tail(log))]
    PeerStopped {
        /// The node.
        peer: String,
        /// The last lines of its log.
        log: Vec<String>,
    },
    /// A node has an address outside the network's machines, so no attack is allowed.
    #[error(
        "{peer} has the address {address}, but attacks are limited to loopback and to the \
         machines that `synod up` has started"
    )]
    NotLoopback {
        /// The node.
        peer: String,
        /// The address.
        address: String,
    },
    /// The node is not running.
    #[error("{peer} is not running")]
    NotRunning {
        /// The node.
        peer: String,
    },
    /// Nodes cannot be removed.
    #[error(transparent)]
    Removal(#[from] Refusal),
    /// A switch was refused, or the nodes did not start in the new era.
    #[error(transparent)]
    Switch(#[from] SwitchError),
    /// The node is already running.
    #[error("{peer} is already running")]
    Running {
        /// The node.
        peer: String,
    },
    /// The manifest has a schema version that this program does not support.
    #[error("{} has schema {got}, but this program supports only {expected}", path.display())]
    Schema {
        /// The file.
        path: PathBuf,
        /// The version that this program supports.
        expected: u32,
        /// The version of the file.
        got: u32,
    },
    /// A built-in engine has no such parameter, or the value has the wrong type.
    #[error("invalid setting `params`: {0}")]
    Parameter(synod_consensus::engine::EngineError),
    /// An invalid setting.
    #[error("invalid setting `{name}`: {expected}")]
    Setting {
        /// The setting's name.
        name: &'static str,
        /// What the setting must be, or how to correct it.
        expected: &'static str,
    },
    /// Slurm did not run the network's job.
    #[error("Slurm: {reason}")]
    Slurm {
        /// The reason.
        reason: String,
    },
    /// Nodes have stopped because their stores are damaged.
    #[error("{}", describe_damage(peers, *running, timeout.as_deref()))]
    StoresDamaged {
        /// The nodes whose stores are damaged.
        peers: Vec<DamagedPeer>,
        /// The number of running nodes.
        running: usize,
        /// The timeout error, if the wait for the other nodes also timed out.
        timeout: Option<Box<LocalnetError>>,
    },
    /// The nodes have not reached a state within the time limit.
    #[error("waiting for {what} took longer than {}: {}", format_duration(*limit), missing.join("; "))]
    NotReached {
        /// The state.
        what: String,
        /// The time limit.
        limit: Duration,
        /// What was missing at the end, and why no blocks came.
        missing: Vec<String>,
    },
    /// An operation exceeded its time limit.
    #[error("{what} took longer than {}{}", format_duration(*limit), tail(log))]
    TimedOut {
        /// The operation.
        what: String,
        /// The time limit.
        limit: Duration,
        /// The last lines of the log of the node that did not finish.
        log: Vec<String>,
    },
    /// An invalid TOML file.
    #[error("{}: {reason}", path.display())]
    Toml {
        /// The file.
        path: PathBuf,
        /// The position and the reason.
        reason: String,
    },
    /// A file does not contain a signed transaction of this chain.
    #[error("{}: {reason}", path.display())]
    TransactionFile {
        /// The file.
        path: PathBuf,
        /// The reason.
        reason: String,
    },
    /// It is unknown whether a sent transaction will be confirmed.
    #[error("it is unknown whether transaction {id} will be confirmed: {reason}")]
    UnknownResult {
        /// The transaction.
        id: TxId,
        /// The reason.
        reason: String,
    },
    /// The node with this name was removed.
    #[error("{peer} was removed; the nodes are {known}")]
    RemovedPeer {
        /// The name.
        peer: String,
        /// The names of all nodes.
        known: String,
    },
    /// No node has this name.
    #[error("no node is called {peer}; the nodes are {known}")]
    UnknownPeer {
        /// The name.
        peer: String,
        /// The names of all nodes.
        known: String,
    },
    /// The given text is neither the name of a wallet nor an address.
    #[error("`{name}` is neither a wallet nor an address")]
    UnknownWallet {
        /// The given text.
        name: String,
    },
    /// The scenario needs a feature that only simulated nodes have.
    #[error("real nodes cannot run {}", list_fields(fields))]
    Unreal {
        /// Each field of the scenario that real nodes cannot run, with the reason.
        fields: Vec<(String, &'static str)>,
    },
    /// This network does not support the request.
    #[error("{message}")]
    InvalidRequest {
        /// The explanation.
        message: String,
    },
    /// A wallet cannot spend a UTXO that the user has named.
    #[error("{wallet} {reason}")]
    Utxo {
        /// The wallet.
        wallet: String,
        /// The reason, worded to follow the wallet's name in the message.
        reason: String,
    },
    /// A wallet with this name exists already.
    #[error("a wallet called {name} already exists")]
    WalletExists {
        /// The name.
        name: String,
    },
    /// An invalid wallet name.
    #[error("`{name}` is not a wallet name: use up to 32 letters, digits, `-` and `_`")]
    WalletName {
        /// The name.
        name: String,
    },
}

/// A node that has found its store damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedPeer {
    /// The node's name.
    pub name: String,
    /// Which file is damaged, and how.
    pub report: String,
}

fn describe_damage(
    peers: &[DamagedPeer],
    running: usize,
    timeout: Option<&LocalnetError>,
) -> String {
    let mut lines: Vec<String> =
        peers.iter().map(|peer| format!("{} has stopped: {}", peer.name, peer.report)).collect();
    match running {
        0 => {}
        1 => lines.push("1 node is running".to_owned()),
        _ => lines.push(format!("{running} nodes are running")),
    }
    lines.extend(timeout.map(LocalnetError::to_string));
    lines.join("\n")
}

fn list_fields(fields: &[(String, &str)]) -> String {
    let named = fields.iter().map(|(field, reason)| format!("`{field}` ({reason})"));
    named.collect::<Vec<_>>().join(", ")
}

impl LocalnetError {
    /// Returns the machine-readable error code. The code stays the same if the message changes.
    pub fn code(&self) -> &str {
        match self {
            Self::Adversary { .. } => "adversary",
            Self::AfterCombining { cause, .. } => cause.code(),
            Self::AlreadyRunning { .. } => "already_running",
            Self::Api { source: ClientError::Api(error), .. } => &error.code,
            Self::Api { source: ClientError::Protocol { .. }, .. } => "peer_protocol",
            Self::Api { source: ClientError::Unanswered { .. }, .. } => "peer_unanswered",
            Self::Api { source: ClientError::Unreachable { .. }, .. } => "peer_unreachable",
            Self::Busy { .. } => "already_running",
            Self::Check { .. } => "check_failed",
            Self::CoinsInUse { .. } => "coins_in_use",
            Self::Config(_) | Self::Toml { .. } => "config_invalid",
            Self::Conflicted { .. } => "payment_conflicted",
            Self::Contradiction { .. } => "contradiction",
            Self::PeerList(_) => "fault_spec",
            Self::FaultsNeedTcp => "faults_need_tcp",
            Self::ForeignDirectory { .. } => "foreign_directory",
            Self::Funds { .. } => "insufficient_funds",
            Self::Chain(_) | Self::Genesis { .. } => "genesis_invalid",
            Self::Interrupted | Self::InterruptedAfterSend { .. } => "interrupted",
            Self::Io { .. } => "io",
            Self::Key { .. } => "key",
            Self::KeyFormat { .. } => "key_format",
            Self::Machine { .. } => "machine",
            Self::NetworkExists { .. } => "network_exists",
            Self::NoNetwork { .. } => "no_network",
            Self::NoPlay { .. } => "no_play",
            Self::NoTimedBlocks { .. } => "no_timed_blocks",
            Self::PortInUse { .. } => "port_in_use",
            Self::SnapshotExists { .. } => "snapshot_exists",
            Self::SnapshotName { .. } => "snapshot_name",
            Self::UnknownSnapshot { .. } => "unknown_snapshot",
            Self::WasReset => "network_reset",
            Self::NoPeerAnswers { .. } => "no_peer_answers",
            Self::NoPorts { .. } => "no_ports",
            Self::NoProcessList => "no_process_list",
            Self::NoRandomness => "no_randomness",
            Self::NoStakes { .. } => "no_stakes",
            Self::NotLoopback { .. } => "not_loopback",
            Self::NotRunning { .. } => "not_running",
            Self::NotShared { .. } => "not_shared",
            Self::OpenFiles { .. } => "open_files",
            Self::Paused { .. } => "paused",
            Self::Payment(_) => "payment",
            Self::PeerStopped { .. } => "peer_stopped",
            Self::Protocol(ProtocolError::Failed(_)) => "protocol_failed",
            Self::Protocol(_) => "protocol",
            Self::Removal(refusal) => refusal.code(),
            Self::Running { .. } => "running",
            Self::Schema { .. } => "schema",
            Self::Switch(error) => error.code(),
            Self::Parameter(_) | Self::Setting { .. } => "setting",
            Self::Slurm { .. } => "slurm",
            Self::Stake { .. } => "insufficient_stake",
            Self::StoresDamaged { .. } => "store_damaged",
            Self::MachinesLate { .. } | Self::NotReached { .. } | Self::TimedOut { .. } => {
                "timed_out"
            }
            Self::TooFewPeers { .. } => "too_few_peers",
            Self::TransactionFile { .. } => "transaction_file",
            Self::RemovedPeer { .. } | Self::UnknownPeer { .. } => "unknown_peer",
            Self::UnknownResult { .. } => "unknown_result",
            Self::UnknownWallet { .. } => "unknown_wallet",
            Self::Unreal { .. } => "unreal",
            Self::InvalidRequest { .. } => "usage",
            Self::Utxo { .. } => "utxo_unavailable",
            Self::WalletExists { .. } => "wallet_exists",
            Self::WalletName { .. } => "wallet_name",
        }
    }

    /// Creates the error for one scenario field that real nodes cannot run.
    pub fn unreal(field: &str, reason: &'static str) -> Self {
        Self::Unreal { fields: vec![(field.to_owned(), reason)] }
    }

    /// Creates an error that concerns one machine.
    pub(crate) fn machine(machine: &str, reason: impl Into<String>) -> Self {
        Self::Machine { machine: machine.to_owned(), reason: reason.into() }
    }

    /// Returns the message without the machine's name, for a text that already names the machine.
    pub(crate) fn reason(&self) -> String {
        if let Self::Machine { reason, .. } = self { reason.clone() } else { self.to_string() }
    }

    /// Adds a path to an I/O error.
    pub fn io(path: &Path, source: io::Error) -> Self {
        Self::Io { path: path.to_owned(), source }
    }

    /// Adds a path to a TOML error.
    pub fn toml(path: &Path, error: &toml::de::Error) -> Self {
        Self::Toml { path: path.to_owned(), reason: error.to_string().trim_end().to_owned() }
    }

    /// Adds a node's name to an API error.
    pub fn api(peer: &str, source: ClientError) -> Self {
        Self::Api { peer: peer.to_owned(), source }
    }
}

/// Formats a reason as the end of an error message. Empty if the reason is empty.
fn after_colon(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}

/// Formats the last lines of a node's log as the end of an error message. Empty if there are none.
fn tail(log: &[String]) -> String {
    if log.is_empty() {
        String::new()
    } else {
        format!("; its log ends with:\n  {}", log.join("\n  "))
    }
}
