//! The faults with which a node starts.

use std::{fs, io};

use synod_node::api::types::{Faults, Shape};
use synod_node::config::Config;
use synod_node::fault_files::{self, FAULTS_FILE, RESTORED_FILE};
use synod_node::net;
use synod_node_http_routes::parse_faults;

use super::StartError;

/// The faults that hold from a node's first dial.
#[derive(Default)]
pub(super) struct FirstFaults {
    pub(super) faults: net::Faults,
    pub(super) is_resting: bool,
    /// Whether the node returns from a snapshot.
    pub(super) is_restored: bool,
}

/// The faults of the node's last run, or those of the snapshot from which it returns.
pub(super) fn load(config: &Config) -> Result<FirstFaults, StartError> {
    let path = config.data.join(FAULTS_FILE);
    let restored = config.data.join(RESTORED_FILE);
    let is_restored = restored.exists();
    if is_restored {
        tracing::info!("restored from a snapshot, with only the faults that it had then");
        fs::rename(restored, &path)
            .map_err(|source| StartError::Data { path: path.clone(), source })?;
    }
    let parse = |mut faults: Faults| {
        if is_restored {
            faults.default = Shape::default();
            faults.links.clear();
        }
        let parsed = parse_faults(&faults)
            .map_err(|failure| io::Error::other(failure.into_body().error.message))?;
        Ok(FirstFaults { faults: parsed, is_resting: faults.resting, is_restored })
    };
    let none = FirstFaults { is_restored, ..FirstFaults::default() };
    if !config.faults {
        return Ok(none);
    }
    // The file is not synced, so a power cut can damage it.
    Ok(fault_files::read(&path).and_then(parse).unwrap_or_else(|error| {
        tracing::warn!(path = %path.display(), %error, "the node starts without its faults");
        none
    }))
}
