//! Blocks and transactions as shared items of the overlays. They are found by id or keywords, and a
//! peer that fetches one checks it against a header.

use serde::{Deserialize, Serialize};
use synod_dht::content::hash_of;
use synod_dht::search::{Item, Question};
use synod_ledger::{Block, BlockId, TX_BYTES_MAX, Tx, TxId, merkle};
use synod_machine::{Bytes, Wire, wire};

use crate::handle::Archive;
use crate::store::StoreError;

/// The keyword of all shared blocks, besides their height.
const BLOCK: &str = "block";
/// The keyword of all shared transactions, besides the height of their block.
const PAYMENT: &str = "payment";

/// A transaction with a proof that it is in a block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedPayment {
    /// The block.
    pub block: BlockId,
    /// The proof that the block contains the transaction.
    pub proof: merkle::Proof,
    /// The transaction.
    pub tx: Tx,
}

impl Wire for SharedPayment {
    // A block's id, two numbers, the number of hashes, a hash for each level of a tree of 2^32
    // leaves, and the transaction.
    const BYTES_MAX: usize = 33 + 2 * 9 + 1 + 32 * 33 + TX_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "shared_payment"
    }
}

impl SharedPayment {
    /// The transaction with this index in [`Block::payments`], or `None` if the block has fewer.
    pub fn of(block: &Block, index: usize) -> Option<Self> {
        let tx = block.payments().get(index)?.clone();
        let leaves = block.leaves();
        // The first leaf is the coinbase.
        Some(Self { block: block.id(), proof: merkle::Proof::new(&leaves, index + 1), tx })
    }
}

/// The item of a block. Its name is the block's id.
pub fn block_item(block: &Block) -> Option<Item> {
    item(&block.id().0, BLOCK, block, &wire::encode(block))
}

/// The item of a transaction. Its name is the transaction's id.
pub fn payment_item(block: &Block, shared: &SharedPayment) -> Option<Item> {
    item(&shared.tx.id().0, PAYMENT, block, &wire::encode(shared))
}

fn item(id: &Bytes<32>, word: &str, block: &Block, content: &[u8]) -> Option<Item> {
    let keywords = format!("{word} {}", block.header().height.0);
    Item::new(hash_of(content), &id.to_string(), &keywords, content.len() as u64).ok()
}

fn has_keyword(item: &Item, word: &str) -> bool {
    Question::words(word).is_ok_and(|question| question.is_answered_by(item))
}

/// Whether an item has the name and a keyword of a block or transaction.
pub(crate) fn is_ledger_item(item: &Item) -> bool {
    item.name.as_str().parse::<Bytes<32>>().is_ok()
        && (has_keyword(item, BLOCK) || has_keyword(item, PAYMENT))
}

/// The content of an item, or `None` if the ledger no longer has the same content.
pub(crate) fn content(archive: &dyn Archive, item: &Item) -> Result<Option<Vec<u8>>, StoreError> {
    let Ok(id) = item.name.as_str().parse::<Bytes<32>>() else { return Ok(None) };
    let mut contents = Vec::new();
    if has_keyword(item, BLOCK) {
        contents.extend(archive.block(&BlockId(id))?.map(|block| wire::encode(&block)));
    }
    if has_keyword(item, PAYMENT) {
        for (block, position) in archive.tx_blocks(&TxId(id))? {
            // The coinbase is at position 0.
            let index = (position as usize).checked_sub(1);
            let shared = index
                .zip(archive.block(&block)?)
                .and_then(|(index, block)| SharedPayment::of(&block, index));
            contents.extend(shared.map(|shared| wire::encode(&shared)));
        }
    }
    Ok(contents.into_iter().find(|content| hash_of(content) == item.hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_of_the_ledger_has_an_id_as_its_name_and_a_keyword_of_the_ledger() {
        let id = &*Bytes([7; 32]).to_string();
        for (name, keywords, expected) in [
            (id, "block 12", true),
            (id, "payment 12", true),
            (id, "drawing", false),
            ("plan", "block 12", false),
        ] {
            let item = Item::new(Bytes::ZERO, name, keywords, 1).expect("a valid item");
            assert_eq!(is_ledger_item(&item), expected, "{name}: {keywords}");
        }
    }
}
