//! The stakes after a terminal block, on which the next era of proof of stake depends.

use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{Address, Amount, BlockId, BlockStatus, Signatures, State};
use synod_machine::{Bytes, Key};

use crate::chain::Chain;
use crate::headers::Headers;
use crate::record::Record;
use crate::record::era::DiskEra;
use crate::store::unloaded_coins_of;

/// The stakes after a block that a stopped node has connected, sorted by owner. `None` if its disk
/// lacks a record for that. `hot` has the disk's hot records, and `read` looks up any record.
///
/// Like a restart of the node, this connects the blocks since the disk's snapshot.
pub fn stakes_after(
    chain: &Arc<Chain>,
    block: BlockId,
    hot: &mut dyn Iterator<Item = (Key, Record)>,
    read: &mut dyn FnMut(Key) -> Option<Record>,
) -> Option<Vec<(Address, Amount)>> {
    let (headers, mut state) = restore(chain, hot)?;
    let tree = &headers.tree;
    let (disconnect, connect) = tree.path(&state.tip(), &tree.get(&block)?.id());
    for id in disconnect {
        let Record::Body(block) = read(Record::body_key(id))? else { return None };
        let Record::Undo(undo) = read(Record::undo_key(id))? else { return None };
        state = state.disconnect(&block, &undo);
    }
    for id in connect {
        let derived = chain.genesis().era_begun_by(&id).map(|it| Record::Body(it.block().clone()));
        let body = derived.or_else(|| read(Record::body_key(id)));
        let Record::Body(block) = body? else { return None };
        let mut coins = Vec::new();
        for outpoint in unloaded_coins_of(&state, &block) {
            let Record::Coin(stored) = read(Record::coin_key(&outpoint))? else { return None };
            coins.push((outpoint, Some(stored.coin)));
        }
        if !coins.is_empty() {
            state.load(coins);
        }
        let seed = if chain.is_inherited(block.shared_header()) {
            Bytes::ZERO // Its draw is not checked.
        } else {
            chain.rule().seed_after(tree, &block.header().parent)
        };
        let rules = chain.rules();
        state = state.connect_in(chain.genesis(), rules, &block, Signatures::Trust, &seed).ok()?.0;
    }
    Some(state.stakes())
}

/// A disk's headers, and the state of its snapshot or else of the genesis.
fn restore(
    chain: &Arc<Chain>,
    hot: &mut dyn Iterator<Item = (Key, Record)>,
) -> Option<(Headers, State)> {
    let mut stored = Vec::new();
    let mut snapshot = None;
    let mut stakes = None;
    for (_, record) in hot {
        if let Record::Header(header) = record {
            stored.push(header);
        } else if let Record::Snapshot(found) = record {
            snapshot = Some(*found);
        } else if let Record::Stakes(found) = record {
            stakes = Some(*found);
        }
    }
    let is_followed: fn(BlockStatus) -> bool = |status| status == BlockStatus::Valid;
    let mut headers = Headers::restore(chain.clone(), stored, &DiskEra::default(), is_followed);
    headers.derive_era_headers();
    let Some(snapshot) = snapshot else { return Some((headers, chain.state().clone())) };
    let era = headers.tree.get(&snapshot.tip())?.header().chain;
    Some((headers, State::on_disk_in(chain.genesis(), era, snapshot, stakes)))
}
