//! Checking whether a block or transaction is in the best chain, by its header and a Merkle proof
//! (Nakamoto 2008, section 8).

use synod_ledger::{Block, BlockId, Height, SharedHeader, Tx, merkle};
use synod_machine::Bytes;

use super::Light;

/// A known header and its confirmations.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct HeaderInfo<'a> {
    /// The header.
    pub header: &'a SharedHeader,
    /// The number of blocks from this header's block up to the tip; zero if the block is not on the
    /// best chain.
    pub confirmations: u64,
}

/// A proven position in the best chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Inclusion {
    /// The block's height.
    pub height: Height,
    /// The number of blocks from this block up to the tip.
    pub confirmations: u64,
}

/// Why a block or transaction is not proven to be in the best chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LightError {
    /// The block is not on the best chain.
    #[error("block {id} at height {height} is not on the best chain")]
    Branch {
        /// The block.
        id: BlockId,
        /// The block's height.
        height: Height,
    },
    /// The validators decided on two blocks of one height, and the block is not below that height.
    #[error(
        "the validators decided on two blocks of height {expected}, so the block at height {got} \
         is not final"
    )]
    Halted {
        /// The height of the two blocks.
        expected: Height,
        /// The block's height.
        got: Height,
    },
    /// The Merkle proof is invalid, or it belongs to another transaction or block.
    #[error("the Merkle proof does not lead to the block's root {expected}")]
    Proof {
        /// The root in the block's header.
        expected: Bytes<32>,
    },
    /// The body belongs to another block.
    #[error("the block's body has the Merkle root {got}, but its header has {expected}")]
    Root {
        /// The root in the block's header.
        expected: Bytes<32>,
        /// The body's root.
        got: Bytes<32>,
    },
    /// The block's header is unknown. It may arrive later.
    #[error("the header of block {id} is not known")]
    Unknown {
        /// The block.
        id: BlockId,
    },
}

impl Light {
    /// The last header of the best chain.
    pub fn best_header(&self) -> &SharedHeader {
        self.tree().best_header().shared_header()
    }

    /// The header of a block, if it is known.
    pub fn header(&self, id: &BlockId) -> Option<HeaderInfo<'_>> {
        let header = self.tree().get(id)?.shared_header();
        let best = self.tree().best_header();
        let is_on_best_chain = self.tree().is_on_chain(id, &best.id());
        let confirmations =
            if is_on_best_chain { best.height().0 - header.height.0 + 1 } else { 0 };
        Some(HeaderInfo { header, confirmations })
    }

    /// The header of the best chain at a height.
    #[cfg(test)]
    pub(crate) fn header_at(&self, height: Height) -> Option<&SharedHeader> {
        let best = self.tree().best_header().id();
        self.tree().ancestor(&best, height).map(|node| node.shared_header())
    }

    /// Checks that a block is on the best chain, and that its transactions match the Merkle root in
    /// its header. The block's own certificate is not checked: the known header with the same id
    /// has a valid one.
    pub fn check_block(&self, block: &Block) -> Result<Inclusion, LightError> {
        let (header, inclusion) = self.locate(&block.id())?;
        let expected = header.root;
        let got = block.merkle_root();
        if got == expected { Ok(inclusion) } else { Err(LightError::Root { expected, got }) }
    }

    /// Checks that a transaction with exactly these signatures is in a block of the best chain.
    pub fn check_payment(
        &self,
        block: &BlockId,
        tx: &Tx,
        proof: &merkle::Proof,
    ) -> Result<Inclusion, LightError> {
        let (header, inclusion) = self.locate(block)?;
        let expected = header.root;
        if proof.verify(&tx.leaf(), &expected) {
            Ok(inclusion)
        } else {
            Err(LightError::Proof { expected })
        }
    }

    /// The header and position of a block of the best chain.
    fn locate(&self, id: &BlockId) -> Result<(&SharedHeader, Inclusion), LightError> {
        if !self.headers.knows_era_block() {
            // Any of the known headers may be on a branch that the era drops.
            return Err(LightError::Unknown { id: self.chain().era_block().id() });
        }
        let HeaderInfo { header, confirmations } =
            self.header(id).ok_or(LightError::Unknown { id: *id })?;
        let height = header.height;
        if confirmations == 0 {
            return Err(LightError::Branch { id: *id, height });
        }
        match self.violation() {
            Some(violation) if violation.height <= height => {
                Err(LightError::Halted { expected: violation.height, got: height })
            }
            Some(_) | None => Ok((header, Inclusion { height, confirmations })),
        }
    }
}
