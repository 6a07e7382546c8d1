//! Block headers, and the 80-byte preimage whose hash is the block's id.

mod shared;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use synod_machine::{Bytes, Time};

pub use self::shared::{NextBlockLimits, SharedHeader};
use crate::certificate::VOTE_BYTES;
use crate::{
    BlockId, Certificate, ChainId, CompactTarget, Height, PublicKey, SecretKey, Signature,
    VALIDATORS_MAX, digest, quorum,
};

/// The proof that the consensus engine requires in a header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Seal {
    /// The genesis block and [era blocks](crate::Era::block) need no proof.
    Genesis,
    /// Proof of work: the block's id, read as a number, must not exceed the target.
    Work {
        /// The largest id that is valid.
        target: CompactTarget,
        /// The number that the miner found.
        nonce: u64,
    },
    /// A simulated proof of work: instead of computing hashes, the simulator draws at random when a
    /// block is found. Valid only if the genesis allows it.
    Declared {
        /// The target for which the simulator drew the block.
        target: CompactTarget,
        /// An arbitrary number that makes the block's id unique.
        draw: u64,
    },
    /// Proof of stake: the producer's stake won the right to a block at the header's time.
    Stake {
        /// The producer's key.
        key: PublicKey,
        /// The difficulty at which the stake won.
        difficulty: u64,
        /// The signature of [`Header::stake_digest`] under `key`. The block's id covers it.
        signature: Signature,
    },
    /// Agreement of a quorum of validators.
    Agreed {
        /// The validators' votes; empty in a proposal. The votes sign the block's id, so the id
        /// does not cover them.
        certificate: Certificate,
    },
    /// The seal of an engine that is not built in.
    Other {
        /// The encoding of what the engine puts into headers. The block's id covers it.
        #[serde(serialize_with = "crate::bundling::serialize_seal_data")]
        data: Vec<u8>,
        /// Signatures of the block's id; empty in a proposal.
        certificate: Certificate,
    },
}

impl Seal {
    /// The usual limit for the seal of an engine that is not built in, with its signatures. Two
    /// thirds of 128 validators can sign. A chain whose quorums do not fit has a higher limit.
    pub const OTHER_BYTES_MAX: usize = 6_400;

    /// Returns a limit that has room for this many votes, and for as much of the engine's own data
    /// as the usual one leaves among 128 validators.
    #[doc(hidden)]
    pub const fn other_bytes_for(votes: usize) -> usize {
        Self::OTHER_BYTES_MAX + votes.saturating_sub(quorum(VALIDATORS_MAX)) * VOTE_BYTES
    }

    /// Returns the votes of validators, if the seal has a place for them.
    pub const fn certificate(&self) -> Option<&Certificate> {
        match self {
            Self::Agreed { certificate } | Self::Other { certificate, .. } => Some(certificate),
            Self::Declared { .. } | Self::Genesis | Self::Stake { .. } | Self::Work { .. } => None,
        }
    }

    /// Returns the key of the staker that has signed a proof-of-stake block.
    pub const fn staker(&self) -> Option<PublicKey> {
        if let Self::Stake { key, .. } = self { Some(*key) } else { None }
    }

    /// Returns the number that a miner varies or, in a simulated proof of work, `draw`. Returns
    /// zero for other seals.
    pub const fn nonce(&self) -> u64 {
        match self {
            Self::Agreed { .. } | Self::Genesis | Self::Other { .. } | Self::Stake { .. } => 0,
            Self::Work { nonce, .. } => *nonce,
            Self::Declared { draw, .. } => *draw,
        }
    }

    /// Returns the target of a proof of work, or `None` for other seals.
    pub const fn target(&self) -> Option<CompactTarget> {
        match self {
            Self::Agreed { .. } | Self::Genesis | Self::Other { .. } | Self::Stake { .. } => None,
            Self::Work { target, .. } | Self::Declared { target, .. } => Some(*target),
        }
    }

    /// Returns the seal without its nonce and its certificate.
    fn without_nonce(&self) -> SealWithoutNonce<'_> {
        match *self {
            Self::Genesis => SealWithoutNonce::Genesis,
            Self::Work { target, .. } => SealWithoutNonce::Work { target },
            Self::Declared { target, .. } => SealWithoutNonce::Declared { target },
            Self::Stake { key, difficulty, signature } => {
                SealWithoutNonce::Stake { key, difficulty, signature }
            }
            Self::Agreed { .. } => SealWithoutNonce::Agreed,
            Self::Other { ref data, .. } => SealWithoutNonce::Other { data },
        }
    }
}

/// The part of a seal that goes into the digest at the start of the preimage: everything except the
/// nonce, which follows at the end, and the certificate, whose votes sign the block's id.
#[derive(Serialize)]
enum SealWithoutNonce<'a> {
    Genesis,
    Work { target: CompactTarget },
    Declared { target: CompactTarget },
    Stake { key: PublicKey, difficulty: u64, signature: Signature },
    Agreed,
    Other { data: &'a [u8] },
}

/// A block header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The id of the block's [era](crate::Era). In the first era, it is the id of the chain.
    pub chain: ChainId,
    /// The id of the parent block; all zeroes in the genesis.
    pub parent: BlockId,
    /// The height: one more than the parent's.
    pub height: Height,
    /// The time at which the block was produced, according to its producer.
    pub time: Time,
    /// The Merkle root of the coinbase, the transactions and the evidence.
    pub root: Bytes<32>,
    /// The proof that the consensus engine requires.
    pub seal: Seal,
}

impl Header {
    /// Returns the 80 bytes whose hash is the block's id: a digest of all fields except the nonce
    /// and the certificate (32 bytes), the parent's id (32), the chain's id (8) and the nonce (8,
    /// little endian).
    ///
    /// SHA-256 processes 64 bytes at a time. The first 64 do not contain the nonce, so miners
    /// process them only once.
    pub fn preimage(&self) -> [u8; 80] {
        let seal = self.seal.without_nonce();
        let core =
            digest("header", &(self.chain, self.parent, self.height, self.time, self.root, seal));
        let mut bytes = [0; 80];
        bytes[..32].copy_from_slice(core.as_slice());
        bytes[32..64].copy_from_slice(self.parent.0.as_slice());
        bytes[64..72].copy_from_slice(self.chain.0.as_slice());
        bytes[72..].copy_from_slice(&self.seal.nonce().to_le_bytes());
        bytes
    }

    /// Returns the digest that the producer of a proof-of-stake block signs. It covers all fields
    /// except the signature. Returns `None` for other seals.
    ///
    /// The block's id covers the signature. A header whose signature was corrupted in transit
    /// therefore has another id, and rejecting it does not affect the valid header. Only the owner
    /// of the key can create a second valid signature of the same content (ed25519 is strongly
    /// unforgeable under ZIP-215). That is no double signing, although the two ids differ, so
    /// evidence compares these digests instead of block ids.
    pub fn stake_digest(&self) -> Option<Bytes<32>> {
        let Seal::Stake { key, difficulty, .. } = self.seal else { return None };
        let unsigned =
            (self.chain, self.parent, self.height, self.time, self.root, key, difficulty);
        Some(digest("stake header", &unsigned))
    }

    /// Returns whether this is a proof-of-stake header with a valid signature.
    pub fn is_signed(&self) -> bool {
        let Seal::Stake { key, ref signature, .. } = self.seal else { return false };
        self.stake_digest().is_some_and(|digest| key.verify(digest.as_slice(), signature))
    }

    /// Signs a proof-of-stake header. Panics for other seals, or if `secret` does not belong to the
    /// key in the seal.
    pub fn signed(mut self, secret: &SecretKey) -> Self {
        let digest = self.stake_digest().expect("only a proof-of-stake header can be signed");
        if let Seal::Stake { key, signature, .. } = &mut self.seal {
            assert!(
                *key == secret.public(),
                "the secret key must belong to the public key in the seal"
            );
            *signature = secret.sign(digest.as_slice());
        }
        self
    }

    /// Returns the block's id: the SHA-256 hash of the preimage. Proof of work reads it as a
    /// big-endian number.
    pub fn id(&self) -> BlockId {
        BlockId(Bytes(Sha256::digest(self.preimage()).into()))
    }
}
