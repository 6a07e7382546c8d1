//! Updates an external node to the eras of a newer invitation.
//!
//! A switch does not read the stores of external nodes, so it may have dropped a block that only an
//! external node has finalised. That node refuses the new era.

use std::path::Path;

use synod_consensus::Chain;
use synod_ledger::Genesis;
use synod_machine::Bytes;
use synod_node::config::Config;
use synod_node::net::public_key_of;
use synod_node::store::{StoppedStore, StoreError};

use crate::error::LocalnetError;
use crate::folder::create::load_identity;
use crate::folder::names::STORE;

/// Checks that the external node in `dir` can move from the genesis `old` to `new`, which belongs
/// to the same chain. The node's store may be too far behind for this check, so the last final
/// block is also recorded there: the node halts if a later era turns out to drop that block.
pub(super) fn prepare(
    dir: &Path,
    config: &Config,
    old: &Genesis,
    new: &Genesis,
) -> Result<(), LocalnetError> {
    check_order(dir, old, new)?;
    let path = config.data.join(STORE);
    if !path.exists() {
        return Ok(());
    }
    let chain = |genesis: &Genesis| Chain::real(genesis.clone());
    let failed = |error: StoreError| LocalnetError::Check {
        what: format!("{}: {error}; {}", path.display(), error.hint()),
    };
    let key = public_key_of(&load_identity(&config.data)?.peer());
    let key = Bytes(key.expect("a node's peer id contains its key"));
    let store = StoppedStore::new(&config.data, chain(old)?, key);
    let Some(summary) = store.summary(config.light).map_err(failed)? else { return Ok(()) };
    if let Some((id, height)) = summary.final_block_dropped_by(&*chain(new)?) {
        let message = format!(
            "the node in {} holds block {height} final ({id}), but a switch has dropped it; to \
             follow the network anyway, start a new node with another `--out`",
            dir.display()
        );
        return Err(LocalnetError::InvalidRequest { message });
    }
    store.keep_final(&summary).map_err(failed)
}

/// Checks that `new` has all eras of the genesis `old`, which is in `dir`.
pub(super) fn check_order(dir: &Path, old: &Genesis, new: &Genesis) -> Result<(), LocalnetError> {
    let [own, offered] = [old, new].map(Genesis::era_number);
    let common = own.min(offered);
    let dir = dir.display();
    let message = if old.until_era(common).era_digest() != new.until_era(common).era_digest() {
        format!("{dir} has followed another switch of this chain; use another `--out`")
    } else if offered < own {
        format!(
            "{dir} is in era {own}, and cannot go back to era {offered}; ask for a new invitation"
        )
    } else {
        return Ok(());
    };
    Err(LocalnetError::InvalidRequest { message })
}
