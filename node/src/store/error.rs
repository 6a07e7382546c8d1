//! Errors of the store.

use std::io;
use std::path::{Path, PathBuf};

use synod_consensus::eras::UnknownEra;
use synod_machine::Bytes;

use super::log_paths;

/// Why a store cannot be opened, read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file is damaged.
    #[error("the store is damaged: {0}")]
    Corrupt(String),
    /// The disk is full.
    #[error("no space is left on the store's disk")]
    DiskFull,
    /// The file has no content. Something has emptied it, because a new store is never empty.
    #[error("the file is empty; its records are lost")]
    Empty,
    /// The store is in an era that the genesis lacks.
    #[error(transparent)]
    Era(#[from] UnknownEra),
    /// An earlier write failed, so the store accepts no more writes.
    #[error("an earlier write failed; the store must be opened again")]
    Failed,
    /// The file is not a store, or its first page was overwritten.
    #[error("the file is not a store of a synod node, or its beginning was overwritten")]
    Foreign,
    /// The operating system reported an error.
    #[error("the store cannot be read or written: {0}")]
    Io(#[source] io::Error),
    /// A block that is copied to the store cannot be added to its chain.
    #[error("a copied block is malformed, or the store lacks its parent")]
    InvalidCopy,
    /// The store is already open.
    #[error("the store is in use by another process")]
    Locked,
    /// A file of the log is in a state that no crash leaves.
    #[error("the store's log is damaged: {reason}")]
    LogDamaged {
        /// The file's index in [`log_paths`].
        file: usize,
        /// What is wrong.
        reason: &'static str,
    },
    /// The store was not closed, and its last commits are in a file that is gone.
    #[error("the store was not closed, and its log is missing")]
    LogMissing {
        /// The file's index in [`log_paths`].
        file: usize,
    },
    /// A newer version of this program wrote the store.
    #[error("the store has schema {got}; this program knows schemas up to {expected}")]
    NewerSchema {
        /// The latest schema that this program knows.
        expected: u32,
        /// The store's schema.
        got: u32,
    },
    /// An older version of this program wrote the store.
    #[error("the store has schema {got}, which is too old; this program needs schema {expected}")]
    OlderSchema {
        /// The schema that this program needs.
        expected: u32,
        /// The store's schema.
        got: u32,
    },
    /// The store belongs to another chain.
    #[error("the store belongs to the network {got}, not to {expected}")]
    OtherNetwork {
        /// The configured network.
        expected: String,
        /// The store's network.
        got: String,
    },
    /// The store belongs to another node.
    #[error("the store belongs to the node with the public key {got}, not to {expected}")]
    OtherPeer {
        /// The configured node's public key.
        expected: Bytes<32>,
        /// The public key in the store.
        got: Bytes<32>,
    },
}

impl StoreError {
    /// Whether the store's files have been changed or lost by something else than a crash.
    pub const fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::Corrupt(_)
                | Self::Empty
                | Self::Foreign
                | Self::LogDamaged { .. }
                | Self::LogMissing { .. }
        )
    }

    /// The file that it concerns, for the store at `path`.
    pub fn file(&self, path: &Path) -> PathBuf {
        if let Self::LogDamaged { file, .. } | Self::LogMissing { file } = self {
            return log_paths(path)[*file].clone();
        }
        path.to_owned()
    }

    /// What the user can do about it.
    pub const fn hint(&self) -> &'static str {
        match self {
            Self::Corrupt(_) | Self::Empty | Self::Foreign | Self::LogDamaged { .. } => {
                "check the disk, move the files store.* out of the data folder, and start the node \
                 again: it fetches the chain from its peers. Never give a validator an older copy \
                 of its store, because it could vote twice"
            }
            Self::Failed | Self::Io(_) => {
                "check the disk; as a last resort move the file away, and the node fetches the \
                 chain from its peers"
            }
            Self::DiskFull => {
                "free disk space and start the node again; no acknowledged transaction is lost"
            }
            Self::Era(_) => {
                "give the node the network's current genesis.toml; a guest gets it with a new \
                 invitation"
            }
            Self::InvalidCopy => "run the command again",
            Self::Locked => "stop the other node that uses this folder",
            Self::LogMissing { .. } => {
                "restore the files that end in .log0 and .log1 with it, or move the store away, \
                 and the node fetches the chain from its peers"
            }
            Self::NewerSchema { .. } => "use the program that wrote the store, or a newer one",
            Self::OlderSchema { .. } => {
                "use the program that wrote the store, or move the file away, and the node fetches \
                 the chain from its peers"
            }
            Self::OtherNetwork { .. } => {
                "this folder belongs to another network: use another `data` folder"
            }
            Self::OtherPeer { .. } => {
                "this folder belongs to another node: restore its identity.key"
            }
        }
    }

    pub(super) fn from_io(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::QuotaExceeded | io::ErrorKind::StorageFull => Self::DiskFull,
            io::ErrorKind::InvalidData => Self::Corrupt(error.to_string()),
            io::ErrorKind::UnexpectedEof => Self::Corrupt("the file ends too early".into()),
            _ => Self::Io(error),
        }
    }
}

/// Converts an error from redb.
pub(super) fn storage(error: impl Into<redb::Error>) -> StoreError {
    match error.into() {
        redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => StoreError::Locked,
        redb::Error::DatabaseClosed | redb::Error::LockPoisoned(_) | redb::Error::PreviousIo => {
            StoreError::Failed
        }
        redb::Error::Io(error) => StoreError::from_io(error),
        // All other errors that the store can get mean a damaged file: wrong types, missing tables,
        // wrong checksums, an unknown format.
        other => StoreError::Corrupt(other.to_string()),
    }
}
