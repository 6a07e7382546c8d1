//! The exit codes of the program.

use synod_localnet::LocalnetError;
use synod_node::api::client::ClientError;
use synod_node_startup::StartError;
use synod_subprocess::protocols::ProtocolError;

/// The exit codes of `synod`. Scripts rely on them, so the meaning of a number never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Exit {
    /// 0: success.
    Ok = 0,
    /// 1: a failure without a more specific code, such as a transaction that a node refused.
    Generic = 1,
    /// 2: the command line is wrong.
    Usage = 2,
    /// 3: a configuration, scenario, experiment, genesis or data directory is invalid or
    /// contradicts the options.
    Config = 3,
    /// 4: the network could not start, or is not in the state that the command needs.
    Setup = 4,
    /// 5: a check failed, such as that of a Merkle proof, of a benchmark's bound, or of safety and
    /// liveness.
    Check = 5,
    /// 6: a node could not be reached, or its answer was invalid.
    Network = 6,
    /// 7: a wallet, key or passphrase is missing or wrong, or the funds are insufficient.
    User = 7,
    /// 8: a signal interrupted the command.
    Interrupted = 8,
    /// 9: a transaction was sent, but it is unknown whether it will be confirmed.
    Unknown = 9,
    /// 10: the command did its work, but its output could not be written.
    Output = 10,
}

impl From<Exit> for std::process::ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

impl From<&LocalnetError> for Exit {
    fn from(error: &LocalnetError) -> Self {
        use LocalnetError as E;
        match error {
            E::AfterCombining { cause, .. } => Self::from(&**cause),
            E::Api { source, .. } => Self::from(source),
            E::Check { .. } | E::Protocol(ProtocolError::Failed(_)) => Self::Check,
            E::Adversary { .. }
            | E::Config(_)
            | E::Contradiction { .. }
            | E::ForeignDirectory { .. }
            | E::Chain(_)
            | E::Genesis { .. }
            | E::NetworkExists { .. }
            | E::NoStakes { .. }
            | E::Schema { .. }
            | E::Parameter(_)
            | E::Protocol(_)
            | E::Setting { .. }
            | E::Toml { .. }
            | E::TransactionFile { .. }
            | E::Unreal { .. } => Self::Config,
            E::Conflicted { .. } | E::Io { .. } | E::NoRandomness | E::NotShared { .. } => {
                Self::Generic
            }
            E::PeerList(_)
            | E::RemovedPeer { .. }
            | E::UnknownPeer { .. }
            | E::InvalidRequest { .. }
            | E::SnapshotExists { .. }
            | E::SnapshotName { .. }
            | E::UnknownSnapshot { .. } => Self::Usage,
            E::CoinsInUse { .. }
            | E::Funds { .. }
            | E::Key { .. }
            | E::KeyFormat { .. }
            | E::Payment(_)
            | E::Stake { .. }
            | E::UnknownWallet { .. }
            | E::Utxo { .. }
            | E::WalletExists { .. }
            | E::WalletName { .. } => Self::User,
            E::Interrupted | E::InterruptedAfterSend { .. } => Self::Interrupted,
            E::AlreadyRunning { .. }
            | E::Busy { .. }
            | E::FaultsNeedTcp
            | E::Machine { .. }
            | E::MachinesLate { .. }
            | E::NoNetwork { .. }
            | E::NoPorts { .. }
            | E::NoProcessList
            | E::NoPlay { .. }
            | E::NoTimedBlocks { .. }
            | E::NotLoopback { .. }
            | E::NotReached { .. }
            | E::NotRunning { .. }
            | E::OpenFiles { .. }
            | E::Paused { .. }
            | E::PeerStopped { .. }
            | E::PortInUse { .. }
            | E::Removal(_)
            | E::Running { .. }
            | E::Slurm { .. }
            | E::StoresDamaged { .. }
            | E::Switch(_)
            | E::TimedOut { .. }
            | E::TooFewPeers { .. } => Self::Setup,
            E::NoPeerAnswers { .. } | E::WasReset => Self::Network,
            E::UnknownResult { .. } => Self::Unknown,
        }
    }
}

impl From<&ClientError> for Exit {
    fn from(error: &ClientError) -> Self {
        let is_refusal = matches!(error, ClientError::Api(_)) && !error.leaves_result_unknown();
        if is_refusal { Self::Generic } else { Self::Network }
    }
}

/// A node uses a subset of these exit codes.
impl From<&StartError> for Exit {
    fn from(error: &StartError) -> Self {
        match error.exit_code() {
            3 => Self::Config,
            4 => Self::Setup,
            6 => Self::Network,
            _ => Self::Generic,
        }
    }
}
