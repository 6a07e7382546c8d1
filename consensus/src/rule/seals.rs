//! The limits on the headers of a plugin engine, which the replica enforces for it.

use alloc::sync::Arc;
use core::time::Duration;

use synod_ledger::{
    BLOCK_BYTES_MAX, BlockTree, GenesisError, Header, PublicKey, Seal, VALIDATORS_MAX,
};
use synod_machine::wire;

use super::{HeaderError, Rule, check_successor};
use crate::about::About;
use crate::validators::Stakes;

/// The usual limit for the seal of a plugin engine, with its signatures. Large quorums
/// [raise it](super::Rule::seal_bytes_max).
pub const SEAL_BYTES_MAX: usize = Seal::OTHER_BYTES_MAX;

/// The signatures that fit into such a seal, beside a DAG's frontier of 128 validators.
const USUAL_VOTES_MAX: usize = 94;

/// The limits on a plugin engine's headers, with the parameters of a chain.
#[derive(Clone, Debug)]
pub(crate) struct SealLimits {
    /// The keys that may sign a header.
    pub(crate) validators: Arc<[PublicKey]>,
    /// How far the time of a block or a proposal may be ahead of the local clock.
    pub(crate) early_max: Duration,
    /// See [`Stakes::quorum_votes_max`].
    pub(crate) votes_max: usize,
    /// The longest seal, with its signatures.
    pub(crate) bytes_max: usize,
}

impl SealLimits {
    pub(crate) fn new(
        about: &About,
        validators: Arc<[PublicKey]>,
        stakes: &Stakes,
        early_max: Duration,
    ) -> Self {
        let votes_max = stakes.quorum_votes_max();
        // The limit decides which blocks are valid, so it stays wherever it is enough.
        let is_usual = validators.len() <= VALIDATORS_MAX
            && (votes_max <= USUAL_VOTES_MAX || !about.is_final());
        let bytes_max = if is_usual { SEAL_BYTES_MAX } else { Seal::other_bytes_for(votes_max) };
        Self { validators, early_max, votes_max, bytes_max }
    }

    /// Checks that nodes accept a full block with the longest seal. The ledger cannot, because it
    /// knows no quorums of plugins.
    pub(crate) const fn check_room(&self, block_bytes_max: u32) -> Result<(), GenesisError> {
        let got = block_bytes_max as usize + self.bytes_max;
        if got > BLOCK_BYTES_MAX {
            return Err(GenesisError::CertificateBytes { expected: BLOCK_BYTES_MAX, got });
        }
        Ok(())
    }

    /// Checks a header's place, its time after the parent, and the size of its seal.
    pub(crate) fn check(
        &self,
        rule: &Rule,
        tree: &BlockTree,
        header: &Header,
    ) -> Result<(), HeaderError> {
        let parent = tree.get(&header.parent).expect("the parent is in the tree").header();
        check_successor(parent, header)?;
        if header.time < rule.earliest_time(tree, &header.parent) {
            return Err(HeaderError::Past { expected: parent.time, got: header.time });
        }
        let is_valid = matches!(header.seal, Seal::Other { .. })
            && wire::encoded_len(&header.seal) <= self.bytes_max;
        if is_valid { Ok(()) } else { Err(HeaderError::Seal) }
    }
}
