//! The era of a snapshot, which may be earlier or later than its network's, or on another branch.
//!
//! A snapshot of the first era has no genesis file, because the genesis of every later era contains
//! the first era.

use std::path::Path;

use synod_consensus::PaymentRoute;
use synod_ledger::Genesis;
use synod_node::config::load_genesis;

use super::About;
use crate::description::{Description, GENESIS};
use crate::error::LocalnetError;
use crate::folder::Folder;
use crate::folder::create::check_route;
use crate::folder::{actual_settings, configs};

/// A snapshot's era: its genesis, and the description of the current nodes in that era.
pub(crate) struct SavedEra {
    pub(crate) genesis: Genesis,
    pub(crate) description: Description,
}

/// Returns the era of a snapshot's checked copy; `None` if the network is already in that era.
pub(super) fn other_era(
    folder: &Folder,
    copy: &Path,
    about: &About,
) -> Result<Option<SavedEra>, LocalnetError> {
    let present = load_genesis(&folder.genesis_path())?;
    let path = copy.join(GENESIS);
    let genesis = if path.exists() { load_genesis(&path)? } else { present.until_era(1) };
    if genesis.digest() != present.digest() {
        return Err(LocalnetError::Check { what: "it belongs to another chain".to_owned() });
    }
    if genesis.era_digest() == present.era_digest() {
        return Ok(None);
    }
    if let Some(protocol) = &about.protocol {
        protocol.check_unchanged("the snapshot")?;
    }
    let mut description = actual_settings::with_genesis(folder.description(), &genesis);
    description.chain.pace =
        about.mine.unwrap_or(description.chain.pace).in_era(genesis.is_on_demand());
    if genesis.is_private() {
        configs::check_loopback(&configs::configs(folder)?)?;
    }
    // The snapshot's engine may have no leader to send transactions to. Then use batches.
    if check_route(&genesis, description.chain.payments).is_err() {
        description.chain.payments = Some(PaymentRoute::Batches);
        check_route(&genesis, description.chain.payments)?;
    }
    description.check()?;
    Ok(Some(SavedEra { genesis, description }))
}
