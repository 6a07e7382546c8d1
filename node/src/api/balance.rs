//! The confirmed UTXOs of an address: those in memory, and those on disk.

use synod_ledger::{Address, Coin, OutPoint, State};

use crate::handle::Archive;
use crate::store::StoreError;

/// The UTXOs of `owner` in `state`, sorted by outpoint. Returns `None` if the disk has the UTXOs of
/// another moment: the replica writes them from time to time, and its state may be a little older
/// or newer.
pub fn coins_of(
    archive: &dyn Archive,
    state: &State,
    owner: &Address,
) -> Result<Option<Vec<(OutPoint, Coin)>>, StoreError> {
    let Some(snapshot) = state.snapshot() else { return Ok(Some(state.coins_of(owner))) };
    Ok(archive.coins_of(snapshot, owner)?.map(|stored| state.all_coins_of(owner, stored)))
}
